# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A crash, a freeze, an election, a full disk or a power cut strikes while deletes run in several databases.

No unnamed or later point is lost, a successful statement stays applied, a refused one has no effect, the owners become
equal by themselves, no node hangs, and no orphaned tombstone stays. A fault strikes at a random moment, after the
replies, or as a chosen file appears on an owner.

ALMANAC_FAULTS sets the number of faults in each case, and the pattern ALMANAC_FAULT selects among those of
`Processes`. `--seed` repeats their order.
"""
import collections
import concurrent.futures
import contextlib
import ctypes
import dataclasses
import fnmatch
import itertools
import os
import random
import re
import select
import struct
import time
import unittest
from pathlib import Path
from unittest import mock

import delete_kit as kit
import disk_kit
import operator_kit
import power_kit
import status_kit
from power_kit import mounts
from scenario import harness, pc

FAULTS = int(os.environ.get("ALMANAC_FAULTS", "24"))
DATABASES = 6
MOVED_IN, CREATED, REMOVED = 0x80, 0x100, 0x200
#: What happens in a shard's directory at each step of a statement.
STEPS = {"a flush begins": (CREATED, "*.tsm.tmp"), "a flush ends": (MOVED_IN, "*.tsm"),
         "a tombstone is written": (CREATED, "*tombstone*tmp"), "a tombstone appears": (MOVED_IN, "*.tombstone"),
         "a tombstone goes": (REMOVED, "*.tombstone"), "a data file goes": (REMOVED, "*.tsm")}
MOMENTS = ("a tombstone appears", "a tombstone is written", "at random", "a flush begins", "a data file goes",
           "after the replies", "a tombstone goes", "the shard is reopened", "a flush ends", "the second owner begins",
           "at random")


def setUpModule():
    kit.isolate()


class Watch(contextlib.AbstractContextManager):
    """Reports the changes in the shards' directories, through inotify."""

    def __init__(self, nodes, databases):
        libc = ctypes.CDLL(None)
        self._queue = libc.inotify_init1(os.O_CLOEXEC)
        self._places = {libc.inotify_add_watch(self._queue, bytes(path), MOVED_IN | CREATED | REMOVED): (node, database)
                        for node in nodes for database in databases
                        for path in Path(node.data_dir, database.name).glob("[!_]*/[0-9]*")}
        assert self._places and min(self._places) > 0

    def __exit__(self, *_):
        os.close(self._queue)

    def _changes(self, has_ended):
        while not has_ended():
            records = os.read(self._queue, 65536) if select.select([self._queue], [], [], 0.05)[0] else b""
            while records:
                watch, kind, _, size = struct.unpack_from("iIII", records)
                yield *self._places[watch], kind, records[16:16 + size].rstrip(b"\0").decode()
                records = records[16 + size:]

    def wait(self, moment, skipped, has_ended):
        """Returns the node on which the step has come, or None if the statements have ended without it."""
        wanted, pattern = STEPS.get(moment, STEPS["a tombstone appears"])
        first_owners = {}
        for node, database, kind, name in self._changes(has_ended):
            if kind & wanted and fnmatch.fnmatch(name, pattern):
                if moment == "the second owner begins" and first_owners.setdefault(database, node) is node:
                    continue
                if (skipped := skipped - 1) < 0:
                    time.sleep(random.uniform(0.005, 0.06) if moment == "the shard is reopened" else 0)
                    return node
        return None


class Faults(unittest.TestCase):
    def begin(self):
        self.chance, self.counts = random.Random(harness.SEED), collections.Counter()
        self.nodes = self.cluster.data
        self.ids = {node: self.cluster.node_id(node) for node in self.nodes}
        kit.wait_driven(self.cluster)
        self.pool = self.enterContext(concurrent.futures.ThreadPoolExecutor(DATABASES))
        self.databases = [kit.Database(f"db{number}", harness.SEED) for number in range(DATABASES)]
        for database in self.databases:
            database.create(self.nodes[0])
            database.write(self.nodes[0], database.generator.places(40))
        self.cluster.let_the_leader_see()

    def for_each(self, step):
        return list(self.pool.map(step, self.databases))

    def delete(self, database, statement):
        """A node that has just returned may still have a cut statement to end."""
        def is_done():
            return database.delete(database.chance.choice(self.nodes), statement)[0] == "done"
        try:
            pc.wait_for("a delete succeeds again", is_done, 60, 0.5)
        except pc.ClusterError as error:
            self.fail(database.report(str(error)))

    def prepare(self, database):
        """Leaves several files, some of them with tombstones, and points in the caches."""
        chance = database.chance
        for step in range(3):
            places = database.generator.places(8) + database.some(database.points.keys() - database.doubtful, 5)
            if not database.write(chance.choice(self.nodes), places):
                kit.wait_no_handoff(self.nodes)
            if step == 1 and chance.random() < 0.5:
                self.delete(database, database.statement())
            for node in self.nodes if step < 2 else ():
                for shard in database.some(kit.shards_on(node, database.name), 2):
                    node.flush_shard(shard)

    def wait_until_ready(self):
        for node in self.nodes:
            node.wait_up(90)
        pc.wait_for("every node is ready", lambda: all(
            pc.request(self.cluster.leader().http, "GET", f"/data-ready?node={node.tcp}")[0] == 200
            for node in self.nodes), 120, 0.3)
        kit.wait_no_handoff(self.nodes)

    def copies(self, database):
        return {node.name: kit.points_on(node, database.name, self.ids[node]) for node in self.nodes}

    def check(self, database):
        def is_right():
            if problem := database.differences(copies := self.copies(database)):
                raise ValueError(problem)
            database.settle(copies)
            return True
        try:
            pc.wait_for("the owners are right", is_right, 15, 1)
        except pc.ClusterError as error:
            self.fail(database.report(str(error)))

    def wait_settled(self):
        status_kit.wait_status(self.cluster, "no delete is unsettled",
                               lambda found: "delete-unsettled" not in status_kit.note_codes(found), 120, 0.5)
        self.for_each(self.check)
        for node in self.nodes:
            pc.wait_for(f"{node.name} has no orphaned tombstone", lambda: not kit.leftovers(node), 20, 0.2)

    def strike(self, fault, moment):
        """`fault` is a context manager of the node that it strikes. It yields whether the others take writes."""
        chance = self.chance
        self.for_each(self.prepare)
        self.save_new_shards()
        statements = [database.statement() for database in self.databases]

        def send(database, statement):
            time.sleep(database.chance.uniform(0, 0.15))
            return database.delete(database.chance.choice(self.nodes), statement)
        with Watch(self.nodes, self.databases) as watch:
            replies = [self.pool.submit(send, *each) for each in zip(self.databases, statements, strict=True)]
            victim = None
            if moment == "at random":
                concurrent.futures.wait(replies, chance.uniform(0.3, 1.5), concurrent.futures.FIRST_COMPLETED)
            elif moment == "after the replies":
                concurrent.futures.wait(replies)
            elif not (victim := watch.wait(moment, chance.randrange(6), lambda: all(each.done() for each in replies))):
                moment = "after the replies"
        victim = victim or chance.choice(self.nodes)
        others, backfilled = [node for node in self.nodes if node is not victim], set()

        def backfill(nodes, consistency):
            for database, reply in zip(self.databases, replies, strict=True):
                # Without a reply, the client cannot know that its write comes later than the statement.
                if reply.done() and reply.result()[0] != "unanswered" and database not in backfilled:
                    database.write(chance.choice(nodes), database.backfill(reply.result()[1]), consistency)
                    backfilled.add(database)
        with fault(victim) as takes_writes:
            print(time.strftime("%X", time.gmtime()), fault.__name__, victim.name, moment, end=": ", flush=True)
            for database in self.databases:
                database.note(f"{fault.__name__} {victim.name}, {moment}")
            concurrent.futures.wait(replies, chance.choice((2, 8, 40)))
            if takes_writes and chance.random() < 0.7:
                backfill(others, "one")
        outcomes = collections.Counter(reply.result()[0] for reply in replies)
        for node in self.nodes:
            node.wait_up(90)
        backfill(self.nodes, "all")
        self.wait_until_ready()
        for database in set(self.databases) - backfilled:
            self.delete(database, kit.Statement("DROP MEASUREMENT absent", lambda *_: False))  # It follows the cut one.
        print(dict(outcomes), flush=True)
        self.counts += outcomes + collections.Counter([fault.__name__, moment])

    def save_new_shards(self):
        pass

    def run_faults(self, *faults):
        self.begin()
        order = self.chance.sample(faults, len(faults))
        for number, fault, moment in zip(range(FAULTS), itertools.cycle(order), itertools.cycle(MOMENTS)):
            self.strike(fault, moment)
            # Otherwise the next deletes meet the fills of these.
            if self.chance.random() < 0.6 or number == FAULTS - 1:
                self.wait_settled()
        for node in self.nodes:  # A tombstone that was never loaded would take effect now.
            node.stop()
            node.start()
        self.wait_until_ready()
        self.for_each(lambda database: self.delete(database, database.statement(is_timed=True)))
        self.wait_settled()
        print(dict(self.counts), dict(sum((database.counts for database in self.databases), collections.Counter())))
        self.assertGreater(self.counts["cut"] + self.counts["unanswered"], 0, "no statement was cut")
        status_kit.wait_status(self.cluster, "the status is OK", lambda found: found["verdict"] == "ok", 120, 1)


class Processes(Faults):
    @contextlib.contextmanager
    def kill_node(self, node):
        node.kill()
        yield True
        node.start()

    @contextlib.contextmanager
    def kill_gateway(self, node):
        node.gateway.kill()
        yield True
        node.gateway.start()

    @contextlib.contextmanager
    def kill_both(self, node):
        node.gateway.kill()
        node.kill()
        yield True
        node.start()

    @contextlib.contextmanager
    def kill_leader(self, _):
        self.leader.kill()
        yield True
        self.leader.start()

    @contextlib.contextmanager
    def elect(self, _):
        self.cluster.change_leader()
        yield True

    @staticmethod
    def frozen(process):
        process.pause()
        try:
            yield True
        finally:
            process.resume()

    @contextlib.contextmanager
    def freeze_node(self, node):
        yield from self.frozen(node)

    @contextlib.contextmanager
    def freeze_gateway(self, node):
        yield from self.frozen(node.gateway)

    @contextlib.contextmanager
    def freeze_leader(self, _):
        yield from self.frozen(self.leader)

    @contextlib.contextmanager
    def fill_disk(self, node):
        for process in (node.gateway, node):
            process.pause()
        disk_kit.fill(node)
        for process in (node.gateway, node):
            process.resume()
        yield False  # The full node would miss them, which has nothing to do with a delete.
        disk_kit.free(node)
        disk_kit.restart(node)

    def strike(self, fault, moment):
        self.leader = self.cluster.leader()
        super().strike(fault, moment)

    def test_processes_and_disks_fail(self):
        self.cluster = self.enterContext(operator_kit.Cluster()).form()
        for index in ("inmem", "tsi1", "tsi1"):
            node = self.cluster.new_data(dataclasses.replace(operator_kit.QUICK, index=index))
            self.enterContext(disk_kit.small_disk(node))
            self.cluster.must("add-data", node.start().tcp)
        faults = [self.kill_node, self.kill_gateway, self.kill_both, self.kill_leader, self.elect, self.freeze_node,
                  self.freeze_gateway, self.freeze_leader, self.fill_disk]
        self.run_faults(*(each for each in faults if re.search(os.environ.get("ALMANAC_FAULT", ""), each.__name__)))


class PowerCuts(Faults):
    def cut(self, hosts):
        """Half of the cuts come before the file system has saved any name by itself."""
        is_sudden = self.chance.random() < 0.5
        with mock.patch.object(power_kit, "write_back", lambda _: None) if is_sudden else contextlib.nullcontext():
            self.cluster.cut(*hosts)
        yield len(hosts) == 1
        for host in hosts:
            self.assertNotIn("cannot", host.repair())
            self.assertEqual(kit.leftovers(host.node), [])
        self.cluster.boot(*hosts)

    @contextlib.contextmanager
    def cut_one(self, node):
        yield from self.cut([host for host in self.cluster.hosts if host.node is node])

    @contextlib.contextmanager
    def cut_all(self, _):
        yield from self.cut(self.cluster.hosts)

    def save_new_shards(self):
        self.cluster.write_back()

    def check_on(self, file_system):
        self.cluster = self.enterContext(power_kit.Cluster(file_system)).form()
        first = self.cluster.data[0]
        first.settings = dataclasses.replace(first.settings, index="inmem")
        for node in self.cluster.data:
            self.cluster.must("add-data", node.start().tcp)
        self.run_faults(self.cut_one, self.cut_all)

    def test_on_ext4(self):
        self.check_on(mounts.Ext4)

    def test_on_xfs(self):
        self.check_on(mounts.Xfs)


if __name__ == "__main__":
    power_kit.main()

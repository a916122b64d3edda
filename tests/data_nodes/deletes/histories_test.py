# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Random histories of writes and deletes leave each owner with the points of a single node, and so do a restart, a
restored backup and a moved copy. Many databases run side by side, and each is compared with a model after each delete.

ALMANAC_HISTORIES sets the number of histories for each index type. `--seed` repeats their steps, but not their timing.
"""
import collections
import concurrent.futures
import contextlib
import os
import re
import threading
import time
import unittest
from unittest import mock

import answers_kit
import delete_kit as kit
import disk_kit
import scenario
import status_kit
import tls_kit
from delete_kit import WIDE
from scenario import START, data_node, harness, pc

import tsm_files  # In scripts/lib/nodes, which `scenario` has put on the path.

HISTORIES = int(os.environ.get("ALMANAC_HISTORIES", "1200"))
SIDE_BY_SIDE = 8
#: A database has at most this many histories before the restart, and as many after it.
IN_A_ROW = 15
BUSY_FILES = {"cache-snapshot-memory-size": 2000, "compact-full-write-cold-duration": "3s",
              "max-concurrent-compactions": 2}


def grow(database):
    """New series, more points of the old ones, overwrites, and now and then a series with several blocks."""
    chance = database.chance
    places = database.generator.places(chance.randint(2, 8)) + database.some(database.points, 4)
    places += [place._replace(time=chance.choice(kit.TIMES)) for place in database.some(database.points, 8)]
    if chance.random() < 0.01:
        places += [places[0]._replace(time=START + number * 18 * kit.SECOND) for number in range(2200)]
    return [place for place in places if place.field != WIDE.field]


class Model(unittest.TestCase):
    def test_it_agrees_with_a_single_node(self):
        """The node has only cached points, so no delete can deadlock it."""
        for index in ("inmem", "tsi1"):
            with self.subTest(index), answers_kit.single_node(index) as single:
                (node,), counts = single.data, collections.Counter()
                for number in range(max(2, HISTORIES // 100)):
                    database = kit.Database(f"db{number}", harness.SEED)
                    database.is_cached = True
                    database.create(node)
                    for _ in range(40):
                        database.write(node, grow(database))
                        self.assertEqual(database.delete(node, database.statement())[0], "done")
                        problem = database.differences({"the node": kit.points_on(node, database.name)}, 1)
                        if problem := problem or database.listing_differences({node: 0}):
                            self.fail(database.report(problem))
                    counts += database.counts
                print(index, dict(counts))
                self.assertGreater(min(counts["values deleted"], counts["series that must go"]), 20)


class Histories(tls_kit.TlsCase):
    def print_jobs(self):
        pass

    def compare(self, database, when, name=None):
        copies = {node.name: kit.points_on(node, name or database.name, self.ids[node]) for node in self.nodes}
        if problem := database.differences(copies):
            self.fail(database.report(f"{when}: {problem}"))
        database.counts["comparisons"] += 1

    def write(self, database, places):
        if not database.write(database.chance.choice(self.nodes), places):
            kit.wait_no_handoff(self.nodes)

    def holders(self, database):
        return [(node, shard) for node in self.nodes for shard in kit.shards_on(node, database.name)]

    def delete(self, database, statement, release=None):
        """A refusal must have no effect. `release` ends a reader."""
        deadline = time.monotonic() + pc.patiently(90)
        while time.monotonic() < deadline:
            outcome, named = database.delete(database.chance.choice(self.nodes), statement)
            if outcome == "done":
                return named
            self.assertEqual(outcome, "refused", database.report("nothing has disturbed this statement"))
            self.refusals[re.sub(r"[\d.:]+", "N", database.journal[-1].partition(kit.REFUSED + ": ")[2])] += 1
            self.compare(database, "after a refusal")
            if release:
                release()
            time.sleep(0.2)
        self.fail(database.report("the statement is always refused"))

    def delete_beside_a_reader(self, database, statement):
        self.write(database, [WIDE])
        node = database.chance.choice([node for node in self.nodes
                                       if WIDE in kit.points_on(node, database.name, self.ids[node])])
        for shard in kit.shards_on(node, database.name):
            node.flush_shard(shard)
        database.note(f"a reader stalls on {node.name}")
        database.counts["stalled readers"] += 1
        with contextlib.ExitStack() as reader:
            reader.enter_context(kit.stalled_reader(node, self.ids[node], database.name))
            timer = threading.Timer(database.chance.choice((0.2, 1, 3, 20)), reader.close)
            timer.start()
            try:
                named = self.delete(database, statement, reader.close)
                self.write(database, database.backfill(named))
            finally:
                timer.cancel()
                timer.join()
        return named

    def read_streams(self, database):
        """Moves and backups read these streams, so their files must say the same as the queries."""
        wanted = collections.Counter({(each.policy, each.key, each.field, each.time): 2 for each in database.points})
        found = collections.Counter()
        for node, shard in [(node, shard) for shard, owners in self.cluster.shards(database.name).items()
                            for node in owners]:
            node.flush_shard(shard)
            (files,) = pc.wait_for("a stream", lambda: [tsm_files.files_in(node.backup_shard(shard))], 10, 0.2)
            database.counts["streams with tombstones"] += any(path.endswith(".tombstone") for path in files)
            found.update((next(iter(files)).split("/")[1], key.decode(), field.decode(), at)
                         for key, field, at in tsm_files.values_in(files))
        if found != wanted:
            self.fail(database.report(f"the streams lack {[*wanted - found][:5]} and have {[*found - wanted][:5]}"))

    def restore(self, database):
        directory, name = os.path.join(self.cluster.root, f"backup-{database.name}"), database.name + "-restored"
        done = self.cluster.ctl("backup", "-full", "-db", database.name, directory)
        self.assertEqual(done.returncode, 0, database.report(done.stdout + done.stderr))
        self.cluster.must("restore", "-y", "-db", database.name, "-newdb", name, directory)
        for node in self.nodes:
            pc.wait_for(f"{node.name} knows {name}", lambda: name in node.databases())
        self.compare(database, "in a restored backup", name)
        self.nodes[0].query(f'DROP DATABASE "{name}"', timeout=pc.patiently(60))
        database.counts["restored backups"] += 1

    def move(self, database):
        shard, owners = database.chance.choice(list(self.cluster.shards(database.name).items()))
        (destination,) = set(self.nodes) - set(owners)
        database.note(f"shard {shard} moves to {destination.name}")
        self.cluster.must("move-shard", database.chance.choice(owners).tcp, destination.tcp, str(shard), "-y", "-wait",
                          "80s")
        pc.wait_for("each node knows the owners", lambda: len({str(
            [row["owners"] for row in node.query("SHOW SHARDS") if row["id"] == shard]) for node in self.nodes}) == 1)
        self.compare(database, "after a move")
        database.counts["moved copies"] += 1

    def history(self, database, ending=None):
        """`ending` follows the last delete at once, before a compaction removes its tombstones."""
        chance = database.chance
        for _ in range(chance.randint(1, 3)):
            self.write(database, grow(database))
            for node, shard in database.some(self.holders(database), chance.choice((0, 2, 6))):
                node.flush_shard(shard)
        for _ in range(chance.choice((1, 1, 2))):
            statement = database.statement()
            if chance.random() < 0.02:
                self.delete_beside_a_reader(database, statement)
            elif (named := self.delete(database, statement)) and chance.random() < 0.6:
                self.write(database, database.backfill(named))
                database.counts["backfills"] += 1
            self.compare(database, "after the delete")
        if ending:
            ending(database)
        elif chance.random() < 0.1:
            self.read_streams(database)
        if problem := database.listing_differences(self.ids):
            self.fail(database.report(problem))
        database.counts["histories"] += 1

    def restart(self, is_abrupt):
        for node in self.nodes:
            (node.kill if is_abrupt else node.stop)()
            node.start(wait=False)
        for node in self.nodes:
            node.wait_up()
        pc.wait_for("every node is ready", lambda: all(
            pc.request(self.cluster.leader().http, "GET", f"/data-ready?node={node.tcp}")[0] == 200
            for node in self.nodes), 60, 0.2)

    def one_round(self, number, in_a_row, pool):
        databases = [kit.Database(f"db{number}-{each}", harness.SEED) for each in range(SIDE_BY_SIDE)]

        def begin(database, ending):
            database.is_busy = True
            database.create(self.nodes[0])
            self.write(database, database.generator.places(25))
            for left in reversed(range(in_a_row)):
                self.history(database, None if left else ending)

        def go_on(database, ending):
            self.compare(database, "after a restart")
            for left in reversed(range(in_a_row)):
                self.history(database, None if left else ending)
            self.read_streams(database)
        endings = [self.restore, self.move] + [None] * (SIDE_BY_SIDE - 2)
        list(pool.map(begin, databases, endings))
        self.restart(is_abrupt=number % 3 < 2)
        self.cluster.let_the_leader_see()
        # The leader can take a shard that a delete has just emptied for one whose files were not opened.
        if status_kit.note(status_kit.status(self.cluster), "copy-without-files"):
            databases[0].counts["restarts that the status has advised"] += 1
            self.restart(is_abrupt=False)
        list(pool.map(go_on, databases, reversed(endings)))
        pc.wait_for("no tombstone file is orphaned", lambda: not any(map(kit.leftovers, self.nodes)), 10, 0.2)
        for database in databases:
            self.compare(database, "at the end")
            self.nodes[0].query(f'DROP DATABASE "{database.name}"', timeout=pc.patiently(60))
        return sum((database.counts for database in databases), collections.Counter())

    def check(self, index, histories=HISTORIES, uses_tls=False):
        self.form(data_node.Settings(quick_handoff=True, announce_interval="300ms", index=index,
                                     extra={"data": BUSY_FILES}), uses_tls=uses_tls)
        with mock.patch.object(disk_kit, "DISK_BYTES", 1 << 30):  # Disks in memory make the flushes quick.
            self.nodes = [self.add(has_small_disk=True) for _ in range(3)]
        self.ids = {node: self.cluster.node_id(node) for node in self.nodes}
        kit.wait_driven(self.cluster)
        counts, self.refusals, began = collections.Counter(), collections.Counter(), time.monotonic()
        with concurrent.futures.ThreadPoolExecutor(SIDE_BY_SIDE) as pool:
            in_a_row = min(IN_A_ROW, max(1, histories // SIDE_BY_SIDE // 2))
            for number in range(-(-histories // (2 * in_a_row * SIDE_BY_SIDE))):
                counts += self.one_round(number, in_a_row, pool)
                print(f"{time.monotonic() - began:.0f} s: {dict(counts)}; refusals: {dict(self.refusals)}", flush=True)
        for name in ("timed statements done", "untimed statements done", "backfills", "series that must go"):
            self.assertGreater(counts[name], 0, name)
        if histories > 100:
            self.assertGreater(counts["series that should go, and do"], 0)

    def test_with_an_index_in_memory(self):
        self.check("inmem")

    def test_with_an_index_on_disk(self):
        self.check("tsi1")

    def test_with_tls(self):
        self.check("tsi1", max(1, HISTORIES // 20), uses_tls=True)


if __name__ == "__main__":
    kit.isolate()
    scenario.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Within a minute of each fault in a table the status is not ok, and within a minute of its repair it is.

The nodes have their default intervals. Needs root, and runs in a network namespace without a route out.
"""
import contextlib
import dataclasses
import http.client
import os
import shutil
import socket
import sys
import threading
import time
import unittest
from collections.abc import Callable

import backup_kit
import disk_kit
import operator_kit as kit
import scenario
from operator_kit import DATABASE
from scenario import DAY, data_node, pc
from status_kit import DEFAULTS, codes, status

sys.path.insert(0, os.path.join(scenario.ROOT, "tests", "chaos"))

import faults  # noqa: E402
import network  # noqa: E402

MINUTE = 60
#: The group of the first node's process, by which the firewall tells its packets from the server's.
FIRST_GROUP = "4242"
SHARD_DIRECTORY = (DATABASE, "rp", "1")
DOUBTS = {"data-node-writes-missed", "handoff-dropped"}
CLIENT_ERRORS = (OSError, http.client.HTTPException, data_node.RequestError)


class World:
    """One server, and data nodes that each own a copy of shard 1."""

    def __init__(self, stack, fault):
        self.stack, self.undo = stack, stack.enter_context(contextlib.ExitStack())
        self.cluster = stack.enter_context(kit.Cluster(1))
        (self.server,) = self.cluster.form().nodes
        extra = {**DEFAULTS.extra, "hinted-handoff": {**DEFAULTS.extra["hinted-handoff"], **fault.handoff}}
        settings = dataclasses.replace(DEFAULTS, extra=extra, index=fault.index)
        self.nodes = [self.cluster.new_data(settings) for _ in range(fault.nodes)]
        self.first, self.last = self.nodes[0], self.nodes[-1]
        self.first.settings = dataclasses.replace(settings, prefix=("setpriv", "--regid", FIRST_GROUP, "--keep-groups"))
        for node in self.nodes:
            if fault.has_small_disks:
                stack.enter_context(disk_kit.small_disk(node))
                stack.callback(node.kill)
            self.cluster.must("add-data", node.start().tcp)
        self.cluster.create_database(DATABASE, fault.nodes, "52w")
        #: How far the clients' points are in the future.
        self.lead = 0
        self.first.write(DATABASE, f"m v=1 {self.now}", consistency="all")
        self.failures = 0

    @property
    def now(self):
        return time.time_ns() + self.lead

    @contextlib.contextmanager
    def clients(self):
        """Writes with consistency=all, and reads, through the first node."""
        def run():
            for number in range(10**9):
                try:
                    lines = [f"m,s={each} v={number} {self.now}" for each in range(100)]
                    self.first.write(DATABASE, lines, consistency="all", timeout=3)
                    self.first.count(DATABASE, timeout=3)
                except CLIENT_ERRORS:
                    self.failures += 1
                if stopped.wait(1):
                    return
        stopped, thread = threading.Event(), threading.Thread(target=run)
        thread.start()
        try:
            yield
        finally:
            stopped.set()
            thread.join()

    def filter(self, address, *rule):
        """Adds a rule for packets to the address, until the repair."""
        assert [name for _, name in socket.if_nameindex()] == ["lo"], "not in a namespace of its own"
        words = ["OUTPUT", "-p", "tcp", "--dport", address.split(":")[1], *rule]
        network.run("iptables", "-A", *words)
        self.undo.callback(network.run, "iptables", "-D", *words)

    def unaided_status(self):
        """As the console and the alerts see it. The tool would make the leader ask the nodes."""
        return self.server.get_json("/cluster-status?refresh=false")

    def wait_until(self, what, holds, seconds):
        def reached():
            if not holds(found := self.unaided_status()):
                raise ValueError(found["reasons"])
            return found
        return pc.wait_for(what, reached, pc.Exactly(seconds), 0.5)


def flush_in_vain(node):
    with contextlib.suppress(*CLIENT_ERRORS):
        node.backup_shard(1)


def deadlock(world):
    """The DELETE takes all points of a series from the newer of two files. The node does not deadlock every time."""
    for attempt in range(30):
        old, new = world.now - 2 * 3600 * 10**9 + attempt, world.now + attempt
        for when in (old, new):
            world.first.write(DATABASE, [f"cpu,h={host} v=1 {when}" for host in range(20)], consistency="all")
            backup_kit.back_up(world.cluster, status=None)
        try:
            world.first.bypassed().query("DELETE FROM cpu WHERE time > now() - 90m", DATABASE, timeout=5)
        except TimeoutError:
            # If a write came at the right moment, only the DELETE hangs until the shard's next flush.
            for node in world.nodes:
                threading.Thread(target=flush_in_vain, args=(node,), daemon=True).start()
            return
    raise AssertionError("no DELETE deadlocked")


def hold_upload(world):
    """An upload that no job of ours sends. It bypasses the gateway, which would end it."""
    upload = world.last.upload(1, world.last.gateway.to_node)
    world.stack.callback(upload.__enter__().close)
    world.kept = upload


def fill_before_new_group(world):
    disk_kit.fill(world.first)
    world.lead = 400 * DAY


def free_and_restart(world):
    for node in world.nodes:
        if os.path.exists(os.path.join(node.data_dir, "full")):
            disk_kit.restart(node, lambda node=node: disk_kit.free(node))


def fill_after_many_writes(world):
    """The points that the node then loses are too few to show in the size of its copy."""
    for _ in range(20):
        lines = [f"old,s={each % 100} v={each} {world.now}" for each in range(5000)]
        world.first.write(DATABASE, lines, consistency="all")
    disk_kit.fill(world.first)


def await_fill(world):
    """The leader copies the lost points. The comparison that ends the doubt has its own schedule."""
    pc.wait_for("the fill", lambda: world.server.get_json("/events?action=shard.fill")["events"], MINUTE, 1)
    world.wait_until("the verification", lambda found: not codes(found) & DOUBTS, 3 * MINUTE)


def free_restart_and_await_fill(world):
    """No handoff queue holds the writes that the node failed to store in its own copy."""
    free_and_restart(world)
    await_fill(world)


def restart_and_await_verification(world):
    for node in world.nodes:
        disk_kit.restart(node)
    reason = "data-node-writes-missed"
    world.wait_until("the restart", lambda found: reason in codes(found), MINUTE)
    # Verification waits for the removal of a queue that is older than the restart, which takes up to a minute.
    found = world.wait_until("the verification", lambda found: reason not in codes(found), 3 * MINUTE)
    if "replicas-incomplete" in codes(found):
        world.cluster.must("heal", *kit.TO_THE_END)


def partition(world):
    world.filter(world.last.tcp, "-m", "owner", "--gid-owner", FIRST_GROUP,
                 "-j", "REJECT", "--reject-with", "tcp-reset")


def reconnect_and_restart_sender(world):
    world.undo.close()
    disk_kit.restart(world.first)


def reconnect_and_await_fill(world):
    world.undo.close()
    world.wait_until("the queue drains", lambda found: "handoff-stalled" not in codes(found), MINUTE)
    await_fill(world)


def hang_http(world):
    for node in world.nodes:
        world.filter(node.http, "--tcp-flags", "PSH", "PSH", "-j", "DROP")


def damage_shard(world):
    world.last.flush_shard(1)
    disk_kit.restart(world.last, lambda: world.last.damage_shard(DATABASE, 1))


def mend_shard(world):
    """If any part of the directory remains, the node opens the inmem shard with an empty tsi1 index."""
    index = os.path.join(world.last.data_dir, *SHARD_DIRECTORY, "index")
    disk_kit.restart(world.last, lambda: shutil.rmtree(index))


def take_away(world, *place):
    """Moves a directory out of the first node's `dir` and `wal-dir`, while the server is down too."""
    world.wait_until("the copy is listed", lambda found: found["data_nodes"][0]["user_bytes"] > 0, MINUTE)
    time.sleep(15)  # The leader notes a new copy in its next round, which no route shows.
    world.first.stop()
    world.server.stop()
    for part in ("data", "wal"):
        if os.path.exists(path := os.path.join(world.first.root, part, *place)):
            os.rename(path, os.path.join(world.first.root, part + "-lost"))
    world.server.start()


def put_back(world, *place):
    def move_back():
        for part in ("data", "wal"):
            if os.path.exists(lost := os.path.join(world.first.root, part + "-lost")):
                shutil.rmtree(path := os.path.join(world.first.root, part, *place), ignore_errors=True)
                os.renames(lost, path)
    disk_kit.restart(world.first, move_back)


def lose_only_copy(world):
    """The disk keeps its marker. The clients continue in another shard."""
    take_away(world, *SHARD_DIRECTORY)
    world.lead = 400 * DAY
    world.first.start()


def lose_only_disk(world):
    """The clients create the shard again on the empty disk."""
    take_away(world)
    world.first.start()


def set_clock(offset):
    def restart_server(world):
        if not os.path.exists(faults.FAKETIME):
            raise unittest.SkipTest("libfaketime is missing")
        world.server.stop()
        world.server.environment.update(LD_PRELOAD=faults.FAKETIME, FAKETIME=offset, FAKETIME_DONT_FAKE_MONOTONIC="1",
                                        INFLUXDB_META_IDLE_POLL_TIME="0s")
        world.server.start()
    return restart_server


@dataclasses.dataclass(frozen=True)
class Fault:
    name: str
    cause: Callable[[World], object]
    repair: Callable[[World], object]
    code: str
    #: Even while a data node is up.
    is_critical: bool = False
    #: The reason names this node, by its position.
    culprit: int | None = -1
    fails_clients: bool = True
    #: How long the verdict must then stay as it is.
    lasts: int = 20
    nodes: int = 2
    index: str = "inmem"
    handoff: dict[str, object] = dataclasses.field(default_factory=dict)
    has_small_disks: bool = False
    needs_real_nodes: bool = False


FAULTS = [
    Fault("killed", lambda w: w.last.kill(), lambda w: w.last.start(), "data-node-down"),
    Fault("frozen", lambda w: w.last.pause(), lambda w: w.last.resume(), "data-node-down"),
    Fault("delete_deadlock", deadlock, restart_and_await_verification, "data-node-hung", culprit=None,
          needs_real_nodes=True),
    Fault("endless_upload", hold_upload, lambda w: disk_kit.restart(w.last), "data-node-hung"),
    Fault("full_disk", fill_after_many_writes, free_restart_and_await_fill, "writes-failing", culprit=0,
          has_small_disks=True),
    Fault("full_disk_of_the_other_owner", lambda w: disk_kit.fill(w.last), free_and_restart, "writes-failing",
          index="tsi1", has_small_disks=True),
    Fault("full_disk_and_new_group", fill_before_new_group, free_and_restart, "writes-failing", nodes=1, index="tsi1",
          has_small_disks=True, needs_real_nodes=True),
    Fault("partition", partition, lambda w: w.undo.close(), "handoff-stalled"),
    Fault("partition_that_ends_the_retries", partition, reconnect_and_restart_sender, "handoff-stalled", lasts=200,
          handoff={"retry-max-interval": "1m"}, needs_real_nodes=True),
    Fault("partition_with_a_full_queue", partition, reconnect_and_await_fill, "handoff-dropped", culprit=None,
          lasts=40, handoff={"max-size": 20000}, needs_real_nodes=True),
    Fault("partition_without_handoff", partition, reconnect_and_await_fill, "writes-failing", culprit=0,
          handoff={"enabled": False}, needs_real_nodes=True),
    Fault("http_ports_hang", hang_http, lambda w: w.undo.close(), "handoff-unknown", culprit=None, nodes=3),
    Fault("shard_fails_to_open", damage_shard, mend_shard, "shards-under-replicated", culprit=None),
    Fault("only_copy_lost", lose_only_copy, lambda w: put_back(w, *SHARD_DIRECTORY), "shards-lost", True, culprit=None,
          nodes=1, fails_clients=False),
    Fault("only_disk_lost", lose_only_disk, put_back, "shards-lost", True, nodes=1, fails_clients=False),
    Fault("clock_ahead", set_clock("+3h"), set_clock("+0"), "clock-offset", culprit=None, fails_clients=False),
]


class Faults(unittest.TestCase):
    def check(self, fault):
        with contextlib.ExitStack() as stack:
            world = World(stack, fault)
            stack.enter_context(world.clients())
            world.wait_until("all is well", lambda found: found["verdict"] == "ok", MINUTE)
            self.assertEqual(world.failures, 0)

            fault.cause(world)
            began = time.monotonic()
            found = world.wait_until("the reason", lambda found: fault.code in codes(found), MINUTE)
            noticed = time.monotonic() - began
            texts = [reason["text"] for reason in found["reasons"] if reason["code"] == fault.code]
            if fault.culprit is not None:
                self.assertIn(world.nodes[fault.culprit].tcp, str(texts))
            slowest = 0.0
            while time.monotonic() < began + noticed + fault.lasts:
                asked = time.monotonic()
                found = world.server.get_json("/cluster-status", timeout=15)
                slowest = max(slowest, time.monotonic() - asked)
                self.assertIn(fault.code, codes(found))
                time.sleep(4)
            found = status(world.cluster)
            is_disk_full = fault.has_small_disks and bool(scenario.REAL)  # The fake only pretends.
            self.assertEqual("disk-too-full" in codes(found), is_disk_full)
            is_critical = (fault.is_critical or is_disk_full
                           or all(node["state"] == "hung" for node in found["data_nodes"]))
            self.assertEqual(found["verdict"], "critical" if is_critical else "warning")
            if fault.fails_clients:
                self.assertGreater(world.failures, 0)

            fault.repair(world)
            began = time.monotonic()
            world.wait_until("the end of the fault", lambda found: found["verdict"] == "ok", MINUTE)
            print(f"\n{fault.name}: {found['verdict']}, reported after {noticed:.0f} s, "
                  f"ok {time.monotonic() - began:.0f} s after the repair, slowest verdict {slowest:.1f} s: {texts[0]}",
                  flush=True)


if __name__ == "__main__":
    if why_not := network.enter() or ("" if shutil.which("iptables") else "iptables is missing"):
        print(f"skipped: {why_not}")
        sys.exit(scenario.SKIPPED)
    network.run("ip", "link", "set", "lo", "up")
    for row in FAULTS:
        if "real" in sys.argv or not row.needs_real_nodes:
            setattr(Faults, "test_" + row.name, lambda self, row=row: self.check(row))
    scenario.main()

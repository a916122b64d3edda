# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A test case for shard jobs that meet faults. Its shards are old, so no group is about to start."""
import random
import time
import unittest
from collections.abc import Callable, Iterable, Mapping
from typing import Any

import disk_kit
import operator_kit as kit
from scenario import DAY, START, data_node, pc

DATABASE = kit.DATABASE
INDEXES = ("inmem", "tsi1")
#: With this setting, reading the points of bulk() takes four seconds.
SLOW = {"merge-read-rate": "500000"}
SWEEPING = {"sweep-interval": "1s"}
#: A task gives up on a node after a minute at the earliest.
GIVING_UP_SECONDS = 150

Node = data_node.DataNode
Task = dict[str, Any]


def lines(numbers: Iterable[int], day: int = 0) -> list[str]:
    return [f"m,s={number % 8} v={number}i {START + day * DAY + number}" for number in numbers]


def bulk(day: int = 0) -> list[str]:
    """Two megabytes that do not compress."""
    generator = random.Random(day)
    return [f'bulk text="{generator.randbytes(1000).hex()}" {START + day * DAY + n}' for n in range(1000)]


def numbers_on(node: Node, shard: int = 1) -> list[int]:
    """The points of lines() in the node's own files."""
    values = node.read_shard(DATABASE, shard)
    return sorted(int(value) for (series, _, _), value in values.items() if series.startswith(b"m,"))


def is_receiving(node: Node) -> bool:
    """A node lists no shards during an upload."""
    try:
        node.shards(timeout=0.4)
    except TimeoutError:
        return True
    return False


class JobCase(unittest.TestCase):
    cluster: kit.Cluster
    settings: data_node.Settings

    def begin(self, copies: int = 1, keys: Mapping[str, str] | None = None, index: str = "inmem",
              small_disks: int = 0) -> list[Node]:
        """Returns `copies` nodes, which own every shard. Shard 1 has the points 0 to 999. `keys` are of [shards]."""
        self.doCleanups()  # Ends the cluster of an earlier subtest.
        self.cluster = self.enterContext(kit.Cluster(1, keys)).form()
        self.settings = data_node.Settings(quick_handoff=True, announce_interval="300ms", index=index)
        self.addCleanup(self.print_jobs)
        nodes = [self.add(has_small_disk=number < small_disks) for number in range(copies)]
        self.cluster.create_database(DATABASE, copies)
        nodes[0].write(DATABASE, lines(range(1000)), consistency="all")
        return nodes

    def print_jobs(self) -> None:
        print(self.id(), self.cluster.ctl("jobs").stdout, self.cluster.nodes[0].tail(4000), sep="\n")

    def add(self, has_small_disk: bool = False) -> Node:
        node = self.cluster.new_data(self.settings)
        if has_small_disk:
            self.enterContext(disk_kit.small_disk(node))
        self.cluster.must("add-data", node.start().tcp)
        return node

    def start(self, *words: str) -> int:
        """Runs a command that starts a job. A node that has just restarted may still count as down."""
        def started() -> int:
            try:
                return int(self.cluster.answer(*words, "-y")["job"] or 0)
            except pc.ClusterError as error:
                raise ValueError(error) from error
        return int(pc.wait_for(f"{' '.join(words)} starts a job", started, 15, 0.3))

    def start_move(self, source: Node, destination: Node, shard: int = 1) -> int:
        return self.start("move-shard", source.tcp, destination.tcp, str(shard))

    def job(self, number: int) -> dict[str, Any]:
        return dict(self.cluster.leader().get_json(f"/jobs?id={number}"))

    def wait_job(self, number: int, what: str, holds: Callable[[dict[str, Any]], object], seconds: float = 60) -> None:
        def is_reached() -> bool:
            if not holds(job := self.job(number)):
                raise ValueError(job)
            return True
        pc.wait_for(f"job {number} {what}", is_reached, seconds, 0.02)

    def wait_step(self, number: int, step: str) -> None:
        self.wait_job(number, f"reaches {step}", lambda job: job["tasks"][0]["step"] == step)

    def tasks(self, number: int, seconds: float = 60) -> list[Task]:
        """Waits for the end of the job."""
        self.wait_job(number, "ends", lambda job: job["finished"], seconds)
        return list(self.job(number)["tasks"])

    def assert_ends(self, number: int, result: str = "done", seconds: float = 60) -> str:
        """Every task has this result. Returns their details."""
        tasks = self.tasks(number, seconds)
        self.assertEqual({task["result"] for task in tasks}, {result}, tasks)
        return " ".join(task["detail"] for task in tasks)

    def owners(self, shard: int = 1) -> set[Node]:
        return set(self.cluster.shards(DATABASE)[shard])

    def assert_only_on(self, nodes: Iterable[Node], numbers: Iterable[int] = range(1000), shard: int = 1) -> None:
        """These nodes own the shard and hold exactly these points; no other running node has a file of it."""
        self.assertEqual(self.owners(shard), set(nodes))
        for node in self.cluster.data:
            if node in self.owners(shard):
                self.assertEqual(numbers_on(node, shard), list(numbers), node.name)
            elif node.alive():
                self.assertEqual(node.shard_files(DATABASE, shard), [], node.name)

    def wait_removed(self, node: Node, shard: int = 1, seconds: float = 60) -> None:
        pc.wait_for(f"{node.name} has no file of shard {shard}", lambda: not node.shard_files(DATABASE, shard),
                    seconds, 0.1)

    def let_last_group_start_in(self, seconds: int) -> int:
        state: dict[str, Any] = {"Term": 1, "Index": 1, **self.cluster.metadata()}
        group = state["Databases"][0]["RetentionPolicies"][0]["ShardGroups"][-1]
        group["StartTime"] = time.time_ns() + seconds * 10**9
        self.cluster.write_command("SetData", Data=state)
        return int(group["StartTime"])

    def stray_reasons(self) -> list[dict[str, Any]]:
        return [reason for reason in self.cluster.leader().get_json("/health")["reasons"] if "stray" in reason["code"]]

    def assert_stray_stays(self, node: Node, shard: int = 1) -> None:
        """Needs SWEEPING."""
        pc.wait_for("health reports a stray copy", self.stray_reasons, 45, 0.2)
        time.sleep(4)  # Sweeps run meanwhile, and one would need about two seconds.
        self.assertIn(shard, node.shards())
        self.assertIn(node.tcp, self.cluster.must("strays"))

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Moves shards in waves while they are written to, and kills a process at a chosen step of each wave."""
import collections
import contextlib
import json
import random
import urllib.parse
from collections.abc import Iterator
from typing import Any

import scenario  # isort: split
import data_node
import harness
import process_cluster as pc
import shard_load

STEPS = ("queued", "clear", "copy", "join", "catch-up", "retire", "delete", "finished")
#: A step, and the process to kill at it.
Fault = tuple[str, str]
VICTIMS = ("source", "destination", "leader")
#: The first six have every step and every victim.
FAULTS: list[Fault] = [(step, VICTIMS[(at + turn) % 3]) for turn in range(3) for at, step in enumerate(STEPS[1:-1])]
#: Replicas by database. A second replica can hide a faulty move. On three nodes, each database has three shards.
DATABASES = {"single": 1, "double": 2}
WAVE = 5


class Moves:
    def __init__(self, cluster: scenario.Cluster, loads: list[shard_load.Load]) -> None:
        self.cluster, self.loads = cluster, loads
        self.random = random.Random(harness.SEED)
        self.done = 0
        self.tried: collections.Counter[Fault] = collections.Counter()
        #: By the step that the move was last seen at before the kill.
        self.kills: collections.Counter[Fault] = collections.Counter()

    def wave(self, count: int, fault: Fault | None = None) -> None:
        """Moves `count` shards at once. The fault follows the last of them, and hits the others wherever they are."""
        shards = [item for name in DATABASES for item in self.cluster.shards(name).items()]
        leader, jobs = self.cluster.leader(), []
        for shard, owners in self.random.sample(shards, count):
            source = self.random.choice(owners)
            destination = self.random.choice([node for node in self.cluster.data if node not in owners])
            jobs.append(self.start(leader, shard, source, destination))
        if fault:
            self.kill_at(leader, jobs[-1], fault, {"source": source, "destination": destination, "leader": leader})
        for number in jobs:
            job = pc.wait_for(f"job {number} ends", lambda number=number: self.ended(number), 120, 0.2)
            if job["state"] != "done":
                raise pc.ClusterError(f"a move failed: {job}")
        self.done += count

    @staticmethod
    def start(leader: pc.Node, shard: int, source: data_node.DataNode, destination: data_node.DataNode) -> int:
        def started() -> int:
            query = urllib.parse.urlencode({"src": source.tcp, "dest": destination.tcp, "shard": shard})
            status, _, body = pc.request(leader.http, "POST", "/move-shard?" + query)
            if status != 200:  # A node that has just restarted may still count as down.
                raise ValueError(body)
            return int(json.loads(body)["job"])
        return int(pc.wait_for(f"the move of shard {shard} starts", started, 30, 0.2))

    def kill_at(self, leader: pc.Node, job: int, fault: Fault, processes: dict[str, Any]) -> None:
        def reached() -> str:
            step = str(leader.get_json(f"/jobs?id={job}")["tasks"][0]["step"])
            return step if STEPS.index(step) >= STEPS.index(fault[0]) else ""
        step = pc.wait_for(f"job {job} reaches {fault[0]}", reached, 120, 0.002)
        victim = processes[fault[1]]
        victim.kill()
        self.tried[fault] += 1
        self.kills[step, fault[1]] += 1
        # Writes for a dead owner fill handoff queues. With one replica they are not acknowledged.
        self.loads[1].wait_for(40)
        victim.start()

    def ended(self, number: int) -> dict[str, Any] | None:
        job = dict(self.cluster.leader().get_json(f"/jobs?id={number}"))
        if job["state"] not in ("done", "failed", "cancelled"):
            raise ValueError(job)
        return job

    def check(self) -> None:
        """Every owner has every acknowledged point, and no other node has a copy."""
        for load in self.loads:
            self.cluster.wait_complete(load, 60)
        for name, replicas in DATABASES.items():
            for shard, owners in self.cluster.shards(name).items():
                holders = [node.name for node in self.cluster.data if shard in node.shards()]
                if len(owners) != replicas or sorted(holders) != sorted(node.name for node in owners):
                    raise pc.ClusterError(f"shard {shard} is on {holders}, with {len(owners)} owners")


@contextlib.contextmanager
def under_load(cluster: scenario.Cluster, pause: float = 0.25) -> Iterator[Moves]:
    """Forms the cluster with three data nodes of both index types, each of which takes current and late points."""
    for server in cluster.nodes:
        server.environment["INFLUXDB_SHARDS_MOVE_GRACE"] = "1s"
    cluster.form().spread()  # A wave needs several shards that take current points.
    nodes = [*cluster.join_data(2, data_node.Settings(quick_handoff=True, index="tsi1")),
             *cluster.join_data(1, data_node.Settings(quick_handoff=True, index="inmem"))]
    with contextlib.ExitStack() as stack:
        loads = []
        for name, replicas in DATABASES.items():
            cluster.create_database(name, replicas, "5200w")
            loads.append(stack.enter_context(shard_load.Load(nodes, name, pause=pause)))
        for load in loads:
            load.wait_for(60)
        yield Moves(cluster, loads)

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Under writes and kills, a backup misses no acknowledged point outside the shards that it reports."""
import base64
import os
import pathlib
import random
import threading
import time
import unittest
from typing import Any

import scenario
from backup_kit import back_up, metrics
from scenario import data_node, shard_load

#: For each index type.
ROUNDS = int(os.environ.get("ALMANAC_BACKUP_ROUNDS", "5"))


def fnv1a(data: bytes) -> int:
    digest = 0xcbf29ce484222325
    for byte in data:
        digest = (digest ^ byte) * 0x100000001b3 % 2**64
    return digest


def bytes_read(nodes: list[data_node.DataNode]) -> int:
    """From files and sockets. Compactions map their files, and so do not count."""
    return sum(int(pathlib.Path(f"/proc/{node.process.pid}/io").read_text().split()[1]) for node in nodes)


class TimedLoad(shard_load.Load):
    """Remembers the time of each point. Its writes need an owner, which is what a backup's promise covers."""

    def __init__(self, nodes: list[data_node.DataNode]) -> None:
        super().__init__(nodes, "db", late=2 * shard_load.DAY, levels=("one",))
        self.times: dict[int, int] = {}

    def _next_point(self) -> tuple[int, int, int]:
        number, when, version = super()._next_point()
        self.times[number] = when
        return number, when, version


class BackupsUnderLoad(unittest.TestCase):
    def shard_of(self, groups: list[dict[str, Any]], load: TimedLoad, number: int) -> int:
        (shards,) = [group["Shards"] for group in groups if group["StartTime"] <= load.times[number] < group["EndTime"]]
        return int(shards[fnv1a(f"load,s={number % shard_load.SERIES}".encode()) % len(shards)]["ID"])

    def run_rounds(self, index: str, copies: int) -> None:
        with scenario.Cluster(size=1) as cluster:
            cluster.form()
            nodes = cluster.join_data(3, data_node.Settings(quick_handoff=True, index=index))
            if copies == 1:  # A doubt then excuses only the shards of one node.
                cluster.spread()
            cluster.create_database("db", copies)
            nodes[0].write("db", metrics(), consistency="all")
            owners = [node for node in nodes if any(node in each for each in cluster.shards("db").values())]
            checked = excused = clean = 0
            with TimedLoad(nodes) as load:
                for round_number in range(ROUNDS):
                    load.wait_for(200)
                    fault = ("none", "back", "down", "during", "back")[round_number % 5]
                    victim = random.choice(owners)
                    if fault in ("back", "down"):
                        victim.kill()
                        load.wait_for(40 * (copies - 1))
                    if fault == "back":
                        victim.start()
                    killer = threading.Timer(random.uniform(0, 0.4), victim.kill if fault == "during" else int)
                    acknowledged = set(load.acknowledged.copy())
                    killer.start()
                    saved = back_up(cluster, "-wait", "15s", "-keep", "2", status=None)
                    killer.join()
                    if not victim.alive():
                        victim.start()
                    groups = cluster.metadata()["Databases"][0]["RetentionPolicies"][0]["ShardGroups"]
                    missing = acknowledged - shard_load.versions_in(saved.values()).keys()
                    self.assertEqual({self.shard_of(groups, load, number) for number in missing} - saved.doubts.keys(),
                                     set(), f"round {round_number}, fault {fault}: {saved.answer}")
                    if fault == "none":
                        self.assertEqual(missing, set(), saved.answer)
                    checked += len(acknowledged)
                    excused += len(missing)
                    clean += not saved.doubts
            print(f"{index}: {ROUNDS} backups, {clean} without doubts; {checked} points checked, "
                  f"{excused} missing in reported shards")
            self.assertGreater(clean, 0)
            cluster.must("backup", "-verify", saved.directory)

    def test_the_nodes_read_at_most_six_times_a_busy_shard(self) -> None:
        if not scenario.REAL:
            self.skipTest("the fake reads its files for other purposes too")
        for thousands in (6, 60):
            with self.subTest(thousands), scenario.Cluster(size=1) as cluster:
                cluster.nodes[0].environment = {"INFLUXDB_SHARDS_VERIFY_INTERVAL": "0s"}
                nodes = cluster.form().join_data(2, data_node.Settings(quick_handoff=True))
                cluster.create_database("db", shard_duration="5200w")
                began = time.time_ns()
                for part in range(6):
                    nodes[0].write("db", [f'logs,host=h{n % 200} text="{base64.b64encode(os.urandom(750)).decode()}" '
                                          f"{began - part * 10**9 - n}" for n in range(thousands * 1000 // 6)],
                                   consistency="all", timeout=120)
                    (shard,) = cluster.shards("db")
                    for node, period in zip(nodes, (2, 3), strict=True):
                        if part % period == period - 1:
                            node.flush_shard(shard)
                size = max(node.shards()[shard]["size"] for node in nodes)
                with shard_load.Load(nodes, "db", late=0, levels=("all",)) as load:
                    load.wait_for(100)
                    before = bytes_read(nodes)
                    saved = back_up(cluster)
                    ratio = (bytes_read(nodes) - before) / size
                print(f"{size} bytes: the nodes read {ratio:.1f}x, the tool {saved.answer['bytes'] / size:.1f}x")
                self.assertTrue(1 < ratio <= 6, ratio)

    def test_two_replicas_with_inmem(self) -> None:
        self.run_rounds("inmem", 2)

    def test_one_replica_with_tsi1(self) -> None:
        self.run_rounds("tsi1", 1)


if __name__ == "__main__":
    scenario.main()

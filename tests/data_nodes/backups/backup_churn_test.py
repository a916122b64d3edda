# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Backups of a busy cluster, whose groups expire and whose databases come and go, are complete and leave no stray."""
import contextlib
import itertools
import os
import random
import threading
import time
import unittest

import restore_kit
import scenario
from backup_kit import back_up, metrics
from scenario import DAY, data_node, pc, shard_load

#: For each index type.
ROUNDS = int(os.environ.get("ALMANAC_BACKUP_ROUNDS", "15"))
HOUR = DAY // 24


@contextlib.contextmanager
def repeating(step):
    """Calls step(0), step(1) and so on, in a thread. Yields the list of its finished calls."""
    stopped, done, errors = threading.Event(), [], []

    def run():
        try:
            for number in itertools.takewhile(lambda _: not stopped.is_set(), itertools.count()):
                done.append(step(number))
        except Exception as error:  # The test's own thread raises it.
            errors.append(error)
    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield done
    finally:
        stopped.set()
        thread.join()
    if errors:
        raise errors[0]


class Churn(unittest.TestCase):
    def expire_groups(self, cluster, number):
        """Real nodes delete the groups themselves once the policy is short. The fake enforces no retention."""
        def set_duration(duration):
            cluster.write_command("UpdateRetentionPolicy", Database="short", Name="rp", Duration=duration)
        set_duration(0)
        oldest = time.time_ns() - (5 + 2 * number) * HOUR
        node = cluster.data[0]
        pc.wait_for("old points are accepted", lambda: node.write(
            "short", [f"m,s={n} v=1 {oldest + n % 2 * HOUR}" for n in range(4)], consistency="all") or True, 30, 0.1)
        time.sleep(random.uniform(0, 2))
        set_duration(HOUR)
        if not scenario.REAL:
            (policy,) = next(db for db in cluster.metadata()["Databases"] if db["Name"] == "short")["RetentionPolicies"]
            for group in (group for group in policy["ShardGroups"] if not group["DeletedAt"]):
                cluster.write_command("DeleteShardGroup", Database="short", Policy="rp", ShardGroupID=group["ID"])
        pc.wait_for("the groups are deleted", lambda: not cluster.shards("short"), 60, 0.2)

    def create_and_drop(self, cluster, number):
        name = f"brief{number % 2}"
        cluster.create_database(name)
        cluster.data[number % 3].write(name, metrics(days=2, hosts=1), consistency="all")
        time.sleep(random.uniform(0, 3))
        restore_kit.drop(cluster, name)

    def run_rounds(self, index):
        retention = {"retention": {"check-interval": "500ms"}} if scenario.REAL else {}
        with scenario.Cluster(size=1) as cluster:
            nodes = cluster.form().join_data(3, data_node.Settings(quick_handoff=True, index=index, extra=retention))
            cluster.create_database("db")
            cluster.create_database("short", shard_duration="1h")
            backups = []
            with shard_load.Load(nodes, "db", pause=0.5, levels=("one",)) as load, \
                    repeating(lambda number: self.expire_groups(cluster, number)) as expiries, \
                    repeating(lambda number: self.create_and_drop(cluster, number)) as drops:
                for _ in range(ROUNDS):
                    load.wait_for(30)
                    backups.append((set(load.acknowledged.copy()), back_up(cluster)))

            def strays():
                # The fake keeps the files of a deleted group.
                return {(node, shard) for node, shard in restore_kit.unowned_copies(cluster) if scenario.REAL
                        or not os.path.exists(os.path.join(cluster.root, node, "data", "short", "rp", str(shard)))}
            pc.wait_for("no node has a stray copy", lambda: not strays(), 20, 0.5)
            cluster.must("backup", "-verify", backups[-1][1].directory)
            for acknowledged, saved in backups:
                cluster.must("restore", "-y", "-db", "db", "-newdb", "copy", saved.answer["path"])
                restored = shard_load.versions_in(restore_kit.values_of(cluster, "copy"))
                self.assertEqual(acknowledged - restored.keys(), set(), saved.answer)
                restore_kit.drop(cluster, "copy")
            overtaken = sum(bool(saved.answer["deleted"]) for _, saved in backups)
            print(f"{index}: {ROUNDS} backups, {overtaken} overtaken by a deletion; {len(expiries)} expiries, "
                  f"{len(drops)} drops; {sum(len(points) for points, _ in backups)} points restored")
            self.assertGreater(overtaken, 0)

    def test_with_inmem(self):
        self.run_rounds("inmem")

    def test_with_tsi1(self):
        self.run_rounds("tsi1")


if __name__ == "__main__":
    scenario.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""`influxd restore` through a data node undoes no concurrent change."""
import concurrent.futures
import json
import socket
import struct
import threading
import unittest

import scenario
import access_kit as kit
from scenario import DAY, START, data_node, harness, pc

wire = harness.wire
RESTORES = 20


def backed_up(name, shard):
    group = {"ID": shard, "StartTime": START, "EndTime": START + DAY, "DeletedAt": 0, "Shards": [{"ID": shard}]}
    policy = {"Name": "rp", "Duration": 0, "ShardGroupDuration": DAY, "ReplicaN": 1, "ShardGroups": [group]}
    return {"Name": name, "DefaultRetentionPolicy": "rp", "RetentionPolicies": [policy]}


def restore_metadata(node, name):
    """The first step of `influxd restore -portable`, on the node's snapshot service. Returns the new shard id,
    or None if the node closes the connection without a response."""
    counters = ("Term", "Index", "ClusterID", "MaxNodeID", "MaxShardGroupID", "MaxShardID")
    backup = wire.encode("Data", {**dict.fromkeys(counters, 7), "Databases": [backed_up(name, 7)]})
    host, port = node.tcp.split(":")
    with socket.create_connection((host, int(port)), 30) as connection:
        connection.sendall(b"\x03\x06" + json.dumps({"Type": 6, "UploadSize": len(backup)}).encode() + b"\n" + backup)
        with connection.makefile("rb") as answer:
            response = answer.read()
    return struct.unpack(">4Q", response)[3] if response else None


def restore_beside_adoptions(node, name):
    """The leader adopts the shards of earlier restores. A restore that overlaps with that is told to run again."""
    def refusals():
        with open(node.log, encoding="utf-8", errors="replace") as log:
            return log.read().count("was created or changed in the meantime")
    while True:
        before = refusals()
        if shard := restore_metadata(node, name):
            return shard
        pc.wait_for("the node logs that refusal", lambda: refusals() > before, 10)
        assert refusals() <= RESTORES, "each shard is adopted only once"


class StaleRestore(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(kit.formed(scenario.Cluster(1, settings=kit.SETTINGS)))
        self.api = kit.Caller(self.cluster.nodes[0])

    def test_a_stale_copy_adds_only_the_restored_database(self):
        self.api.execute("CreateUser", Name="gone", Hash=kit.HASH, Admin=True)
        cached = wire.decode("Data", self.api.send("GET", "/?index=0")[1])
        cached |= {"Databases": [backed_up("restored", 1)], "MaxShardGroupID": 1, "MaxShardID": 1}
        self.api.execute("DropUser", Name="gone")
        self.api.execute("CreateUser", Name="new", Hash=kit.HASH, Admin=False)
        node = kit.Caller(self.cluster.nodes[0])
        node.headers["User-Agent"] = "InfluxDB Meta Client"
        node.execute("SetData", Data=cached)
        self.assertEqual(harness.names_in(self.cluster.metadata()), {"root", "new", "restored"})
        self.api.execute("SetData", Data=cached)
        self.assertEqual(harness.names_in(self.cluster.metadata()), {"root", "gone", "restored"})

    def test_restores_while_users_are_created(self):
        if scenario.REAL is None:
            self.skipTest("the fake has no snapshot service")
        (node,) = self.cluster.join_data(1, data_node.Settings(meta_secret=kit.INTERNAL))
        self.cluster.create_database("db")
        node.write("db", data_node.points(4, START))
        stopped, users = threading.Event(), []

        def create_users():
            while not stopped.is_set():
                self.api.execute("CreateUser", Name=f"user{len(users)}", Hash="h", Admin=False)
                users.append(f"user{len(users)}")
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            creating = pool.submit(create_users)
            try:
                pc.wait_for("users are being created", lambda: len(users) > 20)
                shards = {f"restored{n}": restore_beside_adoptions(node, f"restored{n}") for n in range(RESTORES)}
            finally:
                stopped.set()
            creating.result()
        self.assertEqual(harness.names_in(self.cluster.metadata()), {"root", "db", *users, *shards})
        self.assertEqual({name: list(self.cluster.shards(name)) for name in shards},
                         {name: [shard] for name, shard in shards.items()})
        self.assertEqual(node.count("db"), 4)


if __name__ == "__main__":
    scenario.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The part of record.py for feature level 10: restarts of data nodes, and former holders of the continuous queries
that only the expiry of a shard group has made unsafe."""
import time

import record_runners
from compat_kit import pc
import data_node
from scenario import DAY


class TurnRecorder(record_runners.RunnerRecorder):
    def __init__(self, cluster):
        super().__init__(cluster)
        self.former_holders = []

    def restarts(self):
        events = self.server.get_json("/events?limit=1000")["events"]
        return [event for event in events if event["action"] == "data-node.restart"]

    def make_holder_unsafe(self):
        self.former_holders += data_node.continuous_query_runners(self.cluster.data, 30)
        idle = next(node for node in self.cluster.data if node not in self.former_holders)
        self.source.write("live", "m v=1", consistency="all")
        (shard,) = self.cluster.shards("live")
        idle.flush_shard(shard)
        self.cluster.wait_files_recorded(idle, shard)
        before = self.restarts()
        idle.stop()
        idle.start()
        pc.wait_for("the restart is an event", lambda: self.restarts() != before, 120, 1)
        pc.wait_for("all nodes take a write",
                    lambda: self.source.write("live", "m v=1", consistency="all") is None, 60, 1)
        pc.wait_for("the cluster is healthy", lambda: all(
            pc.request(self.server.http, "GET", f"/data-ready?node={node.tcp}")[0] == 200
            for node in self.cluster.data), 120, 1)
        return super().make_holder_unsafe()

    def remove_sources(self):
        name = f"expiring{len(self.former_holders)}"
        self.cluster.create_database(name, 3)
        self.source.write(name, f"m v=1 {time.time_ns() - 10 * DAY}")
        self.source.query(f"CREATE CONTINUOUS QUERY again ON {name} RESAMPLE FOR 10d "
                          "BEGIN SELECT count(v) INTO again FROM m GROUP BY time(1s) fill(none) END")
        self.source.query(f"ALTER RETENTION POLICY rp ON {name} DURATION 1d")
        (database,) = [each for each in self.cluster.metadata()["Databases"] if each["Name"] == name]
        group = database["RetentionPolicies"][0]["ShardGroups"][0]
        self.cluster.write_command("DeleteShardGroup", Database=name, Policy="rp", ShardGroupID=group["ID"])
        self.source.query(f"DROP CONTINUOUS QUERY again ON {name}")


def record(out):
    return record_runners.record(out, "turns", TurnRecorder)

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The part of record.py for feature level 9: a server with nodes that are unsafe for continuous queries. The jobs and
disks of the other parts hold that level's evidence."""
import shutil
import time

import record_jobs
from compat_kit import pc, wait_ready
import data_node
import operator_kit


class RunnerRecorder(record_jobs.JobRecorder):
    def holder(self):
        (lease,) = self.server.get_json("/leases")["leases"]
        return next(node for node in self.cluster.data if self.cluster.node_id(node) == lease["owner"])

    def remove_sources(self):
        (shard,) = self.cluster.shards("live")
        self.source.query(f"DROP SHARD {shard}")

    def make_holder_unsafe(self):
        self.source.write("live", "m v=1", consistency="all")
        (former,) = data_node.continuous_query_runners(self.cluster.data, 30)
        self.cluster.must("maintenance", "start", "-force", "-delay", "0s", former.tcp)
        self.cluster.must("maintenance", "end", "-delay", "0s", former.tcp)
        time.sleep(2)
        assert data_node.continuous_query_runners(self.cluster.data, 30) == [self.holder()] != [former]
        self.remove_sources()
        pc.wait_for("the node is unsafe", lambda: any(
            note["code"] == "continuous-queries-unsafe" and former.tcp in note["text"]
            for note in self.server.get_json("/cluster-status")["notes"]), 30, 1)
        return self.cluster.node_id(former)


def record(out, name="runners", kind=RunnerRecorder):
    """Writes out/NAME, and returns the ids of the nodes, and the events."""
    with operator_kit.Cluster(1) as cluster:
        recorder = kind(cluster)
        recorder.server.stop()
        recorder.server.environment["INFLUXDB_META_LEASE_DURATION"] = "3s"
        wait_ready(recorder.server.start())
        recorder.join(44)
        cluster.create_database("live", 3)
        cluster.let_the_leader_see()
        recorder.source.create_continuous_query("live")
        unsafe = [recorder.make_holder_unsafe()]
        snapshots = recorder.take_snapshot()
        unsafe.append(recorder.make_holder_unsafe())
        # Without a query, only the stored records decide which node gets the lease.
        recorder.source.query("DROP CONTINUOUS QUERY cq ON live")
        assert recorder.snapshots() == snapshots, "the second half must be in the log only"
        shown = {"unsafe": unsafe, "holder": cluster.node_id(recorder.holder()),
                 "events": recorder.server.get_json("/events?limit=1000")["events"]}
        recorder.server.kill()
        shutil.copytree(recorder.server.dir, out / name)
    return shown

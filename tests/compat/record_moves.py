# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The part of record.py for feature level 8: a server with moves of a whole database, a lease that was handed over and
records of flushed copies, and the objects of two backups in a bucket."""
import shutil
from unittest import mock

import record_jobs
from compat_kit import harness, pc
import bucket_kit
import data_node
import job_kit
import operator_kit
import s3_server

FILES = "/shard-health?files=true"


class MoveRecorder(record_jobs.JobRecorder):
    def back_up(self, folder):
        """The first backup has the points 0 to 99 on six days. The second adds the point 100 on the first day."""
        bucket = bucket_kit.FakeS3()
        with bucket_kit.gateway(bucket) as address:
            with mock.patch.object(pc, "CTL_ENVIRONMENT", s3_server.variables(f"http://{address}")):
                self.cluster.must("backup", bucket_kit.url("saved"))
                self.source.write("db", job_kit.lines([100]))
                self.cluster.must("backup", bucket_kit.url("saved"))
            client = s3_server.Client(address)
            folder.mkdir()
            for name in client.names("saved"):
                (folder / name).write_bytes(client.call("GET", f"saved/{name}"))

    def flush_and_pass_lease(self, name):
        self.cluster.create_database(name, 2)
        self.source.write(name, job_kit.lines(range(100)), consistency="all")
        (shard,) = self.cluster.shards(name)
        self.source.flush_shard(shard)
        self.cluster.wait_files_recorded(self.source, shard)
        self.source.create_continuous_query(name)
        (holder,) = data_node.continuous_query_runners(self.cluster.data, 30)
        self.cluster.must("maintenance", "start", "-force", "-delay", "0s", holder.tcp)
        pc.wait_for("the lease is handed over", lambda: self.lease()["owner"] != self.cluster.node_id(holder), 60, 0.5)
        self.cluster.must("maintenance", "end", "-delay", "0s", holder.tcp)

    def lease(self):
        (lease,) = self.server.get_json("/leases")["leases"]
        return lease

    def pause_joined(self, home, day):
        """Pauses a move of "db" while both nodes own it. A group that begins on `day` adds a waiting task."""
        self.cluster.must("placement", "together", "-db", "db", "-on", home.tcp)
        job = self.start("rebalance")
        self.wait_step(job, "catch-up")
        self.cluster.must("jobs", "pause", str(job))
        planned = len(self.job(job)["tasks"])
        self.source.write("db", job_kit.lines(range(100), day))
        assert len(self.job(job)["tasks"]) == planned + 1
        return job

    def stored_responses(self):
        get = self.server.get_json
        history = self.responses(restore_ids=())["history"]
        return {**history, "/placement": get("/placement"), FILES: {"files": get(FILES)["files"]},
                "/leases": {"leases": [{key: self.lease()[key] for key in ("name", "owner", "token")}]}}


def record(out):
    """Writes out/moves and out/bucket, and returns the responses by target, and the databases."""
    with operator_kit.Cluster(1, {"move-grace": "3s"}) as cluster:
        recorder = MoveRecorder(cluster)
        cluster.must("placement", "together")
        cluster.let_the_leader_see()
        recorder.back_up(out / "bucket")
        recorder.flush_and_pass_lease("in_snapshot")
        finished = recorder.pause_joined(recorder.destination, 6)
        snapshots = recorder.take_snapshot()
        cluster.must("jobs", "resume", str(finished))
        recorder.assert_ends(finished, seconds=120)
        recorder.flush_and_pass_lease("in_log")
        cancelled = recorder.pause_joined(recorder.source, 7)
        cluster.must("jobs", "cancel", str(cancelled))
        recorder.assert_ends(cancelled, "cancelled", 120)
        recorder.pause_joined(recorder.source, 8)
        cluster.let_the_leader_see()
        assert recorder.snapshots() == snapshots, "the second half must be in the log only"
        shown = {"responses": recorder.stored_responses(), "databases": harness.state_of(recorder.server)["Databases"]}
        recorder.server.kill()
        shutil.copytree(recorder.server.dir, out / "moves")
    return shown

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The part of record.py for feature level 7: a server with placement rules, maintenance marks, changed disks, a
recorded merge and a finding on an index, and backups of its metadata and its points."""
import shutil
from pathlib import Path

import record_jobs
from compat_kit import harness, pc
import disk_kit
import job_kit
import operator_kit
import restore_kit
import status_kit


class DiskRecorder(record_jobs.JobRecorder):
    node_settings = {"data": {"index-version": "tsi1"}}

    def __init__(self, cluster):
        super().__init__(cluster)
        self.lost = []

    def wait_for_reason(self, code, is_present=True):
        status_kit.wait_status(self.cluster, f"{code}: {is_present}",
                               lambda found: (code in status_kit.codes(found)) == is_present, 120, 1)

    def create(self, name, copies, *homes):
        """A database with one shard, which the leader has noted as written."""
        self.cluster.create_database(name, copies)
        self.cluster.must("placement", "together", "-db", name, *(("-on", ",".join(homes)) if homes else ()))
        pc.wait_for("a write", lambda: self.source.write(name, job_kit.lines(range(100)), consistency="all") is None)
        self.cluster.let_the_leader_see()

    def fill(self, name):
        """Leaves the destination on a new disk, with one shard refilled and one lost."""
        self.create(name, 2)
        self.cluster.must("backup", "-strategy", "only-meta", f"{self.cluster.root}/{name}")
        metadata, = Path(self.cluster.root, name).glob("*.meta")
        if not self.lost:   # It would forget the first loss.
            self.cluster.must("restore", "-meta-only-overwrite-force", "-y", str(metadata))
        directory = restore_kit.back_up(self.cluster, "-db", name, name=f"{name}_points")
        self.cluster.must("restore", "-merge", "-y", "-db", name, directory)
        self.create(f"{name}_alone", 1, self.destination.tcp)
        self.lost += self.cluster.shards(f"{name}_alone")
        disk_kit.restart(self.destination, self.destination.wipe)
        pc.wait_for("the leader records the disk", lambda: self.lost_shards() == self.lost, 90, 1)
        self.assert_ends(self.start("heal"))
        self.wait_for_reason("data-node-catching-up", False)
        self.cluster.must("maintenance", "start", "-force", "-delay", "0s", "-for", "168h", self.server.http)

    def lost_shards(self):
        return [entry["shard"] for entry in self.cluster.answer("give-up-shards", "-all", "-dry-run")["shards"]]

    def damage_index(self, name):
        (shard,) = self.cluster.shards(name)
        disk_kit.empty_index(self.destination, name, shard)
        self.wait_for_reason("index-incomplete")
        return shard


def record(out):
    """Writes out/disks, out/disks_backup and out/disks_points, and returns what the server showed at the end."""
    with operator_kit.Cluster(1, {"move-grace": "1s", "verify-interval": "36s"}) as cluster:
        recorder = DiskRecorder(cluster)
        try:
            cluster.must("placement", "together")
            cluster.must("placement", "spread", "-force", "-db", "db")
            recorder.fill("in_snapshot")
            snapshots = recorder.take_snapshot()
            recorder.fill("in_log")
            cluster.ctl("backup", str(out / "disks_points"))   # The lost shards are doubts.
            cluster.must("backup", "-strategy", "only-meta", str(out / "disks_backup"))
            unindexed = recorder.damage_index("in_log")
            assert recorder.snapshots() == snapshots, "the second half must be in the log only"
            events = recorder.server.get_json("/events?limit=1000")["events"]
            shown = {"placement": recorder.server.get_json("/placement"), "events": events, "lost": recorder.lost,
                     "unindexed": unindexed, "new-disk": recorder.destination.tcp,
                     "databases": harness.state_of(recorder.server)["Databases"]}
            recorder.server.kill()
            shutil.copytree(recorder.server.dir, out / "disks")
        finally:
            recorder.doCleanups()
    return shown

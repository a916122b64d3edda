# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The part of record.py for feature level 11: verdicts with the files' digests, finished restores, joining copies,
doubts after dropped handoff, and the data nodes' processes."""
import itertools
import shutil

import record_notes
from compat_kit import pc, wait_ready
import job_kit
import operator_kit
import restore_kit
import status_kit

KEYS = {"move-grace": "2s", "verify-interval": "36s", "merge-write-rate": "1000", "merge-read-rate": "1000000"}


class DoubtRecorder(record_notes.NoteRecorder):
    def verify_and_restore(self, name):
        self.cluster.create_database(name, 2)
        pc.wait_for("both nodes take a write",
                    lambda: self.source.write(name, job_kit.lines(range(100)), consistency="all") is None, 60, 1)
        (shard,) = self.cluster.shards(name)
        pc.wait_for("a verdict with digests", lambda: shard in [
            verdict["shard"] for verdict in self.server.get_json("/shard-health?verdicts=true&refresh=true")["verdicts"]
        ], 300, 1)
        directory = restore_kit.back_up(self.cluster, "-db", name, name=name)
        self.cluster.must("restore", "-y", "-db", name, "-newdb", f"{name}_copy", directory)

    def outrun_a_move(self, shard):
        """Pauses the job while its new copy is joining."""
        self.source.write("db", job_kit.bulk())
        job, firsts = self.start_move(self.source, self.destination, shard), itertools.count(100, 1000)

        def has_joined():
            first = next(firsts)
            self.source.write_shard("db", shard, job_kit.lines(range(first, first + 1000), shard - 1))
            return self.destination in self.cluster.shards("db")[shard]
        pc.wait_for("the copy joins", has_joined, 300, 0.1)
        self.cluster.must("jobs", "pause", str(job))
        assert "copy-joining" in [note["code"] for note in status_kit.status(self.cluster)["notes"]]


def record(out):
    """Writes out/doubts_in_log, and the same state as out/doubts_in_snapshot. Returns what the server shows of it."""
    with operator_kit.Cluster(1, KEYS) as cluster:
        recorder = DoubtRecorder(cluster)
        server, snapshots = recorder.server, recorder.snapshots()
        recorder.verify_and_restore("verified")
        recorder.outrun_a_move(1)
        recorder.drop_handoff("dropped")
        assert recorder.snapshots() == snapshots, "the first copy must have these records in the log only"
        events = server.get_json("/events?limit=1000")["events"]
        shown = {"dropped-handoff": recorder.shards["dropped-handoff"], "responses": {
            f"/events?limit={len(events)}": {"events": events},
            "/shard-health?files=true": {"files": server.get_json("/shard-health?files=true")["files"]}}}
        recorder.source.kill()
        server.kill()
        shutil.copytree(server.dir, out / "doubts_in_log")
        wait_ready(server.start())
        recorder.take_snapshot()
        server.kill()
        shutil.copytree(server.dir, out / "doubts_in_snapshot")
    return shown

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The part of record.py for feature level 12: the absences of data nodes, with the senders that may owe them hinted
handoff."""
import shutil

import record_jobs
from compat_kit import pc, stored_absences, wait_ready
import job_kit
import operator_kit


class AbsenceRecorder(record_jobs.JobRecorder):
    def write(self, first, consistency):
        lines = job_kit.lines(range(first, first + 100))
        pc.wait_for("a write", lambda: self.source.write("owed", lines, consistency=consistency) is None, 60, 1)

    def leave_twice(self):
        """The destination returns from its first absence, and gets its handoff. It is still away from the second."""
        self.cluster.create_database("owed", 2)
        self.write(0, "all")
        self.cluster.let_the_leader_see()
        self.set_running(False)
        self.write(100, "one")
        self.set_running(True)
        pc.wait_for("the destination has caught up", lambda: pc.request(
            self.server.http, "GET", f"/data-ready?node={self.destination.tcp}")[0] == 200, 120, 1)
        self.set_running(False)
        self.write(200, "one")
        self.server.get_json("/cluster-status?refresh=true", timeout=30)


def record(out):
    """Writes out/absences_in_log, and the same state as out/absences_in_snapshot. Returns the open absence."""
    with operator_kit.Cluster(1) as cluster:
        recorder = AbsenceRecorder(cluster)
        server, snapshots = recorder.server, recorder.snapshots()
        away, sender = map(cluster.node_id, (recorder.destination, recorder.source))
        recorder.leave_twice()
        assert recorder.snapshots() == snapshots, "the first copy must have these records in the log only"
        server.kill()
        shutil.copytree(server.dir, out / "absences_in_log")
        absence, = (each for each in stored_absences(wait_ready(server.start())) if each["node"] == away)
        assert (absence["returned-at"], absence["senders"]) == (0, [sender]), absence
        server.kill()
        shutil.copytree(server.dir, out / "absences_in_snapshot")
    return absence

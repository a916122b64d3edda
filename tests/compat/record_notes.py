# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The part of record.py for feature level 6: a server with notes on written, lost and given-up shards and on dropped
handoff, and with shard groups that have avoided a full node."""
import shutil
import time

import record_jobs
from compat_kit import harness, pc
import data_node
import disk_kit
import job_kit
import operator_kit
import scenario
import status_kit

#: The leader notes a change within this time of listing it. No response shows the note on a written shard.
NOTING_SECONDS = 4


class NoteRecorder(record_jobs.JobRecorder):
    #: The queue for one shard is full after a few writes.
    node_settings = {"hinted-handoff": {"max-size": 20000}}

    def __init__(self, cluster):
        super().__init__(cluster)
        self.shards = {"written": [], "lost": [], "given-up": [], "dropped-handoff": []}

    def add_full_node(self):
        node = self.new_node(44)
        self.enterContext(disk_kit.small_disk(node))
        self.cluster.must("add-data", node.start().tcp)
        self.source.write("db", job_kit.bulk())
        disk_kit.fill(node)
        self.assert_ends(self.start_move(self.source, node), "refused", job_kit.GIVING_UP_SECONDS)
        self.full = node

    def lost(self):
        return [entry["shard"] for entry in self.cluster.answer("give-up-shards", "-all", "-dry-run")["shards"]]

    def let_the_leader_note(self):
        self.server.get_json("/cluster-status?refresh=true", timeout=30)
        time.sleep(NOTING_SECONDS)

    def lose_shards(self, name):
        """Of the database's shards, one is lost, one is given up, and the others stay."""
        self.cluster.create_database(name, 1)
        for day in range(2):
            pc.wait_for("a write", lambda day=day: self.source.write(name, job_kit.lines(range(100), day)) is None)
        owners = self.cluster.shards(name)
        assert [self.full] not in owners.values(), "the new groups avoid the full node"
        lost, given_up, *written = owners
        self.let_the_leader_note()
        for shard in (lost, given_up):
            owners[shard][0].wipe_shard(shard)
        status_kit.wait_status(self.cluster, "the losses", lambda _: {lost, given_up} <= set(self.lost()), 90, 1)
        self.cluster.must("give-up-shards", str(given_up))
        self.shards["written"] += written
        self.shards["lost"].append(lost)
        self.shards["given-up"].append(given_up)

    def drop_handoff(self, name):
        """The destination misses more writes than the source can queue."""
        self.cluster.create_database(name, 2)
        self.source.write(name, job_kit.lines(range(100)), consistency="all")
        (shard,) = self.cluster.shards(name)
        self.let_the_leader_note()
        self.destination.kill()

        def is_dropped():
            first = time.time_ns() % 10**9
            self.source.write(name, job_kit.lines(range(first, first + 100)), consistency="one")
            return "handoff-dropped" in status_kit.codes(status_kit.status(self.cluster))
        pc.wait_for("the leader sees dropped handoff", is_dropped, 120, 0.2)
        self.let_the_leader_note()
        self.shards["dropped-handoff"].append(shard)


def record(out):
    """Writes out/notes, and returns the ids of the noted shards by kind, the full node's id, and the databases."""
    scenario.REAL = data_node.real_program()   # Otherwise disk_kit.fill() writes nothing.
    with operator_kit.Cluster(1) as cluster:
        recorder = NoteRecorder(cluster)
        try:
            recorder.add_full_node()
            recorder.lose_shards("in_snapshot")
            snapshots = recorder.take_snapshot()
            recorder.lose_shards("in_log")
            recorder.drop_handoff("dropped")
            assert recorder.snapshots() == snapshots, "the second half must be in the log only"
            notes = {"shards": recorder.shards, "full-node": cluster.node_id(recorder.full),
                     "databases": harness.state_of(recorder.server)["Databases"]}
            recorder.server.kill()
            shutil.copytree(recorder.server.dir, out / "notes")
        finally:
            recorder.doCleanups()
    return notes

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A short incident for each reason of `status` that concerns shards or copies. Each ends as ending_kit describes."""
import contextlib
import dataclasses
import os
from pathlib import Path

import disk_kit
import restore_kit
import scenario
import volume_kit
from ending_kit import IncidentCase, covers
from job_kit import DATABASE, bulk, is_receiving, lines
from scenario import START, pc
from status_kit import note, note_codes

#: Each scenario begins with these points, in shard 1 and in a backup.
OLD = lines(range(1000))
#: These are written after the backup.
NEW = lines(range(1000, 1100))


class Nodes(IncidentCase):
    @covers("data-node-down", "shards-under-replicated")
    def test_a_node_is_lost(self):
        kept, lost = self.begin(2)
        self.add()
        kept.write(DATABASE, NEW, consistency="all")
        lost.kill()
        self.operator.sees("data-node-down", "shards-under-replicated")
        self.finish(OLD + NEW, consents=["remove-data -force"])

    @covers("shards-unavailable")
    def test_an_only_owner_is_down(self):
        (owner,) = self.begin(1)
        owner.write(DATABASE, NEW)
        owner.kill()
        self.assertIn("start", self.operator.sees("shards-unavailable")["causes"][0]["advice"])
        owner.start()
        self.finish(OLD + NEW)

    @covers("data-node-detached")
    def test_a_whole_disk_is_lost(self):
        kept, emptied = self.begin(2)
        self.cluster.let_the_leader_see()
        kept.write(DATABASE, NEW, consistency="all")
        disk_kit.restart(emptied, lambda: (emptied.wipe(), os.remove(emptied.client_file)))
        self.operator.sees("data-node-detached")
        self.finish(OLD + NEW)

    @covers("data-node-unregistered", "stray-copies")
    def test_a_running_node_is_removed_by_force(self):
        _, removed = self.begin(2)
        removed.write_shard(DATABASE, 1, NEW)
        self.cluster.must("remove-data", "-force", removed.tcp)
        self.operator.sees("data-node-unregistered")
        self.finish(OLD + NEW)

    @covers("data-node-hung")
    def test_a_node_hangs(self):
        kept, hung = self.begin(2)
        kept.write(DATABASE, NEW, consistency="all")
        with contextlib.suppress(OSError), hung.upload(1, hung.gateway.to_node):  # The gateway would end it.
            self.assertIn("restart it", self.operator.sees("data-node-hung", seconds=90)["causes"][0]["advice"])
            hung.kill()
        hung.start()
        self.finish(OLD + NEW)


class Disks(IncidentCase):
    def test_an_old_disk_has_deleted_points(self):
        kept, rolled_back = self.begin(2)
        self.cluster.let_the_leader_see()
        markers, volumes = rolled_back.markers(), []
        disk_kit.restart(rolled_back, lambda: volumes.append(volume_kit.save_volume(rolled_back)))
        pc.wait_for("a new marker", lambda: self.operator.status() and not markers & rolled_back.markers(), 60, 0.5)
        volume_kit.write_to_all(kept, range(1000, 1100))
        scenario.delete(kept, f"DELETE FROM m WHERE time < {START + 100}", DATABASE)
        disk_kit.restart(rolled_back, lambda: volume_kit.mount(rolled_back, volumes[0]))
        self.operator.sees("shards-under-replicated")
        self.finish(OLD[100:] + NEW, consents=["strays delete"])

    @covers("data-node-log-lost")
    def test_a_write_ahead_log_is_lost(self):
        kept, other = self.begin(2, {"verify-rate": "1000"})  # The verifier is too slow to answer the question.
        self.cluster.let_the_leader_see()
        kept.write(DATABASE, NEW, consistency="all")
        other.kill()
        for log in Path(other.root).rglob("*.wal"):
            log.unlink() if scenario.REAL else log.write_bytes(b"")  # The fake knows a shard by its log.
        other.start()
        self.operator.sees("data-node-log-lost")
        self.finish(OLD + NEW)

    @covers("shards-lost", "backup-doubts")
    def test_an_only_copy_is_lost(self):
        (owner,) = self.begin(1)
        self.cluster.let_the_leader_see()
        disk_kit.restart(owner, lambda: owner.lose_shards(DATABASE))
        self.assertIn("restore -merge", self.operator.sees("shards-lost")["causes"][0]["advice"])
        owner.write(DATABASE, NEW)
        older = next(name for name in os.listdir(os.path.join(self.cluster.root, "backups")) if "manifest" in name)
        directory = self.operator.back_up(status=3).directory
        self.operator.sees("backup-doubts")
        self.cluster.must("restore", "-merge", "-y", "-db", DATABASE, os.path.join(directory, older))
        self.finish(OLD + NEW, consents=["give-up-shards"])

    @covers("shards-ownerless")
    def test_a_shard_has_no_owner(self):
        (holder,) = self.begin(1)
        holder.write(DATABASE, NEW)
        holder.kill()
        state = {"Term": 1, "Index": 1, **self.cluster.metadata()}
        state["Databases"][0]["RetentionPolicies"][0]["ShardGroups"][0]["Shards"][0]["Owners"] = []
        self.cluster.write_command("SetData", Data=state)
        self.operator.sees("shards-ownerless")
        holder.start()
        self.finish(OLD + NEW)

    @covers("writes-failing", "handoff-stalled")
    def test_a_full_disk_refuses_writes(self):
        full, sender = self.begin(2, small_disks=1)
        disk_kit.fill(full)
        written = lines(range(1000, 9000))
        sender.write(DATABASE, written)
        self.operator.sees("writes-failing", "handoff-stalled", seconds=90)
        disk_kit.restart(full, lambda: disk_kit.free(full))
        self.finish(OLD + written)

    @covers("data-node-full")
    def test_a_copy_meets_a_full_disk(self):
        """The disk fills during the copy, because no plan chooses a node whose gateway reports too little space."""
        (source,) = self.begin(1, {"merge-read-rate": "250000"})
        source.write(DATABASE, bulk())
        values = source.read_shard(DATABASE, 1)
        full = self.add(has_small_disk=True)
        self.cluster.let_the_leader_see()
        self.cluster.write_command("UpdateRetentionPolicy", Database=DATABASE, Name="rp", ReplicaN=2)
        job = self.start("heal")
        pc.wait_for("the upload begins", lambda: is_receiving(full), 60)
        disk_kit.fill(full)
        self.assert_ends(job, "refused", 120)
        self.operator.sees("data-node-full")
        disk_kit.restart(full, lambda: disk_kit.free(full))
        self.finish(values)


class Replicas(IncidentCase):
    @covers("replicas-incomplete")
    def test_a_replica_has_missed_writes(self):
        first, _ = self.begin(2, {"auto-repair": "false"})
        first.write_shard(DATABASE, 1, NEW)
        self.operator.sees("replicas-incomplete")
        self.finish(OLD + NEW)

    def test_a_replica_has_missed_a_delete(self):
        first, second = self.begin(2)
        statement = f"DELETE FROM m WHERE time < {START + 100}"
        first.execute_here(statement, DATABASE)
        self.assertIn("repeat it", self.operator.sees("replicas-incomplete")["causes"][0]["advice"])
        second.query(statement, DATABASE)
        self.finish(OLD[100:])

    @covers("index-incomplete")
    def test_an_index_is_emptied(self):
        _, second = self.begin(2, index="tsi1")
        disk_kit.empty_index(second, DATABASE, 1)
        self.operator.sees("index-incomplete")
        self.finish(OLD)

    @covers("replicas-incomparable")
    def test_a_file_is_damaged(self):
        _, damaged = self.begin(2)
        disk_kit.restart(damaged, lambda: disk_kit.flip_bit(disk_kit.files_of(damaged, DATABASE, 1, ".tsm")[0], 12))
        self.assertIn(damaged.tcp, self.operator.sees("replicas-incomparable")["causes"][0]["advice"])
        self.cluster.must("remove-shard", "-force", damaged.tcp, "1")
        self.finish(OLD)

    @covers("handoff-dropped")
    def test_a_full_queue_drops_writes(self):
        sender, away = self.begin(2)
        sender.settings = dataclasses.replace(self.settings, extra={"hinted-handoff": {"max-size": 20000}})
        disk_kit.restart(sender)
        self.cluster.let_the_leader_see()
        away.kill()
        for numbers in (range(1000, 1010), range(1010, 3000)):
            sender.write(DATABASE, lines(numbers))
        self.operator.sees("handoff-dropped")
        away.start()
        self.finish(lines(range(3000)))

    @covers("stray-copies")
    def test_a_node_has_a_stray_with_points_of_its_own(self):
        self.begin(1)
        self.add().write_shard(DATABASE, 1, NEW)
        self.operator.sees("stray-copies")
        self.finish(OLD + NEW)

    @covers("single-replica", "databases-split")
    def test_a_database_has_one_replica_on_two_nodes(self):
        (first,) = self.begin(1)
        self.add()
        self.cluster.spread()
        later = lines(range(100), day=1)
        first.write(DATABASE, later)
        (statement,) = note(self.operator.sees("single-replica", "databases-split"), "single-replica")["statements"]
        if scenario.REAL:
            first.query(statement)
        else:  # The fake cannot change a factor.
            self.cluster.write_command("UpdateRetentionPolicy", Database=DATABASE, Name="rp", ReplicaN=2)
        self.operator.sees("shards-under-replicated")
        self.finish(OLD + later)
        self.assertEqual(note_codes(self.operator.status()), ["too-few-servers", "groups-divided"])

    @covers("restore-open")
    def test_a_restore_is_interrupted(self):
        self.begin(1)
        directory = os.path.join(self.cluster.root, "backups")
        restore_kit.kill_at(self.cluster, "finish", "before",
                            "restore", "-y", "-db", DATABASE, "-newdb", "copy", directory)
        self.operator.sees("restore-open", seconds=120)
        self.finish(OLD)
        self.assertEqual(restore_kit.unowned_copies(self.cluster), set())


if __name__ == "__main__":
    scenario.main()

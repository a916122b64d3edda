# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The advice of backups and restores gives the points back, and each of their alarms ends."""
import contextlib
import os
import re
import shlex
import shutil
import subprocess
import unittest
from pathlib import Path

import backup_kit
import disk_kit
import job_kit
import restore_kit
import scenario
from backup_kit import WITH_DOUBTS, name_of
from ending_kit import IncidentCase, values_of
from job_kit import DATABASE, bulk, lines
from scenario import START, harness, pc

#: Each scenario begins with these points, in shard 1 and in a backup.
OLD = lines(range(1000))
#: These are written after that backup.
NEW = lines(range(1000, 1100))


def manifests(backup):
    return sorted(path.name for path in Path(backup.directory).glob("*.manifest"))


def damage_archive(backup):
    (entry,) = backup.manifest["files"]
    path = Path(backup.directory, entry["fileName"])
    content = path.read_bytes()
    path.write_bytes(content[:99] + bytes([content[99] ^ 1]) + content[100:])


class DroppedDatabase(IncidentCase):
    def check_the_merge_command(self, since):
        node, _ = self.begin(2)
        restore_kit.drop(self.cluster, DATABASE)
        self.cluster.create_database(DATABASE)
        node.write(DATABASE, since, consistency="all")
        newest = self.operator.back_up()
        refusal = self.cluster.ctl("restore", "-y", "-db", DATABASE, newest.directory).stderr
        command = refusal[refusal.rindex("influxd-ctl "):].strip()
        older, path = re.findall(r"older backup (\S+) holds 1000 values.* merge from (.*)",
                                 self.operator.paste(command))[0]
        self.assertEqual(older, manifests(newest)[0])
        beside = ["restore", "-dry-run", "-db", DATABASE, "-newdb", "other"]
        self.assertRegex(self.cluster.ctl(*beside, newest.directory).stderr,
                         f"older backup {older} holds shard 1, dropped .* restore from {re.escape(path)}")
        self.assertNotIn("older backup", self.cluster.ctl(*beside, newest.answer["path"]).stderr)
        self.operator.paste(command.replace(newest.directory, path))
        self.assertIn(newest.answer["path"], self.cluster.ctl("restore", "-y", newest.answer["path"]).stderr)
        self.finish(OLD + since)

    def test_an_agent_has_written_a_few_points(self):
        self.check_the_merge_command(NEW[:8])

    def test_an_agent_has_written_more_points_than_were_dropped(self):
        self.check_the_merge_command(lines(range(1000, 3000)))


class DamagedArchives(IncidentCase):
    def test_pruning_keeps_the_intact_archive_if_backups_with_doubts_have_a_damaged_one(self):
        kept, stopped = self.begin(2)
        stopped.kill()
        kept.write(DATABASE, NEW[:50])
        intact = self.operator.back_up(status=WITH_DOUBTS)
        kept.write(DATABASE, NEW[50:])
        damage_archive(self.operator.back_up(status=WITH_DOUBTS))
        before = sorted(os.listdir(intact.directory))
        refused = self.cluster.ctl("backup", "-only-prune", "-keep", "1", intact.directory)
        self.assertEqual((refused.returncode, sorted(os.listdir(intact.directory))), (1, before))
        self.assertIn("make a backup with -strategy full, then prune again", refused.stderr)
        self.assertEqual(intact.values(), values_of(OLD + NEW[:50]))

        stopped.start()
        self.assertEqual(len(self.operator.back_up("-strategy", "full", "-keep", "1").answer["pruned"]), 3)
        self.finish(OLD + NEW)

    def verify(self, status):
        done = self.cluster.ctl("backup", "-verify", os.path.join(self.cluster.root, self.operator.directory))
        self.assertEqual(done.returncode, status, done)
        return done.stderr

    def test_verify_after_the_advised_full_backup(self):
        self.begin(2)
        second = self.operator.back_up()
        damage_archive(second)
        damaged = ", ".join(manifests(second))
        self.assertIn("make a new backup with -strategy full", self.verify(1))
        full = self.operator.back_up("-strategy", "full")
        error = self.verify(1)
        self.assertIn(f"found damage in 2 of 3 backups ({damaged})", error)
        self.assertRegex(error, f"the newest backup, {name_of(full)}, is intact; .* let -keep prune them")
        self.assertNotIn("-strategy full", error)
        self.operator.back_up("-keep", "2")
        self.verify(0)
        self.finish(OLD)

    def test_verify_with_a_damaged_manifest(self):
        self.begin(2)
        newest = self.operator.back_up()
        Path(newest.answer["path"]).write_text("damaged", encoding="ascii")
        self.assertIn("move each unreadable manifest out of the directory and make a new backup", self.verify(1))
        shutil.move(newest.answer["path"], self.cluster.root)
        self.operator.back_up("-strategy", "full", "-keep", "1")
        self.verify(0)
        self.finish(OLD)


class AcceptedLosses(IncidentCase):
    def assert_kept(self, earlier, shard, values):
        """Two more nights end without doubts, and keep the backup that has the shard's earlier values."""
        for _ in range(2):
            newest = self.operator.back_up("-keep", "1")
            self.assertEqual(newest.answer["earlier-points"], [{"backup": name_of(earlier), "shards": [shard]}])
            self.assertEqual(manifests(newest), [name_of(earlier), name_of(newest)])
        self.assertIn(f"Kept {name_of(earlier)} for the points that shard {shard} had before a loss",
                      self.cluster.must("backup", "-only-prune", "-keep", "1", newest.directory))
        words = ("restore", "-y", "-db", DATABASE, "-newdb", "earlier")
        (advice,) = re.findall("had before a loss are in .* the command with (.*)",
                               self.cluster.ctl(*words, "-dry-run", newest.directory).stderr)
        self.cluster.must(*words, *shlex.split(advice))
        self.assertEqual(restore_kit.values_of(self.cluster, "earlier"), values)
        self.cluster.data[0].query("DROP DATABASE earlier")

    def lose_shard(self):
        (node,) = self.begin(1)
        node.write(DATABASE, lines(range(10), day=1))
        last = self.operator.back_up()
        self.cluster.let_the_leader_see()
        disk_kit.restart(node, lambda: [shutil.rmtree(Path(node.root, part, DATABASE, "rp", "1"), ignore_errors=True)
                                        for part in ("data", "wal")])
        self.operator.sees("shards-lost")
        return node, last

    def test_a_shard_is_given_up(self):
        node, _ = self.lose_shard()
        doubted = self.operator.back_up("-wait", "1s", status=WITH_DOUBTS)
        self.operator.follow_advice(consents=["give-up-shards"])
        self.assert_kept(doubted, 1, values_of(OLD))
        node.write(DATABASE, NEW)
        self.assert_kept(doubted, 1, values_of(OLD))
        self.finish(NEW + lines(range(10), day=1))

        self.cluster.write_command("DeleteShardGroup", Database=DATABASE, Policy="rp", ShardGroupID=1)
        newest = self.operator.back_up("-keep", "1")
        self.assertEqual((manifests(newest), newest.answer["earlier-points"]), ([name_of(newest)], []))

    def test_a_shard_is_lost_written_and_given_up_between_two_backups(self):
        node, last = self.lose_shard()
        node.write(DATABASE, NEW)
        self.operator.follow_advice(consents=["give-up-shards"])
        self.wait_written()
        self.assert_kept(last, 1, values_of(OLD))
        self.finish(NEW + lines(range(10), day=1))

    def test_a_backup_between_the_loss_and_its_acceptance_has_only_later_points(self):
        node, last = self.lose_shard()
        node.write(DATABASE, NEW)
        self.operator.back_up("-keep", "1", status=WITH_DOUBTS)
        self.operator.follow_advice(consents=["give-up-shards"])
        self.assert_kept(last, 1, values_of(OLD))
        # The manual's way to delete that backup before the shard's group ends.
        os.rename(last.answer["path"], last.answer["path"] + ".pruned")
        newest = self.operator.back_up("-keep", "1")
        self.assertEqual(newest.answer["earlier-points"], [])
        self.assertEqual(len(list(Path(newest.directory).glob("2*"))), 2 + len(newest.manifest["files"]))
        self.finish(NEW + lines(range(10), day=1))

    def test_a_leader_without_the_record_leaves_the_doubt(self):
        self.lose_shard()
        self.operator.follow_advice(consents=["give-up-shards"])
        for failure in (404, 500):
            with backup_kit.failing_proxy(self.cluster, "losses=true", failure) as bind:
                doubted = backup_kit.back_up(self.cluster, "-wait", "1s", status=WITH_DOUBTS, bind=bind)
            self.assertIn("lists no copy", doubted.doubts[1][0])
        self.finish(lines(range(10), day=1))

    def wait_written(self):
        pc.wait_for("the leader no longer records the shard as given up", lambda: not self.cluster.leader().get_json(
            "/shard-health?losses=true&refresh=true")["given-up"], 60, 0.5)

    def begin_on_two_nodes(self):
        """Each node is the only owner of one shard of the second day."""
        (kept,) = self.begin(1)
        other = self.add()
        self.cluster.spread()
        points = [f"m,s=host{n} v={n}i {START + scenario.DAY + n}" for n in range(100)]
        kept.write(DATABASE, points)
        (shard,) = self.cluster.owned_by(other)
        values = other.read_shard(DATABASE, shard)
        self.assertTrue(values)
        self.cluster.let_the_leader_see()
        return kept, other, shard, values, values_of(OLD + points)

    def check_a_forced_removal(self, writes):
        kept, dead, shard, lost, values = self.begin_on_two_nodes()
        last = self.operator.back_up()
        dead.kill()
        self.cluster.wait_down(dead)
        self.cluster.must("remove-data", "-force", dead.tcp)
        values = {place: value for place, value in values.items() if place not in lost}
        if writes:
            later = [f"later,s={n} v={n}i {START + scenario.DAY}" for n in range(20)]
            pc.wait_for("a write", lambda: not kept.write(DATABASE, later))
            values |= values_of(later)
            self.wait_written()
        self.assert_kept(last, shard, lost)
        self.operator.finish({DATABASE: values})

    def test_an_only_owner_is_removed_by_force(self):
        self.check_a_forced_removal(writes=False)

    def test_an_only_owner_is_removed_by_force_and_its_shard_is_written(self):
        self.check_a_forced_removal(writes=True)

    def test_a_drained_node_leaves_no_backup_to_keep(self):
        kept, drained, _, _, values = self.begin_on_two_nodes()
        self.operator.back_up()
        self.cluster.must("drain", drained.tcp, "-y", "-wait", "80s")
        self.cluster.must("remove-data", drained.tcp)
        drained.kill()
        newest = self.operator.back_up("-keep", "1")
        self.assertEqual(manifests(newest), [name_of(newest)])
        self.assertEqual(set(self.cluster.shards(DATABASE)), self.cluster.owned_by(kept))
        self.operator.finish({DATABASE: values})

    def test_a_queue_remains_for_a_removed_node(self):
        kept, dead = self.begin(2)
        dead.kill()
        kept.write(DATABASE, NEW)
        queues = pc.wait_for("the queue exists", kept.handoff_queues)
        # The removal deletes the queues of the nodes that are running.
        kept.stop()
        self.cluster.wait_down(kept, dead)
        self.cluster.must("remove-data", "-force", dead.tcp)
        kept.start()
        self.operator.back_up()
        self.assertEqual(kept.handoff_queues(), queues)
        self.finish(OLD + NEW)


class Maintenance(IncidentCase):
    @contextlib.contextmanager
    def comparing(self):
        """Yields an owner, and a backup whose comparison is paused, so that it cannot end by itself."""
        _, owner = self.begin(2, job_kit.SLOW | {"verify-interval": "0s"})
        owner.write(DATABASE, bulk(), consistency="all")
        self.expected = owner.read_shard(DATABASE, 1)
        owner.write(DATABASE, NEW, consistency="all")
        self.expected |= values_of(NEW)
        command = [os.path.join(self.cluster.bin_dir, "influxd-ctl"), "-bind", self.cluster.leader().http, "backup",
                   "-rate", "500KB", "-wait", "5m", os.path.join(self.cluster.root, self.operator.directory)]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as tool:
            try:
                yield owner, tool, self.pause_comparison()
            finally:
                tool.kill()

    def pause_comparison(self):
        (job,) = pc.wait_for("a comparison runs", lambda: [
            job["id"] for job in self.cluster.leader().get_json("/jobs")["jobs"] if not job["finished"]], 60, 0.02)
        self.cluster.must("jobs", "pause", str(job))
        return job

    def test_a_backup_gives_way_and_outlasts_the_reboot(self):
        with self.comparing() as (owner, tool, job):
            self.cluster.must("maintenance", "start", owner.tcp, "-dry-run")
            self.assertEqual(self.job(job)["state"], "paused")
            self.cluster.must("maintenance", "start", owner.tcp, "-wait", "20s", "-delay", "0s")
            owner.kill()
            self.assert_ends(job, "cancelled")
            next(line for line in tool.stdout if line.startswith("Waiting for a job or a data node"))
            owner.start()
            self.cluster.must("maintenance", "end", owner.tcp, "-delay", "0s")
            output = tool.stdout.read()
            self.assertEqual(tool.wait(), 0, output)
        self.operator.finish({DATABASE: self.expected})

    def test_a_killed_backup_gives_way_but_an_operators_comparison_stays(self):
        with self.comparing() as (owner, tool, job):
            tool.kill()
        self.cluster.must("maintenance", "start", owner.tcp, "-wait", "20s", "-delay", "0s")
        self.assert_ends(job, "cancelled")
        self.cluster.must("maintenance", "end", owner.tcp, "-delay", "0s")

        self.assertEqual(pc.request(self.cluster.leader().http, "POST", "/entropy/compare?shards=1")[0], 200)
        job = self.pause_comparison()
        refused = self.cluster.ctl("maintenance", "start", owner.tcp, "-wait", "2s", "-delay", "0s")
        self.assertEqual((refused.returncode, f"job {job} (compare, paused)" in refused.stderr), (1, True), refused)
        self.cluster.must("jobs", "resume", str(job))
        self.assert_ends(job)
        self.operator.finish({DATABASE: self.expected})


class Listing(unittest.TestCase):
    def test_no_command_that_needs_no_cluster_asks_a_server(self):
        asked = []

        class Server(harness.Answering):
            def do_GET(self):
                asked.append(self.path)
                self.answer(500)

        with scenario.Cluster(size=1).form() as cluster, harness.serving(Server) as one, harness.serving(Server) as two:
            cluster.join_data(1)
            restore_kit.fill(cluster, DATABASE)
            backup = backup_kit.back_up(cluster)
            for words in (("restore", "-list", backup.directory), ("restore", "-list", backup.answer["path"]),
                          ("backup", "-verify", backup.directory), ("usage", backup.directory),
                          ("backup", "-only-prune", "-keep", "1", backup.directory),
                          ("usage", "-db", DATABASE, backup.directory), ("completion", "bash"), ("restore", "-h")):
                done = cluster.ctl(*words, bind=f"{one},{two}")
                self.assertEqual((done.returncode, asked), (0, []), done)
            self.assertEqual(cluster.ctl("restore", "-dry-run", backup.directory, bind=f"{one},{two}").returncode, 1)
            self.assertTrue(asked)

    def test_a_backup_that_has_warned_is_not_listed_like_one_without_doubts(self):
        hidden = scenario.data_node.Settings(auth=True, extra={"http": {"pprof-auth-enabled": True}})
        with scenario.Cluster(size=1).form() as cluster:
            (node,) = cluster.join_data(1, hidden)
            node.query("CREATE USER ann WITH PASSWORD 'word' WITH ALL PRIVILEGES")
            node.credentials = ("ann", "word")
            cluster.create_database(DATABASE)
            node.write(DATABASE, OLD)
            Path(cluster.root, "password").write_text("word", encoding="ascii")
            backup_kit.back_up(cluster, "-data-user", "ann", "-data-pwd-file", os.path.join(cluster.root, "password"))
            # Only the statistics can confirm that a copy has no files.
            scenario.delete(node, "DROP MEASUREMENT m", DATABASE)
            pc.wait_for("the file is gone", lambda: not disk_kit.files_of(node, DATABASE, 1, ".tsm"))
            warned = backup_kit.back_up(cluster, status=backup_kit.WITH_DOUBTS)
            self.assertEqual(warned.warnings.count("the backup may lack"), 2)

            listing = cluster.must("restore", "-list", warned.directory)
            self.assertEqual([line.split()[-2] for line in listing.splitlines()[1:3]], ["0", "0+"])
            verified = cluster.must("backup", "-verify", warned.directory)
            for caveat in ("could not read the handoff queues of", "could not confirm that it read all files from"):
                self.assertIn(f"{name_of(warned)} {caveat} data node {node.tcp}", listing)
                self.assertEqual(verified.count(caveat), 1)
            plan = cluster.ctl("restore", "-dry-run", "-db", DATABASE, "-newdb", "copy", warned.directory)
            self.assertRegex(plan.stderr, "(?s)could not read the handoff queues.*could not confirm")


if __name__ == "__main__":
    scenario.main()

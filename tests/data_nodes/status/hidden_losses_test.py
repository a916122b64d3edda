# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""No plan, dry run or advice hides a loss. Each scenario ends as ending_kit describes."""
import os
import re
import shutil
import subprocess
from pathlib import Path

import disk_kit
import scenario
from ending_kit import IncidentCase, covers, values_of
from job_kit import DATABASE, lines
from operator_kit import TO_THE_END
from scenario import START, pc, shard_load
from status_kit import codes

OLD = lines(range(1000))
NEXT_DAY = lines(range(1000), day=1)
#: These overwrite the first hundred of OLD.
CORRECTED = [f"m,s={number % 8} v={-number - 1}i {START + number}" for number in range(100)]


class Case(IncidentCase):
    def ctl(self, *words, status=0):
        """Returns both outputs, without their line breaks."""
        done = self.cluster.ctl(*words)
        self.assertEqual(done.returncode, status, done)
        return " ".join((done.stdout + done.stderr).split())

    def set_factor(self, copies):
        self.cluster.must("min-replicas", str(copies), "-db", DATABASE)
        self.cluster.write_command("UpdateRetentionPolicy", Database=DATABASE, Name="rp", ReplicaN=copies)


class Conflicts(Case):
    def begin_conflict(self, keys=None):
        """Returns the node with the corrected values of shard 1, and the one that has missed them."""
        right, stale = self.begin(2, keys)
        right.write(DATABASE, NEXT_DAY, consistency="all")
        right.write_shard(DATABASE, 1, CORRECTED)
        self.cluster.must("entropy", "show")
        self.operator.sees("replicas-conflict")
        return right, stale

    def assert_refused(self, *words):
        """Returns the command of the remedy."""
        output = self.ctl(*words, status=1)
        self.assertRegex(output, "conflicting values; write those points again")
        return re.search("`influxd-ctl (entropy repair 1)`", output)[1].split()

    @covers("replicas-conflict")
    def test_remove_data_keeps_the_only_corrected_values_until_they_are_written_again(self):
        right, stale = self.begin_conflict()
        self.assert_refused("remove-data", "-dry-run", right.tcp)
        remedy = self.assert_refused("remove-data", right.tcp)
        self.assertEqual(self.owners(2), {right, stale})
        self.assertRegex(self.ctl("remove-data", "-force", "-dry-run", right.tcp), "DATA LOSS.* 1 shard whose replicas")

        stale.write(DATABASE, CORRECTED[:60], consistency="all")
        self.assertIn("40 in conflict", self.ctl(*remedy, *TO_THE_END))
        self.assert_refused("remove-data", right.tcp)
        stale.write(DATABASE, CORRECTED, consistency="all")
        self.ctl(*remedy, *TO_THE_END)
        self.ctl("remove-data", right.tcp)
        self.finish(OLD + CORRECTED + NEXT_DAY)

    def test_a_comparison_alone_protects_the_corrected_values(self):
        right, stale = self.begin(2, {"verify-interval": "0s"})
        right.write_shard(DATABASE, 1, CORRECTED)
        self.assertIn("100 in conflict", self.ctl("entropy", "show"))
        self.set_factor(1)
        self.assert_refused("drain", right.tcp, "-dry-run")
        remedy = self.assert_refused("remove-data", right.tcp)
        stale.write(DATABASE, CORRECTED, consistency="all")
        self.ctl(*remedy, *TO_THE_END)
        self.ctl("remove-data", right.tcp)
        self.finish(OLD + CORRECTED)

    def test_a_repair_does_not_hide_the_conflict_of_a_busy_shard_and_the_remedy_ends_it(self):
        right, stale = self.begin(2, {"verify-interval": "auto"})
        self.cluster.create_database("busy", 2, "52w")
        corrections = [f"fixed v={number}i" for number in (1, 2)]
        with shard_load.Load([stale], "busy", late=0, pause=0.05) as load:
            load.wait_for(100)
            (shard,) = self.cluster.shards("busy")
            at = next(iter(stale.read_shard("busy", shard)))[2]
            for node, line in zip((stale, right), corrections, strict=True):
                node.write_shard("busy", shard, [f"{line} {at}"])
            self.assertIn("1 in conflict", self.ctl("entropy", "repair", str(shard), *TO_THE_END))
            self.assertIn("conflicting values", self.ctl("remove-data", "-dry-run", right.tcp, status=1))
            self.operator.sees("replicas-conflict", seconds=90)
            stale.write("busy", f"{corrections[1]} {at}", consistency="all")
            self.ctl("entropy", "repair", str(shard), *TO_THE_END)
            self.ctl("remove-data", right.tcp)
        self.cluster.wait_complete(load)
        self.assertEqual(stale.read_shard("busy", shard)[b"fixed", b"v", at], 2)
        self.finish(OLD)

    def test_after_a_lowered_factor_the_plans_leave_out_the_shard_until_one_replica_is_removed(self):
        right, stale = self.begin_conflict()
        self.set_factor(1)
        self.assert_refused("rebalance", "-dry-run")
        self.assert_refused("drain", right.tcp, *TO_THE_END)
        self.assertEqual([self.owners(1), self.owners(2)], [{right, stale}, {stale}])
        self.ctl("drain", right.tcp, "-cancel")
        self.assertRegex(self.ctl("remove-shard", "-dry-run", stale.tcp, "1"), "DATA LOSS.* that conflict")
        self.ctl("remove-shard", stale.tcp, "1")
        self.finish(OLD + CORRECTED + NEXT_DAY)

    def test_a_move_takes_the_conflicting_values_along(self):
        right, stale = self.begin_conflict()
        heir = self.add()
        self.ctl("drain", right.tcp, *TO_THE_END)
        self.assertEqual(heir.read_shard(DATABASE, 1), values_of(OLD + CORRECTED))
        self.ctl("remove-data", right.tcp)
        self.assert_refused("remove-data", heir.tcp)
        self.ctl("remove-shard", stale.tcp, "1")
        self.finish(OLD + CORRECTED + NEXT_DAY)

    def test_both_sides_of_a_conflict_survive_the_move_of_their_database(self):
        self.begin_conflict()
        homes = [self.add(), self.add()]
        self.ctl("placement", "together", "-db", DATABASE, "-on", ",".join(node.tcp for node in homes))
        self.ctl("rebalance", *TO_THE_END)
        self.assertCountEqual([node.read_shard(DATABASE, 1) for node in homes],
                              [values_of(OLD), values_of(OLD + CORRECTED)])
        homes[0].write(DATABASE, CORRECTED, consistency="all")
        self.finish(OLD + CORRECTED + NEXT_DAY)


class Drains(Case):
    def test_a_drain_for_which_nodes_are_lacking_changes_nothing(self):
        nodes = self.begin(2)
        for flags in (["-y"], []):
            self.assertRegex(self.ctl("drain", nodes[0].tcp, *flags, status=1), "add a data node.*nothing was changed")
        self.assertNotIn("drain", self.ctl("events"))
        nodes[0].write(DATABASE, NEXT_DAY, consistency="all")
        self.assertEqual(self.owners(2), set(nodes))
        self.finish(OLD + NEXT_DAY)

    def test_the_status_names_a_drain_that_is_in_the_way_of_heal(self):
        kept, lost = self.begin(2)
        drained = self.add()
        self.ctl("drain", drained.tcp, "-y")
        lost.kill()
        undo = f"influxd-ctl drain {drained.tcp} -cancel"
        (cause,) = self.operator.sees("data-node-down")["causes"]
        self.assertEqual(cause["commands"][1:3], [undo, f"influxd-ctl heal {lost.tcp}"])
        self.ctl("remove-data", "-force", lost.tcp)
        kept.write(DATABASE, NEXT_DAY)
        (cause,) = self.operator.sees("shards-under-replicated")["causes"]
        self.assertIn(f"while {drained.tcp} is draining", cause["advice"])
        self.finish(OLD + NEXT_DAY)


class ForcedRemovals(Case):
    def test_the_undelivered_writes_of_a_dead_node_are_named(self):
        survivor, dead = self.begin(2)
        spare = self.add()
        self.assertIn("No problems found", self.ctl("remove-data", "-force", "-dry-run", spare.tcp))
        survivor.kill()
        dead.write(DATABASE, lines(range(1000, 1800)))
        pc.wait_for("the writes are queued", dead.handoff_queues)
        dead.kill()
        survivor.start()
        self.operator.sees("data-node-down")
        undelivered = f"DATA LOSS: the cluster would lose any writes that {dead.tcp} has not delivered"
        planned = self.ctl("remove-data", "-force", "-dry-run", dead.tcp)
        self.assertIn(undelivered, planned)
        self.assertNotIn("empty", planned)
        self.assert_ends(self.start("heal"))
        self.assertIn(undelivered, self.ctl("remove-data", "-force", "-dry-run", dead.tcp))
        for flags in (["-dry-run"], []):
            self.assertIn("only copy of the newest writes", self.ctl("remove-data", *flags, dead.tcp, status=1))
        self.assertRegex(self.ctl("remove-data", "-force", dead.tcp), "warning: .*writes that it had not delivered")
        self.finish(OLD)


class Cancellations(Case):
    def test_a_cancellation_says_which_moves_stay(self):
        (source,) = self.begin(1, {"move-grace": "4s", "sweep-interval": "1s"})
        source.write(DATABASE, NEXT_DAY)
        destination = self.add()
        job = self.start_move(source, destination, 2)
        self.wait_step(job, "catch-up")
        self.assertIn(f"Shard 2 stays on {source.tcp}", self.ctl("jobs", "cancel", str(job)))
        self.tasks(job)
        self.assertEqual(self.owners(2), {source})

        job = self.start_move(source, destination)
        self.wait_step(job, "retire")
        moved = f"Shard 1 has moved from {source.tcp} to {destination.tcp}, and the cancellation does not undo that"
        self.assertIn(moved, self.ctl("kill-copy-shard", source.tcp, destination.tcp, "1", "-dry-run"))
        self.assertIn(moved, self.ctl("jobs", "cancel", str(job), "-wait", "1m"))
        self.assertEqual((self.job(job)["state"], self.owners()), ("cancelled", {destination}))
        self.wait_removed(source)
        self.finish(OLD + NEXT_DAY)


class OlderMetadata(Case):
    def bring_back(self, node, shard):
        """Runs the commands of the manual. Only a real node has files that influx_inspect can read."""
        if not scenario.REAL:
            values = node.read_shard(DATABASE, shard)
            node.write(DATABASE, [f"{series.decode()} v={value}i {at}" for (series, _, at), value in values.items()],
                       consistency="all")
            return
        section = Path(scenario.ROOT, "docs/recovery.md").read_text(encoding="utf-8").split("## Bring back newer")[1]
        script = re.search("(?s)```sh\n(.*?)```", section)[1]
        host, port = node.http.split(":")
        for written, ours in {"shard=70": f"shard={shard}", "/var/tmp": self.cluster.root, "localhost": host,
                              "-port 8086": f"-port {port}", "/var/lib/influxdb": node.root}.items():
            self.assertIn(written, script)
            script = script.replace(written, ours)
        path = os.path.dirname(scenario.REAL.path) + os.pathsep + os.environ["PATH"]
        done = subprocess.run(["sh", "-c", script], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              timeout=pc.patiently(60), env={**os.environ, "PATH": path})
        self.assertEqual(done.returncode, 0, done.stdout)
        self.assertIn("Failed 0 inserts", done.stdout)

    def test_the_shards_that_are_newer_than_an_imported_backup_come_back(self):
        nodes = self.begin(2)
        nodes[0].write(DATABASE, NEXT_DAY[:500], consistency="all")
        nodes[0].flush_shard(2)
        nodes[0].write(DATABASE, NEXT_DAY[500:900], consistency="all")
        nodes[1].write_shard(DATABASE, 2, NEXT_DAY[900:])
        (server,) = self.cluster.nodes
        server.kill()
        shutil.rmtree(server.dir)
        (backup,) = Path(self.cluster.root, "backups").glob("*.meta")
        subprocess.run([os.path.join(self.cluster.bin_dir, "influxd-meta"), "import", "-config", server.write_config(),
                        "-file", backup], check=True, capture_output=True, timeout=pc.patiently(60))
        server.start()
        self.cluster.leader()
        for node in nodes:
            disk_kit.restart(node)
        pc.wait_for("only the strays are left", lambda: codes(self.operator.status()) == {"stray-copies"}, 60, 0.5)
        for words, status in (["status"], 1), (["strays"], 0), (["strays", "delete", nodes[0].tcp, "-dry-run"], 0):
            self.assertRegex(self.ctl(*words, status=status),
                             "can be newer than the backup.*docs/recovery.md#bring-back-newer-shards")
        for node in nodes:
            self.bring_back(node, 2)
        self.finish(OLD + NEXT_DAY, consents=["strays delete"])


if __name__ == "__main__":
    scenario.main()

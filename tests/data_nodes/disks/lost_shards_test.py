# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The loss of a shard's only copy is remembered until its files return, its group ends, or it is given up."""
import contextlib
import os
import shutil
import time
from pathlib import Path

import backup_kit
import disk_kit
import job_kit
import scenario
from job_kit import DATABASE, lines
from scenario import data_node, harness, pc
from status_kit import codes, status, wait_status
from volume_kit import NO_REFILL


class LostShards(job_kit.JobCase):
    def begin_noted(self, keys=None):
        (node,) = self.begin(1, keys)
        self.assertEqual(status(self.cluster)["verdict"], "ok")
        self.cluster.wait_shard_noted(1)
        return node

    def restart_all(self, node, while_down=lambda: None):
        (server,) = self.cluster.nodes
        server.stop()
        node.kill()
        while_down()
        server.start()
        node.start()

    def wait_lost(self):
        found = wait_status(self.cluster, "the loss", lambda found: "shards-lost" in codes(found), 60)
        self.assertEqual(found["verdict"], "critical")
        return next(reason for reason in found["reasons"] if reason["code"] == "shards-lost")

    def wait_ok(self):
        wait_status(self.cluster, "ok", lambda found: found["verdict"] == "ok", 60)

    def write(self, node, numbers):
        pc.wait_for("a write", lambda: not node.write(DATABASE, lines(numbers)))

    def test_a_loss_outlasts_restarts_and_new_writes_until_it_is_given_up(self):
        node = self.begin_noted({"verify-interval": "0s"})
        self.assertEqual(self.cluster.ctl("give-up-shards", "1").returncode, 1)
        self.restart_all(node, node.wipe)
        self.assertIn("influxd-ctl give-up-shards 1", self.wait_lost()["commands"])
        self.assertIn("shards-unavailable", codes(status(self.cluster)))
        self.write(node, range(1000, 3000))
        wait_status(self.cluster, "it is listed", lambda found: codes(found) == {"shards-lost"})
        time.sleep(4)
        self.restart_all(node)
        self.wait_lost()
        time.sleep(4)
        self.assertIn("Dry run", self.cluster.must("give-up-shards", "-all", "-dry-run"))
        self.wait_lost()
        self.assertIn("Gave up 1 shard", self.cluster.must("give-up-shards", "1"))
        self.wait_ok()
        self.assertEqual(node.count(DATABASE), 2000)
        self.assertRegex(self.cluster.must("events"), r"(?s)shard\.lost.*shard\.give-up|shard\.give-up.*shard\.lost")

    def assert_stays_lost(self):
        self.cluster.let_the_leader_see()
        self.cluster.let_the_leader_see()
        self.assertIn("shards-lost", codes(status(self.cluster)))
        self.assertNotIn("shard.found", self.cluster.must("events"))

    def write_before_any_listing(self, node, while_down):
        """Restarts the node. It gets its metadata from the server, which is then paused until a write is stored."""
        (server,) = self.cluster.nodes
        node.kill()
        wait_status(self.cluster, "it is down", lambda found: "data-node-down" in codes(found))
        while_down()
        node.start()
        server.pause()
        self.write(node, [1000])
        server.resume()

    def test_a_restart_after_new_writes_ends_no_loss_and_the_last_good_backup_stays(self):
        node = self.begin_noted()
        backup_kit.back_up(self.cluster)
        (good,) = Path(self.cluster.root, "backups").glob("*.manifest")
        self.cluster.let_the_leader_see()
        disk_kit.restart(node, lambda: node.lose_shards(DATABASE))
        self.wait_lost()
        self.write(node, range(1000, 3000))
        self.assert_stays_lost()
        self.write(node, range(3000, 4500))
        size = node.shards()[1]["size"]
        disk_kit.restart(node)
        self.assertEqual(node.shards()[1]["size"], 2 * size)
        self.assert_stays_lost()
        self.write(node, range(4500, 20000))
        disk_kit.restart(node)
        self.assert_stays_lost()
        for _ in range(3):
            backup_kit.back_up(self.cluster, "-keep", "2", status=3)
        self.assertTrue(good.exists())
        self.assert_stays_lost()

    def lose_under_writes(self, node):
        """Returns the function that puts the files back."""
        self.cluster.let_the_leader_see()
        homes = [home for part in ("data", "wal") if (home := Path(node.root, part, DATABASE, "rp/1")).exists()]
        saved = {home: Path(node.root, f"saved{number}") for number, home in enumerate(homes)}
        self.write_before_any_listing(node, lambda: [home.rename(saved[home]) for home in homes])
        self.wait_lost()
        return lambda: [(shutil.rmtree(home), saved[home].rename(home)) for home in homes]

    def test_only_files_from_before_a_loss_end_it_under_writes(self):
        node = self.begin_noted()
        node.flush_shard(1)
        put_back = self.lose_under_writes(node)
        self.write(node, range(1000, 20000))
        node.flush_shard(1)
        disk_kit.restart(node)
        self.assert_stays_lost()
        self.write_before_any_listing(node, put_back)
        self.wait_ok()
        self.assertEqual(node.count(DATABASE), 1001)

    def test_an_only_copy_that_is_created_again_at_once_is_lost_until_its_log_is_put_back(self):
        node = self.begin_noted()
        disk_kit.restart(node, self.lose_under_writes(node))
        self.wait_ok()
        self.assertEqual(node.count(DATABASE), 1000)

    def lose_many_under_writes(self, node, days, numbers):
        """The leader's first listing of the node then often meets a copy just as a write creates it."""
        disk_kit.restart(node, lambda: node.lose_shards(DATABASE))
        for day in days:
            pc.wait_for("a write", lambda day=day: not node.write(DATABASE, lines(numbers, day)))

    def begin_many(self, days):
        (node,) = self.begin()
        for day in days:
            node.write(DATABASE, lines(range(1000), day))
        self.cluster.let_the_leader_see()
        self.cluster.let_the_leader_see()
        return node

    def test_a_loss_is_recorded_although_the_leader_sees_a_write_create_the_copy(self):
        days = range(30)
        node = self.begin_many(days)
        for _ in range(3):
            self.lose_many_under_writes(node, days, range(2000, 2010))
            pc.wait_for("every shard is lost",
                        lambda: len(self.cluster.leader().get_json("/shard-health")["lost"]) == len(days), 15, 0.3)
            self.cluster.must("give-up-shards", "-all")
            self.cluster.let_the_leader_see()
            self.cluster.let_the_leader_see()

    def test_a_backup_and_a_status_right_after_a_loss_report_it(self):
        days = range(4)
        node = self.begin_many(days)
        backup_kit.back_up(self.cluster)
        (good,) = Path(self.cluster.root, "backups").glob("*.manifest")
        self.cluster.let_the_leader_see()
        self.lose_many_under_writes(node, days, range(2000, 5000))
        backup_kit.back_up(self.cluster, "-keep", "1", status=3)
        self.assertTrue(good.exists())
        self.assertIn("so back them up first", self.wait_lost()["do"])
        self.cluster.must("give-up-shards", "-all")
        self.cluster.let_the_leader_see()
        self.cluster.let_the_leader_see()
        self.lose_many_under_writes(node, days, range(2000, 5000))
        self.assertIn("shards-lost", codes(status(self.cluster)))

    def test_a_backup_that_could_not_ask_for_losses_does_not_replace_an_earlier_one(self):
        self.begin_many(range(1))
        directory, leader = backup_kit.back_up(self.cluster).directory, self.cluster.leader()
        (earlier,) = Path(directory).glob("*.manifest")

        class Proxy(harness.Answering):
            def do_GET(self):
                status, headers, body = pc.request(leader.http, "GET", self.path)
                if "losses=true" in self.path:
                    status, body = failure, b"<html>Try again later</html>"
                self.send_response(status)
                for name, value in headers.items():
                    if "almanac" in name.lower() or "influxdb" in name.lower():
                        self.send_header(name, value)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

        def prune(*flags, **options):
            done = self.cluster.ctl("backup", "-keep", "1", *flags, directory, timeout=120, **options)
            return done, sorted(Path(directory).glob("*.manifest"))

        for failure in (500, 200):
            with harness.serving(Proxy) as address:
                done, kept = prune(bind=address)
            self.assertEqual((kept[0], len(kept)), (earlier, 2), done.stdout + done.stderr)
            self.assertIn("cannot ask the leader for lost shards", done.stderr)
            self.assertEqual(prune("-only-prune")[1], kept)
            self.assertEqual(done.returncode, 3, done.stderr)
        done, kept = prune()
        self.assertEqual((done.returncode, len(kept), earlier.exists()), (0, 1, False), done.stderr)

    def screen(self):
        return " ".join(self.cluster.ctl("status").stdout.split())

    def test_the_advice_is_printed_whole_and_names_a_delete_as_a_cause(self):
        self.lose_under_writes(self.begin_noted())
        self.cluster.let_the_leader_see()
        self.assertIn("but this report stays, end it with give-up-shards", self.screen())
        self.assertRegex(self.screen(), "if a DELETE or DROP MEASUREMENT .* wal-dir.* LAST RESORT")

    def test_files_without_their_log_end_no_loss(self):
        if not scenario.REAL:
            self.skipTest("it moves the real node's two directories separately")
        node = self.begin_noted()
        node.flush_shard(1)
        self.write(node, range(1000, 1250))
        self.cluster.let_the_leader_see()
        self.cluster.wait_files_recorded(node, 1)   # Only the statistics tell the log from the files.
        data, log = (Path(node.root, part, DATABASE, "rp/1") for part in ("data", "wal"))
        saved_data, saved_log = Path(node.root, "saved-data"), Path(node.root, "saved-log")
        disk_kit.restart(node, lambda: (data.rename(saved_data), log.rename(saved_log)))
        self.assertNotIn("DROP MEASUREMENT", self.wait_lost()["do"])
        disk_kit.restart(node, lambda: saved_data.rename(data))
        self.assert_stays_lost()
        disk_kit.restart(node, lambda: (shutil.rmtree(log), saved_log.rename(log)))
        self.wait_ok()
        self.assertEqual(node.count(DATABASE), 1250)

    def test_a_log_is_put_back_after_its_replacement_was_flushed(self):
        node = self.begin_noted()
        put_back = self.lose_under_writes(node)
        node.flush_shard(1)
        self.assert_stays_lost()
        disk_kit.restart(node, put_back)
        self.wait_ok()
        self.cluster.let_the_leader_see()
        self.assertEqual(codes(status(self.cluster)), set())
        self.assertEqual(node.count(DATABASE), 1000)

    def test_a_backup_right_after_giving_up_has_no_doubt(self):
        self.lose_under_writes(self.begin_noted())
        backup_kit.back_up(self.cluster, status=3)
        self.cluster.must("give-up-shards", "-all")
        backup_kit.back_up(self.cluster)

    def test_a_repair_ends_a_loss_although_a_write_reaches_the_copy_first(self):
        if not scenario.REAL:
            self.skipTest("the fake does not count the writes that reach no copy")
        node = self.begin_noted()
        self.cluster.let_the_leader_see()
        disk_kit.restart(node, lambda: node.damage_shard(DATABASE, 1))
        self.wait_lost()

        def is_probed():
            with contextlib.suppress(data_node.RequestError):
                node.write(DATABASE, lines([1000]))
            return "rejects writes to a copy" in self.cluster.leader().tail(20000)
        pc.wait_for("the leader learns that the copy fails to open", is_probed, 60, 1)
        self.write_before_any_listing(node, lambda: shutil.rmtree(Path(node.data_dir, DATABASE, "rp/1/index")))
        self.wait_ok()
        self.assertEqual(node.count(DATABASE), 1001)

    def test_a_loss_right_after_the_first_listing_is_recorded(self):
        node = self.begin_noted()
        self.cluster.create_database("brief", 1, shard_duration="5200w")
        node.write("brief", lines(range(100)))
        status(self.cluster)
        node.wipe_shard(2)
        self.assertIn("influxd-ctl give-up-shards 2", self.wait_lost()["commands"])
        node.write("brief", lines(range(100, 3000)))
        wait_status(self.cluster, "it is listed", lambda found: codes(found) == {"shards-lost"})
        self.cluster.must("give-up-shards", "2")
        self.wait_ok()

    def test_a_loss_ends_when_the_files_return(self):
        node = self.begin_noted()
        parts = [os.path.join(node.root, part) for part in ("data", "wal")]

        def move(source, target):
            for part in filter(lambda part: os.path.exists(part + source), parts):
                shutil.rmtree(part + target, ignore_errors=True)
                os.rename(part + source, part + target)
        disk_kit.restart(node, lambda: move("", ".away"))
        self.wait_lost()
        self.restart_all(node, lambda: move(".away", ""))
        self.wait_ok()
        self.assertEqual(node.count(DATABASE), 1000)

    def test_a_write_before_the_next_listing_does_not_hide_a_loss(self):
        node = self.begin_noted()
        node.stop()
        node.wipe()
        node.start()
        self.write(node, [1000])
        self.wait_lost()
        node.query(f"DROP DATABASE {DATABASE}")
        self.wait_ok()

    def test_a_shard_that_is_given_up_without_a_copy_is_no_fault(self):
        node = self.begin_noted()
        disk_kit.restart(node, node.wipe)
        self.wait_lost()
        self.cluster.must("give-up-shards", "-all")
        self.wait_ok()
        self.assertIn("Nothing to do", self.cluster.must("give-up-shards", "-all"))

    def test_a_lost_shard_moves_only_after_it_is_given_up(self):
        node = self.begin_noted()
        other = self.add()
        disk_kit.restart(node, node.wipe)
        self.wait_lost()
        move = ("move-shard", node.tcp, other.tcp, "1")
        for flags in (["-dry-run"], [], ["-wait", "60s"]):
            refused = self.cluster.ctl(*move, *flags)
            self.assertEqual((refused.returncode, refused.stdout), (1, ""))
            self.assertRegex(refused.stderr, "shard 1: it is lost.*give-up-shards 1")
        self.assertEqual(self.cluster.answer("jobs")["jobs"], [])
        drain = self.cluster.ctl("drain", node.tcp, "-dry-run")
        self.assertIn("warning: the points of shard 1 are lost", drain.stderr)
        self.cluster.must("give-up-shards", "1")
        moved = self.cluster.ctl(*move, "-wait", "60s")
        self.assertEqual((moved.returncode, moved.stderr), (0, ""))

    def test_a_move_of_the_points_written_since_a_loss_names_the_loss(self):
        node = self.begin_noted()
        other = self.add()
        disk_kit.restart(node, node.wipe)
        self.wait_lost()
        self.write(node, range(1000, 1010))
        moved = self.cluster.ctl("move-shard", node.tcp, other.tcp, "1", "-wait", "60s")
        self.assertEqual(moved.returncode, 0, moved.stderr)
        self.assertIn("warning: the points of shard 1 are lost", moved.stderr)
        self.assertEqual(job_kit.numbers_on(other), list(range(1000, 1010)))

    def begin_replicated(self):
        nodes = self.begin(2, {"move-grace": "1s"})
        self.assertEqual(status(self.cluster)["verdict"], "ok")
        self.cluster.wait_shard_noted(1)
        return nodes

    def test_a_loss_ends_when_a_removed_node_is_added_again_with_the_points(self):
        emptied, removed = self.begin_replicated()
        removed.stop()
        disk_kit.restart(emptied, emptied.wipe)
        self.cluster.must("remove-data", "-force", removed.tcp)
        self.wait_lost()
        self.cluster.must("add-data", removed.start().tcp)
        wait_status(self.cluster, "it is adopted", lambda found: codes(found) == {"shards-under-replicated"}, 60)
        self.assertEqual(job_kit.numbers_on(removed), list(range(1000)))

    def test_no_heal_ends_a_loss(self):
        nodes = self.begin_replicated()
        for step in ("stop", "wipe", "start"):
            for node in nodes:
                getattr(node, step)()
        self.wait_lost()
        pc.wait_for("a write", lambda: not nodes[0].write(DATABASE, job_kit.bulk()))
        for _ in range(2):
            self.cluster.must("heal", "-y", "-wait", "60s")
            status(self.cluster)
            time.sleep(5)
            self.assertIn("shards-lost", codes(status(self.cluster)))

    def test_files_that_return_on_one_owner_leave_the_replicas_to_be_merged(self):
        nodes = self.begin_replicated()
        self.cluster.let_the_leader_see()
        for node in nodes:
            node.kill()
        homes = [home for part in ("data", "wal") if (home := Path(nodes[0].root, part, DATABASE, "rp/1")).exists()]
        saved = {home: home.rename(Path(nodes[0].root, f"saved{number}")) for number, home in enumerate(homes)}
        nodes[1].lose_shards(DATABASE)
        for node in nodes:
            node.start()
        self.wait_lost()
        pc.wait_for("a write", lambda: not nodes[0].write(DATABASE, lines(range(1000, 3000)), consistency="all"))
        self.cluster.must("heal", "-y", "-wait", "60s")
        self.assert_stays_lost()
        disk_kit.restart(nodes[0], lambda: [(shutil.rmtree(home), saved[home].rename(home)) for home in homes])
        wait_status(self.cluster, "the replicas differ",
                    lambda found: "shards-lost" not in codes(found) and "replicas-incomplete" in codes(found), 60)
        self.cluster.must("heal", "-y", "-wait", "60s")
        self.wait_ok()
        self.assertEqual([node.count(DATABASE) for node in nodes], [3000, 3000])

    def test_a_shard_is_lost_if_one_owner_lacks_it_and_the_other_has_a_new_disk(self):
        lacking, emptied = self.begin_replicated()
        emptied.stop()
        disk_kit.restart(lacking, lambda: lacking.lose_shards(DATABASE))
        emptied.wipe()
        emptied.start()
        self.assertIn("influxd-ctl give-up-shards 1", self.wait_lost()["commands"])
        self.cluster.must("give-up-shards", "1")
        self.wait_ok()

    def test_a_dry_run_of_a_copy_from_an_emptied_owner_agrees_with_the_command(self):
        emptied, full = self.begin(2, NO_REFILL)
        empty = self.add()
        disk_kit.restart(emptied, emptied.wipe)
        for destination, expected in ((full, 0), (empty, 1)):
            words = (emptied.tcp, destination.tcp, "1")
            pc.wait_for("the nodes are up", lambda: " down " not in self.cluster.must("show", "-v"))
            planned = self.cluster.ctl("copy-shard", "-dry-run", *words)
            done = self.cluster.ctl("copy-shard", *words)
            self.assertEqual((planned.returncode, done.returncode), (expected, expected), planned.stdout + done.stderr)
            self.assertIn("the node does not list it", done.stderr)
            self.assertEqual("the node does not list it" in planned.stdout, expected == 1)


if __name__ == "__main__":
    scenario.main()

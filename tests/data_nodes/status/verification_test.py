# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Continuous verification: with default settings under writes, and with each kind of finding."""
import dataclasses
import re
import time
import unittest

import certificate_kit
import disk_kit
import job_kit
import operator_kit as kit
import scenario
from ending_kit import Operator
from job_kit import DATABASE, lines, numbers_on
from scenario import DAY, START, data_node, pc, shard_load
from status_kit import codes, status, wait_status, wait_verified

QUICK = {"verify-interval": "36s"}


class WithDefaults(unittest.TestCase):
    def test_an_emptied_node_is_found_under_writes_and_repaired(self):
        with kit.Cluster(1, {"auto-repair": "true"}) as cluster:
            cluster.form()
            nodes = [cluster.join_data(1, data_node.Settings(index=index))[0] for index in job_kit.INDEXES]
            cluster.create_database(DATABASE, 2, "52w")
            whole, emptied = nodes
            # A fill takes only recent points.
            whole.write(DATABASE, data_node.points(1000, time.time_ns() - 600 * 10**9, 1), consistency="all")
            with shard_load.Load(nodes, DATABASE, late=0, pause=0.02) as load:
                load.wait_for(20000, 120)
                self.assertEqual(status(cluster)["verdict"], "ok")
                emptied.kill()
                emptied.lose_shards(DATABASE)
                emptied.start()
                began = time.monotonic()
                # Only the log is read, because a request for the status would refresh the listings.
                pc.wait_for("the finding", lambda: "A replica is incomplete" in cluster.nodes[0].tail(10**6), 60, 0.5)
                print(f"found {time.monotonic() - began:.0f} s after the start", flush=True)
                pc.wait_for("the repair", lambda: re.search("automatic repair +done", cluster.must("jobs")), 120, 1)
            self.assertEqual(status(cluster)["verdict"], "ok")
            self.assertEqual(emptied.bypassed().count(DATABASE, "load"), whole.count(DATABASE, "load"))
            self.assertEqual((emptied.bypassed().count(DATABASE), cluster.missing(load)), (1000, {}))

    def test_a_pause_in_the_writes_adds_no_file_on_which_a_delete_would_hang(self):
        with kit.Cluster(1) as cluster:
            first, _ = cluster.begin(2)
            first.write(DATABASE, [f"a v=1 {START}", f"z v=1 {START}"], consistency="all")
            self.assertTrue(first.flush_shard(1))
            first.write(DATABASE, [f"a v=1 {START + 1}", f"z v=1 {START + 1}"], consistency="all")
            time.sleep(75)  # The next listing, and several rounds of the verifier.
            self.assertEqual(len(disk_kit.files_of(first, DATABASE, 1, ".tsm")), 1)
            first.bypassed().query(f"DELETE FROM a WHERE time > {START}", DATABASE)
            self.assertEqual(first.count(DATABASE, "a"), 1)


class Secured(unittest.TestCase):
    def test_replicas_are_compared_over_tls_and_hidden_queues_are_a_warning(self):
        with kit.Cluster(1, QUICK) as cluster:
            certificate, key = certificate_kit.self_signed(cluster.root)
            (server,) = cluster.nodes
            server.settings = {"data-use-tls": True, "https-ca-certificate": certificate}
            first, second = cluster.begin(2, 2, data_node.Settings(tcp_tls=(certificate, key), quick_handoff=True))
            first.write(DATABASE, lines(range(1000)), consistency="all")
            wait_verified(cluster)
            first.query("CREATE USER admin WITH PASSWORD 'secret' WITH ALL PRIVILEGES")
            open_settings = second.settings
            second.settings = dataclasses.replace(open_settings, auth=True,
                                                  extra={"http": {"pprof-auth-enabled": True}})
            second.credentials = ("admin", "secret")
            disk_kit.restart(second)
            wait_status(cluster, "the warning", lambda found: "debug-user" in str(found["reasons"]))
            found = wait_status(cluster, "the other node's queues are read after the return",
                                lambda found: "data-node-catching-up" not in codes(found))
            self.assertEqual((found["verdict"], codes(found)), ("warning", {"handoff-unknown"}))
            self.assertEqual(codes(server.get_json("/cluster-status?refresh=false")), {"handoff-unknown"})

            second.settings = open_settings
            disk_kit.restart(second, lambda: second.lose_shards(DATABASE))
            pc.wait_for("a write reaches both", lambda: not first.write(DATABASE, lines([1000]), consistency="all"))
            wait_status(cluster, "the finding", lambda found: "replicas-incomplete" in codes(found))
            cluster.must("heal", "-y", "-wait", "1m")
            wait_verified(cluster)
            self.assertEqual(second.bypassed().count(DATABASE), 1001)


class Findings(job_kit.JobCase):
    def test_writes_and_queued_values_raise_no_alarm(self):
        first, second = self.begin(2, {"verify-interval": "1s"})
        with shard_load.Load([first], DATABASE, late=DAY // 2) as load:
            for _ in range(2):
                load.wait_for(2000)
                disk_kit.restart(second, lambda: load.wait_for(500))
            load.wait_for(2000)
        wait_verified(self.cluster, 90)
        self.assertEqual(self.cluster.missing(load), {})
        self.assertNotRegex(self.cluster.nodes[0].tail(10**7), "A replica is incomplete|different values")

    def test_heal_finds_one_missing_value_without_verification(self):
        first, second = self.begin(2, {"verify-interval": "0s"}, index="tsi1")
        second.write_shard(DATABASE, 1, lines([1000]))
        self.assertEqual(status(self.cluster)["verification"], "off")
        self.cluster.must("heal", "-y", "-wait", "1m")
        self.assertEqual(numbers_on(first), list(range(1001)))
        self.assertIsNone(self.cluster.answer("heal", "-y")["job"])

    def test_a_missed_delete_is_reported_and_not_undone(self):
        first, second = self.begin(2, QUICK)
        operator = Operator(self.cluster)
        operator.back_up()
        wait_verified(self.cluster)
        first.execute_here(f"DELETE FROM m WHERE time < {START + 100}", DATABASE)
        wait_status(self.cluster, "the finding", lambda found: "replicas-incomplete" in codes(found))
        self.assertIn("if a node missed a DELETE", self.cluster.must("heal", "-dry-run", "-o", "json"))
        self.assertIn("if a node missed a DELETE",
                      self.cluster.must("move-shard", second.tcp, self.add().tcp, "1", "-dry-run", "-o", "json"))
        scenario.delete(second, f"DELETE FROM m WHERE time < {START + 100}", DATABASE)
        wait_verified(self.cluster)
        self.assert_only_on([first, second], range(100, 1000))
        operator.finish({DATABASE: lines(range(100, 1000))})

    def test_a_conflict_ends_as_the_manual_says(self):
        first, second = self.begin(2, QUICK)
        operator = Operator(self.cluster)
        operator.back_up()
        wait_verified(self.cluster)
        second.write_shard(DATABASE, 1, [f"m,s=0 v=-1i {START}"])
        wait_status(self.cluster, "the finding", lambda found: codes(found) == {"replicas-conflict"})
        self.assertIn("Shard 1: the replicas differ in 1 of its values", self.cluster.must("show-shards", "-m"))
        self.cluster.must("remove-shard", second.tcp, "1")
        self.cluster.must("heal", "-y", "-wait", "1m")
        wait_verified(self.cluster)
        self.assert_only_on([first, second])
        operator.finish({DATABASE: lines(range(1000))})

    def test_a_damaged_file_ends_as_the_manual_says(self):
        first, second = self.begin(2, QUICK)
        operator = Operator(self.cluster)
        operator.back_up()
        wait_verified(self.cluster)
        disk_kit.restart(second, lambda: disk_kit.flip_bit(disk_kit.files_of(second, DATABASE, 1, ".tsm")[0], 12))
        wait_status(self.cluster, "the finding", lambda found: "replicas-incomparable" in codes(found))
        self.assertRegex(self.cluster.must("show-shards", "-m"), f"Shard 1: cannot be compared: .*{second.tcp}")
        self.cluster.must("remove-shard", "-force", second.tcp, "1")
        self.cluster.must("heal", "-y", "-wait", "1m")
        wait_verified(self.cluster)
        self.assert_only_on([first, second])
        operator.finish({DATABASE: lines(range(1000))})

    def test_silent_damage_that_entropy_show_finds_reaches_the_status(self):
        _, second = self.begin(2, QUICK)
        wait_verified(self.cluster)
        disk_kit.flip_bit(disk_kit.files_of(second, DATABASE, 1, ".tsm")[0], 12, keeps_time=True)
        self.assertEqual(status(self.cluster)["shards"]["verified_percent"], 100)
        self.assertEqual(self.cluster.ctl("entropy", "show").returncode, 1)
        wait_status(self.cluster, "the finding", lambda found: codes(found) == {"replicas-incomparable"})

    def test_the_loss_of_an_only_copy_is_critical_until_it_is_accepted(self):
        (node,) = self.begin(1)
        self.assertEqual(status(self.cluster)["verdict"], "ok")
        disk_kit.restart(node, lambda: node.lose_shards(DATABASE))
        found = wait_status(self.cluster, "the loss", lambda found: "shards-unavailable" in codes(found))
        self.assertEqual(found["verdict"], "critical")
        self.assertIn("remove-shard -force", found["reasons"][0]["do"])
        self.cluster.must("remove-shard", "-force", node.tcp, "1")
        self.assertEqual(status(self.cluster)["verdict"], "ok")

    def test_a_stray_of_a_busy_shard_is_refused_not_overlooked(self):
        (owner,) = self.begin(1, {"move-grace": "1h"})
        destination, holder = self.add(), self.add()
        holder.write_shard(DATABASE, 1, lines([1000]))
        self.start_move(owner, destination)
        done = self.cluster.ctl("strays", "merge", holder.tcp, "-y")
        self.assertEqual(done.returncode, 1)
        self.assertIn("job 1 is working on it", done.stdout + done.stderr)

    def test_only_a_node_that_was_removed_by_force_is_reported(self):
        self.begin(1)
        leaving, forced = self.add(), self.add()
        self.cluster.must("remove-data", leaving.tcp)
        self.cluster.must("remove-data", "-force", forced.tcp)
        self.assertEqual(status(self.cluster)["verdict"], "ok")
        found = wait_status(self.cluster, "it is heard", lambda found: codes(found) == {"data-node-unregistered"})
        self.assertEqual([reason["commands"] for reason in found["reasons"]], [[f"influxd-ctl add-data {forced.tcp}"]])

    def test_an_address_that_update_data_has_replaced_is_not_reported(self):
        self.begin(1)
        old, new = self.add(), self.cluster.new_data(self.settings).start()
        time.sleep(2)  # It announces itself several times.
        old.stop()
        self.cluster.must("update-data", old.tcp, new.tcp)
        self.assertNotIn("data-node-unregistered", codes(status(self.cluster)))

    def test_handoff_that_a_running_node_refuses_is_a_warning(self):
        full, sender = self.begin(2, QUICK, small_disks=1)
        operator = Operator(self.cluster)
        operator.back_up()
        wait_verified(self.cluster)
        disk_kit.fill(full)
        sender.write(DATABASE, lines(range(1000, 9000)), consistency="one")
        found = wait_status(self.cluster, "the warning", lambda found: "handoff-stalled" in codes(found), 90, 2)
        self.assertIn(f"{sender.tcp} has not delivered its queued points of 1 shard to {full.tcp}", str(found))
        disk_kit.restart(full, lambda: disk_kit.free(full))
        wait_verified(self.cluster, 60)
        self.assert_only_on([full, sender], range(9000))
        operator.finish({DATABASE: lines(range(9000))})

    def test_a_frozen_node_is_a_warning_and_leaves_no_finding(self):
        first, second = self.begin(2, QUICK)
        second.pause()
        wait_status(self.cluster, "it is down", lambda found: "data-node-down" in codes(found))
        second.resume()
        wait_verified(self.cluster, 60)
        self.assertNotIn("A replica is incomplete", self.cluster.nodes[0].tail(10**6))


if __name__ == "__main__":
    scenario.main()

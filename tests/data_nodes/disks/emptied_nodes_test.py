# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A data node that returns without its copies is refilled, and /data-ready keeps clients away from unfit nodes."""
import os
import shutil
import time

import disk_kit
import job_kit
import operator_kit as kit
import scenario
import volume_kit
from ending_kit import Operator
from job_kit import DATABASE, lines, numbers_on
from scenario import pc
from status_kit import codes, wait_status
from volume_kit import REFILLING


class Case(volume_kit.VolumeCase):
    def remove_copy(self, node, shard):
        for part in ("data", "wal"):
            shutil.rmtree(os.path.join(node.root, part, DATABASE, "rp", str(shard)), ignore_errors=True)


class Refills(Case):
    def empty_and_write(self, node, source, number):
        """Gives the node a new copy of shard 1 with one point, and returns its old volume. The refill then waits for
        move-grace in the step `clear`. The source is paused so that the refill cannot overtake the write."""
        source.pause()
        volume = self.swap(node)
        node.write_shard(DATABASE, 1, lines([number]))
        source.resume()
        return volume

    def test_an_emptied_node_is_disowned_and_refilled(self):
        for index in job_kit.INDEXES:
            with self.subTest(index):
                kept, emptied = self.begin(2, REFILLING, index)
                kept.write(DATABASE, lines(range(1000), day=1), consistency="all")
                self.cluster.let_the_leader_see()
                self.empty_and_write(emptied, kept, 1000)
                began = time.monotonic()
                # Shard 2 has no copy to clear, so the node can leave and rejoin its owners between two polls.
                while self.owners(1) != {kept}:
                    self.assertLess(time.monotonic() - began, 60)
                    self.assertNotEqual(self.readiness(emptied.tcp), "ok")
                    time.sleep(0.1)
                print(f"disowned {time.monotonic() - began:.1f} s after the start")
                self.assertGreaterEqual(kept.count(DATABASE), 2000)
                self.wait_readiness(emptied, "ok")
                self.assertTrue(self.job(1)["finished"], "it is not ready before it is refilled")
                self.assert_ends(1)
                self.assert_only_on([kept, emptied], range(1001))
                self.assert_only_on([kept, emptied], shard=2)
                self.assertEqual(self.readiness(emptied.tcp), "ok")
                Operator(self.cluster).finish({DATABASE: lines(range(1001)) + lines(range(1000), day=1)})

    def test_the_shards_of_one_database_do_not_wait_for_each_other(self):
        kept, emptied = self.begin(2, REFILLING)
        kept.write(DATABASE, [line for day in range(1, 20) for line in lines(range(8), day)], consistency="all")
        self.cluster.let_the_leader_see()
        disk_kit.restart(emptied, emptied.wipe)
        pc.wait_for("a job starts", lambda: self.cluster.leader().get_json("/jobs")["jobs"], 60, 0.2)
        self.assert_ends(1, seconds=200)
        self.assertEqual(len(self.cluster.owned_by(emptied)), 20)
        self.assertNotIn("could hide series", self.cluster.leader().tail(10**6))

    def test_the_only_shard_is_refilled_although_a_write_has_created_it_again(self):
        kept, emptied = self.begin(2, REFILLING)
        self.cluster.let_the_leader_see()
        disk_kit.restart(emptied, emptied.wipe)
        emptied.write(DATABASE, lines([1000]), consistency="all")
        self.assert_ends(self.wait_for_job())
        self.assert_only_on([kept, emptied], range(1001))
        Operator(self.cluster).finish({DATABASE: lines(range(1001))})

    def test_a_node_without_its_list_of_servers_gets_no_clients_until_it_is_added(self):
        kept, emptied = self.begin(2, REFILLING)
        self.cluster.let_the_leader_see()
        disk_kit.restart(emptied, lambda: (emptied.wipe(), os.remove(emptied.client_file)))
        # The node is disowned only while the files are copied, which can end between two polls.
        pc.wait_for("the refill starts", self.jobs, 60, 0.1)
        self.assertEqual([(task["src"], task["replaces"]) for task in self.job(1)["tasks"]], [(kept.tcp, emptied.tcp)])
        self.wait_readiness(emptied, "unknown")
        self.cluster.let_the_leader_see()
        report = " ".join(self.cluster.ctl("status").stdout.split())
        self.assertIn(f"influxd-ctl add-data {emptied.tcp}", report)
        self.assertIn("and 0 more data nodes", report)
        self.assertNotIn("heal", report.replace("healthy", "").split("Jobs")[0])
        self.cluster.must("add-data", emptied.tcp)
        self.assert_ends(1)
        self.wait_readiness(emptied, "ok")
        self.assert_only_on([kept, emptied])
        Operator(self.cluster).finish({DATABASE: lines(range(1000))})

    def test_a_clean_restart_starts_no_job(self):
        kept, restarted = self.begin(2, REFILLING)
        self.cluster.let_the_leader_see()
        restarted.stop()
        kept.write(DATABASE, lines(range(1000, 1100)))
        self.assertIn(self.readiness(restarted.tcp), ("starting", "down"))
        restarted.start()
        self.wait_readiness(restarted, "ok")
        self.assertEqual(self.cluster.leader().get_json("/jobs")["jobs"], [])

    def test_a_drop_that_one_node_has_missed_is_not_undone(self):
        dropped, absent = self.begin(2, REFILLING)
        self.cluster.let_the_leader_see()
        absent.stop()
        dropped.execute_here(f"DROP DATABASE {DATABASE}", DATABASE)
        self.cluster.let_the_leader_see()
        absent.start()
        for _ in range(3):
            self.cluster.let_the_leader_see()
        self.assertEqual(self.cluster.leader().get_json("/jobs")["jobs"], [])
        self.assertIn("if a DROP has failed, repeat it", " ".join(self.cluster.ctl("status").stdout.split()))
        dropped.query(f"DROP DATABASE {DATABASE}")
        wait_status(self.cluster, "ok", lambda found: found["verdict"] == "ok", 60)

    def test_a_copy_that_failed_to_open_keeps_its_owner_and_its_files(self):
        kept, damaged = self.begin(2, REFILLING, "tsi1")
        self.cluster.let_the_leader_see()
        disk_kit.restart(damaged, lambda: damaged.damage_shard(DATABASE, 1))
        files = damaged.shard_files(DATABASE, 1)
        self.cluster.let_the_leader_see()
        self.assertEqual(self.jobs(), [], "it is the same disk")
        self.assertIn("failed to open", self.assert_ends(self.start("heal"), "refused"))
        self.assertEqual((self.owners(), damaged.shard_files(DATABASE, 1)), ({kept, damaged}, files))

    def mount_late(self, step):
        """A node starts without its volume, and gets it back after a DELETE, while its refill waits in `step`."""
        kept, late = self.begin(2, {**REFILLING, "move-grace": "15s", "sweep-interval": "1s"})
        kept.flush_shard(1)  # A real node does not delete the points that the refill is making it flush.
        late.flush_shard(1)
        self.cluster.let_the_leader_see()
        volume = self.empty_and_write(late, kept, 1) if step == "clear" else self.swap(late)
        self.wait_step(self.wait_for_job(), step)
        self.assertEqual(self.owners(), {kept} if step == "clear" else {kept, late})
        kept.bypassed().query("DELETE FROM m WHERE s = '0'", DATABASE)  # The leader would wait for the job.
        self.swap(late, volume)
        return kept, late

    def test_a_volume_that_is_mounted_late_is_a_stray(self):
        kept, late = self.mount_late("clear")
        self.assertIn("strays merge", self.assert_ends(1, "refused", 120))
        self.assert_stray_stays(late)
        self.assertIn("unknown", self.cluster.must("strays"))
        self.assertEqual(numbers_on(kept), [number for number in range(1000) if number % 8])

    def test_a_volume_that_is_mounted_after_the_node_has_joined_again_is_a_stray(self):
        kept, late = self.mount_late("catch-up")
        self.assertIn("has changed its disk", self.assert_ends(1, "node-failed", 120))
        # The refill of the old disk would keep the operator's command from the shard. A sweep can delay its start.
        pc.wait_for("the next refill fails", lambda: [
            job["state"] for job in self.jobs() if job["description"] == "automatic refill"] == ["failed"] * 2, 60, 0.2)
        self.assert_stray_stays(late)
        self.assertEqual(self.owners(), {kept})
        self.assertEqual(numbers_on(kept), [number for number in range(1000) if number % 8])
        Operator(self.cluster).finish({DATABASE: lines(number for number in range(1000) if number % 8)},
                                      consents=["strays delete"])


class Readiness(Case):
    def test_every_server_answers_from_the_first_install_to_the_loss_of_the_quorum(self):
        self.cluster = self.enterContext(kit.Cluster(3)).form()
        leader = self.cluster.leader()
        follower = next(server for server in self.cluster.nodes if server is not leader)
        self.assertEqual(self.readiness("data-0:8088", follower), "last")
        self.assertEqual(pc.request(follower.http, "GET", "/data-ready")[0], 400)
        first, second = self.cluster.join_data(2, kit.QUICK)
        for name in (first.tcp, first.http, self.cluster.node_id(first)):
            self.assertEqual(self.readiness(name, follower), "ok")
        second.pause()
        self.wait_readiness(second, "down", follower)
        second.resume()
        self.wait_readiness(second, "ok", follower)
        self.cluster.must("drain", second.tcp, "-y")
        self.assertEqual(self.readiness(second.tcp, follower), "draining")
        self.cluster.must("remove-data", second.tcp)
        self.assertEqual(self.readiness(second.tcp, follower), "unknown")
        for server in self.cluster.nodes:
            if server is not follower:
                server.kill()
        self.assertEqual(self.readiness(second.tcp, follower), "undecided")

    def test_the_loss_of_an_only_copy_takes_no_node_out(self):
        (emptied,) = self.begin(keys=REFILLING)
        self.add()
        self.cluster.let_the_leader_see()
        disk_kit.restart(emptied, emptied.wipe)
        self.wait_readiness(emptied, "ok")
        self.assertEqual(self.owners(), {emptied})

    def test_copies_that_the_same_disk_lacks_start_no_refill_but_cost_the_clients(self):
        first, second = self.begin(2, REFILLING)
        first.write(DATABASE, lines(range(1000), day=1), consistency="all")
        self.cluster.let_the_leader_see()
        disk_kit.restart(second, lambda: self.remove_copy(second, 2))
        wait_status(self.cluster, "a warning", lambda found: found["shards"]["under_replicated"] == 1
                    and "data-node-catching-up" not in codes(found))
        self.cluster.let_the_leader_see()
        self.assertEqual([self.readiness(node.tcp) for node in (first, second)], ["ok", "incomplete"])
        self.assertEqual(self.jobs(), [])
        self.assert_ends(self.start("heal"))
        self.assert_only_on([first, second], shard=2)
        self.wait_readiness(second, "ok")


if __name__ == "__main__":
    scenario.main()

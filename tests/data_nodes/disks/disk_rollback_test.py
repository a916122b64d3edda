# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Disks that look like the recorded one and are not, and the reverse."""
import glob
import os
import shutil
import time

import job_kit
import scenario
from job_kit import DATABASE, lines, numbers_on
from scenario import pc
from status_kit import codes, status, wait_status
from volume_kit import NO_REFILL, REFILLING, VolumeCase, mount, save_volume, write_to_all


class Case(VolumeCase):
    def begin_marked(self, keys=REFILLING, index="inmem", copies=2):
        nodes = self.begin(copies, keys, index)
        self.cluster.let_the_leader_see()
        return nodes

    def wait_disk_event(self, kind):
        pc.wait_for(f"the event of a disk that is {kind}", lambda: kind in self.disk_events(), 30, 0.3)

    def disk_events(self):
        return " ".join(line for line in self.cluster.must("events").splitlines() if "data-node.disk" in line)

    def add_dropped(self, nodes):
        nodes[0].write(DATABASE, [line.replace("m", "dropped", 1) for line in lines(range(100))], consistency="all")


class Markers(Case):
    def test_a_start_that_no_leader_has_seen_renews_the_marker_and_a_new_leader_alone_does_not(self):
        kept, restored = self.begin_marked()
        self.add_dropped([kept])
        (server,), markers = self.cluster.nodes, restored.markers()
        server.stop()
        server.start()
        self.cluster.let_the_leader_see()
        self.assertEqual(restored.markers(), markers)

        for process in (kept, restored, server):
            process.stop()
        snapshot = save_volume(restored)
        for node in (kept, restored):
            node.start(wait=False)
        server.start()
        for node in (kept, restored):
            node.wait_up()
        pc.wait_for("a new epoch", lambda: not restored.markers() & markers, 30, 0.2)
        scenario.delete(kept, "DROP MEASUREMENT dropped", DATABASE)
        self.swap(restored, snapshot)
        self.wait_disk_event("old")
        self.assert_ends(self.wait_for_job(), "refused")
        self.assertEqual(kept.count(DATABASE, "dropped"), 0)

    def test_a_rollback_during_maintenance_is_an_old_disk(self):
        for index in job_kit.INDEXES:
            with self.subTest(index):
                kept, restored = self.begin_marked(index=index)
                snapshot = save_volume(restored)
                write_to_all(kept, range(1000, 2000))
                done = self.cluster.ctl("maintenance", "start", restored.tcp, "-delay", "0s")
                self.assertEqual((done.returncode, "marker" in done.stderr), (0, False), done)
                self.swap(restored, snapshot)
                self.wait_disk_event("old")
                self.assert_ends(self.wait_for_job())
                self.assert_only_on([kept, restored], range(2000))

    def test_maintenance_of_a_node_that_cannot_take_a_marker_warns_and_goes_on(self):
        _, stopped = self.begin_marked()
        stopped.kill()
        done = self.cluster.ctl("maintenance", "start", stopped.tcp, "-delay", "0s")
        self.assertEqual(done.returncode, 0, done)
        self.assertIn("cannot renew the marker", done.stderr)

    def test_a_copy_of_the_files_without_empty_directories_is_the_same_disk(self):
        (node,) = self.begin_marked(copies=1)
        markers = node.markers()
        node.stop()
        for folder, _, _ in os.walk(node.data_dir, topdown=False):
            if not os.listdir(folder):
                os.rmdir(folder)
        node.start()
        pc.wait_for("a new epoch", lambda: node.markers() and not node.markers() & markers, 30, 0.2)
        self.cluster.let_the_leader_see()
        self.assertEqual((self.disk_events(), status(self.cluster)["verdict"], self.jobs()), ("", "ok", []))


class SurvivingLogs(Case):
    def test_the_old_logs_of_an_emptied_node_bring_no_dropped_point_back(self):
        if not scenario.REAL:
            self.skipTest("the fake keeps a shard's log in the shard's directory")
        for index in job_kit.INDEXES:
            with self.subTest(index):
                kept, emptied = self.begin_marked(index=index)
                self.add_dropped([kept])
                emptied.kill()
                kept.execute_here("DROP MEASUREMENT dropped", DATABASE)
                kept.write(DATABASE, lines(range(1000, 1100)))  # Its handoff creates the shard again.
                shutil.rmtree(emptied.data_dir)
                emptied.start()
                self.assertIn("strays delete", self.assert_ends(self.wait_for_job(), "refused"))
                self.assertEqual(kept.count(DATABASE, "dropped"), 0)
                found = wait_status(self.cluster, "the stray", lambda found: "stray-copies" in codes(found), 60)
                for cause in found["causes"]:
                    harmless = set(cause["commands"]) - {each["command"] for each in cause["dangerous"]}
                    self.assertEqual([line for line in harmless if "strays merge" in line], [])
                self.cluster.must("strays", "delete", emptied.tcp, "1", "-y", "-wait", "60s")
                self.cluster.must("heal", "-y", "-wait", "60s")
                self.assertEqual([node.count(DATABASE, "dropped") for node in (kept, emptied)], [0, 0])
                self.assertEqual(numbers_on(emptied), list(range(1100)))


class ReplacedMetadata(Case):
    def test_an_empty_disk_and_a_loss_are_not_forgotten(self):
        for copies in (1, 2):
            with self.subTest(copies=copies):
                # A refill would end the state that the restore must keep.
                emptied = self.begin_marked(NO_REFILL if copies == 2 else {}, copies=copies)[-1]
                saved = os.path.join(self.cluster.root, "saved")
                self.cluster.must("backup", "-strategy", "only-meta", saved)
                emptied.kill()
                mount(emptied, None)
                emptied.start()
                self.wait_disk_event("new")
                code = "shards-lost" if copies == 1 else "shards-under-replicated"
                wait_status(self.cluster, code, lambda found, code=code: code in codes(found), 60)
                self.cluster.must("restore", "-meta-only-overwrite-force", "-y", *glob.glob(saved + "/*.meta"))
                time.sleep(4)  # The leader reviews the disks meanwhile.
                self.assertIn(code, codes(status(self.cluster)))
                self.assertEqual(self.readiness(emptied.tcp), "ok" if copies == 1 else "incomplete")


if __name__ == "__main__":
    scenario.main()

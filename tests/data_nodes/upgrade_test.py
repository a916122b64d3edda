# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Shard jobs and copy-shard across an upgrade. scripts/build_released builds the older programs."""
import job_kit
import operator_kit as kit
import scenario
from job_kit import DATABASE, lines, numbers_on
from scenario import harness, pc, shard_load

import released


def steps_of_an_old_leader():
    """With the fake, a leader of level 4 gets no further than the copy."""
    return ("copy", "catch-up", "retire") if scenario.REAL else ("copy",)


class Upgrade(job_kit.JobCase):
    def begin_with(self, release, size):
        """Older servers, a source with the points 0 to 999, and an empty destination."""
        self.doCleanups()
        self.cluster = self.enterContext(kit.Cluster(size, {"move-grace": "2s", **job_kit.SWEEPING}))
        for server in self.cluster.nodes:
            server.bin_dir = released.programs(release)
        (source,) = self.cluster.form().join_data(1, kit.QUICK)
        self.cluster.create_database(DATABASE, 1, shard_duration="5200w")   # One shard takes all points.
        source.write(DATABASE, lines(range(1000)))
        return source, *self.cluster.join_data(1, kit.QUICK)

    @staticmethod
    def upgrade(server):
        server.kill()
        server.bin_dir = harness.BIN
        server.start()

    def lead(self, server):
        pc.wait_for(f"{server.name} leads", lambda: self.cluster.leader() is server
                    or self.cluster.ctl("transfer-leader", server.http).returncode == 0, 30)

    def reach(self, job, step):
        if step == "copy":
            self.wait_job(job, "has begun", lambda state: state["tasks"][0]["step"] != "queued")
        else:
            self.wait_step(job, step)

    def assert_all_points_moved(self, destination, load):
        self.assert_only_on([destination])
        self.cluster.wait_complete(load)
        self.cluster.check_whole()
        print(f"{len(load.acknowledged)} acknowledged points, none lost")

    def test_a_rolling_upgrade_in_the_middle_of_a_move(self):
        """In the manual's order, the leader last. The feature level rises during the move."""
        for step in steps_of_an_old_leader():
            with self.subTest(step):
                source, destination = self.begin_with(released.LEVEL_4, 3)
                leader = self.cluster.leader()
                first, second = (server for server in self.cluster.nodes if server is not leader)
                with shard_load.Load([source, destination], DATABASE) as load:
                    load.wait_for(200)
                    job = self.start_move(source, destination)
                    self.reach(job, "copy")
                    self.upgrade(first)
                    self.cluster.wait_equal()
                    self.upgrade(second)
                    self.cluster.wait_equal()
                    self.reach(job, step)
                    self.upgrade(leader)
                    self.assertFalse(self.job(job)["finished"])
                    self.assert_ends(job)
                    load.wait_for(200)
                self.assertGreater(leader.state()["feature_level"], 4)
                self.assert_all_points_moved(destination, load)

    def test_a_mixed_cluster_finishes_a_move(self):
        """An upgraded leader works at level 4, and the old followers reach the same digests."""
        for step in steps_of_an_old_leader():
            with self.subTest(step):
                source, destination = self.begin_with(released.LEVEL_4, 3)
                upgraded = next(server for server in self.cluster.nodes if server is not self.cluster.leader())
                self.upgrade(upgraded)
                with shard_load.Load([source, destination], DATABASE) as load:
                    job = self.start_move(source, destination)
                    self.reach(job, step)
                    self.lead(upgraded)
                    self.assertFalse(self.job(job)["finished"])
                    self.assert_ends(job)
                    load.wait_for(200)
                self.assertEqual(upgraded.state()["feature_level"], 4)
                self.assert_all_points_moved(destination, load)

    def test_a_move_that_the_older_release_began_is_finished(self):
        for step in steps_of_an_old_leader():
            with self.subTest(step):
                source, destination = self.begin_with(released.LEVEL_4, 1)
                source.write(DATABASE, job_kit.bulk())
                job = self.start_move(source, destination)
                self.reach(job, step)
                self.cluster.nodes[0].kill()
                source.write_shard(DATABASE, 1, lines(range(1000, 1100)))
                self.upgrade(self.cluster.nodes[0])
                self.assert_ends(job)
                self.assert_only_on([destination], range(1100))

    def test_copy_shard_works_below_feature_level_3(self):
        source, destination = self.begin_with(released.FIRST, 2)
        upgraded = self.cluster.nodes[0]
        self.upgrade(upgraded)
        self.lead(upgraded)
        self.assertLess(upgraded.state()["feature_level"], 3)
        self.cluster.must("copy-shard", source.tcp, destination.tcp, "1")
        self.assertEqual(numbers_on(source), list(range(1000)))
        self.assert_only_on([source, destination])


if __name__ == "__main__":
    scenario.main()

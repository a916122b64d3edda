# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Shard jobs and copy-shard across an upgrade. scripts/build_released builds the older programs."""
import os

import job_kit
import operator_kit as kit
import scenario
from job_kit import DATABASE, lines, numbers_on
from scenario import harness, pc

#: Has feature level 0.
FIRST_RELEASE = os.path.join(scenario.ROOT, "build", "released", "bin")
#: The last release whose jobs read shards through a node's index.
INDEX_READING_RELEASE = os.path.join(scenario.ROOT, "build", "released-jobs", "bin")


class Upgrade(job_kit.JobCase):
    def begin_with(self, programs, size):
        """Older servers, a source with the points 0 to 999, and an empty destination."""
        self.doCleanups()
        self.assertTrue(os.path.exists(os.path.join(programs, "influxd-meta")), "run scripts/build_released first")
        self.cluster = self.enterContext(kit.Cluster(size, {"move-grace": "2s", **job_kit.SWEEPING}))
        for server in self.cluster.nodes:
            server.bin_dir = programs
        (source,) = self.cluster.begin(1, copies=1)
        source.write(DATABASE, lines(range(1000)))
        return source, *self.cluster.join_data(1, kit.QUICK)

    @staticmethod
    def upgrade(server):
        server.kill()
        server.bin_dir = harness.BIN
        server.start()

    def test_a_move_that_the_older_release_began_is_finished(self):
        # The fake has no ReadFilter, without which that release gets no further than the copy.
        for step in ("copy", "catch-up", "retire") if scenario.REAL else ("copy",):
            with self.subTest(step):
                source, destination = self.begin_with(INDEX_READING_RELEASE, 1)
                source.write(DATABASE, job_kit.bulk())
                job = self.start_move(source, destination)
                if step == "copy":
                    self.wait_job(job, "has begun", lambda state: state["tasks"][0]["step"] != "queued")
                else:
                    self.wait_step(job, step)
                self.cluster.nodes[0].kill()
                source.write_shard(DATABASE, 1, lines(range(1000, 1100)))
                self.upgrade(self.cluster.nodes[0])
                self.assert_ends(job)
                self.assert_only_on([destination], range(1100))

    def test_copy_shard_works_below_feature_level_3(self):
        source, destination = self.begin_with(FIRST_RELEASE, 2)
        upgraded = self.cluster.nodes[0]
        self.upgrade(upgraded)
        pc.wait_for("the upgraded server leads", lambda: self.cluster.leader() is upgraded
                    or self.cluster.ctl("transfer-leader", upgraded.http).returncode == 0, 30)
        self.assertLess(upgraded.state()["feature_level"], 3)
        self.cluster.must("copy-shard", source.tcp, destination.tcp, "1")
        self.assertEqual(numbers_on(source), list(range(1000)))
        self.assert_only_on([source, destination])


if __name__ == "__main__":
    scenario.main()

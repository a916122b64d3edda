# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The loss of a shard's only copy is remembered until its files return, its group ends, or it is given up."""
import os
import shutil
import time

import disk_kit
import job_kit
import scenario
from job_kit import DATABASE, lines
from scenario import pc
from status_kit import codes, status, wait_status


class LostShards(job_kit.JobCase):
    def begin_noted(self, keys=None):
        """The leader has listed the shard, and has had time to note it."""
        (node,) = self.begin(1, keys)
        self.assertEqual(status(self.cluster)["verdict"], "ok")
        time.sleep(4)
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


if __name__ == "__main__":
    scenario.main()

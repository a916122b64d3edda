# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A missing replica waits neither for a deletion that has to wait, nor for a handoff queue that is empty."""
import dataclasses
import datetime
import os
import re
import time
from pathlib import Path

import backup_kit
import disk_kit
import operator_kit as kit
import scenario
import tls_kit
import volume_kit
from job_kit import DATABASE, lines, numbers_on
from scenario import DAY, START, data_node, pc
from status_kit import wait_status

OLD_SHARDS = 20
#: In seconds. ALMANAC_MOVE_GRACE=60 gives the default timing, with which a case takes 20 minutes.
GRACE = int(os.environ.get("ALMANAC_MOVE_GRACE", "4"))
MARGIN = 10 * GRACE
WARNING = "get their replicas out of order"


class DelayedDeletion(tls_kit.TlsCase):
    def replace_disk_before_a_new_group(self, nodes, index):
        """Returns the owners. The emptied one has taken a write to the current shard."""
        self.form(dataclasses.replace(kit.QUICK, index=index), {"move-grace": f"{GRACE}s"})
        kept, emptied = self.add(), self.add()
        self.cluster.create_database(DATABASE)
        self.today = (time.time_ns() - START) // DAY
        for day in (*range(OLD_SHARDS), self.today):
            kept.write(DATABASE, lines(range(50), day), consistency="all")
        for _ in range(nodes - 2):
            self.add()
        self.cluster.let_the_leader_see()
        self.deletes_at = time.time() + 2 * MARGIN
        self.cluster.must("truncate-shards", "-force", "-delay", f"{MARGIN}s")
        self.cluster.write_command("CreateShardGroup", Database=DATABASE, Policy="rp",
                                   Timestamp=time.time_ns() + (MARGIN + 1) * 10**9)
        disk_kit.restart(emptied, emptied.wipe)
        emptied.write_shard(DATABASE, OLD_SHARDS + 1, lines([50], self.today))
        pc.wait_for("the refill starts", lambda: self.cluster.leader().get_json("/jobs")["jobs"], 60, 0.1)
        self.began = time.time()
        return kept, emptied

    def wait_old_shards(self, what, shards):
        pc.wait_for(what, lambda: set(range(1, OLD_SHARDS + 1)) <= set(shards()),
                    pc.Exactly(self.deletes_at - time.time()), 0.3)
        print(f"{what} after {time.time() - self.began:.0f} s; deletion after {self.deletes_at - self.began:.0f} s")

    def check_the_deletion_waits(self, kept, emptied):
        report = " ".join(self.cluster.ctl("status").stdout.split())
        found = re.search(rf"the refill of 1 shard on data node {emptied.tcp} waits until (\S+),", report)
        self.assertTrue(found, report)
        self.assertGreaterEqual(datetime.datetime.fromisoformat(found[1]).timestamp(), self.deletes_at)
        pc.wait_for("the current shard joins", lambda: emptied in self.owners(OLD_SHARDS + 1), 5 * MARGIN, 0.3)
        self.assertGreater(time.time(), self.deletes_at)
        self.assert_ends(1, seconds=pc.Exactly(2 * MARGIN))
        self.assert_only_on([kept, emptied], range(51), OLD_SHARDS + 1)

    def test_shards_join_at_once_if_every_node_owns_the_database(self):
        kept, emptied = self.replace_disk_before_a_new_group(2, "tsi1")
        self.wait_old_shards("the old shards join", lambda: self.cluster.owned_by(emptied))
        self.check_the_deletion_waits(kept, emptied)
        self.assertNotIn(WARNING, self.cluster.leader().tail(10**6))
        self.cluster.wait_for_count(DATABASE, 50 * (OLD_SHARDS + 1) + 1)

    def test_otherwise_they_are_copied_and_join_later_with_a_warning(self):
        kept, emptied = self.replace_disk_before_a_new_group(3, "inmem")
        pc.wait_for("two shards are copied", lambda: OLD_SHARDS - 1 in emptied.shards(), pc.Exactly(MARGIN), 0.2)
        self.assertEqual(self.owners(OLD_SHARDS), {kept})
        kept.write(DATABASE, lines([50], OLD_SHARDS - 1))
        self.wait_old_shards("the old shards are copied", emptied.shards)
        self.wait_old_shards("the old shards join", lambda: self.cluster.owned_by(emptied))
        self.assertEqual(self.cluster.leader().tail(10**6).count(WARNING), 1)
        self.check_the_deletion_waits(kept, emptied)
        self.assert_only_on([kept, emptied], range(51), OLD_SHARDS)
        self.cluster.wait_for_count(DATABASE, 50 * (OLD_SHARDS + 1) + 2)


class QueueAfterACrash(tls_kit.TlsCase, volume_kit.VolumeCase):
    def queue_a_point(self, auth=False):
        """Returns the sender, and the target, which is down."""
        # With TLS on the TCP port, no password is sent to a plain HTTP port.
        self.form(data_node.Settings(auth=auth, extra={"hinted-handoff": {"purge-interval": "1h"},
                                                       "fake": {"keeps-delivered-queues": True}}), uses_tls=not auth)
        sender, target = self.add(), self.add()
        if auth:
            sender.query("CREATE USER admin WITH PASSWORD 'secret' WITH ALL PRIVILEGES")
            sender.credentials = target.credentials = ("admin", "secret")
        self.cluster.create_database(DATABASE)
        sender.write(DATABASE, lines(range(999)), consistency="all")
        self.cluster.let_the_leader_see()
        target.stop()
        sender.write(DATABASE, lines([999]))
        pc.wait_for("the point is queued", sender.handoff_queues)
        return sender, target

    def crash_after_the_delivery(self, auth=False):
        sender, target = self.queue_a_point(auth)
        target.start()
        pc.wait_for("the queue is delivered", lambda: len(numbers_on(target)) == 1000, 30, 0.3)
        self.cluster.let_the_leader_see()
        sender.kill()
        sender.start()
        self.cluster.let_the_leader_see()
        return sender, target

    def doubts(self, *flags):
        return backup_kit.back_up(self.cluster, "-wait", "5s", *flags, status=None).answer["doubts"]

    def empty_and_refill(self, sender, target):
        disk_kit.restart(target, target.wipe)
        self.assert_ends(self.wait_for_job(), seconds=80)
        self.assert_only_on([sender, target])
        self.assertTrue(sender.handoff_queues(), "the node never removes the queue")

    def test_a_delivered_queue_holds_up_no_refill_backup_or_deletion(self):
        sender, target = self.crash_after_the_delivery()
        self.empty_and_refill(sender, target)
        self.assertFalse(self.doubts())
        wait_status(self.cluster, "all is well", lambda found: not found["reasons"])
        third = self.add()
        self.assert_ends(self.start_move(target, third))
        self.assert_only_on([sender, third])

    def test_without_a_password_a_refill_works_but_nothing_is_proven(self):
        sender, target = self.crash_after_the_delivery(auth=True)
        self.empty_and_refill(sender, target)
        self.assertIn("add -data-user and -data-pwd-file", str(self.doubts()))
        password = Path(self.cluster.root, "password")
        password.write_text("secret")
        self.assertFalse(self.doubts("-data-user", "admin", "-data-pwd-file", str(password)))
        self.assertIn("debug-user", self.assert_ends(self.start_move(target, self.add()), "files-kept"))

    def test_an_untried_queue_that_holds_a_point_remains_a_doubt(self):
        sender, target = self.queue_a_point()
        sender.stop()
        sender.settings = dataclasses.replace(self.settings, extra={
            "hinted-handoff": {"retry-interval": "1h", "retry-max-interval": "1h"}})
        sender.start()
        target.start()
        self.cluster.let_the_leader_see()
        self.assertIn("has a handoff queue", str(self.doubts()))


if __name__ == "__main__":
    scenario.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A job neither replaces nor deletes a copy that its destination holds without listing it."""
import shutil

import disk_kit
import job_kit
import scenario
import volume_kit
from job_kit import DATABASE, lines, numbers_on

EARLIER = range(2000, 2010)


class EarlierCopies(job_kit.JobCase):
    def begin_with_copy(self):
        source, _ = self.begin(2, job_kit.SWEEPING, "tsi1")
        heir = self.add()
        heir.write_shard(DATABASE, 1, lines(EARLIER))
        return source, heir

    def assert_kept(self, source, heir):
        self.assertIn("strays merge", self.assert_ends(self.start_move(source, heir), "refused"))
        self.assert_stray_stays(heir)
        self.assertEqual((numbers_on(source), numbers_on(heir)), (list(range(1000)), list(EARLIER)))

    def begin_with_unlisted_copy(self, is_flushed=True):
        source, heir = self.begin_with_copy()
        if is_flushed:
            heir.flush_shard(1)
        heir.stop()
        volume = volume_kit.save_volume(heir)
        heir.lose_shards(DATABASE)
        heir.start()
        for part in ("data", "wal") if heir.program.is_real else ("data",):
            shutil.copytree(f"{volume}/{part}/{DATABASE}", f"{heir.root}/{part}/{DATABASE}")
        self.assertNotIn(1, heir.shards())
        return source, heir

    def test_files_that_the_node_has_not_opened(self):
        for is_flushed in (True, False):
            with self.subTest(is_flushed=is_flushed):
                self.assert_kept(*self.begin_with_unlisted_copy(is_flushed))

    def test_files_that_the_node_leaves_out_of_its_streams(self):
        if scenario.REAL:
            self.skipTest("a real node that lacks descriptors cannot open the copy either")
        source, heir = self.begin_with_unlisted_copy()
        disk_kit.cut_streams(heir, 0)
        job = self.start_move(source, heir)
        self.wait_job(job, "notices it", lambda state: state["state"] != "running" or "0 files" in state["waiting"])
        disk_kit.cut_streams(heir, None)
        self.assertIn("strays merge", self.assert_ends(job, "refused"))
        self.assertEqual(numbers_on(heir), list(EARLIER))

    def test_a_copy_that_failed_to_open(self):
        source, heir = self.begin_with_copy()
        disk_kit.restart(heir, lambda: heir.damage_shard(DATABASE, 1))
        self.assertIn("failed to open", self.assert_ends(self.start_move(source, heir), "refused"))
        disk_kit.restart(heir, lambda: shutil.rmtree(f"{heir.data_dir}/{DATABASE}/rp/1/index"))
        self.assert_stray_stays(heir)
        self.assertEqual(numbers_on(heir), list(EARLIER))


if __name__ == "__main__":
    scenario.main()

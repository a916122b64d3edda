# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The backups that 0.5.0 made in a bucket stay usable, and its tool can share a prefix with today's.

scripts/build_released builds the older tool.
"""
import tarfile
from pathlib import Path

import bucket_kit
import job_kit
import restore_kit
import scenario
from bucket_kit import url
from scenario import DAY, START, harness

import released


def values(numbers, days):
    """Those of job_kit.lines()."""
    return {(b"m,s=%d" % (n % 8), b"v", START + day * DAY + n): n for n in numbers for day in range(days)}


class BucketOfLevel8(bucket_kit.BucketCase):
    release = released.LEVEL_8

    @classmethod
    def setUpClass(cls):
        cls.backend = bucket_kit.FakeS3()
        cls.address = cls.enterClassContext(bucket_kit.gateway(cls.backend))

    def test_the_recorded_backups_rebuild_a_cluster(self):
        """tests/compat/record_moves.py made them."""
        with tarfile.open(Path(scenario.ROOT, "tests/compat/releases", self.release, "files.tar.xz")) as archive:
            for member in archive:
                if member.name.startswith("bucket/"):
                    self.client.call("PUT", member.name, body=archive.extractfile(member).read())
        self.cluster.form().join_data(2)
        self.assertEqual(self.tool("backup", "-verify", url("bucket")).count("intact"), 2)
        self.tool("restore", "-cluster", "-y", url("bucket"))
        self.assertEqual(restore_kit.values_of(self.cluster, "db"), values(range(100), 6) | values([100], 1))
        first = next(name for name in self.client.names("bucket") if name.endswith(".manifest"))
        self.assertEqual(self.restored_values(url(f"bucket/{first}")), values(range(100), 6))

    def test_each_tool_continues_prunes_and_restores_the_backups_of_the_other(self):
        node, old = self.one_node(), released.programs(self.release)
        node.write("db", job_kit.lines([0], day=1))
        for number, (saving, restoring) in enumerate([(old, harness.BIN), (harness.BIN, old), (old, harness.BIN)]):
            node.write("db", job_kit.lines([number]))
            self.cluster.bin_dir = saving
            self.assertIn(f"Copied {1 if number else 2} of 2", self.tool("backup", "-keep", "1", url(self.prefix)))
            self.cluster.bin_dir = restoring
            self.assert_tidy(self.prefix, 1)
            self.assertEqual(self.restored_values(url(self.prefix)), values([0], 2) | values(range(number + 1), 1))


class BucketOfLevel9(BucketOfLevel8):
    release = released.LEVEL_9


class BucketOfLevel10(BucketOfLevel8):
    release = released.LEVEL_10


class BucketOfLevel11(BucketOfLevel8):
    release = released.LEVEL_11


class BucketOfVersion09(BucketOfLevel8):
    release = released.VERSION_0_9


class BucketOfLevel12(BucketOfLevel8):
    release = released.LEVEL_12


if __name__ == "__main__":
    bucket_kit.main()

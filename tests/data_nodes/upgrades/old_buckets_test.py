# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The backups that the releases made in a bucket stay usable, and the last one's tool can share a prefix with today's.

scripts/build_released builds the older tool.
"""
import functools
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


class ReleasedBuckets(bucket_kit.BucketCase):
    @classmethod
    def setUpClass(cls):
        cls.backend = bucket_kit.FakeS3()
        cls.address = cls.enterClassContext(bucket_kit.gateway(cls.backend))

    def rebuild_from(self, release):
        """tests/compat/record_moves.py made the backups."""
        bucket = f"{release}/bucket"
        with tarfile.open(Path(scenario.ROOT, "tests/compat/releases", release, "files.tar.xz")) as archive:
            for member in archive:
                if member.name.startswith("bucket/"):
                    self.client.call("PUT", f"{release}/{member.name}", body=archive.extractfile(member).read())
        self.cluster.form().join_data(2)
        self.assertEqual(self.tool("backup", "-verify", url(bucket)).count("intact"), 2)
        self.tool("restore", "-cluster", "-y", url(bucket))
        self.assertEqual(restore_kit.values_of(self.cluster, "db"), values(range(100), 6) | values([100], 1))
        first = next(name for name in self.client.names(bucket) if name.endswith(".manifest"))
        self.assertEqual(self.restored_values(url(f"{bucket}/{first}")), values(range(100), 6))

    def test_each_tool_continues_prunes_and_restores_the_backups_of_the_other(self):
        node, old = self.one_node(), released.programs(released.LAST)
        node.write("db", job_kit.lines([0], day=1))
        for number, (saving, restoring) in enumerate([(old, harness.BIN), (harness.BIN, old), (old, harness.BIN)]):
            node.write("db", job_kit.lines([number]))
            self.cluster.bin_dir = saving
            self.assertIn(f"Copied {1 if number else 2} of 2", self.tool("backup", "-keep", "1", url(self.prefix)))
            self.cluster.bin_dir = restoring
            self.assert_tidy(self.prefix, 1)
            self.assertEqual(self.restored_values(url(self.prefix)), values([0], 2) | values(range(number + 1), 1))


for commit in released.ALL[released.ALL.index(released.LEVEL_8):]:
    setattr(ReleasedBuckets, f"test_the_backups_of_{commit}_rebuild_a_cluster",
            functools.partialmethod(ReleasedBuckets.rebuild_from, commit))

if __name__ == "__main__":
    bucket_kit.main()

#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Which index type index.sh takes from the volumes, and start.sh gives the node. released_test.py covers the labels."""
import subprocess
import tempfile
import unittest
from pathlib import Path

FILES = Path(__file__).resolve().parents[2] / "deploy/helm/almanac/files"


class Index(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="a [b] ")))
        self.tools = self.root / "tools"
        self.tools.mkdir()

    def make(self, *folders):
        for folder in folders:
            (self.root / folder).mkdir(parents=True)

    def chosen(self, **variables):
        options = {"env": {"PATH": "/usr/bin:/bin", **variables}, "timeout": 60, "text": True}
        subprocess.check_output(["bash", FILES / "index.sh", self.tools, self.root / "1", self.root / "2"], **options)
        return subprocess.check_output(["bash", FILES / "start.sh", "run", self.tools, "printenv",
                                        "INFLUXDB_DATA_INDEX_VERSION"], stderr=subprocess.DEVNULL, **options).strip()

    def test_a_new_cluster_gets_tsi1(self):
        self.assertEqual(self.chosen(), "tsi1")

    def test_a_series_file_is_no_shard(self):
        self.make("1/data/db/_series/00")
        self.assertEqual(self.chosen(), "tsi1")

    def test_the_shards_of_any_volume_decide_and_the_choice_outlasts_them(self):
        self.assertEqual(self.chosen(), "tsi1")
        self.make("2/data/.a b/autogen/7")
        self.assertEqual(self.chosen(), "inmem")
        (self.root / "2/data/.a b/autogen/7").rmdir()
        self.assertEqual(self.chosen(), "inmem")

    def test_a_shard_whose_index_is_missing_does_not_change_the_type(self):
        self.make("1/data/db/autogen/1", "1/data/db/autogen/2/index")
        self.assertEqual(self.chosen(), "tsi1")

    def test_the_operators_variable_wins(self):
        self.make("1/data/db/autogen/1/index")
        self.assertEqual(self.chosen(INFLUXDB_DATA_INDEX_VERSION="inmem"), "inmem")


if __name__ == "__main__":
    unittest.main()

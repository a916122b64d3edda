#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A list of shards that is too long for one piece: streamed whole, from one version, and filtered."""
import json
import os
import subprocess
import sys
import tempfile
import unittest
from unittest import mock

import harness
import process_cluster as pc

sys.path.insert(0, os.path.join(harness.ROOT, "bench"))
import stalls_state  # noqa: E402

GROUPS, DATABASES, SHARDS = 4000, 10, 8000


class ShowShards(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(harness.Cluster(size=1)).form()
        self.node = self.cluster.leader()
        self.meta = [(n["id"], n["addr"], n["tcpAddr"]) for n in self.node.get_json("/show-cluster")["meta"]]
        self.data = ["%s:%d" % (pc.LOOPBACK, pc.free_port()) for _ in range(4)]
        self.load(GROUPS)

    def load(self, groups):
        status, _, body = self.node.execute(stalls_state.set_data(self.meta, self.data, groups, DATABASES, 1))
        self.assertTrue(status == 200 and stalls_state.is_accepted(body), body)

    def ids(self, *flags):
        done = self.cluster.ctl("show-shards", *flags)
        self.assertEqual(done.returncode, 0, done.stderr)
        return [int(line.split()[0]) for line in done.stdout.splitlines()[3:]]

    def test_a_change_during_the_response_does_not_show_in_it(self):
        connection = pc.connect(self.node.http, 30)
        self.addCleanup(connection.close)
        connection.request("GET", "/show-shards", headers={"Accept-Encoding": "gzip"})
        response = connection.getresponse()
        self.assertEqual(response.headers["Transfer-Encoding"], "chunked")
        self.assertEqual(self.cluster.ctl("truncate-shards", "-force").returncode, 0)
        shards = json.load(response)
        self.assertEqual([shard["id"] for shard in shards], list(range(1, SHARDS + 1)))
        self.assertEqual({shard["truncated-at"] for shard in shards}, {"0001-01-01T00:00:00Z"})

    def test_filters(self):
        self.assertEqual(self.ids("-db", "db1"), list(range(801, 1601)))
        self.assertEqual(self.ids("-db", "db1", "-rp", "rp", "-node", self.data[3]), list(range(802, 1601, 2)))
        self.assertEqual(self.ids("-node", "100"), list(range(1, SHARDS, 2)))
        self.assertEqual(len(self.ids("-rp", "rp")), SHARDS)
        for flags, error in ((["-db", "none"], "database not found: none"),
                             (["-db", "db1", "-rp", "none"], "retention policy not found: none"),
                             (["-rp", "none"], "retention policy not found: none"),
                             (["-node", "7"], "data node not found: 7")):
            done = self.cluster.ctl("show-shards", *flags)
            self.assertEqual((done.returncode, done.stdout), (1, ""))
            self.assertIn(error, done.stderr)

    def test_the_next_step_fits_the_filter_that_is_wrong(self):
        for db, node, command in (("none", "100", "show-shards"), ("none", "7", "show-shards"), ("db1", "7", "show")):
            error = json.loads(self.cluster.ctl("show-shards", "-db", db, "-node", node, "-o", "json").stderr)["error"]
            self.assertEqual(error["next"].split()[-1], command, error)

    def test_json_when_nothing_matches(self):
        self.node.execute(harness.wire.encode_command(harness.wire.command("CreateDatabase", Name="small")))
        self.assertEqual(self.cluster.ctl("show-shards", "-db", "small", "-o", "json").stdout, "[]\n")
        error = json.loads(self.cluster.ctl("show-shards", "-db", "none", "-o", "json").stderr)["error"]
        self.assertTrue(error["next"].endswith(" show-shards"), error)

    def test_a_long_list_does_not_depend_on_the_reader_or_on_a_temporary_directory(self):
        self.load(10 * GROUPS)
        wanted = list(range(1, 10 * SHARDS + 1))
        directory = self.enterContext(tempfile.TemporaryDirectory())
        for place in (directory, os.path.join(directory, "missing")):
            with mock.patch.object(pc, "CTL_ENVIRONMENT", {"TMPDIR": place}):
                self.assertTrue(self.ids() == wanted, place)
        command = [os.path.join(harness.BIN, "influxd-ctl"), "-bind", self.node.http, "show-shards", "-o", "json"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, env={**os.environ, "TMPDIR": directory}) as tool:
            first = tool.stdout.read(1)
            self.assertEqual(os.listdir(directory), [])
            # As a server does with a client that has stopped reading.
            self.node.kill()
            text = first + tool.stdout.read()
        self.assertEqual(tool.returncode, 0)
        self.assertTrue([shard["id"] for shard in json.loads(text)] == wanted)

    def load_owners(self, *groups):
        """One policy with these groups. A group is a list of shards, and a shard a list of owners."""
        integer, nested = stalls_state.integer, stalls_state.nested
        policy = nested(1, b"rp") + integer(2, 0) + integer(3, stalls_state.HOUR) + integer(4, 1)
        for number, shards in enumerate(groups, 1):
            group = (integer(1, number) + integer(2, number * stalls_state.HOUR)
                     + integer(3, (number + 1) * stalls_state.HOUR) + integer(4, 0))
            for place, owners in enumerate(shards):
                group += nested(5, integer(1, 10 * number + place) + b"".join(nested(3, integer(1, o)) for o in owners))
            policy += nested(5, group)
        encoded = nested(5, nested(1, b"db") + nested(2, b"rp") + nested(3, policy)) + integer(8, 9) + integer(9, 99)
        with mock.patch.object(stalls_state, "databases", return_value=encoded):
            self.load(0)

    def test_a_forced_removal_counts_the_shards_that_it_loses(self):
        self.load_owners([[100]], [[], []], [[100], [101]], [[100, 102]], [[102]], [[103]])
        done = self.cluster.ctl("remove-data", "-force", "-y", self.data[0])
        self.assertEqual((done.returncode, done.stdout), (0, f"Removed data node at {self.data[0]}\n"), done.stderr)
        self.assertIn("dropped 3 shards from the metadata (1 owned only by this node, 2 already ownerless); "
                      "gave 1 shard without another owner to other nodes", done.stderr)
        self.assertEqual(self.ids(), [30, 31, 40, 50, 60])
        done = self.cluster.ctl("remove-data", "-force", "-o", "json", self.data[2])
        self.assertIn("dropped 2 shards from the metadata (2 owned only by this node, 0 already", done.stderr)
        done = self.cluster.ctl("remove-data", "-force", self.data[3])
        self.assertEqual(done.returncode, 0)
        self.assertIn("dropped 1 shard from the metadata", done.stderr, "a script is warned too")

    def test_the_tool_of_the_reference_prints_the_same_table(self):
        tool = os.path.join(os.path.dirname(os.environ.get("ALMANAC_DATA_NODE", "/none/")), "influxd-ctl")
        if not os.path.exists(tool):
            self.skipTest("no influxd-ctl beside ALMANAC_DATA_NODE")
        theirs = subprocess.run([tool, "-bind", self.node.http, "show-shards"], capture_output=True, text=True,
                                timeout=60, check=True)
        self.assertTrue(theirs.stdout == self.cluster.ctl("show-shards").stdout, theirs.stdout[:500])


if __name__ == "__main__":
    harness.main()

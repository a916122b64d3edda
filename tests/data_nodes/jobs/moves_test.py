#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""One wave of moves under writes; many_moves_test.py has the long run. Also the backup of node labels."""
import glob
import json
import os
import subprocess
import unittest
import urllib.parse

import move_kit
import scenario  # isort: split
import process_cluster as pc


class Moves(unittest.TestCase):
    def test_a_wave_with_a_killed_source_loses_nothing(self):
        with scenario.Cluster(1) as cluster, move_kit.under_load(cluster) as moves:
            moves.wave(move_kit.WAVE, ("catch-up", "source"))
            moves.check()
            metrics = pc.request(cluster.nodes[0].http, "GET", "/metrics")[2].decode()
            self.assertIn(f'almanac_jobs{{state="done"}} {move_kit.WAVE}', metrics)
            self.assertEqual(sorted(cluster.data[0].databases()), sorted(move_kit.DATABASES), "a barrier is left")


class Labels(unittest.TestCase):
    def test_backup_restore_and_import_carry_labels(self):
        with scenario.Cluster(1) as cluster:
            (node,) = cluster.form().join_data(1)
            server = cluster.nodes[0]

            def label(zone):
                query = urllib.parse.urlencode({"node": node.tcp, "set": json.dumps({"az": zone})})
                self.assertLess(pc.request(server.http, "POST", "/node-labels?" + query)[0], 300)

            def extras(of):
                return pc.request(of.http, "GET", "/backup-extras")[2]

            def backup(name):
                cluster.must("backup", "-strategy", "only-meta", os.path.join(cluster.root, name))
                return glob.glob(os.path.join(cluster.root, name, "*.meta"))[0]

            plain, unlabelled = backup("plain"), extras(server)
            label("east")
            labelled = backup("labelled")
            label("west")
            output = cluster.must("restore", "-meta-only-overwrite-force", "-y", labelled)
            self.assertIn("replace the node labels", output)
            self.assertIn(b"east", extras(server))

            for name, source in (("file", ["-file", labelled]), ("server", ["-force", "-from", server.http])):
                new = cluster.add_node(name)
                subprocess.run([os.path.join(cluster.bin_dir, "influxd-meta"), "import", "-config", new.write_config(),
                                *source], check=True, capture_output=True, timeout=60)
                self.assertIn(b"east", extras(new.start()))
                new.kill()

            cluster.must("restore", "-meta-only-overwrite-force", "-y", plain)
            self.assertEqual(extras(server), unlabelled)
            self.assertEqual(pc.request(server.http, "POST", "/restore", b"\xff")[0], 400)


if __name__ == "__main__":
    scenario.main()

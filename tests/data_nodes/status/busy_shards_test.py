# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""With default settings, verification adds no file to a shard that takes writes.

ALMANAC_BUSY_MINUTES sets the length of the writes; the default is 4.
"""
import os
import time
import unittest

import disk_kit
import job_kit
import operator_kit as kit
import scenario
from job_kit import DATABASE, lines
from scenario import DAY, data_node, pc
from status_kit import status, wait_status

MINUTES = float(os.environ.get("ALMANAC_BUSY_MINUTES", "4"))


def bytes_verified(cluster):
    text = pc.request(cluster.leader().http, "GET", "/metrics")[2].decode()
    return next(float(line.split()[1]) for line in text.splitlines()
                if line.startswith("almanac_verify_read_bytes_total"))


class BusyShards(unittest.TestCase):
    def test_writes_and_a_rolling_restart_add_no_file(self):
        """The load stays far below a node's threshold for a flush, so any file is one that the leader caused."""
        with kit.Cluster(3) as cluster:
            cluster.form()
            nodes = [cluster.join_data(1, data_node.Settings(index=index))[0] for index in job_kit.INDEXES]
            cluster.create_database(DATABASE, 2, "52w")
            cluster.create_database("old", 2)
            nodes[0].write("old", lines(range(100)), consistency="all")
            self.assertTrue(all(node.flush_shard(1) for node in nodes))
            written = 0

            def write_for(seconds):
                nonlocal written
                end = time.monotonic() + seconds
                while time.monotonic() < end:
                    running = [node for node in nodes if node.alive()]
                    now = time.time_ns()
                    running[written // 10 % len(running)].write(
                        DATABASE, [f"m,s={n} v={written + n}i {now}" for n in range(10)])
                    written += 10
                    for node in nodes:
                        self.assertEqual(disk_kit.files_of(node, DATABASE, 2, ".tsm"), [], node.name)
                    time.sleep(0.5)

            slot = MINUTES * 60 / 10
            write_for(slot)
            for node in nodes:  # After an unplanned stop, the fill of the node's last minute would flush.
                cluster.must("maintenance", "start", node.tcp, "-delay", "0s", "-wait", "50s")
                node.stop()
                write_for(min(slot, 120))
                node.start()
                write_for(2 * slot - min(slot, 120))
                cluster.must("maintenance", "end", node.tcp, "-delay", "0s")
            for server in cluster.nodes:
                server.stop()
                server.start()
                write_for(slot / 2)
            write_for(3.5 * slot)

            found = wait_status(cluster, "ok", lambda found: found["verdict"] == "ok")
            self.assertEqual(found["verification_backlog"],
                             {"shards": 0, "bytes": 0, "seconds": 0, "longest_wait_seconds": 0, "shards_at_rest": 1,
                              "verified_at_rest": 1, "verified_at_rest_percent": 100, "busy_shards": 1})
            self.assertEqual([node.count(DATABASE) for node in nodes], [written] * 2)
            self.assertTrue(all(node.shard_files(DATABASE, 2) for node in nodes))
            print(f"{written} points in {MINUTES} minutes, and no TSM file", flush=True)

    def test_a_shard_is_verified_once_its_nodes_have_flushed_it(self):
        if scenario.REAL is None:
            self.skipTest("the fake never flushes by itself")
        settings = data_node.Settings(extra={"data": {"cache-snapshot-write-cold-duration": "3s"}})
        with kit.Cluster(1) as cluster:
            nodes = cluster.begin(2, 2, settings)
            for flushes in (1, 2):  # With two files, a node lists the shard as hot.
                nodes[0].write(DATABASE, [f"m v=1 {scenario.START - DAY + flushes}"], consistency="all")
                wait_status(cluster, "the flush", lambda _, flushes=flushes: all(
                    len(disk_kit.files_of(node, DATABASE, 1, ".tsm")) == flushes for node in nodes))
            self.assertEqual({node.shards()[1]["state"] for node in nodes}, {"hot"})
            wait_status(cluster, "the verdict", lambda found: found["shards"]["verified_percent"] == 100, 90, 1)
            self.assertGreater(bytes_verified(cluster), 0)
            self.assertEqual([len(disk_kit.files_of(node, DATABASE, 1, ".tsm")) for node in nodes], [2, 2])
            self.assertEqual(status(cluster)["verdict"], "ok")


if __name__ == "__main__":
    scenario.main()

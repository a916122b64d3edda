# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The files, uploads and faults of one data node. The tests of shard jobs rely on the fake doing as a real node."""
import concurrent.futures
import contextlib
import os
import time
import unittest

import disk_kit
import scenario
import tsm_files
from certificate_kit import self_signed
from scenario import DAY, START, data_node, pc, shard_load


def lines(numbers, start=START):
    return [f"m,s={number % 8} v={number}i {start + number}" for number in numbers]


class NodeFaults(unittest.TestCase):
    def begin(self, index="inmem", has_small_disk=False):
        """One node, and the points 0 to 99 in shard 1."""
        self.cluster = self.enterContext(scenario.Cluster(size=1)).form()
        node = self.cluster.new_data(data_node.Settings(index=index))
        if has_small_disk:
            self.enterContext(disk_kit.small_disk(node))
        self.cluster.must("add-data", node.start().tcp)
        self.cluster.create_database("db", copies=1)
        node.write("db", lines(range(100)))
        return node

    def names(self, node, since=-1):
        return [os.path.basename(path) for path in tsm_files.files_in(node.backup_shard(1, since))]

    def test_flushes_make_generations_that_survive_a_restart(self):
        node = self.begin()
        self.assertEqual(list(tsm_files.files_in(node.backup_shard(1))), ["db/rp/1/000000001-000000001.tsm"])
        time.sleep(0.05)  # File times are coarse.
        between = time.time_ns()
        time.sleep(0.05)
        node.write("db", lines(range(100, 200)))
        disk_kit.restart(node)
        self.assertEqual(self.names(node, between), self.names(node)[1:])
        self.assertEqual(len(self.names(node)), 2)
        self.assertEqual(node.shards()[1]["size"], sum(map(len, tsm_files.files_in(node.backup_shard(1)).values())))
        self.assertEqual(sorted(node.read_shard("db", 1).values()), list(range(200)))
        self.assertEqual(node.backup_shard(2), b"")

    def test_an_upload_drops_tombstones_and_a_compaction_applies_them(self):
        node = self.begin()
        node.flush_shard(1)
        node.bypassed().query(f"DELETE FROM m WHERE time >= {START + 60}", "db")
        tar = node.backup_shard(1)
        self.assertEqual([os.path.splitext(path)[1] for path in tsm_files.files_in(tar)], [".tombstone", ".tsm"])
        self.assertEqual(len(tsm_files.values_in(tsm_files.files_in(tar))), 60)
        pc.wait_for("a compaction", lambda: self.names(node) == ["000000001-000000002.tsm"], 30, 0.2)
        self.assertEqual((len(node.read_shard("db", 1)), node.count("db")), (60, 60))

        node.wipe_shard(1)
        node.write_shard("", 1, lines([1]), policy="")
        self.assertEqual(node.shards(), {}, "a write without a database creates no shard")
        node.write_shard("db", 1, [])
        self.assertEqual(node.log_writes(1), 1)
        with node.upload(1) as connection:
            connection.sendall(tar)
        self.assertEqual((node.log_writes(1), node.count("db")), (0, 100))

    def test_a_new_shard_during_an_upload_stops_all_writes(self):
        def is_stalled(call):
            try:
                call()
            except TimeoutError:
                return True
            return False
        node = self.begin()
        tar = node.backup_shard(1)
        node.write("db", lines([0], START + DAY))
        # The upload bypasses the gateway, which would end it for its silence.
        with concurrent.futures.ThreadPoolExecutor(30) as pool, node.upload(1, node.gateway.to_node) as connection:
            connection.sendall(tar[:512])
            pc.wait_for("the listing waits", lambda: is_stalled(lambda: node.shards(timeout=0.3)))
            # A real node locks up only after its next idle check, which runs every 10 s.
            for day in range(2, 30):
                pool.submit(node.write, "db", lines([0], START + day * DAY))
                time.sleep(0.5)
                if has_stalled := is_stalled(lambda: node.write("db", lines([1], START + DAY), timeout=2)):
                    break
            connection.sendall(tar[512:])
        self.assertTrue(has_stalled)
        node.write("db", lines([2], START + DAY))

    def test_an_emptied_index_hides_points_that_the_files_hold(self):
        node = self.begin("tsi1")
        disk_kit.empty_index(node, "db", 1)
        self.assertEqual((node.count("db"), len(node.read_shard("db", 1))), (0, 100))

    def test_a_removal_hides_series_that_another_shard_begins_to_use(self):
        node = self.begin("tsi1")
        series = [f"m,s={number} v=1i " for number in range(4000)]
        node.write("db", [line + str(START) for line in series])
        node.write("db", f"other v=1i {START + DAY}")
        disk_kit.write_during_removal(node, "db", 1, [line + str(START + DAY) for line in series])
        self.assertEqual(len(node.read_shard("db", 2)), 4001)
        self.assertLess(node.count("db"), 4000)

    def test_a_full_disk_leaves_points_only_in_the_cache(self):
        node = self.begin(has_small_disk=True)
        tar = node.backup_shard(1)
        node.write("db", lines([0]))
        disk_kit.fill(node)
        with self.assertRaises(data_node.RequestError):
            node.write("db", lines(range(100, 5000)))
        self.assertEqual((node.count("db"), node.backup_shard(1)), (5000, b""))
        disk_kit.free(node)
        self.assertEqual(node.backup_shard(1), b"", "the log stays broken")
        disk_kit.restart(node)
        self.assertEqual(node.count("db"), 100)

        node.wipe_shard(1)
        node.write_shard("db", 1, [])
        disk_kit.fill(node)
        with contextlib.suppress(ConnectionError), node.upload(1) as connection:
            connection.sendall(tar)
        self.assertEqual((node.log_writes(1), node.count("db")), (1, 0))

    def test_a_kill_can_leave_an_acknowledged_write_on_one_owner(self):
        with scenario.Cluster(size=1, settings={"data-use-tls": True, "data-insecure-tls": True}) as cluster:
            cluster.nodes[0].environment["INFLUXDB_SHARDS_AUTO_REPAIR"] = "false"  # A fill would copy the write.
            settings = data_node.Settings(tcp_tls=self_signed(cluster.root),
                                          extra={"coordinator": {"dial-timeout": "5s"}})
            first, second = cluster.form().join_data(2, settings)
            cluster.create_database("db", copies=2, shard_duration="5200w")
            second.write("db", f"m v=1 {time.time_ns()}", consistency="all")
            (shard,) = cluster.shards("db")
            second.gateway.pause()  # The first node's writes now wait for the TLS handshake.
            with shard_load.Load([first], "db", late=0, pause=0.2) as load:
                load.wait_for(2 * shard_load.BATCH)
            self.assertEqual(load.interrupted(), set())
            first.kill()
            second.gateway.resume()
            first.start()
            self.assertEqual(first.handoff_queues(), set())

            # The check excuses the last write only, and only while an owner has it.
            self.assertEqual(len(load.interrupted()), shard_load.BATCH)
            self.assertEqual(cluster.missing(load), {(shard, second.name): len(load.acknowledged) - shard_load.BATCH})
            first.wipe_shard(shard)
            self.assertEqual(cluster.missing(load), {(0, ""): len(load.acknowledged)})


if __name__ == "__main__":
    scenario.main()

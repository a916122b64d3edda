# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""What the cluster does with the free space that gateways report. It needs real nodes, whose disks can be small."""
import contextlib
import json
import os
import random
import subprocess
import unittest

import disk_kit
import operator_kit as kit
import scenario
from job_kit import DATABASE
from scenario import DAY, START, data_node, pc
from status_kit import codes, status, wait_status

MIB = 1 << 20


def megabyte(number, day=0):
    """Points that do not compress."""
    generator = random.Random(number)
    return [f'bulk text="{generator.randbytes(1000).hex()}" {START + day * DAY + 1000 * number + n}'
            for n in range(1000)]


class FreeSpace(unittest.TestCase):
    def begin(self, servers=1):
        self.cluster = self.enterContext(kit.Cluster(servers))
        self.cluster.form()

    def add(self):
        node = self.cluster.new_data(data_node.Settings(announce_interval="300ms"))
        self.enterContext(disk_kit.small_disk(node))
        self.cluster.must("add-data", node.start().tcp)
        return node

    def free_of(self, node):
        return sum(disk.get("free", 0) for disk in status(self.cluster)["disks"] if disk["address"] == node.tcp)

    def leave_free(self, node, size):
        disk_kit.leave_free(node, size)
        pc.wait_for("the gateway reports it", lambda: abs(self.free_of(node) - size) < MIB // 2, 20, 0.2)

    def reason(self, code):
        found = wait_status(self.cluster, code, lambda found: code in codes(found))
        return next(each for each in found["reasons"] if each["code"] == code) | {"status": found["verdict"]}

    def write_until_warned(self, node, day=lambda number: 0):
        for number in range(60):
            node.write(DATABASE, megabyte(number, day(number)))
            pc.wait_for("the gateway has measured", lambda: abs(
                self.free_of(node) - os.statvfs(node.data_dir).f_bavail * 4096) < MIB // 2, 20, 0.1)
            if found := [each for each in status(self.cluster)["reasons"] if each["code"].startswith("disk-")]:
                return found[0]
        return self.fail("no warning")

    def test_a_disk_without_free_inodes_is_full(self):
        self.begin()
        limited, uncounted = self.cluster.new_data(), self.cluster.new_data()
        self.enterContext(disk_kit.small_disk(limited))
        self.enterContext(disk_kit.small_disk(uncounted, inodes=0))
        for node in (limited, uncounted):
            self.cluster.must("add-data", node.start().tcp)
        self.cluster.let_the_leader_see()
        self.assertEqual(os.statvfs(uncounted.root).f_files, 0)
        disk = os.statvfs(limited.root)
        subprocess.run(["mount", "-o", f"remount,nr_inodes={disk.f_files - disk.f_ffree}", limited.root], check=True)
        full = self.reason("disk-too-full")
        self.assertRegex(full["text"], f"{limited.tcp} .* is 100% full")
        self.assertIn("df -i", full["do"])
        self.assertGreater(self.free_of(uncounted), 40 * MIB)

    def test_every_interface_shows_a_disk_that_a_foreign_file_fills(self):
        self.begin(3)
        first, second = self.add(), self.add()
        self.cluster.uses_gateways = False
        (bare,) = self.cluster.join_data(1)
        self.cluster.create_database(DATABASE, 2)
        self.cluster.must("placement", "together", "-db", DATABASE, "-on", f"{first.tcp},{second.tcp}")
        for number in range(3):
            first.write(DATABASE, megabyte(number), consistency="all")
        self.leave_free(first, 12 * MIB)
        self.assertEqual({code for code in codes(status(self.cluster)) if code.startswith("disk-")}, set())
        self.leave_free(first, 6 * MIB)
        warning = self.reason("disk-filling")
        self.assertRegex(warning["text"], f"{first.tcp} .data, wal, handoff. is 87% full.* other files 3\\d")
        self.assertIn("du", warning["do"])
        follower = next(server for server in self.cluster.nodes if server is not self.cluster.leader())
        for words in (["show", "-v"], ["usage"]):
            shown = self.cluster.ctl(*words, bind=follower.http).stdout
            self.assertRegex(shown, rf"{first.tcp} +data,wal,handoff +48.0 MiB +[56]\.\d MiB +87%")
            self.assertRegex(shown, rf"{bare.tcp} +data,wal,handoff +unknown")
            self.assertRegex(shown, rf"{follower.http} +meta +\d")
        self.assertRegex(self.cluster.ctl("status").stdout, f"Disks +fullest 87%.* on {first.tcp}; unknown on 1")
        self.assertIn(f'almanac_disk_size_bytes{{address="{first.tcp}",directories="data,wal,handoff"}} {48 * MIB}',
                      pc.request(follower.http, "GET", "/metrics")[2].decode())
        self.leave_free(first, 2 * MIB)
        critical = self.reason("disk-too-full")
        self.assertEqual(critical["status"], "critical")
        self.assertIn("compact shard", critical["text"])
        first.write(DATABASE, data_node.points(10, START), consistency="all")
        disk_kit.free(first)
        wait_status(self.cluster, "no warning",
                    lambda found: not any(code.startswith("disk-") for code in codes(found)))
        follower.kill()
        wait_status(self.cluster, "a dead server's space is unknown", lambda found: any(
            disk["address"] == follower.http and "free" not in disk for disk in found["disks"]))

    def test_points_raise_the_warning_before_a_write_fails(self):
        self.begin()
        node = self.add()
        self.cluster.create_database(DATABASE, 1)
        self.leave_free(node, 30 * MIB)
        warning = self.write_until_warned(node, day=lambda number: number)
        self.assertEqual((warning["code"], warning["commands"]), ("disk-filling", ["influxd-ctl usage"]))

    def test_handoff_raises_the_warning_before_a_write_fails(self):
        self.begin()
        sender, away = self.add(), self.add()
        self.cluster.create_database(DATABASE, 2)
        sender.write(DATABASE, data_node.points(10, START), consistency="all")
        away.kill()
        self.leave_free(sender, 20 * MIB)
        self.write_until_warned(sender, day=lambda number: number)
        wait_status(self.cluster, "it names the handoff", lambda found: any(
            each["code"] == "disk-filling" and "handoff 0 B" not in each["text"] for each in found["reasons"]), 60)

    def test_homes_and_plans_use_the_real_space(self):
        self.begin()
        full, *roomy = (self.add() for _ in range(4))
        self.leave_free(full, 7 * MIB)

        def create(name):
            self.cluster.create_database(name, 2)
            roomy[0].write(name, data_node.points(1, START), consistency="all")
            return {node for owners in self.cluster.shards(name).values() for node in owners}
        self.cluster.let_the_leader_see()
        homes = [create(f"new{number}") for number in range(5)]
        self.assertEqual(set().union(*homes), set(roomy))
        self.cluster.create_database(DATABASE, 2)
        self.cluster.must("placement", "together", "-db", DATABASE, "-on", f"{roomy[0].tcp},{roomy[1].tcp}")
        roomy[0].write(DATABASE, megabyte(0), consistency="all")
        (shard,) = self.cluster.shards(DATABASE)
        refused = self.cluster.ctl("move-shard", roomy[1].tcp, full.tcp, str(shard), "-y")
        self.assertIn("free of 48.0 MiB", refused.stdout + refused.stderr)
        for node in roomy[1:]:
            node.kill()
        self.cluster.wait_down(*roomy[1:])
        plan = json.loads(self.cluster.ctl("heal", "-dry-run", "-o", "json").stdout)
        self.assertIn((shard, full.tcp), [(move["shard"], move["dest"]) for move in plan["moves"]])

    def test_a_restore_that_cannot_fit_changes_nothing(self):
        self.begin()
        first, second = self.add(), self.add()
        self.cluster.create_database(DATABASE, 2)
        for number in range(4):
            first.write(DATABASE, megabyte(number), consistency="all")
        backup = os.path.join(self.cluster.root, "backup")
        self.cluster.must("backup", backup)
        self.leave_free(second, 2 * MIB)
        words = ("restore", "-db", DATABASE, "-newdb", "copy", "-y", backup)
        refused = self.cluster.ctl(*words)
        self.assertRegex(refused.stderr, "replicas need .* room for only")
        self.assertEqual((refused.returncode, "copy" in first.databases()), (1, False))
        self.leave_free(second, 20 * MIB)
        self.cluster.must(*words)

    def test_both_owners_can_be_restarted_after_their_disks_were_full(self):
        self.begin()
        nodes = [self.add(), self.add()]
        self.cluster.create_database(DATABASE, 2)
        nodes[0].write(DATABASE, data_node.points(10, START), consistency="all")
        self.cluster.let_the_leader_see()
        for node in nodes:
            disk_kit.fill(node)

        def both_fail():
            for node in nodes:
                with contextlib.suppress(data_node.RequestError):
                    node.write(DATABASE, megabyte(0)[:20])
            self.cluster.ctl("maintenance", "start", nodes[0].tcp, "-dry-run")
            return sum(each["code"] == "writes-failing" for each in status(self.cluster)["reasons"]) == 2
        pc.wait_for("both fail writes", both_fail, 90, 1)
        for node in nodes:
            disk_kit.free(node)
        both_fail()
        for node in nodes:
            self.cluster.must("maintenance", "start", node.tcp, "-wait", "40s", "-delay", "0s")
            disk_kit.restart(node)
            self.cluster.must("maintenance", "end", node.tcp, "-wait", "40s", "-delay", "0s")
        self.cluster.ctl("heal", *kit.TO_THE_END, timeout=100)
        nodes[0].write(DATABASE, data_node.points(11, START), consistency="all")
        wait_status(self.cluster, "ok", lambda found: found["verdict"] == "ok", 90)
        self.assertEqual(*(node.read_shard(DATABASE, 1) for node in nodes))


if __name__ == "__main__":
    scenario.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""What fills cost: their bytes follow the missing range, and those of many shards run side by side.

ALMANAC_MEGABYTES sets the size of the larger shard, and ALMANAC_DATABASES their number.
"""
import os
import time
from pathlib import Path

import gap_kit
import scenario
from scenario import pc

MEGABYTES = int(os.environ.get("ALMANAC_MEGABYTES", "100"))
DATABASES = int(os.environ.get("ALMANAC_DATABASES", "200"))


def loopback_bytes():
    (line,) = (line for line in Path("/proc/net/dev").read_text().splitlines() if "lo:" in line)
    return int(line.split()[1])


def accepted_connections():
    names, values = (line.split() for line in Path("/proc/net/snmp").read_text().splitlines() if "Tcp:" in line)
    return int(values[names.index("PassiveOpens")])


class Costs(gap_kit.GapCase):
    def fills(self):
        return [each for each in self.cluster.leader().get_json("/jobs")["repairs"] if each["kind"] == "fill"]

    def cost_of_a_crash(self, megabytes):
        """Both owners lack points, and all of the shard's files are new."""
        one, other = self.begin(2, has_small_disks=False, uses_tls=True)
        gap_kit.write_bulk(one, megabytes)
        for node in (one, other):
            node.flush_shard(1)
        self.wait_ok()
        now = time.time_ns()
        for offset, node in enumerate((one, other)):
            node.write_shard("db", 1, [f"m,s={number % 10} v=1i {now - 2 * number - offset}" for number in range(500)])
        one.kill()
        for path in (*Path(one.root).rglob("*.tsm"), *Path(other.root).rglob("*.tsm")):
            path.touch()
        before = loopback_bytes()
        one.start()
        began = time.monotonic()
        pc.wait_for("both are filled", lambda: len(self.events("shard.fill")) == 2, 300, 0.3)
        cost = loopback_bytes() - before
        print(f"{megabytes} MB: {time.monotonic() - began:.1f} s, {cost} bytes in all",
              [event["detail"].split("; ")[-1] for event in self.events("shard.fill")])
        self.assertEqual([node.bypassed().count("db") for node in (one, other)], [1000, 1000])
        self.doCleanups()
        return cost

    def test_the_bytes_of_a_fill_do_not_grow_with_its_shard(self):
        small, large = map(self.cost_of_a_crash, (MEGABYTES // 10, MEGABYTES))
        self.assertLess(large - small, MEGABYTES * 10**6 / 200)

    def test_the_last_minutes_of_several_crashes_merge(self):
        one, other, _ = self.begin(3, has_small_disks=False)
        names = [f"d{number}" for number in range(DATABASES)]
        for name in names:
            one.query(f"CREATE DATABASE {name} WITH REPLICATION 3 SHARD DURATION 520w NAME rp")
            one.write(name, "first v=1i", consistency="all")
        self.wait_ok()
        for name in names:
            one.write_shard(name, *self.cluster.shards(name), [f"m v=1i {time.time_ns()}"])
        other.kill()
        for _ in range(5):
            one.kill()
            one.start()
            pc.wait_for("the leader has seen it", lambda: self.readiness(one) not in ("down", "starting"), 60, 0.2)
            self.cluster.let_the_leader_see()
        waiting = int(self.cluster.leader().get_json("/jobs")["repair-count"])
        self.assertLessEqual(waiting, 4 * (DATABASES + 1))
        before = accepted_connections()
        other.start()
        began = time.monotonic()
        pc.wait_for("all are filled", lambda: other.bypassed().count(names[-1]) and not self.fills(), 300, 0.5)
        print(f"{DATABASES} databases: {waiting} fills waited, {time.monotonic() - began:.1f} s, "
              f"{accepted_connections() - before} connections")
        self.assertEqual({other.bypassed().count(name) for name in names}, {1})


if __name__ == "__main__":
    scenario.isolate()
    scenario.main()

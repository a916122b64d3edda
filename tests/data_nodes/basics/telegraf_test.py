# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Realistic data survives several jobs at once, value for value, with either index, three replicas and TLS."""
import random
import threading
import unittest

import certificate_kit
import operator_kit as kit
import scenario
from operator_kit import DATABASE, TO_THE_END
from scenario import DAY, START, data_node

DAYS, HOSTS = 3, 10


class Agents:
    """Writes what Telegraf's system plugins would, and remembers each acknowledged value."""

    def __init__(self):
        self.values, self.random, self.stopped = {}, random.Random(1), threading.Event()

    def sample(self, host, when):
        pick, tags = self.random, f"host=web-{host:02},region=eu\\ west"
        return {
            f"cpu,cpu=cpu-total,{tags}": {"usage_user": pick.random() * 100, "usage_idle": pick.randrange(999) / 9.99},
            f"net,{tags}": {"bytes_recv": when // 10**6 * 1499, "drop_in": 0, "drift": pick.randrange(-9, 9)},
            f"systemd_units,{tags}": {"active": pick.random() < 0.9, "sub": f'running "{pick.randrange(5)}"'}}

    def write(self, node, times):
        def text(value):
            if isinstance(value, str):
                return '"' + value.replace('"', '\\"') + '"'
            return repr(value) + ("i" if type(value) is int else "")
        rows = [(series, fields, when) for when in times for host in range(HOSTS)
                for series, fields in self.sample(host, when).items()]
        node.write(DATABASE, [f"{series} {','.join(f'{name}={text(value)}' for name, value in fields.items())} {when}"
                              for series, fields, when in rows], consistency="all")
        self.values.update({(series.encode(), name.encode(), when): value.encode() if isinstance(value, str) else value
                            for series, fields, when in rows for name, value in fields.items()})

    def backfill(self, node):
        """Late points for every shard, until `stopped`. Each has a time of its own."""
        number = 0
        while not self.stopped.wait(0.1):
            number += 1
            self.write(node, [START + number % DAYS * DAY + number * 10**10 + 1])


class Telegraf(unittest.TestCase):
    def run_jobs(self, index, has_tls):
        cluster, agents = self.enterContext(kit.Cluster(1)), Agents()
        pair = certificate_kit.self_signed(cluster.root) if has_tls else None
        if pair:
            cluster.nodes[0].settings = {"data-use-tls": True, "https-ca-certificate": pair[0]}
        settings = data_node.Settings(quick_handoff=True, announce_interval="300ms", index=index, tcp_tls=pair)
        first, second, third = cluster.begin(3, copies=3, settings=settings)
        for day in range(DAYS):
            agents.write(first, range(START + day * DAY, START + day * DAY + 150 * 10**10, 10**10))
        new = cluster.join_data(2, settings)
        writer = threading.Thread(target=agents.backfill, args=(first,))
        writer.start()
        try:
            moves = ((first, new[0], 1), (second, new[0], 2), (third, new[1], 3))
            for job in [cluster.answer("move-shard", a.tcp, b.tcp, str(shard))["job"] for a, b, shard in moves]:
                cluster.must("jobs", "show", str(job), "-wait", "80s")
            cluster.must("drain", second.tcp, *TO_THE_END)
            self.assertTrue(writer.is_alive(), "a write failed")
        finally:
            agents.stopped.set()
            writer.join()
        self.assertEqual((cluster.owned_by(second), second.shards()), (set(), {}))
        for shard, owners in cluster.shards(DATABASE).items():
            wanted = {place: value for place, value in agents.values.items() if (place[2] - START) // DAY == shard - 1}
            self.assertEqual(len(owners), 3)
            for owner in owners:
                self.assertTrue(owner.read_shard(DATABASE, shard) == wanted, f"shard {shard} on {owner.name}")
        for node in new:
            (row,) = node.query("SELECT count(usage_user) FROM cpu", DATABASE)
            self.assertEqual(row["count"] * 7, len(agents.values))
        self.assertEqual(cluster.answer("entropy", "show")["result"]["tasks"], [])
        print(f"0 of {len(agents.values)} values missing on each of 3 replicas")

    def test_inmem_with_tls(self):
        self.run_jobs("inmem", has_tls=True)

    def test_tsi1(self):
        self.run_jobs("tsi1", has_tls=False)


if __name__ == "__main__":
    scenario.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""With the shipped settings, a node that returns gets its handoff at the sender's next retry.

Two pairs of real nodes with TLS take the same writes. The control has a node's defaults, and no gateways. The test
prints the figures of docs/internals/benchmarks.md, but judges only counts.
"""
import concurrent.futures
import dataclasses
import itertools
import json
import os
import time
import unittest
from pathlib import Path

import scenario
import shipped_kit
import status_kit
from certificate_kit import self_signed
from scenario import START, data_node, pc

VARIANTS = {"default": status_kit.DEFAULTS, "shipped": shipped_kit.SETTINGS}
WRITERS, POINTS_PER_WRITE, DOWNTIME = 30, 100, 10


class Pair:
    """Two nodes that own the only shard of a database. Clients write to the sender."""

    def __init__(self, cluster, name, settings):
        self.name, self.numbers, self.acknowledged = name, itertools.count(), []
        # The monitor's writes would connect the pairs. Tracing logs each connection.
        # Beside other tests, the TLS handshakes of a burst can take longer than the default dial-timeout.
        extra = {**settings.extra, "monitor": {"store-enabled": False}, "coordinator": {
            **settings.extra.get("coordinator", {}), "cluster-tracing": True, "dial-timeout": "30s"}}
        cluster.uses_gateways = name == "shipped"
        self.sender, self.target = cluster.join_data(2, dataclasses.replace(settings, extra=extra))
        cluster.create_database(name)
        cluster.must("placement", "together", "-db", name, "-on", f"{self.sender.tcp},{self.target.tcp}")
        self.write()

    def write(self, consistency="all"):
        number = next(self.numbers)
        self.sender.write(self.name, data_node.points(POINTS_PER_WRITE, START + number * POINTS_PER_WRITE, 1),
                          consistency=consistency)
        self.acknowledged.append(number)

    def burst(self, writes_each=1):
        with concurrent.futures.ThreadPoolExecutor(WRITERS) as writers:
            list(writers.map(self.write, ["all"] * WRITERS * writes_each))

    def connections(self):
        """How many connections the target has accepted, including the leader's."""
        return Path(self.target.log).read_text().count("Accept remote connection")

    def cpu_seconds(self):
        fields = [Path(f"/proc/{node.process.pid}/stat").read_text().split() for node in (self.sender, self.target)]
        return sum(int(field[13]) + int(field[14]) for field in fields) / os.sysconf("SC_CLK_TCK")

    def failed_retries(self):
        return sum(entry["values"]["writeNodeReqFail"]
                   for entry in json.loads(self.sender.request("GET", "/debug/vars")[1]).values()
                   if isinstance(entry, dict) and entry.get("name") == "hh_processor")

    def restart_target(self):
        """Returns the seconds until the restarted target has all points, and the retries that failed meanwhile."""
        self.target.stop()
        deadline = time.monotonic() + DOWNTIME
        while time.monotonic() < deadline:
            self.write("one")
            time.sleep(0.2)
        self.target.start()
        returned_at, before, failed = time.monotonic(), self.failed_retries(), 0

        def is_complete():
            nonlocal failed
            failed = max(failed, self.failed_retries() - before)   # The counter ends with its queue.
            # A node reads its own copy of a shard.
            return self.target.count(self.name) == len(self.acknowledged) * POINTS_PER_WRITE
        pc.wait_for(f"the target of {self.name} has all points", is_complete, 180, 0.2)
        return time.monotonic() - returned_at, failed


class QuickReturn(unittest.TestCase):
    def setUp(self):
        cluster = self.enterContext(scenario.Cluster(1))
        files = self_signed(cluster.root)
        cluster.nodes[0].settings = {"https-ca-certificate": files[0], "data-use-tls": True}
        cluster.form()
        self.pairs = [Pair(cluster, name, dataclasses.replace(settings, tcp_tls=files, index="tsi1"))
                      for name, settings in VARIANTS.items()]
        cluster.let_the_leader_see()

    def test_no_retry_meets_a_dead_connection(self):
        restarts, failed = {}, {}
        with concurrent.futures.ThreadPoolExecutor(len(self.pairs)) as threads:
            for pair in self.pairs:
                pair.burst(10)
                restarts[pair.name] = threads.submit(pair.restart_target)
        for name, restart in restarts.items():
            seconds, failed[name] = restart.result()
            print(f"{name}: all points {seconds:.1f} s after the return; {failed[name]} retries failed")
        self.assertGreater(failed["default"], 2, "the burst must leave dead connections")
        self.assertLessEqual(failed["shipped"], 1, "only a retry that began before the return may fail")

    def measure(self, load, rounds, period, write):
        """Returns how many more connections the shipped settings took. Every write must reach both owners at once."""
        for pair in self.pairs:
            pair.burst(3)
        before = [(pair.connections(), pair.cpu_seconds()) for pair in self.pairs]
        start, opened = time.monotonic(), {}
        for number in range(1, rounds + 1):
            time.sleep(max(0, start + number * period - time.monotonic()))
            for pair in self.pairs:
                write(pair)
        for pair, (connections, cpu_seconds) in zip(self.pairs, before, strict=True):
            opened[pair.name] = pair.connections() - connections
            print(f"{pair.name}, {load}: {opened[pair.name]} connections, "
                  f"{pair.cpu_seconds() - cpu_seconds:.2f} s of CPU")
        return opened["shipped"] - opened["default"]

    def test_only_writes_after_a_pause_open_connections(self):
        self.assertLess(self.measure("steady", 600, 0.05, Pair.write), 10)
        self.assertIn(self.measure("bursts", 6, 10, Pair.burst), range(10, 6 * WRITERS + 10))


if __name__ == "__main__":
    scenario.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Whatever works on bare nodes under the reference's meta server works on Almanac, without a warning.

Both clusters live the same healthy day at the same time, with settings drawn from a seed.

ALMANAC_REFERENCE_META names the reference's influxd-meta. ALMANAC_DAYS has other seeds than the fixed ones, such as
"4 5 6 7". ALMANAC_MINUTES makes each day last at least that long.
"""
import concurrent.futures
import itertools
import os
import sys
import threading
import time
import unittest

import day_cluster
import day_downsampling
import day_queries
import day_settings
import day_slow_queries
import day_writes
import scenario
import status_kit
from day_cluster import Failure

REFERENCE = os.environ.get("ALMANAC_REFERENCE_META")
SEEDS = range(day_settings.ROUND)
SECONDS = 60 * float(os.environ.get("ALMANAC_MINUTES", "0"))


def prepare(cluster):
    cluster.form()
    owners = {cluster.grow(), cluster.grow()}
    cluster.create_database("db")
    day_queries.fill(cluster, "db")
    day_queries.fill_large(cluster)
    day_slow_queries.fill(cluster)
    cluster.grow()
    cluster.create_spread_database("split")
    day_queries.fill(cluster, "split")
    assert [set(each) for each in cluster.shards("db").values()] == [owners] * 2
    assert len({frozenset(each) for each in cluster.shards("split").values()}) > 1


def live(cluster):
    end, evening = time.monotonic() + SECONDS, threading.Event()
    downsampling = day_downsampling.Downsampling(cluster)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        writing = pool.submit(cluster.record, "writes and a subscription", day_writes.write_steadily, cluster, evening)
        try:
            day_writes.live(cluster)
            day_queries.live(cluster)
            day_slow_queries.live(cluster)
            downsampling.finish()
            time.sleep(max(end - time.monotonic(), 0))
        finally:
            evening.set()
        writing.result()


def watch(cluster, day):
    """Returns the first complaint of each kind. Most looks are the console's, which do not make the leader ask."""
    complaints, began = {}, time.monotonic()
    for number in itertools.count():
        is_over = bool(concurrent.futures.wait([day], 1).done)
        found = (status_kit.status(cluster) if is_over or number % 20 == 0
                 else cluster.nodes[0].get_json("/cluster-status?refresh=false", day_cluster.PATIENCE))
        for each in found["reasons"] + found["notes"]:
            complaints.setdefault(each["code"], f"status after {time.monotonic() - began:.0f} s: {each}")
        if is_over:
            break
    return complaints


def false_complaints(values, complaints):
    """The true ones are required."""
    true = {"databases-split", "too-few-servers"}
    if values.get("coordinator.pool-max-idle-time") == "10m":
        true.add("pool-idle-time")
    # The statistics need a password, which the leader sends only over HTTPS if the TCP port uses TLS.
    if {"http.pprof-auth-enabled", "coordinator.https-enabled"} <= set(values) and "http.https-enabled" not in values:
        true.add("handoff-unknown")
    return [complaints.get(code, f"status lacks {code}") for code in true ^ set(complaints)]


def differences(reference, almanac):
    for name, expected in reference.outcomes.items():
        got = almanac.outcomes[name]
        if not isinstance(expected, Failure):
            if got != expected:
                yield f"{name}: {got!s:.500}; the reference: {'works' if expected is None else expected!s:.300}"
        elif name not in reference.unreliable:
            yield f"{name} tests nothing, because it fails on the reference: {expected.reason:.500}"


class HealthyDay(unittest.TestCase):
    def test_the_fixed_seeds_use_every_chosen_value(self):
        days = [day_settings.draw(seed) for seed in SEEDS]
        for row in day_settings.CHOICES:
            drawn = [{key: day[key] for key in set().union(*row) if key in day} for day in days]
            self.assertEqual([each for each in row if each not in drawn], [])

    def test_almanac_is_never_worse(self):
        self.assertTrue(scenario.REAL, "it needs --nodes real")
        for seed in map(int, os.environ.get("ALMANAC_DAYS", "").split() or SEEDS):
            with self.subTest(ALMANAC_DAYS=seed):
                self.check(seed)

    def check(self, seed):
        values = day_settings.draw(seed)
        print(f"\nday {seed}: {values}", flush=True)
        with concurrent.futures.ThreadPoolExecutor(2) as pool, \
                day_cluster.Reference(values, REFERENCE) as reference, day_cluster.Almanac(values) as almanac:
            prepare(reference)
            prepare(almanac)
            days = [pool.submit(live, cluster) for cluster in (reference, almanac)]
            complaints = watch(almanac, days[1])
            for day in days:
                day.result()
            almanac.ctl("maintenance", "start", almanac.data[2].tcp, "-dry-run")  # The leader calls the HTTP ports.
            for cluster in (almanac, reference):
                if limit := values.get("http.max-connection-limit"):  # The other clients have left by now.
                    cluster.record("max-connection-limit", day_queries.use_all_connections, cluster.data[2], limit)
                failed = [name for name, outcome in cluster.outcomes.items() if isinstance(outcome, Failure)]
                print(f"day {seed}: of {len(cluster.outcomes)} activities, {type(cluster).__name__} fails {failed}",
                      flush=True)
            if findings := [*differences(reference, almanac), *false_complaints(values, complaints)]:
                self.fail("\n* ".join(["", *findings]))
            self.assertTrue(all(gateway.metrics()["reads_total"] for gateway in almanac.gateways))
            self.assertNotRegex(almanac.must("events"), r"continuous-query\.(gap|recomputed)|shard\.fill")


if __name__ == "__main__":
    if not REFERENCE:
        print("skipped: set ALMANAC_REFERENCE_META to the influxd-meta of chengshiwen/influxdb-cluster 1.8.11-c1.2.0")
        sys.exit(scenario.SKIPPED)
    scenario.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Continuous queries go on, and their node can be removed, if the nodes' run-interval is long."""
import dataclasses
import datetime
import re
import time

import scenario
from downsample_kit import INTERVAL
from querier_kit import SETTINGS, QuerierCase
from scenario import data_node, pc
from status_kit import status

SECOND, HOUR = 10**9, 3600 * 10**9


class RareRuns(QuerierCase):
    def test_a_shard_that_the_query_resamples_expires_between_two_runs(self):
        settings = dataclasses.replace(SETTINGS, continuous_query_interval="10s",
                                       extra={"retention": {"check-interval": "500ms"}})
        self.begin(2, servers=3, settings=settings, lease="2s")
        holder, cluster = self.holder(), self.cluster
        expiry = (time.time_ns() // SECOND + 25) * SECOND
        group_end = (expiry // HOUR - 1) * HOUR
        holder.query("CREATE RETENTION POLICY raw ON db DURATION INF REPLICATION 2 SHARD DURATION 1h")
        holder.write("db", f"m v=1 {group_end - 1}", policy="raw")
        shard = max(cluster.shards("db"))
        holder.query(f"CREATE CONTINUOUS QUERY again ON db RESAMPLE FOR {(expiry - group_end) // SECOND}s "
                     "BEGIN SELECT count(v) INTO db.rp.again FROM db.raw.m GROUP BY time(1s) fill(none) END")
        while time.time_ns() < expiry:
            self.assertEqual(data_node.continuous_query_runners(cluster.data, 20), [holder])
            time.sleep(3)
        cluster.write_command("UpdateRetentionPolicy", Database="db", Name="raw", Duration=expiry - group_end)
        if not scenario.REAL:
            cluster.write_command("DeleteShardGroup", Database="db", Policy="raw", ShardGroupID=shard)
        pc.wait_for("the shard expires", lambda: shard not in cluster.shards("db"), 20, 0.2)
        cluster.must("transfer-leader")
        self.assertNotIn("continuous-queries", str(status(cluster)))
        for _ in range(2):
            self.assertEqual(data_node.continuous_query_runners(cluster.data, 20), [holder])
            time.sleep(3)
        self.assertEqual(self.bad_intervals(), {})

    def test_a_drained_holder_is_removed_after_the_wait_and_the_range_is_named(self):
        self.begin(1, owners=2, settings=dataclasses.replace(SETTINGS, continuous_query_interval="1m"), lease="70s")
        holder, ran = self.holder(), time.time()
        self.serving.remove(holder)
        self.cluster.must("drain", holder.tcp, "-y", "-wait", "1m")
        done = self.cluster.ctl("remove-data", holder.tcp)
        self.assertEqual(done.returncode, 0, done.stderr)
        (since,) = re.findall(r"a gap in their results from (\S+) until", " ".join(done.stderr.split()))
        since = int(datetime.datetime.fromisoformat(since).timestamp())
        self.assertAlmostEqual(since, ran, delta=10)
        self.cluster.data.remove(holder)
        holder.kill()
        self.assertTrue(data_node.continuous_query_runners(self.serving, 130))
        self.assertEqual(self.gaps(), [since * SECOND])
        self.wait_recomputed(time.time_ns() // INTERVAL * INTERVAL)


if __name__ == "__main__":
    scenario.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Continuous queries whose raw shards expire during the day, by the real clock.

A policy keeps points for at least an hour. Each one here has a duration, to the second, with which an old group
expires at the chosen time. The raw points are written in advance, so no result depends on the speed of a write.
"""
import time

from day_cluster import PATIENCE, Cluster
from scenario import pc

HOUR = 3600
#: All times are in seconds.
INTERVAL = 2
WRITTEN_AHEAD = 600
#: Twice the longest run-interval that a day draws.
TWO_RUNS = 20
#: The policy, when its old group expires, and the clauses of its query. Those times fall between different runs.
POLICIES = (("plain", 30, "", "0"),
            ("recent", 30, "RESAMPLE EVERY 4s FOR 20s", "0"),
            ("whole1", 30, "RESAMPLE FOR {duration}s", "none"),
            ("whole2", 43, "RESAMPLE FOR {duration}s", "none"),
            ("whole3", 56, "RESAMPLE EVERY 4s FOR {duration}s", "none"))


class Downsampling:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.node = cluster, cluster.data[0]
        self.expiries: dict[str, int] = {}
        self.old_end = (int(time.time()) // HOUR - 1) * HOUR
        cluster.create_database("sampled")
        for policy, delay, resample, fill in POLICIES:
            now = int(time.time())
            self.expiries[policy] = now + delay
            duration = now + delay - self.old_end
            self.node.query(f"CREATE RETENTION POLICY {policy} ON sampled DURATION {duration}s REPLICATION 2 "
                            "SHARD DURATION 1h")
            times = (self.old_end - 1, *range(now - 30, now + WRITTEN_AHEAD, INTERVAL))
            self.node.write("sampled", [f"raw,s={at % 5} v=1 {at * 10**9}" for at in times], policy=policy,
                            consistency="all")
            self.node.query(f"CREATE CONTINUOUS QUERY {policy} ON sampled {resample.format(duration=duration)} BEGIN "
                            f"SELECT sum(v) INTO rp.{policy} FROM {policy}.raw GROUP BY time({INTERVAL}s) fill({fill}) "
                            "END")
        self.end = max(self.expiries.values()) + TWO_RUNS

    def check_results(self) -> None:
        """Each query has a right result for every interval, from before the first expiry until after the last."""
        start = (min(self.expiries.values()) - 4) // INTERVAL * INTERVAL

        def are_complete() -> bool:
            for policy in self.expiries:
                rows = self.node.query(f"SELECT sum FROM rp.{policy} WHERE time < {self.end}s", "sampled")
                stored = {row["time"] // 10**9: row["sum"] for row in rows}
                assert set(stored.values()) <= {1}, f"{policy} has wrong results: {stored}"
                if missing := [at - start for at in range(start, self.end, INTERVAL) if at not in stored]:
                    raise ValueError(f"{policy} lacks those of the seconds {missing}")
            return True
        pc.wait_for("all results are stored", are_complete, PATIENCE, 2)

    def check_expiry(self) -> None:
        remaining = 0 if self.cluster.values.get("retention.enabled", True) else 1
        for policy in self.expiries:
            old = f"SELECT v FROM {policy}.raw WHERE time < {self.old_end}s"
            pc.wait_for(f"{policy} has {remaining} old points", lambda old=old: all(
                len(node.query(old, "sampled")) == remaining for node in self.cluster.data), PATIENCE, 1)
            rows = self.node.query(f"SELECT sum(v) FROM {policy}.raw WHERE time >= {self.old_end}s", "sampled")
            assert [row["sum"] for row in rows] == [(30 + WRITTEN_AHEAD) // INTERVAL], rows

    def finish(self) -> None:
        time.sleep(max(self.end - time.time(), 0))
        self.cluster.record("expiry", self.check_expiry)
        self.cluster.record("downsampling", self.check_results)

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Slow aggregates through the node that is no owner, and the ways in which they end.

A costly condition makes a query slow, so it costs little if it ends early. The clock is the owners' CPU time, which
busy cores do not stretch. docs/gateway.md names the other slow queries, which a gateway holds back on purpose.
"""
import json
import math
import re

from day_cluster import PATIENCE, Cluster
from day_queries import target
from scenario import START, pc

#: One for each interval. The whole reply is smaller than the 1 MiB that a gateway holds back.
POINTS = 16000
#: The estimated CPU time of the whole query. A query has ended early if it has used less than a third of that.
WHOLE_SECONDS = 36
DEADLINE = 20 * WHOLE_SECONDS


def fill(cluster: Cluster) -> None:
    for first in range(0, POINTS, 4000):
        lines = [f'slow v=1,text="{"a" * 100}" {START + n * 10**9}' for n in range(first, first + 4000)]
        cluster.data[0].write("db", lines, consistency="all")


class SlowQueries:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.asker = cluster, cluster.data[2]
        self.terms, sample = 2, 400
        began = self.spent()
        cluster.data[0].query(self.statement("sample", sample), "db", timeout=PATIENCE)
        self.terms = math.ceil(self.terms * WHOLE_SECONDS / ((self.spent() - began) * POINTS / sample))

    def spent(self) -> float:
        return sum(node.cpu_seconds() for node in self.cluster.data[:2])

    def statement(self, name: str, points: int = POINTS) -> str:
        return (f"SELECT count(v) AS {name} FROM slow WHERE {'text !~ /(a?){60}[bc]/ AND ' * self.terms}"
                f"time >= {START} AND time < {START + points * 10**9} GROUP BY time(1s)")

    def listed(self, name: str) -> list[int]:
        return [row["qid"] for row in self.asker.query("SHOW QUERIES") if f" AS {name} " in row["query"]]

    def wait_running(self, name: str, began: float) -> int:
        (number,) = pc.wait_for("the query is listed", lambda: self.listed(name), PATIENCE, 0.1)
        pc.wait_for("an owner works on it", lambda: self.spent() > began + 0.3, PATIENCE, 0.05)
        return int(number)

    def assert_ends_early(self, name: str, began: float) -> None:
        pc.wait_for("the query ends", lambda: not self.listed(name), DEADLINE, 0.5)
        spent = self.spent() - began
        assert spent < WHOLE_SECONDS / 3, f"the query went on for {spent:.0f} s of the owners' CPU time"

    def finish(self) -> None:
        rows = self.asker.query(self.statement("finished", 450), "db", timeout=PATIENCE)
        assert [row["finished"] for row in rows] == [1] * 450, rows

    def take_first_chunk(self) -> None:
        began, path = self.spent(), target(self.statement("head"), chunked="true", chunk_size="5")
        with self.asker.send("POST", path, timeout=DEADLINE) as connection, connection.getresponse() as response:
            chunk = response.readline()
        self.assert_ends_early("head", began)
        assert chunk.count(b",1]") == 5, chunk

    def kill(self) -> None:
        began = self.spent()
        with self.asker.send("POST", target(self.statement("killed")), timeout=DEADLINE) as connection:
            self.asker.query(f'KILL QUERY {self.wait_running("killed", began)} ON "{self.asker.tcp}"')
            connection.getresponse().read()
        self.assert_ends_early("killed", began)

    def abandon(self) -> None:
        began = self.spent()
        with self.asker.send("POST", target(self.statement("abandoned"))):
            self.wait_running("abandoned", began)
        self.assert_ends_early("abandoned", began)

    def exceed(self, limit: str) -> None:
        began = self.spent()
        _, body = self.asker.request("POST", target(self.statement("limited"), chunked="true"), timeout=DEADLINE)
        self.assert_ends_early("limited", began)
        error = json.loads(body.splitlines()[-1])["results"][0].get("error", "")
        # An interrupted asker can close its stream twice, and then reports that error instead.
        assert limit in error or re.fullmatch("(close tcp .*: )?use of closed network connection", error), body[-200:]


def live(cluster: Cluster) -> None:
    slow = SlowQueries(cluster)
    for limit in ("max-select-point", "query-timeout"):
        if "coordinator." + limit in cluster.values:
            cluster.record(f"{limit} ends a slow query", slow.exceed, limit)
            return  # On busy cores, the limit could also end the other queries.
    cluster.record("a slow query finishes", slow.finish)
    cluster.record("a slow query sends its first chunk early", slow.take_first_chunk)
    cluster.record("KILL QUERY ends a slow query", slow.kill)
    cluster.record("an abandoned slow query ends", slow.abandon)

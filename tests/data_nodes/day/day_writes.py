# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The writes of a day, their subscriber, and an administrator's statements."""
import concurrent.futures
import itertools
import threading
import time

from day_cluster import PATIENCE, Cluster, Node
from day_queries import target
from scenario import START, harness, pc

CONSISTENCIES = ("any", "one", "quorum", "all")


def _wait_for_sum(cluster: Cluster, database: str, measurement: str, total: int) -> None:
    """A sum of floats is right on bare nodes too, unlike a count."""
    def is_right() -> bool:
        sums = [sum(row["sum"] for row in node.query(f"SELECT sum(v) FROM {measurement}", database))
                for node in cluster.data]
        if set(sums) != {total}:
            raise ValueError(sums)
        return True
    pc.wait_for(f"each node reads {total} points of {measurement}", is_right, PATIENCE, 0.5)


def write_steadily(cluster: Cluster, evening: threading.Event) -> None:
    """Writes through each node at each consistency. Every point must be readable, and reach the subscriber once."""
    received: list[str] = []

    class Subscriber(harness.Answering):
        def do_POST(self) -> None:
            received.extend(self.rfile.read(int(self.headers["Content-Length"])).decode().splitlines())
            self.answer(204)

    def is_subscribed(node: Node) -> bool:
        node.write("live", f"{node.name} v=1")
        return any(line.startswith(node.name) for line in received)

    with harness.serving(Subscriber) as address:
        cluster.create_database("live")
        cluster.data[0].query(f"CREATE SUBSCRIPTION copy ON live.rp DESTINATIONS ALL 'http://{address}'")
        for node in cluster.data:
            pc.wait_for(f"{node.name} has the subscription", lambda node=node: is_subscribed(node), PATIENCE, 0.5)
        sent: list[str] = []
        while not evening.is_set():
            for consistency, node in itertools.product(CONSISTENCIES, cluster.data):
                sent.append(f"steady,s={len(sent) % 7} v=1 {time.time_ns()}")
                node.write("live", sent[-1], consistency=consistency, timeout=PATIENCE)
                evening.wait(0.5)
        assert sent
        _wait_for_sum(cluster, "live", "steady", len(sent))
        pc.wait_for("the subscriber has each point once", lambda: sorted(sent) == sorted(
            line for line in received if line.startswith("steady")), PATIENCE, 0.5)


def _burst(cluster: Cluster) -> None:
    def write(number: int) -> None:
        cluster.data[2].write("scratch", f"burst,s={number % 8} v=1 {START + number}", consistency="all")
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(write, range(48)))
    _wait_for_sum(cluster, "scratch", "burst", 48)


def _large_batch(cluster: Cluster) -> None:
    count = (cluster.values.get("http.max-body-size") or 5000000) // 10100
    cluster.data[2].write("scratch", [f'batch v=1,text="{n:010000}" {START + n}' for n in range(count)],
                          consistency="all")
    _wait_for_sum(cluster, "scratch", "batch", count)


def _reject(cluster: Cluster, line: str) -> None:
    """A bare node answers a wrong type with 500, which a gateway corrects."""
    status, body = cluster.data[2].request("POST", "/write?db=db&consistency=all", line.encode())
    assert status == 400 or (status == 500 and not cluster.gateways), (status, body)


def _change_points(cluster: Cluster, statement: str, remaining: int) -> None:
    cluster.data[2].query(statement, "scratch")
    _wait_for_sum(cluster, "scratch", "copied", remaining)


def _administer(cluster: Cluster, statements: str) -> bytes:
    status, body = cluster.data[2].request("POST", target(statements, "scratch"), timeout=PATIENCE)
    assert status == 200 and b'"error"' not in body, body
    return body


def live(cluster: Cluster) -> None:
    cluster.create_database("scratch")
    cluster.record("a burst of writes", _burst, cluster)
    cluster.record("a large batch", _large_batch, cluster)
    for line in ("no fields", f'net,host=h1,region=r1 load="text" {START}'):
        cluster.record("a client's mistake: " + line, _reject, cluster, line)
    for statement, remaining in (("SELECT v INTO copied FROM burst GROUP BY *", 48),
                                 ("DELETE FROM copied WHERE s = '0'", 42),
                                 ("DROP SERIES FROM copied WHERE s = '1'", 36), ("DROP MEASUREMENT copied", 0)):
        cluster.record(statement, _change_points, cluster, statement, remaining)
    for statements in ("CREATE USER reader WITH PASSWORD 'secret'; GRANT READ ON db TO reader; SHOW GRANTS FOR reader",
                       "DROP USER reader; SHOW USERS",
                       "ALTER RETENTION POLICY rp ON scratch SHARD DURATION 2d; SHOW RETENTION POLICIES",
                       "DROP DATABASE scratch"):
        cluster.record(statements, _administer, cluster, statements)

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The reads of a day. The right answer is that of an owner, which reads only its own copies."""
import concurrent.futures
import contextlib
import hashlib
import json
import time
import urllib.parse
from collections.abc import Callable

import answers_kit
from day_cluster import PATIENCE, Cluster, Node
from scenario import DAY, START, data_node, pc

#: Asks a node about a database.
Read = Callable[[Node, str], object]

SHAPES = (
    *(shape.format(newest="new1") for shape in answers_kit.SHAPES),
    "SELECT median(load), stddev(load), spread(bytes), mode(state) FROM net WHERE host = 'h1'",
    "SELECT non_negative_derivative(max(bytes), 1s) FROM net WHERE " + answers_kit.FIRST_DAYS + " GROUP BY time(1d)",
    "SELECT mean(load) FROM net WHERE " + answers_kit.FIRST_DAYS + " GROUP BY time(6h) fill(linear)",
    "SELECT last(load), host, state FROM net",
    "SELECT bytes::float, load::integer FROM net LIMIT 5 OFFSET 2",
    "SELECT mean(*) FROM net; SELECT last(*) FROM net",
    "SELECT mean(absent), count(load) FROM net",
    # Without the cast, this is a limit of the gateway, which gateway_streams_test.py explains and checks.
    "SELECT difference(state::float) FROM net WHERE host = 'absent'",
    "SELECT mean(state) FROM net WHERE host = 'absent'",
    "SELECT * FROM absent",
    "SHOW TAG VALUES EXACT CARDINALITY FROM net WITH KEY = host",
    "SHOW MEASUREMENT EXACT CARDINALITY FROM net",
)
#: A statement that exceeds each limit, and the sign of that in its answer.
LIMITED = {
    "coordinator.max-select-series": ("SELECT sum(v) FROM wide", "max-select-series"),
    "coordinator.max-select-buckets": (
        f"SELECT sum(load) FROM net WHERE {answers_kit.FIRST_DAYS} GROUP BY time(5s) fill(none)", "max-select-buckets"),
}
FLUX = (
    'filter(fn: (r) => r._measurement == "net" and r.host == "h1")',
    'filter(fn: (r) => r._measurement == "net" and r._field == "bytes") |> count()',
    'filter(fn: (r) => r._measurement == "net" and r._field == "load") |> group(columns: ["region"]) |> sum()',
    'filter(fn: (r) => r._measurement == "net" and r._field == "load") |> window(every: 1d) |> mean()',
    'filter(fn: (r) => r._measurement == "large") |> limit(n: 1)',
    'filter(fn: (r) => r._measurement == "large") |> count()',
    'filter(fn: (r) => r._measurement == "absent")',
    'filter(fn: (r) => r._measurement == "absent") |> group(columns: ["region"]) |> count()',
)
#: Their reply is several times what a gateway holds back, but they are fewer than max-select-point.
LARGE_POINTS = 800


def target(statement: str, database: str = "db", **options: str) -> str:
    return "/query?" + urllib.parse.urlencode({"q": statement, "db": database, "epoch": "ns", **options})


def fill(cluster: Cluster, database: str) -> None:
    lines = [f'net,host=h{host},region=r{host % 3} bytes={1000 + step * 50 + host}i,load={host + step / 4},'
             f'state="s{step}",up={(host + step) % 2 == 0} {START + step * DAY // 2 + host}'
             for host in range(answers_kit.HOSTS) for step in range(4)]
    lines += [f"new1,host=h1 v=1i {START}", f"scraped,__name__=scraped,job=prometheus value=1 {START}"]
    cluster.data[0].write(database, lines, consistency="all")


def fill_large(cluster: Cluster) -> None:
    cluster.data[0].write("db", [f"wide,s={n} v=1 {START + n}" for n in range(150)], consistency="all")
    for first in range(0, LARGE_POINTS, 200):
        cluster.data[0].write("db", [f'large text="{n:04000}" {START + n}' for n in range(first, first + 200)],
                              consistency="all")


def _post(node: Node, path: str, body: bytes = b"", headers: dict[str, str] | None = None) -> bytes:
    with node.send("POST", path, body, PATIENCE, headers=headers) as connection:
        response = connection.getresponse()
        answer = response.read()
    assert response.status == 200, (response.status, answer)
    return answer


def _influxql(statement: str, sign: str = "") -> Read:
    def read(node: Node, database: str) -> object:
        text = _post(node, target(statement, database)).decode()
        assert sign in text if sign else '"error"' not in text and ('"values"' in text or "absent" in statement), text
        return sign or text
    return read


def _flux(steps: str) -> Read:
    def read(node: Node, database: str) -> object:
        script = f'from(bucket: "{database}/rp") |> range(start: 2023-01-01T00:00:00Z, stop: 2024-01-01T00:00:00Z) |> '
        text = _post(node, "/api/v2/query", (script + steps).encode(), {"Content-Type": "application/vnd.flux"})
        assert b",error," not in text and (b"_value" in text or "absent" in steps), text
        return text
    return read


def _prometheus(node: Node, database: str) -> object:
    encode = data_node.shard_rpc.encode
    request = encode((1, encode((1, 0), (2, (START + DAY) // 10**6), (3, encode((2, "__name__"), (3, "scraped"))))))
    snappy_literal = bytes([len(request), (len(request) - 1) << 2]) + request
    answer = _post(node, f"/api/v1/prom/read?db={database}", snappy_literal)
    assert b"prometheus" in answer, answer
    return answer


def _chunks(node: Node, database: str) -> object:
    """The client pauses after the first chunk."""
    with node.send("POST", target("SELECT * FROM large", database, chunked="true", chunk_size="50")) as connection:
        response = connection.getresponse()
        first = response.readline()
        time.sleep(1)
        body = first + response.read()
    assert body.count(b'"values"') == LARGE_POINTS // 50, body[-200:]
    return hashlib.sha256(body).hexdigest()


def _abandon_chunks(node: Node, database: str) -> object:
    statement = "SELECT text AS unread FROM large"
    with node.send("POST", target(statement, database, chunked="true", chunk_size="1")) as connection, \
            connection.getresponse() as response:
        first = json.loads(response.readline())
    pc.wait_for("the query ends", lambda: "unread" not in str(node.query("SHOW QUERIES")), PATIENCE, 0.3)
    return first


def _dashboard(node: Node, database: str) -> object:
    read = _influxql("SELECT mean(load), max(bytes) FROM net GROUP BY region")
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        return set(pool.map(read, [node] * 18, [database] * 18))


def use_all_connections(node: Node, limit: int) -> None:
    """A try can meet a call of the leader, or a slot that the node has not released yet. Most tries must succeed."""
    tries, successes = 9, 0
    for _ in range(tries):
        time.sleep(0.5)
        with contextlib.suppress(OSError), contextlib.ExitStack() as connections:
            for _ in range(limit):
                assert connections.enter_context(node.send("GET", "/ping")).getresponse().status == 204
            successes += 1
    assert successes > tries / 2, f"a client got {limit} connections in {successes} of {tries} tries"


def _compare(cluster: Cluster, read: Read, node: Node, database: str) -> object:
    right, got = read(cluster.data[0], "db"), read(node, database)
    assert got == right, f"{got!s:.200} instead of {right!s:.200}"
    return got


def live(cluster: Cluster) -> None:
    asker = cluster.data[2]
    reads = {shape: _influxql(shape) for shape in SHAPES}
    for number, (name, read) in enumerate(reads.items()):
        # Bare nodes drop results of a split database at random.
        cluster.record("split: " + name, _compare, cluster, read, cluster.data[number % 3], "split", is_reliable=False)
    reads |= {"chunks": _chunks, "abandoned chunks": _abandon_chunks, "a dashboard": _dashboard,
              "Prometheus's remote read": _prometheus, "many rows": _influxql("SELECT v FROM slow LIMIT 600"),
              "EXPLAIN": _influxql("EXPLAIN SELECT count(load) FROM net", "NUMBER OF SHARDS: 2"),
              "EXPLAIN ANALYZE": _influxql("EXPLAIN ANALYZE SELECT count(load) FROM net", "cursors_ref"),
              "estimated series": _influxql("SHOW SERIES CARDINALITY"),
              "estimated measurements": _influxql("SHOW MEASUREMENT CARDINALITY")}
    if "http.flux-enabled" in cluster.values:
        for steps in FLUX:
            cluster.record("Flux: " + steps, _flux(steps), asker, "db")
    for name, read in reads.items():
        cluster.record(name, _compare, cluster, read, asker, "db")
    for key, (statement, sign) in LIMITED.items():
        read = _influxql(statement, sign if key in cluster.values else "")
        cluster.record(f"{key} on an owner", read, cluster.data[1], "db")
        # A bare node takes an owner's error for an empty result.
        cluster.record(key, read, asker, "db", is_reliable=False)

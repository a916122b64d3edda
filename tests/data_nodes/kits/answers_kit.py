# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Compares the answers of a cluster with those of a separate cluster of one node, which gets the same points."""
import collections
import contextlib
import json
import math
import urllib.parse
from collections.abc import Iterator
from typing import Any

import operator_kit as kit
from scenario import DAY, START, data_node, pc

Node = data_node.DataNode
DATABASE = kit.DATABASE
HOSTS = 12
MINUTE = 60 * 10**9
FIRST_DAYS = f"time >= {START} AND time < {START + 2 * DAY}"

#: Only some shards have matching series, and the result is no float. An empty reply of a peer can erase these.
SELECTIVE = (
    "SELECT max(bytes) FROM net WHERE host = 'h1'",
    "SELECT count(load) FROM net WHERE host = 'h2'",
    "SELECT last(state) FROM net WHERE host = 'h3'",
    "SELECT first(up) FROM net WHERE host = 'h4'",
    "SELECT sum(bytes) FROM net WHERE host = 'h5' AND " + FIRST_DAYS + " GROUP BY time(1d)",
    "SELECT count(v) FROM {newest}",
    "SELECT max(total) FROM (SELECT sum(bytes) AS total FROM net WHERE host = 'h6' GROUP BY region)",
)
#: `FROM a, b` where `a` has no match is left out: a bare node that owns no shard gets it wrong, with any placement.
SHAPES = (
    *SELECTIVE,
    "SELECT * FROM net WHERE host = 'h7'",
    "SELECT bytes FROM net WHERE host = 'h8' ORDER BY time DESC LIMIT 3",
    "SELECT state FROM net WHERE host =~ /h1.*/ GROUP BY host",
    "SELECT up FROM net WHERE host = 'h9' AND bytes > 900",
    "SELECT count(*) FROM net",
    "SELECT mean(load) FROM net GROUP BY region",
    "SELECT min(load), max(bytes) FROM net WHERE region = 'r1'",
    "SELECT count(bytes) FROM net WHERE " + FIRST_DAYS + " GROUP BY time(12h), region fill(0)",
    "SELECT distinct(state) FROM net WHERE host = 'h0'",
    "SELECT percentile(bytes, 90) FROM net",
    "SELECT top(bytes, host, 3) FROM net",
    "SELECT difference(bytes) FROM net WHERE host = 'h10'",
    "SELECT count(bytes) FROM net WHERE host = 'absent'",
    "SELECT * FROM /^new/",
    "SELECT count(bytes) FROM (SELECT bytes FROM net WHERE up = true) GROUP BY host",
    "SHOW MEASUREMENTS WITH MEASUREMENT =~ /^ne/",
    "SHOW TAG KEYS FROM net",
    "SHOW TAG VALUES FROM net WITH KEY = host WHERE region = 'r2'",
    "SHOW FIELD KEYS FROM net",
    "SHOW SERIES FROM net WHERE host = 'h1'",
    "SHOW SERIES EXACT CARDINALITY FROM net",
)


def answer(node: Node, statement: str, database: str) -> Any:
    """The whole result, with its tags and any error."""
    target = "/query?" + urllib.parse.urlencode({"q": statement, "db": database, "epoch": "ns"})
    status, body = node.request("POST", target, b"")
    return status, json.loads(body)


def are_same(left: Any, right: Any, relative: float, absolute: float = 0) -> bool:
    """Compares JSON values. The rounding of a float depends on the order of its terms, and so on the shards' owners."""
    if isinstance(left, dict) and isinstance(right, dict):
        return left.keys() == right.keys() and all(are_same(left[key], right[key], relative, absolute) for key in left)
    if isinstance(left, list | tuple) and isinstance(right, list | tuple):
        return len(left) == len(right) and all(
            are_same(one, other, relative, absolute) for one, other in zip(left, right, strict=True))
    if {type(left), type(right)} in ({float}, {float, int}):
        return math.isclose(left, right, rel_tol=relative, abs_tol=absolute)
    return type(left) is type(right) and bool(left == right)


@contextlib.contextmanager
def single_node(index: str = "inmem") -> Iterator[kit.Cluster]:
    """The node is bare, so that no gateway has a part in the right answers."""
    with kit.Cluster(1) as single:
        single.uses_gateways = False
        single.begin(1, settings=data_node.Settings(index=index))
        yield single


class Judge:
    """Writes to both clusters. Every statement must have one answer."""

    def __init__(self, cluster: kit.Cluster, single: kit.Cluster) -> None:
        self.cluster, self.single = cluster, single
        #: The database of the cluster that is queried; the single node always uses DATABASE.
        self.database = DATABASE
        self.batches = 0
        self.asked = 0

    def members(self) -> list[Node]:
        registered = {entry["TCPAddr"] for entry in self.cluster.metadata()["DataNodes"]}
        return [node for node in self.cluster.data if node.alive() and node.tcp in registered]

    def write(self, lines: list[str], consistency: str = "all") -> None:
        """Repeats a write that a node with older metadata has rejected."""
        self.single.data[0].write(DATABASE, lines)
        node = self.members()[0]
        pc.wait_for("the write", lambda: not node.write(self.database, lines, consistency=consistency), 30, 0.2)

    def write_batch(self, start: int, consistency: str = "all") -> None:
        """Writes all field types for each host from `start` on, and a new measurement with one series.

        The floats are multiples of a quarter, so their sums do not depend on the order. No two points share a time.
        """
        self.batches += 1
        lines = [f"net,host=h{host},region=r{host % 3} bytes={self.batches * 1000 + step * 50 + host}i,"
                 f'load={host + step / 4},state="s{step + self.batches}",up={(host + step) % 2 == 0} '
                 f"{start + step * MINUTE + self.batches * 1000 + host}" for host in range(HOSTS) for step in range(3)]
        self.write([*lines, f"new{self.batches},host=h1 v={self.batches}i {start + self.batches}"], consistency)

    def wait_for_metadata(self) -> None:
        """Waits until each node has installed the present metadata, whose last change is a user made for that."""
        members, name = self.members(), f"marker{self.asked}"
        members[0].query(f"CREATE USER {name} WITH PASSWORD 'marker'")
        for node in members:
            pc.wait_for(f"{node.name} has the metadata",
                        lambda node=node: name in [row["user"] for row in node.query("SHOW USERS")], 20, 0.05)

    def differences(self, shapes: tuple[str, ...] = SHAPES, repeats: int = 5,
                    nodes: list[Node] | None = None) -> collections.Counter[str]:
        """Counts the answers that differ, by node and statement. The selective shapes are asked `repeats` times."""
        found: collections.Counter[str] = collections.Counter()
        members = self.members() if nodes is None else nodes
        for shape in shapes:
            statement = shape.format(newest=f"new{self.batches}")
            expected = answer(self.single.data[0], statement, DATABASE)
            if "error" in str(expected) or ("series" in expected[1]["results"][0]) == ("absent" in shape):
                raise AssertionError(f"{statement} tests nothing: {expected}")
            for node in members * (repeats if shape in SELECTIVE else 1):
                self.asked += 1
                got = answer(node, statement, self.database)
                # A node multiplies each peer's mean by its count, so 6.75 can become 6.750000000000001.
                if got != expected and not ("mean(" in shape and are_same(got, expected, 1e-14)):
                    # An assertion's message abridges the key.
                    print(f"{node.name} differs in {statement}: {str(got)[:2000]}", flush=True)
                    found[f"{node.name}: {statement}: {str(got)[:300]}"] += 1
        return found

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A cluster whose hosts go off, and an undisturbed InfluxDB to compare it with."""
import concurrent.futures
import contextlib
import dataclasses
import itertools
import json
import secrets
import subprocess
import threading
import time
import unittest
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Self

import disk_kit
import scenario
from certificate_kit import self_signed
from gated_node import GatedNode
from scenario import data_node, pc
from status_kit import Status, status, wait_status

SECOND = 10**9
#: The Writer's points are this many seconds ahead. A fill takes no points of the future.
LEAD = 8
#: As the shipped files have them.
SETTINGS = data_node.Settings(quick_handoff=True, continuous_query_interval="1s")
#: By target. A reader of other results follows its source, as a node needs it to.
QUERIES = {
    "counts": "BEGIN SELECT count(v) INTO counts FROM m GROUP BY time(2s) END",
    "zeros": "BEGIN SELECT sum(v) INTO zeros FROM m WHERE s = 'rare' OR s = 'none' GROUP BY time(2s), * fill(0) END",
    "resampled": "RESAMPLE EVERY 2s FOR 8s BEGIN SELECT max(v) INTO resampled FROM m GROUP BY time(4s), * END",
    "rates": "BEGIN SELECT derivative(sum(v), 1s) INTO rates FROM m WHERE time > now() - 1h GROUP BY time(2s) END",
    "zoned": "BEGIN SELECT sum(v) INTO zoned FROM m GROUP BY time(7s, 1s) tz('Asia/Kolkata') END",
    "chained": "BEGIN SELECT sum(count) INTO chained FROM counts GROUP BY time(6s) END",
}


def bulk_lines(first: int, count: int) -> list[str]:
    """Each has 500 bytes that no compression shortens."""
    return [f'bulk,s={number % 20} t="{secrets.token_urlsafe(375)}" {first + number}' for number in range(count)]


def write_bulk(node: data_node.DataNode, megabytes: int) -> None:
    """Gives the shard of `db` that size, with points of the last hours."""
    first = time.time_ns() - 6 * 3600 * SECOND
    for part in range(megabytes):
        node.write("db", bulk_lines(first + part * SECOND, 2000), consistency="all", timeout=120)


class Writer:
    """Writes to the oracle and to any node that takes the point, with a time so far ahead that none is late."""

    def __init__(self, nodes: Sequence[data_node.DataNode], oracle: data_node.DataNode) -> None:
        self._nodes, self._oracle, self._stop = nodes, oracle, threading.Event()
        self._thread = threading.Thread(target=self._run)
        self.failure: Exception | None = None

    def __enter__(self) -> Self:
        self._thread.start()
        return self

    def __exit__(self, kind: type[BaseException] | None, *rest: Any) -> None:
        self._stop.set()
        self._thread.join()
        if kind is None and self.failure is not None:
            raise self.failure

    def _run(self) -> None:
        first = time.time_ns() + LEAD * SECOND
        # A write that waits for a dead host must not delay the next ones.
        with concurrent.futures.ThreadPoolExecutor(64) as pool:
            for number in itertools.count():
                at = first + number * SECOND // 5
                if self._stop.wait(max(0, (at - time.time_ns()) / SECOND - LEAD)):
                    return
                pool.submit(self._write, number, at)

    def _write(self, number: int, at: int) -> None:
        line = f"m,s={'rare' if number % 23 == 0 else number % 3} v={number}i {at}"
        try:
            self._oracle.write("db", line)
            turns = itertools.islice(itertools.cycle(self._nodes), number % len(self._nodes), None)
            pc.wait_for("a node takes the write", lambda: next(turns).write("db", line, timeout=2) or True, 30, 0)
        except (OSError, ValueError, pc.ClusterError) as error:
            self.failure = error


class GapCase(unittest.TestCase):
    def begin(self, nodes: int, servers: int = 1, keys: Mapping[str, str] | None = None,
              settings: data_node.Settings = SETTINGS, uses_tls: bool = False,
              has_small_disks: bool = True, has_gateways: bool = True) -> list[GatedNode]:
        """Returns the owners of the database `db` first. `keys` are of [shards]."""
        self.cluster = self.enterContext(scenario.Cluster(servers))
        for server in self.cluster.nodes:
            server.environment = {f"INFLUXDB_SHARDS_{key.upper().replace('-', '_')}": value
                                  for key, value in (keys or {}).items()}
        if uses_tls:
            settings = dataclasses.replace(settings, tcp_tls=(pair := self_signed(self.cluster.root)))
            for server in self.cluster.nodes:
                server.settings = {**server.settings, "https-ca-certificate": pair[0], "data-use-tls": True}
        self.cluster.form()
        for _ in range(nodes):
            node = self.cluster.new_data(settings)
            assert isinstance(node, GatedNode)
            node.has_gateway = has_gateways
            if has_small_disks:
                self.enterContext(disk_kit.small_disk(node))
            self.cluster.must("add-data", node.start().tcp)
        self.cluster.let_the_leader_see()
        self.cluster.data[0].query("CREATE DATABASE db WITH REPLICATION 2 SHARD DURATION 520w NAME rp")
        self.cluster.data[0].write("db", f"first v=0i {time.time_ns()}", consistency="all")
        (owners,) = self.cluster.shards("db").values()
        gated = [node for node in self.cluster.data if isinstance(node, GatedNode)]
        return sorted(gated, key=lambda node: node not in owners)

    def begin_oracle(self) -> Writer:
        single = self.enterContext(scenario.Cluster(1))
        single.uses_gateways = False
        (self.oracle,) = single.form().join_data(1, SETTINGS)
        self.oracle.query("CREATE DATABASE db WITH SHARD DURATION 520w NAME rp")
        for name, text in QUERIES.items():
            for node in (self.oracle, self.cluster.data[0]):
                node.query(f"CREATE CONTINUOUS QUERY {name} ON db {text}", "db")
        self.compared_since = time.time_ns() + 10 * SECOND
        return Writer(self.cluster.data, self.oracle)

    def holder(self) -> GatedNode:
        def find() -> GatedNode:
            (lease,) = self.cluster.leader(self.servers()).get_json("/leases")["leases"]
            return next(node for node in self.cluster.data
                        if isinstance(node, GatedNode) and self.cluster.node_id(node) == lease["owner"])
        found: GatedNode = pc.wait_for("a node holds the lease", find, 30)
        return found

    def readiness(self, node: data_node.DataNode) -> str:
        _, _, body = pc.request(self.cluster.leader(self.servers()).http, "GET", f"/data-ready?node={node.tcp}")
        return str(json.loads(body)["reason"])

    def servers(self) -> list[pc.Node]:
        return [server for server in self.cluster.nodes if server.alive()]

    @contextlib.contextmanager
    def off(self, node: GatedNode) -> Iterator[None]:
        """The node's host answers no packet, and closes no connection. The caller starts the node afterwards."""
        assert scenario.IS_ISOLATED, "call scenario.isolate() first"
        table, ports = "off_" + node.name, ", ".join(each.split(":")[1] for each in (node.tcp, node.http))
        rules = f"meta l4proto tcp ct original proto-dst {{ {ports} }} drop"
        subprocess.run(["nft", "-f", "-"], text=True, check=True, timeout=60,
                       input=f"table ip {table} {{ chain out {{ type filter hook output priority 0; {rules}; }}; }}")
        node.kill()
        node.gateway.kill()
        try:
            yield
        finally:
            subprocess.run(["nft", "delete", "table", "ip", table], check=True, timeout=60)

    def events(self, action: str) -> list[dict[str, Any]]:
        lines = self.cluster.must("events", "-action", action, "-o", "json")
        return [json.loads(line) for line in lines.splitlines()]

    def wait_ok(self, seconds: float = 120) -> Status:
        return wait_status(self.cluster, "ok", lambda found: found["verdict"] == "ok", seconds, 1)

    def wait_results_equal(self, until: int, seconds: float = 180, allows_zeros: bool = False) -> None:
        """After a pause, one run computes several intervals, and fill(0) adds rows for the empty ones among them."""
        def are_equal() -> bool:
            for name, node in itertools.product(QUERIES, [each for each in self.cluster.data if each.alive()]):
                select = f"SELECT * FROM {name} WHERE time >= {self.compared_since} AND time < {until - 8 * SECOND}"
                right, found = ({tuple(row.items()) for row in each.query(select, "db")}
                                for each in (self.oracle, node))
                if name == "zeros" and allows_zeros:
                    found -= {row for row in found - right if ("sum", 0) in row}
                if right != found or not right:
                    raise ValueError(f"{node.name} lacks {sorted(right - found)[:5]} and has "
                                     f"{sorted(found - right)[:5]}; {status(self.cluster)['reasons']}")
            return True
        pc.wait_for("every row equals the oracle's", are_equal, seconds, 2)

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Measures what gateways cost on real data nodes. gateway_clients.py has the parts about the client port.

For the TCP port, one cluster has a bare node that takes the requests and owns nothing, two bare owners, and two owners
behind gateways. Each pair has a database with two replicas, so every write and every read crosses the network.
"""
import argparse
import collections
import concurrent.futures
import contextlib
import functools
import os
import resource
import statistics
import subprocess
import sys
import time
import urllib.parse
from collections.abc import Iterator, Sequence

import gateway_clients
from compare_bench import machine
from gateway_rig import START, Seconds, cpu_seconds, must, paired_ratio, time_in_turn
from move_bench import verdict

import data_node  # isort: skip
import gated_node  # isort: skip
import process_cluster as pc  # isort: skip

DATABASES = ("bare", "gated")
BATCH, BATCHES = 5000, 8
CLIENTS, QUERIES_PER_CLIENT = 80, 4
AGGREGATES = "SELECT count(v), min(v), max(v), mean(v), sum(v) FROM m"


def start_nodes(stack: contextlib.ExitStack, bin_dir: str, builds: dict[str, str], program: data_node.Program,
                uses_tls: bool) -> tuple[data_node.DataNode, list[gated_node.GatedNode]]:
    """`builds` maps each database behind gateways to the folder with their program."""
    cluster = stack.enter_context(pc.Cluster(bin_dir, 1, {"data-use-tls": uses_tls, "data-insecure-tls": True}))
    cluster.form()
    pem = os.path.join(cluster.root, "node.pem")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                    "-subj", "/CN=node", "-out", pem, "-keyout", pem], check=True, capture_output=True)
    settings = data_node.Settings(tcp_tls=(pem, pem) if uses_tls else None, announce_interval="3s", index="tsi1")
    asker, *bare = (data_node.DataNode(program, f"{cluster.root}/data{n}", settings) for n in range(3))
    owners, gated = {"bare": bare}, []
    for database, programs in builds.items():
        pair = [gated_node.GatedNode(programs, program, f"{cluster.root}/{database}{n}", settings) for n in range(2)]
        owners[database] = [*pair]
        gated += pair
    for owner in gated:
        stack.callback(owner.gateway.kill)
    for node in (asker, *bare, *gated):
        stack.callback(node.kill)
        must(cluster, "add-data", node.start().tcp)
    for database, homes in owners.items():
        asker.query(f"CREATE DATABASE {database} WITH REPLICATION 2")
        must(cluster, "placement", "together", "-db", database, "-on", ",".join(node.tcp for node in homes))
    pc.wait_for("the leader marks the disks", lambda: all(node.markers() for node in (*bare, *gated)), 60, 0.5)
    return asker, gated


def report(label: str, goal: float, seconds: Seconds) -> None:
    print(f"{label}: bare {1000 * statistics.median(seconds['bare']):.1f} ms")
    for database in sorted(seconds.keys() - {"bare"}):
        median, text = paired_ratio(seconds[database], seconds["bare"])
        print(f"  time, {database} over bare: {text}, goal {goal}: {verdict(median <= goal)}", flush=True)


def measure(asker: data_node.DataNode, gated: list[gated_node.GatedNode], databases: Sequence[str],
            rounds: int) -> Iterator[tuple[str, float, Seconds]]:
    """Yields each load's name, its goal against bare nodes, and its times."""
    def query(database: str, statement: str) -> None:
        status, body = asker.request("GET", "/query?" + urllib.parse.urlencode({"db": database, "q": statement}))
        if status != 200 or b'"values"' not in body:
            raise pc.ClusterError(f"{statement}: {status} {body[:200]!r}")
    for database in databases:
        asker.write(database, data_node.points(BATCH * BATCHES, START, 10**6), consistency="all")
        asker.write(database, data_node.points(100, START, measurement="small"), consistency="all")
    batch = "\n".join(data_node.points(BATCH, START, 10**6, "written"))
    timed = functools.partial(time_in_turn, databases)
    yield "count of 100 points", 1.25, timed(50 * rounds, lambda db: query(db, "SELECT count(v) FROM small"))
    yield f"query of {BATCH * BATCHES} points", 1.1, timed(rounds, lambda db: query(db, "SELECT v FROM m"))
    yield f"write of {BATCH} points", 1.1, timed(10 * rounds, lambda db: asker.write(db, batch, consistency="all"))
    for pair in zip(gated[::2], gated[1::2], strict=True):
        if sum(node.gateway.metrics()["reads_total"] for node in pair) < 50 * rounds:
            sys.exit("the queries did not pass through the gateways")


def crowd(asker: data_node.DataNode, gated: list[gated_node.GatedNode], rounds: int) -> None:
    """Each aggregate needs a connection, whose handshake must end within the asker's dial-timeout of a second."""
    def outcome(database: str) -> str:
        try:
            rows = asker.query(AGGREGATES, database, timeout=120)
        except data_node.RequestError:
            return "failed"
        return "right" if [row["count"] for row in rows] == [BATCH * BATCHES] else "failed"

    gateways, owners = [node.gateway.process for node in gated], [node.process for node in gated]
    before = cpu_seconds(gateways), cpu_seconds(owners)
    seen: dict[str, collections.Counter[str]] = {database: collections.Counter() for database in DATABASES}
    with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
        for number in range(rounds):
            for database in DATABASES[::1 if number % 2 else -1]:
                seen[database].update(pool.map(outcome, [database] * CLIENTS * QUERIES_PER_CLIENT))
    bare, behind = (seen[database]["failed"] for database in DATABASES)
    share = (cpu_seconds(gateways) - before[0]) / (cpu_seconds(owners) - before[1])
    print(f"TLS, {CLIENTS} clients with aggregates: of {seen['bare'].total()} queries, {bare} fail on bare nodes and "
          f"{behind} with gateways, which add {share:.0%} to the owners' CPU time; goal no more failures: "
          f"{verdict(behind <= bare)}", flush=True)


def read_rate(asker: data_node.DataNode, gated: list[gated_node.GatedNode], rounds: int) -> None:
    """The nodes share this machine, so a gateway's limit is computed from the time of its main thread."""
    def totals() -> tuple[float, float, float]:
        gateways = [node.gateway.process for node in gated]
        return time.perf_counter(), cpu_seconds(gateways, "gateway"), cpu_seconds(gateways)
    queries, before = 25 * rounds, totals()
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda _: asker.query(AGGREGATES.replace("FROM m", "FROM small"), "gated"), range(queries)))
    seconds, main_thread, all_threads = (b - a for a, b in zip(before, totals(), strict=True))
    print(f"TLS, reads of five aggregates: {queries / seconds:.0f} a second here, with the main threads "
          f"{main_thread / seconds:.0%} busy; each takes {1000 * all_threads / queries:.1f} ms of CPU time, "
          f"{1000 * main_thread / queries:.1f} ms of it on the main thread, so a gateway with enough cores passes "
          f"{queries / main_thread:.0f} a second", flush=True)


def compare_tcp_ports(bin_dir: str, program: data_node.Program, rounds: int) -> None:
    for name in ("plain", "TLS"):
        with contextlib.ExitStack() as stack:
            asker, gated = start_nodes(stack, bin_dir, {"gated": bin_dir}, program, name == "TLS")
            for load, goal, seconds in measure(asker, gated, DATABASES, rounds):
                report(f"{name}, {load}", goal, seconds)
            if name == "TLS":
                read_rate(asker, gated, rounds)
                crowd(asker, gated, max(1, rounds // 8))


def prepare() -> data_node.Program:
    """Returns the real data node."""
    program = data_node.real_program()
    if program is None:
        sys.exit(f"set {data_node.VARIABLE} to the reference's influxd")
    return program


def main() -> None:
    parts = {"proxy": gateway_clients.compare_proxies, "forward": gateway_clients.compare_routes,
             "cluster": gateway_clients.compare_shapes, "tcp": compare_tcp_ports}
    parser = argparse.ArgumentParser(prog="./dev bench gateway", description="Measures what gateways cost.")
    parser.add_argument("-bin", required=True, help=argparse.SUPPRESS)
    parser.add_argument("-rounds", type=int, default=8, choices=range(2, 1000), metavar="N")
    parser.add_argument("-only", choices=parts, nargs="+", default=parts)
    options = parser.parse_args()
    program = prepare()
    # Tests limit a data node to one core.
    os.environ.setdefault("GOMAXPROCS", str(os.cpu_count()))
    files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    print(machine(), flush=True)
    for name in options.only:
        print(f"== {name}", flush=True)
        parts[name](os.path.abspath(options.bin), program, options.rounds)


if __name__ == "__main__":
    main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Times writes and queries on real data nodes with and without gateways, in alternating pairs.

One cluster has a node that takes the requests and owns nothing, two bare owners, and two owners behind gateways. Each
pair has a database with two replicas, so every write and every read crosses the network.
"""
import argparse
import collections
import concurrent.futures
import contextlib
import functools
import itertools
import os
import statistics
import subprocess
import sys
import time
import urllib.parse
from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path

from move_bench import verdict

import data_node  # isort: skip
import gated_node  # isort: skip
import process_cluster as pc  # isort: skip

DATABASES = ("bare", "gated")
BATCH, BATCHES = 5000, 8
CLIENTS, QUERIES_PER_CLIENT = 80, 4
AGGREGATES = "SELECT count(v), min(v), max(v), mean(v), sum(v) FROM m"
START = 1_700_000_000 * 10**9
Seconds = dict[str, list[float]]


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
        cluster.ctl("add-data", node.start().tcp).check_returncode()
    for database, homes in owners.items():
        asker.query(f"CREATE DATABASE {database} WITH REPLICATION 2")
        cluster.ctl("placement", "together", "-db", database, "-on",
                    ",".join(node.tcp for node in homes)).check_returncode()
    pc.wait_for("the leader marks the disks", lambda: all(node.markers() for node in (*bare, *gated)), 60, 0.5)
    return asker, gated


def time_in_turn(databases: Sequence[str], rounds: int, action: Callable[[str], object]) -> Seconds:
    seconds: Seconds = {database: [] for database in databases}
    for order in itertools.islice(itertools.cycle(itertools.permutations(databases)), rounds):
        for database in order:
            began = time.perf_counter()
            action(database)
            seconds[database].append(time.perf_counter() - began)
    return seconds


def paired_ratio(figures: list[float], baselines: list[float]) -> tuple[float, str]:
    """The median, and a text that also has the quartiles."""
    low, median, high = statistics.quantiles(a / b for a, b in zip(figures, baselines, strict=True))
    return median, f"{median:.2f} (quartiles {low:.2f} and {high:.2f} of {len(figures)} pairs)"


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

    def cpu_seconds(processes: Iterable[subprocess.Popen[bytes] | None]) -> float:
        lines = (Path(f"/proc/{each.pid}/stat").read_text().split() for each in processes if each)
        return sum(int(line[13]) + int(line[14]) for line in lines) / os.sysconf("SC_CLK_TCK")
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


def thread_nanoseconds(node: gated_node.GatedNode) -> collections.Counter[str]:
    """The CPU time of a gateway's threads, by their names without numbers."""
    times: collections.Counter[str] = collections.Counter()
    assert node.gateway.process is not None
    for task in Path(f"/proc/{node.gateway.process.pid}/task").iterdir():
        times[(task / "comm").read_text().rstrip("\n-0123456789")] += int((task / "schedstat").read_text().split()[0])
    return times


def read_rate(asker: data_node.DataNode, gated: list[gated_node.GatedNode], rounds: int) -> None:
    """The nodes share this machine, so a gateway's limit is computed from the time of its main thread."""
    def totals() -> tuple[float, float, float]:
        threads = sum(map(thread_nanoseconds, gated), collections.Counter[str]())
        return time.perf_counter(), threads["gateway"] / 1e9, threads.total() / 1e9
    queries, before = 100 * rounds, totals()
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda _: asker.query(AGGREGATES.replace("FROM m", "FROM small"), "gated"), range(queries)))
    seconds, main_thread, all_threads = (b - a for a, b in zip(before, totals(), strict=True))
    print(f"TLS, reads of five aggregates: {queries / seconds:.0f} a second here, with the main threads "
          f"{main_thread / seconds:.0%} busy; each takes {1000 * all_threads / queries:.1f} ms of CPU time, "
          f"{1000 * main_thread / queries:.1f} ms of it on the main thread, so a gateway with enough cores passes "
          f"{queries / main_thread:.0f} a second", flush=True)


def prepare() -> data_node.Program:
    """Returns the real data node."""
    program = data_node.real_program()
    if program is None:
        sys.exit(f"set {data_node.VARIABLE} to the reference's influxd")
    return program


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("-bin", required=True)
    parser.add_argument("-rounds", type=int, default=12, choices=range(2, 1000), metavar="N")
    options = parser.parse_args()
    bin_dir, program = os.path.abspath(options.bin), prepare()
    for name in ("plain", "TLS"):
        with contextlib.ExitStack() as stack:
            asker, gated = start_nodes(stack, bin_dir, {"gated": bin_dir}, program, name == "TLS")
            for load, goal, seconds in measure(asker, gated, DATABASES, options.rounds):
                report(f"{name}, {load}", goal, seconds)
            if name == "TLS":
                read_rate(asker, gated, options.rounds)
                crowd(asker, gated, options.rounds // 2)


if __name__ == "__main__":
    main()

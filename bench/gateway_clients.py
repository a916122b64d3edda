# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""What the gateway costs on the client port: beside HAProxy, when it forwards, and in a whole cluster."""
import collections
import contextlib
import dataclasses
import functools
import itertools
import random
import re
import statistics
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from gateway_rig import (START, Clients, Process, Rig, Seconds, cpu_seconds, in_turn, paired_ratio, query_request,
                         started_rig, time_in_turn, write_request)
from move_bench import verdict
from move_rig import DATABASE

import data_node  # isort: skip
import process_cluster as pc  # isort: skip
import single_node  # isort: skip

CPU_GOAL, FORWARD_GOAL = 1, 1.25
TINY_QUERY, SMALL_QUERY = query_request("SELECT v FROM tiny"), query_request("SELECT count(v) FROM small")
BATCH = 5000


@dataclasses.dataclass(frozen=True)
class Load:
    name: str
    connections: int
    #: In each turn.
    requests: int
    #: A long load gets only a share of the rounds.
    share: float = 1
    #: 0 for the tiny query.
    points: int = 0
    line_bytes: int = 100
    has_goal: bool = False

    def request(self) -> bytes:
        lines = (f",host=server-{n % 100:02} v={n % 89 + 10}.{n:06} {START + n}" for n in range(self.points))
        padded = ("load,group=".ljust(self.line_bytes - len(line) - 1, "x") + line for line in lines)
        return write_request(padded) if self.points else TINY_QUERY


LOADS = (
    Load("tiny query", 1, 100, has_goal=True),
    Load("tiny query", 10, 200, has_goal=True),
    Load("tiny query", 1000, 1000, 1 / 4),
    Load("write of 1 KB", 10, 200, 1 / 2, points=10),
    Load("batch of 5,000 points", 10, 10, 1 / 2, points=BATCH, has_goal=True),
    Load("write of 24 MB", 1, 1, 1 / 4, points=24_000, line_bytes=1000),
)


def median_ms(seconds: list[float], requests: int = 1) -> str:
    return f"{1000 * statistics.median(seconds) / requests:.3g} ms"


def measure_proxies(rig: Rig, ways: dict[str, tuple[str, Process]], load: Load, rounds: int) -> None:
    """`ways` has each address, and the process that listens there."""
    requests = [load.request()] * load.requests
    seconds: Seconds = collections.defaultdict(list)
    cpu: Seconds = collections.defaultdict(list)
    with contextlib.ExitStack() as stack:
        clients = {name: stack.enter_context(Clients(address, rig.tls, load.connections))
                   for name, (address, _) in ways.items()}
        for name in in_turn(ways, max(2, round(rounds * load.share))):
            # Both proxies close idle connections to the node, so this opens them again.
            clients[name].run([TINY_QUERY] * load.connections)
            cpu_before, began = cpu_seconds([ways[name][1]]), time.perf_counter()
            clients[name].run(requests)
            seconds[name].append(time.perf_counter() - began)
            cpu[name].append(cpu_seconds([ways[name][1]]) - cpu_before)
    ratio, text = paired_ratio(cpu["gateway"], cpu["HAProxy"])
    print(f"{'TLS' if rig.tls else 'plain'}, {load.name}, connections {load.connections}: bare node "
          f"{load.requests / statistics.median(seconds['node']):.1f} a second; time over that:",
          ", ".join(f"{name} {paired_ratio(seconds[name], seconds['node'])[0]:.2f}" for name in ("gateway", "HAProxy")))
    print("  CPU time:", ", ".join(f"{name} {median_ms(cpu[name], load.requests)}" for name in ways) +
          f"; gateway over HAProxy: {text}" +
          (f", goal {CPU_GOAL}: {verdict(ratio <= CPU_GOAL)}" if load.has_goal else ""), flush=True)


def peak_megabytes(process: Process) -> int:
    assert process is not None
    return int(re.findall(r"VmHWM:\s+(\d+)", Path(f"/proc/{process.pid}/status").read_text())[0]) // 1024


def compare_proxies(bin_dir: str, program: data_node.Program, rounds: int) -> None:
    """One node gets the same requests directly, through its gateway, and through HAProxy."""
    for uses_tls in (False, True):
        with started_rig(bin_dir, program, 1, uses_tls) as rig:
            (node,) = rig.nodes
            node.write(DATABASE, data_node.points(1, START, measurement="tiny"))
            ways = {"node": (node.gateway.to_http, node.process), "gateway": (node.http, node.gateway.process),
                    "HAProxy": rig.start_haproxy([node.gateway.to_http])}
            for load in LOADS:
                measure_proxies(rig, ways, load, rounds)
            print("peak memory:", ", ".join(f"{name} {peak_megabytes(ways[name][1])} MB" for name in ways), flush=True)


def compare_routes(bin_dir: str, program: data_node.Program, rounds: int) -> None:
    """A small query goes to a home, to the gateway of a node without the shard, and to that node itself."""
    with started_rig(bin_dir, program, 3, uses_tls=True) as rig:
        *homes, other = rig.nodes
        # The gateway forwards to the homes in turn, so the client does the same.
        addresses = {"home": itertools.cycle([node.http for node in homes]), "forwarded": itertools.repeat(other.http),
                     "unforwarded": itertools.repeat(other.bypassed().http)}
        kept = functools.cache(lambda address: rig.stack.enter_context(Clients(address, rig.tls)))

        def ask_kept(name: str) -> None:
            kept(next(addresses[name])).run([SMALL_QUERY])

        def ask_anew(name: str) -> None:
            with Clients(next(addresses[name]), rig.tls) as clients:
                clients.run([SMALL_QUERY])
        for label, ask, pairs in (("kept", ask_kept, 50 * rounds), ("new", ask_anew, 20 * rounds)):
            before = rig.forwarded()
            # An unforwarded query leaves work behind, which would delay the next one.
            seconds = time_in_turn(("home", "forwarded"), pairs, ask)
            unforwarded = time_in_turn(("home", "unforwarded"), pairs // 5, ask)
            if (count := rig.forwarded() - before) != pairs:
                raise pc.ClusterError(f"the gateways have forwarded {count:.0f} queries instead of {pairs}")
            ratio, text = paired_ratio(seconds["forwarded"], seconds["home"])
            print(f"TLS, count of 100 points on a {label} connection: home {median_ms(seconds['home'])}\n"
                  f"  time, unforwarded over home: {paired_ratio(unforwarded['unforwarded'], unforwarded['home'])[1]}\n"
                  f"  time, forwarded over home: {text}, goal {FORWARD_GOAL}: {verdict(ratio <= FORWARD_GOAL)}",
                  flush=True)


# The data and the queries imitate the case `cpu-only` of the Time Series Benchmark Suite (TSBS).
HOSTS, WORKERS, BATCHES_PER_TURN = 100, 4, 4
INTERVAL, HOUR = 10 * 10**9, 3600 * 10**9
FIELDS = [f"usage_{name}" for name in "user system idle nice iowait irq softirq steal guest guest_nice".split()]


def cpu_lines() -> Iterator[str]:
    generator = random.Random(1)
    keys = [f"cpu,hostname=host_{n},region=region-{n % 9},datacenter=centre-{n % 27},rack={n},os=Ubuntu16.04LTS,"
            f"arch=x64,team=team-{n % 4},service={n % 20},service_version={n % 2},service_environment=production"
            for n in range(HOSTS)]
    rows = [",".join(f"{field}={generator.randrange(101)}i" for field in FIELDS) for _ in range(1000)]
    return (f"{key} {generator.choice(rows)} {when}" for when in itertools.count(START, INTERVAL) for key in keys)


def cpu_queries(end: int) -> dict[str, tuple[str, int]]:
    """Each statement, and how often a turn sends it."""
    def maxima(count: int) -> str:
        return ", ".join(f"max({field})" for field in FIELDS[:count])

    def hosts(count: int) -> str:
        return "(" + " OR ".join(f"hostname = 'host_{11 * n}'" for n in range(count)) + ")"
    hour, whole = f"time >= {end - HOUR} AND time < {end}", f"time >= {START} AND time < {end}"
    return {
        "single-groupby-1-1-1": (f"SELECT {maxima(1)} FROM cpu WHERE {hosts(1)} AND {hour} GROUP BY time(1m)", 60),
        "single-groupby-5-8-1": (f"SELECT {maxima(5)} FROM cpu WHERE {hosts(8)} AND {hour} GROUP BY time(1m)", 12),
        "cpu-max-all-8": (f"SELECT {maxima(10)} FROM cpu WHERE {hosts(8)} AND {whole} GROUP BY time(1h)", 6),
        "double-groupby-1": (f"SELECT mean(usage_user) FROM cpu WHERE {whole} GROUP BY time(1h), hostname", 3),
        "high-cpu-1": (f"SELECT * FROM cpu WHERE usage_user > 90 AND {hosts(1)} AND {whole}", 12),
        "lastpoint": ("SELECT * FROM cpu GROUP BY hostname ORDER BY time DESC LIMIT 1", 3),
    }


def compare_shapes(bin_dir: str, program: data_node.Program, rounds: int) -> None:
    """One InfluxDB, and three hosts' servers behind HAProxy, with TLS and two replicas."""
    single_node.require()
    rounds = max(2, rounds // 2)
    with (started_rig(bin_dir, program, 3, uses_tls=True) as rig,
          single_node.SingleNode(f"{rig.cluster.root}/single", "tsi1") as single):
        single.query(f"CREATE DATABASE {DATABASE}")
        balancer, haproxy = rig.start_haproxy(node.http for node in rig.nodes)
        clients = {"single": rig.stack.enter_context(Clients(single.http, None, WORKERS)),
                   "cluster": rig.stack.enter_context(Clients(balancer, rig.tls, WORKERS))}
        gateways = [node.gateway.process for node in rig.nodes]
        others = [haproxy, *(node.process for node in rig.nodes), *(server.process for server in rig.cluster.nodes)]

        def compare(label: str, units: int, requests: Callable[[str], list[bytes]]) -> None:
            before = cpu_seconds(gateways), cpu_seconds(others)
            seconds = time_in_turn(clients, rounds, lambda name: clients[name].run(requests(name)))
            own, rest = cpu_seconds(gateways) - before[0], cpu_seconds(others) - before[1]
            one, all_three = (units / statistics.median(seconds[name]) for name in clients)
            print(f"{label} a second: one InfluxDB {one:.0f}, cluster {all_three:.0f}; cluster over one: "
                  f"{paired_ratio(seconds['single'], seconds['cluster'])[1]}; the gateways take "
                  f"{own / (own + rest):.0%} of the cluster's CPU time", flush=True)
        batches = map(write_request, itertools.batched(cpu_lines(), BATCH))
        turns = [list(itertools.islice(batches, BATCHES_PER_TURN)) for _ in range(rounds)]
        unsent = {name: iter(turns) for name in clients}
        compare("points", BATCH * BATCHES_PER_TURN, lambda name: next(unsent[name]))
        end = START + rounds * BATCHES_PER_TURN * BATCH // HOSTS * INTERVAL
        for label, (statement, count) in cpu_queries(end).items():
            if rig.nodes[-1].query(statement, DATABASE) != single.query(statement, DATABASE):
                raise pc.ClusterError(f"the cluster and one InfluxDB differ in: {statement}")
            compare(f"queries {label}", count, dict.fromkeys(clients, [query_request(statement)] * count).__getitem__)

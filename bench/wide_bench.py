# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Counts the leader's calls to the data nodes, their bytes and its CPU time, at two sizes ten times apart."""
import argparse
import contextlib
import os
import pathlib
import sys
import time
from collections.abc import Callable, Iterator, Sequence

from move_bench import verdict
from move_rig import process_number

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "tests/data_nodes/kits"))

import scenario  # noqa: E402
import wide_kit  # noqa: E402
from wide_databases import rebalancing, with_databases  # noqa: E402
from wide_status import cpu_ms, with_copies  # noqa: E402

import data_node  # noqa: E402  # isort: skip
import process_cluster as pc  # noqa: E402  # isort: skip

#: How much a cost per node or per shard may grow from the smaller size to the larger.
GROWTH_GOAL = 1.5
#: Two of the leader's periodic reads and listings.
WINDOW_SECONDS = 60
MOVES = 105
READINESS_REQUESTS = 2000
SETTINGS = data_node.Settings(continuous_query_interval="1h", index="tsi1")
Costs = dict[str, float]


@contextlib.contextmanager
def measured(costs: Costs, name: str, server: pc.Node, relays: Sequence[wide_kit.Relay]) -> Iterator[None]:
    """Adds the costs for each node and minute."""
    def totals() -> list[float]:
        return [sum(relay.node.listings() for relay in relays), sum(relay.reads for relay in relays),
                sum(relay.bytes for relay in relays) / 1000, cpu_ms(server)]
    before, began = totals(), time.monotonic()
    yield
    units = len(relays) * (time.monotonic() - began) / 60
    for label, first, last in zip(("listings", "reads", "KB read", "ms of CPU"), before, totals(), strict=True):
        costs[f"{name}: {label} per node and minute"] = (last - first) / units


def with_nodes(count: int) -> Costs:
    costs: Costs = {}
    with wide_kit.one_server(node_statistics="on").form().spread() as cluster:
        server, (source,) = cluster.nodes[0], cluster.join_data(1, SETTINGS)
        cluster.create_database("db", 1)
        wide_kit.write_days(cluster, "db", MOVES)
        _, *others = cluster.join_data(count - 1, SETTINGS)
        for node in others:
            cluster.must("drain", node.tcp, "-y")
        with wide_kit.relays(cluster, others) as relays:
            cluster.let_the_leader_see()
            time.sleep(5)
            with measured(costs, "idle", server, relays):
                time.sleep(WINDOW_SECONDS)
            with measured(costs, "a change each second", server, relays):
                wide_kit.change_metadata(cluster, WINDOW_SECONDS)
            before = cpu_ms(server)
            for _ in range(READINESS_REQUESTS):
                pc.request(server.http, "GET", "/data-ready?node=" + source.tcp)
            costs["/data-ready: ms of CPU per request"] = (cpu_ms(server) - before) / READINESS_REQUESTS
            with measured(costs, f"{MOVES} moves between two other nodes", server, relays):
                wide_kit.run_job(cluster, "drain", source.tcp)
    return costs


def with_shards(count: int) -> Costs:
    """The node's page gets the size and the delay of a real one, which takes 0.5 s for 3,000 shards."""
    with wide_kit.one_server(node_statistics="on").form().spread() as cluster:
        server, (node,) = cluster.nodes[0], cluster.join_data(1, SETTINGS)
        cluster.create_database("db", 1)
        wide_kit.write_days(cluster, "db", 1)
        (log,) = [pathlib.Path(path) for path in node.shard_files("db", 1) if path.endswith(".wal")]
        node.stop()
        idle_kb = process_number(server, "status", "VmRSS")
        for day in range(1, count):
            cluster.write_command("CreateShardGroup", Database="db", Policy="rp",
                                  Timestamp=scenario.START + day * scenario.DAY)
            (log.parent.parent / str(day + 1)).mkdir()
            (log.parent.parent / str(day + 1) / log.name).write_bytes(log.read_bytes())
        node.start(wait=False).wait_up(300)
        with wide_kit.relays(cluster, [node]) as (relay,):
            own = len(node.request("GET", "/debug/vars")[1])
            relay.padding = wide_kit.invented_shards(1, size=count * wide_kit.BYTES_PER_SHARD - own)
            relay.delay = count / 6000
            cluster.let_the_leader_see()
            time.sleep(5)
            costs: Costs = {}
            with measured(costs, "idle", server, [relay]):
                time.sleep(WINDOW_SECONDS)
            busy, began = relay.seconds, time.monotonic()
            while time.monotonic() - began < WINDOW_SECONDS:
                cluster.ctl("maintenance", "start", node.tcp, "-dry-run")
                time.sleep(0.5)
            share = (relay.seconds - busy) / (time.monotonic() - began)
        print(f"{count} shards: the page takes {100 * share:.1f} % of the node's time while a command asks for it")
        per_shard = {name.replace("node", "1,000 shards"): 1000 * cost / count for name, cost in costs.items()
                     if "KB" in name or "CPU" in name}
        return {**per_shard, "KB of memory per shard": (process_number(server, "status", "VmRSS") - idle_kb) / count}


def verifying(shards: int) -> Costs:
    with wide_kit.one_server(verify_interval="0s").form().spread() as cluster:
        nodes = cluster.join_data(12, SETTINGS)
        cluster.create_database("db", 2)
        wide_kit.write_days(cluster, "db", shards // 6)
        with wide_kit.relays(cluster, nodes) as relays:
            for relay in relays:
                relay.delay, relay.reads = 1, 0
            seconds = wide_kit.seconds_to_verify(cluster)
            reads = sum(relay.reads for relay in relays)
    print(f"{shards} shards on 12 nodes whose page takes 1 s: verified in {seconds:.0f} s, with {reads} reads")
    return {"verification: reads per shard": reads / shards, "verification: ms per shard": 1000 * seconds / shards}


def compare(what: str, measure: Callable[[int], Costs], size: int) -> None:
    small, large = measure(size), measure(10 * size)
    print(f"{'':74}{size:>8}{10 * size:>8} {what}; goal: at most {GROWTH_GOAL} times")
    for name, cost in small.items():
        print(f"{name:74}{cost:8.2f}{large[name]:8.2f}:", verdict(large[name] <= GROWTH_GOAL * cost), flush=True)


def main() -> None:
    parts = {"nodes": (with_nodes, 10), "shards": (with_shards, 1000), "verification": (verifying, 24),
             "copies": (with_copies, 10_000), "databases": (with_databases, 1000), "rebalance": (rebalancing, 100)}
    parser = argparse.ArgumentParser(prog="./dev bench wide", description=__doc__)
    parser.add_argument("-bin", required=True, help=argparse.SUPPRESS)
    parser.add_argument("-only", choices=parts)
    options = parser.parse_args()
    scenario.Cluster.uses_gateways = False  # The figures are those of the servers alone.
    wide_kit.use_programs(os.path.abspath(options.bin))
    for name, (measure, size) in parts.items():
        if options.only in (None, name):
            compare({"verification": "shards", "rebalance": "databases"}.get(name, name), measure, size)


if __name__ == "__main__":
    main()

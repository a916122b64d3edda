# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Shard jobs between two data centres, with TLS, beside the same work without distance.

The leader and the source are in one data centre, and the destination is in the other.
"""
import argparse
import bisect
import concurrent.futures
import contextlib
import dataclasses
import itertools
import os
import random
import sys
import threading
import time
from collections.abc import Callable, Iterator

from move_bench import verdict

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "tests/data_nodes/kits"))

import scenario  # noqa: E402
import site_kit  # noqa: E402
from operator_kit import DATABASE  # noqa: E402
from scenario import DAY, START  # noqa: E402
from site_kit import EAST, WEST, Cluster  # noqa: E402

import data_node  # noqa: E402  # isort: skip
import harness  # noqa: E402  # isort: skip
import process_cluster as pc  # noqa: E402  # isort: skip

NEAR_MS = 2
#: With the field's name, a key has 260 bytes.
SERIES = [f"m,s={n:0250}" for n in range(120)]
FIELDS = 10
#: That makes 6,000 values a second.
BATCHES_PER_SECOND = 5
JOB_SECONDS_MAX = 600
GAP_GOAL, REPAIR_GOAL, DRAIN_GOAL = 5, 2 / 3, 1.5


def batch(number: int) -> list[str]:
    fields = ",".join(f"f{field}={number + field}i" for field in range(FIELDS))
    return [f"{series} {fields} {START + number}" for series in SERIES]


@contextlib.contextmanager
def two_nodes(copies: int) -> Iterator[Cluster]:
    """Only the first `copies` nodes have been added."""
    with Cluster(site_kit.SITES, [EAST, WEST]) as cluster:
        cluster.form().add(*cluster.data[:copies])
        cluster.create_database(DATABASE, copies)
        yield cluster


def separate(cluster: Cluster, milliseconds: int) -> None:
    cluster.let_the_leader_see()
    cluster.spread_out(dataclasses.replace(site_kit.BETWEEN_CENTRES, round_trip_ms=milliseconds))
    link = cluster.network.measure(0, cluster.place_of(cluster.data[1]))
    print(f"  link: {link.round_trip_ms:.1f} ms; 10 MB at {link.megabits:.0f} Mbit/s", flush=True)


def run_job(cluster: Cluster, *words: str, watch: Callable[[], None] = lambda: None) -> float:
    """Returns its seconds."""
    leader, began, opened = cluster.nodes[0], time.monotonic(), cluster.network.connections_opened(0)
    job = cluster.answer(*words, "-y")["job"]
    while not (state := leader.get_json(f"/jobs?id={job}&limit=1"))["finished"]:
        if time.monotonic() - began > JOB_SECONDS_MAX:
            break
        watch()
        time.sleep(0.2)
    if state["state"] != "done":
        raise pc.ClusterError(f"the job did not succeed: {state}")
    seconds = time.monotonic() - began
    print(f"  job: {seconds:.1f} s; the leader opened {cluster.network.connections_opened(0) - opened} connections")
    return seconds


def move(milliseconds: int) -> float:
    """Moves 5 MB under writes. Returns the age of the oldest point that a query through the new owner has lacked."""
    with two_nodes(1) as cluster, concurrent.futures.ThreadPoolExecutor(1) as pool:
        source, heir = cluster.data
        source.write(DATABASE, [f'bulk text="{random.randbytes(1000).hex()}" {START + n}' for n in range(2500)])
        cluster.add(heir)
        separate(cluster, milliseconds)
        acknowledged: list[float] = []
        gaps, stopped, began = [0.0], threading.Event(), time.monotonic()

        def write() -> None:
            while not stopped.wait(began + (number := len(acknowledged)) / BATCHES_PER_SECOND - time.monotonic()):
                # A merge follows the order of the names, so it writes `tick` last.
                source.write(DATABASE, [*batch(number), f"tick v={number}i {START + number}"])
                acknowledged.append(time.monotonic())

        def ask() -> None:
            now = time.monotonic()
            found = {row["v"] for row in heir.query("SELECT v FROM tick", DATABASE)}
            gaps.extend(now - acknowledged[n] for n in range(bisect.bisect(acknowledged, now)) if n not in found)

        writer = pool.submit(write)
        try:
            run_job(cluster, "move-shard", source.tcp, heir.tcp, "1", watch=ask)
        finally:
            stopped.set()
        writer.result()
        print(f"  load: {len(acknowledged) * len(SERIES) * FIELDS / (time.monotonic() - began):.0f} values/s")
        expect_batches(heir, len(acknowledged))
        return max(gaps)


def expect_batches(node: data_node.DataNode, batches: int) -> None:
    (counts,) = node.query("SELECT count(*) FROM m", DATABASE, timeout=120)
    if any(counts[f"count_f{field}"] != batches * len(SERIES) for field in range(FIELDS)):
        raise pc.ClusterError(f"{node.name} lacks values of {batches} batches: {counts}")


def repair(milliseconds: int, batches: int) -> float:
    """Returns the values a second, over the whole job."""
    with two_nodes(2) as cluster:
        whole, lacking = cluster.data
        whole.write(DATABASE, batch(0), consistency="all")
        whole.write_shard(DATABASE, 1, itertools.chain.from_iterable(map(batch, range(1, batches + 1))))
        separate(cluster, milliseconds)
        seconds = run_job(cluster, "entropy", "repair", "1")
        expect_batches(lacking, batches + 1)
        return batches * len(SERIES) * FIELDS / seconds


def drain(milliseconds: int, shards: int) -> float:
    """Returns the seconds."""
    with two_nodes(1) as cluster:
        source, heir = cluster.data
        for day in range(shards):
            source.write(DATABASE, data_node.points(100, START + day * DAY))
        cluster.add(heir)
        separate(cluster, milliseconds)
        seconds = run_job(cluster, "drain", source.tcp)
        if source.shards() or heir.count(DATABASE, timeout=120) != shards * 100:
            raise pc.ClusterError("the drain did not move every point")
        return seconds


def fail_over(milliseconds: int) -> tuple[float, float]:
    """Kills the leader. Returns the seconds until a server, and until a data node, has made the next change."""
    with two_nodes(2) as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
        separate(cluster, milliseconds)
        leader = cluster.leader()
        writer = pc.Writer([server for server in cluster.nodes if server is not leader])
        leader.kill()
        began = time.monotonic()
        statement = pool.submit(lambda: (cluster.data[1].query("CREATE DATABASE by_node"), time.monotonic() - began))
        writer.write(harness.create("by_server"))
        return writer.longest_gap, statement.result()[1]


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench distance", description=__doc__)
    parser.add_argument("-bin", required=True, help=argparse.SUPPRESS)
    parser.add_argument("-only", choices=("move", "repair", "drain", "failover"))
    parser.add_argument("-ms", type=int, default=30, help="the round trip between the data centres")
    parser.add_argument("-values", type=int, default=600_000, help="of the repair")
    parser.add_argument("-shards", type=int, default=50, help="of the drain")
    options = parser.parse_args()
    site_kit.enter_namespace()
    scenario.use_real_nodes()
    scenario.Cluster.uses_gateways = False  # The figures are those of the leader's transfers alone.
    harness.BIN = os.path.abspath(options.bin)
    if options.only in (None, "move"):
        near, far = move(NEAR_MS), move(options.ms)
        print(f"move: a gap of {far:.1f} s at {options.ms} ms, and {near:.1f} s at {NEAR_MS} ms;",
              f"goal {GAP_GOAL} s:", verdict(far <= GAP_GOAL))
    if options.only in (None, "repair"):
        near, far = (repair(ms, options.values // len(SERIES) // FIELDS) for ms in (NEAR_MS, options.ms))
        print(f"repair: {far:.0f} values/s at {options.ms} ms, and {near:.0f} at {NEAR_MS} ms;",
              "goal two thirds:", verdict(far >= REPAIR_GOAL * near))
    if options.only in (None, "drain"):
        near, far = drain(0, options.shards), drain(options.ms, options.shards)
        print(f"drain: {far:.0f} s at {options.ms} ms, and {near:.0f} s without delay;",
              f"goal {DRAIN_GOAL} times:", verdict(far <= DRAIN_GOAL * near))
    if options.only in (None, "failover"):
        servers, statements = zip(*(fail_over(options.ms) for _ in range(3)), strict=True)
        print(f"failover: the servers pause for {min(servers):.1f} to {max(servers):.1f} s, and a node's statement",
              f"takes {min(statements):.1f} to {max(statements):.1f} s")


if __name__ == "__main__":
    main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Drains or refills a data node with many small old shards, and shows how the cost grows with their number."""
import argparse
import json
import os
import time

from move_bench import START, verdict
from move_rig import DATABASE, cpu_seconds

import data_node  # isort: skip
import process_cluster as pc  # isort: skip

HOUR = 3600 * 10**9
POINTS = 100
GOAL_SHARDS, GOAL_SECONDS = 1000, 360
#: How much the CPU time per shard may grow from the smallest to the largest run, if the cost is linear.
GROWTH_GOAL = 1.5


def must(cluster: pc.Cluster, *words: str) -> str:
    done = cluster.ctl(*words, bind=cluster.leader().http)
    done.check_returncode()
    return str(done.stdout)


def fill(node: data_node.DataNode, shards: int, copies: int) -> None:
    node.query(f"CREATE DATABASE {DATABASE} WITH DURATION INF REPLICATION {copies} SHARD DURATION 1h NAME rp")
    for hour in range(shards):
        node.write(DATABASE, data_node.points(POINTS, START + hour * HOUR), consistency="all")
    for shard in node.shards():
        node.flush_shard(shard)


def refill(cluster: pc.Cluster, source: data_node.DataNode, emptied: data_node.DataNode, shards: int) -> float:
    """Returns the CPU seconds of the leader and both nodes."""
    for node in (source, emptied):
        must(cluster, "add-data", node.tcp)
    fill(source, shards, 2)
    pc.wait_for("the leader marks the disks", lambda: source.markers() and emptied.markers(), 60, 0.5)
    must(cluster, "show", "-v")
    emptied.kill()
    emptied.wipe()

    leader = cluster.leader()
    workers = (leader, source, emptied.start())
    before, began = sum(map(cpu_seconds, workers)), time.monotonic()
    pc.wait_for("the refill starts", lambda: leader.get_json("/jobs")["jobs"], 120, 0.1)
    disowned = time.monotonic() - began
    pc.wait_for("the refill ends", lambda: leader.get_json("/jobs?id=1&limit=1")["finished"], 3600, 1)
    used = sum(map(cpu_seconds, workers)) - before

    state = leader.get_json("/jobs?id=1&tasks=notable&limit=5")
    if state["state"] != "done" or emptied.count(DATABASE, timeout=120) != shards * POINTS:
        raise pc.ClusterError(f"the refill did not succeed: {state}")
    print(f"{shards} shards: disowned after {disowned:.1f} s, refilled after {time.monotonic() - began:.0f} s;",
          f"CPU {used:.1f} s; the emptied node was listed {emptied.listings()} times", flush=True)
    return used


def drain(cluster: pc.Cluster, source: data_node.DataNode, destination: data_node.DataNode, shards: int) -> float:
    """Returns the CPU seconds of the leader and both nodes."""
    must(cluster, "add-data", source.tcp)
    fill(source, shards, 1)
    must(cluster, "add-data", destination.tcp)

    leader = cluster.leader()
    workers = {"leader": leader, "source": source, "destination": destination}
    before, began = {name: cpu_seconds(process) for name, process in workers.items()}, time.monotonic()
    job = json.loads(must(cluster, "drain", source.tcp, "-y", "-o", "json"))["job"]
    pc.wait_for("the drain ends", lambda: leader.get_json(f"/jobs?id={job}&limit=1")["finished"], 3600, 1)
    seconds = time.monotonic() - began
    used = {name: cpu_seconds(process) - before[name] for name, process in workers.items()}

    state = leader.get_json(f"/jobs?id={job}&tasks=notable&limit=5")
    if state["state"] != "done" or source.shards() or destination.count(DATABASE, timeout=120) != shards * POINTS:
        raise pc.ClusterError(f"the drain did not succeed: {state}")
    print(f"{shards} shards: {seconds:.0f} s; CPU:", ", ".join(f"{name} {cpu:.1f} s" for name, cpu in used.items()))
    if shards == GOAL_SHARDS:
        print(f"goal {GOAL_SECONDS} s:", verdict(seconds < GOAL_SECONDS))
    return sum(used.values())


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench drain", description=__doc__)
    parser.add_argument("-bin", required=True, help=argparse.SUPPRESS)
    parser.add_argument("-shards", type=int, nargs="+", default=[250, GOAL_SHARDS])
    parser.add_argument("-refill", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_args()
    program = data_node.real_program() or data_node.fake_program(options.bin)
    print("data nodes:", "real" if program.is_real else "fake", flush=True)
    per_shard = []
    for shards in sorted(options.shards):
        with pc.Cluster(options.bin) as cluster:
            for server in cluster.nodes:
                server.environment["INFLUXDB_SHARDS_AUTO_REFILL"] = "true"
            cluster.form()
            source, destination = (data_node.DataNode(program, os.path.join(cluster.root, name))
                                   for name in ("source", "destination"))
            try:
                run = refill if options.refill else drain
                per_shard.append(run(cluster, source.start(), destination.start(), shards) / shards)
            finally:
                source.kill()
                destination.kill()
    if len(per_shard) > 1:
        print("CPU per shard:", ", ".join(f"{1000 * cpu:.0f} ms" for cpu in per_shard) + f"; goal {GROWTH_GOAL} times:",
              verdict(per_shard[-1] <= GROWTH_GOAL * per_shard[0]))


if __name__ == "__main__":
    main()

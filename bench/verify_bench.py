# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Verifies many small shards with default settings, and measures what the leader then reads and uses."""
import argparse
import os
import re
import time

from drain_bench import HOUR, must
from move_bench import START, verdict
from move_rig import DATABASE, cpu_seconds

import data_node  # isort: skip
import process_cluster as pc  # isort: skip

#: Of one core.
CPU_GOAL = 0.02


def metric(server: pc.Node, name: str) -> float:
    text = pc.request(server.http, "GET", "/metrics")[2].decode()
    found = re.search(rf"^almanac_{re.escape(name)} (\S+)", text, re.MULTILINE)
    if found is None:
        raise pc.ClusterError(f"no metric {name}")
    return float(found[1])


def rest(name: str, leader: pc.Node, seconds: int) -> None:
    read, cpu = metric(leader, "verify_read_bytes_total"), cpu_seconds(leader)
    time.sleep(seconds)
    share = (cpu_seconds(leader) - cpu) / seconds
    read = metric(leader, "verify_read_bytes_total") - read
    print(f"{name}: read {read:.0f} bytes in {seconds} s; goal 0:", verdict(read == 0))
    print(f"{name}: {share:.2%} of a core; goal {CPU_GOAL:.0%}:", verdict(share < CPU_GOAL), flush=True)


def measure(cluster: pc.Cluster, nodes: list[data_node.DataNode], shards: int, seconds: int) -> None:
    for node in nodes:
        must(cluster, "add-data", node.start().tcp)
    nodes[0].query(f"CREATE DATABASE {DATABASE} WITH DURATION INF REPLICATION 2 SHARD DURATION 1h NAME rp")
    began = time.monotonic()
    for hour in range(shards):
        nodes[0].write(DATABASE, data_node.points(20, START + hour * HOUR), consistency="all")
    leader = cluster.leader()
    pc.wait_for("all are verified", lambda: metric(leader, 'shards_compared{result="verified"}') == shards, 7200, 2)
    print(f"{shards} shards written and verified in {time.monotonic() - began:.0f} s, "
          f"reading {metric(leader, 'verify_read_bytes_total') / 1e6:.1f} MB", flush=True)
    rest("at rest", leader, seconds)
    successor = next(server for server in cluster.nodes if server is not leader)
    must(cluster, "transfer-leader", successor.http)
    rest("new leader", successor, seconds)
    if metric(successor, 'shards_compared{result="verified"}') != shards:
        raise pc.ClusterError("the new leader does not report all shards as verified")


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench verify", description=__doc__)
    parser.add_argument("-bin", required=True, help=argparse.SUPPRESS)
    parser.add_argument("-shards", type=int, default=5000)
    parser.add_argument("-seconds", type=int, default=90)
    options = parser.parse_args()
    program = data_node.real_program() or data_node.fake_program(options.bin)
    print("data nodes:", "real" if program.is_real else "fake", flush=True)
    with pc.Cluster(options.bin) as cluster:
        cluster.form()
        nodes = [data_node.DataNode(program, os.path.join(cluster.root, name)) for name in ("data1", "data2")]
        try:
            measure(cluster, nodes, options.shards, options.seconds)
        finally:
            for node in nodes:
                node.kill()


if __name__ == "__main__":
    main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""What a start, a snapshot, the management commands and a rebalance cost with many databases that are kept together."""
import time
from collections.abc import Callable

import scenario
import wide_kit
from move_rig import process_number
from wide_status import cpu_ms

import data_node  # isort: skip
import process_cluster as pc  # isort: skip

SETTINGS = data_node.Settings(continuous_query_interval="1h")
COMMANDS = ("status", "show", "show-shards", "placement", "min-replicas", "usage", "rebalance -dry-run",
            "heal -dry-run",
            "truncate-shards -dry-run", "placement together -db db0", "min-replicas 1 -db db0")


def new_cluster() -> scenario.Cluster:
    return wide_kit.one_server(verify_interval="0s", move_grace="500ms").form()


def add_databases(cluster: scenario.Cluster, count: int) -> None:
    policy = {"Name": "rp", "Duration": 0, "ShardGroupDuration": scenario.DAY, "ReplicaN": 2}
    for number in range(count):
        cluster.write_command("CreateDatabase", Name=f"db{number}", RetentionPolicy=policy)
        cluster.write_command("CreateShardGroup", Database=f"db{number}", Policy="rp", Timestamp=scenario.START)


def start_mib(cluster: scenario.Cluster) -> float:
    """Replays the log, and returns the peak of the memory."""
    (server,) = cluster.nodes
    applied = server.state()["applied"]
    server.kill()
    server.start()
    pc.wait_for("the replay", lambda: server.state()["applied"] >= applied, 120)
    return process_number(server, "status", "VmHWM") / 1024


def with_databases(count: int) -> dict[str, float]:
    with new_cluster() as spread:
        spread.place_as_the_reference()
        spread.join_data(4, SETTINGS)
        for node in spread.data:
            node.kill()
        add_databases(spread, count)
        spread_mib = start_mib(spread)
    with new_cluster() as cluster:
        (server,) = cluster.nodes

        def cost(work: Callable[[], object]) -> float:
            before = cpu_ms(server)
            work()
            return 1000 * (cpu_ms(server) - before) / count
        # Each running node would fetch the whole metadata after each command.
        for node in cluster.join_data(4, SETTINGS):
            node.kill()
        costs = {"creating a database and its group": cost(lambda: add_databases(cluster, count))}
        mib = start_mib(cluster)
        costs["a start"] = 1000 * cpu_ms(server) / count
        server.settings = {"snapshot-log-bytes": 65536}
        start_mib(cluster)
        pc.wait_for("a snapshot", lambda: wide_kit.metrics(cluster)["almanac_snapshot_bytes"], 60)
        costs["a start and a snapshot"] = 1000 * cpu_ms(server) / count
        for node in cluster.data:
            node.start()
        costs["the metadata for a data node"] = cost(lambda: pc.request(server.http, "GET", "/?index=0"))
        for words in COMMANDS:
            def run(words: str = words) -> None:
                for _ in range(100_000 // count // 10):
                    done = cluster.ctl(*words.split())
                    assert done.returncode == 0 or words == "status", done
            costs[words] = cost(run) / (100_000 // count // 10)
    print(f"{count} databases: a start needs {mib:.0f} MiB, and {spread_mib:.0f} MiB if they are spread; "
          "goal: at most 1.5 times")
    return {f"{name}: ms of CPU per 1,000 databases": ms for name, ms in costs.items()}


def rebalancing(count: int) -> dict[str, float]:
    with new_cluster() as cluster:
        nodes = cluster.join_data(3, SETTINGS)
        for node in nodes:
            node.pause()
        add_databases(cluster, count)
        for node in nodes:
            node.resume()
        pc.wait_for("the metadata", lambda: f"db{count - 1}" in nodes[0].databases(), 60)
        for number in range(count):
            nodes[0].write(f"db{number}", [f"m,s={n} v={n}i {scenario.START + n}" for n in range(50)],
                           consistency="all")
        cluster.join_data(1, SETTINGS)
        began, before = time.monotonic(), cpu_ms(cluster.nodes[0])
        shards = wide_kit.run_job(cluster, "rebalance")
        seconds, cpu = time.monotonic() - began, cpu_ms(cluster.nodes[0]) - before
    print(f"{count} databases: {shards} shards moved in {seconds:.1f} s")
    return {"rebalance: ms per shard": 1000 * seconds / shards,
            "rebalance: ms of the leader's CPU per shard": cpu / shards}

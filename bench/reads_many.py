# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Measures what the leader reads until the last of ten large shards has its second replica back."""
import contextlib
import os
import shutil
import subprocess
import time
from pathlib import Path

from move_bench import verdict
from move_rig import DATABASE, GRACE_SECONDS, make_certificate
from verify_bench import metric

import data_node  # isort: skip
import process_cluster as pc  # isort: skip

WEEK = 7 * 86400 * 10**9
#: A Monday, on which a weekly shard group begins.
START = 19674 * 86400 * 10**9
SHARDS = 10
#: Each shard has 24 MB.
SERIES, TIMES, INTERVAL = 100, 3600, 160 * 10**9
#: A heal is overdue after a minute, so at this rate its last shards join one by one.
READ_RATE = 1_500_000
GOAL = 1.25
PATIENCE_SECONDS = 3600


def fill(bin_dir: str, owners: list[data_node.DataNode]) -> list[int]:
    """Gives the owners equal values in different files. Returns the shards."""
    owners[0].query(f"CREATE DATABASE {DATABASE} WITH REPLICATION 2 SHARD DURATION 1w NAME rp")
    for week in range(SHARDS):
        owners[0].write(DATABASE, f"cpu load=0 {START + week * WEEK}", consistency="all")
    shards = sorted(owners[0].shards())
    for layout, node in enumerate(owners, 1):
        for shard in shards:
            node.wipe_shard(shard)
        node.stop()
        for week, shard in enumerate(shards):
            home = Path(node.data_dir, DATABASE, "rp", str(shard))
            home.mkdir(parents=True)
            numbers = (SERIES, TIMES, START + week * WEEK, INTERVAL, layout, 0)
            subprocess.check_output([os.path.join(bin_dir, "almanac-write-shard"), str(home), *map(str, numbers)])
            for age, path in enumerate(sorted(home.iterdir(), reverse=True), 1):
                os.utime(path, (time.time() - 60 * age,) * 2)
        node.start()
    return shards


def wait_verified(server: pc.Node) -> None:
    pc.wait_for("all shards are verified", lambda: metric(server, 'shards_compared{result="verified"}') == SHARDS,
                PATIENCE_SECONDS, 1)


def read_bytes(server: pc.Node) -> float:
    return float(metric(server, "job_read_bytes_total") + metric(server, "verify_read_bytes_total"))


def owns_all(server: pc.Node, node: data_node.DataNode) -> bool:
    return all(node.tcp in (owner["tcpAddr"] for owner in shard["owners"]) for shard in server.get_json("/show-shards"))


def measure_many(name: str, bin_dir: str, program: data_node.Program, index: str, uses_tls: bool) -> None:
    """`name` is "heal-many" or "refill-many"."""
    with pc.Cluster(bin_dir, 1) as cluster, contextlib.ExitStack() as stack:
        server, files = cluster.nodes[0], make_certificate(cluster.root) if uses_tls else None
        server.environment.update(INFLUXDB_SHARDS_MOVE_GRACE=f"{GRACE_SECONDS}s", INFLUXDB_SHARDS_VERIFY_INTERVAL="0s",
                                  INFLUXDB_SHARDS_MERGE_READ_RATE=str(READ_RATE), INFLUXDB_SHARDS_VERIFY_RATE="0")
        if files:
            server.settings = {"data-use-tls": True, "https-ca-certificate": files[0]}
        cluster.form()
        settings = data_node.Settings(quick_handoff=True, tcp_tls=files, index=index)
        kept, lost, spare = (data_node.DataNode(program, os.path.join(cluster.root, each), settings) for each in "abc")
        for node in (kept, lost, spare):
            stack.callback(node.kill)
        for node in (kept, lost):
            cluster.ctl("add-data", node.start().tcp).check_returncode()
        shards = fill(bin_dir, [kept, lost])
        size = sum(kept.shards()[shard]["size"] for shard in shards)
        server.stop()
        del server.environment["INFLUXDB_SHARDS_VERIFY_INTERVAL"]
        wait_verified(server.start())
        before, began = read_bytes(server), time.monotonic()
        lost.kill()
        if name == "heal-many":
            target = spare
            cluster.ctl("add-data", spare.start().tcp).check_returncode()
        else:
            target = lost
            for part in ("data", "wal"):
                shutil.rmtree(os.path.join(lost.root, part))
            lost.start()
        pc.wait_for("a job begins", lambda: cluster.ctl("heal", "-y") and server.get_json("/jobs")["jobs"], 60, 1)
        pc.wait_for("the last replica joins", lambda: owns_all(server, target), PATIENCE_SECONDS, 0.1)
        joined, seconds = (read_bytes(server) - before) / size, time.monotonic() - began
        pc.wait_for("the job ends", lambda: all(job["finished"] for job in server.get_json("/jobs")["jobs"]),
                    PATIENCE_SECONDS, 1)
        server.get_json("/cluster-status?refresh=true", timeout=60)
        wait_verified(server)
        print(f"{name:17}{size / 1e6:6.0f} MB {seconds:6.1f} s; read {joined:5.2f}x until the last join, and "
              f"{(read_bytes(server) - before) / size:.2f}x until all are verified; goal {GOAL}x:",
              verdict(joined <= GOAL), flush=True)

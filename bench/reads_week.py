# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Measures what seven nightly backups make two real data nodes read, in multiples of the week's data."""
import contextlib
import dataclasses
import json
import os
import random
import time
from collections.abc import Iterator
from typing import Any

from move_bench import verdict
from move_rig import DATABASE, make_certificate, process_number, ten_times_a_second

import data_node  # isort: skip
import process_cluster as pc  # isort: skip

DAY = 86400 * 10**9
#: A Monday, on which a weekly shard group begins.
START = 19674 * DAY
NIGHTS = 7
HOSTS = 100
FIELDS = ("user", "system", "idle", "nice", "iowait", "irq", "softirq", "steal", "guest", "guest_nice")
#: What a node stores for one percentage with all its digits.
VALUE_BYTES = 10
TIMES_PER_WRITE = 50
PATIENCE_SECONDS = 3600
#: The week is far smaller than a real one, so the cache is too. The nodes then cut and compact their files each day.
DATA_SETTINGS = {"cache-snapshot-memory-size": "2m", "compact-throughput": "1g", "compact-throughput-burst": "1g"}


@dataclasses.dataclass
class Schedule:
    """A nightly backup with its own directory."""

    name: str
    flags: list[str]
    goal: float
    #: The bytes that the nodes have read, and the size of a replica, in each night.
    nights: list[tuple[int, int]] = dataclasses.field(default_factory=list)
    seconds: float = 0


class Agents:
    """Writes the measurement `cpu` as Telegraf does."""

    def __init__(self, node: data_node.DataNode) -> None:
        self.node, self.values, self.last = node, 0, START
        self.generator = random.Random(1)
        self.samples = [",".join(f"usage_{name}={self.generator.uniform(0, 100)}" for name in FIELDS)
                        for _ in range(50_000)]

    def write(self, times: range, hosts: int = HOSTS) -> None:
        lines = [f"cpu,cpu=cpu-total,host=server-{host} {self.generator.choice(self.samples)} {when}"
                 for when in times for host in range(hosts)]
        self.node.write(DATABASE, lines, consistency="all", timeout=PATIENCE_SECONDS)
        self.values, self.last = self.values + len(lines) * len(FIELDS), times[-1]

    def write_day(self, day: int, count: int) -> None:
        times = range(START + day * DAY, START + (day + 1) * DAY, DAY // count)[:count]
        for first in range(0, count, TIMES_PER_WRITE):
            self.write(times[first:first + TIMES_PER_WRITE])

    def continuing(self) -> contextlib.AbstractContextManager[None]:
        """Writes 1,000 values per second."""
        return ten_times_a_second(lambda: self.write(range(self.last + 1, self.last + 2), hosts=10))


def answer(cluster: pc.Cluster, command: str, *words: str) -> Any:
    done = cluster.ctl(command, "-o", "json", *words, timeout=PATIENCE_SECONDS)
    if done.returncode != 0:
        raise pc.ClusterError(f"influxd-ctl {command} {' '.join(words)}: {done.stdout}{done.stderr}")
    return json.loads(done.stdout)


@contextlib.contextmanager
def started_owners(cluster: pc.Cluster, program: data_node.Program, index: str,
                   files: tuple[str, str] | None) -> Iterator[list[data_node.DataNode]]:
    """Verification is off, so that only the backups read."""
    (server,) = cluster.nodes
    server.environment["INFLUXDB_SHARDS_VERIFY_INTERVAL"] = "0s"
    server.environment["INFLUXDB_SHARDS_NODE_STATISTICS"] = "on"
    if files:
        server.settings = {"data-use-tls": True, "https-ca-certificate": files[0]}
    cluster.form()
    settings = data_node.Settings(quick_handoff=True, tcp_tls=files, index=index, extra={"data": DATA_SETTINGS})
    nodes = [data_node.DataNode(program, os.path.join(cluster.root, name), settings) for name in "ab"]
    try:
        for node in nodes:
            answer(cluster, "add-data", node.start().tcp)
        nodes[0].query(f"CREATE DATABASE {DATABASE} WITH REPLICATION 2 SHARD DURATION 1w NAME rp")
        yield nodes
    finally:
        for node in nodes:
            node.kill()


def settled_size(nodes: list[data_node.DataNode]) -> int:
    """Flushes the day's points, waits for their compactions, and returns the size of the smaller replica."""
    (shard,) = nodes[0].shards()
    for node in nodes:
        node.flush_shard(shard)

    def files() -> list[list[str]]:
        return [node.shard_files(DATABASE, shard) for node in nodes]

    def is_settled() -> bool:
        before = files()
        time.sleep(1.5)  # A node plans its compactions once a second.
        return before == files() and not any(name.endswith(".tsm.tmp") for names in before for name in names)
    pc.wait_for("the compactions have ended", is_settled, PATIENCE_SECONDS, 0)
    return min(int(node.shards()[shard]["size"]) for node in nodes)


def back_up(cluster: pc.Cluster, nodes: list[data_node.DataNode], schedule: Schedule, agents: Agents) -> None:
    def bytes_read() -> int:
        return sum(process_number(node, "io", "rchar") for node in nodes)

    size = settled_size(nodes)
    with agents.continuing():
        time.sleep(0.5)
        before, began = bytes_read(), time.monotonic()
        backup = answer(cluster, "backup", *schedule.flags, "-keep", "1", os.path.join(cluster.root, schedule.name))
        schedule.nights.append((bytes_read() - before, size))
        schedule.seconds += time.monotonic() - began
    if backup["copied"] != 1 or bool(backup["uncompared"]) != ("-skip-compare" in schedule.flags):
        raise pc.ClusterError(f"{schedule.name} did not do what it measures: {backup}")


def measure_week(bin_dir: str, program: data_node.Program, index: str, uses_tls: bool, megabytes: int = 190) -> None:
    """Prints a line for the default backup, and one for -skip-compare. `megabytes` is the final size of a replica."""
    with pc.Cluster(bin_dir, 1) as cluster:
        files = make_certificate(cluster.root) if uses_tls else None
        tls = ["-data-tls", "-ca-file", files[0]] if files else []
        schedules = [Schedule("week-skip-compare", [*tls, "-skip-compare"], 5), Schedule("week", tls, 20)]
        with started_owners(cluster, program, index, files) as nodes:
            agents, acknowledged = Agents(nodes[0]), {}
            for day in range(NIGHTS):
                agents.write_day(day, megabytes * 10**6 // (VALUE_BYTES * NIGHTS * HOSTS * len(FIELDS)))
                for schedule in schedules:
                    acknowledged[schedule.name] = agents.values
                    back_up(cluster, nodes, schedule, agents)
            for name, values in acknowledged.items():
                saved = answer(cluster, "restore", "-merge", "-dry-run", "-db", DATABASE, *tls,
                               os.path.join(cluster.root, name))["values"]
                if not values <= saved <= agents.values:
                    raise pc.ClusterError(f"the last backup of {name} has {saved} of {values} values")
    for schedule in reversed(schedules):
        week = schedule.nights[-1][1]
        reads = sum(read for read, _ in schedule.nights) / week
        nights = " ".join(f"{read / size:.1f}" for read, size in schedule.nights)
        print(f"{schedule.name:17}{week / 1e6:6.0f} MB {schedule.seconds:6.1f} s; each night, of its size: {nights}; "
              f"read {reads:5.2f}x; goal {schedule.goal}x:", verdict(reads <= schedule.goal), flush=True)

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Three meta servers and two real data nodes, and the measurements that the move benchmark takes on them."""
import collections
import contextlib
import dataclasses
import json
import os
import re
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path[:0] = [os.path.join(ROOT, folder) for folder in ("scripts/lib", "scripts/lib/nodes")]

import data_node  # noqa: E402
import process_cluster as pc  # noqa: E402

DATABASE = "db"
GRACE_SECONDS = 0.1
#: Makes a shard cold within seconds of its last write.
DATA_SETTINGS = {"index-version": "inmem", "cache-snapshot-memory-size": "128m",
                 "cache-snapshot-write-cold-duration": "2s", "compact-full-write-cold-duration": "5s",
                 "compact-throughput": "1g", "compact-throughput-burst": "1g"}

Process = pc.Node | data_node.DataNode


def process_path(process: Process, name: str) -> str:
    if process.process is None:
        raise pc.ClusterError(f"{process.name} is not running")
    return f"/proc/{process.process.pid}/{name}"


def process_number(process: Process, name: str, key: str) -> int:
    with open(process_path(process, name), encoding="utf-8") as file:
        return int(re.findall(rf"^{key}:\s+(\d+)", file.read(), re.MULTILINE)[0])


def cpu_seconds(process: Process) -> float:
    with open(process_path(process, "stat"), encoding="utf-8") as file:
        user, system = file.read().rsplit(")", 1)[1].split()[11:13]
    return (int(user) + int(system)) / os.sysconf("SC_CLK_TCK")


def term_of(server: pc.Node) -> int:
    metrics = pc.request(server.http, "GET", "/metrics")[2].decode()
    return int(re.findall(r"^almanac_raft_term (\d+)", metrics, re.MULTILINE)[0])


@dataclasses.dataclass
class Move:
    #: Without two graces.
    seconds: float
    steps: dict[str, float]
    leader_cpu: float
    nodes_cpu: float


@dataclasses.dataclass
class Rig:
    """`source` holds the shard. `destination` joins the cluster in `settle`, so that it owns nothing before."""

    cluster: pc.Cluster
    source: data_node.DataNode
    destination: data_node.DataNode

    def must(self, *words: str) -> str:
        done = self.cluster.ctl(*words, bind=self.cluster.leader().http)
        if done.returncode != 0:
            raise pc.ClusterError(f"influxd-ctl {' '.join(words)}: {done.stdout}{done.stderr}")
        return str(done.stdout)

    def settle(self) -> int:
        """Waits until the source's shards are cold, adds the destination, and returns the newest shard."""
        pc.wait_for("the shards are cold",
                    lambda: all(shard["state"] == "cold" for shard in self.source.shards().values()), 3600, 0.5)
        self.must("add-data", self.destination.tcp)
        self.destination.wait_up()
        return max(self.source.shards())

    def bare_copy(self, shard: int) -> float:
        """The seconds that a CopyShard takes. The copy is removed again."""
        began = time.monotonic()
        self.destination.copy_shard(self.source, DATABASE, shard)
        seconds = time.monotonic() - began
        self.destination.wipe_shard(shard)
        return seconds

    def move(self, shard: int) -> Move:
        """Moves the shard, after which the two nodes have swapped their roles."""
        leader, source, destination = self.cluster.leader(), self.source, self.destination
        steps: dict[str, float] = collections.defaultdict(float)
        leader_cpu, nodes_cpu = cpu_seconds(leader), cpu_seconds(source) + cpu_seconds(destination)
        began = last = time.monotonic()
        started = self.must("move-shard", source.tcp, destination.tcp, str(shard), "-y", "-o", "json")
        path = f"/jobs?id={json.loads(started)['job']}"
        while (state := leader.get_json(path))["state"] == "running" and last - began < 3600:
            time.sleep(0.02)
            now = time.monotonic()
            steps[state["tasks"][0]["step"]] += now - last
            last = now
        move = Move(time.monotonic() - began - 2 * GRACE_SECONDS, steps, cpu_seconds(leader) - leader_cpu,
                    cpu_seconds(source) + cpu_seconds(destination) - nodes_cpu)
        if state["state"] != "done" or shard in source.shards() or shard not in destination.shards():
            raise pc.ClusterError(f"the move did not succeed: {state}")
        self.source, self.destination = destination, source
        return move

    def expect_count(self, measurement: str, expected: int) -> None:
        (counts,) = self.source.query(f"SELECT count(*) FROM {measurement}", DATABASE, timeout=600)
        if (counted := sum(count for name, count in counts.items() if name.startswith("count_"))) != expected:
            raise pc.ClusterError(f"{measurement} has {counted} of {expected} values after the moves")


def make_certificate(directory: str) -> tuple[str, str]:
    certificate, key = os.path.join(directory, "data.crt"), os.path.join(directory, "data.key")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                    "-subj", "/CN=data", "-addext", f"subjectAltName=IP:{pc.LOOPBACK}", "-keyout", key,
                    "-out", certificate], check=True, capture_output=True)
    return certificate, key


@contextlib.contextmanager
def started_rig(bin_dir: str, program: data_node.Program, uses_tls: bool = False) -> Iterator[Rig]:
    with pc.Cluster(bin_dir) as cluster:
        files = make_certificate(cluster.root) if uses_tls else None
        for server in cluster.nodes:
            server.environment["INFLUXDB_SHARDS_MOVE_GRACE"] = f"{GRACE_SECONDS}s"
            if files:
                server.settings = {"data-use-tls": True, "https-ca-certificate": files[0]}
        cluster.form()
        settings = data_node.Settings(quick_handoff=True, tcp_tls=files, extra={"data": DATA_SETTINGS})
        nodes = [data_node.DataNode(program, os.path.join(cluster.root, name), settings) for name in ("a", "b")]
        try:
            rig = Rig(cluster, nodes[0].start(), nodes[1].start())
            rig.must("add-data", rig.source.tcp)
            rig.source.query(f"CREATE DATABASE {DATABASE} WITH REPLICATION 1 SHARD DURATION 1d NAME rp")
            yield rig
        finally:
            for node in nodes:
                node.kill()


@contextlib.contextmanager
def ten_times_a_second(work: Callable[[], None]) -> Iterator[None]:
    """Repeats `work` in the background, and raises its error at the end."""
    has_ended = threading.Event()

    def repeat() -> None:
        while not has_ended.wait(0.1):
            work()

    with ThreadPoolExecutor(1) as pool:
        repeater = pool.submit(repeat)
        try:
            yield
        finally:
            has_ended.set()
        repeater.result()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Runs large operations on three local servers, and reports what each costs and whom it holds up.

docs/internals/benchmarks.md describes the method.
"""
import argparse
import contextlib
import multiprocessing
import multiprocessing.queues
import multiprocessing.synchronize
import os
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator

import stalls_state

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "scripts", "lib"))
import process_cluster as local  # noqa: E402

PING_INTERVAL = 0.02
PING_CONNECTIONS = 2   # to each server, which has two HTTP threads
PING_GOAL_MS = 100
LISTING_GOAL_SECONDS = 10
LISTING_GOAL_MB = 300
PATIENCE = 120
DATA_NODES = 4


def ping(addresses: list[str], ready: multiprocessing.synchronize.Event, end: multiprocessing.synchronize.Event,
         results: "multiprocessing.queues.Queue[list[float]]") -> None:
    """Counts each ping from the time at which it was due, so a stall delays every ping that falls into it."""
    waits: list[float] = []

    def loop(address: str, opened: threading.Event) -> None:
        with contextlib.closing(local.connect(address, PATIENCE)) as connection:
            connection.connect()
            opened.set()
            due = time.monotonic()
            while not end.is_set():
                time.sleep(max(0.0, due - time.monotonic()))
                connection.request("GET", "/ping")
                connection.getresponse().read()
                now = time.monotonic()
                while due <= now:
                    waits.append(now - due)
                    due += PING_INTERVAL
    threads = []
    for address in sorted(addresses * PING_CONNECTIONS):
        opened = threading.Event()
        threads.append(threading.Thread(target=loop, args=(address, opened)))
        threads[-1].start()
        opened.wait(PATIENCE)
    ready.set()
    for thread in threads:
        thread.join()
    results.put(sorted(waits))


def memory_mb(pid: int, field: str) -> float:
    """0 for a process that has ended."""
    with contextlib.suppress(OSError), open(f"/proc/{pid}/status", encoding="ascii") as status:
        for line in status:
            if line.startswith(field + ":"):
                return int(line.split()[1]) / 1024
    return 0


@contextlib.contextmanager
def busy_cores(per_core: int) -> Iterator[None]:
    count = per_core * len(os.sched_getaffinity(0))
    spinners = [subprocess.Popen(["sh", "-c", "while :; do :; done"]) for _ in range(count)]
    try:
        yield
    finally:
        for spinner in spinners:
            spinner.kill()
            spinner.wait()


class Bench:
    """Operations return the peak memory of their client in MB, or 0 if the client is this process."""

    def __init__(self, cluster: local.Cluster) -> None:
        self.cluster = cluster
        self.founders = list(cluster.nodes)
        self.missed = 0

    def running(self) -> list[local.Node]:
        return [node for node in self.cluster.nodes if node.alive()]

    def leader(self) -> str:
        return str(self.cluster.leader(among=self.founders).http)

    def term(self) -> int:
        return max(int(node.state()["raft_term"]) for node in self.running())

    def tool(self, *arguments: str, statuses: tuple[int, ...] = (0,)) -> float:
        command = [os.path.join(self.cluster.bin_dir, "influxd-ctl"), "-bind", self.leader(), *arguments]
        peak = 0.0
        with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                              stderr=subprocess.PIPE) as run:
            while run.poll() is None:
                peak = max(peak, memory_mb(run.pid, "VmHWM"))
                time.sleep(0.005)
            if run.returncode not in statuses:
                raise local.ClusterError(f"{' '.join(arguments)}: {run.communicate()[1].decode().strip()}")
        return peak

    def ask(self, method: str, *paths: str, body: bytes | None = None) -> float:
        for path in paths:
            status, _, answer = local.request(self.leader(), method, path, body,
                                              {"Accept-Encoding": "gzip" if method == "GET" else ""}, PATIENCE)
            if status != 200 or (path == "/execute" and not stalls_state.is_accepted(answer)):
                raise local.ClusterError(f"{method} {path} answered {status} {answer[:200]!r}")
        return 0

    def measure(self, name: str, operation: Callable[[], float], is_listing: bool = False) -> None:
        """Pings run until every server has applied the operation, and a second longer."""
        pids = [node.process.pid for node in self.running() if node.process]
        for pid in pids:
            with open(f"/proc/{pid}/clear_refs", "w", encoding="ascii") as peak:
                peak.write("5")
        resident = [memory_mb(pid, "VmRSS") for pid in pids]
        term = self.term()
        ready, end = multiprocessing.Event(), multiprocessing.Event()
        results: multiprocessing.queues.Queue[list[float]] = multiprocessing.Queue()
        addresses = [node.http for node in self.running()]
        pinger = multiprocessing.Process(target=ping, args=(addresses, ready, end, results))
        pinger.start()
        try:
            ready.wait(PATIENCE)
            began = time.monotonic()
            client_mb = operation()
            seconds = time.monotonic() - began
            self.settle()
        finally:
            end.set()
            waits = results.get(timeout=PATIENCE)
            pinger.join()
        server_mb = max(memory_mb(pid, "VmHWM") - before for pid, before in zip(pids, resident))
        p99, term_after = waits[len(waits) * 99 // 100] * 1000, self.term()
        is_met = p99 <= PING_GOAL_MS and term_after == term and (
            not is_listing or (seconds <= LISTING_GOAL_SECONDS and max(client_mb, server_mb) <= LISTING_GOAL_MB))
        self.missed += not is_met
        print(f"{name:32} {seconds:6.2f} s  tool {client_mb:4.0f} MB  server {server_mb:+5.0f} MB"
              f"  /ping p99 {p99:6.1f} ms max {waits[-1] * 1000:6.1f} ms"
              f"  term {term} -> {term_after}: {'met' if is_met else 'MISSED'}", flush=True)

    def settle(self) -> None:
        members = [node for node in self.running() if node.state()["state"] == "member"]
        local.wait_for("every member has applied the same entries",
                       lambda: len({node.state()["applied"] for node in members}) == 1, PATIENCE, 0.1)
        time.sleep(1)

    def idle(self) -> float:
        time.sleep(2)
        return 0


def run(cluster: local.Cluster, options: argparse.Namespace) -> int:
    bench = Bench(cluster.form())
    meta = [(n["id"], n["addr"], n["tcpAddr"]) for n in cluster.leader().get_json("/show-cluster")["meta"]]
    data = [f"{local.LOOPBACK}:{local.free_port()}" for _ in range(DATA_NODES)]   # Nothing listens there.
    command = stalls_state.set_data(meta, data, options.groups, options.databases, options.users)
    print(f"{options.groups:,} groups of {DATA_NODES // 2} shards, {options.databases:,} databases,"
          f" {options.users:,} users; SetData has {len(command) / 1e6:.0f} MB")
    print(f"goals: /ping p99 <= {PING_GOAL_MS} ms, no election;"
          f" listings <= {LISTING_GOAL_SECONDS} s and {LISTING_GOAL_MB} MB")
    bench.measure("idle", bench.idle)
    with busy_cores(options.spinners):
        bench.measure("idle, cores busy", bench.idle)
        for _ in range(options.repeats):
            bench.measure("SetData, cores busy", lambda: bench.ask("POST", "/execute", body=command))
    bench.measure("first full snapshot, gzip", lambda: bench.ask("GET", "/?index=0"))
    bench.measure("/user, /metrics and others", lambda: bench.ask(
        "GET", "/user", "/show-cluster", "/debug/state", "/metrics", "/data-nodes", "/shard-health"))
    bench.measure("show-shards", lambda: bench.tool("show-shards"), is_listing=True)
    bench.measure("show-shards -db", lambda: bench.tool("show-shards", "-db", "db0"), is_listing=True)
    # The plan is refused, because the data nodes are down.
    bench.measure("remove-data -dry-run", lambda: bench.tool("remove-data", "-dry-run", data[0], statuses=(0, 1)),
                  is_listing=True)
    bench.measure("truncate-shards -dry-run", lambda: bench.tool("truncate-shards", "-dry-run"), is_listing=True)
    bench.measure("truncate-shards", lambda: bench.tool("truncate-shards"))
    for address in data[:min(options.repeats, DATA_NODES - 1)]:
        bench.measure("remove-data -force", lambda: bench.tool("remove-data", "-force", "-y", address))
    cluster.nodes.append(local.Node(cluster.bin_dir, cluster.root, "joiner").start())
    bench.measure("add-meta (snapshot install)", lambda: bench.tool("add-meta", cluster.nodes[-1].http))
    return bench.missed


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--bin", required=True, help="the directory of influxd-meta and influxd-ctl")
    parser.add_argument("-groups", type=int, default=1_000_000)
    parser.add_argument("-databases", type=int, default=10_000)
    parser.add_argument("-users", type=int, default=10_000)
    parser.add_argument("-spinners", type=int, default=1, help="busy processes for each core during SetData")
    parser.add_argument("-repeats", type=int, default=3, help="runs of SetData and of remove-data -force")
    options = parser.parse_args()
    with local.Cluster(os.path.abspath(options.bin)) as cluster:
        print(f"{run(cluster, options)} missed")


if __name__ == "__main__":
    main()

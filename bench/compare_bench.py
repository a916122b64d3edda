# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Measures Almanac and other systems in turn. Prints a Markdown table of ratios; progress goes to stderr."""
import argparse
import contextlib
import dataclasses
import functools
import http.client
import os
import re
import resource
import select
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

from compare_systems import SERVERS, Etcd, Meta, System

import process_cluster as pc  # isort: skip

WATCHERS = 1000
#: What a system causes when it hangs, dies or sends an unexpected response.
FAILURES = (pc.ClusterError, OSError, http.client.HTTPException, subprocess.SubprocessError, ValueError, LookupError)
ETCD = os.path.join(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache"), "almanac-etcd-server", "etcd")


@dataclasses.dataclass
class Contender:
    name: str
    kind: type[Meta] | type[Etcd]
    program: str


@dataclasses.dataclass
class Row:
    part: str
    title: str
    measure: Callable[[System], float]
    rounds: int
    unit: str = ""   # A time, of which less is better. Empty for a rate.
    groups: int = 0   # etcd has none, and sits out.
    goal: float | None = None   # The least ratio against etcd.


def write_rate(generator: str, connections: int, milliseconds: int, system: System) -> float:
    leader = system.leader()
    before = system.index(leader)
    port = system.http[leader].split(":")[1]
    writes, seconds = map(float, subprocess.check_output(
        [generator, "window", system.protocol, port, str(connections), str(milliseconds)], timeout=120).split())
    if not writes:
        raise pc.ClusterError(f"{system.name} acknowledged no write")
    if (applied := system.index(leader) - before) < writes:
        raise pc.ClusterError(f"{system.name} acknowledged {writes:.0f} writes and applied {applied}")
    return writes / seconds


def failover_seconds(strike: signal.Signals, system: System) -> float:
    leader = system.leader()
    pc.wait_for(f"{system.name} takes a write", lambda: system.write(leader, 5))
    began = time.monotonic()
    system.processes[leader].send_signal(strike)
    # An etcd follower passes a write to the dead leader and waits, so the timeout is short.
    pc.wait_for(f"{system.name} fails over",
                lambda: any(system.write(server, 0.05) for server in SERVERS if server != leader), 30, 0.002)
    seconds = time.monotonic() - began
    system.kill(leader)
    system.start(leader)
    pc.wait_for(f"{system.name} catches up", lambda: system.index(leader) >= system.index(system.leader()), 30)
    return seconds


def fan_out_milliseconds(system: System) -> float:
    assert isinstance(system, Meta)
    leader = system.leader()
    host, port = system.http[leader].split(":")
    size, index = len(system.metadata(leader)), system.index(leader)
    with contextlib.ExitStack() as stack, select.epoll() as readable:
        sockets = {}
        for _ in range(WATCHERS):
            watcher = stack.enter_context(socket.create_connection((host, int(port)), 10))
            watcher.sendall(b"GET /?index=%d HTTP/1.1\r\nHost: bench\r\n\r\n" % index)
            watcher.setblocking(False)
            readable.register(watcher, select.EPOLLIN)
            sockets[watcher.fileno()] = watcher
        system.settle()
        left, buffer, began = dict.fromkeys(sockets, size), bytearray(2 * size), time.monotonic()
        if not system.write(leader, 60):
            raise pc.ClusterError(f"{system.name} did not take a write")
        while left:
            if not (ready := readable.poll(60)):
                raise pc.ClusterError(f"{system.name} left {len(left)} watchers without the metadata")
            for number, _ in ready:
                # The kernel discards the bytes.
                if not (count := sockets[number].recv_into(buffer, 0, socket.MSG_TRUNC)):
                    raise pc.ClusterError(f"{system.name} closed a watcher's connection")
                left[number] -= count
                if left[number] <= 0:
                    readable.unregister(number)
                    del left[number]
        seconds = time.monotonic() - began
    return 1000 * seconds


@contextlib.contextmanager
def running(contenders: list[Contender], groups: int) -> Iterator[list[System]]:
    with contextlib.ExitStack() as stack:
        root = stack.enter_context(tempfile.TemporaryDirectory(dir=os.environ.get("ALMANAC_TEST_DIR", "/var/tmp")))
        systems: list[System] = []
        for number, each in enumerate(contenders):
            if not groups or each.kind is Meta:
                systems.append(each.kind(each.name, each.program, f"{root}/{number}"))
                stack.callback(systems[-1].close)
        yield systems


def measure(row: Row, contenders: list[Contender]) -> dict[str, list[float]]:
    """A system that fails is stopped, so that it cannot disturb the others. Its list of figures is empty."""
    with running(contenders, row.groups) as systems:
        figures: dict[str, list[float]] = {system.name: [] for system in systems}

        def attempt(step: Callable[[System], None], system: System) -> None:
            try:
                if system.name in figures:
                    step(system)
            except FAILURES as error:
                print(f"{row.title}: {system.name} failed: {error}", file=sys.stderr)
                del figures[system.name]
                system.close()

        def prepare(system: System) -> None:
            if row.groups and isinstance(system, Meta):
                system.fill(row.groups)
            system.settle()

        def run_round(system: System) -> None:
            figures[system.name].append(row.measure(system))
            system.settle()

        with ThreadPoolExecutor() as pool:
            list(pool.map(functools.partial(attempt, lambda system: system.form()), systems))
        for system in systems:
            attempt(prepare, system)
        # An extra first round fills the event history, so that each later write also drops an event.
        warm_up = 0 if row.unit or row.groups else 1
        for number in range(warm_up + row.rounds):
            for system in systems[::-1 if number % 2 else 1]:
                attempt(run_round, system)
            print(f"{row.title}:", *(f"{name} {each[-1]:.2f};" for name, each in figures.items()), file=sys.stderr)
        return {system.name: figures.get(system.name, [])[warm_up:] for system in systems}


def rounded(number: float) -> str:
    """To three digits."""
    return f"{float(f'{number:.3g}'):,.0f}" if number >= 99.95 else f"{number:#.3g}"


def version(*command: str) -> str:
    return str(re.findall(r"(?:Version: |almanac)([\d.]+)", subprocess.check_output(command, text=True, timeout=30))[0])


def machine() -> str:
    with open("/proc/cpuinfo", encoding="utf-8") as file:
        models = re.findall(r"^model name\s*: (.*)", file.read(), re.M) or [os.uname().machine]
    kernel = ".".join(os.uname().release.split(".")[:2])
    return f"{os.cpu_count()} cores ({models[0]}), Linux {kernel}, load average {os.getloadavg()[0]:.1f} at the start"


def report(rows: list[Row], contenders: list[Contender]) -> bool:
    """Returns whether Almanac completed every row."""
    almanac, *others = contenders
    lines = [f"One run on {machine()}:", "",
             f"| measurement | {almanac.name} | " + " | ".join(f"against {each.name}" for each in others) + " |",
             "|---|" + "---:|" * len(contenders)]
    goals = []
    is_complete = True
    for row in rows:
        figures = measure(row, contenders)
        ours = figures[almanac.name]
        is_complete = is_complete and bool(ours)
        cells = [row.title, f"{rounded(statistics.median(ours))} {row.unit}".strip() if ours else "failed"]
        for other in others:
            ratios = [b / a if row.unit else a / b for a, b in zip(ours, figures.get(other.name, []))]
            if not ratios:
                cells.append("failed" if figures.get(other.name) == [] else "")
                continue
            cells.append(f"{rounded(statistics.median(ratios))} ×")
            if row.goal and other.kind is Etcd:
                verdict = "met" if statistics.median(ratios) >= row.goal else "MISSED"
                goals.append(f"{row.title}, against {other.name}: {cells[-1]}, rounds from {min(ratios):.2f} to "
                             f"{max(ratios):.2f} (goal >= {row.goal}): {verdict}")
        lines.append("| " + " | ".join(cells) + " |")
    print(*lines, sep="\n", flush=True)
    print("", *goals, sep="\n", file=sys.stderr)
    return is_complete


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench compare", description=__doc__)
    parser.add_argument("-bin", required=True, help=argparse.SUPPRESS)
    parser.add_argument("-etcd", default=ETCD, help="default: Debian's, which `scripts/setup bench` unpacks")
    parser.add_argument("-reference", help="the reference's influxd-meta")
    parser.add_argument("-earlier", help="influxd-meta of an earlier release")
    parser.add_argument("-only", choices=["writes", "failover", "watchers"])
    options = parser.parse_args()
    ours = os.path.join(options.bin, "influxd-meta")
    for program in (ours, options.etcd, options.reference, options.earlier):
        if program is not None and not (os.path.isfile(program) and os.access(program, os.X_OK)):
            parser.error(f"{program} is not a program")
    contenders = [Contender("Almanac", Meta, ours),
                  Contender(f"etcd {version(options.etcd, '--version')}", Etcd, options.etcd)]
    if options.reference:
        contenders.append(Contender("the reference", Meta, options.reference))
    if options.earlier:
        contenders.append(Contender(f"Almanac {version(options.earlier, 'version')}", Meta, options.earlier))

    def writes(connections: int, milliseconds: int) -> Callable[[System], float]:
        return functools.partial(write_rate, os.path.join(options.bin, "almanac-bench"), connections, milliseconds)
    rows = [Row("writes", "writes per second, 256 connections", writes(256, 1500), 9, goal=2),
            Row("writes", "the same with 100,000 shard groups", writes(256, 1500), 3, groups=100_000),
            Row("writes", "writes per second, one connection", writes(1, 700), 5),
            Row("failover", "fail-over after the leader is killed",
                functools.partial(failover_seconds, signal.SIGKILL), 9, "s", goal=7),
            Row("failover", "fail-over after the leader freezes",
                functools.partial(failover_seconds, signal.SIGSTOP), 25, "s"),
            Row("watchers", "a change reaches 1,000 watchers of 100 KB", fan_out_milliseconds, 3, "ms", groups=2_400)]
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    sys.exit(0 if report([row for row in rows if options.only in (None, row.part)], contenders) else 1)


if __name__ == "__main__":
    main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Data and checks that the scenarios for restoring points share."""
import contextlib
import json
import os
import subprocess
import threading
from collections.abc import Callable, Iterator
from typing import Any

import scenario
from scenario import DAY, START, data_node, harness, pc


def telegraf_lines(days: int = 2, hosts: int = 6, times: int = 20) -> list[str]:
    """Points with tags, and with float, integer, boolean and string fields."""
    return [line for day in range(days) for host in range(hosts) for n in range(times)
            for when in [START + day * DAY + n * 10**10]
            for line in (f"cpu,cpu=cpu-total,host=h{host} usage_idle={n * 1.5},usage_user={host + day}.25 {when}",
                         f'system,host=h{host} n_cpus={n}i,ok={n % 2 == 0},uptime_format="{day} days, {n}" {when}')]


def fill(cluster: scenario.Cluster, database: str, copies: int = 2, **shape: int) -> None:
    cluster.create_database(database, copies)
    lines = telegraf_lines(**shape)
    for at in range(0, len(lines), 5000):
        cluster.data[0].write(database, lines[at:at + 5000], consistency="all", timeout=120)


def back_up(cluster: scenario.Cluster, *flags: str, name: str = "backup") -> str:
    directory = os.path.join(cluster.root, name)
    cluster.must("backup", *flags, directory)
    return directory


def values_of(cluster: scenario.Cluster, database: str, policy: str = "rp") -> dict[Any, Any]:
    """All values of the database. Fails unless the copies of each shard are equal."""
    values: dict[Any, Any] = {}
    for shard, owners in cluster.shards(database).items():
        copies = [owner.read_shard(database, shard, policy) for owner in owners]
        if any(copy != copies[0] for copy in copies):
            raise AssertionError(f"the copies of shard {shard} differ")
        values |= copies[0]
    return values


def query_results(node: Any, database: str) -> list[list[str]]:
    """What users see. The fake cannot run these queries."""
    statements = ("SELECT * FROM cpu", "SELECT * FROM system", "SELECT sum(usage_idle) FROM cpu WHERE host = 'h1'",
                  "SHOW SERIES", "SHOW FIELD KEYS", "SHOW TAG VALUES WITH KEY = host")
    return [sorted(json.dumps(row, sort_keys=True) for row in node.query(text, database)) for text in statements]


def unowned_copies(cluster: scenario.Cluster) -> set[tuple[str, int]]:
    owned = {(owner.name, shard) for entry in cluster.metadata()["Databases"]
             for shard, owners in cluster.shards(entry["Name"]).items() for owner in owners}
    return {(node.name, shard) for node in cluster.data if node.alive() for shard in node.shards()} - owned


def open_restores(cluster: scenario.Cluster) -> list[dict[str, Any]]:
    return list(cluster.leader().get_json("/restores")["restores"])


def database_names(cluster: scenario.Cluster) -> set[str]:
    return {entry["Name"] for entry in cluster.metadata()["Databases"]}


def drop(cluster: scenario.Cluster, database: str) -> None:
    cluster.data[0].query(f'DROP DATABASE "{database}"')
    for node in cluster.data:
        pc.wait_for(f"{node.name} forgets {database}", lambda node=node: database not in node.databases(), 20, 0.05)


#: Called with a step, the moment ("before" or "after" the server has it), and the tool's process.
StepHook = Callable[[str, str, "subprocess.Popen[str]"], None]
STEP_OF_COMMAND = {1070: "begin", 1071: "hold", 1072: "finish", 1073: "abort"}


@contextlib.contextmanager
def intercepted(cluster: scenario.Cluster, hook: StepHook, *words: str) -> Iterator["subprocess.Popen[str]"]:
    """Starts influxd-ctl behind a proxy for the leader. The steps are those of STEP_OF_COMMAND, and "plan"."""
    leader, started = cluster.leader(), threading.Event()

    class Proxy(harness.Answering):
        def do_GET(self) -> None:
            self.forward("plan" if self.path.startswith("/restores?id=") else "", None)

        def do_POST(self) -> None:
            body = self.rfile.read(int(self.headers["Content-Length"]))
            (kind,) = [value for number, _, value in harness.wire.fields_of(body) if number == 1]
            self.forward(STEP_OF_COMMAND[kind], body)

        def forward(self, step: str, body: bytes | None) -> None:
            started.wait(30)
            hook(step, "before", tool)
            if tool.poll() is not None:
                return
            with contextlib.suppress(ConnectionError):
                status, headers, reply = pc.request(leader.http, self.command, self.path, body)
                hook(step, "after", tool)
                self.send_response(status)
                for name in ("Almanac-Group", "Almanac-Members"):
                    self.send_header(name, headers.get(name, ""))
                self.send_header("Content-Length", str(len(reply)))
                self.end_headers()
                self.wfile.write(reply)

    with harness.serving(Proxy) as address:
        with subprocess.Popen([os.path.join(cluster.bin_dir, "influxd-ctl"), "-bind", address, *words],
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as tool:
            started.set()
            try:
                yield tool
            finally:
                tool.kill()


def kill_at(cluster: scenario.Cluster, step: str, moment: str, *words: str) -> None:
    def hook(now: str, when: str, tool: "subprocess.Popen[str]") -> None:
        if (now, when) == (step, moment):
            tool.kill()
            tool.wait()
    with intercepted(cluster, hook, *words) as tool:
        _, errors = tool.communicate(timeout=90)
        if tool.returncode != -9:
            raise AssertionError(f"influxd-ctl ended with {tool.returncode}, not {moment} {step}: {errors}")


def index_settings(index: str) -> data_node.Settings:
    return data_node.Settings(quick_handoff=True, index=index)

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The cluster of one cell: four data nodes in their roles, two databases, and what the cell has done to them."""
import contextlib
import dataclasses
import json
import os
import subprocess
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from typing import Any

import disk_kit
import operator_kit
import scenario
from job_kit import Node
from scenario import data_node, pc

from matrix.ledger import AGES, DELETED, SHARD_DURATION, Ledger

ROLES = SOURCE, OWNER, DESTINATION, BYSTANDER = "source", "owner", "destination", "bystander"
#: The commands work on MAIN, which the source and the other owner have. The destination and the bystander own SIDE.
MAIN, SIDE = "main", "side"
POINTS = 60
#: The deadline for what must happen in the end. It allows for a loaded machine.
PATIENCE = 150


@dataclasses.dataclass(frozen=True)
class Setup:
    """How a cell's cluster differs from the plain one."""

    servers: int = 1
    #: Keys of the servers' section [shards].
    shards: Mapping[str, str] = dataclasses.field(default_factory=dict)
    #: Keys of the data nodes' section [hinted-handoff].
    handoff: Mapping[str, object] = dataclasses.field(default_factory=dict)
    has_small_disk: bool = False
    #: The index type, if only one will do.
    index: str = ""


class World:
    def __init__(self, stack: contextlib.ExitStack, setup: Setup, index: str) -> None:
        self.stack, self._setup, self._began = stack, setup, time.monotonic()
        keys = {"move-grace": "2s" if scenario.REAL else "1s", "sweep-interval": "3s", **setup.shards}
        self.cluster = stack.enter_context(operator_kit.Cluster(setup.servers, keys))
        self.settings = data_node.Settings(quick_handoff=True, index=index, continuous_query_interval="1h",
                                           extra={"hinted-handoff": setup.handoff})
        self.nodes = {role: self.cluster.new_data(self.settings) for role in ROLES}
        self.source, self.owner, self.destination, self.bystander = self.nodes.values()
        self.ledgers = {name: Ledger(name) for name in (MAIN, SIDE)}
        self.copies = {MAIN: 2, SIDE: 2}
        #: The shard of MAIN that takes the clients' writes.
        self.shard = 0
        #: What the commands' templates can name, beside the roles.
        self.names: dict[str, object] = {"root": self.cluster.root}
        #: The transcript of the cell, and its breaches of the oracle as (rule, text).
        self.lines: list[str] = []
        self.breaches: list[tuple[str, str]] = []
        #: The steps that end the cell's faults. They run last first.
        self.endings: list[Callable[[], object]] = []

        # The oracle excuses only what follows from these facts.
        #: Nodes that the cell has harmed. They may lose their clients, or fail them.
        self.harmed: set[Node] = set()
        #: Those of them whose files cannot be read or written now.
        self.stuck: set[Node] = set()
        #: Nodes that the operator has taken out of service.
        self.withdrawn: set[Node] = set()
        #: Nodes that may be `catching-up`, because a job can give them a copy that lacks queued points.
        self.lagging: set[Node] = set()
        #: Databases with a shard whose owners have all been harmed.
        self.exposed: set[str] = set()
        #: Databases of which a node has mounted an old volume.
        self.rolled_back: set[str] = set()
        #: Databases whose queries can reach an owner that hangs or lacks points, as docs/known_limits.md says.
        self.misread: set[str] = set()
        #: Commands that give up points, and that the operator accepts as advice.
        self.consents: set[str] = set()
        #: The command under test skips the usual checks.
        self.is_forced = False
        #: Odd while a node stops or starts, which can break the requests that are in flight.
        self.disturbances = 0
        self.restarts = 0
        #: A client holds its node's lock during each request.
        self.in_use = {node: threading.RLock() for node in self.nodes.values()}

    def build(self, affected: Node, copies: int, rule: str) -> None:
        """MAIN gets `copies` replicas and the placement rule `rule`."""
        self.copies[MAIN] = copies
        if self._setup.has_small_disk:
            self.stack.enter_context(disk_kit.small_disk(affected))
            self.stack.callback(affected.kill)
        for node in self.nodes.values():
            node.start(wait=False)
        self.cluster.form()
        for node in self.nodes.values():
            node.wait_up()
            self.cluster.must("add-data", node.tcp)
        for name, homes in {MAIN: (self.source, self.owner)[:copies], SIDE: (self.destination, self.bystander)}.items():
            self.cluster.create_database(name, len(homes), SHARD_DURATION)
            self.cluster.must("placement", "together", "-db", name, "-on", ",".join(node.tcp for node in homes))
            for measurement, age in (*AGES.items(), (DELETED, AGES["oldest"])):
                self.ledgers[name].write(homes[0], measurement, POINTS, "all", age)
            for node in homes:  # The deletion then leaves tombstones.
                node.flush_shard(min(self.cluster.shards(name)))
            self.delete(name)
        self.cluster.must("placement", rule, "-db", MAIN)
        self.shard = max(self.cluster.shards(MAIN))
        self.cluster.let_the_leader_see()
        self.wait_ok()

    def delete(self, database: str) -> None:
        self.ledgers[database].drop(self.source, DELETED)
        self.ledgers[database].deleted.add(DELETED)

    # The transcript.

    def note(self, text: str) -> None:
        for role, node in self.nodes.items():
            text = text.replace(node.tcp, role.upper())
        self.lines.append(f"{time.monotonic() - self._began:6.1f} {text}".replace("\n", "\n         "))

    def breach(self, rule: str, text: str) -> None:
        self.note(f"BREACH of {rule}: {text}")
        self.breaches.append((rule, self.lines[-1].split(": ", 1)[1]))

    # The operator's tools.

    def words(self, template: str) -> list[str]:
        names = {**{role: node.tcp for role, node in self.nodes.items()}, "shard": self.shard, **self.names}
        return [word.format(**names) for word in template.split()]

    def launch(self, template: str) -> subprocess.Popen[str]:
        self.note("$ " + " ".join(self.words(template)))
        servers = ",".join(server.http for server in self.cluster.nodes)
        tool = subprocess.Popen([os.path.join(self.cluster.bin_dir, "influxd-ctl"), "-bind", servers,
                                 *self.words(template)],
                                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.stack.callback(tool.kill)
        return tool

    def finish(self, tool: subprocess.Popen[str]) -> tuple[int, str]:
        output = tool.communicate(timeout=2 * PATIENCE)[0]
        self.note(f"{output[-1500:]}exit status {tool.returncode}")
        return tool.returncode, output

    def run(self, template: str) -> tuple[int, str]:
        return self.finish(self.launch(template))

    def must(self, template: str) -> str:
        status, output = self.run(template)
        if status != 0:
            raise pc.ClusterError(f"{template}: {output}")
        return output

    def start_job(self, template: str) -> int:
        return int(json.loads(self.cluster.must(*self.words(template), "-y", "-o", "json"))["job"])

    def job(self, number: int) -> dict[str, Any]:
        return dict(self.cluster.leader().get_json(f"/jobs?id={number}"))

    def status(self) -> dict[str, Any]:
        return dict(self.cluster.leader().get_json("/cluster-status", timeout=30))

    def wait_status(self, what: str, holds: Callable[[dict[str, Any]], object]) -> None:
        def is_reached() -> bool:
            if not holds(found := self.status()):
                raise ValueError([reason["text"] for reason in found["reasons"]])
            return True
        pc.wait_for(what, is_reached, PATIENCE, 1)
        self.note("status: " + what)

    def wait_reason(self, code: str) -> None:
        self.wait_status(code, lambda found: code in {reason["code"] for reason in found["reasons"]})

    def wait_ok(self) -> None:
        self.wait_status("ok", lambda found: found["verdict"] == "ok")

    def readiness(self, node: Node) -> tuple[bool, str]:
        """As a load balancer sees it."""
        server = next(server for server in self.cluster.nodes if server.alive())
        status, _, body = pc.request(server.http, "GET", "/data-ready?node=" + node.tcp)
        return status != 409, json.loads(body)["reason"]

    # Nodes and their shards.

    def members(self) -> list[Node]:
        addresses = {entry["TCPAddr"] for entry in self.cluster.metadata()["DataNodes"]}
        return [node for node in self.cluster.data if node.tcp in addresses]

    def usable(self) -> list[Node]:
        return [node for node in self.members() if node.alive() and node not in self.stuck]

    def database_of(self, node: Node) -> str:
        """The database that the node had at first."""
        return MAIN if node in (self.source, self.owner) else SIDE

    def harm(self, node: Node, misleads: bool = False) -> None:
        self.harmed.add(node)
        for name in self.ledgers:
            shards = self.cluster.shards(name).values()
            if any(set(owners) <= self.harmed for owners in shards):
                self.exposed.add(name)
            if misleads and any(node in owners for owners in shards):
                self.misread.add(name)

    def after(self, seconds: float, action: Callable[[], object]) -> Callable[[], None]:
        """Runs the action on a timer. Returns a function that waits for it."""
        timer = threading.Timer(seconds, action)
        timer.start()
        self.stack.callback(timer.cancel)
        return timer.join

    @contextlib.contextmanager
    def disturbing(self, node: Node) -> Iterator[None]:
        with self.in_use.setdefault(node, threading.RLock()):
            self.disturbances += 1
            try:
                yield
            finally:
                self.disturbances += 1

    def stop(self, node: Node) -> None:
        """Stops the node between two requests of its client."""
        with self.disturbing(node):
            time.sleep(0.5)  # A node acknowledges a write before it has passed it on to every owner.
            node.kill() if node in self.stuck else node.stop()
        self.note(f"{node.tcp} has stopped")

    def start(self, node: Node) -> None:
        with self.disturbing(node):
            self.restarts += 1
            node.start()
        self.note(f"{node.tcp} has started")

    def restart(self, node: Node, while_down: Callable[[], object] = lambda: None) -> None:
        self.stop(node)
        while_down()
        self.start(node)
        self.stuck.discard(node)

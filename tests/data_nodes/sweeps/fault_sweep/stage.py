# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A cluster whose data nodes run under injectors, and the databases of one batch."""
import contextlib
import dataclasses
import http.client
import os
import pathlib
import subprocess
import time
from collections.abc import Sequence
from typing import Any

import operator_kit
import scenario
import status_kit
from scenario import data_node, gated_node, pc, redirected_gateway

from fault_sweep.cases import Case, Sites
from fault_sweep.injector import Injector, Watch
from fault_sweep.subject import FILES, UNFLUSHED, Subject

#: What a request to a broken node raises.
NODE_ERRORS = (OSError, ValueError, http.client.HTTPException)
#: Without verification, every stream belongs to the operation, so a case can be repeated.
KEYS = {"move-grace": "200ms", "verify-interval": "0s", "node-statistics": "on", "sweep-interval": "2s"}
#: Each file call waits for the injector, so on busy cores a write that creates an index can outlast the default.
SETTINGS = dataclasses.replace(operator_kit.QUICK, extra={"coordinator": {"write-timeout": "1m"}})
#: A starting node that makes no call for this long has hung.
SILENT_SECONDS = 4
#: The leader records that a shard has points this soon after it has listed it. No route shows the record.
RECORDING_SECONDS = 4


def _hold_of(node: data_node.DataNode, subject: Subject) -> pathlib.Path:
    """The node does not compact the copy while this file exists."""
    return pathlib.Path(node.data_dir, subject.database, "rp", str(subject.shard), "do_not_compact")


class _InjectedNode(data_node.DataNode):
    """A process can have only one seccomp listener, so its gateway needs a redirect instead of `rebind`."""

    pool_idle_time = gated_node.GatedNode.pool_idle_time

    def __init__(self, root: str, settings: data_node.Settings) -> None:
        super().__init__(scenario.REAL, root, settings)
        self.injector = Injector(root)
        self.gateway = redirected_gateway.RedirectedGateway(scenario.harness.BIN, self)

    def _launcher(self) -> list[str]:
        return list(self.injector.prefix)


class Stage(contextlib.ExitStack):
    def __init__(self, cases: Sequence[Case]) -> None:
        super().__init__()
        self.plan = cases[0].plan
        suffix = "restored" if self.plan.operation == "restore" else ""
        self.subjects = [Subject(case, f"case{n}", f"case{n}{suffix}") for n, case in enumerate(cases)]
        self.cluster = operator_kit.Cluster(1, KEYS)
        #: By role.
        self.nodes: dict[str, data_node.DataNode] = {}
        self.injectors: dict[str, Injector] = {}

    def prepare(self) -> None:
        """The destination joins last, so each database has one shard, on the other nodes."""
        self.enter_context(self.cluster).form()
        for role in self.plan.owners:
            self._join(role)
        source = self.nodes["source"]
        for subject in self.subjects:
            self.cluster.create_database(subject.database, self.plan.replicas)
            for numbers in FILES:
                subject.write(source, numbers)
                if not subject.shard:
                    (subject.shard,) = self.cluster.shards(subject.database)
                if self.plan.state == "at-rest" and numbers is FILES[1]:
                    subject.delete(source)
                for node in self.nodes.values():
                    node.flush_shard(subject.shard)
            if self.plan.state != "at-rest":
                subject.write(source, UNFLUSHED)
            for node in self.nodes.values() if self.plan.state == "backlogged" else ():
                _hold_of(node, subject).touch()
        if "destination" in self.plan.roles:
            self._join("destination")
        self.wait_listed()
        if self.plan.begins == "start":
            time.sleep(RECORDING_SECONDS)

    def _join(self, role: str) -> None:
        node = self.nodes[role] = _InjectedNode(os.path.join(self.cluster.root, role),
                                                dataclasses.replace(SETTINGS, index=self.plan.index))
        self.cluster.data.append(node)
        self.cluster.gateways.append(node.gateway)
        self.injectors[role] = self.enter_context(node.injector)
        self.callback(node.gateway.remove)
        self.callback(node.kill)
        node.write_config()
        node.gateway.start()
        self.cluster.must("add-data", node.start().tcp)

    def members(self) -> list[data_node.DataNode]:
        addresses = {entry["TCPAddr"] for entry in self.cluster.metadata()["DataNodes"]}
        return [node for node in self.nodes.values() if node.tcp in addresses]

    def wait_listed(self) -> None:
        """Waits until the leader has a current listing of every node."""
        unlisted = {"data-node-down", "data-node-hung", "data-node-unproven"}
        status_kit.wait_status(self.cluster, "the leader reaches every data node",
                               lambda found: not unlisted & status_kit.codes(found), 60, 0.5)

    def is_responsive(self) -> bool:
        try:
            for node in self.members():
                node.shards(timeout=5)
        except NODE_ERRORS:
            return False
        return True

    # Faults.

    def arm(self, subject: Subject) -> None:
        for role, injector in self.injectors.items():
            watch = Watch(subject.case.fault if role == subject.case.role else None)
            subject.watches[role] = injector.watches[subject.target] = watch

    def disarm(self, subject: Subject) -> None:
        for injector in self.injectors.values():
            injector.watches.pop(subject.target, None)

    def sites(self) -> Sites:
        """The first database's calls since it was armed."""
        return {(role, site): count for role, watch in self.subjects[0].watches.items()
                for site, count in watch.counts.copy().items()}

    # Processes.

    def hold_unopened_copies(self) -> list[pathlib.Path]:
        """Stops the compaction of each copy that has failed to open, and returns the files that this has created.

        The leader recognizes such a copy by the age of its files, which a node can rewrite a second after its start.
        """
        holds = [hold for subject in self.subjects if subject.failed_to_open
                 and not (hold := _hold_of(self.nodes[subject.case.role], subject)).exists()]
        for hold in holds:
            hold.touch()
        return holds

    def restart(self) -> None:
        members = self.members()
        for node in members:
            node.kill()
        for node in members:
            node.start(wait=False)
        for node in members:
            node.wait_up(60)

    def restart_with_faults(self) -> None:
        """If a fault stops, hangs or crashes a starting node, that fault ends, and the node starts with the others."""
        for node in self.nodes.values():
            node.kill()
        for subject in self.subjects:
            self.arm(subject)
        armed = {role: [subject for subject in self.subjects if subject.case.role == role] for role in self.nodes}
        for role in self.nodes:
            self._start_with(role, armed[role])
        while True:
            try:
                for subject in self.subjects:
                    if subject.case.fault:
                        subject.note_start(self.nodes[subject.case.role])
                return self.wait_listed()
            except (*NODE_ERRORS, pc.ClusterError):
                # A node compacts a second after its start, and crashes if it then fails to replace a file.
                crashed = next((role for role, node in self.nodes.items() if not node.alive()), None)
                if crashed is None or not self._end_last_fault(crashed, armed[crashed]):
                    raise
                self._start_with(crashed, armed[crashed])

    def _start_with(self, role: str, armed: list[Subject]) -> None:
        while not self._starts(role):
            self.nodes[role].kill()
            if not self._end_last_fault(role, armed):
                self.nodes[role].start()
                return

    def _end_last_fault(self, role: str, armed: list[Subject]) -> bool:
        """Removes the fault that the node has reached last from `armed`. False if it has reached none."""
        if not (reached := [subject for subject in armed if subject.watches[role].failing_since]):
            return False
        armed.remove(last := max(reached, key=lambda subject: subject.watches[role].failing_since))
        self.disarm(last)
        for subject in armed:
            subject.watches[role].rewind()
        return True

    def _starts(self, role: str) -> bool:
        node, injector = self.nodes[role], self.injectors[role]
        injector.active_at = time.monotonic()
        node.start(wait=False)
        while node.alive() and time.monotonic() - injector.active_at < SILENT_SECONDS:
            with contextlib.suppress(pc.ClusterError):
                node.wait_up(pc.Exactly(0.5))
                return True
        return False

    def launch(self, subjects: Sequence[Subject], words: Sequence[str]) -> None:
        """Starts influxd-ctl on behalf of these databases."""
        output = os.path.join(self.cluster.root, subjects[0].database + ".out")
        command = [os.path.join(self.cluster.bin_dir, "influxd-ctl"), "-bind", self.cluster.nodes[0].http, *words]
        with open(output, "wb") as file:
            tool = self.enter_context(subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=file, stderr=file))
        self.callback(tool.kill)
        for subject in subjects:
            subject.tool, subject.output = tool, output

    def tasks(self) -> list[dict[str, Any]]:
        """The tasks of all jobs."""
        server = self.cluster.nodes[0]
        return [task for job in server.get_json("/jobs")["jobs"]
                for task in server.get_json(f"/jobs?id={job['id']}")["tasks"]]

    def has_active_jobs(self) -> bool:
        return any(not job["finished"] for job in self.cluster.nodes[0].get_json("/jobs")["jobs"])

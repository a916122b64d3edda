# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A data node with its gateway, for the demo, tests and benchmarks.

The gateway listens on the node's two addresses, and `influxd-gateway rebind` gives the node other ports.
"""
import contextlib
import copy
import http.client
import os
import signal
import subprocess
from pathlib import Path

import process_cluster as pc
from data_node import DataNode, Program, Settings

PROGRAM = "influxd-gateway"


def why_not_rebind(bin_dir: str) -> str:
    """Why this host cannot run a GatedNode, or ""."""
    done = subprocess.run([os.path.join(bin_dir, PROGRAM), "rebind", "1=2", "true"], capture_output=True, text=True,
                          timeout=60)
    return "" if done.returncode == 0 else done.stderr.strip() or f"{PROGRAM} ended with {done.returncode}"


class Gateway:
    """The gateway of one node, on the node's host. While it does not run, the node's addresses refuse callers."""

    def __init__(self, bin_dir: str, node: DataNode) -> None:
        #: A test of upgrades names the program of another release here.
        self.program = os.path.join(bin_dir, PROGRAM)
        self._node, self.node_port, self._metrics_port = node, pc.free_port(), pc.free_port()
        self.http_port = pc.free_port()
        #: Whether the gateway takes the node's clients from the next start of both.
        self.takes_clients = True
        self.name = node.name + "-gateway"
        # It is outside the node's directory, which tests fill and replace.
        self.log = Path(node.root).with_name(self.name + ".log")
        self.process: subprocess.Popen[bytes] | None = None

    @property
    def to_node(self) -> str:
        """The address at which a caller bypasses the gateway."""
        return f"{self._node.tcp.rpartition(':')[0]}:{self.node_port}"

    @property
    def to_http(self) -> str:
        """The same for a client."""
        return f"{self._node.http.rpartition(':')[0]}:{self.http_port}" if self.takes_clients else self._node.http

    @property
    def _listen(self) -> str:
        return self._node.tcp

    @property
    def _http_listen(self) -> str:
        return self._node.http

    @property
    def _metrics(self) -> str:
        host = self._node.settings.host if self._node.settings.prefix else pc.LOOPBACK
        return f"{host}:{self._metrics_port}"

    def start(self) -> None:
        """The node's configuration file must exist."""
        environment = {name: value for name, value in os.environ.items() if not name.startswith("INFLUXDB_")}
        command = [*self._node.settings.prefix, self.program, "run",
                   "-config", os.path.join(self._node.root, "influxdb.conf"),
                   "-listen", self._listen, "-node", self.to_node, "-metrics", self._metrics]
        if self.takes_clients:
            command += ["-http-listen", self._http_listen, "-http-node", self.to_http]
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                            start_new_session=True, env=environment)
        pc.wait_for(f"{self.name} serves its metrics; see {self.log}", self.metrics, 30)

    def alive(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def kill(self, number: signal.Signals = signal.SIGKILL) -> None:
        if self.process is not None:
            self.process.send_signal(number)
            self.process.wait(30)

    def stop(self) -> None:
        self.kill(signal.SIGTERM)

    def has_crashed(self) -> bool:
        return self.process is not None and self.process.poll() not in (None, 0, -signal.SIGKILL)

    def pause(self) -> None:
        if self.process is not None:
            self.process.send_signal(signal.SIGSTOP)

    def resume(self) -> None:
        if self.process is not None:
            self.process.send_signal(signal.SIGCONT)

    def tail(self, size: int = 2000) -> str:
        return self.log.read_text(errors="replace")[-size:] if self.log.exists() else ""

    def metrics(self) -> dict[str, float]:
        """The samples by their names and labels, without the common prefix."""
        with contextlib.closing(http.client.HTTPConnection(self._metrics, timeout=10)) as connection:
            connection.request("GET", "/metrics")
            lines = connection.getresponse().read().decode().splitlines()
        samples = (line.rsplit(" ", 1) for line in lines if line.startswith("almanac_gateway_"))
        return {name.removeprefix("almanac_gateway_"): float(value) for name, value in samples}

    def refusals(self, reason: str) -> float:
        return self.metrics()[f'refusals_total{{reason="{reason}"}}']


class GatedNode(DataNode):
    """Its start also starts the gateway, which outlives the node until `gateway.kill()`."""

    pool_idle_time = "2s"

    def __init__(self, bin_dir: str, program: Program, root: str, settings: Settings | None = None,
                 addresses: tuple[str, str] | None = None) -> None:
        super().__init__(program, root, settings, addresses)
        self.gateway = Gateway(bin_dir, self)
        #: Whether the next start has a gateway.
        self.has_gateway = True
        #: Whether this object's own requests pass the gateway.
        self.asks_gateway = True
        self._rebind = [os.path.join(bin_dir, PROGRAM), "rebind"]
        self._config = ""

    def start(self, wait: bool = True) -> DataNode:
        if self.gateway.has_crashed():
            raise pc.ClusterError(f"{self.gateway.name} has crashed: {self.gateway.tail()}")
        config = Path(self.write_config()).read_text(encoding="utf-8")
        if config != self._config or not self.has_gateway:
            self._config = config
            self.gateway.kill()
        if self.has_gateway and not self.gateway.alive():
            self.gateway.start()
        return super().start(wait)

    def _launcher(self) -> list[str]:
        changes = f"{self.tcp.rpartition(':')[2]}={self.gateway.node_port}"
        if self.gateway.takes_clients:
            changes += f",{self.http.rpartition(':')[2]}={self.gateway.http_port}"
        return [*self._rebind, changes] if self.has_gateway else []

    @property
    def _client_address(self) -> str:
        return self.http if self.asks_gateway else self.bypassed().http

    def bypassed(self) -> DataNode:
        bare = copy.copy(self)
        bare.http = self.gateway.to_http if self.has_gateway else self.http
        return bare

    def restart_with_gateway(self, has_gateway: bool) -> None:
        """Takes the gateway out, or puts it back in."""
        self.stop()
        self.has_gateway = has_gateway
        self.start()

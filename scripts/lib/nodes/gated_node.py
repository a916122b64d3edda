# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A data node behind influxd-gateway, for tests and benchmarks.

The node keeps its address. In a network namespace of this process, nftables sends the node's callers to the gateway,
and gives the node a second address, which only the gateway uses.
"""
import contextlib
import ctypes
import http.client
import os
import signal
import socket
import subprocess
from pathlib import Path

import process_cluster as pc
from data_node import DataNode, Program, Settings

_CLONE_NEWNET = 0x40000000
_RULES = """table ip gateways {
  map routes { type ipv4_addr . inet_service : ipv4_addr . inet_service; }
  chain output { type nat hook output priority -100; dnat ip addr . port to ip daddr . tcp dport map @routes; }
}"""


def enter_namespace() -> str:
    """Moves this process to a new network with only loopback. Returns why that is impossible, or "".

    Call it before any thread, socket or server exists.
    """
    if ctypes.CDLL(None, use_errno=True).unshare(_CLONE_NEWNET) != 0:
        return "cannot create a network namespace: " + os.strerror(ctypes.get_errno())
    try:
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True, timeout=60)
        subprocess.run(["nft", "-f", "-"], input=_RULES, text=True, check=True, timeout=60)
    except (FileNotFoundError, subprocess.CalledProcessError) as error:
        return f"cannot redirect ports with ip and nft: {error}"
    return ""


def _change_route(verb: str, *addresses: str) -> None:
    """Fails outside the namespace, where the map does not exist."""
    parts = (f"{socket.gethostbyname(host)} . {port}" for host, port in (each.split(":") for each in addresses))
    subprocess.run(["nft", f"{verb} element ip gateways routes {{ {' : '.join(parts)} }}"], check=True, timeout=60)


class Gateway:
    """The gateway of one node. After kill() the node is unreachable, and after remove() it is bare."""

    def __init__(self, bin_dir: str, node: DataNode) -> None:
        self._program, self._node = os.path.join(bin_dir, "influxd-gateway"), node
        self._listen, self.to_node, self._metrics = (f"{pc.LOOPBACK}:{pc.free_port()}" for _ in range(3))
        self.name = node.name + "-gateway"
        # It is outside the node's directory, which tests fill and replace.
        self.log = Path(node.root).with_name(self.name + ".log")
        self.process: subprocess.Popen[bytes] | None = None
        self._redirected = ""

    def start(self) -> None:
        """The node must have been started before, because that writes the configuration file."""
        if self._redirected != self._node.tcp:
            self.remove()
            _change_route("add", self.to_node, self._node.tcp)
        self._launch()
        if not self._redirected:
            _change_route("add", self._node.tcp, self._listen)
            self._redirected = self._node.tcp

    def _launch(self, *prefix: str) -> None:
        environment = {name: value for name, value in os.environ.items() if not name.startswith("INFLUXDB_")}
        command = [*prefix, self._program, "run", "-config", os.path.join(self._node.root, "influxdb.conf"),
                   "-listen", self._listen, "-node", self.to_node, "-metrics", self._metrics]
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                            start_new_session=True, env=environment)
        pc.wait_for(f"{self.name} serves its metrics; see {self.log}", self.metrics, 30)

    def remove(self) -> None:
        if self._redirected:
            _change_route("delete", self._redirected)
            _change_route("delete", self.to_node)
            self._redirected = ""
        self.kill()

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
    """Its start also starts the gateway, which outlives the node until `gateway.remove()`."""

    def __init__(self, bin_dir: str, program: Program, root: str, settings: Settings | None = None,
                 addresses: tuple[str, str] | None = None) -> None:
        super().__init__(program, root, settings, addresses)
        self.pool_idle_time = "2s"
        self.gateway = Gateway(bin_dir, self)
        self._config = ""

    def start(self, wait: bool = True) -> DataNode:
        if self.gateway.has_crashed():
            raise pc.ClusterError(f"{self.gateway.name} has crashed: {self.gateway.tail()}")
        config = Path(self.write_config()).read_text(encoding="utf-8")
        if config != self._config or not self.gateway.alive():
            self._config = config
            self.gateway.kill()
            self.gateway.start()
        return super().start(wait)

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A gateway that goes in and out while its node runs, as under systemd.

In a network namespace of this process, nftables sends the node's callers to the gateway, and gives the node a second
address, which only the gateway uses.
"""
import os
import subprocess

import process_cluster as pc
from data_node import DataNode
from gated_node import Gateway

_RULES = """table ip gateways {
  map routes { type ipv4_addr . inet_service : ipv4_addr . inet_service; }
  chain output { type nat hook output priority -100; dnat ip addr . port to ip daddr . tcp dport map @routes; }
}"""


def enter_namespace() -> str:
    """Moves this process to a new network with only loopback. Returns why that is impossible, or "".

    Call it before any thread, socket or server exists.
    """
    try:
        os.unshare(os.CLONE_NEWNET)
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True, timeout=60)
        subprocess.run(["nft", "-f", "-"], input=_RULES, text=True, check=True, timeout=60)
    except (OSError, subprocess.CalledProcessError) as error:
        return f"cannot create a network namespace with ip and nft: {error}"
    return ""


def _change_route(verb: str, *addresses: str) -> None:
    """Fails outside the namespace, where the map does not exist."""
    parts = (each.replace(":", " . ") for each in addresses)
    subprocess.run(["nft", f"{verb} element ip gateways routes {{ {' : '.join(parts)} }}"], check=True, timeout=60)


class RedirectedGateway(Gateway):
    """For a plain DataNode. After kill() the node is unreachable, and after remove() it is bare."""

    def __init__(self, bin_dir: str, node: DataNode) -> None:
        super().__init__(bin_dir, node)
        self._port, self._client_port, self._is_redirected = pc.free_port(), pc.free_port(), False

    @property
    def _listen(self) -> str:
        return f"{pc.LOOPBACK}:{self._port}"

    @property
    def _http_listen(self) -> str:
        return f"{pc.LOOPBACK}:{self._client_port}"

    def start(self) -> None:
        if self._is_redirected:
            return super().start()
        _change_route("add", self.to_node, self._node.tcp)
        _change_route("add", self.to_http, self._node.http)
        super().start()
        _change_route("add", self._node.http, self._http_listen)
        _change_route("add", self._node.tcp, self._listen)
        self._is_redirected = True

    def remove(self) -> None:
        if self._is_redirected:
            for address in (self._node.tcp, self._node.http, self.to_node, self.to_http):
                _change_route("delete", address)
            self._is_redirected = False
        self.kill()

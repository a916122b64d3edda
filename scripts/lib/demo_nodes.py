# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The data nodes of the demo and of the screenshots. Each has a gateway, unless this host cannot run one."""
import os
from typing import Self

import data_node
import gated_node
import process_cluster as pc
from fake_data_node import FakeDataNode
from gated_node import GatedNode


def why_no_gateways(bin_dir: str) -> str:
    """The cause and the remedy, or ""."""
    if not os.path.exists(os.path.join(bin_dir, gated_node.PROGRAM)):
        return f"{bin_dir} has no {gated_node.PROGRAM}. Build it, as ./dev demo does."
    if output := gated_node.why_not_rebind(bin_dir):
        cause = output.rpartition("error=")[2].strip('"')
        return (f"{gated_node.PROGRAM} rebind failed: {cause}. Use Linux 5.5 or newer, outside a sandbox, with "
                "kernel.yama.ptrace_scope below 2.")
    return ""


class GatedFake(FakeDataNode, GatedNode):
    def __init__(self, bin_dir: str, root: str, settings: data_node.Settings) -> None:
        GatedNode.__init__(self, bin_dir, data_node.fake_program(bin_dir), root, settings)
        self._add_control(())


class Nodes:
    """The data nodes of one cluster. The end of the `with` block kills them and their gateways."""

    def __init__(self, cluster: pc.Cluster) -> None:
        self.all: list[GatedNode] = []
        self.have_gateways = not why_no_gateways(cluster.bin_dir)
        self._cluster = cluster
        # The default of the gateways' -meta-servers.
        os.environ["INFLUXD_GATEWAY_META_SERVERS"] = ",".join(server.http for server in cluster.nodes)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        for node in self.all:
            node.kill()
            node.gateway.kill()

    def start(self, settings: data_node.Settings | None = None) -> GatedNode:
        """A real node if ALMANAC_DATA_NODE names its program, or else a fake."""
        program = data_node.real_program() or data_node.fake_program(self._cluster.bin_dir)
        return self._start(GatedNode(self._cluster.bin_dir, program, self._next_root(), settings))

    def start_fake(self, settings: data_node.Settings) -> GatedFake:
        return self._start(GatedFake(self._cluster.bin_dir, self._next_root(), settings))

    def _next_root(self) -> str:
        return os.path.join(self._cluster.root, f"data{len(self.all) + 1}")

    def _start[Node: GatedNode](self, node: Node) -> Node:
        self.all.append(node)
        node.has_gateway = self.have_gateways
        node.start()
        return node

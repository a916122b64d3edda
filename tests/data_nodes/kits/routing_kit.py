# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A database on two of three data nodes, whose clients pass the gateways."""
import dataclasses
from collections.abc import Mapping

import scenario
import tls_kit
import volume_kit
from job_kit import DATABASE, Node, lines
from scenario import data_node, pc

POINTS = 8
#: No handoff is delivered before the test ends.
NO_DELIVERY = {"hinted-handoff": {"retry-interval": "10m", "retry-max-interval": "10m"}}


class RoutingCase(tls_kit.TlsCase, volume_kit.VolumeCase):
    def begin_routed(self, sections: data_node.Sections | None = None, servers: int = 1,
                     keys: Mapping[str, str] | None = None) -> list[Node]:
        """Returns the two homes, and the third node. Real nodes use TLS on both ports."""
        settings = data_node.Settings(announce_interval="300ms", extra=sections or {})
        self.form(settings, keys, servers, uses_tls=bool(scenario.REAL))
        self.settings = dataclasses.replace(self.settings, http_tls=self.settings.tcp_tls)
        nodes = self.cluster.join_data(3, self.settings)
        self.cluster.create_database(DATABASE)
        self.cluster.must("placement", "together", "-db", DATABASE, "-on", f"{nodes[0].tcp},{nodes[1].tcp}")
        nodes[2].write(DATABASE, lines(range(POINTS)), consistency="all")
        pc.wait_for("the third node forwards to both homes", lambda: nodes[2].count(DATABASE) and all(
            f"node={home.tcp}" in nodes[2].gateway.tail(100_000) for home in nodes[:2]), 60, 0.1)
        return nodes

    def forwarded(self, node: Node) -> float:
        return float(node.gateway.metrics()["forwarded_queries_total"])

    def ready(self, node: Node) -> int:
        return node.request("GET", "/ready")[0]

    def wait_ready(self, node: Node, status: int) -> None:
        pc.wait_for(f"/ready of {node.name} is {status}", lambda: self.ready(node) == status, 60, 0.1)

    def counts(self, node: Node, times: int = 20) -> set[int]:
        return {node.count(DATABASE) for _ in range(times)}

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A database on four real nodes, and a bare single node that judges its answers."""
import dataclasses

import answers_kit
import scenario
import tls_kit
import volume_kit
from job_kit import DATABASE, Node
from scenario import data_node, pc


@dataclasses.dataclass(frozen=True)
class Layout:
    replicas: int
    index: str
    uses_tls: bool


#: These four have every pair of values.
TWO_PLAIN, TWO_TLS = Layout(2, "inmem", False), Layout(2, "tsi1", True)
ONE_PLAIN, ONE_TLS = Layout(1, "tsi1", False), Layout(1, "inmem", True)
#: A returned node lacks its points for seconds, so that queries meet it in that state.
SLOW_HANDOFF = {"hinted-handoff": {"retry-interval": "4s", "retry-max-interval": "4s"}}


class GatewayCase(tls_kit.TlsCase, volume_kit.VolumeCase):
    sections: data_node.Sections = SLOW_HANDOFF

    def begin_judged(self, layout: Layout, servers: int = 1) -> list[Node]:
        if not scenario.REAL:
            self.skipTest("it needs --nodes real")
        self.layout = layout
        self.form(data_node.Settings(announce_interval="300ms", index=layout.index, extra=self.sections),
                  volume_kit.REFILLING, servers, layout.uses_tls)
        nodes = self.cluster.join_data(4, self.settings)
        if layout.replicas == 1:
            self.cluster.must("min-replicas", "1")  # A restore follows the cluster's minimum.
        self.cluster.create_database(DATABASE, layout.replicas)
        self.judge = answers_kit.Judge(self.cluster, self.enterContext(answers_kit.single_node(layout.index)))
        return nodes

    def begin_spread(self, layout: Layout, servers: int = 1) -> list[Node]:
        nodes = self.begin_judged(layout, servers)
        self.cluster.spread()
        return nodes

    def assert_split(self) -> None:
        self.assertGreater(len({frozenset(owners) for owners in self.cluster.shards(self.judge.database).values()}), 1)

    def wait_all_fit(self) -> None:
        for node in self.judge.members():
            self.wait_readiness(node, "ok", seconds=120)
        pc.wait_for("no gateway refuses reads", lambda: not any(
            node.gateway.metrics()["shards_behind"] for node in self.judge.members()), 60, 0.1)

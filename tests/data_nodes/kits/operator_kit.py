# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A cluster for scenarios in which an operator moves shards."""
import json
import time
from collections.abc import Mapping
from typing import Any

import scenario
from scenario import DAY, data_node, pc, shard_load

DATABASE = "db"
QUICK = data_node.Settings(quick_handoff=True, announce_interval="300ms")
#: The flags with which a command runs to its end.
TO_THE_END = ("-y", "-wait", "80s")


class Cluster(scenario.Cluster):
    """Meta servers with a short grace. `shards` are further keys of the section [shards]."""

    def __init__(self, size: int = 3, shards: Mapping[str, str] | None = None) -> None:
        super().__init__(size)
        for node in self.nodes:
            for key, value in {"move-grace": "500ms", **(shards or {})}.items():
                node.environment["INFLUXDB_SHARDS_" + key.upper().replace("-", "_")] = value

    def begin(self, data_nodes: int, copies: int = 2, settings: data_node.Settings = QUICK) -> list[data_node.DataNode]:
        self.form()
        nodes = self.join_data(data_nodes, settings)
        self.create_database(DATABASE, copies)
        return nodes

    def fill(self, days: int, points: int = 100) -> None:
        """Writes the same number of points to today and to each of the days before it."""
        today = time.time_ns() // DAY * DAY
        for day in range(days):
            lines = [f"m,s={n % 16} v={n}i {today - day * DAY + n}" for n in range(points)]
            self.data[0].write(DATABASE, lines, consistency="all")

    def load(self, nodes: list[data_node.DataNode], days: int) -> shard_load.Load:
        """Current points, and late ones for every day of fill()."""
        return shard_load.Load(nodes, DATABASE, late=(days - 1) * DAY, pause=0.1)

    def answer(self, *words: str) -> Any:
        return json.loads(self.must(*words, "-o", "json"))

    def owned_by(self, node: data_node.DataNode) -> set[int]:
        return {shard for shard, owners in self.shards(DATABASE).items() if node in owners}

    def wait_down(self, *nodes: data_node.DataNode) -> None:
        def are_down() -> bool:
            planned = json.loads(self.ctl("heal", "-dry-run", "-o", "json", bind=self.leader().http).stdout)
            return {node["tcpAddr"] for node in planned["nodes"] if node["state"] == "down"} == {n.tcp for n in nodes}
        pc.wait_for("the leader finds the nodes down", are_down, 30, 0.3)

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The two clusters of a day, and the record of what their clients saw."""
import dataclasses
import http.client
import os
from collections.abc import Callable
from pathlib import Path

import day_settings
import scenario
import status_kit
from certificate_kit import self_signed
from scenario import data_node, pc

Node = data_node.DataNode
ADMIN = ("admin", "secret")
#: Seconds for anything that takes a moment on idle cores.
PATIENCE = 60
#: A node's own defaults, where DataNode would set others.
_DEFAULTS = {"hinted-handoff.retry-max-interval": "10s", "monitor.store-enabled": True, "http.log-enabled": True,
             "continuous_queries.log-enabled": True}


@dataclasses.dataclass(frozen=True)
class Failure:
    reason: str


class Cluster(scenario.Cluster):
    """One meta server and three data nodes. The first two own the database "db", which the third reads from them."""

    def __init__(self, values: day_settings.Values) -> None:
        super().__init__(1, {**day_settings.sections(values).get("server", {}), "data-insecure-tls": True,
                             "data-use-tls": "coordinator.https-enabled" in values})
        self.values = values
        self._certificate = self_signed(self.root)
        #: The result or the Failure of each activity.
        self.outcomes: dict[str, object] = {}
        #: The activities that a known fault of bare nodes can break.
        self.unreliable: set[str] = set()

    def register(self, node: Node) -> None:
        raise NotImplementedError

    def create_spread_database(self, name: str) -> None:
        raise NotImplementedError

    def grow(self) -> Node:
        values = {**_DEFAULTS, **self.values, "http.bind-socket": os.path.join(self.root, f"{len(self.data)}.sock")}
        extra = day_settings.sections(values, len(self.data))
        extra.pop("server", None)
        node = self.new_data(dataclasses.replace(
            status_kit.DEFAULTS, extra=extra, http_tls=self._certificate if "http.https-enabled" in values else None,
            tcp_tls=self._certificate if "coordinator.https-enabled" in values else None))
        node.credentials = ADMIN
        node.start(wait=False).wait_up(3 * PATIENCE)
        self.register(node)
        if len(self.data) == 1:
            node.query(f"CREATE USER {ADMIN[0]} WITH PASSWORD '{ADMIN[1]}' WITH ALL PRIVILEGES")
        pc.wait_for(f"{node.name} has the metadata", lambda: node.query("SHOW USERS"), PATIENCE, 0.2)
        return node

    def record(self, name: str, activity: Callable[..., object], *arguments: object, is_reliable: bool = True) -> None:
        """An activity raises if it does not work. What it returns must be the same on both clusters."""
        assert name not in self.outcomes, name
        if not is_reliable:
            self.unreliable.add(name)
        try:
            self.outcomes[name] = activity(*arguments)
        except (AssertionError, OSError, ValueError, http.client.HTTPException, pc.ClusterError) as error:
            self.outcomes[name] = Failure(f"{type(error).__name__}: {error}")


class Almanac(Cluster):
    def __init__(self, values: day_settings.Values) -> None:
        super().__init__(values)
        if "http.pprof-auth-enabled" in values:  # docs/data_nodes.md requires this.
            self.nodes[0].environment = {"INFLUXDB_SHARDS_DEBUG_USER": ADMIN[0],
                                         "INFLUXDB_SHARDS_DEBUG_PASSWORD": ADMIN[1]}

    def register(self, node: Node) -> None:
        self.must("add-data", node.tcp)

    def create_spread_database(self, name: str) -> None:
        self.create_database(name)
        self.must("placement", "spread", "-db", name)


class Reference(Cluster):
    """Bare nodes under the reference's meta server. No program of Almanac takes part."""

    def __init__(self, values: day_settings.Values, program: str) -> None:
        super().__init__(values)
        self.uses_gateways = False
        Path(self.root, "influxd-meta").symlink_to(Path(program).resolve(strict=True))
        self.nodes[0].bin_dir = self.root
        self.nodes[0].environment = {"INFLUXDB_REPORTING_DISABLED": "true"}

    def form(self) -> "Reference":
        server = self.nodes[0].start(args=["-single-server"])
        assert "Almanac-Feature-Level" not in pc.request(server.http, "GET", "/status")[1], "this server is Almanac"
        pc.wait_for("the reference forms a cluster", lambda: self.metadata()["MetaNodes"], PATIENCE, 0.2)
        return self

    def register(self, node: Node) -> None:
        status, _, body = pc.request(self.nodes[0].http, "POST", "/add-data", "addr=" + node.tcp,
                                     {"Content-Type": "application/x-www-form-urlencoded"}, PATIENCE)
        assert status == 200, (status, body)

    def create_spread_database(self, name: str) -> None:
        self.create_database(name)

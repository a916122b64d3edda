# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A cluster in two data centres and at a third site, with TLS. Each server and each data node has a host of its own.

The test and its `influxd-ctl` reach every host without delay. A scenario ends with `site_kit.main()`.
"""
import contextlib
import dataclasses
import json
import os
import shutil
import ssl
import sys
from collections.abc import Mapping, Sequence
from typing import Any
from unittest import mock

import operator_kit
import scenario
import shipped_kit
from certificate_kit import SECRET, self_signed
from scenario import data_node, pc

sys.path.append(os.path.join(scenario.ROOT, "tests", "chaos"))

import network  # noqa: E402
from links import Link, Sites  # noqa: E402

EAST, WEST, THIRD = SITES = ("east", "west", "third")
BETWEEN_CENTRES = Link(30, 1000)
TO_THIRD = Link(120, 20)
ADMIN = ("admin", "a long password")


class Cluster(operator_kit.Cluster):
    """`servers` and `data` name the site of each. Nothing has started yet, and the links have no delay."""

    def __init__(self, servers: Sequence[str], data: Sequence[str], shards: Mapping[str, str] | None = None) -> None:
        super().__init__(len(servers), {"move-grace": "2s", "debug-user": ADMIN[0], "debug-password": ADMIN[1],
                                        **(shards or {})})
        self.network = Sites([*servers, *data])
        hosts = [self.network.address(at) for at in range(self.network.size)]
        self._tls = self_signed(self.root, names=",".join("IP:" + host for host in hosts))
        with contextlib.ExitStack() as stack:
            stack.enter_context(self.network)
            stack.enter_context(mock.patch.multiple(
                pc, TLS_CONTEXT=ssl.create_default_context(cafile=self._tls[0]), CTL_FLAGS=["-bind-tls"],
                CTL_ENVIRONMENT={"SSL_CERT_FILE": self._tls[0]}))
            for at, host in enumerate(hosts):
                (self._place_server if at < len(servers) else self._place_node)(at, host)
            self._surroundings = stack.pop_all()

    def __exit__(self, kind: type[BaseException] | None, *rest: Any) -> None:
        with self._surroundings:
            super().__exit__(kind, *rest)

    def _place_server(self, at: int, host: str) -> None:
        server, (certificate, key) = self.nodes[at], self._tls
        server.hostname, server.http, server.raft = host, f"{host}:8091", f"{host}:8089"
        server.prefix = self.network.prefix(at)
        server.settings = {"allow-insecure": True, "https-enabled": True, "https-certificate": certificate,
                           "https-private-key": key, "https-ca-certificate": certificate, "data-use-tls": True,
                           "raft-shared-secret": SECRET}

    def _place_node(self, at: int, host: str) -> None:
        settings = data_node.Settings(host, self.network.prefix(at), meta_tls=True, tcp_tls=self._tls, index="tsi1",
                                      extra=shipped_kit.SECTIONS)
        if scenario.REAL:  # The fake has no HTTPS, without which the servers send no password.
            settings = dataclasses.replace(settings, http_tls=self._tls, auth=True, extra={
                **settings.extra, "http": {"pprof-enabled": True, "pprof-auth-enabled": True}})
        self.new_data(settings, (f"{host}:8088", f"{host}:8086"))

    def place_of(self, member: pc.Node | data_node.DataNode) -> int:
        return [*self.nodes, *self.data].index(member)

    def site_of(self, member: pc.Node | data_node.DataNode) -> str:
        return str(self.network.sites[self.place_of(member)])

    def add(self, *nodes: data_node.DataNode) -> None:
        """Starts and adds the nodes, with their sites as the label `site`. The first of `data` must come first."""
        for node in nodes:
            self.must("add-data", node.start().tcp)
            self.must("node-labels", "set", "-nodeid", str(self.node_id(node)), "-labels",
                      json.dumps({"site": self.site_of(node)}))
            if node is self.data[0]:
                node.query(f"CREATE USER {ADMIN[0]} WITH PASSWORD '{ADMIN[1]}' WITH ALL PRIVILEGES")
            node.credentials = ADMIN

    def spread_out(self, between_centres: Link = BETWEEN_CENTRES, to_third: Link = TO_THIRD) -> None:
        self.network.shape(EAST, WEST, between_centres)
        for centre in (EAST, WEST):
            self.network.shape(centre, THIRD, to_third)


def enter_namespace() -> None:
    """Restarts the program in a network namespace without a route out, or skips it."""
    has_tools = os.access("/dev/net/tun", os.W_OK) and shutil.which("nft")
    if why_not := network.enter() if has_tools else "it needs /dev/net/tun and nft":
        print("skipped: " + why_not)
        sys.exit(scenario.SKIPPED)


def main() -> None:
    enter_namespace()
    scenario.main()

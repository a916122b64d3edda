# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Clusters whose data nodes use TLS on their TCP port."""
import dataclasses
from collections.abc import Mapping
from unittest import mock

import job_kit
import operator_kit as kit
from certificate_kit import self_signed
from scenario import data_node, pc


class TlsCase(job_kit.JobCase):
    def form(self, settings: data_node.Settings, keys: Mapping[str, str] | None = None, servers: int = 1,
             uses_tls: bool = True) -> None:
        """Starts the servers. add() then starts a data node with `settings`. `keys` are of [shards]."""
        self.doCleanups()  # Ends the cluster of an earlier subtest.
        self.cluster = self.enterContext(kit.Cluster(servers, keys))
        certificate, key = self_signed(self.cluster.root)
        for server in self.cluster.nodes:
            server.settings = {**server.settings, "https-ca-certificate": certificate, "data-use-tls": uses_tls}
        self.enterContext(mock.patch.object(pc, "CTL_ENVIRONMENT", {"SSL_CERT_FILE": certificate}))
        self.cluster.form()
        self.addCleanup(self.print_jobs)
        self.settings = dataclasses.replace(settings, tcp_tls=(certificate, key) if uses_tls else None)

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Data nodes work with meta servers that require TLS and authentication."""
import ssl
import threading
import unittest
from unittest import mock

import scenario
from certificate_kit import SECRET, self_signed
from scenario import START, data_node, pc


class Secure(unittest.TestCase):
    def test_join_write_and_query(self):
        with scenario.Cluster(size=1) as cluster:
            certificate, key = self_signed(cluster.root)
            cluster.nodes[0].settings = {
                "https-enabled": True, "https-certificate": certificate, "https-private-key": key,
                "https-ca-certificate": certificate, "data-use-tls": True, "raft-shared-secret": "between the servers",
                "auth-enabled": True, "internal-shared-secret": SECRET}
            with mock.patch.multiple(pc, TLS_CONTEXT=ssl.create_default_context(cafile=certificate),
                                     CTL_FLAGS=["-bind-tls", "-k", "-auth-type", "jwt", "-secret", SECRET]):
                server = cluster.nodes[0].start(wait=False)
                pc.wait_for("the server listens", lambda: pc.request(server.http, "GET", "/ping"))
                cluster.add_meta(server)
                first, *_ = cluster.join_data(  # One of them owns nothing, and reads over TLS.
                    3, data_node.Settings(meta_tls=True, meta_secret=SECRET, tcp_tls=(certificate, key)))
            cluster.create_database("db")
            first.write("db", data_node.points(8, START), consistency="all")
            cluster.wait_for_count("db", 8)

    def test_a_node_that_is_slow_with_its_handshake_joins(self):
        with scenario.Cluster(size=1) as cluster:
            certificate, key = self_signed(cluster.root)
            cluster.nodes[0].settings = {"https-ca-certificate": certificate, "data-use-tls": True}
            cluster.form()
            node = cluster.new_data(data_node.Settings(tcp_tls=(certificate, key))).start()
            node.gateway.pause()  # It makes the node's handshakes.
            resume = threading.Timer(1.5, node.gateway.resume)
            resume.start()
            try:
                cluster.must("add-data", node.tcp)
            finally:
                resume.join()
            self.assertIn(node.tcp, cluster.must("show"))


if __name__ == "__main__":
    scenario.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""JSON and metrics stay valid when names and addresses are not UTF-8.

Servers call every data node in the metadata, so the test runs in a network namespace that has only loopback.
"""
import json
import os
import sys
import unittest

import scenario
import metrics_text
from scenario import START, harness, pc

sys.path.insert(0, os.path.join(scenario.ROOT, "tests", "chaos"))

import network  # noqa: E402

NAME = {"$hex": b"caf\xe9".hex()}


class AnyBytes(unittest.TestCase):
    def test_every_report_is_valid(self):
        with scenario.Cluster(size=1) as cluster:
            cluster.form().must("min-replicas", "1")  # Otherwise the second node would get the shard by itself.
            (server,), wire = cluster.nodes, harness.wire

            def execute(command, **body):
                status, _, answer = server.execute(wire.encode_command(wire.command(command, **body)))
                self.assertEqual((status, wire.decode_response(answer).get("Error")), (200, None))

            (source,) = cluster.join_data(1)
            execute("CreateDatabase", Name=NAME)
            execute("CreateUser", Name=NAME, Hash="h", Admin=False)
            execute("SetPrivilege", Username=NAME, Database=NAME, Privilege=1)
            pc.wait_for("the point is written",
                        lambda: source.request("POST", "/write?db=caf%E9", f"m v=1 {START}".encode())[0] == 204)
            (destination,) = cluster.join_data(1)
            plan = cluster.must("move-shard", "-dry-run", "-o", "json", source.tcp, destination.tcp, "1")
            self.assertIn("caf\ufffd", json.dumps(json.loads(plan), ensure_ascii=False))
            cluster.must("move-shard", source.tcp, destination.tcp, "1")
            for byte in (b"\xe9", b"\xea"):
                address = {"$hex": (b"127.0.0.1:1" + byte).hex()}
                execute("CreateDataNode", HTTPAddr=address, TCPAddr=address)
            for path in ("/show-cluster", "/data-nodes", "/shard-health", "/show-shards", "/databases",
                         "/shard-map?database=caf%E9&policy=autogen", "/events", "/user", "/health", "/jobs?id=1"):
                status, _, body = pc.request(server.http, "GET", path, timeout=30)
                self.assertEqual(status, 200, (path, body))
                json.loads(body.decode("utf-8"))

            def scrape():
                return pc.request(server.http, "GET", "/metrics")[2]
            pc.wait_for("the metrics name the nodes", lambda: b"127.0.0.1:1\\\\x" in scrape().lower(), 20, 0.1)
            metrics_text.read(scrape().decode("utf-8"))


if __name__ == "__main__":
    if why_not := network.enter():
        print("skipped: no network namespace: " + why_not)
        sys.exit(scenario.SKIPPED)
    network.run("ip", "link", "set", "lo", "up")
    scenario.main()

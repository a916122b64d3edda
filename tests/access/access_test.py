#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Runs the access check on one host with the example configurations, and shows that it notices weaker settings."""
import json
import os
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import access
from callers import ROOT, STRANGER, Caller, Port, harness, pc

sys.path[:0] = [str(ROOT / "tests" / folder) for folder in ("chaos", "image")]

import data_node  # noqa: E402
import network  # noqa: E402
from secured_cluster import SECRET, TOOL_VARIABLES, issue_certificates  # noqa: E402

ADMIN = ("almanac", "the password of almanac")
ADDRESS = network.Network.address(0)


class Examples(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="almanac-access-")))
        self.network = self.enterContext(network.Network(1))
        self.ca_file = str(self.folder / "authority.pem")
        for name, text in issue_certificates().items():
            (self.folder / name.replace("meta1", "host")).write_text(text)
            (self.folder / name.replace("meta1", "host")).chmod(0o600)
        words = {"HOST": "localhost", "INTERNAL_SECRET": SECRET, "ALMANAC_PASSWORD": ADMIN[1]}
        for name in ("influxdb.conf", "influxdb-meta.conf"):
            text = (ROOT / "conf/examples" / name).read_text().replace("/etc/influxdb", str(self.folder))
            text = text.replace("/var/lib/influxdb", f"{self.folder}/{name}.d")
            (self.folder / name).write_text(re.sub(r"@(\w+)@", lambda word: json.dumps(words[word[1]]), text))

    def start(self, *command, **variables):
        log = self.enterContext(open(self.folder / f"{Path(command[0]).name}.log", "wb"))
        process = self.enterContext(subprocess.Popen(
            [*self.network.prefix(0), *command], stdout=log, stderr=log,
            env={"PATH": os.environ["PATH"], "SSL_CERT_FILE": self.ca_file, **variables}))
        self.addCleanup(process.kill)
        return process

    def tool(self, *arguments):
        variables = TOOL_VARIABLES | {"INFLUXD_CTL_CA_FILE": self.ca_file, "INFLUXD_CTL_NEW_PWD": ADMIN[1]}
        pc.wait_for(f"influxd-ctl {arguments} succeeds", lambda: subprocess.run(
            [*self.network.prefix(0), f"{harness.BIN}/influxd-ctl", *arguments], capture_output=True, check=False,
            env={"PATH": os.environ["PATH"], **variables}).returncode == 0, 30, 0.5)

    def start_host(self, **node_variables):
        node_config, server_config = self.folder / "influxdb.conf", self.folder / "influxdb-meta.conf"
        server = self.start(f"{harness.BIN}/influxd-meta", "-config", server_config, "-single-server")
        node_variables["INFLUXDB_HTTP_BIND_ADDRESS"] = inner = f"{access.BEHIND_GATEWAY}:8086"
        self.start(data_node.real_program().path, "-config", node_config, **node_variables)
        self.gateway = self.start(f"{harness.BIN}/influxd-gateway", "run", "-config", node_config, "-metrics", ":8090",
                                  "-http-listen", f"{ADDRESS}:8086", "-http-node", inner)
        self.tool("user", "create", ADMIN[0], "-as-admin")
        self.tool("add-data", "localhost:8088")
        self.node = Port(ADDRESS, 8086, ca_file=self.ca_file)
        pc.wait_for("the node knows the admin", lambda: self.node.request(STRANGER, "GET", "/query")[0] == 401, 30, 0.2)
        return [access.Host(ADDRESS, server.pid)]

    def test_callers_get_only_what_they_were_granted(self):
        # The firewall for port 8088 belongs to the ways to deploy.
        ports = access.check(self.start_host(), ADMIN, ca_file=self.ca_file, exempt=[8088], secrets=[SECRET])
        self.assertEqual(sorted(port.number for port in ports), [8084, 8086, 8089, 8090, 8091])
        self.assertEqual(self.node.query(Caller(*ADMIN), "SHOW DATABASES")[0].get("values"), None)
        self.gateway.terminate()
        self.gateway.wait(30)
        self.assertFalse(self.node.accepts())
        self.assertNotIn("a password", "".join(log.read_text() for log in self.folder.glob("*.log")))

    def test_the_check_notices_weaker_settings(self):
        hosts = self.start_host(INFLUXDB_HTTP_PROM_READ_AUTH_ENABLED="false", INFLUXDB_HTTP_PPROF_ENABLED="false",
                                INFLUXDB_MONITOR_STORE_ENABLED="true")
        with self.assertRaises(AssertionError) as failure:
            access.check(hosts, ADMIN, ca_file=self.ca_file)
        for fault in (":8088: a stranger reaches", "access_writer: POST /api/v1/prom/read.db=access_other.*got 200",
                      "a stranger: GET /debug/vars .*password-of-the-subscription", "statistics in _internal"):
            self.assertRegex(str(failure.exception), fault)


if __name__ == "__main__":
    if reason := network.enter() if data_node.real_program() else f"it needs {data_node.VARIABLE}":
        print("skipped: " + reason)
        sys.exit(77)
    harness.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The library's example for TLS and credentials, against a server that requires both."""
import ssl
import subprocess
import unittest
from pathlib import Path
from unittest import mock

import harness
import process_cluster as pc


class SecureExample(unittest.TestCase):
    def call(self, *command):
        done = subprocess.run(command, cwd=self.root, capture_output=True, text=True, timeout=60)
        return done.returncode, done.stdout + done.stderr

    def test_it_needs_the_right_authority_and_password(self):
        cluster = self.enterContext(harness.Cluster(1))
        self.root, (node,) = Path(cluster.root), cluster.nodes
        for name in ("right", "wrong"):
            (self.root / f"{name}.secret").write_text(f"the {name} password\n")
            self.call("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", f"/CN={name}", "-addext",
                      f"subjectAltName=IP:{pc.LOOPBACK}", "-keyout", f"{name}.key", "-out", f"{name}.pem")
        certificate = str(self.root / "right.pem")
        node.settings = {"https-enabled": True, "https-certificate": certificate, "https-ca-certificate": certificate,
                         "https-private-key": str(self.root / "right.key"), "auth-enabled": True,
                         "internal-shared-secret": "the cluster's secret"}
        self.enterContext(mock.patch.object(pc, "TLS_CONTEXT", ssl.create_default_context(cafile=certificate)))
        node.start(args=("-single-server",), wait=False)
        pc.wait_for("it is ready", lambda: pc.request(node.http, "GET", "/ready")[0] == 200)
        status, output = self.call(Path(harness.BIN, "influxd-ctl"), "-bind", node.http, "-bind-tls", "-ca-file",
                                   certificate, "-auth-type", "jwt", "-secret", "the cluster's secret", "user",
                                   "create", "ann", "-as-admin", "-new-pwd-file", "right.secret")
        self.assertEqual(status, 0, output)

        for authority, password, expected in (("right", "right", r"0 databases: 0"),
                                              ("right", "wrong", r"1 .*unauthorized: "),
                                              ("wrong", "right", r"1 .*certificate")):
            status, output = self.call(Path(harness.BIN, "almanac-secure-client"), f"{authority}.pem", "ann",
                                       f"{password}.secret", node.http)
            self.assertRegex(f"{status} {output}", f"(?s)^{expected}")


if __name__ == "__main__":
    harness.main()

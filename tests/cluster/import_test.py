#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""influxd-meta import -from: the dry run, credentials, TLS, and the refusal of a source that accepts writes."""
import os
import ssl
import subprocess
import unittest
from pathlib import Path

import auth_test
import harness
import process_cluster as pc
import wire

SECRET = "a secret of the old cluster"


def run_import(node, source, *flags, **variables):
    command = [os.path.join(harness.BIN, "influxd-meta"), "import", "-config", node.write_config(), "-from", source]
    return subprocess.run([*command, *flags], capture_output=True, text=True, timeout=90, check=False,
                          env={**os.environ, **variables})


class ImportFrom(unittest.TestCase):
    def assert_refused(self, done, node, text):
        self.assertEqual(done.returncode, 1, done.stdout)
        self.assertIn(text, done.stderr)
        self.assertFalse(os.path.exists(node.dir))

    def test_the_source_must_have_lost_its_quorum(self):
        with harness.Cluster(3) as old, harness.Cluster(1) as new:
            old.form().write_one("d-1")
            leader, (target,) = old.leader(), new.nodes
            followers = [node for node in old.nodes if node is not leader]
            checked = run_import(target, followers[0].http, "-dry-run")
            self.assertEqual(checked.returncode, 0, checked.stderr)
            self.assertIn(f"Its leader is {leader.http}", checked.stdout)
            self.assertIn(f"warning: this server advertises {target.http}", checked.stdout)
            self.assert_refused(run_import(target, leader.http), target, "3 of its 3 meta servers are running")
            followers[0].stop()
            self.assert_refused(run_import(target, leader.http), target, "2 of its 3 meta servers are running")
            old.write_one("d-last")
            followers[1].kill()
            done = run_import(target, leader.http)
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertIn("belongs to a cluster already", run_import(target, leader.http, "-dry-run").stderr)
            target.start()
            self.assertEqual(harness.names_in(harness.state_of(target)), {"d-1", "d-last"})

    def test_the_dry_run_checks_configuration_and_directory(self):
        with harness.Cluster(1) as old, harness.Cluster(1) as new:
            old.form().write_one("d-1")
            source, (target,) = old.nodes[0].http, new.nodes
            self.assert_refused(run_import(target, source, "-dry-run", INFLUXDB_META_HTTP_BIND_ADDRESS=":8091"),
                                target, "allow-insecure")
            self.assert_refused(run_import(target, source, "-dry-run", INFLUXDB_META_DIR=old.nodes[0].dir),
                                target, "stop it first")
            os.mkdir(target.dir)
            Path(target.dir, "raft.db").touch()
            self.assertIn("raft.db", run_import(target, source, "-dry-run").stderr)
            self.assertEqual(os.listdir(target.dir), ["raft.db"])

    def test_credentials_tls_and_force(self):
        with harness.Cluster(1) as old, harness.Cluster(1) as new:
            (source,), (target,) = old.nodes, new.nodes
            pem, secret, password = (os.path.join(source.root, name) for name in ("pem", "secret", "password"))
            subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                            "-subj", "/CN=meta", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", pem, "-out", pem],
                           check=True, capture_output=True)
            Path(secret).write_text(SECRET + "\n")
            Path(password).write_text(auth_test.PASSWORDS["joe"])
            source.settings = {"https-enabled": True, "https-certificate": pem, "https-ca-certificate": pem,
                               "auth-enabled": True, "internal-shared-secret": SECRET}
            source.headers = auth_test.bearer(SECRET)
            pc.TLS_CONTEXT = ssl.create_default_context(cafile=pem)
            self.addCleanup(setattr, pc, "TLS_CONTEXT", None)
            source.start(args=("-single-server",))
            pc.Writer([source]).write(wire.encode_command(
                wire.command("CreateUser", Name="joe", Hash=auth_test.GO_HASH, Admin=True)))
            for flags, text in (((), "add -from-tls"),
                                (("-from-tls",), "certificate"),
                                (("-from-tls", "-k"), "-secret-file"),
                                (("-from-tls", "-k", "-user", "joe", "-pwd-file", password), "no password hash"),
                                (("-from-tls", "-ca-file", pem, "-secret-file", secret), "can still accept writes")):
                self.assert_refused(run_import(target, source.http, *flags), target, text)
            target.settings = source.settings
            done = run_import(target, source.http, "-force")
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertIn("1 users", done.stdout)


if __name__ == "__main__":
    harness.main()

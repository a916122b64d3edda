#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""influxd-meta import -from: the dry run, credentials, TLS, and the refusal of a source that accepts writes."""
import json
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

    def test_a_follower_is_refused_and_an_unknown_role_is_a_warning(self):
        with harness.Cluster(3) as old, harness.Cluster(1) as new:
            old.form().write_one("d-1")
            old.wait_equal()
            leader, (target,) = old.leader(), new.nodes
            follower = next(node for node in old.nodes if node is not leader)
            status, metadata = follower.status(), pc.request(follower.http, "GET", "/?index=0")[2]
            for node in old.nodes:
                node.kill()

            class CutOff(harness.Answering):
                def do_GET(self):
                    self.answer(200, json.dumps(status).encode() if self.path == "/status" else metadata)

            with harness.serving(CutOff) as source:
                for flags in ((), ("-dry-run",)):
                    self.assert_refused(run_import(target, source, *flags), target,
                                        f"last known leader is {leader.http}")
                status["leader"] = ""
                self.assertIn("has no quorum", run_import(target, source, "-dry-run").stdout)
                done = run_import(target, source)
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertIn(f"warning: cannot confirm that {source} was the last leader", done.stdout)

    def test_a_wrong_port_or_scheme_is_named(self):
        class DataNode(harness.Answering):
            def do_GET(self):
                self.answer(200, b'{"nodeType":"data"}' if self.path == "/status" else b"")

        with harness.Cluster(1) as old, harness.Cluster(1) as new, harness.serving(DataNode) as data_node:
            (source,), (target,) = old.form().nodes, new.nodes
            for flags in ((), ("-force",)):
                self.assert_refused(run_import(target, data_node, *flags), target, "it is the TCP port of a data node")
            self.assert_refused(run_import(target, source.raft), target, "the Raft port")
            self.assert_refused(run_import(target, source.http, "-from-tls"), target, "add -from-tls=false")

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
            self.assertIn("1 user,", done.stdout)

    def test_check_config_applies_the_variables_of_a_migrated_server(self):
        with harness.Cluster(1) as cluster:
            command = [os.path.join(harness.BIN, "influxd-ctl"), "check-config", cluster.nodes[0].write_config()]
            for allowed, status in (("false", 1), ("true", 0)):
                variables = {"INFLUXDB_META_HTTP_BIND_ADDRESS": ":8091", "INFLUXDB_META_ALLOW_INSECURE": allowed}
                done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False,
                                      env={**os.environ, **variables})
                self.assertEqual(done.returncode, status, done.stdout)


if __name__ == "__main__":
    harness.main()

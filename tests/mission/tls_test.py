#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""M-25: TLS between the parts when it is enabled, as operators and attackers see it.

The certificates are made with the openssl command, for one run.
"""
import glob
import os
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "cluster"))

import harness  # noqa: E402
import process_cluster as pc  # noqa: E402
from data_node import Settings  # noqa: E402
from fake_data_node import FakeDataNode  # noqa: E402

REFERENCE_TEXT = b"Client sent an HTTP request to an HTTPS server.\n"


def openssl(*args):
    done = subprocess.run(["openssl", *args], capture_output=True, text=True, timeout=60)
    if done.returncode != 0:
        raise pc.ClusterError("openssl %s: %s" % (args[0], done.stderr))


class Authority:
    """Signs certificates for this machine, in a directory of its own."""

    def __init__(self, root, name):
        self.root, self.name = root, name
        self.file, self.key = self.path(name + ".pem"), self.path(name + ".key")
        openssl("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "30",
                "-addext", "keyUsage=critical,keyCertSign,cRLSign",
                "-subj", "/CN=" + name, "-keyout", self.key, "-out", self.file)

    def context(self):
        """As of Python 3.13, which is strict about what a certificate has to say."""
        context = ssl.create_default_context(cafile=self.file)
        context.verify_flags |= ssl.VERIFY_X509_STRICT
        return context

    def path(self, name):
        return os.path.join(self.root, name)

    def issue(self, name, names="DNS:localhost,IP:127.0.0.1"):
        """-> (certificate's file, key's file)"""
        key, request, extensions, certificate = (self.path("%s-%s.%s" % (self.name, name, end))
                                                 for end in ("key", "csr", "ext", "crt"))
        with open(extensions, "w", encoding="ascii") as f:
            f.write("subjectAltName=%s\nauthorityKeyIdentifier=keyid\n" % names)
        openssl("req", "-new", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=" + name,
                "-keyout", key, "-out", request)
        openssl("x509", "-req", "-in", request, "-CA", self.file, "-CAkey", self.key, "-CAcreateserial", "-days", "30",
                "-extfile", extensions, "-out", certificate)
        return certificate, key

    def settings(self, name, **more):
        certificate, key = self.issue(name)
        return {"https-enabled": True, "https-certificate": certificate, "https-private-key": key,
                "https-ca-certificate": self.file, "raft-shared-secret": "between members", **more}


def peer_certificate(node):
    context = M25.authority.context()
    host, port = node.http.split(":")
    with socket.create_connection((host, int(port)), timeout=10) as plain:
        with context.wrap_socket(plain, server_hostname="localhost") as secure:
            return secure.getpeercert(binary_form=True)


def exchange(node, offered):
    """One GET with these application protocols offered -> (the one selected, status line)."""
    context = M25.authority.context()
    context.set_alpn_protocols(offered)
    host, port = node.http.split(":")
    with socket.create_connection((host, int(port)), timeout=10) as plain:
        with context.wrap_socket(plain, server_hostname="localhost") as secure:
            secure.sendall(b"GET /ping HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
            answer = b""
            while part := secure.recv(65536):
                answer += part
            return secure.selected_alpn_protocol(), answer.split(b"\r\n")[0]


def plain_exchange(address, data):
    host, port = address.split(":")
    with socket.create_connection((host, int(port)), timeout=10) as plain:
        plain.sendall(data)
        answer = b""
        try:
            while part := plain.recv(65536):
                answer += part
        except ConnectionResetError:
            pass
        return answer


class M25(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        # Every program would parse the authorities that the caller's environment names, and no test needs them.
        for name in ("SSL_CERT_FILE", "SSL_CERT_DIR"):
            os.environ.pop(name, None)
        cls.root = tempfile.mkdtemp(prefix="almanac-tls-")
        cls.authority = Authority(cls.root, "ours")
        cls.foreign = Authority(cls.root, "foreign")
        pc.TLS_CONTEXT = cls.authority.context()
        pc.CTL_FLAGS = ["-bind-tls"]
        pc.CTL_ENVIRONMENT = {"SSL_CERT_FILE": cls.authority.file}

    @classmethod
    def tearDownClass(cls):
        pc.TLS_CONTEXT, pc.CTL_FLAGS, pc.CTL_ENVIRONMENT = None, [], {}
        shutil.rmtree(cls.root, ignore_errors=True)

    def cluster(self, size=3, **more):
        return harness.Cluster(size, settings=self.authority.settings("server", **{**harness.QUICK, **more}))

    def test_a_whole_life_over_tls(self):
        with self.cluster(4, **{"snapshot-log-bytes": 65536}) as cluster:
            late = cluster.nodes.pop()
            cluster.form()
            with harness.Writers(cluster.nodes) as writers:
                writers.wait_progress()
                leader = cluster.leader()
                leader.kill()
                writers.wait_progress()
                leader.start()
                leader_files = os.path.join(leader.dir, "**", "*snap*")
                pc.wait_for("the log was cut behind a snapshot",
                            lambda: writers.count() > 1500 and glob.glob(leader_files, recursive=True), 60)
            cluster.nodes.append(late)
            late.start()
            cluster.add_meta(late, bind=cluster.leader(among=cluster.nodes[:3]).http)
            harness.wait_members(cluster.nodes, 4)
            cluster.check_whole(acknowledged=writers.acknowledged())
            self.assertIn("snapshot received", late.tail(1 << 20))
            shown = cluster.ctl("show")
            self.assertEqual(shown.returncode, 0, shown.stderr)
            for node in cluster.nodes:
                self.assertIn(node.http, shown.stdout)

    def test_who_speaks_what(self):
        with self.cluster(1) as cluster:
            node = cluster.start_all().nodes[0]
            self.assertEqual(exchange(node, ["h2", "http/1.1"]), ("http/1.1", b"HTTP/1.1 200 OK"))
            self.assertEqual(exchange(node, ["h2"])[0], None)
            self.assertEqual(exchange(node, ["http/1.1"])[0], "http/1.1")
            plain = plain_exchange(node.http, b"GET / HTTP/1.1\r\nHost: x\r\n\r\n")
            self.assertTrue(plain.startswith(b"HTTP/1.0 400 Bad Request\r\n"), plain)
            self.assertTrue(plain.endswith(REFERENCE_TEXT), plain)
            # Neither HTTP nor a member's plain handshake gets a word out of the Raft port.
            for hello in (b"GET / HTTP/1.1\r\n\r\n", b"almaraft\x01\0\0\0" + bytes(200)):
                self.assertNotIn(b"almaraft", plain_exchange(node.raft, hello))

    def test_the_admin_service(self):
        with self.cluster() as cluster:
            for node in cluster.nodes:
                node.admin = "%s:%d" % (pc.LOOPBACK, pc.free_port())
            cluster.form()
            asked, target = cluster.nodes[0], cluster.nodes[2]
            command = [os.path.join(harness.BIN, "influxd_ctl"), "-bind-tls", "-admin", asked.admin]

            def run(*args, authorities):
                return subprocess.run([*command, *args], capture_output=True, text=True, timeout=90,
                                      env={**os.environ, "SSL_CERT_FILE": authorities})
            refused = run("show", authorities=self.foreign.file)
            self.assertEqual(refused.returncode, 1)
            self.assertIn("unknown authority", refused.stderr)
            self.assertIn(target.http, run("show", authorities=self.authority.file).stdout)
            self.assertIn(REFERENCE_TEXT, plain_exchange(asked.admin, b"GET /show HTTP/1.1\r\nHost: x\r\n\r\n"))
            done = run("remove-meta", "-y", target.http, authorities=self.authority.file)
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
            harness.wait_members(cluster.nodes[:2], 2)
            self.assertNotIn(target.http, run("show", authorities=self.authority.file).stdout)

    def test_the_tool_verifies(self):
        with self.cluster(1) as cluster:
            node = cluster.start_all().nodes[0]
            cluster.add_meta(node)
            pc.CTL_ENVIRONMENT = {"SSL_CERT_FILE": self.foreign.file}
            try:
                refused = cluster.ctl("show")
                accepted = cluster.ctl("-k", "show")
                pc.CTL_FLAGS = []
                plain = cluster.ctl("show")
            finally:
                pc.CTL_FLAGS, pc.CTL_ENVIRONMENT = ["-bind-tls"], {"SSL_CERT_FILE": self.authority.file}
            self.assertEqual(refused.returncode, 1)
            self.assertIn("unknown authority", refused.stderr)
            self.assertEqual(accepted.returncode, 0, accepted.stderr)
            self.assertIn(node.http, accepted.stdout)
            self.assertEqual(plain.returncode, 1)

    def test_data_nodes_are_verified(self):
        with self.cluster(1, **{"data-use-tls": True}) as cluster:
            node = cluster.start_all().nodes[0]
            cluster.add_meta(node)
            for authority in (self.foreign, self.authority):
                certificate, key = authority.issue("data")
                data = FakeDataNode(harness.BIN, os.path.join(cluster.root, authority.name),
                                    Settings(meta_tls=True, tcp_tls=(certificate, key)),
                                    flags=["-insecure=false", "-ca", self.authority.file])
                data.start()
                try:
                    done = cluster.ctl("add-data", data.tcp)
                finally:
                    data.kill()
                if authority is self.foreign:
                    self.assertEqual(done.returncode, 1)
                    self.assertIn("unknown authority", done.stderr)
                else:
                    self.assertEqual(done.returncode, 0, done.stderr)
                    self.assertIn(data.tcp, done.stdout)

    def test_versions_are_as_configured(self):
        def version(node, newest):
            context = self.authority.context()
            context.maximum_version = newest
            host, port = node.http.split(":")
            with socket.create_connection((host, int(port)), timeout=10) as plain:
                with context.wrap_socket(plain, server_hostname="localhost") as secure:
                    return secure.version()
        with self.cluster(1) as cluster:
            node = cluster.start_all().nodes[0]
            self.assertEqual(version(node, ssl.TLSVersion.TLSv1_3), "TLSv1.3")
            self.assertEqual(version(node, ssl.TLSVersion.TLSv1_2), "TLSv1.2")
            for key, value in (("MAX", "1.2"), ("MIN", "1.3")):
                node.stop()
                node.environment = {"INFLUXDB_TLS_%s_VERSION" % key: value}
                node.start()
                if key == "MAX":
                    self.assertEqual(version(node, ssl.TLSVersion.TLSv1_3), "TLSv1.2")
                else:
                    self.assertRaises(ssl.SSLError, version, node, ssl.TLSVersion.TLSv1_2)

    def test_a_foreign_authority_is_refused(self):
        with self.cluster() as cluster:
            cluster.start_all()
            stranger = cluster.nodes[2]
            good = stranger.settings
            for node in cluster.nodes[:2]:
                cluster.add_meta(node)
            stranger.stop()
            stranger.settings = self.foreign.settings("server", **harness.QUICK)
            stranger.start(wait=False)
            pc.wait_for("the stranger listens", lambda: plain_exchange(stranger.http, b"GET / HTTP/1.1\r\n\r\n"), 20)
            refused = cluster.ctl("add-meta", stranger.http)
            self.assertEqual(refused.returncode, 1)
            self.assertIn("unknown authority", refused.stderr)
            harness.wait_members(cluster.nodes[:2], 2)
            stranger.stop()
            stranger.settings = good
            stranger.start()
            cluster.add_meta(stranger)
            # A member, too, is not believed under a certificate of somebody else.
            stranger.stop()
            stranger.settings = self.foreign.settings("server", **harness.QUICK)
            stranger.start(wait=False)
            rest = cluster.nodes[:2]
            pc.wait_for("a member complains", lambda: any(
                "raft peer not accepted" in n.tail(20000) and "unknown authority" in n.tail(20000) for n in rest), 20)
            cluster.write_one("d-without-it", among=rest)
            stranger.stop()
            stranger.settings = good
            stranger.start()
            cluster.check_whole(acknowledged=["d-without-it"])

    def test_verification_can_be_left_out(self):
        with self.cluster(2) as cluster:
            one, other = cluster.nodes
            for node, authority in ((one, self.authority), (other, self.foreign)):
                certificate, key = authority.issue("both")
                both = authority.path(authority.name + "-both.pem")
                with open(both, "w", encoding="ascii") as out:
                    for part in (certificate, key):
                        with open(part, encoding="ascii") as f:
                            out.write(f.read())
                # Certificate and key in one file, as the reference allows.
                node.settings = {**harness.QUICK, "https-enabled": True, "https-certificate": both,
                                 "https-insecure-tls": True, "raft-shared-secret": "between members"}
            pc.TLS_CONTEXT.load_verify_locations(cafile=self.foreign.file)
            try:
                cluster.start_all()
                cluster.add_meta(one)
                cluster.add_meta(other)
                harness.wait_members(cluster.nodes, 2)
                cluster.write_one("d-unverified")
                cluster.check_whole(acknowledged=["d-unverified"])
                self.assertIn("https-insecure-tls is set", one.tail(100000))
            finally:
                pc.TLS_CONTEXT = self.authority.context()

    def test_a_certificate_is_renewed_without_a_restart(self):
        with self.cluster(1) as cluster:
            node = cluster.start_all().nodes[0]
            cluster.add_meta(node)
            before = peer_certificate(node)
            self.authority.issue("server")
            node.process.send_signal(signal.SIGHUP)
            pc.wait_for("the new certificate is served", lambda: peer_certificate(node) != before, 10)
            with open(node.settings["https-certificate"], "w", encoding="ascii") as f:
                f.write("rubbish")
            node.process.send_signal(signal.SIGHUP)
            pc.wait_for("the failure is logged", lambda: "Cannot reload the certificate" in node.tail(), 10)
            self.assertNotEqual(peer_certificate(node), before)
            self.assertNotIn("Clients will reject", node.tail(10**6))
            self.authority.issue("server", names="DNS:another.invalid")
            node.process.send_signal(signal.SIGHUP)
            pc.wait_for("the wrong name is logged", lambda: "Clients will reject" in node.tail(), 10)

    def test_a_follower_that_hears_a_leader_but_distrusts_it_is_not_ready(self):
        with self.cluster() as cluster:
            cluster.form()
            leader = cluster.leader()
            node = next(node for node in cluster.nodes if node is not leader)
            node.stop()
            trusting, node.settings = node.settings, {**node.settings, "https-ca-certificate": self.foreign.file}
            node.start(wait=False)
            pc.wait_for("it gives up on the leader", lambda: "ignoring its messages" in node.tail(), 20)
            pc.wait_for("it says so", lambda: b'"no-leader"' in pc.request(node.http, "GET", "/health")[2], 20)
            self.assertEqual(pc.request(node.http, "GET", "/ready")[0], 503)
            self.assertEqual(pc.request(node.http, "GET", "/?index=0", timeout=30)[1]["Almanac-Stale"], "true")
            self.assertIs(cluster.leader(among=[other for other in cluster.nodes if other is not node]), leader)
            node.stop()
            node.settings = trusting
            node.start()
            pc.wait_for("it is ready again", lambda: pc.request(node.http, "GET", "/ready")[0] == 200, 20)

    def test_a_key_of_another_type_is_refused(self):
        with self.cluster(1) as cluster:
            node = cluster.start_all().nodes[0]
            before = peer_certificate(node)
            openssl("genrsa", "-out", node.settings["https-private-key"], "2048")
            node.process.send_signal(signal.SIGHUP)
            pc.wait_for("the reload is refused", lambda: "the key types differ" in node.tail(), 10)
            self.assertEqual(peer_certificate(node), before)
            node.stop()
            checked = cluster.ctl("check-config", node.write_config())
            self.assertEqual(checked.returncode, 1)
            self.assertIn("the key types differ", checked.stdout + checked.stderr)
            self.assertEqual(node.start(wait=False).process.wait(20), 1)
            self.assertRegex(node.tail(), "run: .*the key types differ")

    def test_the_environment_names_the_authority(self):
        with self.cluster(2) as cluster:
            directory = os.path.join(cluster.root, "authorities")
            os.mkdir(directory)
            shutil.copy(self.authority.file, os.path.join(directory, "not-a-hash.crt"))
            variables = [{"SSL_CERT_FILE": self.authority.file}, {"SSL_CERT_DIR": "/nonexistent:" + directory}]
            for node, environment in zip(cluster.nodes, variables):
                node.settings = {**node.settings, "https-ca-certificate": ""}
                node.environment = environment
            cluster.form()
            for node in cluster.nodes:   # Each server in turn dials the other one as the leader.
                cluster.ctl("transfer-leader", node.http)
                cluster.write_one("d-" + node.name)
                cluster.add_meta(node)
            cluster.check_whole(acknowledged=["d-" + node.name for node in cluster.nodes])
            shown = subprocess.run([os.path.join(harness.BIN, "influxd-ctl"), "-bind-tls", "-bind", node.http, "show"],
                                   env={"SSL_CERT_DIR": directory}, capture_output=True, text=True, timeout=60)
            self.assertEqual(shown.returncode, 0, shown.stderr)

    def test_what_cannot_work_is_said_at_the_start(self):
        certificate, key = self.authority.issue("one")
        other_key = self.authority.issue("two")[1]
        cases = [({"https-certificate": ""}, "set https-certificate in [meta]"),
                 ({"https-certificate": certificate + ".none"}, "No such file or directory"),
                 ({"https-private-key": other_key}, "does not belong to https-certificate"),
                 ({"https-private-key": ""}, "https-private-key is empty"),
                 ({"https-certificate": key}, "no usable certificate"),
                 ({"https-ca-certificate": key}, "https-ca-certificate")]
        for change, expected in cases:
            with self.subTest(expected=expected), harness.Cluster(1) as cluster:
                node = cluster.nodes[0]
                node.settings = {"https-enabled": True, "https-certificate": certificate, "https-private-key": key,
                                 "https-ca-certificate": self.authority.file, **change}
                node.start(wait=False)
                self.assertEqual(node.process.wait(20), 1)
                self.assertIn(expected, node.tail())
                with open(key, encoding="ascii") as f:
                    self.assertNotIn(f.read().split("\n")[1], node.tail(100000))


if __name__ == "__main__":
    harness.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""What influxd-ctl tells an operator about a wrong port, differing TLS settings and a dead data node."""
import json
import os
import socket
import ssl
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor

import scenario
from scenario import data_node, pc

import single_node  # isort: skip
import wire  # isort: skip


def make_certificate(directory):
    certificate, key = os.path.join(directory, "data.crt"), os.path.join(directory, "data.key")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                    "-subj", "/CN=data", "-keyout", key, "-out", certificate], check=True, capture_output=True)
    return certificate, key


class Mistakes(unittest.TestCase):
    def assert_refused(self, done, *parts):
        self.assertEqual(done.returncode, 1, done.stdout + done.stderr)
        for part in parts:
            self.assertIn(part, done.stderr)

    def test_a_wrong_port_is_named_with_the_right_one(self):
        with scenario.Cluster(size=1) as cluster:
            meta = cluster.nodes[0]
            meta.admin = f"{pc.LOOPBACK}:{pc.free_port()}"
            (node,) = cluster.form().join_data(1)
            ports = {meta.http: "it is the HTTP port of a meta node", meta.admin: "it is the admin service",
                     meta.raft: "", node.tcp: "it is the TCP port of a data node",
                     node.http: "it is the HTTP port of a data node"}
            for address, what in ports.items():
                with self.subTest(what or "the Raft port"):
                    if address != node.tcp:
                        self.assert_refused(cluster.ctl("add-data", address), what, "8088")
                        self.assert_refused(cluster.ctl("update-data", node.tcp, address), what, "8088")
                        body = pc.request(meta.http, "POST", "/add-data?addr=" + address, timeout=30)[2]
                        self.assertIn(what or "8088", json.loads(body)["error"])
                    if address != meta.http:
                        self.assert_refused(cluster.ctl("add-meta", address), what, "8091")
                        self.assert_refused(cluster.ctl("remove-meta", "-y", address), what, "8091")
                        for command in ("show", "health", "truncate-shards"):
                            self.assert_refused(cluster.ctl(command, bind=address), what, "8091")
            self.assert_refused(cluster.ctl("remove-meta", meta.http, "-admin", meta.http), "8084")
            self.assertIn(node.tcp, cluster.must("show"))

    def test_a_single_node_influxdb_is_named(self):
        if not os.path.exists(os.path.join(single_node.PROGRAMS, "influxd")):
            self.skipTest("Debian's influxdb is missing: run scripts/setup test")
        cause = "is a single-node InfluxDB, it cannot join a cluster"
        with scenario.Cluster(size=1) as cluster, single_node.SingleNode(os.path.join(cluster.root, "stock")) as stock:
            self.assert_refused(cluster.form().ctl("add-data", stock.tcp), cause, "chengshiwen/influxdb-cluster")
            self.assertIn(cause, cluster.ctl("add-data", "-dry-run", stock.tcp).stdout)
            self.assertNotIn(stock.tcp, cluster.must("show"))

    def test_differing_tls_settings_name_data_use_tls(self):
        for use_tls in (False, True):
            with scenario.Cluster(size=1, settings={"data-use-tls": use_tls, "data-insecure-tls": True}) as cluster:
                cluster.form()
                files = None if use_tls else make_certificate(cluster.root)
                node = cluster.new_data(data_node.Settings(tcp_tls=files)).start()
                self.assert_refused(cluster.ctl("add-data", node.tcp), f"set data-use-tls = {json.dumps(not use_tls)}")

    def test_the_tls_versions_limit_connections_to_data_nodes(self) -> None:
        with scenario.Cluster(size=1, settings={"data-use-tls": True, "data-insecure-tls": True}) as cluster:
            cluster.nodes[0].environment["INFLUXDB_TLS_MAX_VERSION"] = "tls1.2"
            cluster.form()
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*make_certificate(cluster.root))
            with socket.create_server((pc.LOOPBACK, 0)) as listener, ThreadPoolExecutor() as pool:
                listener.settimeout(20)
                pool.submit(cluster.ctl, "add-data", f"{pc.LOOPBACK}:{listener.getsockname()[1]}")
                with listener, context.wrap_socket(listener.accept()[0], server_side=True) as connection:
                    self.assertEqual(connection.version(), "TLSv1.2")

    def test_a_known_host_with_its_http_port_gets_the_registered_address(self):
        with scenario.Cluster(size=1) as cluster:
            first, second = cluster.form().join_data(2)
            cluster.create_database("db")
            first.write("db", data_node.points(8, scenario.START), consistency="all")
            (shard,) = (str(shard["id"]) for shard in json.loads(cluster.must("-o", "json", "show-shards")))
            for words in (["remove-data", first.http], ["remove-data", "-force", first.http],
                          ["remove-shard", first.http, shard], ["copy-shard", second.tcp, first.http, shard]):
                done = cluster.ctl(*words)
                self.assert_refused(done, f"this host is registered as {first.tcp}")
                self.assertNotIn("was removed", done.stderr)
            self.assertIn("it is the HTTP port of a data node",
                          cluster.ctl("-o", "json", "add-data", "-dry-run", first.http).stdout)

    def test_a_node_that_differs_in_tls_is_named_by_the_dry_run_and_by_copy_shard(self):
        with scenario.Cluster(size=1) as cluster:
            cluster.form()
            secure = cluster.new_data(data_node.Settings(tcp_tls=make_certificate(cluster.root))).start()
            self.assertIn("Would fail unless data-use-tls = true",
                          cluster.must("-k", "add-data", "-dry-run", secure.tcp))
            (plain,) = cluster.join_data(1)
            planned = cluster.ctl("-k", "add-data", "-dry-run", secure.tcp)
            self.assertEqual(planned.returncode, 1)
            self.assertIn(f"{secure.tcp} uses TLS, unlike data node {plain.tcp}", planned.stdout)
            cluster.create_database("db", copies=1)  # Otherwise the leader would begin the copy itself.
            plain.write("db", data_node.points(8, scenario.START))
            (shard,) = json.loads(cluster.must("-o", "json", "show-shards"))
            # As if the node had turned on TLS after it joined.
            pc.Writer(cluster.nodes).write(wire.encode_command(
                wire.command("CreateDataNode", HTTPAddr=secure.http, TCPAddr=secure.tcp)))
            self.assert_refused(cluster.ctl("copy-shard", plain.tcp, secure.tcp, str(shard["id"])),
                                f"{secure.tcp} uses TLS, but {plain.tcp} does not", "data-use-tls")

    def test_a_dead_node_is_unreachable_and_its_removal_is_reported(self):
        with scenario.Cluster(size=1) as cluster:
            alive, dead = cluster.form().join_data(2)
            cluster.create_database("db")
            alive.write("db", data_node.points(8, scenario.START), consistency="all")
            dead.kill()
            shown = cluster.must("show-shards", "-v")
            self.assertIn(f"Err:unreachable: connect to {dead.tcp}: connection refused", shown)
            self.assertNotIn("not found", shown)

            (shard,) = json.loads(cluster.must("-o", "json", "show-shards"))
            for words in (["remove-data", alive.tcp], ["remove-shard", alive.tcp, str(shard["id"])]):
                plan = cluster.must(words[0], "-force", "-dry-run", *words[1:])
                self.assertRegex(plan.splitlines()[-1], "^DATA LOSS: .*shard")

            self.assert_refused(cluster.ctl("remove-data", dead.tcp), f"{dead.tcp} was removed from the cluster")
            self.assertNotIn(dead.tcp, cluster.must("show"))


if __name__ == "__main__":
    scenario.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Joins where a name or an address does not stand for exactly one server, and deletions right after a join."""
import json
import os
import ssl
import subprocess
import sys
import time
import unittest

import harness
import process_cluster as pc
import rollout
from joining_test import is_whole
from membership_test import meta_nodes, post

SERVICE = "meta.svc.test"
PODS = ["127.0.0.11", "127.0.0.12", "127.0.0.13"]


class HeadlessService(unittest.TestCase):
    """One name for all pods, from a hosts file that only the servers see."""

    def setUp(self):
        if subprocess.run(["unshare", "-m", "true"], capture_output=True, check=False).returncode != 0:
            self.skipTest("needs a mount namespace")

    def add_pods(self, cluster, settings):
        hosts = os.path.join(cluster.root, "hosts")
        with open(hosts, "w", encoding="ascii") as file:
            file.writelines(f"{address} {SERVICE}\n" for address in [*PODS, "::1"])
        http, raft = pc.free_port(), pc.free_port()
        for address in PODS:
            node = cluster.add_node(address, http=f"{address}:{http}", raft=f"{address}:{raft}",
                                    settings={**rollout.SETTINGS, **settings, "join": [f"{SERVICE}:{http}"]})
            node.prefix = ["unshare", "-m", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', hosts]

    def form_and_roll(self, cluster):
        cluster.start_all()
        harness.wait_members(cluster.nodes, 3, 60)
        pc.wait_for("all are listed", lambda: is_whole(cluster.nodes), 20)
        cluster.write_one("d-1")
        rollout.roll(cluster.nodes)
        cluster.check_whole(acknowledged=["d-1"])
        self.assertEqual(len({rollout.group(node) for node in cluster.nodes}), 1)

    def test_three_new_pods_form_one_cluster(self):
        with harness.Cluster(0) as cluster:
            self.add_pods(cluster, {})
            self.form_and_roll(cluster)

    def test_over_tls_the_certificate_names_the_service(self):
        sys.path.append(os.path.join(harness.ROOT, "tests", "mission"))
        from tls_test import Authority
        with harness.Cluster(0) as cluster:
            authority = Authority(cluster.root, "ours")
            certificate, key = authority.issue("pods", ",".join([f"DNS:{SERVICE}", *(f"IP:{a}" for a in PODS)]))
            self.add_pods(cluster, {"https-enabled": True, "https-certificate": certificate, "https-private-key": key,
                                    "https-ca-certificate": authority.file, "raft-shared-secret": "between members"})
            pc.TLS_CONTEXT = ssl.create_default_context(cafile=authority.file)
            self.addCleanup(setattr, pc, "TLS_CONTEXT", None)
            self.form_and_roll(cluster)


def advertising(http, raft):
    """Plays a new server on another host that advertises these addresses."""
    class Handler(harness.Answering):
        def do_GET(self):
            self.answer(200, json.dumps({"nodeType": "meta", "leader": "", "peers": None, "httpAddr": http,
                                         "raftAddr": raft}).encode())
    return harness.serving(Handler)


class BorrowedAddresses(unittest.TestCase):
    def assert_refused(self, cluster, http, raft):
        with advertising(http, raft) as other:
            done = cluster.ctl("add-meta", other)
        self.assertEqual(done.returncode, 1, done.stdout)
        self.assertIn(other, done.stderr)
        self.assertIn("set hostname", done.stderr)

    def test_add_meta_of_a_host_with_the_addresses_of_another_server(self):
        with harness.Cluster(2, settings=harness.QUICK) as cluster:
            receiver, second = cluster.start_all().nodes
            self.assert_refused(cluster, receiver.http, receiver.raft)
            self.assertEqual(receiver.state()["state"], "new")
            # The receiver itself under another name is no other host.
            alias = receiver.http.replace(pc.LOOPBACK, "localhost")
            for _ in range(2):
                self.assertIn("Added meta node 1", cluster.ctl("add-meta", alias).stdout)
            cluster.add_meta(second)
            for http, raft in ((receiver.http, receiver.raft), (receiver.http, "127.0.0.1:1"),
                               (second.http, second.raft)):
                self.assert_refused(cluster, http, raft)
            self.assertEqual(rollout.members(receiver), {1: True, 2: True})


class DeletedAfterJoin(unittest.TestCase):
    def test_a_deleted_meta_node_stays_out(self):
        with harness.Cluster(1, settings=harness.QUICK) as cluster:
            first = cluster.form().nodes[0]
            for number in range(2, 6):
                node = cluster.add_node(f"node{number}", settings=harness.QUICK).start()
                status, text = post(cluster.leader(among=[first, *cluster.nodes[1:-1]]), "/join", "addr=" + node.http)
                self.assertEqual(status, 200, text)
                with open(os.path.join(node.dir, "node.json"), encoding="utf-8") as file:
                    self.assertEqual(json.load(file)["ID"], number, "it knows that it was listed")
                delete = harness.wire.command("DeleteMetaNode", ID=number)
                pc.Writer(cluster.nodes).write(harness.wire.encode_command(delete))
            node.kill()
            node.start()
            time.sleep(3)   # A voter that takes its join for interrupted lists itself after 2 s.
            self.assertEqual(meta_nodes(cluster.leader()), {first.http})


if __name__ == "__main__":
    harness.main()

#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The client library, through almanac-example, when its servers lose changes, split up, or are out of reach.

Runs in a network namespace of its own, with no route out.
"""
import contextlib
import os
import shutil
import subprocess
import sys
import unittest

import harness
import process_cluster as pc

sys.path.insert(0, os.path.join(harness.ROOT, "tests", "chaos"))

import network  # noqa: E402


def example(cluster, servers, *words):
    return [os.path.join(cluster.bin_dir, "almanac-example"), "-servers", ",".join(servers), *words]


def must(command):
    done = subprocess.run(command, capture_output=True, text=True, timeout=pc.patiently(60))
    if done.returncode != 0:
        raise pc.ClusterError(done.stderr)
    return done


@contextlib.contextmanager
def watching(command):
    """A watching client that has printed its first version."""
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as watcher:
        try:
            watcher.stdout.readline()
            yield watcher
        finally:
            watcher.kill()


class Library(unittest.TestCase):
    def test_a_single_server_starts_from_a_copy(self):
        with harness.Cluster(1, harness.QUICK) as cluster:
            (server,) = cluster.form().nodes
            client = example(cluster, [server.http], "-dir", os.path.join(cluster.root, "client"))
            server.stop()
            shutil.copytree(server.dir, server.dir + ".copy")
            server.start()
            for number in range(20):
                cluster.write_one("lost%d" % number)
            self.assertIn("databases=20", must([*client, "show"]).stdout)
            with watching(example(cluster, [server.http], "watch", "30")) as watcher:
                server.stop()
                shutil.rmtree(server.dir)
                os.rename(server.dir + ".copy", server.dir)
                server.start()
                cluster.leader()
                must([*client, "create", "lost0"])
                self.assertEqual(list(harness.names_in(harness.state_of(server))), ["lost0"])
                self.assertIn("databases=1 ", must([*client, "show"]).stdout)
                versions, errors = watcher.communicate()
                self.assertEqual((watcher.returncode, versions), (1, ""))
                self.assertIn("went back from index", errors.splitlines()[-1])

    def test_a_reinstalled_server_has_founded_a_second_cluster(self):
        with harness.Cluster(3, harness.QUICK) as cluster:
            first, *others = cluster.form().nodes
            cluster.write_one("db")
            self.assertEqual(cluster.ctl("remove-meta", "-y", first.http).returncode, 0)
            harness.wait_members(others, 2)
            first.stop()
            shutil.rmtree(first.dir)
            cluster.add_meta(first.start())
            shown = must(example(cluster, [node.http for node in cluster.nodes], "show"))
            self.assertIn("databases=1 ", shown.stdout)
            self.assertRegex(shown.stderr, "belong to different clusters.*ignoring=.?" + first.http)

    def test_only_a_second_address_of_a_follower_is_reachable(self):
        with network.Network(4) as net, harness.Cluster(0) as cluster:
            for at in range(3):
                node = cluster.add_node("meta%d" % at, http=net.address(at) + ":8091", raft=net.address(at) + ":8089",
                                        settings={"allow-insecure": True})
                node.hostname, node.prefix = net.address(at), net.prefix(at)
            leader = cluster.form().leader()
            follower = next(node for node in cluster.nodes if node is not leader)
            for at in range(3):
                net.cut(3, at)
            network.run(*follower.prefix, "ip", "addr", "add", net.address(9) + "/24", "dev", "eth0")
            client = [*net.prefix(3), *example(cluster, [net.address(9) + ":8091"])]
            saving = [*client, "-dir", os.path.join(cluster.root, "client")]
            with watching([*client, "watch", "60"]) as watcher:
                # The second client starts with the saved addresses of the members.
                for name in ("first", "second"):
                    self.assertEqual(must([*saving, "create", name]).stderr, "")
                self.assertEqual(sorted(harness.names_in(harness.state_of(leader))), ["first", "second"])
                leader.kill()
                must([*client, "create", "third"])
                self.assertTrue(any("databases=3 " in line for line in watcher.stdout))
                watcher.kill()
                self.assertEqual(watcher.stderr.read(), "", "a poll has waited at a member")


if __name__ == "__main__":
    if why_not := network.enter():
        print("skipped: no namespaces: " + why_not)
        sys.exit(77)
    network.run("ip", "link", "set", "lo", "up")
    harness.main()

#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""influxd-meta recover: the way out when a quorum is lost for good."""
import os
import random
import shutil
import signal
import subprocess
import time
import unittest

import harness
import process_cluster as pc

GAP = 1000000


def recover(node, *flags):
    command = [os.path.join(harness.BIN, "influxd-meta"), "recover", "-config", node.write_config(), *flags]
    return subprocess.run(command, capture_output=True, text=True, timeout=60, stdin=subprocess.DEVNULL)


def node_json(node):
    with open(os.path.join(node.dir, "node.json"), encoding="utf-8") as f:
        return f.read()


def wipe(node):
    for name in os.listdir(node.dir):
        path = os.path.join(node.dir, name)
        shutil.rmtree(path) if os.path.isdir(path) else os.remove(path)


class Recovering(unittest.TestCase):
    def lose_quorum(self, cluster):
        """Two nodes, of which one is dead -> (the one left, the dead one, its Index)."""
        cluster.form()
        for i in range(20):
            cluster.write_one("d-%d" % i)
        cluster.wait_equal()
        left, dead = cluster.nodes
        index = left.state()["index"]
        dead.kill()
        return left, dead, index

    def test_two_nodes_of_which_one_is_dead(self):
        with harness.Cluster(2) as cluster:
            left, dead, index = self.lose_quorum(cluster)
            pc.wait_for("it knows no leader", lambda: left.execute(harness.create("d-never"), timeout=15)[0] == 503)
            running = recover(left, "-y")
            self.assertEqual(running.returncode, 1)
            self.assertIn("stop it first", running.stderr)
            left.stop()
            before = node_json(left)
            unasked = recover(left)
            self.assertEqual(unasked.returncode, 1)
            self.assertIn("add -y", unasked.stderr)
            self.assertEqual(node_json(left), before)
            done = recover(left, "-y")
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertIn(dead.http, done.stdout)
            self.assertIn("changes that the other members acknowledged after log entry", done.stdout)
            again = recover(left, "-y")
            self.assertEqual(again.returncode, 0, again.stderr)
            self.assertIn("nothing to recover", again.stdout)

            left.start()
            cluster.write_one("d-after", among=[left])
            state = cluster.check_whole(among=[left], acknowledged=["d-%d" % i for i in range(20)] + ["d-after"])
            self.assertGreater(left.state()["index"], index + GAP)
            self.assertEqual([n["Addr"] for n in state["MetaNodes"]], [left.http])
            self.refused_then_added_anew(cluster, left, dead)

    def refused_then_added_anew(self, cluster, left, dead):
        term = harness.raft_term(left)
        dead.start()
        pc.wait_for("its peer refuses it", lambda: "refuses this node" in dead.tail(20000), 20)
        # Two that answer are no reason to recover here as well.
        pc.wait_for("its health says who went on without it", lambda: "left-behind" in cluster.ctl(
            "health", bind=dead.http).stdout, 20)
        refused = cluster.ctl("add-meta", dead.http, bind=left.http)
        self.assertEqual(refused.returncode, 1)
        self.assertIn("another group", refused.stderr)
        self.assertIn("empty its meta directory", refused.stderr)
        self.assertEqual(dead.execute(harness.create("d-lost"), timeout=15)[0], 503)
        cluster.write_one("d-still", among=[left])
        self.assertEqual(harness.raft_term(left), term)
        dead.stop()
        wipe(dead)
        dead.start()
        cluster.add_meta(dead, bind=left.http)
        harness.wait_members(cluster.nodes, 2)
        cluster.write_one("d-both")
        cluster.check_whole(acknowledged=["d-after", "d-still", "d-both"])

    def test_killed_and_run_again(self):
        with harness.Cluster(2) as cluster:
            left, _, index = self.lose_quorum(cluster)
            left.stop()
            kept = os.path.join(cluster.root, "kept")
            shutil.copytree(left.dir, kept)
            began = time.monotonic()
            self.assertEqual(recover(left, "-y").returncode, 0)
            whole = time.monotonic() - began
            for attempt in range(6):
                wipe(left)
                shutil.copytree(kept, left.dir, dirs_exist_ok=True)
                for _ in range(2):
                    process = subprocess.Popen([os.path.join(harness.BIN, "influxd-meta"), "recover", "-y", "-config",
                                                left.write_config()], stdin=subprocess.DEVNULL,
                                               stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
                    try:
                        process.wait(random.uniform(0, whole))
                    except subprocess.TimeoutExpired:
                        process.send_signal(signal.SIGKILL)
                    process.wait()
                done = recover(left, "-y")
                self.assertEqual(done.returncode, 0, "attempt %d: %s" % (attempt, done.stderr))
            left.start()
            cluster.write_one("d-after", among=[left])
            cluster.check_whole(among=[left], acknowledged=["d-%d" % i for i in range(20)])
            self.assertGreater(left.state()["index"], index + GAP)
            self.assertLess(left.state()["index"], index + 2 * GAP)

    def test_nothing_to_recover(self):
        with harness.Cluster(1) as cluster:
            node = cluster.nodes[0]
            missing = recover(node, "-y")
            self.assertEqual(missing.returncode, 1)
            self.assertIn("is not the meta directory of a server", missing.stderr)
            self.assertFalse(os.path.exists(node.dir))
            node.start()
            node.stop()
            new = recover(node, "-y")
            self.assertEqual(new.returncode, 1)
            self.assertIn("belongs to no cluster", new.stderr)


class Importing(unittest.TestCase):
    def test_a_cluster_begins_with_the_metadata_of_another(self):
        with harness.Cluster(2) as old, harness.Cluster(2) as new:
            old.form()
            for i in range(5):
                old.write_one("d-%d" % i)
            old.wait_equal()
            backups = os.path.join(new.nodes[0].root, "backups")
            os.mkdir(backups + ".there")
            os.symlink(backups + ".there", backups)
            made = old.ctl("backup", "-strategy", "only-meta", backups)
            self.assertEqual((made.returncode, made.stderr), (0, ""))
            name, checksum = sorted(os.listdir(backups))
            self.assertEqual(checksum, name + ".sha256")
            saved = os.path.join(backups, name)
            self.assertRegex(name, r"^\d{8}T\d{6}Z\.meta$")
            self.assertIn("Backing up meta data... Done. %d bytes transferred\n" % os.path.getsize(saved), made.stdout)
            self.assertEqual(os.stat(saved).st_mode & 0o777, 0o600)
            before = old.nodes[0].state()["index"]
            first, second = new.nodes
            command = [os.path.join(harness.BIN, "influxd-meta"), "import", "-config", first.write_config(), "-file", saved]
            done = subprocess.run(command, capture_output=True, text=True, timeout=60)
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertIn("5 databases", done.stdout)
            again = subprocess.run(command, capture_output=True, text=True, timeout=60)
            self.assertEqual(again.returncode, 1)
            self.assertIn("belongs to a cluster already", again.stderr)
            first.start()
            second.start()
            new.add_meta(second, bind=first.http)
            new.write_one("d-after", among=[first])
            new.check_whole(among=new.nodes, acknowledged=["d-%d" % i for i in range(5)] + ["d-after"])
            self.assertGreater(first.state()["index"], before + GAP)

if __name__ == "__main__":
    harness.main()

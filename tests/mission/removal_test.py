#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""M-18 to M-24: removing a meta node, as an operator sees it, and the removed node."""
import contextlib
import json
import os
import shutil
import stat
import subprocess
import tempfile
import threading
import unittest

from admin_kit import Case, ask, cluster_with_admin, identity, listed, query, raft_files, remove_by, run, voters

import harness
import process_cluster as pc
import tls_test
import wire

FORM = {"Content-Type": "application/x-www-form-urlencoded"}


@contextlib.contextmanager
def helpless_node(status=None):
    """Answers /ping; to all else that status, or nothing at all. Yields its address, and an event: it was asked for
    /remove-meta."""
    asked, ending = threading.Event(), threading.Event()

    class Handler(harness.Answering):
        def do_GET(self):
            if self.path != "/ping":
                asked.set()
            if self.path != "/ping" and status is None:
                ending.wait(60)
                return
            self.answer(204 if self.path == "/ping" else status)

    with harness.serving(Handler) as address:
        try:
            yield address, asked
        finally:
            ending.set()


class M18(Case):
    """A node that doesn't answer is not removed, unless it must be."""

    def test_a_dead_node_stays_without_force(self):
        with cluster_with_admin(3) as cluster:
            cluster.form()
            asked, _, target = cluster.nodes
            target.kill()
            status, answer = ask(asked.admin, "GET", query(target.http))
            self.assertEqual((status, answer["error"]), (502, "Meta node %s could not be connected" % target.http))
            code, out, err = remove_by(asked, "-y", target.http)
            self.assertEqual((code, out), (1, ""))
            lines = err.splitlines()
            self.assertEqual(lines[0], "remove-meta: Meta node %s could not be connected" % target.http)
            self.assertIn(f"influxd_ctl -admin {asked.admin} remove-meta -force {target.http}", lines[-1])
            self.assert_in(cluster, target)

    def test_whoever_hangs_is_as_good_as_dead(self):
        with cluster_with_admin(3) as cluster:
            cluster.form()
            asked, _, target = cluster.nodes
            target.pause()
            try:
                self.assertEqual(ask(asked.admin, "GET", query(target.http))[0], 502)
            finally:
                target.resume()
            self.assert_in(cluster, target)

    def test_a_web_server_at_the_address_of_a_dead_node_is_not_the_node(self):
        class Handler(harness.Answering):
            def do_GET(self):
                self.answer(200 if self.path == "/ping" else 404)

        with cluster_with_admin(3) as cluster:
            cluster.form()
            asked, _, target = cluster.nodes
            target.kill()
            host, port = target.http.split(":")
            with harness.serving(Handler, (host, int(port))):
                status, answer = ask(asked.admin, "GET", query(target.http))
            self.assertIn(status, (409, 502), answer)
            self.assertIn("Meta node %s could not be connected" % target.http, answer["error"])
            self.assert_in(cluster, target)

    def test_a_server_of_another_cluster_is_not_the_node(self):
        with cluster_with_admin(2) as cluster, cluster_with_admin(1) as other:
            cluster.form()
            stranger = other.form().nodes[0]
            status, answer = ask(cluster.nodes[0].admin, "GET", query(stranger.http))
            self.assertEqual(status, 502)
            self.assertIn("another cluster", answer["cause"])
            self.assertEqual(len(voters(stranger)), 1)


class M19(Case):
    """Nobody is removed who isn't there."""

    def test_unknown(self):
        with cluster_with_admin(2) as cluster:
            cluster.form()
            node = cluster.nodes[0]
            stranger = cluster.add_node("stranger", settings=harness.QUICK).start()
            text = "Meta node %s does not exist in cluster" % stranger.http
            status, answer = ask(node.admin, "GET", query(stranger.http))
            self.assertEqual((status, answer["error"]), (404, text))
            code, _, err = remove_by(node, stranger.http)
            self.assertEqual(code, 1)
            self.assertEqual(err.splitlines(), ["remove-meta: " + text,
                                                f"to list the nodes, run: influxd_ctl -admin {node.admin} show"])
            dead = "127.0.0.1:%d" % pc.free_port()
            self.assertEqual(ask(node.admin, "GET", query(dead, "true"))[0], 404)
            self.assertEqual(len(voters(node)), 2)


class M20(Case):
    """Whichever admin service is asked, the leader removes, once; asked again, the answer is clear."""

    def test_through_a_follower_with_a_leader_that_changes(self):
        with cluster_with_admin(4) as cluster:
            cluster.form()
            leader = cluster.leader()
            followers = [n for n in cluster.nodes if n is not leader]
            asked, target = followers[0], followers[1]
            leader.kill()
            self.assertEqual(remove_by(asked, target.http)[:2], (0, "Removed meta node at %s\n" % target.http))
            leader.start()
            self.assert_out(cluster, target)
            code, _, err = remove_by(asked, target.http)
            self.assertEqual(code, 1)
            self.assertIn("does not exist in cluster", err)


class M21(Case):
    """Out of the Raft group and of the metadata, together; never at the price of the quorum."""

    def test_the_leader_itself(self):
        with cluster_with_admin(3) as cluster:
            cluster.form()
            leader = cluster.leader()
            asked = next(n for n in cluster.nodes if n is not leader)
            self.assertEqual(remove_by(asked, leader.http)[0], 0)
            self.assert_out(cluster, leader)

    def test_a_node_by_its_own_admin_service(self):
        with cluster_with_admin(3) as cluster:
            cluster.form()
            target = cluster.nodes[1]
            self.assertEqual(remove_by(target, target.http)[0], 0)
            self.assert_out(cluster, target)

    def test_what_would_lose_the_quorum_is_refused(self):
        with cluster_with_admin(3) as cluster:
            cluster.form()
            first, second, third = cluster.nodes
            second.kill()
            for force in ("false", "true"):
                status, answer = ask(first.admin, "GET", query(third.http, force))
                self.assertEqual(status, 409, answer)
            second.start()
            cluster.check_whole()
            self.assert_in(cluster, third)

    def test_without_a_quorum_nothing_is_removed_and_that_is_said(self):
        with cluster_with_admin(3) as cluster:
            cluster.form()
            left, second, third = cluster.nodes
            second.kill()
            third.kill()
            # Long before the tool would lose its patience.
            code, out, err = run("influxd_ctl", "-timeout", "30s", "-admin", left.admin, "remove-meta", "-force", third.http)
            self.assertEqual((code, out), (1, ""))
            self.assertIn("%s was not removed: no leader could be reached" % third.http, err)
            self.assertIn("influxd-meta recover", err)
            self.assertNotIn("out of the cluster", err)
            second.start()
            third.start()
            cluster.check_whole()
            self.assert_in(cluster, third)


class M22(Case):
    """The removed node deletes what is its own, keeps node.json, and stays out until it is added again."""

    def test_before_and_after(self):
        with cluster_with_admin(3) as cluster:
            cluster.form()
            asked, _, target = cluster.nodes
            # With its id in the metadata: who goes before that counts as never joined.
            pc.wait_for("node.json says member", lambda: identity(target)["state"] == "member" and identity(target)["ID"])
            before = identity(target)
            self.assertTrue(raft_files(target))
            foreign = os.path.join(target.dir, "somebody-elses")
            with open(foreign, "w", encoding="utf-8") as f:
                f.write("keep")
            inode = os.stat(target.dir).st_ino
            self.assertEqual(remove_by(asked, target.http)[0], 0)
            after = identity(target)
            self.assertEqual((after["state"], after["raft_id"]), ("removed", before["raft_id"]))
            self.assertEqual(raft_files(target), [])
            self.assertTrue(os.path.exists(foreign))
            self.assertEqual(os.stat(target.dir).st_ino, inode)
            self.assertEqual(stat.S_IMODE(os.stat(target.dir).st_mode), 0o700)
            self.assertEqual(target.status()["leader"], "")
            self.assertEqual(pc.request(target.http, "GET", "/remove-meta")[::2], (200, b"OK"))

            target.stop()
            target.start()
            self.assertEqual(target.state()["state"], "removed")
            self.assert_out(cluster, target)
            cluster.add_meta(target)
            harness.wait_members(cluster.nodes, 3)
            self.assertNotEqual(identity(target)["raft_id"], before["raft_id"])
            cluster.check_whole()

    def test_a_member_wipes_itself_for_nobody(self):
        with cluster_with_admin(2) as cluster:
            cluster.form()
            node = cluster.nodes[1]
            status, answer = ask(node.http, "GET", "/remove-meta")
            self.assertEqual((status, answer["error"]), (409, "still a member of the cluster"))
            self.assertTrue(raft_files(node))
            cluster.check_whole()


class M23(Case):
    """Out of the cluster but not wiped: an error that says so; with force, of a dead node, a warning."""

    def test_by_force_it_is_a_warning(self):
        with cluster_with_admin(3) as cluster:
            cluster.form()
            asked, _, target = cluster.nodes
            target.kill()
            code, out, err = remove_by(asked, "-force", target.http)
            self.assertEqual((code, out), (0, "Removed meta node at %s\n" % target.http))
            self.assertTrue(err.startswith("warning: "), err)
            self.assert_out(cluster, target)
            target.start(wait=False)
            pc.wait_for("the node finds itself removed", lambda: target.state()["state"] == "removed")
            pc.wait_for("and deletes its state", lambda: not raft_files(target))

    def test_a_wipe_that_fails_is_an_error(self):
        with cluster_with_admin(2) as cluster, helpless_node(status=500) as (fake, _):
            node = cluster.form().nodes[0]
            command = wire.command("CreateMetaNode", HTTPAddr=fake, TCPAddr="127.0.0.1:1", Rand=7)
            pc.Writer(cluster.nodes).write(wire.encode_command(command))
            code, out, err = remove_by(node, fake)
            self.assertEqual((code, out), (1, ""))
            lines = err.splitlines()
            text = "remove-meta: Removed meta node from raft cluster, but remove meta data dir failed. "
            self.assertTrue(lines[0].startswith(text + fake + " answers 500"), err)
            self.assertIn("/remove-meta", lines[1])
            self.assertNotIn(fake, listed(node))
            self.assertEqual(len(voters(node)), 2)

    def test_a_members_wipe_that_fails_is_made_good(self):
        with cluster_with_admin(3) as cluster:
            cluster.form()
            asked, _, target = cluster.nodes
            # It has the name of a log segment, and can't be deleted as one.
            obstacle = os.path.join(target.dir, "raft", "log", "log-%020d.seg" % 999)
            os.makedirs(os.path.join(obstacle, "x"))
            code, out, err = remove_by(asked, target.http)
            self.assertEqual((code, out), (1, ""))
            self.assertTrue(err.startswith(
                "remove-meta: Removed meta node from raft cluster, but remove meta data dir failed. "), err)
            self.assertNotIn(target.http, listed(asked))
            self.assertEqual(len(voters(asked)), 2)
            self.assertTrue(os.path.isdir(obstacle))
            os.rmdir(os.path.join(obstacle, "x"))
            os.rmdir(obstacle)
            pc.wait_for("it deletes its state by itself", lambda: not raft_files(target), 20)

    def test_a_wipe_that_hangs_doesnt_hold_up_a_stop(self):
        with cluster_with_admin(2) as cluster, helpless_node() as (fake, asked_to_wipe):
            node = cluster.form().nodes[0]
            command = wire.command("CreateMetaNode", HTTPAddr=fake, TCPAddr="127.0.0.1:1", Rand=7)
            pc.Writer(cluster.nodes).write(wire.encode_command(command))
            tool = [os.path.join(harness.BIN, "influxd_ctl"), "-admin", node.admin, "remove-meta", fake]
            with subprocess.Popen(tool, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as waiting:
                pc.wait_for("the node is asked to wipe itself", asked_to_wipe.is_set)
                self.assertLess(node.stop(), 6)
                waiting.communicate(timeout=30)
                self.assertEqual(waiting.returncode, 1)


class M24(Case):
    """GET /ping: 204 on the admin service, whatever the cluster does; 2xx on the meta server."""

    def test_ping(self):
        with cluster_with_admin(1) as cluster:
            node = cluster.nodes[0].start()
            self.assertEqual(pc.request(node.admin, "GET", "/ping")[::2], (204, b""))
            cluster.add_meta(node)
            self.assertEqual(pc.request(node.admin, "GET", "/ping")[0], 204)
            self.assertEqual(pc.request(node.http, "GET", "/ping")[::2], (200, node.raft.encode()))


class M25Admin(Case):
    """The admin service and its calls to other nodes over TLS: nothing of it works without."""

    def test_a_removal_over_tls(self):
        root = tempfile.mkdtemp(prefix="almanac-tls-")
        authority = tls_test.Authority(root, "ours")
        pc.TLS_CONTEXT = authority.context()
        pc.CTL_FLAGS, pc.CTL_ENVIRONMENT = ["-bind-tls"], {"SSL_CERT_FILE": authority.file}
        try:
            with cluster_with_admin(3, authority.settings("server")) as cluster:
                cluster.form()
                asked, _, target = cluster.nodes
                self.assertEqual(remove_by(asked, target.http)[0], 1)
                command = [os.path.join(harness.BIN, "influxd_ctl"), "-admin", asked.admin, "-bind-tls", "remove-meta",
                           target.http]
                unverified = subprocess.run(command, capture_output=True, text=True, timeout=60)
                self.assertEqual(unverified.returncode, 1, unverified.stdout)
                self.assert_in(cluster, target)
                done = subprocess.run(command, capture_output=True, text=True, timeout=60,
                                      env=dict(os.environ, **pc.CTL_ENVIRONMENT))
                self.assertEqual((done.returncode, done.stdout), (0, "Removed meta node at %s\n" % target.http), done.stderr)
                self.assert_out(cluster, target)
                self.assertEqual(raft_files(target), [])
        finally:
            pc.TLS_CONTEXT, pc.CTL_FLAGS, pc.CTL_ENVIRONMENT = None, [], {}
            shutil.rmtree(root, ignore_errors=True)


if __name__ == "__main__":
    harness.main()

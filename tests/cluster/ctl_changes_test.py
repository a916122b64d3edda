#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Changes with influxd-ctl, looked at before by -dry-run and waited for by -wait."""
import contextlib
import json
import os
import signal
import subprocess
import unittest

import harness
import process_cluster as pc
import wire
from auth_test import GO_HASH, INTERNAL, PASSWORDS, SETTINGS, bearer
from data_nodes_test import AT, World

NOBODY = "127.0.0.1:1"


def ctl(cluster, node, *args):
    done = cluster.ctl(*args, bind=node.http)
    return done.returncode, done.stdout, done.stderr


class DryRun(unittest.TestCase):
    def plan(self, cluster, node, command, *args):
        """(exit status, what it would do, what speaks against it); both outputs agree."""
        status, out, _ = ctl(cluster, node, command, "-dry-run", *args)
        json_status, answer, err = ctl(cluster, node, command, "-dry-run", "-o", "json", *args)
        plan = json.loads(answer)
        self.assertEqual((json_status, plan["dry_run"], plan["command"]), (status, True, command))
        self.assertEqual(status, 1 if plan["against"] else 0)
        self.assertEqual("error" in json.loads(err or "{}"), status == 1)
        lines = ["Would " + step for step in plan["would"]] + ["Problem: " + reason for reason in plan["against"]]
        if command != "truncate-shards":  # It names a time.
            self.assertEqual(out.splitlines(), lines + ([] if plan["against"] else ["No problems found"]))
        return status, plan["would"], plan["against"]

    def test_data_nodes_and_shards(self):
        with World() as cluster:
            cluster.form()
            first, second, spare = (cluster.new_data() for _ in range(3))
            for node in (first, second):
                cluster.add_data(node)
            ask = cluster.nodes[1]
            cluster.place_as_the_reference().create("one", 1)
            group = first.fill_group("one", "rp", AT)
            owner, other = (first, second) if group["Shards"][0]["Owners"] == [first.node_id()] else (second, first)
            shard = str(group["Shards"][0]["ID"])
            before = cluster.wait_equal()

            self.assertEqual(self.plan(cluster, ask, "add-data", spare.tcp), (
                0, ["add data node %s to the cluster, which has 2 data nodes" % spare.tcp], []))
            status, _, against = self.plan(cluster, ask, "add-data", NOBODY)
            self.assertEqual(status, 1)
            self.assertIn(NOBODY + " is unreachable: ", against[0])
            self.assertEqual(self.plan(cluster, ask, "add-data", first.tcp)[0], 0, "attached again")
            self.assertEqual(self.plan(cluster, ask, "remove-data", owner.tcp)[2],
                             ["the node has the only copy of shard " + shard])
            self.assertEqual(self.plan(cluster, ask, "remove-data", other.tcp)[1][0],
                             "remove data node %d at %s, an owner of 1 shard" % (other.node_id(), other.tcp))
            self.assertEqual(self.plan(cluster, ask, "remove-data", spare.tcp)[2],
                             [spare.tcp + " is not a data node of this cluster"])
            self.assertEqual(self.plan(cluster, ask, "update-data", first.tcp, spare.tcp)[0], 0)
            self.assertEqual(self.plan(cluster, ask, "update-data", first.tcp, second.tcp)[2],
                             [second.tcp + " is already a data node of this cluster"])
            self.assertEqual(self.plan(cluster, ask, "copy-shard", owner.tcp, other.tcp, shard), (
                0, ["copy shard %s (one.rp) from %s to %s, which then owns it too" % (shard, owner.tcp, other.tcp)], []))
            self.assertEqual(self.plan(cluster, ask, "copy-shard", other.tcp, owner.tcp, shard)[2],
                             [other.tcp + " does not own the shard"])
            self.assertEqual(self.plan(cluster, ask, "remove-shard", owner.tcp, shard)[2], ["this is the only copy of the shard"])
            self.assertEqual(self.plan(cluster, ask, "remove-shard", owner.tcp, "999")[2], ["there is no shard 999"])
            self.assertEqual(self.plan(cluster, ask, "truncate-shards")[0], 0)
            self.assertEqual(cluster.wait_equal()["public_digest"], before["public_digest"], "nothing was changed")

            status, out, err = ctl(cluster, ask, "remove-data", owner.tcp)
            self.assertEqual((status, out), (1, ""), "as the plan said")
            self.assertEqual(err.splitlines()[1:], ["list the owners: influxd-ctl -bind %s show-shards" % ask.http])
            self.assertIn("influxd-ctl drain " + owner.tcp, err)

    def test_meta_nodes(self):
        with harness.Cluster() as cluster:
            for node in cluster.nodes:
                node.admin = "%s:%d" % (pc.LOOPBACK, pc.free_port())
            cluster.form()
            leader = cluster.leader()
            others = [n for n in cluster.nodes if n is not leader]
            spare = cluster.add_node("spare").start()
            before = cluster.wait_equal(among=cluster.nodes[:3])

            self.assertEqual(self.plan(cluster, others[0], "add-meta", spare.http), (
                0, ["add meta node %s to the cluster of %s, which has 3 meta nodes" % (spare.http, others[0].http)], []))
            self.assertEqual(self.plan(cluster, spare, "add-meta", spare.http),
                             (0, ["create a new cluster on " + spare.http], []))
            self.assertIn("is a member of another cluster", self.plan(cluster, spare, "add-meta", leader.http)[2][0])
            self.assertIn("already", self.plan(cluster, leader, "add-meta", others[0].http)[1][0])
            self.assertEqual(self.plan(cluster, leader, "remove-meta", others[0].http)[0], 0)
            self.assertEqual(self.plan(cluster, others[1], "transfer-leader", others[0].http), (
                0, ["make %s the leader instead of %s" % (others[0].http, leader.http)], []))
            self.assertEqual(self.plan(cluster, others[1], "transfer-leader", "localhost:" + others[0].http.split(":")[1])[1],
                             ["make %s the leader instead of %s" % (others[0].http, leader.http)], "as the servers take it")
            self.assertEqual(self.plan(cluster, others[1], "transfer-leader", spare.http)[2],
                             [spare.http + " is not a voter of this cluster"])
            self.assertEqual(self.plan(cluster, others[1], "transfer-leader", leader.http)[1],
                             ["change nothing: %s is already the leader" % leader.http])
            others[0].kill()
            self.assertEqual(self.plan(cluster, leader, "remove-meta", others[1].http)[2],
                             ["of the 2 voters that would remain 1 is up, which is not a majority"])
            by_admin = ctl(cluster, leader, "-admin", leader.admin, "remove-meta", others[1].http, "-dry-run")
            self.assertEqual((by_admin[0], by_admin[1].splitlines()[-1]), (
                1, "Problem: of the 2 voters that would remain 1 is up, which is not a majority"))
            self.assertEqual(self.plan(cluster, leader, "remove-meta", "-force", "-tcpAddr", others[0].raft,
                                       others[0].http)[0], 0)
            after = cluster.wait_equal(among=[leader, others[1]])
            self.assertEqual(after["digest"], before["digest"], "nothing was changed")
            self.assertEqual(spare.state()["state"], "new")


@contextlib.contextmanager
def played_server(state, posts):
    """A meta server that answers as it is told. Yields its address."""
    class Handler(harness.Answering):
        def do_GET(self):
            self.answer(200, json.dumps(state).encode())

        def do_POST(self):
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            posts.append(self.path)
            self.answer(204)

    with harness.serving(Handler) as address:
        yield address


class Wait(unittest.TestCase):
    def test_until_all_that_answer_have_it(self):
        with World() as cluster:
            cluster.form()
            first, second = cluster.new_data(), cluster.new_data()
            ask = cluster.nodes[2]
            status, out, err = ctl(cluster, ask, "add-data", "-wait", "60s", first.tcp)
            index = ask.state()["index"]
            self.assertEqual((status, err, out), (0, "", "Added data node %d at %s\nApplied by 3 of 3 meta nodes, Index %d\n" % (
                first.node_id(), first.tcp, index)))
            dead = next(n for n in cluster.nodes[:2] if n is not cluster.leader())
            dead.kill()
            status, out, err = ctl(cluster, ask, "add-data", "-wait", "60s", "-o", "json", second.tcp)
            answer = json.loads(out)
            self.assertEqual((status, answer["id"], answer["not_applied_by"]), (0, second.node_id(), [dead.http]))
            self.assertIn(dead.http + " is unreachable", json.loads(err)["warning"])
            # The one that was asked goes; the others are asked then.
            dead.start()
            status, out, err = ctl(cluster, dead, "remove-meta", "-y", "-wait", "60s", ask.http)
            self.assertEqual((status, err), (0, ""))
            self.assertIn("Removed meta node at %s\nApplied by 2 of 2 meta nodes, Index " % ask.http, out)

    def test_who_has_not_at_the_deadline_is_named(self):
        behind, ahead, posts = {"applied": 7, "index": 5, "state": "member"}, {}, []
        with played_server(behind, posts) as late, played_server(ahead, posts) as leader:
            ahead.update({"applied": 10, "index": 6, "state": "member", "members": [
                {"raft_id": 1, "http": leader, "raft": "r:1", "voter": True},
                {"raft_id": 2, "http": late, "raft": "r:2", "voter": True}]})
            cluster = pc.Cluster(harness.BIN, size=0)
            with cluster:
                done = cluster.ctl("truncate-shards", "-wait", "300ms", bind=leader)
            self.assertEqual((done.returncode, done.stdout), (1, "Truncated shards.\n"))
            self.assertEqual(done.stderr, "truncate-shards: the change was applied, but after 300ms it has not reached %s (at entry 7 of 10)\n"
                             "to see their progress, run: influxd-ctl -bind %s raft\n" % (late, leader))
            self.assertEqual(posts, ["/truncate-shards"])


class Authenticated(unittest.TestCase):
    def test_a_user_may_watch_and_not_change(self):
        with harness.Cluster(1, settings=dict(harness.QUICK, **SETTINGS)) as cluster:
            node = cluster.nodes[0]
            node.headers = bearer(INTERNAL)
            node.start(args=("-single-server",))
            pc.wait_for("it is ready", lambda: pc.request(node.http, "GET", "/ready")[0] == 200)
            for kind, body in (("CreateUser", {"Name": "ann", "Hash": GO_HASH, "Admin": True}),
                               ("CreateUser", {"Name": "joe", "Hash": GO_HASH, "Admin": False})):
                self.assertEqual(node.execute(wire.encode_command(wire.command(kind, **body)))[0], 200)
            environment = {**os.environ, "INFLUXD_CTL_PWD": PASSWORDS["joe"]}
            as_joe = [os.path.join(harness.BIN, "influxd-ctl"), "-bind", node.http, "-auth-type", "basic", "-user", "joe"]
            for command, wrapped, permission in (
                    ("transfer-leader", "%s answered: " % node.http, ""),
                    ("truncate-shards", "operation exited with error: ", " or the permission ManageShard")):
                done = subprocess.run([*as_joe, command], env=environment, capture_output=True, text=True, timeout=60)
                self.assertEqual((done.returncode, done.stdout), (1, ""))
                self.assertEqual(done.stderr, '%s: %suser "joe" may not do this; it needs an admin user%s\nuse a user who may do this: '
                                 "influxd-ctl -bind %s -auth-type basic -user <name> -pwd-file <path> %s\n"
                                 % (command, wrapped, permission, cluster.nodes[0].http, command))
            with subprocess.Popen([*as_joe, "watch"], env=environment, stdout=subprocess.PIPE, text=True) as watch:
                self.assertIn(" watched\n", watch.stdout.readline())
                node.execute(wire.encode_command(wire.command("CreateUser", Name="bob", Hash=GO_HASH, Admin=True)))
                self.assertRegex(watch.stdout.readline(), "^[0-9]+ user bob added: admin\n$")
                watch.send_signal(signal.SIGINT)
                self.assertEqual(watch.wait(20), 0)


if __name__ == "__main__":
    harness.main()

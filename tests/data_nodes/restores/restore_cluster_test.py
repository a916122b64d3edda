# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""influxd-ctl restore -cluster makes an empty cluster into the saved one; a plain restore keeps databases together."""
import contextlib
import json
import os
import subprocess
import unittest
from unittest import mock

import operator_kit
import restore_kit as kit
import scenario
from scenario import data_node, harness, pc

SECRET = "between the servers and the data nodes"
TOKEN = ["-auth-type", "jwt", "-secret", SECRET]


def rules(cluster):
    return {each["name"]: each["rule"] for each in cluster.answer("placement")["databases"]}


def is_split(cluster, database):
    return len({frozenset(owners) for owners in cluster.shards(database).values()}) > 1


def identity(cluster):
    """All that a rebuilt cluster must share with the lost one, except for the points."""
    state = cluster.metadata()
    databases = [{**entry, "RetentionPolicies": [{**policy, "ShardGroups": len(policy["ShardGroups"])}
                                                 for policy in entry["RetentionPolicies"]]}
                 for entry in state["Databases"]]
    access = [sorted(cluster.must(kind, "list").splitlines()) for kind in ("user", "role")]
    minimums = cluster.must("min-replicas")
    return databases, sorted(state["Users"], key=lambda user: user["Name"]), access, rules(cluster), minimums


def subscriptions(cluster):
    return [each for entry in cluster.metadata()["Databases"] for policy in entry["RetentionPolicies"]
            for each in policy["Subscriptions"]]


class Subscriber(harness.Answering):
    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.answer(204)


@contextlib.contextmanager
def stopped_at(cluster, number, moment, *words):
    """Runs the tool, and kills it before or after its POST request of that number. Yields whether it came so far."""
    leader, tools, posts = cluster.leader(), [], []

    class Proxy(harness.Answering):
        def do_GET(self):
            self.forward(None, False)

        def do_POST(self):
            body = self.rfile.read(int(self.headers["Content-Length"]))
            is_hold = self.path == "/restores" and body.endswith(harness.wire.vi(1, 1071))
            counts = not is_hold and self.path not in ("/placement", "/min-replicas")
            posts.extend([self.path] * counts)
            self.forward(body, counts and len(posts) == number)

        def forward(self, body, is_last):
            if not is_last or moment == "after":
                kind = {"Content-Type": self.headers.get("Content-Type", "")}
                status, headers, reply = pc.request(leader.http, self.command, self.path, body, kind)
            if is_last:
                tools[0].kill()
                return
            self.send_response(status)
            for name in ("Almanac-Group", "Almanac-Members"):
                self.send_header(name, headers.get(name, ""))
            self.send_header("Content-Length", str(len(reply)))
            self.end_headers()
            self.wfile.write(reply)

    with harness.serving(Proxy) as address:
        tools.append(subprocess.Popen([os.path.join(cluster.bin_dir, "influxd-ctl"), "-bind", address, *words],
                                      stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True))
        with tools[0] as tool:
            try:
                _, errors = tool.communicate(timeout=90)
            finally:
                tool.kill()
    assert tool.returncode in (0, -9), errors
    yield tool.returncode != 0


class Rebuild(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        subscriber = cls.enterClassContext(harness.serving(Subscriber))
        cls.old = old = cls.enterClassContext(operator_kit.Cluster(1))
        node, other = old.form().join_data(2, operator_kit.QUICK)
        old.must("placement", "together")
        old.create_database("db")
        old.must("placement", "together", "-db", "db", "-on", f"{node.tcp},{other.tcp}")
        old.create_database("wide", copies=1)  # Two nodes split only a database with one replica.
        old.must("placement", "spread", "-db", "wide")
        for name in ("db", "wide"):
            node.write(name, kit.telegraf_lines(days=3), consistency="all")
        old.create_database("empty")
        old.must("min-replicas", "3")
        node.query('CREATE CONTINUOUS QUERY cq ON empty BEGIN SELECT count(v) INTO cq FROM m GROUP BY time(1h) END')
        old.write_command("CreateSubscription", Name="feed", Database="db", RetentionPolicy="rp", Mode="ALL",
                          Destinations=[f"http://feeder:hunter2@{subscriber}"])
        for user in ("root", "second"):
            node.query(f"CREATE USER {user} WITH PASSWORD 'old {user}' WITH ALL PRIVILEGES")
        for user in ("ann", "bob"):
            node.query(f"CREATE USER {user} WITH PASSWORD 'old {user}'")
        node.query("GRANT READ ON db TO ann")
        old.must("role", "create", "writers", "WriteData", "-database", "db")
        old.must("role", "add-users", "writers", "bob")
        cls.directory = kit.back_up(old)
        cls.words = ("restore", "-cluster", "-y", cls.directory)

    def new_cluster(self, data_nodes=3):
        cluster = self.enterContext(operator_kit.Cluster(1)).form()
        cluster.join_data(data_nodes, operator_kit.QUICK)
        return cluster

    def add_namesakes(self, cluster):
        """A default rule, users and a role that the backup has too, with other values."""
        cluster.spread()
        cluster.data[0].query("CREATE USER ann WITH PASSWORD 'new' WITH ALL PRIVILEGES")
        cluster.data[0].query("CREATE USER root WITH PASSWORD 'new'")
        cluster.must("role", "create", "writers", "DropDatabase", "-cluster-wide")

    def refused(self, cluster, status, pattern, *words):
        done = cluster.ctl(*words)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        self.assertRegex(done.stderr, pattern)

    def assert_rebuilt(self, cluster):
        self.assertEqual(identity(cluster), identity(self.old))
        for name, copies in (("db", min(3, len(cluster.data))), ("wide", 1)):
            self.assertEqual(kit.values_of(cluster, name), kit.values_of(self.old, name))
            self.assertEqual({len(owners) for owners in cluster.shards(name).values()}, {copies})
        self.assertEqual((is_split(cluster, "db"), kit.open_restores(cluster)), (False, []))

    def test_the_new_cluster_equals_the_old_one(self):
        new = self.new_cluster()
        self.add_namesakes(new)
        before = identity(new)
        plan = new.must("restore", "-cluster", "-dry-run", self.directory)
        for line in ("set the cluster's placement rule to together", "placement rule of database wide to spread",
                     "the cluster's minimum of replicas to 3", "minimum of replicas of database wide to 1",
                     "replace the password and rights of the existing user ann", "add user bob",
                     "of the existing role writers", "create subscription feed of db.rp, which sends writes to http"):
            self.assertIn(line, plan)
        self.assertNotIn("hunter2", plan)
        self.assertEqual((identity(new), new.must("placement").count("together")), (before, 0))

        result = new.answer(*self.words)
        self.assertEqual((result["replaced-users"], result["replaced-roles"], result["subscriptions"],
                          result["needs-new-directory"], result["left_out"]),
                         (["root", "ann"], ["writers"], 1, True, []))
        self.assert_rebuilt(new)
        self.assertTrue(is_split(new, "wide"))
        self.assertFalse(new.answer("placement", "-db", "db")["databases"][0]["chosen"])
        self.refused(new, 1, "needs an empty cluster, and this one has the databases db, wide, empty", *self.words)
        self.refused(new, 1, "cluster", "backup", self.directory)

    def test_a_drill_feeds_no_subscriber_and_keeps_its_own_users(self):
        new = self.new_cluster(1)
        new.data[0].query("CREATE USER driller WITH PASSWORD 'new' WITH ALL PRIVILEGES")
        result = new.answer(*self.words, "-no-subscriptions")
        self.assertEqual((subscriptions(new), result["subscriptions"], result["kept_users"]), ([], 0, ["driller"]))
        self.assertRegex(result["left_out"][0], "^subscription feed of db.rp")
        self.assertEqual(len(new.metadata()["Users"]), 5)

    def test_a_repetition_completes_it_after_a_kill_at_any_change(self):
        for number in range(1, 20):
            with self.subTest(number), operator_kit.Cluster(1).form() as new:
                new.join_data(2, operator_kit.QUICK)
                self.add_namesakes(new)
                with stopped_at(new, number, "after", *self.words) as was_stopped:
                    self.assertTrue(any(user["Admin"] for user in new.metadata()["Users"]))
                    if kit.open_restores(new):
                        new.must(*self.words)
                    self.assert_rebuilt(new)
            if not was_stopped:
                break
        self.assertEqual(number, 11)

    def test_an_abandoned_one_leaves_no_trace_that_passes_for_its_databases(self):
        new = self.new_cluster(2)
        with stopped_at(new, 3, "before", *self.words):
            first, _ = kit.open_restores(new)
        self.refused(new, 1, "has reserved database db", "restore", "-y", self.directory)
        new.must("restore", "-y", "-abort", str(first["id"]))
        self.assertEqual((kit.open_restores(new), kit.database_names(new)), ([], set()))

    def test_mistakes_change_nothing(self):
        new = self.new_cluster(1).spread()  # The backup has the other rule.
        for flags in (("-db", "db"), ("-merge",), ("-grants",), ("-list",), ("-shard", "1")):
            self.refused(new, 2, "-cluster restores the whole backup", *self.words, *flags)
        self.refused(new, 2, "needs -cluster", "restore", "-no-subscriptions", self.directory)
        self.refused(new, 2, "takes only", *self.words, "-meta-only-overwrite-force")
        self.refused(new, 1, "holds only -db db", *self.words[:-1], kit.back_up(self.old, "-db", "db", name="part"))
        new.create_database("db")
        self.refused(new, 1, "has the database db.*\n.*DROP DATABASE", *self.words)
        self.refused(new, 1, "already exists.*\n.*add -cluster", "restore", "-y", self.directory)
        self.assertEqual((rules(new), new.metadata()["Users"], kit.open_restores(new)), ({"db": "spread"}, [], []))

    def test_with_authentication_it_needs_the_token_and_brings_back_the_passwords(self):
        new = self.enterContext(operator_kit.Cluster(1))
        new.nodes[0].settings = {"auth-enabled": True, "internal-shared-secret": SECRET}
        with mock.patch.object(pc, "CTL_FLAGS", TOKEN):
            server = new.nodes[0].start(wait=False)
            pc.wait_for("the server listens", lambda: pc.request(server.http, "GET", "/ping"))
            new.add_meta(server)
            (node,) = new.join_data(1, data_node.Settings(auth=True, meta_secret=SECRET))
            node.query("CREATE USER root WITH PASSWORD 'new' WITH ALL PRIVILEGES")
            node.query("SHOW DATABASES", credentials=("root", "new"))
            with mock.patch.object(pc, "CTL_FLAGS", ["-user", "root", "-pwd", "new"]):
                self.refused(new, 1, "needs the cluster token", *self.words)
            new.must(*self.words)

        def status(user, password):
            return node.request("POST", "/query?db=db&q=SELECT+count(v)+FROM+m", b"", credentials=(user, password))[0]
        pc.wait_for("ann logs in", lambda: status("ann", "old ann") == 200, 20, 0.1)
        self.assertEqual((status("root", "old root"), status("root", "new")), (200, 401))

    def test_a_plain_restore_keeps_a_database_together_or_warns(self):
        new = self.new_cluster()
        self.assertIn("Will set the placement rule of database wide to spread",
                      new.must("restore", "-y", self.directory))
        self.assertEqual(rules(new), {"db": "together", "wide": "spread", "empty": "together"})
        self.assertEqual((is_split(new, "db"), is_split(new, "wide")), (False, True))

        def restore_as(name):
            done = new.ctl("restore", "-y", "-o", "json", "-db", "db", "-newdb", name, self.directory)
            self.assertEqual(json.loads(done.stdout)["databases"], [name], done)
            return is_split(new, name), f"the backup kept database {name} together" in done.stderr
        self.assertEqual(restore_as("renamed"), (False, False))
        new.spread()
        self.assertEqual(restore_as("split"), (True, True))
        new.must("placement", "together")
        self.assertEqual(restore_as("ruled"), (False, False))
        self.assertFalse(new.answer("placement", "-db", "ruled")["databases"][0]["exception"])


if __name__ == "__main__":
    scenario.main()

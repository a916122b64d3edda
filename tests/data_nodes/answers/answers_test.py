# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The judge of answers: four real nodes must answer as a single node does."""
import time
import unittest

import answers_kit
import disk_kit
import gateway_kit
import operator_kit as kit
import scenario
from answers_kit import DATABASE, MINUTE, SELECTIVE
from operator_kit import TO_THE_END
from scenario import DAY, START, pc

SECOND = 10**9


class Case(unittest.TestCase):
    def begin(self, rule):
        """Writes three daily groups, which are placed by `rule`."""
        if not scenario.REAL:
            self.skipTest("the fake data node cannot run these queries")
        single = self.enterContext(kit.Cluster(1))
        single.begin(1, copies=1)
        self.cluster = self.enterContext(kit.Cluster(1))
        self.cluster.form().join_data(4, kit.QUICK)
        if rule == "spread":
            self.cluster.must("placement", rule, "-force")
        self.cluster.create_database(DATABASE, 2)
        self.judge = answers_kit.Judge(self.cluster, single)
        self.days = 0
        for _ in range(3):
            self.write_new_group()

    def write_new_group(self, consistency="all"):
        self.judge.write_batch(START + self.days * DAY, consistency)
        self.days += 1

    def homes(self):
        """The owners of the database, which must be the same for all its shards."""
        owners = {frozenset(nodes) for nodes in self.cluster.shards(self.judge.database).values()}
        self.assertEqual(len(owners), 1, [[node.name for node in nodes] for nodes in owners])
        return sorted(owners.pop(), key=lambda node: node.name)

    def assert_right(self, after, replicas=2, consistency="all"):
        """No answer differs, in the groups that exist and with one more."""
        began = time.monotonic()
        for shapes in (SELECTIVE, answers_kit.SHAPES):
            if shapes is not SELECTIVE:
                self.write_new_group(consistency)
            self.judge.wait_for_metadata()
            self.assertEqual(self.judge.differences(shapes), {}, f"after {after}")
            self.assertEqual(len(self.homes()), replicas, f"after {after}")
        print(f"after {after}: {self.judge.asked} right answers so far, {time.monotonic() - began:.1f} s", flush=True)

    def run_job(self, *words):
        """A node that has just restarted may still count as down."""
        self.cluster.wait_down(*[node for node in self.cluster.data if not node.alive() and self.is_registered(node)])
        self.cluster.must(*words, *TO_THE_END)

    def is_registered(self, node):
        return node.tcp in [entry["TCPAddr"] for entry in self.cluster.metadata()["DataNodes"]]

    def set_replication(self, factor):
        self.judge.members()[0].query(f"ALTER RETENTION POLICY rp ON {DATABASE} REPLICATION {factor}")

    def assert_continuous_query_right(self):
        first = (time.time_ns() // SECOND + 2) * SECOND
        self.judge.write([f"tick,host=h{host} v={second * 10 + host}i {first + second * SECOND + host}"
                          for second in range(60) for host in range(2)])
        clusters = (self.judge.single, self.cluster)
        for cluster in clusters:
            cluster.data[0].query(f"CREATE CONTINUOUS QUERY cq ON {DATABASE} BEGIN SELECT max(v) AS v INTO rollup "
                                  "FROM tick WHERE host = 'h1' GROUP BY time(1s) END")

        def times_on(node):
            return [row["time"] for row in node.query("SELECT v FROM rollup", DATABASE)]
        for cluster in clusters:
            pc.wait_for("ten intervals", lambda cluster=cluster: len(times_on(cluster.data[0])) >= 10, 50, 0.5)
        stored = [times_on(cluster.data[0]) for cluster in clusters]
        begin, end = max(times[0] for times in stored), min(times[-1] for times in stored)
        self.assertGreaterEqual(end - begin, 5 * SECOND)
        self.assertEqual(self.judge.differences((f"SELECT v FROM rollup WHERE time >= {begin} AND time < {end}",)), {})


class Together(Case):
    def test_planned_changes_keep_the_answers_right(self):
        self.begin("spread")
        self.cluster.must("placement", "together")
        self.run_job("rebalance")
        self.assert_right("rebalance")

        drained = self.homes()[0]
        self.run_job("drain", drained.tcp)
        self.assert_right("drain")
        self.assertNotIn(drained, self.homes())
        self.cluster.must("drain", "-cancel", drained.tcp)

        for factor in (3, 2):
            self.set_replication(factor)
            self.run_job("rebalance")
            self.assert_right(f"replication {factor}", factor)

        self.judge.write_batch(time.time_ns() - 3 * MINUTE)
        self.cluster.must("truncate-shards", "-force", "-delay", "0s")
        self.judge.wait_for_metadata()
        groups = len(self.cluster.shards(DATABASE))
        self.judge.write_batch(time.time_ns() + MINUTE)
        self.assertGreater(len(self.cluster.shards(DATABASE)), groups)
        self.assert_right("truncate-shards")

        directory = f"{self.cluster.root}/backup"
        self.cluster.must("backup", directory)
        self.cluster.must("restore", "-db", DATABASE, "-newdb", "restored", "-y", directory)
        self.judge.database = "restored"
        self.assert_right("restore")

    def test_faults_keep_the_answers_right(self):
        self.begin("together")
        self.assert_right("new groups")

        home = self.homes()[0]
        home.kill()
        self.assert_right("a home went down", consistency="one")
        self.assertIn(home, self.homes())
        home.start()
        pc.wait_for("handoff ends", lambda: not any(node.handoff_queues() for node in self.cluster.data), 60, 0.2)
        self.assert_right("the home returned")

        self.wipe_until_refilled(self.homes()[1])
        self.assert_right("a refill")

        dead = self.homes()[0]
        dead.kill()
        self.run_job("heal")
        self.assert_right("heal")
        self.assertNotIn(dead, self.homes())
        self.cluster.must("remove-data", "-force", dead.tcp)

        self.cluster.join_data(1, kit.QUICK)
        leaving = self.homes()[0]
        pc.wait_for("remove-data", lambda: self.cluster.ctl("remove-data", leaving.tcp).returncode == 0, 60, 1)
        self.judge.wait_for_metadata()
        self.assertEqual(self.judge.differences(), {}, "after remove-data")
        self.run_job("heal")
        self.assert_right("remove-data and heal")

    def wipe_until_refilled(self, node):
        leader = self.cluster.leader()
        pc.request(leader.http, "GET", "/data-ready?node=any")
        leader.get_json("/data-nodes?refresh=true")
        time.sleep(2)  # The leader notes the copies that it has just listed.
        known = len(leader.get_json("/jobs")["jobs"])
        disk_kit.restart(node, node.wipe)

        def is_refilled():
            jobs = leader.get_json("/jobs")["jobs"]
            return (len(jobs) > known and all(job["finished"] for job in jobs) and
                    self.cluster.owned_by(node) == self.cluster.shards(DATABASE).keys() <= node.shards().keys())
        pc.wait_for("the refill", is_refilled, 120, 0.3)

    def test_a_continuous_query_stores_every_interval(self):
        self.begin("together")
        self.assert_continuous_query_right()


class Spread(Case):
    def test_the_control_gets_wrong_answers(self):
        self.begin("spread")
        self.judge.wait_for_metadata()
        wrong = self.judge.differences(repeats=20)
        print(f"{wrong.total()} of {self.judge.asked} answers differ", *wrong, sep="\n")
        self.assertGreater(wrong.total(), 0)


class BehindGateways(Case, gateway_kit.GatewayCase):
    """The database is spread."""

    def begin(self, layout):
        nodes = self.begin_spread(layout)
        self.days = 0
        for _ in range(3):
            self.write_new_group()
        self.assert_split()
        self.assert_same("new groups")
        self.assertGreater(sum(node.gateway.metrics()["mended_replies_total"] for node in nodes), 0)
        return nodes

    def assert_same(self, after, consistency="all"):
        self.write_new_group(consistency)
        self.judge.wait_for_metadata()
        shapes = (*answers_kit.SHAPES, "SELECT count(bytes) FROM new1, net WHERE host = 'h2'")
        self.assertEqual(self.judge.differences(shapes), {}, f"after {after}")
        print(f"after {after}: {self.judge.asked} right answers so far", flush=True)

    def ask_through_others(self, node, is_over):
        others = [other for other in self.judge.members() if other is not node]

        def ask():
            self.assertEqual(self.judge.differences(("SELECT count(*) FROM net", *SELECTIVE), 1, others), {})
            return is_over()
        pc.wait_for(f"{node.name} is fit again", ask, 180)

    def check_planned_changes(self, layout):
        first, second, *_ = self.begin(layout)
        second.stop()
        second.start()
        self.assertEqual(self.judge.differences(answers_kit.SHAPES[::-1]), {}, "after a restart")
        self.wait_all_fit()
        self.run_job("drain", first.tcp)
        self.assert_same("drain")
        self.cluster.must("drain", "-cancel", first.tcp)
        for factor in (layout.replicas + 1, layout.replicas):
            self.set_replication(factor)
            self.run_job("rebalance")
            self.assert_same(f"replication {factor}")
        self.assert_continuous_query_right()
        directory = f"{self.cluster.root}/backup"
        self.cluster.must("backup", directory)
        self.cluster.must("restore", "-db", DATABASE, "-newdb", "restored", "-y", directory)
        self.judge.database = "restored"
        self.assert_same("restore")
        self.assert_split()

    def check_faults(self, layout):
        _, crashed, emptied, dead = self.begin(layout)
        self.cluster.let_the_leader_see()
        crashed.kill()
        self.judge.write_batch(START + 60 * MINUTE, "one")
        self.assert_same("a crash", "one")
        crashed.start(wait=False)
        self.ask_through_others(crashed, lambda: crashed.status() and self.readiness(crashed.tcp) == "ok")
        self.assertGreater(crashed.gateway.refusals("behind"), 0)
        self.assert_same("the node returned")

        self.cluster.let_the_leader_see()
        self.wait_all_fit()
        emptied.kill()
        emptied.wipe()
        emptied.start(wait=False)
        self.ask_through_others(emptied, lambda: self.jobs() and all(job["finished"] for job in self.jobs()))
        self.assert_same("a refill")

        self.wait_all_fit()
        dead.kill()
        self.run_job("heal")
        self.cluster.must("remove-data", "-force", dead.tcp)
        self.assert_same("heal")

    def test_planned_changes_with_one_replica(self):
        self.check_planned_changes(gateway_kit.ONE_PLAIN)

    def test_planned_changes_with_one_replica_and_tls(self):
        self.check_planned_changes(gateway_kit.ONE_TLS)

    def test_faults_with_two_replicas(self):
        self.check_faults(gateway_kit.TWO_PLAIN)

    def test_faults_with_two_replicas_and_tls(self):
        self.check_faults(gateway_kit.TWO_TLS)


if __name__ == "__main__":
    scenario.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The judge of answers: four real nodes must answer as a single node does."""
import time

import answers_kit
import gateway_kit
import scenario
from answers_kit import DATABASE, MINUTE, SELECTIVE
from operator_kit import TO_THE_END
from scenario import DAY, START, pc

SECOND = 10**9
SHAPES = (*answers_kit.SHAPES, "SELECT count(bytes) FROM new1, net WHERE host = 'h2'")


class Case(gateway_kit.GatewayCase):
    def write_first_groups(self):
        self.days = 0
        for _ in range(3):
            self.write_new_group()

    def write_new_group(self, consistency="all"):
        self.judge.write_batch(START + self.days * DAY, consistency)
        self.days += 1

    def check_owners(self):
        raise NotImplementedError

    def owners(self):
        """Those of the first shard."""
        return sorted(min(self.cluster.shards(self.judge.database).items())[1], key=lambda node: node.name)

    def assert_right(self, after, replicas=2, consistency="all"):
        """No answer differs, in the groups that exist and with one more."""
        began = time.monotonic()
        for shapes in (SELECTIVE, SHAPES):
            if shapes is SHAPES:
                self.write_new_group(consistency)
            self.judge.wait_for_metadata()
            self.assertEqual(self.judge.differences(shapes), {}, f"after {after}")
            self.check_owners()
            self.assertEqual({len(owners) for owners in self.cluster.shards(self.judge.database).values()}, {replicas},
                             f"after {after}")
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

    def ask_through_others(self, node, is_over):
        others = [other for other in self.judge.members() if other is not node]

        def ask():
            self.assertEqual(self.judge.differences(("SELECT count(*) FROM net", *SELECTIVE), 1, others), {})
            askers = [other.bypassed() for other in others]  # As for a continuous query.
            self.assertEqual(self.judge.differences(("SELECT count(*) FROM net",), 1, askers), {})
            return is_over()
        pc.wait_for(f"{node.name} is fit again", ask, 180)

    def check_drain_and_replication(self, replicas):
        drained = self.owners()[0]
        self.run_job("drain", drained.tcp)
        self.assert_right("drain", replicas)
        self.assertEqual(self.cluster.owned_by(drained), set())
        self.cluster.must("drain", "-cancel", drained.tcp)
        for factor in (replicas + 1, replicas):
            self.set_replication(factor)
            self.run_job("rebalance")
            self.assert_right(f"replication {factor}", factor)

    def check_restore(self, replicas):
        directory = f"{self.cluster.root}/backup"
        self.cluster.must("backup", directory)
        self.cluster.must("restore", "-db", DATABASE, "-newdb", "restored", "-y", directory)
        self.judge.database = "restored"
        self.assert_right("restore", replicas)

    def check_faults(self):
        self.assert_right("new groups")
        crashed, emptied = self.owners()
        self.cluster.let_the_leader_see()
        crashed.kill()
        self.judge.write_batch(START + 60 * MINUTE, "one")
        self.assert_right("a crash", consistency="one")
        self.assertIn(crashed, self.owners())
        crashed.start(wait=False)
        self.ask_through_others(crashed, lambda: crashed.status() and self.readiness(crashed.tcp) == "ok")
        self.assertGreater(crashed.gateway.refusals("behind"), 0)
        self.assert_right("the node returned")

        self.cluster.let_the_leader_see()
        self.wait_all_fit()
        known, owned = len(self.jobs()), self.cluster.owned_by(emptied)
        emptied.kill()
        emptied.wipe()
        emptied.start(wait=False)
        self.ask_through_others(emptied, lambda: (
            len(jobs := self.jobs()) > known and all(job["finished"] for job in jobs)
            and self.cluster.owned_by(emptied) == owned <= emptied.shards().keys()))
        self.assert_right("a refill")

        self.wait_all_fit()
        crashed.kill()
        self.run_job("heal")
        self.assertEqual(self.cluster.owned_by(crashed), set())
        self.cluster.must("remove-data", "-force", crashed.tcp)
        self.assert_right("heal")


class Together(Case):
    def check_owners(self):
        self.assertEqual({frozenset(owners) for owners in self.cluster.shards(self.judge.database).values()},
                         {frozenset(self.owners())})

    def test_planned_changes(self):
        self.begin_spread(gateway_kit.TWO_PLAIN)  # The first change gathers the database.
        self.write_first_groups()
        self.assert_split()
        self.cluster.must("placement", "together")
        self.run_job("rebalance")
        self.assert_right("rebalance")
        self.check_drain_and_replication(2)

        self.judge.write_batch(time.time_ns() - 3 * MINUTE)
        self.cluster.must("truncate-shards", "-force", "-delay", "0s")
        self.judge.wait_for_metadata()
        groups = len(self.cluster.shards(DATABASE))
        self.judge.write_batch(time.time_ns() + MINUTE)
        self.assertGreater(len(self.cluster.shards(DATABASE)), groups)
        self.assert_right("truncate-shards")
        self.assert_continuous_query_right()
        self.check_restore(2)

    def test_faults(self):
        self.begin_judged(gateway_kit.TWO_PLAIN)
        self.write_first_groups()
        self.check_faults()

        self.add()
        leaving = self.owners()[0]
        pc.wait_for("remove-data", lambda: self.cluster.ctl("remove-data", leaving.tcp).returncode == 0, 60, 1)
        self.judge.wait_for_metadata()
        self.assertEqual(self.judge.differences(SHAPES), {}, "after remove-data")
        self.run_job("heal")
        self.assert_right("remove-data and heal")


class Spread(Case):
    def check_owners(self):
        self.assert_split()

    def begin(self, layout):
        nodes = self.begin_spread(layout)
        self.write_first_groups()
        return nodes

    def assert_replies_mended(self):
        self.assertGreater(sum(node.gateway.metrics()["mended_replies_total"] for node in self.cluster.data), 0)

    def check_planned_changes(self, layout):
        restarted = self.begin(layout)[1]
        self.assert_right("new groups", layout.replicas)
        self.assert_replies_mended()
        restarted.stop()
        restarted.start()
        self.assertEqual(self.judge.differences(SHAPES[::-1]), {}, "after a restart")
        self.wait_all_fit()
        self.check_drain_and_replication(layout.replicas)
        self.assert_continuous_query_right()
        self.check_restore(layout.replicas)

    def test_planned_changes_with_one_replica(self):
        self.check_planned_changes(gateway_kit.ONE_PLAIN)

    def test_planned_changes_with_one_replica_and_tls(self):
        self.check_planned_changes(gateway_kit.ONE_TLS)

    def test_faults_with_two_replicas(self):
        self.begin(gateway_kit.TWO_PLAIN)
        self.check_faults()
        self.assert_replies_mended()

    def test_faults_with_two_replicas_and_tls(self):
        self.begin(gateway_kit.TWO_TLS)
        self.check_faults()
        self.assert_replies_mended()

    def test_the_control_on_bare_nodes_gets_wrong_answers(self):
        for node in self.begin_spread(gateway_kit.TWO_PLAIN):
            node.restart_with_gateway(False)
        self.write_first_groups()
        self.judge.wait_for_metadata()
        wrong = self.judge.differences(repeats=20)
        print(f"{wrong.total()} of {self.judge.asked} answers differ", *wrong, sep="\n")
        self.assertGreater(wrong.total(), 0)


if __name__ == "__main__":
    scenario.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Data nodes without a gateway work, and `status` has one warning of them, which its advice ends."""
import re

import ending_kit
import job_kit
import operator_kit as kit
import scenario
import volume_kit
from job_kit import DATABASE, lines, numbers_on
from scenario import pc
from status_kit import codes, note, wait_status

ADDRESS = r"[\d.]+:\d+"


class BareNodes(job_kit.JobCase):
    def begin_bare(self):
        self.cluster = self.enterContext(kit.Cluster(1)).form()
        self.addCleanup(self.print_jobs)
        nodes = [self.cluster.new_data(kit.QUICK) for _ in range(3)]
        for node in nodes:
            node.has_gateway = False
            node.start(wait=False)
        for node in nodes:
            node.wait_up()
            self.cluster.must("add-data", node.tcp)
        self.cluster.create_database(DATABASE)
        self.operator = ending_kit.Operator(self.cluster)
        return nodes

    def wait_warning(self, bare):
        """Returns the only warning, once it names exactly these nodes."""
        def names_them(found):
            return codes(found) == {"no-gateways"} and (
                set(re.findall(ADDRESS, found["reasons"][0]["text"])) == {node.tcp for node in bare})
        found = wait_status(self.cluster, "one warning names the bare nodes", names_them)
        self.assertEqual(found["verdict"], "warning")
        (cause,) = found["causes"]
        return cause

    def assert_reported(self, gated):
        leader, addresses = self.cluster.leader(), {node.tcp for node in gated}

        def in_metrics():
            leader.get_json("/data-nodes?refresh=true")
            text = pc.request(leader.http, "GET", "/metrics")[2].decode()
            return set(re.findall(rf'(?m)^almanac_data_node_gateway{{.*"({ADDRESS})".*}} 1$', text))
        pc.wait_for(f"the metrics name {addresses}", lambda: in_metrics() == addresses, 70, 0.2)
        shown = "".join(re.findall("Behind a gateway: .*", self.cluster.must("show", "-v")))
        self.assertEqual(set(re.findall(ADDRESS, shown)), addresses)
        bare = ", ".join(node.tcp for node in self.cluster.data if node not in gated)
        line = "" if not gated else f"on all data nodes except {bare}" if bare else "on all data nodes"
        pc.wait_for(f"the status says {line!r}", lambda: line == "".join(
            re.findall(r"(?m)^Gateways:? +(.*)", self.cluster.ctl("status").stdout)), 20, 0.2)

    def assert_spread_needs_force(self):
        for words in ((), ("-db", DATABASE), ("-dry-run",)):
            done = self.cluster.ctl("placement", "spread", *words)
            self.assertEqual(done.returncode, 1, done)
            self.assertIn("no gateway has responded", " ".join(done.stderr.split()))
        self.assertEqual(self.cluster.answer("placement")["databases"][0]["rule"], "together")

    @ending_kit.covers("no-gateways")
    def test_they_work_and_gateways_end_the_warning(self):
        nodes = self.begin_bare()
        nodes[0].write(DATABASE, lines(range(100)), consistency="all")
        self.cluster.wait_for_count(DATABASE, 100)
        self.operator.sees("no-gateways")
        self.assertIn("docs/gateway_setup.md", self.wait_warning(nodes)["advice"])
        self.assert_reported([])

        source, owner = self.owners()
        (destination,) = set(nodes) - {source, owner}
        self.assert_ends(self.start_move(source, destination))
        self.assert_only_on([owner, destination], range(100))

        owner.write_shard(DATABASE, 1, lines(range(100, 110)))
        self.cluster.ctl("entropy", "show")
        self.operator.sees("replicas-incomplete")
        self.assert_ends(self.start("heal"))
        self.assertEqual(numbers_on(destination), list(range(110)))
        self.wait_warning(nodes)
        self.assertEqual(self.operator.back_up().values(), ending_kit.values_of(lines(range(110))))

        for count, node in enumerate(nodes):
            self.wait_warning(nodes[count:])
            self.assert_spread_needs_force()
            node.restart_with_gateway(True)
            self.assert_reported(nodes[:count + 1])
            for writer in nodes:
                volume_kit.write_to_all(writer, range(111 + count))
            self.cluster.wait_for_count(DATABASE, 111 + count)
        self.operator.finish({DATABASE: lines(range(113))})
        self.assertIsNone(note(self.operator.status(), "no-gateways"))
        self.cluster.must("placement", "spread")

    def test_an_accepted_risk_is_a_note_unless_a_database_stays_split(self):
        nodes = self.begin_bare()
        self.assertIn("[shards] expect-gateways = false", self.wait_warning(nodes)["advice"])
        (server,) = self.cluster.nodes
        server.stop()
        server.environment["INFLUXDB_SHARDS_EXPECT_GATEWAYS"] = "false"
        server.start()
        wait_status(self.cluster, "a note names the nodes", lambda found: found["verdict"] == "ok" and all(
            node.tcp in str(note(found, "no-gateways")) for node in nodes))

        self.cluster.must("placement", "spread", "-db", DATABASE, "-force")
        nodes[0].write(DATABASE, lines(range(1000)), consistency="all")
        self.assertIn(f"the split database {DATABASE} can return nothing", self.wait_warning(nodes)["text"])
        commands = note(self.operator.status(), "databases-split")["commands"]
        gather, rebalance = (command.split()[1:] for command in commands)
        self.cluster.must(*gather)
        self.wait_warning(nodes)
        job = self.start(*rebalance)
        self.assertEqual(self.operator.status()["verdict"], "ok", "a running job is gathering it")
        self.assert_ends(job)
        found = wait_status(self.cluster, "the database is gathered", lambda found: not note(found, "databases-split"))
        self.assertEqual((found["verdict"], bool(note(found, "no-gateways"))), ("ok", True))
        self.assertIn("restore -merge", note(found, "groups-divided")["advice"])
        self.assertIn("have several shards", " ".join(self.cluster.must("placement").split()))
        self.cluster.wait_for_count(DATABASE, 1000)


if __name__ == "__main__":
    scenario.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""No query reads a returned node through its gateway."""
import concurrent.futures
import time

import operator_kit as kit
import scenario
import volume_kit
from job_kit import DATABASE, lines
from scenario import data_node, harness, pc

#: The test ends before any handoff is delivered.
NO_DELIVERY = data_node.Settings(announce_interval="300ms", extra={
    "hinted-handoff": {"retry-interval": "10m", "retry-max-interval": "10m"}})


class Case(volume_kit.VolumeCase):
    def begin_with_returned_node(self, servers, before_return=lambda: None):
        """The first node has 10 of the database's 30 points, the second has all, and the third is no owner."""
        self.cluster = self.enterContext(kit.Cluster(servers))
        returned, other, asker = self.cluster.begin(3, settings=NO_DELIVERY)
        self.cluster.create_database("alone", 1)
        for name, homes in {DATABASE: f"{returned.tcp},{other.tcp}", "alone": returned.tcp}.items():
            self.cluster.must("placement", "together", "-db", name, "-on", homes)
            asker.write(name, lines(range(10)), consistency="all")
        self.wait_readiness(returned, "ok")
        for server in self.cluster.nodes:  # A server notices a restart only after its first call to the node.
            server.get_json("/data-nodes?refresh=true")
        returned.kill()
        asker.write(DATABASE, lines(range(10, 30)))
        pc.wait_for("the points are queued", asker.handoff_queues)
        before_return()
        return returned.start(), other, asker.bypassed()  # Its gateway would forward the queries.


class NewLeader(Case):
    def test_the_next_leader_keeps_the_verdict(self):
        returned, _, _ = self.begin_with_returned_node(3)
        pc.wait_for("a verdict", lambda: returned.gateway.metrics()["shards_behind"], 30)
        seen = set()

        def change_leader():
            """The pause delays the next leader's first reading of the node."""
            returned.pause()
            self.cluster.leader().kill()
            self.cluster.leader()
            time.sleep(1.5)
            returned.resume()
            self.wait_readiness(returned, "catching-up")

        def is_judged_again():
            seen.add(returned.gateway.metrics()["shards_behind"])
            return judging.done()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            judging = pool.submit(change_leader)
            pc.wait_for("the next leader judges the node", is_judged_again, 90)
            judging.result()
        self.assertEqual(seen, {1})


class TwoReturns(Case):
    def test_each_shard_is_read_from_the_owner_that_has_no_handoff_pending_for_it(self):
        first, second, asker = self.begin_with_returned_node(1)
        for name in ("side", "calm"):
            self.cluster.create_database(name, 2)
            self.cluster.must("placement", "together", "-db", name, "-on", f"{first.tcp},{second.tcp}")
            first.write(name, lines(range(10)), consistency="all")
        second.kill()
        first.write("side", lines(range(10, 30)))
        pc.wait_for("the points are queued", first.handoff_queues)
        second.start()
        for node in (second, first):
            self.wait_readiness(node, "catching-up")
        pc.wait_for("each gateway refuses one shard", lambda: all(
            node.gateway.metrics()["shards_behind"] == 1 for node in (first, second)), 20, 0.1)
        self.assertEqual({asker.count(name) for name in (DATABASE, "side") * 30}, {30})

        # When the second node is fit again, the first still serves the shard of "calm".
        asker.query('DROP DATABASE "side"')
        self.wait_readiness(second, "ok")
        time.sleep(1)
        self.assertEqual([node.gateway.metrics()["shards_behind"] for node in (first, second)], [1, 0])


class Reads(Case):
    def test_a_returned_node_is_read_only_if_no_other_owner_can_answer(self):
        returned, other, asker = self.begin_with_returned_node(1)

        def counts():
            """A real node picks an owner at random."""
            return {asker.count(DATABASE) for _ in range(30)}
        self.assertEqual(counts(), {30})
        self.wait_readiness(returned, "catching-up")
        self.assertEqual((counts(), returned.bypassed().count(DATABASE), asker.count("alone")), ({30}, 10, 10))
        self.assertGreater(returned.gateway.refusals("behind"), 0)
        self.assertEqual([node.gateway.metrics()["shards_behind"] for node in self.cluster.data], [1, 0, 0])

        other.kill()
        pc.wait_for("the last owner is read", lambda: counts() == {10}, 30, 0.1)


class UnknownQueues(Case):
    def test_a_returned_node_is_not_read_while_a_sender_fails_to_show_its_queues(self):
        class Failing(harness.Answering):
            def do_GET(self):
                self.close_connection = True

        def break_statistics():
            sender = self.cluster.data[2]
            self.cluster.write_command("UpdateDataNode", ID=self.cluster.node_id(sender), TCPAddr=sender.tcp,
                                       HTTPAddr=self.enterContext(harness.serving(Failing)))
            pc.wait_for("the warning", lambda: "handoff-unknown" in self.cluster.ctl("status").stdout, 60, 0.3)
        returned, other, asker = self.begin_with_returned_node(1, break_statistics)
        pc.wait_for("the sender is named", lambda: "may still wait on"
                    in " ".join(self.cluster.ctl("status", "-v").stdout.split()), 60, 0.3)
        self.wait_readiness(returned, "catching-up")
        time.sleep(1)  # A lifted verdict would now have reached the gateway.
        self.assertEqual({asker.count(DATABASE) for _ in range(30)}, {30})
        other.kill()
        pc.wait_for("the last owner is read", lambda: asker.count(DATABASE) == 10, 30, 0.1)


class DownMembers(Case):
    def test_the_verdict_names_them_but_no_address_that_was_only_registered(self):
        cluster = self.enterContext(kit.Cluster(3))
        asker, node = cluster.begin(2)
        asker.restart_with_gateway(False)  # The test asks for its verdicts instead.
        leader, stranger = cluster.leader(), f"127.0.0.1:{pc.free_port()}"
        follower = next(server for server in cluster.nodes if server is not leader)
        cluster.write_command("CreateDataNode", HTTPAddr=stranger, TCPAddr=stranger)
        leader.get_json("/data-nodes?refresh=true")

        def wait_named(*expected):
            def id_if_named():
                verdict = cluster.leader().get_json(f"/read-verdict?node={asker.tcp}&start=1")
                return (verdict["down-servers"], verdict["down-data-nodes"]) == expected and verdict["id"]
            return pc.wait_for(f"the verdict names {expected}", id_if_named, 30, 0.1)
        healthy = wait_named([], [])
        self.assertEqual(pc.request(follower.http, "GET", "/read-verdict?down-only=true")[0], 307)
        follower.kill()
        self.assertNotEqual(wait_named([follower.http], []), healthy)
        node.kill()
        wait_named([follower.http], [node.tcp])
        self.assertEqual(cluster.leader().get_json("/read-verdict?down-only=true"), {
            "id": "", "behind": [], "covered": [], "changing": [], "down-servers": [follower.http],
            "down-data-nodes": [node.tcp], "dropped": [], "deletes-recorded": False, "recorded-damage": []})


if __name__ == "__main__":
    scenario.isolate()  # DownMembers registers an invented address.
    scenario.main()

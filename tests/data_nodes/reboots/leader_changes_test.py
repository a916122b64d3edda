# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A change of leader changes no answer while a returned node is owed handoff.

Each of three hosts has a server, a data node and a gateway. Two nodes own the shard: `x` returns and lacks points, and
`y` has them all. A client that obeys /data-ready counts the points through every node.
"""
import collections
import contextlib
import dataclasses
import http.client
import os
import random
import threading
import time
import unittest
from pathlib import Path

import operator_kit as kit
import querier_kit
import scenario
from job_kit import DATABASE, lines, numbers_on
from scenario import START, harness, pc
from status_kit import codes, status

#: How often the host of the leader dies in one case.
ROUNDS = int(os.environ.get("ALMANAC_ROUNDS", "20"))
CALL_ERRORS = (OSError, http.client.HTTPException, ValueError)


def retrying_every(seconds):
    interval = f"{seconds}s"
    return dataclasses.replace(kit.QUICK, quick_handoff=False, extra={
        "hinted-handoff": {"retry-interval": interval, "retry-max-interval": interval}})


class Hosts:
    """The servers are on the hosts of the data nodes, in their order."""

    def server_of(self, node):
        return self.cluster.nodes[self.cluster.data.index(node) % 3]

    def live_servers(self):
        return [server for server in self.cluster.nodes if server not in self.dead and server.alive()]

    def lead_on(self, node):
        server = self.server_of(node)
        pc.wait_for("the leader", lambda: self.cluster.leader() is server
                    or self.cluster.ctl("transfer-leader", server.http).returncode == 0, 30)

    def cut_power(self, node):
        """Stopped processes close no connection."""
        print(f"{time.time():.3f} {node.name} loses power", flush=True)
        self.dead |= {node, self.server_of(node)}
        for process in (self.server_of(node), node, node.gateway):
            process.pause()

    def boot(self, node):
        for process in (self.server_of(node), node, node.gateway):
            process.kill()
        self.server_of(node).start()
        node.start()
        self.dead -= {node, self.server_of(node)}
        print(f"{time.time():.3f} {node.name} is back", flush=True)

    def readiness(self, node):
        """The reason of any server that responds, or None if it refuses the node."""
        servers = self.live_servers()
        for server in random.sample(servers, len(servers)):
            with contextlib.suppress(*CALL_ERRORS):
                code, _, body = pc.request(server.http, "GET", f"/data-ready?node={node.tcp}", timeout=3)
                if code != 503:  # HAProxy does not use a server that is still starting.
                    return None if code == 409 else f"{server.name} says {body!r}"
        return "no server responds"

    def wait_all_fit(self):
        def are_fit():
            found = status(self.cluster)
            return not codes(found) & {"data-node-catching-up", "data-node-down", "data-node-unproven"} and all(
                self.readiness(node) and not node.gateway.metrics()["shards_behind"] for node in self.cluster.data)
        pc.wait_for("all nodes are fit", are_fit, 90, 0.3)

    def ctl(self, *words):
        return self.cluster.ctl(*words, bind=self.cluster.leader(self.live_servers(), seconds=30).http)


class LeaderChanges(Hosts, unittest.TestCase):
    def begin(self, retry_seconds, others=1):
        self.cluster, self.dead = self.enterContext(kit.Cluster(3)), set()
        settings = retrying_every(retry_seconds)
        self.x, self.y = self.cluster.begin(2, settings=settings)
        self.y.write(DATABASE, lines([0]), consistency="all")
        self.sender = self.cluster.join_data(others, settings)[0]
        self.cluster.let_the_leader_see()
        self.written, self.tally, self.wrong = 1, collections.Counter(), []
        self.addCleanup(lambda: print(self.id(), dict(self.tally), flush=True))

    def miss_writes(self, node, sender):
        """Returns when the node answers again."""
        node.kill()
        sender.write(DATABASE, lines(range(self.written, self.written + 100)))
        self.written += 100
        node.start()
        print(f"{time.time():.3f} {node.name} has returned", flush=True)

    def ask(self, node, ending):
        while not ending.wait(0.03):
            if node in self.dead:
                continue
            if not (reason := self.readiness(node)):
                self.tally["refused"] += 1
                continue
            try:
                found = node.count(DATABASE, timeout=5)
            except CALL_ERRORS as error:
                found = error
            if found == self.written:
                self.tally["exact"] += 1
            elif node not in self.dead:
                self.wrong.append(f"{time.time():.3f} {node.name} counts {found!r} of {self.written}; {reason}")
                self.cluster.own_root = False  # A wrong answer may not recur, so keep the logs.

    @contextlib.contextmanager
    def counting(self):
        ending = threading.Event()
        clients = [threading.Thread(target=self.ask, args=(node, ending)) for node in self.cluster.data]
        for client in clients:
            client.start()
        try:
            yield
        finally:
            ending.set()
            for client in clients:
                client.join()
        self.assertFalse(self.wrong[:10], f"the cluster's files stay in {self.cluster.root}")
        self.assertGreater(self.tally["exact"], 0)

    def assert_x_is_owed(self):
        self.assertLess(len(numbers_on(self.x)), self.written)
        self.assertFalse(self.readiness(self.x))
        self.assertTrue(self.readiness(self.y))
        self.assertIn(f"{self.x.tcp} has restarted or returned", self.status_text())
        self.assertNotEqual(self.ctl("maintenance", "start", self.y.tcp, "-wait", "0").returncode, 0)

    def status_text(self):
        return " ".join(self.ctl("status", "-v").stdout.split())

    def wait_status(self, text, times=1):
        def says_it():
            if (found := self.status_text()).count(text) < times:
                raise ValueError(found)
            return True
        pc.wait_for(f"the status says {text!r}", says_it, 30, 0.3)

    def wait_recorded(self, nodes=1):
        """The leader shows no commit of the record, which follows its finding within about a second."""
        self.wait_status("has not arrived yet", nodes)
        time.sleep(2)

    def test_the_servers_restart_in_turn(self):
        self.begin(45)
        self.miss_writes(self.x, self.sender)
        with self.counting():
            self.wait_recorded()
            for server in self.cluster.nodes:
                server.stop()
                server.start()
                self.cluster.leader(seconds=30)
            self.assert_x_is_owed()
            self.wait_all_fit()

    def test_no_server_runs_during_the_restart(self):
        self.begin(30)
        self.x.kill()
        for server in self.cluster.nodes:
            server.kill()
        self.sender.write(DATABASE, lines(range(1, 101)))
        self.written = 101
        for server in self.cluster.nodes:
            server.start(wait=False)
        self.x.start()
        self.wait_recorded()
        with self.counting():
            self.assert_x_is_owed()
            self.wait_all_fit()

    def test_the_host_with_the_leader_and_the_queue_loses_power_and_a_repair_ends_the_wait(self):
        self.begin(60)
        self.lead_on(self.sender)
        self.miss_writes(self.x, self.sender)
        self.cut_power(self.sender)
        with self.counting():
            self.wait_status(f"may still wait on {self.sender.tcp}")
            self.assert_x_is_owed()
            repair = self.ctl("entropy", "repair", "1", "-wait", "60s")
            self.assertEqual(repair.returncode, 0, repair.stdout + repair.stderr)
            pc.wait_for("x is ready", lambda: self.readiness(self.x), 30, 0.2)
            time.sleep(1)

    def test_a_removed_sender_leaves_missed_writes(self):
        self.begin(60)
        self.miss_writes(self.x, self.sender)
        self.wait_recorded()
        self.sender.kill()
        self.cluster.change_leader()
        self.cluster.must("remove-data", "-force", self.sender.tcp)
        pc.wait_for("x is ready", lambda: self.readiness(self.x), 30, 0.2)
        refused = self.ctl("maintenance", "start", self.y.tcp, "-wait", "0")
        self.assertRegex(refused.stdout + refused.stderr, "writes-missed|incomplete")

    def test_a_copy_that_is_filled_from_an_owed_one_is_not_taken_for_complete(self):
        self.begin(3)
        self.x.kill()
        self.y.write(DATABASE, lines(range(1, 101)))
        # The node responds before it has queued the write. An empty queue has eight bytes.
        pc.wait_for("a queue", lambda: any(file.stat().st_size > 8 for file in Path(self.y.root).glob("hh/*/*/*")))
        self.y.kill()
        self.x.start()
        self.wait_status(f"may still wait on {self.y.tcp}")
        self.cluster.must("heal", self.y.tcp, *kit.TO_THE_END)
        self.wait_status(f"may still wait on {self.y.tcp}")
        self.y.start()
        pc.wait_for("x is ready", lambda: self.readiness(self.x) and len(numbers_on(self.x)) == 101, 60, 0.3)
        self.assertIn("data-node-writes-missed", codes(status(self.cluster)))
        self.assertNotEqual(self.ctl("maintenance", "start", self.x.tcp, "-wait", "0").returncode, 0)
        self.cluster.must("heal", *kit.TO_THE_END)
        self.assertEqual(numbers_on(self.sender), list(range(101)))

    def test_both_owners_catch_up_and_the_sender_is_paused(self):
        self.begin(60, others=2)
        self.cluster.create_database("other", 4)
        self.y.write("other", f"m v=1i {START}", consistency="all")
        self.cluster.let_the_leader_see()
        self.y.kill()
        self.sender.write("other", f"m v=1i {START + 1}")
        self.y.start()
        self.wait_recorded()
        for _ in range(30):  # A dead connection would send the next write to a queue.
            self.sender.query("SHOW MEASUREMENTS", DATABASE)
        self.miss_writes(self.x, self.sender)
        self.wait_recorded(2)
        with self.counting():
            self.dead.add(self.sender)
            self.sender.pause()
            self.cluster.leader().kill()
            time.sleep(12)
            self.sender.resume()
            time.sleep(3)

    def test_a_write_that_is_queued_after_an_earlier_restart_bars_no_node(self):
        self.begin(30)
        self.sender.write(DATABASE, f"other v=1i {START}", consistency="all")
        self.y.kill()
        self.y.start()
        self.wait_all_fit()
        time.sleep(2)
        self.sender.write(DATABASE, f"other v=1i {START + 1}")  # It meets a dead connection.
        pc.wait_for("a queue for y", self.sender.handoff_queues)
        for server in self.cluster.nodes:  # Without a leader, each answers from its last probe.
            self.assertEqual(pc.request(server.http, "GET", f"/data-ready?node={self.y.tcp}")[0], 200)
        leader = self.cluster.leader()
        leader.kill()
        for _ in range(100):
            self.assertTrue(self.readiness(self.y))
            self.assertEqual(self.y.gateway.metrics()["shards_behind"], 0)
            time.sleep(0.05)

    def test_the_host_of_the_leader_dies_just_after_a_return(self):
        self.begin(6)
        moments = random.Random(harness.SEED)
        for number in range(ROUNDS):
            self.lead_on(self.sender)
            writer = self.y if number % 2 else self.sender
            for _ in range(30):  # A dead connection would send the next write to a queue.
                writer.query("SHOW MEASUREMENTS", DATABASE)
            pc.wait_for("no queue holds points", lambda: len(numbers_on(self.y)) == self.written, 30, 0.3)
            self.miss_writes(self.x, writer)
            pc.wait_for("a verdict", lambda: self.x.gateway.metrics()["has_verdict"])
            with self.subTest(round=number), self.counting():
                time.sleep(moments.choice((0, moments.uniform(0, 2))))
                self.cut_power(self.sender)
                time.sleep(6)
                self.boot(self.sender)
                self.wait_all_fit()
            self.wrong.clear()
            self.x, self.y = self.y, self.x


class ContinuousQueries(Hosts, querier_kit.QuerierCase):
    def test_they_store_every_interval_if_the_host_with_the_leader_and_the_queue_loses_power(self):
        if not scenario.REAL:
            self.skipTest("it needs --nodes real")
        self.dead = set()
        holder, sender = self.begin(2, servers=3, owners=2)
        x, y = self.cluster.data[:2]
        self.lead_on(sender)
        self.serving = [sender, y]
        # The queries pause, and later read what x has missed.
        self.cluster.must("maintenance", "start", x.tcp, "-for", "20s", "-delay", "0", "-wait", "20s")
        x.kill()
        time.sleep(20)
        x.start()
        self.serving = [y]
        self.cut_power(sender)
        self.server_of(sender).kill()  # The holder's requests for the lease must reach the next leader.
        runs = holder.continuous_query_runs()
        time.sleep(25)
        self.assertEqual(holder.continuous_query_runs(), runs, "the pause has ended")
        self.boot(sender)
        self.wait_all_fit()
        self.serving = list(self.cluster.data)
        self.assertFalse(self.bad_intervals())


if __name__ == "__main__":
    scenario.main()

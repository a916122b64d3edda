# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Generated queries on a spread database get a single node's answers, while processes are killed and frozen.

The client obeys /data-ready. The excuses are the limits in docs/gateway.md.
"""
import collections
import concurrent.futures
import contextlib
import http.client
import random
import threading
import time

import gateway_kit
import query_generator
import scenario
import shipped_kit
from answers_kit import DATABASE, answer, are_same
from scenario import data_node, harness, pc, shard_load

CALL_ERRORS = (OSError, http.client.HTTPException)


def is_error(response):
    return response[0] != 200 or "error" in response[1]["results"][0]


class Case(gateway_kit.GatewayCase):
    def begin(self, layout, servers=1):
        self.nodes = self.begin_spread(layout, servers)
        self.generator = query_generator.Generator(harness.SEED)
        self.tally, self.wrong, self.periods = collections.Counter(), [], 10
        self.judge.write([line for period in range(self.periods) for line in query_generator.batch(period)])
        self.judge.wait_for_metadata()
        self.assert_split()
        self.addCleanup(lambda: print(self.id(), dict(self.tally), flush=True))

    def differences(self, nodes):
        """Asks the next statement. A gateway passes on no error's text, so any error matches an error."""
        statement = self.generator.statement(self.periods)
        expected = answer(self.judge.single.data[0], statement, DATABASE)
        found = {}
        for node in nodes:
            self.tally["errors" if is_error(expected) else "rows" if "series" in str(expected) else "empty"] += 1
            try:
                got = answer(node, statement, DATABASE)
                is_right = is_error(got) if is_error(expected) else are_same(got, expected, 1e-9, 1e-6)
            except CALL_ERRORS as error:
                got, is_right = error, False
            if not is_right:
                found[node] = f"{node.name}: {statement}\n  got      {got!r:.500}\n  expected {expected!r:.500}"
        return found

    def ask_everywhere(self, statements):
        for _ in range(statements):
            self.wrong += self.differences(self.nodes).values()

    def assert_none_wrong(self):
        if self.wrong:
            self.cluster.own_root = False  # A wrong answer may not recur, so keep the logs.
            self.fail("\n".join([f"{len(self.wrong)} wrong answers with --seed {harness.SEED}",
                                 f"the cluster's files stay in {self.cluster.root}", *self.wrong[:40]]))
        self.assertGreater(self.tally["rows"], self.tally["errors"] + self.tally["empty"])

    def use_up_dead_connections(self):
        """Each SHOW takes the oldest connection to every other node from the asker's pool."""
        for node in self.nodes * 30:
            node.query("SHOW MEASUREMENTS", DATABASE)


class Healthy(Case):
    def check(self, layout):
        self.begin(layout)
        self.ask_everywhere(600)
        self.assert_none_wrong()
        for node in self.nodes:
            self.assertTrue(is_error(answer(node, "SELECT max(f::unsigned) FROM wide", DATABASE)))
        self.assertTrue(all(node.alive() for node in self.nodes))

    def test_one_replica_and_a_control_on_bare_nodes(self):
        self.check(gateway_kit.ONE_PLAIN)
        for node in self.nodes:
            node.restart_with_gateway(False)
        self.use_up_dead_connections()
        pc.wait_for("a bare node gives a wrong answer", lambda: self.differences(self.nodes), 300)

    def test_two_replicas(self):
        self.check(gateway_kit.TWO_PLAIN)


class FaultCase(Case):
    #: With a node's default pool, dead connections send writes to handoff long after a restart.
    sections = {**shipped_kit.SECTIONS, **gateway_kit.SLOW_HANDOFF}

    def is_ready(self, node):
        """Asks the first server that is open. The manual tells load balancers to take no response for yes."""
        for server in [] if self.have_servers_failed else self.cluster.nodes:
            with contextlib.suppress(*CALL_ERRORS):
                if (code := pc.request(server.http, "GET", f"/data-ready?node={node.tcp}")[0]) != 503:
                    return code != 409
        return True

    def keep_asking(self, ending):
        while not ending.wait(0.03):
            began, node = time.monotonic(), random.choice(self.nodes)
            for text in self.differences(filter(self.is_ready, [node])).values():
                if began <= self.excused_until[node]:
                    self.tally["excused"] += 1
                else:
                    self.wrong.append(f"{time.strftime('%X')} {self.fault}: {text}")

    @contextlib.contextmanager
    def excusing(self, nodes):
        """Excuses the queries through `nodes` that overlap the block."""
        before = dict(self.excused_until)
        self.excused_until.update(dict.fromkeys(nodes, float("inf")))
        yield
        self.excused_until.update({node: max(before[node], time.monotonic()) for node in nodes})

    def outage(self, *stopped):
        """With one replica, all owners of some shards are down."""
        return self.excusing(self.nodes if self.layout.replicas == 1 else stopped)

    def write_batch(self):
        """The first node writes, and is spared: after its restart, it would delay writes in its old queues."""
        if self.layout.replicas > 1:
            lines, other = query_generator.batch(self.periods), self.nodes[0]
            self.judge.single.data[0].write(DATABASE, lines)
            pc.wait_for("the write", lambda: not other.write(DATABASE, lines), 30, 0.2)
            time.sleep(1)  # The write has waited for only one owner of each shard.
            self.periods += 1

    def kill_node(self, node, end=data_node.DataNode.kill):
        with self.outage(node):
            end(node)
            self.write_batch()
            node.start()

    def stop_node(self, node):
        self.kill_node(node, data_node.DataNode.stop)

    @contextlib.contextmanager
    def without_gateway(self, node):
        with self.outage():
            with self.excusing(self.nodes):  # This can cut a stream that the gateway has begun to pass on.
                node.gateway.kill()
            yield
            if not node.gateway.alive():
                node.gateway.start()
            node.wait_up()
            self.use_up_dead_connections()

    def kill_gateway(self, node):
        with self.without_gateway(node):
            pc.wait_for(f"{node.name} loses its clients", lambda: not self.is_ready(node), 90, 0.1)
            self.write_batch()

    def restart_gateway_at_once(self, node):
        """The node reads its own copies, and has clients until the leader misses its gateway."""
        with self.excusing([node]), self.without_gateway(node):
            self.write_batch()

    def kill_node_then_leader(self, node):
        leader = self.cluster.leader()
        self.kill_node(node)
        pc.wait_for("a verdict", lambda: node.gateway.metrics()["has_verdict"])
        leader.kill()
        self.cluster.leader(seconds=60)
        leader.start()

    def kill_host(self, node):
        with self.without_gateway(node):
            self.kill_node(node)

    def freeze(self, *processes):
        for process in processes:
            process.pause()
        time.sleep(5)
        for process in processes:
            process.resume()

    def freeze_node(self, node):
        with self.outage():
            self.freeze(node)

    def freeze_gateway(self, node):
        with self.outage():
            self.freeze(node.gateway)

    def freeze_servers(self, _):
        self.have_servers_failed = True
        self.freeze(*self.cluster.nodes)

    def kill_servers(self, node):
        """A gateway restarts meanwhile, and serves without a verdict."""
        self.have_servers_failed = True
        for server in self.cluster.nodes:
            server.kill()
        with self.without_gateway(node):
            time.sleep(1)
        time.sleep(4)
        self.assertEqual(node.gateway.metrics()["has_verdict"], 0)
        for server in self.cluster.nodes:
            server.start()

    def strike(self, layout, faults):
        self.begin(layout, 3)
        self.cluster.create_database("load", layout.replicas)
        self.cluster.let_the_leader_see()
        self.fault, self.have_servers_failed, self.excused_until = "", False, dict.fromkeys(self.nodes, 0.0)
        order, ending = random.Random(harness.SEED), threading.Event()
        with shard_load.Load(self.nodes, "load", pause=0.2) as load, concurrent.futures.ThreadPoolExecutor() as pool:
            asking = pool.submit(self.keep_asking, ending)
            try:
                for fault in order.sample(faults, len(faults)):
                    node = order.choice(self.nodes[1:])
                    self.fault = f"{fault.__name__} {node.name}"
                    print(time.strftime("%X"), self.fault, flush=True)
                    fault(node)
                    self.have_servers_failed = False
                    time.sleep(3)
                    self.wait_all_fit()
            finally:
                ending.set()
            asking.result()
        self.cluster.wait_complete(load, 90)
        self.tally["acknowledged points"] = len(load.acknowledged)
        self.assertGreater(len(load.acknowledged), 0)
        self.ask_everywhere(30)
        self.assert_none_wrong()


class HundredKills(FaultCase):
    def test_no_answer_is_wrong(self):
        self.strike(gateway_kit.TWO_PLAIN,
                    [self.restart_gateway_at_once, self.kill_gateway, self.kill_node_then_leader] * 34)


class Faults(FaultCase):
    def check(self, layout):
        faults = [self.kill_node, self.stop_node, self.kill_gateway, self.kill_host, self.freeze_node,
                  self.freeze_gateway, self.freeze_servers, self.kill_servers, self.restart_gateway_at_once,
                  self.kill_node_then_leader]
        self.strike(layout, faults)

    def test_two_replicas(self):
        self.check(gateway_kit.TWO_PLAIN)

    def test_two_replicas_and_tls(self):
        self.check(gateway_kit.TWO_TLS)

    def test_one_replica_and_tls(self):
        self.check(gateway_kit.ONE_TLS)


if __name__ == "__main__":
    scenario.main()

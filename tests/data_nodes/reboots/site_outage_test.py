# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""One host that stays off after a power cut does not block the others.

Each host has a server, a data node and a gateway. The node `off` never returns, so no leader can tell whether it holds
handoff for the others.
"""
import concurrent.futures
import contextlib
import dataclasses
import json
import time
import unittest
from pathlib import Path

import downsample_kit
import ending_kit
import operator_kit as kit
import querier_kit
import scenario
from job_kit import DATABASE, lines
from leader_changes_test import CALL_ERRORS, Hosts, retrying_every
from scenario import DAY, START, data_node, pc
from status_kit import status, wait_status

#: DATABASE is spread over three nodes, and this one lives on x and y.
PAIR = "pair"
REFUSAL_SECONDS = 600
#: Two rounds of a census that waits for a host which is off.
FOLLOWERS_CAUTION_SECONDS = 12
RETRY_SECONDS = 40
RESAMPLE_SECONDS = 20


def text_of(cluster):
    return " ".join(cluster.ctl("status", "-v").stdout.split())


def count_at(address):
    code, _, body = pc.request(address, "GET", f"/query?db={PAIR}&q=SELECT+count(v)+FROM+m", timeout=30)
    result = json.loads(body)["results"][0] if code == 200 else {"error": body}
    if "error" in result:
        raise ValueError(result["error"])
    return result["series"][0]["values"][0][1] if "series" in result else 0


class ThreeHosts(Hosts, unittest.TestCase):
    def begin(self, retry_seconds=RETRY_SECONDS):
        if not scenario.REAL:
            self.skipTest("it needs --nodes real")
        self.cluster, self.dead = self.enterContext(kit.Cluster(3)), set()
        self.cluster.form().spread()
        settings = dataclasses.replace(retrying_every(retry_seconds), continuous_query_interval="1s")
        self.x, self.y, self.off = self.cluster.join_data(3, settings)
        self.cluster.let_the_leader_see()  # Earlier results would precede the gateways' first reports of deletes.
        self.cluster.create_database(DATABASE, 2)
        self.cluster.create_database(PAIR, 2)
        self.cluster.must("placement", "together", "-db", PAIR, "-on", f"{self.x.tcp},{self.y.tcp}")
        self.spread = [f"m,s={n % 32} v={n}i {START + n % 3 * DAY + n}" for n in range(96)]
        self.y.write(DATABASE, self.spread, consistency="all")
        self.written = 1
        self.y.write(PAIR, lines([0]), consistency="all")
        self.y.query(f"CREATE CONTINUOUS QUERY counts ON {DATABASE} BEGIN "
                     "SELECT count(v) INTO counts FROM live GROUP BY time(2s) END")
        self.cluster.let_the_leader_see()
        self.assertEqual(len(self.cluster.shards(DATABASE)), 9)
        self.operator = ending_kit.Operator(self.cluster)
        self.operator.back_up()

    def miss_writes(self):
        """A write returns before its handoff is on the disk."""
        self.x.kill()
        queues = Path(self.y.root, "hh")

        def size():
            return sum(path.stat().st_size for path in queues.glob("*/*/*"))
        before = size()
        self.y.write(PAIR, lines(range(self.written, self.written + 500)))
        self.written += 500
        pc.wait_for("y queues the points", lambda: size() > before + 5000)

    def reason(self, node):
        server = self.cluster.leader(self.live_servers(), seconds=30)
        return json.loads(pc.request(server.http, "GET", f"/data-ready?node={node.tcp}", timeout=10)[2])["reason"]

    def reasons(self):
        return [self.reason(self.x), self.reason(self.y)]

    def assert_only_y_serves(self, reason, seconds):
        for _ in range(5 * seconds):
            self.assertEqual(self.reasons(), ["catching-up", reason])
            self.assertEqual([node.count(PAIR) for node in (self.x, self.y)], [self.written] * 2)
            time.sleep(0.2)
        self.assertLess(count_at(self.x.gateway.to_http), self.written)
        self.assertGreater(self.x.gateway.metrics()["shards_behind"], 0)
        self.assertEqual(self.y.gateway.metrics()["shards_behind"], 0)

    def assert_admitted_without_a_leader(self, nodes):
        """A server answers from its record for ten seconds."""
        leader = self.cluster.leader(self.live_servers())
        self.dead.add(leader)
        leader.kill()
        ending = time.monotonic() + 3
        try:
            while time.monotonic() < ending:
                self.assertEqual([node for node in (self.x, self.y) if self.readiness(node)], nodes)
                time.sleep(0.2)
        finally:
            leader.start()
            self.dead.remove(leader)

    def wait_both_serve(self, what, seconds):
        began = time.monotonic()
        pc.wait_for(what, lambda: self.reasons() == ["ok", "ok"], seconds, 0.3)
        print(f"{what}: both nodes get clients after {time.monotonic() - began:.1f} s", flush=True)
        self.assertEqual([node.count(PAIR) for node in (self.x, self.y)], [self.written] * 2)

    def cut_the_site_while_x_is_away(self):
        self.miss_writes()
        for node in self.cluster.data:
            self.cut_power(node)
        for process in (self.server_of(self.off), self.off, self.off.gateway):
            process.kill()
        for node in (self.x, self.y):
            for process in (self.server_of(node), node, node.gateway):
                process.kill()
            self.server_of(node).start(wait=False)
        self.cluster.leader([self.server_of(self.x), self.server_of(self.y)], seconds=60)
        self.y.start()
        # A queue that is neither written nor tried after its sender's start soon counts as empty.
        self.miss_writes()
        self.x.start()
        self.dead = {self.off, self.server_of(self.off)}

    def check_the_complete_node_gets_the_clients(self):
        pc.wait_for("y gets the clients", lambda: self.reasons() == ["catching-up", "last"]
                    and self.x.gateway.metrics()["shards_behind"], 15, 0.2)
        self.assert_only_y_serves("last", 4)
        other = next(server for server in self.live_servers() if server is not self.cluster.leader(self.live_servers()))
        self.assertEqual(self.ctl("transfer-leader", other.http).returncode, 0)
        self.assert_only_y_serves("last", 4)
        self.assert_admitted_without_a_leader([self.y])

    def check_the_status(self):
        self.cluster.wait_for_count(PAIR, self.written, 3 * RETRY_SECONDS)
        wait_status(self.cluster, "every shard is readable", lambda found: not found["shards"]["unavailable"])
        self.cluster.wait_for_count(DATABASE, len(self.spread))
        text = text_of(self.cluster)
        print(self.operator.screen(), flush=True)
        self.assertRegex(text, rf"the newest writes to \d shards may still wait on {self.off.tcp}")
        self.assertNotRegex(text + json.dumps(status(self.cluster)), "no (other )?(readable|complete) replica")
        self.assertEqual(status(self.cluster)["verdict"], "warning")

    def check_restarts_bar_no_node_for_long(self):
        self.x.gateway.kill()
        self.x.gateway.start()
        time.sleep(3)
        self.wait_both_serve("after a gateway's restart", 30)
        for node in (self.y, self.x):
            node.kill()
            node.start()
            self.wait_both_serve("after a node's restart", 30)
        self.assertTrue(data_node.continuous_query_runners([self.x, self.y], 60))

    def check_no_node_is_barred_without_a_leader(self):
        # A follower that has just seen a restart refuses that node, because the leader may not have recorded it.
        time.sleep(FOLLOWERS_CAUTION_SECONDS)
        self.assert_admitted_without_a_leader([self.x, self.y])

    def check_a_new_backlog_still_bars_the_node(self):
        # The sender's timer starts again, so the queue lasts for RETRY_SECONDS.
        self.y.kill()
        self.y.start()
        self.wait_both_serve("after the sender's restart", 30)
        self.miss_writes()
        self.x.start()
        pc.wait_for("x is barred", lambda: self.reasons() == ["catching-up", "ok"]
                    and self.x.gateway.metrics()["shards_behind"], 15, 0.2)
        self.assert_only_y_serves("ok", 3)
        self.wait_both_serve("after the delivery", 3 * RETRY_SECONDS)

    def check_the_advice_leads_to_ok(self):
        self.cluster.must("heal", self.off.tcp, *kit.TO_THE_END)
        wait_status(self.cluster, "the node owns no shard", lambda found: "it owns no shard" in str(found))
        print(self.operator.screen(), flush=True)
        self.assertIn("`remove-data -force`, which gives up those writes", text_of(self.cluster))
        began = time.monotonic()
        # The restart of only a gateway counts as a DELETE, so the gaps before it need -force.
        self.operator.finish({DATABASE: self.spread, PAIR: lines(range(self.written))},
                             consents=("remove-data", "remove-meta", "recompute"))
        print(f"the advice has ended the incident after {time.monotonic() - began:.0f} s", flush=True)

    def test_two_of_three_hosts_return(self):
        self.begin()
        self.cut_the_site_while_x_is_away()
        returned = time.monotonic()
        with self.subTest("the complete node gets the clients"):
            self.check_the_complete_node_gets_the_clients()
        with self.subTest("the status"):
            self.check_the_status()
        time.sleep(returned + REFUSAL_SECONDS - 30 - time.monotonic())
        self.assertEqual(sorted(self.reasons()), ["catching-up", "last"])
        self.wait_both_serve("the first refusal ends", 60)
        for check in (self.check_restarts_bar_no_node_for_long, self.check_no_node_is_barred_without_a_leader,
                      self.check_a_new_backlog_still_bars_the_node, self.check_the_advice_leads_to_ok):
            with self.subTest(check.__name__):
                check()

    def test_no_count_is_short_while_two_hosts_start_together(self):
        """The clients ask from the first moment, as through a load balancer that checks only the port."""
        def short_counts(node):
            counts, began = {}, time.monotonic()
            while (seconds := time.monotonic() - began) < 25:
                with contextlib.suppress(*CALL_ERRORS):
                    count = count_at(node.http)
                    counts[f"from {seconds:.2f} to {time.monotonic() - began:.2f} s"] = count
                time.sleep(0.03)
            self.assertIn(self.written, counts.values())
            return {when: count for when, count in counts.items() if count != self.written}
        self.begin(retry_seconds=1)
        self.miss_writes()
        for node in self.cluster.data:
            self.cut_power(node)
        for node in self.cluster.data:
            for process in (self.server_of(node), node, node.gateway):
                process.kill()
        with concurrent.futures.ThreadPoolExecutor() as clients:
            counts = clients.map(short_counts, (self.x, self.y))
            for process in (self.server_of(self.x), self.server_of(self.y), self.x, self.y):
                process.start(wait=False)
        short = list(counts)
        self.cluster.own_root = not any(short)  # A wrong answer may not recur, so keep the logs.
        self.assertFalse(any(short), f"{short}; the cluster's files stay in {self.cluster.root}")

    def test_a_host_that_outlived_the_others_is_awaited_if_they_start_together_with_their_servers(self):
        self.begin(retry_seconds=1)
        returning = [self.server_of(self.x), self.server_of(self.y), self.x, self.y]
        for node in (self.x, self.y):
            self.cut_power(node)
        for process in (*returning, self.x.gateway, self.y.gateway):
            process.kill()
        self.off.write(PAIR, lines(range(1, 301)), consistency="any")
        # A write returns before its handoff is on the disk.
        pc.wait_for("both queues have the points",
                    lambda: sum(path.stat().st_size > 5000 for path in Path(self.off.root).glob("hh/*/*/*")) == 2)
        for process in (self.off, self.off.gateway, self.server_of(self.off)):
            process.kill()
        self.dead = {self.off, self.server_of(self.off)}
        for process in returning:
            process.start(wait=False)
        pc.wait_for("both nodes wait", lambda: sorted(self.reasons()) == ["catching-up", "last"], 30, 0.3)
        pc.wait_for("the status names the sender", lambda: f"may still wait on {self.off.tcp}" in text_of(self.cluster))
        self.cluster.must("heal", self.off.tcp, *kit.TO_THE_END)
        refused = self.cluster.ctl("remove-data", self.off.tcp)
        self.assertRegex(" ".join(refused.stderr.split()), "the newest writes to shard.* -force gives up those writes")
        self.server_of(self.off).start()
        self.off.start()
        self.dead, self.written = set(), 301
        self.wait_both_serve("after the sender's return", 3 * RETRY_SECONDS)


class TwoNodes(querier_kit.QuerierCase):
    """One node dies while the other restarts."""

    def resampled(self):
        return {row["time"]: row["count"] for row in self.serving[0].query("SELECT count FROM resampled", "db")}

    def lose_one_node(self, survivor_has_lease):
        if not scenario.REAL:
            self.skipTest("it needs --nodes real")
        holder, other = self.begin(2, lease="10s")
        x, off = (holder, other) if survivor_has_lease else (other, holder)
        holder.query(f"CREATE CONTINUOUS QUERY resampled ON db RESAMPLE FOR {RESAMPLE_SECONDS}s BEGIN "
                     "SELECT count(v) INTO resampled FROM live GROUP BY time(5s) END")
        self.serving = [off]
        time.sleep(12)
        x.kill()
        time.sleep(8)
        self.serving = []
        off.kill()
        x.start()
        self.serving = [x]
        return x, off, time.time_ns()

    def check_the_queries_resume(self, x, returned):
        stored, runs = self.resampled(), x.continuous_query_runs()
        self.assertTrue(stored)
        time.sleep(max(0, RESAMPLE_SECONDS - 2 - (time.time_ns() - returned) / 10**9))
        self.assertEqual((runs, x.continuous_query_runs()), (0, 0))
        self.assertEqual(data_node.continuous_query_runners([x], 30), [x])
        print(f"the first run came {(time.time_ns() - returned) / 10**9:.1f} s after the return", flush=True)
        self.start = downsample_kit.next_boundary()
        time.sleep(45)
        self.assertFalse(self.bad_intervals())
        now = self.resampled()
        self.assertEqual({at: now[at] for at in stored}, stored)
        self.assertGreater(now[self.start], 0)
        self.assertLess(self.gaps()[-1], returned)

    def check_the_advice_leads_to_ok(self, x, off):
        text = text_of(self.cluster)
        self.assertIn(f"may still wait on {off.tcp}", text)
        self.assertNotRegex(text, "entropy repair|influxd-ctl heal")
        refused = self.cluster.ctl("remove-data", off.tcp)
        print(text, refused.stderr, sep="\n", flush=True)
        self.assertRegex(" ".join(refused.stderr.split()), "the newest writes to shard.* -force gives up those writes")
        points = x.query("SELECT count(v) FROM live", "db")[0]["count"]
        removed = self.cluster.ctl("remove-data", "-force", off.tcp)
        print(removed.stdout, removed.stderr, flush=True)
        self.assertEqual(removed.returncode, 0)
        wait_status(self.cluster, "a lone node only warns", lambda found: "recompute them with -force" in str(found))
        self.cluster.must("recompute", "-force")
        wait_status(self.cluster, "ok", lambda found: found["verdict"] == "ok", 90, 1)
        self.assertGreaterEqual(x.query("SELECT count(v) FROM live", "db")[0]["count"], points)

    def test_the_holder_of_the_lease_dies(self):
        x, off, returned = self.lose_one_node(survivor_has_lease=False)
        with self.subTest("continuous queries"):
            self.check_the_queries_resume(x, returned)
        self.check_the_advice_leads_to_ok(x, off)

    def test_the_holder_of_the_lease_restarts(self):
        x, _, returned = self.lose_one_node(survivor_has_lease=True)
        self.check_the_queries_resume(x, returned)


if __name__ == "__main__":
    scenario.main()

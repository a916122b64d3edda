# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Two data centres with a replica each, and a tie-breaker. Each site is cut off in turn, and then only the link
between the data centres, while a client of each data node writes and counts.

No acknowledged point may be lost, leadership must settle, and the status must return to OK by itself or by its advice.
"""
import collections
import concurrent.futures
import http.client
import threading
import time
import unittest

import site_kit
import status_kit
from operator_kit import DATABASE, TO_THE_END
from scenario import data_node, pc, shard_load
from site_kit import EAST, SITES, THIRD, WEST

#: Leadership has settled once a term lasts this long. It exceeds the nodes' write-timeout, so their queues fill.
SETTLED_SECONDS = 15


class Sites(unittest.TestCase):
    def setUp(self):
        self.cluster = cluster = self.enterContext(site_kit.Cluster(SITES, [EAST, WEST] * 2, {"zone-label": "site"}))
        cluster.nodes[SITES.index(THIRD)].settings["tie-breaker"] = True
        cluster.spread_out()
        cluster.form().add(*cluster.data)
        cluster.create_database(DATABASE, 2, "520w")
        cluster.fill(1)
        for owners in cluster.shards(DATABASE).values():
            self.assertCountEqual(map(cluster.site_of, owners), [EAST, WEST])
        cluster.let_the_leader_see()
        self.load = self.enterContext(shard_load.Load(cluster.data, DATABASE, late=0, pause=0.3))
        #: The points that were acknowledged by the end of the last cut that has healed. No count may be lower.
        self.floor = 0
        self.counts, self.stopped = collections.Counter(), threading.Event()
        pool = self.enterContext(concurrent.futures.ThreadPoolExecutor(len(cluster.data)))
        self.addCleanup(self.stopped.set)
        self.counters = [pool.submit(self.count, node) for node in cluster.data]

    def count(self, node):
        while not self.stopped.wait(1):
            floor = self.floor
            try:
                self.assertGreaterEqual(node.count(DATABASE, "load", timeout=5), floor, node.name)
                outcome = "answered"
            except (OSError, http.client.HTTPException, data_node.RequestError):
                outcome = "failed"
            self.counts[f"{self.cluster.site_of(node)} {outcome}"] += 1

    def settle(self, witnesses, allowed):
        """Returns the site of a leader that the servers at `witnesses` have followed for a while, in one term."""
        servers = [server for server in self.cluster.nodes if self.cluster.site_of(server) in witnesses]
        sites = {server.raft: self.cluster.site_of(server) for server in self.cluster.nodes}
        first_seen = {}

        def settled():
            (view,) = {(sites.get(server.status()["leader"]), server.state()["raft_term"]) for server in servers}
            age = time.monotonic() - first_seen.setdefault(view, time.monotonic())
            if view[0] not in allowed or age < SETTLED_SECONDS:
                raise ValueError(list(first_seen))
            return view[0]
        site = pc.wait_for("leadership settles", settled, 60, 0.5)
        print("  leaders and terms:", list(first_seen), flush=True)
        self.assertLessEqual(len([view for view in first_seen if view[0]]), 4)
        return site

    def follow_advice(self):
        def is_ok(found):
            advice = [line.split()[1:] for cause in found["causes"] for line in cause["commands"]
                      if line.startswith(("influxd-ctl heal", "influxd-ctl entropy repair"))
                      and line not in [each["command"] for each in cause["dangerous"]]]
            if advice and not found["jobs"]:
                print("  advised:", *advice[0], "exit status", self.cluster.ctl(*advice[0], *TO_THE_END).returncode)
            return found["verdict"] == "ok"
        status_kit.wait_status(self.cluster, "the status is OK", is_ok, 240, 2)

    def cut(self, *sites):
        cluster = self.cluster
        print("cut:", *sites, flush=True)
        if sites[0] != THIRD and cluster.site_of(cluster.leader()) != sites[0]:
            cluster.must("transfer-leader", cluster.nodes[SITES.index(sites[0])].http)
        self.load.wait_for(100)
        self.counts.clear()
        cluster.network.sever(*sites)
        if len(sites) == 1:
            leading = self.settle(set(SITES) - set(sites), {EAST, WEST} - set(sites))
        else:
            leading = self.settle([THIRD], SITES)
        cluster.write_one("during-" + "-".join(sites), [cluster.nodes[SITES.index(leading)]])
        self.load.wait_for(100)
        self.assertNotEqual(status_kit.status(cluster, cluster.nodes[SITES.index(leading)])["verdict"], "ok")
        print("  counts:", dict(self.counts))

        cluster.network.heal()
        healed_at, acknowledged = time.monotonic(), len(self.load.acknowledged)
        self.settle(SITES, (EAST, WEST))
        self.follow_advice()
        print(f"  OK within {time.monotonic() - healed_at:.0f} s; {acknowledged} points", flush=True)
        cluster.wait_complete(self.load)
        self.floor = acknowledged

    def test_each_site_and_then_the_link_between_the_data_centres(self):
        for site in SITES:
            self.cut(site)
        self.cut(EAST, WEST)
        self.load.stop()
        self.stopped.set()
        for counter in self.counters:
            counter.result()
        self.cluster.wait_complete(self.load)
        for node in self.cluster.data:
            self.assertGreaterEqual(node.count(DATABASE, "load"), len(self.load.acknowledged))
        self.cluster.check_whole(acknowledged=[f"during-{name}" for name in (*SITES, f"{EAST}-{WEST}")])


if __name__ == "__main__":
    site_kit.main()

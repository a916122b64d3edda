# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A cluster with a writer and a continuous query, for the tests of their lease."""
import dataclasses
import datetime
import http.client
import re
import sys
import threading
import time
import unittest

import downsample_kit
import operator_kit as kit
import scenario
from downsample_kit import INTERVAL
from maintenance_test import run
from scenario import data_node, pc

#: A real node's own pace for the lease, and a handoff that arrives only seconds after a node's start.
SETTINGS = dataclasses.replace(kit.QUICK, continuous_query_interval="1s", quick_handoff=False,
                               extra={"hinted-handoff": {"retry-max-interval": "10s"}})


class QuerierCase(unittest.TestCase):
    def begin(self, count, servers=1, owners=0, settings=SETTINGS, statement="", shards=None, lease="1m"):
        """Returns `count` nodes, the first of which has the lease. With `owners`, further nodes own all shards."""
        cluster = self.cluster = self.enterContext(kit.Cluster(servers, shards))
        for server in cluster.nodes:
            server.environment["INFLUXDB_META_LEASE_DURATION"] = lease
        cluster.form()
        self.serving = cluster.join_data(owners or count, settings)
        cluster.create_database("db", len(self.serving))
        self.serving[0].write("db", downsample_kit.line(), consistency="all")
        nodes = cluster.join_data(count, settings) if owners else self.serving
        cluster.let_the_leader_see()
        target = f"/lease?name=continuous_querier&nodeid={cluster.node_id(nodes[0])}"
        self.assertEqual(pc.request(cluster.leader().http, "GET", target)[0], 200)
        ending = threading.Event()
        writer = threading.Thread(target=self.write, args=(ending,))
        writer.start()
        self.addCleanup(writer.join)
        self.addCleanup(ending.set)
        if statement:
            self.serving[0].query(f"CREATE RETENTION POLICY year ON db DURATION 52w REPLICATION {count}")
        self.serving[0].query(statement or downsample_kit.create_statement("rp"))
        self.assertTrue(data_node.continuous_query_runners(cluster.data, 150))
        self.start = downsample_kit.next_boundary()
        self.serving = list(cluster.data)
        return list(nodes)

    def write(self, ending):
        while not ending.wait(0.1):
            for node in self.serving[:1]:
                try:
                    node.write("db", downsample_kit.line())
                except (OSError, http.client.HTTPException, ValueError) as error:
                    print(f"a write failed: {error!r}", file=sys.stderr)

    def holder(self):
        (lease,) = self.cluster.leader().get_json("/leases")["leases"]
        return next(node for node in self.cluster.data if self.cluster.node_id(node) == lease["owner"])

    def gaps(self):
        """The start of each recorded gap, in nanoseconds."""
        times = re.findall(r"continuous-query.gap .* since (\S{19})", self.cluster.must("events"))
        return [int(datetime.datetime.fromisoformat(text + "+00:00").timestamp()) * 10**9 for text in times]

    def maintain(self, action, node, **options):
        done = run(self.cluster, action, node, **{"wait": "90s", **options})
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def reboot(self, node, meanwhile=lambda: time.sleep(12)):
        self.serving = [each for each in self.serving if each is not node]
        self.assertNotIn("leave a gap", self.maintain("start", node))
        self.assertIsNot(self.holder(), node)
        node.stop()
        meanwhile()
        node.start(wait=False)
        self.maintain("end", node)
        self.serving = [*self.serving, node]

    def bad_intervals(self):
        """Waits until the queries have run past the present."""
        end = downsample_kit.next_boundary()
        time.sleep((end - time.time_ns()) / 10**9)
        for _ in range(2):
            self.assertEqual(len(data_node.continuous_query_runners(self.serving, 60)), 1)
        return self.compare_results(end) if scenario.REAL else {}

    def wait_recomputed(self, end):
        """The leader recomputes the results before `end` by itself. The fake computes none."""
        if scenario.REAL:
            pc.wait_for("the results are recomputed", lambda: not self.compare_results(end), 120, 2)

    def compare_results(self, end):
        bad = downsample_kit.bad_intervals(
            lambda statement: [(row["time"], row["count"]) for row in self.serving[0].query(statement, "db")],
            self.start, end)
        print(f"{len(bad)} of {(end - self.start) // INTERVAL} intervals are bad", file=sys.stderr)
        return bad

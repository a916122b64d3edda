#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The routes and commands for shard jobs: bad input, retries, control of a job, and the OpenAPI file."""
import json
import os
import sys
import unittest
import urllib.parse

import operator_kit as kit
import scenario
from operator_kit import DATABASE, TO_THE_END
from scenario import pc

sys.path.insert(0, os.path.join(scenario.ROOT, "tests", "openapi"))

from document import Document  # noqa: E402


class JobRoutes(unittest.TestCase):
    """One cluster for all tests. Its grace is long enough to catch a move before it ends."""

    @classmethod
    def setUpClass(cls):
        cls.document = Document.read(os.path.join(scenario.ROOT, "docs", "openapi.yaml"))
        cls.cluster = cls.enterClassContext(kit.Cluster(2, {"move-grace": "3s"}))
        (cls.source,) = cls.cluster.begin(1, copies=1)
        cls.cluster.spread().fill(2)  # Each shard then moves alone, so one copy can be killed while the other goes on.
        (cls.empty,) = cls.cluster.join_data(1, kit.QUICK)
        cls.shard = min(cls.cluster.shards(DATABASE))

    def ask(self, method, path, status=200, **parameters):
        query = urllib.parse.urlencode({key.replace("_", "-"): value for key, value in parameters.items()})
        got, headers, body = pc.request(self.cluster.leader().http, method, f"{path}?{query}", timeout=30)
        self.assertEqual(got, status, (path, parameters, body))
        operation = self.document.tree["paths"][path][method.lower()]
        self.assertEqual(self.document.faults(operation, got, headers, body), [])
        return json.loads(body)

    def test_bad_input_and_dry_runs_change_nothing(self):
        move = {"src": self.source.tcp, "dest": self.empty.tcp, "shard": self.shard}
        before = self.ask("GET", "/jobs")
        for path, status, parameters in (
                ("/rebalance", 400, {"dry_run": "yes"}), ("/rebalance", 400, {"limit": 10001}),
                ("/rebalance", 400, {"request": "x" * 65}), ("/move-shard", 400, {}),
                ("/rebalance", 400, {"db": "other"}), ("/rebalance", 400, {"db": ""}),
                ("/rebalance", 400, {"max_moves": 0}), ("/rebalance", 400, {"max_moves": "-1"}),
                ("/give-up-shards", 400, {}), ("/give-up-shards", 400, {"shards": "1,x"}),
                ("/give-up-shards", 400, {"shards": "1", "all": "true"}), ("/give-up-shards", 409, {"shards": "1"}),
                ("/give-up-shards", 200, {"all": "true"}),
                ("/clear-full", 400, {}), ("/clear-full", 200, {"node": self.source.tcp}),
                ("/move-shard", 400, {**move, "shard": 999}), ("/move-shard", 400, {**move, "dest": self.source.tcp}),
                ("/move-shard", 409, {**move, "src": self.empty.tcp, "dest": self.source.tcp}),
                ("/drain", 400, {"node": 999}), ("/heal", 400, {"node": ""}), ("/heal", 409, {"node": self.source.tcp}),
                ("/entropy/repair", 400, {}), ("/entropy/repair", 400, {"all": "true", "shard": self.shard}),
                ("/entropy/kill-repair", 404, {"shard": self.shard}), ("/kill-copy-shard", 404, move),
                ("/jobs/pause", 404, {"id": 999}), ("/jobs/cancel", 400, {"id": "-1"}),
                ("/node-labels", 400, {"node": self.source.tcp, "set": '{"az":1}'}),
                ("/node-labels", 400, {"node": self.source.tcp, "set": json.dumps({str(n): "x" for n in range(33)})}),
                ("/node-labels", 400, {"node": self.source.tcp, "delete": "az"})):
            self.ask("POST", path, status, **parameters)
        for method, target in (("POST", "/rebalance?dry-run=true;limit=1"), ("POST", "/heal?node=%zz"),
                               ("GET", "/show-shards?db=%zz"), ("GET", "/events?database=a;b")):
            status, _, body = pc.request(self.cluster.leader().http, method, target)
            self.assertEqual((status, b"invalid %-escape" in body), (400, True), (target, body))
        self.assertEqual(self.ask("POST", "/rebalance", dry_run="true")["move-count"], 1)
        planned = self.ask("POST", "/drain", node=self.source.tcp, dry_run="true", limit=1)
        self.assertEqual((planned["job"], planned["move-count"], len(planned["moves"])), (None, 2, 1))
        undone = self.ask("POST", "/drain", node=self.source.tcp, cancel="true", dry_run="true")
        self.assertFalse(undone["was-draining"])
        self.assertEqual(self.ask("GET", "/jobs"), before)

    def test_labels_through_a_follower(self):
        follower = next(node for node in self.cluster.nodes if node is not self.cluster.leader())
        for words, labels in ((("set", "-labels", '{"az":"a","rack":"1"}', "-wait", "10s"), {"az": "a", "rack": "1"}),
                              (("set", "-labels", '{"row":"9"}', "-dry-run"), {"az": "a", "rack": "1", "row": "9"}),
                              (("delete", "-labels", '["az"]'), {"rack": "1"})):
            done = self.cluster.ctl("node-labels", *words, "-nodeid", self.source.tcp, "-o", "json", bind=follower.http)
            self.assertEqual((done.returncode, json.loads(done.stdout)["labels"]), (0, labels), done.stderr)

    def test_a_drain_is_retried_paused_killed_and_cancelled(self):
        cluster = self.cluster
        started = self.ask("POST", "/drain", node=self.source.tcp, request="once")
        job = str(started["job"])
        self.assertEqual(self.ask("POST", "/drain", node=self.source.tcp, request="once")["job"], started["job"])
        self.ask("POST", "/rebalance", 409, request="once")
        pc.wait_for("both copies run", lambda: len(self.ask("GET", "/copy-shard-status")) == 2, 20, 0.05)
        self.assertEqual(self.ask("POST", "/jobs/pause", id=job)["state"], "paused")
        self.assertIn("(paused)", cluster.ctl("jobs", "show", job, "-wait", "1ms").stderr)
        repeated = cluster.ctl("drain", self.source.tcp, "-y", "-wait", "1ms")
        self.assertIn(f"Already started: job {job}", repeated.stdout)
        self.assertEqual((repeated.returncode, "(paused)" in repeated.stderr), (1, True))
        self.assertEqual(self.ask("POST", "/drain", node=self.source.tcp)["refusals"], [])
        self.assertEqual(len(cluster.must("copy-shard-status").splitlines()), 3)
        page = self.ask("GET", "/jobs", id=job, limit=1)
        self.assertEqual((len(page["tasks"]), page["next-offset"]), (1, 1))
        copy = (self.source.tcp, self.empty.tcp, str(self.shard))
        self.assertIn("is working on it", cluster.ctl("move-shard", *copy).stderr)
        cluster.must("kill-copy-shard", *copy)
        cluster.must("jobs", "resume", job)
        cluster.must("drain", self.source.tcp, "-cancel", *TO_THE_END)
        self.assertEqual(self.ask("GET", "/jobs", id=job)["shards-cancelled"], 2)
        self.assertEqual((cluster.owned_by(self.empty), self.empty.shards()), (set(), {}))
        self.assertEqual(self.source.count(DATABASE), 200)
        self.ask("POST", "/jobs/resume", 409, id=job)
        self.assertEqual({node["state"] for node in self.ask("POST", "/heal", dry_run="true")["nodes"]}, {"up"})


if __name__ == "__main__":
    scenario.main()

#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""What operators look at: /ready, /health, /metrics and what systemd is told, of real servers that are well, alone,
without a quorum, and behind authentication."""
import json
import os
import socket
import unittest

import harness
import process_cluster as pc

try:
    from prometheus_client.parser import text_string_to_metric_families
except ImportError:
    text_string_to_metric_families = None

AUTH = {"auth-enabled": True, "internal-shared-secret": "secret"}
#: Every family that docs/metrics.md names.
DOCUMENT = os.path.join(harness.ROOT, "docs", "metrics.md")


def get(node, path):
    status, _, body = pc.request(node.http, "GET", path)
    return status, json.loads(body)


def codes(answer):
    return [reason["code"] for reason in answer["reasons"]]


class Metrics:
    """One scrape, by name and labels."""

    def __init__(self, node):
        status, headers, body = pc.request(node.http, "GET", "/metrics")
        assert status == 200, (status, body)
        self.type = headers["Content-Type"]
        self.families = {f.name: f for f in text_string_to_metric_families(body.decode())}
        self.samples = {(s.name, tuple(sorted(s.labels.items()))): s.value
                        for f in self.families.values() for s in f.samples}

    def __call__(self, name, **labels):
        return self.samples.get((name, tuple(sorted(labels.items()))))

    def named(self, name):
        """Values of one name -> {labels: value}."""
        return {labels: value for (n, labels), value in self.samples.items() if n == name}


class Health(unittest.TestCase):
    def test_from_alone_to_a_lost_quorum(self):
        with harness.Cluster() as cluster:
            first = cluster.nodes[0].start()
            pc.wait_for("it says that it belongs to no cluster",
                        lambda: get(first, "/ready")[1].get("code") == "no-cluster")
            status, answer = get(first, "/health")
            self.assertEqual((status, answer["verdict"], answer["ready"]), (200, "degraded", False))
            self.assertIn("add-meta " + first.http, answer["reasons"][0]["do"])
            for node in cluster.nodes[1:]:
                node.start()
            for node in cluster.nodes:
                cluster.add_meta(node)
            for node in cluster.nodes:
                pc.wait_for("%s is ready" % node.name, lambda n=node: get(n, "/ready") == (200, {"ready": True}))
                self.assertEqual(get(node, "/health"), (200, {"verdict": "ok", "ready": True, "reasons": []}))
            leader = cluster.leader()
            others = [n for n in cluster.nodes if n is not leader]
            others[0].kill()
            self.peer_down(leader, others[0])
            others[1].kill()
            self.no_quorum(leader, others)
            others[0].start()
            pc.wait_for("ready again", lambda: get(leader, "/ready")[0] == 200)

    def peer_down(self, leader, dead):
        pc.wait_for("the leader misses it", lambda: "peer-down" in codes(get(leader, "/health")[1]))
        status, answer = get(leader, "/health")
        self.assertEqual((status, answer["verdict"], answer["ready"]), (200, "degraded", True))
        self.assertIn(dead.http, answer["reasons"][0]["text"])

    def no_quorum(self, left, dead):
        pc.wait_for("it is not ready", lambda: get(left, "/ready")[0] == 503)
        pc.wait_for("no leader is known", lambda: "no-leader" in codes(get(left, "/health")[1]))
        status, answer = get(left, "/health")
        self.assertEqual((status, answer["verdict"], answer["ready"]), (503, "fail", False))
        text = answer["reasons"][0]["text"]
        self.assertIn("up: " + left.http, text)
        self.assertIn("down: ", text)
        for node in dead:
            self.assertIn(node.http, text.split("down: ")[1])
        self.assertIn("2 of 3 voters", answer["reasons"][0]["do"])

    def test_strangers_see_the_verdict_only(self):
        with harness.Cluster(1, settings=AUTH) as cluster:
            node = cluster.nodes[0].start(args=("-single-server",), wait=False)
            pc.wait_for("it is ready", lambda: get(node, "/ready") == (200, {"ready": True}))
            self.assertEqual(get(node, "/health"), (200, {"verdict": "ok", "ready": True}))
            status, _, body = pc.request(node.http, "GET", "/metrics")
            self.assertNotEqual(status, 200)
            self.assertNotIn(b"almanac_", body)


class Starting(unittest.TestCase):
    def test_too_few_open_files_are_not_blamed_on_a_certificate(self):
        with harness.Cluster(1) as cluster:
            node = cluster.nodes[0]
            for files in range(5, 10):   # each ends the start at another step
                node.prefix = ["sh", "-c", 'ulimit -n %d && exec "$@"' % files, "sh"]
                node.start(wait=False)
                self.assertEqual(node.process.wait(30), 1, node.tail())
            said = node.tail(100_000)
            self.assertIn("raise the limit of open files", said)
            self.assertNotIn("certificate", said)


@unittest.skipIf(text_string_to_metric_families is None, "no prometheus_client")
class Prometheus(unittest.TestCase):
    def test_numbers_move(self):
        with harness.Cluster() as cluster:
            cluster.form()
            leader = cluster.leader()
            before = Metrics(leader)
            self.assertIn("text/plain; version=0.0.4", before.type)
            writes = 20
            for i in range(writes):
                self.assertEqual(leader.execute(harness.create("d-%d" % i))[0], 200)
            leader.execute(harness.create("not-a-name" * 40 + "/"))
            pc.request(leader.http, "GET", "/no-such-path")
            after = Metrics(leader)
            self.leader_counts(before, after, writes)
            self.peers(cluster, leader)
            cluster.wait_equal()
            self.follower_counts(next(n for n in cluster.nodes if n is not leader))

    def leader_counts(self, before, after, writes):
        def moved(name, **labels):
            return (after(name, **labels) or 0) - (before(name, **labels) or 0)
        self.assertEqual(after("almanac_raft_role", role="leader"), 1)
        self.assertGreaterEqual(moved("almanac_proposals_total", outcome="applied"), writes)
        self.assertGreaterEqual(moved("almanac_proposal_seconds_count"), writes)
        self.assertGreater(moved("almanac_proposal_seconds_sum"), 0)
        self.assertGreaterEqual(moved("almanac_log_sync_seconds_count"), 1)
        self.assertGreaterEqual(moved("almanac_apply_seconds_count"), 1)
        self.assertGreaterEqual(moved("almanac_entries_applied_total"), writes)
        self.assertGreaterEqual(moved("almanac_raft_applied_index"), writes)
        self.assertGreaterEqual(moved("almanac_raft_commit_index"), writes)
        self.assertGreater(moved("almanac_raft_log_bytes"), 0)
        self.assertGreaterEqual(moved("almanac_index"), writes)
        self.assertGreaterEqual(moved("almanac_databases"), writes)
        route = {"method": "POST", "route": "/execute"}
        self.assertGreaterEqual(moved("almanac_http_requests_total", status="200", **route), writes)
        self.assertGreaterEqual(moved("almanac_http_request_seconds_count", **route), writes)
        self.assertEqual(moved("almanac_http_requests_total", method="", route="other", status="404"), 1)
        self.assertGreaterEqual(after("almanac_http_connections"), 1)
        self.assertGreater(after("almanac_snapshot_bytes"), 0)
        for name, labels in after.samples:
            if name.endswith("_bucket") and dict(labels)["le"] == "+Inf":
                rest = {k: v for k, v in labels if k != "le"}
                self.assertEqual(after(name, **dict(labels)), after(name[:-len("_bucket")] + "_count", **rest), name)

    def peers(self, cluster, leader):
        def caught_up():
            lags = Metrics(leader).named("almanac_raft_peer_lag_entries")
            return len(lags) == 2 and not any(lags.values())
        pc.wait_for("no peer lags", caught_up)
        active = Metrics(leader).named("almanac_raft_peer_active")
        self.assertEqual({dict(labels)["address"] for labels in active},
                         {n.http for n in cluster.nodes if n is not leader})
        self.assertEqual(set(active.values()), {1})

    def follower_counts(self, node):
        metrics = Metrics(node)
        self.assertEqual(metrics("almanac_raft_role", role="follower"), 1)
        self.assertEqual(metrics("almanac_raft_has_leader"), 1)
        self.assertEqual(metrics.named("almanac_raft_peer_active"), {})
        index = node.state()["index"]
        poll = pc.connect(node.http, 30)
        poll.request("GET", "/?index=%d" % index)
        pc.wait_for("the held poll is counted", lambda: Metrics(node)("almanac_waiters") == 1)
        poll.close()
        pc.wait_for("and its end is", lambda: Metrics(node)("almanac_waiters") == 0)

    def test_every_family_is_documented(self):
        with harness.Cluster(1) as cluster:
            node = cluster.nodes[0].start(args=("-single-server",))
            families = Metrics(node).families
        with open(DOCUMENT, encoding="utf-8") as f:
            text = f.read()
        missing = [name for name in families if "`%s" % name not in text]
        self.assertEqual(missing, [])


class Systemd(unittest.TestCase):
    """The protocol of sd_notify(3): datagrams to $NOTIFY_SOCKET."""

    def test_ready_is_said_once_it_is_true(self):
        with harness.Cluster(1) as cluster, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
            node = cluster.nodes[0]
            path = "\0almanac-test-%d-%s" % (os.getpid(), node.http)
            manager.bind(path)
            manager.settimeout(20)
            os.environ["NOTIFY_SOCKET"] = "@" + path[1:]
            self.addCleanup(os.environ.pop, "NOTIFY_SOCKET")
            node.start(wait=False, args=("-single-server",))
            while "READY=1" not in self.hear(manager):
                pass   # STATUS= while it starts; the socket has a timeout
            self.assertEqual(get(node, "/ready")[0], 200)
            node.stop()
            self.assertIn("STOPPING=1", self.hear(manager))

    def hear(self, manager):
        return manager.recv(4096).decode().splitlines()


if __name__ == "__main__":
    harness.main()

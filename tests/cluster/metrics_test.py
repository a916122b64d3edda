#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""/metrics of each server of a cluster, whole: well-formed, complete, never falling, and of a size that no caller can
change."""
import random
import unittest

import harness
import metrics_text
import process_cluster as pc

#: What operators are promised: family -> type.
PROMISED = {
    "almanac_raft_role": "gauge", "almanac_raft_term": "gauge", "almanac_raft_has_leader": "gauge",
    "almanac_raft_applied_index": "gauge", "almanac_raft_commit_index": "gauge", "almanac_raft_peer_lag_entries": "gauge",
    "almanac_proposals_total": "counter", "almanac_proposal_seconds": "histogram", "almanac_log_sync_seconds": "histogram",
    "almanac_apply_seconds": "histogram", "almanac_waiters": "gauge", "almanac_snapshots_total": "counter",
    "almanac_leases_held": "gauge", "almanac_http_requests_total": "counter", "almanac_http_request_seconds": "histogram",
}
ROLES = {"follower", "pre-candidate", "candidate", "leader"}


def read(node):
    status, headers, body = pc.request(node.http, "GET", "/metrics", headers=node.headers)
    if status != 200 or not headers["Content-Type"].startswith("text/plain; version=0.0.4"):
        raise pc.ClusterError("/metrics answered %d %s" % (status, headers["Content-Type"]))
    return metrics_text.read(body.decode())


def labels_of(families):
    """label name -> its values, le left out."""
    out = {}
    for family in families.values():
        for _, labels in family.samples:
            for name, value in labels:
                if name != "le":
                    out.setdefault(name, set()).add(value)
    return out


def value(families, name, **labels):
    return families[name].samples.get((name, tuple(sorted(labels.items()))))


class Scrapes(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = harness.Cluster()
        cls.cluster.__enter__()
        cls.addClassCleanup(cls.cluster.__exit__, None, None, None)
        cls.cluster.form()
        cls.leader = cls.cluster.leader()

    def test_each_server_shows_everything_that_is_promised(self):
        self.assertEqual(self.leader.execute(harness.create("some"))[0], 200)
        for node in self.cluster.nodes:
            families = read(node)
            self.assertEqual({n: families[n].type if n in families else None for n in PROMISED}, PROMISED)
            self.assertEqual({l[0][1]: v for (_, l), v in families["almanac_raft_role"].samples.items()},
                             {role: float(role == ("leader" if node is self.leader else "follower")) for role in ROLES})
            lags = families["almanac_raft_peer_lag_entries"].samples
            self.assertEqual(len(lags), 2 if node is self.leader else 0, node.name)
            if lags:
                self.assertEqual({dict(labels)["address"] for _, labels in lags},
                                 {n.http for n in self.cluster.nodes if n is not node})

    def test_what_counts_never_falls(self):
        before = {node.name: metrics_text.counts(read(node)) for node in self.cluster.nodes}
        for i in range(10):
            self.assertEqual(self.leader.execute(harness.create("rising-%d" % i))[0], 200)
        for node in self.cluster.nodes:
            after = metrics_text.counts(read(node))
            fallen = {k: (v, after.get(k)) for k, v in before[node.name].items() if after.get(k, -1) < v}
            self.assertEqual(fallen, {}, node.name)
            route = ("almanac_http_requests_total", (("method", "GET"), ("route", "/metrics"), ("status", "200")))
            self.assertGreater(after[route], before[node.name].get(route, 0), node.name)

    def test_leases_are_counted(self):
        held = value(read(self.leader), "almanac_leases_held")
        self.assertEqual(pc.request(self.leader.http, "GET", "/lease?name=counted&nodeid=1")[0], 200)
        self.assertEqual(value(read(self.leader), "almanac_leases_held"), held + 1)

    def test_callers_cannot_make_labels(self):
        pick = random.Random(harness.SEED)
        words = ["w%x" % pick.getrandbits(64) for _ in range(30)]
        for word in words:
            for method, path in (("GET", "/" + word), ("POST", "/execute/" + word), ("GET", "/ping?all=&x=" + word),
                                 ("GET", "/user?name=" + word), ("GET", "/lease?name=%s&nodeid=1" % word),
                                 (word.upper(), "/status"), ("GET", '/%22%0a' + word)):
                pc.request(self.leader.http, method, path, headers={"X-Request-Id": word, "User-Agent": word})
            self.assertEqual(self.leader.execute(harness.create(word))[0], 200)
        read(self.leader)   # so that /metrics has been asked for
        families = read(self.leader)
        labels = labels_of(families)
        routes = labels.pop("route")
        self.assertTrue({"/execute", "/metrics", "other"} <= routes)
        self.assertLessEqual(len(routes), 60)
        self.assertLessEqual(labels.pop("method"), {"GET", "POST", ""})
        self.assertTrue(all(s == "other" or (s.isdigit() and len(s) == 3) for s in labels.pop("status")))
        self.assertEqual(labels.pop("role"), ROLES)
        self.assertLessEqual(labels.pop("address"), {n.http for n in self.cluster.nodes})
        self.assertLessEqual(len(labels.pop("raft_id")), 2)
        self.assertEqual(len(labels.pop("version")), 1)
        self.assertLessEqual(labels.pop("event"), {"taken", "failed", "sent", "send_failed", "received"})
        self.assertLessEqual(len(labels.pop("outcome")), 8)
        self.assertEqual(labels.pop("reason"), {"unknown_base", "too_large", "rejected"})
        self.assertEqual(labels.pop("health"), {"healthy", "under-replicated", "maintenance", "unavailable", "ownerless"})
        self.assertEqual(labels.pop("result"), {"verified", "incomplete", "conflict", "incomparable"})
        self.assertEqual(labels.pop("state"), {"running", "paused", "cancelling", "done", "failed", "cancelled"})
        self.assertEqual(labels.pop("step"),
                         {"clear", "copy", "join", "catch-up", "merge", "retire", "delete", "discard", "unjoin"})
        self.assertEqual(labels.pop("directories"), {"meta"})
        self.assertEqual(labels, {}, "labels that nobody has looked at: can a caller choose their values?")
        shown = str([f.samples for f in families.values()])
        self.assertEqual([w for w in words if w in shown or w.upper() in shown], [])
        self.assertGreaterEqual(value(families, "almanac_http_requests_total", method="", route="other", status="404"),
                                2 * len(words))


class TheReaderItself(unittest.TestCase):
    GOOD = ('# HELP a_total Text.\n# TYPE a_total counter\na_total{x="1"} 2\n'
            '# HELP h Text.\n# TYPE h histogram\nh_bucket{le="0.5"} 1\nh_bucket{le="+Inf"} 3\nh_sum 2.5\nh_count 3\n')

    def test_it_reads_what_is_right(self):
        families = metrics_text.read(self.GOOD.replace('x="1"', 'x="\\"\\\\\\n"'))
        self.assertEqual(value(families, "a_total", x='"\\\n'), 2)
        self.assertEqual(len(metrics_text.counts(families)), 5)

    def test_it_refuses_what_is_wrong(self):
        for old, new in (('a_total{x="1"} 2\n', 'a_total{x="1"} 2\na_total{x="1"} 3\n'),      # twice
                         ('# TYPE a_total counter\n', ''), ('# HELP h Text.\n', ''),          # no TYPE, no HELP
                         ('counter', 'rate'), ('h_count 3', 'h_count 2'), ('h_sum 2.5\n', ''),
                         ('h_bucket{le="0.5"} 1', 'h_bucket{le="0.5"} 4'),                    # not cumulative
                         ('h_bucket{le="+Inf"} 3\n', ''), ('x="1"', 'x="\n"'), ('x="1"', 'x="\\x"'),
                         ('x="1"', 'x="1",x="2"'), ('} 2\n', '} two\n'), ('} 2\n', '} 2 17\n'), ('} 2\n', '} -2\n'),
                         ('a_total', 'a'), ('h_count 3\n', 'h_count 3\n# HELP a_total Again.\n'),
                         ('h_count 3\n', 'h_count 3'), ('h_sum 2.5', 'a_total 2.5')):
            self.assertIn(old, self.GOOD)
            with self.assertRaises(metrics_text.FormError, msg="%r -> %r" % (old, new)):
                metrics_text.read(self.GOOD.replace(old, new))


if __name__ == "__main__":
    harness.main()

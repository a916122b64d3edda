# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Ordinary life gives no warning, except while a node is down and for 15 s after.

ALMANAC_MINUTES sets the length of the run; the default is 20.
"""
import contextlib
import dataclasses
import http.client
import itertools
import os
import threading
import time
import unittest

import backup_kit
import operator_kit as kit
import scenario
from operator_kit import DATABASE
from scenario import data_node
from status_kit import DEFAULTS, status

SECONDS = 60 * float(os.environ.get("ALMANAC_MINUTES", "20"))
AFTER_A_RESTART = 15
#: Longer than announcement-expiration.
OUTAGE = 40
HOUR = 3600 * 10**9
TAG_VALUES_MAX = 500
SETTINGS = dataclasses.replace(DEFAULTS, extra={
    **DEFAULTS.extra, "retention": {"check-interval": "20s"}, "data": {"max-values-per-tag": TAG_VALUES_MAX}})


def reach_tag_limit(cluster, node):
    """Each node counts its own tag values. If they reached the limit at different points, replicas would differ."""
    node.query(f'CREATE RETENTION POLICY everywhere ON {DATABASE} DURATION INF REPLICATION {len(cluster.data)}')
    node.write(DATABASE, [f"many,id={each} v=1" for each in range(TAG_VALUES_MAX)], policy="everywhere",
               consistency="all")


def write_everything(nodes, number):
    """Good points, points in a new group, and each kind of a client's error."""
    node, now = nodes[number % len(nodes)], time.time_ns()
    batches = [[f"m,s={each} v={number} {now}" for each in range(50)],
               [f"m,s=0 v=1 {now}", "no fields here"],
               [f'm,s=0 v="text" {now}'],
               [f"m,s=0 f{number % 40}=1 {now}", f'm,s=1 f{number % 40}="text" {now}'],
               [f"many,id={number}-{each} v=1 {now}" for each in range(10)],
               [f"m,s=0 v=1 {now - number // 100 * 24 * HOUR}"]]
    for lines in batches:
        with contextlib.suppress(OSError, http.client.HTTPException, data_node.RequestError):
            node.write(DATABASE, lines, consistency="all")
    with contextlib.suppress(OSError, http.client.HTTPException, data_node.RequestError):
        node.count(DATABASE)


class OrdinaryLife(unittest.TestCase):
    def setUp(self):
        self.stopped = threading.Event()
        #: When each outage began, and when its grace ends.
        self.excuses = []
        self.verdicts = []

    @contextlib.contextmanager
    def repeated(self, work, pause):
        def run():
            for number in itertools.count():
                work(number)
                if self.stopped.wait(pause):
                    return
        thread = threading.Thread(target=run)
        thread.start()
        try:
            yield
        finally:
            self.stopped.set()
            thread.join()

    def watch(self, cluster, number):
        """Most looks are the console's, because the tool's make the leader ask the nodes."""
        began = time.monotonic()
        try:
            leader = cluster.leader([server for server in cluster.nodes if server.alive()])
            found = status(cluster) if number % 30 == 29 else leader.get_json("/cluster-status?refresh=false")
            reasons = [reason["text"] for reason in found["reasons"]]
        except (OSError, ValueError, http.client.HTTPException, scenario.pc.ClusterError) as error:
            reasons = [repr(error)]
        self.verdicts.append((began, time.monotonic(), reasons))

    def restart(self, node, outage):
        self.excuses.append([time.monotonic(), float("inf")])
        node.stop()
        time.sleep(outage)
        node.start()
        self.excuses[-1][1] = time.monotonic() + AFTER_A_RESTART
        time.sleep(AFTER_A_RESTART + 10)

    def expire_groups(self, cluster, node):
        """The shortest retention is an hour, so the policy is shortened instead."""
        node.query('CREATE DATABASE short WITH DURATION 9h REPLICATION 2 SHARD DURATION 1h NAME "rp"')
        node.write("short", data_node.points(80, time.time_ns() - 8 * HOUR, HOUR // 10), consistency="all")
        before = len(cluster.shards("short"))
        time.sleep(SECONDS / 20)
        node.query('ALTER RETENTION POLICY "rp" ON short DURATION 2h')
        scenario.pc.wait_for("groups expire", lambda: len(cluster.shards("short")) < before, 60, 2)

    def test_no_warning(self):
        with kit.Cluster(3) as cluster:
            cluster.form()
            nodes = cluster.join_data(3, SETTINGS)
            cluster.create_database(DATABASE)
            nodes[0].query(f'CREATE CONTINUOUS QUERY cq ON {DATABASE} '
                           'BEGIN SELECT count(v) INTO counted FROM m GROUP BY time(10s) END')
            self.assertEqual(status(cluster)["reasons"], [])
            reach_tag_limit(cluster, nodes[0])
            for node in nodes:
                with self.assertRaisesRegex(data_node.RequestError, "max-values-per-tag"):
                    node.write(DATABASE, "many,id=more v=1", consistency="all")
            began = time.monotonic()
            with self.repeated(lambda number: write_everything(nodes, number), 1), \
                    self.repeated(lambda number: self.watch(cluster, number), 1):
                self.expire_groups(cluster, nodes[0])
                backup_kit.back_up(cluster, status=None)
                time.sleep(SECONDS / 10)
                for node, outage in zip([*nodes, *cluster.nodes], itertools.cycle((OUTAGE, 0)), strict=False):
                    self.restart(node, outage)
                time.sleep(max(began + SECONDS - time.monotonic(), 0))
            self.assertTrue(nodes[0].query("SELECT * FROM counted LIMIT 1", DATABASE))
            judged = [(round(start - began), reasons) for start, end, reasons in self.verdicts
                      if not any(first <= end and start <= last for first, last in self.excuses)]
            print(f"\n{len(judged)} of {len(self.verdicts)} verdicts in {time.monotonic() - began:.0f} s were outside "
                  f"the outages at {[round(first - began) for first, _ in self.excuses]} s", flush=True)
            self.assertGreater(len(judged), len(self.verdicts) / 5)
            self.assertEqual([each for each in judged if each[1]], [])


if __name__ == "__main__":
    scenario.main()

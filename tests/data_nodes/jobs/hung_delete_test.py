#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A DELETE that hangs a node without a gateway, and the advice of docs/deletes.md on how to find and to avoid it."""
import dataclasses
import gzip
import io
import os
import tarfile
import time
import unittest
from unittest import mock

import operator_kit as kit
import scenario
from job_kit import INDEXES
from scenario import DAY, pc
from status_kit import codes, status, wait_status

TODAY = time.time_ns() // DAY * DAY
OLD = TODAY - 40 * DAY
HOSTS = 200
#: The points of one measurement in three files and the cache.
CURRENT_POINTS = 4 * HOSTS - 50


class BareCluster(kit.Cluster):
    uses_gateways = False

    def __init__(self, shards=None):
        super().__init__(1, {"expect-gateways": "false", **(shards or {})})


def lines(at, hosts=HOSTS):
    return [f"{name},host=h{host:03} v=1 {at}" for name in ("cpu", "mem") for host in range(hosts)]


def fill_three_files(cluster, database, day, flushing):
    """The newest file lacks some series, as when hosts have stopped reporting."""
    for number, hosts in enumerate((HOSTS, HOSTS, HOSTS - 50)):
        cluster.data[0].write(database, lines(day + number, hosts), consistency="all")
        for node in flushing:
            node.flush_shard(max(cluster.shards(database)))


def hangs(node, statement, database, seconds=8):
    try:
        node.query(statement, database, timeout=seconds)
    except TimeoutError:
        return True
    return False


def is_deadlocked(node):
    """The manual's check of the goroutines."""
    with tarfile.open(fileobj=io.BytesIO(node.request("GET", "/debug/pprof/all")[1])) as archive:
        profile = gzip.decompress(archive.extractfile("profiles/goroutine.pb.gz").read())
    return b"deleteSeriesRange" in profile and b"RWMutex).Lock" in profile


def delete_notes(found):
    return [note for note in found["notes"] if note["code"] == "delete-running"]


class HungDelete(unittest.TestCase):
    def hang(self, cluster, receiver, hung, discarded):
        """Returns a database and a statement that `receiver` has executed, and `hung` only in part, and when it began.
        The first `discarded` attempts count as failed."""
        statement = f"DELETE FROM cpu WHERE time < {TODAY - DAY}"
        for attempt in range(20):
            cluster.create_database(database := f"db{attempt}")
            for day in range(8):
                receiver.write(database, lines(OLD + day * DAY, 10), consistency="all")
            fill_three_files(cluster, database, TODAY, [hung])
            receiver.write(database, lines(TODAY + 10), consistency="all")
            began = time.monotonic()
            # A timeout alone can also come from a busy machine.
            has_hung = hangs(receiver, statement, database) and (not scenario.REAL or is_deadlocked(hung))
            has_deleted = receiver.count(database, "cpu") == CURRENT_POINTS
            # A real node visits its shards in a random order, and may come to the current one last.
            if has_hung and has_deleted and hung.count(database, "cpu") > CURRENT_POINTS and attempt >= discarded:
                return database, statement, began
            # The receiver restarts too, because its next writes would fail on pooled connections that have ended.
            for node in (hung, receiver):
                node.kill()
            for node in (hung, receiver):
                node.start()
            receiver.query(f"DROP DATABASE {database}")
        raise AssertionError("no DELETE hung")

    def check_hung_delete(self, index):
        with BareCluster({"verify-interval": "36s", "auto-repair": "true"}) as cluster:
            settings = dataclasses.replace(kit.QUICK, index=index)
            (receiver,) = cluster.form().join_data(1, settings)
            (hung,) = cluster.join_data(1, settings if scenario.REAL else
                                        dataclasses.replace(settings, extra={"fake": {"hangs-in-deletes": True}}))
            # One index always needs a second attempt, so that the recovery does not run only by chance.
            database, statement, began = self.hang(cluster, receiver, hung, discarded=INDEXES.index(index))

            def is_named(found):
                self.assertNotIn("replicas-incomplete", codes(found), found["reasons"])
                return delete_notes(found)
            (note,) = delete_notes(wait_status(cluster, "the delete is named", is_named, 110, 2))
            self.assertLess(time.monotonic() - began, 120)
            self.assertRegex(note["text"], f"data node {receiver.tcp} received .* for 1m\\d+s; .* {database} ")
            if not any(node["state"] == "hung" for node in status(cluster)["data_nodes"]):
                self.assertNotIn("restart", note["advice"])
            if scenario.REAL:
                self.assertEqual((is_deadlocked(receiver), is_deadlocked(hung)), (False, True))

            cluster.ctl("heal", *kit.TO_THE_END, timeout=100)
            self.assertEqual(receiver.count(database, "cpu"), CURRENT_POINTS)
            self.assertNotIn("replicas-incomplete", codes(status(cluster)))

            hung.kill()
            hung.settings = settings
            hung.start().flush_shard(max(cluster.shards(database)))
            self.assertFalse(hangs(receiver, statement, database, pc.patiently(30)))
            self.assertEqual([node.count(database, "cpu") for node in cluster.data], [CURRENT_POINTS] * 2)
            wait_status(cluster, "the note ends",
                        lambda found: found["verdict"] == "ok" and not delete_notes(found), 60, 1)

    def test_it_is_named_and_its_differences_are_no_loss(self):
        for index in INDEXES if scenario.REAL else INDEXES[:1]:
            with self.subTest(index):
                self.check_hung_delete(index)


class Advice(unittest.TestCase):
    """Each statement meets shards on which a DELETE of old points deadlocks."""

    def setUp(self):
        if not scenario.REAL:
            self.skipTest("only real nodes deadlock by themselves")

    def prepare(self, cluster, database):
        cluster.create_database(database)
        for day in (OLD, TODAY):
            fill_three_files(cluster, database, day, cluster.data)
        cluster.data[0].write(database, lines(TODAY + 10), consistency="all")
        return cluster.data[0].count(database, "cpu")

    def check_advice(self, cluster):
        node, old_day = cluster.data[0], 3 * HOSTS - 50
        for number, (statement, deleted) in enumerate((("DROP MEASUREMENT cpu", 2 * old_day + HOSTS),
                                                       ("DROP SERIES FROM cpu WHERE host =~ /9$/", 130),
                                                       ("DELETE FROM cpu WHERE host =~ /9$/", 130),
                                                       ("DROP SHARD {}", old_day))):
            before = self.prepare(cluster, database := f"db{number}")
            statement = statement.format(min(cluster.shards(database)))
            self.assertFalse(hangs(node, statement, database, pc.patiently(30)), statement)
            self.assertEqual([each.count(database, "cpu") for each in cluster.data], [before - deleted] * 2, statement)

    def test_the_statements_without_a_time_condition_end(self):
        for index in INDEXES:
            for cores in ("1", "4"):
                with self.subTest(index=index, cores=cores), mock.patch.dict(os.environ, GOMAXPROCS=cores), \
                        BareCluster() as cluster:
                    cluster.form().join_data(2, dataclasses.replace(kit.QUICK, index=index))
                    self.check_advice(cluster)

    def test_a_delete_of_old_points_hangs_without_the_advice(self):
        def has_hung(cluster):
            self.prepare(cluster, database := f"db{time.time_ns()}")
            return (hangs(cluster.data[0], f"DELETE FROM cpu WHERE time < {OLD + DAY}", database)
                    and any(is_deadlocked(node) for node in cluster.data))
        for index in INDEXES:
            with self.subTest(index), BareCluster() as cluster:
                cluster.form().join_data(2, dataclasses.replace(kit.QUICK, index=index))
                pc.wait_for("a DELETE hangs", lambda cluster=cluster: has_hung(cluster), 90)
                self.assertTrue(any(is_deadlocked(node) for node in cluster.data))


if __name__ == "__main__":
    scenario.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Data nodes that hide an I/O error: they cut a stream short, or open a shard without its files."""
import os
import unittest

import certificate_kit
import disk_kit
import job_kit
import operator_kit as kit
import scenario
from job_kit import DATABASE, GIVING_UP_SECONDS, INDEXES, lines, numbers_on
from scenario import START, data_node, pc
from status_kit import codes, status, wait_status, wait_verified

LIKELY_CAUSE = "out of file descriptors, or its disk fails"


def only_with_the_fake():
    if scenario.REAL:
        raise unittest.SkipTest("fault_sweep_test.py causes this fault on real nodes")


class CutStreams(job_kit.JobCase):
    def test_a_drain_keeps_the_only_copy_of_a_node_that_is_out_of_descriptors(self):
        for index in INDEXES:
            with self.subTest(index):
                (source,) = self.begin(index=index)
                destination = self.add()
                source.flush_shard(1)
                files = disk_kit.files_of(source, DATABASE, 1, ".tsm")
                with disk_kit.one_free_descriptor(source):
                    job = self.start("drain", source.tcp)
                    self.wait_job(job, "names the cause", lambda state: LIKELY_CAUSE in state["waiting"])
                    self.assertIn(source.tcp, self.job(job)["waiting"])
                    self.assertEqual([os.path.exists(path) for path in files], [True])
                self.assert_ends(job)
                self.assert_only_on([destination])
                self.assertEqual([node.count(DATABASE) for node in self.cluster.data], [1000, 1000])

    def begin_with_points_on_one_replica(self):
        """The second file of the first node has the only copy of 100 points, and its streams end before that file."""
        only_with_the_fake()
        cut, other = self.begin(2)
        cut.flush_shard(1)
        cut.write_shard(DATABASE, 1, lines(range(1000, 1100)))
        cut.flush_shard(1)
        disk_kit.cut_streams(cut, 1)
        return cut, other

    def test_a_removal_does_not_believe_a_prefix(self):
        cut, _ = self.begin_with_points_on_one_replica()
        for words in (("remove-shard", cut.tcp, "1"), ("remove-data", cut.tcp)):
            done = self.cluster.ctl(*words, timeout=GIVING_UP_SECONDS)
            self.assertEqual(done.returncode, 1, done)
            self.assertRegex(done.stderr, f"{cut.tcp}.*{LIKELY_CAUSE}")
        disk_kit.cut_streams(cut, None)
        self.assertEqual(numbers_on(cut), list(range(1100)))

    def test_a_move_that_gives_up_names_the_node_and_deletes_nothing(self):
        cut, _ = self.begin_with_points_on_one_replica()
        (task,) = self.tasks(self.start_move(cut, self.add()), GIVING_UP_SECONDS)
        self.assertNotEqual(task["result"], "done")
        self.assertRegex(task["detail"], f"{cut.tcp}.*{LIKELY_CAUSE}")
        disk_kit.cut_streams(cut, None)
        self.assertEqual(numbers_on(cut), list(range(1100)))

    def test_a_comparison_does_not_call_equal_prefixes_equal_replicas(self):
        cut, _ = self.begin_with_points_on_one_replica()
        done = self.cluster.ctl("entropy", "show", timeout=GIVING_UP_SECONDS)
        self.assertEqual(done.returncode, 1, done)
        self.assertRegex(" ".join(done.stdout.split()), f"{cut.tcp}.*{LIKELY_CAUSE}")


class MissedFiles(job_kit.JobCase):
    def test_a_move_waits_for_the_restart_of_a_node_that_has_missed_its_files(self):
        only_with_the_fake()
        for unflushed in (0, 50):
            with self.subTest(unflushed=unflushed):
                (source,) = self.begin()
                destination = self.add()
                source.flush_shard(1)
                if unflushed:
                    source.write(DATABASE, lines(range(1000, 1000 + unflushed)))
                self.cluster.wait_files_recorded(source, 1)
                disk_kit.restart(source, lambda source=source: disk_kit.miss_files_once(source))
                self.assertEqual(source.count(DATABASE), unflushed)
                self.cluster.let_the_leader_see()
                refused = self.cluster.ctl("move-shard", source.tcp, destination.tcp, "1", "-y", "-wait", "60s")
                self.assertEqual(refused.returncode, 1, refused)
                self.assertIn("restart it", " ".join((refused.stdout + refused.stderr).split()))
                disk_kit.restart(source)
                self.cluster.let_the_leader_see()
                self.assert_ends(self.start_move(source, destination))
                self.assert_only_on([destination], range(1000 + unflushed))


class HiddenStatistics(unittest.TestCase):
    def test_over_tls_only_an_exact_listing_confirms_a_copy(self):
        with kit.Cluster(1) as cluster:
            certificate, key = certificate_kit.self_signed(cluster.root)
            cluster.nodes[0].settings = {"data-use-tls": True, "https-ca-certificate": certificate}
            cluster.form()
            guarded = data_node.Settings(auth=True, tcp_tls=(certificate, key),
                                         extra={"http": {"pprof-auth-enabled": True}})
            (source,) = cluster.join_data(1, guarded)
            source.query("CREATE USER admin WITH PASSWORD 'secret' WITH ALL PRIVILEGES")
            source.credentials = ("admin", "secret")
            cluster.create_database(DATABASE, 1)
            source.write(DATABASE, lines(range(1000)))
            (destination,) = cluster.join_data(1, guarded)

            done = cluster.ctl("copy-shard", source.tcp, destination.tcp, "1")
            self.assertEqual((done.returncode, "cannot confirm" in done.stderr), (0, False), done)
            self.assertEqual(numbers_on(destination), list(range(1000)))
            done = cluster.ctl("remove-shard", source.tcp, "1", timeout=GIVING_UP_SECONDS)
            self.assertIn("debug-user", done.stderr)
            self.assertEqual(numbers_on(source), list(range(1000)))


class TwoTypes(job_kit.JobCase):
    def test_the_advice_leads_to_a_healthy_shard(self):
        for index in INDEXES:
            with self.subTest(index):
                right, wrong = self.begin(2, {"verify-interval": "36s"}, index)
                right.write_shard(DATABASE, 1, [f"t,host=a x=1i,y=true {START}"])
                wrong.write_shard(DATABASE, 1, [f"t,host=b x=1.5,y=2 {START}", *lines(range(1000, 1010))])
                found = wait_status(self.cluster, "the finding", lambda found: "replicas-incomparable" in codes(found))
                (advice,) = [reason["do"] for reason in found["reasons"] if "incomparable" in reason["code"]]
                for words in ('field "x" of measurement "t"', f"integer on {right.tcp}", f"float on {wrong.tcp}",
                              "run heal and backup, then remove-shard -force", "heal again", "1 other field"):
                    self.assertIn(words, advice)

                # The first heal saves the other points that only the wrong replica has.
                done = self.cluster.ctl("heal", *kit.TO_THE_END)
                self.assertIn("has two types", done.stdout + done.stderr)
                self.cluster.must("remove-shard", "-force", wrong.tcp, "1")
                pc.wait_for("the replica is missing", lambda: "shards-under-replicated" in codes(status(self.cluster)))
                self.cluster.must("heal", *kit.TO_THE_END)
                wait_verified(self.cluster, 60)
                self.assert_only_on([right, wrong], range(1010))
                for node in (right, wrong):
                    self.assertEqual((node.count(DATABASE), node.read_shard(DATABASE, 1)[b"t,host=a", b"x", START]),
                                     (1010, 1))


if __name__ == "__main__":
    scenario.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A server's clock excuses no deletion, and a wrong one is a warning."""
import contextlib
import glob
import time
import unittest

import operator_kit as kit
import scenario
from job_kit import DATABASE
from status_kit import codes, wait_status

FAKETIME = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")
MINUTE = 60 * 10**9


def set_ahead(server, hours):
    server.environment |= {"LD_PRELOAD": FAKETIME[0], "FAKETIME": f"+{hours}h", "FAKETIME_DONT_FAKE_MONOTONIC": "1",
                           "INFLUXDB_META_IDLE_POLL_TIME": "0s"}


def clock_texts(found):
    return [reason["text"] for reason in found["reasons"] if reason["code"] == "clock-offset"]


@unittest.skipUnless(FAKETIME, "libfaketime is missing")
class WrongClock(unittest.TestCase):
    @contextlib.contextmanager
    def ahead_by(self, hours):
        """The second of two nodes has the only copies of 24 points, in groups of an hour that expire within 4."""
        with kit.Cluster(1) as cluster:
            set_ahead(cluster.nodes[0], hours)
            cluster.form()
            (owner,) = cluster.join_data(1, kit.QUICK)
            owner.query(f"CREATE DATABASE {DATABASE} WITH DURATION 24h REPLICATION 1 SHARD DURATION 1h NAME rp")
            cluster.must("min-replicas", "1", "-db", DATABASE)
            oldest = time.time_ns() - 23 * 60 * MINUTE
            owner.write(DATABASE, [f"m,s={n} v=1 {oldest + n * 5 * MINUTE}" for n in range(24)])
            (other,) = cluster.join_data(1, kit.QUICK)
            cluster.wait_for_count(DATABASE, 24)
            yield cluster, (other, owner)

    def test_a_drain_moves_the_groups_that_only_the_leader_takes_for_expired(self):
        with self.ahead_by(3) as (cluster, (staying, leaving)):
            found = wait_status(cluster, "the warning", lambda found: codes(found) == {"clock-offset"}, 60)
            self.assertEqual(clock_texts(found),
                             [f"the clock of server {cluster.nodes[0].http} is 3h0m0s ahead of the others"])
            cluster.must("drain", leaving.tcp, "-y", "-wait", "2m")
            cluster.must("remove-data", leaving.tcp)
            self.assertEqual(staying.count(DATABASE), 24)

    def test_a_removal_still_refuses_to_delete_an_only_copy(self):
        with self.ahead_by(30) as (cluster, (staying, leaving)):
            shard = min(cluster.owned_by(leaving) & set(leaving.shards()))
            for words in (["remove-data", leaving.tcp], ["remove-shard", leaving.tcp, str(shard)]):
                done = cluster.ctl(*words)
                self.assertEqual(done.returncode, 1, done)
                self.assertRegex(done.stderr, "only copy|last copy")
            self.assertEqual(staying.count(DATABASE), 24)

    def test_the_clock_of_a_follower_is_a_warning_until_it_is_corrected(self):
        with kit.Cluster(3) as cluster:
            cluster.form()
            follower = next(node for node in cluster.nodes if node is not cluster.leader())
            follower.stop()
            set_ahead(follower, 1)
            follower.start()
            found = wait_status(cluster, "the warning", clock_texts, 90)
            self.assertEqual(found["verdict"], "warning")
            self.assertRegex(str(clock_texts(found)), rf"^\['the clock of server {follower.http} is \w+ ahead[^,]*$")
            follower.stop()
            follower.environment = {}
            follower.start()
            wait_status(cluster, "ok", lambda found: found["verdict"] == "ok", 90)


if __name__ == "__main__":
    scenario.main()

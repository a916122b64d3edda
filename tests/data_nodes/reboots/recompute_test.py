# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The leader recomputes what continuous queries have missed, and `influxd-ctl recompute` does so on request."""
import concurrent.futures
import dataclasses
import datetime
import shlex
import time
import zoneinfo

import disk_kit
import gap_kit
import scenario
from gap_kit import SECOND
from scenario import pc
from status_kit import codes, wait_status


class Automatic(gap_kit.GapCase):
    def wait_rows(self, count):
        pc.wait_for("the queries run", lambda: len(self.oracle.query("SELECT * FROM counts", "db")) >= count, 120, 1)

    def test_the_host_of_the_holder_loses_its_power(self):
        self.begin(2)
        with self.begin_oracle():
            self.wait_rows(8)
            holder = self.holder()
            with self.off(holder):
                pc.wait_for("another holder", lambda: self.holder() is not holder, 90, 1)
                self.wait_results_equal(time.time_ns() + 15 * SECOND)
            holder.start()
            self.wait_results_equal(time.time_ns() + 10 * SECOND)
        self.wait_ok()
        self.assertEqual({event["object"] for event in self.events("continuous-query.recomputed")},
                         set(gap_kit.QUERIES))

    def test_the_disk_of_the_holder_is_full(self):
        self.begin(2)
        with self.begin_oracle():
            self.wait_rows(8)
            holder = self.holder()
            disk_kit.fill(holder)
            wait_status(self.cluster, "writes fail", lambda found: "writes-failing" in codes(found), 90, 1)
            disk_kit.free(holder)
            disk_kit.restart(holder, lambda: time.sleep(gap_kit.LEAD))
            self.wait_results_equal(time.time_ns() + 20 * SECOND)
        self.wait_ok(180)


class OnRequest(gap_kit.GapCase):
    def rows(self, name):
        return [row["sum"] for row in self.cluster.data[0].query(f"SELECT sum FROM {name}", "db")]

    def test_days_of_a_zone_are_recomputed_whole(self):
        node, _ = self.begin(2)
        first = datetime.datetime(2026, 10, 23, tzinfo=zoneinfo.ZoneInfo("Europe/Berlin")).timestamp()
        node.write("db", [f"m v=1i {int(first + half * 1800) * SECOND}" for half in range(4 * 48 + 2)])
        node.query("CREATE CONTINUOUS QUERY daily ON db BEGIN "
                   "SELECT sum(v) INTO daily FROM m GROUP BY time(1d) tz('Europe/Berlin') END", "db")
        words = ("recompute", "-db", "db", "-start", "2026-10-24T12:00:00Z", "-end", "2026-10-25T23:30:00Z")
        refused = self.cluster.ctl(*words)
        self.assertEqual((refused.returncode, "precedes the query" in refused.stdout, "-force" in refused.stderr),
                         (1, True, True))
        self.assertRegex(self.cluster.must(*words, "-force", "-dry-run"),
                         r"2026-10-23T22:00:00Z +2026-10-26T23:00:00Z +3")
        self.assertEqual(self.rows("daily"), [])
        self.cluster.must(*words, "-force")
        self.assertEqual(self.rows("daily"), [48, 50, 48])

    def test_the_printed_advice_stops_a_forced_order(self):
        node, _ = self.begin(2)
        node.write("db", [f"m v=1i {time.time_ns() - minute * 60 * SECOND}" for minute in range(20000)])
        node.query("CREATE CONTINUOUS QUERY sums ON db BEGIN SELECT sum(v) INTO sums FROM m GROUP BY time(1m) END")
        words = ("recompute", "-query", "sums", "-start", "14d")
        self.assertIn("with -accept in place of -force", self.cluster.ctl(*words, "-force", "-wait", "1s").stderr)
        self.assertIn("Accepted", self.cluster.must(*words, "-accept"))
        time.sleep(5)
        self.assertIn("Nothing to do", self.cluster.must("recompute", "-dry-run"))
        self.assertLess(len(self.rows("sums")), 19000)

    def test_a_forced_order_ends_beside_a_delete_of_its_range_every_second(self):
        node, _ = self.begin(2)
        node.write("db", [f"m,s=kept v=1i {time.time_ns() - minute * 60 * SECOND}" for minute in range(5, 25)])
        node.query("CREATE CONTINUOUS QUERY sums ON db BEGIN SELECT sum(v) INTO sums FROM m GROUP BY time(1m) END")
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            deletes = [pool.submit(node.query, "DELETE WHERE s = 'gone' AND time < now()", "db", timeout=90)
                       for _ in range(40)]
            deletes[1].result()
            self.cluster.must("recompute", "-start", "30m", "-force")
            self.assertFalse(deletes[-1].done())
            pool.shutdown(cancel_futures=True)
        self.assertEqual([each.result() for each in deletes if not each.cancelled()][-1], [])
        self.assertEqual(self.rows("sums"), [1] * 20)
        self.assertIn("Nothing to do", self.cluster.must("recompute", "-dry-run"))

    def test_only_a_delete_of_its_measurements_ends_a_forced_order_and_a_dropped_shard_is_gone(self):
        node, _ = self.begin(2)
        node.query("CREATE DATABASE other")
        node.write("other", "m v=1i", consistency="all")
        node.write("db", [f"m v=1i {time.time_ns() - minute * 60 * SECOND}" for minute in range(20000)])
        for name, source in (("sums", "m"), ("totals", "sums")):
            node.query(f"CREATE CONTINUOUS QUERY {name} ON db BEGIN "
                       f"SELECT sum({'v' if source == 'm' else 'sum'}) INTO {name} FROM {source} GROUP BY time(5s) END")
        words = ("recompute", "-query", "sums", "-start", "14d", "-force")
        self.assertIn("too: totals on db", self.cluster.must(*words, "-dry-run"))
        with concurrent.futures.ThreadPoolExecutor() as pool:
            order = pool.submit(self.cluster.ctl, *words, timeout=120)
            pc.wait_for("it runs", lambda: len(self.rows("sums")) > 10, 30)
            (shard,) = self.cluster.shards("other")
            node.query(f"DROP SHARD {shard}")
            node.query("DELETE FROM unrelated", "db")
            computed = len(self.rows("sums"))
            pc.wait_for("it continues", lambda: len(self.rows("sums")) > computed + 10, 30)
            node.query("DELETE FROM sums", "db")
            done = order.result()
        self.assertEqual((done.returncode, "precedes a DELETE" in done.stdout), (1, True), done)
        self.assertEqual(node.query("SELECT sum FROM sums WHERE time < now() - 5m", "db"), [])
        self.assertEqual(self.cluster.shards("other"), {})

    def test_bad_requests_change_nothing(self):
        self.begin(2)
        for words in (("-db", "none"), ("-start", "x"), ("-end", "1h"), ("-start", "1h", "-end", "2h"),
                      ("-accept", "-force"), ("db",)):
            self.assertNotEqual(self.cluster.ctl("recompute", *words).returncode, 0, words)
        self.assertEqual(self.cluster.leader().get_json("/recompute")["gaps"], [])

    def cause_gap(self, select, meanwhile=lambda node: None):
        """Returns the warning."""
        node = self.cluster.data[0]
        node.query("CREATE CONTINUOUS QUERY q ON db BEGIN "
                   f"SELECT {select} INTO sums FROM m GROUP BY time(1s) END", "db")
        node.write("db", [f"m v=1i {time.time_ns() + second * SECOND}" for second in range(60)], consistency="all")
        pc.wait_for("it runs", lambda: len(self.rows("sums")) > 2, 30)
        holder = self.holder()
        holder.kill()
        holder.start()
        meanwhile(holder)
        found = wait_status(self.cluster, "the warning", lambda found: "continuous-query-gap" in codes(found), 90, 1)
        return next(reason for reason in found["reasons"] if reason["code"] == "continuous-query-gap")

    def follow(self, command):
        """Later runs can add to the gap, until the holder's return is some seconds past."""
        def has_ended():
            self.cluster.must(*shlex.split(command)[1:])
            return "continuous-query-gap" not in codes(self.wait_ok(5))
        pc.wait_for("the warning ends", has_ended, 120, 1)

    def assert_complete(self):
        times = [row["time"] for row in self.cluster.data[0].query("SELECT sum FROM sums", "db")]
        self.assertEqual(times, list(range(times[0], times[-1] + 1, SECOND)))

    def test_a_gap_that_is_left_out_warns_until_it_is_accepted(self):
        self.begin(2)
        reason = self.cause_gap("top(v, 1) AS sum")
        self.assertIn("top()", reason["text"])
        self.follow(reason["commands"][-1])
        self.assertEqual({event["object"] for event in self.events("continuous-query.accept")}, {"q"})

    def test_a_gap_before_an_unrecorded_delete_needs_force(self):
        self.begin(2)
        reason = self.cause_gap("sum(v)", lambda node: node.bypassed().query("DELETE FROM other", "db"))
        self.assertIn("precedes a DELETE", reason["text"])
        self.follow(reason["commands"][0])
        self.assert_complete()

    def test_with_the_setting_off_the_advice_closes_the_gap(self):
        self.begin(2, keys={"auto-recompute": "false"})
        reason = self.cause_gap("sum(v)")
        self.assertIn("auto-recompute is off", reason["text"])
        self.follow(reason["commands"][0])
        self.assert_complete()

    def test_without_gateways_it_only_warns_and_no_node_recomputes_from_the_shards_of_another(self):
        nodes = self.begin(2, keys={"expect-gateways": "false"}, has_gateways=False)
        reason = self.cause_gap("sum(v)")
        self.assertIn("no gateway", reason["text"])
        self.follow(reason["commands"][0])
        self.assert_complete()

        self.cluster.spread().create_database("split", 1)
        nodes[0].write("split", [f"m,s={number} v=1i" for number in range(20)])
        nodes[0].query("CREATE CONTINUOUS QUERY q ON split BEGIN "
                       "SELECT count(v) INTO counts FROM m GROUP BY time(1s) fill(0) END", "split")
        done = self.cluster.ctl("recompute", "-db", "split", "-start", "1m", "-force", "-wait", "10s")
        self.assertEqual((done.returncode, "owns all of its source" in done.stdout), (1, True), done)

    def test_it_needs_the_debug_user_where_nodes_authenticate(self):
        nodes = self.begin(2)
        nodes[0].query("CREATE USER root WITH PASSWORD 'a-long-secret' WITH ALL PRIVILEGES")
        nodes[0].query("CREATE CONTINUOUS QUERY q ON db BEGIN "
                       "SELECT sum(v) INTO sums FROM first GROUP BY time(1s) END", "db")
        for node in nodes:
            node.stop()
            node.settings = dataclasses.replace(node.settings, auth=True)
            node.start()
        done = self.cluster.ctl("recompute", "-start", "1m", "-force", timeout=120)
        self.assertEqual((done.returncode, "debug-user" in done.stdout), (1, True), done)
        wait_status(self.cluster, "the warning", lambda found: "continuous-query-gap" in codes(found))
        (server,) = self.cluster.nodes
        server.stop()
        server.environment |= {"INFLUXDB_SHARDS_DEBUG_USER": "root", "INFLUXDB_SHARDS_DEBUG_PASSWORD": "a-long-secret"}
        server.start()
        root = ("root", "a-long-secret")
        pc.wait_for("it continues", lambda: nodes[0].query("SELECT * FROM sums", "db", credentials=root), 60, 1)


if __name__ == "__main__":
    scenario.isolate()
    scenario.main()

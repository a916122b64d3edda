# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The points that a failure has kept from a replica reach it without an operator, and deleted ones do not."""
import concurrent.futures
import dataclasses
import os
import resource
import secrets
import shutil
import time
from pathlib import Path

import disk_kit
import gap_kit
import scenario
from scenario import data_node, pc
from status_kit import codes, note_codes, status, wait_status

REPAIR_NOTES = {"repair-running", "repair-waits"}


def now_lines(count, measurement="m"):
    now = time.time_ns()
    return [f"{measurement},s={number % 10} v={number}i {now - number}" for number in range(count)]


def own_count(node):
    return sum(key.startswith(b"m,") for key, _, _ in node.read_shard("db", 1))


def tsm_files(node):
    return set(Path(node.root, "data").rglob("*.tsm"))


def age_the_files(*nodes):
    for node in nodes:
        for path in tsm_files(node):
            os.utime(path, (time.time() - 3600,) * 2)


class Fills(gap_kit.GapCase):
    def lose_queue(self, sender, target, lines, meanwhile=lambda: None):
        """The target is down while the sender takes the lines, and the sender then loses its queue."""
        target.kill()
        for at in range(0, len(lines), 5000):
            sender.write("db", lines[at:at + 5000])
        wait_status(self.cluster, "the leader has seen the queue", lambda found: any(
            node.get("workload", {}).get("handoff_queues") for node in found["data_nodes"]), 60)
        meanwhile()
        sender.stop()
        for queue in Path(sender.root, "hh").glob("[0-9]*"):
            shutil.rmtree(queue)
        sender.start()
        wait_status(self.cluster, "the loss is known", lambda found: "handoff-dropped" in codes(found), 60)
        target.start()

    def wait_own_count(self, node, count, seconds=60):
        def has_them():
            if (found := own_count(node)) != count:
                raise ValueError(found, *(self.cluster.ctl(verb).stdout for verb in ("events", "status", "jobs")))
            return True
        pc.wait_for(f"{node.name} has {count} points", has_them, seconds, 1)

    def wait_rest_reported(self):
        """Waits until verification has found a copy incomplete, and any fill of that finding has ended."""
        wait_status(self.cluster, "the rest is reported", lambda found: "replicas-incomplete" in codes(found), 120)
        self.cluster.let_the_leader_see()
        wait_status(self.cluster, "the fills end", lambda found: "replicas-incomplete" in codes(found)
                    and not REPAIR_NOTES & set(note_codes(found)), 120)

    def test_a_lost_queue_is_filled_and_the_warning_ends(self):
        source, target, _ = self.begin(3, settings=dataclasses.replace(gap_kit.SETTINGS, index="tsi1"), uses_tls=True)
        source.write("db", now_lines(800), consistency="all")
        self.lose_queue(source, target, now_lines(800))
        self.cluster.wait_for_count("db", 1600, 60)
        self.wait_ok()
        self.assertEqual([event["detail"].split(" from ")[0] for event in self.events("shard.fill")],
                         ["copied 800 values"])

    def test_the_last_write_before_a_reboot_of_all_hosts_reaches_the_other_owner(self):
        source, target = self.begin(2, servers=3)
        source.write("db", now_lines(8), consistency="all")
        with self.off(target):
            self.cluster.leader().kill()
            source.write("db", now_lines(8))
            for process in (source, source.gateway, *self.cluster.nodes):
                process.kill()
        self.assertEqual([path for path in Path(source.root, "hh").glob("*/*/*") if path.stat().st_size > 8], [])
        for process in (*self.cluster.nodes, target, source):
            process.start(wait=False)
        self.cluster.wait_for_count("db", 16, 60)
        self.assertEqual(own_count(target), 16)
        self.wait_ok()

    def test_the_owner_that_lacks_a_last_minute_is_not_read_during_its_fill(self):
        source, target, other = self.begin(3, 3, {"merge-write-rate": "1000"}, uses_tls=True)
        source.write("db", now_lines(8), consistency="all")
        with self.off(target):
            source.write("db", now_lines(20000))
            source.kill()
        for node in (target, source):
            node.start()
        pc.wait_for("the fill writes", lambda: own_count(target) > 8, 60, 0.2)
        pc.wait_for("its gateway refuses reads", lambda: target.gateway.metrics()["shards_behind"], 10)
        self.assertEqual((self.readiness(target), self.readiness(source)), ("ok", "ok"))
        self.assertEqual({node.count("db") for node in (source, target, other) * 10}, {20008})
        self.cluster.leader().kill()
        self.wait_own_count(target, 20008, 120)
        wait_status(self.cluster, "only the server is down", lambda found: codes(found) == {"peer-down"}, 120, 1)

    def test_a_write_that_a_node_has_failed_to_store_just_before_its_crash_is_filled(self):
        _, target = self.begin(2, servers=3, uses_tls=True)
        target.write("db", now_lines(8), consistency="all")
        self.wait_ok()
        # Its writes to files now fail, although its disk has space.
        resource.prlimit(target.process.pid, resource.RLIMIT_FSIZE, (0, 0))
        target.write("db", now_lines(5000))
        disk_kit.restart(target, self.cluster.leader().kill)
        self.cluster.wait_for_count("db", 5008, 60)
        self.assertEqual(own_count(target), 5008)
        wait_status(self.cluster, "only the server is down", lambda found: codes(found) == {"peer-down"}, 120, 1)

    def test_a_disk_that_is_full_only_between_two_readings_of_the_statistics_is_filled(self):
        _, target = self.begin(2)
        target.write("db", now_lines(8), consistency="all")
        self.wait_ok()
        disk_kit.fill(target)
        target.write("db", now_lines(5000))
        # The leader pings the node in this time. A command would also make it read the statistics.
        time.sleep(8)
        disk_kit.free(target)
        disk_kit.restart(target)
        self.wait_own_count(target, 5008)
        self.assertEqual(len(self.events("shard.fill")), 1)
        self.wait_ok()

    def test_points_from_before_an_unrecorded_delete_stay_where_they_are(self):
        source, target, other = self.begin(3)
        source.write("db", now_lines(100), consistency="all")
        source.kill()
        with self.assertRaisesRegex(data_node.RequestError, "partial success"):
            other.bypassed().query("DELETE FROM m", "db")
        source.start()
        (event,) = pc.wait_for("the event", lambda: self.events("points.delete"), 30)
        self.assertEqual((event["database"], "FROM" in event["detail"]), ("db", False))
        # The leader can date the delete's end and the source's return seconds late. A fill takes only later points.
        time.sleep(8)
        self.cluster.let_the_leader_see()
        self.lose_queue(other, target, now_lines(30))
        self.wait_own_count(target, 30)
        self.wait_rest_reported()
        self.assertEqual((own_count(source), own_count(target)), (130, 30))

    def test_a_recorded_delete_bars_only_its_measurement_and_times(self):
        source, target, other = self.begin(3)
        now = time.time_ns()
        other.query(f"DELETE FROM m WHERE time >= {now - 10} AND time < {now}", "db")
        # As if the source had forgotten the delete, and the target had missed the other points.
        source.write_shard("db", 1, [f"{name} v=1i {now - age}" for name in "mn" for age in range(1, 21)])
        self.lose_queue(other, target, now_lines(30))
        self.wait_rest_reported()
        self.assertEqual(source.read_shard("db", 1).keys() - target.read_shard("db", 1).keys(),
                         {(b"m", b"v", now - age) for age in range(1, 11)})

    def test_points_from_before_the_absence_of_the_source_wait_for_the_comparison(self):
        source, target = self.begin(2)
        source.write_shard("db", 1, now_lines(100))
        self.cluster.must("maintenance", "start", source.tcp)
        disk_kit.restart(source, lambda: time.sleep(5))
        self.cluster.must("maintenance", "end", source.tcp)
        self.lose_queue(source, target, now_lines(30))
        self.wait_own_count(target, 130, 120)
        self.wait_ok()
        self.assertEqual([event["detail"].split(" from ")[0] for event in self.events("shard.fill")],
                         ["copied 30 values", "copied 100 values"])

    def begin_fill_of_old_points(self):
        source, target = self.begin(2, keys={"merge-write-rate": "1000", "verify-interval": "36s"})
        old = time.time_ns() - 365 * scenario.DAY
        source.write("db", f"m v=0i {old}", consistency="all")
        shard = max(self.cluster.shards("db"))
        source.write_shard("db", shard, [f"m v=1i {old + number}" for number in range(1, 15000)])
        pc.wait_for("the fill writes", lambda: target.bypassed().count("db") > 1, 120, 0.2)
        return source, target, shard

    def wait_mended(self):
        wait_status(self.cluster, "nothing is left to repair",
                    lambda found: found["verdict"] == "ok" and not REPAIR_NOTES & set(note_codes(found)), 120, 1)

    def test_old_points_that_one_owner_lacks_are_filled_and_the_fill_is_shown(self):
        source, target, shard = self.begin_fill_of_old_points()
        self.assertIn("repair-running", note_codes(status(self.cluster)))
        self.assertRegex(self.cluster.must("jobs"), f"fill +running +db +shard {shard} from {source.tcp} to")
        self.wait_ok()
        self.assertEqual(target.bypassed().count("db"), 15000)
        self.wait_mended()
        self.assertEqual(target.read_shard("db", shard), source.read_shard("db", shard))
        self.assertEqual(self.cluster.leader().get_json("/jobs")["jobs"], [])

    def test_a_delete_stops_a_fill(self):
        source, target, _ = self.begin_fill_of_old_points()
        source.query("DELETE FROM m", "db")
        self.wait_mended()
        self.assertEqual([node.bypassed().count("db") for node in (source, target)], [0, 0])

    def test_an_unnoticed_conflicting_value_that_was_written_long_before_its_time_stays(self):
        source, target, other = self.begin(3)
        (line,) = now_lines(1, "forecast")
        source.write("db", [line], consistency="all")
        target.write_shard("db", 1, [line.replace("v=0i", "v=7i")])
        own = target.read_shard("db", 1)
        self.assertTrue(tsm_files(target))
        self.lose_queue(other, target, now_lines(30), lambda: age_the_files(target))
        pc.wait_for("the fill has ended", lambda: self.events("shard.fill"), 60)
        self.assertEqual((own_count(target), own.items() - target.read_shard("db", 1).items()), (30, set()))

    def test_a_fill_ends_on_a_large_shard_that_takes_writes_and_compacts(self):
        """A time lapse: the rate makes 24 MB slow to read, and the target flushes each second."""
        source, target, other = self.begin(3, keys={"merge-read-rate": "1600000"}, has_small_disks=False)
        for part in range(12):
            source.write("db", [f'bulk,p={part},s={n} t="{secrets.token_urlsafe(1500)}"' for n in range(1000)],
                         consistency="all")
        for node in (source, target):
            node.flush_shard(1)
        target.settings = dataclasses.replace(target.settings, extra={"data": {"cache-snapshot-memory-size": "1k"}})
        self.lose_queue(other, target, now_lines(800), lambda: age_the_files(source, target))
        seen, answers, began = set(), [], time.monotonic()
        while not self.events("shard.fill"):
            self.assertLess(time.monotonic() - began, 300)
            source.write("db", now_lines(50, "busy"))
            seen |= tsm_files(target)
            if target.gateway.metrics()["shards_behind"]:
                answers += [source.count("db"), other.count("db")]
            time.sleep(0.2)
        self.assertGreater(len(seen - tsm_files(target)), 7, "the target has compacted too few files")
        self.assertEqual((set(answers), own_count(target)), ({800}, 800))

    def test_a_filling_copy_is_not_read_and_an_election_or_an_overwrite_loses_nothing(self):
        source, target, other = self.begin(3, 3, {"merge-write-rate": "1000"})
        # Its own last minute would race with the doubt's fill, so the sender is no owner.
        lines = now_lines(20000)
        self.lose_queue(other, target, lines)
        pc.wait_for("the fill writes", lambda: own_count(target) > 0, 60, 0.2)
        pc.wait_for("its gateway refuses reads", lambda: target.gateway.metrics()["shards_behind"], 10)
        self.assertEqual(self.readiness(target), "ok")
        self.assertEqual({node.count("db") for node in (target, other) * 10}, {20000})
        self.cluster.leader().kill()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(lambda line: source.write("db", line.replace(" v=", " v=-"), consistency="all"), lines[::40]))
        self.wait_own_count(target, 20000, 120)
        pc.wait_for("the values are equal", lambda: target.read_shard("db", 1) == source.read_shard("db", 1), 30, 1)
        wait_status(self.cluster, "only the server is down", lambda found: codes(found) == {"peer-down"}, 120, 1)

    def test_the_setting_turns_it_off(self):
        source, target = self.begin(2, keys={"auto-repair": "false"})
        self.lose_queue(source, target, now_lines(30))
        wait_status(self.cluster, "it is reported", lambda found: "replicas-incomplete" in codes(found), 120)
        self.assertEqual((own_count(target), status(self.cluster)["verdict"]), (0, "warning"))


if __name__ == "__main__":
    scenario.isolate()
    scenario.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Hinted handoff that its sender loses without counting it is reported, and handoff that arrives is not."""
import dataclasses
import json
import os
import shutil
import time
from pathlib import Path

import disk_kit
import job_kit
import operator_kit as kit
import scenario
import shipped_kit
from job_kit import DATABASE, lines
from scenario import DAY, data_node, pc, shard_load
from status_kit import codes, status, wait_status

#: The leader reads the statistics, but no verification ends a doubt.
UNVERIFIED = {"verify-interval": "0s", "node-statistics": "on"}
REBOOTS = int(os.environ.get("ALMANAC_ROUNDS", "20"))
VOLUME_BYTES = 64 << 10
#: The purge comes often, and finds the queue in one of the pauses that the rate limit causes.
RATE_LIMITED = {"retry-rate-limit": 1000, "purge-interval": "2s"}


def counters_of(sender):
    """Those of the node's only queue; empty if it has none."""
    entries = json.loads(sender.request("GET", "/debug/vars")[1]).values()
    return next((each["values"] for each in entries if isinstance(each, dict) and each.get("name") == "hh_processor"),
                {})


class LostHandoff(job_kit.JobCase):
    def two_owners(self, handoff=None, volume_bytes=None, keys=UNVERIFIED, servers=1):
        """The sender and the target have the points 0 to 999. Only the sender gets a volume for its queues."""
        self.doCleanups()
        self.cluster = self.enterContext(kit.Cluster(servers, keys)).form()
        self.addCleanup(self.print_jobs)
        fake = {} if scenario.REAL else {"fake": {"keeps-delivered-queues": True}}
        self.settings = data_node.Settings(
            extra={"hinted-handoff": {"purge-interval": "5s", **(handoff or {})}, **fake})
        self.sender = self.cluster.new_data(self.settings)
        if volume_bytes is not None:
            self.enterContext(disk_kit.handoff_volume(self.sender, volume_bytes))
        self.cluster.must("add-data", self.sender.start().tcp)
        self.target = self.add()
        self.cluster.create_database(DATABASE)
        self.sender.write(DATABASE, lines(range(1000)), consistency="all")
        self.cluster.let_the_leader_see()

    def write_up_to(self, end, start=1000):
        for first in range(start, end, 100):
            self.sender.write(DATABASE, lines(range(first, first + 100)))

    def dry_stop(self):
        """This also makes the leader read the statistics."""
        done = self.cluster.ctl("maintenance", "start", self.sender.tcp, "-dry-run", bind=self.cluster.leader().http)
        return done.returncode, done.stdout + done.stderr

    def wait_obstacle(self, expected):
        def has_it():
            code, output = self.dry_stop()
            if not (expected in output if expected else code == 0):
                raise ValueError(output)
            return True
        pc.wait_for(f"the obstacle is {expected}", has_it, 60, 0.5)

    def queue_for_the_stopped_target(self):
        self.target.kill()
        self.write_up_to(5000)
        self.wait_obstacle("holds queued points")

    def wait_queue_gone(self):
        pc.wait_for("the sender purges its queue", lambda: not counters_of(self.sender), 30, 0.1)

    def begin_slow_delivery(self):
        self.queue_for_the_stopped_target()
        self.target.start()

        def is_purge_waiting():
            try:
                self.sender.request("GET", "/debug/vars", timeout=4)
            except TimeoutError:
                return True
            return False
        pc.wait_for("a purge waits for the delivery, and blocks the statistics", is_purge_waiting, 60, 0.1)

    def assert_found_and_repaired(self, points=5000):
        """The target lacks points, so the sender must not stop until a repair has restored them."""
        if not self.target.alive():
            self.target.start()
        self.wait_queue_gone()
        self.assertLess(len(job_kit.numbers_on(self.target)), points)
        self.wait_obstacle("handoff-dropped")
        self.assertIn("handoff-dropped", codes(status(self.cluster)))
        self.assertEqual(self.cluster.ctl("maintenance", "start", self.sender.tcp, "-wait", "3s").returncode, 1)
        self.cluster.must("entropy", "repair", "1", *kit.TO_THE_END)
        self.assert_only_on([self.sender, self.target], range(points))
        self.wait_obstacle(None)
        wait_status(self.cluster, "the status is OK", lambda found: found["verdict"] == "ok")

    def test_a_full_volume(self):
        self.two_owners(volume_bytes=VOLUME_BYTES)
        self.target.kill()
        self.write_up_to(5000)
        self.assertEqual(counters_of(self.sender)["writeDropped"], 0)
        time.sleep(12)  # The leader must read the sender by itself.
        self.assert_found_and_repaired()

    def test_a_full_volume_before_an_election(self):
        self.two_owners(volume_bytes=VOLUME_BYTES, servers=3)
        leader = self.cluster.leader()
        leader.pause()
        self.target.kill()
        self.write_up_to(5000)
        leader.kill()
        leader.start()
        wait_status(self.cluster, "the loss", lambda found: "handoff-dropped" in codes(found), 60)
        self.assert_found_and_repaired()

    def test_a_volume_without_room_for_a_queue(self):
        self.two_owners(volume_bytes=0)
        self.target.kill()
        for first in range(1000, 5000, 100):
            self.write_up_to(first + 100, first)
            time.sleep(0.6)
        self.assertEqual(counters_of(self.sender), {})
        if scenario.REAL:  # The fake only pretends to have such a volume.
            self.assertIn("disk-too-full", codes(status(self.cluster)))
            Path(self.sender.root, "hh/other").unlink()
        self.assert_found_and_repaired()

    def test_a_purge_during_a_failed_delivery(self):
        self.two_owners(RATE_LIMITED)
        self.begin_slow_delivery()
        self.target.kill()
        self.wait_queue_gone()
        self.assert_found_and_repaired()

    def test_a_purge_during_a_failed_delivery_and_an_election(self):
        self.two_owners(RATE_LIMITED, servers=3)
        self.begin_slow_delivery()
        leader = self.cluster.leader()
        self.cluster.let_the_leader_see()  # It records the return.
        followers = [server for server in self.cluster.nodes if server is not leader]
        for server in followers:
            server.pause()
        leader.kill()
        self.target.kill()
        self.wait_queue_gone()
        for server in followers:
            server.resume()
        leader.start()
        wait_status(self.cluster, "the loss", lambda found: "handoff-dropped" in codes(found), 60)
        self.assert_found_and_repaired()

    def test_a_queue_that_is_lost_in_a_restart(self):
        def remove():
            shutil.rmtree(Path(self.sender.root, "hh"), ignore_errors=True)
            Path(self.sender.meta_dir, "handoff").unlink(missing_ok=True)

        def damage():
            path = Path(self.sender.root, f"hh/{self.cluster.node_id(self.target)}/1/1" if scenario.REAL
                        else "meta/handoff")
            os.truncate(path, path.stat().st_size // 2)
        for fault in (remove, damage):
            with self.subTest(fault.__name__):
                self.two_owners()
                self.queue_for_the_stopped_target()
                disk_kit.restart(self.sender, fault)
                wait_status(self.cluster, "the loss", lambda found: "handoff-dropped" in codes(found), 60)

    def test_max_age_drops_a_queue_only_if_the_purge_comes_before_each_retry(self):
        if not scenario.REAL:
            self.skipTest("the fake has no max-age")
        self.two_owners({"max-age": "1s", "purge-interval": "2s"})
        self.queue_for_the_stopped_target()
        time.sleep(10)
        self.target.start()
        self.wait_obstacle(None)
        self.assert_only_on([self.sender, self.target], range(5000))

        self.two_owners({"max-age": "15s", "purge-interval": "2s", "retry-max-interval": "10s"})
        self.queue_for_the_stopped_target()
        wait_status(self.cluster, "the loss", lambda found: "handoff-dropped" in codes(found), 60)

    def test_a_false_doubt_ends_by_itself(self):
        self.two_owners(keys={})
        self.queue_for_the_stopped_target()
        (server,) = self.cluster.nodes
        self.sender.pause()
        self.target.start()
        server.pause()  # It misses the delivery, and perhaps the return.
        self.sender.resume()
        self.wait_queue_gone()
        self.target.kill()
        server.resume()
        wait_status(self.cluster, "the doubt", lambda found: "handoff-dropped" in codes(found), 60)
        with shard_load.Load([self.sender], DATABASE, late=0, pause=0.2):
            self.target.start()
            wait_status(self.cluster, "the status is OK", lambda found: found["verdict"] == "ok", 120, 1)
            self.wait_obstacle(None)
        self.assertEqual(self.cluster.leader().get_json("/jobs")["jobs"], [])

    def test_planned_reboots_open_no_doubt(self):
        # Without verification, a doubt would stay, and so stop the next reboot.
        self.cluster = self.enterContext(kit.Cluster(1, UNVERIFIED))
        fake = {} if scenario.REAL else {"fake": {"keeps-delivered-queues": True}}
        nodes = self.cluster.begin(3, settings=dataclasses.replace(
            shipped_kit.SETTINGS, extra={**shipped_kit.SETTINGS.extra, **fake}))
        self.cluster.fill(3)
        self.cluster.let_the_leader_see()
        loads = {node: shard_load.Load([node], DATABASE, late=2 * DAY, pause=0.2).__enter__() for node in nodes}
        self.addCleanup(lambda: [load.stop() for load in loads.values()])
        for number in range(REBOOTS):
            node, began = nodes[number % 3], time.monotonic()
            done = self.cluster.ctl("maintenance", "start", node.tcp, "-delay", "1s", timeout=300)
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
            loads[node].stop()  # As a load balancer does.
            node.stop()
            time.sleep((3, 12)[number % 2])
            node.start()
            self.cluster.must("maintenance", "end", node.tcp, "-delay", "0s")
            loads[node] = shard_load.Load([node], DATABASE, late=2 * DAY, pause=0.2).__enter__()
            self.assertNotIn("handoff-dropped", codes(status(self.cluster)))
            print(f"reboot {number + 1}: {time.monotonic() - began:.0f} s", flush=True)
        for self.sender in nodes:
            self.wait_obstacle(None)


if __name__ == "__main__":
    scenario.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A frozen or dead data node delays only the work that needs it, and an upload does not stop a node's writes."""
import concurrent.futures
import time

import job_kit
import scenario
from job_kit import DATABASE, GIVING_UP_SECONDS, SLOW, SWEEPING, bulk, is_receiving, lines, numbers_on
from scenario import DAY, pc


class StuckNodes(job_kit.JobCase):
    def begin_upload(self, keys=SLOW):
        source, self.other = self.begin(2, keys)
        source.write(DATABASE, bulk(), consistency="all")
        destination = self.add()
        job = self.start_move(source, destination)
        pc.wait_for("the upload runs", lambda: is_receiving(destination), 30)
        return source, destination, job

    def create_live(self, *homes):
        self.cluster.create_database("live")
        self.cluster.must("placement", "together", "-db", "live", "-on", ",".join(node.tcp for node in homes))

    def test_cancel_frees_a_task_whose_node_is_frozen(self):
        for role in ("destination", "source"):
            with self.subTest(role):
                source, destination, job = self.begin_upload({**SLOW, **SWEEPING})
                frozen = source if role == "source" else destination
                frozen.pause()
                self.cluster.must("jobs", "cancel", str(job))
                self.tasks(job, 20)
                self.assertEqual(self.job(job)["state"], "cancelled")
                frozen.resume()
                self.wait_removed(destination)
                self.assert_only_on([source, self.other])

    def test_remove_data_frees_a_task_whose_destination_is_frozen(self):
        source, destination, job = self.begin_upload()
        destination.pause()
        self.cluster.must("remove-data", "-force", destination.tcp)
        self.assert_ends(job, "node-removed", 20)
        self.assertEqual((self.owners(), numbers_on(source)), ({source, self.other}, list(range(1000))))

    def test_a_task_gives_up_on_a_frozen_destination(self):
        source, destination, job = self.begin_upload({**SLOW, **SWEEPING})
        destination.pause()
        self.wait_job(job, "names the node", lambda state: destination.tcp in state["waiting"], GIVING_UP_SECONDS)
        self.assertIn(destination.tcp, self.assert_ends(job, "node-failed", GIVING_UP_SECONDS))
        destination.resume()
        self.wait_removed(destination)
        self.assert_only_on([source, self.other])

    def test_a_dead_node_stalls_no_move_between_the_others(self):
        (source,) = self.begin(keys=SWEEPING)
        self.cluster.spread()  # One job then has independent moves to two nodes.
        for day in range(1, 6):
            source.write(DATABASE, lines(range(1000), day))
        alive, dead = self.add(), self.add()
        job = self.start("rebalance")
        dead.kill()
        planned = {task["shard"] for task in self.job(job)["tasks"] if task["dest"] == alive.tcp}
        self.assertEqual(len(planned), 2)
        pc.wait_for("the running node is the only owner of its new shards",
                    lambda: all(self.owners(shard) == {alive} for shard in planned), 30, 0.2)
        tasks = self.tasks(job, GIVING_UP_SECONDS)
        self.assertEqual({(task["shard"] in planned, task["result"]) for task in tasks},
                         {(True, "files-kept"), (False, "node-failed")}, tasks)
        dead.start()
        for shard in planned:
            self.wait_removed(source, shard)
            self.assert_only_on([alive], shard=shard)
        self.cluster.wait_for_count(DATABASE, 6000)

    def test_a_shard_that_is_created_during_an_upload_stops_no_writes(self):
        source, _ = self.begin(2, {"merge-read-rate": "100000"})
        source.write(DATABASE, bulk(), consistency="all")
        destination = self.add()
        self.create_live(source, destination)
        destination.write("live", lines([0]), consistency="all")
        job = self.start_move(source, destination)
        pc.wait_for("the upload runs", lambda: is_receiving(destination), 30)
        time.sleep(11 if scenario.REAL else 1.5)  # Until then, the node can create a shard without locking up.
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            created = pool.submit(destination.write, "live", lines([0], day=1), consistency="all")
            for number in range(1, 20):
                destination.write("live", lines([number]), consistency="all", timeout=6)
                time.sleep(0.1)
            created.result()
        self.assertFalse(self.job(job)["finished"])

    def test_upcoming_shards_are_created_before_an_upload(self):
        source, _ = self.begin(2)
        destination = self.add()
        self.create_live(source, destination)
        self.cluster.write_command("CreateShardGroup", Database="live", Policy="rp", Timestamp=time.time_ns() + DAY)
        self.assert_ends(self.start_move(source, destination))
        self.assertEqual(set(destination.shards()), {1, *self.cluster.shards("live")})


class CopyShard(job_kit.JobCase):
    def assert_refused(self, source, destination, reason):
        refused = self.cluster.ctl("copy-shard", source.tcp, destination.tcp, "1")
        self.assertEqual(refused.returncode, 1)
        self.assertIn(reason, refused.stderr)
        self.assertEqual(destination.shards(), {})

    def test_it_follows_drain_marks_and_zones(self):
        source, other = self.begin(2, {"zone-label": "az"})
        draining, neighbor = self.add(), self.add()
        self.cluster.must("drain", draining.tcp, "-y")
        self.assert_refused(source, draining, "draining")
        for node in (other, neighbor):
            self.cluster.must("node-labels", "set", "-nodeid", node.tcp, "-labels", '{"az":"east"}')
        self.assert_refused(source, neighbor, "zone")
        self.assert_only_on([source, other])

    def test_it_copies_a_shard_of_a_deleted_group_without_a_job(self):
        source, _ = self.begin(2)
        destination = self.add()
        self.cluster.write_command("DeleteShardGroup", Database=DATABASE, Policy="rp", ShardGroupID=1)
        self.cluster.must("copy-shard", source.tcp, destination.tcp, "1")
        self.assertEqual((numbers_on(destination), self.cluster.answer("jobs")["jobs"]), (list(range(1000)), []))


if __name__ == "__main__":
    scenario.main()

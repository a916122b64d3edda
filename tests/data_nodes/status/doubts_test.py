# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""On real nodes, a delete is not taken for a loss, and a loss is found even if no server has watched it."""
import contextlib
import dataclasses
import os
from pathlib import Path

import disk_kit
import gateway_kit
import operator_kit as kit
import scenario
from job_kit import DATABASE, bulk, lines
from scenario import data_node, pc
from status_kit import codes, wait_status

#: The leader reads the statistics, but no comparison finds a loss or ends a doubt.
UNVERIFIED = {"verify-interval": "0s", "node-statistics": "on"}
#: The reasons that any restart may cause for a moment.
OF_A_RESTART = {"data-node-catching-up", "data-node-unproven", "handoff-unknown"}


class DoubtCase(gateway_kit.GatewayCase):
    def begin_flushed(self, keys=None, index="inmem", count=2):
        self.form(dataclasses.replace(kit.QUICK, index=index), keys)
        nodes = self.cluster.join_data(count, self.settings)
        self.cluster.create_database(DATABASE, count)
        nodes[0].write(DATABASE, lines(range(4000)), consistency="all")
        for node in nodes:
            node.flush_shard(1)
        for node in nodes:
            self.cluster.wait_files_recorded(node, 1)
        return nodes

    @contextlib.contextmanager
    def unwatched(self):
        self.cluster.nodes[0].kill()
        yield
        self.cluster.nodes[0].start()
        self.cluster.leader()

    def count_records(self, key):
        return sum(1 in entry[key] for entry in self.cluster.leader().get_json("/shard-health?files=true")["files"])


class Deletes(DoubtCase):
    def drop_all_points(self, nodes, has_leader=False):
        (nodes[0] if has_leader else nodes[0].bypassed()).query("DROP MEASUREMENT m", DATABASE)
        pc.wait_for("the files are gone",
                    lambda: not any(disk_kit.files_of(node, DATABASE, 1, ".tsm") for node in nodes), 30, 0.05)

    def assert_calm_until(self, what, holds):
        """Returns the codes of the notes."""
        def has_ended():
            self.assertNotIn("incomplete", [self.readiness(node.tcp) for node in self.cluster.data])
            return holds()
        pc.wait_for(what, has_ended, 60, 0.05)
        for node in self.cluster.data:
            self.wait_readiness(node, "ok")

        def is_ok(found):
            self.assertLessEqual(codes(found), OF_A_RESTART)
            return not codes(found)
        return {note["code"] for note in wait_status(self.cluster, "all is well", is_ok)["notes"]}

    def test_another_owner_testifies(self):
        for statistics, index in (("on", "inmem"), ("off", "tsi1")):
            with self.subTest(statistics):
                nodes = self.begin_flushed({"node-statistics": statistics}, index)
                self.drop_all_points(nodes, has_leader=True)
                disk_kit.restart(nodes[0])
                notes = self.assert_calm_until("the record ends", lambda: not self.count_records("flushed"))
                self.assertNotIn("copy-without-files", notes)
                self.cluster.must("heal", *kit.TO_THE_END)

    def test_no_owner_can_testify(self):
        nodes = self.begin_flushed()
        with self.unwatched():
            self.drop_all_points(nodes)
            for node in nodes:
                node.kill()
        for node in nodes:
            node.start()
        self.assertIn("copy-without-files",
                      self.assert_calm_until("both copies are guarded", lambda: self.count_records("unloaded") == 2))
        nodes[0].write(DATABASE, lines(range(10)), consistency="all")
        for node in nodes:
            self.cluster.must("maintenance", "start", node.tcp, "-wait", "60s")
            disk_kit.restart(node)
            self.cluster.must("maintenance", "end", node.tcp, "-wait", "60s")
        self.assertNotIn("copy-without-files",
                         self.assert_calm_until("the guards end", lambda: not self.count_records("unloaded")))

    def bar_by_deleted_points(self):
        """Returns the barred node, the other owner, and the file that holds up that owner's compaction."""
        healthy, busy = nodes = self.begin_flushed()
        healthy.write(DATABASE, [line.replace("bulk", "m") for line in bulk()], consistency="all")
        for node in nodes:
            node.flush_shard(1)
        hold = Path(busy.data_dir, DATABASE, "rp/1/do_not_compact")
        hold.touch()
        with self.unwatched():
            self.drop_all_points([healthy])
            healthy.write(DATABASE, lines(range(100)), consistency="all")
            healthy.kill()
        healthy.start()
        self.wait_readiness(healthy, "incomplete")
        healthy.write(DATABASE, lines(range(100, 200)), consistency="all")
        busy.flush_shard(1)
        return healthy, busy, hold

    def test_a_bar_ends_when_the_other_owner_has_compacted_its_deleted_points(self):
        healthy, busy, hold = self.bar_by_deleted_points()
        hold.unlink()

        def is_ready():
            busy.write(DATABASE, lines([200]), consistency="all")
            return self.readiness(healthy.tcp) == "ok"
        pc.wait_for("the bar ends", is_ready, 80, 1)
        self.assertTrue(disk_kit.files_of(busy, DATABASE, 1, ".tsm"))
        self.assert_calm_until("all points are there", lambda: healthy.count(DATABASE) == 201)

    def test_the_advice_ends_a_bar_before_that_compaction(self):
        healthy, _, _ = self.bar_by_deleted_points()
        found = wait_status(self.cluster, "the bar", lambda found: codes(found) == {"shards-under-replicated"})
        (cause,) = found["causes"]
        self.assertRegex(cause["advice"], f"^restart {healthy.tcp}")
        self.assertNotIn("influxd-ctl heal", cause["commands"])
        disk_kit.restart(healthy)
        self.wait_readiness(healthy, "ok")
        self.assert_calm_until("all points are there", lambda: healthy.count(DATABASE) == 200)


class Losses(DoubtCase):
    def test_a_copy_that_is_created_again_before_the_server_starts(self):
        damaged, sound = self.begin_flushed(UNVERIFIED)
        damaged.kill()
        damaged.lose_shards(DATABASE)
        damaged.gateway.kill()   # The node gets its metadata, but the server cannot list it.
        data_node.DataNode.start(damaged, wait=False)
        pc.wait_for("the node runs", lambda: damaged.bypassed().request("GET", "/ping")[0] == 204, 30, 0.1)
        with self.unwatched():
            damaged.gateway.start()
            damaged.wait_up()
            for owner in (damaged, sound):
                owner.write_shard(DATABASE, 1, lines(range(4000, 4010)))
        self.wait_readiness(damaged, "incomplete")
        self.cluster.let_the_leader_see()   # The first entry may have held only a suspicion.
        pc.wait_for("the entry is committed", lambda: self.count_records("flushed") == 1, 30, 0.1)
        with self.unwatched():
            damaged.flush_shard(1)   # Now only the record shows the loss.
        self.wait_readiness(damaged, "incomplete")
        pc.wait_for("the gateway refuses reads", lambda: damaged.gateway.metrics()["shards_behind"], 30, 0.1)
        found = wait_status(self.cluster, "one reason", lambda found: codes(found) == {"replicas-incomplete"})
        self.assertIn("influxd-ctl heal", found["causes"][0]["commands"])
        self.assertNotIn("wait", found["causes"][0]["advice"])
        self.assert_ends(self.start("heal"))
        self.wait_readiness(damaged, "ok")
        self.assertEqual(damaged.bypassed().count(DATABASE), 4010)

    def test_a_damaged_holder_yields_and_is_ready_once_its_copy_opens_whole(self):
        nodes = self.begin_flushed(UNVERIFIED, "tsi1")
        nodes[0].create_continuous_query(DATABASE)
        damaged = pc.wait_for("a holder", lambda: next((n for n in nodes if n.continuous_query_runs()), None), 60, 0.3)
        (sound,) = set(nodes) - {damaged}
        file = disk_kit.files_of(damaged, DATABASE, 1, ".tsm")[0]
        saved = os.path.join(self.cluster.root, "saved.tsm")
        self.cluster.let_the_leader_see()
        sound.kill()   # Otherwise it would take over during the restart.
        # A node that may have run during the restart could hold handoff, which would pause the queries.
        leader = self.cluster.leader()
        pc.wait_for("the absence", lambda: leader.get_json("/events?action=data-node.down")["events"], 30, 0.2)
        runs = damaged.continuous_query_runs()
        pc.wait_for("the holder runs alone", lambda: damaged.continuous_query_runs() >= runs + 3, 30, 0.2)
        leader.get_json("/data-nodes?refresh=true")
        damaged.kill()
        os.rename(file, saved)
        os.mknod(file)
        damaged.start()
        pc.wait_for("the damaged node runs the queries", damaged.continuous_query_runs, 60, 0.3)
        sound.start()
        self.wait_readiness(damaged, "incomplete")
        pc.wait_for("the sound node takes over", sound.continuous_query_runs, 60, 0.3)
        disk_kit.restart(damaged, lambda: os.rename(saved, file))
        self.wait_readiness(damaged, "ok")
        self.assertEqual(damaged.bypassed().count(DATABASE), 4000)

    def test_a_restored_shard_that_fails_to_open(self):
        (node,) = self.begin_flushed(count=1)
        backup = os.path.join(self.cluster.root, "backup")
        self.cluster.must("backup", backup)
        self.cluster.must("restore", "-y", "-db", DATABASE, "-newdb", "restored", backup)
        with self.unwatched():
            node.kill()
        node.damage_shard("restored", *self.cluster.shards("restored"))
        node.start()
        wait_status(self.cluster, "the loss", lambda found: "shards-lost" in codes(found), 60, 1)

    def test_writes_fail_on_a_shard_that_was_never_listed(self):
        (node,) = self.begin_flushed(count=1)
        self.cluster.create_database("young", 1)
        node.gateway.kill()   # The server cannot list the node.
        node.bypassed().write("young", lines([0]))
        node.kill()
        node.damage_shard("young", *self.cluster.shards("young"))
        node.start()

        def is_found(found):
            node.write(DATABASE, lines([0]))   # Other shards store their writes.
            with self.assertRaises(data_node.RequestError):
                node.write("young", lines([1]))
            return "shards-unavailable" in codes(found)
        self.wait_readiness(node, "ok")
        wait_status(self.cluster, "the missing copy", is_found, 90, 1)


if __name__ == "__main__":
    scenario.main()

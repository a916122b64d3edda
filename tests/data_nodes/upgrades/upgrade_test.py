# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Shard jobs and restores across an upgrade from the last release, which scripts/build_released builds."""
import json
import os
import shutil
import time

import disk_kit
import job_kit
import operator_kit as kit
import restore_kit
import scenario
from job_kit import DATABASE, lines, numbers_on
from scenario import harness, pc, shard_load
from status_kit import codes, wait_status

import released

STEPS = ("copy", "catch-up", "retire")


class UpgradeCase(job_kit.JobCase):
    def begin_with(self, size):
        """Older servers, a source with the points 0 to 999, and an empty destination."""
        self.doCleanups()
        self.cluster = self.enterContext(kit.Cluster(size, {"move-grace": "2s", **job_kit.SWEEPING}))
        for server in self.cluster.nodes:
            server.bin_dir = released.programs(released.LAST)
        (source,) = self.cluster.form().join_data(1, kit.QUICK)
        self.cluster.create_database(DATABASE, 1, shard_duration="5200w")   # One shard takes all points.
        source.write(DATABASE, lines(range(1000)))
        return source, *self.cluster.join_data(1, kit.QUICK)

    @staticmethod
    def upgrade(server):
        server.kill()
        server.bin_dir = harness.BIN
        server.start()

    def lead(self, server):
        pc.wait_for(f"{server.name} leads", lambda: self.cluster.leader() is server
                    or self.cluster.ctl("transfer-leader", server.http).returncode == 0, 30)


class Defaults(UpgradeCase):
    def layout(self, database):
        return [sorted(node.name for node in owners) for owners in self.cluster.shards(database).values()]

    def test_the_upgrade_moves_no_point_and_changes_no_load(self):
        first, *_ = self.begin_with(1)
        self.cluster.keeps_defaults = True
        self.cluster.join_data(1, kit.QUICK)
        for database, copies in (("one", 1), ("two", 2), ("kept", 2)):
            self.cluster.create_database(database, copies)
        self.cluster.must("placement", "together", "-db", "kept")
        for database in ("one", "two", "kept"):
            first.write(database, lines(range(100)), consistency="all")
        before = {database: self.layout(database) for database in ("one", "two", "kept")}
        self.upgrade(self.cluster.nodes[0])
        found = wait_status(self.cluster, "the warning", lambda found: "single-replica-inherited" in codes(found))
        self.assertEqual(codes(found), {"single-replica-inherited", "databases-split"})
        placed = {each["name"]: (each["rule"], each["min-replicas"])
                  for each in self.cluster.answer("placement")["databases"]}
        self.assertEqual(placed, {DATABASE: ("together", 1), "one": ("spread", 1), "two": ("spread", 2),
                                  "kept": ("together", 2)})
        for database, owners in before.items():
            first.write(database, lines(range(100), day=1), consistency="all")
            self.assertCountEqual(self.layout(database), owners * 2)
        self.assertEqual(self.cluster.answer("jobs")["jobs"], [])

        (reason,) = (each for each in found["reasons"] if each["code"] == "single-replica-inherited")
        add_one, _, _, accept_all = (command.split()[1:] for command in reason["commands"])
        self.cluster.must(*add_one)
        self.cluster.must(*accept_all)
        wait_status(self.cluster, "the warning ends", lambda found: codes(found) == {"databases-split"} and any(
            job["finished"] for job in self.cluster.answer("jobs")["jobs"]), 60)
        self.assert_only_on(self.owners())
        self.assertEqual((len(self.owners()), self.layout("one")[0]), (2, before["one"][0]))


class Moves(UpgradeCase):
    def reach(self, job, step):
        if step == "copy":
            self.wait_job(job, "has begun", lambda state: state["tasks"][0]["step"] != "queued")
        else:
            self.wait_step(job, step)

    def assert_all_points_moved(self, destination, load):
        self.assert_only_on([destination])
        self.cluster.wait_complete(load)
        self.cluster.check_whole()
        print(f"{len(load.acknowledged)} acknowledged points, none lost")

    def test_a_rolling_upgrade_in_the_middle_of_a_move(self):
        """In the manual's order, the leader last."""
        for step in STEPS:
            with self.subTest(step):
                source, destination = self.begin_with(3)
                leader = self.cluster.leader()
                first, second = (server for server in self.cluster.nodes if server is not leader)
                with shard_load.Load([source, destination], DATABASE) as load:
                    load.wait_for(200)
                    job = self.start_move(source, destination)
                    self.reach(job, "copy")
                    self.upgrade(first)
                    self.cluster.wait_equal()
                    self.upgrade(second)
                    self.cluster.wait_equal()
                    self.reach(job, step)
                    self.upgrade(leader)
                    self.assertFalse(self.job(job)["finished"])
                    self.assert_ends(job)
                    load.wait_for(200)
                self.assertEqual(leader.state()["feature_level"], leader.supported_level())
                self.assert_all_points_moved(destination, load)

    def test_a_mixed_cluster_finishes_a_move(self):
        """An upgraded leader works at the old level, and the old followers reach the same digests."""
        for step in STEPS:
            with self.subTest(step):
                source, destination = self.begin_with(3)
                upgraded = next(server for server in self.cluster.nodes if server is not self.cluster.leader())
                self.upgrade(upgraded)
                with shard_load.Load([source, destination], DATABASE) as load:
                    job = self.start_move(source, destination)
                    self.reach(job, step)
                    self.lead(upgraded)
                    self.assertFalse(self.job(job)["finished"])
                    self.assert_ends(job)
                    load.wait_for(200)
                self.assertEqual(upgraded.state()["feature_level"], released.FLOOR_LEVEL)
                self.assert_all_points_moved(destination, load)

    def test_a_move_that_the_older_release_began_is_finished(self):
        for step in STEPS:
            with self.subTest(step):
                source, destination = self.begin_with(1)
                source.write(DATABASE, job_kit.bulk())
                job = self.start_move(source, destination)
                self.reach(job, step)
                self.cluster.nodes[0].kill()
                source.write_shard(DATABASE, 1, lines(range(1000, 1100)))
                self.upgrade(self.cluster.nodes[0])
                self.assert_ends(job)
                self.assert_only_on([destination], range(1100))


class Rebalances(UpgradeCase):
    def test_a_rolling_upgrade_in_the_middle_of_a_rebalance(self):
        self.cluster = self.enterContext(kit.Cluster(3, {"move-grace": "3s"}))
        for server in self.cluster.nodes:
            server.bin_dir = released.programs(released.LAST)
        self.cluster.form().must("placement", "together")
        (source,) = self.cluster.join_data(1, kit.QUICK)
        names = (DATABASE, "other")
        for name in names:
            self.cluster.create_database(name, 1)
            source.write(name, [line for day in range(4) for line in lines(range(1000), day)])
        (destination,) = self.cluster.join_data(1, kit.QUICK)

        def start_rebalance(home):
            for name in names:
                self.cluster.must("placement", "together", "-db", name, "-on", home.tcp)
            return self.start("rebalance")

        def owner_sets(name):
            return {frozenset(owners) for owners in self.cluster.shards(name).values()}

        job = start_rebalance(destination)
        self.wait_step(job, "catch-up")
        leader = self.cluster.leader()
        for server in sorted(self.cluster.nodes, key=lambda server: server is leader):
            self.upgrade(server)
        self.assertFalse(self.job(job)["finished"])
        self.assert_ends(job, seconds=120)
        self.assertEqual(leader.state()["feature_level"], leader.supported_level())
        self.assertEqual([owner_sets(name) for name in names], [{frozenset([destination])}] * 2)

        placed = self.cluster.answer("placement")["databases"]
        self.assertEqual([(each["rule"], each["min-replicas"]) for each in placed], [("together", 1)] * 2)

        job = start_rebalance(source)
        while not self.job(job)["finished"]:
            self.assertEqual([len(owner_sets(name)) for name in names], [1, 1])
        self.assert_ends(job)
        for shard in range(1, 5):
            self.assert_only_on([source], shard=shard)
        self.cluster.wait_for_count("other", 4000)


class DatabaseMoves(UpgradeCase):
    """The older servers begin to move a database of four shards as a whole, under writes."""

    def move_across(self, step, upgrade):
        self.doCleanups()
        self.cluster = self.enterContext(kit.Cluster(3, {"move-grace": "3s"}))
        for server in self.cluster.nodes:
            server.bin_dir = released.programs(released.LAST)
        self.cluster.form().must("placement", "together")
        (source,) = self.cluster.join_data(1, kit.QUICK)
        self.cluster.create_database(DATABASE, 1)
        source.write(DATABASE, [line for day in range(4) for line in lines(range(1000), day)])
        (destination,) = self.cluster.join_data(1, kit.QUICK)
        self.cluster.must("placement", "together", "-db", DATABASE, "-on", destination.tcp)

        def has_ended_together(job):
            self.assertEqual(len({frozenset(owners) for owners in self.cluster.shards(DATABASE).values()}), 1)
            return job["finished"]

        job = self.start("rebalance")
        self.wait_step(job, step)
        self.cluster.must("jobs", "pause", str(job))   # Otherwise the step would end before the leader changes.
        with shard_load.Load([source, destination], DATABASE, pause=0.1) as load:
            load.wait_for(40)
            upgrade(sorted(self.cluster.nodes, key=lambda server: server is self.cluster.leader()))
            self.assertFalse(has_ended_together(self.job(job)))
            self.cluster.must("jobs", "resume", str(job))
            self.wait_job(job, "ends", has_ended_together, 120)
            load.wait_for(40)
        self.assert_ends(job)
        for shard in range(1, 5):
            self.assert_only_on([destination], shard=shard)
        self.cluster.wait_complete(load)
        self.cluster.check_whole()

    def test_a_database_move_finishes_after_an_upgrade(self):
        def upgrade_all(servers):
            for server in servers:
                self.upgrade(server)
                self.cluster.wait_equal()
            pc.wait_for("the feature level rises",
                        lambda: servers[0].state()["feature_level"] == servers[0].supported_level())
        for step in STEPS:
            with self.subTest(step):
                self.move_across(step, upgrade_all)

    def test_a_mixed_cluster_finishes_a_database_move(self):
        def upgrade_one(servers):
            self.upgrade(servers[0])
            self.lead(servers[0])
        self.move_across("copy", upgrade_one)
        self.assertEqual(self.cluster.wait_equal()["feature_level"], released.FLOOR_LEVEL)


class Refills(UpgradeCase):
    def test_a_rolling_upgrade_in_the_middle_of_a_refill(self):
        self.cluster = self.enterContext(kit.Cluster(3, {"move-grace": "3s", "auto-refill": "true"}))
        for server in self.cluster.nodes:
            server.bin_dir = released.programs(released.LAST)
        kept, emptied = self.cluster.begin(2)
        kept.write(DATABASE, [line for day in range(8) for line in lines(range(1000), day)], consistency="all")
        leader = self.cluster.leader()
        leader.get_json("/data-nodes?refresh=true")
        time.sleep(2)
        disk_kit.restart(emptied, emptied.wipe)
        pc.wait_for("the refill starts", lambda: leader.get_json("/jobs")["jobs"], 60, 0.05)
        for server in sorted(self.cluster.nodes, key=lambda server: server is leader):
            self.upgrade(server)
        self.assertFalse(self.job(1)["finished"])
        self.assert_ends(1, seconds=120)
        for shard in range(1, 9):
            self.assert_only_on([kept, emptied], shard=shard)
        self.cluster.let_the_leader_see()
        self.assertEqual(len(self.cluster.leader().get_json("/jobs")["jobs"]), 1, "the refilled disk is not new again")


class Restores(UpgradeCase):
    """The servers and the tool of the release make the backup, and begin the restore."""

    def setUp(self):
        self.cluster = self.enterContext(kit.Cluster(3))
        for server in self.cluster.nodes:
            server.bin_dir = released.programs(released.LAST)
        self.cluster.form().join_data(2, kit.QUICK)
        self.cluster.bin_dir = released.programs(released.LAST)
        restore_kit.fill(self.cluster, DATABASE, days=5)
        self.expected = restore_kit.values_of(self.cluster, DATABASE)
        self.directory = restore_kit.back_up(self.cluster)

    def restore_as(self, name):
        return "restore", "-y", "-o", "json", "-db", DATABASE, "-newdb", name, self.directory

    def upgrade_all(self):
        leader = self.cluster.leader()
        for server in sorted(self.cluster.nodes, key=lambda server: server is leader):
            self.upgrade(server)
            self.cluster.wait_equal()
        self.lead(leader)
        pc.wait_for("the feature level rises", lambda: leader.state()["feature_level"] == leader.supported_level())

    def assert_restored(self, *names):
        for name in names:
            self.assertEqual(restore_kit.values_of(self.cluster, name), self.expected, name)
            if scenario.REAL:
                node = self.cluster.data[1]
                self.assertEqual(restore_kit.query_results(node, name), restore_kit.query_results(node, DATABASE))
        self.assertEqual(restore_kit.open_restores(self.cluster), [])
        self.assertEqual(restore_kit.unowned_copies(self.cluster), set())
        self.cluster.check_whole()

    def upgrade_under_the_tool(self, *when):
        upgraded = []

        def hook(step, moment, _):
            if (step, moment) == when and not upgraded:
                upgraded.append(when)
                self.upgrade_all()
        with restore_kit.intercepted(self.cluster, hook, *self.restore_as("copy")) as tool:
            _, errors = tool.communicate(timeout=150)
        self.assertEqual((tool.returncode, upgraded), (0, [when]), errors)
        self.assertEqual(self.cluster.leader().state()["feature_level"], self.cluster.leader().supported_level())
        self.assert_restored("copy")

    def test_the_old_tool_loads_its_plan_after_a_rolling_upgrade(self):
        self.upgrade_under_the_tool("plan", "after")

    def test_the_old_tool_publishes_its_copies_after_a_rolling_upgrade(self):
        self.upgrade_under_the_tool("finish", "before")

    def test_the_new_tool_continues_or_abandons_what_the_old_one_left_open(self):
        loaded = ("finish", "before")
        moments = {"mixed": loaded, "planned": ("plan", "after"), "loaded": loaded, "abandoned": loaded}
        for name, when in moments.items():
            restore_kit.kill_at(self.cluster, *when, *self.restore_as(name))
        ids = {restore["databases"][0]: restore["id"] for restore in restore_kit.open_restores(self.cluster)}
        self.cluster.bin_dir = harness.BIN

        def resume(name):
            return json.loads(self.cluster.must(*self.restore_as(name)))["kept_copies"]
        self.upgrade(self.cluster.nodes[0])
        self.lead(self.cluster.nodes[0])
        self.assertEqual(resume("mixed"), 10)
        self.assertEqual(self.cluster.wait_equal()["feature_level"], released.FLOOR_LEVEL)
        self.upgrade_all()
        self.assertEqual((resume("planned"), resume("loaded")), (0, 10))
        self.cluster.must("restore", "-y", "-abort", str(ids["abandoned"]))
        self.assertNotIn("abandoned", restore_kit.database_names(self.cluster))
        self.assert_restored("mixed", "planned", "loaded")


class LostShards(UpgradeCase):
    def test_a_loss_that_the_older_release_has_recorded_lasts_until_the_files_return(self):
        source, _ = self.begin_with(1)
        self.cluster.let_the_leader_see()
        self.cluster.wait_shard_noted(1)
        saved = {home: os.path.join(source.root, part + "-saved") for part in ("data", "wal")
                 if os.path.exists(home := os.path.join(source.root, part, DATABASE))}
        disk_kit.restart(source, lambda: [os.rename(home, saved[home]) for home in saved])
        wait_status(self.cluster, "the loss", lambda found: "shards-lost" in codes(found), 60)
        self.upgrade(self.cluster.nodes[0])
        pc.wait_for("one replica is accepted",
                    lambda: not self.cluster.ctl("min-replicas", "1", "-db", DATABASE).returncode)
        source.write(DATABASE, lines(range(1000, 5000)))
        disk_kit.restart(source)
        self.cluster.let_the_leader_see()
        wait_status(self.cluster, "only the loss", lambda found: codes(found) == {"shards-lost"}, 60)
        disk_kit.restart(source, lambda: [(shutil.rmtree(home), os.rename(saved[home], home)) for home in saved])
        wait_status(self.cluster, "the return", lambda found: found["verdict"] == "ok", 60)
        self.assertEqual(numbers_on(source), list(range(1000)))

    def test_a_shard_that_the_older_release_noted_is_missed_after_the_upgrade(self):
        source, _ = self.begin_with(1)
        (server,) = self.cluster.nodes
        self.cluster.wait_shard_noted(1)
        server.kill()
        source.kill()
        source.wipe()
        self.upgrade(server)
        source.start()
        found = wait_status(self.cluster, "the loss", lambda found: "shards-lost" in codes(found), 60)
        (lost,) = (reason for reason in found["reasons"] if reason["code"] == "shards-lost")
        self.assertIn("influxd-ctl give-up-shards 1", lost["commands"])


if __name__ == "__main__":
    scenario.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Upgrades from the last release, which scripts/build_released builds, with its gateways and its default settings."""
import json
import os
import shutil

import disk_kit
import job_kit
import operator_kit as kit
import restore_kit
import scenario
from job_kit import DATABASE, lines, numbers_on
from scenario import data_node, gated_node, harness, pc, shard_load
from status_kit import codes, note_codes, wait_status

import released

STEPS = ("copy", "catch-up", "retire")


class UpgradeCase(job_kit.JobCase):
    def form(self, size, keys=None):
        self.doCleanups()
        self.cluster = self.enterContext(kit.Cluster(size, keys))
        for server in self.cluster.nodes:
            server.bin_dir = released.programs(released.LAST)
        self.cluster.form()

    def join(self, count):
        nodes = [self.cluster.new_data(kit.QUICK) for _ in range(count)]
        for node in nodes:
            node.gateway.program = os.path.join(released.programs(released.LAST), gated_node.PROGRAM)
            node.gateway.takes_clients = False
            self.cluster.must("add-data", node.start().tcp)
        return nodes

    def begin_with(self, size, copies=2):
        """Older servers, a source with the points 0 to 999, and an empty destination. The other owners are `kept`."""
        self.form(size, {"move-grace": "2s", **job_kit.SWEEPING})
        source, *self.kept = self.join(copies)
        self.cluster.create_database(DATABASE, copies, shard_duration="5200w")   # One shard takes all points.
        source.write(DATABASE, lines(range(1000)), consistency="all")
        return source, *self.join(1)

    @staticmethod
    def upgrade(server):
        server.kill()
        server.bin_dir = harness.BIN
        server.start()

    def lead(self, server):
        pc.wait_for(f"{server.name} leads", lambda: self.cluster.leader() is server
                    or self.cluster.ctl("transfer-leader", server.http).returncode == 0, 30)

    def upgrade_all(self):
        """In the manual's order, the leader last."""
        leader = self.cluster.leader()
        for server in sorted(self.cluster.nodes, key=lambda server: server is leader):
            self.upgrade(server)
            self.cluster.wait_equal()
        pc.wait_for("the feature level rises", lambda: leader.state()["feature_level"] == leader.supported_level())

    def wait_codes(self, *expected):
        return wait_status(self.cluster, f"the reasons {expected}", lambda found: codes(found) == set(expected), 90)


class Defaults(UpgradeCase):
    def is_ready(self, node):
        return pc.request(self.cluster.leader().http, "GET", f"/data-ready?node={node.tcp}")[0] == 200

    def wait_runner(self, nodes):
        (runner,) = data_node.continuous_query_runners(nodes, pc.patiently(30))
        return runner

    def placement(self):
        keys = ("name", "rule", "homes", "replicas", "min-replicas")
        return [[each.get(key) for key in keys] for each in self.cluster.answer("placement")["databases"]]

    def test_a_new_leader_judges_nodes_and_grants_leases_before_the_level_rises(self):
        self.form(3)
        nodes = self.join(3)
        self.cluster.create_database(DATABASE, 3, shard_duration="5200w")
        nodes[0].write(DATABASE, lines(range(1000)), consistency="all")
        nodes[0].create_continuous_query(DATABASE)
        self.cluster.let_the_leader_see()
        holder = self.wait_runner(nodes)
        others = [node for node in nodes if node is not holder]
        upgraded = next(server for server in self.cluster.nodes if server is not self.cluster.leader())
        self.upgrade(upgraded)
        self.lead(upgraded)
        self.wait_codes("upgrade-pending")
        self.assertEqual([self.is_ready(node) for node in nodes], [True] * 3)

        holder.kill()
        others[0].write(DATABASE, lines(range(1000, 1100)))
        wait_status(self.cluster, "the node is down", lambda found: "data-node-down" in codes(found), 60)
        self.assertEqual([self.is_ready(node) for node in (holder, *others)], [False, True, True])
        runner = self.wait_runner(others)
        self.assertEqual([lease["owner"] for lease in upgraded.get_json("/leases")["leases"]],
                         [self.cluster.node_id(runner)])
        holder.start()
        pc.wait_for("the node is ready", lambda: self.is_ready(holder), 90, 0.2)
        self.assertEqual(numbers_on(holder), list(range(1100)))
        for node in nodes:
            pc.wait_for("its gateway has a verdict", lambda node=node: node.gateway.metrics()["has_verdict"])
        self.assertIs(self.cluster.leader(), upgraded)
        self.assertEqual(self.cluster.wait_equal()["feature_level"], released.FLOOR_LEVEL)

    def test_the_upgrade_of_servers_and_gateways_under_writes_moves_no_shard(self):
        source, _ = self.begin_with(3)
        for name, copies in (("one", 1), ("spread", 2)):
            self.cluster.create_database(name, copies)
        self.cluster.must("placement", "spread", "-force", "-db", "spread")
        source.write("spread", lines(range(100)), consistency="all")
        self.cluster.let_the_leader_see()
        self.wait_codes()
        before = self.placement(), self.cluster.metadata()["Databases"]
        with shard_load.Load(self.cluster.data, DATABASE) as load:
            load.wait_for(200)
            self.upgrade_all()
            load.wait_for(200)
            for node in self.cluster.data:
                self.cluster.must("maintenance", "start", "-delay", "0s", node.tcp)
                node.stop()
                node.gateway.stop()
                node.gateway.program = os.path.join(harness.BIN, gated_node.PROGRAM)
                node.gateway.takes_clients = True
                node.start()
                self.cluster.must("maintenance", "end", "-delay", "0s", node.tcp)
            load.wait_for(200)
        self.cluster.wait_complete(load)
        self.wait_codes()
        self.assertEqual((self.placement(), self.cluster.metadata()["Databases"]), before)
        self.assertEqual(self.cluster.answer("jobs")["jobs"], [])
        self.cluster.wait_for_count("spread", 100)

    def test_a_node_without_a_gateway_becomes_a_warning_until_it_is_accepted(self):
        self.form(1)
        (server,) = self.cluster.nodes
        self.cluster.uses_gateways = False
        self.cluster.join_data(2, kit.QUICK)
        self.cluster.let_the_leader_see()
        self.wait_codes()
        self.upgrade(server)
        self.wait_codes("no-gateways")
        server.stop()
        server.environment["INFLUXDB_SHARDS_EXPECT_GATEWAYS"] = "false"
        server.start()
        wait_status(self.cluster, "the note", lambda found: not codes(found) and "no-gateways" in note_codes(found))


class Moves(UpgradeCase):
    def reach(self, job, step):
        if step == "copy":
            self.wait_job(job, "has begun", lambda state: state["tasks"][0]["step"] != "queued")
        else:
            self.wait_step(job, step)

    def assert_all_points_moved(self, destination, load):
        self.assert_only_on([*self.kept, destination])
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
                source.write(DATABASE, job_kit.bulk(), consistency="all")
                job = self.start_move(source, destination)
                self.reach(job, step)
                self.cluster.nodes[0].kill()
                for owner in (source, *self.kept):
                    owner.write_shard(DATABASE, 1, lines(range(1000, 1100)))
                self.upgrade(self.cluster.nodes[0])
                self.assert_ends(job)
                self.assert_only_on([*self.kept, destination], range(1100))


class Rebalances(UpgradeCase):
    def test_a_rolling_upgrade_in_the_middle_of_a_rebalance(self):
        self.form(3, {"move-grace": "3s"})
        source, kept = self.join(2)
        names = (DATABASE, "other")
        for name in names:
            self.cluster.create_database(name)
            source.write(name, [line for day in range(4) for line in lines(range(1000), day)], consistency="all")
        (destination,) = self.join(1)

        def start_rebalance(home):
            for name in names:
                self.cluster.must("placement", "together", "-db", name, "-on", f"{kept.tcp},{home.tcp}")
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
        self.assertEqual([owner_sets(name) for name in names], [{frozenset([kept, destination])}] * 2)

        placed = self.cluster.answer("placement")["databases"]
        self.assertEqual([(each["rule"], each["min-replicas"]) for each in placed], [("together", 2)] * 2)

        job = start_rebalance(source)
        while not self.job(job)["finished"]:
            self.assertEqual([len(owner_sets(name)) for name in names], [1, 1])
        self.assert_ends(job)
        for shard in range(1, 5):
            self.assert_only_on([kept, source], shard=shard)
        self.cluster.wait_for_count("other", 4000)


class DatabaseMoves(UpgradeCase):
    """The older servers begin to move a database of four shards as a whole, under writes."""

    def move_across(self, step, upgrade):
        self.form(3, {"move-grace": "3s"})
        source, kept = self.join(2)
        self.cluster.create_database(DATABASE)
        source.write(DATABASE, [line for day in range(4) for line in lines(range(1000), day)], consistency="all")
        (destination,) = self.join(1)
        self.cluster.must("placement", "together", "-db", DATABASE, "-on", f"{kept.tcp},{destination.tcp}")

        def has_ended_together(job):
            self.assertEqual(len({frozenset(owners) for owners in self.cluster.shards(DATABASE).values()}), 1)
            return job["finished"]

        job = self.start("rebalance")
        self.wait_step(job, step)
        self.cluster.must("jobs", "pause", str(job))   # Otherwise the step would end before the leader changes.
        with shard_load.Load([source, destination], DATABASE, pause=0.1) as load:
            load.wait_for(40)
            upgrade()
            self.assertFalse(has_ended_together(self.job(job)))
            self.cluster.must("jobs", "resume", str(job))
            self.wait_job(job, "ends", has_ended_together, 120)
            load.wait_for(40)
        self.assert_ends(job)
        for shard in range(1, 5):
            self.assert_only_on([kept, destination], shard=shard)
        self.cluster.wait_complete(load)
        self.cluster.check_whole()

    def test_a_database_move_finishes_after_an_upgrade(self):
        for step in STEPS:
            with self.subTest(step):
                self.move_across(step, self.upgrade_all)

    def test_a_mixed_cluster_finishes_a_database_move(self):
        def upgrade_one():
            follower = next(server for server in self.cluster.nodes if server is not self.cluster.leader())
            self.upgrade(follower)
            self.lead(follower)
        self.move_across("copy", upgrade_one)
        self.assertEqual(self.cluster.wait_equal()["feature_level"], released.FLOOR_LEVEL)


class Refills(UpgradeCase):
    def test_a_rolling_upgrade_in_the_middle_of_a_refill(self):
        self.form(3, {"move-grace": "3s"})
        kept, emptied = self.join(2)
        self.cluster.create_database(DATABASE)
        kept.write(DATABASE, [line for day in range(8) for line in lines(range(1000), day)], consistency="all")
        leader = self.cluster.leader()
        self.cluster.let_the_leader_see()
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
        self.form(3)
        self.join(2)
        self.cluster.bin_dir = released.programs(released.LAST)
        restore_kit.fill(self.cluster, DATABASE, days=5)
        self.expected = restore_kit.values_of(self.cluster, DATABASE)
        self.directory = restore_kit.back_up(self.cluster)

    def restore_as(self, name):
        return "restore", "-y", "-o", "json", "-db", DATABASE, "-newdb", name, self.directory

    def upgrade_all(self):
        """The tool's proxy forwards to the first leader."""
        leader = self.cluster.leader()
        super().upgrade_all()
        self.lead(leader)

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
    """The database has one replica, because the leader would refill a lost copy from another."""

    def test_a_loss_that_the_older_release_has_recorded_lasts_until_the_files_return(self):
        source, _ = self.begin_with(1, copies=1)
        self.cluster.let_the_leader_see()
        self.cluster.wait_shard_noted(1)
        saved = {home: os.path.join(source.root, part + "-saved") for part in ("data", "wal")
                 if os.path.exists(home := os.path.join(source.root, part, DATABASE))}
        disk_kit.restart(source, lambda: [os.rename(home, saved[home]) for home in saved])
        wait_status(self.cluster, "the loss", lambda found: "shards-lost" in codes(found), 60)
        self.upgrade(self.cluster.nodes[0])
        source.write(DATABASE, lines(range(1000, 5000)))
        disk_kit.restart(source)
        self.cluster.let_the_leader_see()
        wait_status(self.cluster, "only the loss", lambda found: codes(found) == {"shards-lost"}, 60)
        disk_kit.restart(source, lambda: [(shutil.rmtree(home), os.rename(saved[home], home)) for home in saved])
        wait_status(self.cluster, "the return", lambda found: found["verdict"] == "ok", 60)
        self.assertEqual(numbers_on(source), list(range(1000)))

    def test_a_shard_that_the_older_release_noted_is_missed_after_the_upgrade(self):
        source, _ = self.begin_with(1, copies=1)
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

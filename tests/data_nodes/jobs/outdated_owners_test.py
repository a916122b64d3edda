# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Metadata from before a move, by a restore, an import or a recovery, must not hide points."""
import os
import shutil
import subprocess
import time
import unittest
from collections.abc import Iterable
from typing import Any

import job_kit
import operator_kit as kit
import scenario
from job_kit import DATABASE, Node, lines
from scenario import START, harness, pc
from status_kit import codes, wait_status

RESTORE = ("restore", "-meta-only-overwrite-force")
DAYS = 4
POINTS = 100
#: The promise is 10 s; the rest is for a loaded machine. Listings otherwise last 30 s.
REPORT_SECONDS = pc.Exactly(15)
#: Two census rounds, in which the leader would have adopted a copy.
TWO_ROUNDS_SECONDS = 7


def back_up(cluster: kit.Cluster) -> str:
    return str(cluster.answer("backup", "-strategy", "only-meta", os.path.join(cluster.root, "backup"))["path"])


def run_offline(server: pc.Node, verb: str, *flags: str) -> None:
    command = [os.path.join(harness.BIN, "influxd-meta"), verb, "-config", server.write_config(), *flags]
    subprocess.run(command, check=True, capture_output=True, timeout=60)


def reasons(server: pc.Node) -> dict[str, dict[str, Any]]:
    """From the background census, which this request does not refresh."""
    return {reason["code"]: reason for reason in server.get_json("/health")["reasons"]}


class AfterRebalance(unittest.TestCase):
    cluster: kit.Cluster

    def begin(self, servers: int = 1, copies: int = 2) -> None:
        """All points are on `copies` nodes."""
        self.cluster = self.enterContext(kit.Cluster(servers))
        self.cluster.begin(copies, copies)
        self.cluster.fill(DAYS, POINTS)

    def rebalance(self, *homes: Node) -> dict[int, list[Node]]:
        before = self.cluster.shards(DATABASE)
        self.cluster.must("placement", "together", "-db", DATABASE, "-on", ",".join(node.tcp for node in homes))
        self.cluster.must("rebalance", *kit.TO_THE_END)
        after = self.cluster.shards(DATABASE)
        self.assertNotEqual(after, before)
        return after

    def test_a_restore_keeps_the_present_owners_and_a_new_node(self) -> None:
        self.begin()
        cluster = self.cluster
        backup = back_up(cluster)
        saved = cluster.shards(DATABASE)
        (new,) = cluster.join_data(1, kit.QUICK)
        cluster.must("node-labels", "set", "-nodeid", str(cluster.node_id(new)), "-labels", '{"az":"east"}')
        present = self.rebalance(cluster.data[0], new)
        moved = sum(present[shard] != saved[shard] for shard in saved)
        cluster.create_database("later")
        self.assertEqual(cluster.answer(*RESTORE, "-dry-run", backup)["summary"],
                         {"database dropped": 1, "data node kept for its copies": 1, "placement rules replaced": 1,
                          "shard kept on its present owners": moved})
        self.assertIn(f"  shard kept on its present owners: {moved}\n", cluster.must(*RESTORE, "-y", backup))
        self.assertEqual(cluster.shards(DATABASE), present)
        self.assertIn("east", cluster.must("show", "-v"))
        for node in cluster.data:
            pc.wait_for("the node has the restored metadata", lambda node=node: "later" not in node.databases())
            self.assertEqual(node.count(DATABASE), DAYS * POINTS)
        self.assertEqual(cluster.answer("show-shards", "-m")["shards"], [])

        # The manual says to stop the data nodes first. They then list nothing.
        for node in cluster.data:
            node.stop()
        cluster.must(*RESTORE, "-y", backup)
        self.assertEqual(cluster.shards(DATABASE), present)

    def test_an_import_adopts_the_moved_copies(self) -> None:
        self.begin()
        cluster, (server,) = self.cluster, self.cluster.nodes
        new = cluster.join_data(2, kit.QUICK)
        backup = back_up(cluster)
        present = self.rebalance(*new)
        for process in (*cluster.data, server):
            process.stop()
        shutil.rmtree(server.dir)
        run_offline(server, "import", "-file", backup)
        server.start()
        self.assertNotEqual(cluster.shards(DATABASE), present)
        for node in cluster.data:
            node.start()
        self.assert_adopted(present)

    def test_an_import_adopts_the_copies_of_a_node_that_is_added_again(self) -> None:
        self.begin(copies=1)
        cluster, (server,) = self.cluster, self.cluster.nodes
        backup = back_up(cluster)
        (new,) = cluster.join_data(1, kit.QUICK)
        present = self.rebalance(new)
        for process in (*cluster.data, server):
            process.stop()
        shutil.rmtree(server.dir)
        run_offline(server, "import", "-file", backup)
        server.start()
        for node in cluster.data:
            node.start()
        cluster.must("add-data", new.tcp)
        self.assert_adopted(present)

    def test_a_recovery_from_a_server_that_lagged_adopts_the_moved_copies(self) -> None:
        self.begin(servers=3)
        cluster = self.cluster
        new = cluster.join_data(2, kit.QUICK)
        cluster.wait_equal()
        leader = cluster.leader()
        lagging = next(server for server in cluster.nodes if server is not leader)
        lagging.stop()
        present = self.rebalance(*new)
        for server in cluster.nodes:
            server.kill()
        run_offline(lagging, "recover", "-y")
        lagging.start()
        self.assert_adopted(present)

    def test_after_a_recovery_an_earlier_drop_does_not_explain_the_newer_shards(self) -> None:
        self.begin(servers=3)
        cluster = self.cluster
        node = cluster.data[0]

        def advice(shard: int) -> str:
            found = wait_status(cluster, "the stray is reported", lambda found: any(
                f"shard {shard}," in reason["text"] for reason in found["reasons"] if reason["code"] == "stray-copies"))
            return " ".join(reason["do"] for reason in found["reasons"])
        node.query(f"DROP DATABASE {DATABASE}")
        cluster.create_database(DATABASE)
        cluster.wait_equal()
        lagging = next(server for server in cluster.nodes if server is not cluster.leader())
        lagging.stop()
        node.write(DATABASE, lines(range(POINTS)))
        for server in cluster.nodes:
            server.kill()
        run_offline(lagging, "recover", "-y")
        lagging.start()
        cluster.nodes[:] = [lagging]
        cluster.let_the_leader_see()
        self.assertRegex(advice(DAYS + 1), "can be newer than the backup.*bring-back-newer-shards")

    def assert_adopted(self, present: dict[int, list[Node]]) -> None:
        def as_sets(shards: dict[int, list[Node]]) -> dict[int, set[Node]]:
            return {shard: set(owners) for shard, owners in shards.items()}
        pc.wait_for("the holders own their copies",
                    lambda: as_sets(self.cluster.shards(DATABASE)) == as_sets(present), 30, 0.1)
        self.cluster.wait_for_count(DATABASE, DAYS * POINTS)
        self.assertEqual(self.cluster.answer("show-shards", "-m")["shards"], [])


class OneShard(job_kit.JobCase):
    def set_owners(self, *nodes: Node) -> None:
        """By a bare SetData, which keeps nothing. The leader knows by then that the shard has points."""
        self.cluster.let_the_leader_see()
        state = {"Term": 1, "Index": 1, **self.cluster.metadata()}
        (database,) = (entry for entry in state["Databases"] if entry["Name"] == DATABASE)
        shard = database["RetentionPolicies"][0]["ShardGroups"][0]["Shards"][0]
        shard["Owners"] = [self.cluster.node_id(node) for node in nodes]
        self.cluster.write_command("SetData", Data=state)

    def wait_reason(self, code: str, seconds: float = REPORT_SECONDS) -> dict[str, Any]:
        server = self.cluster.nodes[0]
        return dict(pc.wait_for(f"health reports {code}", lambda: reasons(server).get(code), seconds, 0.1))

    def wait_owners(self, nodes: Iterable[Node]) -> None:
        pc.wait_for("the leader adopts the copies", lambda: self.owners() == set(nodes), 30, 0.1)

    def assert_not_adopted(self, *owners: Node) -> None:
        time.sleep(TWO_ROUNDS_SECONDS)
        self.assertEqual(self.owners(), set(owners))

    def test_the_backups_owner_applies_if_the_present_one_has_no_copy(self) -> None:
        (owner,) = self.begin()
        empty = self.add()
        backup = back_up(self.cluster)
        # As below, a node that is down prevents an adoption.
        self.add().kill()
        self.set_owners(empty)
        self.assertIn("  owner dropped: 1\n", self.cluster.must(*RESTORE, "-y", backup))
        self.assertEqual(self.owners(), {owner})
        self.cluster.wait_for_count(DATABASE, 1000)

    def test_a_restore_during_a_move_leaves_the_move_intact(self) -> None:
        (source,) = self.begin(keys={"move-grace": "3s"})
        backup = back_up(self.cluster)
        destination = self.add()
        job = self.start_move(source, destination)
        self.wait_step(job, "catch-up")
        self.cluster.must(*RESTORE, "-y", backup)
        self.assert_ends(job)
        self.assert_only_on([destination])
        self.cluster.wait_for_count(DATABASE, 1000)

    def test_an_empty_owner_is_reported_and_nothing_is_adopted_while_a_node_is_down(self) -> None:
        (holder,) = self.begin()
        empty, down = self.add(), self.add()
        down.kill()
        self.cluster.must("show-shards", "-m")
        self.set_owners(empty)
        self.wait_reason("shards-unavailable")
        self.assert_not_adopted(empty)
        down.start()
        self.wait_owners([holder])
        self.cluster.wait_for_count(DATABASE, 1000)

    def test_equal_copies_are_all_adopted(self) -> None:
        holders = self.begin(2)
        self.set_owners(self.add(), self.add())
        self.wait_owners(holders)
        self.cluster.wait_for_count(DATABASE, 1000)

    def test_of_two_copies_the_one_that_missed_a_delete_is_not_adopted(self) -> None:
        current, stale = self.begin(2)
        empty = self.add()
        current.execute_here(f"DELETE FROM m WHERE time >= {START + 400}", DATABASE)
        self.set_owners(empty)
        self.wait_owners([current])
        self.cluster.wait_for_count(DATABASE, 400)
        self.assertIn(stale.tcp, self.wait_reason("stray-copies")["text"])

    def test_copies_that_each_have_points_of_their_own_wait_for_a_merge(self) -> None:
        holders = self.begin(2)
        empty = self.add()
        for number, holder in enumerate(holders):
            holder.write_shard(DATABASE, 1, lines([1000 + number]))
        self.set_owners(empty)
        self.wait_reason("shards-unavailable")
        self.assert_not_adopted(empty)
        status = self.cluster.nodes[0].get_json("/cluster-status")
        lost, unavailable = status["reasons"][:2]
        self.assertEqual((status["verdict"], lost["code"], unavailable["code"]),
                         ("critical", "shards-lost", "shards-unavailable"))
        for command in unavailable["commands"][1:]:
            self.cluster.must(*command.split()[1:], *kit.TO_THE_END)
        self.cluster.wait_for_count(DATABASE, 1002)
        self.cluster.must("give-up-shards", "1")
        wait_status(self.cluster, "a replica is missing", lambda found: codes(found) == {"shards-under-replicated"})

    def test_a_known_stray_does_not_replace_a_copy_that_was_dropped(self) -> None:
        owner, _ = self.begin(2)
        self.set_owners(owner)
        self.wait_reason("stray-copies")
        self.cluster.must("strays")
        # What DROP SHARD leaves behind if it fails on one node.
        owner.wipe_shard(1)
        self.wait_reason("shards-unavailable", 30)
        self.assert_not_adopted(owner)

    def test_an_owner_that_has_taken_writes_needs_the_printed_merge(self) -> None:
        (holder,) = self.begin()
        owner = self.add()
        owner.write_shard(DATABASE, 1, lines([1000]))
        self.set_owners(owner)
        self.cluster.must("strays")
        self.assertIn(holder.tcp, self.wait_reason("stray-copies")["text"])
        (reason,) = self.cluster.nodes[0].get_json("/cluster-status")["reasons"]
        self.assertIn(f"influxd-ctl strays merge {holder.tcp}", reason["commands"])
        self.cluster.must("strays", "merge", holder.tcp, *kit.TO_THE_END)
        self.cluster.wait_for_count(DATABASE, 1001)

    def test_another_shards_files_are_read_once_and_never_adopted(self) -> None:
        (owner,) = self.begin()
        server = self.cluster.nodes[0]
        owner.wipe_shard(1)
        foreign = self.cluster.new_data(self.settings).start()
        foreign.write_shard(DATABASE, 1, lines([5], day=-400))
        self.cluster.must("add-data", foreign.tcp)

        def is_only_a_stray() -> bool:
            found = reasons(server)
            return set(found) == {"stray-copies"} and "strays merge" not in str(found)
        pc.wait_for("the shard counts as never written", is_only_a_stray, 30, 0.1)
        self.assertEqual(self.owners(), {owner})
        self.set_owners()
        self.assert_not_adopted()
        self.assertEqual(server.tail(10**6).count("Cannot adopt a copy"), 1)

    def test_a_forced_removal_keeps_the_copy_on_another_node(self) -> None:
        (holder,) = self.begin()
        dead = self.add()
        dead.kill()
        self.set_owners(dead)
        self.wait_reason("stray-copies")
        self.cluster.must("remove-data", "-force", dead.tcp)
        self.assertEqual(self.owners(), {holder})
        self.cluster.wait_for_count(DATABASE, 1000)


if __name__ == "__main__":
    scenario.main()

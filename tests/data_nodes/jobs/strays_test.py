# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A copy that no job recorded is reported, and is merged or deleted only on request."""
import os
import shutil
from pathlib import Path

import disk_kit
import job_kit
import operator_kit as kit
import scenario
from job_kit import DATABASE, SWEEPING, lines, numbers_on
from scenario import START, pc


class Strays(job_kit.JobCase):
    def add_foreign(self, database, points):
        """Adds a node that has a shard 1 from elsewhere."""
        node = self.cluster.new_data(self.settings).start()
        node.write_shard(database, 1, points)
        added = self.cluster.ctl("add-data", node.tcp)
        self.assertEqual(added.returncode, 0, added.stderr)
        self.assertIn("stray", added.stderr)
        return node

    def assert_merge_is_refused(self, owner, node, database):
        before = node.read_shard(database, 1)
        self.assert_ends(self.start("strays", "merge", node.tcp), "refused")
        self.assertEqual(node.read_shard(database, 1), before)
        self.assertEqual(len(owner.read_shard(DATABASE, 1)), 1000)

    def test_another_clusters_shard_is_kept_until_it_is_deleted(self):
        owner, _ = self.begin(2, SWEEPING)
        node = self.add_foreign("payroll", [f"salary,who=p{n} v={n}i {START}" for n in range(100)])
        self.assert_stray_stays(node)
        self.assert_merge_is_refused(owner, node, "payroll")
        self.cluster.must("strays", "delete", node.tcp, "-dry-run")
        self.assertEqual(self.cluster.ctl("strays", "delete", node.tcp).returncode, 1, "it needs a confirmation")
        self.assertIn(1, node.shards())
        self.cluster.must("strays", "delete", node.tcp, "1", *kit.TO_THE_END)
        self.assertEqual((node.shard_files("payroll", 1), owner.count(DATABASE, "salary")), ([], 0))
        pc.wait_for("health recovers", lambda: not self.stray_reasons(), 45, 0.2)

    def test_the_shard_ids_of_a_former_single_server_would_repeat(self):
        self.begin()
        node = self.cluster.new_data(self.settings).start()
        for shard in (2, 3):
            node.write_shard("old", shard, [f"salary,who=p v=1i {START}"])
        warning = "shard ids will repeat, so another database can return the points of shards 2, 3"
        self.assertIn(warning, " ".join(self.cluster.ctl("add-data", node.tcp).stderr.split()))
        self.cluster.let_the_leader_see()
        self.assertIn(warning, " ".join(self.cluster.ctl("status").stdout.split()))
        disk_kit.restart(node, lambda: node.lose_shards("old"))
        self.cluster.create_database("new", 2)
        node.write("new", lines(range(10)), consistency="all")
        self.assertEqual((node.count("new"), node.count("new", "salary")), (10, 0))
        pc.wait_for("the status is OK", lambda: self.cluster.ctl("status").returncode == 0, 45, 0.5)

    def test_a_listed_copy_without_its_directory_is_not_deleted(self):
        """A write during a DROP DATABASE can leave one, and its removal would crash the node."""
        node, _ = self.begin(2)
        node.write_shard("dropped", 70, lines([1]))
        shutil.rmtree(os.path.join(node.data_dir, "dropped"))
        self.assertIn("restart the node", self.assert_ends(self.start("strays", "delete", node.tcp), "refused"))
        self.assertIn(70, node.shards())
        disk_kit.restart(node)
        self.assertNotIn(70, node.shards())

    def test_a_copy_with_times_outside_the_group_is_not_merged(self):
        owner, _ = self.begin(2)
        self.assert_merge_is_refused(owner, self.add_foreign(DATABASE, lines([5]) + lines([5], day=-400)), DATABASE)

    def test_a_copy_that_looks_like_ours_is_merged_only_on_request(self):
        owner, other = self.begin(2, SWEEPING)
        node = self.add_foreign(DATABASE, lines(range(900, 1100)))
        self.assert_stray_stays(node)
        self.assertIn("stray", self.assert_ends(self.start_move(owner, node), "refused"))
        self.assertEqual((numbers_on(owner), numbers_on(node)), (list(range(1000)), list(range(900, 1100))))
        self.cluster.must("strays", "merge", node.tcp, *kit.TO_THE_END)
        self.assert_only_on([owner, other], range(1100))

    def test_a_copy_that_opens_after_a_cancelled_move_is_kept(self):
        (owner,) = self.begin(keys=SWEEPING)
        node = self.add_foreign(DATABASE, lines(range(900, 1100)))
        node.flush_shard(1)
        folder, hidden = Path(node.data_dir, DATABASE, "rp/1"), Path(node.root, "hidden")
        disk_kit.restart(node, lambda: folder.rename(hidden))
        bystander = self.add()
        self.cluster.let_the_leader_see()
        # The owner cannot stream the shard while these names are taken, so the move sends no file.
        obstacles = [Path(owner.data_dir, DATABASE, f"rp/1/{number}.tmp") for number in range(1, 500)]
        for obstacle in obstacles:
            obstacle.mkdir()
        move = self.start_move(owner, node)
        self.wait_step(move, "copy")
        node.kill()
        self.cluster.must("jobs", "cancel", str(move))
        self.assert_ends(move, "cancelled")
        self.assertEqual(list(folder.glob("*.tsm")), [])
        shutil.rmtree(folder, ignore_errors=True)  # The move may have created an empty shard.
        hidden.rename(folder)
        for obstacle in obstacles:
            obstacle.rmdir()
        bystander.kill()  # The sweep compares no copy while a node is down.
        self.cluster.wait_down(node, bystander)
        node.start()
        self.cluster.let_the_leader_see()
        self.assertRegex(self.cluster.ctl("strays").stdout, "surplus +the sweep, if")
        self.assertIn("wait for the next sweep", " ".join(self.cluster.ctl("status").stdout.split()))
        bystander.start()
        self.assertIn("strays merge", self.assert_ends(move + 1, "refused", 90))  # The sweep.
        self.assertEqual((numbers_on(owner), numbers_on(node)), (list(range(1000)), list(range(900, 1100))))

    def test_an_owners_copy_is_no_stray(self):
        owner, other = self.begin(2)
        for verb in ("merge", "delete"):
            self.assertEqual(self.cluster.ctl("strays", verb, owner.tcp, "1", *kit.TO_THE_END).returncode, 1)
        self.assert_only_on([owner, other])

    def test_remove_data_leaves_strays_in_place(self):
        owner, _ = self.begin(2)
        node = self.add_foreign(DATABASE, lines(range(1000, 1100)))
        removed = self.cluster.ctl("remove-data", node.tcp)
        self.assertEqual(removed.returncode, 0, removed.stderr)
        self.assertIn("left in place", removed.stderr)
        self.assertEqual((numbers_on(owner), numbers_on(node)), (list(range(1000)), list(range(1000, 1100))))

    def test_a_node_that_is_added_again_brings_no_deleted_point_back(self):
        owner, returning = self.begin(2, SWEEPING)
        returning.kill()
        self.cluster.must("remove-data", "-force", returning.tcp)
        pc.wait_for("the delete succeeds",
                    lambda: owner.query(f"DELETE FROM m WHERE time >= {START + 400}", DATABASE) == [])
        self.assertIn("stray", self.cluster.ctl("add-data", returning.start().tcp).stderr)
        self.assert_stray_stays(returning)
        self.assertEqual(numbers_on(owner), list(range(400)))

    def test_the_sweep_merges_the_copy_of_an_owner_that_heal_replaced(self):
        survivor, replaced = self.begin(2, SWEEPING)
        replaced.write_shard(DATABASE, 1, lines(range(1000, 1100)))
        replaced.kill()
        new = self.add()
        self.cluster.wait_down(replaced)
        self.assert_ends(self.start("heal"))
        self.cluster.nodes[0].kill()
        self.cluster.nodes[0].start()
        self.wait_removed(replaced.start())
        self.assert_only_on([survivor, new], range(1100))


if __name__ == "__main__":
    scenario.main()

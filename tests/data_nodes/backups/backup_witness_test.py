# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A backup takes a stream for a whole copy only if a figure of the node agrees."""
import contextlib
import os
import time
import unittest
from collections.abc import Iterator

import disk_kit
import scenario
from backup_kit import WITH_DOUBTS, back_up, owned_values
from scenario import DAY, START, data_node, shard_load

HIDDEN = data_node.Settings(quick_handoff=True, auth=True, extra={"http": {"pprof-auth-enabled": True}})


def add_file(cluster: scenario.Cluster, number: int, days: int = 1) -> None:
    """Gives each copy one more file, of another size than the earlier ones."""
    for day in range(days):
        cluster.data[0].write("db", data_node.points(10 * number, START + day * DAY, measurement=f"m{number}"),
                              consistency="all")
    for shard, owners in cluster.shards("db").items():
        for owner in owners:
            assert owner.flush_shard(shard)


@contextlib.contextmanager
def cluster_with_files(nodes: int = 1, days: int = 1) -> Iterator[scenario.Cluster]:
    """Each node has a copy of each shard, with three files."""
    with scenario.Cluster(size=1).form() as cluster:
        cluster.join_data(nodes, data_node.Settings(quick_handoff=True))
        cluster.create_database("db")
        for number in (1, 2, 3):
            add_file(cluster, number, days)
        yield cluster


def restart_without_files(node: data_node.DataNode, shard: int) -> None:
    """The node opens the shard as if reading its directory had failed."""
    node.stop()
    hidden = disk_kit.files_of(node, "db", shard, ".tsm") if scenario.REAL else []
    for path in hidden:
        os.rename(path, path + ".hidden")
    if not scenario.REAL:
        disk_kit.miss_files_once(node)
    node.start()
    assert node.shards()[shard]["size"] < 32
    for path in hidden:
        os.rename(path + ".hidden", path)


class CutStreams(unittest.TestCase):
    def test_a_node_without_file_descriptors_is_a_doubt_and_the_next_backup_is_whole(self) -> None:
        with cluster_with_files() as cluster:
            (node,), (shard,) = cluster.data, cluster.shards("db")
            earlier = back_up(cluster).values()
            add_file(cluster, 4)
            # The leader opens one lasting connection before it marks the disk. That must not take the last descriptor.
            scenario.pc.wait_for("the leader has marked the disk", node.markers, 60, 0.2)
            time.sleep(1)  # The node closes the test's connections, and shows no sign of that.
            with disk_kit.one_free_descriptor(node):
                doubted = back_up(cluster, status=WITH_DOUBTS)
            # A connection of the leader can take a real node's last descriptor, which then accepts no other.
            cause = "(file descriptors|timed out)" if scenario.REAL else "file descriptors"
            self.assertRegex(doubted.doubts[shard][0], f"{node.tcp}.*{cause}")
            self.assertEqual(doubted.values(), earlier)
            self.assertEqual(back_up(cluster).values(), owned_values(cluster, "db"))

    def test_a_copy_that_sends_a_prefix_is_replaced_by_the_other(self) -> None:
        if scenario.REAL:
            self.skipTest("only the fault sweep can cut a real node's stream after a file")
        with cluster_with_files(nodes=2) as cluster:
            expected = owned_values(cluster, "db")
            for files, node in enumerate(cluster.data, 1):
                disk_kit.cut_streams(node, files)
                saved = back_up(cluster, name=node.name, status=None)
                disk_kit.cut_streams(node, None)
                self.assertEqual(saved.values(), expected)
                self.assertTrue(all(node.tcp in reasons[0] for reasons in saved.doubts.values()), saved.doubts)
            for node in cluster.data:
                disk_kit.cut_streams(node, 2)
            self.assertEqual(back_up(cluster, status=WITH_DOUBTS).manifest["files"], [])

    def test_a_cut_stream_does_not_hide_a_change_that_keeps_the_size(self) -> None:
        with cluster_with_files() as cluster:
            (node,), (shard,) = cluster.data, cluster.shards("db")
            back_up(cluster)
            # A real node does not count a new tombstone in the size. The fake does, so it gets none.
            statement = f"DELETE FROM m3 WHERE time = {START}" if scenario.REAL else "DELETE FROM m9"
            node.bypassed().query(statement, "db")
            with disk_kit.one_free_descriptor(node):
                # The delete starts a compaction on a real node, which can free further descriptors.
                saved = back_up(cluster, status=None if scenario.REAL else WITH_DOUBTS)
            expected = owned_values(cluster, "db")
            self.assertTrue(list(saved.doubts) == [shard] or saved.values() == expected)
            self.assertEqual(back_up(cluster).values(), expected)

    def test_a_copy_that_has_opened_without_its_files_is_a_doubt_until_a_restart(self) -> None:
        with cluster_with_files() as cluster:
            (node,), (shard,) = cluster.data, cluster.shards("db")
            for number in (4, 5):  # The directory's first backup, and a later one.
                add_file(cluster, number)
                expected = owned_values(cluster, "db")
                cluster.wait_files_recorded(node, shard)
                restart_without_files(node, shard)
                self.assertRegex(" ".join(back_up(cluster, status=WITH_DOUBTS).doubts[shard]),
                                 "without its files.*restart it")
                disk_kit.restart(node)
                self.assertEqual(back_up(cluster).values(), expected)

    def test_the_other_owner_is_read_instead_and_the_copy_is_not_flushed(self) -> None:
        with cluster_with_files(nodes=2) as cluster:
            (sound, faulty), (shard,) = cluster.data, cluster.shards("db")
            cluster.wait_files_recorded(faulty, shard)
            restart_without_files(faulty, shard)
            for node in cluster.data:
                node.write_shard("db", shard, data_node.points(1, START + 1, measurement="m1"))
            saved = back_up(cluster, status=None)
            disk_kit.restart(faulty)
            self.assertEqual(saved.values(), sound.read_shard("db", shard))
            self.assertEqual(faulty.read_shard("db", shard), sound.read_shard("db", shard))


class HiddenStatistics(unittest.TestCase):
    def test_an_unconfirmed_archive_is_reported_and_neither_reused_nor_a_reason_to_prune(self) -> None:
        with scenario.Cluster(size=1).form() as cluster:
            (node,) = cluster.join_data(1, HIDDEN)
            node.query("CREATE USER ann WITH PASSWORD 'word' WITH ALL PRIVILEGES")
            node.credentials = ("ann", "word")
            cluster.create_database("db")
            add_file(cluster, 1)
            (shard,) = cluster.shards("db")
            at_rest = back_up(cluster, status=WITH_DOUBTS)
            self.assertEqual((at_rest.answer["unconfirmed"], at_rest.manifest["files"][0]["proof"]), ([], "stream"))

            # Only the statistics can confirm that a copy has no files.
            scenario.delete(node, "DROP MEASUREMENT m1", "db")
            scenario.pc.wait_for("the file is gone", lambda: not disk_kit.files_of(node, "db", shard, ".tsm"))
            for _ in range(2):
                saved = back_up(cluster, "-keep", "1", status=WITH_DOUBTS)
                self.assertEqual((saved.answer["unconfirmed"], saved.answer["copied"]),
                                 ([{"node": node.tcp, "shards": [shard]}], 1))
                self.assertEqual((saved.manifest["unconfirmedNodes"], saved.manifest["files"][0]["proof"]),
                                 ([node.tcp], "none"))
                self.assertRegex(saved.warnings, f"may lack points of shard {shard}: .*{node.tcp}.*-data-user")
                self.assertNotIn("debug-user", saved.warnings)
                self.assertTrue(os.path.exists(at_rest.answer["path"]))

            password = os.path.join(cluster.root, "password")
            with open(password, "w", encoding="utf-8") as file:
                file.write("word")
            saved = back_up(cluster, "-keep", "1", "-data-user", "ann", "-data-pwd-file", password)
            self.assertEqual((saved.answer["unconfirmed"], len(saved.answer["pruned"])), ([], 2))

    def test_a_copy_under_writes_is_confirmed_by_the_statistics(self) -> None:
        with cluster_with_files() as cluster, shard_load.Load(cluster.data, "db") as load:
            for _ in range(3):
                load.wait_for(50)
                acknowledged = set(load.acknowledged.copy())
                saved = back_up(cluster)
                self.assertEqual({entry["proof"] for entry in saved.manifest["files"]}, {"stream"})
                self.assertLessEqual(acknowledged, shard_load.versions_in(saved.values()).keys())


class EarlierReleases(unittest.TestCase):
    def test_an_archive_without_a_proof_is_copied_once(self) -> None:
        for nodes in (1, 2):
            with cluster_with_files(nodes, days=3) as cluster:
                for in_journal in (False, True):
                    with self.subTest(nodes=nodes, in_journal=in_journal):
                        self.check_reuse(cluster, in_journal)

    def check_reuse(self, cluster: scenario.Cluster, in_journal: bool) -> None:
        name = f"backups-{in_journal}"
        earlier = back_up(cluster, name=name)
        empty, short, _ = earlier.manifest["files"]
        earlier.replace_archive(empty, {})
        earlier.replace_archive(short, dict(sorted(earlier.files_of(short).items())[:2]))
        earlier.as_earlier_release(in_journal)
        saved = back_up(cluster, name=name)
        self.assertEqual((saved.values(), saved.answer["copied"]), (owned_values(cluster, "db"), 3))
        self.assertEqual({entry["proof"] for entry in saved.manifest["files"]}, {"stream"})
        self.assertEqual(back_up(cluster, name=name).answer["copied"], 0)


if __name__ == "__main__":
    scenario.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""What verifies can be restored, and a shard that cannot be loaded need not cost the others."""
import contextlib
import json
import os
import pathlib
import unittest
from collections.abc import Iterator

import disk_kit
import restore_kit as kit
import scenario
from backup_kit import WITH_DOUBTS, back_up, owned_values
from scenario import DAY, START, data_node
from status_kit import wait_status

FLOATS = {(b"t,host=a", b"x", START + n): n + 0.5 for n in range(50)}
INTEGER = {(b"t,host=b", b"x", START): 7}


@contextlib.contextmanager
def cluster_with_types(*odd_lines: str) -> Iterator[scenario.Cluster]:
    """In the first of two shards, the first node has FLOATS, and each further node one of the lines."""
    with scenario.Cluster(size=1).form() as cluster:
        first, *others = cluster.join_data(1 + len(odd_lines), kit.index_settings("inmem"))
        kit.fill(cluster, "db", copies=len(cluster.data))
        shard = min(cluster.shards("db"))
        first.write_shard("db", shard, [f"t,host=a x={value} {when}" for (_, _, when), value in FLOATS.items()])
        for node, line in zip(others, odd_lines, strict=True):
            node.write_shard("db", shard, [f"{line} {START}"])
        yield cluster


def restore_as(name: str, directory: str, *flags: str) -> tuple[str, ...]:
    return "restore", "-y", "-db", "db", "-newdb", name, *flags, directory


def without(values: dict, *others: dict) -> dict:
    return {place: value for place, value in values.items() if not any(place in other for other in others)}


class TwoTypes(unittest.TestCase):
    def test_each_type_is_saved_and_can_be_restored(self) -> None:
        with cluster_with_types("t,host=b x=7i", "t,host=c x=true") as cluster:
            boolean = {(b"t,host=c", b"x", START): True}
            back_up(cluster, status=WITH_DOUBTS)
            saved = back_up(cluster, "-keep", "1", status=WITH_DOUBTS)
            (reasons,) = saved.doubts.values()
            self.assertRegex(reasons[0], '^field "x" of measurement "t" .* float .*-set-aside integer or boolean')
            self.assertEqual(len(list(pathlib.Path(saved.directory).glob("*.tar.gz"))), 4)
            self.assertIn("intact", cluster.must("backup", "-verify", saved.directory))

            self.assertIn("-set-aside integer", cluster.must(*restore_as("copy", saved.directory)))
            self.assertEqual(kit.values_of(cluster, "copy"), without(owned_values(cluster, "db"), INTEGER, boolean))
            for kind, expected in (("integer", INTEGER), ("boolean", boolean)):
                cluster.must(*restore_as(kind, saved.directory, "-set-aside", kind))
                self.assertEqual(kit.values_of(cluster, kind), expected)
            for status, text, words in ((1, "no string values", restore_as("s", saved.directory, "-set-aside=string")),
                                        (2, "must be float", restore_as("s", saved.directory, "-set-aside=int")),
                                        (2, "needs -db", ("restore", "-set-aside=integer", saved.directory))):
                done = cluster.ctl(*words)
                self.assertEqual((done.returncode, text in done.stderr), (status, True), done.stderr)
            if scenario.REAL:  # As docs/restore.md advises.
                cluster.data[0].query('SELECT x * 1.0 AS x INTO copy..t FROM "integer"..t GROUP BY *', "copy")
                scenario.pc.wait_for("the value is copied", lambda: cluster.data[0].query(
                    "SELECT sum(x) FROM t", "copy")[0]["sum"] == sum(FLOATS.values()) + 7)

    def test_an_archive_of_an_earlier_release_is_found_and_can_be_left_out(self) -> None:
        with cluster_with_types("t,host=b x=7i") as cluster:
            saved = back_up(cluster, status=WITH_DOUBTS)
            mixed, _ = saved.manifest["files"]
            (integers,) = saved.files_of(mixed["setAside"][0]).values()
            saved.replace_archive(mixed, saved.files_of(mixed) | {f"db/rp/{mixed['shardID']}/99-1.tsm": integers})
            saved.as_earlier_release()
            before = cluster.metadata()
            for words in (("backup", "-verify", saved.directory), restore_as("copy", saved.directory, "-dry-run"),
                          restore_as("copy", saved.directory)):
                done = cluster.ctl(*words)
                self.assertEqual(done.returncode, 1)
                self.assertIn(f'{mixed["fileName"]}: field "x" of measurement "t" has float and integer', done.stderr)
                self.assertEqual("-skip-errors" in done.stderr, words[0] == "restore")
            self.assertEqual(cluster.metadata(), before)

            for flags in (["-dry-run"], []):
                done = cluster.ctl(*restore_as("copy", saved.directory, "-skip-errors", "-o", "json", *flags))
                (missing,) = json.loads(done.stdout)["missing"]
                self.assertEqual((done.returncode, missing["shard"], missing["database"], missing["start"]),
                                 (3, mixed["shardID"], "db", "2023-11-14T00:00:00Z"))
            self.assertEqual(kit.values_of(cluster, "copy"), {
                place: value for place, value in owned_values(cluster, "db").items() if place[2] >= START + DAY})


class SkippedShards(unittest.TestCase):
    def test_damaged_and_missing_archives_are_named_and_leave_no_copy(self) -> None:
        with scenario.Cluster(size=1).form() as cluster:
            cluster.join_data(2, kit.index_settings("inmem"))
            kit.fill(cluster, "db", days=3)
            saved = back_up(cluster)
            self.assertIn("Restored", cluster.must(*restore_as("whole", saved.directory, "-skip-errors")))
            kit.kill_at(cluster, "finish", "before", *restore_as("copy", saved.directory))
            damaged, absent, intact = saved.manifest["files"]
            archive = pathlib.Path(saved.directory, damaged["fileName"])
            archive.write_bytes(archive.read_bytes()[:-9])
            os.remove(os.path.join(saved.directory, absent["fileName"]))
            self.assertEqual(cluster.ctl(*restore_as("copy", saved.directory, "-dry-run")).stdout.count("Problem"), 2)
            done = cluster.ctl(*restore_as("copy", saved.directory, "-skip-errors"))
            self.assertEqual(done.returncode, 3, done.stderr)
            for entry in (damaged, absent):
                self.assertRegex(done.stdout, f"Left out shard {entry['shardID']} of db.rp .*{entry['fileName']}")
            self.assertEqual(kit.values_of(cluster, "copy"), cluster.data[0].read_shard("db", intact["shardID"]))

    def test_a_copy_that_a_node_refuses_is_named_and_heal_adds_it(self) -> None:
        with scenario.Cluster(size=1).form() as cluster:
            node = cluster.new_data(data_node.Settings(quick_handoff=True))
            with disk_kit.small_disk(node):
                cluster.must("add-data", node.start().tcp)
                cluster.join_data(1, data_node.Settings(quick_handoff=True))
                kit.fill(cluster, "db", days=1)
                directory = kit.back_up(cluster)

                def fill_the_disk(step: str, moment: str, _: object) -> None:
                    """A restore refuses to begin if a gateway has already reported a full disk."""
                    if (step, moment) == ("begin", "after"):
                        disk_kit.fill(node)
                with kit.intercepted(cluster, fill_the_disk, *restore_as("copy", directory)) as tool:
                    _, errors = tool.communicate(timeout=120)
                self.assertEqual(tool.returncode, 1)
                self.assertRegex(errors, f"{node.tcp}.*disk is full.*file descriptors\n.*-skip-errors")
                done = cluster.ctl(*restore_as("copy", directory, "-skip-errors", "-o", "json"))
                self.assertEqual((done.returncode, [each["node"] for each in json.loads(done.stdout)["missing"]]),
                                 (3, [node.tcp]))
                self.assertEqual(owned_values(cluster, "copy"), owned_values(cluster, "db"))
                disk_kit.free(node)
                wait_status(cluster, "the gateway reports the free space", lambda found: any(
                    disk["address"] == node.tcp and disk.get("free", 0) > 2**20 for disk in found["disks"]))
                cluster.must("heal", "-y", "-wait", "60s")
                self.assertEqual(kit.values_of(cluster, "copy"), owned_values(cluster, "db"))


if __name__ == "__main__":
    scenario.main()

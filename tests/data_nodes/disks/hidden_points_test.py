# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Shard jobs keep the points that a node's files hold and its index does not show, and hide none themselves.

Most shards have one replica, because a job would take the hidden points from another one.
"""
import os
import pathlib
import time

import disk_kit
import scenario
import volume_kit
from job_kit import DATABASE, INDEXES, lines, numbers_on
from scenario import DAY, START, pc

SERIES = [f"m,s={number} v={number}i " for number in range(4000)]


class HiddenPoints(volume_kit.VolumeCase):
    def test_a_move_rebuilds_an_emptied_index(self):
        (source,) = self.begin(index="tsi1")
        destination = self.add()
        disk_kit.empty_index(source, DATABASE, 1)
        self.assertEqual(source.bypassed().count(DATABASE), 0)
        self.assert_ends(self.start_move(source, destination))
        self.assert_only_on([destination])
        self.cluster.wait_for_count(DATABASE, 1000)

    def test_a_move_restores_a_field_that_an_old_list_of_fields_lacks(self):
        (source,) = self.begin(index="tsi1")
        source.write(DATABASE, f"late other=1i {START}")
        source.flush_shard(1)
        fields = pathlib.Path(*disk_kit.files_of(source, DATABASE, 1, "fields.idx"))
        older = fields.read_bytes()
        source.write(DATABASE, [f"late v=1i {START + number}" for number in range(100)])
        source.flush_shard(1)
        disk_kit.restart(source, lambda: fields.write_bytes(older))
        self.assertEqual(source.count(DATABASE, "late"), 0)
        destination = self.add()
        self.assert_ends(self.start_move(source, destination))
        self.assertEqual(destination.bypassed().count(DATABASE, "late"), 100)

    def test_the_guards_see_points_behind_an_emptied_index(self):
        for command in ("remove-shard", "remove-data"):
            with self.subTest(command):
                leaving, staying = self.begin(2, index="tsi1")
                leaving.write_shard(DATABASE, 1, lines(range(1000, 1500)))
                disk_kit.empty_index(leaving, DATABASE, 1)
                self.cluster.must(command, leaving.tcp, *(["1"] if command == "remove-shard" else []))
                self.assertEqual((self.owners(), staying.count(DATABASE)), ({staying}, 1500))

    def test_heal_copies_from_an_owner_with_an_emptied_index(self):
        survivor, dead = self.begin(2, index="tsi1")
        disk_kit.empty_index(survivor, DATABASE, 1)
        dead.kill()
        new = self.add()
        self.cluster.wait_down(dead)
        self.assert_ends(self.start("heal"))
        self.assertEqual(new.count(DATABASE), 1000)

    def test_a_drain_keeps_series_that_a_removal_has_hidden(self):
        for index in INDEXES:
            with self.subTest(index):
                (source,) = self.begin(index=index)
                source.write(DATABASE, [line + str(START) for line in SERIES])
                source.write(DATABASE, f"other v=1i {START + DAY}")
                disk_kit.write_during_removal(source, DATABASE, 1, [line + str(START + DAY) for line in SERIES])
                destination = self.add()
                self.tasks(self.start("drain", source.tcp))
                self.assert_only_on([destination], range(4000), shard=2)
                self.assertEqual(destination.bypassed().count(DATABASE), 4000)

    def test_no_copy_is_removed_around_the_start_of_a_group(self):
        for index in INDEXES:
            with self.subTest(index):
                (source,) = self.begin(index=index)
                source.write(DATABASE, [line + str(START) for line in SERIES])
                source.write(DATABASE, f"other v=1i {time.time_ns() + DAY}")
                destination = self.add()
                start = self.let_last_group_start_in(seconds=4)
                job = self.start_move(source, destination)
                pc.wait_for("the group has begun", lambda: time.time_ns() > start + 2 * 10**9)
                self.assertIn(1, source.shards())
                source.write(DATABASE, [line + str(time.time_ns()) for line in SERIES])
                self.assert_ends(job)
                self.assertEqual(source.shard_files(DATABASE, 1), [])
                self.assertEqual(source.count(DATABASE), len(numbers_on(destination)) + 4000)

    def test_odd_names_block_no_refill(self):
        for index in INDEXES:
            with self.subTest(index):
                full, emptied = self.begin(2, index=index)
                odd = ['"m"', "java.lang:type=Memory", "m,_field=x,_measurement=y", r"a\\,b=c", r"a\=b"]
                full.write(DATABASE, [f"{name} v=-1i {START}" for name in odd], consistency="all")
                full.write(DATABASE, lines(range(100), day=1), consistency="all")
                self.cluster.let_the_leader_see()
                disk_kit.restart(emptied, emptied.wipe)
                self.assert_ends(self.wait_for_job())
                for shard, count in ((1, 1005), (2, 100)):
                    self.assertEqual(len(emptied.read_shard(DATABASE, shard)), count)
                    self.assertEqual(emptied.read_shard(DATABASE, shard), full.read_shard(DATABASE, shard))

    def test_a_move_that_would_change_what_queries_show_is_refused(self):
        (source,) = self.begin()
        source.write(DATABASE, f"odd,a#!~#b=c v=1i {START}")
        self.assertIn("#!~#", self.assert_ends(self.start_move(source, self.add()), "refused"))
        self.assert_only_on([source])

    def test_a_damaged_block_stops_the_move_and_harms_no_node(self):
        (source,) = self.begin()
        source.flush_shard(1)
        (path,) = disk_kit.files_of(source, DATABASE, 1, ".tsm")
        source.kill()
        with open(path, "r+b") as file:
            file.seek(9)  # Behind the file's header and the block's checksum: the type of the block.
            file.write(b"\x04")
        source.start()
        destination = self.add()
        self.assertIn(source.tcp, self.assert_ends(self.start_move(source, destination), "refused"))
        self.assertEqual((self.owners(), os.path.exists(path)), ({source}, True))
        self.assertTrue(source.alive() and destination.alive())


if __name__ == "__main__":
    scenario.main()

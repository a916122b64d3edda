#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Files of a stopped server are damaged: bits flipped, ends cut off, sectors lost, files gone. A start finds that and says
which file and what to do, or nothing is missing afterwards. Every byte and every bit is tried below the process by
log_damage_test, file_snapshot_store_test and node_file_test; this is a sample of it with the real program, and the way
back that operators are told.
"""
import os
import random
import re
import shutil
import unittest

import crash_kit as kit
import harness
import process_cluster as pc

#: Of CI, in each file.
ROUNDS = 60
ADVICE = "influxd-ctl add-meta|copy almanac.meta from another server"


def files_of(directory):
    return sorted(os.path.relpath(os.path.join(where, name), directory)
                  for where, _, names in os.walk(directory) for name in names)


def used_bytes(path):
    with open(path, "rb") as f:
        return len(f.read().rstrip(b"\0"))


def flip(path, used):
    at = random.randrange(max(1, used))
    with open(path, "r+b") as f:
        f.seek(at)
        byte = f.read(1)[0]
        f.seek(at)
        f.write(bytes([byte ^ (1 << random.randrange(8))]))
    return "bit flipped at %d" % at


def cut(path, used):
    size = os.path.getsize(path)
    at = random.choice([0, random.randrange(used), random.randrange(size)])
    os.truncate(path, at)
    return "cut to %d bytes" % at


def lose_sector(path, used):
    at = random.randrange(used) // 512 * 512
    with open(path, "r+b") as f:
        f.seek(at)
        f.write(b"\0" * min(512, os.path.getsize(path) - at))
    return "512 bytes at %d are zero" % at


def lose_file(path, _):
    os.unlink(path)
    return "gone"


class CorruptionTest(unittest.TestCase):
    def test_one_server(self):
        with harness.Cluster(size=2, settings=kit.SETTINGS) as cluster:
            original, node = cluster.nodes
            names = self.make(original)
            names_of_files = [n for n in files_of(original.dir) if used_bytes(os.path.join(original.dir, n))]
            refused = harmless = 0
            for number in kit.Rounds(ROUNDS):
                name = names_of_files[number % len(names_of_files)]
                kit.clone(original.dir, node.dir)
                path = os.path.join(node.dir, name)
                what = random.choice([flip, flip, cut, lose_sector, lose_file])
                done = "%s: %s" % (name, what(path, used_bytes(path)))
                if self.is_refused(node, name, done):
                    refused += 1
                    if name != "almanac.meta":
                        continue
                    shutil.copy(os.path.join(original.dir, name), path)   # as it says; now it starts
                    self.assertFalse(self.is_refused(node, name, done))
                else:
                    harmless += 1
                pc.wait_for("%s: all is there" % done, lambda: harness.names_in(harness.state_of(node)) == names, 20)
                node.kill()
            print("%d damaged files: %d refused, %d harmless" % (refused + harmless, refused, harmless), flush=True)
            self.assertGreater(refused, (refused + harmless) // 4)

    def is_refused(self, node, name, done):
        with open(node.log, "wb"):
            pass   # what earlier rounds wrote
        node.start(wait=False)
        pc.wait_for("%s: an end, or a beginning" % done, lambda: not node.alive() or self.has_leader(node), 60)
        if node.alive():
            return False
        self.assertEqual(node.process.returncode, 1, "%s: %s" % (done, node.tail()))
        said = node.tail().strip().split("\n")[-1]
        self.assertRegex(said, "^run: ", done)
        # The only log segment that is gone is "no log any more" in its directory.
        self.assertRegex(said, "%s|%s/raft has no (log|snapshot)" % (
            re.escape(name.split("/")[-1].removesuffix(".sum")), re.escape(node.dir)), done)
        self.assertRegex(said, ADVICE, done)
        return True

    @staticmethod
    def has_leader(node):
        try:
            return bool(node.status()["leader"])
        except (OSError, ValueError, pc.http.client.HTTPException):
            return False

    @staticmethod
    def make(node):
        """Log and snapshots of a stopped server -> the names in its state."""
        node.start(args=["-single-server"])
        client = kit.Client(node)
        for i in range(60):
            client.create_soon("d-%d" % i)
            client.send(kit.filler(9000))
        pc.wait_for("two snapshots", lambda: len(os.listdir(os.path.join(node.dir, "raft", "snapshots"))) == 2, 20)
        client.create_soon("d-last")
        node.stop()
        return client.acknowledged

    def test_of_three_and_the_way_back(self):
        with harness.Cluster(size=3, settings=kit.SETTINGS) as cluster:
            cluster.form()
            victim = cluster.nodes[1]
            with harness.Writers(cluster.nodes, 2) as writers:
                writers.wait_progress(20)
                victim.stop()
                segment = sorted(n for n in files_of(victim.dir) if n.endswith(".seg"))[-1]
                path = os.path.join(victim.dir, segment)
                with open(path, "r+b") as f:
                    f.seek(5000)
                    f.write(b"rot")
                victim.start(wait=False)
                pc.wait_for("the damage is found", lambda: not victim.alive(), 30)
                said = victim.tail().strip().split("\n")[-1]
                for text in (path, "offset", "influxd-ctl remove-meta -force -tcpAddr", "influxd-ctl add-meta"):
                    self.assertIn(text, said)
                writers.wait_progress(20, 40)   # the others go on
                # As it says.
                rest = [n for n in cluster.nodes if n is not victim]
                done = cluster.ctl("remove-meta", "-y", "-force", "-tcpAddr", victim.raft, victim.http, bind=rest[0].http)
                self.assertEqual(done.returncode, 0, done.stderr)
                shutil.rmtree(victim.dir)
                victim.start()
                cluster.add_meta(victim, bind=rest[0].http)
                writers.wait_progress(5, 40)
            cluster.check_whole(acknowledged=writers.acknowledged())


if __name__ == "__main__":
    kit.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Hosts lose their power just after a data node has written a file that it does not sync, on ext4 and on xfs.

With influxd-repair before the start, every acknowledged point returns and the status becomes OK. Without it, the
status names the cause, and the steps of docs/power_cuts.md bring the points back.
"""
import contextlib
import dataclasses
import functools
import os
import shutil
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

import job_kit
import power_kit
import scenario
import status_kit
from operator_kit import DATABASE
from power_kit import mounts
from scenario import pc

POINTS = 800
MARKER = "_almanac"
PATIENCE = 150


def manifests(database):
    return f"data/{database}/*/*/index/*/MANIFEST"


class NothingEmptied(AssertionError):
    """The files were saved before the cut, as they are if any process on this machine calls sync()."""


def until_the_cut_strikes(case):
    @functools.wraps(case)
    def repeated(self):
        for _ in range(2):
            with contextlib.suppress(NothingEmptied):
                return case(self)
            self.doCleanups()
        return case(self)
    return repeated


class Kit(unittest.TestCase):
    def setUp(self):
        self.folder = self.enterContext(tempfile.TemporaryDirectory())

    def test_a_cut_empties_a_file_unless_it_was_synced_or_written_back(self):
        for kind in (mounts.Ext4, mounts.Xfs):
            with self.subTest(kind), kind(self.folder + "/disk", power_kit.DISK_MEGABYTES, self.folder) as disk:
                old, synced, young = (Path(disk.where, name) for name in ("old", "synced", "young"))
                old.write_bytes(b"old")
                power_kit.write_back(disk, age=0)
                with synced.open("wb", buffering=0) as file:
                    file.write(b"synced")
                    os.fsync(file.fileno())
                young.write_bytes(b"young")
                power_kit.write_back(disk)
                disk.cut_power()
                disk.power_on()
                self.assertEqual([path.read_bytes() for path in (old, synced, young)], [b"old", b"synced", b""])

    def test_a_disk_shuts_down_only_its_own_image(self):
        for outer in (mounts.Ext4(self.folder + "/loop", 64, self.folder), mounts.Tmpfs(self.folder + "/other", 1)):
            with outer, mounts.Ext4(outer.where + "/inner", 64, self.folder) as inner:
                inner.unmount()
                self.assertRaisesRegex(RuntimeError, "refusing to shut down", inner.cut_power)
                self.assertEqual(Path(outer.where, "file").write_bytes(b"alive"), 5)


class Cuts:
    """The cases. A subclass chooses the file system, and whether the script runs before each start."""

    file_system: type[mounts.Image]
    has_script: bool

    def begin(self, copies, members=3, settings=None, refills=True):
        self.cluster = self.enterContext(power_kit.Cluster(self.file_system))
        for server in () if refills else self.cluster.nodes:
            server.environment["INFLUXDB_SHARDS_AUTO_REFILL"] = "false"
        self.cluster.form()
        self.hosts, self.first = self.cluster.hosts, self.cluster.data[0]
        for node in self.cluster.data:
            node.settings = dataclasses.replace(node.settings, extra=settings or {})
            node.start(wait=False)
        for node in self.cluster.data:
            node.wait_up(PATIENCE)
        for node in self.cluster.data[:members]:
            self.cluster.must("add-data", node.tcp)
        self.cluster.create_database(DATABASE, copies)
        self.settle()

    def settle(self):
        self.cluster.let_the_leader_see()
        self.cluster.write_back()

    def write(self):
        self.first.write(DATABASE, job_kit.lines(range(POINTS)), consistency="all")

    def owners(self, database=DATABASE):
        (owners,) = self.cluster.shards(database).values()
        return [host for host in self.hosts if host.node in owners]

    def begin_with_an_only_replica(self):
        self.begin(copies=1)
        self.write()
        self.settle()
        return self.owners()[0]

    def cut(self, hosts, emptied, victims=None, is_brief=False):
        """Cuts and boots the hosts. The cut must empty files with the pattern `emptied` on each victim."""
        cut_at = time.time()
        self.cluster.cut(*hosts)
        for host in victims or hosts:
            if not host.blank_files(emptied):
                ages = [round(cut_at - path.stat().st_mtime) for path in Path(host.node.root).glob(emptied)]
                raise NothingEmptied(f"{host.node.name}: {emptied}, with ages of {ages} s")
        for host in hosts if self.has_script else ():
            self.assertNotIn("cannot", host.repair())
        if len(hosts) == 1 and not is_brief:
            pc.wait_for("the node is down", lambda: any(
                node["state"] == "down" for node in self.cluster.leader().get_json("/data-nodes")["nodes"]),
                PATIENCE, 1)
        self.cluster.boot(*hosts)

    def wait_status(self, what, holds):
        return status_kit.wait_status(self.cluster, what, holds, PATIENCE, 1)

    def follow_the_advice(self, hosts, database):
        """The status leads to the manual's page, whose steps repair the nodes."""
        def names_the_cause(found):
            return any("docs/power_cuts.md" in cause["advice"] for cause in found["causes"])
        for host in hosts:
            host.node.wait_up(PATIENCE)
        self.assertNotEqual(self.wait_status("the status names the cause", names_the_cause)["verdict"], "ok")
        for host in hosts:
            before = host.blank_files(manifests(database))
            self.assertIn("stop the data node first", host.repair())
            self.assertEqual(host.blank_files(manifests(database)), before)
            host.node.stop()
            host.repair()
            host.node.start(wait=False).wait_up(PATIENCE)

    def assert_whole(self, database=DATABASE):
        def is_written():
            self.first.write(database, job_kit.lines([POINTS]), consistency="all")
            return True
        for node in self.cluster.data:
            node.wait_up(PATIENCE)
        self.cluster.wait_for_count(database, POINTS, PATIENCE)
        pc.wait_for("all owners take a write", is_written, PATIENCE, 0.5)
        (shard,) = self.cluster.shards(database)
        for host in self.owners(database):
            self.assertEqual(sorted(host.node.read_shard(database, shard).values()), list(range(POINTS + 1)))
        self.cluster.let_the_leader_see()
        self.wait_status("the status is OK", lambda found: found["verdict"] == "ok")
        if self.has_script:
            self.assertEqual(self.cluster.must("events", "-action", "data-node.disk", "-o", "json"), "")

    def assert_hidden(self, database=DATABASE):
        self.cluster.wait_for_count(database, 0, PATIENCE)

    @until_the_cut_strikes
    def test_after_a_shards_first_write(self):
        self.begin(copies=3)
        self.write()
        self.cut(self.hosts, manifests(DATABASE))
        if not self.has_script:
            self.assert_hidden()
            self.assertRaisesRegex(scenario.data_node.RequestError, "MANIFEST", self.write)
            self.follow_the_advice(self.hosts, DATABASE)
        self.assert_whole()

    @until_the_cut_strikes
    def test_after_a_restore(self):
        self.begin(copies=2)
        self.write()
        self.cluster.must("backup", self.cluster.root + "/backup")
        self.settle()
        self.cluster.must("restore", "-y", "-db", DATABASE, "-newdb", "copy", self.cluster.root + "/backup")
        self.cut(self.hosts, manifests("copy"), self.owners("copy"))
        if not self.has_script:
            self.assert_hidden("copy")
            self.follow_the_advice(self.owners("copy"), "copy")
        self.assert_whole("copy")

    @until_the_cut_strikes
    def test_after_an_only_replica_was_copied_and_removed(self):
        source = self.begin_with_an_only_replica()
        destination = self.hosts[source.number - 1]
        self.cluster.must("copy-shard", source.node.tcp, destination.node.tcp, "1")
        self.cluster.must("remove-shard", source.node.tcp, "1")
        self.cut([destination], manifests(DATABASE))
        if not self.has_script:
            self.assert_hidden()
            self.follow_the_advice([destination], DATABASE)
        self.assert_whole()

    def cut_after_a_new_marker(self, host, earlier, is_brief=False):
        pc.wait_for("the marker is replaced", lambda: (now := host.node.markers()) and not now & earlier, PATIENCE, 0.1)
        self.cut([host], manifests(MARKER), is_brief=is_brief)
        if not self.has_script:
            self.wait_status("the shard counts as lost", lambda found: "shards-lost" in status_kit.codes(found))
            self.follow_the_advice([host], MARKER)
            self.cluster.must("give-up-shards", "-y", "1")  # The disk stays recorded as an old one.

    @until_the_cut_strikes
    def test_after_maintenance_start(self):
        host = self.begin_with_an_only_replica()
        earlier = host.node.markers()
        self.cluster.must("maintenance", "start", host.node.tcp, "-delay", "1s", "-force")
        self.cut_after_a_new_marker(host, earlier)
        self.cluster.must("maintenance", "end", host.node.tcp)
        self.assert_whole()

    @until_the_cut_strikes
    def test_after_the_nodes_start(self):
        host = self.begin_with_an_only_replica()
        earlier = host.node.markers()
        host.node.stop()
        host.node.start(wait=False)
        self.cut_after_a_new_marker(host, earlier, is_brief=True)  # It can be back before any ping fails.
        self.assert_whole()

    @until_the_cut_strikes
    def test_after_add_data(self):
        self.begin(copies=3, members=2)
        host = self.hosts[2]
        self.cluster.must("add-data", host.node.tcp)
        self.write()
        self.cut([host], "meta/client.json")
        if not self.has_script:
            self.assertEqual(host.node.process.wait(PATIENCE), 1)
            self.assertIn("open server: EOF", host.node.tail())
            self.assertIn("add-data", host.repair())
            host.node.start(wait=False)
        self.wait_status("the node is detached", lambda found: "data-node-detached" in status_kit.codes(found))
        self.cluster.must("add-data", host.node.tcp)
        self.assert_whole()


class Ext4WithScript(Cuts, unittest.TestCase):
    file_system, has_script = mounts.Ext4, True


class XfsWithScript(Cuts, unittest.TestCase):
    file_system, has_script = mounts.Xfs, True

    @until_the_cut_strikes
    def test_an_index_that_was_being_compacted_is_left_to_buildtsi(self):
        """Only on xfs, because ext4 saves a file that is renamed over another."""
        inspect = Path(scenario.REAL.path).with_name("influx_inspect")
        if not inspect.exists():
            self.skipTest(f"needs {inspect}")
        self.begin(copies=1, settings={"data": {"max-index-log-file-size": 1}})
        self.write()
        (host,) = self.owners()
        index = Path(host.node.data_dir, DATABASE, "rp/1/index")
        pc.wait_for("the index is compacted", lambda: list(index.glob("*/*.tsi")), PATIENCE)
        self.cluster.cut(host)
        if not host.blank_files(manifests(DATABASE)):
            raise NothingEmptied(index)
        before = sorted(index.rglob("*"))
        self.assertIn("influx_inspect buildtsi", host.repair())
        self.assertEqual(sorted(index.rglob("*")), before)
        shutil.rmtree(index)
        subprocess.run([inspect, "buildtsi", "-datadir", host.node.data_dir, "-waldir", host.node.root + "/wal",
                        "-database", DATABASE, "-shard", "1"], input=b"y\n", timeout=PATIENCE, check=True)
        self.cluster.boot(host)
        self.assert_whole()


class Ext4WithoutScript(Cuts, unittest.TestCase):
    file_system, has_script = mounts.Ext4, False

    def hide_everything(self, is_brief=False, refills=True):
        """Returns the two owners. The second has one more point, but its marker and its shard fail to open."""
        self.begin(copies=2, members=2, refills=refills)
        healthy, host = sorted(self.hosts[:2], key=lambda each: each.server is not self.cluster.leader())
        earlier = host.node.markers()
        host.node.stop()
        host.node.start(wait=False).wait_up(PATIENCE)
        pc.wait_for("the marker is replaced", lambda: (now := host.node.markers()) and not now & earlier, PATIENCE, 0.1)
        pc.wait_for("both owners take a write", lambda: self.write() is None, PATIENCE)
        host.node.write_shard(DATABASE, 1, job_kit.lines([POINTS]))
        self.cut([host], manifests(MARKER), is_brief=is_brief)
        pc.wait_for("the disk counts as changed", lambda: self.cluster.let_the_leader_see() or self.cluster.must(
            "events", "-action", "data-node.disk", "-o", "json"), 60)
        return healthy.node, host

    def repair_late(self, host):
        host.node.stop()
        self.assertIn("removed", host.repair())
        host.node.start(wait=False).wait_up(PATIENCE)
        self.cluster.let_the_leader_see()

    def ended_jobs(self):
        def ended():
            jobs = self.cluster.leader().get_json("/jobs")["jobs"]
            return all(job["finished"] for job in jobs) and jobs
        return pc.wait_for("the automatic refill ends", ended, PATIENCE, 0.5)

    def assert_heal_is_refused(self, why):
        self.ended_jobs()
        done = self.cluster.ctl("heal", "-y", "-wait", "2m", timeout=PATIENCE)
        self.assertIn(why, " ".join((done.stdout + done.stderr).split()))

    @until_the_cut_strikes
    def test_hidden_shards_take_the_clients_even_after_a_brief_cut(self):
        _, host = self.hide_everything(is_brief=True, refills=False)  # A refill would soon disown the node.
        self.assertEqual(pc.request(self.cluster.leader().http, "GET", f"/data-ready?node={host.node.tcp}")[0], 409)

    @until_the_cut_strikes
    def test_a_hidden_copy_survives_a_refill_before_its_repair(self):
        healthy, host = self.hide_everything()
        self.assertEqual({job["state"] for job in self.ended_jobs()}, {"failed"})
        self.assert_heal_is_refused("failed to open")
        self.repair_late(host)
        self.assert_heal_is_refused("strays merge")
        self.cluster.must("strays", "merge", host.node.tcp, "1", "-y", "-wait", "2m")
        self.assertEqual(healthy.count(DATABASE), POINTS + 1)

    @until_the_cut_strikes
    def test_a_hidden_copy_brings_no_deleted_point_back(self):
        healthy, host = self.hide_everything()
        delete = f"DELETE FROM m WHERE time >= {scenario.START + 500}"
        pc.wait_for("the delete succeeds", lambda: not healthy.bypassed().query(delete, DATABASE), PATIENCE, 0.5)
        self.repair_late(host)
        # After a flush and a restart, no replayed log shows that the points are old.
        host.node.flush_shard(1)
        host.node.stop()
        host.node.start(wait=False).wait_up(PATIENCE)
        self.cluster.let_the_leader_see()
        self.assert_heal_is_refused("strays delete")
        self.assertEqual(healthy.count(DATABASE), 500)


class XfsWithoutScript(Cuts, unittest.TestCase):
    file_system, has_script = mounts.Xfs, False


if __name__ == "__main__":
    power_kit.main()

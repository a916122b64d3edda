# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""An upload whose sender has gone holds up a real node for less than 30 s. One that only pauses continues."""
import contextlib
import dataclasses
import glob
import os
import re
import signal
import subprocess
import time
from pathlib import Path
from unittest import mock

import bucket_kit
import disk_kit
import restore_kit
import scenario
import status_kit
import tls_kit
from job_kit import DATABASE, bulk, is_receiving, lines
from scenario import START, data_node, pc

import s3_server  # In scripts/lib/nodes, which `scenario` has put on the path.

PROMISED_SECONDS = 30
STALL_SECONDS = 45
INDEXING_SECONDS = 70


def is_stopped(process):
    return Path(f"/proc/{process.pid}/stat").read_text().rpartition(")")[2].split()[0] == "T"


class SenderCase(tls_kit.TlsCase):
    def begin_with_tls(self, keys=None, servers=1, uses_gateways=True):
        """The shard has one replica, because a job would also read another one at the low merge-read-rate."""
        if not scenario.REAL:
            self.skipTest("it needs --nodes real")
        self.form(data_node.Settings(quick_handoff=True, announce_interval="300ms"), keys, servers)
        self.cluster.uses_gateways = uses_gateways
        source = self.add()
        self.cluster.create_database(DATABASE, 1)
        source.write(DATABASE, lines(range(1000)))
        return source

    def wait_uploading(self, node, database=DATABASE):
        partial = os.path.join(node.data_dir, database, "rp", "*", "*.tsm.tmp")
        pc.wait_for("the upload runs", lambda: glob.glob(partial), 60, 0.001)


class Leaders(SenderCase):
    def begin_upload(self, uses_gateways=True):
        """It takes 20 s, but the next leader is quick. Returns the job and its destination."""
        source = self.begin_with_tls({"merge-read-rate": "100000", "verify-interval": "0s"}, 3, uses_gateways)
        for server in self.cluster.nodes:
            if server is not self.cluster.leader([each for each in self.cluster.nodes if each.alive()]):
                server.stop()
                del server.environment["INFLUXDB_SHARDS_MERGE_READ_RATE"]
                server.start()
        source.write(DATABASE, bulk())
        source.flush_shard(1)
        destination = self.add()
        self.cluster.create_database("other", 2)
        job = self.start_move(source, destination)
        self.wait_uploading(destination)
        return job, destination

    def assert_upload_ends(self, node, began):
        pc.wait_for("the gateway ends the upload", lambda: node.gateway.refusals("silent-upload") == 1,
                    pc.Exactly(began + PROMISED_SECONDS - time.monotonic()), 0.1)
        node.shards(timeout=began + PROMISED_SECONDS - time.monotonic())
        print(f"the node lists its shards after {time.monotonic() - began:.1f} s")

    def assert_move_ends(self, job, destination):
        self.assert_ends(job, seconds=400)
        self.assert_only_on([destination])
        pc.wait_for("a write to all owners",
                    lambda: destination.write("other", lines(range(10)), consistency="all") is None, 30, 1)

    def test_a_frozen_leader(self):
        job, destination = self.begin_upload()
        leader = self.cluster.leader()
        leader.pause()
        self.assert_upload_ends(destination, time.monotonic())
        leader.resume()
        self.assert_move_ends(job, destination)

    def test_a_leader_whose_host_loses_power(self):
        job, destination = self.begin_upload()
        leader = self.cluster.leader()
        leader.pause()
        began = time.monotonic()
        # No packet of its connections to the node arrives any more, so the kernel cannot close them.
        sockets = subprocess.check_output(["ss", "-Htnp", "dst", destination.tcp], text=True)
        ports = ", ".join(re.findall(rf":(\d+) +\S+ +users:.*pid={leader.process.pid},", sockets))
        rules = f"tcp sport {{ {ports} }} drop; tcp dport {{ {ports} }} drop"
        subprocess.run(["nft", f"table ip cut {{ chain input {{ type filter hook input priority 0; {rules}; }}; }}"],
                       check=True)
        self.addCleanup(subprocess.run, ["nft", "delete table ip cut"], check=True)
        leader.kill()
        self.assertTrue(is_receiving(destination))
        self.assert_upload_ends(destination, began)
        leader.start()
        self.assert_move_ends(job, destination)

    def test_without_a_gateway_status_names_the_job_and_its_advice_frees_the_node(self):
        job, destination = self.begin_upload(uses_gateways=False)
        frozen = self.cluster.leader()
        frozen.pause()
        others = [server for server in self.cluster.nodes if server is not frozen]

        def advice():
            found = self.cluster.leader(others).get_json("/cluster-status?refresh=true", timeout=30)
            return next((each["do"] for each in found["reasons"] if each["code"] == "data-node-hung"), None)
        self.assertRegex(pc.wait_for("the node counts as hung", advice, 90, 1),
                         f"^job {job} has an open copy task.*kill that server if it is frozen.*otherwise restart it")
        frozen.kill()
        pc.wait_for("the upload ends", lambda: not is_receiving(destination), 10, 0.1)

    def test_a_leader_that_sends_no_byte_for_long_keeps_its_upload(self):
        """The leader reads the whole of this file before it sends any, which takes 40 s."""
        source = self.begin_with_tls({"merge-read-rate": "1500", "verify-interval": "0s"})
        source.write(DATABASE, bulk()[:30])
        source.flush_shard(1)
        size = sum(map(os.path.getsize, disk_kit.files_of(source, DATABASE, 1, ".tsm")))
        destination = self.add()
        self.start_move(source, destination)
        pc.wait_for("the upload runs", lambda: is_receiving(destination), 60)
        began = time.monotonic()
        files = pc.wait_for("the upload ends", lambda: disk_kit.files_of(destination, DATABASE, 1, ".tsm"), 200, 0.2)
        self.assertGreater(time.monotonic() - began, PROMISED_SECONDS)
        self.assertEqual((sum(map(os.path.getsize, files)), destination.gateway.refusals("silent-upload")), (size, 0))

    def test_a_node_that_indexes_for_over_a_minute_keeps_its_upload(self):
        source = self.begin_with_tls({"verify-interval": "0s"})
        # The leader waits for a minute, plus a second for each 250 kB of the file's index. This index has 20 MB.
        for first in range(0, 80_000, 5000):
            source.write(DATABASE, [f"wide,s={n:0200} v=1i {START}" for n in range(first, first + 5000)], timeout=120)
        source.flush_shard(1)
        self.settings = dataclasses.replace(self.settings, index="tsi1")   # It indexes more slowly.
        destination = self.add()
        job = self.start_move(source, destination)
        # The node gives the file its name after the archive's end, and removes the marker after the indexing.
        shard = Path(destination.data_dir, DATABASE, "rp", "1")
        file, = pc.wait_for("the node has the archive", lambda: list(shard.glob("*.tsm")), 120, 0.001)
        written, began = file.stat().st_mtime_ns, time.monotonic()
        while time.monotonic() - began < INDEXING_SECONDS:
            destination.pause()
            time.sleep(1)
            destination.resume()
            time.sleep(0.002)
        self.assertTrue((shard / "8.tmp").exists(), "the indexing has ended too early")
        self.wait_job(job, "ends its upload", lambda job: job["tasks"][0]["step"] != "copy")
        self.assertEqual(file.stat().st_mtime_ns, written, "the upload was repeated")
        self.assert_ends(job, seconds=200)
        self.assert_only_on([destination])
        self.assertEqual(destination.bypassed().count(DATABASE, "wide", timeout=120), 80_000)
        self.assertEqual(destination.gateway.refusals("silent-upload"), 0)


class Restores(SenderCase):
    @contextlib.contextmanager
    def uploading_restore(self, uses_gateways):
        """Afterwards the restore must succeed."""
        node = self.begin_with_tls(uses_gateways=uses_gateways)
        for part in range(30):
            node.write(DATABASE, [line.replace("bulk", f"bulk{part}") for line in bulk()])
        directory = restore_kit.back_up(self.cluster, "-data-tls")
        command = [Path(self.cluster.bin_dir, "influxd-ctl"), "-bind", self.cluster.nodes[0].http, "restore", "-y",
                   "-data-tls", "-db", DATABASE, "-newdb", "again", directory]
        # The kernel ignores Ctrl-Z in a group of processes that has no parent in another group of the session.
        with subprocess.Popen(command, env={**os.environ, **pc.CTL_ENVIRONMENT}, process_group=0) as tool:
            try:
                self.wait_uploading(node, "again")
                yield node, tool
                tool.send_signal(signal.SIGCONT)
                self.assertEqual(tool.wait(pc.patiently(120)), 0)
            finally:
                tool.kill()
        self.assertEqual(restore_kit.values_of(self.cluster, "again"), restore_kit.values_of(self.cluster, DATABASE))

    def test_ctrl_z_frees_a_node_without_a_gateway_however_often_it_comes(self):
        with self.uploading_restore(uses_gateways=False) as (node, tool):
            for suspension in range(6):   # A failed upload is attempted only five times.
                tool.send_signal(signal.SIGTSTP)
                pc.wait_for("the tool stops", lambda: is_stopped(tool), 10, 0.01)
                pc.wait_for("the upload ends", lambda: not is_receiving(node), 10, 0.1)
                node.write(DATABASE, lines([0]))
                partial, = glob.glob(os.path.join(node.data_dir, "again", "rp", "*", "*.tsm.tmp"))[:1]
                if suspension == 0:
                    time.sleep(70)   # Longer than the restore's hold, and than the deadlines of its calls.
                if suspension < 5:
                    tool.send_signal(signal.SIGCONT)
                    pc.wait_for("the copy is deleted", lambda path=partial: not os.path.exists(path), 60, 0.001)
                    self.wait_uploading(node, "again")

    def test_a_gateway_ends_the_upload_of_a_frozen_tool(self):
        with self.uploading_restore(uses_gateways=True) as (node, tool):
            tool.send_signal(signal.SIGSTOP)
            self.assertTrue(is_receiving(node))
            node.shards(timeout=PROMISED_SECONDS)
            self.assertEqual(node.gateway.refusals("silent-upload"), 1)

    def test_a_bucket_that_stalls_within_an_archive_holds_up_only_the_restore(self):
        """The tool reads the whole archive before it begins the upload."""
        node = self.begin_with_tls()
        bucket_kit.write_noise(node, 12)   # The tool reads ranges of 7 MiB.
        receiving = []

        def stall(request, send):
            is_later_range = not request.headers.get("range", "bytes=0-").startswith("bytes=0-")
            # The tool also reads the archive to check it, before it opens the restore.
            if is_later_range and not receiving and restore_kit.open_restores(self.cluster):
                for _ in range(STALL_SECONDS):
                    time.sleep(1)
                    receiving.append(any(Path(node.data_dir, "again").glob("rp/*/*.tmp")))
            return send(request)
        with (bucket_kit.gateway(bucket_kit.FakeS3(), stall) as address,
              mock.patch.dict(pc.CTL_ENVIRONMENT, s3_server.variables(f"http://{address}"))):
            self.cluster.must("backup", "-data-tls", bucket_kit.url("slow"))
            self.cluster.must("restore", "-y", "-data-tls", "-db", DATABASE, "-newdb", "again", bucket_kit.url("slow"))
        self.assertEqual((receiving, node.gateway.refusals("silent-upload")), ([False] * STALL_SECONDS, 0))
        self.assertEqual(restore_kit.values_of(self.cluster, "again"), restore_kit.values_of(self.cluster, DATABASE))

    def test_without_a_gateway_status_names_the_restore_of_a_frozen_tool(self):
        with self.uploading_restore(uses_gateways=False) as (_, tool):
            tool.send_signal(signal.SIGSTOP)
            found = status_kit.wait_status(self.cluster, "the node counts as hung",
                                           lambda found: "data-node-hung" in status_kit.codes(found), 150, 1)
            advice, = (each["do"] for each in found["reasons"] if each["code"] == "data-node-hung")
            self.assertRegex(advice, "^restore 1 is open.*continue or kill.*otherwise restart it")


if __name__ == "__main__":
    scenario.isolate()
    scenario.main()

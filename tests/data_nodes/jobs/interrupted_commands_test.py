# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""influxd-ctl is interrupted, or its leader freezes, while a job runs."""
import os
import signal
import subprocess
import time

import job_kit
import operator_kit as kit
import scenario
from scenario import harness, pc


class Interrupts(job_kit.JobCase):
    def spawn(self, *words: str) -> "subprocess.Popen[str]":
        command = [os.path.join(harness.BIN, "influxd-ctl"), "-bind", self.cluster.leader().http, *words]
        # A test in the background inherits an ignored SIGINT.
        signal.signal(signal.SIGINT, signal.default_int_handler)
        tool = self.enterContext(subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                                  stderr=subprocess.PIPE, text=True))
        self.addCleanup(tool.kill)
        return tool

    def interrupt(self, tool: "subprocess.Popen[str]") -> str:
        tool.send_signal(signal.SIGINT)
        self.assertEqual(tool.wait(30), -signal.SIGINT)
        return tool.communicate()[1]

    def begin_removal(self, *flags: str) -> tuple[job_kit.Node, "subprocess.Popen[str]"]:
        leaving, _ = self.begin(copies=2, keys=job_kit.SLOW)
        leaving.write(job_kit.DATABASE, job_kit.bulk(), consistency="all")
        tool = self.spawn("remove-data", *flags, leaving.tcp)
        self.wait_job(1, "starts", lambda job: job["shards-running"])
        return leaving, tool

    def test_ctrl_c_names_the_job_and_cancels_nothing(self) -> None:
        leaving, tool = self.begin_removal()
        time.sleep(pc.patiently(2.5))   # The tool looks for its job once a second.
        self.assertRegex(self.interrupt(tool), r"interrupted; remove-data continues on the server, and then wipes the "
                                               r"node; to stop it, run: influxd-ctl -bind \S+ jobs cancel 1\n\Z")
        follower = self.spawn("jobs", "show", "1", "-wait", "1m")
        assert follower.stdout is not None
        follower.stdout.readline()
        self.assertRegex(self.interrupt(follower),
                         r"^interrupted; job 1 continues; to stop it, run: .* jobs cancel 1\n\Z")
        pc.wait_for("the node is removed", lambda: leaving.tcp not in self.cluster.must("show"), 120, 0.2)

    def test_ctrl_c_during_a_drain_advises_the_command_that_also_ends_the_draining(self) -> None:
        leaving, _ = self.begin(2, job_kit.SLOW)
        leaving.write(job_kit.DATABASE, job_kit.bulk())
        self.add()
        node = leaving.tcp
        tool = self.spawn("drain", node, "-y", "-wait", "1m")
        assert tool.stdout is not None
        next(line for line in tool.stdout if line.startswith("Job 1:"))
        self.assertRegex(self.interrupt(tool), rf"job 1 continues; to stop it, run: .* drain {node} -cancel\n\Z")

    def test_a_cancellation_after_the_disowning_keeps_the_node(self) -> None:
        leaving, tool = self.begin_removal()
        pc.wait_for("the shard is disowned", lambda: leaving not in self.owners(), 120, 0.02)
        self.cluster.must("jobs", "cancel", "1")
        self.assertIn(f"{leaving.tcp} was not removed: job 1 was cancelled", tool.communicate(timeout=120)[1])
        self.assertIn(leaving.tcp, self.cluster.must("show"))

    def test_copy_shard_leaves_a_frozen_leader(self) -> None:
        self.cluster = self.enterContext(kit.Cluster(3, job_kit.SLOW)).form()
        source, _ = self.cluster.join_data(2, kit.QUICK)
        self.cluster.create_database(job_kit.DATABASE)
        source.write(job_kit.DATABASE, job_kit.bulk(), consistency="all")
        (destination,) = self.cluster.join_data(1, kit.QUICK)
        leader = self.cluster.leader()
        tool = self.spawn("copy-shard", source.tcp, destination.tcp, "1")
        self.wait_job(1, "starts", lambda job: job["shards-running"])
        leader.pause()
        self.addCleanup(leader.resume)
        self.assertRegex(tool.communicate(timeout=pc.patiently(30))[1],
                         "has stopped responding.*\n.*may have been applied")
        self.assertEqual(tool.returncode, 1)


if __name__ == "__main__":
    scenario.main()

#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Long commands draw one bar on a terminal, print few lines elsewhere, and say what they wait for."""
import fcntl
import os
import signal
import struct
import termios
import time

import job_kit
import scenario
from scenario import harness

from tool_kit import Terminal, on_terminal, run  # isort: skip

ERASE = "\r\x1b[K"


class Progress(job_kit.JobCase):
    def tool(self, *words: str) -> list[str]:
        return [os.path.join(harness.BIN, "influxd-ctl"), "-bind", self.cluster.nodes[0].http, *words]

    def test_a_move_that_waits_out_its_grace(self) -> None:
        source, other = self.begin(2, {"move-grace": "1m"})
        for node in (source, other):  # Otherwise a size changes, and the check for late writes adds to the 60 %.
            node.flush_shard(1)
        job = self.start_move(source, self.add())
        self.wait_step(job, "catch-up")
        self.assertEqual([self.job(job)[key] for key in ("shards-done", "shards-running", "percent")], [0, 1, 60])
        self.assertIn(" 60% of steps; 0/1, 1 under way ", self.cluster.must("jobs"))

        follow = self.tool("jobs", "show", str(job), "-wait", "50s")
        self.wait_job(job, "waits for its grace", lambda found: found["wait"])
        for words in (["jobs"], ["status"], ["jobs", "show", str(job), "-wait", "600ms"]):
            shown = on_terminal(*self.tool(*words)[1:])
            self.assertRegex(" ".join(" ".join(shown).split()), r"waiting for move-grace, (1m)?\d+s left")
        self.assertLessEqual(max(len(line) for line in shown if line.startswith(("Job", " "))), 80)
        with Terminal(follow, {"TERM": "xterm"}, 80) as terminal:
            self.assertRegex(terminal.expect(" left"), r"done, waiting for move-grace, (1m)?\d+s left")
        with Terminal(follow, {"TERM": "xterm"}) as terminal:
            self.assertRegex(terminal.expect("60%"), r"^\r\x1b\[K\[#+\.+\] ")
            fcntl.ioctl(terminal.ours, termios.TIOCSWINSZ, struct.pack("4H", 24, 30, 0, 0))
            self.assertNotIn("\n", terminal.expect(ERASE + "[###..] "))
            terminal.process.send_signal(signal.SIGINT)
            self.assertEqual(terminal.expect(ERASE), "60% of steps; 0 ..." + ERASE)
            self.assertEqual(terminal.process.wait(30), -signal.SIGINT)
        with Terminal(follow, {"TERM": "dumb"}) as terminal:
            self.assertRegex(terminal.expect("\n"),
                             rf"^Job {job}: 60% of its steps; 0 of 1 shard done, 1 under way, [^\x1b]*$")
        logged = self.cluster.ctl("jobs", "show", str(job), "-wait", "600ms")
        self.assertRegex(logged.stdout, rf"^Job {job}: 60% of its steps; .*\n\Z")

    def test_help_fits_the_terminal_and_keeps_its_words(self) -> None:
        listed = run("help").stdout.split("Which repair")[0].splitlines()
        commands = [line.split()[:1] for line in listed if line.startswith("    ") and line.split()[0] != "help"]
        self.assertIn(["backup"], commands)
        for words, columns in [([], 80), ([], 120), *((command, 80) for command in commands)]:
            shown = on_terminal("help", *words, columns=columns)
            self.assertEqual([line for line in shown if len(line) > columns], [])
            self.assertEqual(" ".join(shown).split(), run("help", *words).stdout.split())

    def test_the_result_replaces_the_bar(self) -> None:
        first, _ = self.begin(copies=2, keys={"move-grace": "300ms"})
        self.assertIn("\nCompared 1 shard: no differences\n", self.cluster.must("entropy", "show"))
        move = self.tool("move-shard", first.tcp, self.add().tcp, "1", "-wait", "50s")
        with Terminal(move, {"TERM": "xterm"}) as terminal:
            terminal.expect("Started job 2\r\n")
            *bars, result = terminal.expect("; done\r\n").split(ERASE)
            self.assertEqual(terminal.process.wait(30), 0)
        self.assertRegex(result, r"^Job 2: 1 of 1 shard, .*; done\r\n\Z")
        self.assertGreater(len(bars), 2)
        for drawn in bars[1:]:
            self.assertRegex(drawn, r"^\[[#.]+\] [^\n]{1,63}\Z")

    def test_remove_shard_says_what_it_waits_for(self) -> None:
        # With this grace, a deletion keeps 30 s away from the start of a shard group.
        first, _ = self.begin(copies=2, keys={"move-grace": "3s"})
        self.cluster.fill(days=1)
        self.cluster.must("truncate-shards", "-force", "-delay", "25s")
        first.write(job_kit.DATABASE, [f"m v=1i {time.time_ns() + 26 * 10**9}"], consistency="all")
        with Terminal(self.tool("remove-shard", first.tcp, "1"), {"TERM": "xterm"}) as terminal:
            self.assertRegex(terminal.expect("\n"),
                             r"^Job 1: \d+% of its steps; 0 of 1 shard done, 1 under way, .*; shard 1: \w")
            # Checks of the handoff queues alternate with that wait, so a line may name either.
            self.wait_job(1, "names the end of its wait", lambda job: "; that risk ends at 2" in job["waiting"])


if __name__ == "__main__":
    scenario.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The advice of `status`: one cause for one fault, and commands that work when an operator pastes them."""
import os
import subprocess
from pathlib import Path

import job_kit
import scenario
from ending_kit import Operator
from job_kit import DATABASE, lines
from scenario import pc
from status_kit import codes, wait_status

LAST_RESORT = "LAST RESORT"


def commands_in(screen):
    return [line.strip() for line in screen.splitlines() if line.startswith("      influxd-ctl ")]


class Advice(job_kit.JobCase):
    def screen(self, *flags):
        """What an operator sees whose flags include a path that a shell would split."""
        secret = Path(self.cluster.root, "the operator's secret")
        secret.write_text("not needed here")
        return self.cluster.ctl("-secret-file", str(secret), "status", *flags).stdout

    def paste(self, command):
        """Runs the line in a shell, and confirms. Only a heal may fail, after it has started what it can."""
        done = subprocess.run(["sh", "-c", command], input="y\n", capture_output=True, text=True, timeout=120,
                              env={**os.environ, "PATH": self.cluster.bin_dir + os.pathsep + os.environ["PATH"]})
        is_partial_heal = "Started job" in done.stdout and "no running owner has a copy" in done.stdout
        self.assertEqual(done.returncode, int(is_partial_heal), command + "\n" + done.stdout + done.stderr)

    def test_two_lost_nodes_are_one_cause_whose_commands_repair_the_cluster(self):
        self.begin(2, {"move-grace": "500ms"})
        nodes = self.cluster.data + [self.add(), self.add()]
        lost = nodes[1:3]
        self.cluster.spread().create_database("single", 1)  # A group must outlive the owners of one of its shards.
        for day in range(1, 20):
            nodes[0].write(DATABASE, lines(range(10), day), consistency="all")
            if set(lost) in map(set, self.cluster.shards(DATABASE).values()):
                break
        nodes[0].write("single", lines(range(64)), consistency="all")
        for node in lost:
            node.kill()
        found = wait_status(self.cluster, "both are down",
                            lambda found: [node["state"] for node in found["data_nodes"]].count("down") == 2)
        self.assertLessEqual({"data-node-down", "shards-unavailable", "shards-under-replicated"}, codes(found))
        (cause,) = found["causes"]
        self.assertEqual(cause["verdict"], "critical")
        self.assertRegex(cause["text"], rf"^data nodes {lost[0].tcp}, {lost[1].tcp} have not responded for at least \d")
        self.assertIn("queries can fail or miss points", cause["impact"])
        owners = [*self.cluster.shards(DATABASE).values(), *self.cluster.shards("single").values()]
        for node, dangerous in zip(lost, cause["dangerous"], strict=True):
            stranded = sum(node in each and set(each) <= set(lost) for each in owners)
            self.assertIn(f"{node.tcp} and the points of {stranded} shard", dangerous["loss"])

        self.assertNotIn("-force", self.screen(), "the nodes may only be rebooting")
        ordinary, last_resort = self.screen("-v").split("Note:")[0].split(LAST_RESORT)
        self.assertNotIn("-force", ordinary)
        self.assertEqual(len(commands_in(last_resort)), 2)
        for command in commands_in(ordinary) + commands_in(last_resort):
            self.paste(command)
        found = wait_status(self.cluster, "the heal ends", lambda found: not found["jobs"], 90)
        self.assertEqual(len(found["data_nodes"]), 2)
        # A shard that has lost both owners now has one, without its points.
        self.assertEqual(codes(found), {"shards-under-replicated"})
        for command in commands_in(self.screen()):
            self.paste(command)
        wait_status(self.cluster, "ok", lambda found: not codes(found), 90)

    def test_after_a_heal_only_the_removal_is_left(self):
        _, lost = self.begin(2, {"move-grace": "500ms"})
        self.add()
        operator = Operator(self.cluster)
        operator.back_up()
        lost.kill()
        wait_status(self.cluster, "it is down", lambda found: "data-node-down" in codes(found))
        self.assertNotIn(LAST_RESORT, self.screen())
        self.cluster.must("heal", "-y", "-wait", "1m")
        self.assertNotIn(lost, self.cluster.shards(DATABASE)[1])
        (removal,) = commands_in(self.screen())
        self.assertIn(f"remove-data -force {lost.tcp}", removal)
        operator.finish({DATABASE: lines(range(1000))}, consents=["remove-data -force"])

    def test_the_strays_of_four_nodes_are_cleared_one_after_another(self):
        """Each merge waits out the grace, so the next command always meets a job on its shard."""
        (owner,) = self.begin(1, {"move-grace": "2s"})
        operator = Operator(self.cluster)
        operator.back_up()
        for number in range(4):
            node = self.add()
            for shard in (1, 70):
                node.write_shard(DATABASE, shard, lines([1000 + number]))
        found = wait_status(self.cluster, "four reasons", lambda found: len(found["reasons"]) == 4)
        self.assertEqual([cause["code"] for cause in found["causes"]], ["stray-copies"])
        commands = commands_in(self.screen())
        self.assertEqual([command.split()[2] for command in commands[1:]], ["merge"] * 4 + ["delete"] * 4)
        for command in commands:
            self.paste(command)
        wait_status(self.cluster, "no stray is left",
                    lambda found: not found["jobs"] and not codes(found), 60)
        self.assertEqual([set(node.shards()) for node in self.cluster.data], [{1}] + [set()] * 4)
        self.assertEqual(job_kit.numbers_on(owner), list(range(1004)))
        operator.finish({DATABASE: lines(range(1004))})

    def test_a_blocked_job_has_no_time_left(self):
        (source,) = self.begin(1, {"move-grace": "500ms", "concurrent-shards": "1", "merge-read-rate": "200000"})
        for day in range(1, 20):
            source.write(DATABASE, lines(range(1000), day))
        source.write(DATABASE, job_kit.bulk(20))   # The last move outlasts the test.
        destination = self.add()
        self.cluster.spread()  # The estimate needs a finished task, and the shards of a whole database finish at once.
        self.cluster.must("drain", source.tcp, "-y")

        def seconds_left():
            (job,) = self.cluster.answer("jobs")["jobs"]
            self.assertEqual(job["state"], "running")
            return job["seconds-left"]
        pc.wait_for("an estimate", seconds_left, 60, 0.1)
        destination.kill()
        pc.wait_for("no estimate", lambda: seconds_left() is None, 30, 0.2)

        def shown_after_grace():
            """A task that had begun its grace before the kill still counts that down."""
            shown = self.cluster.must("jobs", "show", "1")
            return "waiting for move-grace" not in shown and shown
        self.assertNotIn(" left", pc.wait_for("the grace ends", shown_after_grace, 30, 0.2))
        destination.start()
        pc.wait_for("an estimate again", seconds_left, 60, 0.1)


if __name__ == "__main__":
    scenario.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A backup that could not ask the leader for lost shards is named wherever it is used, and is not complete."""
import os
import re

import backup_kit
import disk_kit
import job_kit
import scenario
from job_kit import DATABASE, lines
from scenario import pc
from status_kit import note, status

CAVEAT = "could not ask the leader for lost shards"


class UnaskedLeader(job_kit.JobCase):
    def setUp(self) -> None:
        (self.node,) = self.begin()
        self.cluster.let_the_leader_see()
        self.good = backup_kit.back_up(self.cluster)

    def last_complete(self) -> float:
        metrics = pc.request(self.cluster.leader().http, "GET", "/metrics")[2].decode()
        return float(re.findall(r"^almanac_last_complete_backup_timestamp_seconds (\S+)", metrics, re.MULTILINE)[0])

    def outputs(self, path: str) -> dict[str, str]:
        commands = {"list": ["restore", "-list", path], "verify": ["backup", "-verify", self.good.directory],
                    "restore": ["restore", "-dry-run", "-db", DATABASE, "-newdb", "copy", path]}
        done = {name: self.cluster.ctl(*words) for name, words in commands.items()}
        self.assertEqual({each.returncode for each in done.values()}, {0}, done)
        return {name: each.stdout + each.stderr for name, each in done.items()}

    def test_a_backup_that_missed_a_loss_is_named_and_not_complete(self) -> None:
        complete_at = self.last_complete()
        self.cluster.let_the_leader_see()
        disk_kit.restart(self.node, lambda: self.node.lose_shards(DATABASE))
        pc.wait_for("a write", lambda: not self.node.write(DATABASE, lines(range(2000, 2100))))
        with backup_kit.failing_proxy(self.cluster, "/shard-health", 500) as bind:
            backup = backup_kit.back_up(self.cluster, bind=bind, status=backup_kit.WITH_DOUBTS)
        name = os.path.basename(backup.answer["path"])
        self.assertEqual((len(backup.values()), backup.doubts, backup.answer["may-miss-loss"]), (100, {}, True))
        self.assertEqual(self.last_complete(), complete_at)
        self.assertIn(name, (note(status(self.cluster), "backup-doubts") or {})["text"])

        outputs = self.outputs(backup.directory)
        self.assertIn(f"{name} {CAVEAT}", outputs["list"])
        self.assertIn(f"{name} {CAVEAT}", outputs["restore"])
        self.assertRegex(outputs["verify"], f"{name}: intact.*\n  it {CAVEAT}")
        self.assertEqual({text.count(CAVEAT) for text in outputs.values()}, {1})
        self.assertNotIn(CAVEAT, self.outputs(self.good.answer["path"])["restore"])
        listed = self.cluster.answer("restore", "-list", backup.directory)
        verified = self.cluster.answer("backup", "-verify", backup.directory)["backups"]
        for rows in (listed, verified):
            self.assertEqual([row["may-miss-loss"] for row in rows], [False, True])
        restored = self.cluster.ctl("restore", "-y", "-db", DATABASE, "-newdb", "copy", backup.directory, timeout=120)
        self.assertEqual((restored.returncode, CAVEAT in restored.stdout + restored.stderr), (0, True), restored)

    def test_the_next_backup_that_can_ask_is_complete(self) -> None:
        complete_at = self.last_complete()
        with backup_kit.failing_proxy(self.cluster, "losses=true", 500) as bind:
            backup = backup_kit.back_up(self.cluster, bind=bind, status=backup_kit.WITH_DOUBTS)
        self.assertEqual(self.last_complete(), complete_at)
        merge = self.cluster.ctl("restore", "-merge", "-dry-run", "-db", DATABASE, backup.directory)
        self.assertIn(CAVEAT, merge.stdout + merge.stderr)
        self.assertFalse(backup_kit.back_up(self.cluster).answer["may-miss-loss"])
        self.assertGreater(self.last_complete(), complete_at)
        self.assertIsNone(note(status(self.cluster), "backup-doubts"))


if __name__ == "__main__":
    scenario.main()

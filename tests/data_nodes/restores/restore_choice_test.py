# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""What the tool chooses from its flags and profile: a merge's backup, measurements and times, and the data user."""
import os
import shlex
from pathlib import Path
from unittest import mock

import operator_kit
import restore_kit as kit
import scenario
from backup_kit import back_up
from restore_merge_test import CPU_VALUES, MergeCase, merge, only
from scenario import DAY, START, data_node, pc


class Choice(MergeCase):
    def setUp(self):
        self.cluster = self.enterContext(operator_kit.Cluster(1)).form()

    def begin(self):
        (node,) = self.cluster.join_data(1)
        kit.fill(self.cluster, "db")
        node.write("db", [f"disk used=1 {START}"])
        return node, kit.values_of(self.cluster, "db")

    def test_a_merge_takes_several_measurements_and_times_as_typed(self):
        cluster, (node, saved) = self.cluster, self.begin()
        backup = back_up(cluster)
        for name in ("cpu", "system", "disk"):
            scenario.delete(node, f"DROP MEASUREMENT {name}", "db")
        both = merge(backup.directory, "-measurement", "disk", "-measurement", "cpu")
        self.refused(cluster, 1, "no values for -db db -measurement sistem;.*\ndid you mean system",
                     *both, "-measurement", "sistem")
        self.refused(cluster, 2, "-measurement must not be empty", *both, "-measurement", "")
        self.refused(cluster, 2, "invalid -start: 1699920000", *both, "-start", "1699920000")
        self.assertEqual(kit.values_of(cluster, "db"), {})

        done = cluster.ctl(*both, "-start", "2023-11-14", "-end", "2023-11-15 00:59+01:00")
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        self.assertIn(f"Will read backup {Path(backup.answer['path']).name} with -db db -start 2023-11-14T00:00:00Z "
                      f"-end 2023-11-14T23:59:00Z -measurement cpu -measurement disk\n"
                      f'Will write {CPU_VALUES + 1} values of measurements "cpu", "disk"', done.stdout)
        self.assertEqual(kit.values_of(cluster, "db"), {
            place: value for place, value in (only(saved, b"cpu") | only(saved, b"disk")).items()
            if place[2] < START + DAY})
        for since, is_listed in (("1d", True), ("now()-1h", True), ("2023-11-14", True), ("now()+1w", False)):
            self.assertEqual("restore.merge-finish" in cluster.must("events", "-since", since), is_listed, since)

    def test_a_merge_warns_if_its_backup_was_made_after_the_loss(self):
        cluster, (node, saved) = self.cluster, self.begin()
        full = back_up(cluster)
        node.write("db", [f"disk used=2 {START + 1}"])
        before = back_up(cluster)
        words = merge(full.directory, "-measurement", "cpu", "-measurement", "system")
        self.assertEqual(cluster.ctl(*words, "-dry-run").stderr, "")

        scenario.delete(node, "DROP MEASUREMENT cpu", "db")
        back_up(cluster)
        older = f"older backup {Path(before.answer['path']).name} holds {2 * CPU_VALUES} values of measurement \"cpu\""
        self.refused(cluster, 1, older + ", and the newest only 0", *words)
        node.write("db", [f"cpu,cpu=cpu-total,host=h0 usage_idle=0 {START}"])
        newest = back_up(cluster)
        warning = cluster.ctl(*words, "-dry-run").stderr
        self.assertIn(older + ", and the newest only 1", warning)
        self.assertEqual(cluster.ctl(*words[:-1], "-dry-run", newest.answer["path"]).stderr, "")

        cluster.must(*words[:-1], *shlex.split(warning.split("merge from ")[1]))
        self.assertEqual(only(kit.values_of(cluster, "db"), b"cpu"), only(saved, b"cpu"))
        Path(before.answer["path"]).write_text("damaged")
        warnings = cluster.ctl(*words, "-dry-run").stderr
        self.assertRegex(warnings, f"cannot tell whether .*\n.*older backup {Path(full.answer['path']).name} holds")

    def test_usage_names_what_it_does_not_count(self):
        self.begin()
        directory = back_up(self.cluster).directory
        for words, has_logs in (((), True), (("-db", "db", "-flush"), False), ((directory,), False)):
            self.assertIn("\nNot counted: series files, tsi1 indexes", self.cluster.must("usage", *words))
            left_out = self.cluster.answer("usage", *words)["not-counted"]
            self.assertEqual(("series-files" in left_out, "write-ahead-logs" not in left_out), (True, has_logs))

    def test_a_profile_holds_the_data_user(self):
        cluster = self.cluster
        guarded = {"http": {"pprof-enabled": True, "pprof-auth-enabled": True}}
        (node,) = cluster.join_data(1, data_node.Settings(auth=True, extra=guarded))
        node.query("CREATE USER root WITH PASSWORD 'word' WITH ALL PRIVILEGES")
        node.credentials = ("root", "word")
        kit.fill(cluster, "db")
        self.assertEqual(back_up(cluster, status=3).answer["unseen-queues"], [node.tcp])

        folder = Path(cluster.root, "influxd-ctl")
        folder.mkdir()
        (folder / "right").write_text("word\n")
        (folder / "wrong").write_text("other\n")
        (folder / "profiles.toml").write_text('[whole]\ndata-user = "root"\ndata-pwd-file = "right"\n'
                                              '[half]\ndata-user = "root"\n')
        with mock.patch.dict(pc.CTL_ENVIRONMENT, XDG_CONFIG_HOME=cluster.root, INFLUXD_CTL_PROFILE="whole"):
            backup = back_up(cluster)
            self.assertEqual(backup.answer["unseen-queues"], [])
            cluster.must("usage", backup.directory)
            overridden = back_up(cluster, "-data-user", "root", "-data-pwd-file", os.fspath(folder / "wrong"), status=3)
            self.assertEqual(overridden.answer["unseen-queues"], [node.tcp])
            self.refused(cluster, 1, "both data-user and data-pwd-file", "-profile", "half", "backup", backup.directory)


if __name__ == "__main__":
    scenario.main()

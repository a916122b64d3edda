# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""influxd-ctl backup saves every point or names the shard, copies only what changed, and keeps its directory sound."""
import glob
import json
import os
import shutil
import signal
import ssl
import stat
import subprocess
import unittest
from unittest import mock

import scenario
from backup_kit import WITH_DOUBTS, back_up, metrics, owned_values
from certificate_kit import SECRET, self_signed
from scenario import DAY, START, data_node, pc


def filled(cluster: scenario.Cluster, nodes: int = 2, **shape: int) -> None:
    cluster.form()
    cluster.join_data(nodes, data_node.Settings(quick_handoff=True))
    cluster.create_database("db")
    cluster.data[0].write("db", metrics(**shape), consistency="all")


def files_of(directory: str) -> dict[str, int]:
    return {entry.name: entry.stat().st_size for entry in os.scandir(directory) if entry.name != "almanac.lock"}


class Backups(unittest.TestCase):
    def refused(self, cluster: scenario.Cluster, status: int, text: str, *words: str) -> None:
        done = cluster.ctl(*words)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        self.assertIn(text, done.stderr)

    def test_only_changed_shards_are_copied_and_deletes_are_respected(self) -> None:
        with scenario.Cluster(size=1) as cluster:
            filled(cluster)
            first = back_up(cluster)
            original = owned_values(cluster, "db")
            self.assertEqual((first.values(), len(original), first.answer["copied"]), (original, 3 * 6 * 20 * 4, 3))
            self.assertEqual(back_up(cluster).answer["copied"], 0)
            for node in cluster.data:
                node.stop()
                node.start()
            self.assertEqual(back_up(cluster).answer["copied"], 0)

            cluster.data[0].write("db", f"system,host=h0 load=-1 {START}", consistency="all")
            estimate = json.loads(cluster.must("backup", "-estimate", "-o", "json", first.directory))
            self.assertEqual((estimate["shards"], estimate["copied"]), (3, 1))
            self.assertEqual(back_up(cluster).answer["copied"], 1)
            scenario.delete(cluster.data[0], f"DELETE FROM system WHERE time >= {START + DAY + 10**11}", "db")
            last = back_up(cluster)
            self.assertEqual((last.values(), last.answer["copied"]), (owned_values(cluster, "db"), 2))
            self.assertEqual(len(last.values()), 6 * 30 * 4)
            self.assertEqual(first.values(), original)

            only_meta = json.loads(cluster.must("backup", "-strategy", "only-meta", "-o", "json", first.directory))
            full = back_up(cluster, "-full", "-keep", "1")
            self.assertEqual((full.answer["copied"], len(full.answer["pruned"])), (3, 5))
            self.assertEqual(len(files_of(full.directory)), 3 + 2 + 2)
            self.assertEqual({stat.S_IMODE(entry.stat().st_mode) for entry in os.scandir(full.directory)}, {0o600})
            self.assertEqual(stat.S_IMODE(os.stat(full.directory).st_mode), 0o700)
            for path in (only_meta["path"], os.path.join(full.directory, full.manifest["meta"]["fileName"])):
                self.assertIn("Dry run", cluster.must("restore", "-meta-only-overwrite-force", "-dry-run", path))
            self.assertEqual(cluster.must("events").count("backup.finish"), 6)

    def test_a_selection_is_exact_and_keeps_its_directory(self) -> None:
        with scenario.Cluster(size=1) as cluster:
            filled(cluster)
            cluster.create_database("other")
            cluster.data[0].write("other", data_node.points(8, START), consistency="all")
            cut = back_up(cluster, "-db", "db", "-rp", "rp", "-start", "2023-11-14T00:01:00Z",
                          "-end", "2023-11-15T00:00:10Z")
            self.assertEqual(cut.values(), {place: value for place, value in owned_values(cluster, "db").items()
                                            if START + 6 * 10**10 <= place[2] <= START + DAY + 10**10})
            (shard,) = cluster.shards("other")
            self.assertEqual(back_up(cluster, "-shard", str(shard), name="one").values(),
                             owned_values(cluster, "other"))
            before = files_of(cut.directory)
            self.refused(cluster, 1, "is a backup of -db db -rp rp -start", "backup", cut.directory)
            self.assertEqual(files_of(cut.directory), before)
            absent = os.path.join(cluster.root, "absent")
            for status, text, flags in (
                    (1, "matches -db nope", ["-db", "nope"]), (1, "matches -shard 999", ["-shard", "999"]),
                    (2, "-db must not be empty", ["-db", ""]), (2, "-rp needs -db", ["-rp", "rp"]),
                    (2, "invalid -keep", ["-keep", "0"]), (2, "invalid -rate", ["-rate", "fast"]),
                    (2, "invalid -end", ["-end", "soon"]), (2, "with -keep", ["-verify", "-keep", "1"]),
                    (2, "takes none of", ["-strategy", "only-meta", "-db", "db"]),
                    (1, absent, ["-only-prune", "-keep", "1"]), (1, absent, ["-verify"])):
                self.refused(cluster, status, text, "backup", *flags, absent)
            self.refused(cluster, 1, "leave out -data-tls", "backup", "-data-tls", absent)
            self.assertFalse(os.path.exists(absent))

    def test_diverged_replicas_are_both_saved_and_what_is_unsure_is_a_doubt(self) -> None:
        with scenario.Cluster(size=1) as cluster:
            filled(cluster, days=2)
            one, two = cluster.data
            early, late = sorted(cluster.shards("db"))
            one.write_shard("db", early, [f"m,s=one v=1 {START}"])
            two.write_shard("db", early, [f"m,s=two v=2 {START}"])
            complete = back_up(cluster)
            self.assertEqual(complete.values(), owned_values(cluster, "db"))

            one.write_shard("db", late, [f"m,s=both v=1 {START + DAY}"])
            two.write_shard("db", late, [f"m,s=both v=2 {START + DAY}"])
            for _ in range(2):
                self.assertEqual(list(back_up(cluster, status=WITH_DOUBTS).doubts), [late])

            two.kill()
            one.write("db", f"m,s=queued v=3 {START}")
            doubtful = back_up(cluster, "-keep", "1", status=WITH_DOUBTS)
            self.assertEqual((sorted(doubtful.doubts), doubtful.answer["unseen-queues"]), ([early, late], [two.tcp]))
            self.assertIn((b"m,s=queued", b"v", START), doubtful.values())
            self.assertTrue(os.path.exists(complete.answer["path"]), "the newest backup without doubts was pruned")
            one.kill()
            self.refused(cluster, 1, "no data node responded", "backup", complete.directory)

    def test_a_doubt_concerns_only_its_database(self) -> None:
        with scenario.Cluster(size=1) as cluster:
            filled(cluster, days=1)
            cluster.create_database("sound")
            cluster.data[0].write("sound", f"m v=1 {START}", consistency="all")
            (shard,) = cluster.shards("db")
            for value, node in enumerate(cluster.data):
                node.write_shard("db", shard, [f"m,s=both v={value} {START}"])
            directory = back_up(cluster, status=WITH_DOUBTS).directory
            rows = json.loads(cluster.must("restore", "-list", "-o", "json", directory))
            self.assertEqual({row["database"]: row["doubts"] for row in rows}, {"db": 1, "sound": 0})
            for database in ("db", "sound"):
                plan = cluster.ctl("restore", "-dry-run", "-db", database, "-newdb", "copy", directory)
                self.assertEqual((plan.returncode, "may lack points" in plan.stdout + plan.stderr),
                                 (0, database == "db"), plan)

    def test_a_lost_copy_keeps_its_last_archive(self) -> None:
        with scenario.Cluster(size=1) as cluster:
            filled(cluster, nodes=1, days=1, hosts=1)
            saved = back_up(cluster).values()
            ((shard, (owner,)),) = cluster.shards("db").items()
            owner.wipe_shard(shard)
            for flags in ([], ["-full"]):
                again = back_up(cluster, *flags, status=WITH_DOUBTS)
                self.assertEqual((list(again.doubts), again.values()), ([shard], saved))

    def test_an_interrupted_run_resumes_and_holds_its_directory(self) -> None:
        with scenario.Cluster(size=1) as cluster:
            filled(cluster, nodes=1, days=6)
            directory = os.path.join(cluster.root, "backups")
            with subprocess.Popen([os.path.join(cluster.bin_dir, "influxd-ctl"), "-bind", cluster.nodes[0].http,
                                   "backup", "-rate", "4KB", directory], stdout=subprocess.PIPE, text=True) as tool:
                try:
                    assert tool.stdout is not None
                    next(line for line in tool.stdout if line.startswith("Backing up node"))
                    tool.send_signal(signal.SIGSTOP)
                    self.refused(cluster, 1, "another backup uses the directory", "backup", directory)
                finally:
                    tool.kill()
            self.assertEqual(glob.glob(f"{directory}/*.manifest"), [])
            resumed = back_up(cluster)
            self.assertIn(resumed.answer["copied"], range(1, 6))
            self.assertEqual(resumed.values(), owned_values(cluster, "db"))
            self.assertEqual(len(files_of(directory)), 6 + 2)

    def test_verify_names_each_damaged_file_without_a_cluster(self) -> None:
        with scenario.Cluster(size=1) as cluster:
            filled(cluster, nodes=1, days=2)
            whole = back_up(cluster).directory
            cluster.nodes[0].kill()
            self.assertEqual(cluster.ctl("backup", "-verify", whole).returncode, 0)
            for name in files_of(whole):
                for kind, damage in {"cut": lambda data: data[:-9],
                                     "flipped": lambda data: data[:99] + bytes([data[99] ^ 1]) + data[100:]}.items():
                    copy = shutil.copytree(whole, os.path.join(cluster.root, f"{kind}-{len(name)}-{name[-9:-7]}"))
                    with open(os.path.join(whole, name), "rb") as source, open(os.path.join(copy, name), "wb") as file:
                        file.write(damage(source.read()))
                    self.refused(cluster, 1, name, "backup", "-verify", copy)
                    shutil.rmtree(copy)

    def test_tls_and_authentication(self) -> None:
        if not scenario.REAL:
            self.skipTest("the fake's HTTP port has no TLS")
        with scenario.Cluster(size=1) as cluster:
            certificate, key = self_signed(cluster.root)
            cluster.nodes[0].settings = {
                "https-enabled": True, "https-certificate": certificate, "https-private-key": key,
                "https-ca-certificate": certificate, "data-use-tls": True, "raft-shared-secret": "between the servers",
                "auth-enabled": True, "internal-shared-secret": SECRET}
            with mock.patch.multiple(pc, TLS_CONTEXT=ssl.create_default_context(cafile=certificate),
                                     CTL_FLAGS=["-bind-tls", "-auth-type", "jwt", "-secret", SECRET],
                                     CTL_ENVIRONMENT={"SSL_CERT_FILE": certificate}):
                server = cluster.nodes[0].start(wait=False)
                pc.wait_for("the server listens", lambda: pc.request(server.http, "GET", "/ping"))
                cluster.add_meta(server)
                first, second = cluster.join_data(2, data_node.Settings(
                    meta_tls=True, meta_secret=SECRET, tcp_tls=(certificate, key), http_tls=(certificate, key),
                    auth=True, extra={"http": {"pprof-auth-enabled": True}}))
                first.query("CREATE USER ann WITH PASSWORD 'her password' WITH ALL PRIVILEGES")
                first.credentials = second.credentials = ("ann", "her password")
                pc.wait_for("the second node knows the admin", lambda: second.databases() == [])
                cluster.create_database("db")
                first.write("db", metrics(days=1), consistency="all")
                detected = cluster.ctl("backup", os.path.join(cluster.root, "detected"))
                self.assertEqual(detected.returncode, WITH_DOUBTS, detected.stderr)
                self.assertIn("add -data-user and -data-pwd-file", detected.stderr)
                self.assertIn("name an admin with -data-user", detected.stderr)
                self.assertNotIn("debug-user", detected.stdout + detected.stderr)
                self.assertEqual(len(back_up(cluster, "-data-tls", status=WITH_DOUBTS).answer["unseen-queues"]), 2)
                password = os.path.join(cluster.root, "password")
                with open(password, "w", encoding="utf-8") as file:
                    file.write("her password\n")
                saved = back_up(cluster, "-data-tls", "-data-user", "ann", "-data-pwd-file", password, "-full")
                self.assertEqual(len(saved.values()), 6 * 20 * 4)


if __name__ == "__main__":
    scenario.main()

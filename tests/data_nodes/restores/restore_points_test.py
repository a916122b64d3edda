# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""influxd-ctl restore brings back the points of a backup, and refuses what would harm the cluster."""
import glob
import json
import os
import pathlib
import re
import shlex
import shutil
import ssl
import time
import unittest
from unittest import mock

import restore_kit as kit
import scenario
from certificate_kit import SECRET, self_signed
from scenario import START, data_node, pc


class Restore(unittest.TestCase):
    def refused(self, cluster: scenario.Cluster, status: int, text: str, *words: str) -> None:
        before = cluster.metadata()
        done = cluster.ctl("restore", *words)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        self.assertIn(text, done.stderr)
        self.assertEqual(cluster.metadata(), before)

    def test_a_dropped_database_returns(self) -> None:
        with scenario.Cluster(size=1).form() as cluster:
            first, _ = cluster.join_data(2, kit.index_settings("inmem"))
            kit.fill(cluster, "db")
            older, began = kit.values_of(cluster, "db"), time.time()
            self.assertEqual(len(older), 2 * 6 * 20 * 5)
            directory = kit.back_up(cluster)
            (manifest,) = glob.glob(directory + "/*.manifest")
            first.write("db", f"m v=1 {START}", consistency="all")
            newer = kit.values_of(cluster, "db")
            kit.back_up(cluster)
            metrics = pc.request(cluster.nodes[0].http, "GET", "/metrics")[2].decode()
            (last,) = re.findall(r"^almanac_last_complete_backup_timestamp_seconds (\S+)", metrics, re.MULTILINE)
            self.assertTrue(began <= float(last) <= time.time(), last)
            listed = json.loads(cluster.must("restore", "-list", "-o", "json", directory))
            self.assertEqual([(row["database"], row["shards"]) for row in listed], [("db", 2)] * 2)

            self.refused(cluster, 1, "database db already exists", "-y", directory)
            self.refused(cluster, 1, 'no database "other"', "-y", "-db", "other", directory)
            self.refused(cluster, 2, "need -db", "-y", "-newdb", "x", directory)
            self.refused(cluster, 2, "-db must not be empty", "-y", "-db", "", directory)
            self.refused(cluster, 2, "cannot be the name", "-y", "-db", "db", "-newdb", "../x", directory)
            self.refused(cluster, 2, "-newduration", "-y", "-newduration", "5m", directory)
            self.refused(cluster, 1, "restore 7 is not open", "-y", "-abort", "7")
            kit.drop(cluster, "db")
            self.assertIn("Would create database db with 2 shards", cluster.must("restore", "-dry-run", directory))
            self.check_damage_changes_nothing(cluster, directory)
            self.assertEqual(kit.database_names(cluster), set())

            self.assertIn("Restored 1 database with 2 shards", cluster.must("restore", "-y", directory))
            self.assertTrue(all("db" in node.databases() for node in cluster.data))
            self.assertEqual(kit.values_of(cluster, "db"), newer)
            cluster.must("restore", "-y", "-db", "db", "-rp", "rp", "-newdb", "old one", "-newrp", "p", "-newrf", "1",
                         "-newduration", "5200w", manifest)
            self.assertEqual(kit.values_of(cluster, "old one", "p"), older)
            self.assertEqual([len(owners) for owners in cluster.shards("old one").values()], [2, 2], "the minimum")
            database = cluster.metadata()["Databases"][-1]
            (policy,) = database["RetentionPolicies"]
            self.assertEqual((database["DefaultRetentionPolicy"], policy["ReplicaN"], policy["Duration"]),
                             ("p", 1, 5200 * 7 * scenario.DAY))
            self.assertEqual(kit.unowned_copies(cluster), set())
            self.assertEqual(re.findall(r"(?:backup|restore)\.(?:begin|finish|abort)", cluster.must("events")),
                             ["backup.finish"] * 2 + ["restore.begin", "restore.finish"] * 2)

    def check_damage_changes_nothing(self, cluster: scenario.Cluster, directory: str) -> None:
        copy = pathlib.Path(cluster.root, "damaged")
        for pattern in ("*.tar.gz", "*.meta", "*.manifest"):
            for damage in (lambda data: data[:-20], lambda data: data[:40] + bytes([data[40] ^ 1]) + data[41:]):
                shutil.copytree(directory, copy, dirs_exist_ok=True)
                victim = max(copy.glob(pattern))
                victim.write_bytes(damage(victim.read_bytes()))
                self.refused(cluster, 1, victim.name, "-y", os.fspath(copy))

    def test_another_cluster_gets_the_points_users_and_queries(self) -> None:
        with scenario.Cluster(size=1).form() as old, scenario.Cluster(size=1).form() as new:
            source = old.spread().join_data(3, kit.index_settings("inmem"))[0]
            kit.fill(old, "db")
            old.create_database("empty")
            source.create_continuous_query("empty")
            for user in ("ann", "bob", "cy"):
                source.query(f"CREATE USER {user} WITH PASSWORD 'old'")
            source.query("GRANT READ ON db TO ann")
            source.query("GRANT WRITE ON db TO bob")
            old.must("role", "create", "readers", "ReadData", "-database", "db")
            old.must("role", "add-users", "readers", "cy")
            directory = kit.back_up(old)

            self.refused(new, 1, "no data nodes", "-y", directory)
            first, second, draining = new.join_data(3, kit.index_settings("tsi1"))
            new.must("drain", "-y", "-wait", "1m", draining.tcp)
            first.query("CREATE USER ann WITH PASSWORD 'new'")
            (ann,) = new.metadata()["Users"]
            second.write_shard("foreign", 2, [f"m v=1 {START}"])
            self.refused(new, 1, "holds shard 2", "-y", directory)
            second.wipe_shard(2)

            result = json.loads(new.must("restore", "-y", "-o", "json", directory))
            self.assertEqual((result["databases"], result["kept_users"]), (["db", "empty"], ["ann"]))
            self.assertEqual(kit.values_of(new, "db"), kit.values_of(old, "db"))
            self.assertEqual([set(owners) for owners in new.shards("db").values()], [{first, second}] * 6)
            self.assertEqual(new.metadata()["Users"], [ann, *old.metadata()["Users"][1:]])
            self.assertEqual(new.must("role", "list"), old.must("role", "list"))
            self.assertEqual(new.metadata()["Databases"][1]["ContinuousQueries"],
                             old.metadata()["Databases"][1]["ContinuousQueries"])
            if scenario.REAL:
                self.assertEqual(kit.query_results(draining, "db"), kit.query_results(source, "db"))
            # An overwrite replaces a point only if its series still selects the same shard.
            count = len(kit.values_of(new, "db"))
            first.write("db", kit.telegraf_lines(), consistency="all")
            self.assertEqual(sum(len(owners[0].read_shard("db", shard)) for shard, owners in new.shards("db").items()),
                             count)

    def test_the_rights_of_existing_users_and_roles_are_named_or_restored(self) -> None:
        with scenario.Cluster(size=1).form() as cluster:
            (node,) = cluster.join_data(1)
            kit.fill(cluster, "my db", days=1)
            for user in ("ann", "bob", "cy"):
                node.query(f"CREATE USER {user} WITH PASSWORD 'word'")
            node.query('GRANT READ ON "my db" TO ann')
            node.query('GRANT WRITE ON "my db" TO cy')
            cluster.must("role", "create", "writers", "WriteData", "DropData", "-database", "my db")
            cluster.must("role", "add-users", "writers", "bob")
            directory = kit.back_up(cluster)
            node.query("DROP USER cy")

            def rights() -> list[str]:
                return [cluster.must(kind, "list", "-o", "json") for kind in ("user", "role")]
            before = rights()
            kit.drop(cluster, "my db")
            plan = cluster.must("restore", "-y", "-db", "my db", directory)
            self.assertIn('Will leave out user cy, which had WriteData on database "my db"', plan)
            self.assertNotIn("my db", "".join(rights()))
            commands = re.findall(r"needs -grants, or afterwards: (.*)", plan)
            self.assertEqual(len(commands), 2, plan)
            for command in commands:
                cluster.must(*shlex.split(command)[3:])
            self.assertEqual(rights(), before)

            kit.drop(cluster, "my db")
            cluster.must("restore", "-y", "-grants", "-db", "my db", directory)
            self.assertEqual(rights(), before)
            cluster.must("restore", "-y", "-grants", "-db", "my db", "-newdb", "new", directory)
            self.assertIn({"series": "", "database": "new", "privilege": "READ"}, node.query("SHOW GRANTS FOR ann"))

            kit.drop(cluster, "my db")
            cluster.must("role", "delete", "writers")
            result = json.loads(cluster.must("restore", "-y", "-grants", "-o", "json", directory))
            (left_out,) = result["left_out"]
            self.assertEqual(result["grants"], 1)
            self.assertIn("role add-users writers bob", left_out)
            self.refused(cluster, 1, "only for backups of InfluxDB", "-y", "-unite", directory)

    def test_with_tls_and_authentication_it_needs_an_admin(self) -> None:
        with scenario.Cluster(size=1) as cluster:
            certificate, key = self_signed(cluster.root)
            cluster.nodes[0].settings = {
                "https-enabled": True, "https-certificate": certificate, "https-private-key": key,
                "https-ca-certificate": certificate, "data-use-tls": True, "raft-shared-secret": "between the servers",
                "auth-enabled": True, "internal-shared-secret": SECRET}
            tls = ["-bind-tls", "-ca-file", certificate]
            with mock.patch.multiple(pc, TLS_CONTEXT=ssl.create_default_context(cafile=certificate),
                                     CTL_FLAGS=[*tls, "-auth-type", "jwt", "-secret", SECRET]):
                server = cluster.nodes[0].start(wait=False)
                pc.wait_for("the server listens", lambda: pc.request(server.http, "GET", "/ping"))
                cluster.add_meta(server)
                (node,) = cluster.join_data(
                    1, data_node.Settings(meta_tls=True, meta_secret=SECRET, tcp_tls=(certificate, key)))
                cluster.create_database("db")
                node.write("db", data_node.points(8, START))
                node.query("CREATE USER root WITH PASSWORD 'word' WITH ALL PRIVILEGES")
                node.query("CREATE USER plain WITH PASSWORD 'word'")
                words = ["restore", "-y", "-db", "db", "-newdb", "copy", kit.back_up(cluster, "-data-tls")]
                with mock.patch.object(pc, "CTL_FLAGS", [*tls, "-user", "plain", "-pwd", "word"]):
                    self.assertIn("admin", cluster.ctl(*words).stderr)
                with mock.patch.object(pc, "CTL_FLAGS", [*tls, "-user", "root", "-pwd", "word"]):
                    cluster.must(*words)
            self.assertEqual(node.count("copy"), 8)


if __name__ == "__main__":
    scenario.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A backup by Debian's single-node InfluxDB restores into a cluster, as docs/move_from_single_node.md describes."""
import gzip
import io
import json
import os
import pathlib
import struct
import tarfile
import time
import unittest

import restore_kit as kit
import scenario
from scenario import DAY, START, harness, shard_load

import single_node  # In scripts/lib/nodes, which `scenario` has put on the path.


def one_at_a_time() -> str:
    """Waits for the next second, because the names of backups count seconds. Returns a time for a later -since."""
    time.sleep(1)
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() - 0.5))


def write_lone_tombstone(archive: pathlib.Path, first: int) -> None:
    """An increment of shard 2 that deletes `system` from that time on."""
    keys = [f"system,host=h{host}#!~#{field}".encode() for host in range(6)
            for field in ("n_cpus", "ok", "uptime_format")]
    tombstone = bytes.fromhex("00001504") + gzip.compress(
        b"".join(struct.pack(">I", len(key)) + key + struct.pack(">qq", first, 2**63 - 1) for key in keys))
    member = tarfile.TarInfo("db/rp/2/000000001-000000001.tombstone")
    member.size = len(tombstone)
    with tarfile.open(archive, "w:gz") as tar:
        tar.addfile(member, io.BytesIO(tombstone))


class Writable:
    """Lets shard_load.Load write to a single node."""

    process = None

    def __init__(self, single: single_node.SingleNode) -> None:
        self.single = single

    def write(self, database: str, lines: list[str], consistency: str) -> None:
        self.single.write(database, lines)


class MoveFromSingleNode(unittest.TestCase):
    def test_points_users_and_queries_move_and_deletes_hold(self) -> None:
        with scenario.Cluster(size=1) as cluster, single_node.SingleNode(os.path.join(cluster.root, "one")) as single:
            cluster.form()
            node = cluster.join_data(3, kit.index_settings("tsi1"))[0]
            for database in ("db", "earlier"):
                single.query(f"CREATE DATABASE {database} WITH SHARD DURATION 1d NAME rp")
                single.write(database, kit.telegraf_lines())
            single.query("CREATE USER ann WITH PASSWORD 'word'")
            single.query("GRANT READ ON db TO ann")
            single.query("CREATE CONTINUOUS QUERY cq ON db BEGIN SELECT count(v) INTO c FROM m GROUP BY time(1h) END")
            directory = pathlib.Path(cluster.root, "backup")
            single.back_up(os.fspath(directory))
            time.sleep(1)  # The names of backups count seconds.
            single.query(f"DELETE FROM system WHERE time >= {START + DAY + 10**11}", "db")
            single.back_up(os.fspath(directory), "-database", "db")

            # InfluxDB records no checksum, so only the archive's own reveal this.
            archive = max(directory.glob("*.tar.gz"))
            intact, before = archive.read_bytes(), cluster.metadata()
            tar = gzip.decompress(intact)
            at = tar.index(bytes.fromhex("16d116d101")) + 20
            archive.write_bytes(gzip.compress(tar[:at] + bytes([tar[at] ^ 1]) + tar[at + 1:]))
            self.assertIn(archive.name, cluster.ctl("restore", "-y", os.fspath(directory)).stderr)
            self.assertEqual(cluster.metadata(), before)
            archive.write_bytes(intact)

            dry_run = ("restore", "-dry-run", os.fspath(directory))
            self.assertNotIn("does not list", cluster.ctl(*dry_run).stderr)
            cluster.must("min-replicas", "1")
            self.assertIn("Would keep only one replica of db.rp, earlier.rp, so a lost disk", cluster.must(*dry_run))
            self.assertNotIn("one replica", cluster.must(*dry_run, "-newrf", "1"))
            cluster.must("min-replicas", "2")
            self.assertIn("Would give db.rp, earlier.rp the cluster's minimum of replicas", cluster.must(*dry_run))
            for manifest in directory.glob("*.manifest"):
                text = manifest.read_text()
                edited = json.loads(text)
                removed = edited["files"].pop()["fileName"]
                manifest.write_text(json.dumps(edited))
                self.assertIn(f"{manifest.name} does not list 1 archive of its backup, such as {removed}",
                              cluster.ctl(*dry_run).stderr)
                manifest.write_text(text)

            self.assertIn("Restored 2 databases", cluster.must("restore", "-y", os.fspath(directory)))
            self.assertIn("docs/move_from_single_node.md", cluster.ctl(*dry_run).stderr)
            for database, count in (("db", 6 * (40 * 2 + 30 * 3)), ("earlier", 6 * 40 * 5)):
                expected = {(row["series"], row["host"], field, row["time"]):
                            value.encode() if isinstance(value, str) else value
                            for row in single.query("SELECT * FROM /./", database) for field, value in row.items()
                            if field not in ("series", "cpu", "host", "time") and value is not None}
                self.assertEqual(len(expected), count)
                self.assertEqual({(key.decode().split(",")[0], key.decode().split("=")[-1], field.decode(), when): value
                                  for (key, field, when), value in kit.values_of(cluster, database).items()}, expected)
                self.assertEqual([len(owners) for owners in cluster.shards(database).values()], [2, 2])
            for statement in ("SHOW GRANTS FOR ann", "SHOW CONTINUOUS QUERIES"):
                self.assertEqual(node.query(statement), single.query(statement))
            if scenario.REAL:
                self.assertEqual(kit.query_results(node, "db"), kit.query_results(single, "db"))

            restored = kit.values_of(cluster, "db")
            scenario.delete(node, "DROP MEASUREMENT system", "db")
            cluster.must("restore", "-merge", "-y", "-db", "db", "-measurement", "system", os.fspath(directory))
            self.assertEqual(kit.values_of(cluster, "db"), restored)

    def test_a_full_backup_and_its_increments_move_every_point_under_writes(self) -> None:
        with scenario.Cluster(size=1) as cluster, single_node.SingleNode(os.path.join(cluster.root, "one")) as single:
            node, _ = cluster.form().join_data(2, kit.index_settings("inmem"))
            single.query("CREATE DATABASE db WITH SHARD DURATION 1d NAME rp")
            single.write("db", kit.telegraf_lines())
            directory = os.path.join(cluster.root, "backup")
            with shard_load.Load([Writable(single)], "db", overwrite=True, levels=("one",)) as load:
                since: list[str] = []
                for _ in range(4):
                    load.wait_for(100)
                    began = one_at_a_time()
                    single.back_up(directory, *since)
                    since = ["-since", began]
            one_at_a_time()
            single.back_up(directory, *since)
            # InfluxDB compacts a tombstone away within a second, so the test adds it to the increment.
            first = START + DAY + 10**11
            single.query(f"DELETE FROM system WHERE time >= {first}", "db")
            write_lone_tombstone(max(pathlib.Path(directory).glob("*.s2.tar.gz")), first)

            self.assertNotIn("damaged", cluster.must("backup", "-verify", directory))
            refused = cluster.ctl("restore", "-y", directory)
            self.assertEqual((refused.returncode, refused.stderr.count("-unite")), (1, 2), refused.stderr)
            restored = cluster.ctl("restore", "-unite", "-y", directory)
            self.assertEqual((restored.returncode, restored.stderr), (0, ""))
            values = kit.values_of(cluster, "db")
            self.assertEqual(shard_load.versions_in(values), load.acknowledged)
            self.assertEqual(len(values), 4 * len(load.acknowledged) + 6 * (40 * 2 + 30 * 3))
            if scenario.REAL:
                self.assertEqual(kit.query_results(node, "db"), kit.query_results(single, "db"))
                self.assertCountEqual(*(map(str, each.query("SELECT * FROM load", "db")) for each in (node, single)))
            print(f"{len(load.acknowledged)} points written under 5 backups; {len(values)} values restored")
            kit.drop(cluster, "db")
            cluster.create_database("db")
            self.assertIn(f"Merged {len(values)} values",
                          cluster.must("restore", "-merge", "-unite", "-y", "-db", "db", directory))
            self.assertEqual(kit.values_of(cluster, "db"), values)

            for manifest in sorted(pathlib.Path(directory).glob("*.manifest"))[:-2]:
                manifest.unlink()
            self.assertIn("a backup is missing",
                          cluster.ctl("restore", "-unite", "-db", "db", "-newdb", "gap", "-y", directory).stderr)

    def test_a_corrected_import_into_an_emptied_shard_wins(self) -> None:
        with scenario.Cluster(size=1) as cluster:
            cluster.form().join_data(1)
            directory, single = os.path.join(cluster.root, "backup"), single_node.SingleNode(f"{cluster.root}/one")
            with single:
                single.query("CREATE DATABASE db WITH SHARD DURATION 1d NAME rp")
                for n in range(3):
                    single.write("db", [f"m v=-1 {START + n}"])
                    single.back_up(directory if n == 2 else f"{directory}-flush{n}")
                since = one_at_a_time()
                single.query("DROP MEASUREMENT m", "db")
                scenario.pc.wait_for("no file is left", lambda: not any(pathlib.Path(single.data_dir).rglob("*.tsm")))
            with single:
                single.write("db", [f"m v={n} {START + n}" for n in range(3)])
                one_at_a_time()
                single.back_up(directory, "-since", since)
            cluster.must("restore", "-unite", "-y", directory)
            self.assertEqual(kit.values_of(cluster, "db"), {(b"m", b"v", START + n): n for n in range(3)})
            scenario.delete(cluster.data[0], "DROP MEASUREMENT m", "db")
            cluster.must("restore", "-merge", "-unite", "-y", "-db", "db", directory)
            self.assertEqual(kit.values_of(cluster, "db"), {(b"m", b"v", START + n): n for n in range(3)})

    def test_what_a_backup_lacks_and_what_a_restore_leaves_out_is_named(self) -> None:
        with scenario.Cluster(size=1) as cluster, single_node.SingleNode(os.path.join(cluster.root, "one")) as single:
            cluster.form().join_data(1)
            for database in ("db", "other"):
                single.query(f"CREATE DATABASE {database} WITH SHARD DURATION 1d NAME rp")
                single.write(database, kit.telegraf_lines())
            directory = pathlib.Path(cluster.root, "backup")
            single.back_up(os.fspath(directory), "-shard", "2")
            self.assertIn("intact", cluster.must("backup", "-verify", os.fspath(directory)))
            self.assertRegex(cluster.must("restore", "-list", os.fspath(directory)), r"manifest +db +1 ")

            (meta,) = directory.glob("*.meta")
            meta.write_bytes(with_later_fields(meta.read_bytes()))
            self.assertIn("InfluxDB Enterprise",
                          cluster.ctl("restore", "-meta-only-overwrite-force", "-y", os.fspath(meta)).stderr)
            output = cluster.must("restore", "-y", os.fspath(directory))
            for text in ("leave out shard 1 of the backup", "leave out database other", "PAST LIMIT of 6h0m0s on db.rp",
                         "InfluxDB Enterprise", "which has no archive of shard 1\n"):
                self.assertIn(text, output)
            self.assertNotIn("FUTURE", output)
            self.assertEqual(len(kit.values_of(cluster, "db")), 6 * 20 * 5)

    def test_backups_of_two_servers_are_not_united(self) -> None:
        with scenario.Cluster(size=1) as cluster:
            directory = os.path.join(cluster.root, "backup")
            for name in ("one", "two"):
                with single_node.SingleNode(os.path.join(cluster.root, name)) as single:
                    single.query("CREATE DATABASE db")
                    single.write("db", [f"{name} v=1 {START}"])
                    one_at_a_time()
                    single.back_up(directory)
            self.assertIn("different servers", cluster.ctl("restore", "-unite", "-y", directory).stderr)


def with_later_fields(portable: bytes) -> bytes:
    """Adds InfluxDB 1.12's write limits to each policy (7: none for the future; 8), and a field to the wrapper."""
    wire = harness.wire

    def extend(message: bytes, path: tuple[int, ...]) -> bytes:
        if not path:
            return message + wire.vi(7, 0) + wire.vi(8, DAY // 4)
        return b"".join(wire.vi(number, value) if isinstance(value, int) else
                        wire.ld(number, extend(value, path[1:]) if number == path[0] else value)
                        for number, _, value in wire.fields_of(message))
    return extend(portable, (1, 5, 3)) + wire.ld(6, b"a user")


if __name__ == "__main__":
    single_node.require()
    scenario.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A backup by Debian's single-node InfluxDB restores into a cluster, as docs/move_from_single_node.md describes."""
import gzip
import json
import os
import pathlib
import time
import unittest

import restore_kit as kit
import scenario
from scenario import DAY, START

import single_node  # In scripts/lib, which `scenario` has put on the path.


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
            for manifest in directory.glob("*.manifest"):
                text = manifest.read_text()
                edited = json.loads(text)
                removed = edited["files"].pop()["fileName"]
                manifest.write_text(json.dumps(edited))
                self.assertIn(f"{manifest.name} does not list 1 archive of its backup, such as {removed}",
                              cluster.ctl(*dry_run).stderr)
                manifest.write_text(text)

            self.assertIn("Restored 2 databases", cluster.must("restore", "-newrf", "2", "-y", os.fspath(directory)))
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


if __name__ == "__main__":
    single_node.require()
    scenario.main()

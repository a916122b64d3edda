# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Debian's single-node InfluxDB restores a cluster's backups, and Almanac verifies those of InfluxDB."""
import os
import random
import unittest

import scenario
from backup_kit import WITH_DOUBTS, back_up, metrics
from restore_partial_test import FLOATS, cluster_with_types
from scenario import DAY, START, data_node, pc

import single_node  # In scripts/lib/nodes, which `scenario` has put on the path.

DATABASE = "größe " + "d" * 100


class SingleNode(unittest.TestCase):
    def test_influxdb_restores_the_newest_of_several_backups(self) -> None:
        with scenario.Cluster(size=1) as cluster, single_node.SingleNode(f"{cluster.root}/single") as single:
            cluster.form().spread()  # Each group has two shards, which InfluxDB itself never creates.
            node, _ = cluster.join_data(2, data_node.Settings(quick_handoff=True))
            cluster.create_database(DATABASE, copies=1)
            # The texts fill several gzip members.
            texts = [f'logs,host=h0 text="{random.randbytes(1000).hex()}" {START + n}' for n in range(800)]
            node.write(DATABASE, metrics() + texts, consistency="all")
            back_up(cluster)
            scenario.delete(node, f"DELETE FROM system WHERE time >= {START + DAY + 10**11}", DATABASE)
            node.write(DATABASE, f"system,host=h0 load=-1.5 {START}", consistency="all")
            saved = back_up(cluster)
            single.restore(saved.directory)

            def read_all():
                values = {(f"{row['series']},host={row['host']}".encode(), field.encode(), row["time"]):
                          value.encode() if isinstance(value, str) else value
                          for row in single.query("SELECT * FROM /./", DATABASE) for field, value in row.items()
                          if field not in ("series", "host", "time") and value is not None}
                return values if len(values) == 6 * 30 * 4 + len(texts) else None
            # `influxd restore` returns before the server has opened the last shard.
            restored = pc.wait_for("InfluxDB shows every value", read_all, 30, 0.1)
            self.assertEqual(restored, {place: value for shard, (owner,) in cluster.shards(DATABASE).items()
                                        for place, value in owner.read_shard(DATABASE, shard).items()})

            single.query(f"DELETE FROM system WHERE time = {START}", DATABASE)
            theirs = os.path.join(cluster.root, "theirs")
            single.back_up(theirs)
            self.assertIn("intact", cluster.must("backup", "-verify", theirs))
            for flags in ([], ["-only-prune", "-keep", "1"]):
                self.assertIn("written by another program", cluster.ctl("backup", *flags, theirs).stderr)

    def test_influxdb_restores_a_shard_whose_replicas_differ_in_a_type(self) -> None:
        with cluster_with_types("t,host=b x=7i") as cluster, single_node.SingleNode(f"{cluster.root}/one") as single:
            single.restore(back_up(cluster, status=WITH_DOUBTS).directory)
            pc.wait_for("InfluxDB has the floats",
                        lambda: [row["x"] for row in single.query("SELECT x FROM t", "db")] == list(FLOATS.values()))


if __name__ == "__main__":
    single_node.require()
    scenario.main()

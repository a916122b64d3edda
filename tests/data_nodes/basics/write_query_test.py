# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Points and statements that one data node accepts are visible through every data node."""
import unittest

import scenario
from scenario import DAY, START, data_node, pc


def create_divided(cluster, name):
    """Each node gets a part of the database's series."""
    cluster.create_database(name, copies=1)
    cluster.must("placement", "spread", "-db", name)


class WriteAndQuery(unittest.TestCase):
    def refused(self, call, *args, **options):
        with self.assertRaises(data_node.RequestError) as caught:
            call(*args, **options)
        return caught.exception.status, caught.exception.message

    def test_points_are_counted_through_every_node(self):
        with scenario.Cluster(size=1) as cluster:
            first, second = cluster.form().join_data(2)
            cluster.create_database("two")
            create_divided(cluster, "one")
            for database in ("one", "two"):
                self.assertEqual(first.count(database), 0)
                first.write(database, data_node.points(48, START, DAY // 16), consistency="all")
                cluster.wait_for_count(database, 48)
                # Eight of these replace existing points.
                second.write(database, data_node.points(8, START, DAY // 16) + ["other v=1 1", "m w=1 1", "m v=1 2"],
                             consistency="all")
                cluster.wait_for_count(database, 49)
                self.assertEqual(second.count(database, "other", policy="rp"), 1)
            self.assertEqual(self.refused(first.write, "no", "m v=1 1"), (404, 'database not found: "no"'))
            self.assertEqual(self.refused(first.write, "one", "m v=1 1", policy="no"),
                             (500, "retention policy not found: no"))
            self.assertEqual(self.refused(first.write, "one", "m"), (400, "unable to parse 'm': missing fields"))
            self.assertEqual(self.refused(first.count, "no"), (200, "database not found: no"))

    def test_consistency_levels_with_an_owner_down(self):
        with scenario.Cluster(size=1) as cluster:
            first, second = cluster.form().join_data(2)
            create_divided(cluster, "one")
            cluster.create_database("two")
            second.kill()
            for at, level in enumerate(("any", "one")):
                first.write("two", f"m v=1 {START + at}", consistency=level)
            for at, level in enumerate(("quorum", "all"), 2):
                self.assertEqual(self.refused(first.write, "two", f"m v=1 {START + at}", consistency=level),
                                 (500, "partial write"))
            # With `any`, the queue can acknowledge a point before the local shard has it.
            pc.wait_for("all four points are readable", lambda: first.count("two") == 4, 10)
            first.write("one", data_node.points(8, START), consistency="any")
            self.assertEqual(self.refused(first.write, "one", data_node.points(8, START)), (500, "write failed"))
            self.refused(first.count, "one")

    def test_a_series_lives_in_the_shard_that_its_hash_selects(self):
        with scenario.Cluster(size=1) as cluster:
            nodes = cluster.form().join_data(2)
            create_divided(cluster, "db")
            nodes[0].write("db", [f"m,s=0 v=1 {START}", f"m,s=2 v=1 {START}", f"m,s=1 v=1 {START}"])
            state = scenario.harness.state_of(cluster.nodes[0])
            (group,) = state["Databases"][0]["RetentionPolicies"][0]["ShardGroups"]
            (owner,) = (node["TCPAddr"] for node in state["DataNodes"] if node["ID"] in group["Shards"][0]["Owners"])
            cluster.must("remove-data", "-force", owner)
            (survivor,) = (node for node in nodes if node.tcp != owner)
            pc.wait_for("only the series of the second shard remains", lambda: survivor.count("db") == 1, 15, 0.1)

    def test_metadata_statements(self):
        with scenario.Cluster(size=1) as cluster:
            first, second = cluster.form().join_data(2)
            cluster.create_database("db")
            first.query('CREATE RETENTION POLICY "week" ON "db" DURATION 1w REPLICATION 1 DEFAULT')
            first.query("CREATE USER ann WITH PASSWORD 'secret'")
            first.query("GRANT WRITE ON db TO ann")
            first.query(f"CREATE SUBSCRIPTION s ON db.rp DESTINATIONS ALL 'http://{second.http}'")
            first.create_continuous_query("db")
            pc.wait_for("the other node has the last change", lambda: second.query("SHOW CONTINUOUS QUERIES"))
            for node in (first, second):
                self.assertEqual(node.databases(), ["db"])
                self.assertEqual([list(row.values())[1:] for row in node.query("SHOW RETENTION POLICIES ON db")],
                                 [["rp", "0s", "24h0m0s", 2, False], ["week", "168h0m0s", "24h0m0s", 1, True]])
                self.assertEqual(node.query("SHOW USERS"), [{"series": "", "user": "ann", "admin": False}])
                self.assertEqual(node.query("SHOW GRANTS FOR ann"),
                                 [{"series": "", "database": "db", "privilege": "WRITE"}])
                self.assertEqual(node.query("SHOW SUBSCRIPTIONS"), [
                    {"series": "db", "retention_policy": "rp", "name": "s", "mode": "ALL",
                     "destinations": [f"http://{second.http}"]}])
                self.assertEqual([(row["series"], row["name"]) for row in node.query("SHOW CONTINUOUS QUERIES")],
                                 [("db", "cq")])
            self.assertEqual(self.refused(second.query, "DROP USER nobody"), (200, "user not found"))
            second.query("DROP DATABASE db")
            pc.wait_for("the database is gone", lambda: first.databases() == [])

    def test_users_have_the_privileges_that_were_granted(self):
        with scenario.Cluster(size=1) as cluster:
            (node,) = cluster.form().join_data(1, data_node.Settings(auth=True))
            self.assertEqual(self.refused(node.databases)[0], 403)
            node.query("CREATE USER root WITH PASSWORD 'top secret' WITH ALL PRIVILEGES")
            self.assertEqual(self.refused(node.databases), (401, "unable to parse authentication credentials"))
            node.credentials, reader = ("root", "top secret"), ("reader", "word")
            cluster.create_database("db")
            node.write("db", data_node.points(3, START))
            node.query("CREATE USER reader WITH PASSWORD 'word'")
            self.assertEqual(self.refused(node.count, "db", credentials=reader)[0], 403)
            node.query("GRANT READ ON db TO reader")
            self.assertEqual(node.count("db", credentials=reader), 3)
            self.assertEqual(node.request("POST", "/write?db=db", b"m v=1", credentials=reader)[0], 403)
            self.assertEqual(self.refused(node.query, "DROP DATABASE db", credentials=reader)[0], 403)
            self.assertEqual(self.refused(node.count, "db", credentials=("reader", "wrong"))[0], 401)
            node.query("DROP USER reader")
            self.assertEqual(self.refused(node.count, "db", credentials=reader), (401, "authorization failed"))


if __name__ == "__main__":
    scenario.main()

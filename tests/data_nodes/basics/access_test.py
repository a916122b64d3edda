# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Data nodes with authentication on enforce the permissions and roles that the meta servers keep."""
import time
import unittest

import scenario
import access_kit as kit
import data_node
import process_cluster as pc
from scenario import START


class WithDataNode(unittest.TestCase):
    SETTINGS = kit.SETTINGS

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(kit.formed(scenario.Cluster(settings=cls.SETTINGS)))
        leader = cls.cluster.leader()
        cls.api = kit.Caller(next(node for node in cls.cluster.nodes if node is not leader), "root")
        (cls.node,) = cls.cluster.join_data(1, data_node.Settings(auth=True, meta_secret=kit.INTERNAL))
        cls.node.credentials = ("root", kit.PASSWORD)
        for database in ("one", "two"):
            cls.cluster.create_database(database)
            cls.node.write(database, data_node.points(4, START))

    def may(self, user, database):
        """What the data node lets the user do now: "r", "w", both or neither."""
        credentials = (user, kit.PASSWORD)
        read = self.node.request("GET", f"/query?db={database}&q=SELECT+count(v)+FROM+m", credentials=credentials)[0]
        write = self.node.request("POST", f"/write?db={database}", f"other v=1 {START}".encode(),
                                  credentials=credentials)[0]
        self.assertIn(read, (200, 401, 403))
        self.assertIn(write, (204, 401, 403))
        return "r" * (read == 200) + "w" * (write == 204)

    def await_access(self, user, database, wanted):
        began = time.monotonic()
        pc.wait_for(f"{user} may {wanted!r} on {database}", lambda: self.may(user, database) == wanted, 30)
        return time.monotonic() - began


class NewUsersWithoutRights(WithDataNode):
    def test_chronograf_creates_a_user_and_ticks_one_role(self):
        self.api.must("role", "create", "readers", permissions={"one": ["ReadData"]})
        self.api.must("user", "create", "hr", hash=kit.HASH, permissions={"": ["CreateUserAndRole", "ReadData"]})
        self.cluster.wait_equal()
        chronograf = kit.Caller(self.api.node, "hr")
        chronograf.create_as_chronograf("reader", kit.PASSWORD, {})
        chronograf.must("role", "add-users", "readers", users=["reader"])
        self.await_access("reader", "one", "r")
        self.assertEqual(self.may("reader", "two"), "")
        for statement in ("DROP DATABASE one", "CREATE DATABASE three", "GRANT ALL PRIVILEGES TO reader"):
            with self.assertRaises(data_node.RequestError, msg=statement) as refused:
                self.node.query(statement, "one", credentials=("reader", kit.PASSWORD))
            self.assertEqual(refused.exception.status, 403, statement)

    def test_the_last_admin_cannot_remove_itself(self):
        self.node.query(f"CREATE USER other WITH PASSWORD '{kit.PASSWORD}'")
        for statement in ("DROP USER root", "REVOKE ALL PRIVILEGES FROM root"):
            with self.assertRaisesRegex(data_node.RequestError, "last admin"):
                self.node.query(statement)
        with self.assertRaisesRegex(data_node.RequestError, "at most 1024 bytes"):
            self.node.query(f"CREATE USER {'n' * 1025} WITH PASSWORD 'p'")
        self.assertTrue(self.api.get("user", "root")["admin"])


class Access(WithDataNode):
    def test_a_reader_made_by_chronograf_reads_one_database(self):
        self.api.create_as_chronograf("reader", kit.PASSWORD, {"one": ["ReadData"]})
        self.await_access("reader", "one", "r")
        reader = ("reader", kit.PASSWORD)
        self.assertEqual(self.node.count("one", credentials=reader), 4)
        self.assertEqual(self.may("reader", "two"), "")
        for statement in ("DROP DATABASE one", "DROP RETENTION POLICY rp ON one", "DROP MEASUREMENT m", "DELETE FROM m",
                          "DROP SERIES FROM m", "DROP SHARD 1", "DROP USER root", "GRANT ALL PRIVILEGES TO reader"):
            with self.assertRaises(data_node.RequestError, msg=statement) as refused:
                self.node.query(statement, "one", credentials=reader)
            self.assertEqual(refused.exception.status, 403, statement)
        self.assertEqual(self.node.count("one"), 4)

    def test_a_role_grants_and_withdraws_access(self):
        self.api.must("user", "create", "member", hash=kit.HASH, permissions={"two": ["ReadData"]})
        self.await_access("member", "two", "r")
        self.api.must("role", "create", "writers", permissions={"": ["WriteData"]})
        seconds = []
        for _ in range(3):
            for action, wanted in (("add-users", "w"), ("remove-users", "")):
                began = time.monotonic()
                self.api.must("role", action, "writers", users=["member"])
                self.await_access("member", "one", wanted)
                seconds.append(time.monotonic() - began)
        print(f"from the request to its effect on the data node: at most {max(seconds) * 1000:.0f} ms", flush=True)
        self.api.must("role", "add-users", "writers", users=["member"])
        self.cluster.create_database("later")
        self.assertEqual(self.may("member", "later"), "w")

    def test_grant_and_revoke_through_influxql(self):
        self.node.query(f"CREATE USER ql WITH PASSWORD '{kit.PASSWORD}'")
        self.node.query("GRANT WRITE ON one TO ql")
        self.assertEqual(self.api.get("user", "ql"), {"name": "ql", "permissions": {"one": ["WriteData"]}})
        self.api.must("role", "create", "readers", permissions={"one": ["ReadData"]}, users=["ql"])
        self.await_access("ql", "one", "rw")
        self.node.query("REVOKE WRITE ON one FROM ql")
        self.assertEqual(self.may("ql", "one"), "r")
        self.assertEqual(self.api.get("user", "ql"), {"name": "ql", "roles": ["readers"]})
        with self.assertRaisesRegex(data_node.RequestError, "through a role"):
            self.node.query("REVOKE READ ON one FROM ql")
        self.node.query("GRANT READ ON two TO ql")
        self.api.must("role", "delete", "readers")
        self.await_access("ql", "one", "")
        self.assertEqual(self.api.get("user", "ql"), {"name": "ql", "permissions": {"two": ["ReadData"]}})

    def test_a_continuous_query_reads_nothing_that_a_reader_of_its_database_may_not(self):
        if not scenario.REAL:
            self.skipTest("the fake lets only an admin create a continuous query")

        def create(name, on, source, user="root"):
            """The servers' own rule is for nodes without a gateway."""
            node = self.node.bypassed()
            node.query(f"CREATE CONTINUOUS QUERY {name} ON {on} BEGIN SELECT count(v) INTO t FROM {source} "
                       "GROUP BY time(1h) END", on, credentials=(user, kit.PASSWORD))

        def stored():
            return [query["Name"] for database in self.cluster.metadata()["Databases"]
                    for query in database["ContinuousQueries"] if database["Name"] in ("public", "payroll")]
        for database in ("public", "payroll"):
            self.cluster.create_database(database)
        create("earlier", "public", "payroll.rp.m")
        self.api.must("user", "create", "visitor", hash=kit.HASH, permissions={"public": ["ReadData"]})
        self.await_access("visitor", "public", "r")
        for source in ("payroll.rp.m", "payroll..m", "m, payroll.rp./.*/", "(SELECT v FROM payroll.rp.m)"):
            with self.assertRaisesRegex(data_node.RequestError, 'create the query ON .?"payroll', msg=source):
                create("leak", "public", source, "visitor")
        self.assertEqual(stored(), ["earlier"])
        create("earlier", "public", "payroll.rp.m")
        create("own", "public", "public.rp.m", "visitor")
        create("advised", "payroll", "payroll.rp.m")
        self.api.must("role", "create", "clerks", permissions={"payroll": ["ReadData"]}, users=["visitor"])
        create("granted", "public", "payroll.rp.m", "visitor")
        self.assertEqual(stored(), ["earlier", "own", "granted", "advised"])

    def test_the_data_node_still_takes_its_lease_and_announces_itself(self):
        self.node.create_continuous_query("two")
        self.assertEqual(data_node.continuous_query_runners([self.node], 30), [self.node])
        self.node.query("DROP CONTINUOUS QUERY cq ON two")
        pc.wait_for("the node's version is known",
                    lambda: self.api.node.get_json("/show-cluster")["data"][0].get("version"))


if __name__ == "__main__":
    scenario.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Requests that must be refused without an effect: more than a permission allows, dry runs, the last admin, long
names."""
import concurrent.futures
import json
import unittest

import harness
import access_kit as kit
import process_cluster as pc
from harness import wire

HOUR = 3600 * 10**9
SHORT = {"Name": "short", "Duration": HOUR, "ShardGroupDuration": HOUR, "ReplicaN": 1}


def send(caller, command, **body):
    return caller.send("POST", "/execute", wire.encode_command(wire.command(command, **body)))


class Guards(unittest.TestCase):
    def setUp(self):
        cluster = harness.Cluster(1, settings=kit.SETTINGS)
        (self.node,) = cluster.nodes
        self.node.admin = f"{pc.LOOPBACK}:{pc.free_port()}"
        self.enterContext(kit.formed(cluster))
        self.token, self.root = kit.Caller(self.node), kit.Caller(self.node, "root")
        self.root.execute("CreateDatabase", Name="db")

    def assert_refused(self, status, text, request):
        before = self.node.state()["index"]
        got, body = request()
        self.assertEqual(got, status, body)
        self.assertIn(text, body.decode())
        self.assertEqual(self.node.state()["index"], before)

    def test_a_command_has_no_effect_beyond_its_permission(self):
        self.root.execute("CreateUser", Name="plain", Hash=kit.HASH, Admin=False)
        plain, maker = kit.Caller(self.node, "plain"), kit.Caller(self.node, "maker")
        for fields in ({"Name": "db", "RetentionPolicy": SHORT}, {"Name": "db"}, {"Name": "own"}):
            self.assert_refused(403, "CreateDatabase", lambda: send(plain, "CreateDatabase", **fields))
        self.root.must("user", "create", "maker", hash=kit.HASH, permissions={"": ["CreateDatabase"]})
        maker.execute("CreateDatabase", Name="own", RetentionPolicy=SHORT)
        maker.execute("UpdateRetentionPolicy", Database="own", Name="short", Duration=2 * HOUR)
        for database, duration in (("own", HOUR), ("db", 1000 * HOUR)):
            self.assert_refused(403, "DropDatabase", lambda: send(
                maker, "UpdateRetentionPolicy", Database=database, Name="", Duration=duration))
        self.root.must("user", "add-permissions", "maker", permissions={"own": ["DropDatabase"]})
        maker.execute("UpdateRetentionPolicy", Database="own", Name="short", Duration=HOUR)

    def test_a_dry_run_is_never_carried_out(self):
        creation = {"action": "create", "role": {"name": "r"}}
        for target, body in (("/remove-shard?force=true&dry-run=true&shard=1", None), ("/leave?dryRun=1", None),
                             ("/truncate-shards", "delay=1m&dry_run=true"), ("/rebalance?dry_run=true", None),
                             ("/rebalance", '{"dry-run": true}'), ("/rebalance?dry-run=false&dry-run=true", None),
                             ("/role", json.dumps({**creation, "dry-run": True})),
                             ("/execute?dry-run", harness.create("other"))):
            self.assert_refused(400, "dry run", lambda: self.token.send("POST", target, body))
        status, _, body = pc.request(self.node.admin, "POST", f"/remove-meta?httpAddr={self.node.http}&dry-run=true",
                                     headers=kit.bearer())
        self.assertEqual((status, b"dry run" in body), (400, True), body)
        self.assertEqual(self.token.send("POST", "/role?dry-run=false", json.dumps(creation))[0], 200)
        self.token.execute("CreateDatabase", Name="dry-run")

    def test_the_last_admin_stays_while_other_users_exist(self):
        self.root.must("user", "create", "other", hash=kit.HASH)
        for caller in (self.root, self.token):
            self.assert_refused(400, "last admin", lambda: send(caller, "DropUser", Name="root"))
            self.assert_refused(400, "last admin",
                                lambda: send(caller, "SetAdminPrivilege", Username="root", Admin=False))
        with concurrent.futures.ThreadPoolExecutor(2) as pool:
            for _ in range(30):
                for name in ("root", "other"):
                    self.token.execute("SetAdminPrivilege", Username=name, Admin=True)
                answers = pool.map(lambda name: send(self.token, "SetAdminPrivilege", Username=name, Admin=False)[0],
                                   ("root", "other"))
                self.assertEqual(sorted(answers), [200, 400])
        self.token.execute("SetAdminPrivilege", Username="root", Admin=True)
        self.token.execute("DropUser", Name="other")
        self.token.execute("DropUser", Name="root")

    def test_a_bare_create_gives_no_rights_once_an_admin_exists(self):
        self.assertTrue(self.root.get("user", "root")["admin"])
        self.root.must("user", "create", "hr", hash=kit.HASH, permissions={"": ["CreateUserAndRole"]})
        hr = kit.Caller(self.node, "hr")
        hr.create_as_chronograf("new", "secret", {"": ["NoPermissions"]})
        self.assertEqual(hr.get("user", "new"), {"name": "new"})
        hr.must("role", "create", "empty", permissions={"db": ["NoPermissions"]}, users=["new"])
        self.assertEqual(hr.get("role", "empty"), {"name": "empty", "users": ["new"]})
        self.root.must("user", "create", "second", hash=kit.HASH, admin=True)
        status, answer = self.root.post("role", "add-users", "empty", users=["second"])
        self.assertEqual((status, "new-user-rights" in answer["error"]), (400, True))
        for fields in ({"password": "x" * 80}, {"password": "a\0b"}, {"password": "x", "permission": {}}):
            self.assertEqual(self.root.post("user", "create", "bad", **fields)[0], 400, fields)

    def test_a_new_name_has_a_limit_and_a_stored_one_has_none(self):
        long = "n" * 1025
        for command, body in (
                ("CreateUser", {"Name": long, "Hash": "h", "Admin": False}),
                ("CreateContinuousQuery", {"Database": "db", "Name": long, "Query": "q"}),
                ("CreateSubscription", {"Database": "db", "RetentionPolicy": "autogen", "Name": long, "Mode": "ALL"}),
                ("UpdateRetentionPolicy", {"Database": "db", "Name": "autogen", "NewName": long})):
            self.assert_refused(400, "at most 1024 bytes", lambda: send(self.root, command, **body))
        self.assertEqual(self.root.post("user", "create", long, hash=kit.HASH)[0], 400)
        self.root.must("user", "create", long[1:], hash=kit.HASH)
        data = wire.decode("Data", self.token.send("GET", "/?index=0")[1])
        data["Users"].append({"Name": long, "Hash": "h", "Admin": False})
        self.token.execute("SetData", Data=data)
        self.root.must("user", "change-password", long, hash=kit.HASH)
        self.root.must("user", "delete", long)

    def test_a_new_text_has_a_limit(self):
        long = "t" * (64 * 1024 + 1)
        subscription = {"Database": "db", "RetentionPolicy": "autogen", "Name": "s", "Mode": "ALL"}
        for command, limit, body in (
                ("CreateUser", 1024, {"Name": "u", "Hash": long[:1025], "Admin": False}),
                ("UpdateUser", 1024, {"Name": "root", "Hash": long[:1025]}),
                ("CreateContinuousQuery", 65536, {"Database": "db", "Name": "q", "Query": long}),
                ("CreateSubscription", 65536, {**subscription, "Destinations": ["udp://h:1"] * 8000})):
            self.assert_refused(400, f"at most {limit} bytes", lambda: send(self.root, command, **body))
        self.assertEqual(self.root.post("user", "create", "u", hash=kit.HASH + long[:1024])[0], 400)


if __name__ == "__main__":
    harness.main()

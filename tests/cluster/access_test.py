# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Users, roles and permissions through the API and influxd-ctl. tests/scripts/access.txt has the model's rules, and
tests/openapi/access_matrix_test.py the rights of each route."""
import glob
import json
import os
import pty
import select
import subprocess
import unittest
from unittest import mock

import harness
import access_kit as kit
import process_cluster as pc

READ_DB = {"db": ["ReadData"]}


def grants(node, name):
    (user,) = [user for user in harness.state_of(node)["Users"] if user["Name"] == name]
    return user["Admin"], {grant["Database"]: grant["Privilege"] for grant in user["Privileges"]}


class WithCluster(unittest.TestCase):
    SIZE = 1

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(kit.formed(harness.Cluster(cls.SIZE, settings=kit.SETTINGS)))
        cls.node = cls.cluster.leader()
        cls.root = kit.Caller(cls.node, "root")
        cls.root.execute("CreateDatabase", Name="db")

    def ctl(self, *words, status=0, **environment):
        with mock.patch.object(pc, "CTL_ENVIRONMENT", environment):
            done = self.cluster.ctl(*words)
        self.assertEqual(done.returncode, status, done.stderr)
        return done

    def logs_in(self, name, password):
        return pc.request(self.node.http, "GET", f"/status?u={name}&p={password}")[0] == 200


class Api(WithCluster):
    def test_chronograf_ends_with_the_set_that_it_asked_for(self):
        for number, wanted in enumerate((READ_DB, {"": ["ReadData"]}, {"": ["Monitor"], "db": ["WriteData"]})):
            name = f"made{number}"
            self.root.create_as_chronograf(name, "word", wanted)
            self.assertEqual(self.root.get("user", name), {"name": name, "permissions": wanted})
            self.assertEqual(grants(self.node, name), (False, {"db": 2 if number == 2 else 1}))

    def test_only_a_bare_create_makes_an_admin(self):
        self.assertEqual(self.root.get("user", "root"),
                         {"name": "root", "admin": True, "permissions": {"": kit.PERMISSIONS}})
        for name, fields in (("a", {"admin": False}), ("b", {"permissions": {}}), ("c", {"roles": []})):
            self.root.must("user", "create", name, hash=kit.HASH, **fields)
            self.assertEqual(self.root.get("user", name), {"name": name})
        self.assertTrue(self.logs_in("a", kit.PASSWORD))

    def test_the_response_names_what_data_nodes_do_not_enforce(self):
        self.assertEqual(self.root.must("user", "create", "dropper", hash=kit.HASH, permissions=READ_DB), {})
        answer = self.root.must("user", "add-permissions", "dropper", permissions={"db": ["DropData", "DropDatabase"]})
        self.assertIn("DropDatabase, DropData: applied to Almanac's own routes only", answer["warning"])
        self.assertEqual(grants(self.node, "dropper"), (False, {"db": 1}))
        self.assertEqual(self.root.must("user", "add-permissions", "dropper", permissions={"db": ["Monitor"]}),
                         {"warning": "Monitor: stored, but without effect unless granted cluster-wide"})

    def test_a_demotion_needs_an_existing_database_and_says_what_remains(self):
        self.root.must("user", "create", "second", hash=kit.HASH, admin=True)
        self.assertEqual(self.root.post("user", "remove-permissions", "second", permissions={"x": ["ReadData"]}),
                         (400, {"error": "database not found: x"}))
        self.assertEqual(self.root.must("user", "remove-permissions", "second", permissions={"": kit.PERMISSIONS}),
                         {"warning": "the user is no longer an admin"})

    def test_a_request_without_an_effect_is_refused_and_changes_nothing(self):
        self.root.must("role", "create", "team", permissions=READ_DB)
        self.root.must("user", "create", "joe", hash=kit.HASH, roles=["team"])
        self.root.must("user", "create", "hr", hash=kit.HASH, permissions={"": ["CreateUserAndRole"]})
        self.root.execute("CreateUser", Name="old", Hash=kit.HASH, Admin=False)
        hr = kit.Caller(self.node, "hr")
        before = self.root.send("GET", "/user"), self.root.send("GET", "/role")
        for caller, request, fields, status, text in (
                (self.root, ("user", "add-permissions", "joe"), {"permission": READ_DB}, 400, "permissions required"),
                (self.root, ("user", "add-permissions", "joe"), {"permissions": {"": ["Read"]}}, 400,
                 "unknown permission"),
                (self.root, ("user", "add-permissions", "joe"), {"permissions": {"x": ["ReadData"]}}, 400,
                 "database not found"),
                (self.root, ("user", "add-permissions", "root"), {"permissions": READ_DB}, 400, "is an admin"),
                (self.root, ("user", "remove-permissions", "joe"), {"permissions": READ_DB}, 400, "through a role"),
                (self.root, ("user", "remove-permissions", "root"), {"permissions": READ_DB}, 400, "last admin"),
                (self.root, ("role", "add-users", "team"), {"users": ["hr", "root"]}, 400, "is an admin"),
                (self.root, ("role", "add-users", "team"), {}, 400, "users required"),
                (self.root, ("role", "delete", "nothing"), {}, 400, "role not found"),
                (self.root, ("user", "create", "typo"), {"hash": kit.HASH, "permission": READ_DB}, 400,
                 "would create a user without permissions"),
                (self.root, ("user", "create", "typo"), {"hash": kit.HASH, "permissions": None}, 400,
                 "would create a user without permissions"),
                (self.root, ("user", "change-password", "joe"), {"hash": kit.HASH, "admin": True}, 400,
                 'does not take "admin"'),
                (self.root, ("user", "add-permissions", "hr"), {"permissions": READ_DB, "roles": ["team"]}, 400,
                 'does not take "roles"'),
                (self.root, ("user", "add-permissions", "hr"), {"permissions": READ_DB, "password": "x"}, 400,
                 'does not take "password"'),
                (self.root, ("role", "add-users", "team"), {"users": ["hr"], "permissions": READ_DB}, 400,
                 'does not take "permissions"'),
                (self.root, ("user", "remove-permissions", "joe"), {"permissions": {"x": ["ReadData"]}}, 400,
                 "database not found"),
                (self.root, ("role", "remove-permissions", "team"), {"permissions": {"x": ["ReadData"]}}, 400,
                 "database not found"),
                (hr, ("user", "change-password", "old"), {"password": "mine"}, 403, "does not hold CreateDatabase"),
                (hr, ("user", "create", "boss"), {"hash": kit.HASH, "admin": True}, 403, "an admin"),
                (hr, ("user", "change-password", "joe"), {"password": "mine"}, 403, "does not hold ReadData"),
                (hr, ("role", "add-users", "team"), {"users": ["hr"]}, 403, "does not hold ReadData")):
            got, answer = caller.post(*request, **fields)
            self.assertEqual(got, status, request)
            self.assertIn(text, answer["error"])
        misplaced = {"action": "create", "user": {"name": "typo", "hash": kit.HASH}, "permissions": READ_DB}
        self.assertEqual(self.root.send("POST", "/user", json.dumps(misplaced))[0], 400)
        self.assertEqual((self.root.send("GET", "/user"), self.root.send("GET", "/role")), before)

    def test_a_user_cannot_announce_a_data_node_as_another_type(self):
        address = f"{pc.LOOPBACK}:{pc.free_port()}"
        self.root.execute("CreateDataNode", HTTPAddr=address, TCPAddr=address)
        self.root.must("user", "create", "plain", hash=kit.HASH, admin=False)
        body = json.dumps({"nodeType": "meta", "tcpAddr": address})
        self.assertEqual(kit.Caller(self.node, "plain").send("POST", "/announce", body)[0], 403)


class Digests(WithCluster):
    def state_for(self, name):
        return json.loads(kit.Caller(self.node, name).send("GET", "/debug/state")[1])

    def test_only_admins_and_the_token_get_digests_that_depend_on_secrets(self):
        self.root.must("user", "create", "curious", hash=kit.HASH, permissions={"": ["Monitor"]})
        for key in ("digest", "public_digest"):
            self.assertEqual(self.state_for("curious")[key], "0" * 16)
            for name in ("root", ""):
                self.assertNotEqual(self.state_for(name)[key], "0" * 16)

    def test_the_first_delta_starts_from_the_public_digest(self):
        state = self.state_for("")
        self.root.execute("CreateDatabase", Name="next")
        target = f"/?index={state['index']}&delta={state['index']}-{int(state['public_digest'], 16)}"
        self.assertEqual(kit.Caller(self.node).send("GET", target)[0], 226)
        # A worker redacts the version, and finds that it has another digest.
        self.assertEqual(self.root.send("GET", target)[0], 200)

    def test_a_long_page_of_events_is_whole(self):
        for number in range(40):
            self.root.execute("CreateDatabase", Name=f"paged{number}")
        page = json.loads(self.root.send("GET", "/events?limit=30")[1])
        self.assertEqual(([event["id"] for event in page["events"]], page["next"], page["more"]),
                         (list(range(1, 31)), 30, True))


class Tool(WithCluster):
    def test_users_and_roles(self):
        self.assertEqual(self.ctl("user", "create", "ann", INFLUXD_CTL_NEW_PWD="one").stdout, "Created user ann\n")
        self.assertTrue(self.logs_in("ann", "one"))
        path = os.path.join(self.cluster.root, "password")
        with open(path, "w", encoding="utf-8") as file:
            file.write("two\n")
        self.ctl("user", "passwd", "ann", "-new-pwd-file", path)
        self.assertTrue(self.logs_in("ann", "two"))
        self.assertIn("own routes only", self.ctl("user", "grant", "ann", "Monitor", "-cluster-wide").stderr)
        self.ctl("role", "create", "writers", "ReadData", "WriteData", "-database", "db")
        self.ctl("role", "add-users", "writers", "ann")
        self.assertEqual(self.ctl("role", "revoke", "writers", "ReadData", "-db", "db").stdout,
                         "Revoked the permissions from role writers (database db)\n")
        self.assertEqual(grants(self.node, "ann"), (False, {"db": 2}))
        self.assertRegex(self.ctl("user", "list").stdout, r"\nann +writers +cluster-wide: Monitor\n")
        self.assertRegex(self.ctl("role", "show", "writers").stdout, r"Users +ann\ndatabase db +WriteData\n")
        self.assertEqual(json.loads(self.ctl("role", "list", "-o", "json").stdout)["roles"][0]["users"], ["ann"])
        self.ctl("role", "remove-users", "writers", "ann")
        self.assertEqual(grants(self.node, "ann"), (False, {}))
        self.ctl("role", "delete", "writers")
        self.ctl("user", "delete", "ann")
        self.assertIn("user not found", self.ctl("user", "show", "ann", status=1).stderr)

    def test_mistakes(self):
        for words, text in ((("grant", "root", "ReadData"), "either -db"),
                            (("grant", "root", "ReadData", "-database", ""), "either -db"),
                            (("create", "x", "typed-secret"), "word 1 after the user's name is not a permission"),
                            (("grant", "x", "Read", "-db", "db"), 'unknown permission "Read"'),
                            (("grant", "x", "ReadData", "-dbb", "db"), "without a value: -dbb"),
                            (("passwd", "x", "-password=typed-secret"), "without a value: -password\n"),
                            (("passwd", "x", "typed-secret"), "too many arguments"),
                            (("delete", "x\udcff"), "valid UTF-8"),
                            (("delete",), "name is required"), (("promote", "x"), "unknown action")):
            error = self.ctl("user", *words, status=2).stderr
            self.assertIn(text, error)
            self.assertNotIn("typed-secret", error)
        self.assertIn("password is empty", self.ctl("user", "create", "x", status=1, INFLUXD_CTL_NEW_PWD="").stderr)
        for password in ("caf\udce9", "x" * 73):
            self.assertIn("UTF-8 of at most 72 bytes",
                          self.ctl("user", "create", "x", status=1, INFLUXD_CTL_NEW_PWD=password).stderr)

    def test_a_hostile_name_stays_text(self):
        name = 'a\x1b[2J"&b'
        self.ctl("user", "create", name, "-as-admin", INFLUXD_CTL_NEW_PWD="word")
        self.assertRegex(self.ctl("user", "show", name).stdout, r'a\\u001b\[2J"&b\nAdmin +yes\n')

    def test_a_name_cannot_reorder_its_line(self):
        name = "a\u202eb\u200b\x9b\u00e9\U0001f600"
        self.ctl("role", "create", name)
        self.addCleanup(self.ctl, "role", "delete", name)
        self.assertIn("a\\u202eb\\u200b\\u009b\u00e9\U0001f600\n", self.ctl("role", "show", name).stdout)
        shown = self.ctl("role", "show", name, "-o", "json").stdout
        self.assertNotIn("\u202e", shown)
        self.assertEqual(json.loads(shown)["roles"][0]["name"], name)

    def test_a_name_that_looks_like_a_flag_follows_two_dashes(self):
        self.assertEqual(self.ctl("role", "create", "--", "-k").stdout, "Created role -k\n")
        self.ctl("role", "delete", "--", "-k")

    def test_a_terminal_is_asked_twice_without_echo(self):
        ours, theirs = pty.openpty()
        self.addCleanup(os.close, ours)
        self.addCleanup(os.close, theirs)
        command = [os.path.join(harness.BIN, "influxd-ctl"), "-bind", self.node.http, *pc.CTL_FLAGS,
                   "user", "create", "tty"]
        tool = subprocess.Popen(command, stdin=theirs, stdout=theirs, stderr=theirs)
        self.addCleanup(tool.kill)
        shown = b""
        for prompt in (b"New password: ", b"Repeat it: ", b"Created user tty"):
            while prompt not in shown:
                self.assertTrue(select.select([ours], [], [], 30)[0], shown)
                shown += os.read(ours, 4096)
            if prompt.endswith(b": "):
                os.write(ours, b"unseen\n")
        self.assertEqual(tool.wait(30), 0)
        self.assertNotIn(b"unseen", shown)
        self.assertTrue(self.logs_in("tty", "unseen"))


class Kept(WithCluster):
    def listing(self, node):
        return [kit.Caller(node).send("GET", path) for path in ("/user", "/role")], grants(node, "ann")

    def test_by_a_restart_a_restore_and_an_import(self):
        self.root.must("role", "create", "readers", permissions={"": ["ReadData", "Monitor"]})
        self.root.must("user", "create", "ann", hash=kit.HASH, roles=["readers"], permissions={"db": ["WriteData"]})
        saved = self.listing(self.node)
        directory = os.path.join(self.cluster.root, "backup")
        self.ctl("backup", "-strategy", "only-meta", directory)
        (backup,) = glob.glob(os.path.join(directory, "*.meta"))

        self.root.must("user", "change-password", "ann", password="later")
        self.root.must("role", "delete", "readers")
        self.root.must("role", "create", "later", users=["ann"])
        self.assertEqual(self.ctl("restore", "-meta-only-overwrite-force", "-y", backup).stderr, "")
        self.assertEqual(self.listing(self.node), saved)
        self.assertTrue(self.logs_in("ann", kit.PASSWORD))
        # What the role gives was not direct at any step of the restore.
        events = json.loads(self.root.send("GET", "/events?action=user&database=db")[1])["events"]
        self.assertEqual({event["detail"] for event in events}, {"WriteData"})

        self.node.stop()
        self.node.start()
        pc.wait_for("the restarted server has the same access", lambda: self.listing(self.node) == saved)

        fresh = self.cluster.add_node("imported", settings=kit.SETTINGS)
        fresh.headers = kit.bearer()
        subprocess.run([os.path.join(harness.BIN, "influxd-meta"), "import", "-config", fresh.write_config(),
                        "-file", backup], check=True, capture_output=True, timeout=60)
        fresh.start()
        pc.wait_for("the imported server has the same access", lambda: self.listing(fresh) == saved)
        events = fresh.get_json("/events")["events"]
        self.assertEqual({event["principal"] for event in events}, {"server"})
        self.assertGreater(min(event["time"] for event in events), "2023")


if __name__ == "__main__":
    harness.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A user gets only what it was granted. The node itself judges generated texts, which bypass the gateway for that."""
import base64
import collections
import concurrent.futures
import json
import random
import unittest
import urllib.parse

import scenario
import access_kit as kit
from scenario import START, data_node, harness, pc

SECRET = b"topsecret"
READER, TEAM, WATCHER = [(name, kit.PASSWORD) for name in ("reader", "team", "watcher")]
TEXTS = 1500
FORM = {"Content-Type": "application/x-www-form-urlencoded"}

#: Each is a list of tokens, between which any blank may stand.
LEAKS = [text.split() for text in (
    "SHOW SERIES FROM PAY", "SHOW SERIES ON own FROM m , PAY", "SHOW FIELD KEYS FROM PAY", "SHOW MEASUREMENTS ON *.*",
    "SHOW SERIES EXACT CARDINALITY ON pay GROUP BY *", "SHOW TAG KEY CARDINALITY ON pay FROM /./",
    "SHOW FIELD KEY EXACT CARDINALITY ON pay", "SHOW SERIES CARDINALITY FROM PAY",
    "SHOW TAG VALUES CARDINALITY ON pay WITH KEY =~ /./")]
PAY = ("pay..topsecret", '"pay"."rp"."topsecret"', "pay.rp././", "pay.././", 'own"pay"..topsecret',
       "pay. rp.\ntopsecret", "pay.--\nrp.topsecret", "$pay..topsecret", 'pay.rp.$"pattern"')
#: The first ones are what Grafana, Chronograf and the shell send.
HARMLESS = (
    "SHOW DATABASES", "SHOW RETENTION POLICIES ON \"own\"", "SHOW MEASUREMENTS WITH MEASUREMENT =~ /(?i)m/ LIMIT 100",
    'SHOW TAG KEYS FROM "rp"."m"', 'SHOW TAG VALUES FROM "own"."rp"."m" WITH KEY = "s" WHERE "s" =~ /^(1|2)$/',
    'SHOW FIELD KEYS FROM "own"."rp"."m"', "SHOW SERIES LIMIT 1", "SHOW SERIES EXACT CARDINALITY",
    "SHOW CONTINUOUS QUERIES",
    'SELECT mean("v") / 2 FROM "m" WHERE time >= 1ms and time <= 2ms GROUP BY time(1µ) fill(null) tz(\'UTC\')',
    "SELECT v FROM m WHERE s = ';SHOW SERIES FROM pay..m'", "SELECT v FROM m WHERE s =~ /;SHOW QUERIES;'/",
    "SELECT 1./v, v/2, (v)/2, v::float/2 FROM m WHERE s !~ /\\\\/\"/",
    'SELECT /\'/, "a\\";--" FROM /"/, rp./--/ GROUP BY /\'/',
    "SELECT count(/'/) FROM (SELECT * FROM m WHERE s = '\\'/*'), m",
    "SELECT v FROM m WHERE s = $text AND s =~ $pattern",
    "SELECT v /* ' */ / 2 FROM m -- \"\r", "SELECT v * 1.5from m", "SELECT * / 2 FROM m")
BLANKS = (" ", " ", " ", "\t", "\n", "\r", " \r\n", " /* ' */ ", "/**/", " -- \"\n")
PARAMETERS = json.dumps({"pay": {"identifier": "pay"}, "pattern": {"regex": "."}, "text": "a"})


class Permissions(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(kit.formed(scenario.Cluster(1, kit.SETTINGS)))
        cls.api = kit.Caller(cls.cluster.leader(), "root")
        settings = data_node.Settings(auth=True, meta_secret=kit.INTERNAL, continuous_query_interval="1h",
                                      extra={"http": {"shared-secret": kit.SHARED}})
        (cls.node,) = cls.cluster.join_data(1, settings)
        cls.node.credentials = ("root", kit.PASSWORD)
        for database in ("own", "pay"):
            cls.cluster.create_database(database)
        cls.node.write("own", data_node.points(4, START))
        cls.node.write("pay", f"topsecret,topsecret=topsecret topsecret=1 {START}")
        for name, permissions in {"reader": {"own": ["ReadData"]}, "team": {"own": ["ReadData", "WriteData"]},
                                  "watcher": {"own": ["ReadData"], "": ["Monitor"]}}.items():
            cls.api.must("user", "create", name, hash=kit.HASH, permissions=permissions)
        pc.wait_for("the watcher is known", lambda: cls.ask(cls.node, "SHOW QUERIES", WATCHER)[0] == 200)

    def setUp(self):
        print("seed", harness.SEED, flush=True)
        self.random = random.Random(harness.SEED)

    @staticmethod
    def ask(node, text, user=READER, database="own"):
        form = urllib.parse.urlencode({"q": text, "db": database, "params": PARAMETERS})
        return Permissions.send(node, "/query", form.encode(), FORM, user)

    @staticmethod
    def send(node, target, body, headers, user=READER):
        with node.send("POST", target, body, credentials=user, headers=headers) as connection:
            response = connection.getresponse()
            return response.status, response.read()

    def spell(self, words):
        def one(word):
            return self.random.choice(PAY) if word == "PAY" else self.random.choice((word, word.lower()))
        return "".join(one(word) + self.random.choice(BLANKS) for word in words)

    def mutate(self, text):
        at = self.random.randrange(len(text) + 1)
        inserted = self.random.choice(("", *"'\"/\\\0;$.\v\xa0-*(", "--", "/*"))
        return text[:at] + inserted + text[at + self.random.randrange(2):]

    def test_no_generated_text_leaks_and_each_harmless_one_passes(self):
        bare, seen = self.node.bypassed(), collections.Counter()
        for _ in range(TEXTS):
            statements = self.random.choices(HARMLESS, k=self.random.randrange(3))
            is_harmless = bool(statements) and self.random.random() < 0.3
            if not is_harmless:
                statements.insert(self.random.randrange(len(statements) + 1), self.spell(self.random.choice(LEAKS)))
            text = ";".join(self.random.choice(("", *BLANKS)) + each for each in statements)
            while not is_harmless and self.random.random() < 0.4:
                text = self.mutate(text)
            (status, expected), (got_status, got) = self.ask(bare, text), self.ask(self.node, text)
            if status == 200 and b'"series"' in expected and SECRET in expected and b'"error"' not in expected:
                seen["leak"] += 1
                self.assertEqual(got_status, 403, repr(text))
            elif got_status == 200 and b'"error"' not in got:
                self.assertNotIn(SECRET, got, repr(text))
            if is_harmless:
                seen[f"harmless {status}"] += 1
                self.assertEqual((got_status, got), (status, expected), repr(text))
        print(dict(seen))
        self.assertGreater(min(seen["leak"], seen["harmless 200"]), TEXTS // 10)

    def test_an_old_password_does_not_outlast_a_login_that_raced_its_change(self):
        def status(password):
            return self.ask(self.node, "SHOW DATABASES", ("racer", password))[0]

        self.api.must("user", "create", "racer", password="password 0", admin=False)
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            for number in range(6):
                old, new = f"password {number}", f"password {number + 1}"
                # The logins begin while the server hashes the new password, and share one thread of the node.
                change = pool.submit(self.api.must, "user", "change-password", "racer", password=new)
                list(pool.map(status, [old] * 3))
                change.result()
                pc.wait_for("the old password fails", lambda: status(old) == 401, 20)

    def test_no_spelling_of_a_request_leaks(self):
        leak = "SHOW SERIES FROM pay..topsecret"
        quoted = urllib.parse.quote(leak)

        def part(head, text):
            return (f"--b\r\nContent-Disposition: form-data; name=q{head}\r\n\r\n{text}\r\n--b--\r\n".encode(),
                    {"Content-Type": "multipart/form-data; boundary=b"})
        for target, (body, headers) in (
                (f"/query?db=own&q={quoted}&q=SHOW+DATABASES", (b"", {})),
                (f"/query?db=own&q=%&q=a;b&%71={quoted}", (b"", {})),
                (f"http://host/query?db=own&q={quoted}", (b"", {})),
                (f"x:/query?db=own&q={quoted}", (b"", {})),
                (f"/query?db=own&q=%0B{quoted}", (b"", {})),
                ("/query?db=own&q=SHOW+DATABASES", (f"q={quoted}".encode(), FORM)),
                (f"/query?db=own&q={quoted}", (b"q=SHOW+DATABASES", {"Content-Type": "text/plain"})),
                (f"/query?db=own&q={quoted}", part("", "SHOW DATABASES")),
                ("/query?db=own", part("", leak)),
                ("/query?db=own&q=%C2%A0", part("; filename=f", leak)),
                ("/query?db=own&q=+", part("; filename=f", leak)),
                ("/query?db=own", part("\r\nContent-Transfer-Encoding: quoted-printable", "=53" + leak[1:])),
                (f"/query?db=own&q={quoted}", (b"", {"Almanac-Forwarded-To": f"{self.node.tcp} 100"}))):
            with self.subTest(target=target, body=body):
                self.assertIn(SECRET, self.send(self.node.bypassed(), target, body, headers)[1])
                self.assertNotIn(b"topsecret=", self.send(self.node, target, body, headers)[1])

    def test_only_an_admin_or_a_monitor_sees_queries_and_servers(self):
        self.addCleanup(setattr, self.node, "credentials", self.node.credentials)
        self.node.credentials = None

        def statuses(name, password=kit.PASSWORD):
            pair = f"{name}:{password}"
            ways = [(f"&u={name}&p={password}", kit.bearer("watcher")), ("", {"Authorization": f"Token {pair}"}),
                    ("&u=watcher", {"Authorization": "bAsic " + base64.b64encode(pair.encode()).decode()})]
            ways += [("", kit.bearer(name))] * (password == kit.PASSWORD)
            body = b"u=watcher&p=x"
            return {self.send(self.node, f"/query?db=own&q=SHOW+{what}{more}", body, FORM | headers, None)[0]
                    for what in ("QUERIES", "SERVERS") for more, headers in ways}
        self.assertEqual([statuses("root"), statuses("watcher"), statuses("team"), statuses("watcher", "wrong")],
                         [{200}, {200}, {403}, {401}])
        self.api.must("role", "create", "watchers", permissions={"": ["Monitor"]}, users=["team"])
        pc.wait_for("the role counts", lambda: statuses("team") == {200})
        self.api.must("role", "delete", "watchers")
        pc.wait_for("the role has gone", lambda: statuses("team") == {403})

    def test_a_stored_continuous_query_does_only_what_its_creator_may(self):
        hidden = "v) INTO pay.rp.t FROM own.rp.m GROUP BY time(1h) END"
        fields = ("count(v)", "mean(v) / 2", "count(/'/)", 'count(DISTINCT "v")', 'count("a\\"b") AS "INTO pay..t"',
                  f'"count({hidden}"(v)', f'count(DISTINCT "{hidden}")', "count($pay)")
        targets = ("t", "t", "rp.t", "own..t", "own.rp.:MEASUREMENT", "pay..t", 'own"pay"..t', "$pay..t")
        sources = ("m", "m", "/./", "own.rp./'/, m", "(SELECT v FROM m)", "pay..m", "(SELECT v FROM m, pay.rp././), m")
        seen = collections.Counter()
        for number in range(400):
            words = ("CREATE CONTINUOUS QUERY", f"q{number}", "ON own BEGIN SELECT", self.random.choice(fields), "INTO",
                     self.random.choice(targets), "FROM", self.random.choice(sources), "GROUP BY time(1h) END")
            text = "".join(word + self.random.choice(BLANKS[:7]) for word in words)
            user = self.random.choice((TEAM, TEAM, TEAM, READER))
            database = self.random.choice(("own", "own", "", "pay"))
            status, answer = self.ask(self.node, text, user, database)
            seen[status] += 1
            if status != 200 or b"error" in answer:
                continue
            seen["stored"] += 1
            (stored,) = [row["query"] for row in self.node.query("SHOW CONTINUOUS QUERIES")]
            select = stored.partition(" BEGIN ")[2].removesuffix(" END")
            self.assertEqual(self.ask(self.node.bypassed(), "EXPLAIN " + select, user, "")[0], 200, (text, stored))
            self.node.query(f"DROP CONTINUOUS QUERY q{number} ON own")
        print(dict(seen))
        self.assertGreater(min(seen["stored"], seen[403]), 15)

    def test_the_log_names_the_checked_user_and_no_password(self):
        self.assertEqual(self.ask(self.node, "CREATE USER ann WITH PASSWORD 'hunter2'", None)[0], 200)
        self.assertEqual(self.send(self.node, "/query?u=mallory&p=hunter2&q=SHOW+USERS", b"", {})[0], 401)
        log = pc.wait_for("both are logged", lambda: (text := self.node.gateway.tail()).count("USERS") and text)
        self.assertRegex(log, r'client=127.0.0.1:\d+ .*user=root .*db=own '
                              r'statement="CREATE USER ann \[REDACTED\]" status=200')
        self.assertNotRegex(log, "hunter2|mallory")


if __name__ == "__main__":
    scenario.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A DELETE or DROP works as on one healthy node, or is refused before it changes anything.

ALMANAC_TRIALS multiplies the number of repeated and of generated statements.
"""
import collections
import concurrent.futures
import contextlib
import dataclasses
import itertools
import json
import os
import random
import re
import threading
import time
import unittest
import urllib.parse
from pathlib import Path

import answers_kit
import delete_kit as kit
import disk_kit
import job_kit
import operator_kit
import scenario
import site_kit
import status_kit
from delete_kit import HOUR, Place, Statement
from scenario import DAY, START, harness, pc

import access_kit  # In tests/cluster, which `scenario` has put on the path.

TRIALS = int(os.environ.get("ALMANAC_TRIALS", "1"))
TSI = dataclasses.replace(operator_kit.QUICK, index="tsi1")
EARLY = Statement(f"DELETE FROM m WHERE time < {START + 2 * HOUR}", lambda name, _: name == "m",
                  last=START + 2 * HOUR - 1)
ONE_HOST = Statement("DROP SERIES FROM m WHERE host = 'h1'", lambda name, tags: name == "m" and tags["host"] == "h1")
WHOLE = Statement("DROP MEASUREMENT n", lambda name, _: name == "n")


def setUpModule():
    kit.isolate()


def grid(hosts=range(3), hours=range(4), day=0, policy="rp"):
    return [Place(policy, name, (("host", f"h{host}"),), "v", START + day * DAY + hour * HOUR)
            for name in "mn" for host in hosts for hour in hours]


def ask(node, text, database, user=None, method="POST", accept="application/json", **more):
    target = "/query?" + urllib.parse.urlencode({"q": text, "db": database, **more})
    with node.send(method, target, b"", pc.patiently(60), user, {"Accept": accept}) as connection:
        response = connection.getresponse()
        return response.status, response.getheader("Content-Type"), response.read()


class Case(unittest.TestCase):
    def begin(self, servers=1, settings=TSI, keys=None, has_small_disks=False):
        """Returns the database `db` with the points of grid(), its two owners, and the third node."""
        self.cluster = self.enterContext(operator_kit.Cluster(servers, keys)).form()
        for _ in range(3):
            node = self.cluster.new_data(settings)
            if has_small_disks:
                self.enterContext(disk_kit.small_disk(node))
            self.cluster.must("add-data", node.start().tcp)
        kit.wait_driven(self.cluster)
        database = self.database("db")
        return database, *self.by_ownership(database)

    def by_ownership(self, database):
        owners = next(iter(self.cluster.shards(database.name).values()))
        return sorted(self.cluster.data, key=lambda node: node not in owners)

    def database(self, name, places=None, node=None):
        database, node = kit.Database(name, harness.SEED), node or self.cluster.data[0]
        database.create(node)
        database.write(node, grid() if places is None else places)
        return database

    def in_background(self, function, *arguments):
        return self.enterContext(concurrent.futures.ThreadPoolExecutor(1)).submit(function, *arguments)

    def flush(self, database):
        for node in self.cluster.data:
            for shard in kit.shards_on(node, database.name):
                node.flush_shard(shard)

    def copies(self, database):
        """Without the measurement `bulk`, which is only ballast."""
        return {node.name: {place: value for place, value in kit.points_on(node, database.name, number).items()
                            if place.measurement != "bulk"} for node, number in self.members().items()}

    def members(self):
        """The running ones, with their ids."""
        running = [node for node in self.cluster.data if node.alive()]
        return {node: row["id"] for row in running[0].query("SHOW SERVERS") for node in running
                if row["tcp_addr"] == node.tcp}

    def assert_right(self, database, replicas=2):
        if problem := database.differences(self.copies(database), replicas):
            self.fail(database.report(problem))

    def wait_right(self, database, seconds=60):
        def is_right():
            if problem := database.differences(self.copies(database)):
                raise ValueError(database.report(problem))
            return True
        pc.wait_for("the owners are right", is_right, seconds, 0.5)

    def assert_done(self, database, node, statement):
        self.assertEqual(database.delete(node, statement)[0], "done", database.report("it must succeed"))

    def wait_done(self, database, node, statement):
        def is_done():
            if (outcome := database.delete(node, statement)[0]) == "refused":
                raise ValueError(database.journal[-1])
            self.assertEqual(outcome, "done", database.journal[-1])
            return True
        pc.wait_for("the statement succeeds", is_done, 60, 0.2)

    def assert_refused(self, database, node, statement, *words):
        """Returns the error, which has the obstacle and what ends it."""
        began = time.monotonic()
        self.assertEqual(database.delete(node, statement)[0], "refused", database.report("it must be refused"))
        self.assertLess(time.monotonic() - began, pc.patiently(10))
        print(error := database.journal[-1].partition(" refused ")[2])
        for word in (*words, "; "):
            self.assertIn(word, error)
        return error

    def events(self, database, action="points.delete"):
        lines = self.cluster.must("events", "-db", database, "-action", action, "-o", "json")
        return [json.loads(line) for line in lines.splitlines()]


class Requests(Case):
    """A bare single node, with only cached points, says what the responses and the effects must be."""

    LINES = [f"{name},host={host},method=DELETE\\ FROM v=1,{name}_only=2 {at}"
             for name in "mn" for host in "ab" for at in (1, 5, 2 * DAY)]

    @classmethod
    def setUpClass(cls):
        settings = dataclasses.replace(TSI, auth=True, meta_secret=access_kit.INTERNAL)
        cls.cluster = cls.enterClassContext(access_kit.formed(scenario.Cluster(1, access_kit.SETTINGS)))
        for node in cls.cluster.join_data(3, settings):
            node.credentials = ("root", access_kit.PASSWORD)
        kit.wait_driven(cls.cluster)
        (cls.single,) = cls.enterClassContext(answers_kit.single_node("tsi1")).data
        cls.node, cls.numbers = cls.cluster.data[0], itertools.count()

    def twins(self, lines=LINES, name=None):
        name = name or f"db{next(self.numbers)}"
        for node in (self.node, self.single):
            node.query(f"CREATE DATABASE {name} WITH REPLICATION 2 SHARD DURATION 1d NAME rp")
            node.write(name, lines, consistency="all")
        return name

    def points(self, name):
        """Fails unless the two owners agree."""
        copies = [kit.points_on(node, name, number, ["rp"]) for node, number in self.members().items()]
        self.assertLessEqual(set(collections.Counter(place for copy in copies for place in copy).values()), {2})
        return set().union(*copies)

    def assert_same_points(self, name, text):
        self.assertEqual(self.points(name), set(kit.points_on(self.single, name, 0, ["rp"])), text)

    def test_each_format_has_the_nodes_response(self):
        name = self.twins()
        accepts = ("application/json", "text/csv", "application/csv", "application/x-msgpack")
        options = ({}, {"pretty": "true"}, {"chunked": "true"}, {"method": "GET"})
        texts = itertools.cycle(("DELETE FROM m WHERE time < 3", "DROP MEASUREMENT n; DROP SERIES WHERE host = 'a'",
                                 "DROP SERIES FROM m"))
        for accept, more in [*itertools.product(accepts, options), (accepts[0], {"async": "true"})]:
            with self.subTest(accept=accept, **more):
                text = next(texts)
                self.twins(name=name)
                found, right = (ask(node, text, name, accept=accept, **more) for node in (self.node, self.single))
                self.assertEqual(found, right, text)
                left = self.points(name)  # With `async` too, the reply follows the end.
                pc.wait_for("the same points", lambda: left == set(kit.points_on(self.single, name, 0, ["rp"])), 5)
        for accept in accepts:
            status, _, body = ask(self.node, "DELETE FROM m", "absent", accept=accept)
            self.assertIn(b"database not found", body, accept)
            self.assertEqual(status, 500 if "csv" in accept else 200)

    def test_a_body_and_bound_parameters_work(self):
        name, parameters = self.twins(), {"m": {"identifier": "m"}, "host": {"regex": "^a$"}, "at": {"duration": "1d"}}
        form = {"q": "DELETE FROM $m WHERE host =~ $host AND time < $at", "db": name, "params": json.dumps(parameters)}
        for node in (self.node, self.single):
            with node.send("POST", "/query", urllib.parse.urlencode(form).encode(),
                           headers={"Content-Type": "application/x-www-form-urlencoded"}) as connection:
                self.assertEqual(json.load(connection.getresponse()), {"results": [{"statement_id": 0}]})
        self.assert_same_points(name, form)
        self.assertEqual(len(self.points(name)), 20)
        self.assertEqual(ask(self.node, "DELETE FROM m WHERE host = $absent", name)[0], 400)

    def test_scripts_run_in_order_and_stop_at_an_error(self):
        name = self.twins()
        for text in (f"DROP DATABASE {name}; CREATE DATABASE {name} WITH REPLICATION 2 SHARD DURATION 1d NAME rp",
                     f"CREATE RETENTION POLICY p ON {name} DURATION 1d REPLICATION 2; DELETE FROM m WHERE time = 5;"
                     f"DROP RETENTION POLICY p ON {name};; DROP MEASUREMENT n;",
                     "CREATE USER u WITH PASSWORD 'DELETE; x'; DROP SERIES WHERE host = 'a'; DROP USER u",
                     f"CREATE USER u WITH PASSWORD 'x'; DROP MEASUREMENT n; GRANT ALL ON {name} TO u;"
                     f"ALTER RETENTION POLICY rp ON {name} DEFAULT; SET PASSWORD FOR u = 'y'; DROP USER u",
                     "DELETE FROM m WHERE time = 1; DROP USER absent; DROP MEASUREMENT n",
                     "DROP DATABASE absent; DROP RETENTION POLICY p ON absent"):
            with self.subTest(text):
                self.twins(name=name)
                self.assertEqual(*(json.loads(ask(node, text, name)[2]) for node in (self.node, self.single)))
                self.assert_same_points(name, text)
        before = self.points(self.twins(name=name))
        for text in ("SELECT * FROM m; DELETE FROM m", "DROP MEASUREMENT m; SHOW DATABASES"):
            status, _, body = ask(self.node, text, name)
            self.assertEqual((status, b"nothing has run" in body, self.points(name)), (400, True, before))

    def is_exact_or_refused(self, name, text):
        """Returns whether the statement has run."""
        before = self.points(self.twins(name=name))
        status, _, body = ask(self.node, text, name)
        if status != 200 or b'"error"' in body:
            self.assertNotIn(kit.INTERRUPTED.encode(), body, text)
            if not re.search(r";\s*\S", text):
                self.assertEqual(self.points(name), before, (text, body))
            return False
        self.assertEqual(ask(self.single, text, name)[::2], (status, body), text)
        self.assert_same_points(name, text)
        return True

    def test_what_the_node_misreads_deletes_nothing(self):
        name = self.twins()
        before = self.points(name)
        conditions = ("v = 1", "host = 'a' OR v = 1", "v != 'x'", "host::field != 'x'", "n_only != 'x'", "n_only = ''",
                      "host > 'a'", "host = 'a' OR time < 3", "time != 1")
        for text in [f"DELETE WHERE ({each}){more}" for each in conditions for more in ("", " AND time < 3")]:
            status, _, body = ask(self.node, text, name)
            self.assertRegex(body.decode(), "nothing (has run|was deleted)", text)
            self.assertEqual(self.points(name), before, text)
        for condition in ("time > 9223372036854775807", "time < -9223372036854775808", "time > 9223372036854775806 + 5",
                          "time > 5 AND time < 3", "time > '2263-01-01'", "time > 106752d", "time < 'yesterday'",
                          "time < now() - 106751d - 106751d", "_name != 'm' AND _name != 'n' AND time < 9"):
            ask(self.node, f"DELETE FROM m WHERE {condition}", name)
            self.assertEqual(self.points(name), before, condition)
        for text in ("DELETE WHERE _name != 'm' AND time < 3", "DELETE WHERE TIME < 3", "DELETE WHERE time < 5.5",
                     "DELETE FROM \"\" WHERE time < 3", "DELETE WHERE v::tag != 'x' AND time = 1", "DELETE FROM rp.m",
                     "DROP SERIES FROM m WHERE time < 3", "DELETE FROM m WHERE n_only = '' AND time < 3"):
            self.is_exact_or_refused(name, text)

    def test_generated_texts_have_the_nodes_effect_or_none(self):
        chance, seen = random.Random(harness.SEED), collections.Counter()
        texts = ("SELECT v FROM m WHERE method =~ /DELETE FROM/", "SELECT v FROM m WHERE host != ';DROP MEASUREMENT m'",
                 "SELECT v / 2 /* ; DELETE FROM m */ FROM m", "SHOW TAG KEYS -- ; DELETE FROM m",
                 'SELECT v AS ";DELETE FROM m" FROM /m|;DROP SERIES FROM n/', "DROP MEASUREMENT m",
                 "DELETE FROM m WHERE host = 'a' AND time >= 5", "DELETE FROM /m|;/ , n WHERE time < 2d - 1ns",
                 "DROP SERIES FROM n WHERE host =~ /a/ OR host = ''", "DELETE WHERE ( time > '1970-01-02' )")
        self.node.query("CREATE USER judge WITH PASSWORD 'secret'")
        for number in range(80 * TRIALS):
            name = f"generated{number // 20}"
            text = re.sub(" ", lambda _: chance.choice((*"     \t\n", " /* ' */ ", " -- \"\n")),
                          original := chance.choice(texts))
            if is_mutated := chance.random() < 0.7:
                at = chance.randrange(len(text) + 1)
                text = text[:at] + chance.choice(("", *"'\"/\\\0;$.-*(1", "--", "/*")) + text[at + chance.randrange(2):]
            text = text if is_mutated else original
            before, recorded = self.points(self.twins(name=name)), len(self.events(name))
            self.node.query(f"GRANT READ ON {name} TO judge")
            # The node lets a reader run exactly the requests without a delete.
            if (answer := ask(self.node.bypassed(), text, name, ("judge", "secret")))[0] == 200:
                self.assertEqual(ask(self.node, text, name), answer, text)
            has_run = self.is_exact_or_refused(name, text)
            has_deleted = self.points(name) != before
            self.assertTrue(has_run or is_mutated or answer[0] != 403, text)
            if has_deleted:
                self.assertEqual(self.events(name)[recorded]["principal"], "user:root", text)
            seen["deleted" if has_deleted else "passed" if has_run else "refused"] += 1
        print(seen)
        self.assertGreater(min(seen[each] for each in ("deleted", "passed", "refused")), 3)

    def test_each_user_may_do_what_the_node_allows(self):
        name, other = self.twins(), self.twins()
        grants = {"reader": f"READ ON {name}", "writer": f"WRITE ON {name}", "stranger": f"ALL ON {other}"}
        for user, grant in grants.items():
            self.node.query(f"CREATE USER {user} WITH PASSWORD 'secret'")
            self.node.query(f"GRANT {grant} TO {user}")
        (shard, *_), before = kit.shards_on(self.node, name) or [1], self.points(name)
        for_writers = ("DELETE FROM m WHERE time < 3", "DROP SERIES FROM n", f"DROP RETENTION POLICY rp ON {name}")
        for_admins = ("DROP MEASUREMENT m", f"DROP DATABASE {name}", f"DROP SHARD {shard}",
                      "DELETE FROM m; CREATE DATABASE mine")
        for text, user in itertools.product((*for_admins, *for_writers), (*grants, "absent")):
            if (text, user) not in itertools.product(for_writers, ["writer"]):
                found = ask(self.node, text, name, (user, "secret"))
                self.assertEqual(found[0], 401 if user == "absent" else 403, (text, user, found))
                self.assertNotIn(b"time < 0", found[2])
        self.assertEqual(ask(self.node, for_writers[0], name, ("writer", "wrong"))[0], 401)
        self.assertEqual(ask(self.node, f"DROP RETENTION POLICY rp ON {name}", other, ("stranger", "secret"))[0], 403)
        self.assertEqual((self.points(name), self.events(name)), (before, []))
        for text in for_writers:
            self.node.query(text, name, credentials=("writer", "secret"))
        self.assertEqual([each["principal"] for each in self.events(name) + self.events(name, "policy.drop")],
                         ["user:writer"] * 3)

    def test_each_statement_has_an_event_without_tag_values(self):
        name = self.twins()
        for text in ("DROP MEASUREMENT first", "DROP MEASUREMENT second",
                     "DELETE FROM third, fourth WHERE h = 'private' AND time >= '2020-01-02' AND time <= '2021-03-04'"):
            self.node.query(text, name)
        print(events := self.events(name))
        self.assertEqual([(each["principal"], each["address"].partition(":")[0], each["database"]) for each in events],
                         [("user:root", pc.LOOPBACK, name)] * 3)
        for event, words in zip(events, (["first"], ["second"], ["third", "fourth", "2020-01-02", "2021-03-04"])):
            self.assertEqual([word for word in words if word not in event["object"] + event["detail"]], [], event)
        self.assertNotIn("private", str(events))


class Points(Case):
    def test_the_statements_that_deadlock_a_node_end(self):
        _, owner, *_ = self.begin()
        for files, trial in itertools.product((2, 4, 7), range(TRIALS)):
            database = self.database(f"db{files}-{trial}", [])
            for hour in range(files):
                database.write(owner, grid(range(hour, 100 - 10 * hour), [hour]))
                self.flush(database)
            late = START + (files - 1) * HOUR
            for statement in (
                    Statement(f"DELETE WHERE host = 'h20' AND time >= {late - 3 * HOUR}",
                              lambda _, tags: tags["host"] == "h20", late - 3 * HOUR),
                    Statement(f"DELETE WHERE time < {START + HOUR}", lambda *_: True, last=START + HOUR - 1),
                    Statement(f"DELETE FROM n WHERE time >= {late}", lambda name, _: name == "n", late)):
                self.assert_done(database, owner, statement)
                self.assert_right(database)

    def test_odd_keys_and_times(self):
        _, owner, *_ = self.begin()
        hosts, times = ("a", "a!", 'a"', "a#", "b"), (kit.EARLIEST, -DAY, -1, 0, kit.LATEST)
        places = [Place("rp", "m", (("host", host),), field, at) for host in hosts for field in ("v", "x#!~#y")
                  for at in times]
        statements = [Statement("DROP MEASUREMENT m", lambda *_: True),
                      Statement("DELETE WHERE time < 0", lambda *_: True, last=-1),
                      Statement("DELETE WHERE time >= -1d", lambda *_: True, -DAY)]
        for host in hosts[:3]:
            for more, last in (("", kit.LATEST), (" AND time <= 0", 0)):
                statements.append(Statement(f"DELETE WHERE host = '{host}'{more}",
                                            lambda _, tags, host=host: tags["host"] == host, last=last))
        database = self.database("odd", [])
        for statement in statements:
            database.write(owner, places)
            self.flush(database)
            self.assert_right(database)
            self.assert_done(database, owner, statement)
            # A write shows the points that have only left the index.
            database.write(owner, [place._replace(time=1) for place in places])
            self.assert_right(database)

    def test_an_emptied_measurement_takes_another_type(self):
        for index in job_kit.INDEXES:
            self.doCleanups()
            database, owner, *_ = self.begin(settings=dataclasses.replace(TSI, index=index))
            for statement in (WHOLE, Statement("DELETE FROM m", lambda name, _: name == "m"),
                              Statement(f"DELETE WHERE time < {START + DAY}", lambda *_: True, last=START + DAY - 1)):
                named, before = next(each for each in database.points.items() if statement.names(each[0]))
                self.assert_done(database, owner, statement)
                self.assertEqual(database.listing_differences(self.members()), "", (index, statement.text))
                database.write(owner, grid())
                self.assert_right(database)
                self.assertIsNot(type(database.points[named]), type(before))

    def test_a_delete_during_a_flush_or_a_compaction_is_exact(self):
        """The node writes each file for seconds."""
        slow = {"compact-throughput": "100k", "compact-throughput-burst": "100k", "cache-snapshot-memory-size": "100k",
                "compact-full-write-cold-duration": "2s"}
        database, owner, *_ = self.begin(settings=dataclasses.replace(TSI, extra={"data": slow}))
        home = Path(owner.data_dir, "db/rp", str(kit.shards_on(owner, "db")[0]))
        for number, (statement, writing) in enumerate(itertools.product((EARLY, ONE_HOST), ("*-000000001", "*[2-9]"))):
            database.write(owner, grid(range(number, number + 3)) + grid([1]))
            owner.write_shard("db", int(home.name), [f"{line[:-19]}{START + number * 1000 + at}"
                                                     for at, line in enumerate(job_kit.bulk()[:150])])
            pc.wait_for("the node writes a file", lambda: list(home.glob(writing + ".tsm.tmp")), 60)
            self.wait_done(database, owner, statement)
            database.write(owner, grid([1], [0]))
            pc.wait_for("the node has ended", lambda: not list(home.glob("*.tmp")), 60)
            self.assert_right(database)
        disk_kit.restart(owner)
        self.assert_right(database)
        self.assertNotIn("unlisted", database.listing_differences(self.members()))

    def test_racing_writes_are_on_all_owners_or_on_none(self):
        database, owner, *_ = self.begin()
        numbers, writes, ending = itertools.count(1), [], threading.Event()

        def write(node):
            while not ending.wait(0.01):
                number, began = next(numbers), time.monotonic()
                place = Place("rp", "m", (("host", "h1"), ("s", str(number // 10))), "v", START + number)
                node.write("db", place.line(number), timeout=pc.patiently(20))
                writes.append((began, time.monotonic(), place, number))
        writers, counts = [self.in_background(write, node) for node in self.cluster.data], collections.Counter()
        self.addCleanup(ending.set)
        for statement in (EARLY, ONE_HOST) * 2 * TRIALS:
            time.sleep(0.5)
            sent = time.monotonic()
            self.wait_done(database, owner, statement)
            replied = time.monotonic()
            pc.wait_for("later writes", lambda: sum(began > replied for began, *_ in writes) > 20)
            known = writes.copy()

            def is_right():
                counts.clear()
                held = collections.Counter(place for copy in self.copies(database).values() for place in copy)
                for began, ended, place, _ in known:
                    kind = "earlier" if ended < sent else "later" if began > replied else "racing"
                    counts[kind, held[place]] += 1
                self.assertFalse({("earlier", 1), ("earlier", 2), ("later", 0)} & counts.keys(), counts)
                return not {("racing", 1), ("later", 1)} & counts.keys()
            pc.wait_for("the owners are equal", is_right, 60, 0.2)
            print(dict(counts))
        ending.set()
        for writer in writers:
            writer.result()
        self.assertLess(max(ended - began for began, ended, *_ in writes), 5 + pc.patiently(2))

    def test_a_statement_that_outlasts_its_hold_disturbs_no_other_client(self):
        """A late reader delays the owners, so that they reopen their shards while clients write to them."""
        database, *owners, _ = self.begin()
        days, ending, numbers, written = range(12), threading.Event(), itertools.count(1), {}
        database.write(owners[0], [kit.WIDE] + [
            place for day in days for place in grid(day=day)])

        def write(node):
            while not ending.is_set():
                number = next(numbers)
                places = [Place("rp", "other", (("s", str(number % 50)),), "v", START + day * DAY + number)
                          for day in days]
                node.write("db", [place.line(number) for place in places], timeout=pc.patiently(20))
                written.update(dict.fromkeys(places, number))

        def read(node):
            while not ending.wait(0.01):
                self.assertEqual(node.count("db", "n"), 12 * len(days))
        statement = Statement(f"DELETE FROM m WHERE host != 'h0' AND time >= {START}",
                              lambda name, tags: name == "m" and tags["host"] != "h0", START)
        reply = self.in_background(self.assert_done, database, owners[0], statement)
        pc.wait_for("an owner has begun", lambda: reply.done() or any(
            list(Path(node.data_dir).glob("db/rp/*/*.tombstone")) for node in owners))
        with contextlib.ExitStack() as readers:
            for node in owners:
                readers.enter_context(kit.stalled_reader(node, self.members()[node], "db"))
            clients = [self.in_background(work, node) for work in (write, read) for node in self.cluster.data]
            self.addCleanup(ending.set)
            pc.wait_for("the hold ends", lambda: written, pc.Exactly(5 + pc.patiently(2)))
            self.assertFalse(reply.done())
        reply.result()
        ending.set()
        for client in clients:
            client.result()
        print(database.journal[-1], len(written))
        database.points |= written
        self.wait_right(database, 20)

    def test_a_delete_does_not_overtake_a_write_on_a_slow_link(self):
        self.cluster = self.enterContext(site_kit.Cluster([site_kit.EAST], [site_kit.EAST, site_kit.WEST]))
        self.cluster.form().add(*self.cluster.data)
        kit.wait_driven(self.cluster)
        near, far = self.cluster.data
        self.cluster.create_database("db")
        near.write("db", job_kit.lines([0]), consistency="all")
        self.cluster.network.shape(site_kit.EAST, site_kit.WEST, site_kit.Link(30, 8))
        for text in (f"DELETE FROM bulk WHERE time < {START + DAY}", "DROP MEASUREMENT bulk") * TRIALS:
            writes = self.cluster.network.bytes_carried(site_kit.WEST)
            near.write("db", job_kit.bulk())
            self.assertLess(self.cluster.network.bytes_carried(site_kit.WEST) - writes, 1.9e6, "it is still under way")
            self.wait_done(kit.Database("db", 0), near, Statement(text, lambda *_: True))
            self.assertGreater(self.cluster.network.bytes_carried(site_kit.WEST) - writes, 2e6)
            near.write("db", job_kit.lines([0]), consistency="all")
            (shard,) = self.cluster.shards("db")
            self.assertEqual([len(node.read_shard("db", shard)) for node in (near, far)], [1, 1])


class Obstacles(Case):
    def test_an_absent_node_blocks_until_it_returns_or_is_removed(self):
        database, owner, second, other = self.begin()
        other.kill()
        self.assert_refused(database, owner, EARLY, other.tcp)
        self.assert_right(database)
        other.start()
        self.wait_done(database, owner, EARLY)
        second.kill()
        self.assert_refused(database, other, ONE_HOST, second.tcp)
        status, _, body = ask(owner, "DROP MEASUREMENT n; DROP DATABASE db", "db", accept="text/csv")
        self.assertEqual((status, kit.REFUSED.encode() in body), (500, True), body)
        self.assert_right(database, 1)
        self.cluster.must("remove-data", "-force", "-y", second.tcp)
        self.wait_done(database, owner, ONE_HOST)
        self.cluster.must("heal", *operator_kit.TO_THE_END)
        self.assert_right(database)
        self.assertEqual(len(self.events("db")), 2)

    def test_a_node_in_maintenance_blocks_only_if_it_is_an_owner(self):
        database, owner, second, other = self.begin()
        for node in (other, second):
            self.cluster.must("maintenance", "start", node.tcp, "-delay", "0s")
            node.stop()
            node.gateway.stop()
            if node is other:
                self.wait_done(database, owner, EARLY)
            else:
                self.assert_refused(database, owner, WHOLE, second.tcp)
            node.start()
            self.cluster.must("maintenance", "end", node.tcp)
            self.assert_right(database)
        self.assert_done(database, owner, WHOLE)
        self.assert_right(database)

    def test_without_a_leader_nothing_is_deleted(self):
        database, owner, *_ = self.begin()
        self.cluster.nodes[0].kill()
        self.assert_refused(database, owner, EARLY, "leader")
        self.assertIn("error", kit.results(owner, "DROP DATABASE db", "")[0])
        self.cluster.nodes[0].start()
        self.assert_right(database)
        self.wait_done(database, owner, EARLY)
        self.assert_right(database)

    def test_waiting_handoff_blocks_only_its_database(self):
        late = {"hinted-handoff": {"retry-interval": "15s", "retry-max-interval": "15s", "purge-interval": "1h"}}
        database, owner, second, other = self.begin(settings=dataclasses.replace(TSI, extra=late))
        unaffected = self.database("unaffected")
        second.kill()
        database.write(other, grid(range(6)), "one")
        pc.wait_for("handoff waits", lambda: kit.queued_bytes(other))
        second.start()
        self.assert_refused(database, owner, EARLY, "handoff", other.tcp)
        self.assert_done(unaffected, owner, EARLY)
        self.wait_done(database, owner, EARLY)
        self.assertEqual(kit.queued_bytes(other), 0)
        self.assert_right(database)
        self.assert_right(unaffected)

    def test_a_copy_that_is_not_open_blocks(self):
        database, owner, second, _ = self.begin(keys={"auto-refill": "false"})
        (shard,) = kit.shards_on(second, "db")
        manifest = Path(second.data_dir, f"db/rp/{shard}/index/0/MANIFEST")
        second.stop()
        sound = manifest.read_bytes()
        second.damage_shard("db", shard)
        second.start()
        for statement in (EARLY, WHOLE):
            self.assert_refused(database, owner, statement, second.tcp)
        disk_kit.restart(second, lambda: manifest.write_bytes(sound))
        self.assert_right(database)
        self.wait_done(database, owner, EARLY)
        self.assert_right(database)

    def test_a_gateway_that_cannot_write_refuses_before_any_owner_deletes(self):
        database, *owners, other = self.begin()
        for node in owners:
            settings, script = node.settings, 'mount -o bind,ro "$0" "$0" && exec "$@"'
            for prefix in (["unshare", "--mount", "sh", "-c", script, node.data_dir], settings.prefix):
                node.gateway.stop()
                node.settings = dataclasses.replace(settings, prefix=prefix)
                node.gateway.start()
                if prefix:
                    pc.wait_for("the refusal names the directory", lambda: node.data_dir in self.assert_refused(
                        database, other, EARLY, node.tcp), 20)
                    self.assert_right(database)
        self.wait_done(database, other, EARLY)
        self.assert_right(database)

    def test_a_full_disk_blocks_until_a_drop_frees_it(self):
        database, owner, second, _ = self.begin(has_small_disks=True)
        database.write(owner, grid(day=1))
        for number in range(3):
            owner.write("db", [line.replace("bulk", f"bulk,s={number}") for line in job_kit.bulk(2)], consistency="all")
        self.flush(database)
        disk_kit.fill(second)
        self.assert_refused(database, owner, EARLY, second.tcp)
        owner.query(f"DROP SHARD {max(self.cluster.shards('db'))}")
        self.assert_right(database)
        self.wait_done(database, owner, EARLY)
        self.assert_right(database)

    def test_a_stalled_reader_is_not_cut_and_delays_no_other_client(self):
        database, owner, second, _ = self.begin()
        database.write(owner, [kit.WIDE])
        self.flush(database)
        for node in (owner, second):
            with kit.stalled_reader(node, self.members()[node], "db"):
                refusal = self.in_background(self.assert_refused, database, owner, EARLY, node.tcp, "KILL QUERY")
                while not refusal.done():
                    self.assertEqual(node.count("db", timeout=pc.patiently(2)), 12)
                refusal.result()
                self.assert_right(database)
                (reader,) = [row for row in node.bypassed().query("SHOW QUERIES") if "wide" in row["query"]]
                self.assertEqual(reader["status"], "running")
        with kit.stalled_reader(second, self.members()[second], "db"):
            self.assert_done(database, owner, WHOLE)
        self.wait_done(database, owner, EARLY)
        self.assert_right(database)

    def beside(self, database, node, has_ended):
        """The shard of the first day is busy until `has_ended()`."""
        later = Statement(f"DELETE FROM m WHERE time >= {START + DAY}", lambda name, _: name == "m", START + DAY)
        self.assert_done(database, node, later)
        self.assert_done(self.database("other"), node, WHOLE)
        self.assert_refused(database, node, EARLY)
        self.assertFalse(has_ended())

    def test_a_job_blocks_only_its_shard(self):
        database, owner, second, other = self.begin(keys={"move-grace": "12s"})
        database.write(owner, grid(day=1))
        job = self.cluster.answer("move-shard", second.tcp, other.tcp, str(min(self.cluster.shards("db"))), "-y")["job"]

        def state():
            return self.cluster.leader().get_json(f"/jobs?id={job}")
        pc.wait_for("the copy has joined", lambda: state()["tasks"][0]["step"] not in ("queued", "clear", "copy"))
        self.beside(database, owner, lambda: state()["finished"])
        self.wait_done(database, owner, EARLY)
        self.assertEqual(state()["state"], "done")
        self.assert_right(database)

    def test_a_backup_blocks_only_its_shard_and_is_not_cut(self):
        database, owner, *_ = self.begin()
        database.write(owner, grid(day=1))
        for number in range(20):
            owner.write("db", [line.replace("bulk", f"bulk,s={number}") for line in job_kit.bulk()], consistency="all")
        self.flush(database)
        shard, directory = min(self.cluster.shards("db")), Path(self.cluster.root, "backup")
        backup = self.in_background(self.cluster.ctl, "backup", "-db", "db", "-rp", "rp", "-shard", str(shard),
                                    "-skip-compare", "-rate", "1500KiB", str(directory))
        pc.wait_for("the backup streams", lambda: any(
            path.is_dir() for node in self.cluster.data for path in Path(node.data_dir).glob(f"db/rp/{shard}/*.tmp")))
        self.beside(database, owner, backup.done)
        self.assertEqual(backup.result().returncode, 0, backup.result())
        self.wait_done(database, owner, EARLY)
        self.cluster.must("restore", "-y", "-db", "db", "-newdb", "copy", str(directory))
        self.cluster.wait_for_count("copy", 12)
        self.assertEqual([node.count("db") for node in self.cluster.data], [6] * 3)

    def test_with_an_unguarded_port_the_node_gets_the_statement(self):
        database, owner, _, other = self.begin()
        other.stop()
        other.gateway.stop()
        other.gateway.takes_clients = False
        other.start()

        def is_unrecorded():
            owner.query(f"DROP MEASUREMENT {(name := f'm{time.time_ns()}')}", "db")
            return name not in str(self.events("db"))
        pc.wait_for("the leader drives no delete", is_unrecorded, 90, 1)
        self.assert_done(database, owner, EARLY)
        self.assert_right(database)


class Drops(Case):
    def create_again(self, node, text):
        if "POLICY" in text:
            node.query("CREATE RETENTION POLICY rp ON db DURATION INF REPLICATION 2 SHARD DURATION 1d DEFAULT")
        database = kit.Database("db", harness.SEED)
        database.create(node)
        return database

    def drop_and_create(self, owner, text):
        """Returns the database as it must be afterwards. Its series are the old ones, at other times."""
        owner.query(text, timeout=pc.patiently(60))
        for node in self.cluster.data:
            if node.alive():
                self.assertEqual([path for shard in self.old for path in node.shard_files("db", shard)], [])
                if "DATABASE" in text:
                    self.assertEqual(list(Path(node.data_dir).glob("db/_series/*/*")), [])
        return self.create_again(owner, text)

    def check(self, text, is_down):
        _, owner, away, other = self.begin(has_small_disks=not is_down)
        self.old = list(self.cluster.shards("db"))
        owner.write("db", f"old,host=gone v=1 {START}", consistency="all")
        self.cluster.let_the_leader_see()
        if is_down:
            away.kill()
            other.write("db", f"m,host=queued v=1i {START}")
            pc.wait_for("handoff waits", lambda: kit.queued_bytes(other))
        else:
            disk_kit.fill(away)
        database = self.drop_and_create(owner, text.format(*self.old))
        if is_down:
            for day in range(3):
                database.write(owner, grid(hours=[5], day=day), "one")
            away.start(wait=False)
        else:
            disk_kit.free(away)
        for hour in range(6, 12):  # The node removes its old copies meanwhile.
            database.write(away, grid(hours=[hour]))
        kit.wait_no_handoff(self.cluster.data)  # A node discards the queue of a dropped shard once its target runs.
        self.wait_right(database)
        pc.wait_for("the old copies are gone", lambda: not set(self.old) & set(kit.shards_on(away, "db")), 60, 0.2)
        self.assertEqual(database.listing_differences(self.members()), "")
        disk_kit.restart(away)
        self.wait_right(database)
        status_kit.wait_status(self.cluster, "the status is OK", lambda found: found["verdict"] == "ok", 90, 0.5)

    def test_a_database_while_an_owner_is_down(self):
        self.check("DROP DATABASE db", is_down=True)

    def test_a_policy_while_an_owner_is_down(self):
        self.check("DROP RETENTION POLICY rp ON db", is_down=True)

    def test_a_shard_while_an_owner_is_down(self):
        self.check("DROP SHARD {}", is_down=True)

    def test_a_database_while_an_owner_is_full(self):
        self.check("DROP DATABASE db", is_down=False)

    def test_a_frozen_node_does_not_drop_the_new_database_when_it_continues(self):
        _, owner, frozen, _ = self.begin()
        frozen.pause()
        for text in ("DROP DATABASE absent", "DROP RETENTION POLICY absent ON db", "DROP SHARD 99999"):
            owner.query(text, timeout=pc.patiently(2))  # It calls no node.
        print(kit.results(owner, "DROP DATABASE db", ""))
        database, returning = kit.Database("db", harness.SEED), threading.Timer(5, frozen.resume)
        returning.start()
        pc.wait_for("the name is free", lambda: not database.create(owner, 3), 90, 0.2)
        database.write(owner, grid(hours=[5]), "one")
        returning.join()
        database.write(frozen, grid(hours=[6]))
        kit.wait_no_handoff(self.cluster.data)
        self.cluster.let_the_leader_see()
        self.assert_right(database, 3)

    def test_a_name_is_dropped_and_written_again_at_once(self):
        _, *nodes = self.begin()
        for number in range(6 * TRIALS):
            nodes[number % 3].query(text := "DROP DATABASE db" if number % 2 else "DROP RETENTION POLICY rp ON db")
            database = self.create_again(nodes[(number + 1) % 3], text)
            self.assertTrue(database.write(nodes[(number + 1) % 3], grid(hours=[number % 24])))
            self.wait_right(database, 5)


class Costs(Case):
    def counts(self):
        found = collections.Counter()
        for node in self.cluster.data:
            statistics = json.loads(node.bypassed().request("GET", "/debug/vars")[1])["coordinator"]["values"]
            found["calls"] += sum(value for name, value in statistics.items() if name.endswith("Req"))
            found["files opened"] += Path(node.log).read_text().count("Opened file")
        for name, processes in (("gateways", self.cluster.gateways), ("leader", self.cluster.nodes)):
            for process in processes:
                figures = dict(re.findall(r"(\w+): (\d+)", Path(f"/proc/{process.process.pid}/io").read_text()))
                found[f"file bytes of the {name}"] += int(figures["rchar"]) + int(figures["wchar"])
        found["log bytes"] = sum(len(path.read_bytes().rstrip(b"\0"))
                                 for path in Path(self.cluster.nodes[0].dir, "raft/log").glob("*.seg"))
        return found

    def cost(self, node, name, text):
        """The least of several statements, because the leader's own work also counts."""
        costs = []
        for number in range(4):
            before = self.counts()
            self.wait_done(kit.Database(name, 0), node, Statement(text.format(number), lambda *_: True))
            after = self.counts()
            costs.append({key: after[key] - before[key] for key in after})
        return {key: min(cost[key] for cost in costs) for key in costs[0]}

    def assert_alike(self, node, small, large, index_bytes=0):
        for text in (f"DELETE FROM m WHERE host = 'h{{}}' AND time < {START + 1}",
                     f"DELETE FROM m WHERE host = 'h1{{}}' AND time < {START + DAY}"):
            less, more = self.cost(node, small, text), self.cost(node, large, text)
            print(text, less, more, sep="\n  ")
            for key in less:
                self.assertGreater(less[key], 0, key)
                slack = {"file bytes of the gateways": 20000 + 2 * index_bytes, "file bytes of the leader": 20000}
                self.assertLessEqual(more[key], 2 * less[key] + slack.get(key, 6), key)

    def test_a_delete_costs_the_same_with_10_and_100_shards(self):
        _, node, *_ = self.begin(settings=operator_kit.QUICK, keys={"verify-interval": "0s"})
        for shards in (10, 100):
            places = [place for day in range(shards) for place in grid(range(14), (0, 1), day)]
            self.flush(self.database(f"s{shards}", places))
        self.assert_alike(node, "s10", "s100")

    def test_with_100000_series_a_delete_only_reads_more_keys(self):
        _, node, *_ = self.begin(keys={"verify-interval": "0s"})
        for series in (1000, 100000):
            database = self.database(f"s{series}", [])
            for first in range(0, series, 5000):
                node.write(database.name, [f"m,host=h{host},rack={host % 7} v=1i {START + at}" for at in (0, 1)
                                           for host in range(first, min(series, first + 5000))],
                           consistency="all", timeout=pc.patiently(60))
            self.flush(database)
        files = [path.read_bytes() for each in self.cluster.data
                 for path in Path(each.data_dir).glob("s100000/rp/*/*.tsm")]
        # A file ends with the position of its keys. A statement that empties a series reads them twice.
        self.assert_alike(node, "s1000", "s100000", sum(len(file) - int.from_bytes(file[-8:]) for file in files))

    def test_deletes_without_a_pause_starve_no_compaction_job_or_backup(self):
        database, owner, second, other = self.begin()
        (shard,), ending, numbers = self.cluster.shards("db"), threading.Event(), itertools.count(10)

        def delete():
            while not ending.is_set():
                database.write(owner, grid([next(numbers)]))
                self.wait_done(database, owner, EARLY)
        deletes = self.in_background(delete)
        self.addCleanup(ending.set)
        pc.wait_for("many deletes have run", lambda: deletes.done() or len(database.journal) > 60, 90)
        self.cluster.must("move-shard", second.tcp, other.tcp, str(shard), "-y", "-wait", "80s")
        self.assertIn(self.cluster.ctl("backup", os.path.join(self.cluster.root, "backup")).returncode, (0, 3))
        pc.wait_for("the shard is compacted", lambda: len(disk_kit.files_of(owner, "db", shard, ".tsm")) < 12, 90, 0.2)
        ending.set()
        deletes.result()
        self.assert_right(database)


if __name__ == "__main__":
    site_kit.main()

#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Authentication on a real cluster: it forms, gets its first admin, and lives; nobody else gets in; no secret gets out."""
import base64
import concurrent.futures
import gzip
import hashlib
import hmac
import http.client
import http.server
import json
import os
import random
import re
import socket
import subprocess
import threading
import time
import unittest
import urllib.parse

import harness
import process_cluster as pc
import wire

INTERNAL, SHARED = "the internal secret", "the users' secret"
SETTINGS = {"auth-enabled": True, "internal-shared-secret": INTERNAL, "shared-secret": SHARED}
PASSWORDS = {"ann": "ann's first word", "joe": "allmine"}
NEW_PASSWORD = "ann's second word"
#: A hash that the Go implementation made, of joe's password.
GO_HASH = "$2a$10$XajjQvNhvvRt5GSeFk1xFeyqRrsxkhBkUiQeg0dt.wU1qD4aFDcga"
FORM = {"Content-Type": "application/x-www-form-urlencoded"}


def segment(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=")


def token(secret, username="", seconds=300):
    part = b".".join(segment(json.dumps(p).encode())
                     for p in ({"alg": "HS512", "typ": "JWT"}, {"exp": int(time.time()) + seconds, "username": username}))
    return (part + b"." + segment(hmac.new(secret.encode(), part, hashlib.sha512).digest())).decode()


def bearer(*args, **kwargs):
    return {"Authorization": "Bearer " + token(*args, **kwargs)}


def basic(user, password):
    return {"Authorization": "Basic " + base64.b64encode(("%s:%s" % (user, password)).encode()).decode()}


class Recorder:
    """Requests whose answers are remembered, to be searched for secrets afterwards."""

    def __init__(self):
        self.answers = []

    def __call__(self, node, method, path, credentials=None, form=None, body=None, timeout=60):
        headers = dict(credentials or {})
        if form is not None:
            headers.update(FORM)
            body = urllib.parse.urlencode(form)
        status, headers, answer = pc.request(node.http, method, path, body, headers, timeout)
        self.answers.append((path, credentials, str(headers).encode("latin-1", "replace") + answer))
        return status, headers, answer

    def post_user(self, cluster, credentials, action, name, password=""):
        """At a follower first; then where the redirect leads."""
        leader = cluster.leader()
        follower = next((n for n in cluster.nodes if n is not leader and n.alive()), leader)
        body = json.dumps({"action": action, "user": {"name": name, "password": password}})
        status, headers, answer = self(follower, "POST", "/user", credentials, body=body)
        if status == 307:
            assert headers["Location"] == "http://%s/user" % leader.http, headers["Location"]
            status, _, answer = self(leader, "POST", "/user", credentials, body=body)
        return status, answer


def error(answer):
    return json.loads(answer)["error"]


def status_of(ask, node, credentials):
    return ask(node, "GET", "/status", credentials)[0]


class Auth(unittest.TestCase):
    def form(self, cluster, ask):
        """Three nodes that nobody knows any user of, joined by the cluster's own token."""
        for node in cluster.nodes:
            node.headers = bearer(INTERNAL)
            node.start()
        for node in cluster.nodes:
            status, _, answer = ask(cluster.nodes[0], "POST", "/join", bearer(INTERNAL), form={"addr": node.http})
            self.assertEqual(status, 200, answer)
        harness.wait_members(cluster.nodes, 3)

    def make_users(self, cluster, ask):
        self.assertEqual(ask.post_user(cluster, bearer(INTERNAL), "create", "ann", PASSWORDS["ann"])[0], 200)
        joe = wire.encode_command(wire.command("CreateUser", Name="joe", Hash=GO_HASH, Admin=False))
        self.assertEqual(ask(cluster.leader(), "POST", "/execute", basic("ann", PASSWORDS["ann"]), body=joe)[0], 200)
        cluster.wait_equal()

    def check_no_secret(self, cluster, ask):
        """In no answer, and in no log."""
        words = [w.encode() for w in [INTERNAL, SHARED, NEW_PASSWORD, *PASSWORDS.values()]]
        words += [urllib.parse.quote_plus(w).encode() for w in words] + [b"$2a$", b"$2b$", b"eyJhbGciOi"]
        words += [base64.b64encode(("ann:" + p).encode()) for p in (PASSWORDS["ann"], NEW_PASSWORD)]
        self.assertGreater(len(ask.answers), 5)
        for path, credentials, answer in ask.answers:
            for word in words:
                # Nodes of the cluster, and nobody else, are told the hashes.
                if not (path.startswith("/?index=") and credentials == self.internal and word == b"$2a$"):
                    self.assertNotIn(word, answer, path)
        for node in cluster.nodes:
            with open(node.log, "rb") as f:
                log = f.read()
            self.assertGreater(len(log), 1000)
            for word in words:
                self.assertNotIn(word, log, node.name)

    def setUp(self):
        self.internal = bearer(INTERNAL)

    def test_a_cluster_forms_and_lives_and_tells_no_secret(self):
        ask = Recorder()
        with harness.Cluster(settings=dict(SETTINGS)) as cluster:
            self.form(cluster, ask)
            self.first_admin(cluster, ask)
            self.make_users(cluster, ask)
            self.who_gets_in(cluster, ask)
            self.who_may_do_what(cluster, ask)
            self.hashes(cluster, ask)
            self.a_changed_password(cluster, ask)
            self.membership(cluster, ask)
            cluster.check_whole()
            self.check_no_secret(cluster, ask)

    def first_admin(self, cluster, ask):
        """Without one, everybody but the cluster itself is told so."""
        for node in cluster.nodes:
            for credentials in ({}, basic("ann", "x"), bearer(SHARED, "ann"), bearer("a guess"), bearer(INTERNAL, "ann")):
                status, _, answer = ask(node, "GET", "/status", credentials)
                self.assertEqual((status, error(answer)), (400, "must create admin user first"))
            self.assertEqual(status_of(ask, node, self.internal), 200)
            # Whoever shows nothing learns that somebody is there.
            self.assertEqual(ask(node, "GET", "/ping")[::2], (204, b""))

    def who_gets_in(self, cluster, ask):
        for node in cluster.nodes:
            self.assertEqual(status_of(ask, node, basic("ann", PASSWORDS["ann"])), 200)
            self.assertEqual(status_of(ask, node, basic("joe", PASSWORDS["joe"])), 200)
            self.assertEqual(status_of(ask, node, bearer(SHARED, "joe")), 200)
            self.assertEqual(status_of(ask, node, self.internal), 200)
            for credentials in ({}, basic("ann", "wrong"), basic("nobody", "x"), bearer(SHARED, "nobody"),
                                bearer(INTERNAL, "joe"), bearer(SHARED), bearer(INTERNAL, seconds=-1)):
                self.assertEqual(status_of(ask, node, credentials), 401, credentials)
            self.assertEqual(ask(node, "GET", "/ping")[0], 204)
            self.assertEqual(ask(node, "GET", "/ping?all=1")[0], 401)
            self.assertEqual(ask(node, "GET", "/ping", basic("ann", "wrong"))[0], 401)
            self.assertEqual(ask(node, "GET", "/ping?all=1", self.internal)[0], 200)

    def who_may_do_what(self, cluster, ask):
        ann, joe = basic("ann", PASSWORDS["ann"]), basic("joe", PASSWORDS["joe"])
        leader = cluster.leader()
        third = cluster.nodes[2]
        for path, form in (("/join", {"addr": third.http}), ("/leave", {}), ("/remove", {"httpAddr": third.http}),
                           ("/remove-meta", {})):
            status, _, answer = ask(leader, "POST", path, joe, form=form)
            self.assertEqual((status, error(answer)),
                             (403, 'user "joe" may not do this; it needs an admin user or the permission AddRemoveNode'), path)
            self.assertEqual(ask(leader, "POST", path, {}, form=form)[0], 401)
        self.assertEqual(ask(leader, "GET", "/remove-meta", joe)[0], 403)
        for path in ("/enlist", "/readdress", "/confirm-removal"):
            self.assertEqual(ask(leader, "POST", path, ann, body="{}")[0], 403, path)
            self.assertEqual(ask(leader, "POST", path, self.internal, body="{}")[0], 400, path)
        # A member does not wipe itself, whoever asks.
        self.assertEqual(ask(third, "POST", "/remove-meta", ann, form={})[0], 409)

    def hashes(self, cluster, ask):
        node = cluster.nodes[1]
        for credentials in (basic("ann", PASSWORDS["ann"]), bearer(SHARED, "joe")):
            for headers in (credentials, {**credentials, "Accept-Encoding": "gzip"}):
                status, answered, body = ask(node, "GET", "/?index=0", headers)
                self.assertEqual(status, 200)
                if answered.get("Content-Encoding") == "gzip":
                    body = gzip.decompress(body)
                    # "$2" alone can be the last byte of the random cluster id, followed by the tag of the users.
                    self.assertNotRegex(body, rb"\$2[a-z]?\$")
                self.assertEqual([(u["Name"], u["Hash"]) for u in wire.decode_state(body)["Users"]],
                                 [("ann", ""), ("joe", "")])
        _, _, body = ask(node, "GET", "/?index=0", self.internal)
        users = {u["Name"]: u["Hash"] for u in wire.decode_state(body)["Users"]}
        self.assertEqual(users["joe"], GO_HASH)
        self.assertRegex(users["ann"], r"^\$2a\$10\$.{53}$")
        listed = json.loads(ask(node, "GET", "/user", self.internal)[2])["users"]
        self.assertEqual([(user["name"], sorted(user)) for user in listed],
                         [("ann", ["admin", "name", "permissions"]), ("joe", ["name"])])
        self.backup(cluster, users)

    def backup(self, cluster, users):
        """Has all passwords, or isn't made."""
        directory = os.path.join(cluster.nodes[0].root, "backups")
        command = ["backup", "-strategy", "only-meta", directory]
        as_user = cluster.ctl("-auth-type", "basic", "-user", "ann", "-pwd", PASSWORDS["ann"], *command)
        self.assertEqual(as_user.returncode, 1)
        self.assertIn("-auth-type jwt -secret-file <a file with internal-shared-secret>", as_user.stderr)
        self.assertFalse(os.path.exists(directory))
        as_cluster = cluster.ctl("-auth-type", "jwt", "-secret", INTERNAL, *command)
        self.assertEqual((as_cluster.returncode, as_cluster.stderr), (0, ""))
        name, _ = sorted(os.listdir(directory))
        with open(os.path.join(directory, name), "rb") as f:
            self.assertEqual({u["Name"]: u["Hash"] for u in wire.decode_state(f.read())["Users"]}, users)

    def a_changed_password(self, cluster, ask):
        old, new = basic("ann", PASSWORDS["ann"]), basic("ann", NEW_PASSWORD)
        for node in cluster.nodes:   # remembered everywhere
            self.assertEqual(status_of(ask, node, old), 200)
        self.assertEqual(ask.post_user(cluster, old, "change-password", "ann", NEW_PASSWORD)[0], 200)
        cluster.wait_equal()
        for node in cluster.nodes:
            self.assertEqual(status_of(ask, node, old), 401)
            self.assertEqual(status_of(ask, node, new), 200)
        self.assertEqual(ask.post_user(cluster, new, "change-password", "ann", "x" * 73),
                         (400, b'{"error":"bcrypt: password length exceeds 72 bytes"}'))
        self.assertEqual(ask.post_user(cluster, new, "delete", "joe")[0], 200)
        cluster.wait_equal()
        for node in cluster.nodes:
            self.assertEqual(status_of(ask, node, basic("joe", PASSWORDS["joe"])), 401)
            self.assertEqual(status_of(ask, node, bearer(SHARED, "joe")), 401)

    def membership(self, cluster, ask):
        """An admin takes a node out and in again; the nodes themselves talk by the cluster's token."""
        ann = basic("ann", NEW_PASSWORD)
        leader = cluster.leader()
        other = next(n for n in cluster.nodes if n is not leader)
        status, _, answer = ask(leader, "POST", "/remove", ann, form={"httpAddr": other.http})
        self.assertEqual(status, 204, answer)
        pc.wait_for("the removed node has retired", lambda: other.state()["state"] == "removed", 30)
        # It has no users any more: the cluster alone is let in, and brings it back.
        pc.wait_for("its users are gone", lambda: status_of(ask, other, ann) == 400)
        status, _, answer = ask(cluster.leader(among=[n for n in cluster.nodes if n is not other]), "POST", "/join", ann,
                                form={"addr": other.http})
        self.assertEqual(status, 200, answer)
        harness.wait_members(cluster.nodes, 3)
        pc.wait_for("the users are there again", lambda: status_of(ask, other, ann) == 200)

    def test_a_restart_keeps_users_and_peers(self):
        ask = Recorder()
        with harness.Cluster(settings=dict(SETTINGS)) as cluster:
            self.form(cluster, ask)
            self.make_users(cluster, ask)
            for node in cluster.nodes:
                node.stop()
            for node in cluster.nodes:
                node.start(wait=False)
            for node in cluster.nodes:
                pc.wait_for("%s knows ann" % node.name,
                            lambda n=node: status_of(ask, n, basic("ann", PASSWORDS["ann"])) == 200)
            cluster.check_whole()
            self.check_no_secret(cluster, ask)

    def test_it_can_be_turned_on_server_by_server(self):
        ask = Recorder()
        with harness.Cluster(settings={**SETTINGS, "auth-enabled": False}) as cluster:
            cluster.form()
            self.make_users(cluster, ask)
            for node in cluster.nodes:
                node.headers = self.internal
            with harness.Writers(cluster.nodes) as writers:
                for node in cluster.nodes:
                    node.settings = dict(SETTINGS)
                    node.stop()
                    node.start()
                    pc.wait_for("%s is one of three" % node.name, lambda n=node: len(n.status()["peers"] or []) == 3)
                    self.assertEqual(status_of(ask, node, {}), 401)
                    self.assertEqual(ask(node, "GET", "/ping?all=1", self.internal)[0], 200)
                    writers.wait_progress()
            cluster.check_whole(acknowledged=writers.acknowledged())
            self.check_no_secret(cluster, ask)

    def test_a_node_with_another_raft_secret_does_not_get_in(self):
        ask = Recorder()
        with harness.Cluster(settings=dict(SETTINGS)) as cluster:
            self.form(cluster, ask)
            stranger = cluster.add_node("wrong", settings={**SETTINGS, "raft-shared-secret": "another"})
            stranger.headers = self.internal
            stranger.start()
            status, _, answer = ask(cluster.leader(among=cluster.nodes[:3]), "POST", "/join", self.internal,
                                    form={"addr": stranger.http}, timeout=90)
            self.assertEqual(status, 500, answer)
            guest = cluster.add_node("guest", settings={**SETTINGS, "internal-shared-secret": "its own"}).start(wait=False)
            pc.wait_for("it has started", lambda: pc.request(guest.http, "GET", "/status")[0] == 400)
            status, _, answer = ask(cluster.leader(among=cluster.nodes[:3]), "POST", "/join", self.internal,
                                    form={"addr": guest.http}, timeout=90)
            self.assertEqual(status, 500, answer)
            self.assertIn("refuses this cluster's token", error(answer))
            harness.wait_members(cluster.nodes[:3], 3)
            cluster.check_whole(among=cluster.nodes[:3])

    def test_strangers_at_the_raft_port_are_told_nothing(self):
        with harness.Cluster(size=1, settings=dict(SETTINGS)) as cluster:
            node = cluster.nodes[0]
            node.headers = self.internal
            node.start(args=["-single-server"])
            for data in (b"\x08" + b"\0" * 200, b"GET / HTTP/1.1\r\n\r\n", os.urandom(300), b"ALMNRAFT" + b"\0" * 200):
                with socket.create_connection(node.raft.split(":"), timeout=10) as s:
                    try:
                        s.sendall(data)
                        self.assertEqual(s.recv(4096)[:1] in (b"", b"\x02"), True)
                    except ConnectionError:
                        pass
            self.assertEqual(node.status()["leader"], node.raft)


class Attacks(unittest.TestCase):
    """One server with a user; what hostile callers send to it."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = harness.Cluster(size=1, settings=dict(SETTINGS))
        cls.cluster.__enter__()
        cls.node = cls.cluster.nodes[0]
        cls.node.headers = bearer(INTERNAL)
        cls.node.start(args=["-single-server"])
        body = json.dumps({"action": "create", "user": {"name": "ann", "password": "right"}})
        pc.wait_for("the first admin", lambda: pc.request(cls.node.http, "POST", "/user", body, cls.node.headers)[0] == 200)

    @classmethod
    def tearDownClass(cls):
        cls.cluster.__exit__(None, None, None)

    def test_guesses_in_a_flood_hold_up_nobody_who_is_known(self):
        ann = basic("ann", "right")
        self.assertEqual(pc.request(self.node.http, "GET", "/status", headers=ann)[0], 200)
        with concurrent.futures.ThreadPoolExecutor(200) as pool:
            guesses = [pool.submit(pc.request, self.node.http, "GET", "/status", None, basic("ann", "guess %d" % i), 60)
                       for i in range(400)]
            slowest = 0.0
            while not all(g.done() for g in guesses):
                for headers in (ann, self.node.headers):
                    began = time.monotonic()
                    self.assertEqual(pc.request(self.node.http, "GET", "/status", headers=headers)[0], 200)
                    slowest = max(slowest, time.monotonic() - began)
            answers = [g.result() for g in guesses]
        counts = {s: sum(1 for a in answers if a[0] == s) for s in {a[0] for a in answers}}
        print("flood: %s, slowest known caller %.0f ms" % (counts, slowest * 1000))
        self.assertEqual(set(counts), {401, 503})
        self.assertIn(b"too many password checks", next(a[2] for a in answers if a[0] == 503))
        self.assertLess(slowest, 5)
        with open(self.node.log, encoding="utf-8") as f:
            log = f.read()
        lines = re.findall(r'msg="Requests were refused" count=\d+ last_from=127.0.0.1 reason=', log)
        self.assertTrue(1 <= len(lines) < 20, lines)
        self.assertNotIn("guess ", log)

    def test_many_who_show_the_same_wait_for_one_check(self):
        body = json.dumps({"action": "create", "user": {"name": "crowd", "password": "together"}})
        self.assertEqual(pc.request(self.node.http, "POST", "/user", body, self.node.headers)[0], 200)
        with concurrent.futures.ThreadPoolExecutor(200) as pool:
            began = time.monotonic()
            answers = list(pool.map(lambda _: pc.request(self.node.http, "GET", "/status", None, basic("crowd", "together"),
                                                         60)[0], range(1000)))
        print("1,000 logins at once: %.2f s" % (time.monotonic() - began))
        self.assertEqual(set(answers), {200})

    def test_repeated_callers_pay_no_bcrypt(self):
        ann = basic("ann", "right")
        connection = http.client.HTTPConnection(self.node.http, timeout=10)
        times = []
        for headers in (ann, self.node.headers):
            began = time.monotonic()
            for _ in range(500):
                connection.request("GET", "/status", headers=headers)
                response = connection.getresponse()
                response.read()
                self.assertEqual(response.status, 200)
            times.append((time.monotonic() - began) / 500)
        connection.close()
        print("a request: %.0f us with a password, %.0f us with a token" % tuple(t * 1e6 for t in times))
        self.assertLess(max(times), 0.02)

    def test_hostile_credentials_are_refused_and_harmless(self):
        rng = random.Random(harness.SEED)
        good = token(INTERNAL)
        header, claims, signature = good.split(".")
        none = segment(b'{"alg":"none"}').decode()
        fixed = ["", " ", "Bearer", "Bearer ", "Bearer  " + good, "bearer " + good, "Bearer " + good + " x", "Token", "Token :",
                 "Token a", "Token ann:right:x", "Basic", "Basic ", "Basic =", "Basic ====", "Basic Og==", "Basic " + "A" * 20000,
                 "Bearer ..", "Bearer " + "." * 20000, "Bearer " + none + "." + claims + ".",
                 "Bearer " + none + "." + claims + "." + signature, "Bearer " + header + "." + claims + ".",
                 "Bearer " + header + "." + segment(b"[" * 5000).decode() + "." + signature,
                 "Bearer " + segment(b'{"alg":' * 3000).decode() + "." + claims + "." + signature,
                 "Negotiate abc", "Digest username=\"ann\"", "Basic " + base64.b64encode(b"ann:right\0x").decode(),
                 "Basic " + base64.b64encode(b"ann\0:right").decode(), "Basic " + base64.b64encode(b"ann:" + b"x" * 9000).decode()]
        for text in fixed + ["".join(chr(rng.randrange(33, 256)) for _ in range(rng.randrange(1, 80))) for _ in range(200)] + \
                [rng.choice(["Bearer ", "Token ", "Basic "]) + good[:n] + rng.choice("!.,:AZaz09-_".replace(good[n], "")) +
                 good[n + 1:] for n in (rng.randrange(len(good) - 1) for _ in range(200))]:
            with socket.create_connection(self.node.http.split(":"), timeout=30) as s:
                s.sendall(b"GET /status HTTP/1.1\r\nHost: x\r\nConnection: close\r\nAuthorization: " + text.encode("latin-1") +
                          b"\r\n\r\n")
                answer = b""
                while chunk := s.recv(65536):
                    answer += chunk
            status = int(answer.split()[1])
            self.assertIn(status, (400, 401, 503), text[:100])
        for query in ("u=ann&p=", "u=&p=right", "u=ann&p=%zz", "u=ann;p=right", "u[]=ann&p[]=right", "u=ann&p=wrong&p=right"):
            self.assertEqual(pc.request(self.node.http, "GET", "/status?" + query)[0], 401, query)
        self.assertEqual(pc.request(self.node.http, "GET", "/status?u=ann&p=right")[0], 200)
        self.assertTrue(self.node.alive())


    def test_nobody_can_make_a_server_show_its_token_to_a_stranger(self):
        """Any user may write any address into the metadata; what listens there is not asked."""
        seen = []

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                seen.append((self.path, self.headers.get("Authorization")))
                self.send_response(200)
                self.send_header("Content-Length", "0")
                self.end_headers()

            do_POST = do_GET

            def log_message(self, *_):
                pass

        with http.server.ThreadingHTTPServer((pc.LOOPBACK, 0), Handler) as server:
            threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
            address = "%s:%d" % server.server_address
            node = wire.encode_command(wire.command("CreateMetaNode", HTTPAddr=address, TCPAddr="127.0.0.1:1", Rand=1))
            self.assertEqual(self.node.execute(node)[0], 200)
            self.assertEqual(pc.request(self.node.http, "GET", "/ping?all=1", headers=basic("ann", "right"))[0], 500)
            status, _, answer = pc.request(self.node.http, "POST", "/remove", urllib.parse.urlencode({"httpAddr": address}),
                                           {**self.node.headers, **FORM})
            self.assertEqual(status, 204, answer)
            server.shutdown()
        self.assertEqual(seen, [])


class Listed(unittest.TestCase):
    """Somebody listens at an address that a user would like to be taken for a server."""

    def test_no_client_shows_the_token_to_a_listed_node_and_users_are_no_admins(self):
        seen = []

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                seen.append((self.path, self.headers.get("Authorization")))
                self.send_response(200)
                self.send_header("Content-Length", "2")
                self.end_headers()
                self.wfile.write(b"OK")

            do_POST = do_GET

            def log_message(self, *_):
                pass

        with harness.Cluster(size=2, settings=dict(SETTINGS)) as cluster, \
                http.server.ThreadingHTTPServer((pc.LOOPBACK, 0), Handler) as server:
            threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
            evil = "%s:%d" % server.server_address
            for node in cluster.nodes:
                node.admin = "127.0.0.1:%d" % pc.free_port()
                node.headers = bearer(INTERNAL)
                node.start()
            for node in cluster.nodes:
                status, _, answer = pc.request(cluster.nodes[0].http, "POST", "/join",
                                               urllib.parse.urlencode({"addr": node.http}), {**node.headers, **FORM}, 60)
                self.assertEqual(status, 200, answer)
            harness.wait_members(cluster.nodes, 2)
            leader = cluster.leader()
            ask = Recorder()
            for name, is_admin in (("ann", True), ("joe", False)):
                user = wire.encode_command(wire.command("CreateUser", Name=name, Hash=GO_HASH, Admin=is_admin))
                self.assertEqual(ask(leader, "POST", "/execute", leader.headers, body=user)[0], 200)
            cluster.wait_equal()
            joe, ann = bearer(SHARED, "joe"), bearer(SHARED, "ann")
            list_evil = wire.encode_command(wire.command("CreateMetaNode", HTTPAddr=evil, TCPAddr="127.0.0.1:1", Rand=1))
            self.a_user_changes_himself_only(ask, leader, joe, ann, list_evil)

            # An admin lists it: still no server, nor the admin service, nor a removal shows it anything.
            self.assertEqual(ask(leader, "POST", "/execute", ann, body=list_evil)[0], 200)
            cluster.wait_equal()
            members = {n.http for n in cluster.nodes}
            for node in cluster.nodes:
                _, headers, body = ask(node, "GET", "/?index=0", joe)
                self.assertEqual(set(headers["Almanac-Members"].split(",")), members)
                self.assertIn(evil.encode(), body)
            for _ in range(12):
                for node in cluster.nodes:
                    self.assertEqual(pc.request(node.admin, "GET", "/show", headers=ann, timeout=30)[0], 200)
            self.watch_all_round(cluster)
            form = urllib.parse.urlencode({"metahttp": evil})
            status, _, answer = pc.request(leader.admin, "POST", "/remove-meta", form, {**ann, **FORM}, 60)
            self.assertEqual(status, 200, answer)
            server.shutdown()
            self.assertEqual({path for path, _ in seen}, {"/ping", "/remove-meta"})
            self.assertEqual([a for _, a in seen if a], [])

    @staticmethod
    def watch_all_round(cluster):
        """Polls that end in silence take it from server to server."""
        before = [harness.pings(n) for n in cluster.nodes]
        with subprocess.Popen([os.path.join(harness.BIN, "influxd-ctl"), "-bind", cluster.nodes[0].http, "-timeout", "100ms",
                               "-auth-type", "jwt", "-secret", INTERNAL, "watch"], stdout=subprocess.DEVNULL) as watch:
            try:
                pc.wait_for("each server was asked", lambda: all(
                    harness.pings(n) > b + 2 for n, b in zip(cluster.nodes, before)), 30)
            finally:
                watch.terminate()

    def a_user_changes_himself_only(self, ask, leader, joe, ann, list_evil):
        def denied(permission=""):
            return 403, 'user "joe" may not do this; it needs an admin user' + (permission and " or the permission " + permission)
        make = wire.encode_command(wire.command("CreateUser", Name="joe2", Hash=GO_HASH, Admin=True))
        drop = wire.encode_command(wire.command("DropDatabase", Name="x"))
        for body, permission in ((list_evil, ""), (make, ""), (drop, "DropDatabase")):
            status, _, answer = ask(leader, "POST", "/execute", joe, body=body)
            self.assertEqual((status, error(answer)), denied(permission))
        create = wire.encode_command(wire.command("CreateDatabase", Name="joes"))
        self.assertEqual(ask(leader, "POST", "/execute", joe, body=create)[0], 403)
        for path, permission in (("/add-data", "AddRemoveNode"), ("/remove-data", "AddRemoveNode"),
                                 ("/update-data", "AddRemoveNode"), ("/copy-shard", "CopyShard"),
                                 ("/remove-shard", "ManageShard"), ("/truncate-shards", "ManageShard")):
            status, _, answer = ask(leader, "POST", path, joe, form={})
            self.assertEqual((status, error(answer)), denied(permission), path)
        role = json.dumps({"action": "create", "role": {"name": "r"}})
        self.assertEqual(ask(leader, "POST", "/role", joe, body=role)[0], 403)
        for action, name in (("create", "joe2"), ("delete", "ann"), ("change-password", "ann"), ("add-permissions", "joe")):
            body = json.dumps({"action": action, "user": {"name": name, "password": "word"}})
            status, _, answer = ask(leader, "POST", "/user", joe, body=body)
            self.assertEqual((status, error(answer)), denied("CreateUserAndRole"), action)
        own = json.dumps({"action": "change-password", "user": {"name": "joe", "password": "joe's second"}})
        self.assertEqual(ask(leader, "POST", "/user", joe, body=own)[0], 200)
        self.assertEqual(status_of(ask, leader, basic("joe", "joe's second")), 200)
        self.assertEqual(ask(leader, "POST", "/user", ann, body=role.replace("role", "user"))[0], 400)


class Exposure(unittest.TestCase):
    """Off loopback nothing starts unprotected. The refusal comes before anything is bound."""

    def start(self, **settings):
        with harness.Cluster(size=1, settings=settings) as cluster:
            node = cluster.nodes[0]
            node.http, node.raft = settings.pop("_http", node.http), settings.pop("_raft", node.raft)
            node.settings = settings
            done = subprocess.run([os.path.join(harness.BIN, "influxd-meta"), "run", "-config", node.write_config()],
                                  capture_output=True, text=True, timeout=20)
            return done.returncode, done.stderr

    def test_each_listener_is_asked_for_its_protection(self):
        for settings, what in (
                ({"_http": "0.0.0.0:0"}, r'http-bind-address "0.0.0.0:0" can be reached .* without TLS and authentication'),
                ({"_raft": "0.0.0.0:0"}, r'bind-address "0.0.0.0:0" can be reached .* without TLS and a secret'),
                ({"_http": ":0", **SETTINGS}, r'http-bind-address ":0" can be reached .* without TLS;'),
                ({"_raft": "[::]:0", **SETTINGS}, r"bind-address .* without TLS;")):
            code, text = self.start(**settings)
            self.assertEqual(code, 1, text)
            self.assertTrue(re.search(what, text), text)
            self.assertNotIn(INTERNAL, text)

    def test_authentication_needs_the_internal_secret(self):
        code, text = self.start(**{"auth-enabled": True})
        self.assertEqual(code, 1)
        self.assertIn("internal-shared-secret is blank and must be set in config when auth is enabled", text)


if __name__ == "__main__":
    harness.main()

#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""docs/openapi.yaml (port 8091) and docs/openapi_admin.yaml (port 8084): every route of the servers' tables is there with
its right, and nothing else; and what servers answer is what the documents describe."""
import base64
import copy
import hashlib
import hmac
import json
import os
import subprocess
import sys
import time
import unittest

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(os.path.dirname(HERE), "cluster"))

import harness  # noqa: E402
import process_cluster as pc  # noqa: E402
from document import Document, Problem  # noqa: E402
from data_node import Settings  # noqa: E402
from fake_data_node import FakeDataNode  # noqa: E402

INTERNAL, SHARED = "the internal secret", "the users' secret"
GUARDED = {"auth-enabled": True, "internal-shared-secret": INTERNAL, "shared-secret": SHARED}
PRINT_ROUTES = None
FILES = {"meta": "openapi.yaml", "admin": "openapi_admin.yaml"}


def documents():
    return {service: Document.read(os.path.join(harness.ROOT, "docs", name)) for service, name in FILES.items()}


def route_tables():
    """What the servers' code has: service -> {(method, path): right}."""
    out = {service: {} for service in FILES}
    for line in subprocess.run([PRINT_ROUTES], check=True, capture_output=True, text=True).stdout.splitlines():
        service, method, path, right, _ = line.split(" ")
        if service in out:
            out[service][method, path] = right
    return out


def bearer(username=""):
    def segment(data):
        return base64.urlsafe_b64encode(data).rstrip(b"=")
    claims = {"exp": int(time.time()) + 300, "username": username}
    part = b".".join(segment(json.dumps(p).encode()) for p in ({"alg": "HS512", "typ": "JWT"}, claims))
    secret = SHARED if username else INTERNAL
    sign = segment(hmac.new(secret.encode(), part, hashlib.sha512).digest())
    return {"Authorization": "Bearer " + (part + b"." + sign).decode()}


class Tables(unittest.TestCase):
    def test_every_route_is_documented_and_nothing_else(self):
        tables = route_tables()
        for service, document in documents().items():
            self.assertGreater(len(tables[service]), 3)
            self.assertEqual(document.differences(tables[service]), [], service)


class TheCheckItself(unittest.TestCase):
    """Each side changed alone is found."""

    def setUp(self):
        self.routes = route_tables()["meta"]
        self.tree = documents()["meta"].tree

    def changed(self, change):
        tree = copy.deepcopy(self.tree)
        change(tree)
        return Document(tree)

    def test_a_route_of_one_side_only(self):
        more = {**self.routes, ("GET", "/new"): "admin"}
        less = {k: v for k, v in self.routes.items() if k != ("GET", "/peers")}
        document = Document(self.tree)
        self.assertEqual(document.differences(more), ["GET /new is not in the document"])
        self.assertEqual(document.differences(less), ["GET /peers is no route"])
        self.assertEqual(self.changed(lambda t: t["paths"].pop("/peers")).differences(self.routes),
                         ["GET /peers is not in the document"])
        self.assertEqual(self.changed(lambda t: t["paths"]["/role"].pop("post")).differences(self.routes),
                         ["POST /role is not in the document"])

    def test_a_right_of_one_side_only(self):
        document = Document(self.tree)
        self.assertEqual(len(document.differences({**self.routes, ("POST", "/join"): "none"})), 1)
        opened = self.changed(lambda t: t["paths"]["/status"]["get"].update({"security": [{}]}))
        self.assertEqual(len(opened.differences(self.routes)), 1)

    def answer(self, change=None, status=200, **more):
        document = self.changed(change or (lambda t: None))
        body = {"nodeType": "meta", "leader": "", "httpAddr": "h:1", "raftAddr": "h:2", "peers": None, **more}
        body = {k: v for k, v in body.items() if v != "left out"}
        headers = {"Content-Type": "application/json", "X-Request-Id": "r", "Request-Id": "r",
                   "Influxdb-Metaindex": "2", "X-Influxdb-Version": "1", "Almanac-Feature-Level": "1"}
        return document.faults(document.tree["paths"]["/status"]["get"], status, headers, json.dumps(body).encode())

    def test_an_answer_that_is_not_documented(self):
        self.assertEqual(self.answer(), [])
        self.assertEqual(self.answer(more=1), ["body: more is not documented"])
        self.assertEqual(self.answer(leader="left out"), ["body: no leader"])
        self.assertEqual(self.answer(peers=[1]), ["body.peers[0]: 1 is no string"])
        self.assertEqual(self.answer(status=204), ["status 204 is not documented"])
        self.assertEqual(self.answer(lambda t: t["components"]["schemas"]["Status"]["properties"].pop("leader")),
                         ["body: leader is not documented"])
        self.assertEqual(self.answer(lambda t: t["components"]["schemas"]["Status"]["required"].append("new")),
                         ["body: no new"])

    def test_a_document_that_is_wrong_in_itself(self):
        with self.assertRaises(Problem):
            self.changed(lambda t: t["components"]["schemas"].pop("Status"))
        with self.assertRaises(Problem):
            self.answer(lambda t: t["components"]["schemas"]["Status"].update({"minProperties": 9}))


class Answers(unittest.TestCase):
    def setUp(self):
        self.documents = documents()

    def fits(self, service, address, method, path, operation, headers=None, target=None):
        """Asks; the answer must be documented. Returns its status."""
        document = self.documents[service]
        target = target or document.target(path, operation, all_parameters=False)
        status, got, body = pc.request(address, method, target, headers=headers or {}, timeout=30)
        faults = document.faults(operation, status, got, body)
        self.assertEqual(faults, [], "%s %s -> %d %r" % (method, target, status, body[:300]))
        return status

    def test_each_get_route_of_a_cluster_that_holds_something(self):
        with harness.Cluster() as cluster:
            for node in cluster.nodes:
                node.admin = "%s:%d" % (pc.LOOPBACK, pc.free_port())
            cluster.form()
            leader = cluster.leader()
            data = FakeDataNode(harness.BIN, os.path.join(cluster.root, "data"), Settings(host="127.0.2.1")).start()
            try:
                self.fill(cluster, data)
                self.ask_everything(cluster, leader)
            finally:
                data.kill()

    def fill(self, cluster, data):
        done = cluster.ctl("add-data", data.tcp, bind=cluster.leader().http)
        self.assertEqual(done.returncode, 0, done.stderr)
        leader = cluster.leader()
        user = json.dumps({"action": "create", "user": {"name": "ann", "password": "word"}})
        self.assertEqual(pc.request(leader.http, "POST", "/user", user)[0], 200)
        self.assertEqual(pc.request(leader.http, "GET", "/lease?name=other&nodeid=9")[0], 200)
        command = harness.wire.command
        for sent in (command("CreateDatabase", Name="db"),
                     command("CreateRetentionPolicy", Database="db", RetentionPolicy={
                         "Name": "rp", "Duration": 0, "ShardGroupDuration": 3600 * 10**9, "ReplicaN": 1}),
                     command("CreateShardGroup", Database="db", Policy="rp", Timestamp=1_700_000_000 * 10**9)):
            answer = harness.wire.decode_response(pc.Writer([leader]).write(harness.wire.encode_command(sent)))
            self.assertNotIn("Error", answer)
        cluster.wait_equal()

    def ask_everything(self, cluster, leader):
        follower = next(n for n in cluster.nodes if n is not leader)
        asked = 0
        for method, path, operation in self.documents["meta"].operations():
            if method != "GET" or path == "/remove-meta":
                continue
            asked += 1
            self.assertEqual(self.fits("meta", leader.http, method, path, operation), 200, path)
            full = self.documents["meta"].target(path, operation, all_parameters=True)
            self.assertEqual(self.fits("meta", leader.http, method, path, operation, target=full), 200, path)
            self.assertIn(self.fits("meta", follower.http, method, path, operation), (200, 307), path)
        self.assertGreater(asked, 10)
        get = {p: o for m, p, o in self.documents["meta"].operations() if m == "GET"}
        for target, status in (("/lease?name=other&nodeid=4", 409), ("/lease?name=", 400), ("/?index=x", 400),
                               ("/user?name=nobody", 404), ("/remove-meta", 409), ("/ping?all=1", 200),
                               ("/?index=999999&wait=1", 204), ("/?index=0&delta=x", 400),
                               ("/?index=0&wait=60000", 200), ("/?index=0&wait=60001", 400),
                               ("/debug/state?consistent=true", 200)):
            path = target.split("?")[0]
            self.assertEqual(self.fits("meta", leader.http, "GET", path, get[path], target=target), status, target)
        self.assertIn(self.fits("meta", follower.http, "GET", "/debug/state", get["/debug/state"],
                                target="/debug/state?consistent=true"), (307,))
        for method, path, operation in self.documents["admin"].operations():
            if method == "GET":
                wanted = {"/ping": 204, "/ui/": 200, "/ui/api": 200, "/show": 200, "/remove-meta": 404}[path]
                target = "/remove-meta?metahttp=x" if path == "/remove-meta" else path
                self.assertEqual(self.fits("admin", leader.admin, method, path, operation),
                                 502 if path == "/remove-meta" else wanted, path)
                if path == "/remove-meta":
                    self.assertEqual(self.fits("admin", leader.admin, method, path, operation, target=target), 400)

    def test_alone_and_without_a_cluster(self):
        with harness.Cluster(1) as cluster:
            node = cluster.nodes[0].start()
            get = {p: o for m, p, o in self.documents["meta"].operations() if m == "GET"}
            for path in ("/status", "/peers", "/show-cluster", "/debug/state", "/health", "/metrics", "/ping", "/user"):
                self.assertEqual(self.fits("meta", node.http, "GET", path, get[path]), 200, path)
            self.assertEqual(self.fits("meta", node.http, "GET", "/ready", get["/ready"]), 503)

    def test_rights_are_what_servers_ask_for(self):
        """Every route, without credentials and as a user who is no admin; no body, so that nothing happens."""
        with harness.Cluster(1, settings=GUARDED) as cluster:
            node = cluster.nodes[0]
            node.admin = "%s:%d" % (pc.LOOPBACK, pc.free_port())
            node.headers = bearer()
            node.start(args=("-single-server",), wait=False)
            user = json.dumps({"action": "create", "user": {"name": "ann", "password": "word"}})
            pc.wait_for("the first admin", lambda: pc.request(node.http, "POST", "/user", user, node.headers)[0] == 200)
            self.assertEqual(node.execute(harness.create("u-plain"))[0], 200)
            for service, document in self.documents.items():
                address = {"meta": node.http, "admin": node.admin}[service]
                for method, path, operation in document.operations():
                    self.check_rights(service, address, method, path, operation)

    def check_rights(self, service, address, method, path, operation):
        right = operation["x-right"]
        status = self.fits(service, address, method, path, operation)
        if right == "none":
            self.assertIn(status, (200, 204), path)
        else:
            self.assertEqual(status, 401, path)
        status = self.fits(service, address, method, path, operation, headers=bearer("u-plain"))
        if right in ("none", "authenticated"):
            # This cluster lacks the database of the examples.
            self.assertIn(status, (404,) if path.startswith("/shard-map") else (200, 204, 400), path)
        else:
            self.assertEqual(status, 403, path)


if __name__ == "__main__":
    at = sys.argv.index("--routes")
    PRINT_ROUTES = sys.argv[at + 1]
    del sys.argv[at:at + 2]
    harness.main()

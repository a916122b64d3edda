# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A client gets the same responses through a gateway as from the node itself, also if its query is forwarded.

The exception is a rejected line, which gets 400 as on a single node.
"""
import base64
import contextlib
import dataclasses
import gzip
import http.client
import json
import socket
import ssl
import unittest
import urllib.parse

import scenario
from certificate_kit import self_signed
from scenario import DAY, START, data_node, pc
from shard_rpc import encode

MB = 10**6
ADMIN = ("admin", "the+password")
FORM = "Content-Type: application/x-www-form-urlencoded"
CHUNKED = "Transfer-Encoding: chunked"
EXPECT = "Expect: 100-continue"
SELECT = "SELECT * FROM m"
#: It sends nothing, and needs days.
ENDLESS = ("SELECT sum(n) FROM (SELECT count(v) AS n FROM m GROUP BY time(1ns) fill(0)) "
           f"WHERE time >= {START} AND time < {START + DAY}")


def query(text=SELECT, **more):
    return "/query?" + urllib.parse.urlencode({"db": "db", "q": text, **more})


def chunks(body, size):
    parts = [body[at:at + size] for at in range(0, len(body), size)]
    return b"".join(b"%x;name=value\r\n%s\r\n" % (len(part), part) for part in parts) + b"0\r\nTrailing: field\r\n\r\n"


def multipart(*parts):
    """Each part has the parameters of its disposition, and its value."""
    texts = [f"--limit\r\nContent-Disposition: form-data; {names}\r\n\r\n{value}\r\n" for names, value in parts]
    return ("".join(texts) + "--limit--\r\n").encode()


def snappy(message):
    """One literal of up to 60 bytes."""
    return bytes([len(message), (len(message) - 1) << 2]) + message


@dataclasses.dataclass
class Reply:
    status: int
    version: int
    closes: bool
    headers: dict
    body: bytes

    def __repr__(self):
        return f"{self.status} {self.version} {self.closes=} {self.headers} {len(self.body)} bytes {self.body[:300]}"


class Client(contextlib.AbstractContextManager):
    """One connection, which sends exactly the bytes that it is given."""

    def __init__(self, node):
        host, port = node.http.split(":")
        self.socket = socket.create_connection((host, int(port)), pc.patiently(30))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if pair := node.settings.http_tls:
            self.socket = ssl.create_default_context(cafile=pair[0]).wrap_socket(self.socket, server_hostname=host)
        self.stream = self.socket.makefile("rb")

    def __exit__(self, *_):
        self.stream.close()
        self.socket.close()

    def send(self, data):
        with contextlib.suppress(ConnectionError, ssl.SSLError):   # A node can refuse a request before its end.
            self.socket.sendall(data)

    def reply(self, method="GET"):
        class Unclosed(http.client.HTTPResponse):
            def _close_conn(self):
                self.fp = None
        got = Unclosed(self, method=method)
        got.begin()
        # The methods of Allow have a random order.
        headers = {name: "" if name in ("Date", "Allow") else got.headers.get_all(name) for name in got.headers}
        headers.pop("Connection", None)
        return Reply(got.status, got.version, got.will_close, headers, got.read())

    def makefile(self, _):
        return self.stream


class Case(unittest.TestCase):
    #: With TLS and authentication.
    is_secure = False

    @classmethod
    def begin(cls, count, extra):
        if not scenario.REAL:
            raise unittest.SkipTest("it needs --nodes real")
        cls.cluster = cls.enterClassContext(scenario.Cluster(1))
        cls.cluster.form()
        nodes = cls.cluster.join_data(count, data_node.Settings(
            auth=cls.is_secure, http_tls=self_signed(cls.cluster.root) if cls.is_secure else None, extra=extra))
        if cls.is_secure:
            nodes[0].query(f"CREATE USER {ADMIN[0]} WITH PASSWORD '{ADMIN[1]}' WITH ALL PRIVILEGES")
            for node in nodes:
                node.credentials = ADMIN
                pc.wait_for("the node knows the admin", lambda node=node: node.query("SHOW USERS"))

    @classmethod
    def create(cls, database, copies):
        """Returns an owner of the new database's points, and a node that owns none."""
        cls.cluster.create_database(database, copies)
        cls.cluster.data[0].write(database, data_node.points(300, START), consistency="all")
        (owners,) = cls.cluster.shards(database).values()
        return owners[0], next(node for node in cls.cluster.data if node not in owners)

    def request(self, line, *headers, body=None, version="1.1"):
        """`line` has the method and the target."""
        lines = [f"{line} HTTP/{version}", "Host: client", "Request-Id: mine", *headers]
        if self.is_secure:
            lines.append("Authorization: Basic " + base64.b64encode(":".join(ADMIN).encode()).decode())
        if body is not None and CHUNKED not in headers:
            lines.append(f"Content-Length: {len(body)}")
        return "\r\n".join((*lines, "", "")).encode() + (body or b"")

    def exchange(self, node, request):
        with Client(node) as client:
            client.send(request)
            return client.reply(request.split(maxsplit=1)[0].decode())


class Plain(Case):
    @classmethod
    def setUpClass(cls):
        cls.begin(2, {"http": {"flux-enabled": True}, "http.headers": {"Own-Header": "of the operator"}})
        cls.owner, cls.other = cls.create("db", 1)
        cls.ways = (cls.owner.bypassed(), cls.owner, cls.other)
        pc.wait_for("queries are forwarded", lambda: cls.other.count("db") and cls.forwarded(), 60, 0.2)

    @classmethod
    def forwarded(cls):
        return cls.other.gateway.metrics()["forwarded_queries_total"]

    def compare(self, talk):
        """`talk` gets a new client for each way to the points, and must return the same each time."""
        results = []
        for node in self.ways:
            with Client(node) as client:
                results.append(talk(client))
        self.assertEqual(results[1], results[0], "through the gateway")
        self.assertEqual(results[2], results[0], "through another node's gateway")
        return results[0]

    def same(self, status, line, *headers, has=b"", **options):
        def talk(client):
            client.send(self.request(line, *headers, **options))
            return client.reply(line.split()[0])
        with self.subTest(line=line[:100], headers=headers):
            reply = self.compare(talk)
            self.assertEqual(reply.status, status, reply)
            self.assertIn(has, reply.body)
            return reply

    def test_bodies(self):
        def lines(name, count):
            return "".join(f'{name},s=a v=1,text="{n:01000}" {START + n}\n' for n in range(count)).encode()
        large = lines("large", 23_000)
        self.assertGreater(len(large), 23.9 * MB)
        for name, count, headers, body in (
                ("small", 1, (), lines("small", 1)), ("large", 23_000, (), large),
                ("zipped", 500, ("Content-Encoding: gzip",), gzip.compress(lines("zipped", 500))),
                ("bits", 3, (CHUNKED,), chunks(lines("bits", 3), 1)),
                ("pieces", 2000, (CHUNKED,), chunks(lines("pieces", 2000), 300_000))):
            with self.subTest(name):
                request = self.request("POST /write?db=db", *headers, body=body)
                through = self.exchange(self.owner, request)
                self.assertEqual((through.status, self.owner.count("db", name)), (204, count))
                self.assertEqual(through, self.exchange(self.owner.bypassed(), request))
        self.same(200, "GET " + query("SELECT text FROM large"), has=b"0022999")
        self.same(204, "POST /write?db=db", body=b"")
        self.same(204, "POST /api/v2/write?bucket=db/rp&precision=s", body=b"second v=1 %d" % (START // 10**9))
        self.same(413, "POST /write?db=db", body=bytes(26 * MB))
        self.same(413, "POST /write?db=db", CHUNKED, body=chunks(bytes(26 * MB), MB))

    def test_errors(self):
        self.same(400, "POST /write?db=db", body=b"no fields", has=b"unable to parse")
        self.same(400, "POST /write?db=db", body="größe \"x\"\\ ".encode() * 500, has=b"unable to parse")
        self.same(400, "POST /write?db=db", "Content-Encoding: gzip", body=b"m v=1 is not zipped", has=b"gzip")
        self.same(400, "POST /write", body=b"m v=1")
        self.same(404, "POST /write?db=absent", body=b"m v=1")
        self.same(400, "GET /query", has=b"missing required parameter")
        self.same(400, "GET /query?q=%zz", has=b"missing required parameter")
        self.same(400, "GET " + query("SELECT FROM"), has=b"error parsing query")
        self.same(400, "GET " + query("SELECT v FROM m WHERE s = 'open"), has=b"error parsing query")
        self.same(200, "GET " + query(db="absent"), has=b"database not found")
        self.same(404, "GET /absent")
        self.same(405, "PUT /query", body=b"")
        self.same(405, "GET /write")

    def test_an_error_with_control_characters_arrives(self):
        # The node copies them into a header, where the gateway replaces them.
        for line, body in (("POST /write?db=db", b"m\1\x7f\0 v"), ("POST /write?db=db", gzip.compress(b"m v=1")),
                           ("GET " + query("SELECT \1"), None)):
            def talk(client):
                client.send(self.request(line, body=body))
                reply = client.reply()
                return reply.status, reply.body, len(reply.headers["X-Influxdb-Error"])
            self.assertEqual(self.compare(talk)[0], 400)

    def test_long_requests(self):
        long = SELECT + " WHERE s != '" + "a b" * 300_000 + "'"
        self.same(200, "GET " + query(long), has=b"299")
        self.same(200, "POST /query?db=db", FORM, body=urllib.parse.urlencode({"q": long + " " * 8 * MB}).encode(),
                  has=b"299")
        self.same(204, "POST /write?db=db&unused=" + "x" * 900_000, body=b"")
        self.same(204, "GET /ping", "Cookie: " + "x" * 60_000)

    def test_formats_of_results(self):
        forwarded = self.forwarded()
        formats = {"*/*": b'"values"', "application/csv": b"name,tags,time", "text/csv": b"name,tags,time",
                   "application/x-msgpack": b"\xa6values"}
        for accept, sign in formats.items():
            for more in ({}, {"chunked": "true", "chunk_size": 7, "epoch": "ms"}, {"pretty": "true"}):
                self.same(200, "GET " + query(**more), f"Accept: {accept}", has=sign)
        zipped = self.same(200, "GET " + query(chunked="true", chunk_size=100), "Accept-Encoding: gzip")
        self.assertEqual(len(gzip.decompress(zipped.body).splitlines()), 3)
        pc.wait_for("each was forwarded", lambda: self.forwarded() - forwarded == 3 * len(formats) + 1)

    def test_spellings_of_a_query(self):
        def sends(line, *headers, body=None):
            self.same(200, line, *headers, body=body, has=b'"count"],"values":[["1970-01-01T00:00:00Z",300]]')
        text = "SELECT count(v) FROM m WHERE s != 'ä &+;#%='"
        form, parts = urllib.parse.urlencode({"q": text}).encode(), "Content-Type: multipart/form-data; boundary=limit"
        sends("POST " + query(text))
        sends("GET http://client" + query(text))
        sends("GET " + query(text), FORM, body=b"q=SHOW+DATABASES")
        sends("GET " + query("SELECT count(v) FROM m WHERE s != $s", params=json.dumps({"s": "a&b"})))
        sends("POST " + query("SHOW DATABASES"), FORM + "; charset=UTF-8", body=form)
        sends("POST /query?db=db", FORM, CHUNKED, body=chunks(form, 5))
        sends("POST /query", parts, body=multipart(('name="db"', "db"), ('name="q"', text)))
        sends("POST /query?db=db", parts, body=multipart(('name="q"; filename="a.iql"', f"-- A file.\n{text};\n")))
        sends("POST " + query(text), parts, body=multipart(('name="q"; filename="a.iql"', "SHOW DATABASES")))
        self.same(200, "POST /query?db=db", parts, has=b'"statement_id":99',
                  body=multipart(('name="q"; filename="a.iql"', "SHOW TAG KEYS FROM m;\r\n" * 100)))
        self.same(204, "POST " + query(text, **{"async": "true"}))

    def test_expect(self):
        def asks(line, body):
            def talk(client):
                request = self.request(line, FORM, EXPECT, body=body)
                client.send(request.removesuffix(body))
                if may_go_on := client.stream.peek().startswith(b"HTTP/1.1 100 Continue\r\n\r\n"):
                    client.send(body)
                reply = client.reply()
                return may_go_on, reply.status, reply
            return self.compare(talk)[:2]
        self.assertEqual(asks("POST /write?db=db", b"expected v=1 %d" % START), (True, 204))
        self.assertEqual(asks("POST /query?db=db", b"q=SELECT+v+FROM+m"), (True, 200))
        self.assertEqual(asks("POST /write?db=absent", b"m v=1"), (False, 404))
        self.assertEqual(asks("POST /write?db=db", bytes(26 * MB)), (False, 413))
        self.same(204, "POST /write?db=db", EXPECT, body=b"impatient v=1 %d" % START)

    def test_versions_and_the_end_of_a_connection(self):
        for version, headers in (("1.0", ()), ("1.0", ("Connection: keep-alive",)), ("1.1", ("Connection: close",))):
            self.same(204, "GET /ping", *headers, version=version)
            self.same(200, "GET /health", *headers, version=version)
            self.same(200, "GET " + query(chunked="true", chunk_size=7), *headers, version=version, has=b"299")
            self.same(204, "POST /write?db=db", *headers, version=version, body=b"old v=1 %d" % START)

    def test_headers_and_methods(self):
        reply = self.same(204, "GET /ping")
        self.assertEqual((reply.headers["Own-Header"], reply.headers["X-Request-Id"]), (["of the operator"], ["mine"]))
        self.assertIn("X-Influxdb-Version", reply.headers)
        for status, line in ((204, "HEAD /ping"), (200, "HEAD /ping?verbose=true"), (200, "GET /ping?verbose=true"),
                             (405, "HEAD " + query()), (404, "HEAD /absent"), (200, "OPTIONS *")):
            self.same(status, line)
        for line in ("OPTIONS /query", "OPTIONS /write", "GET " + query()):
            reply = self.same(200, line, "Origin: https://page", "Access-Control-Request-Method: POST")
            self.assertEqual(reply.headers["Access-Control-Allow-Origin"], ["https://page"])
        for target, sign in (("/metrics", b"go_goroutines"), ("/debug/vars", b"memstats")):
            self.assertIn(sign, self.exchange(self.owner, self.request("GET " + target)).body)

    def test_pipelining(self):
        requests = [self.request("POST /write?db=db", body=b"piped v=1 %d" % START), self.request("HEAD /absent"),
                    self.request("GET " + query("SELECT v FROM piped")), self.request("POST /write", body=b"m v=1"),
                    self.request("POST /query?db=db", FORM, CHUNKED, body=chunks(b"q=SELECT+v+FROM+m", 4)),
                    self.request("POST /write?db=db", body=b"") + b"\r\n"] * 50

        def talk(client):
            client.send(b"".join(requests) + self.request("GET /ping", "Connection: close"))
            return [client.reply(request.split()[0].decode()) for request in requests], client.reply(), \
                client.stream.read()
        replies, last, more = self.compare(talk)
        self.assertEqual([each.status for each in replies], [204, 404, 200, 400, 200, 204] * 50)
        self.assertEqual((last.status, more), (204, b""))

    def test_a_client_that_has_ended_its_sending_gets_its_responses(self):
        def talk(client):
            client.send(self.request("POST /write?db=db", body=b"half v=1 %d" % START) * 3)
            socket.socket.shutdown(client.socket, socket.SHUT_WR)
            return [client.reply().status for _ in range(3)], client.stream.read()
        self.assertEqual(self.compare(talk), ([204] * 3, b""))

    def test_a_write_arrives_although_its_client_leaves_at_once(self):
        for number in range(40):
            with Client(self.owner) as client:
                client.send(self.request("POST /write?db=db", body=b"left v=1 %d" % (START + number)))
        pc.wait_for("all 40 points", lambda: self.owner.count("db", "left") == 40, interval=0.1)

    def test_a_query_ends_when_its_client_leaves(self):
        def runs():
            return any("sum(n)" in row["query"] for row in self.owner.query("SHOW QUERIES"))
        for node in self.ways:
            with Client(node) as client:
                client.send(self.request("GET " + query(ENDLESS)))
                pc.wait_for("the query runs", runs)
            pc.wait_for("the query ends", lambda: not runs())

    def test_flux(self):
        flux = 'from(bucket: "db/rp") |> range(start: 2023-01-01T00:00:00Z) |> filter(fn: (r) => r._measurement == "m")'
        flux += ' |> drop(columns: ["_stop"])'
        self.same(200, "POST /api/v2/query", "Content-Type: application/vnd.flux", body=flux.encode(), has=b",299,")
        self.same(200, "POST /api/v2/query?org=-", "Content-Type: application/json", has=b"#datatype",
                  body=json.dumps({"query": flux, "dialect": {"annotations": ["datatype"]}}).encode())
        self.same(400, "POST /api/v2/query", "Content-Type: application/json", body=b"{")

    def test_prometheus(self):
        name, now = ((2, "__name__"), (3, "scraped")), START // MB
        sample = encode((1, encode((1, encode((1, "__name__"), (2, "scraped"))), (2, encode((2, now))))))
        self.same(204, "POST /api/v1/prom/write?db=db", body=snappy(sample))
        self.same(200, "POST /api/v1/prom/read?db=db", has=b"scraped",
                  body=snappy(encode((1, encode((1, 0), (2, now), (3, encode(*name)))))))
        self.same(400, "POST /api/v1/prom/read?db=db", body=b"not snappy")


class Secure(Plain):
    is_secure = True

    def test_plain_http_is_told_of_tls(self):
        def talk(node):
            with socket.create_connection(node.http.split(":"), pc.patiently(30)) as plain:
                plain.sendall(self.request("GET /ping"))
                return plain.recv(1000)
        self.assertIn(b"HTTPS server", talk(self.owner))
        self.assertEqual(talk(self.owner), talk(self.owner.bypassed()))

    def test_credentials(self):
        self.is_secure = False   # The requests get no credentials of their own.
        self.same(200, "GET " + query(u=ADMIN[0], p=ADMIN[1]), has=b"299")
        self.same(200, "GET " + query(), "Authorization: Token " + ":".join(ADMIN), has=b"299")
        self.same(401, "GET " + query())
        self.same(401, "GET " + query(u=ADMIN[0], p="wrong"))
        self.same(401, "POST /query", FORM, body=urllib.parse.urlencode({"q": SELECT, "u": ADMIN[0], "p": ADMIN[1]})
                  .encode())
        self.same(401, "POST /write?db=db", body=b"m v=1")
        self.same(401, "POST /write?db=db", body=bytes(5 * MB))
        # The gateway refuses this one itself. Some clients send credentials only after a challenge.
        refusal = self.exchange(self.owner, self.request("GET " + query("SHOW QUERIES")))
        self.assertEqual(refusal.status, 401)
        self.assertRegex(str({name.lower(): value for name, value in refusal.headers.items()}["www-authenticate"]),
                         "Basic realm=")


class RejectedLines(Case):
    @classmethod
    def setUpClass(cls):
        cls.begin(3, {"data": {"max-values-per-tag": 10}})
        cls.ways = {(f"copies{copies}", role): node for copies in (1, 2)
                    for role, node in zip(("owner", "other"), cls.create(f"copies{copies}", copies), strict=True)}

    def post(self, node, target, *lines):
        reply = self.exchange(node, self.request("POST " + target, body="\n".join(lines).encode()))
        return reply.status, json.loads(reply.body or "{}").get("error")

    def test_a_rejected_line_gets_400_and_the_nodes_text(self):
        lines = {f'm,s=0 v="text" {START}': "field type conflict", f"m,time=1 v=1 {START}": "invalid tag key",
                 f"m,s=0 time=1 {START}": "invalid field name"}
        for (database, role), node in self.ways.items():
            self.post(node, f"/write?db={database}&consistency=all", *(f"full,s={n} v=1 {START}" for n in range(10)))
            for line, reason in {**lines, f"full,s=more v=1 {START}": "max-values-per-tag"}.items():
                for target in (f"/write?db={database}", f"/write?db={database}&consistency=all",
                               f"/write?db={database}&consistency=any", f"/api/v2/write?bucket={database}"):
                    with self.subTest(target=target, role=role, line=line):
                        for way, expected in ((node.bypassed(), 500), (node, 400)):
                            status, error = self.post(way, target, line)
                            self.assertEqual(status, expected, error)
                            self.assertRegex(error, "^write failed: .*partial write: " + reason)

    def test_the_good_lines_of_such_a_batch_are_stored(self):
        for (database, role), node in self.ways.items():
            with self.subTest(database=database, role=role):
                status, _ = self.post(node, f"/write?db={database}", f"{role} v=1 {START}", f'm,s=0 v="text" {START}')
                self.assertEqual((status, node.count(database, role)), (400, 1))

    def test_two_types_of_a_new_field_keep_500_because_a_repeat_stores_the_good_line(self):
        for (database, role), node in self.ways.items():
            with self.subTest(database=database, role=role):
                batch = (f"/write?db={database}", f"new_{role} v=1 {START}", f'new_{role} v="text" {START + 1}')
                status, error = self.post(node, *batch)
                self.assertEqual((status, node.count(database, f"new_{role}")), (500, 0), error)
                self.assertRegex(error, r": field type conflict$")
                self.assertEqual((self.post(node, *batch)[0], node.count(database, f"new_{role}")), (400, 1))

    def test_a_missed_consistency_keeps_500(self):
        ((shard, owners),) = self.cluster.shards("copies2").items()
        # Only this replica rejects the line.
        owners[0].write_shard("copies2", shard, [f"uneven v=1i {START}"])
        for node in self.cluster.data:
            self.assertEqual(self.post(node, "/write?db=copies2&consistency=all", f"uneven v=1.5 {START}"),
                             (500, "partial write"))


class SecureRejectedLines(RejectedLines):
    is_secure = True


if __name__ == "__main__":
    scenario.main()

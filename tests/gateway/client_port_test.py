# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The client port, between scripted clients, nodes and meta servers.

tests/data_nodes/clients/transparency_test.py compares its responses with a real node's.
"""
import base64
import concurrent.futures
import contextlib
import http.client
import http.server
import json
import queue
import re
import resource
import select
import shlex
import signal
import socket
import ssl
import sys
import threading
import time
import unittest
import urllib.parse
from pathlib import Path

from scripted_kit import READ, TRACE, TYPED, GatewayCase, Verdicts, close_cleanly, pc, reset, rest, take

MB = 10**6
PING = b"GET /ping HTTP/1.1\r\nHost: client\r\n\r\n"
QUERY = b"GET /query?db=db&q=SELECT+v+FROM+m HTTP/1.1\r\nHost: client\r\n\r\n"
CHUNKED = "Transfer-Encoding: chunked"
WRITE_TARGETS = ("/write?db=db", "/api/v2/write?bucket=db", "/api/v1/prom/write?db=db")
CONFLICT = 'partial write: field type conflict: input field "v" on measurement "m" is type string dropped=1'


def head(*lines):
    return "\r\n".join((*lines, "", "")).encode()


def post(target, *headers):
    return head(f"POST {target} HTTP/1.1", "Host: client", *headers)


def write(body=b"m v=1", target="/write?db=db", *headers):
    return post(target, f"Content-Length: {len(body)}", *headers) + body


def reply(status, *headers):
    return head(f"HTTP/1.1 {status} Text", "X-Influxdb-Version: 1.8", *headers)


def read_head(connection):
    """Takes no byte after the head. Returns less if the connection ends."""
    data = b""
    while not data.endswith(b"\r\n\r\n") and (more := connection.recv(1)):
        data += more
    return data


def response(connection, method="GET"):
    """Its `body` has been read."""
    with http.client.HTTPResponse(connection, method=method) as got:
        got.begin()
        got.body = got.read()
    return got


class HttpNode:
    """A node's HTTP port. It answers the gateway's own pings, and leaves every other request to the test."""

    def __init__(self, case, port=0):
        self.case, self.requests, self.connections, self.answers_pings = case, queue.Queue(), [], True
        self.listener = socket.create_server(("127.0.0.1", port), backlog=1024)
        self.address = "127.0.0.1:%d" % self.listener.getsockname()[1]
        threading.Thread(target=self.accept, daemon=True).start()
        case.addCleanup(self.stop)

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                connection = self.listener.accept()[0]
                if self.case.uses_tls:
                    connection = self.case.as_node.wrap_socket(connection, server_side=True, suppress_ragged_eofs=False,
                                                               do_handshake_on_connect=False)
                self.connections.append(connection)
                self.keep(connection)

    def keep(self, connection):
        """Waits for the next request on the connection."""
        def serve():
            with contextlib.suppress(OSError, ValueError):
                connection.settimeout(None)
                while (got := read_head(connection)).startswith(b"GET /ping HTTP/1.1\r\nHost: gateway"):
                    if self.answers_pings:
                        connection.sendall(reply(204))
                if got:
                    connection.settimeout(pc.patiently(30))
                    self.requests.put((got, connection))
        threading.Thread(target=serve, daemon=True).start()

    def next(self):
        """The head of the next request, and its connection."""
        return self.requests.get(timeout=pc.patiently(30))

    def answer(self, status=204, *headers):
        """Returns the head and the body of the next request."""
        got, connection = self.next()
        length = re.search(rb"Content-Length: (\d+)", got)
        body = take(connection, int(length[1])) if length else b""
        connection.sendall(reply(status, *headers, *([] if status == 204 else ["Content-Length: 0"])))
        self.keep(connection)
        return got, body

    def stop(self):
        for each in (self.listener, *self.connections):
            with contextlib.suppress(OSError):
                socket.socket.shutdown(each, socket.SHUT_RDWR)   # It also wakes the thread that waits.
            each.close()


class ClientCase(GatewayCase):
    def setUp(self):
        self.client_port, self.http_port = pc.free_port(), pc.free_port()
        super().setUp()
        self.start_http()

    def start_gateway(self, *flags, **environment):
        super().start_gateway(
            "-http-listen", f"127.0.0.1:{self.client_port}", *flags, INFLUXDB_HTTP_AUTH_ENABLED="true",
            INFLUXDB_HTTP_BIND_ADDRESS=f"127.0.0.1:{self.http_port}", INFLUXDB_HTTP_HTTPS_ENABLED=str(self.uses_tls),
            INFLUXDB_HTTP_HTTPS_CERTIFICATE=str(self.pem), **environment)

    def start_http(self):
        self.node = HttpNode(self, self.http_port)
        pc.wait_for("the client port opens", lambda: not self.is_refused(), 30)

    def is_refused(self):
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.client_port)) != 0

    def client(self, first=b"", receive_buffer=0):
        """A new connection, which has sent `first`."""
        connection = self.enterContext(socket.socket())
        if receive_buffer:
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive_buffer)
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        connection.settimeout(pc.patiently(20))
        connection.connect(("127.0.0.1", self.client_port))
        if self.uses_tls:
            connection = self.enterContext(
                self.as_caller.wrap_socket(connection, server_hostname="data1", suppress_ragged_eofs=False))
        connection.sendall(first)
        return connection

    def exchange(self, request, status, *headers):
        """The client's response if the node answers so."""
        with self.client(request) as client:
            self.node.answer(status, *headers)
            return response(client)

    def assert_nothing_else_arrives(self):
        """The next request that the node gets is a new ping."""
        client = self.client(PING)
        self.assertEqual(self.node.answer()[0], PING)
        self.assertEqual(response(client).status, 204)
        self.assertTrue(self.node.requests.empty())
        client.close()

    def assert_others_are_served(self):
        for _ in range(8):   # One for each thread.
            self.assertEqual(self.exchange(write(), 204).status, 204)
        self.assertEqual(self.exchange(QUERY, 200).status, 200)
        caller, node = self.connect(b"\2" + READ)
        node.sendall(TYPED + TRACE)
        close_cleanly(node)
        self.assertEqual(rest(caller), (TYPED + TRACE, True))


class Plain(ClientCase):
    def test_a_write_arrives_unchanged(self):
        body = bytes(range(256)) * 100
        for target in WRITE_TARGETS:
            request = write(body, target + "&rp=a%20b&consistency=all&db=second&bad=%zz", "Content-Encoding: gzip",
                            "Content-Type: application/x-www-form-urlencoded", "Authorization: Token a:b", "X-Own: 1")
            client = self.client(request)
            got, got_body = self.node.answer()
            sent = request.removesuffix(body)
            self.assertEqual((sorted(got.splitlines()), got_body), (sorted(sent.splitlines()), body))
            self.assertEqual(response(client).status, 204)

    def test_a_write_is_never_repeated(self):
        for end in (reset, close_cleanly):
            for target in WRITE_TARGETS:
                client = self.client(write())
                self.node.answer()   # The next write takes a kept connection.
                response(client)
                client.sendall(write(b"m v=2", target))
                connection = self.node.next()[1]
                self.assertEqual(take(connection, 5), b"m v=2")
                end(connection)
                self.assertEqual(rest(client), (b"", False))
                self.assert_nothing_else_arrives()
        for status in (500, 503):
            self.assertEqual(self.exchange(write(), status).status, status)
            self.assert_nothing_else_arrives()

    def test_a_write_stays_on_a_node_whose_queries_are_forwarded(self):
        other = HttpNode(self)
        self.meta.fields = {"routes": {
            "id": "1", "databases": [{"names": [b"db".hex()], "owners": [1], "homes": [1]}],
            "nodes": [{"tcp": f"data1:{self.node_port}", "http": f"127.0.0.1:{self.client_port}", "running": True},
                      {"tcp": other.address, "http": other.address, "running": True, "fit": True}]}}
        asked = self.meta.requests.qsize()
        pc.wait_for("the gateway has the routes", lambda: self.meta.requests.qsize() > asked + 1)
        client = self.client(QUERY)
        other.answer(200)
        self.assertEqual(response(client).status, 200)
        for target in WRITE_TARGETS:
            for status in (204, 500, 503):
                self.assertEqual(self.exchange(write(b"m v=1", target), status).status, status)
        self.assertTrue(other.requests.empty())

    def test_only_the_error_of_a_rejected_line_becomes_400(self):
        errors = {f"write failed: {CONFLICT}": 400,
                  f"write failed: error code 1: write shard 12: {CONFLICT}": 400,
                  "write failed: partial write: max-values-per-tag limit exceeded (3/3): dropped=1": 400,
                  "write failed: field type conflict": 500,
                  "write failed: error code 1: write shard 12: field type conflict": 500,
                  "write failed: partial write: shard 3 is pending deletion dropped=1": 500,
                  f"retention policy not found: write failed: {CONFLICT}": 500,
                  "partial write": 500, "timeout": 500}
        for error, status in errors.items():
            for target in WRITE_TARGETS:
                got = self.exchange(write(b"m v=1", target), 500, f"X-Influxdb-Error: {error}")
                self.assertEqual((got.status, got.headers["X-Influxdb-Error"]), (status, error))
        self.assertEqual(self.exchange(QUERY, 500, f"X-Influxdb-Error: write failed: {CONFLICT}").status, 500)

    def test_a_cut_response_is_a_reset(self):
        starts = (b"", reply(200)[:-2], reply(200, "Content-Length: 9") + b"part", reply(200, CHUNKED),
                  reply(200, CHUNKED) + b"4\r\npart\r\n", reply(200, CHUNKED) + b"9\r\npart")
        cuts = [*((start, end) for start in starts for end in (reset, close_cleanly)),
                (reply(200, "Connection: close") + b"part", reset)]
        for start, end in cuts:
            with self.subTest(start=start, end=end.__name__):
                client = self.client(QUERY)
                connection = self.node.next()[1]
                connection.sendall(start)
                end(connection)
                got, is_clean = rest(client)
                self.assertFalse(is_clean or got.endswith(b"0\r\n\r\n"), got)

    def test_a_cut_upload_is_a_reset_for_the_node(self):
        for framing, part in (("Content-Length: 9", b"m v=1"), (CHUNKED, b"5\r\nm v=1\r\n")):
            for end in (reset, close_cleanly):
                client = self.client(post("/write?db=db", framing) + part)
                connection = self.node.next()[1]
                self.assertEqual(take(connection, len(part)), part)
                end(client)
                self.assertEqual(rest(connection), (b"", False))

    def test_each_chunk_passes_before_the_next_exists(self):
        client = self.client(QUERY)
        connection = self.node.next()[1]
        connection.sendall(reply(200, CHUNKED))
        self.assertIn(b" 200 ", read_head(client))
        for chunk in (b"3\r\none\r\n", b"3\r\ntwo\r\n", b"0\r\n\r\n"):
            connection.sendall(chunk)
            self.assertEqual(take(client, len(chunk)), chunk)

    def assert_refused(self, request, status):
        """The client keeps its connection open, so the refusal cannot wait for its end."""
        client = self.client()
        client.sendall(request)
        got = response(client)
        self.assertEqual((got.status, got.will_close, list(json.loads(got.body))), (status, True, ["error"]))
        client.close()

    def test_oversized_requests_are_refused_before_their_end(self):
        refusals = {b"GET /query?q=" + b"x" * 2 * MB: 431,
                    PING[:-2] + b"Long: " + b"x" * 2 * MB: 431,
                    PING[:-2] + b"Many: fields\r\n" * 150_000: 431,
                    post("/query", f"Content-Length: {11 * MB}"): 413,
                    post("/query", f"Content-Length: {11 * MB}", "Expect: 100-continue"): 413,
                    post("/api/v2/query", f"Content-Length: {2**62}"): 413,
                    post("/api/v1/prom/read?db=db", CHUNKED) + b"fffffff\r\n" + bytes(11 * MB): 413}
        for request, status in refusals.items():
            with self.subTest(request=request[:70]):
                self.assert_refused(request, status)
        self.assert_nothing_else_arrives()
        self.assertEqual(self.metric('client_refusals_total{reason="malformed"}'), len(refusals))

    def test_malformed_framing_never_reaches_the_node(self):
        framings = (("Content-Length: 5", CHUNKED), (CHUNKED, "Content-Length: 5"), (CHUNKED, CHUNKED),
                    ("Content-Length: 5", "Content-Length: 6"), ("Content-Length: 5, 6",), ("Content-Length: -1",),
                    ("Content-Length: +5",), ("Content-Length: 0x5",), ("Content-Length:",),
                    (f"Content-Length: {2**64 + 5}",), ("Content-Length : 5",), ("Transfer-Encoding: gzip, chunked",),
                    ("Transfer-Encoding: identity",), ("Own: a\nContent-Length: 5",), ("Own: a\rContent-Length: 5",),
                    ("No colon",))
        requests = [post(target, *framing) + b"0\r\n\r\n" + QUERY
                    for framing in framings for target in ("/write?db=db", "/query")]
        requests += [head("POST /write?db=db HTTP/1.0", CHUNKED) + b"0\r\n\r\n", head("GET /ping"),
                     b"GET /ping HTTP/1.0\n\n", head("PRI * HTTP/2.0"), post("/query", CHUNKED) + b"x\r\n\r\n"]
        for request in requests:
            with self.subTest(request=request):
                self.assert_refused(request, 400)
        self.assert_nothing_else_arrives()

    def test_a_malformed_chunk_ends_a_write_without_completing_it(self):
        good = b"5\r\nm v=1\r\n"
        for bad in (b"x\r\n", b"-1\r\n", b"1\r\nlong\r\n", b"1" + b"0" * 16 + b"\r\n"):
            with self.subTest(bad=bad):
                client = self.client(post("/write?db=db", CHUNKED) + good)
                connection = self.node.next()[1]
                self.assertEqual(take(connection, len(good)), good)
                client.sendall(bad + b"0\r\n\r\n" + QUERY)
                self.assertIn(rest(connection), [(b"", False), (b"1\r\nl\r\n", False)])
        self.assert_nothing_else_arrives()

    def test_unfinished_requests_delay_nobody(self):
        for _ in range(8):
            self.enterContext(socket.create_connection(("127.0.0.1", self.client_port)))
            self.client(QUERY[:20])
            self.client(post("/query", "Content-Length: 9") + b"q=")
            for request in (write()[:-1], QUERY):
                self.client(request)
                self.node.next()
        self.assert_others_are_served()

    def test_an_idle_connection_to_the_node_ends(self):
        # It would otherwise count against the node's max-connection-limit.
        client = self.client(PING)
        connection = self.node.next()[1]
        connection.sendall(reply(204))
        self.assertEqual(response(client).status, 204)
        self.assertEqual(rest(connection)[0], b"")
        client.sendall(PING)
        self.node.answer()
        self.assertEqual(response(client).status, 204)

    def test_a_stop_gives_running_requests_ten_seconds(self):
        idle = self.client(PING)
        self.node.answer()
        response(idle)
        slow, to_slow = self.client(write()), self.node.next()[1]
        endless = self.client(QUERY)
        self.node.next()
        began = time.monotonic()
        self.gateway.terminate()
        self.assertEqual(rest(idle), (b"", True))
        self.assertTrue(self.is_refused())
        self.connect(b"\2" + READ)   # The running requests may need this port.
        time.sleep(max(0, began + 7 - time.monotonic()))
        to_slow.sendall(reply(204))
        got = response(slow)
        self.assertEqual((got.status, got.will_close), (204, True))
        self.assertEqual(rest(endless), (b"", False))
        self.assertGreaterEqual(time.monotonic() - began, 10)
        self.assertEqual(self.gateway.wait(began + 10 + pc.patiently(2) - time.monotonic()), 0)

    def test_a_stop_does_not_wait_for_idle_clients(self):
        self.client()
        self.enterContext(socket.create_connection(("127.0.0.1", self.client_port)))
        pc.wait_for("both are accepted", lambda: self.metric("client_connections") == 2)
        self.gateway.terminate()
        self.assertEqual(self.gateway.wait(9), 0)

    def test_the_port_is_closed_while_the_node_is_down(self):
        for _ in range(2):
            idle = self.client(PING)
            self.node.answer()
            response(idle)
            self.node.stop()
            self.assertEqual(rest(idle)[0], b"")
            self.assertTrue(self.is_refused())
            self.start_http()
            self.assert_nothing_else_arrives()


class WithTls(Plain):
    uses_tls = True

    def test_sighup_renews_the_certificate_and_keeps_a_good_one(self):
        earlier = self.client()
        self.renew_certificate()
        self.assertRaises(ssl.SSLCertVerificationError, self.client)
        self.gateway.send_signal(signal.SIGHUP)
        pc.wait_for("the new certificate", self.client)
        self.pem.write_text("damaged")
        self.gateway.send_signal(signal.SIGHUP)
        pc.wait_for("the warning", lambda: self.log().count("Keeping the previous certificate") == 2)
        self.assert_nothing_else_arrives()
        earlier.sendall(PING)
        self.node.answer()
        self.assertEqual(response(earlier).status, 204)

    def test_a_restart_of_the_node_renews_the_certificate(self):
        self.node.stop()
        pc.wait_for("the port closes", self.is_refused)
        self.renew_certificate()
        self.start_http()
        self.assert_nothing_else_arrives()


class Readiness(Verdicts):
    """`readiness` is a status and a reason. Without it, the server stays silent."""

    def do_GET(self):
        if not self.path.startswith("/data-ready?node=data1%3A"):
            return super().do_GET() if self.server.leads else self.send_error(503)
        if not self.server.readiness:
            return self.rfile.read()
        status, reason = self.server.readiness
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps({"reason": reason}).encode())


class Reports(ClientCase):
    def ready(self, method="GET"):
        with self.client(head(f"{method} /ready HTTP/1.1", "Host: client")) as client:
            return response(client, method).status

    def test_ready_follows_the_servers_and_the_node(self):
        self.assertEqual(self.ready(), 200)
        follower = self.enterContext(http.server.HTTPServer(("127.0.0.1", self.absent_server_port), Readiness))
        follower.leads, follower.readiness, follower.handle_error = False, None, lambda *_: None
        threading.Thread(target=follower.serve_forever, args=(0.02,)).start()
        self.addCleanup(follower.shutdown)
        self.meta.leads, self.meta.readiness, self.meta.RequestHandlerClass = True, None, Readiness
        fit, unfit, undecided, leaderless = (200, "ok"), (409, "maintenance"), (200, "undecided"), (503, "")
        for by_leader, by_follower, status in (
                (unfit, leaderless, 503), (fit, leaderless, 200), (unfit, undecided, 503), (fit, unfit, 200),
                (leaderless, unfit, 503), (undecided, undecided, 200), (undecided, unfit, 503),
                (leaderless, leaderless, 200), (None, unfit, 503), (None, None, 200)):
            with self.subTest(leader=by_leader, follower=by_follower):
                self.meta.readiness, follower.readiness = by_leader, by_follower
                pc.wait_for(f"/ready gives {status}", lambda: self.ready() == status)
                self.assertEqual(self.ready("HEAD"), status)
        self.meta.readiness = fit
        self.node.answers_pings = False
        self.assertEqual(self.ready(), 503)
        self.node.answers_pings = True
        pc.wait_for("/ready gives 200", lambda: self.ready() == 200)
        self.assertTrue(self.node.requests.empty())

    def restart(self, *flags, **environment):
        self.stop_gateway()
        self.start_gateway(*flags, **environment)
        pc.wait_for("the client port opens", lambda: not self.is_refused(), 30)

    def wait_guarded(self, value):
        pc.wait_for(f"client_port_guarded is {value}", lambda: self.metric("client_port_guarded") == value)

    def assert_never_guarded(self):
        # The gateway looks every second.
        with self.assertRaises(pc.ClusterError):
            pc.wait_for("the port is guarded", lambda: self.metric("client_port_guarded"), pc.Exactly(1.5), 0.1)

    def test_the_port_is_guarded_only_without_a_way_around_it(self):
        guard, moved = self.root / "guard", ("-http-node", self.node.address)
        self.assert_never_guarded()
        self.restart(*moved)
        self.wait_guarded(1)
        self.restart(*moved, "-guard-file", guard)
        self.assert_never_guarded()
        guard.touch()
        self.wait_guarded(1)
        self.restart(*moved, "-guard-file", guard, INFLUXDB_HTTP_UNIX_SOCKET_ENABLED="true")
        self.assert_never_guarded()
        self.assertIn("unix-socket-enabled = false", self.log())
        self.restart(INFLUXD_GATEWAY_GUARD_FILE=str(guard))
        self.wait_guarded(1)
        self.node.stop()
        pc.wait_for("the port closes", self.is_refused)
        self.assertEqual(self.metric("client_port_guarded"), 1)
        guard.unlink()
        self.wait_guarded(0)

    def entries(self, count):
        """The access log, once it has that many lines."""
        def read():
            return [dict(word.split("=", 1) for word in shlex.split(line) if "=" in word)
                    for line in self.log().splitlines() if "msg=Request" in line]
        pc.wait_for(f"{count} lines in the access log", lambda: len(read()) >= count)
        return read()

    def test_the_access_log_has_queries_and_failures_but_no_password(self):
        basic = "Authorization: Basic " + base64.b64encode(b"ann:hidden-1").decode()
        statement = urllib.parse.urlencode({"q": "CREATE USER bob WITH PASSWORD 'hidden-2'"}).encode()
        client = self.client()
        for request, status in (
                (PING, 204), (head("GET /health HTTP/1.1"), 200), (head("GET /ready HTTP/1.1"), 0),
                *((write(b"m v=1", target, basic), 204) for target in WRITE_TARGETS),
                (QUERY[:-2] + head(basic), 200),
                (write(statement, "/query?u=root&p=hidden-3", "Content-Type: application/x-www-form-urlencoded"), 200),
                (QUERY[:-2] + head(basic), 401),
                (write(b"hidden-4", "/api/v2/write?bucket=db/rp", "Authorization: Token eve:hidden-5"), 400),
                (head("GET /query?db=a%0Alvl=error&q=SELECT+v%0AFROM+m HTTP/1.1"), 401)):
            client.sendall(request)
            if status:
                self.node.answer(status)
            response(client)
        entries = self.entries(5)
        self.assertEqual([[each[key] for key in ("user", "path", "db", "statement", "status")] for each in entries], [
            ["ann", "/query", "db", "SELECT v FROM m", "200"],
            ["root", "/query", "", "CREATE USER bob [REDACTED]", "200"],
            ["", "/query", "db", "SELECT v FROM m", "401"],
            ["eve", "/api/v2/write", "db", "", "400"],
            ["", "/query", r"a\nlvl=error", r"SELECT v\nFROM m", "401"]])
        for entry in entries:
            self.assertEqual(entry["client"], "127.0.0.1:%d" % client.getsockname()[1])
            self.assertRegex(entry["time"], r"^[\d.]+ms$")
        self.assertNotIn("hidden", self.log())

    def test_the_access_log_says_why_a_write_has_failed(self):
        client = self.client()
        for error in (f"write failed: {CONFLICT}", "unable to parse 'm hidden': invalid field format"):
            client.sendall(write())
            self.node.answer(400, f"X-Influxdb-Error: {error}")
            response(client)
        client.sendall(write()[:-1])
        self.node.next()
        reset(client)
        self.entries(3)
        self.client(write())
        reset(self.node.next()[1])
        conflict, unparsed, left, failed = (entry["error"] for entry in self.entries(4))
        self.assertEqual((conflict, unparsed.strip(), left),
                         (f"write failed: {CONFLICT}", "unable to parse", "the client has left"))
        self.assertIn("the node has failed", failed)

    def test_the_access_log_names_no_user_that_the_node_has_not_checked(self):
        # Go's server refuses a request without Host before the node sees it.
        client = self.client(head("GET /query?u=root&p=guess&q=DROP+DATABASE+db HTTP/1.1"))
        self.node.next()[1].sendall(head("HTTP/1.1 400 Bad Request", "Content-Length: 0"))
        self.assertEqual(response(client).status, 400)
        self.assertEqual(self.entries(1)[0]["user"], "")


class Memory(ClientCase):
    PIECE = bytes(MB // 20)

    def peak(self):
        return 1024 * int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{self.gateway.pid}/status").read_text())[1])

    def stall(self, senders):
        """Sends until no connection takes any more, and returns the number of bytes."""
        total, waiting = 0, select.poll()
        by_number = {sender.fileno(): sender for sender in senders}
        for sender in senders:
            sender.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 2**16)
            sender.setblocking(False)
            waiting.register(sender, select.POLLOUT)
        while ready := waiting.poll(500):
            for number, _ in ready:
                with contextlib.suppress(BlockingIOError, ssl.SSLWantWriteError):
                    total += by_number[number].send(self.PIECE)
            self.assertLess(total, 15 * MB * len(senders), "the gateway takes bytes without a limit")
        return total

    def download(self, size, receive_buffer=0):
        """The sending end and the receiving end of a body."""
        client = self.client(QUERY, receive_buffer)
        node = self.node.next()[1]
        node.sendall(reply(200, f"Content-Length: {size}", "Connection: close"))
        read_head(client)
        return node, client

    def upload(self, size):
        return self.client(post("/write?db=db", f"Content-Length: {size}")), self.node.next()[1]

    def test_memory_does_not_grow_with_a_body_whose_receiver_pauses(self):
        peaks = []
        for size in (20 * MB, 200 * MB):
            for transfer in (self.download, self.upload):
                sender, receiver = transfer(size)
                left = size - self.stall([sender])
                self.assert_others_are_served()
                sender.settimeout(pc.patiently(30))
                sender.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 2**20)
                pieces = (self.PIECE[:left - at] for at in range(0, left, len(self.PIECE)))
                with concurrent.futures.ThreadPoolExecutor() as pool:
                    sent, received, room = pool.submit(list, map(sender.sendall, pieces)), 0, bytearray(2**20)
                    while received < size and (more := receiver.recv_into(room)):
                        received += more
                sent.result()
                self.assertEqual(received, size)
            peaks.append(self.peak())
        print(f"peak memory with bodies of 20 and 200 MB: {peaks[0] // MB} and {peaks[1] // MB} MB", file=sys.stderr)
        self.assertLess(peaks[1] - peaks[0], 10 * MB)

    def test_stalled_transfers_share_their_memory(self):
        resource.setrlimit(resource.RLIMIT_NOFILE, resource.getrlimit(resource.RLIMIT_NOFILE)[1:] * 2)
        peaks = []
        for count in (50, 450):
            self.stall([(self.download(10**9, 4096) if number % 5 else self.upload(10**9))[0]
                        for number in range(count)])
            self.assert_others_are_served()
            peaks.append(self.peak())
        print(f"peak memory with 50 and 500 transfers: {peaks[0] // MB} and {peaks[1] // MB} MB", file=sys.stderr)
        self.assertLess(peaks[1], 128 * MB)

    def test_unfinished_queries_share_their_memory(self):
        peaks = []
        for count in (10, 90):
            for _ in range(count):
                with contextlib.suppress(OSError):
                    self.client(post("/query", f"Content-Length: {9 * MB}")).sendall(bytes(8 * MB))
            self.assert_others_are_served()
            peaks.append(self.peak())
        print(f"peak memory with 10 and 100 queries: {peaks[0] // MB} and {peaks[1] // MB} MB", file=sys.stderr)
        self.assertGreater(self.metric('client_refusals_total{reason="overloaded"}'), 80)
        self.assertLess(peaks[1], 2 * peaks[0])


class MemoryWithTls(Memory):
    uses_tls = True


if __name__ == "__main__":
    unittest.main()

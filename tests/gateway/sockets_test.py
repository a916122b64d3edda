# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""How the gateway opens and ends connections. Its rules have unit tests in src/gateway."""
import concurrent.futures
import os
import re
import socket
import subprocess
import time
import unittest

from scripted_kit import PROGRAM, READ, TRACE, TYPED, GatewayCase, close_cleanly, encode, frame, pc, record, reset, rest
from scripted_kit import PROBE, take


class Plain(GatewayCase):
    def test_only_the_nodes_clean_close_is_a_clean_close(self):
        for end, is_clean in ((close_cleanly, True), (reset, False), (socket.socket.close, not self.uses_tls)):
            caller, node = self.connect(b"\2" + record(31, b"backup"))
            node.sendall(b"tar")
            self.assertEqual(take(caller, 3), b"tar")
            end(node)
            self.assertEqual(rest(caller), (b"", is_clean), end)
        caller, node = self.connect(b"\3upload")
        reset(caller)
        self.assertEqual(rest(node), (b"", False))
        ends = self.connect(b"\3upload")
        self.gateway.kill()
        self.gateway.wait()
        self.assertEqual([rest(end) for end in ends], [(b"", False)] * 2)

    def test_a_large_write_and_a_large_stream_arrive_whole(self):
        data = encode((3, os.urandom(12 * 2**20)))
        with concurrent.futures.ThreadPoolExecutor() as pool:
            caller, node = self.connect()
            pool.submit(lambda: (caller.sendall(record(1, data)), take(caller, 9), close_cleanly(caller)))
            self.assertTrue(take(node, len(data) + 9) == record(1, data))
            node.sendall(record(2))
            self.assertEqual(rest(node), (b"", True))
            node.close()
            reader, source = self.connect(b"\2" + READ)
            pool.submit(lambda: (source.sendall(TYPED + frame(data) + TRACE), close_cleanly(source)))
            self.assertTrue(rest(reader) == (TYPED + frame(data) + TRACE, True))
        pc.wait_for("nothing is left", lambda: self.metric("connections") + self.metric("queued_bytes") == 0)

    def test_replies_are_mended_or_refused_and_counted(self):
        for reply, result in ((record(22, encode((2, 0))), (TYPED, True)), (TYPED + frame(b"point")[:-1], (b"", False)),
                              (record(22, encode((1, "too many\nseries"), (2, 0))), (b"", False))):
            caller, node = self.connect(b"\2" + READ)
            node.sendall(reply)
            close_cleanly(node)
            self.assertEqual(rest(caller), result)
        for name in ("mended_replies_total", 'refusals_total{reason="cut"}', 'refusals_total{reason="node-error"}'):
            self.assertEqual(self.metric(name), 1)
        pc.wait_for("the node's error is logged", lambda: r"too many\nseries" in self.log())
        caller, _ = self.connect(b"")
        caller.sendall(b"GET /metrics HTTP/1.1\r\n\r\n")
        self.assertIn(b"\nalmanac_gateway_reads_total 3\n", rest(caller)[0])

    def test_the_points_of_a_slow_call_arrive_before_its_end(self):
        caller, node = self.connect(b"\2" + READ)
        for pieces in ([TYPED, frame(b"first")], [frame(b"more")] * 300):
            for piece in pieces:
                node.sendall(piece)
            self.assertEqual(take(caller, sum(map(len, pieces))), b"".join(pieces))
        close_cleanly(node)
        self.assertEqual(rest(caller), (b"", False))

    def test_a_flux_head_alone_passes_only_if_the_node_still_answers(self):
        caller, node = self.connect(b"\2" + record(17))
        node.sendall(record(18))
        close_cleanly(node)
        asked = self.accept()
        self.assertEqual(take(asked, len(PROBE)), PROBE)
        asked.sendall(record(28, encode((1, 0))))
        self.assertEqual(rest(caller), (record(18), True))

        caller, node = self.connect(b"\2" + record(17))
        node.sendall(record(18))
        self.listener.close()
        close_cleanly(node)
        self.assertEqual(rest(caller), (b"", False))
        self.assertEqual(self.metric('refusals_total{reason="cut"}'), 1)

    def test_a_damaged_write_is_answered_and_reported_until_the_leader_has_recorded_it(self):
        caller, node = self.connect()
        write = record(1, encode((1, 7), (2, frame(b"m") + frame(b"v=1") + bytes(15)), (3, "db")))
        caller.sendall(write)
        passed, is_clean = rest(node)
        self.assertTrue(is_clean and len(passed) < len(write))
        close_cleanly(node)
        reply, is_clean = rest(caller)
        self.assertTrue(is_clean and b"partial write" in reply)
        pc.wait_for("the report is repeated", lambda: self.meta.damaged.count("7") > 1)
        self.meta.fields["recorded-damage"] = [7]
        pc.wait_for("the reports end", lambda: self.meta.damaged[-1] is None)

    def test_the_socket_to_the_node_holds_little_for_a_stalled_reader(self):
        caller, node = self.connect(b"\2" + READ)
        node.sendall(TYPED)
        piece = frame(bytes(2**20))
        with concurrent.futures.ThreadPoolExecutor() as pool:
            # The system enlarges the buffers of a fast reader.
            pool.submit(lambda: [node.sendall(piece) for _ in range(64)])
            take(caller, len(TYPED) + 64 * len(piece))
        sockets = subprocess.check_output(["ss", "-tmnH", f"sport = :{node.getpeername()[1]}"], text=True)
        self.assertLessEqual(int(re.search(r"\brb(\d+)", sockets)[1]), 2**18)

    def test_a_reset_does_not_overtake_the_first_flux_record(self):
        caller, node = self.connect(b"\2" + record(17), receive_buffer=2048)
        first = record(1, os.urandom(20000))
        node.sendall(record(18) + first)
        self.assertEqual(take(caller, 9), record(18))
        close_cleanly(node)
        pc.wait_for("the gateway sees the cut", lambda: self.metric('refusals_total{reason="cut"}'))
        self.assertTrue(rest(caller) == (first, False))

    def test_the_port_and_a_link_end_with_the_node_and_a_pooled_connection_does_not(self):
        target, token = self.meta.requests.get()
        self.assertRegex(f"{target} {token}", rf"node=data1%3A{self.node_port}&start=\d+&known= Bearer ")
        (link, linked), (pooled, node) = self.connect(), self.connect(b"\2" + record(7))
        node.sendall(record(8))
        self.assertEqual(take(pooled, 9), record(8))
        self.meta.behind = [1]
        for end in (self.listener, linked, node, self.link):
            reset(end)
        self.assertEqual(rest(link), (b"", False))
        pc.wait_for("the gateway notices", lambda: self.metric("node_up") == 0)
        self.assertRaises(ConnectionRefusedError, socket.create_connection, ("127.0.0.1", self.port))

        self.start_node()
        pooled.sendall(record(7) + READ)
        node = self.accept()
        self.assertEqual(take(node, 10), b"\2" + record(7))
        node.sendall(record(8))
        self.assertEqual((rest(pooled)[1], rest(node)), (False, (b"", False)))
        self.assertEqual(self.metric('refusals_total{reason="behind"}'), 1)


class WithTls(Plain):
    uses_tls = True

    def test_later_connections_to_the_node_resume_a_session(self):
        resumed = []
        for end in (close_cleanly, reset, close_cleanly):
            caller, node = self.connect()
            resumed.append(node.session_reused)
            end(node)
            rest(caller)
        self.assertEqual(resumed, [False, True, True])

    def test_a_frozen_node_completes_no_handshake(self):
        reader, node = self.connect(b"\2" + record(31, b"backup"))
        with socket.create_connection(("127.0.0.1", self.port), 0.5) as caller:
            pc.wait_for("the gateway accepts", lambda: self.metric("connections") == 2)
            node.sendall(b"bytes that waited in the socket")
            close_cleanly(node)
            rest(reader)
            self.assertRaises(TimeoutError, self.as_caller.wrap_socket, caller, server_hostname="data1")

    def test_a_busy_node_that_ends_another_reply_delays_no_handshake(self):
        _, node = self.connect(b"\2" + READ)
        with socket.create_connection(("127.0.0.1", self.port), 30) as caller:
            pc.wait_for("the gateway accepts", lambda: self.metric("connections") == 2)
            node.sendall(TYPED + TRACE)
            close_cleanly(node)
            self.enterContext(self.as_caller.wrap_socket(caller, server_hostname="data1")).sendall(b"\2" + READ)
        self.assertEqual(take(self.accept(), 1 + len(READ)), b"\2" + READ)


class SlowStart(GatewayCase):
    def test_a_node_that_drops_the_probe_is_asked_less_and_less_often(self):
        began = time.monotonic()
        self.link.close()
        for _ in range(5):
            with self.accept() as link:
                self.assertEqual(take(link, len(PROBE)), PROBE)
        self.assertGreater(time.monotonic() - began, 1.5)


class RetiredCiphers(GatewayCase):
    uses_tls = True
    more_config = '[tls]\nciphers = ["TLS_RSA_WITH_3DES_EDE_CBC_SHA"]\n'

    def test_callers_get_the_newest_version_as_from_the_node(self):
        self.assertEqual(self.connect()[0].version(), "TLSv1.3")


class Mistakes(GatewayCase):
    def test_each_gets_a_message(self):
        free = f"127.0.0.1:{pc.free_port()}"
        for words, variables, status, text in (
                (["-listen", f"127.0.0.1:{self.port}"], {}, 1, "already in use"),
                (["-node", "8088"], {}, 1, "-node: expected HOST:PORT"),
                (["-node", free], {}, 1, "cannot both listen"),
                (["-config", self.root / "missing"], {}, 1, "missing"),
                ([], {"INFLUXDB_COORDINATOR_HTTPS_ENABLED": "yes"}, 1, "must be true or false"),
                ([], {"INFLUXDB_COORDINATOR_HTTPS_ENABLED": "true"}, 1, "node.pem"),
                (["-lsten"], {}, 2, "not defined: -lsten")):
            done = subprocess.run([PROGRAM, "run", "-config", self.config, "-listen", free, *words], env=variables,
                                  capture_output=True, text=True, timeout=30)
            self.assertEqual(done.returncode, status, done.stderr)
            self.assertIn(text, done.stderr)


if __name__ == "__main__":
    unittest.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A gateway whose caller, node and meta server are all played by the test."""
import http.server
import json
import queue
import select
import socket
import ssl
import struct
import subprocess
import sys
import tempfile
import threading
import unittest
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[2] / folder) for folder in ("scripts/lib", "scripts/lib/nodes")]

import process_cluster as pc  # noqa: E402
from shard_rpc import encode  # noqa: E402

PROGRAM = sys.argv.pop(1)


def record(kind, message=b""):
    return struct.pack(">BQ", kind, len(message)) + message


def frame(point):
    return struct.pack(">I", len(point)) + point


READ = record(21, encode((1, 1), (2, encode((1, "db"))), (3, encode((1, "count(v::float)")))))
TYPED = record(22, encode((2, 2)))
TRACE = frame(encode((1, ""), (2, ""), (3, 0), (4, 0), (13, "trace")))
PROBE = b"\2" + record(27, encode((2, ""), (3, "")))


def take(connection, size):
    data = bytearray()
    while len(data) < size and (more := connection.recv(min(size - len(data), 2**16))):
        data += more
    return bytes(data)


def rest(connection):
    """The remaining bytes, and whether the connection then ends cleanly."""
    data = bytearray()
    try:
        while more := connection.recv(2**20):
            data += more
    except (ConnectionResetError, ssl.SSLError):
        return bytes(data), False
    return bytes(data), True


def close_cleanly(connection):
    if isinstance(connection, ssl.SSLSocket):
        connection.setblocking(False)
        writable = select.poll()   # select() takes no descriptor above 1023.
        writable.register(connection, select.POLLOUT)
        writable.poll(30_000)
        try:
            connection.unwrap()
        except OSError:
            pass   # A data node waits for no answer to its close_notify.
    connection.close()


def reset(connection):
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    connection.close()


class Verdicts(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.requests.put((self.path, self.headers["Authorization"]))
        self.server.damaged.append(self.headers["Almanac-Damaged-Writes"])
        self.send_response(200)
        self.end_headers()
        verdict = {"id": "1", "behind": self.server.behind, "covered": [1], **self.server.fields}
        self.wfile.write(json.dumps(verdict).encode())

    def log_message(self, *_):
        pass


class GatewayCase(unittest.TestCase):
    uses_tls = False
    more_config = ""

    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.node_port, self.port, self.metrics = pc.free_port(), pc.free_port(), f"127.0.0.1:{pc.free_port()}"
        self.meta = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), Verdicts))
        self.meta.requests, self.meta.behind, self.meta.handle_error = queue.Queue(), [], lambda *_: None
        self.meta.fields, self.meta.damaged = {}, []
        threading.Thread(target=self.meta.serve_forever, args=(0.02,)).start()
        self.addCleanup(self.meta.shutdown)
        self.absent_server_port = pc.free_port()
        servers = [f"127.0.0.1:{port}" for port in (self.absent_server_port, self.meta.server_port)]
        (self.root / "client.json").write_text(json.dumps({"MetaServers": servers}))
        self.config, self.pem = self.root / "influxdb.conf", self.root / "node.pem"
        self.config.write_text(f'hostname = "data1"\nbind-address = ":{self.node_port}"\n[Meta]\ndir = "{self.root}"\n'
                               f'meta-auth-enabled = true\n[coordinator]\nhttps-certificate = "{self.pem}"\n'
                               + self.more_config)
        if self.uses_tls:
            self.renew_certificate()
        self.start_gateway()
        self.start_node()

    def renew_certificate(self):
        """From now on, the test's callers trust only the new one."""
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                        "-subj", "/CN=data1", "-addext", "subjectAltName=DNS:data1,IP:127.0.0.1",
                        "-out", self.pem, "-keyout", self.pem], check=True, capture_output=True)
        self.as_node = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.as_caller = ssl.create_default_context(cafile=self.pem)
        self.as_node.load_cert_chain(self.pem)
        for context in (self.as_node, self.as_caller):
            context.options &= ~ssl.OP_IGNORE_UNEXPECTED_EOF

    def start_gateway(self, *flags, **environment):
        self.gateway = self.enterContext(subprocess.Popen(
            [PROGRAM, "run", "-config", self.config, "-listen", f"127.0.0.1:{self.port}", "-metrics", self.metrics,
             *flags],
            stderr=self.enterContext((self.root / "log").open("w")),
            env={"INFLUXDB_COORDINATOR_HTTPS_ENABLED": str(self.uses_tls),
                 "INFLUXD_GATEWAY_REFUSAL_SOCKET": str(self.root / "refusal"),
                 "INFLUXDB_META_META_INTERNAL_SHARED_SECRET": "the secret", **environment}))
        self.addCleanup(self.stop_gateway)

    def stop_gateway(self):
        if self.gateway.returncode is None:
            self.gateway.terminate()
            self.assertEqual(self.gateway.wait(20), 0, self.log())
        self.assertNotIn("the secret", self.log())

    def log(self):
        return (self.root / "log").read_text()

    def metric(self, name):
        lines = pc.request(self.metrics, "GET", "/metrics")[2].decode().splitlines()
        return next(int(line.split()[1]) for line in lines if line.startswith(f"almanac_gateway_{name} "))

    def start_node(self):
        self.listener = self.enterContext(socket.create_server(("127.0.0.1", self.node_port)))
        self.listener.settimeout(30)
        self.link = self.accept()
        self.assertEqual(take(self.link, len(PROBE)), PROBE)
        self.link.sendall(record(28, encode((1, 0))))
        pc.wait_for("the gateway has a verdict", lambda: self.metric("node_up") and self.metric("has_verdict"), 30)

    def accept(self):
        connection = self.listener.accept()[0]
        connection.settimeout(30)
        if self.uses_tls:
            connection = self.as_node.wrap_socket(connection, server_side=True, suppress_ragged_eofs=False)
        return self.enterContext(connection)

    def connect(self, first=b"\2", receive_buffer=0):
        """Returns the caller's end and the node's, after the node has got the bytes `first`."""
        caller = socket.socket()
        if receive_buffer:
            caller.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive_buffer)
            caller.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
        caller.settimeout(30)
        caller.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        caller.connect(("127.0.0.1", self.port))
        node = self.accept()
        if self.uses_tls:
            caller = self.as_caller.wrap_socket(caller, server_hostname="data1", suppress_ragged_eofs=False)
        self.enterContext(caller).sendall(first)
        self.assertEqual(take(node, len(first)), first)
        return caller, node

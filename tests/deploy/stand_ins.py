# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""What a load balancer sees of a cluster: the gateways of three data nodes, whose responses a test chooses.

They listen on the bridge of `network.Network`, and are called as in deploy/haproxy.cfg and in the Compose file.
"""
import contextlib
import http.server
import select
import socketserver
import ssl
import sys
import threading
import time
import urllib.parse
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS / folder) for folder in ("cluster", "chaos", "mission")]

import harness  # noqa: E402
import network  # noqa: E402
import process_cluster as pc  # noqa: E402
from tls_test import Authority  # noqa: E402

ROOT = Path(harness.ROOT)
NUMBERS = (1, 2, 3)
HOSTS = [(f"10.99.0.20{number}", f"data{dash}{number}") for number in NUMBERS for dash in ("", "-")]


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        cluster, number, url = self.server.cluster, self.server.number, urllib.parse.urlsplit(self.path)
        body, status = self.rfile.read(int(self.headers.get("Content-Length", 0))), 204
        if url.path == "/ready":
            time.sleep(cluster.delay)
            status = 503 if number in cluster.refused else 200
        elif url.path == "/write":
            cluster.written.append(body)
        elif url.query == "long":
            cluster.long_query.append("runs")
            if select.select([self.connection], [], [], 30)[0]:
                cluster.long_query.append("ended")
        self.send_response(status)
        self.send_header("Content-Length", "0")
        self.send_header("Node", str(number))
        self.send_header("Client", self.headers.get("X-Forwarded-For", ""))
        self.end_headers()

    do_POST = do_GET

    def log_message(self, *_):
        pass


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address, daemon_threads, request_queue_size = True, True, 128

    def finish_request(self, link, address):
        with contextlib.suppress(OSError), self.tls.wrap_socket(link, server_side=True) if self.tls else link as link:
            super().finish_request(link, address)


class Cluster:
    def __init__(self, stack, authority=None):
        self.refused, self.delay, self.written, self.long_query = (), 0, [], []
        for number in NUMBERS:
            address, tls = f"10.99.0.20{number}", None
            network.run("ip", "address", "add", f"{address}/24", "dev", "br0")
            if authority:
                tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
                tls.load_cert_chain(*authority.issue(f"node{number}", f"DNS:data{number}"))
            server = stack.enter_context(Server((address, 8086), Handler))
            server.cluster, server.number, server.tls = self, number, tls
            threading.Thread(target=server.serve_forever, args=(0.05,)).start()
            stack.callback(server.shutdown)

    def refuse(self, *nodes):
        self.refused = nodes


def authority_in(folder):
    """From now on, this process trusts it."""
    authority = Authority(str(folder), "authority")
    pc.TLS_CONTEXT = authority.context()
    return authority


def serving(address):
    """The nodes that get some writes and queries. None stands for the load balancer's own response."""
    found = (pc.request(address, "POST", path)[1].get("Node") for path in ("/write", "/query") for _ in range(6))
    return {node and int(node) for node in found}


def wait_serving(address, *nodes):
    pc.wait_for(f"only {nodes} get clients", lambda: serving(address) == set(nodes), 20, 0.1)


def served_during(address, seconds):
    found, deadline = set(), time.monotonic() + seconds
    while time.monotonic() < deadline:
        found |= serving(address)
        time.sleep(0.05)
    return found

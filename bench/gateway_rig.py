# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The servers, the clients and the measurements of the gateway's benchmark."""
import base64
import collections
import contextlib
import dataclasses
import itertools
import os
import re
import selectors
import shutil
import socket
import ssl
import statistics
import subprocess
import time
import urllib.parse
from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path

from move_rig import DATABASE, make_certificate

import data_node  # isort: skip
import gated_node  # isort: skip
import process_cluster as pc  # isort: skip

START = 1_700_000_000 * 10**9
USER = ("admin", "benchmark")
#: The settings of deploy/haproxy.cfg that affect a request.
HAPROXY_CONFIG = """global
  tune.bufsize 65536
defaults
  mode http
  timeout connect 10s
  timeout client 10m
  timeout server 10m
listen clients
  bind {address} {bind_tls}
  option forwardfor
  option abortonclose
  balance static-rr
"""

Process = subprocess.Popen[bytes] | None
Seconds = dict[str, list[float]]


def in_turn(names: Iterable[str], rounds: int) -> Iterator[str]:
    """Each name once in each round, in all orders."""
    return itertools.chain.from_iterable(itertools.islice(itertools.cycle(itertools.permutations(names)), rounds))


def time_in_turn(names: Iterable[str], rounds: int, action: Callable[[str], object]) -> Seconds:
    seconds: Seconds = collections.defaultdict(list)
    for name in in_turn(names, rounds):
        began = time.perf_counter()
        action(name)
        seconds[name].append(time.perf_counter() - began)
    return seconds


def paired_ratio(figures: list[float], baselines: list[float]) -> tuple[float, str]:
    """The median, and a text that also has the quartiles."""
    ratios = (a / b for a, b in zip(figures, baselines, strict=True))
    low, median, high = statistics.quantiles(ratios, method="inclusive")
    return median, f"{median:.2f} (quartiles {low:.2f} and {high:.2f} of {len(figures)} pairs)"


def cpu_seconds(processes: Iterable[Process], thread: str = "") -> float:
    """The time of all threads, or of those with this name."""
    nanoseconds = 0
    for process in processes:
        assert process is not None
        for task in Path(f"/proc/{process.pid}/task").iterdir():
            if not thread or (task / "comm").read_text().rstrip("\n-0123456789") == thread:
                nanoseconds += int((task / "schedstat").read_text().split()[0])
    return nanoseconds / 1e9


def must(cluster: pc.Cluster, *words: str) -> None:
    if (done := cluster.ctl(*words)).returncode != 0:
        raise pc.ClusterError(f"influxd-ctl {' '.join(words)}: {done.stdout}{done.stderr}")


def query_request(statement: str) -> bytes:
    return _head("GET", "/query?" + urllib.parse.urlencode({"db": DATABASE, "q": statement})) + b"\r\n"


def write_request(lines: Iterable[str]) -> bytes:
    body = "\n".join(lines).encode()
    return _head("POST", f"/write?db={DATABASE}&consistency=all") + b"Content-Length: %d\r\n\r\n" % len(body) + body


def _head(method: str, target: str) -> bytes:
    secret = base64.b64encode(":".join(USER).encode()).decode()
    return f"{method} {target} HTTP/1.1\r\nHost: bench\r\nAuthorization: Basic {secret}\r\n".encode()


def _is_complete(response: bytearray) -> bool:
    """Raises an error unless a write has succeeded, or a query has returned rows."""
    if (body := response.find(b"\r\n\r\n") + 4) < 4:
        return False
    if response.startswith(b"HTTP/1.1 204"):
        return True
    length = re.search(rb"(?i)\ncontent-length: (\d+)", response[:body])
    if not (len(response) >= body + int(length[1]) if length else response.endswith(b"\r\n0\r\n\r\n")):
        return False
    if not response.startswith(b"HTTP/1.1 200") or b'"values"' not in response or b'"error"' in response:
        raise pc.ClusterError(f"a request has failed: {bytes(response[:1000])!r}")
    return True


class Clients(contextlib.ExitStack):
    """Kept connections, each with one request at a time. http.client would take as much CPU time as the node."""

    def __init__(self, address: str, tls: ssl.SSLContext | None, count: int = 1) -> None:
        super().__init__()
        self._selector = self.enter_context(selectors.DefaultSelector())
        self._connections: list[socket.socket] = []
        host, port = address.split(":")
        for _ in range(count):
            connection = socket.create_connection((host, int(port)))
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            connection = self.enter_context(tls.wrap_socket(connection, server_hostname=host) if tls else connection)
            self._connections.append(connection)
            self._selector.register(connection, selectors.EVENT_READ, (connection, bytearray()))

    def run(self, requests: Sequence[bytes]) -> None:
        for connection, request in zip(self._connections, requests):
            connection.sendall(request)
        unsent, unanswered = iter(requests[len(self._connections):]), len(requests)
        while unanswered:
            if not (events := self._selector.select(120)):
                raise pc.ClusterError(f"{unanswered} requests have no response after 120 s")
            for connection, response in (key.data for key, _ in events):
                if not (piece := connection.recv(65536)):
                    raise pc.ClusterError(f"the server has closed a connection after {bytes(response[:1000])!r}")
                response += piece
                if _is_complete(response):
                    response.clear()
                    unanswered -= 1
                    if request := next(unsent, b""):
                        connection.sendall(request)


@dataclasses.dataclass
class Rig:
    """Data nodes with gateways and authentication. The first two are the homes of the database."""

    stack: contextlib.ExitStack
    cluster: pc.Cluster
    nodes: list[gated_node.GatedNode]
    #: The certificate and the key of all ports.
    files: tuple[str, str] | None
    tls: ssl.SSLContext | None

    def start_haproxy(self, servers: Iterable[str]) -> tuple[str, Process]:
        """Returns its address and its process."""
        root, address = Path(self.cluster.root), f"{pc.LOOPBACK}:{pc.free_port()}"
        bind_tls = server_tls = ""
        if self.files:
            (root / "haproxy.pem").write_text("".join(Path(name).read_text() for name in self.files))
            bind_tls, server_tls = f"ssl crt {root}/haproxy.pem", f"ssl verify required ca-file {self.files[0]}"
        (root / "haproxy.cfg").write_text(
            HAPROXY_CONFIG.format(address=address, bind_tls=bind_tls) +
            "".join(f"  server data{number} {server} {server_tls}\n" for number, server in enumerate(servers)))
        command = [shutil.which("haproxy") or "/usr/sbin/haproxy", "-db", "-f", f"{root}/haproxy.cfg"]
        process = self.stack.enter_context(subprocess.Popen(command, start_new_session=True))
        self.stack.callback(process.kill)

        def answers() -> bool:
            with Clients(address, self.tls) as clients:
                clients.run([_head("GET", "/ping") + b"\r\n"])
            return True
        pc.wait_for("HAProxy answers", answers, 30, 0.05)
        return address, process

    def forwarded(self) -> float:
        return sum(node.gateway.metrics()["forwarded_queries_total"] for node in self.nodes)


@contextlib.contextmanager
def started_rig(bin_dir: str, program: data_node.Program, size: int, uses_tls: bool) -> Iterator[Rig]:
    """`size` meta servers and as many data nodes. The measurement `small` has 100 points."""
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(pc.Cluster(bin_dir, size))
        files = make_certificate(cluster.root) if uses_tls else None
        if files:
            os.environ["SSL_CERT_FILE"] = files[0]
            stack.callback(os.environ.pop, "SSL_CERT_FILE")
            for server in cluster.nodes:
                server.settings = {"data-use-tls": True, "https-ca-certificate": files[0]}
        cluster.form()
        settings = data_node.Settings(auth=True, tcp_tls=files, http_tls=files, announce_interval="3s", index="tsi1",
                                      continuous_query_interval="1s")
        nodes = [gated_node.GatedNode(bin_dir, program, f"{cluster.root}/data{n}", settings) for n in range(size)]
        for node in nodes:
            stack.callback(node.gateway.kill)
            stack.callback(node.kill)
            must(cluster, "add-data", node.start().tcp)
        homes, last = nodes[:2], nodes[-1]
        last.query(f"CREATE USER {USER[0]} WITH PASSWORD '{USER[1]}' WITH ALL PRIVILEGES")
        for node in nodes:
            node.credentials = USER
        last.query(f"CREATE DATABASE {DATABASE} WITH REPLICATION {len(homes)}")
        must(cluster, "placement", "together", "-db", DATABASE, "-on", ",".join(node.tcp for node in homes))
        last.write(DATABASE, data_node.points(100, START, measurement="small"), consistency="all")
        rig = Rig(stack, cluster, nodes, files, ssl.create_default_context(cafile=files[0]) if files else None)

        def is_routed() -> bool:
            before = rig.forwarded()
            counts = {node.count(DATABASE, "small") for node in nodes}
            return (counts == {100} and rig.forwarded() - before == size - len(homes) and
                    all(node.markers() and node.gateway.metrics()["has_verdict"] for node in nodes))
        pc.wait_for("only the homes answer queries", is_routed, 60, 0.5)
        yield rig

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""One interface over a data node process: the fake (almanac-fake-data-node) or a real influxd.

Both kinds read the same configuration file. DataNode observes them only through what a real node offers: its HTTP API,
its TCP port, and its files. fake_data_node.py adds the fake's control port.
"""
import base64
import contextlib
import dataclasses
import http.client
import json
import os
import shutil
import signal
import socket
import ssl
import struct
import subprocess
import time
import urllib.parse
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

import process_cluster as pc
import shard_rpc
import tsm_files

FIRST_MARKER = 2**62
VARIABLE = "ALMANAC_DATA_NODE"
FAKE_PROGRAM = "almanac-fake-data-node"
#: A purge interval below retry-max-interval can stop a real node's handoff for good.
QUICK_HANDOFF = {"retry-interval": "200ms", "purge-interval": "1500ms"}

#: User name and password.
Credentials = tuple[str, str]
#: Configuration values by section; the section "" holds the top-level keys.
Sections = Mapping[str, Mapping[str, object]]


class RequestError(ValueError):
    """A data node rejected a request. `pc.wait_for` retries after this error, as after a connection error."""

    def __init__(self, status: int, message: str) -> None:
        super().__init__(f"{status}: {message}")
        self.status, self.message = status, message


@dataclasses.dataclass(frozen=True)
class Program:
    """The executable that plays the data nodes."""

    path: str
    is_real: bool


def fake_program(bin_dir: str) -> Program:
    return Program(os.path.join(bin_dir, FAKE_PROGRAM), is_real=False)


def real_program() -> Program | None:
    """The influxd that ALMANAC_DATA_NODE names, or None if the variable is unset or empty."""
    path = os.environ.get(VARIABLE)
    if not path:
        return None
    if not os.path.isfile(path) or not os.access(path, os.X_OK):
        raise pc.ClusterError(f"{VARIABLE}={path} is not an executable file; set it to the absolute path of influxd")
    return Program(os.path.abspath(path), is_real=True)


@dataclasses.dataclass(frozen=True)
class Settings:
    """The settings that scenarios vary."""

    #: The address to bind and advertise. Use an address other than loopback only inside a network namespace.
    host: str = pc.LOOPBACK
    #: Words in front of the command, for example to enter a namespace.
    prefix: Sequence[str] = ()
    #: The HTTP API requires a user name and password.
    auth: bool = False
    #: The meta servers' internal-shared-secret, if they require authentication.
    meta_secret: str = ""
    #: The meta servers use TLS. The node accepts any certificate.
    meta_tls: bool = False
    #: PEM files (certificate, key) for TLS on the TCP port.
    tcp_tls: tuple[str, str] | None = None
    #: The same for the HTTP API. The fake lacks that.
    http_tls: tuple[str, str] | None = None
    #: How often the node requests the lease and runs the continuous queries that are due.
    continuous_query_interval: str = "250ms"
    announce_interval: str = "1s"
    #: Writes for an unreachable owner are queued.
    handoff: bool = True
    #: Queues are sent within a second and disappear from /debug/vars within two, instead of a minute.
    quick_handoff: bool = False
    #: The index type, inmem or tsi1.
    index: str = "inmem"
    #: Further configuration values, which override the others.
    extra: Sections = dataclasses.field(default_factory=dict)


class DataNode:
    """One data node: its directory, its addresses, and its process while it runs."""

    _stdin = subprocess.DEVNULL
    pool_idle_time = "1m"

    def __init__(self, program: Program, root: str, settings: Settings | None = None,
                 addresses: tuple[str, str] | None = None) -> None:
        """`addresses` are the TCP and the HTTP address; the default is two free ports."""
        self.program, self.root, self.name = program, root, os.path.basename(root)
        self.settings = settings or Settings()
        self.tcp, self.http = addresses or (f"{self.settings.host}:{pc.free_port()}",
                                            f"{self.settings.host}:{pc.free_port()}")
        self.meta_dir, self.data_dir = os.path.join(root, "meta"), os.path.join(root, "data")
        self.client_file = os.path.join(self.meta_dir, "client.json")
        self.log = os.path.join(root, "log")
        self._flags: list[str] = []
        #: Sent with every request that does not name other credentials.
        self.credentials: Credentials | None = None
        self.process: subprocess.Popen[bytes] | None = None
        os.makedirs(self.meta_dir, exist_ok=True)

    def write_config(self) -> str:
        settings = self.settings
        certificate, key = settings.tcp_tls or ("", "")
        sections: dict[str, dict[str, object]] = {
            "": {"hostname": settings.host, "bind-address": self.tcp, "gossip-frequency": settings.announce_interval},
            "meta": {"dir": self.meta_dir, "meta-tls-enabled": settings.meta_tls,
                     "meta-insecure-tls": settings.meta_tls, "meta-auth-enabled": bool(settings.meta_secret),
                     "meta-internal-shared-secret": settings.meta_secret},
            "data": {"dir": self.data_dir, "wal-dir": os.path.join(self.root, "wal"), "query-log-enabled": False,
                     "index-version": settings.index},
            "coordinator": {"https-enabled": bool(certificate), "https-certificate": certificate,
                            "https-private-key": key, "https-insecure-tls": bool(certificate),
                            "pool-max-idle-time": self.pool_idle_time},
            "hinted-handoff": {"dir": os.path.join(self.root, "hh"), "retry-max-interval": "1s",
                               "enabled": settings.handoff, **(QUICK_HANDOFF if settings.quick_handoff else {})},
            "http": {"bind-address": self.http, "auth-enabled": settings.auth, "log-enabled": False},
            "monitor": {"store-enabled": False},
            "continuous_queries": {"run-interval": settings.continuous_query_interval, "log-enabled": False},
            "logging": {"suppress-logo": True},
        }
        if settings.http_tls:
            sections["http"] |= {"https-enabled": True, "https-certificate": settings.http_tls[0],
                                 "https-private-key": settings.http_tls[1]}
        for section, values in settings.extra.items():
            sections.setdefault(section, {}).update(values)
        sections[""]["reporting-disabled"] = True
        path = os.path.join(self.root, "influxdb.conf")
        with open(path, "w", encoding="utf-8") as file:
            for section, values in sections.items():
                file.write(f"[{section}]\n" if section else "")
                file.writelines(f"{name} = {json.dumps(value)}\n" for name, value in values.items())
        return path

    # Process control.

    def start(self, wait: bool = True) -> "DataNode":
        """A node that has joined a cluster serves only after a meta server has sent it the metadata."""
        # INFLUXDB_* variables would override the configuration file, including its addresses and reporting-disabled.
        environment = {name: value for name, value in os.environ.items() if not name.startswith("INFLUXDB_")}
        command = [*self.settings.prefix, *self._launcher(), self.program.path, "-config", self.write_config(),
                   *self._flags]
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(command, stdin=self._stdin, stdout=log, stderr=log,
                                            start_new_session=True, env={"GOMAXPROCS": "1", **environment})
        if wait:
            self.wait_up()
        return self

    def _launcher(self) -> list[str]:
        """A command that replaces itself by the node."""
        return []

    @property
    def _client_address(self) -> str:
        return self.http

    def bypassed(self) -> "DataNode":
        """The node as a client would see it without a gateway. Use the result only for requests."""
        return self

    def wait_up(self, seconds: float = 30) -> None:
        def is_up() -> bool:
            if not self.alive():
                raise pc.ClusterError(f"{self.name} exited: {self.tail()}")
            return self.request("GET", "/ping", timeout=2)[0] == 204 and bool(self.status())
        pc.wait_for(f"{self.name} answers /ping", is_up, seconds, 0.05)

    def alive(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def stop(self, seconds: float = 40) -> None:
        """Sends SIGTERM and waits for the exit. A real node allows itself 30 s."""
        self._signal(signal.SIGTERM)
        try:
            if self.process is not None:
                self.process.wait(seconds)
        except subprocess.TimeoutExpired as error:
            self.kill()
            raise pc.ClusterError(f"{self.name} did not exit within {seconds} s of SIGTERM: {self.tail()}") from error

    def kill(self) -> None:
        self._signal(signal.SIGKILL)
        if self.process is not None:
            self.process.wait()

    def pause(self) -> None:
        self._signal(signal.SIGSTOP)

    def resume(self) -> None:
        self._signal(signal.SIGCONT)

    def _signal(self, number: signal.Signals) -> None:
        if self.process is not None:
            self.process.send_signal(number)

    def cpu_seconds(self) -> float:
        """The user and system time of the running process."""
        assert self.process is not None
        with open(f"/proc/{self.process.pid}/stat", encoding="utf-8") as file:
            return sum(map(int, file.read().split()[13:15])) / os.sysconf("SC_CLK_TCK")

    def tail(self, size: int = 3000) -> str:
        try:
            with open(self.log, "rb") as file:
                return file.read()[-size:].decode("utf-8", "replace")
        except FileNotFoundError:
            return ""

    # Cluster membership.

    def status(self) -> dict[str, Any]:
        """GET /status on the TCP port: nodeStatus ("joined" or "disjoined"), metaAddrs and the node's addresses."""
        connection = http.client.HTTPConnection(self.tcp, timeout=5)
        if self.settings.tcp_tls:
            connection = http.client.HTTPSConnection(self.tcp, timeout=5, context=_trusting_context())
        with contextlib.closing(connection):
            connection.request("GET", "/status")
            return dict(json.load(connection.getresponse()))

    def meta_servers(self) -> list[str]:
        """The meta servers that the node uses now, in the order in which it tries them."""
        return list(self.status()["metaAddrs"] or [])

    def saved_meta_servers(self) -> list[str]:
        """The meta servers in client.json; empty if the file is missing."""
        try:
            with open(self.client_file, encoding="utf-8") as file:
                return list(json.load(file)["MetaServers"] or [])
        except FileNotFoundError:
            return []

    # The HTTP API. A request that times out raises TimeoutError.

    @contextlib.contextmanager
    def send(self, method: str, target: str, body: bytes | None = None, timeout: float = 20,
             credentials: Credentials | None = None,
             headers: Mapping[str, str] | None = None) -> Iterator[http.client.HTTPConnection]:
        """Sends a request without reading the response. Leaving the block closes the connection."""
        headers = dict(headers or {})
        if user := credentials or self.credentials:
            headers["Authorization"] = "Basic " + base64.b64encode(":".join(user).encode()).decode()
        connection = http.client.HTTPConnection(self._client_address, timeout=timeout)
        if self.settings.http_tls:
            connection = http.client.HTTPSConnection(self._client_address, timeout=timeout, context=_trusting_context())
        with contextlib.closing(connection):
            connection.request(method, target, body, headers)
            yield connection

    def request(self, method: str, target: str, body: bytes | None = None, timeout: float = 20,
                credentials: Credentials | None = None) -> tuple[int, bytes]:
        with self.send(method, target, body, timeout, credentials) as connection:
            response = connection.getresponse()
            return response.status, response.read()

    def write(self, database: str, lines: str | Iterable[str], *, policy: str = "", consistency: str = "one",
              timeout: float = 20) -> None:
        """Writes line protocol with times in nanoseconds. `consistency` is any, one, quorum or all."""
        text = lines if isinstance(lines, str) else "\n".join(lines)
        target = "/write?" + urllib.parse.urlencode({"db": database, "rp": policy, "consistency": consistency})
        status, body = self.request("POST", target, text.encode(), timeout)
        if status != 204:
            raise RequestError(status, _error_text(body))

    def query(self, statement: str, database: str = "", *, timeout: float = 20,
              credentials: Credentials | None = None) -> list[dict[str, Any]]:
        """Runs one statement and returns its rows as dictionaries by column. The key "series" holds the series name."""
        target = "/query?" + urllib.parse.urlencode({"q": statement, "db": database, "epoch": "ns"})
        status, body = self.request("POST", target, b"", timeout, credentials)
        if status != 200:
            raise RequestError(status, _error_text(body))
        (result,) = json.loads(body)["results"]
        if "error" in result:
            raise RequestError(status, result["error"])
        return [{"series": series.get("name", ""), **dict(zip(series["columns"], row, strict=True))}
                for series in result.get("series", []) for row in series.get("values", [])]

    def count(self, database: str, measurement: str = "m", *, policy: str = "", timeout: float = 20,
              credentials: Credentials | None = None) -> int:
        """The number of points with the field `v` in the whole cluster, as this node reads them."""
        source = f'"{policy}"."{measurement}"' if policy else f'"{measurement}"'
        rows = self.query(f"SELECT count(v) FROM {source}", database, timeout=timeout, credentials=credentials)
        return int(rows[0]["count"]) if rows else 0

    def databases(self, timeout: float = 20) -> list[str]:
        """The databases in this node's copy of the metadata."""
        return [row["name"] for row in self.query("SHOW DATABASES", timeout=timeout)]

    def create_continuous_query(self, database: str, name: str = "cq") -> None:
        """Creates a continuous query that is due every 500 ms."""
        self.query(f'CREATE CONTINUOUS QUERY "{name}" ON "{database}" '
                   f'BEGIN SELECT count(v) INTO "{name}" FROM "m" GROUP BY time(500ms) END')

    def continuous_query_runs(self) -> int:
        """How many continuous queries this process has run. It runs them only while it holds the lease."""
        return int(self._debug_vars()["cq"]["values"]["queryOk"])

    def handoff_queues(self) -> set[tuple[int, int]]:
        """The target node and the shard of each hinted handoff queue."""
        return {(int(entry["tags"]["node"]), int(entry["tags"]["shardID"])) for entry in self._debug_vars().values()
                if isinstance(entry, dict) and entry.get("name") == "hh_processor"}

    def log_writes(self, shard: int) -> int:
        """The successful writes to the copy since the node opened it."""
        (count,) = [entry["values"]["writeOk"] for entry in self._debug_vars().values() if isinstance(entry, dict)
                    and entry.get("name") == "tsm1_wal" and entry["tags"]["id"] == str(shard)]
        return int(count)

    def listings(self) -> int:
        """How often the node has listed its shards since its start."""
        return sum(entry["values"].get("listShardsReq", 0) for entry in self._debug_vars().values()
                   if isinstance(entry, dict) and entry.get("name") == "coordinator")

    def _debug_vars(self) -> dict[str, Any]:
        status, body = self.request("GET", "/debug/vars", timeout=5)
        if status != 200:
            raise RequestError(status, _error_text(body))
        return dict(json.loads(body))

    # This node's own copies of shards. These calls ignore who owns a shard, and change no metadata.

    def shards(self, timeout: float = 20) -> dict[int, dict[str, Any]]:
        """The "size", "last-modified" and "state" of each shard that the node lists, except the leader's markers."""
        return {shard: entry for shard, entry in self._listing(timeout).items() if shard < FIRST_MARKER}

    def markers(self) -> set[int]:
        """The ids of the tiny shards by which the leader knows this disk."""
        return {shard for shard in self._listing(20) if shard >= FIRST_MARKER}

    def _listing(self, timeout: float) -> dict[int, dict[str, Any]]:
        listing = self._call(shard_rpc.LIST_SHARDS, None, error_field=2, timeout=timeout)
        return {int(shard): entry for shard, entry in json.loads(listing[1]).items()}

    def read_shard(self, database: str, shard: int, policy: str = "rp") -> dict[tsm_files.Place, tsm_files.Value]:
        """All values in the copy's files, after a flush; none if the node does not list the shard."""
        if not self.flush_shard(shard):
            return {}
        # A real node can fail to send a sound copy once. It gives no reason.
        (files,) = pc.wait_for(f"{self.name} sends shard {shard}",
                               lambda: [tsm_files.files_in(self.backup_shard(shard))], 10, 0.2)
        if foreign := [path for path in files if not path.startswith(f"{database}/{policy}/{shard}/")]:
            raise RequestError(0, f"shard {shard} on {self.name} has the file {foreign[0]}")
        return tsm_files.values_in(files)

    def backup_shard(self, shard: int, since: int = -2**63) -> bytes:
        """The tar of the files modified after `since`. It is empty after any error."""
        with self._connect(60) as connection, connection.makefile("rb") as stream:
            connection.sendall(_record(shard_rpc.BACKUP_SHARD, shard_rpc.encode((1, shard), (2, since))))
            return stream.read()

    def flush_shard(self, shard: int) -> bool:
        """Makes the node write the copy's cached points to a file. False if it does not list the shard."""
        def outcome() -> str:
            # A backup flushes first. A node that skips the flush, because another one runs, has slept for a second.
            began = time.monotonic()
            if self.backup_shard(shard, since=2**62):
                return "flushed" if time.monotonic() - began < 1 else ""
            return "" if shard in self.shards() else "unlisted"
        return bool(pc.wait_for(f"{self.name} flushes shard {shard}", outcome, 30, 0.1) == "flushed")

    @contextlib.contextmanager
    def upload(self, shard: int, address: str = "") -> Iterator[socket.socket]:
        """A connection that takes a tar for an existing copy. Leaving the block waits until the node closes it."""
        with self._connect(60, address) as connection:
            connection.sendall(shard_rpc.UPLOAD + struct.pack(">Q", shard))
            yield connection
            with contextlib.suppress(ConnectionResetError):
                connection.recv(1)

    def execute_here(self, statement: str, database: str) -> None:
        """Runs a deleting statement on this node alone, as if the others had missed it."""
        self._call(shard_rpc.EXECUTE_STATEMENT, shard_rpc.encode((1, statement), (2, database)), error_field=2)

    def write_shard(self, database: str, shard: int, lines: Iterable[str | bytes], policy: str = "rp") -> None:
        """Writes to this copy alone, and creates it if necessary. Each line needs sorted tags and a time."""
        self._call(shard_rpc.WRITE_SHARD, shard_rpc.write_request(database, policy, shard, lines), error_field=2)

    def copy_shard(self, source: "DataNode", database: str, shard: int, policy: str = "rp") -> None:
        """A bare CopyShard from `source` to this node."""
        request = shard_rpc.encode((1, source.tcp), (2, database), (3, policy), (4, shard), (5, 0))
        self._call(shard_rpc.COPY_SHARD, request, error_field=1, timeout=600)

    def wipe_shard(self, shard: int) -> None:
        self._call(shard_rpc.REMOVE_SHARD, shard_rpc.encode((1, shard)), error_field=1)

    def shard_files(self, database: str, shard: int, policy: str = "rp") -> list[str]:
        """The paths of the copy's files, whether or not the node lists it."""
        homes = [os.path.join(self.root, part, database, policy, str(shard)) for part in ("data", "wal")]
        return sorted(os.path.join(folder, name) for home in homes for folder, _, names in os.walk(home)
                      for name in names)

    def damage_shard(self, database: str, shard: int, policy: str = "rp") -> None:
        """Makes the copy of a stopped node fail to open. The node then omits it from its list; the points remain."""
        if self.alive() or not self.shard_files(database, shard, policy):
            raise pc.ClusterError(f"{self.name} must be stopped and hold shard {shard}")
        partition = os.path.join(self.data_dir, database, policy, str(shard), "index", "0")
        os.makedirs(partition, exist_ok=True)
        with open(os.path.join(partition, "MANIFEST"), "w", encoding="utf-8") as file:
            file.write("damaged")

    def lose_shards(self, database: str) -> None:
        """Deletes a database's files on a stopped node. Unlike after wipe(), the leader sees the same disk."""
        if self.alive():
            raise pc.ClusterError(f"{self.name} must be stopped")
        for part in ("data", "wal"):
            shutil.rmtree(os.path.join(self.root, part, database), ignore_errors=True)

    def wipe(self) -> None:
        """Deletes the shards and handoff queues of a stopped node. It remains a member."""
        if self.alive():
            raise pc.ClusterError(f"{self.name} must be stopped")
        for part in ("data", "wal", "hh"):
            shutil.rmtree(os.path.join(self.root, part), ignore_errors=True)
        with contextlib.suppress(FileNotFoundError):
            os.remove(os.path.join(self.meta_dir, "handoff"))  # The fake keeps its queues here.

    def _call(self, kind: int, message: bytes | None, error_field: int, timeout: float = 60) -> dict[int, bytes]:
        fields = dict(shard_rpc.decode(self._exchange(kind, message, timeout)))
        if fields.get(error_field):
            raise RequestError(0, fields[error_field].decode("utf-8", "replace"))
        return fields

    def _connect(self, timeout: float, address: str = "") -> socket.socket:
        host, port = (address or self.tcp).rsplit(":", 1)
        connection = socket.create_connection((host, int(port)), timeout)
        return _trusting_context().wrap_socket(connection) if self.settings.tcp_tls else connection

    def _exchange(self, kind: int, message: bytes | None, timeout: float) -> bytes:
        """Sends a request to the TCP port, and returns the message of the response."""
        with self._connect(timeout) as connection, connection.makefile("rb") as stream:
            connection.sendall(_record(kind, message))
            if len(head := stream.read(9)) == 9:
                (length,) = struct.unpack(">q", head[1:])
                if len(body := stream.read(length)) == length:
                    return body
        raise ConnectionError(f"{self.name} did not answer a request of type {kind}")


def _record(kind: int, message: bytes | None) -> bytes:
    return bytes([2, kind]) + (b"" if message is None else struct.pack(">q", len(message)) + message)


def _trusting_context() -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    return context


def _error_text(body: bytes) -> str:
    try:
        return str(json.loads(body)["error"])
    except (ValueError, KeyError):
        return body.decode("utf-8", "replace").strip()


def points(count: int, start: int, step: int = 10**9, measurement: str = "m") -> list[str]:
    """Line protocol for `count` points, `step` nanoseconds apart. Eight series spread them over the shards."""
    return [f"{measurement},s={i % 8} v={i} {start + i * step}" for i in range(count)]


def continuous_query_runners(nodes: Sequence[DataNode], seconds: float) -> list[DataNode]:
    """Waits until a continuous query runs and returns the nodes that ran one; empty if none does within `seconds`."""
    before = [node.continuous_query_runs() for node in nodes]
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        time.sleep(0.2)
        if runners := [node for node, runs in zip(nodes, before, strict=True) if node.continuous_query_runs() > runs]:
            return runners
    return []

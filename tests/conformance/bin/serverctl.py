# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Start, talk to and stop metadata servers on loopback.

A server is started from a command template in which these are replaced:

  {dir}     an empty directory for the server's state
  {http}    host:port for the HTTP API
  {raft}    host:port for the raft port
  {conf}    path of a TOML configuration file that names all of the above
  {single}  "-single-server" where the case wants a bootstrapped single node,
            otherwise nothing

Servers are stopped by process id (SIGTERM, later SIGKILL).
"""
import collections
import http.client
import os
import random
import shlex
import shutil
import signal
import socket
import subprocess
import tempfile
import time

import wire

LOOPBACK = "127.0.0.1"


class StartError(RuntimeError):
    pass


#: The oldest have served by then.
_claims = collections.deque(maxlen=500)
_random = random.SystemRandom()


def free_port():
    """A free five-digit loopback port below the range used for outgoing
    connections. Nobody else who asks gets it before this process ends: its UDP
    port is held as the sign of that (src/testing/cluster/free_port.h)."""
    for _ in range(2000):
        p = _random.randrange(10000, 30000)
        claim = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        try:
            claim.bind((LOOPBACK, p))
            with socket.socket() as s:
                s.bind((LOOPBACK, p))
        except OSError:
            claim.close()
            continue
        _claims.append(claim)
        return p
    raise StartError("no free port")


#: Several servers must keep their leader on a busy machine.
CALM = {"election-timeout": "1s", "heartbeat-timeout": "1s", "leader-lease-timeout": "500ms"}


def scratch_root():
    return "/dev/shm" if os.access("/dev/shm", os.W_OK) else None


def toml_config(directory, http, raft, meta=None, top=None):
    """The settings every case needs, plus overrides for the [meta] table."""
    m = {
        "dir": directory, "bind-address": raft, "http-bind-address": http,
        "gossip-frequency": "24h", "pprof-enabled": False,
        "heartbeat-timeout": "200ms", "election-timeout": "200ms",
        "leader-lease-timeout": "100ms", "commit-timeout": "5ms",
        "new-user-rights": "admin",   # The reference's behaviour; it ignores the key.
    }
    m.update(meta or {})
    t = {"reporting-disabled": True, "hostname": LOOPBACK}
    t.update(top or {})

    def val(v):
        if isinstance(v, bool):
            return "true" if v else "false"
        if isinstance(v, int):
            return str(v)
        return '"' + str(v).replace("\\", "\\\\").replace('"', '\\"') + '"'

    lines = ["%s = %s" % (k, val(v)) for k, v in t.items()]
    lines.append("[meta]")
    lines += ["%s = %s" % (k, val(v)) for k, v in m.items() if v is not None]
    return "\n".join(lines) + "\n"


class Client:
    """One keep-alive connection; sends nothing that was not asked for."""

    def __init__(self, hostport, timeout=20):
        self.hostport = hostport
        self.timeout = timeout
        self.conn = None

    def _connect(self):
        host, port = self.hostport.rsplit(":", 1)
        self.conn = http.client.HTTPConnection(host, int(port), timeout=self.timeout)
        self.conn.connect()
        self.conn.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def close(self):
        if self.conn:
            self.conn.close()
            self.conn = None

    def request(self, method, target, body=None, headers=None):
        """-> (status, headers, body); headers is the http.client message."""
        for attempt in (0, 1):
            fresh = self.conn is None
            if fresh:
                self._connect()
            try:
                c = self.conn
                c.putrequest(method, target, skip_accept_encoding=True)
                for k, v in (headers or {}).items():
                    c.putheader(k, v)
                if body is not None or method == "POST":
                    c.putheader("Content-Length", str(len(body or b"")))
                c.endheaders(body)
                r = c.getresponse()
                data = r.read()
                if r.will_close:
                    self.close()
                return r.status, r.headers, data
            except (http.client.RemoteDisconnected, ConnectionResetError, BrokenPipeError):
                self.close()
                # A command may have been executed: sent again it would be there twice.
                if fresh or attempt or method == "POST":
                    raise
            except Exception:
                self.close()
                raise

    def execute(self, raw):
        return self.request("POST", "/execute", raw, {"Content-Type": "application/octet-stream"})

    def snapshot(self):
        st, _, body = self.request("GET", "/?index=0")
        if st != 200:
            raise StartError("GET /?index=0 answered %d" % st)
        return body


#: These select spread databases without a minimum of replicas. The reference answers both with an error.
REFERENCE_PLACEMENT = ("/placement?rule=spread&force=true", "/min-replicas?replicas=1")


def place_as_the_reference(hostport):
    client = Client(hostport)
    for target in REFERENCE_PLACEMENT:
        client.request("POST", target)
    client.close()


class Server:
    def __init__(self, template, single=True, meta=None, top=None, http=None, raft=None,
                 directory=None, log=None, env=None):
        self.own_dir = directory is None
        self.root = directory or tempfile.mkdtemp(prefix="conf-", dir=scratch_root())
        self.dir = os.path.join(self.root, "meta")
        self.conf = os.path.join(self.root, "meta.toml")
        self.http = http or "%s:%d" % (LOOPBACK, free_port())
        self.raft = raft or "%s:%d" % (LOOPBACK, free_port())
        self.template = template
        self.single = single
        self.meta, self.top = meta, top
        self.logpath = log or os.path.join(self.root, "log")
        self.env = env
        self.proc = None
        self.client = None

    def start(self, wait=True, timeout=30):
        os.makedirs(self.dir, exist_ok=True)
        with open(self.conf, "w") as f:
            f.write(toml_config(self.dir, self.http, self.raft, self.meta, self.top))
        line = (self.template.replace("{dir}", self.dir).replace("{http}", self.http)
                .replace("{raft}", self.raft).replace("{conf}", self.conf)
                .replace("{single}", "-single-server" if self.single else ""))
        env = dict(os.environ, INFLUXDB_META_BOOTSTRAP_DELAY_ELECTIONS="0")   # saves seconds at each start
        env["INFLUXDB_SHARDS_VERIFY_INTERVAL"] = "0s"   # its calls to data nodes would land in any step
        env["INFLUXDB_SHARDS_AUTO_REFILL"] = "false"   # and so would its jobs
        env.update(self.env or {})
        with open(self.logpath, "ab") as log:
            self.proc = subprocess.Popen(shlex.split(line), stdin=subprocess.DEVNULL, stdout=log,
                                         stderr=log, env=env, start_new_session=True)
        self.client = Client(self.http)
        if wait:
            self.wait_ready(timeout)
        return self

    def wait_ready(self, timeout=30):
        """Ready = answers /status and, for a single node, lists itself as a meta node."""
        deadline = time.time() + timeout
        last = "no answer"
        while time.time() < deadline:
            if self.proc.poll() is not None:
                raise StartError("server exited with %s: %s" % (self.proc.returncode, self.tail()))
            try:
                st, _, body = self.client.request("GET", "/status")
                last = "status %d %r" % (st, body[:200])
                if not self.single and st in (200, 400, 401):
                    return
                if st == 200:
                    state = wire.decode_state(self.client.snapshot())
                    if len(state["MetaNodes"]) == 1:
                        return place_as_the_reference(self.http)
                elif st in (400, 401):   # authentication is on
                    return
            except (OSError, http.client.HTTPException, StartError, wire.WireError) as e:
                last = repr(e)
            time.sleep(0.02)
        self.stop()
        raise StartError("server not ready after %ss: %s; %s" % (timeout, last, self.tail()))

    def alive(self):
        return self.proc is not None and self.proc.poll() is None

    def tail(self, n=600):
        try:
            with open(self.logpath, "rb") as f:
                return f.read()[-n:].decode("utf-8", "replace")
        except OSError:
            return ""

    def kill(self, sig=signal.SIGTERM, wait=10):
        if self.client:
            self.client.close()
        if not self.proc:
            return
        if self.proc.poll() is None:
            try:
                os.kill(self.proc.pid, sig)
            except ProcessLookupError:
                pass
            try:
                self.proc.wait(wait)
            except subprocess.TimeoutExpired:
                os.kill(self.proc.pid, signal.SIGKILL)
                self.proc.wait(10)

    def stop(self, keep=False, sig=signal.SIGTERM):
        self.kill(sig)
        if self.own_dir and not keep:
            shutil.rmtree(self.root, ignore_errors=True)

    def __enter__(self):
        return self

    def __exit__(self, *a):
        self.stop()

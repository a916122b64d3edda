# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Real influxd-meta processes on loopback: started, stopped, killed, asked. For the demo and the tests of tests/cluster.

Every wait has a deadline and asks again instead of sleeping for a guessed time.
"""
import collections
import http.client
import json
import os
import random
import shutil
import signal
import socket
import subprocess
import tempfile
import threading
import time

LOOPBACK = "127.0.0.1"

#: An ssl.SSLContext: every server of this process's tests speaks TLS. None: none does.
TLS_CONTEXT = None
#: Put before every influxd-ctl command, and into its environment.
CTL_FLAGS = []
CTL_ENVIRONMENT = {}
#: The factor for deadlines that only detect a hang. `./dev test` sets it.
PATIENCE = float(os.environ.get("ALMANAC_PATIENCE") or 1)


class Exactly(float):
    """Seconds that PATIENCE does not scale: a promised time, or a wait that is meant to expire.
    Arithmetic gives a plain number again."""


def patiently(seconds: float) -> float:
    return seconds if isinstance(seconds, Exactly) else Exactly(seconds * PATIENCE)


class ClusterError(Exception):
    """Something did not happen in time, or not as it must; the text says what, and shows the server's last words."""


#: The UDP port of each TCP port that was given out, held as the sign of that. A soak gives out thousands; the oldest
#: have served by then.
CLAIMS = collections.deque(maxlen=500)


def free_port():
    """A port that nobody listens on now, below the range of outgoing connections. Nobody else who asks gets it soon, in
    this process or another (src/testing/cluster/free_port.h)."""
    for _ in range(1000):
        port = random.SystemRandom().randrange(10000, 30000)
        claim = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        try:
            claim.bind((LOOPBACK, port))
            with socket.socket() as s:
                s.bind((LOOPBACK, port))
        except OSError:
            claim.close()
            continue
        CLAIMS.append(claim)
        return port
    raise ClusterError("no free port")


def wait_for(what, condition, seconds=15, interval=0.01):
    """Asks until `condition` returns something true, and returns that; a ClusterError names `what` after `seconds`.
    PATIENCE scales them, unless they are Exactly."""
    seconds = patiently(seconds)
    deadline = time.monotonic() + seconds
    last = None
    while time.monotonic() < deadline:
        try:
            value = condition()
            if value:
                return value
        except (OSError, http.client.HTTPException, ValueError) as e:
            last = e
        time.sleep(interval)
    raise ClusterError("not within %g s: %s%s" % (seconds, what, " (%r)" % last if last else ""))


def connect(address, timeout):
    """One HTTP connection, not opened yet."""
    if TLS_CONTEXT is not None:
        return http.client.HTTPSConnection(address, timeout=timeout, context=TLS_CONTEXT)
    return http.client.HTTPConnection(address, timeout=timeout)


def request(address, method, path, body=None, headers=None, timeout=10):
    """One request on one connection -> (status, headers, body)."""
    connection = connect(address, timeout)
    try:
        connection.request(method, path, body=body, headers=headers or {})
        response = connection.getresponse()
        return response.status, response.headers, response.read()
    finally:
        connection.close()


class Node:
    """One server: its directory, its addresses, and its process while it runs."""

    def __init__(self, bin_dir, root, name, http=None, raft=None, settings=None):
        self.bin_dir, self.name, self.root = bin_dir, name, os.path.join(root, name)
        self.dir = os.path.join(self.root, "meta")
        self.http = http or "%s:%d" % (LOOPBACK, free_port())
        self.raft = raft or "%s:%d" % (LOOPBACK, free_port())
        self.settings = settings or {}
        self.hostname = LOOPBACK   # as others reach it
        self.admin = None   # address of the admin service; without one there is none
        self.log = os.path.join(self.root, "log")
        self.process = None
        self.headers = {}   # of every request through this object: credentials, say
        self.prefix = []   # what its command is begun with: a namespace, say
        self.environment = {}   # of its own, beside this process's
        os.makedirs(self.root, exist_ok=True)

    def write_config(self):
        path = os.path.join(self.root, "influxdb-meta.conf")
        # What a bind address names is advertised; the hostname only where it names none.
        at_http, at_raft = [a if self.hostname == LOOPBACK else ":" + a.split(":")[1] for a in (self.http, self.raft)]
        lines = ['hostname = "%s"' % self.hostname, "[meta]", 'dir = "%s"' % self.dir,
                 'http-bind-address = "%s"' % at_http, 'bind-address = "%s"' % at_raft]
        lines += ["%s = %s" % (k, json.dumps(v)) for k, v in self.settings.items()]
        lines += ["[admin]", 'bind-address = "%s"' % self.admin if self.admin else "enabled = false"]
        with open(path, "w", encoding="utf-8") as f:
            f.write("\n".join(lines) + "\n")
        return path

    def start(self, wait=True, args=()):
        command = [*self.prefix, os.path.join(self.bin_dir, "influxd-meta"), "run", "-config", self.write_config(), *args]
        # A new server's wait for a call would add seconds to every test; the tests of that wait set the key.
        no_wait = {} if "bootstrap-delay-elections" in self.settings else {"INFLUXDB_META_BOOTSTRAP_DELAY_ELECTIONS": "0"}
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                            start_new_session=True, env={**os.environ, **no_wait, **self.environment})
        if wait:
            self.wait_up()
        return self

    def wait_up(self, seconds=20):
        def up():
            if not self.alive():
                raise ClusterError("%s exited with %s: %s" % (self.name, self.process.returncode, self.tail()))
            return self.status() is not None
        wait_for("%s answers /status" % self.name, up, seconds)

    def alive(self):
        return self.process is not None and self.process.poll() is None

    def kill(self):
        """As a power cut does it to a process: SIGKILL."""
        if self.alive():
            self.process.kill()
        if self.process is not None:
            self.process.wait()

    def stop(self, seconds=10):
        """SIGTERM; returns the seconds that it took. Still running after `seconds`: a ClusterError."""
        began = time.monotonic()
        if self.alive():
            self.process.terminate()
            try:
                self.process.wait(seconds)
            except subprocess.TimeoutExpired:
                self.kill()
                raise ClusterError("%s did not end within %s s of SIGTERM: %s" % (self.name, seconds, self.tail()))
        return time.monotonic() - began

    def pause(self):
        os.kill(self.process.pid, signal.SIGSTOP)

    def resume(self):
        os.kill(self.process.pid, signal.SIGCONT)

    def tail(self, size=1500):
        try:
            with open(self.log, "rb") as f:
                return f.read()[-size:].decode("utf-8", "replace")
        except OSError:
            return ""

    # -- what it says
    def get_json(self, path, timeout=5):
        status, _, body = request(self.http, "GET", path, headers=self.headers, timeout=timeout)
        if status != 200:
            raise ValueError("GET %s%s answered %d %r" % (self.http, path, status, body[:200]))
        return json.loads(body)

    def status(self):
        return self.get_json("/status")

    def state(self):
        return self.get_json("/debug/state")

    def supported_level(self):
        """The highest feature level that this server's program knows."""
        return int(request(self.http, "GET", "/status", headers=self.headers)[1]["Almanac-Feature-Level"])

    def execute(self, command, timeout=10):
        """POST /execute -> (status, headers, body)."""
        headers = {"Content-Type": "application/octet-stream", **self.headers}
        return request(self.http, "POST", "/execute", command, headers, timeout)


class Cluster:
    """Some nodes in one scratch directory on a real file system; a context manager that leaves nothing behind."""

    def __init__(self, bin_dir, size=3, settings=None, root=None):
        self.bin_dir = bin_dir
        self.own_root = root is None
        if root is None:
            base = os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(bin_dir))), "scratch")
            os.makedirs(base, exist_ok=True)
            root = tempfile.mkdtemp(prefix="cluster-", dir=base)
        self.root = root
        self.nodes = [Node(bin_dir, self.root, "node%d" % (i + 1), settings=settings) for i in range(size)]

    def __enter__(self):
        # Servers have sessions of their own: whoever ends without a word leaves them running.
        def end(number, _):
            signal.signal(number, signal.SIG_IGN)   # The next one must not keep the servers from being killed.
            raise KeyboardInterrupt   # A test's runner takes all else for the failure of one test.
        is_main = threading.current_thread() is threading.main_thread()
        for number in (signal.SIGTERM, signal.SIGHUP) if is_main else ():
            if signal.getsignal(number) != signal.SIG_IGN:
                signal.signal(number, end)
        return self

    def __exit__(self, kind, *_):
        for node in self.nodes:
            node.kill()
        if kind is None and self.own_root:
            shutil.rmtree(self.root, ignore_errors=True)

    def ctl(self, *args, bind=None, timeout=patiently(90)):
        """influxd-ctl -> subprocess.CompletedProcess."""
        command = [os.path.join(self.bin_dir, "influxd-ctl"), "-bind", bind or self.nodes[0].http,
                   *CTL_FLAGS, *args]
        return subprocess.run(command, capture_output=True, text=True, timeout=timeout,
                              env={**os.environ, **CTL_ENVIRONMENT})

    def form(self):
        """Starts all nodes and joins them, the first founding the group."""
        for node in self.nodes:
            node.start()
        for node in self.nodes:
            self.add_meta(node)
        for node in self.nodes:
            wait_for("%s knows %d peers" % (node.name, len(self.nodes)),
                     lambda n=node: len(n.status()["peers"] or []) == len(self.nodes))
        return self

    def place_as_the_reference(self):
        """Selects spread databases without a minimum of replicas, so that a test's statements alone decide the owners."""
        for words in (("placement", "spread", "-force"), ("min-replicas", "1")):
            done = self.ctl(*words)
            if done.returncode != 0:
                raise ClusterError("%s: %s" % (words[0], done.stderr.strip()))
        return self

    def add_meta(self, node, bind=None, seconds=30):
        """Joins it. What an election cuts short is repeated: to join twice is to join once."""
        deadline = time.monotonic() + patiently(seconds)
        while True:
            done = self.ctl("add-meta", node.http, bind=bind)
            if done.returncode == 0:
                return done.stdout
            is_passing = any(text in done.stderr for text in ("leadership was lost", "no leader"))
            if not is_passing or time.monotonic() > deadline:
                raise ClusterError("add-meta %s: %s" % (node.http, done.stderr.strip()))
            time.sleep(0.1)

    def leader(self, among=None, seconds=15):
        """The node that the running nodes agree on as leader."""
        nodes = [n for n in (among or self.nodes) if n.alive()]

        def agreed():
            named = {n.status()["leader"] for n in nodes}
            if len(named) != 1 or "" in named:
                return None
            raft = named.pop()
            return next((n for n in nodes if n.raft == raft), None)
        return wait_for("the nodes agree on a leader", agreed, seconds)

    def wait_equal(self, seconds=20, among=None):
        """Waits until all nodes hold the same entries; returns their common state. A digest that differs at the same
        log index is a ClusterError at once."""
        nodes = among or self.nodes

        def equal():
            states = [n.state() for n in nodes]
            by_applied = {}
            for node, state in zip(nodes, states):
                other = by_applied.setdefault(state["applied"], state)
                if other["digest"] != state["digest"]:
                    raise ClusterError("replicas differ at log index %d" % state["applied"])
            return states[0] if len(by_applied) == 1 else None
        return wait_for("all replicas hold the same entries", equal, seconds)


class Writer:
    """Sends commands until one member orders them, and remembers the gaps. Goes to the leader that a 307 names."""

    def __init__(self, nodes):
        self.nodes, self.at = list(nodes), 0
        self.acknowledged = 0
        self.longest_gap = 0.0

    def write(self, command, seconds=20):
        """One command, until a 200; returns the response's body."""
        began = time.monotonic()
        while time.monotonic() - began < seconds:
            node = self.nodes[self.at % len(self.nodes)]
            try:
                status, headers, body = node.execute(command, timeout=5)
            except (OSError, http.client.HTTPException):
                status, headers, body = 0, {}, b""
            if status == 200:
                self.acknowledged += 1
                self.longest_gap = max(self.longest_gap, time.monotonic() - began)
                return body
            location = headers.get("Location", "") if status == 307 else ""
            names = [i for i, n in enumerate(self.nodes) if "//" + n.http + "/" in location]
            self.at = names[0] if names else self.at + 1
            time.sleep(0.005)
        raise ClusterError("no member ordered a command within %s s" % seconds)


class Poller(threading.Thread):
    """A long-poll client: GET /?index=N, again and again, as data nodes do. Collects the indexes that it saw."""

    def __init__(self, nodes, decode_index):
        super().__init__(daemon=True)
        self.nodes, self.decode_index = list(nodes), decode_index
        self.indexes = []
        self.ending = threading.Event()
        self.failure = None

    def run(self):
        at, seen = 0, 0
        while not self.ending.is_set():
            try:
                status, _, body = request(self.nodes[at % len(self.nodes)].http, "GET", "/?index=%d" % seen, timeout=3)
                if status == 200:
                    seen = self.decode_index(body)
                    self.indexes.append(seen)
                    continue
            except (OSError, http.client.HTTPException):
                pass
            at += 1
            time.sleep(0.02)

    def end(self):
        self.ending.set()
        self.join(10)

    def is_strictly_rising(self):
        return all(a < b for a, b in zip(self.indexes, self.indexes[1:]))

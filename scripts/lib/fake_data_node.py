# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A fake data node, run as a program (almanac-fake-data-node, src/testing/data_node) and looked into through its control
port. The behaviour is all in there."""
import glob
import http.client
import json
import os
import shutil
import subprocess
import urllib.parse

import process_cluster as pc

PROGRAM = "almanac-fake-data-node"


class Failure(Exception):
    """What the node answered to a user."""


def request(address, method, target, body=None, timeout=10):
    """-> (status, body). Without TLS, whatever metadata servers speak."""
    connection = http.client.HTTPConnection(address, timeout=timeout)
    try:
        connection.request(method, target, body=body)
        response = connection.getresponse()
        return response.status, response.read()
    finally:
        connection.close()


class FakeDataNode:
    """One node: its directory, its addresses, and its process while it runs. It dies with this process."""

    def __init__(self, bin_dir, directory, tcp, http_address, announce_seconds=3.0, lease=False, args=()):
        self.dir, self.tcp, self.http = directory, tcp, http_address
        self.control = "%s:%d" % (pc.LOOPBACK, pc.free_port())
        self.command = [os.path.join(bin_dir, PROGRAM), "-dir", directory, "-tcp", tcp, "-http", http_address,
                        "-control", self.control, "-announce", "%dms" % (1000 * announce_seconds), "-with-stdin",
                        *(["-lease"] if lease else []), *args]
        self.process = None
        os.makedirs(self.data_dir, exist_ok=True)

    @property
    def data_dir(self):
        return os.path.join(self.dir, "data")

    # -- life
    def start(self):
        with open(os.path.join(self.dir, "log"), "ab") as log:
            self.process = subprocess.Popen(self.command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log)
        if not self.process.stdout.readline():
            raise pc.ClusterError("%s did not start: exit status %s" % (self.tcp, self.process.wait(10)))
        return self

    def stop(self):
        """Ends as a process does: nothing is taken back. Starting again is fine."""
        if self.process is not None:
            self.process.kill()
            self.process.wait(10)
            self.process.stdin.close()
            self.process.stdout.close()
            self.process = None

    # -- what it knows
    def ask(self, target, body=None):
        status, answer = request(self.control, "GET" if body is None else "POST", target, body)
        if status != 200:
            raise pc.ClusterError("%s%s: %d" % (self.control, target, status))
        return json.loads(answer)

    def state(self):
        return self.ask("/state")

    def node_id(self):
        return self.state()["id"]

    def index(self):
        return self.state()["index"]

    def has_left(self):
        return "left" in self.state()["journal"]

    def is_polling(self):
        return self.state()["is_polling"]

    def leases(self):
        """What /lease answered: [status, JSON] each."""
        return self.state()["leases"]

    def requests(self):
        """What was asked on its TCP port since the last time: (type, message) each."""
        return [(r["type"], bytes.fromhex(r["message"])) for r in self.ask("/requests", b"")]

    def set_script(self, **changes):
        """What it answers instead of its own: the members of DataNodeScript (src/testing/data_node/settings.h)."""
        if not self.ask("/script", json.dumps(changes).encode()):
            raise pc.ClusterError("no such script: %r" % changes)

    def status(self):
        """GET /status on its TCP port."""
        status, body = request(self.tcp, "GET", "/status", timeout=10)
        if status != 200:
            raise pc.ClusterError("%s/status: %d" % (self.tcp, status))
        return json.loads(body)

    # -- its disk
    def saved_metas(self):
        """What client.json says; None too where there is no such file."""
        try:
            with open(os.path.join(self.dir, "client.json"), encoding="utf-8") as f:
                return json.load(f)["MetaServers"]
        except FileNotFoundError:
            return None

    def shards(self):
        logs = glob.glob(os.path.join(glob.escape(self.data_dir), "*/*/*/*.wal"))
        return sorted(int(os.path.basename(os.path.dirname(log))) for log in logs)

    def take_files(self, directory):
        """Restarts with a copy of another data directory in place of its own."""
        self.stop()
        shutil.rmtree(self.data_dir)
        shutil.copytree(directory, self.data_dir)
        self.start()
        pc.wait_for("%s serves" % self.tcp, lambda: self.state()["is_serving"])

    # -- users
    def write(self, database, policy, nanos):
        """Points of that time in every shard, on every owner; returns the shard group that they went to."""
        where = {"db": database, "rp": policy, "consistency": "all"}
        lines = b"\n".join(b"m,s=%d v=1 %d" % (series, nanos) for series in range(32))
        try:
            status, body = request(self.http, "POST", "/write?" + urllib.parse.urlencode(where), lines, 30)
        except (OSError, http.client.HTTPException) as e:
            raise Failure(str(e)) from e
        if status != 204:
            raise Failure("%d %s" % (status, body.decode(errors="replace").strip()))
        return self.find_group(database, policy, nanos)

    def find_group(self, database, policy, nanos):
        """As the node sees it, or None."""
        return self.ask("/group?" + urllib.parse.urlencode({"db": database, "rp": policy, "time": nanos}))

    def query(self, statement):
        status, body = request(self.http, "POST", "/query?" + urllib.parse.urlencode({"q": statement}), b"", 30)
        if status != 200 or "error" in json.loads(body)["results"][0]:
            raise Failure("%d %s" % (status, body.decode(errors="replace").strip()))

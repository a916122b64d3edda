# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""What the tests of the chart and of the Compose file share: tools, a data node's image, and requests to data nodes."""
import io
import json
import os
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
import unittest
import urllib.parse
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS / folder) for folder in ("access", "cluster", "chaos", "docs", "image", "mission")]

import harness  # noqa: E402,F401
import data_node  # noqa: E402
import podman  # noqa: E402
import process_cluster as pc  # noqa: E402
from auth_test import basic  # noqa: E402

DEPLOY = TESTS.parent / "deploy"
#: Where scripts/setup installs the tools that Debian 12 lacks.
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
PATH = f"{CACHE}/almanac-kubernetes/bin:{CACHE}/almanac-containerd:{os.environ['PATH']}"
#: Runs Bash in a data node's container.
SUPPLIED_BASH = ("/run/tools/ld.so", "--library-path", "/run/tools", "/run/tools/bash")
READERS_PASSWORD = "only-for-the-reader"
FORM = {"Content-Type": "application/x-www-form-urlencoded"}


def tool(name):
    path = shutil.which(name, path=PATH)
    if not path:
        raise unittest.SkipTest(f"needs {name}: install micromamba and run scripts/setup test-all, or put it on PATH")
    return path


def run(*command, timeout=300, **options):
    done = subprocess.run(command, capture_output=True, text=True, timeout=timeout, check=False, **options)
    if done.returncode != 0:
        raise pc.ClusterError(f"{command} exited with {done.returncode}: {done.stdout}{done.stderr}")
    return done.stdout


def bare_layer():
    """A tar archive with only /usr/bin/influxd and its libraries."""
    program = data_node.real_program()
    if not program:
        raise unittest.SkipTest(f"needs {data_node.VARIABLE}")
    linked = subprocess.run(["ldd", program.path], capture_output=True, text=True, check=False).stdout
    layer = io.BytesIO()
    with tarfile.open(fileobj=layer, mode="w", dereference=True) as files:
        files.add(program.path, "usr/bin/influxd")
        for path in set(re.findall(r"(/\S+) \(0x", linked)):
            files.add(path)
    return layer.getvalue()


def wrap_data_node(engine, tag):
    """Like the reference's public image, it runs as root and has an empty volume. It has no shell."""
    with tempfile.TemporaryDirectory() as context:
        Path(context, "layer.tar").write_bytes(bare_layer())
        Path(context, "Containerfile").write_text("FROM scratch\nADD layer.tar /\nVOLUME /var/lib/influxdb\n")
        engine.call("build", "--network=host", "--pull=never", "--layers=false", *podman.LIMITS, "-t", tag, context)


class Client:
    """Of a data node's HTTP API."""

    def __init__(self, address, user=None, password=None):
        self.address, self.headers = address, basic(user, password) if user else {}

    def post(self, path, body=None, headers=None, **parameters):
        return pc.request(self.address, "POST", path + "?" + urllib.parse.urlencode(parameters), body,
                          self.headers | (headers or {}), 30)

    def query(self, text):
        status, _, body = self.post("/query", db="db", q=text)
        if status != 200 or b'"error"' in body:
            raise ValueError(f"{text}: {status} {body}")
        return json.loads(body)["results"][0]

    def write_points(self):
        """Creates a database, and writes 100 points to all replicas."""
        pc.wait_for("the database is created", lambda: self.query("CREATE DATABASE db WITH REPLICATION 2"), 60)
        lines = "\n".join(f"m v={n} {n}" for n in range(100))
        pc.wait_for("the write succeeds", lambda: self.post("/write", lines, db="db", consistency="all")[0] == 204, 60)

    def add_reader(self):
        """Creates the user of `peek`, which may read only the database `db`, and a series in another database."""
        for text in ("CREATE DATABASE other", f"CREATE USER reader WITH PASSWORD '{READERS_PASSWORD}'",
                     "GRANT READ ON db TO reader"):
            if (response := self.post("/query", urllib.parse.urlencode({"q": text}), FORM))[0] != 200:
                raise ValueError(f"{text}: {response}")
        pc.wait_for("the write succeeds", lambda: self.post("/write", "m,tag=hidden v=1", db="other")[0] == 204, 60)

    def count(self, source="m"):
        series = self.query("SELECT count(v) FROM " + source).get("series")
        return series[0]["values"][0][1] if series else 0


def assert_gateways_delete(case, client, owners, ctl):
    """Deletes a time range in the database `db`. `owners` are clients of its nodes, and `ctl` runs the tool.

    A node that ran the statement itself would also delete the points, but the event would not name the measurement.
    """
    lines = "\n".join(f"wrong v={n} {n}" for n in range(10))
    pc.wait_for("the write succeeds", lambda: client.post("/write", lines, db="db", consistency="all")[0] == 204, 60)
    client.query("DELETE FROM wrong WHERE time >= 3 AND time < 7")
    for owner in owners:
        case.assertEqual([value for _, value in owner.query("SELECT v FROM wrong")["series"][0]["values"]],
                         [0, 1, 2, 7, 8, 9])
    case.assertRegex(ctl("events"), r"points\.delete.*wrong")


def peek(address):
    """The status that the reader gets for another database's series. A node alone responds with 200."""
    reader = Client(address, "reader", READERS_PASSWORD)
    pc.wait_for("the reader may read its database", lambda: reader.query("SHOW SERIES LIMIT 1"), 60)
    return reader.post("/query", db="db", q="SHOW SERIES FROM other..m")[0]

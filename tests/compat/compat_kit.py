# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""What the compatibility tests share with record.py, which makes their fixtures."""
import json
import os
import shlex
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "cluster"))

import harness  # noqa: E402
import process_cluster as pc  # noqa: E402
import released  # noqa: E402
import wire  # noqa: E402

RELEASES = released.ALL
#: The recorded leases outlast every test.
SETTINGS = {**harness.QUICK, "lease-duration": "100h", "snapshot-log-bytes": 65536}


def run(*command, **options):
    """Returns the standard output, as bytes, of a command that must succeed."""
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, timeout=200, **options)
    if done.returncode != 0:
        raise AssertionError(f"{shlex.join(map(str, command))}: status {done.returncode}\n{done.stderr.decode()}")
    return done.stdout


def program(name):
    return Path(harness.BIN, name)


def fixture(release, name):
    return HERE / "releases" / release / name


def recorded(release, name):
    return json.loads(fixture(release, name).read_text("utf-8"))


def unpack(release, name, parent):
    """Extracts one of the folders that the release wrote, and returns its path."""
    run("tar", "--no-same-owner", "-xJf", fixture(release, "files.tar.xz"), "-C", parent, name)
    return Path(parent, name)


def stored_digests(release):
    """The last index and the state's digest of each server's directory that the release wrote."""
    with tempfile.TemporaryDirectory() as folder:
        for archive in fixture(release, "").glob("*.tar.xz"):
            run("tar", "--no-same-owner", "-xJf", archive, "-C", folder)
        return {str(path.relative_to(folder)): run(program("almanac-stored-digest"), path).decode().strip()
                for path in sorted(log.parents[1] for log in Path(folder).rglob("raft/log"))}


def identity_in(folder):
    return json.loads(Path(folder, "node.json").read_text("utf-8"))


def wait_ready(node):
    pc.wait_for(f"{node.name} is ready", lambda: pc.request(node.http, "GET", "/ready")[0] == 200, 30)
    pc.wait_for(f"{node.name} reaches the floor", lambda: node.state()["feature_level"] >= released.FLOOR_LEVEL, 30)
    return node


def stored_absences(node):
    """Makes the server take a snapshot, and returns the absences in it, because no response shows them."""
    def snapshots():
        return sorted(Path(node.dir).glob("raft/snapshots/*.snap"))

    def values(message, number):
        return [value for found, _, value in wire.fields_of(message) if found == number]
    before = snapshots()
    node.execute(wire.encode_command(wire.command("DropUser", Name="f" * 70000)))
    pc.wait_for("a snapshot", lambda: snapshots() != before)
    file, state = snapshots()[-1].read_bytes(), b""
    at = int.from_bytes(file[12:16], "little")
    while size := int.from_bytes(file[at:at + 4], "little"):
        state += file[at + 8:at + 8 + size]
        at += 8 + size
    observations, = (each for record in values(state, 2) for each in values(record, 55))
    return [{"node": values(absence, 1)[0], "left-at": values(absence, 2)[0], "returned-at": values(absence, 3)[0],
             "started": values(absence, 4)[0], "senders": [values(debt, 1)[0] for debt in values(absence, 5)]}
            for absence in values(observations, 10)]


def compile_client(name, prefix, folder):
    """Builds NAME.cc into the folder, against the library below the prefix."""
    package, = Path(prefix).rglob("almanac.pc")
    run(os.environ.get("CXX", "c++"), "-std=c++20", "-Wall", "-Wextra", "-Wpedantic", "-Werror",
        "-Wno-deprecated-declarations", "-Wno-missing-field-initializers", HERE / f"{name}.cc",
        "-o", Path(folder, name), *run("pkg-config", "--cflags", "--libs", package).decode().split())
    return Path(folder, name)


def call_every_function(client):
    with harness.Cluster(2, settings=harness.QUICK) as cluster:
        first, second = cluster.start_all().nodes
        cluster.add_meta(first)
        run(client, "calls", Path(cluster.root, "client"), first.http, second.http)


def write_journal(client, directory):
    """Runs delta_client against a new server, and returns the metadata that it leaves."""
    with harness.Cluster(1, settings=harness.QUICK) as cluster:
        node, = cluster.form().nodes
        run(client, directory, node.http)
        event = node.get_json("/events?database=in_journal")["events"][0]
        assert event["address"].startswith("192.0.2.1"), event
        return harness.state_of(node)

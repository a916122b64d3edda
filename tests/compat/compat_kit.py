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


def values(message, number):
    return [value for found, _, value in wire.fields_of(message) if found == number]


def take_snapshot(node):
    """Returns the file of the server's new snapshot. A long command that is refused fills its log."""
    def snapshots():
        return sorted(Path(node.dir).glob("raft/snapshots/*.snap"))
    before = snapshots()
    node.execute(wire.encode_command(wire.command("DropUser", Name="f" * 70000)))
    pc.wait_for("a snapshot", lambda: snapshots() != before)
    return snapshots()[-1]


def stored_records(node, *kinds):
    """Makes the server take a snapshot, and returns its record of each kind, for what no response shows."""
    file, state = take_snapshot(node).read_bytes(), b""
    at = int.from_bytes(file[12:16], "little")
    while size := int.from_bytes(file[at:at + 4], "little"):
        state += file[at + 8:at + 8 + size]
        at += 8 + size
    return [b"".join(each for record in values(state, 2) for each in values(record, kind)) for kind in kinds]


def stored_absences(node):
    observations, = stored_records(node, 55)
    return [{"node": values(absence, 1)[0], "left-at": values(absence, 2)[0], "returned-at": values(absence, 3)[0],
             "started": values(absence, 4)[0], "senders": [values(debt, 1)[0] for debt in values(absence, 5)]}
            for absence in values(observations, 10)]


def stored_defaults(node):
    """What level 13 stores and no response shows. The numbers are those of the layouts in src/wire/schema."""
    def rows(message, number, **fields):
        return [{name: value.decode() if isinstance(value, bytes) else value
                 for name, field in fields.items() for value in values(each, field)}
                for each in values(message, number)]
    marks, rules, gaps = stored_records(node, 30, 61, 63)
    return {"unsettled-raises": values(rules, 5),
            "free-space": [each for each in rows(marks, 2, node=1, free=5, new_homes=6) if "free" in each],
            "deletions": rows(gaps, 1, database=1, time=2),
            "nodes": rows(gaps, 2, node=1, gateway=2, watched_since=3, started=5),
            "copy-gaps": rows(gaps, 3, shard=1, source=2, target=3, until=4, since=5, stage=7, target_stopped=9),
            "queries": rows(gaps, 4, database=1, name=2, text=3, since=4),
            "result-gaps": rows(gaps, 5, id=1, database=2, query=3, start=4, until=5, stage=6, order=9, forced=10)}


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

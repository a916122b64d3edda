#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""record.py COMMIT: makes the fixtures in tests/compat/releases/COMMIT with that release's programs and library.

Run `scripts/build_released COMMIT` first. Needs root, strace, nft and ALMANAC_DATA_NODE.
The fixtures stand for files that users have, so never record them again to make a test pass.
"""
import json
import shutil
import subprocess
import sys
from pathlib import Path

from compat_kit import (SETTINGS, call_every_function, compile_client, fixture, harness, identity_in, pc, program,
                        released, run, stored_digests, take_snapshot, write_journal)
import command_ids
import offered
import record_absences
import record_defaults
import record_disks
import record_doubts
import record_jobs
import record_moves
import record_notes
import record_runners
import record_turns
import redirected_gateway
import s3_server
import wire

HOST = record_jobs.HOST
HOUR = 3600 * 10**9
DAY = 24 * HOUR


class Recorder:
    """Fills one server with every kind of state."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.node = self.new_node("server")
        self.commands = []   # Those with an id, and their responses.
        self.client = command_ids.new_client()

    def new_node(self, name):
        return self.cluster.add_node(name, http=f"{HOST}:{pc.free_port()}", raft=f"{HOST}:{pc.free_port()}",
                                     settings=SETTINGS)

    def send(self, command):
        status, _, body = self.node.execute(command)
        assert status == 200, body
        return wire.decode_response(body)

    def execute(self, kind, **fields):
        response = self.send(wire.encode_command(wire.command(kind, **fields)))
        assert "Error" not in response, (kind, response)

    def execute_with_id(self, user):
        command = command_ids.with_id(command_ids.create_user(user), self.client, len(self.commands) + 1, 1)
        self.commands.append({"request": command.hex(), "response": self.send(command)})

    def fill(self, name, number):
        for port in (2 * number, 2 * number + 1):
            self.execute("CreateDataNode", HTTPAddr=f"{HOST}:{port + 10}", TCPAddr=f"{HOST}:{port}")
        self.execute("CreateDatabase", Name=name)
        self.execute("CreateRetentionPolicy", Database=name, Default=True,
                     RetentionPolicy={"Name": "days", "Duration": 0, "ShardGroupDuration": DAY, "ReplicaN": 2})
        self.execute("CreateRetentionPolicy", Database=name,
                     RetentionPolicy={"Name": "wöchentlich", "Duration": 7 * DAY, "ShardGroupDuration": HOUR,
                                      "ReplicaN": 1})
        for day in (1, 2, 3):
            self.execute("CreateShardGroup", Database=name, Policy="days", Timestamp=day * DAY)
        self.execute("DeleteShardGroup", Database=name, Policy="days", ShardGroupID=3 * number - 2)
        self.execute("TruncateShardGroups", Timestamp=3 * DAY + HOUR)
        self.execute("CreateContinuousQuery", Database=name, Name="mean", Query=(
            f"CREATE CONTINUOUS QUERY mean ON {name} BEGIN SELECT mean(v) INTO m FROM p GROUP BY time(1h) END"))
        self.execute("CreateSubscription", Name="copy", Database=name, RetentionPolicy="days", Mode="ANY",
                     Destinations=[f"udp://{HOST}:20", f"http://{HOST}:21"])
        self.execute("CreateUser", Name=f"{name}-admin", Hash=f"hash of {name}", Admin=True)
        self.execute_with_id(f"{name}-reader")
        self.execute_with_id(f"{name}-reader")   # A refusal is remembered too.
        self.execute("SetPrivilege", Username=f"{name}-reader", Database=name, Privilege=1)
        self.node.get_json(f"/lease?name={name}&nodeid={harness.state_of(self.node)['DataNodes'][-1]['ID']}")

    def add_and_remove_member(self, name):
        guest = self.new_node(name).start()
        self.cluster.add_meta(guest, bind=self.node.http)
        run(program("influxd-ctl"), "-bind", self.node.http, "remove-meta", "-y", guest.http)
        guest.stop()

    def snapshots(self):
        return sorted(Path(self.node.dir).glob("raft/snapshots/*.snap"))


def record_files(release, cluster, client, out):
    recorder = Recorder(cluster)
    node = recorder.node
    cluster.add_meta(node.start(), bind=node.http)
    recorder.fill("in_snapshot", 1)
    recorder.add_and_remove_member("guest1")
    take_snapshot(node)
    recorder.add_and_remove_member("guest2")   # A join takes a snapshot too.
    snapshots = recorder.snapshots()
    recorder.fill("in_log", 2)
    assert recorder.snapshots() == snapshots, "the second half must be in the log only"
    run(client, "saved", out / "client", node.http)
    run(program("influxd-ctl"), "-bind", node.http, "backup", "-strategy", "only-meta", out / "backup")
    write_json(release, "state.json", {"state": harness.state_of(node), "identity": identity_in(node.dir),
                                       "leases": node.get_json("/leases"), "commands": recorder.commands})
    node.kill()
    shutil.copytree(node.dir, out / "server")
    shutil.copytree(Path(cluster.root, "guest2/meta"), out / "removed")
    # The last step of a recovery deletes its mark; that call fails.
    mark = Path(node.dir, "recovery.json")
    subprocess.run(["strace", "-f", "-P", mark, "-e", "inject=unlink,unlinkat:error=EIO", program("influxd-meta"),
                    "recover", "-y", "-config", node.write_config()], capture_output=True, timeout=60)
    assert mark.exists()
    shutil.copytree(node.dir, out / "recovering")


def record_interfaces(release):
    write_json(release, "interfaces.json", offered.by(release))
    # `ciphers` is printed only when it is set.
    environment = {"INFLUXDB_META_DIR": "/var/lib/influxdb/meta", "INFLUXDB_META_ALLOW_INSECURE": "true",
                   "INFLUXDB_TLS_CIPHERS": "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"}
    fixture(release, "every_key.conf").write_bytes(
        run(program("influxd-meta"), "config", "-config", "/dev/null", env=environment))


def write_json(release, name, value):
    fixture(release, name).write_text(json.dumps(value, indent=1, ensure_ascii=False) + "\n", "utf-8")


def main():
    release, = sys.argv[1:]
    s3_server.leave_the_network()
    if why_not := redirected_gateway.enter_namespace():
        sys.exit(why_not)
    fixture(release, "").mkdir(exist_ok=True)
    harness.BIN = released.programs(release)
    with harness.Cluster(0) as cluster:
        out = Path(cluster.root, "files")
        client = compile_client("released_client", released.prefix(release), cluster.root)
        call_every_function(client)
        record_files(release, cluster, client, out)
        write_journal(compile_client("delta_client", released.prefix(release), cluster.root), out / "client_journal")
        write_json(release, "responses.json", record_jobs.record(out))
        for name, module in (("notes", record_notes), ("disks", record_disks), ("moves", record_moves),
                             ("runners", record_runners), ("turns", record_turns), ("doubts", record_doubts),
                             ("absences", record_absences), ("defaults", record_defaults)):
            write_json(release, f"{name}.json", module.record(out))
        # A segment of the log is mostly zeros, which every test would otherwise decompress.
        for segment in out.rglob("*.seg"):
            run("fallocate", "--dig-holes", segment)
        run("tar", "--sparse", "-cJf", fixture(release, "files.tar.xz"), "-C", out,
            *sorted(folder.name for folder in out.iterdir()))
    record_interfaces(release)
    write_json(release, "digests.json", stored_digests(release))


if __name__ == "__main__":
    main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""record_members.py COMMIT: records three members with unequal logs, in tests/compat/releases/COMMIT/members.*.

The first member alone has an entry that was never acknowledged, and the third lacks one that was. If the release has
shard jobs, the archive also has two real data nodes, between which a move is open. Needs what record.py needs.
"""
import contextlib
import sys
import tarfile
from pathlib import Path

from compat_kit import fixture, harness, released
from record import write_json
from record_jobs import HOST, data_node, job_kit, operator_kit
import s3_server


class Recorder(job_kit.JobCase):
    def __init__(self, cluster):
        super().__init__()
        self.cluster = cluster

    def open_a_move(self):
        """A leader stops in the middle of a move, whose long grace keeps it at this step."""
        data = self.cluster.data
        for port in (8188, 8288):
            data.append(data_node.DataNode(data_node.real_program(), f"{self.cluster.root}/data{len(data) + 1}",
                                           data_node.Settings(host=HOST), (f"{HOST}:{port}", f"{HOST}:{port - 2}")))
            self.cluster.must("add-data", data[-1].start().tcp)
            if len(data) == 1:
                self.cluster.create_database(job_kit.DATABASE, 1)
                data[0].write(job_kit.DATABASE, job_kit.lines(range(1000)))
        self.wait_step(self.start_move(*data), "catch-up")


def main():
    release, = sys.argv[1:]
    s3_server.leave_the_network()
    harness.BIN = released.programs(release)
    with operator_kit.Cluster(3, {"move-grace": "1h"}) as cluster:
        for number, server in enumerate(cluster.nodes, 1):
            server.http, server.raft = f"{HOST}:8{number}91", f"{HOST}:8{number}89"
        cluster.form().write_one("on_all")
        if release != released.FIRST:
            Recorder(cluster).open_a_move()
        cluster.wait_equal()
        first, second, third = members = sorted(cluster.nodes, key=lambda server: server is not cluster.leader())
        third.kill()
        cluster.write_one("on_two")
        second.kill()
        with contextlib.suppress(TimeoutError):
            assert first.execute(harness.create("on_one"), timeout=0.5)[0] != 200
        first.kill()
        with tarfile.open(fixture(release, "members.tar.xz"), "w:xz") as archive:
            for number, server in enumerate(members, 1):
                archive.add(server.dir, f"member{number}")
            for node in cluster.data:
                node.stop()
                for part in ("meta", "data", "wal"):
                    archive.add(Path(node.root, part), f"{node.name}/{part}")
        write_json(release, "members.json", {"members": [[server.http, server.raft] for server in members],
                                             "data": [[node.tcp, node.http] for node in cluster.data]})


if __name__ == "__main__":
    main()

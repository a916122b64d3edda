# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Runs backups, and reads them with a reader that shares no code with the product."""
import contextlib
import dataclasses
import gzip
import hashlib
import io
import json
import os
import pathlib
import random
import tarfile
from collections.abc import Iterator
from typing import Any

import scenario
from scenario import DAY, START, harness, pc

import tsm_files  # In scripts/lib/nodes, which `scenario` has put on the path.

WITH_DOUBTS = 3
Values = dict[tsm_files.Place, tsm_files.Value]


@dataclasses.dataclass
class Backup:
    """A finished backup. `answer` is the output of -o json."""

    answer: dict[str, Any]
    manifest: dict[str, Any]
    directory: str
    warnings: str

    @property
    def doubts(self) -> dict[int, list[str]]:
        return {doubt["shard"]: doubt["reasons"] for doubt in self.answer["doubts"]}

    def files_of(self, entry: dict[str, Any]) -> dict[str, bytes]:
        with gzip.open(os.path.join(self.directory, entry["fileName"])) as archive:
            return tsm_files.files_in(archive.read())

    def replace_archive(self, entry: dict[str, Any], files: dict[str, bytes]) -> None:
        """Call as_earlier_release() afterwards, which writes the manifest."""
        tar = io.BytesIO()
        with tarfile.open(fileobj=tar, mode="w") as archive:
            for path, content in sorted(files.items()):
                member = tarfile.TarInfo(path)
                member.size = len(content)
                archive.addfile(member, io.BytesIO(content))
        packed = gzip.compress(tar.getvalue())
        pathlib.Path(self.directory, entry["fileName"]).write_bytes(packed)
        entry.update(size=len(tar.getvalue()), fileBytes=len(packed), sha256=hashlib.sha256(packed).hexdigest(),
                     tsmBytes=sum(map(len, files.values())))

    def as_earlier_release(self, in_journal: bool = False) -> None:
        """Leaves only the keys of 0.2.0 and 0.3.0. With `in_journal`, the run was interrupted before its commit."""
        def encoded(**changes: object) -> str:
            kept = {key: value for key, value in self.manifest.items() if key not in ("checksum", "unconfirmedNodes")}
            rest = json.dumps(kept | changes, separators=(",", ":"))[1:] + "\n"
            return f'{{"checksum":"{hashlib.sha256(rest.encode()).hexdigest()}",{rest}'
        files = [{key: value for key, value in entry.items() if key not in ("proof", "setAside")}
                 for entry in self.manifest["files"]]
        manifest = pathlib.Path(self.answer["path"])
        manifest.write_text(encoded(files=files, doubts=[]), encoding="utf-8")
        if in_journal:
            manifest.unlink()
            lines = [encoded(files=[])] + [encoded(files=[entry]) for entry in files]
            manifest.with_name("almanac.journal").write_text("".join(lines), encoding="utf-8")

    def values(self) -> Values:
        found: Values = {}
        for entry in self.manifest["files"]:
            files = self.files_of(entry)
            assert all(path.endswith(".tsm") for path in files), "a restore would ignore tombstones"
            found |= tsm_files.values_in(files)
        return found


def name_of(backup: Backup) -> str:
    return os.path.basename(str(backup.answer["path"]))


def back_up(cluster: scenario.Cluster, *flags: str, name: str = "backups", status: int | None = 0,
            bind: str | None = None) -> Backup:
    """With `status` None, the backup may or may not have doubts."""
    directory = os.path.join(cluster.root, name)
    done = cluster.ctl("backup", "-o", "json", *flags, directory, timeout=240, bind=bind)
    if done.returncode not in ((0, WITH_DOUBTS) if status is None else (status,)):
        raise AssertionError(f"backup exited with {done.returncode}: {done.stdout}{done.stderr}")
    answer = json.loads(done.stdout)
    may_lack_points = any(answer[key] for key in ("doubts", "unseen-queues", "unconfirmed", "may-miss-loss"))
    assert may_lack_points == (done.returncode == WITH_DOUBTS), done.stdout
    assert "did not record" not in done.stderr and "not compared" not in done.stderr, done.stderr
    with open(answer["path"], encoding="utf-8") as file:
        return Backup(answer, json.load(file), directory, done.stderr)


@contextlib.contextmanager
def failing_proxy(cluster: scenario.Cluster, part: str, failure: int) -> Iterator[str]:
    """Yields the address of a proxy for the leader. It responds with `failure` to each path that contains `part`."""
    leader = cluster.leader()

    class Proxy(harness.Answering):
        def do_GET(self) -> None:
            self.forward(None)

        def do_POST(self) -> None:
            self.forward(self.rfile.read(int(self.headers["Content-Length"])))

        def forward(self, body: bytes | None) -> None:
            if part in self.path:
                self.answer(failure)
                return
            kind = {"Content-Type": self.headers["Content-Type"]} if body else {}
            status, headers, reply = pc.request(leader.http, self.command, self.path, body, headers=kind, timeout=60)
            self.send_response(status)
            for name, value in headers.items():
                if "almanac" in name.lower() or "influxdb" in name.lower():
                    self.send_header(name, value)
            self.send_header("Content-Length", str(len(reply)))
            self.end_headers()
            self.wfile.write(reply)

    with harness.serving(Proxy) as address:
        yield address


def owned_values(cluster: scenario.Cluster, database: str) -> Values:
    """The union of all owners' copies."""
    found: Values = {}
    for shard, owners in cluster.shards(database).items():
        for owner in owners:
            found |= owner.read_shard(database, shard)
    return found


def metrics(days: int = 3, hosts: int = 6, times: int = 20) -> list[str]:
    """Points as Telegraf writes them, with four types of field."""
    generator = random.Random(1)
    return [f"system,host=h{host} load={generator.uniform(0, 9):.2f},users={n % 3}i,ok={n % 2 == 0},"
            f'uptime="{day} days, {n}" {START + day * DAY + n * 10**10}'
            for day in range(days) for host in range(hosts) for n in range(times)]

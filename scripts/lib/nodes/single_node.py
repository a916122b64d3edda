# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Debian's single-node InfluxDB, which scripts/setup unpacks: the independent implementation of files and backups."""
import json
import os
import subprocess
import sys
import urllib.parse
from collections.abc import Iterable
from typing import Any

import process_cluster as pc

SKIPPED = 77
PROGRAMS = os.path.join(os.environ.get("XDG_CACHE_HOME") or os.path.join(os.environ.get("HOME") or "/tmp", ".cache"),
                        "almanac-influxdb")
# Debian's build reads reporting-enabled, and the original reads reporting-disabled.
CONFIGURATION = """reporting-disabled = true
reporting-enabled = false
bind-address = "{tcp}"
[meta]
dir = "{root}/meta"
[data]
dir = "{root}/data"
wal-dir = "{root}/wal"
index-version = "{index}"
query-log-enabled = false
[monitor]
store-enabled = false
[http]
bind-address = "{http}"
log-enabled = false
"""


def require() -> None:
    """Exits if InfluxDB is missing: as skipped, but as failed in CI."""
    if not os.access(os.path.join(PROGRAMS, "influxd"), os.X_OK):
        print("Debian's influxdb is missing: run scripts/setup test")
        sys.exit(1 if os.environ.get("ALMANAC_CI") else SKIPPED)


def _environment() -> dict[str, str]:
    # INFLUXDB_* variables would override the configuration file, including its addresses.
    return {name: value for name, value in os.environ.items() if not name.startswith("INFLUXDB_")}


def run(*words: str) -> str:
    """Runs a subcommand of `influxd` to its end, and returns its output."""
    done = subprocess.run([os.path.join(PROGRAMS, "influxd"), *words], capture_output=True, text=True, timeout=120,
                          env=_environment(), check=False)
    if done.returncode != 0:
        raise pc.ClusterError(f"influxd {' '.join(words)}: {done.stdout}{done.stderr}")
    return done.stdout


class SingleNode:
    """A server on loopback, which runs inside a `with` block."""

    def __init__(self, root: str, index: str = "inmem") -> None:
        self.root, self.index = root, index
        self.tcp, self.http = f"{pc.LOOPBACK}:{pc.free_port()}", f"{pc.LOOPBACK}:{pc.free_port()}"
        self.data_dir, self.wal_dir = os.path.join(root, "data"), os.path.join(root, "wal")
        self.process: subprocess.Popen[bytes] | None = None

    def __enter__(self) -> "SingleNode":
        os.makedirs(self.root, exist_ok=True)
        path = os.path.join(self.root, "influxdb.conf")
        with open(path, "w", encoding="utf-8") as file:
            file.write(CONFIGURATION.format(root=self.root, index=self.index, tcp=self.tcp, http=self.http))
        with open(os.path.join(self.root, "log"), "ab") as log:
            self.process = subprocess.Popen([os.path.join(PROGRAMS, "influxd"), "run", "-config", path],
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=_environment())
        try:
            pc.wait_for("InfluxDB answers /ping", lambda: pc.request(self.http, "GET", "/ping")[0] == 204, 30, 0.05)
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        if self.process is not None:
            self.process.kill()
            self.process.wait()

    def write(self, database: str, lines: Iterable[str]) -> None:
        target = "/write?" + urllib.parse.urlencode({"db": database})
        status, _, body = pc.request(self.http, "POST", target, "\n".join(lines).encode(), timeout=60)
        if status != 204:
            raise pc.ClusterError(f"InfluxDB refused a write: {body!r}")

    def query(self, statement: str, database: str = "") -> list[dict[str, Any]]:
        """As DataNode.query()."""
        target = "/query?" + urllib.parse.urlencode({"q": statement, "db": database, "epoch": "ns"})
        (result,) = json.loads(pc.request(self.http, "POST", target, b"", timeout=60)[2])["results"]
        if "error" in result:
            raise ValueError(f"{statement}: {result['error']}")
        return [{"series": series.get("name", ""), **dict(zip(series["columns"], row, strict=True))}
                for series in result.get("series", []) for row in series.get("values", [])]

    def back_up(self, directory: str, *flags: str) -> None:
        """It also flushes the caches."""
        run("backup", "-portable", "-host", self.tcp, *flags, directory)

    def restore(self, directory: str, *flags: str) -> None:
        run("restore", "-portable", "-host", self.tcp, *flags, directory)

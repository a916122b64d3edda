# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""One host of docs/migrate.md: a scratch root with real packages, a meta server and a data node.

The page's commands run in bash. Host names become loopback addresses, and /etc is the root's. `apt` and `systemctl` are
recorded, and carried out here when the block has ended: with dpkg, and by starting and stopping processes.
The hosts share this machine's network, so `close-port` does not run; tests/image/production_test.py runs it.
A gateway runs with the test's redirect in place of its unit's, and only if the test has a network namespace.
"""
import json
import os
import re
import shlex
import subprocess
from collections.abc import Mapping
from pathlib import Path

import data_node
import process_cluster as pc
import redirected_gateway
import scratch_root

FUNCTIONS = """
record() { { env | grep ^INFLUXDB_ || true; printf '%s\\n' "$@"; } | paste -sd '\\t' >>"$RECORD"; }
apt() { record apt "$@"; }
systemctl() { record systemctl "$@"; }
runuser() { shift 3; "$@"; }
close-port() { grep -c "^Meta Nodes"; }
influxd-ctl() { command influxd-ctl $CTL_FLAGS "$@"; }
"""


class MetaServer(pc.Node):
    """Runs the root's /usr/bin/influxd-meta with the root's configuration, whichever package provides them."""

    def __init__(self, root: Path) -> None:
        super().__init__(str(root / "usr/bin"), str(root), "server")
        self.config = root / scratch_root.CONFIG

    def write_config(self) -> str:
        return str(self.config)

    def configure(self) -> None:
        text = Path(super().write_config()).read_text()
        self.config.write_text("reporting-disabled = true\n" + text)

    def wait_up(self, seconds: float = 30) -> None:
        """Any response counts: the reference rejects credentials until it has a leader."""
        pc.wait_for(f"{self.http} responds", lambda: pc.request(self.http, "GET", "/status"), seconds, 0.05)


class Host:
    def __init__(self, path: Path, old_package: Path, data: data_node.DataNode,
                 gateway: redirected_gateway.RedirectedGateway | None) -> None:
        self.root = scratch_root.Root(path, has_user=True)
        self.root.dpkg("-i", old_package)
        self.meta, self.data, self.gateway = MetaServer(path), data, gateway
        self.unit = "influxdb-meta"  # The unit under which the meta server runs.
        self.defaults = path / "etc/default/influxd-meta"

    def run(self, commands: str, addresses: Mapping[str, str], variables: Mapping[str, str], directory: Path) -> str:
        """Runs a block, answering y to a prompt. Returns its output."""
        commands = re.sub(r"meta\d:8091", lambda match: addresses[match[0]], commands)
        commands = re.sub(r"(?<=[ >])/etc/", f"{self.root.path}/etc/", commands)
        for script in re.findall(r"/(usr/\S+/close-port)", commands):
            assert os.access(self.root.path / script, os.X_OK), script
            commands = commands.replace("/" + script, "close-port")
        record = self.root.path / "record"
        record.write_text("")
        environment = {"PATH": f"{self.root.path}/usr/bin:{os.defpath}", "RECORD": str(record), "CTL_FLAGS": "",
                       **variables}
        done = subprocess.run(["bash", "-euc", FUNCTIONS + commands], cwd=directory, env=environment, input="y\n",
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=120, check=False)
        if done.returncode != 0:
            raise AssertionError(f"{commands}exited with {done.returncode}:\n{done.stdout}")
        for line in record.read_text().splitlines():
            words = line.split("\t")
            settings = dict(word.split("=", 1) for word in words if word.startswith("INFLUXDB_"))
            self._carry_out(words[len(settings):], settings, directory)
        return done.stdout

    def _carry_out(self, words: list[str], settings: Mapping[str, str], directory: Path) -> None:
        match words:
            case ["apt", "install", *packages]:
                self.root.dpkg("-i", *(directory / name for name in packages), variables=settings)
                self.defaults.write_text(self.defaults.read_text().replace("=/var/", f"={self.root.path}/var/"))
            case ["apt", "remove", "almanac-meta"]:
                self._stop("influxd-meta")  # prerm does this on a running system.
                self.root.dpkg("--remove", "almanac-meta")
            case ["apt", "purge", "almanac-gateway"]:
                if self.gateway:
                    self.gateway.remove()  # prerm does this on a running system.
                self.root.dpkg("--purge", "almanac-gateway")
            case ["systemctl", "enable", "--now", "influxd-gateway"]:
                assert os.access(self.root.path / "usr/bin/influxd-gateway", os.X_OK)
                if self.gateway:
                    self.gateway.start()
            case ["systemctl", "disable", "--now", unit]:
                self._stop(unit)
            case ["systemctl", "enable", "--now", "influxd-meta" | "influxdb-meta" as unit]:
                self._start(unit)
            case ["systemctl", "stop", "influxdb"]:
                self.data.stop()
            case ["systemctl", "start", "influxdb"]:
                self.data.start()
            case _:
                raise AssertionError(f"the test cannot run: {shlex.join(words)}")

    def _stop(self, unit: str) -> None:
        assert unit == self.unit, f"{unit} does not run"
        self.meta.stop(40)

    def _start(self, unit: str) -> None:
        assert not self.meta.alive(), f"{self.unit} still runs"
        lines = self.defaults.read_text().splitlines() if unit == "influxd-meta" else []
        self.unit, self.meta.environment = unit, dict(line.split("=", 1) for line in lines)
        self.meta.start()
        if unit == "influxd-meta":  # systemctl waits until the server is ready, or waits to be added.
            pc.wait_for(f"{unit} is started", lambda: json.loads(
                pc.request(self.meta.http, "GET", "/ready")[2]).get("code") in (None, "no-cluster"), 60, 0.05)

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The manual's way to a cluster with TLS and authentication, for hosts that run the image or the packages.

The hosts are meta1, meta2, meta3 and data1, each in its own network namespace. The data node is the real one if
ALMANAC_DATA_NODE names it, and otherwise the fake.
"""
import contextlib
import sys
import tempfile
import time
from collections.abc import Callable, Mapping
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS / folder) for folder in ("cluster", "chaos", "docs")]

import harness  # noqa: E402

# isort: split
import data_node  # noqa: E402
import network  # noqa: E402
import shell_blocks  # noqa: E402
from network_test import private_hosts  # noqa: E402

SERVERS = ("meta1", "meta2", "meta3")
SECRET = "0123456789abcdef0123456789abcdef"
PASSWORD = "the password of ann"
BACKUPS = "/var/backups/influxdb"
POINTS = 500
#: The connection flags that the manual's commands leave to a profile or to the environment.
TOOL_VARIABLES = {"INFLUXD_CTL_BIND_TLS": "true", "INFLUXD_CTL_CA_FILE": "/etc/influxdb/authority.pem",
                  "INFLUXD_CTL_AUTH_TYPE": "jwt", "INFLUXD_CTL_SECRET": SECRET, "INFLUXD_CTL_NEW_PWD": PASSWORD}

#: Runs a script in bash on meta1, with variables. Returns its output, and raises AssertionError if it fails.
Shell = Callable[[str, Mapping[str, str]], str]


def manual(page: str, heading: str) -> list[str]:
    return [block.commands for block in shell_blocks.extract((shell_blocks.ROOT / "docs" / page).read_text(), heading)]


def issue_certificates() -> dict[str, str]:
    """A new authority.pem, and NAME.crt and NAME.key for each server."""
    authority, certificate = manual("security.md", "Turn on TLS")[:2]
    with shell_blocks.shell({}) as shell:
        scripts = [authority, *(certificate.replace("meta1", name) for name in SERVERS)]
        shell.run([shell_blocks.Block(script) for script in scripts])
        return {path.name: path.read_text() for path in shell.directory.iterdir()}


def configuration(name: str, more: str = "") -> str:
    return f"""hostname = "{name}"
[meta]
  dir = "/var/lib/influxdb/meta"
  auth-enabled = true
  new-user-rights = "none"
  internal-shared-secret = "{SECRET}"
  https-enabled = true
  https-certificate = "/etc/influxdb/{name}.crt"
  https-private-key = "/etc/influxdb/{name}.key"
  https-ca-certificate = "/etc/influxdb/authority.pem"
{more}
"""


class Site:
    """The network, its names and the data node."""

    def __init__(self, stack: contextlib.ExitStack) -> None:
        self.folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="almanac-site-", dir="/tmp")))
        self.network = stack.enter_context(network.Network(len(SERVERS) + 1))
        self.names = [(self.network.address(at), name) for at, name in enumerate((*SERVERS, "data1"))]
        stack.enter_context(private_hosts())(self.names)
        self.certificates = issue_certificates()
        program = data_node.real_program() or data_node.fake_program(harness.BIN)
        settings = data_node.Settings(host="data1", prefix=self.network.prefix(len(SERVERS)), auth=True,
                                      meta_secret=SECRET, meta_tls=True)
        self.data = data_node.DataNode(program, str(self.folder / "data1"), settings, ("data1:8088", "data1:8086"))
        self.data.credentials = ("ann", PASSWORD)
        stack.callback(self.data.kill)

    def namespace(self, name: str) -> str:
        return str(self.network.namespace(SERVERS.index(name)))

    def install(self, name: str, folder: Path, user: int, more: str = "") -> None:
        """Puts a server's configuration and certificates into `folder`, readable only by `user`."""
        files = {file: self.certificates[file] for file in ("authority.pem", f"{name}.crt", f"{name}.key")}
        for file, text in {**files, "influxdb-meta.conf": configuration(name, more)}.items():
            (folder / file).write_text(text)
            (folder / file).chmod(0o600)
            network.run("chown", str(user), str(folder / file))

    def form_and_write(self, shell: Shell) -> None:
        """Forms the cluster of running servers, adds an admin and the data node, and writes points."""
        print(f"data node: {self.data.program.path}", file=sys.stderr)
        shell(manual("cluster.md", "Form a cluster")[0], TOOL_VARIABLES)
        shell(manual("security.md", "In a new cluster")[1], TOOL_VARIABLES)
        self.data.start(wait=False)
        harness.pc.wait_for("the data node listens", self.data.status, 30, 0.1)
        shell("influxd-ctl -bind meta1:8091 add-data data1:8088", TOOL_VARIABLES)
        self.data.wait_up()
        harness.pc.wait_for("ann creates a database", lambda: self.data.query("CREATE DATABASE db") == [], 30, 0.2)
        self.data.write("db", data_node.points(POINTS, time.time_ns() - POINTS * 10**9))

    def check_backup(self, shell: Shell) -> None:
        """The newest backup is intact, and restores every point."""
        shell(f"influxd-ctl backup -verify {BACKUPS}\n"
              f"influxd-ctl -bind meta1:8091 restore -y -db db -newdb restored {BACKUPS}", TOOL_VARIABLES)
        harness.pc.wait_for("the restored points are read", lambda: self.data.count("restored") == POINTS, 30, 0.2)

#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Under a real systemd, the example unit and the gateway package's unit each repair a data node before every start."""
import contextlib
import shutil
import sys
import tempfile
import unittest
from pathlib import Path

import nspawn
from nspawn import pc
from secured_cluster import data_node

#: Not the usual directories, so the script has to read the configuration.
CONFIG = """reporting-disabled = true
meta = {dir = "/srv/node/meta"}
data = {dir = "/srv/node/data", wal-dir = "/srv/node/wal", index-version = "tsi1"}
hinted-handoff = {dir = "/srv/node/hh"}
"""
PARTITION = "/srv/node/data/db/rp/1/index/0"
ORPHAN = "/srv/node/data/db/rp/1/000000001-000000001.tombstone"
EXAMPLES = "/usr/share/almanac/examples"


class Units(unittest.TestCase):
    def setUp(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.host = nspawn.Host(self.enterContext(contextlib.ExitStack()), "data1", folder).wait_booted()
        shutil.copy(data_node.real_program().path, self.host.root / "usr/local/bin/influxd")
        (self.host.root / "etc/influxdb/influxdb.conf").write_text(CONFIG)
        self.host.shell(f"mkdir -p {PARTITION} /srv/node/meta; touch {PARTITION}/L0-00000001.tsl\n"
                        f"chown -R influxdb: /srv/node; cp {EXAMPLES}/influxdb.service /etc/systemd/system\n"
                        "systemctl mask influxd-repair; systemctl enable --now influxdb")
        self.wait_whole()  # A missing script prevents no start.

    def damage(self):
        self.host.shell(f"runuser -u influxdb -- truncate -s 0 {PARTITION}/MANIFEST /srv/node/meta/client.json "
                        + ORPHAN)

    def wait_whole(self):
        check = f"test -s {PARTITION}/MANIFEST; : </dev/tcp/127.0.0.1/8086"
        pc.wait_for("the node serves with a sound MANIFEST", lambda: self.host.attempt(check).returncode == 0, 90, 0.5)

    def wait_logged(self, text):
        pc.wait_for(f"the node's user logs {text!r}",
                    lambda: text in self.host.shell("journalctl _UID=$(id -u influxdb)"), 30, 0.5)

    def assert_each_start_repairs(self):
        for restart in (lambda: self.host.shell("systemctl restart influxdb"),
                        lambda: self.host.shell("systemctl kill --kill-who=main --signal=KILL influxdb"),
                        lambda: self.host.power_on().wait_booted()):
            self.damage()
            restart()
            self.wait_whole()
            self.host.shell(f"test ! -e {ORPHAN}")
        self.wait_logged(f"removed {PARTITION}/MANIFEST")

    def test_the_example_unit(self):
        self.host.shell(f"install {EXAMPLES}/influxd-repair /usr/local/bin")
        self.assert_each_start_repairs()

    def test_the_unit_of_the_gateways_package(self):
        self.damage()
        self.host.shell("systemctl unmask influxd-repair; systemctl start influxd-repair\n"
                        f"test -e {PARTITION}/MANIFEST")
        self.wait_logged("stop the data node first")
        self.assert_each_start_repairs()
        self.host.shell("chmod 0 /usr/libexec/almanac/influxd-repair; systemctl restart influxdb\n"
                        "systemctl is-failed influxd-repair")
        self.wait_whole()
        self.host.shell("systemctl enable influxd-repair; dpkg --remove almanac-gateway; systemctl is-active influxdb")
        self.assertEqual(self.host.shell("find /etc/systemd -name 'influxd-repair*'"), "")


if __name__ == "__main__":
    if not data_node.real_program():
        print(f"skipped: it needs {data_node.VARIABLE}")
        sys.exit(77)
    nspawn.main()

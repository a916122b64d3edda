#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The packages' units under a real systemd, on a Debian that has only what the packages depend on."""
import contextlib
import json
import re
import sys
import time
import unittest

import nspawn
import secured_cluster
from nspawn import pc
from secured_cluster import POINTS, SECRET, SERVERS, TOOL_VARIABLES

CONFIG = "/etc/influxdb/influxdb-meta.conf"
ERROR, WARNING, INFO = 3, 4, 6


def unit_state(host, unit="influxd-meta"):
    return dict(line.split("=", 1) for line in host.shell(f"systemctl show {unit}").splitlines() if "=" in line)


def priorities(host, program, text):
    """Waits for journal entries of `program` that contain `text`, and returns their priorities."""
    def found():
        entries = map(json.loads, host.shell(f"journalctl --output json --identifier {program}").splitlines())
        return {int(entry["PRIORITY"]) for entry in entries if text in entry["MESSAGE"]}
    return pc.wait_for(f"the journal has {text!r}", found, 20, 0.2)


class Units(unittest.TestCase):
    def setUp(self):
        self.stack = self.enterContext(contextlib.ExitStack())
        self.site = secured_cluster.Site(self.stack)

    def boot_alone(self):
        return nspawn.Host(self.stack, "meta1", self.site.folder).wait_booted()

    def secure(self, host, name):
        self.site.install(name, host.root / "etc/influxdb", int(host.shell("id -u influxdb")))

    def assert_stays_failed(self, host, text):
        host.shell("systemctl reset-failed")
        self.assertNotEqual(host.attempt("systemctl start influxd-meta").returncode, 0)
        state = unit_state(host)  # A unit that waits for its restart is "activating".
        self.assertEqual([state[key] for key in ("ActiveState", "ExecMainStatus", "NRestarts")], ["failed", "78", "0"])
        self.assertEqual(priorities(host, "influxd-meta", text), {ERROR})

    def assert_check_fails(self, host, text):
        checked = host.attempt(f"influxd-ctl check-config {CONFIG}")
        self.assertEqual(checked.returncode, 1, checked)
        self.assertIn(text, checked.stdout)

    def test_a_configuration_error_is_not_retried_and_check_config_predicts_it(self):
        host = self.boot_alone()
        self.assertEqual(unit_state(host)["ActiveState"], "inactive", "installation starts nothing")
        self.assert_stays_failed(host, "can be reached from other machines")
        self.assert_check_fails(host, "can be reached from other machines")
        self.assertEqual(host.attempt("runuser -u influxdb -- influxd-meta").returncode, 1, "the status for scripts")
        for damage, logged, predicted in (
                (f"echo 'lease-duration = 1 s' >>{CONFIG}", "parse config", "line 12"),
                ("chown root /etc/influxdb/meta1.key", "meta1.key\" cannot be read", "meta1.key\" cannot be read"),
                (f"chown root {CONFIG}; chgrp root {CONFIG}", "open: Permission denied",
                 "the file cannot be read: Permission denied"),
                (f"install -d /srv/meta; sed -i s,/var/lib/influxdb/,/srv/, {CONFIG}", "Permission denied",
                 "dir \"/srv/meta\" cannot be written")):
            with self.subTest(damage):
                self.secure(host, "meta1")
                host.shell(damage)
                self.assert_stays_failed(host, logged)
                self.assert_check_fails(host, predicted)
        self.secure(host, "meta1")
        host.shell("echo INFLUXD_META_OPTIONS=-no-such-flag >/etc/default/influxd-meta")
        self.assert_stays_failed(host, "no-such-flag")

    def test_the_server_is_supervised(self):
        host = self.boot_alone()
        self.assertFalse((host.root / "bin/kill").exists(), "procps is installed")
        self.secure(host, "meta1")
        # The unit must allow a meta directory in any place.
        host.shell(f"install -d -o influxdb /srv/meta; sed -i s,/var/lib/influxdb/,/srv/, {CONFIG}; "
                   f"echo 'no-such-key = 1' >>{CONFIG}")
        host.shell("systemctl enable --now influxd-meta; systemctl reload influxd-meta")
        self.assertEqual(priorities(host, "influxd-meta", "Reloaded the certificate"), {INFO})
        self.assertEqual(priorities(host, "influxd-meta", "no-such-key"), {WARNING})
        self.assertNotRegex(host.shell("journalctl --output cat --identifier influxd-meta"), r"(?m)^<\d>")
        # systemd skips protections that the machine lacks, and the other tests would then prove nothing about them.
        process = f"/proc/{unit_state(host)['MainPID']}"
        self.assertRegex(host.shell(f"cat {process}/status"), r"CapBnd:\s+0+\n")
        self.assertRegex(host.shell(f"cat {process}/mountinfo"), r" /etc ro,")
        # A busy port may become free, so it is retried, as a crash is.
        host.shell("systemctl stop influxd-meta")
        self.assertEqual(unit_state(host)["Result"], "success")
        host.shell("systemd-run --unit holder systemd-socket-activate --listen 8089 true")
        pc.wait_for("the port is taken", lambda: ":1F99 " in host.shell("cat /proc/net/tcp*"), 20, 0.1)
        self.assertNotEqual(host.attempt("systemctl start influxd-meta").returncode, 0)
        host.shell("systemctl stop holder")
        pc.wait_for("the server starts", lambda: unit_state(host)["ActiveState"] == "active", 30, 0.2)
        first = unit_state(host)["MainPID"]
        host.shell(f"kill -KILL {first}")
        pc.wait_for("it is restarted", lambda: unit_state(host)["MainPID"] not in (first, "0"), 30, 0.2)
        for unit in ("influxd-meta", "influxd-backup"):
            report = host.shell(f"systemd-analyze security --no-pager {unit}.service").splitlines()[-1]
            print(report, file=sys.stderr)
            self.assertLess(float(re.search(r": (\d+\.\d)", report)[1]), 3, report)

    def test_a_secured_cluster_is_upgraded_and_backed_up_by_the_timer(self):
        hosts = [nspawn.Host(self.stack, name, self.site.folder, self.site.namespace(name)) for name in SERVERS]
        check, start = secured_cluster.manual("install.md", "Start a server")
        for name, host in zip(SERVERS, hosts, strict=True):
            self.secure(host.wait_booted(), name)
            self.assertEqual(host.shell(check), f"{CONFIG}: good\n")
            host.shell(start)
        self.site.form_and_write(hosts[0].shell)
        for host in hosts:
            before = unit_state(host)["MainPID"]
            host.shell("dpkg --install /packages/*.deb")
            pc.wait_for("it is restarted", lambda: unit_state(host)["MainPID"] not in (before, "0"), 30, 0.2)
            pc.wait_for("it is healthy", lambda: not host.attempt("influxd-ctl health", TOOL_VARIABLES).returncode, 60)
        self.assertEqual(self.site.data.count("db"), POINTS)
        self.back_up_by_the_timer(hosts[0])
        self.site.check_backup(hosts[0].shell)
        hosts[2].shell("dpkg --remove almanac-meta")
        self.assertEqual(unit_state(hosts[2])["ActiveState"], "inactive")
        hosts[0].shell("dpkg --remove almanac-ctl")
        hosts[0].shell("test ! -L /etc/systemd/system/timers.target.wants/influxd-backup.timer")
        self.assertEqual(unit_state(hosts[0], "influxd-backup.timer")["ActiveState"], "inactive")

    def back_up_by_the_timer(self, host):
        (host.root / "etc/default/influxd-backup").write_text(
            secured_cluster.manual("backup.md", "Schedule daily backups")[0].replace(
                'CTL_OPTIONS="', 'CTL_OPTIONS="-bind-tls -ca-file /etc/influxdb/authority.pem '))
        self.assertNotEqual(host.attempt("systemctl start influxd-backup.service").returncode, 0)
        self.assertEqual(priorities(host, "influxd-ctl", "internal.secret"), {ERROR})
        host.shell(f"echo {SECRET} | install -m 0600 -o influxdb /dev/stdin /etc/influxdb/internal.secret")
        # The timer makes up for a run that it has missed; only its random delay is removed.
        host.shell("mkdir -p /etc/systemd/system/influxd-backup.timer.d /var/lib/systemd/timers; "
                   "printf '[Timer]\\nRandomizedDelaySec=0\\n' >/etc/systemd/system/influxd-backup.timer.d/now.conf; "
                   f"touch -d @{int(time.time()) - 2 * 86400} /var/lib/systemd/timers/stamp-influxd-backup.timer; "
                   "systemctl daemon-reload; systemctl reset-failed; systemctl enable --now influxd-backup.timer")
        self.assertEqual(priorities(host, "influxd-ctl", "Backed up to"), {INFO})
        pc.wait_for("the backup ends", lambda: unit_state(host, "influxd-backup")["ActiveState"] == "inactive", 30, 0.2)


if __name__ == "__main__":
    nspawn.main()

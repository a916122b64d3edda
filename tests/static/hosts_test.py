# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The static packages under a real systemd: the upgrade from dynamic ones, and the RPMs with Debian's rpm.

ALMANAC_PACKAGES names the dynamic packages, such as an earlier release's. The default is this release's.
"""
import contextlib
import itertools
import os
import shutil
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import harness
import nspawn
import process_cluster as pc
import secured_cluster
from scratch_root import run
from secured_cluster import SERVERS, TOOL_VARIABLES
from systemd_test import CONFIG, unit_state

DIST = Path(harness.ROOT, "build/dist")
# Debian's packages are not in rpm's database, so this one stands for them.
SYSTEM = "Provides: /bin/sh /usr/sbin/useradd /usr/sbin/groupadd coreutils nftables iproute\n%description\n%files\n"
REFERENCE = f"""%description
%install
mkdir -p %buildroot/var/lib/influxdb %buildroot/usr/share/man
for path in /usr/bin/influxd /usr/bin/influxd-meta /usr/bin/influxd-ctl {CONFIG}; do
  echo reference | install -D /dev/stdin %buildroot$path
done
%files
/usr/bin/*
%dir /var/lib/influxdb
%dir /usr/share/man
%config(noreplace) {CONFIG}
"""


class Hosts(unittest.TestCase):
    def setUp(self):
        self.stack = self.enterContext(contextlib.ExitStack())
        self.site = secured_cluster.Site(self.stack)

    def boot(self, name="meta1"):
        host = nspawn.Host(self.stack, name, self.site.folder, self.site.namespace(name)).wait_booted()
        shutil.copytree(DIST / "static/amd64", host.root / "static")
        return host

    def start_server(self, host, name="meta1"):
        self.site.install(name, host.root / "etc/influxdb", int(host.shell("id -u influxdb")))
        host.shell("systemctl enable --now influxd-meta")

    def upgrade(self, host, command):
        before = unit_state(host)["MainPID"]
        host.shell(command)
        pc.wait_for("the server is restarted", lambda: (state := unit_state(host))["MainPID"] != before
                    and state["ActiveState"] == "active", 60, 0.3)
        self.assertNotIn(".so", host.shell(f"cat /proc/{unit_state(host)['MainPID']}/maps"))

    def install_stand_in(self, host, name, spec):
        (host.root / "a.spec").write_text(f"Name: {name}\nVersion: 1\nRelease: 1\nSummary: -\nLicense: MIT\n{spec}")
        host.shell(f"rpmbuild -bb -D '__os_install_post %nil' /a.spec; rpm -i /root/rpmbuild/RPMS/*/{name}-1-1.*")

    def test_a_secured_cluster_is_upgraded_under_writes(self):
        hosts = [self.boot(name) for name in SERVERS]
        for name, host in zip(SERVERS, hosts, strict=True):
            host.shell("dpkg --install /packages/*.deb")
            self.start_server(host, name)
        self.site.form_and_write(hosts[0].shell)
        done = threading.Event()

        def write():
            for count in itertools.count():
                if done.wait(0.05):
                    return count
                # Every tenth point needs a new shard group from the servers.
                self.site.data.write("db", f"during v=1 {time.time_ns() - count // 10 * 7 * 86400 * 10**9}")
        with ThreadPoolExecutor() as pool:
            written = pool.submit(write)
            try:
                for host in reversed(hosts):
                    self.upgrade(host, "apt-get install -y --reinstall --allow-downgrades /static/*.deb")
                    pc.wait_for("it is healthy",
                                lambda: not host.attempt("influxd-ctl health", TOOL_VARIABLES).returncode, 60, 0.3)
            finally:
                done.set()
        self.assertGreater(written.result(), 20)
        self.assertEqual(self.site.data.count("db", "during"), written.result())

    def test_the_rpms_are_installed_upgraded_and_removed(self):
        host = self.boot()
        self.install_stand_in(host, "system", SYSTEM)
        host.shell("! id influxdb && rpm -i /static/*.rpm && rpm -V almanac-{meta,ctl,gateway}")
        self.assertEqual(host.shell(f"stat -c '%U:%G %a' {CONFIG} /var/lib/influxdb/meta"),
                         "root:influxdb 640\ninfluxdb:influxdb 700\n")
        for unit in ("influxd-meta", "influxd-gateway", "influxd-backup.timer"):
            state = unit_state(host, unit)
            self.assertEqual((state["ActiveState"], state["UnitFileState"]), ("inactive", "disabled"))
        self.start_server(host)
        host.shell("influxd-ctl add-meta meta1:8091; systemctl enable influxd-backup.timer", TOOL_VARIABLES)
        edited, identity = host.shell(f"cat {CONFIG}"), host.shell("cat /var/lib/influxdb/meta/node.json")
        (host.root / "newer").mkdir()
        run(Path(harness.ROOT, "scripts/pack_rpms"), host.root / "static", "999", host.root / "newer")
        self.upgrade(host, "rpm -U /newer/*.rpm")
        self.assertEqual(host.shell(f"cat {CONFIG}"), edited)
        self.assertEqual(host.shell("systemctl is-enabled influxd-meta influxd-backup.timer"), "enabled\nenabled\n")
        host.shell("rpm -e almanac-{meta,ctl,gateway}")
        self.assertEqual(unit_state(host)["ActiveState"], "inactive")
        self.assertEqual(host.shell("find /usr /etc/systemd -name '*almanac*' -o -name '*influxd*'"), "")
        self.assertEqual(host.shell(f"cat {CONFIG}.rpmsave /var/lib/influxdb/meta/node.json"), edited + identity)

    def test_only_the_gateways_rpm_goes_beside_the_references(self):
        host = self.boot()
        self.install_stand_in(host, "system", SYSTEM)
        self.install_stand_in(host, "influxdb-cluster", REFERENCE)
        for part in ("meta", "ctl"):
            self.assertIn("influxdb-cluster conflicts with", host.attempt(f"rpm -i /static/*-{part}-*.rpm").stderr)
        host.shell("rpm -i /static/almanac-gateway-*.rpm; getent group influxd-gateway; influxd-gateway version")
        host.shell("rpm -V influxdb-cluster; rpm -e almanac-gateway; rpm -V influxdb-cluster")
        host.shell(f"echo '# edited' >{CONFIG}; echo state >/var/lib/influxdb/raft.db")
        host.shell("cd /static\n" + secured_cluster.manual("install.md", "RPMs beside the reference's")[0])
        self.assertEqual(host.shell(f"cat {CONFIG} /var/lib/influxdb/raft.db"), "# edited\nstate\n")


if __name__ == "__main__":
    os.environ.setdefault("ALMANAC_PACKAGES", str(DIST))
    # The hosts have no network, so they get the dynamic packages' dependencies now.
    nspawn.main(f"{nspawn.INSTALL} rpm; for file in /packages/*.deb; do "
                'apt-get -q satisfy -y --no-install-recommends "$(dpkg-deb --field "$file" Depends)"; done')

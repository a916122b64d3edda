# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Runs the playbooks on hosts that are not new, and replaces hosts while a client writes and counts.

If ALMANAC_PACKAGES names a release with static packages, the new admin host and one new cluster host run Debian 13.
ALMANAC_HOST_PYTHON may name the prefix of another Python, such as 3.10, for one host.
"""
import contextlib
import os
import re
import shutil
import sys
import tempfile
from pathlib import Path

import ansible_kit as kit
import nspawn
import port_kit
import production_test as production
from ansible_kit import Traffic, pc, repeating, run, stopped

THREE, BALANCERS = "db1 db2 db3", "db1 db2"
MOVING_ADDRESS, NEW_ADDRESS = "10.99.0.100", "10.99.0.50"
STATIC = next(Path(os.environ.get("ALMANAC_PACKAGES", "/nonexistent")).glob("static/amd64"), None)
NEWER_IMAGE = "trixie" if STATIC else "root"
OTHER_SITE = r"""apt-get install -y haproxy
printf '%s\n' 'frontend shop' 'bind :8000' 'http-request return status 200' >/etc/haproxy/shop.cfg
echo 'EXTRAOPTS="-f /etc/haproxy/shop.cfg"' >>/etc/default/haproxy
systemctl restart haproxy"""
SINGLE_NODE = """apt-get install -y --no-install-recommends influxdb
curl -fsS --retry 8 --retry-connrefused localhost:8086/query -d 'q=CREATE DATABASE old'
curl -fsS localhost:8086/write?db=old -d 'counted v=1i'"""


def add_debian_13(root):
    if not STATIC:
        print("Debian 13 is left out, because ALMANAC_PACKAGES names no release with static packages", file=sys.stderr)
        return
    nspawn.make_root(newer := root.with_name(NEWER_IMAGE), "", kit.HOST_SETUP, "trixie", str(STATIC))
    run("cp", "-a", root / "root/.ssh", newer / "root")
    run("cp", "-a", *root.glob("etc/ssh/ssh_host_*"), newer / "etc/ssh")


class UsedHosts(kit.SiteTest):
    def test_hosts_are_reused_replaced_and_retired(self):
        for stage in (self.prepare, self.refuse_a_single_node, self.install, self.drop_users,
                      self.refuse_a_failing_backend, self.accept_a_disabled_backend, self.replace_a_host,
                      self.reinstall_a_system, self.replace_the_admin_host, self.retire_one_of_three):
            print(stage.__name__, file=sys.stderr)
            stage()

    def prepare(self):
        self.stack = self.enterContext(contextlib.ExitStack())
        self.boot(self.stack, ["admin", *THREE.split()])
        self.supply_downloads()
        if STATIC:
            shutil.copytree(STATIC, self.files / "release/static/amd64")
        if python := os.environ.get("ALMANAC_HOST_PYTHON"):
            run("cp", "-a", python, self.hosts["db1"].root / "opt/python")
            self.hosts["db1"].shell("echo /opt/python/lib >/etc/ld.so.conf.d/python.conf; ldconfig\n"
                                    "cd /opt/python/lib/python3.*/site-packages; rm -rf ./*\n"
                                    "echo /usr/lib/python3/dist-packages >debian.pth")
            (self.files / "host_vars").mkdir()
            (self.files / "host_vars/db1.yml").write_text("ansible_python_interpreter: /opt/python/bin/python3")
        self.follow("Steps", slice(1))
        self.write_inventory(THREE, THREE, BALANCERS, almanac_certificate_names=["influx.test", MOVING_ADDRESS])

    @contextlib.contextmanager
    def under_traffic(self):
        with repeating(self.traffic.count_and_write, 0.5):
            yield
        print(f"{self.traffic.written} writes and counts so far", file=sys.stderr)

    def renew(self, name, image="root"):
        """Cuts a host's power, and boots an empty one in its network."""
        old = self.hosts[name]
        old.power_off()
        folder = Path(self.stack.enter_context(tempfile.TemporaryDirectory(prefix="almanac-site-", dir="/tmp")))
        self.hosts[name] = nspawn.Host(self.stack, name, folder, old.namespace, image).wait_booted()
        return old, self.hosts[name]

    def wait_for_ok(self):
        pc.wait_for("the status is ok", lambda: not self.admin.attempt("influxd-ctl status").returncode, 900, 5)

    def refuse_a_single_node(self):
        host, refusal = self.hosts["db3"], "db3: it has run a single InfluxDB.*apt purge.*move_from_single_node.md"
        host.shell(SINGLE_NODE)
        self.hosts["db2"].shell("""sed -i.kept 's/^ID=.*/ID="rocky"/' /usr/lib/os-release""")
        with self.unchanged():
            self.play(failure=refusal)
        self.assertRegex(self.output(), "db2: it runs .* production_shell.md")
        self.hosts["db2"].shell("mv /usr/lib/os-release{.kept,}")
        host.shell("systemctl stop influxdb; mv /etc/influxdb/influxdb.conf /root")
        with self.unchanged():
            self.play(failure=refusal)
        self.assertEqual(list(self.files.glob("*.secret")), [])
        production.follow("move_from_single_node.md", host, {}, "Reuse the old host")
        host.shell("test -d /var/lib/influxdb-single/data/old")

    def install(self):
        self.hosts["db2"].shell(OTHER_SITE)
        self.hosts["db1"].shell("mkdir /var/lib/influxdb; mount -t tmpfs -o size=2G,mode=755 disk /var/lib/influxdb\n"
                                f"ip address add {MOVING_ADDRESS}/24 dev eth0")
        self.play()
        self.admin.shell("curl -fsS db2:8000")
        self.traffic = Traffic(self.admin, [MOVING_ADDRESS], 9086, "admin")
        # The playbook's own write has already placed a shard, on any two hosts.
        self.admin.shell("influxd-ctl placement -db telegraf -on db2:8088,db3:8088 together\n"
                         "influxd-ctl rebalance -db telegraf -y -wait 170s")
        self.assertEqual([disk for disk in self.ask("show -v")["disks"] if "size" not in disk], [])

    def drop_users(self):
        for name in ("reader", "almanac"):
            self.client("admin").query(f"DROP USER {name}", "db1")
        with self.under_traffic():
            self.assertEqual(self.play(failure="the user almanac was dropped"), [])
            self.admin.shell(re.search("run `(openssl.*?)`", self.output())[1])
            self.assertEqual(len(stopped(self.play())), 3)
            self.assert_printed("the user reader was dropped, and stays absent")
            self.assertNotIn("node-labels", self.output())
            self.assertEqual(self.client("reader").post("db1", "/query", q="SHOW DATABASES")[0], 401)
            self.admin.shell("cd /root/cluster; mv almanac.secret right; openssl rand -hex 32 >almanac.secret")
            with self.unchanged():
                self.play(failure="the user almanac cannot log in")
            self.admin.shell("cd /root/cluster; mv right almanac.secret; openssl rand -hex 32 >reader.secret")

    def refuse_a_failing_backend(self):
        self.hosts["db2"].shell("nft 'table ip wall { chain out { type filter hook output priority 0; "
                                "meta skuid haproxy ip daddr db3 tcp dport 8086 reject; }; }'")
        self.admin.shell("systemctl disable --now influxd-backup.timer")
        self.play(failure="db2: HAProxy's check of data/db3:8088 at .* fails")
        self.admin.shell("systemctl is-active influxd-backup.timer")
        self.assertTrue(self.client("reader").query("SELECT count(v) FROM telegraf..counted", "db1"))

    def accept_a_disabled_backend(self):
        def tell_haproxy(verb):
            self.hosts["db2"].shell("python3 -c \"import socket; link = socket.socket(socket.AF_UNIX); "
                                    "link.connect('/run/haproxy-influxdb.sock'); "
                                    f"link.sendall(b'{verb} server data/db3:8088\\n'); link.recv(99)\"")
        tell_haproxy("disable")
        self.play()
        self.hosts["db2"].shell("nft delete table ip wall")
        tell_haproxy("enable")
        self.wait_for_ok()

    def replace_a_host(self):
        """The power goes between two requests, because no cluster can save one that the dead host had begun."""
        self.assertIn("db3:8088", self.admin.shell("influxd-ctl show-shards | grep telegraf"))
        self.hosts["db3"].power_off()
        with self.under_traffic():
            _, host = self.renew("db3", NEWER_IMAGE)
            host.shell(f"ip -4 address flush dev eth0; ip address add {NEW_ADDRESS}/24 dev eth0")
            names = re.sub(r"\S+ db3", f"{NEW_ADDRESS} db3", Path("/etc/hosts").read_text())
            # This process has its own /etc/hosts too.
            for root in (Path("/"), *(each.root for each in self.hosts.values())):
                with open(root / "etc/hosts", "r+") as file:
                    file.write(names)
            with self.unchanged("db1", "db2"):
                output = self.follow("Replace it with Ansible", page="dead_host.md")
            self.assertEqual(output.count(f"now has the address {NEW_ADDRESS} for db3"), 2)
            self.wait_for_ok()
        self.assertEqual(self.members(), [THREE, THREE])
        self.assertIn("db3:8088", self.admin.shell("influxd-ctl show-shards | grep telegraf"))
        self.assertEqual("libc.so" in host.attempt("ldd /usr/bin/influxd-meta").stdout, not STATIC)
        self.assertIn("libc.so", self.hosts["db1"].shell("ldd /usr/bin/influxd-meta"))
        self.assert_gateways("db3")
        self.assertFalse(port_kit.is_open("db3"))
        self.assertNotIn("10.99.0.4 ", self.hosts["db1"].shell("nft list table inet almanac_firewall"))

    def reinstall_a_system(self):
        """Meanwhile the refilled node has the only running replica. The disk has lost its meta directory."""
        uid = self.hosts["db2"].shell("id -u influxdb").strip()
        self.hosts["db2"].power_off()
        with self.under_traffic():
            old, host = self.renew("db2", NEWER_IMAGE)
            run("cp", "-a", old.root / "var/lib/influxdb", host.root / "var/lib")
            host.shell(f"rm -r /var/lib/influxdb/meta; useradd --system --non-unique --uid {uid} other\n{OTHER_SITE}")
            self.play()
            self.assertEqual(host.shell("find /var/lib/influxdb ! -user influxdb"), "")
            self.wait_for_ok()

    def replace_the_admin_host(self):
        old, self.admin = self.renew("admin", NEWER_IMAGE)
        self.files = self.admin.root / "root/cluster"
        for path in ("root/cluster", "etc/default/influxd-backup", "var/backups/influxdb"):
            run("cp", "-a", old.root / path, self.admin.root / path)
        with self.under_traffic(), self.unchanged(*THREE.split()):
            self.follow("Steps", slice(0, 3, 2))
        self.admin.shell("systemctl is-active influxd-backup.timer; influxd-ctl backup -verify /var/backups/influxdb")

    def retire_one_of_three(self):
        host = self.hosts["db2"]
        with self.under_traffic(), repeating(lambda: self.admin.shell("curl -fsS db2:8000"), 1):
            for _ in range(2):
                self.play("retire", "-e", "almanac_retire=db2")
                self.assert_printed("keeps a meta server only on db1 and db3")
        self.assertEqual(self.members(), ["db1 db3", "db1 db3"])
        self.assert_no_secret(host.shell("grep -rhI '' /etc/{influxdb,haproxy,default,systemd} /var/lib/influxdb"))
        self.assertEqual(host.shell("ss -Hlt sport 9086; systemctl restart haproxy; curl -fsS localhost:8000"), "")


if __name__ == "__main__":
    production.main(kit.SETUP, add_debian_13)

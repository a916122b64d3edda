# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""What a stranger gets from the smallest inventory of docs/production.md, and what `site` does to close port 8088.

Its hosts are made from an empty Debian in each run. production_test.py checks the rules themselves, which the shell
steps share.
"""
import contextlib
import re
import sys
import time

import ansible_kit as kit
import port_kit as ports
import production_test as production
from ansible_kit import pc
from nspawn import network

THREE, BALANCERS = "db1 db2 db3", "db1 db2"
SECOND_ADDRESS = "10.99.0.66"


class Defaults(kit.SiteTest):
    def test_only_the_cluster_reaches_port_8088(self):
        self.boot(self.enterContext(contextlib.ExitStack()), ["admin", *THREE.split()])
        self.supply_downloads()
        self.follow("Steps", slice(2))
        for stage in (self.refuse_unfit_hosts, self.take_the_rules_back, self.install, self.guard_prometheus,
                      self.keep_an_unlisted_member, self.trust_a_stranger, self.turn_the_rules_off):
            print(time.strftime("%T"), stage.__name__, file=sys.stderr)
            stage()

    def open_hosts(self):
        return " ".join(filter(ports.is_open, THREE.split()))

    def refuse_unfit_hosts(self):
        with self.unchanged(), ports.with_a_leased_address(self.hosts["db2"]):
            self.play(failure="db2 has the dynamic address 10.99.0.3.* add 10.99.0.0/24 to almanac_trusted_networks")
            with ports.with_an_old_kernel(self.hosts["db3"]):
                trusted = ("-e", "almanac_trusted_networks=10.99.0.0/24")
                self.play("site", *trusted, failure="db3: it cannot load the rules .* almanac_firewall: false")
                self.play("site", "--check", "-e", "almanac_firewall=false")
        self.assertEqual(list(self.files.glob("*.secret")), [])

    def take_the_rules_back(self):
        with ports.translated(self.hosts["db2"]):
            self.play(failure="(?s)taken back.*almanac_trusted_networks.*db2: cannot connect to db1:8088")
        for name in THREE.split():
            self.assertEqual(self.hosts[name].shell("nft list ruleset; ss -Hlt sport 8088\n"
                                                    "find /etc /usr/local -name 'almanac-[fs]*'"), "")

    def install(self):
        self.hosts["db3"].shell(f"ip address add {SECOND_ADDRESS}/24 dev eth0")
        self.assertNotIn("WARNING: port 8088", self.follow("Steps"))
        self.assertEqual(self.open_hosts(), "")
        self.hosts["db3"].shell("grep -x 'index-version = .tsi1.' /etc/influxdb/influxdb.conf")
        self.hosts["db3"].shell(f"python3 -c 'import socket; socket.create_connection((\"db1\", 8088), 10, "
                                f"(\"{SECOND_ADDRESS}\", 0))'")
        with self.subTest("every port and route"):
            ports.check_access(self.hosts, self.admin, [(name, 9086) for name in BALANCERS.split()])

    def guard_prometheus(self):
        for _ in range(2):
            self.set_up_prometheus()
        pc.wait_for("Prometheus scrapes all targets", lambda: self.ask_prometheus("up") == 5 * [1], 120, 2)
        for path in ("/api/v1/query?query=up", "/api/v1/status/config", "/metrics", "/graph"):
            self.assertEqual(pc.request("admin:9090", "GET", path)[0], 401)
        self.admin.shell("systemctl stop prometheus prometheus-alertmanager")

    def keep_an_unlisted_member(self):
        self.write_inventory("db1 db2", "db1 db2", BALANCERS)
        with self.unchanged():
            self.assertEqual(self.play(), [])
        self.hosts["db1"].shell(f"nft list table inet almanac_firewall | grep -w {SECOND_ADDRESS}")

    def trust_a_stranger(self):
        """The second run would end the trust in db2's translated address."""
        with ports.translated(self.hosts["db2"]):
            self.write_inventory(THREE, THREE, BALANCERS, almanac_trusted_networks=[ports.SPARE_ADDRESS])
            self.play()
            self.write_inventory(THREE, THREE, BALANCERS)
            self.play(failure="taken back")
            self.assertEqual(self.open_hosts(), "")
            self.hosts["db2"].shell("timeout 10 bash -c ': </dev/tcp/db1/8088'")
        self.write_inventory(THREE, THREE, BALANCERS, almanac_trusted_networks=[network.BRIDGE_ADDRESS])
        with self.unchanged():
            self.play()
        self.assertEqual(self.open_hosts(), THREE)

    def turn_the_rules_off(self):
        self.write_inventory(THREE, THREE, BALANCERS, almanac_firewall=False)
        self.assertEqual(len(re.findall("admits every host", "".join(self.play()))), 3)
        self.assert_printed("WARNING: port 8088")
        self.hosts["db3"].shell("systemctl restart influxdb")
        self.assertNotIn("almanac_firewall", self.hosts["db3"].shell("nft list tables"))


if __name__ == "__main__":
    production.main(kit.MINIMAL_SETUP, is_prepared=False)

#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Runs docs/production_shell.md as written, on hosts with systemd and SSH, and then checks the cluster that it leaves.

ALMANAC_DATA_NODE must name influxd. ALMANAC_TELEGRAF may name Telegraf; otherwise a script stands in for it.
"""
import contextlib
import json
import os
import shutil
import sys
import tempfile
import unittest
from pathlib import Path

import nspawn
import port_kit as ports
from nspawn import network, pc
from secured_cluster import data_node, private_hosts, shell_blocks

METAS, DATAS = ("meta1", "meta2", "meta3"), ("data1", "data2")
BALANCER, LATER = "lb", "data3"
EXAMPLES = "/usr/share/almanac/examples"
CONFIG = "/etc/influxdb/influxdb.conf"
CURL = "cd /root/cluster; curl -sS --cacert authority.pem"

#: What the page requires of its hosts. They have no route out, so the packages' dependencies are installed too.
REQUIRED = f"""
{nspawn.INSTALL} openssh-server
for package in /packages/*.deb; do
  depends=$(dpkg-deb --field "$package" Depends)
  [ -z "$depends" ] || apt-get -q satisfy -y --no-install-recommends "$depends"
done
ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
cp /root/.ssh/id_ed25519.pub /root/.ssh/authorized_keys
echo "* $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >/root/.ssh/known_hosts
"""
#: For tests that use these programs themselves, on any host.
SETUP = f"{REQUIRED}{nspawn.INSTALL} openssl curl haproxy python3\n"

#: What Telegraf's package would create.
TELEGRAF_SETUP = """
useradd --system telegraf
mkdir /etc/telegraf
printf '%s\\n' '[Service]' User=telegraf LimitMEMLOCK=8M \\
  'ExecStart=/usr/bin/telegraf --config /etc/telegraf/telegraf.conf' >/etc/systemd/system/telegraf.service
"""


def boot(stack, names):
    folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="almanac-site-", dir="/tmp")))
    places = stack.enter_context(network.Network(len(names)))
    stack.enter_context(private_hosts())([(places.address(at), name) for at, name in enumerate(names)])
    hosts = {name: nspawn.Host(stack, name, folder, places.namespace(at)) for at, name in enumerate(names)}
    for host in hosts.values():
        host.wait_booted()
    return hosts


def supply_telegraf(admin):
    telegraf = os.environ.get("ALMANAC_TELEGRAF") or Path(__file__).with_name("telegraf_stand_in.sh")
    print(f"telegraf: {telegraf}", file=sys.stderr)
    shutil.copy(telegraf, admin.root / "usr/bin/telegraf")
    admin.shell(TELEGRAF_SETUP)


def supply_downloads(admin):
    supply_telegraf(admin)
    admin.shell("mkdir /root/cluster; cp /packages/*.deb /root/cluster")
    shutil.copy(data_node.real_program().path, admin.root / "root/cluster/influxd")


def follow(page, admin, hosts, heading="Steps"):
    """Runs the steps of a manual page on `admin`, and returns the output of each block."""
    text = shell_blocks.with_borrowed_steps((shell_blocks.ROOT / "docs" / page).read_text())
    blocks = shell_blocks.extract(text, heading)
    with shell_blocks.shell({}) as shell:
        try:
            outputs = shell.run(blocks, timeout=600, prefix=admin.prefix())
        except AssertionError:
            for host in hosts.values():
                print(host.attempt("journalctl --unit 'influx*' --lines 15").stdout, file=sys.stderr)
            raise
    print(outputs[-1], file=sys.stderr)
    return outputs


def main(setup=SETUP, extend=None, is_prepared=True):
    if not data_node.real_program():
        print(f"skipped: set {data_node.VARIABLE} to the path of influxd")
        sys.exit(77)
    nspawn.main(setup, extend, is_prepared)


class Production(unittest.TestCase):
    ADMIN = "admin"

    @classmethod
    def setUpClass(cls):
        names = sorted({cls.ADMIN, *METAS, *DATAS, BALANCER, LATER})
        cls.hosts = boot(cls.enterClassContext(contextlib.ExitStack()), names)
        cls.admin = cls.hosts[cls.ADMIN]
        supply_downloads(cls.admin)
        cls.outputs = follow("production_shell.md", cls.admin, cls.hosts)

    def query(self, node, statement):
        response = self.admin.shell(f'{CURL} --fail --user "admin:$(cat admin.secret)" https://{node}:8086/query '
                                    '--data-urlencode "q=$STATEMENT"', {"STATEMENT": statement})
        return json.loads(response)["results"][0]

    def count(self, node, database="telegraf"):
        series = self.query(node, f"SELECT count(used) FROM {database}..mem").get("series")
        return series[0]["values"][0][1] if series else 0

    def http_status(self, request):
        return int(self.admin.shell(f"{CURL} -o /dev/null -w '%{{http_code}}' {request}"))

    def wait_for_ok(self):
        pc.wait_for("the status is ok", lambda: not self.admin.attempt("influxd-ctl status").returncode, 120, 1)

    def assert_gateway(self, name):
        self.hosts[name].shell("systemctl is-active influxd-gateway-refusal.socket\n"
                               "systemctl is-enabled influxd-gateway")
        pc.wait_for(f"{name} has a verdict", lambda: "\nalmanac_gateway_has_verdict 1" in self.admin.shell(
            f"{CURL} https://{name}:8088/metrics"), 30, 0.5)

    def test_the_last_step_reports_ok_and_omits_no_check(self):
        self.assertRegex(self.outputs[-1], r"^OK")
        self.assertNotIn("Not checked", self.outputs[-1])

    def test_each_gateway_has_the_refusal_and_reaches_the_leader(self):
        for name in DATAS:
            self.assert_gateway(name)

    def test_the_load_balancer_serves_queries(self):
        pc.wait_for("a query through the load balancer counts points", lambda: self.count(BALANCER) > 0, 30, 0.5)

    def test_a_command_that_names_a_server_keeps_the_profile(self):
        self.assertIn("data2:8088", self.admin.shell("influxd-ctl -bind meta2:8091 show"))

    def test_a_data_node_is_added_later_and_retired(self):
        def balanced():
            return self.hosts[BALANCER].shell("systemctl is-active haproxy; grep '^  server' /etc/haproxy/influxdb.cfg")
        before = balanced()
        # With Flux, the node's TCP port opens long before it responds.
        self.hosts["data1"].shell(r"sed -i.kept 's/^\[http\]/&\n  flux-enabled = true/; s/tsi1/inmem/' " + CONFIG)
        follow("production_shell.md", self.admin, self.hosts, "Add a data node later")
        self.hosts["data1"].shell(f"cat {CONFIG}.kept >{CONFIG}")
        self.hosts[LATER].shell(f"grep 'index-version = .inmem' {CONFIG}")
        self.assertEqual((ports.is_open(LATER), ports.admits("data1", self.hosts[LATER])), (False, True))
        self.assertIn("server data3:8088 data3:8086 verifyhost data3\n", balanced())
        pc.wait_for("a query through the new node counts points", lambda: self.count(LATER) > 0, 30, 0.5)
        self.assert_gateway(LATER)
        self.wait_for_ok()
        follow("production_shell.md", self.admin, self.hosts, "Retire a data node")
        self.assertNotIn(LATER, self.admin.shell("influxd-ctl show"))
        self.assertFalse(ports.admits("data1", self.hosts[LATER]))
        self.assertEqual((balanced(), self.hosts[LATER].attempt("systemctl is-active influxdb").stdout),
                         (before, "inactive\n"))
        self.wait_for_ok()

    def test_each_caller_gets_only_what_it_was_granted(self):
        ports.check_access({name: host for name, host in self.hosts.items() if name != LATER}, self.admin)
        self.assertEqual(self.http_status('--user "telegraf:$(cat telegraf.secret)" https://data1:8086/query '
                                          "-d 'q=SELECT * FROM telegraf..mem'"), 403)

    def close_port(self, failure=""):
        if not failure:
            return follow("production_shell.md", self.admin, self.hosts, "Close port 8088")[0]
        with self.assertRaisesRegex(AssertionError, failure):
            follow("production_shell.md", self.admin, {}, "Close port 8088")

    def test_port_8088_admits_all_addresses_of_members_and_the_trusted_ones(self):
        server, trusted = self.hosts["meta2"], self.admin.root / "etc/almanac-trusted-networks"
        self.assertEqual(self.close_port(), "")
        with ports.with_an_old_kernel(self.hosts["data2"]):
            self.close_port("data2 cannot load the rules.* your own firewall .* 10.99.0.")
        with ports.with_a_leased_address(server):
            self.close_port("meta2 has the dynamic address")
            trusted.write_text(f"{network.BRIDGE_ADDRESS}  # backups\n{ports.SPARE_ADDRESS}/32\n")
            self.close_port()
        self.assertEqual(list(map(ports.is_open, DATAS)), [True, True])
        trusted.unlink()
        with ports.translated(server):
            self.close_port("the rules shut meta2 out")
            self.assertEqual([ports.admits(name, server) for name in DATAS], [True, True])
        server.shell(f"ip address add {ports.SPARE_ADDRESS}/24 dev eth0")
        self.close_port()
        self.assertTrue(ports.admits("data1", server, ports.SPARE_ADDRESS))
        server.shell(f"ip address delete {ports.SPARE_ADDRESS}/24 dev eth0")
        self.close_port()
        self.assertEqual([*map(ports.is_open, DATAS), ports.admits("data1", self.hosts[BALANCER])], 3 * [False])

    def test_close_port_runs_on_a_data_host_as_in_a_migration(self):
        self.admin.shell(f"scp -r {EXAMPLES}/firewall data1:; influxd-ctl show | ssh data1 firewall/close-port")
        self.assertEqual([ports.admits("data1", self.hosts[name]) for name in ("data2", "meta3", BALANCER)],
                         [True, True, False])
        self.close_port()

    def test_close_port_admits_a_member_that_is_down(self):
        server = self.hosts["meta3"]
        server.shell("systemctl stop ssh")
        self.close_port("cannot reach meta3 by SSH; no rule has changed")
        server.shell("systemctl stop influxd-meta")
        self.assertIn("meta3 is down", self.close_port())
        server.shell("systemctl start ssh influxd-meta")
        self.assertTrue(ports.admits("data1", server))
        self.wait_for_ok()

    def test_a_node_needs_the_rules_only_to_start(self):
        host, show = self.hosts["data2"], "systemctl show -p InvocationID -p ActiveState influxdb influxd-gateway"
        before = host.shell(show)
        for verb, is_open in (("reload", False), ("restart", False), ("stop", True)):
            host.shell(f"systemctl {verb} almanac-firewall")
            self.assertEqual((host.shell(show), ports.is_open("data2")), (before, is_open))
        with ports.with_an_old_kernel(host):
            self.assertNotEqual(host.attempt("systemctl restart influxdb").returncode, 0)
            self.assertIn("its port 8088 would be open", host.shell("journalctl --sync; journalctl -u influxdb"))
        pc.wait_for("the node starts by itself",
                    lambda: not self.admin.attempt(f"{CURL} https://data2:8086/ping").returncode, 120, 1)
        self.assertFalse(ports.is_open("data2"))
        self.wait_for_ok()

    def test_saved_rules_load_again(self):
        """The second round has only the gateway's package. The refusal's table names a control group that is gone."""
        host = self.hosts["data1"]
        host.shell("nft 'table inet own { chain in { type filter hook input priority 0; tcp dport 7 drop; }; }'")
        own = host.shell("nft list table inet own")
        refusal = ("table inet influxd_gateway_refusal {\n\tchain node {\n"
                   '\t\tsocket cgroupv2 level 1 "gone" reject with tcp reset\n\t}\n}')
        for has_firewall in (True, False):
            for verb in ("start", "restart", "reload", "reload"):
                host.shell('{ echo flush ruleset; nft list ruleset; echo "$REFUSAL"; } >/etc/nftables.conf\n'
                           "grep -q 'flags owner' /etc/nftables.conf; nft delete table inet own\n"
                           f"systemctl reset-failed; systemctl {verb} nftables", {"REFUSAL": refusal})
                self.assertEqual((host.shell("nft list table inet own"), ports.is_open("data1")),
                                 (own, not has_firewall))
                self.assert_gateway("data1")
            host.shell("systemctl stop nftables; nft -f /etc/nftables.conf; PATH=$PATH:/usr/local/sbin\n"
                       + "almanac-firewall remove" * has_firewall)
        self.close_port()
        host.shell('nft list ruleset >/etc/nftables.conf; echo "$REFUSAL" >>/etc/nftables.conf\n'
                   "nft delete table inet own; systemctl enable nftables; systemctl stop influxdb",
                   {"REFUSAL": refusal})
        host.power_on().wait_booted()
        self.wait_for_ok()
        self.assertEqual((host.shell("nft list table inet own"), ports.is_open("data1")), (own, False))
        self.assertNotIn("ordering cycle", host.shell("journalctl --boot"))

    def test_no_secret_is_printed_logged_or_readable_by_other_users(self):
        secrets = self.admin.shell("cat /root/cluster/*.secret").split()
        self.assertEqual(len(set(secrets)), 4)
        for name, host in self.hosts.items():
            with self.subTest(name):
                seen = host.shell("journalctl; setpriv --reuid nobody --regid nogroup --clear-groups "
                                  "grep -rshI '' /etc/influxdb /etc/haproxy /etc/telegraf /etc/default /root || true")
                self.assertIn("Startup finished", seen)
                for secret in (*secrets, "PRIVATE KEY"):
                    self.assertFalse(secret in seen + "".join(self.outputs))

    def test_an_example_with_its_placeholders_is_refused(self):
        for command, name in (("influxd-ctl check-config", "influxdb-meta.conf"),
                              ("/root/cluster/influxd config -config", "influxdb.conf")):
            with self.subTest(name):
                line = self.admin.shell(f"grep -n @HOST@ {EXAMPLES}/{name}").split(":")[0]
                checked = self.admin.attempt(f"{command} {EXAMPLES}/{name}")
                self.assertEqual(checked.returncode, 1, checked)
                self.assertIn(f"line {line}", checked.stdout + checked.stderr)

    def test_the_scheduled_backup_sees_the_queues_and_restores(self):
        self.admin.shell("systemctl is-active influxd-backup.timer; systemctl is-enabled influxd-backup.timer")
        self.assertEqual(self.admin.shell("journalctl --quiet --unit influxd-backup --priority warning"), "")
        self.admin.shell("influxd-ctl restore -y -db telegraf -newdb restored /var/backups/influxdb")
        for node in DATAS:
            pc.wait_for("the restored points are read", lambda n=node: self.count(n, "restored") > 0, 30, 0.5)

    def test_telegraf_continues_without_a_server_and_a_data_node(self):
        units = (("meta1", "influxd-meta"), ("data1", "influxdb"))
        try:
            for name, unit in units:
                self.hosts[name].shell(f"systemctl is-enabled {unit}; systemctl stop {unit}")
            before = self.count("data2")
            self.assertGreater(before, 0)
            pc.wait_for("Telegraf writes", lambda: self.count("data2") > before, 90, 1)
        finally:
            print(self.admin.shell("journalctl --unit telegraf --lines 20"), file=sys.stderr)
            for name, unit in units:
                self.hosts[name].shell(f"systemctl start {unit}")
        self.wait_for_ok()
        pc.wait_for("handoff reaches data1", lambda: self.count("data1") > before, 90, 1)


class WithoutAnAdminHost(Production):
    ADMIN = "meta1"


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Runs docs/gateway_setup.md on hosts with systemd, firewalls and real data nodes, while a client writes and counts.

data1 allows listed ports, data2 denies port 8088, and data3 has no firewall but binds only its IPv4 address. This
process is the stranger: its addresses are on no firewall's list.
"""
import contextlib
import itertools
import shutil
import socket
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "deploy"))

import kit  # noqa: E402
import production_test  # noqa: E402
from nspawn import network, pc  # noqa: E402
from secured_cluster import PASSWORD, SECRET, data_node  # noqa: E402
from tls_test import Authority  # noqa: E402
from traffic import SERIES, Traffic  # noqa: E402

DATAS = ("data1", "data2", "data3")
#: Host number N has the addresses 10.99.0.N and fd00:99::N.
NAMES = (*DATAS, "meta1")
PEERS = "tcp dport 8088 ip saddr 10.99.0.0/29 accept; tcp dport 8088 ip6 saddr fd00:99::/125 accept"
FIREWALLS = {"data1": "policy drop; ct state invalid drop; ct state established,related accept; iif lo accept; "
                      f"meta l4proto icmpv6 accept; tcp dport {{ 22, 8086 }} accept; {PEERS}",
             "data2": f"iif lo accept; {PEERS}; tcp dport 8088 drop"}
UNIT = "influxd-gateway"


def example(name, host):
    text = (kit.TESTS.parent / "conf/examples" / name).read_text().replace("@META_SERVERS@", '["meta1:8091"]')
    for word, value in (("HOST", host), ("INTERNAL_SECRET", SECRET), ("ALMANAC_PASSWORD", PASSWORD)):
        text = text.replace(f"@{word}@", f'"{value}"')
    return text


def load_firewall(host, rules):
    host.shell('nft -f - <<<"$RULES"', {"RULES": "flush ruleset; table inet filter { chain input { "
                                                 f"type filter hook input priority filter; {rules}; }}; }}"})


def start_influxd(host):
    shutil.copy(data_node.real_program().path, host.root / "usr/local/bin/influxd")
    shutil.copy(kit.TESTS.parent / "conf/examples/influxdb.service", host.root / "etc/systemd/system")
    host.shell("systemctl enable --now influxdb")


def who_answers(host, address):
    done = host.attempt(f"curl --silent --insecure --include --max-time 3 'https://{address}/status'")
    if done.returncode:
        return {7: "refused", 28: "silence"}.get(done.returncode, "reset")
    return "gateway" if "almanac-gateway" in done.stdout.lower() else "node"


def knock(address, port):
    try:
        socket.create_connection((address, port), 1).close()
    except OSError as error:
        return type(error).__name__
    return "open"


def strangers_view():
    return {(address, port): knock(address, port) for number in (1, 2, 3) for port in (8088, 8087)
            for address in (f"10.99.0.{number}", f"fd00:99::{number}")}


class Balanced(kit.Client):
    """Sends each request to the next node that is fit for clients."""

    def __init__(self):
        super().__init__("", "almanac", PASSWORD)
        self.turns = itertools.count()

    def post(self, path, body=None, **parameters):
        first = next(self.turns) % len(DATAS)
        for name in DATAS[first:] + DATAS[:first]:
            if pc.request("meta1:8091", "GET", f"/data-ready?node={name}:8088")[0] == 200:
                return kit.Client(name + ":8086", "almanac", PASSWORD).post(path, body, **parameters)
        raise ValueError("no node is ready")


class Hosts(unittest.TestCase):
    def setUp(self):
        self.hosts = production_test.boot(self.enterContext(contextlib.ExitStack()), NAMES)
        self.admin = self.hosts["meta1"]
        self.authority = authority = Authority(self.enterContext(tempfile.TemporaryDirectory()), "ca")
        pc.TLS_CONTEXT = authority.context()
        network.run("ip", "address", "add", "fd00:99::fe/64", "dev", "br0", "nodad")
        for number, (name, host) in enumerate(self.hosts.items(), 1):
            host.shell(f"ip address add fd00:99::{number}/64 dev eth0 nodad; useradd -r influxdb; mkdir /etc/influxdb")
            files = (authority.file, *authority.issue(name, f"DNS:{name},DNS:localhost"))
            for source, target in zip(files, ("authority.pem", "host.crt", "host.key"), strict=True):
                shutil.copy(source, host.root / "etc/influxdb" / target)
            config = "influxdb.conf" if name in DATAS else "influxdb-meta.conf"
            (host.root / "etc/influxdb" / config).write_text(example(config, name))
            host.shell("chgrp influxdb /etc/influxdb/*; chmod 0640 /etc/influxdb/*")
        self.start_server()
        self.hosts["data3"].shell("""sed -i 's/":8088"/"data3:8088"/' /etc/influxdb/influxdb.conf""")
        self.reload_firewalls()
        for name in DATAS:
            self.start_node(name)
        # data3 owns nothing, so each of its queries crosses a firewall.
        pc.wait_for("the database exists", lambda: Balanced().query("CREATE DATABASE db WITH REPLICATION 2"), 90, 1)
        self.admin.shell("influxd-ctl placement together -db db -on data1:8088,data2:8088")

    def start_server(self):
        self.admin.shell("""
            dpkg --install /packages/almanac-{meta,ctl}_*.deb; cp /packages/almanac-gateway_*.deb /
            umask 077; mkdir -p /root/cluster /root/.config/influxd-ctl; cd /root/cluster
            echo "$PROFILE" >/root/.config/influxd-ctl/profiles.toml
            cp /etc/influxdb/authority.pem .; echo "$SECRET" >internal.secret; echo "$PASSWORD" >almanac.secret
            systemctl start influxd-meta
            influxd-ctl add-meta meta1:8091
            influxd-ctl user create almanac -as-admin -new-pwd-file almanac.secret
            """, {"PROFILE": example("profiles.toml", ""), "SECRET": SECRET, "PASSWORD": PASSWORD})

    def start_node(self, name):
        start_influxd(self.hosts[name])
        self.wait_answer(name, "node")
        self.admin.shell(f"influxd-ctl add-data {name}:8088")

    def reload_firewalls(self):
        for name, rules in FIREWALLS.items():
            load_firewall(self.hosts[name], rules)

    def follow(self, heading):
        production_test.follow("gateway_setup.md", self.admin, self.hosts, heading)

    def wait_answer(self, name, expected):
        pc.wait_for(f"{name}: {expected}", lambda: who_answers(self.admin, name + ":8088") == expected, 60, 0.2)

    def wait_shown(self, names):
        def shown():
            line = self.admin.shell("influxd-ctl show -v").partition("Behind a gateway:")[2].partition("\n")[0]
            return tuple(name for name in DATAS if name in line)
        pc.wait_for(f"the cluster knows of the gateways {names}", lambda: shown() == names, 90, 1)

    def assert_all_callers_reach(self, expected):
        for number, name in enumerate(DATAS, 1):
            host, ipv6 = self.hosts[name], f"[fd00:99::{number}]"
            for caller, address in ((self.admin, name), (self.admin, ipv6), (host, name), (host, ipv6),
                                    (host, "127.0.0.1"), (host, "[::1]")):
                is_bound = name != "data3" or address == name
                self.assertEqual(who_answers(caller, address + ":8088"), expected if is_bound else "refused",
                                 (name, address))
            for address in ("127.0.0.1:8087", "[::1]:8087"):
                self.assertEqual(who_answers(host, address), "refused")
        self.assertEqual(strangers_view(), self.view)

    @contextlib.contextmanager
    def unnoticed(self, name):
        with self.traffic.step() as step:
            yield
            pc.wait_for("the client has run", lambda: min(step.writes, step.counts) > 10, 60, 0.2)
        print(f"{name}: {step}", file=sys.stderr)
        with self.subTest(name):
            self.assertEqual([step.failed_writes[:9], step.failed_counts[:9], step.low_counts[:9]], [[], [], []])

    def fail_to_start(self):
        host = self.hosts["data2"]
        host.shell("dpkg --install /packages/almanac-gateway_*.deb")
        load_firewall(host, FIREWALLS["data2"].replace("iif lo accept;", ""))
        for flags, message in (("-config /missing", "Cannot start"), ("", "lets this host connect to its own node")):
            host.shell(f"echo 'INFLUXD_GATEWAY_OPTIONS={flags}' >/etc/default/{UNIT}")
            self.assertNotEqual(host.attempt(f"systemctl start {UNIT}").returncode, 0)
            self.assertIn(message, host.shell("journalctl --sync; journalctl"))
            self.assertEqual(who_answers(self.admin, "data2:8088"), "node")
        host.shell(f"systemctl stop {UNIT}")
        self.reload_firewalls()

    def crash(self):
        """More often than systemd's default limit allows. The rules' owner stays, so no caller slips through."""
        host = self.hosts["data1"]

        def show(unit, key):
            return host.shell(f"systemctl show --value --property {key} {unit}").strip()
        owner = show(UNIT + "-redirect", "MainPID")
        for restarts in range(1, 8):
            host.shell("kill -KILL " + show(UNIT, "MainPID"))
            pc.wait_for("the gateway is back", lambda n=str(restarts): (
                show(UNIT, "NRestarts"), show(UNIT, "ActiveState")) == (n, "active"), 30, 0.05)
        host.shell(f"systemctl restart {UNIT}; systemctl reload {UNIT}")
        self.assertEqual(show(UNIT + "-redirect", "MainPID"), owner)
        host.shell(f"mkdir /run/systemd/system/{UNIT}.service.d; cd $_; printf '[Service]\\nRestartSec=1h' >slow.conf; "
                   f"systemctl daemon-reload; kill -KILL {show(UNIT, 'MainPID')}")
        self.wait_answer("data1", "refused")
        self.assertEqual([who_answers(self.admin, "[fd00:99::1]:8088"), who_answers(host, "127.0.0.1:8088"),
                          knock("10.99.0.1", 8088)], ["refused", "refused", "TimeoutError"])
        host.shell(f"systemctl stop {UNIT}")
        self.wait_answer("data1", "node")
        host.shell(f"rm -r /run/systemd/system/{UNIT}.service.d; systemctl daemon-reload; systemctl start {UNIT}")
        owner = show(UNIT + "-redirect", "MainPID")
        host.shell("kill -KILL " + owner)
        pc.wait_for("the rules have a new owner", lambda: show(UNIT + "-redirect", "MainPID") not in (owner, "0"))
        self.wait_answer("data1", "gateway")

    def renew_certificates(self):
        for name in DATAS:
            for source, target in zip(self.authority.issue(name, f"DNS:{name}"), ("crt", "key"), strict=True):
                shutil.copyfile(source, self.hosts[name].root / f"etc/influxdb/host.{target}")
        self.follow("Restart or upgrade them")
        for name, port in itertools.product(DATAS, (8086, 8088)):
            self.assertEqual(self.admin.shell(f"openssl s_client -connect {name}:{port} | openssl x509"),
                             self.hosts[name].shell("openssl x509 -in /etc/influxdb/host.crt"), (name, port))

    def test_gateways_go_in_and_out_under_load(self):
        self.traffic = self.enterContext(Traffic(Balanced()))
        self.view = strangers_view()
        self.assertEqual([place for place, seen in self.view.items() if seen == "open"], [("10.99.0.3", 8088)])
        self.assert_all_callers_reach("node")
        pc.wait_for("there are settled points", self.traffic.settled, 120, 1)
        with self.unnoticed("failed starts"):
            self.fail_to_start()
        with self.unnoticed("put in"):
            self.follow("Put them in")
            self.follow("Refuse hosts that are off")
            self.assert_all_callers_reach("gateway")
            self.wait_shown(DATAS)
            for name in DATAS:
                pc.wait_for(f"{name} has a verdict", lambda n=name: "\nalmanac_gateway_has_verdict 1" in (
                    self.admin.shell(f"curl --silent --insecure https://{n}:8088/metrics")), 30, 0.5)
        with self.unnoticed("flushed rulesets"):
            self.reload_firewalls()
            self.assert_all_callers_reach("gateway")
        with self.unnoticed("crashes"):
            self.crash()
        with self.unnoticed("restarts"):
            self.renew_certificates()
            self.assert_all_callers_reach("gateway")
        with self.unnoticed("taken out"):
            self.follow("Take them out")
            self.assert_all_callers_reach("node")
            self.wait_shown(())
        self.traffic.__exit__()
        for name in DATAS:
            self.assertNotIn("influxd", self.hosts[name].shell("nft list ruleset"))
            client = kit.Client(name + ":8086", "almanac", PASSWORD)
            pc.wait_for(f"{name} has all points",
                        lambda c=client: c.count("load") >= len(self.traffic.acknowledged) * SERIES, 90, 1)


class Starts(unittest.TestCase):
    """One node that has joined no cluster, and a host that calls it."""

    def setUp(self):
        hosts = production_test.boot(self.enterContext(contextlib.ExitStack()), ("data1", "caller"))
        self.host, self.caller = hosts.values()
        self.host.shell("dpkg --install /packages/almanac-gateway_*.deb; mkdir -p /etc/influxdb")
        authority = Authority(self.enterContext(tempfile.TemporaryDirectory()), "ca")
        files = (authority.file, *authority.issue("data1", "DNS:data1"))
        for source, target in zip(files, ("authority.pem", "host.crt", "host.key"), strict=True):
            shutil.copyfile(source, self.host.root / "etc/influxdb" / target)
        (self.host.root / "etc/influxdb/influxdb.conf").write_text(
            example("influxdb.conf", "data1").replace('":8088"', '"data1:8088"'))
        (self.host.root / "etc/default" / UNIT).write_text("SSL_CERT_FILE=/etc/influxdb/authority.pem\n")
        start_influxd(self.host)
        self.wait_answer("node")

    def wait_answer(self, expected):
        for host in (self.caller, self.host):
            pc.wait_for(expected, lambda h=host: who_answers(h, "10.99.0.1:8088") == expected, 60, 0.3)

    def assert_start_fails(self, message):
        self.assertNotEqual(self.host.attempt(f"systemctl restart {UNIT}").returncode, 0)
        self.assertIn(message, self.host.shell(f"journalctl --sync; journalctl --unit {UNIT}"))
        self.assertEqual(self.host.shell("/usr/sbin/nft list ruleset"), "")
        self.assertEqual(who_answers(self.caller, "data1:8088"), "node")

    def test_the_firewall_may_overwrite_marks_and_the_gateway_may_start_first(self):
        rules = [(hook, hook, "meta mark set ct mark") for hook in ("prerouting", "input", "output")]
        for name, hook, rule in (*rules, ("classes", "prerouting", "meta priority set 1")):
            self.host.shell(f"nft 'table inet t_{name} {{ "
                            f"chain c {{ type filter hook {hook} priority -150; {rule}; }}; }}'")
        self.host.shell(f"systemctl start {UNIT}")
        self.wait_answer("gateway")
        self.host.shell(f"systemctl stop influxdb {UNIT}; systemctl start {UNIT}")
        self.wait_answer("refused")
        self.host.shell("systemctl start influxdb")
        self.wait_answer("gateway")
        self.host.shell("nft delete table inet t_classes")
        self.host.shell(f"mkdir /run/systemd/system/{UNIT}.service.d; "
                        "printf '[Service]\\nRestartSec=1h' >$_/slow.conf; "
                        f"systemctl daemon-reload; kill -KILL $(systemctl show --value --property MainPID {UNIT})")
        self.wait_answer("refused")

    def test_a_start_is_repeated_until_the_name_resolves(self):
        hosts = self.host.root / "etc/hosts"
        names = hosts.read_text()
        for _ in ("without rules", "with the rules of the previous start"):
            hosts.write_text("")
            self.assert_start_fails("Cannot start")
            self.host.shell("systemctl restart influxdb")   # The attempts must not hold up the node's start.
            hosts.write_text(names)
            self.wait_answer("gateway")
        self.assertIn("status=1/FAILURE", self.host.shell(f"journalctl --unit {UNIT}"))
        self.host.shell(f"echo INFLUXD_GATEWAY_OPTIONS=-wrong >>/etc/default/{UNIT}")
        self.assert_start_fails("Wrong usage")
        self.host.shell(f"systemctl is-failed {UNIT}")

    def use_another_group(self, bound, flags):
        (self.host.root / "etc/default/influxd-gateway").write_text(
            f"SSL_CERT_FILE=/etc/influxdb/authority.pem\nINFLUXDB_BIND_ADDRESS={bound}\n"
            f"INFLUXD_GATEWAY_OPTIONS={flags}\n")
        self.host.shell(f"mkdir -p /run/systemd/system/{UNIT}.service.d; "
                        "printf '[Service]\\nGroup=influxdb' >$_/group.conf; systemctl daemon-reload")

    def test_a_gateway_that_would_be_redirected_to_itself_does_not_start(self):
        for bound, flags in (("data1:8088", ""), ("data1:8088", "-node 10.99.0.1:8088"), (":8088", "--node=data1:8088"),
                             (":8088", "-node :8088"), (":8088", "-node [::1]:8088")):
            self.use_another_group(bound, flags)
            self.assert_start_fails("would connect to itself")
            self.host.shell(f"systemctl stop {UNIT}; journalctl --rotate --vacuum-size=1")

    def test_any_group_works_if_the_gateway_calls_an_address_that_is_not_redirected(self):
        self.host.shell("sed -i s/data1:8088/data1:9088/ /etc/influxdb/influxdb.conf; systemctl restart influxdb")
        self.use_another_group(":8088", "-node data1:9088")
        self.host.shell(f"systemctl start {UNIT}")
        self.wait_answer("gateway")
        # The same port in another network namespace, as with a node in a container.
        self.use_another_group(":8088", "-node caller:8088")
        self.host.shell(f"systemctl restart {UNIT}")

    def test_an_older_host_is_told_what_it_lacks(self):
        older = self.host.root / "usr/local/sbin/nft"
        for word, message in (("owner", "Linux 5.12"), ("tproxy", "nft_tproxy"), ("fib", "nft_fib_inet"),
                              ("reject", "nft_reject_inet")):
            older.write_text(f'#!/bin/bash\nexec /usr/sbin/nft "${{@//{word}/unknown}}"\n')
            older.chmod(0o755)
            self.assert_start_fails(message)
            self.host.shell(f"systemctl stop {UNIT}")


if __name__ == "__main__":
    production_test.main()

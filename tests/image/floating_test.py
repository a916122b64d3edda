# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The playbook's steps for HAProxy and keepalived on two hosts with systemd, in front of stand-ins for the cluster.

one_address_test.py runs the whole playbooks, with real nodes.
"""
import contextlib
import http.client
import json
import select
import shutil
import sys
import tempfile
import time
import unittest
from pathlib import Path

import nspawn
from ansible_kit import ROOT, repeating
from nspawn import network, pc

sys.path[:0] = [str(ROOT / folder) for folder in ("deploy/ansible", "tests/deploy", "tests/monitoring")]

import stand_ins  # noqa: E402
from network_test import private_hosts  # noqa: E402
from plugins.plugin_utils import checks, rendering, site  # noqa: E402
from prometheus import Prometheus  # noqa: E402
from stand_ins import served_during, wait_serving  # noqa: E402

import shipped  # noqa: E402  # isort: skip
import yaml  # noqa: E402  # isort: skip

SOURCES = {"a": "10.99.0.1", "b": "10.99.0.2"}
FLOATING, PORT = "10.99.0.100", 8086
NODES = [f"data{number}:8088" for number in stand_ins.NUMBERS]
STATEFUL_FIREWALL = """nft 'table ip wall { chain in { type filter hook input priority 0;
  ct state established accept; ip protocol 112 drop; }; }'"""


class Hosts(unittest.TestCase):
    def setUp(self):
        stack = self.enterContext(contextlib.ExitStack())
        self.folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="almanac-floating-", dir="/tmp")))
        places, authority = stack.enter_context(network.Network(2)), stand_ins.authority_in(self.folder)
        stack.enter_context(private_hosts())([*stand_ins.HOSTS, *((each, name) for name, each in SOURCES.items())])
        self.cluster = stand_ins.Cluster(stack, authority)
        self.hosts = {name: nspawn.Host(stack, name, self.folder / "hosts", places.namespace(at))
                      for at, name in enumerate(SOURCES)}
        groups = {"almanac_balancer": list(SOURCES), "almanac_meta": ["meta1"], "almanac_data": ["data1"]}
        self.site = site.Site(groups, dict.fromkeys([*SOURCES, "meta1", "data1"], {
            "almanac_directory": str(self.folder), "almanac_floating_address": FLOATING}))
        (self.folder / "prometheus.secret").write_text("password")
        rendering.EXAMPLES = ROOT / "deploy"
        for name, host in self.hosts.items():
            (self.folder / name).mkdir()
            for source, target in zip(authority.issue(name, f"DNS:{name},IP:{FLOATING}"), ("host.crt", "host.key")):
                shutil.copy(source, self.folder / name / target)
            shutil.copytree(ROOT / "deploy/ansible/plugins", host.wait_booted().root / "opt/plugins")
            self.balance(name)

    def call(self, name, expression):
        return json.loads(self.hosts[name].shell('cd /opt; python3 -c "$CODE"', {"CODE": (
            f"import json; from plugins.module_utils import balancer, floating, haproxy_helper as helper\n"
            f"print(json.dumps({expression}))")}))

    def balance(self, name):
        return self.call(name, f"balancer.configure({rendering.balancer(self.site, name, NODES)!r})")


class Balancer(Hosts):
    def test_a_reload_refuses_no_request(self):
        self.assertFalse(self.balance("a"))
        self.cluster.refuse(3)
        for reload in (lambda: self.hosts["a"].shell("systemctl reload haproxy"),
                       lambda: self.call("a", "balancer.close_connections()")):
            former = self.call("a", "helper.ask('show info')").partition("Pid: ")[2].split()[0]
            reload()
            self.assertNotIn(None, served_during("a:8086", 3))
            self.assertNotIn(f"Pid: {former}\n", self.call("a", "helper.ask('show info')"))
            wait_serving("a:8086", 1, 2)

    def test_names_that_resolve_late_need_no_reload(self):
        host, names = self.hosts["a"], self.hosts["a"].root / "etc/hosts"
        known = names.read_text()
        names.write_text("127.0.0.1 localhost\n")
        host.shell("systemctl restart haproxy")
        wait_serving("a:8086", None)
        before = host.shell("cat /proc/$(cat /run/haproxy.pid)/task/*/children")
        self.cluster.refuse(3)
        names.write_text(known)
        self.assertNotIn(3, served_during("a:8086", 8))
        wait_serving("a:8086", 1, 2)
        self.assertEqual(host.shell("cat /proc/$(cat /run/haproxy.pid)/task/*/children"), before)

        names.write_text(known.replace("10.99.0.201", "10.99.0.211"))
        self.assertEqual(self.call("a", "helper.follow_addresses()"), {"data1": "10.99.0.211"})

    def test_a_host_with_only_ipv6_listens(self):
        self.hosts["a"].shell("ip -4 address flush dev eth0; systemctl restart haproxy")
        self.assertIn(f"[::]:{PORT}", self.hosts["a"].shell("ss -Hltn"))

    def test_another_sites_larger_buffer_stays(self):
        self.hosts["a"].shell(r"printf 'global\n  tune.bufsize 131072\n' >>/etc/haproxy/haproxy.cfg")
        self.assertEqual([self.balance("a"), self.balance("a")], [True, False])
        self.assertEqual(pc.request("a:8086", "POST", "/write", headers=dict.fromkeys("XY", "x" * 50_000))[0], 204)

    def test_retire_leaves_nothing_running(self):
        self.call("a", "list(balancer.retire('/root/cluster'))")
        left = self.hosts["a"].shell("ls /usr/local/libexec; grep -ls 'almanac-haprox[y]' /proc/*/cmdline || true")
        self.assertEqual(left, "")


class Address(Hosts):
    def setUp(self):
        super().setUp()
        surveys = {name: self.call(name, f"floating.survey({FLOATING!r})") for name in SOURCES}
        for name in SOURCES:
            self.call(name, f"floating.configure({rendering.keepalived(self.site, name, surveys)!r})")
            self.call(name, "floating.start()")
            self.wait_holder("a")

    def wait_holder(self, name):
        def holders():
            return [each for each, host in self.hosts.items() if f" {FLOATING}/" in host.shell("ip address")]
        pc.wait_for(f"only {name} holds the address", lambda: holders() == [name], 30, 0.2)

    def problems(self):
        found = {name: self.call(name, f"floating.examine({FLOATING!r})") for name in SOURCES}
        return " ".join(checks.holder_problems(FLOATING, found))

    def test_a_host_that_gets_its_address_late_can_take_over(self):
        self.hosts["b"].shell(f"""systemctl stop almanac-keepalived; ip -4 address flush dev eth0
            systemctl start --no-block almanac-keepalived; sleep 4; ip address add {SOURCES['b']}/24 dev eth0""")
        time.sleep(8)
        self.wait_holder("a")
        self.hosts["a"].shell("systemctl stop almanac-keepalived")
        self.wait_holder("b")

    def test_a_stateful_firewall_without_a_rule_for_vrrp_is_found(self):
        self.assertEqual(self.problems(), "")
        # As after the first election, in which b has sent an advert too.
        self.hosts["b"].shell("nft 'table ip count { chain in { type filter hook input priority 0; ct state new; }; }'")
        self.hosts["b"].shell(f"""python3 -c 'import socket
socket.socket(type=socket.SOCK_RAW, proto=112).sendto(b"", ("{SOURCES['a']}", 0))'; {STATEFUL_FIREWALL}""")
        time.sleep(3)
        self.wait_holder("a")
        self.assertRegex(self.problems(), "b does not receive .* protocol 112")
        time.sleep(6)
        self.wait_holder("a")
        self.hosts["b"].shell("nft insert rule ip wall in ip protocol 112 accept")
        self.assertEqual(self.problems(), "")

    def test_no_write_on_a_kept_connection_fails_in_a_hand_over(self):
        def write(link):
            if link.sock and select.select([link.sock], [], [], 0)[0]:  # As Go's client does.
                link.close()
            link.request("POST", "/write", "m v=1")
            with link.getresponse() as response:
                response.read()
                if response.status != 204:
                    raise http.client.HTTPException(response.status)
        with contextlib.ExitStack() as writers:
            for _ in range(8):
                link = writers.enter_context(contextlib.closing(pc.connect(f"{FLOATING}:{PORT}", 15)))
                writers.enter_context(repeating(lambda link=link: write(link), 0))
            for holder, standby in 3 * ["ab", "ba"]:
                time.sleep(5)
                self.assertEqual(self.call(holder, f"floating.hand_over({PORT}, balancer.close_connections)"),
                                 {"has_moved": True, "cut": 0})
                self.wait_holder(standby)

    def test_each_fault_makes_its_alert_pending(self):
        configuration = yaml.safe_load(rendering.scrape_file(self.site, []).replace("15s", "2s"))
        del configuration["alerting"]
        configuration |= {"rule_files": [shipped.RULES], "global": {"evaluation_interval": "2s"}}
        prometheus = self.enterContext(Prometheus(self.folder, configuration))

        def wait_alerts(*expected):
            def pending():
                found = prometheus.query('ALERTS{instance!=""}')
                return {(labels["alertname"], labels["instance"]) for labels, _ in found}
            pc.wait_for(f"the alerts are {expected}", lambda: pending() == set(expected), 120, 1)
        pc.wait_for("all targets are scraped", lambda: len(prometheus.query("up == 1")) == 3, 60, 1)
        wait_alerts()
        self.cluster.refuse(1, 2, 3)
        wait_alerts(*(("AlmanacLoadBalancerWithoutNodes", f"{name}:{PORT}") for name in SOURCES))
        self.cluster.refuse()
        for host in self.hosts.values():
            host.shell("systemctl stop almanac-keepalived")
        wait_alerts(("AlmanacFloatingAddressDown", f"{FLOATING}:{PORT}"),
                    *(("AlmanacKeepalivedStopped", f"{name}:{PORT}") for name in SOURCES))
        self.call("a", "floating.start()")
        wait_alerts(("AlmanacKeepalivedStopped", f"b:{PORT}"))


if __name__ == "__main__":
    shipped.require("prometheus")
    nspawn.main(f"{nspawn.INSTALL} python3 haproxy keepalived nftables conntrack", is_prepared=True)

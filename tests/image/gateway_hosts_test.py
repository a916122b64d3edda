#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Runs docs/gateway_setup.md on hosts with systemd, firewalls and real data nodes.

data1 allows listed ports, data2 denies port 8088, and data3 has no firewall but binds only its IPv4 address. This
process is the stranger: its addresses are on no firewall's list.
"""
import contextlib
import http.client
import itertools
import shutil
import socket
import sys
import tempfile
import threading
import time
import unittest
import urllib.parse
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "deploy"))

import ansible_kit  # noqa: E402
import kit  # noqa: E402
import production_test  # noqa: E402
from nspawn import network, pc  # noqa: E402
from secured_cluster import PASSWORD, SECRET, data_node  # noqa: E402
from tls_test import Authority  # noqa: E402
from traffic import SERIES, Traffic  # noqa: E402

DATAS = ("data1", "data2", "data3")
#: The gateway's own port for each port of the node.
PORTS = {8086: 8085, 8088: 8087}
PEERS = "tcp dport 8088 ip saddr 10.99.0.0/29 accept; tcp dport 8088 ip6 saddr fd00:99::/125 accept"
FIREWALLS = {"data1": "policy drop; ct state invalid drop; ct state established,related accept; iif lo accept; "
                      f"meta l4proto icmpv6 accept; tcp dport {{ 22, 8086 }} accept; {PEERS}",
             "data2": f"iif lo accept; {PEERS}; tcp dport 8088 drop"}
UNIT = "influxd-gateway"
OWNER = "influxd-gateway-redirect"
GUARD_FILE = "run/influxd-gateway-guard/guarded"
#: A node alone answers these, although the users may not read the database `other`.
LEAKS = {"reader": "SHOW SERIES FROM other..m", "stranger": "SHOW SERIES EXACT CARDINALITY ON other GROUP BY *"}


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
    path = "ready" if address.endswith(":8086") else "status"
    done = host.attempt(f"curl --silent --insecure --include --max-time 6 'https://{address}/{path}'")
    if done.returncode:
        return {7: "refused", 28: "silence"}.get(done.returncode, "reset")
    if path == "ready":
        return {"200": "gateway", "503": "gateway", "404": "node"}[done.stdout.split()[1]]
    return "gateway" if "almanac-gateway" in done.stdout.lower() else "node"


def show(host, unit, key):
    return host.shell(f"systemctl show --value --property {key} {unit}").strip()


def wait_guard_file(host, exists):
    pc.wait_for(f"the guard file exists: {exists}", lambda: exists == (
        host.attempt(f"runuser -u influxdb -- test -e /{GUARD_FILE}").returncode == 0), 30, 0.3)


def knock(address, port):
    try:
        socket.create_connection((address, port), 1).close()
    except OSError as error:
        return type(error).__name__
    return "open"


def strangers_view():
    return {(address, port): knock(address, port) for number in (1, 2, 3) for port in (8088, *PORTS.values())
            for address in (f"10.99.0.{number}", f"fd00:99::{number}")}


class Balanced(kit.Client):
    """Sends each request to the next node that is fit for clients."""

    def __init__(self):
        super().__init__("", "almanac", PASSWORD)
        self.turns, self.names = itertools.count(), DATAS

    def post(self, path, body=None, **parameters):
        names = self.names
        first = next(self.turns) % len(names)
        for name in names[first:] + names[:first]:
            if pc.request("meta1:8091", "GET", f"/data-ready?node={name}:8088")[0] == 200:
                return kit.Client(name + ":8086", "almanac", PASSWORD).post(path, body, **parameters)
        raise ValueError("no node is ready")


class Cluster(unittest.TestCase):
    def boot(self, datas):
        """Host number N has the addresses 10.99.0.N and fd00:99::N."""
        self.hosts = production_test.boot(self.enterContext(contextlib.ExitStack()), (*datas, "meta1"))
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

    def follow(self, heading):
        production_test.follow("gateway_setup.md", self.admin, self.hosts, heading)

    def wait_answer(self, name, expected):
        for port in PORTS:
            pc.wait_for(f"{name}:{port}: {expected}",
                        lambda p=port: who_answers(self.admin, f"{name}:{p}") == expected, 60, 0.2)

    def metrics(self, name):
        return self.admin.shell(f"curl --silent --insecure https://{name}:8088/metrics")

    def wait_warning(self, is_expected):
        def warns():
            status = self.admin.attempt("influxd-ctl status -o json").stdout
            self.assertIn('"reasons"', status)
            return "no-gateways" in status
        pc.wait_for(f"the status warns of no-gateways: {is_expected}", lambda: warns() == is_expected, 90, 1)


class Hosts(Cluster):
    """Three nodes, while a client writes and counts."""

    def setUp(self):
        self.boot(DATAS)
        self.hosts["data3"].shell("""sed -i 's/":8088"/"data3:8088"/' /etc/influxdb/influxdb.conf""")
        self.reload_firewalls()
        for name in DATAS:
            self.start_node(name)
        # data3 owns nothing, so each of its queries crosses a firewall.
        pc.wait_for("the database exists", lambda: Balanced().query("CREATE DATABASE db WITH REPLICATION 2"), 90, 1)
        self.admin.shell("influxd-ctl placement together -db db -on data1:8088,data2:8088")

    def reload_firewalls(self):
        for name, rules in FIREWALLS.items():
            load_firewall(self.hosts[name], rules)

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
                self.assertEqual(who_answers(caller, address + ":8086"), expected, (name, address))
            for address, port in itertools.product(("127.0.0.1", "[::1]"), PORTS.values()):
                self.assertEqual(who_answers(host, f"{address}:{port}"), "refused")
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
            self.assertEqual([who_answers(self.admin, f"data2:{port}") for port in PORTS], ["node", "node"])
        host.shell(f"systemctl stop {UNIT}")
        self.reload_firewalls()

    def crash(self):
        """More often than systemd's default limit allows. The rules' owner stays, so no caller slips through."""
        host = self.hosts["data1"]
        owner = show(host, OWNER, "MainPID")
        for restarts in range(1, 8):
            host.shell("kill -KILL " + show(host, UNIT, "MainPID"))
            pc.wait_for("the gateway is back", lambda n=str(restarts): (
                show(host, UNIT, "NRestarts"), show(host, UNIT, "ActiveState")) == (n, "active"), 30, 0.05)
        host.shell(f"systemctl restart {UNIT}; systemctl reload {UNIT}; systemctl stop {UNIT}")
        self.assertEqual([who_answers(self.admin, "[fd00:99::1]:8088"), who_answers(host, "127.0.0.1:8088"),
                          knock("10.99.0.1", 8088)], ["refused", "refused", "TimeoutError"])
        host.shell(f"systemctl start {UNIT}")
        self.assertEqual(show(host, OWNER, "MainPID"), owner)
        self.wait_answer("data1", "gateway")

    def wait_forwarded(self):
        """data3 owns nothing, and the rules of its host must not catch its gateway's calls to other hosts."""
        def is_forwarded():
            kit.Client("data3:8086", "almanac", PASSWORD).count("load")
            return "forwarded_queries_total 0\n" not in self.metrics("data3")
        self.assertIn("\nalmanac_gateway_forwarded_queries_total ", self.metrics("data3"))
        pc.wait_for("data3 forwards a query", is_forwarded, 30, 0.5)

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
                pc.wait_for(f"{name} has a verdict",
                            lambda n=name: "\nalmanac_gateway_has_verdict 1" in self.metrics(n), 30, 0.5)
            self.wait_warning(False)
            self.wait_forwarded()
        with self.unnoticed("flushed rulesets"):
            self.reload_firewalls()
            self.assert_all_callers_reach("gateway")
        self.traffic.client.names = DATAS[1:]  # A crash cuts the requests of that gateway's own clients.
        with self.unnoticed("crashes"):
            self.crash()
        self.traffic.client.names = DATAS
        with self.unnoticed("restarts"):
            self.renew_certificates()
            self.wait_warning(False)
            self.assert_all_callers_reach("gateway")
        with self.unnoticed("taken out"):
            self.follow("Take them out")
            self.assert_all_callers_reach("node")
            self.wait_shown(())
        self.traffic.__exit__()
        for name in DATAS:
            self.assertNotIn("influxd", self.hosts[name].shell("nft list ruleset"))
            self.assertEqual(self.hosts[name].shell(f"find /etc/systemd /var/lib /run -name '{UNIT}*'"), "")
            client = kit.Client(name + ":8086", "almanac", PASSWORD)
            pc.wait_for(f"{name} has all points",
                        lambda c=client: c.count("load") >= len(self.traffic.acknowledged) * SERIES, 90, 1)


def connect():
    return http.client.HTTPSConnection("data1", 8086, timeout=30, context=pc.TLS_CONTEXT)


def leak_path(user):
    return "/query?" + urllib.parse.urlencode({"db": "db", "q": LEAKS[user], "u": user, "p": PASSWORD})


def peek(user, connection=None):
    """What the user gets: "leak", a status, or the name of the connection's error."""
    with contextlib.ExitStack() as stack:
        connection = connection or stack.enter_context(contextlib.closing(connect()))
        try:
            connection.request("GET", leak_path(user))
            response = connection.getresponse()
            return "leak" if b"hidden" in response.read() else response.status
        except (OSError, http.client.HTTPException) as error:
            return type(error).__name__


class ClientPort(Cluster):
    """One node, and two users who try to read another team's series."""

    def setUp(self):
        self.boot(["data1"])
        self.host = self.hosts["data1"]
        self.start_node("data1")
        self.client = kit.Client("data1:8086", "almanac", PASSWORD)
        for name in ("db", "other"):
            pc.wait_for("the database exists", lambda n=name: self.client.query(f"CREATE DATABASE {n}"), 90, 1)
        for user in LEAKS:
            self.client.query(f"CREATE USER {user} WITH PASSWORD '{PASSWORD}'")
        self.client.query("GRANT READ ON db TO reader")
        self.assertEqual(self.client.post("/write", "m,tag=hidden v=1", db="other")[0], 204)
        self.wait_users_get("leak")
        self.configure()

    def configure(self, *lines):
        (self.host.root / "etc/default" / UNIT).write_text(
            "".join(f"{line}\n" for line in ("SSL_CERT_FILE=/etc/influxdb/authority.pem", *lines)))

    def wait_users_get(self, expected):
        for user in LEAKS:
            pc.wait_for(f"the {user} gets {expected}", lambda u=user: peek(u) == expected, 60, 0.3)

    def wait_guarded(self, is_guarded):
        wait_guard_file(self.host, is_guarded)
        pc.wait_for(f"the gateway is guarded: {is_guarded}", lambda: (
            f"\nalmanac_gateway_client_port_guarded {is_guarded:d}" in self.metrics("data1")), 60, 0.5)

    def assert_closed(self):
        """Although the node listens."""
        pc.wait_for("the node listens", lambda: "influxd" in self.host.shell("ss -ltnp 'sport = :8086'"), 60, 0.5)
        self.assertEqual([peek(user) for user in LEAKS], ["ConnectionRefusedError"] * 2)
        for (caller, address), port in itertools.product(
                ((self.admin, "data1"), (self.admin, "[fd00:99::1]"), (self.host, "data1"), (self.host, "127.0.0.2"),
                 (self.host, "[::1]")), PORTS):
            self.assertEqual(who_answers(caller, f"{address}:{port}"), "refused", (address, port))
        wait_guard_file(self.host, True)

    @contextlib.contextmanager
    def nothing_leaks(self):
        """The users keep trying, also while the host shuts down and boots."""
        ending = threading.Event()

        def keep_peeking():
            seen = set()
            while not ending.wait(0.05):
                seen.update(map(peek, LEAKS))
            return seen
        with ThreadPoolExecutor() as pool:
            seen = pool.submit(keep_peeking)
            try:
                yield
            finally:
                ending.set()
        self.assertNotIn("leak", seen.result())
        self.assertLessEqual({403, "ConnectionRefusedError"}, seen.result())

    def assert_deletes(self):
        kit.assert_gateways_delete(self, self.client, [self.client],
                                   lambda command: self.admin.shell("influxd-ctl " + command))

    def reboot(self):
        self.host.attempt("systemctl poweroff")
        self.host.process.wait(120)
        self.host.power_on().wait_booted()
        self.assertNotIn("ordering cycle", self.host.shell("journalctl --boot"))

    def stop_during_a_write(self):
        with contextlib.closing(connect()) as slow:
            slow.request("POST", "/write?db=db", b"slow ", self.client.headers | {"Content-Length": "8"})
            self.assertEqual(peek("reader"), 403)
            self.host.shell(f"systemctl --no-block stop {UNIT}")
            self.wait_users_get("ConnectionRefusedError")
            time.sleep(6)
            slow.send(b"v=1")
            self.assertEqual(slow.getresponse().status, 204)
        self.host.shell(f"systemctl stop {UNIT}")
        self.assertEqual(show(self.host, UNIT, "Result"), "success")

    def test_the_port_stays_closed_until_the_gateway_is_taken_out(self):
        host, earlier = self.host, self.enterContext(contextlib.closing(connect()))
        self.assertEqual(peek("reader", earlier), "leak")
        host.shell(f"dpkg --install /packages/almanac-gateway_*.deb; systemctl enable --now {UNIT}")
        self.wait_users_get(403)
        self.assertEqual(peek("reader", earlier), "leak")
        self.wait_warning(True)
        self.wait_guarded(False)
        with self.nothing_leaks():
            host.shell("systemctl restart influxdb")
            self.wait_users_get(403)
            self.wait_guarded(True)
            self.wait_warning(False)
            self.stop_during_a_write()
            self.assert_closed()
            for verb in ("stop", "restart"):
                self.assertIn("refused", host.attempt(f"systemctl {verb} {OWNER}").stderr)
            host.shell("nft flush ruleset; dpkg --install /packages/almanac-gateway_*.deb")
            self.assert_closed()
            self.configure("INFLUXD_GATEWAY_OPTIONS=-config /missing")
            self.assertNotEqual(host.attempt(f"systemctl start {UNIT}").returncode, 0)
            self.assert_closed()
            self.reboot()
            self.assertIn("Cannot start", host.shell(f"journalctl --sync; journalctl --boot --unit {UNIT}"))
            self.assert_closed()
            host.shell(f"systemctl disable {UNIT}")
            host.power_on().wait_booted()
            self.assertEqual(show(host, UNIT, "ActiveState"), "inactive")
            self.assert_closed()
            self.configure()
            host.shell(f"systemctl enable --now {UNIT}")
            self.wait_users_get(403)
            self.wait_guarded(True)
        for _ in range(2):
            production_test.follow("gateway_setup.md", host, self.hosts, "Take one out in an emergency")
            self.assertEqual([*map(peek, LEAKS), (host.root / GUARD_FILE).exists()], ["leak", "leak", False])
        self.reboot()
        self.wait_users_get("leak")
        self.wait_answer("data1", "node")

    def test_a_delete_works_in_directories_that_appear_elsewhere_after_the_gateways_start(self):
        self.host.shell(f"""
            systemctl stop influxdb; dpkg --install /packages/almanac-gateway_*.deb
            sed -Ei 's,/var/lib/influxdb/(data|wal|hh),/srv/node/\\1,' /etc/influxdb/influxdb.conf
            systemctl start {UNIT}
            mkdir /srv/node; mount -t tmpfs none /srv/node; mv /var/lib/influxdb/{{data,wal,hh}} /srv/node
            systemctl start influxdb""")
        self.wait_users_get(403)
        self.wait_guarded(True)
        self.wait_warning(False)
        self.assert_deletes()

    def test_a_gateway_of_the_last_release_is_upgraded_with_its_settings_and_rolled_back(self):
        host = self.host
        (host.root / "released").mkdir()
        ansible_kit.pack_released(ansible_kit.released.LAST, "0.12.0", host.root / "packages", host.root / "released")
        settings = ("INFLUXD_GATEWAY_PORT=9087",
                    "INFLUXD_GATEWAY_OPTIONS=-listen 127.0.0.1:9087,[::1]:9087 -metrics :8090")
        self.configure(*settings)
        host.shell(f"dpkg --install /released/almanac-gateway_*.deb; systemctl enable --now {UNIT}\n"
                   "dpkg --install /packages/almanac-gateway_*.deb")
        self.assertEqual([who_answers(self.admin, "data1:8088"), peek("reader")], ["gateway", "leak"])
        self.wait_warning(True)
        self.configure(*settings, "INFLUXD_GATEWAY_HTTP_PORT=22")
        self.assertNotEqual(host.attempt(f"systemctl restart {UNIT}").returncode, 0)
        self.wait_answer("data1", "node")
        self.configure(*settings)
        host.shell(f"systemctl restart {UNIT} influxdb")
        self.wait_users_get(403)
        self.wait_guarded(True)
        self.wait_warning(False)
        self.admin.shell("curl --fail http://data1:8090/metrics")
        self.assert_deletes()
        host.shell(f"systemctl stop {UNIT}")
        self.assert_closed()
        host.shell(f"dpkg --install /released/almanac-gateway_*.deb; systemctl restart {UNIT} influxdb")
        self.wait_users_get("leak")
        self.assertEqual(who_answers(self.admin, "data1:8088"), "gateway")
        host.shell("dpkg --purge almanac-gateway")
        self.wait_answer("data1", "node")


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

    def wait_answer(self, expected, ports=PORTS):
        for host, port in itertools.product((self.caller, self.host), ports):
            pc.wait_for(f"{port}: {expected}",
                        lambda h=host, p=port: who_answers(h, f"10.99.0.1:{p}") == expected, 60, 0.3)

    def assert_start_fails(self, message, callers_get="node"):
        self.assertNotEqual(self.host.attempt(f"systemctl restart {UNIT}").returncode, 0)
        self.assertRegex(self.host.shell(f"journalctl --sync; journalctl --unit {UNIT}"), message)
        self.assertEqual(self.host.shell("/usr/sbin/nft list ruleset") == "", callers_get == "node")
        self.assertEqual([who_answers(self.caller, f"data1:{port}") for port in PORTS], [callers_get] * 2)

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

    def test_the_guard_file_follows_the_nodes_process_whatever_its_unit(self):
        host = self.host

        def restart_node(is_guarded):
            host.shell("systemctl restart node")
            self.wait_answer("gateway")
            wait_guard_file(host, is_guarded)

        def assert_stays(is_guarded):
            time.sleep(3)  # The check runs every second.
            self.assertEqual(host.attempt(f"test -e /{GUARD_FILE}").returncode == 0, is_guarded)
        host.shell("systemctl disable --now influxdb; mv /etc/systemd/system/{influxdb,node}.service\n"
                   "systemctl daemon-reload; systemctl start node")
        self.wait_answer("node")
        host.shell(f"systemctl start {UNIT}; systemctl restart {UNIT} {UNIT}-guard; systemctl start node")
        assert_stays(False)
        restart_node(True)
        host.shell(f"systemctl stop node; systemctl restart {UNIT}")
        assert_stays(True)
        config = host.root / "etc/influxdb/influxdb.conf"
        text = config.read_text()
        config.write_text(text.replace("\n[http]", '\n[http]\nunix-socket-enabled = true\nbind-socket = "/tmp/node"'))
        restart_node(False)
        config.write_text(text)
        host.shell(f"systemctl restart {UNIT}")
        assert_stays(False)
        restart_node(True)
        owner = show(host, OWNER, "MainPID")
        host.shell("kill -KILL " + owner)
        pc.wait_for("the rules have a new owner", lambda: show(host, OWNER, "MainPID") not in (owner, "0"))
        self.wait_answer("gateway")
        assert_stays(False)
        restart_node(True)

    def test_the_gateway_leaves_another_programs_port_alone(self):
        self.host.shell("systemd-run python3 -m http.server 8085")
        pc.wait_for("the program listens", lambda: not self.host.attempt("curl 127.0.0.1:8085").returncode, 30, 0.3)
        # The gateway and the redirect both notice it, and the first one ends the start.
        self.assert_start_fails("8085: Address already in use|uses port 8085. Set INFLUXD_GATEWAY_HTTP_PORT")
        self.host.shell(f"printf 'INFLUXD_GATEWAY_%s\\n' HTTP_PORT=9085 PORT=9087 >>/etc/default/{UNIT}\n"
                        f"systemctl restart {UNIT}; curl --fail 127.0.0.1:8085")
        self.wait_answer("gateway")

    def test_a_start_is_repeated_until_the_name_resolves(self):
        hosts = self.host.root / "etc/hosts"
        names = hosts.read_text()
        for callers_get in ("node", "refused"):
            hosts.write_text("")
            self.assert_start_fails("Cannot start", callers_get)
            self.host.shell("systemctl restart influxdb")   # The attempts must not hold up the node's start.
            hosts.write_text(names)
            self.wait_answer("gateway")
        self.assertIn("status=1/FAILURE", self.host.shell(f"journalctl --unit {UNIT}"))
        self.host.shell(f"echo INFLUXD_GATEWAY_OPTIONS=-wrong >>/etc/default/{UNIT}")
        self.assert_start_fails("Wrong usage", "refused")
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
        self.wait_answer("gateway", [8088])
        self.wait_answer("node", [8086])
        self.assertIn("Clients bypass the gateway", self.host.shell(f"journalctl --sync; journalctl --unit {UNIT}"))
        wait_guard_file(self.host, False)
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

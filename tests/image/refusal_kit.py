# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Three hosts with systemd and TLS that each run a server, a real data node and its gateway, and a client for them."""
import concurrent.futures
import contextlib
import dataclasses
import http.client
import itertools
import json
import re
import shutil
import tempfile
import threading
import time
import unittest
import urllib.parse
from pathlib import Path

import production_test
from gateway_hosts_test import PASSWORD, SECRET, Authority, example, kit, start_influxd, who_answers
from nspawn import network, pc

ADDRESSES = {f"db{at + 1}": network.Network.address(at) for at in range(3)}
NAMES = tuple(ADDRESSES)
SETTING = "influxd-gateway-refusal.socket"
#: Enough for each write to reach every shard of the group.
SERIES = 16
NUMBERS = itertools.count(1)


def others(name):
    return [each for each in NAMES if each != name]


def both_ports(name):
    return {f"{ADDRESSES[name]}:{port}" for port in (8088, 8091)}


def metrics(name):
    text = pc.request(name + ":8088", "GET", "/metrics")[2].decode()
    return {key: int(value) for key, value in re.findall(r"(?m)^almanac_gateway_(\S+) (\d+)$", text)}


def total(metric):
    return sum(metrics(name)[metric] for name in NAMES)


def refused(name):
    return {key.split('"')[1] for key in metrics(name) if key.startswith("address_refused{")}


class Client(kit.Client):
    """Each kind of request returns whether its answer is right, and raises an error if it fails."""

    def __init__(self, name):
        super().__init__(name + ":8086", "almanac", PASSWORD)

    def post(self, path, body=None, **parameters):
        """Waits until TCP has recovered from any fault of these tests, so that a slow request is not a failed one."""
        return pc.request(self.address, "POST", f"{path}?{urllib.parse.urlencode(parameters)}", body, self.headers, 120)

    def write(self, measurement="load", week=0, consistency="one"):
        stamp = week * 7 * 86400 * 10**9 + next(NUMBERS)
        lines = "\n".join(f"{measurement},host=h{n} v=1 {stamp}" for n in range(SERIES))
        status, _, body = self.post("/write", lines, db="db", consistency=consistency)
        if status != 204:
            raise ValueError(f"{status} {body}")
        return True

    def select(self):
        return self.count("settled WHERE time < 1d") == SERIES

    def show(self):
        series = self.query("SHOW TAG VALUES FROM settled WITH KEY = host").get("series")
        return bool(series) and len(series[0]["values"]) == SERIES

    def create(self):
        return bool(self.query(f"CREATE DATABASE new{next(NUMBERS)}"))


@dataclasses.dataclass
class Request:
    kind: str
    node: str
    began: float
    seconds: float = 0
    fault: str = ""

    def send(self):
        try:
            self.fault = "" if getattr(Client(self.node), self.kind)() else "wrong"
        except (OSError, http.client.HTTPException, ValueError) as error:
            self.fault = repr(error)
        self.seconds = time.monotonic() - self.began


@contextlib.contextmanager
def fixed_rate(names):
    """Starts eight requests a second, however long they take. The list is complete when the block has ended."""
    requests, ending = [], threading.Event()

    def run(pool):
        start, sent = time.monotonic(), []
        for name, kind in itertools.cycle(itertools.product(names, ("write", "select", "show", "create"))):
            if ending.wait(start + len(requests) / 8 - time.monotonic()):
                break
            requests.append(Request(kind, name, time.monotonic()))
            sent.append(pool.submit(requests[-1].send))
        return [each.result() for each in sent]
    with concurrent.futures.ThreadPoolExecutor(1000) as pool:
        running = pool.submit(run, pool)
        try:
            yield requests
        finally:
            ending.set()
            running.result()


class ThreeHosts(unittest.TestCase):
    """The tests of a class share one cluster. Its database is spread, with two replicas."""

    @classmethod
    def setUpClass(cls):
        cls.hosts = production_test.boot(cls.enterClassContext(contextlib.ExitStack()), NAMES)
        authority = Authority(cls.enterClassContext(tempfile.TemporaryDirectory()), "ca")
        pc.TLS_CONTEXT = authority.context()
        for name in NAMES:
            cls.install(name, authority)
        first = cls.hosts["db1"]
        first.shell("for host in db1 db2 db3; do influxd-ctl -bind db1:8091 add-meta $host:8091; done; "
                    "influxd-ctl user create almanac -as-admin -new-pwd-file /root/cluster/almanac.secret")
        for name in NAMES:
            pc.wait_for(f"{name} answers", lambda n=name: who_answers(first, n + ":8088") == "gateway", 60, 0.5)
            first.shell(f"influxd-ctl add-data {name}:8088")
        pc.wait_for("the database exists", lambda: Client("db1").query("CREATE DATABASE db WITH REPLICATION 2"), 90, 1)
        first.shell("influxd-ctl placement spread -force -db db")
        pc.wait_for("all nodes take writes", lambda: Client("db1").write("first", consistency="all"), 60, 1)
        Client("db1").write("settled", consistency="all")

    @classmethod
    def install(cls, name, authority):
        host = cls.hosts[name]
        host.shell("dpkg --install /packages/almanac-*.deb")
        files = (authority.file, *authority.issue(name, f"DNS:{name},DNS:localhost"))
        for source, target in zip(files, ("authority.pem", "host.crt", "host.key"), strict=True):
            shutil.copyfile(source, host.root / "etc/influxdb" / target)
        for config in ("influxdb.conf", "influxdb-meta.conf"):
            (host.root / "etc/influxdb" / config).write_text(example(config, name))
        profile = example("profiles.toml", "").replace('["meta1:8091"]', json.dumps([f"{n}:8091" for n in NAMES]))
        host.shell("""
            echo SSL_CERT_FILE=/etc/influxdb/authority.pem >/etc/default/influxd-gateway
            umask 077; mkdir -p /root/cluster /root/.config/influxd-ctl; cd /root/cluster
            echo "$PROFILE" >/root/.config/influxd-ctl/profiles.toml
            cp /etc/influxdb/authority.pem .; echo "$SECRET" >internal.secret; echo "$PASSWORD" >almanac.secret
            systemctl enable --now influxd-meta influxd-gateway
            """, {"PROFILE": profile, "SECRET": SECRET, "PASSWORD": PASSWORD})
        start_influxd(host)

    def setUp(self):
        self.switch("enable")
        self.wait_healthy()

    def switch(self, verb):
        for host in self.hosts.values():
            host.shell(f"systemctl {verb} --now {SETTING}")

    def wait_healthy(self):
        def is_healthy(name):
            seen, client = metrics(name), Client(name)
            return (pc.request(self.leader() + ":8091", "GET", f"/data-ready?node={name}:8088")[0] == 200
                    and seen["has_verdict"] and not seen["shards_behind"] and not refused(name)
                    and client.write("first", consistency="all") and client.create() and client.select())
        pc.wait_for("the cluster is healthy", lambda: all(map(is_healthy, NAMES)), 240, 1)

    @staticmethod
    def leader():
        def ask():
            return json.loads(pc.request("db1:8091", "GET", "/status", headers=Client("").headers)[2]).get("leader")
        return pc.wait_for("there is a leader", ask, 60, 0.2).partition(":")[0]

    def journal(self, name):
        return self.hosts[name].shell("journalctl --sync; journalctl --unit 'influxd-gateway*'")

    def in_kernel(self, name):
        """The addresses that the host's rules refuse now."""
        rules = self.hosts[name].shell("/usr/sbin/nft list ruleset")
        return {":".join(pair) for pair in re.findall(r"([\da-f.:]+) \. (\d+) (?:timeout \w+ )?expires", rules)}

    def sent_by(self, name, unit):
        """An nftables match for the packets of the unit's present processes."""
        group = self.hosts[name].shell(f"cd /sys/fs/cgroup; [ -e cgroup.controllers ] || printf unified; "
                                       f"systemctl show --value --property ControlGroup {unit}").strip()
        return [f'socket cgroupv2 level {level} "{group}"' for level in range(1, 13)]

    @contextlib.contextmanager
    def firewall(self, name, hook, *rules):
        host = self.hosts[name]
        host.shell('nft -f - <<<"$RULES"', {"RULES": f"table inet test_{hook} {{ chain test {{ "
                                                     f"type filter hook {hook} priority 0; {'; '.join(rules)}; }}; }}"})
        try:
            yield
        finally:
            host.shell(f"nft delete table inet test_{hook}")

    @staticmethod
    @contextlib.contextmanager
    def unplugged(name):
        port = f"port{NAMES.index(name)}"
        network.run("ip", "link", "set", port, "nomaster")
        try:
            yield
        finally:
            network.run("ip", "link", "set", port, "master", "br0")

    def cut_power(self, name):
        """The host must be unplugged. Its kernel forgets all connections, but its disk loses nothing."""
        host = self.hosts[name]
        host.power_off()
        self.assertNotEqual(Path(host.namespace).readlink(), Path("/proc/self/ns/net").readlink())
        network.run("nsenter", f"--net={host.namespace}", "sh", "-ec", "ss --kill --tcp --numeric; nft flush ruleset")

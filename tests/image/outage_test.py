# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Clients keep their connections to the playbook's HAProxy, with TLS, while hosts fail and reboot."""
import contextlib
import csv
import dataclasses
import http.client
import itertools
import json
import socket
import sys
import time
import urllib.parse

import ansible_kit as kit
import production_test as production
from ansible_kit import pc, repeating
from nspawn import network

#: The host `tie` has only a meta server, and `admin` has the load balancer.
NAMES = ("admin", "db1", "db2", "tie")
PROMISED_SECONDS = 15
#: It fits into the delay of `maintenance`, but lasts longer than HAProxy needs to take a node out.
SLOW_SECONDS = 6
COUNT = urllib.parse.urlencode({"q": "SELECT count(v) FROM telegraf..kept"}).encode()


@dataclasses.dataclass
class Request:
    kind: str
    began: float
    ended: float = 0
    fault: str = ""


class KeptClients:
    """Each client has one connection, opens another only after a failure, and repeats no request."""

    def __init__(self, account):
        self.account, self.stamps = account, itertools.count(time.time_ns())
        self.requests, self.acknowledged = [], []

    def connect(self):
        return http.client.HTTPSConnection("admin", 8086, timeout=60, context=self.account.context)

    def post(self, link, target, body, seconds=0):
        """Holds back the last byte, so that the request runs on a node for `seconds` without using its CPU."""
        form = {"Content-Type": "application/x-www-form-urlencoded"} if target == "/query" else {}
        link.request("POST", target, body[:-1], {**self.account.headers, **form, "Content-Length": str(len(body))})
        time.sleep(seconds)
        link.send(body[-1:])
        response = link.getresponse()
        text = response.read()
        if response.status >= 300 or response.will_close or b'"error"' in text:
            raise http.client.HTTPException(f"{response.status} {response.getheader('Connection')} {text}")
        return text

    def write(self, link, padding=b""):
        line = f"kept v=1i {next(self.stamps)}\n".encode()
        self.post(link, "/write?db=telegraf&consistency=one", padding + line)
        self.acknowledged.append(line)

    def large_write(self, link):
        """It fills the TCP window of a node that does not read."""
        self.write(link, b"#" * 2**21 + b"\n")

    def slow_query(self, link):
        self.post(link, "/query", COUNT, SLOW_SECONDS)

    def count(self, link):
        return json.loads(self.post(link, "/query", COUNT))["results"][0]["series"][0]["values"][0][1]

    def send(self, kind, link):
        request = Request(kind, time.monotonic())
        try:
            getattr(self, kind)(link)
        except (OSError, http.client.HTTPException) as error:
            request.fault = repr(error)
            link.close()
        request.ended = time.monotonic()
        self.requests.append(request)

    @contextlib.contextmanager
    def running(self, *more):
        """Yields the list of requests, which is complete when the block has ended."""
        self.requests = []
        with contextlib.ExitStack() as stack:
            for kind in (*3 * ("write", "slow_query"), *more):
                link = stack.enter_context(contextlib.closing(self.connect()))
                stack.enter_context(repeating(lambda k=kind, kept=link: self.send(k, kept), 0.3))
                time.sleep(0.7)
            yield self.requests
        print(f"{len(self.requests)} requests, {len(failed(self.requests))} failed; the longest took "
              f"{longest(self.requests):.1f} s", file=sys.stderr)


def failed(requests):
    return [each for each in requests if each.fault]


def longest(requests, kind=""):
    return max(each.ended - each.began for each in requests if kind in ("", each.kind))


@contextlib.contextmanager
def unplugged(name):
    port = f"port{NAMES.index(name)}"
    network.run("ip", "link", "set", port, "nomaster")
    try:
        yield
    finally:
        network.run("ip", "link", "set", port, "master", "br0")


class Outage(kit.SiteTest):
    def test_only_a_dead_host_ends_requests(self):
        self.install()
        for stage in (self.check_the_journal, self.interrupt_the_network, self.freeze_a_node, self.freeze_the_servers,
                      self.cut_a_host, self.reboot):
            with self.subTest(stage.__name__):
                print(stage.__name__, file=sys.stderr)
                stage()
                self.wait_until_both_nodes_serve_all_points()

    def install(self):
        self.boot(self.enterContext(contextlib.ExitStack()), NAMES)
        self.supply_downloads()
        self.follow("Steps", slice(1))
        self.write_inventory("db1 db2 tie", "db1 db2", "admin")
        self.admin.shell("cd /root/cluster; mkdir host_vars; echo 'almanac_tie_breaker: true' >host_vars/tie.yml")
        self.play()
        self.assertEqual(self.members(), ["db1 db2 tie", "db1 db2"])
        self.hosts["tie"].shell("grep -x 'tie-breaker = true' /etc/influxdb/influxdb-meta.conf")
        self.assertEqual(self.hosts["tie"].shell("ls /usr/local/bin"), "")
        self.clients = KeptClients(self.client("admin"))
        pc.TLS_CONTEXT = self.clients.account.context
        with contextlib.closing(self.clients.connect()) as link:
            self.clients.write(link)
        self.wait_until_both_nodes_serve_all_points()

    def balanced(self, column, backend="data"):
        """A column of HAProxy's statistics, for db1 and db2."""
        with socket.socket(socket.AF_UNIX) as link:
            link.connect(f"/proc/{self.admin.init}/root/run/haproxy-influxdb.sock")
            link.sendall(f"show stat {backend} 4 -1\n".encode())
            with link.makefile() as lines:
                return [row[column] for row in csv.DictReader(lines)]

    def count_requests(self, column):
        """Queries and other requests have separate backends."""
        return [int(queries) + int(others) for queries, others in zip(
            self.balanced(column, "data-clients"), self.balanced(column), strict=True)]

    def wait_until_both_nodes_serve_all_points(self):
        def is_complete():
            with contextlib.closing(self.clients.connect()) as link:
                return (not self.admin.attempt("influxd-ctl status").returncode
                        and self.balanced("status") == ["UP", "UP"]
                        and min(self.clients.count(link) for _ in range(2)) >= len(self.clients.acknowledged))
        pc.wait_for("both nodes serve all acknowledged points", is_complete, 180, 2)

    def check_the_journal(self):
        """Only the clients' requests are logged, and none of the load balancer's checks."""
        since = int(time.time())
        self.client("admin").query("SHOW USERS", "db1")
        self.assertEqual(pc.request("db1:8086", "GET", "/query?q=SHOW+USERS")[0], 401)
        checks_seconds = 10
        time.sleep(checks_seconds)
        journal = self.hosts["db1"].shell(f"journalctl --sync; journalctl --unit 'influx*' --since @{since}")
        self.assertRegex(journal, r'(?s)"SHOW USERS" status=200 .*"SHOW USERS" status=401 ')
        self.assertNotRegex(journal, "/ping|/ready")
        # If HAProxy gets no CPU in time to reset a check's connection, the node sees that connection.
        self.assertLess(journal.count("TLS handshake"), checks_seconds / 2, journal)

    def interrupt_the_network(self):
        for name in ("db1", "db2"):
            self.assertTrue(any(self.delays_a_write(name) for _ in range(5)), "a write was under way")

    def delays_a_write(self, name):
        """Only a write on an open connection waits for the host. HAProxy sends the others to the other node."""
        self.wait_until_both_nodes_serve_all_points()
        with self.clients.running() as requests:
            with unplugged(name):
                time.sleep(5)
        self.assertEqual(failed(requests), [])
        return longest(requests, "write") > 4

    def freeze(self, unit, *names):
        for signal, seconds in (("STOP", PROMISED_SECONDS + 10), ("CONT", 0)):
            for name in names:
                self.hosts[name].shell(f"systemctl kill --signal={signal} {unit}")
            time.sleep(seconds)

    def freeze_a_node(self):
        with self.clients.running(*3 * ["large_write"]) as requests:
            self.freeze("influxdb", "db2")
        self.assertEqual(failed(requests), [])
        self.assertGreater(longest(requests), PROMISED_SECONDS)

    def freeze_the_servers(self):
        with self.clients.running() as requests:
            self.freeze("influxd-meta", "db1", "db2", "tie")
        self.assertEqual(failed(requests), [])

    def cut_a_host(self):
        """Its meta server is the leader, so the gateways also have no verdict at first."""
        host = self.hosts["db2"]
        self.admin.shell("influxd-ctl transfer-leader db2:8091")
        self.wait_until_both_nodes_serve_all_points()
        with self.clients.running() as requests:
            cut = time.monotonic()
            with unplugged("db2"):
                host.power_off()
                network.run("nsenter", f"--net={host.namespace}", "sh", "-ec", "ss --kill -tn; nft flush ruleset")
                time.sleep(2 * PROMISED_SECONDS)
                sent = self.count_requests("stot")[1]
            host.power_on()

            def is_ready():
                sent_by_now = self.count_requests("stot")[1]
                if pc.request("db1:8091", "GET", "/data-ready?node=db2:8088")[0] == 200:
                    return True
                self.assertEqual(sent_by_now, sent, "the node got a request before it was ready")
                return False
            pc.wait_for("the node is ready", is_ready, 180, 0.2)
            host.wait_booted()
            pc.wait_for("it gets requests", lambda: self.count_requests("stot")[1] != sent, 60, 0.5)
        self.assertIn("write", [each.kind for each in failed(requests)], "a write was under way")
        last = max(each.ended for each in failed(requests)) - cut
        print(f"the last failure came {last:.1f} s after the cut: {failed(requests)[-1].fault}", file=sys.stderr)
        self.assertLess(last, PROMISED_SECONDS, failed(requests))
        self.assertLess(longest(requests, "write"), PROMISED_SECONDS)

    def reboot(self):
        before = {name: host.init for name, host in self.hosts.items()}
        draining = set()

        def watch():
            states = zip(self.balanced("status"), self.count_requests("scur"), strict=True)
            draining.update(at for at, (state, running) in enumerate(states) if state == "NOLB" and running)
        with self.clients.running(*7 * ["slow_query"]) as requests, repeating(watch, 0.2):
            with repeating(self.boot_rebooting_hosts, 0.2):
                self.follow("Reboot the hosts")
        self.assertEqual(failed(requests), [])
        self.assertTrue(draining, "a node had running requests after it was taken out")
        self.assertEqual(tuple(name for name, host in self.hosts.items() if host.init != before[name]), NAMES[1:])


if __name__ == "__main__":
    production.main(kit.SETUP)

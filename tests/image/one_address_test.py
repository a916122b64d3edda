# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The floating address, the firewall and the alerts of docs/production.md, with real data nodes.

The clients have one URL, and keep their connections. The admin host also plays Grafana's host and a stranger.
"""
import contextlib
import http.client
import http.server
import json
import select
import socket
import sys
import threading
import time

import ansible_kit as kit
import outage_test as outage
import production_test as production
from ansible_kit import pc, repeating
from nspawn import network
from outage_test import failed, longest

#: The first three are in the places that outage_test.unplugged expects.
NAMES, THREE, BALANCERS = ("admin", "db1", "db2", "db3"), "db1 db2 db3", ("db1", "db2")
ADDRESS, PORT = "10.99.0.100", 9086
PROMISED_SECONDS = 3
#: Other users of keepalived, with their router ids and addresses. The load balancer db2 has the id that the playbook
#: would choose first, and db3 has the one that it then chooses.
OTHERS = {"db2": (255, "10.99.0.101"), "db3": (254, "10.99.0.102")}
OTHER_KEEPALIVED = f"""{kit.nspawn.INSTALL} keepalived
printf '%s\\n' 'vrrp_instance other {{' 'interface eth0' 'priority 250' "virtual_router_id $ID" \\
  'virtual_ipaddress {{' $ADDRESS '}}' '}}' >/etc/keepalived/keepalived.conf
systemctl start keepalived"""
OTHER_FIREWALL = "nft 'table inet other { chain in { type filter hook input priority 0; tcp dport 7 drop; }; }'"


class OneUrlClients(outage.KeptClients):
    """As in Go's client, a connection is replaced if the server has announced its end, or has closed it while idle."""

    def connect(self):
        return http.client.HTTPSConnection(ADDRESS, PORT, timeout=15, context=self.account.context)

    def post(self, link, target, body, seconds=0):
        if link.sock and select.select([link.sock], [], [], 0)[0]:
            link.close()
        form = {"Content-Type": "application/x-www-form-urlencoded"} if target == "/query" else {}
        link.request("POST", target, body[:-1], {**self.account.headers, **form, "Content-Length": str(len(body))})
        time.sleep(min(seconds, 2))
        link.send(body[-1:])
        response = link.getresponse()
        text = response.read()
        if response.status >= 300 or b'"error"' in text:
            raise http.client.HTTPException(f"{response.status} {text}")
        return text


class Webhook(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        self.server.alerts += json.loads(self.rfile.read(int(self.headers["Content-Length"])))["alerts"]
        self.send_response(200)
        self.end_headers()


def accepts(host, port):
    with contextlib.suppress(OSError), socket.create_connection((host, port), 0.2):
        return True
    return False


class OneAddress(kit.SiteTest):
    def test_clients_keep_their_url(self):
        self.prepare_hosts()
        for stage in (self.refuse_mistakes, self.install, self.refuse_strangers, self.alert_a_person,
                      self.heal_a_partition, self.lose_the_data_nodes, self.cut_the_holder, self.assert_settled,
                      self.refuse_two_holders, self.refuse_to_drop_the_address, self.reboot, self.retire_the_holder,
                      self.add_a_load_balancer, self.balance_on_grafanas_host):
            print(time.strftime("%T"), stage.__name__, file=sys.stderr)
            stage()

    def prepare_hosts(self):
        self.boot(self.enterContext(contextlib.ExitStack()), NAMES)
        self.supply_downloads()
        self.follow("Steps", slice(2))
        for name, (router_id, address) in OTHERS.items():
            self.hosts[name].shell(OTHER_KEEPALIVED, {"ID": router_id, "ADDRESS": address})
        self.hosts["db2"].shell(OTHER_FIREWALL)

    def others_have_their_addresses(self):
        return all(self.holders(address) == [name] for name, (_, address) in OTHERS.items())

    def holders(self, address=ADDRESS):
        return [name for name in NAMES if f" {address}/" in kit.run(
            "nsenter", f"--net={self.hosts[name].namespace}", "ip", "address")]

    def holder(self):
        pc.wait_for("one host holds the address", lambda: len(self.holders()) == 1, 30, 0.1)
        return self.holders()[0]

    def standby(self):
        return BALANCERS[self.holder() == BALANCERS[0]]

    def wait_until_all_is_well(self):
        def is_complete():
            with contextlib.closing(self.clients.connect()) as link:
                return (not self.admin.attempt("influxd-ctl status").returncode
                        and min(self.clients.count(link) for _ in range(3)) >= len(self.clients.acknowledged))
        pc.wait_for("the status is ok, and all acknowledged points are read", is_complete, 180, 2)

    def refuse_mistakes(self):
        pc.wait_for("the others have their addresses", self.others_have_their_addresses, 30, 0.5)
        with self.unchanged():
            self.play("site", "-e", f"almanac_floating_address={network.BRIDGE_ADDRESS}",
                      failure="hardware address .* already uses")

    def install(self):
        other = "systemctl show -p InvocationID keepalived; cat /etc/keepalived/*; nft list table inet other"
        before = self.hosts["db2"].shell(other)
        output = self.follow("A floating address")
        self.assertIn(f"The floating address is now on {self.holder()}", output)
        self.assertNotIn("WARNING: ", output)
        self.assertEqual((self.hosts["db2"].shell(other), self.others_have_their_addresses()), (before, True))
        self.clients = OneUrlClients(self.client("admin"))
        with contextlib.closing(self.clients.connect()) as link:
            self.clients.write(link)

    def assert_refused(self, *names):
        for name in names:
            self.assertRaises(ConnectionRefusedError, socket.create_connection, (name, 8088), 5)
            self.admin.shell(f"{production.CURL} --fail https://{name}:8088/status")

    def refuse_strangers(self):
        self.assert_refused(*THREE.split())
        self.assertRaises(ConnectionRefusedError, socket.create_connection, (ADDRESS, 8088), 5)
        self.hosts["db3"].shell("systemctl stop influxd-gateway; nft flush ruleset")
        self.assert_refused("db3")
        self.admin.shell("systemctl start influxd-backup.service; influxd-ctl backup -verify /var/backups/influxdb")
        self.hosts["db3"].shell("systemctl start influxd-gateway")

    def assert_moves_in_time(self, since, former):
        """A client must reach the new holder, which also shows that it has been announced."""
        pc.wait_for("another host serves the address",
                    lambda: set(self.holders()) - {former} and accepts(ADDRESS, PORT), 30, 0.05)
        print(f"the address has moved after {(seconds := time.monotonic() - since):.1f} s", file=sys.stderr)
        self.assertLess(seconds, PROMISED_SECONDS)

    def alert_a_person(self):
        """The fault is the death of the holder's HAProxy, which systemd does not restart here."""
        webhook = self.enterContext(http.server.HTTPServer((network.BRIDGE_ADDRESS, 0), Webhook))
        webhook.alerts = []
        threading.Thread(target=webhook.serve_forever).start()
        self.addCleanup(webhook.shutdown)
        self.set_up_prometheus(f"http://{network.BRIDGE_ADDRESS}:{webhook.server_port}/")
        pc.wait_for("Prometheus scrapes HAProxy", lambda: self.ask_prometheus(
            'haproxy_backend_active_servers{proxy="data"}') == [3, 3], 120, 2)
        self.assertEqual(self.client("admin", PORT).post(ADDRESS, "/balancer-metrics")[0], 401)
        self.assertFalse(accepts("admin", 9093))
        self.assertEqual((self.files / "dashboard.json").read_text(),
                         (kit.ROOT / "deploy/monitoring/dashboard.json").read_text())
        name, drop_in = self.holder(), "/run/systemd/system/haproxy.service.d/dead.conf"
        self.hosts[name].shell(f"printf '[Service]\\nRestart=no\\n' | install -D -m 0644 /dev/stdin {drop_in}\n"
                               "systemctl daemon-reload")
        with self.clients.running() as requests:
            self.hosts[name].shell("systemctl kill --signal=KILL haproxy")
            self.assert_moves_in_time(time.monotonic(), name)
            moved = time.monotonic()
            time.sleep(5)
        self.assertEqual([each for each in failed(requests) if each.began > moved + 2], [])

        def received():
            return {(each["labels"]["alertname"], each["labels"].get("instance")) for each in webhook.alerts}
        pc.wait_for("the webhook receives both alerts", lambda: received() >= {
            ("AlmanacTest", None), ("AlmanacLoadBalancerDown", f"{name}:{PORT}")}, 360, 1)
        self.hosts[name].shell(f"rm {drop_in}; systemctl daemon-reload; systemctl start haproxy")
        self.admin.shell("systemctl stop prometheus prometheus-alertmanager")
        time.sleep(2 * PROMISED_SECONDS)
        self.assertEqual(self.standby(), name)

    def heal_a_partition(self):
        """In the second round, the host that keeps the address is the one that the clients could not see."""
        for name in BALANCERS:
            with outage.unplugged(name):
                pc.wait_for("both hold the address", lambda: len(self.holders()) == 2, 30, 0.1)
                time.sleep(PROMISED_SECONDS)
                self.assertTrue(accepts(ADDRESS, PORT))
            healed = time.monotonic()
            pc.wait_for("one holder serves", lambda: len(self.holders()) == 1 and accepts(ADDRESS, PORT), 60, 0.05)
            print(f"it works {(seconds := time.monotonic() - healed):.1f} s after the healing", file=sys.stderr)
            self.assertLess(seconds, PROMISED_SECONDS)
            self.wait_until_all_is_well()

    def lose_the_data_nodes(self):
        def wall(name):
            self.hosts[name].shell("nft 'table ip wall { chain out { type filter hook output priority 0; "
                                   "meta skuid haproxy tcp dport 8086 reject with tcp reset; }; }'")

        def status(path):
            url = f"https://{ADDRESS}:{PORT}{path}"
            return self.admin.shell(f"{production.CURL} -o /dev/null -w '%{{http_code}}' '{url}'")
        first, second = self.holder(), self.standby()
        wall(first)
        pc.wait_for("the address moves", lambda: self.holders() == [second], 30, 0.1)
        self.assertEqual([status("/ping"), status("/ping?verbose=true")], ["204", "200"])
        wall(second)
        for _ in range(100):
            self.assertTrue(self.holders() or self.holders())  # It can move between the two readings of one call.
            time.sleep(0.1)
        self.assertEqual(status("/ping"), "503")
        for name in BALANCERS:
            self.hosts[name].shell("nft delete table ip wall")
        self.wait_until_all_is_well()
        time.sleep(2 * PROMISED_SECONDS)

    def cut_the_holder(self):
        host = self.hosts[name := self.holder()]
        with self.clients.running() as requests:
            with outage.unplugged(name):
                self.assert_moves_in_time(time.monotonic(), name)
                host.power_off()
                network.run("nsenter", f"--net={host.namespace}", "sh", "-ec",
                            f"ss --kill -tn; nft flush ruleset; ip address flush to {ADDRESS}")
                time.sleep(30)
            returned = time.monotonic()
            host.power_on().wait_booted()
            self.wait_until_all_is_well()
        print(*failed(requests), sep="\n", file=sys.stderr)
        self.assertEqual([each for each in failed(requests) if each.began > returned - 10], [])
        self.assertEqual(self.standby(), name)
        self.assert_refused(name)

    def refuse_two_holders(self):
        standby = self.hosts[self.standby()]
        standby.shell("nft 'table ip wall { chain in { type filter hook input priority 0; ip protocol 112 drop; }; }'")
        self.play(failure="db1 and db2 hold the floating address .* protocol 112")
        standby.shell("nft delete table ip wall")

    def refuse_to_drop_the_address(self):
        holder, standby = self.holder(), self.hosts[self.standby()]
        boot = self.hosts[holder].init
        standby.shell("systemctl disable --now almanac-keepalived")
        with repeating(self.boot_rebooting_hosts, 0.2):
            self.play("reboot", failure=f"{holder}: no other load balancer has taken the floating address")
        self.assertEqual((self.holder(), self.hosts[holder].init), (holder, boot))
        standby.shell("systemctl enable --now almanac-keepalived")

    def reboot(self):
        with self.clients.running() as requests, repeating(self.boot_rebooting_hosts, 0.2):
            output = self.follow("Reboot the hosts")
        self.assertEqual(failed(requests), [])
        self.assertIn("handed over the floating address", output)
        self.assertLess(longest(requests), 15)
        self.wait_until_all_is_well()
        self.assert_refused(*THREE.split())

    def retire_the_holder(self):
        self.retired, kept = self.holder(), self.standby()
        with self.clients.running() as requests:
            self.play("retire", "-e", f"almanac_retire={self.retired}")
        self.assertEqual((failed(requests), self.holders()), ([], [kept]))
        self.assertEqual(self.hosts[self.retired].shell("find /etc /usr/local -name 'almanac-[bfk]*'"), "")

    def add_a_load_balancer(self):
        """The remaining one first runs alone. The second run also changes the trusted networks."""
        rest, holder = THREE.replace(self.retired, ""), self.holder()
        with self.clients.running() as requests:
            self.write_inventory(rest, rest, holder, almanac_floating_address=ADDRESS)
            self.play()
            self.assert_printed("WARNING: Grafana has no fail-over")
            self.write_inventory(rest, rest, f"admin {holder}", almanac_floating_address=ADDRESS,
                                 almanac_trusted_networks=[network.BRIDGE_ADDRESS])
            self.play()
        self.assertEqual((failed(requests), self.holders(), accepts("db3", 8088)), ([], [holder], True))

    def balance_on_grafanas_host(self):
        """Without the two other variables, the address and the trust in this process go."""
        rest, other = THREE.replace(self.retired, ""), self.holder()
        self.write_inventory(rest, rest, f"{other} admin", almanac_failover_name="localhost")
        self.play()
        self.assert_printed(f"Grafana: https://localhost:{PORT}")
        self.assertNotIn("has no fail-over", self.output())
        self.assertEqual(self.holders(), [])
        self.assert_refused("db3")
        with outage.unplugged(other):
            pc.wait_for("Grafana gets an answer", lambda: '"values"' in self.admin.attempt(
                f'{production.CURL} --max-time 5 --user "reader:$(cat reader.secret)" --get '
                f"https://localhost:{PORT}/query -d 'q=SELECT+count(v)+FROM+telegraf..kept'").stdout, 30, 1)


if __name__ == "__main__":
    production.main(kit.SETUP)

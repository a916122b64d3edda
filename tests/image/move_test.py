#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Runs the playbook, and then docs/move_from_single_node.md, with real data nodes.

The old server is Debian's InfluxDB with authentication. Like the new cluster, it has the database `telegraf` and the
users `admin` and `telegraf`. An agent writes to it during the move, and afterwards changes only its URL and CA.
"""
import contextlib
import http.client
import json
import sys
import time
import urllib.parse

import ansible_kit as kit
import nspawn
import production_test as production
from ansible_kit import Client, pc, repeating, shell_blocks

THREE, OLD = "db1 db2 db3", "influx1"
PORT = 9086
PASSWORDS = {"admin": "old-admin-word", "telegraf": "old-agent-word", "grafana": "old-dashboard-word"}
SETUP = f"{kit.SETUP}\n{nspawn.INSTALL} rsync\n{nspawn.INSTALL} --download-only influxdb"
START_OLD_SERVER = r"""apt-get install -y --no-install-recommends influxdb
sed -i 's/^\[http\]/&\nauth-enabled = true/' /etc/influxdb/influxdb.conf
systemctl restart influxdb
curl -fsS --retry 8 --retry-connrefused localhost:8086/ping"""
SCHEMA = (f"CREATE USER admin WITH PASSWORD '{PASSWORDS['admin']}' WITH ALL PRIVILEGES",
          *(f"CREATE USER {name} WITH PASSWORD '{PASSWORDS[name]}'" for name in ("telegraf", "grafana")),
          "CREATE DATABASE telegraf", "GRANT WRITE ON telegraf TO telegraf", "GRANT READ ON telegraf TO grafana",
          "CREATE CONTINUOUS QUERY hourly ON telegraf BEGIN SELECT max(v) INTO peaks FROM cpu GROUP BY time(1h) END")
#: The oldest points are beyond the 90 days that the playbook's database keeps.
DAYS_AGO = (200, 100, 10)
POINTS = "SELECT * FROM telegraf..cpu"


class OldClient(Client):
    """Uses plain HTTP."""

    def post(self, host, path, body="", **parameters):
        with contextlib.closing(http.client.HTTPConnection(host, self.port, timeout=60)) as link:
            link.request("POST", f"{path}?{urllib.parse.urlencode(parameters)}", body, self.headers)
            response = link.getresponse()
            return response.status, response.read().decode()


class Move(kit.SiteTest):
    def test_clients_change_only_their_url_and_ca(self):
        for stage in (self.start_the_old_server, self.run_the_playbook, self.move, self.check,
                      self.run_the_playbook_again, self.check):
            print(time.strftime("%T"), stage.__name__, file=sys.stderr)
            stage()

    def start_the_old_server(self):
        self.boot(self.enterContext(contextlib.ExitStack()), ["admin", OLD, *THREE.split()])
        self.hosts[OLD].shell(START_OLD_SERVER)
        self.old = {name: OldClient(None, name, password) for name, password in PASSWORDS.items()}
        for statement in SCHEMA:
            self.old["admin"].query(statement, OLD)
        self.assertEqual(OldClient(None, "admin", "wrong").post(OLD, "/query", q="SHOW DATABASES")[0], 401)
        self.written = 0
        for days in DAYS_AGO:
            self.write(self.old["telegraf"], OLD, days)

    def write(self, client, host, days_ago=0):
        line = f"cpu,n={self.written} v={self.written}i {int(time.time()) - days_ago * 86400}"
        client.write([line], host, db="telegraf")
        self.written += 1

    def run_the_playbook(self):
        self.supply_downloads()
        self.follow("Steps")
        self.new = {name: Client((self.files / "authority.pem").read_text(), name, password, PORT)
                    for name, password in PASSWORDS.items()}
        self.client("telegraf", PORT).write(["early v=7i"], "db1", db="telegraf")

    def move(self):
        """The steps run in one shell, which waits where the page has the reader stop the agents."""
        blocks = shell_blocks.extract((kit.ROOT / "docs/move_from_single_node.md").read_text(), "Steps")
        (last_copy,) = (block for block in blocks if block.commands.startswith("copy &&"))
        last_copy.commands = f"copy; touch quick; until [ -e stopped ]; do sleep 0.1; done\n{last_copy.commands}"
        (comparison,) = (block for block in blocks if block.commands.startswith("read "))
        comparison.commands = f"{{ {comparison.commands}}} <<<grafana:{PASSWORDS['grafana']}"

        def run_agent():
            if (self.files / "quick").exists():
                (self.files / "stopped").touch()
            else:
                self.write(self.old["telegraf"], OLD)
        with repeating(run_agent, 0.1), shell_blocks.shell({}) as shell:
            outputs = shell.run(blocks, timeout=900, prefix=self.admin.prefix())
        print(*outputs[1:4], *outputs[5:], f"{self.written} points", sep="\n", file=sys.stderr)
        self.assert_no_secret("".join(outputs))
        responses = [json.loads(line) for line in outputs[blocks.index(comparison)].splitlines()]
        self.assertEqual([each["results"][0]["series"][0]["values"][0][1] for each in responses], [self.written] * 2)
        self.assertGreater(self.written, len(DAYS_AGO) + 10)
        self.assertEqual(self.new["grafana"].query(POINTS, "db1"), self.old["grafana"].query(POINTS, OLD))
        self.admin.shell('cd /root/cluster; sed -i "s/$(cat telegraf.secret)/$OLD/" telegraf.conf telegraf.secret',
                         {"OLD": PASSWORDS["telegraf"]})

    def check(self):
        admin, reader = self.client("admin", PORT), self.client("reader", PORT)
        for balancer in ("db1", "db2"):
            self.write(self.new["telegraf"], balancer)
            for client in (self.new["grafana"], reader):
                self.assertEqual(len(client.query(POINTS, balancer)[0]["values"]), self.written)
        self.assertEqual(self.new["telegraf"].post("db1", "/query", q=POINTS)[0], 403)
        self.assertEqual(self.new["admin"].post("db1", "/query", q=POINTS)[0], 401)
        self.assertEqual(admin.query("SELECT v FROM telegraf_setup..early", "db1")[0]["values"][0][1], 7)
        self.assertIn("hourly", str(admin.query("SHOW CONTINUOUS QUERIES", "db1")))
        (policy,) = admin.query("SHOW RETENTION POLICIES ON telegraf", "db1")[0]["values"]
        self.assertEqual((policy[1], policy[3]), ("0s", 2))
        pc.wait_for("the status is ok", lambda: not self.admin.attempt("influxd-ctl status").returncode, 120, 1)
        self.assertEqual(self.ask("status")["notes"], [])

    def run_the_playbook_again(self):
        self.assert_settled()
        self.assertFalse("was dropped" in self.output())
        self.admin.shell("systemctl start influxd-backup.service")


if __name__ == "__main__":
    production.main(SETUP)

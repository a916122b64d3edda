#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Runs the playbook, and then docs/move_from_single_node.md, with real data nodes.

The old server is Debian's InfluxDB with authentication. Like the new cluster, it has the database `telegraf` and the
users `admin` and `telegraf`. Two agents write throughout. One gets a second output. The other has only one, and
switches; the test mirrors its points into another database of the old server, to see the undisturbed results.
"""
import contextlib
import http.client
import json
import sys
import time
import urllib.parse

import ansible_kit as kit
import production_test as production
from ansible_kit import Client, pc, repeating, shell_blocks

THREE, OLD = "db1 db2 db3", "influx1"
PORT = 9086
PASSWORDS = {"admin": "old-admin-word", "telegraf": "old-agent-word", "grafana": "old-dashboard-word"}
START_OLD_SERVER = r"""apt-get install -y --no-install-recommends influxdb
sed -i 's/^\[http\]/&\nauth-enabled = true/' /etc/influxdb/influxdb.conf
systemctl restart influxdb
curl -fsS --retry 8 --retry-connrefused localhost:8086/ping"""
DATABASES = ("telegraf", "switching", "mirror", "idle")
INTERVAL, SPAN = 10, 30
SUMS = "SELECT sum(v) INTO long.sums FROM cpu GROUP BY time(10s), host fill(0)"
SCHEMA = (f"CREATE USER admin WITH PASSWORD '{PASSWORDS['admin']}' WITH ALL PRIVILEGES",
          *(f"CREATE USER {name} WITH PASSWORD '{PASSWORDS[name]}'" for name in ("telegraf", "grafana")),
          *(statement for name in DATABASES for statement in (
              f"CREATE DATABASE {name}", f"GRANT WRITE ON {name} TO telegraf", f"GRANT READ ON {name} TO grafana")),
          *(statement for name in ("telegraf", "switching", "mirror") for statement in (
              f"CREATE RETENTION POLICY long ON {name} DURATION INF REPLICATION 1",
              f"CREATE CONTINUOUS QUERY sums ON {name} BEGIN {SUMS} END")),
          "CREATE CONTINUOUS QUERY resampled ON telegraf RESAMPLE EVERY 5s FOR 20s BEGIN "
          "SELECT count(v) INTO long.resampled FROM cpu GROUP BY time(10s), host fill(0) END")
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
    def test_no_agent_stops(self):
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
        self.old["telegraf"].write(["cpu v=1i 1"], OLD, db="idle")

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
        self.assertEqual(self.admin.shell("stat -c %a /root/cluster/authority.pem"), "644\n")

    def run_agents(self):
        """They pause before each interval's end, so that no continuous query races with a write."""
        now = int(time.time())
        if now == self.last_written or now % INTERVAL > 5:
            return
        self.last_written, has_switched = now, (self.files / "switch").exists()
        # A series lives for two intervals, so that `fill` has gaps to fill.
        lines = [f"cpu,host=h{now // (2 * INTERVAL)} v={now % 97}i {now}"]
        old, new = (self.old["telegraf"], OLD), (self.new["telegraf"], "db1")
        for (client, host), database in ((old, "telegraf"), (old, "mirror"),
                                         *(((new, "telegraf"), (new, "switching")) if has_switched
                                           else ((old, "switching"),))):
            client.write(lines, host, db=database)
        self.written += 1
        if has_switched:
            (self.files / "switched").touch()

    def blocks(self):
        """The page's commands with this test's values. The shell waits where the reader changes the agents."""
        page = (kit.ROOT / "docs/move_from_single_node.md").read_text()
        blocks = shell_blocks.extract(page, "Steps")
        first, wait, comparison = (next(block for block in blocks if block.commands.startswith(start))
                                   for start in ("old=", "end=", "read "))
        first.commands = first.commands.replace('"telegraf"', '"telegraf idle switching"').replace("3600", str(SPAN))
        # The cluster's continuous queries first run without points, and the switch falls into an interval's writes.
        wait.commands = (f"sleep {SPAN}; until (($(date +%s) % {INTERVAL} == 3)); do sleep 0.1; done\n"
                         "now=$(date -u +%FT%TZ); touch switch; until [ -e switched ]; do sleep 0.1; done\n"
                         + wait.commands)
        comparison.commands = f"{{ {comparison.commands}}} <<<grafana:{PASSWORDS['grafana']}"
        example, recomputation = shell_blocks.extract(page, "Agents with one output")
        example.commands += "db=switching switched=$now"
        at = blocks.index(comparison)
        return [*blocks[:at], example, recomputation, *blocks[at:]], at + 2

    def move(self):
        blocks, comparison = self.blocks()
        self.last_written = 0
        with repeating(self.run_agents, 0.1), shell_blocks.shell({}) as shell:
            outputs = shell.run(blocks, timeout=1200, prefix=self.admin.prefix())
        print(*outputs[1:], f"{self.written} points", sep="\n", file=sys.stderr)
        self.assert_no_secret("".join(outputs))
        old, new = (json.loads(line)["results"][0]["series"][0]["values"][0][1]
                    for line in outputs[comparison].splitlines())
        self.assertEqual(old, new)
        self.assertGreater(old, len(DAYS_AGO) + 30)
        time.sleep(SPAN + 5)  # Until both sides have computed the last interval for the last time.
        for moved, undisturbed, source in (("telegraf", "telegraf", "autogen.cpu"), ("idle", "idle", "autogen.cpu"),
                                           ("telegraf", "telegraf", "long.sums"),
                                           ("telegraf", "telegraf", "long.resampled"),
                                           ("switching", "mirror", "autogen.cpu"),
                                           ("switching", "mirror", "long.sums")):
            expected = self.old["grafana"].query(f"SELECT * FROM {undisturbed}.{source}", OLD)
            print(f"{moved}.{source}: {len(expected[0]['values'])} rows", file=sys.stderr)
            self.assertEqual(self.new["grafana"].query(f"SELECT * FROM {moved}.{source}", "db1"), expected)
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
        self.assertIn("resampled", str(admin.query("SHOW CONTINUOUS QUERIES", "db1")))
        policy, _ = admin.query("SHOW RETENTION POLICIES ON telegraf", "db1")[0]["values"]
        self.assertEqual(policy[1], "0s")
        self.assertEqual(self.ask("placement -db telegraf")["databases"][0]["replicas"], [2])
        pc.wait_for("the status is ok", lambda: not self.admin.attempt("influxd-ctl status").returncode, 120, 1)
        self.assertEqual(self.ask("status")["notes"], [])

    def run_the_playbook_again(self):
        self.assert_settled()
        self.assertFalse("was dropped" in self.output())
        self.admin.shell("systemctl start influxd-backup.service")


if __name__ == "__main__":
    production.main(kit.SETUP)

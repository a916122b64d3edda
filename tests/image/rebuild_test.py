#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Sets up a cluster by docs/production_shell.md, loses every host, and follows docs/rebuild.md on new hosts.

The new cluster has another size. The backups are in a bucket of SeaweedFS, or of a fake if that is not installed. The
clients are outside the hosts, and keep their CA, addresses and passwords.
"""
import base64
import contextlib
import http.client
import json
import ssl
import subprocess
import sys
import tempfile
import time
import unittest
import urllib.parse

import production_test as production
from nspawn import TESTS, harness, network, pc
from production_test import BALANCER, METAS

sys.path.append(str(TESTS / "data_nodes/kits"))

import bucket_kit  # noqa: E402
import s3_server  # noqa: E402

NEW_DATAS = ("data1", "data2", "data3")
SAVED = ("root/cluster", "etc/default/influxd-backup")
#: The bridge has its address only while hosts run, so servers listen on all. This namespace has no route out.
EVERYWHERE = ("0.0.0.0", 0)
DAY = 86400
HOSTS = 50
#: Each count finds its series in only one shard of a group, so it fails at random in a split database.
READS = [*(f"SELECT count(v) FROM metrics..m WHERE host = 'h{host}'" for host in range(HOSTS)),
         "SELECT * FROM metrics..m", "SELECT * FROM metrics.yearly.m", "SHOW RETENTION POLICIES ON metrics",
         "SHOW SERIES ON metrics FROM m"]
ADMIN_READS = ["SHOW CONTINUOUS QUERIES", "SHOW SUBSCRIPTIONS", "SHOW GRANTS FOR telegraf", "SHOW GRANTS FOR grafana",
               "SHOW RETENTION POLICIES ON telegraf"]


class Client:
    def __init__(self, authority, user, password, port=8086):
        self.port = port
        self.context = ssl.create_default_context(cadata=authority)
        self.headers = {"Authorization": "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()}

    def post(self, host, path, body="", **parameters):
        with contextlib.closing(http.client.HTTPSConnection(host, self.port, timeout=60, context=self.context)) as link:
            link.request("POST", f"{path}?{urllib.parse.urlencode(parameters)}", body, self.headers)
            response = link.getresponse()
            return response.status, response.read().decode()

    def query(self, statement, host=BALANCER):
        status, body = self.post(host, "/query", q=statement)
        assert status == 200 and '"error"' not in body, (statement, status, body)
        # Each cluster creates its own _internal, at another place in the order of databases.
        return [each for each in json.loads(body)["results"][0].get("series", []) if each.get("name") != "_internal"]

    def write(self, lines, host=BALANCER, **parameters):
        status, body = self.post(host, "/write", "\n".join(lines), precision="s", consistency="all", **parameters)
        assert status == 204, body


class Subscriber(harness.Answering):
    received = []

    def do_POST(self):
        self.received.append(self.rfile.read(int(self.headers["Content-Length"])))
        self.answer(204)


def on_bridge(address):
    return f"http://{network.BRIDGE_ADDRESS}:{address.split(':')[1]}"


@contextlib.contextmanager
def bucket():
    """Yields the endpoint for the hosts."""
    with contextlib.ExitStack() as stack:
        backend = bucket_kit.FakeS3()
        program = s3_server.seaweedfs_program()
        print(f"S3 server: {program or 'the fake'}", file=sys.stderr)
        if program:
            network.run("ip", "link", "set", "lo", "up")
            folder = stack.enter_context(tempfile.TemporaryDirectory())
            backend = bucket_kit.forwarding(stack.enter_context(s3_server.seaweedfs(program, folder))[0])
        yield on_bridge(stack.enter_context(bucket_kit.gateway(backend, address=EVERYWHERE)))


class Rebuild(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        subscriber = on_bridge(cls.enterClassContext(harness.serving(Subscriber, EVERYWHERE)))
        settings = {"BACKUP_DIRECTORY": bucket_kit.url("influxdb"),
                    **s3_server.variables(cls.enterClassContext(bucket()))}
        with contextlib.ExitStack() as stack:
            hosts = production.boot(stack, ["admin", *METAS, *production.DATAS, BALANCER])
            production.supply_downloads(hosts["admin"])
            production.follow("production_shell.md", hosts["admin"], hosts)
            cls.use_old_cluster(hosts["admin"], subscriber)
            with (hosts["admin"].root / SAVED[1]).open("a") as file:
                file.writelines(f"{name}={value}\n" for name, value in settings.items())
            hosts["admin"].shell("systemctl start influxd-backup.service")
            saved = subprocess.check_output(["tar", "-C", hosts["admin"].root, "-c", *SAVED])

        hosts = production.boot(cls.enterClassContext(contextlib.ExitStack()), ["admin", *METAS, *NEW_DATAS, BALANCER])
        cls.host = hosts["admin"]
        production.supply_telegraf(cls.host)
        subprocess.run(["tar", "-C", cls.host.root, "-x"], input=saved, check=True)
        cls.outputs = production.follow("rebuild.md", cls.host, hosts)

    @classmethod
    def use_old_cluster(cls, host, subscriber):
        cls.authority = host.shell("cat /root/cluster/authority.pem")
        cls.secrets = {name: host.shell(f"cat /root/cluster/{name}.secret").strip()
                       for name in ("internal", "admin", "almanac", "telegraf")}
        admin = Client(cls.authority, "admin", cls.secrets["admin"])
        for statement in ("CREATE DATABASE metrics WITH REPLICATION 2 SHARD DURATION 1d",
                          "CREATE RETENTION POLICY yearly ON metrics DURATION 52w REPLICATION 2",
                          "CREATE CONTINUOUS QUERY sums ON metrics BEGIN "
                          "SELECT sum(v) INTO metrics.yearly.sums FROM live GROUP BY time(2s) END",
                          f"CREATE SUBSCRIPTION feed ON metrics.autogen DESTINATIONS ALL '{subscriber}'",
                          "CREATE USER grafana WITH PASSWORD 'known only to grafana'"):
            admin.query(statement, "data1")
        host.shell("influxd-ctl role create readers ReadData -database metrics; "
                   "influxd-ctl role add-users readers grafana")
        now = int(time.time())
        for policy in ("autogen", "yearly"):
            admin.write([f"m,host=h{n} v={n}i {now - (1 + n % 6) * DAY + second}" for n in range(HOSTS)
                         for second in range(10)], "data1", db="metrics", rp=policy)
        admin.query("SET PASSWORD FOR admin = 'changed since the setup'", "data1")
        cls.admin = Client(cls.authority, "admin", "changed since the setup")
        cls.grafana = Client(cls.authority, "grafana", "known only to grafana")
        pc.wait_for("the new password works", lambda: all(
            cls.admin.post(node, "/query", q="SHOW USERS")[0] == 200 for node in production.DATAS), 30, 0.2)
        cls.answers = [cls.grafana.query(statement) for statement in READS]
        cls.admin_answers = [cls.admin.query(statement) for statement in ADMIN_READS]
        assert all(cls.answers) and all(cls.admin_answers)
        cls.telegraf_points = cls.admin.query("SELECT * FROM telegraf..mem")[0]["values"]

    def test_the_last_step_reports_ok_and_no_split(self):
        self.assertRegex(self.outputs[-1], r"^OK")
        self.assertNotRegex(self.outputs[-1], "Not checked|split")
        placed = json.loads(self.host.shell("influxd-ctl placement -o json"))["databases"]
        self.assertEqual({(each["name"], each["rule"], each["split"]) for each in placed if each["name"][0] != "_"},
                         {("telegraf", "together", False), ("metrics", "together", False)})

    def test_old_clients_get_the_old_answers_from_every_node(self):
        for node in (BALANCER, *NEW_DATAS):
            with self.subTest(node):
                answers = [self.grafana.query(statement, node) for statement in READS]
                self.assertEqual(answers, self.answers)
                self.assertEqual([self.admin.query(statement, node) for statement in ADMIN_READS], self.admin_answers)

    def test_telegraf_adds_to_its_old_points(self):
        points = self.admin.query("SELECT * FROM telegraf..mem")[0]["values"]
        self.assertEqual(points[:len(self.telegraf_points)], self.telegraf_points)
        pc.wait_for("Telegraf writes", lambda: len(self.admin.query("SELECT * FROM telegraf..mem")[0]["values"])
                    > len(points), 60, 1)

    def test_no_client_has_more_rights_than_before(self):
        self.assertEqual(self.grafana.post(BALANCER, "/write", "m v=1i", db="metrics")[0], 403)
        for user, status in (("telegraf", 403), ("admin", 401)):
            client = Client(self.authority, user, self.secrets[user])
            self.assertEqual(client.post(BALANCER, "/query", q="SELECT * FROM metrics..m")[0], status)

    def test_the_subscription_and_the_continuous_query_work(self):
        def are_fed():
            self.admin.write(["live v=1i"], db="metrics")
            return b"live" in b"".join(Subscriber.received) and self.grafana.query("SELECT * FROM metrics.yearly.sums")
        pc.wait_for("a new point reaches both", are_fed, 90, 1)

    def test_the_next_backup_is_scheduled_and_restores(self):
        self.host.shell("systemctl is-active influxd-backup.timer; systemctl is-enabled influxd-backup.timer")
        self.assertEqual(self.host.shell("journalctl --quiet --unit influxd-backup --priority warning"), "")
        self.host.shell('set -a; . /etc/default/influxd-backup; influxd-ctl backup -verify "${BACKUP_DIRECTORY%-*}"\n'
                        'influxd-ctl restore -y -db metrics -newdb again "$BACKUP_DIRECTORY"')
        self.assertEqual(self.admin.query("SELECT * FROM again..m"), self.answers[HOSTS])

    def test_no_secret_is_printed(self):
        for secret in (*self.secrets.values(), s3_server.SECRET):
            self.assertFalse(secret in "".join(self.outputs))


if __name__ == "__main__":
    production.main()

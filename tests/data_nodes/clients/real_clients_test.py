# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The shell, Telegraf and both Python libraries read and write through a gateway, with TLS and authentication.

The shell is the `influx` beside ALMANAC_DATA_NODE. Telegraf is ALMANAC_TELEGRAF, or the one that scripts/setup built.
"""
import json
import os
import subprocess
import unittest
from pathlib import Path

import influxdb
import influxdb_client
import scenario
from certificate_kit import self_signed
from influxdb_client.client.write_api import SYNCHRONOUS
from scenario import START, data_node, pc

DATABASE = "telegraf"
PASSWORD = "pass+word&more"
CONFLICT = f'typed v="text" {START}'
TELEGRAF = Path(os.environ.get("ALMANAC_TELEGRAF")
                or Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "almanac-telegraf/telegraf"))


class RealClients(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        if not scenario.REAL:
            raise unittest.SkipTest("it needs --nodes real")
        cluster = cls.enterClassContext(scenario.Cluster(1))
        cluster.form()
        cls.root, pair = Path(cluster.root), self_signed(cluster.root)
        (cls.node,) = cluster.join_data(1, data_node.Settings(auth=True, http_tls=pair,
                                                              extra={"http": {"flux-enabled": True}}))
        cls.authority, (cls.host, cls.port) = pair[0], cls.node.http.split(":")
        cls.node.query(f"CREATE USER admin WITH PASSWORD '{PASSWORD}' WITH ALL PRIVILEGES")
        cls.node.credentials = ("admin", PASSWORD)
        cluster.create_database(DATABASE, 1)
        for user, grant in (("telegraf", "WRITE"), ("reader", "READ")):
            cls.node.query(f"CREATE USER {user} WITH PASSWORD '{PASSWORD}'")
            cls.node.query(f"GRANT {grant} ON {DATABASE} TO {user}")
        cls.node.write(DATABASE, [*data_node.points(100, START), f"typed v=1 {START}"])

    def run_program(self, *words, **options):
        """Returns the exit status and all output."""
        done = subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, **options,
                              env={"SSL_CERT_FILE": self.authority, "HOME": str(self.root)}, timeout=pc.patiently(60))
        return done.returncode, done.stdout

    def shell(self, user, *words, password=PASSWORD):
        return self.run_program(Path(scenario.REAL.path).with_name("influx"), "-ssl", "-host", self.host, "-port",
                                self.port, "-username", user, "-password", password, *words, input="")

    def execute(self, user, statement, *words, **options):
        return self.shell(user, "-database", DATABASE, "-execute", statement, *words, **options)

    def test_the_shell_reads(self):
        status, output = self.execute("reader", "SELECT v FROM m", "-format", "csv")
        self.assertEqual((status, output.split()), (0, ["name,time,v", *(f"m,{START + n * 10**9},{n}"
                                                                         for n in range(100))]))
        for statement, sign in (("SHOW DATABASES", DATABASE), ("SHOW MEASUREMENTS", "\nm\n"), ("SHOW SERIES", "m,s=7"),
                                ("SHOW RETENTION POLICIES", "rp"), ("SHOW TAG VALUES WITH KEY = s", "7"),
                                ("SHOW FIELD KEYS", "float"), ("SHOW SERIES EXACT CARDINALITY FROM m", "8")):
            status, output = self.execute("reader", statement)
            self.assertTrue(status == 0 and sign in output, output)

    def test_the_shell_shows_why_it_is_refused(self):
        for user, statement, password, sign in (
                ("reader", "SHOW QUERIES", PASSWORD, "requires admin privilege or the permission Monitor"),
                ("telegraf", "SHOW SERIES EXACT CARDINALITY", PASSWORD, "requires READ on"),
                ("reader", "SHOW QUERIES", "wrong", "authorization failed"),
                ("reader", "SELECT v FROM m", "wrong", "authorization failed")):
            status, output = self.execute(user, statement, password=password)
            self.assertTrue(status == 1 and sign in output, output)

    def test_the_shell_writes(self):
        self.assertEqual(self.execute("telegraf", f"INSERT shell v=1 {START}"), (0, ""))
        self.assertIn("field type conflict", self.execute("telegraf", f"INSERT {CONFLICT}")[1])
        self.assertIn("not authorized to write", self.execute("reader", f"INSERT shell v=1 {START + 1}")[1])
        self.assertEqual(self.node.count(DATABASE, "shell"), 1)
        export = self.root / "export"
        export.write_text("\n".join(("# DML", f"# CONTEXT-DATABASE: {DATABASE}",
                                     *data_node.points(12_000, START, measurement="imported"), "")))
        status, output = self.shell("telegraf", "-import", "-path", export)
        self.assertEqual((status, self.node.count(DATABASE, "imported")), (0, 12_000), output)

    def test_influxdb(self):
        def connect(user, **options):
            return self.enterContext(influxdb.InfluxDBClient(self.host, self.port, user, PASSWORD, DATABASE, ssl=True,
                                                             verify_ssl=self.authority, **options))
        for name, options in (("plain", {}), ("zipped", {"gzip": True})):
            writer, reader = connect("telegraf", **options), connect("reader", **options)
            self.assertRegex(writer.ping(), r"1\.8")
            writer.write_points([{"measurement": name, "time": START + n, "fields": {"v": n}} for n in range(500)],
                                batch_size=200)
            rows = reader.query(f"SELECT v FROM {name} WHERE v >= $least", bind_params={"least": 100}).get_points()
            self.assertEqual([row["v"] for row in rows], list(range(100, 500)))
            self.assertIn({"name": name}, reader.get_list_measurements())
            self.assertEqual(len(reader.get_list_series(measurement="m")), 8)
            for call, status, sign in ((lambda: writer.write_points([CONFLICT], protocol="line"), 400, "type conflict"),
                                       (lambda: reader.query("SHOW QUERIES"), 403, "Monitor"),
                                       (lambda: writer.query("SELECT v FROM m"), 403, "requires READ")):
                with self.assertRaisesRegex(influxdb.exceptions.InfluxDBClientError, sign) as caught:
                    call()
                self.assertEqual(caught.exception.code, status)
        # With its default, MessagePack, the library cannot read chunks.
        parts = connect("reader", headers={"Accept": "application/json"}).query("SELECT v FROM m", chunked=True,
                                                                                chunk_size=30)
        self.assertEqual([len(list(part.get_points())) for part in parts], [30, 30, 30, 10])

    def test_influxdb_client(self):
        def connect(user, **options):
            return self.enterContext(influxdb_client.InfluxDBClient(
                f"https://{self.node.http}", f"{user}:{PASSWORD}", org="-", ssl_ca_cert=self.authority, **options))
        for name, options in (("second", {}), ("second_zipped", {"enable_gzip": True})):
            writer, reader = connect("telegraf", **options), connect("reader", **options)
            self.assertTrue(writer.ping())
            writer.write_api(SYNCHRONOUS).write(DATABASE, record=data_node.points(500, START, measurement=name))
            records = reader.query_api().query_stream(
                f'from(bucket: "{DATABASE}/rp") |> range(start: 2023-01-01T00:00:00Z) '
                f'|> filter(fn: (r) => r._measurement == "{name}")')
            self.assertEqual(sorted(record.get_value() for record in records), list(range(500)))
        # Its batching writer would repeat a batch that gets 500.
        outcomes = []
        with connect("telegraf").write_api(influxdb_client.WriteOptions(batch_size=1, retry_interval=10, max_retries=2),
                                           error_callback=lambda _, __, error: outcomes.append(error.response.status),
                                           retry_callback=lambda *_: outcomes.append("repeated")) as batches:
            with self.assertLogs("influxdb_client"):
                batches.write(DATABASE, record=CONFLICT)
                pc.wait_for("the batch is given up", lambda: outcomes)
        self.assertEqual(outcomes, [400])

    @unittest.skipUnless(TELEGRAF.exists(), "Telegraf is missing: run scripts/setup test-all, or set ALMANAC_TELEGRAF")
    def test_telegraf(self):
        shipped = Path(scenario.ROOT, "conf/examples/telegraf.conf").read_text()
        for mark, value in (("@DATA_URLS@", [f"https://{self.node.http}"]), ("@TELEGRAF_PASSWORD@", PASSWORD),
                            ('"/etc/telegraf/authority.pem"', self.authority)):
            shipped = shipped.replace(mark, json.dumps(value))
        second = (f'[[outputs.influxdb_v2]]\nurls = ["https://{self.node.http}"]\ntoken = "telegraf:{PASSWORD}"\n'
                  f'bucket = "{DATABASE}"\ntls_ca = "{self.authority}"\n')
        lines, config = self.root / "lines", self.root / "telegraf.conf"

        def once(output, *points):
            lines.write_text("\n".join(points) + "\n")
            config.write_text(output + f'[[inputs.file]]\nfiles = ["{lines}"]\ndata_format = "influx"\n')
            return self.run_program(TELEGRAF, "--config", config, "--once")
        for name, output, sign in (("agent", shipped, "field type conflict"),
                                   ("second_agent", second, "will be dropped: 400")):
            with self.subTest(name):
                status, log = once(output, *data_node.points(3000, START, measurement=name))
                self.assertEqual((status, self.node.count(DATABASE, name)), (0, 3000), log)
                # Telegraf drops the batch, and so has nothing left to send.
                status, log = once(output, f"{name} v=1 {START + 1}", CONFLICT)
                self.assertIn(sign, log)
                self.assertNotIn("unable to send", log)
                self.assertEqual(self.node.count(DATABASE, name), 3001, log)
        self.assertTrue(self.node.query("SELECT used FROM mem", DATABASE))


if __name__ == "__main__":
    scenario.main()

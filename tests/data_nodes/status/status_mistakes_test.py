# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The status and the manual name the common mistakes of a new user, and their remedies work on real nodes."""
import csv
import json
import shutil
import subprocess
import time
import urllib.parse
from pathlib import Path

import operator_kit as kit
import scenario
import tls_kit
from job_kit import DATABASE
from scenario import DAY, data_node, pc
from status_kit import note, note_codes, status, wait_status


class Replicas(tls_kit.TlsCase):
    def test_policies_with_one_replica_are_noted_until_the_advice_is_followed(self):
        self.form(kit.QUICK, uses_tls=False)
        self.cluster.must("min-replicas", "1")
        (first,) = self.cluster.join_data(1, data_node.Settings(quick_handoff=True, extra={
            "monitor": {"store-enabled": True, "store-interval": "1s"}}))
        pc.wait_for("_internal exists", lambda: "_internal" in first.databases(), 60, 0.3)
        first.query("CREATE DATABASE x WITH DURATION 30d")
        self.assertEqual(note_codes(status(self.cluster)), ["too-few-servers"])
        others = self.cluster.join_data(2, self.settings)
        first.query(r'CREATE DATABASE "y \"z" WITH DURATION 30d NAME "default"')
        first.query("CREATE DATABASE plain")
        first.write("x", "m v=1")
        found = wait_status(self.cluster, "ok", lambda found: found["verdict"] == "ok")
        self.assertIn('policies x.autogen, y "z.default have one replica', note(found, "single-replica")["text"])
        statements = [line for line in self.cluster.must("status").splitlines() if line.startswith("      ALTER")]
        self.assertEqual(len(statements), 2)
        for statement in statements:
            first.query(statement)
        self.heal_to_two_replicas()

        first.query("ALTER RETENTION POLICY autogen ON x REPLICATION 3")
        self.cluster.must("heal", *kit.TO_THE_END)
        for node in others:
            node.kill()
            self.cluster.must("remove-data", "-force", node.tcp)
        self.assertIn("add a data node", note(status(self.cluster), "single-replica")["advice"])
        self.add()
        self.heal_to_two_replicas()

    def heal_to_two_replicas(self):
        self.cluster.must("heal", *kit.TO_THE_END)
        self.assertEqual({len(owners) for owners in self.cluster.shards("x").values()}, {2})
        self.assertIsNone(note(status(self.cluster), "single-replica"))

    def test_a_type_conflict_gets_status_400_and_the_other_points_are_stored(self):
        self.form(kit.QUICK)
        nodes = self.cluster.join_data(2, self.settings)
        self.cluster.create_database(DATABASE, 1)  # With two replicas, a race in an owner can give 204 instead.
        nodes[0].write(DATABASE, "m v=1i 1")
        for number, node in enumerate(nodes, 2):
            with self.assertRaisesRegex(data_node.RequestError, "^400: .*partial write: field type conflict"):
                node.write(DATABASE, ["m v=0.5 9", f"m v=2i {number}"])
            self.assertEqual(node.count(DATABASE), number)


class Readers(tls_kit.TlsCase):
    def start_prometheus(self, node):
        folder, self.prometheus = Path(self.cluster.root), f"{pc.LOOPBACK}:{pc.free_port()}"
        (folder / "prometheus.yml").write_text(json.dumps({"remote_read": [
            {"url": f"http://{node.http}/api/v1/prom/read?db={DATABASE}", "read_recent": True}]}))
        process = self.enterContext(subprocess.Popen(
            ["prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=samples", "--log.level=error",
             f"--web.listen-address={self.prometheus}"], cwd=folder))
        self.addCleanup(process.kill)
        pc.wait_for("Prometheus is ready", lambda: pc.request(self.prometheus, "GET", "/-/ready")[0] == 200, 60, 0.3)

    def count_in_prometheus(self):
        query = urllib.parse.urlencode({"query": "sum(count_over_time(m[10d]))"})
        answer = json.loads(pc.request(self.prometheus, "GET", f"/api/v1/query?{query}")[2])
        return answer.get("error") or answer["data"]["result"][0]["value"][1]

    def last_in_flux(self, node, steps=""):
        script = f'from(bucket: "{DATABASE}/rp") |> range(start: -10d) |> group(columns: ["host"]) {steps} |> last()'
        with node.send("POST", "/api/v2/query", script.encode(), 60,
                       headers={"Content-Type": "application/vnd.flux"}) as connection:
            text = connection.getresponse().read().decode()
        self.assertNotIn("error", text)
        return {row["_value"] for row in csv.DictReader(line for line in text.splitlines() if line.startswith(","))}

    def test_prometheus_and_flux_need_a_database_that_is_together(self):
        if not shutil.which("prometheus"):
            self.skipTest("it needs prometheus")
        self.form(kit.QUICK, uses_tls=False)
        asker = self.cluster.new_data(data_node.Settings(quick_handoff=True, extra={"http": {"flux-enabled": True}}))
        asker.start(wait=False)
        pc.wait_for("the asker starts", lambda: asker.request("GET", "/ping")[0] == 204, 300, 0.5)
        self.cluster.must("add-data", asker.tcp)
        other = self.add()
        self.cluster.spread().create_database(DATABASE, 1)
        for age in (3, 2, 1, 0):
            asker.write(DATABASE, [f"m,__name__=m,host={n} value={age} {time.time_ns() - age * DAY}" for n in range(8)])
        self.start_prometheus(asker)
        self.assertIn("same labelset", self.count_in_prometheus())
        self.assertGreater(set().union(*(self.last_in_flux(asker) for _ in range(5))) - {"0"}, set())
        split = note(wait_status(self.cluster, "ok", lambda found: found["verdict"] == "ok"), "databases-split")
        self.assertIn("Flux and Prometheus reads can fail or be silently wrong", split["text"])
        self.assertEqual(split["commands"], ["influxd-ctl placement together", "influxd-ctl rebalance"])
        self.cluster.must("placement", "together", "-db", DATABASE, "-on", other.tcp)
        self.cluster.must("rebalance", *kit.TO_THE_END)
        self.assertEqual((self.count_in_prometheus(), self.last_in_flux(asker)), ("32", {"0"}))

        # Flux reads the shards in the order of their ids, so a backfilled group comes last.
        asker.write(DATABASE, f"m,__name__=m,host=0 value=5 {time.time_ns() - 5 * DAY}")
        self.assertEqual(self.last_in_flux(asker), {"0", "5"})
        self.assertEqual(self.last_in_flux(asker, '|> sort(columns: ["_time"])'), {"0"})


class Secrets(tls_kit.TlsCase):
    def test_a_wrong_secret_is_named_before_an_admin_exists(self):
        cluster = self.enterContext(scenario.Cluster(1, {"auth-enabled": True, "internal-shared-secret": "right"}))
        server = cluster.nodes[0].start(wait=False)
        pc.wait_for("the server listens", lambda: pc.request(server.http, "GET", "/ping"))
        secret = Path(cluster.root, "secret")
        secret.write_text("wrong")
        for command in (["add-meta", server.http], ["show"], ["status"], ["health"], ["jobs"], ["user", "list"],
                        ["events"], ["placement"], ["show-shards"], ["backup", cluster.root + "/backup"],
                        ["maintenance", "start", server.http]):
            with self.subTest(command[0]):
                done = cluster.ctl("-secret-file", str(secret), *command)
                self.assertIn("the secret is wrong", done.stdout + done.stderr)


if __name__ == "__main__":
    scenario.main()

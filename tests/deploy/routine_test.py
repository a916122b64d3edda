#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Routine operations on the chart's release under a real kubelet, while a client uses the Service."""
import contextlib
import datetime
import http.client
import json
import secrets
import time

import images
import kit
import release
import sandbox
from release import CHART, host, steps
from traffic import SERIES, Traffic


def seconds_of(text):
    return datetime.datetime.fromisoformat(text).timestamp()


class Routine(release.Case):
    def start_traffic(self, homes=()):
        """Keeps the database on the data nodes with the numbers `homes`, or else spreads it over all."""
        client = self.client()
        self.until("the database is created", lambda: client.query("CREATE DATABASE db WITH REPLICATION 2"))
        nodes = ",".join(host("data", number) + ":8088" for number in homes)
        self.ctl("placement", *(["together", "-on", nodes] if homes else ["spread", "-force"]), "-db", "db")
        # No other points: a data node can count nothing if it asks a peer only for shards that lack the measurement.
        self.traffic = self.enterContext(Traffic(client))
        self.until("there are settled points", lambda: len(self.traffic.settled()) > 10)

    @contextlib.contextmanager
    def unnoticed(self, name):
        with self.traffic.step() as step:
            yield
        self.note(f"{name}: {step}")
        with self.subTest(name):
            self.assertTrue(step.writes and step.counts)
            self.assertFalse(step.failed_writes[:9] + step.failed_counts[:9] + step.low_counts[:9])

    def wait_jobs(self, kind):
        def are_done():
            jobs = json.loads(self.ctl("jobs", "-o", "json"))["jobs"]
            return any(job["kind"] == kind for job in jobs) and all(job["state"] == "done" for job in jobs)
        self.until(f"the {kind} is done", are_done, 600, 5)

    def shards_of(self, number):
        return json.loads(self.ctl("show-shards", "-o", "json", "-db", "db", "-node", host("data", number) + ":8088"))

    def assert_nothing_lost(self, nodes):
        self.traffic.__exit__()
        for number in range(nodes):
            client = self.client(number)
            self.until(f"node {number} has all points",
                       lambda: client.count("load") >= len(self.traffic.acknowledged) * SERIES, 90)

    def test_with_helm(self):
        """With the default waits."""
        self.helm("install", "meta.replicas=5", "data.replicas=4")
        self.start_traffic()
        with self.unnoticed("rollout"):
            pods = self.pod_ids()
            self.helm("upgrade", f"meta.image={images.META}:next")
            self.assertFalse(pods.items() & self.pod_ids().items())
        with self.unnoticed("four data nodes to three"):
            volume = self.cluster.volume("data-db-data-3")
            self.helm("upgrade", "data.replicas=3")
            self.assertEqual(self.members(), (5, 3))
        with self.unnoticed("three data nodes to four"):
            self.helm("upgrade", "data.replicas=4", "scaling.rebalance=true")
            self.wait_jobs("rebalance")
            self.assertEqual((self.members(), self.cluster.volume("data-db-data-3")), ((5, 4), volume))
            self.assertTrue(self.shards_of(3))
        with self.unnoticed("five meta servers to three"):
            self.helm("upgrade", "meta.replicas=3")
            self.assertEqual(self.members(), (3, 4))
        with self.unnoticed("three meta servers to five"):
            self.helm("upgrade", "meta.replicas=5")
            self.assertEqual(self.members(), (5, 4))
        self.assert_nothing_lost(4)

    def test_gateways_go_in_and_out(self):
        """With TLS and the default waits. The third node owns nothing, so it reads through the others' gateways."""
        def gateways():
            return self.ctl("show", "-v").partition("Behind a gateway:")[2].partition("\n")[0].count(":8088")
        self.helm("install", "data.replicas=3", "gateway.enabled=false")
        self.start_traffic(homes=(0, 1))
        self.client().add_reader()
        self.assertEqual(kit.peek(self.client().address), 200)
        with self.unnoticed("put in"):
            self.follow(*steps("Gateways"))
            self.wait_rolled_out()
            self.until("all nodes answer through gateways", lambda: gateways() == 3)
            self.assertIn("\nalmanac_gateway_has_verdict 1", self.kubectl(
                "exec", "db-meta-0", "--", "curl", "-sS", host("data", 1) + ":8090/metrics"))
        self.assert_clients_pass_the_gateways()
        self.assert_only_the_gateway_logs_requests()
        with self.unnoticed("maintenance"):
            self.assert_maintenance_works()
        self.break_a_gateway()
        with self.unnoticed("taken out"):
            self.helm("upgrade", "gateway.enabled=false")
            self.until("no node answers through a gateway", lambda: gateways() == 0)
        self.assert_nothing_lost(3)

    def assert_only_the_gateway_logs_requests(self):
        self.client(0).query("SELECT v FROM logged")
        self.until("the gateway logs the query", lambda: "logged" in self.kubectl("logs", "db-data-0", "-c", "gateway"))
        self.assertNotIn("[httpd]", self.kubectl("logs", "db-data-0", "-c", "data"))

    def break_a_gateway(self):
        """It stops, and cannot start again. Its node runs on, but nothing reaches it."""
        self.kubectl("set", "image", "pod/db-data-2", "gateway=" + images.WITHOUT_SHELL)
        with contextlib.suppress(kit.pc.ClusterError):   # The command can end with its container.
            self.kubectl("exec", "db-data-2", "-c", "gateway", "--", "bash", "-c", "kill 1")
        self.until("the pod is out", lambda: self.cluster.ready("db-data") == ["db-data-0", "db-data-1"])
        self.kubectl("exec", "db-data-2", "-c", "data", "--", "bash", "-c", ": <>/dev/tcp/127.0.0.2/8086")
        for port in (8086, 8088):
            with self.assertRaises(ConnectionRefusedError):
                kit.pc.request(f"{host('data', 2)}:{port}", "GET", "/ping")
            with self.forwarded("db-data-2", port) as local, self.assertRaises((OSError, http.client.HTTPException)):
                kit.pc.request(local, "GET", "/ping")

    def test_lost_volume_and_lost_meta_servers(self):
        """Without a start delay, only the leader's decision keeps clients from the empty node."""
        self.helm("install", "data.replicas=3", "data.startDelaySeconds=0", "meta.env.INFLUXDB_SHARDS_MOVE_GRACE=12s")
        self.start_traffic(homes=(0, 1))
        self.replace_a_volume()
        with self.unnoticed("no meta server"):
            self.kubectl("scale", "statefulset/db-meta", "--replicas=0")
            self.until("the meta servers are gone", lambda: not self.cluster.pods("db-meta"))
            self.assert_stays("the data pods are ready", lambda: len(self.cluster.ready("db-data")) == 3, 20)
        self.assert_nothing_lost(3)

    def test_files_that_a_power_cut_has_emptied(self):
        """The image has no shell. First only the node's process restarts, which runs no init container."""
        def empty(files):
            self.kubectl("exec", "db-data-1", "-c", "join", "--", "sh", "-ec",
                         f"cd /var/lib/influxdb; truncate -s0 {files}")

        def assert_repaired():
            def log():
                return self.kubectl("logs", "db-data-1", "-c", "data")
            self.until("the index is repaired", lambda: "removed /var/lib/influxdb/data/db/" in log(), 300)
            self.until("the pod is ready", lambda: len(self.cluster.ready("db-data")) == 2, 300)
            self.assert_points(1)
            self.assertNotIn("Failed to open shard", log())

        self.helm("install", *release.HASTY, f"data.image={images.WITHOUT_SHELL}")
        self.client().write_points()
        empty("data/*/*/*/index/*/MANIFEST")
        self.kubectl("exec", "db-data-1", "-c", "data", "--", *kit.SUPPLIED_BASH, "-c", "kill 1")
        assert_repaired()
        empty("meta/client.json data/*/*/*/index/*/MANIFEST")
        self.kubectl("delete", "pod", "db-data-1")
        assert_repaired()
        self.assertNotIn("FailedPreStopHook", self.kubectl("get", "events"))
        self.assertEqual(json.loads(self.ctl("jobs", "-o", "json"))["jobs"], [], "nothing had to be refilled")
        self.assert_gateways_delete()

    def replace_a_volume(self):
        with self.traffic.step() as step:
            volume = self.cluster.volume("data-db-data-1")
            self.follow(*steps("Replace a volume"))
            self.until("the pod is ready", lambda: len(self.cluster.ready("db-data")) == 3, 600)
            self.assertNotEqual(self.cluster.volume("data-db-data-1"), volume)
            self.wait_jobs("heal")
            self.assertEqual(self.index_types(1), {"tsi1"})
            self.until("no replica is missing", lambda: all(len(shard["owners"]) == 2 for shard in json.loads(
                self.ctl("show-shards", "-o", "json", "-db", "db"))), 600, 5)
        started, = (seconds_of(container["state"]["running"]["startedAt"])
                    for container in self.cluster.get("pod", "db-data-1")["status"]["containerStatuses"]
                    if container["name"] == "data")
        look = min(seconds_of(job["created"]) for job in json.loads(self.ctl("jobs", "-o", "json"))["jobs"]) - started
        low = [round(at - started, 1) for at, _ in step.low_counts]
        self.note(f"a replaced volume: {step}, at {low[:1]} to {low[-1:]} s after the node's start; "
                  f"the refill began at {look:.0f} s")
        with self.subTest("a replaced volume"):
            early = [at for at in low if at < 0]
            self.assertEqual([step.failed_writes[:9], step.failed_counts[:9], early], [[], [], []])
            # While DNS caches the old address, neither the leader nor a query reaches the empty node.
            self.assertLess(max([look, *low]) - min([look, *low]), 10)

    def apply(self, *settings):
        manifests = self.cluster.command("helm", "template", "db", CHART, release.TRIAL, *release.flags(
            "existingSecret=db-secrets", "tls.enabled=false", "meta.env.INFLUXDB_SHARDS_MOVE_GRACE=12s", *settings))
        self.kubectl("apply", "--filename=-", input=manifests)
        self.wait_rolled_out()
        self.note("kubectl apply " + " ".join(settings))

    def test_with_rendered_manifests(self):
        self.cluster.create({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "db-secrets"}, "stringData": {
            key: secrets.token_hex(32) for key in ("internal-shared-secret", "admin-password")}})
        image = f"meta.image={images.META}:next"
        self.apply("data.replicas=1")
        self.apply("data.replicas=1", image)
        self.apply("data.replicas=3", "meta.replicas=5", image)
        self.assertEqual(self.members(), (5, 3))
        self.start_traffic(homes=(0, 2))
        with self.unnoticed("removal by hand"):
            self.assertEqual(self.index_types(2), {"tsi1"})
            for commands in steps("Scale without the hook"):
                self.follow(commands)
            self.kubectl("delete", "pod", "db-data-2")
            self.until("the pod runs again", lambda: self.cluster.pods("db-data").get("db-data-2", {})
                       .get("status", {}).get("phase") == "Running")
            self.assert_stays("the removed node is out", lambda: len(self.cluster.ready("db-data")) == 2, 40)
            self.assertEqual(self.members(), (3, 2))
            self.apply(image)
        self.assert_nothing_lost(2)

    def assert_stays(self, what, condition, seconds):
        deadline = time.monotonic() + seconds
        self.until(what, lambda: self.assertTrue(condition(), what) or time.monotonic() > deadline, seconds + 60)


if __name__ == "__main__":
    sandbox.main()

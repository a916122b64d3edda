#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The Helm chart: what it renders, and clusters with real data nodes that `helm install` creates.

ALMANAC_REFERENCE_CHART may name the folder of the reference's chart, to run it with deploy/helm/reference-values.yaml.
"""
import contextlib
import json
import os
import re
import sys
import unittest

import yaml

import kit
import kubernetes
import manifests
from kit import harness, pc, podman
from tls_test import Authority

CHART = kit.DEPLOY / "helm/almanac"
VALUES = yaml.safe_load((CHART / "values.yaml").read_text())


def render(*settings, release="x"):
    text = kit.run(kit.tool("helm"), "template", release, CHART, *(f"--set={setting}" for setting in settings))
    return {(o["kind"], o["metadata"]["name"]): o for o in yaml.safe_load_all(text) if o}


def leaves(value, path=()):
    """The values of a tree by path. An item of a list goes by its name, if it has one."""
    if isinstance(value, list):
        value = {item.get("name", at) if isinstance(item, dict) else at: item for at, item in enumerate(value)}
    if not isinstance(value, dict):
        return {path: value}
    return {at: leaf for key, item in value.items() for at, leaf in leaves(item, (*path, key)).items()}


class Rendered(unittest.TestCase):
    def test_the_plain_manifests_are_the_charts_meta_servers(self):
        only_in_chart = {"app.kubernetes.io/instance", "fsGroupChangePolicy", "INFLUXD_CTL_AUTH_TYPE",
                         "INFLUXD_CTL_BIND_TLS", "INFLUXDB_META_DATA_USE_TLS"}
        for folder, settings in (("base", []), ("tls", ["tls.secretName=meta-tls"])):
            objects = render("existingSecret=meta", "meta.image=almanac-meta", "networkPolicy.enabled=false", *settings)
            chart = {(kind, name[2:]): json.loads(json.dumps(o).replace("x-meta", "meta"))
                     for (kind, name), o in objects.items() if name.startswith("x-meta")}
            self.assertEqual({at: leaf for at, leaf in leaves(chart).items() if not only_in_chart & set(at)},
                             leaves(manifests.kustomize(folder)), folder)

    def test_the_rules_are_those_of_the_package(self):
        self.assertEqual(render("prometheusRule.enabled=true")["PrometheusRule", "x-meta"]["spec"],
                         manifests.load("monitoring", "alerts.yml")[0])

    def test_only_the_releases_pods_reach_the_ports_without_a_password(self):
        objects = render("backup.enabled=true")
        templates = [o["spec"].get("jobTemplate", o)["spec"]["template"] for (kind, _), o in objects.items()
                     if kind in ("StatefulSet", "Job", "CronJob")]
        for part, port in (("meta", 8091), ("data", 8086)):
            inner, outer = objects["NetworkPolicy", "x-" + part]["spec"]["ingress"]
            self.assertCountEqual([peer["podSelector"]["matchLabels"] for peer in inner["from"]],
                                  [template["metadata"]["labels"] for template in templates])
            self.assertEqual(outer, {"ports": [{"port": port}]})

    def test_bad_values_are_refused(self):
        for setting in ("meta.replicas=2", "data.replicas=0", "meta.replica=3", "backup.keep=0", "data.storage=big",
                        "zones.nodeLabel=a|b", "adminUser=-x", "backup.schedule=daily", "existingSecret=My_Secret"):
            with self.assertRaisesRegex(pc.ClusterError, "schema", msg=setting):
                render(setting)
        with self.assertRaisesRegex(pc.ClusterError, "host names"):
            render(release="a.b")

    def test_the_version_is_the_programs(self):
        version = re.search(r"\d+\.\d+\.\d+", (kit.TESTS.parent / "CMakeLists.txt").read_text().split("project(")[1])[0]
        chart = yaml.safe_load((CHART / "Chart.yaml").read_text())
        self.assertEqual([chart["version"], chart["appVersion"], VALUES["meta"]["image"].split(":")[1]], [version] * 3)


class Installed(unittest.TestCase):
    @contextlib.contextmanager
    def cluster(self, meta_image=VALUES["meta"]["image"]):
        with contextlib.ExitStack() as stack:
            self.kubelet = kubernetes.Kubelet(stack)
            self.api = self.kubelet.api
            self.kubelet.engine.call("tag", podman.IMAGE, meta_image)
            kit.wrap_data_node(self.kubelet.engine, VALUES["data"]["image"])
            yield

    def kubectl(self, *arguments):
        return self.kubelet.command("kubectl", *arguments)

    def restrict(self):
        self.kubectl("label", "namespace", kubernetes.NAMESPACE,
                     *(f"pod-security.kubernetes.io/{mode}=restricted" for mode in ("enforce", "warn")))
        with self.assertRaisesRegex(pc.ClusterError, "violates PodSecurity"):
            self.kubectl("run", "unrestricted", "--image=none", "--dry-run=server")

    def helm(self, verb, *settings):
        printed = self.kubelet.command("helm", verb, "x", CHART, "--wait", "--timeout=9m",
                                       *(f"--set={setting}" for setting in settings))
        self.assertNotIn("PodSecurity", printed)
        for part in ("meta", "data"):
            self.kubectl("rollout", "status", "statefulset/x-" + part)

    def ctl(self, *arguments):
        return self.kubelet.execute("x-meta-0", "influxd-ctl", *arguments)

    def client(self, ordinal):
        password = self.api.secret("x-secrets")["admin-password"]
        return kit.Client(f"x-data-{ordinal}.x-data.db.svc:8086", "admin", password)

    def back_up(self):
        self.kubectl("create", "job", "now", "--from=cronjob/x-backup")
        self.kubectl("wait", "--for=condition=complete", "--timeout=5m", "job/now")
        manifest, = (self.kubelet.root / "x-backup/cluster").glob("*.manifest")
        self.assertEqual([file["database"] for file in json.loads(manifest.read_text())["files"]], ["db"])

    def add_monitoring_types(self):
        """Without the schemas of the Prometheus Operator."""
        for kind in ("ServiceMonitor", "PrometheusRule"):
            schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
            self.api.call("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
                "metadata": {"name": kind.lower() + "s.monitoring.coreos.com"},
                "spec": {"group": "monitoring.coreos.com", "scope": "Namespaced",
                         "names": {"kind": kind, "plural": kind.lower() + "s"},
                         "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}]}})

    def test_install_upgrade_and_reinstall(self):
        with self.cluster():
            self.restrict()
            self.add_monitoring_types()
            self.helm("install")
            self.client(0).write_points()
            self.assertEqual(kit.Client("x-data-api:8086").post("/query", q="SHOW DATABASES")[0], 401)
            self.assertEqual(pc.request("x-meta-api:8091", "GET", "/show-cluster")[0], 401)
            self.kubectl("patch", "secret", "x-secrets", "-p", '{"stringData": {"previous-shared-secrets": "old"}}')
            secrets = self.api.secret("x-secrets")

            options = [f"{name}.enabled=true" for name in ("zones", "backup", "serviceMonitor", "prometheusRule")]
            self.helm("upgrade", "data.replicas=3", "meta.env.INFLUXDB_SHARDS_MOVE_GRACE=3s", *options)
            self.assertEqual(self.api.secret("x-secrets"), secrets)
            self.assertEqual([self.client(ordinal).count() for ordinal in range(3)], [100] * 3)
            for ordinal, zone in enumerate(kubernetes.ZONES.values()):
                row = f"x-data-{ordinal}.*{zone}"
                self.kubelet.until("the zone is set", lambda: re.search(row, self.ctl("show", "-v")), 30)
            prometheus = kit.basic(secrets["metrics-user"], secrets["metrics-password"])
            self.assertEqual(pc.request("x-meta:8091", "GET", "/metrics", headers=prometheus)[0], 200)
            self.back_up()

            shard = re.search(r"^(\d+) +db ", self.ctl("show-shards", "-db", "db"), re.MULTILINE)[1]
            self.ctl("copy-shard", "x-data-0.x-data.db.svc:8088", "x-data-2.x-data.db.svc:8088", shard)
            self.ctl("remove-data", "x-data-2.x-data.db.svc:8088")
            self.kubectl("wait", "--for=condition=Ready=False", "--timeout=2m", "pod/x-data-2")
            self.kubectl("delete", "pod", "x-data-2")
            self.kubelet.until("the restarted pod stays unready", lambda: "x-data-2" in self.kubelet.pods and
                               self.kubelet.pods["x-data-2"].probes["join", "readinessProbe"]["failures"] >= 3, 90)
            self.assertNotIn("x-data-2", self.ctl("show"))
            self.kubelet.command("helm", "uninstall", "x")
            self.kubelet.until("the pods are gone", lambda: not any(name[0] == "x" for name in self.kubelet.pods))
            self.helm("install")
            self.assertEqual(self.api.secret("x-secrets"), secrets)
            self.assertEqual(self.client(1).count(), 100)
            self.assertNotIn("x-data-2", self.ctl("show"))

    def test_tls_backup_and_restore(self):
        with self.cluster():
            self.restrict()
            authority = Authority(str(self.kubelet.root), "ca")
            names = [f"DNS:{name}.db.svc" for name in ("*.x-meta", "x-meta", "x-meta-api", "*.x-data", "x-data-api")]
            certificate, key = authority.issue("x", ",".join([*names, "DNS:localhost"]))
            self.kubectl("create", "secret", "generic", "tls", f"--from-file=tls.crt={certificate}",
                         f"--from-file=tls.key={key}", f"--from-file=ca.crt={authority.file}")
            self.helm("install", "tls.secretName=tls", "backup.enabled=true")
            pc.TLS_CONTEXT = authority.context()
            self.addCleanup(setattr, pc, "TLS_CONTEXT", None)
            self.client(0).write_points()
            self.back_up()
            self.client(0).query("DROP DATABASE db")
            job = json.loads(self.kubectl("create", "job", "restore", "--from=cronjob/x-backup", "--dry-run=client",
                                          "--output=json"))
            job["spec"]["template"]["spec"]["containers"][0]["command"] = [
                "influxd-ctl", "restore", "-data-tls", "-y", "-db", "db", "/backups/cluster"]
            self.api.call("POST", f"/apis/batch/v1/namespaces/{kubernetes.NAMESPACE}/jobs", job)
            self.kubectl("wait", "--for=condition=complete", "--timeout=5m", "job/restore")
            self.assertEqual(self.client(1).count(), 100)

    def test_the_references_chart(self):
        """Its meta servers survive a rolling restart on empty volumes while DNS answers are cached."""
        chart = os.environ.get("ALMANAC_REFERENCE_CHART")
        if not chart:
            self.skipTest("needs ALMANAC_REFERENCE_CHART")
        name = "influxdb-cluster"
        with self.cluster("almanac-meta:1.8.11-c1.2.0-meta"):
            self.kubelet.command("helm", "install", name, chart, "-f", kit.DEPLOY / "helm/reference-values.yaml",
                                 "--wait", "--set=data.env.INFLUXDB_REPORTING_DISABLED=true")
            for part, count, port in (("meta", 3, 8091), ("data", 2, 8088)):
                for ordinal in range(count):
                    self.kubelet.execute(name + "-meta-0", "influxd-ctl", "add-" + part,
                                         f"{name}-{part}-{ordinal}.{name}-{part}-headless:{port}")
            client = kit.Client(name + "-data:8086")
            client.write_points()
            self.kubelet.dns_seconds = 30
            self.kubectl("rollout", "restart", f"statefulset/{name}-meta")
            self.kubectl("rollout", "status", f"statefulset/{name}-meta")
            for ordinal in range(3):
                shards = self.kubelet.execute(f"{name}-meta-{ordinal}", "influxd-ctl", "show-shards", "-db", "db")
                self.assertIn("autogen", shards)
            self.kubelet.until("the metadata can change", lambda: client.query("CREATE DATABASE later"), 90)
            self.assertEqual(client.count(), 100)


if __name__ == "__main__":
    if "Rendered" in sys.argv:
        harness.main()
    podman.main()

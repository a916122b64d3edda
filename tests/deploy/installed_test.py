#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Installs the chart, the plain manifests and the reference's chart under a real kubelet, by the manual.

ALMANAC_REFERENCE_CHART names the folder of the reference's chart, to run it with deploy/helm/reference-values.yaml.
"""
import os
import re
import types
import unittest
from pathlib import Path

import kit
import kubernetes
import release
import sandbox
from kit import harness, pc
from release import HASTY, certificate_files, steps


class Chart(release.Case):
    def add_monitoring_types(self):
        """Without the schemas of the Prometheus Operator."""
        schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
        self.cluster.create(*({
            "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
            "metadata": {"name": kind.lower() + "s.monitoring.coreos.com"},
            "spec": {"group": "monitoring.coreos.com", "scope": "Namespaced",
                     "names": {"kind": kind, "plural": kind.lower() + "s"},
                     "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}]}}
            for kind in ("ServiceMonitor", "PrometheusRule")))

    def enlarge_the_volumes(self):
        def sizes(part):
            claims = self.cluster.get("pvc", f"--selector=app.kubernetes.io/name=almanac-{part}")["items"]
            claims += self.cluster.get("statefulset", "db-" + part)["spec"]["volumeClaimTemplates"]
            return {claim["spec"]["resources"]["requests"]["storage"] for claim in claims}
        pods = self.pod_ids()
        self.follow(*steps("Enlarge the volumes"))
        with self.assertRaisesRegex(pc.ClusterError, "cannot be changed in place") as refusal:
            self.helm("upgrade", "meta.storage=2.5Gi")
        self.cluster.shell("\n".join(re.findall(r"^ +(kubectl .*)", str(refusal.exception), re.MULTILINE)))
        for _ in range(2):   # The second upgrade finds the size as 2560Mi.
            self.helm("upgrade", "meta.storage=2.5Gi")
        for setting in ("data.storage=1Gi", "data.storageClass=other"):
            with self.assertRaisesRegex(pc.ClusterError, "replace the volumes"):
                self.helm("upgrade", setting)
        self.assertEqual((sizes("data"), sizes("meta"), self.pod_ids()), ({"40Gi"}, {"2560Mi"}, pods))

    def test_install_upgrade_and_reinstall(self):
        with self.assertRaisesRegex(pc.ClusterError, "violates PodSecurity"):
            self.kubectl("run", "unrestricted", "--image=none", "--dry-run=server")
        self.add_monitoring_types()
        printed = self.follow("".join(steps("Install the chart")).replace("--wait", f"{release.TRIAL} --wait") +
                              'curl --retry 5 --retry-connrefused -fs --cacert <(echo "$CA") '
                              "https://localhost:8084/ui/")
        self.wait_rolled_out()
        authority = self.authority()
        self.assertNotIn("PodSecurity", printed)
        self.assertIn("<title>", printed)
        self.assertEqual(self.members(), (3, 2))
        self.assertIn("series", self.client().query("SELECT load FROM metrics..cpu"))
        self.client(0).write_points()
        self.assertEqual(kit.Client("db-data-api:8086").post("/query", q="SHOW DATABASES")[0], 401)
        self.assertEqual(pc.request("db-meta-api:8091", "GET", "/show-cluster")[0], 401)
        self.kubectl("patch", "secret", "db-secrets", "-p", '{"stringData": {"previous-shared-secrets": "old"}}')
        secrets = self.cluster.secret("db-secrets")

        options = [f"{name}.enabled=true" for name in ("zones", "backup", "serviceMonitor", "prometheusRule")]
        self.helm("upgrade", *HASTY, *options)
        self.follow(steps("Scale")[0])
        self.wait_rolled_out()
        self.assertEqual((self.cluster.secret("db-secrets"), self.authority()), (secrets, authority))
        for number in range(3):
            self.assert_points(number)
        self.until("the zones are set", lambda: self.ctl("show", "-v").count("zone=" + kubernetes.ZONE) == 3, 60)
        prometheus = kit.basic(secrets["metrics-user"], secrets["metrics-password"])
        self.assertEqual(pc.request("db-meta-api:8091", "GET", "/metrics", headers=prometheus)[0], 200)
        self.assertEqual(self.back_up(), {"db", "metrics"})
        self.enlarge_the_volumes()

        # Without the StatefulSet, the hook still finds the pods.
        pods = self.pod_ids()
        self.kubectl("delete", "statefulset", "db-data", "--cascade=orphan")
        with self.assertRaisesRegex(pc.ClusterError, "influxd-ctl remove-data db-data-2"):
            self.helm("upgrade", "data.replicas=1")
        self.assertEqual((self.pod_ids(), self.members()), (pods, (3, 3)))
        self.helm("upgrade")
        self.helm("upgrade", "data.replicas=2")
        self.cluster.command("helm", "uninstall", "db")
        self.until("the pods are gone", lambda: not self.pod_ids())
        self.helm("install", *HASTY, "zones.enabled=true")
        self.assertEqual((self.cluster.secret("db-secrets"), self.authority()), (secrets, authority))
        self.assert_points(1)
        self.assertEqual(self.members(), (3, 2))
        self.helm("upgrade", "data.replicas=3")
        self.until("the zone is set again", lambda: self.ctl("show", "-v").count("zone=" + kubernetes.ZONE) == 3, 60)

    def test_tls_backup_and_restore(self):
        """Under a quota on limits, with the operator's certificate, and a Secret whose values end in a newline."""
        files = certificate_files(self, "*.db-meta", "db-meta", "db-meta-api", "*.db-data", "db-data-api")
        self.cluster.shell(steps("TLS")[0], files)
        self.cluster.shell("openssl rand -hex 32 >internal-shared-secret; openssl rand -hex 16 >admin-password\n"
                           "kubectl create secret generic db-secrets --from-file=internal-shared-secret,admin-password")
        self.kubectl("create", "quota", "limits", "--hard=limits.cpu=100,limits.memory=100Gi")
        self.until("the quota applies", lambda: self.cluster.get("quota", "limits")["status"].get("used"))
        limits = [f"{part}.resources.limits.{limit}" for part in ("meta", "data", "gateway", "helpers")
                  for limit in ("cpu=2", "memory=1Gi")]
        self.helm("install", *HASTY, *limits, "existingSecret=db-secrets", "tls.secretName=db-tls",
                  "zones.enabled=true", "backup.enabled=true", "data.replicas=3")
        self.client().write_points()
        self.assertEqual(self.back_up(), {"db"})
        self.shrink_at_the_second_attempt()
        restore, = steps("Back up and restore")
        self.follow(restore.replace('"metrics"', '"db"'))
        self.kubectl("wait", "--for=condition=complete", "--timeout=5m", "job/restore")
        self.assertEqual(self.client(1).count("restored..m"), 100)
        self.assertNotIn("failed quota", self.kubectl("get", "events"))
        self.helm("upgrade", "tls.secretName=")
        self.assertEqual(self.authority(), Path(files["ca.crt"]).read_text(), "the values no longer name the Secret")


class Others(kubernetes.Case):
    def test_the_plain_manifests(self):
        """With TLS. Rollouts on kept and on empty volumes lose no command."""
        files = certificate_files(self, "*.meta", "meta", "meta-api")
        self.cluster.shell(steps("TLS")[0].replace("db-tls", "meta-tls"), files)
        shown = self.cluster.shell("".join(steps("Plain manifests")))
        self.assertEqual(len(re.findall(r"meta-\d\.meta\.\w+\.svc:8091", shown)), 3, shown)
        names = []

        def tool(number, *arguments):
            return self.kubectl("exec", f"meta-{number}", "--", "influxd-ctl", "-bind-tls", "-auth-type=jwt",
                                *arguments)

        def server(number):
            return types.SimpleNamespace(http=f"meta-{number}.meta.{kubernetes.NAMESPACE}.svc:8091",
                                         headers={"Authorization": "Bearer " + tool(number, "token").strip()})

        def write():
            with harness.Writers([server(number) for number in range(3)], 1, f"after{len(names)}-") as writers:
                writers.wait_progress(seconds=55)
            names.extend(writers.acknowledged())

        status, _, _ = self.until("DNS has the server", lambda: pc.request(server(0).http, "GET", "/show-cluster"))
        self.assertEqual(status, 400, "no credentials")
        write()
        self.kubectl("rollout", "restart", "statefulset/meta")
        self.kubectl("rollout", "status", "statefulset/meta")
        for number in range(3):
            write()
            volume = self.cluster.volume(f"data-meta-{number}")
            self.cluster.shell(steps("Replace a volume")[0].replace("db-data-1", f"meta-{number}"))
            self.until("all are ready", lambda: len(self.cluster.ready("meta")) == 3)
            self.assertNotEqual(self.cluster.volume(f"data-meta-{number}"), volume)
        for number in range(3):
            state = self.until("the server responds", lambda: harness.state_of(server(number)), 90)
            self.assertEqual((set(names) - harness.names_in(state), len(state["MetaNodes"])), (set(), 3))

    @unittest.skipUnless(os.environ.get("ALMANAC_REFERENCE_CHART"), "needs ALMANAC_REFERENCE_CHART")
    def test_the_references_chart(self):
        """Its meta servers survive a rolling restart on empty volumes while DNS answers are cached."""
        name = "influxdb-cluster"
        self.kubectl("label", "namespace", kubernetes.NAMESPACE, "pod-security.kubernetes.io/enforce-")
        self.cluster.command("helm", "install", name, os.environ["ALMANAC_REFERENCE_CHART"], "--wait",
                             "-f", kit.DEPLOY / "helm/reference-values.yaml",
                             "--set=data.env.INFLUXDB_REPORTING_DISABLED=true")
        for part, count, port in (("meta", 3, 8091), ("data", 2, 8088)):
            for number in range(count):
                self.until("DNS has the pod", lambda: self.kubectl(
                    "exec", name + "-meta-0", "--", "influxd-ctl", "add-" + part,
                    f"{name}-{part}-{number}.{name}-{part}-headless:{port}"), 90)
        client = kit.Client(name + "-data:8086")
        client.write_points()
        self.kubectl("rollout", "restart", f"statefulset/{name}-meta")
        self.kubectl("rollout", "status", f"statefulset/{name}-meta")
        for number in range(3):
            self.assertIn("autogen", self.kubectl("exec", f"{name}-meta-{number}", "--", "influxd-ctl", "show-shards"))
        self.until("the metadata can change", lambda: client.query("CREATE DATABASE later"), 90)
        self.assertEqual(client.count(), 100)


if __name__ == "__main__":
    sandbox.main()

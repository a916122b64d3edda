#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""What the Helm chart renders."""
import base64
import json
import re
import tempfile
import unittest
from pathlib import Path

import yaml

import kit
import manifests
from kit import harness, pc

CHART = kit.DEPLOY / "helm/almanac"
VALUES = yaml.safe_load((CHART / "values.yaml").read_text())
#: With these, the chart generates nothing, so two renderings are equal.
FIXED = "existingSecret=s,tls.secretName=tls"


def render(*settings, release="x", chart=CHART, values=()):
    text = kit.run(kit.tool("helm"), "template", release, chart, *(f"--values={CHART}/{name}" for name in values),
                   *(f"--set={setting}" for setting in settings))
    return {(o["kind"], o["metadata"]["name"]): o for o in yaml.safe_load_all(text) if o}


def templates(objects, with_hooks=False):
    """Of all pods."""
    return [o["spec"].get("jobTemplate", o)["spec"]["template"] for (kind, _), o in objects.items()
            if kind in ("StatefulSet", "Job", "CronJob")
            and (with_hooks or "helm.sh/hook" not in o["metadata"].get("annotations", {}))]


def leaves(value, path=()):
    """The values of a tree by path. An item of a list goes by its name, if it has one."""
    if isinstance(value, list):
        value = {item.get("name", at) if isinstance(item, dict) else at: item for at, item in enumerate(value)}
    if not isinstance(value, dict):
        return {path: value}
    return {at: leaf for key, item in value.items() for at, leaf in leaves(item, (*path, key)).items()}


class Rendered(unittest.TestCase):
    def test_the_plain_manifests_are_the_charts_meta_servers(self):
        """They have no data nodes, and so need neither the user `almanac` nor its script."""
        only_in_chart = {"app.kubernetes.io/instance", "fsGroupChangePolicy", "INFLUXD_CTL_AUTH_TYPE", "setup",
                         "INFLUXD_CTL_BIND_TLS", "INFLUXDB_META_DATA_USE_TLS", "INFLUXD_CTL_DATA_USER",
                         "INFLUXD_CTL_DATA_PWD_FILE"}
        for folder, setting in (("base", "tls.enabled=false"), ("tls", "tls.secretName=meta-tls")):
            objects = render("existingSecret=meta", "meta.image=almanac-meta", "networkPolicy.enabled=false", setting,
                             "meta.resources.requests.cpu=100m,meta.resources.requests.memory=256Mi",
                             values=["values-trial.yaml"])
            server, = objects["StatefulSet", "x-meta"]["spec"]["template"]["spec"]["containers"]
            del server["command"][:server["command"].index("serve") + 1]
            join, = (entry for entry in server["env"] if entry["name"] == "INFLUXDB_META_JOIN")
            servers = objects["ConfigMap", "x-setup"]["data"][join.pop("valueFrom")["configMapKeyRef"]["key"]]
            join["value"] = re.sub(r"\w+\.svc", "$(POD_NAMESPACE).svc", servers)
            chart = {(kind, name[2:]): json.loads(json.dumps(o).replace("x-meta", "meta"))
                     for (kind, name), o in objects.items() if name.startswith("x-meta")}
            self.assertEqual({at: leaf for at, leaf in leaves(chart).items() if not only_in_chart & set(at)},
                             leaves(manifests.kustomize(folder)), folder)

    def test_the_references_chart_gets_the_examples_timers(self):
        example = (kit.TESTS.parent / "conf/examples/influxdb.conf").read_text()
        shipped = manifests.load("helm", "reference-values.yaml")[0]["data"]["env"]
        for section, key in (("coordinator", "pool-max-idle-time"), ("hinted-handoff", "retry-max-interval")):
            variable = f"INFLUXDB_{section}_{key}".upper().replace("-", "_")
            self.assertIn(f'  {key} = "{shipped[variable]}"', example)

    def test_the_users_variables_replace_the_charts(self):
        objects = render("data.env.INFLUXDB_DATA_DIR=7", "data.env.INFLUXDB_DATA_INDEX_VERSION=inmem",
                         "meta.env.INFLUXDB_META_JOIN=7")
        for part, variable in (("data", "INFLUXDB_DATA_DIR"), ("meta", "INFLUXDB_META_JOIN")):
            container = objects["StatefulSet", "x-" + part]["spec"]["template"]["spec"]["containers"][0]
            self.assertEqual([entry.get("value") for entry in container["env"] if entry["name"] == variable], ["7"])
        prepare = objects["StatefulSet", "x-data"]["spec"]["template"]["spec"]["initContainers"][1]
        self.assertIn({"name": "INFLUXDB_DATA_INDEX_VERSION", "value": "inmem"}, prepare["env"])

    def test_the_defaults_are_the_production_values(self):
        self.assertEqual(render(FIXED), render(FIXED, values=["values-production.yaml"]))

    def test_a_generated_certificate_lasts_ten_years(self):
        data = render()["Secret", "x-generated-tls"]["data"]
        self.assertCountEqual(data, ["ca.crt", "tls.crt", "tls.key"])
        for key in ("ca.crt", "tls.crt"):
            kit.run("openssl", "x509", "-checkend", str(3652 * 86400), input=base64.b64decode(data[key]).decode())

    def test_an_existing_secret_needs_a_choice_of_tls(self):
        for settings in ([], ["tls.enabled=true"]):
            with self.assertRaisesRegex(pc.ClusterError, "with existingSecret, choose TLS"):
                render("existingSecret=s", *settings)
        with self.assertRaisesRegex(pc.ClusterError, "contradicts"):
            render(FIXED, "tls.enabled=false")
        for setting, is_secure in (("tls.enabled=false", False), ("tls.secretName=tls", True)):
            objects = render("existingSecret=s", setting)
            self.assertNotIn("Secret", [kind for kind, _ in objects])
            self.assertEqual({"/run/tls" in str(template) for template in templates(objects)}, {is_secure})

    def test_one_value_sets_the_resources_of_all_helpers(self):
        objects = render("zones.enabled=true", "helpers.resources.limits.cpu=1")
        pods = [template["spec"] for template in templates(objects, with_hooks=True)]
        self.assertCountEqual([container["name"] for pod in pods
                               for container in (*pod.get("initContainers", []), *pod["containers"])
                               if "limits" not in container["resources"]], ["meta", "data", "gateway"])

    def test_the_packaged_chart_has_the_rules(self):
        with tempfile.TemporaryDirectory() as folder:
            kit.run(kit.tool("helm"), "package", CHART, "--destination", folder)
            objects = render("prometheusRule.enabled=true", chart=next(Path(folder).iterdir()))
        self.assertEqual(objects["PrometheusRule", "x-meta"]["spec"], manifests.load("monitoring", "alerts.yml")[0])

    def test_a_job_that_changes_gets_another_name(self):
        changes = ("meta.image=other", "adminUser=root", "tls.secretName=tls", "backup.enabled=false",
                   FIXED, "serviceMonitor.enabled=true", "meta.nodeSelector.a=b",
                   "imagePullSecrets[0].name=s")
        jobs = [sorted(name for kind, name in render(*settings, release="x" * 40) if kind == "Job")
                for settings in ([], [], *([change] for change in changes))]
        self.assertEqual(jobs[0], jobs[1])
        checks, setups = zip(*jobs)
        self.assertEqual((len(set(checks)), len(set(setups))), (1 + 3, 1 + len(changes)), "three affect the check")
        self.assertLessEqual(max(map(len, jobs[0])), 60, "room for a revision of four digits")

    def test_reused_values_lack_the_newer_keys(self):
        self.assertEqual(render(FIXED, "scaling=null", "data.startDelaySeconds=null", "data.stopDelaySeconds=null",
                                "helpers=null", "tls.enabled=null"), render(FIXED))

    def test_a_gateway_can_write_only_in_the_data_directory_unless_that_was_moved(self):
        def mounts(*settings):
            pod = render(FIXED, "gateway.enabled=true", *settings)["StatefulSet", "x-data"]["spec"]["template"]["spec"]
            return [(each["mountPath"], each.get("subPath"), each.get("readOnly", False))
                    for each in pod["containers"][1]["volumeMounts"] if each["name"] == "data"]
        self.assertEqual(mounts(), [("/var/lib/influxdb", None, True), ("/var/lib/influxdb/data", "data", False)])
        self.assertEqual(mounts("data.env.INFLUXDB_DATA_DIR=/var/lib/influxdb/a"), [("/var/lib/influxdb", None, False)])

    def test_a_gateway_gets_its_nodes_settings_and_no_privilege(self):
        on = FIXED, "gateway.enabled=true"
        objects = render(*on, "zones.enabled=true", "data.env.A=b")
        pod = objects["StatefulSet", "x-data"]["spec"]["template"]["spec"]
        node, gateway, _ = pod["containers"]
        self.assertEqual((gateway["env"][2:], gateway["securityContext"]), (node["env"], node["securityContext"]))
        source = gateway["env"][0]["valueFrom"]["configMapKeyRef"]
        self.assertRegex(objects["ConfigMap", source["name"]]["data"][source["key"]],
                         r"^(x-meta-[012]\.x-meta\.\w+\.svc:8091,?){3}$")
        self.assertEqual(templates(render(*on, "meta.replicas=5")), templates(render(*on)))
        self.assertEqual([container["name"] for container in pod["initContainers"]],
                         ["tools", "prepare", "hosts", "zone"])
        self.assertEqual(objects["NetworkPolicy", "x-data"]["spec"]["ingress"][1],
                         {"ports": [{"port": 8086}, {"port": 8090}]})
        self.assertEqual(render(*on, "gateway.resources=null"), render(*on))
        self.assertEqual(render(FIXED, "gateway=null"), render(FIXED, "gateway.enabled=false"))

    def test_the_container_that_takes_the_clients_has_the_ports_and_the_probe(self):
        for is_on, name, path in (("true", "gateway", "/ready"), ("false", "data", "/ping")):
            objects = render(f"gateway.enabled={is_on}")
            containers = objects["StatefulSet", "x-data"]["spec"]["template"]["spec"]["containers"]
            probed = [(each["name"], each["readinessProbe"]["httpGet"]["path"], each["ports"][:2])
                      for each in containers if "httpGet" in each.get("readinessProbe", {})]
            self.assertEqual(probed, [(name, path, [{"name": "http", "containerPort": 8086},
                                                    {"name": "cluster", "containerPort": 8088}])])
            self.assertEqual("x-image-" in str(objects), is_on == "true", "only a gateway needs a recent image")

    def test_a_gateway_listens_on_each_address_of_its_pod(self):
        gateway = render()["StatefulSet", "x-data"]["spec"]["template"]["spec"]["containers"][1]
        *shell, script = gateway["command"]
        words = kit.run(*shell, script.replace("exec ", "echo "), env={"POD_IPS": "10.0.0.1,fd00::1"}).split()
        self.assertEqual([words[words.index(flag) + 1] for flag in ("-listen", "-http-listen")],
                         ["[10.0.0.1]:8088,[fd00::1]:8088", "[10.0.0.1]:8086,[fd00::1]:8086,8086"])

    def test_gateways_reach_each_other_although_the_clients_are_limited(self):
        objects = render("networkPolicy.clients[0].podSelector.matchLabels.a=b")
        inner, _ = objects["NetworkPolicy", "x-data"]["spec"]["ingress"]
        self.assertIn({"port": 8086}, inner["ports"])
        self.assertIn({"podSelector": objects["StatefulSet", "x-data"]["spec"]["selector"]}, inner["from"])

    def test_only_the_releases_pods_reach_the_ports_without_a_password(self):
        objects = render()
        for part, ports in (("meta", [8091]), ("data", [8086, 8090])):
            inner, outer = objects["NetworkPolicy", "x-" + part]["spec"]["ingress"]
            self.assertCountEqual([peer["podSelector"]["matchLabels"] for peer in inner["from"]],
                                  [template["metadata"]["labels"] for template in templates(objects)])
            self.assertEqual(outer, {"ports": [{"port": port} for port in ports]})

    def test_a_backup_to_a_bucket_gets_its_keys_and_needs_no_claim(self):
        settings = FIXED, "backup.enabled=true", "backup.s3.url=s3://b/p"
        objects = render(*settings, "backup.s3.secretName=keys", "backup.s3.addressingStyle=virtual")
        (container,) = objects["CronJob", "x-backup"]["spec"]["jobTemplate"]["spec"]["template"]["spec"]["containers"]
        self.assertEqual((container["command"][-1], container["envFrom"]),
                         ("s3://b/p", [{"secretRef": {"name": "keys"}}]))
        self.assertIn({"name": "AWS_S3_ADDRESSING_STYLE", "value": "virtual"}, container["env"])
        self.assertNotIn("AWS_S3_ADDRESSING_STYLE", str(render(*settings, "backup.s3.secretName=keys")))
        self.assertNotIn("persistentvolumeclaim", str(objects).lower())
        self.assertEqual(render(*settings[:2], "backup.s3=null"), render(*settings[:2]))
        with self.assertRaisesRegex(pc.ClusterError, "needs backup.s3.secretName"):
            render(*settings)

    def test_the_usual_values_reach_their_part(self):
        usual = ("podLabels.team=a", r"podLabels.app\.kubernetes\.io/name=other", "priorityClassName=high",
                 "affinity.nodeAffinity.a=b", "topologySpreadConstraints[0].maxSkew=2",
                 "podSecurityContext.runAsUser=7", "securityContext.runAsGroup=8")
        common = FIXED, "gateway.enabled=true", "zones.enabled=true"
        before = render(*common)
        for part, other in (("meta", "data"), ("data", "meta")):
            objects = render(*common, *(f"{part}.{setting}" for setting in usual))
            self.assertEqual(objects["StatefulSet", f"x-{other}"], before["StatefulSet", f"x-{other}"])
            new, old = (each["StatefulSet", f"x-{part}"]["spec"]["template"] for each in (objects, before))
            self.assertEqual(new["metadata"]["labels"], old["metadata"]["labels"] | {"team": "a"})
            pod = new["spec"]
            self.assertEqual(pod["affinity"], old["spec"]["affinity"] | {"nodeAffinity": {"a": "b"}})
            self.assertEqual([pod["priorityClassName"], pod["topologySpreadConstraints"], pod["securityContext"]],
                             ["high", [{"maxSkew": 2}], {"runAsUser": 7}])
            for container in (*pod.get("initContainers", []), *pod["containers"]):
                self.assertEqual(container["securityContext"], {"runAsGroup": 8}, container["name"])
        annotated = render("data.serviceAnnotations.a=b")
        self.assertEqual({name: o["metadata"]["annotations"] for (kind, name), o in annotated.items()
                          if kind == "Service" and "annotations" in o["metadata"]}, {"x-data-api": {"a": "b"}})
        self.assertEqual(render(*common, *(f"{part}.{re.match('[A-Za-z]+', setting)[0]}=null"
                                           for part in ("meta", "data") for setting in usual)), before)

    def test_bad_values_are_refused(self):
        for setting in ("meta.replicas=2", "data.replicas=0", "meta.replica=3", "backup.keep=0", "data.storage=big",
                        "zones.nodeLabel=a|b", "adminUser=-x", "backup.schedule=daily", "existingSecret=My_Secret",
                        "scaling.timeoutSeconds=0", "data.startDelaySeconds=-1", "data.stopDelaySeconds=-1",
                        "backup.s3.url=gs://b", "backup.s3.addressingStyle=host", "tls.enabled=on"):
            with self.assertRaisesRegex(pc.ClusterError, "schema", msg=setting):
                render(setting)
        with self.assertRaisesRegex(pc.ClusterError, "host names"):
            render(release="a.b")
        with self.assertRaisesRegex(pc.ClusterError, "create another admin"):
            render("adminUser=almanac")

    def test_the_version_is_the_programs(self):
        version = re.search(r"\d+\.\d+\.\d+", (kit.TESTS.parent / "CMakeLists.txt").read_text().split("project(")[1])[0]
        chart = yaml.safe_load((CHART / "Chart.yaml").read_text())
        self.assertEqual([chart["version"], chart["appVersion"], VALUES["meta"]["image"].split(":")[1]], [version] * 3)


if __name__ == "__main__":
    harness.main()

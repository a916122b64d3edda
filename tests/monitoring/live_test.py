# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The dashboard and the alert rules against a real Prometheus, configured as the manual says.

Prometheus scrapes three servers that require TLS and authentication, with data nodes and a running job.
"""
import contextlib
import itertools
import os
import pathlib
import re
import shlex
import signal
import ssl
import subprocess
import sys
import unittest
from unittest import mock

import yaml

import shipped

sys.path.insert(0, os.fspath(shipped.ROOT / "tests/data_nodes/kits"))

import scenario  # noqa: E402
from prometheus import Prometheus  # noqa: E402
from scenario import DAY, START, data_node, pc  # noqa: E402

SECRET, PASSWORD = "between the servers and the data nodes", "for scraping only"
PANELS = [panel for panel in shipped.dashboard()["panels"] if panel["type"] != "row"]
NAMES = itertools.count()


def issue(root, name, days):
    """A certificate for loopback, with the key that all of this test's certificates share."""
    subprocess.run(["openssl", "req", "-x509", "-key", root / "key.pem", "-days", str(days), "-subj", f"/CN={name}",
                    "-addext", "subjectAltName=IP:127.0.0.1", "-out", root / name],
                   check=True, capture_output=True, timeout=60)
    return os.fspath(root / name)


def expand(expression):
    """Substitutes variables as Grafana does."""
    return expression.replace("$job", "almanac").replace("$__rate_interval", "20s")


def manual_configuration(cluster, certificate):
    """The manual's example, with this cluster's addresses and files."""
    configuration = yaml.safe_load(re.search(r"```yaml\n(.*?)```", shipped.manual(), re.DOTALL)[1])
    (job,) = configuration["scrape_configs"]
    job["scrape_interval"] = "1s"
    job["static_configs"][0]["targets"] = [node.http for node in cluster.nodes]
    job["tls_config"]["ca_file"] = certificate
    job["basic_auth"]["password_file"] = os.path.join(cluster.root, "password")
    return configuration | {"global": {"evaluation_interval": "1s"}, "rule_files": [shipped.RULES]}


class Layout(unittest.TestCase):
    def test_panels_follow_the_variables_and_have_units(self):
        for panel in PANELS:
            with self.subTest(panel["title"]):
                self.assertEqual(panel["datasource"]["uid"], "${datasource}")
                self.assertTrue(panel["fieldConfig"]["defaults"]["unit"] and panel["description"])
                for target in panel["targets"]:
                    self.assertNotRegex(target["expr"], r'\b(almanac_\w+|up|ALERTS)\b(?!\{job="\$job")')

    def test_panels_do_not_overlap(self):
        boxes = [panel["gridPos"] for panel in shipped.dashboard()["panels"]]
        cells = [(box["x"] + x, box["y"] + y) for box in boxes for x in range(box["w"]) for y in range(box["h"])]
        self.assertEqual(len(cells), len(set(cells)))
        self.assertEqual(max(x for x, _ in cells), 23)


class Live(unittest.TestCase):
    maxDiff = None

    def start(self, stack):
        cluster = self.cluster = stack.enter_context(scenario.Cluster())
        root = self.root = pathlib.Path(cluster.root)
        key = os.fspath(root / "key.pem")
        subprocess.run(["openssl", "ecparam", "-genkey", "-name", "prime256v1", "-out", key], check=True, timeout=60)
        renewed, served = issue(root, "renewed.pem", 90), issue(root, "served.pem", 2)
        (root / "trusted.pem").write_text(pathlib.Path(renewed).read_text() + pathlib.Path(served).read_text())
        (root / "password").write_text(PASSWORD)
        trusted = os.fspath(root / "trusted.pem")
        stack.enter_context(mock.patch.multiple(pc, TLS_CONTEXT=ssl.create_default_context(cafile=trusted),
                                                CTL_FLAGS=["-bind-tls", "-k", "-auth-type", "jwt", "-secret", SECRET]))
        for node in cluster.nodes:
            node.settings = {"https-enabled": True, "https-certificate": served, "https-private-key": key,
                             "https-ca-certificate": trusted, "auth-enabled": True, "internal-shared-secret": SECRET,
                             "data-use-tls": True}
            node.environment["INFLUXDB_SHARDS_MOVE_GRACE"] = "1h"
            node.start(wait=False)
        for node in cluster.nodes:
            pc.wait_for(f"{node.name} listens", lambda node=node: pc.request(node.http, "GET", "/live")[0] == 200)
            cluster.add_meta(node)
        for user in (["admin", "-as-admin"], ["prometheus"]):
            cluster.must("user", "create", *user, "-new-pwd-file", os.fspath(root / "password"))
        self.start_a_job((renewed, key))
        self.prometheus = stack.enter_context(Prometheus(cluster.root, manual_configuration(cluster, trusted)))
        self.expect("scrapes", lambda: [target["lastError"] or target["health"]
                                        for target in self.prometheus.get("targets")["activeTargets"]], ["up"] * 3)

    def start_a_job(self, certificate):
        """Two nodes share a shard of `double` and own one database with a single replica each.

        A move then waits for its grace.
        """
        settings = data_node.Settings(meta_tls=True, meta_secret=SECRET, tcp_tls=certificate)
        first, _ = self.cluster.join_data(2, settings)
        for database, copies in (("double", 2), ("single", 1), ("other", 1)):
            self.cluster.create_database(database, copies)
            first.write(database, data_node.points(16, START, DAY // 32), consistency="all")
        (third,) = self.cluster.join_data(1, settings)
        self.cluster.must("node-labels", "set", "-nodeid", third.tcp, "-labels", '{"capacity":"1TiB"}')
        self.cluster.must("move-shard", first.tcp, third.tcp, str(min(first.shards())))

    def expect(self, what, observe, expected):
        seen = []
        with contextlib.suppress(pc.ClusterError):
            pc.wait_for(what, lambda: seen.append(observe()) or seen[-1] == expected, 60, 0.5)
        self.assertEqual(seen[-1:], [expected], what)

    def expect_panels(self, expected):
        """Waits until the panels with these titles show these values."""
        queries = {panel["title"]: expand(panel["targets"][0]["expr"]) for panel in PANELS}
        self.expect("panels", lambda: {title: sorted(round(value) for _, value in self.prometheus.query(queries[title]))
                                       for title in expected}, expected)

    def expect_alerts(self, *names):
        """Pending alerts count; rules_test.py covers the delays. The test machine's disk may really be slow."""
        def active():
            found = [alert["labels"]["alertname"] for alert in self.prometheus.get("alerts")["alerts"]]
            return sorted(name.removeprefix("Almanac") for name in found if name != "AlmanacSlowDisk")
        self.expect("alerts", active, sorted(names))

    def check_every_query_has_results(self):
        queries = [(expand(target["expr"]), set(re.findall(r"{{(\w+)}}", target.get("legendFormat", ""))))
                   for panel in PANELS for target in panel["targets"]]
        selectors = {match[0] for rule in shipped.rules()
                     for match in re.finditer(r"\b(\w+:)?almanac_\w+(\{.*?\})?", rule["expr"])}
        self.assertIn('job:almanac_shards{health="under-replicated"}', selectors)
        queries += [(selector, set()) for selector in selectors]

        def empty():
            self.cluster.data[0].query(f"CREATE DATABASE load{next(NAMES)}")
            return [query for query, legend in queries
                    if not any(legend <= set(labels) for labels, _ in self.prometheus.query(query))]
        self.expect("queries without results", empty, [])
        print(f"{len(queries) - len(selectors)} dashboard queries and {len(selectors)} selectors of rules have results")

    def check_the_job_variable(self):
        (variable,) = [each for each in shipped.dashboard()["templating"]["list"] if each["name"] == "job"]
        metric, label = re.fullmatch(r"label_values\((\w+), (\w+)\)", variable["query"]).groups()
        self.assertEqual(self.prometheus.get(f"label/{label}/values", {"match[]": metric}), ["almanac"])

    def check_the_commands_work(self):
        for command in {rule["annotations"]["command"] for rule in shipped.alerts()}:
            line = command.replace("{{ $labels.instance }}", self.cluster.nodes[1].http)
            program, *words = shlex.split(re.sub(r"{{ \$labels.database .*}}", "double", line))
            if program == "influxd-ctl":
                self.cluster.must(*words)

    def check_health_and_renewal(self):
        self.expect_panels({"Age of the backup": [-1], "Nodes with a gateway": [100]})
        self.expect_panels({"Leader": [1], "Meta servers": [2, 2, 3], "Data nodes": [1, 1, 1], "Data nodes down": [0],
                            "Shards unavailable": [0], "Under-replicated": [0], "Jobs running": [1],
                            "Certificate days left": [2], "Status": [1]})
        self.expect_alerts("CertificateExpiring", "ClusterWarning")

        os.replace(self.root / "renewed.pem", self.root / "served.pem")
        for node in self.cluster.nodes:
            node.process.send_signal(signal.SIGHUP)
        self.expect_panels({"Certificate days left": [90], "Status": [0]})
        self.expect_alerts()

    def check_a_growing_outage(self):
        for node in self.cluster.data[:2]:
            node.kill()
        shard_faults = ("ClusterCritical", "DataNodeDown", "DataNodeDown", "ShardsUnavailable", "ShardsUnderReplicated")
        self.expect_alerts(*shard_faults)
        self.expect_panels({"Data nodes down": [2], "Shards unavailable": [2], "Under-replicated": [1], "Status": [2]})

        for node in self.cluster.nodes[:2]:
            node.kill()
        self.expect_alerts("NoLeader", "ServerDown", "ServerDown", *shard_faults)
        self.expect_panels({"Leader": [0], "Meta servers": [0, 0, 1], "Meta servers down": [2], "Data nodes down": [2]})

        self.cluster.nodes[2].kill()
        self.expect_alerts("NoLeader", "ServerDown", "ServerDown", "ServerDown")
        self.expect_panels({"Leader": [0], "Meta servers down": [3], "Data nodes down": [], "Status": [],
                            "Age of the backup": []})
        (group,) = self.prometheus.get("rules")["groups"]
        self.assertEqual({rule["health"] for rule in group["rules"]}, {"ok"})

    def test_from_health_to_a_total_outage(self):
        with contextlib.ExitStack() as stack:
            self.start(stack)
            self.check_every_query_has_results()
            self.check_the_job_variable()
            self.check_health_and_renewal()
            self.check_the_commands_work()
            self.check_a_growing_outage()


if __name__ == "__main__":
    shipped.require("prometheus")
    scenario.main()

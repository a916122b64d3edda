#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The chart, Compose and the trial give a data node the example's settings. The trial listens only on loopback."""
import os
import re
import shutil
import subprocess
import sys
import tempfile
import tomllib
import unittest
from pathlib import Path

import yaml

import access
from callers import ROOT, harness

sys.path[:0] = [str(ROOT / "tests/docs")]

import shell_blocks  # noqa: E402

CHART = ROOT / "deploy/helm/almanac"
#: Paths, addresses, TLS and the secret, by the names of their variables.
LOCAL = re.compile(r"INFLUXDB_(HOSTNAME|.*_DIR|.*BIND_ADDRESS|.*_HTTPS_.*|META_META_TLS_ENABLED|.*_SHARED_SECRET)")
NOT_IN_THE_TRIAL = ("INFLUXDB_HTTP_AUTH_ENABLED", "INFLUXDB_META_META_AUTH_ENABLED", "INFLUXDB_TLS_MIN_VERSION")
INDEX = "INFLUXDB_DATA_INDEX_VERSION"


def settings(file):
    def flatten(table, prefix):
        for key, value in table.items():
            name = f"{prefix}_{key}".upper().replace("-", "_")
            yield from flatten(value, name) if isinstance(value, dict) else [(name, value)]
    table = tomllib.loads(re.sub(r"@\w+@", '""', file.read_text()))
    return {name: value for name, value in flatten(table, "INFLUXDB") if not LOCAL.fullmatch(name)}


EXAMPLE = settings(ROOT / "conf/examples/influxdb.conf")


class Containers(unittest.TestCase):
    def test_the_shared_file_and_a_new_clusters_index_type_are_the_examples(self):
        with tempfile.TemporaryDirectory() as folder:
            subprocess.run(["bash", CHART / "files/index.sh", folder, folder], env={"PATH": os.environ["PATH"]},
                           check=True, timeout=60)
            index = Path(folder, "index-version").read_text().strip()
        self.assertEqual(settings(CHART / "files/influxdb.conf") | {INDEX: index}, EXAMPLE)

    def assert_only_local(self, variables):
        self.assertIn("INFLUXDB_HOSTNAME", variables)
        self.assertEqual([name for name in variables if name.startswith("INFLUXDB_") and not LOCAL.fullmatch(name)], [])

    def test_the_chart_takes_that_file_and_overrides_nothing(self):
        template = (CHART / "templates/data.yaml").read_text()
        self.assertIn("/usr/bin/influxd, run, -config, /run/setup/influxdb.conf", template)
        # This block only hands the user's choice to index.sh.
        template = re.sub(r"(?s)with \(\.Values\.data\.env\)\.%s .*?- end" % INDEX, "", template)
        variables = re.findall(r"INFLUXDB_\w+", template)
        for file in CHART.glob("values*.yaml"):
            variables += (yaml.safe_load(file.read_text()) or {}).get("data", {}).get("env", {})
        self.assert_only_local(variables)

    def test_compose_takes_that_file_and_overrides_nothing(self):
        self.assertIn("\nconfig=/run/setup/influxdb.conf\n", (ROOT / "deploy/compose/node.sh").read_text())
        services = yaml.safe_load((ROOT / "deploy/compose.yaml").read_text())["services"]
        for node in (services["data-1"], services["data-2"]):
            self.assertIn("./helm/almanac/files:/run/setup:ro,z", node["volumes"])
            self.assert_only_local(node["environment"])


class Trial(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()), "trial")
        self.addCleanup(self.trial, "stop")
        node = os.environ.get("ALMANAC_DATA_NODE") or f"{harness.BIN}/almanac-fake-data-node"
        self.trial("start", "-servers", "1", "-influxd", node)

    def trial(self, *arguments):
        subprocess.run([ROOT / "packaging/almanac-trial", *arguments, "-dir", self.folder], check=True, timeout=180,
                       env={"PATH": f"{harness.BIN}:{os.environ['PATH']}", "HOME": self.folder.parent})

    def test_has_the_examples_settings_and_listens_only_on_loopback(self):
        expected = {name: value for name, value in EXAMPLE.items() if name not in NOT_IN_THE_TRIAL}
        self.assertEqual([settings(file) for file in self.folder.glob("data*/config")], [expected] * 3)
        listeners = list(access.listeners(os.getpid()))
        self.assertEqual({port for _, _, port in listeners}, {28084, 28085, 28086, 28087, 28088, 28089, 28091})
        self.assertEqual([address for _, address, _ in listeners if not address.is_loopback], [])

    def types_after_emptying(self, *nodes):
        for node in nodes:
            shutil.rmtree(self.folder / node)
        for node in nodes:
            self.trial("restart", node[-1])
        self.trial("stop")
        return [settings(file).get(INDEX, "inmem") for file in self.folder.glob("data*/config")]

    def test_an_emptied_node_gets_the_clusters_index_type(self):
        self.trial("stop")
        self.assertEqual(self.types_after_emptying("data1", "data2", "data3"), ["tsi1"] * 3)
        # As 0.11.0 wrote these files.
        for file in (self.folder / "almanac-trial.settings", *self.folder.glob("data*/config")):
            file.write_text(file.read_text().replace('index-version = "tsi1"\n', "").replace(" tsi1\n", "\n"))
        self.assertEqual(self.types_after_emptying("data1"), ["inmem"] * 3)
        self.assertEqual(self.types_after_emptying("data1", "data2", "data3"), ["inmem"] * 3)


if __name__ == "__main__":
    shell_blocks.enter_private_network()
    harness.main()

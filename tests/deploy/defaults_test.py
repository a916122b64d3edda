#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Installs the chart as it comes under a real kubelet, tries every port and route, and changes its internal secret."""
import json
import re
import secrets
import sys
from pathlib import Path

import kit
import release
import sandbox
from release import steps

sys.path.append(str(kit.TESTS / "access"))
import access  # noqa: E402

#: The cluster has one small node.
ONE_NODE = " ".join([*release.flags(),
                     *(f"--set-json '{part}.affinity.podAntiAffinity={{}}'" for part in ("meta", "data"))])


class Defaults(release.Case):
    def hosts(self):
        """Each pod, with a process that has its name in the environment."""
        processes = {}
        for path in Path("/proc").glob("[0-9]*/cmdline"):
            try:
                if re.match(rb"/usr/bin/influxd(-meta)?\0run\0", path.read_bytes()):
                    name = re.search(rb"POD_NAME=([^\0]+)", path.with_name("environ").read_bytes())[1]
                    processes[name.decode()] = int(path.parent.name)
            except (FileNotFoundError, ProcessLookupError):
                continue
        return [access.Host(pod["status"]["podIP"], processes[name])
                for part in ("meta", "data") for name, pod in self.cluster.pods("db-" + part).items()]

    def assert_access(self):
        """Nothing enforces NetworkPolicies here, so chart_test.py checks the one for port 8088."""
        stored = self.cluster.secret("db-secrets")
        derived = self.kubectl("exec", "db-meta-0", "--", "cat", "/dev/shm/almanac-password").strip()
        self.cluster.get("networkpolicy", "db-data", "db-meta")
        access.check(self.hosts(), ("admin", stored["admin-password"]), exempt=[8088],
                     ca_file=self.cluster.file("release.crt", self.authority()),
                     entrances=[(self.cluster.get("service", "db-data-api")["spec"]["clusterIP"], 8086)],
                     secrets=[stored["internal-shared-secret"], derived])
        for path in Path("/var/log/pods").glob("*/*/*.log"):
            self.assertNotIn(derived, path.read_text(), path)

    def change_the_internal_secret(self):
        """By docs/security.md. Between its steps 2 and 3, only the servers have restarted."""
        def restart(part, current, previous):
            self.kubectl("patch", "secret", "db-secrets", "-p", json.dumps({"stringData": {
                "internal-shared-secret": current, "previous-shared-secrets": previous}}))
            self.kubectl("rollout", "restart", "statefulset/db-" + part)
            self.wait_rolled_out()
        old, new = self.cluster.secret("db-secrets")["internal-shared-secret"], secrets.token_hex(32)
        restart("meta", old, new)
        restart("meta", new, old)
        self.assert_maintenance_works()
        restart("data", new, old)
        restart("meta", new, "")

    def test_as_it_comes(self):
        def refused():
            return sorted(name[:7] for part in ("meta", "data") for name, pod in self.cluster.pods("db-" + part).items()
                          if "anti-affinity" in str(pod["status"].get("conditions")))
        install = steps("Install the chart")[0]
        self.follow(install.replace("--wait", " ".join(release.flags())))
        self.until("only one pod of each kind gets the node", lambda: refused() == ["db-data", "db-meta", "db-meta"])
        authority = self.authority()
        self.cluster.command("helm", "uninstall", "db", "--wait")
        self.until("the pods are gone", lambda: not self.pod_ids())

        self.follow(install.replace("--wait", ONE_NODE + " --wait --timeout 12m"))
        self.wait_rolled_out()
        self.assertEqual(self.authority(), authority)
        self.client().write_points()
        self.until("both nodes answer through gateways", lambda: "on all data nodes" in self.ctl("status"))
        self.assertEqual([self.index_types(0), self.index_types(1)], [{"tsi1"}] * 2)
        self.assertEqual(self.back_up(), {"db"})
        self.assertNotIn("-data-user", self.kubectl(
            "exec", "db-meta-0", "--", "sh", "-c", "influxd-ctl usage -db db 2>&1"))
        with self.subTest("access"):
            self.assert_access()

        self.change_the_internal_secret()
        self.assert_maintenance_works()
        self.assertEqual(self.back_up(), {"db"})
        self.assert_points(1)


if __name__ == "__main__":
    sandbox.main()

#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Upgrades a cluster that the last release's chart has installed, under a real kubelet."""
import os
import re
import time
from pathlib import Path

import images
import kit
import release
import released
import sandbox
from kit import harness, pc
from release import HASTY, host, steps
from traffic import SERIES, Traffic

VERSION, TOO_OLD = "0.12.0", "0.11.0"
PROGRAMS = ("influxd-meta", "influxd-ctl", "influxd-gateway")
NEW_IMAGE = f"meta.image={images.META}:next"
WEEK = 7 * 86400 * 10**9


class Case(release.Case):
    def other_images(self):
        return {f"{images.META}:{VERSION}": {name: Path(released.programs(released.LAST), name) for name in PROGRAMS}}

    def install_released(self, *settings):
        root = self.cluster.root
        kit.run("git", "-C", harness.ROOT, "archive", f"--output={root}/chart.tar", released.LAST, "deploy")
        kit.run("tar", "-C", root, "-xf", root / "chart.tar")
        chart = root / "deploy/helm/almanac"
        self.helm("install", *settings, chart=chart, values=[f"--values={chart}/values-trial.yaml"])
        self.client().write_points()

    def state(self):
        """What a refused upgrade must not change."""
        objects = self.cluster.get("statefulsets,configmaps,secrets", "--selector=app.kubernetes.io/instance=db")
        return self.pod_ids(), self.ctl("user", "list"), [(o.get("spec"), o.get("data")) for o in objects["items"]]

    def kept(self):
        """What no upgrade may change unless the values name it."""
        return self.authority(), [self.pod_spec(part)["affinity"] for part in ("meta", "data")]


class LastReleased(Case):
    def assert_keeps_inmem(self, weeks):
        """Writes into a new shard group, of which each node gets a shard, and deletes there."""
        nodes, client = range(self.members()[1]), self.client()
        lines = "\n".join(f"later,host=h{n} v=1 {time.time_ns() + weeks * WEEK}" for n in range(100))
        self.until("the write succeeds", lambda: client.post("/write", lines, db="db", consistency="all")[0] == 204)
        self.assertEqual([self.index_types(number) for number in nodes], [{"inmem"} for _ in nodes])
        self.assertEqual(client.count("later WHERE time > now()"), 100)
        client.query("DELETE FROM later")
        self.assertEqual(client.count("later WHERE time > now()"), 0)

    def assert_nodes_are_closed(self):
        self.client().query("CREATE USER telegraf WITH PASSWORD 'secret'")
        for number in range(3):
            address = host("data", number) + ":8086"
            self.assertEqual(pc.request(address, "GET", "/debug/vars")[0], 401)
            telegraf = kit.Client(address, "telegraf", "secret")
            # The body is an empty request, compressed with Snappy.
            self.until("the node refuses the user",
                       lambda: telegraf.post("/api/v1/prom/read", b"\0", db="db")[0] == 403, 20)

    def assert_install_refuses_the_image(self):
        with self.assertRaisesRegex(pc.ClusterError, "(?s)no gateway that serves.*Nothing was installed") as refusal:
            self.helm("install", f"meta.image={images.META}:{VERSION}")
        self.assertEqual(self.cluster.get("statefulsets,configmaps,secrets,services,pvc",
                                          "--selector=app.kubernetes.io/instance=db")["items"], [])
        self.cluster.shell(re.search(r"helm -n \w+ uninstall db", str(refusal.exception))[0])

    def assert_upgrade_refuses_the_image(self, *settings):
        before = self.state()
        with self.assertRaisesRegex(pc.ClusterError, "(?s)no gateway that serves.*has changed nothing"):
            self.helm("upgrade", *settings)
        self.assertEqual(self.state(), before)

    def test_upgrade_under_writes(self):
        """The cluster has the index type of one that began before 0.12.0."""
        self.assert_install_refuses_the_image()
        self.install_released("meta.env.INFLUXDB_SHARDS_MOVE_GRACE=12s", "data.env.INFLUXDB_DATA_INDEX_VERSION=inmem")
        self.ctl("placement", "spread", "-force", "-db", "db")
        secrets, kept = self.cluster.secret("db-secrets"), self.kept()
        addresses = self.addresses()
        self.assert_upgrade_refuses_the_image()
        with Traffic(self.client()) as traffic:
            self.helm("upgrade", NEW_IMAGE, "data.replicas=3")
            self.assertEqual((self.members(), self.cluster.secret("db-secrets"), self.kept()), ((3, 3), secrets, kept))
            self.assertEqual(self.addresses(), [*addresses, (host("data", 2) + ":8088", host("data", 2) + ":8086")])
            self.assert_upgrade_refuses_the_image(f"meta.image={images.META}:{VERSION}")
            self.assert_nodes_are_closed()
            self.assert_maintenance_works()

            self.helm("upgrade", NEW_IMAGE, "data.replicas=3", values=[])
            self.assertEqual(self.kept(), kept)
            self.assert_keeps_inmem(1)
            self.until("all nodes answer through gateways", lambda: "on all data nodes" in self.ctl("status"))
        self.note(str(traffic.current))
        self.assertEqual(traffic.current.failed_writes[:9], [])
        self.assertEqual(self.client().count("load"), len(traffic.acknowledged) * SERIES)
        self.assertEqual(self.back_up(), {"db"})
        self.client().add_reader()
        self.assert_clients_pass_the_gateways()
        self.assert_gateways_delete()

        self.cluster.command("helm", "uninstall", "db")
        self.until("the pods are gone", lambda: not self.pod_ids())
        self.kubectl("delete", "pvc", "data-db-data-1")
        self.helm("install", *HASTY, "data.replicas=3", "existingSecret=db-secrets", "tls.enabled=false")
        self.assert_keeps_inmem(2)

        self.follow(*steps("Turn on TLS later"))
        self.wait_rolled_out()
        self.assertTrue(self.authority())
        self.assert_points(1)


class TooOld(Case):
    """No older release is built. The last one's programs stand in for it, with another version."""

    def other_images(self):
        (programs,), older = super().other_images().values(), {}
        for name, path in programs.items():
            older[name] = Path(os.environ[sandbox.FOLDER], name)
            older[name].write_bytes(path.read_bytes().replace(f"almanac{VERSION}".encode(),
                                                              f"almanac{TOO_OLD}".encode()))
            older[name].chmod(0o755)
        return {f"{images.META}:older": older}

    def test_the_refusal_changes_nothing_and_its_steps_work(self):
        self.install_released(*HASTY, f"meta.image={images.META}:older")
        before, kept = self.state(), self.kept()
        with self.assertRaisesRegex(pc.ClusterError, f"meta.image is older than {VERSION}"):
            self.helm("upgrade")
        with self.assertRaisesRegex(pc.ClusterError, f"has the version 1.8.11-almanac{TOO_OLD}") as refusal:
            self.helm("upgrade", NEW_IMAGE)
        self.assertEqual(self.state(), before)
        self.cluster.shell(re.search(r"kubectl -n \w+ delete [\w =-]+", str(refusal.exception))[0])
        self.assertEqual(self.cluster.pods("db-meta"), {})
        self.helm("upgrade", NEW_IMAGE)
        self.assertEqual((self.members(), self.kept()), ((3, 2), kept))
        self.assertNotIn(f"almanac{TOO_OLD}", self.ctl("show"))
        self.assert_points(1)


if __name__ == "__main__":
    sandbox.main()

#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Checks that the files of deploy/ fit together, and restarts the Compose file's meta containers with Podman.

Each container has its own command, environment and probe, a read-only root, and a new IP address after a restart.
"""
import contextlib
import os
import subprocess
import sys
import tempfile
import unittest

TESTS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path[:0] = [os.path.join(TESTS, folder) for folder in ("cluster", "chaos", "image", "mission")]

import harness  # noqa: E402
import manifests  # noqa: E402
import network  # noqa: E402
import podman  # noqa: E402
import process_cluster as pc  # noqa: E402
from network_test import private_hosts  # noqa: E402

SECRET = "0123456789abcdef0123456789abcdef"


class Orchestrator:
    """Runs containers as the nodes of a harness.Cluster."""

    def __init__(self, containers, stack):
        self.containers = containers
        self.network = stack.enter_context(network.Network(len(containers) + 1))
        self.publish = stack.enter_context(private_hosts())
        self.root = stack.enter_context(tempfile.TemporaryDirectory(prefix="almanac-deploy-", dir="/tmp"))
        self.cluster = stack.enter_context(harness.Cluster(0))
        self.podman = stack.enter_context(podman.with_image())
        self.places = {}
        self.nodes = {}
        for container in containers:
            name = container.name
            self.nodes[name] = self.cluster.add_node(name, http=name + ":8091", raft=name + ":8089")
            # A new named volume takes the owner and mode of the image's directory.
            os.mkdir(os.path.join(self.root, name), 0o700)
            os.chown(os.path.join(self.root, name), podman.USER, podman.USER)

    def run_command(self, container):
        options = ["--entrypoint=" + container.command[0], "--volume=" + container.scripts_mount,
                   "--volume=%s/%s:%s" % (self.root, container.name, container.volume_path)]
        return self.podman.run_command(container.name, container.command[1:], environment=container.environment,
                                       namespace=self.network.namespace(self.places[container.name]), options=options)

    def update_dns(self):
        self.publish([(self.network.address(place), name) for name, place in self.places.items()])

    def start(self, container):
        self.places[container.name] = min(set(range(self.network.size)) - set(self.places.values()))
        self.update_dns()
        node = self.nodes[container.name]
        with open(node.log, "ab") as log:
            node.process = subprocess.Popen(self.run_command(container), stdout=log, stderr=log)

    def execute(self, container, command):
        return self.podman.execute(container.name, *command)

    def passes(self, container):
        if not self.nodes[container.name].alive():
            raise pc.ClusterError("%s has exited" % container.name)
        return self.execute(container, container.probe).returncode == 0

    def wait_ready(self, container):
        pc.wait_for("%s is healthy" % container.name, lambda: self.passes(container), 60, 0.1)

    def up(self):
        for container in self.containers:
            self.start(container)
        for container in self.containers:
            self.wait_ready(container)
        self.authenticate()
        harness.wait_members(self.cluster.nodes, len(self.containers))

    def authenticate(self):
        """A token lasts one minute."""
        token = self.execute(self.containers[0], ["/usr/bin/influxd-ctl", "-auth-type", "jwt", "token"]).stdout.strip()
        for node in self.cluster.nodes:
            node.headers = {"Authorization": "Bearer " + token}

    def roll(self, writers):
        """Replaces one container after the other, waiting only for its probes."""
        for container in reversed(self.containers):
            self.authenticate()
            node = self.nodes[container.name]
            node.stop()
            if node.process.returncode != 0:
                raise pc.ClusterError("%s did not stop cleanly" % container.name)
            self.start(container)
            self.wait_ready(container)
        writers.wait_progress()


class Replay(unittest.TestCase):
    def test_compose(self):
        containers = manifests.compose_containers({"ALMANAC_SECRET": SECRET})
        with contextlib.ExitStack() as stack:
            orchestrator = Orchestrator(containers, stack)
            orchestrator.up()
            cluster = orchestrator.cluster
            self.assertEqual(pc.request(cluster.nodes[0].http, "GET", "/show-cluster")[0], 400, "no credentials")
            with harness.Writers(cluster.nodes, 1) as writers:
                writers.wait_progress()
                orchestrator.roll(writers)
            orchestrator.authenticate()
            cluster.check_whole(acknowledged=writers.acknowledged())
            shown = orchestrator.execute(containers[0], ["/usr/bin/influxd-ctl", "-auth-type", "jwt", "show"])
            for node in cluster.nodes:
                self.assertEqual(shown.stdout.count(node.http), 1, shown)


class Objects(unittest.TestCase):
    def test_the_manifests_fit_together(self):
        objects = manifests.kustomize("base")
        spec = objects["StatefulSet", "meta"]["spec"]
        labels = spec["template"]["metadata"]["labels"]
        container, = spec["template"]["spec"]["containers"]
        ports = {port["name"]: port["containerPort"] for port in container["ports"]}
        headless = objects["Service", spec["serviceName"]]["spec"]
        budget = objects["PodDisruptionBudget", "meta"]["spec"]
        self.assertEqual((headless["clusterIP"], headless["publishNotReadyAddresses"]), ("None", True))
        self.assertEqual(spec["podManagementPolicy"], "Parallel")
        self.assertEqual([spec["selector"]["matchLabels"], budget["selector"]["matchLabels"]], [labels, labels])
        self.assertGreater(spec["replicas"] - budget["maxUnavailable"], spec["replicas"] // 2)
        self.assertEqual(container["livenessProbe"]["httpGet"]["path"], "/live")
        for service in (headless, objects["Service", "meta-api"]["spec"]):
            self.assertEqual(service["selector"], labels)
            for port in service["ports"]:
                self.assertEqual(port["port"], ports[port["targetPort"]])


if __name__ == "__main__":
    if "Objects" in sys.argv:
        harness.main()
    podman.main()

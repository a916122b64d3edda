#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Runs the containers of deploy/ from the image, with Podman: each has its own command, environment, probe and user,
and a read-only root. A restarted container gets a new IP address. No orchestrator takes part.
"""
import contextlib
import os
import shutil
import ssl
import subprocess
import sys
import tempfile
import unittest
import urllib.error
import urllib.request

TESTS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path[:0] = [os.path.join(TESTS, folder) for folder in ("cluster", "chaos", "image", "mission")]

import harness  # noqa: E402
import manifests  # noqa: E402
import network  # noqa: E402
import podman  # noqa: E402
import process_cluster as pc  # noqa: E402
from network_test import private_hosts  # noqa: E402
from tls_test import Authority  # noqa: E402

SECRET = "0123456789abcdef0123456789abcdef"
SECRETS = {"meta": {"internal-shared-secret": SECRET}}


class Orchestrator:
    """Runs containers as the nodes of a harness.Cluster."""

    def __init__(self, containers, stack, secret_files=None):
        self.containers, self.secret_files = containers, secret_files or {}
        self.network = stack.enter_context(network.Network(len(containers) + 1))
        self.publish = stack.enter_context(private_hosts())
        self.root = stack.enter_context(tempfile.TemporaryDirectory(prefix="almanac-deploy-", dir="/tmp"))
        self.cluster = stack.enter_context(harness.Cluster(0))
        self.podman = stack.enter_context(podman.with_image())
        self.places = {}
        self.nodes = {}
        for container in containers:
            own = container.dns_names[0]
            self.nodes[container.name] = self.cluster.add_node(container.name, http=own + ":8091", raft=own + ":8089")
            self.replace_volume(container)

    def volume(self, container):
        return os.path.join(self.root, container.name)

    def replace_volume(self, container):
        path = self.volume(container)
        shutil.rmtree(path, ignore_errors=True)
        os.makedirs(os.path.join(path, "lost+found"))
        user, group, mode = container.volume_owner
        os.chown(path, user, group)
        os.chmod(path, mode)

    def run_command(self, container):
        options = ["--user=%d:%d" % (container.user, container.user), "--entrypoint=" + container.command[0],
                   "--volume=%s:%s" % (self.volume(container), container.volume_path)]
        for path, secret in container.secret_mounts.items():
            folder = tempfile.mkdtemp(dir=self.root)
            os.chmod(folder, 0o755)
            for key, source in self.secret_files[secret].items():
                network.run("install", "-m", "0440", "-g", str(container.user), source, os.path.join(folder, key))
            options.append("--volume=%s:%s:ro" % (folder, path))
        return self.podman.run_command(container.name, container.command[1:], environment=container.environment,
                                       namespace=self.network.namespace(self.places[container.name]), options=options)

    def update_dns(self):
        self.publish([(self.network.address(self.places[c.name]), name)
                      for c in self.containers if c.name in self.places for name in c.dns_names])

    def start(self, container):
        self.places[container.name] = min(set(range(self.network.size)) - set(self.places.values()))
        self.update_dns()
        node = self.nodes[container.name]
        with open(node.log, "ab") as log:
            node.process = subprocess.Popen(self.run_command(container), stdout=log, stderr=log)

    def execute(self, container, command):
        return self.podman.execute(container.name, *command)

    def passes(self, container, probe):
        if not self.nodes[container.name].alive():
            raise pc.ClusterError("%s has exited" % container.name)
        if isinstance(probe, list):
            return self.execute(container, probe).returncode == 0
        scheme, port, path = probe
        url = "%s://%s:%d%s" % (scheme, self.network.address(self.places[container.name]), port, path)
        # As the kubelet does: by address, without credentials, accepting any certificate.
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}),
                                             urllib.request.HTTPSHandler(context=context))
        try:
            with opener.open(url, timeout=2):
                return True
        except urllib.error.HTTPError as refusal:
            refusal.close()
            return False

    def wait_ready(self, container):
        for probe in container.probes:
            pc.wait_for("%s passes %s" % (container.name, probe), lambda p=probe: self.passes(container, p), 60, 0.1)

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

    def roll(self, writers, keep_volumes):
        """Replaces one container after the other, waiting only for its probes."""
        for container in reversed(self.containers):
            self.authenticate()
            node = self.nodes[container.name]
            node.stop()
            if node.process.returncode != 0:
                raise pc.ClusterError("%s did not stop cleanly" % container.name)
            if not keep_volumes:
                self.replace_volume(container)
            self.start(container)
            self.wait_ready(container)
        writers.wait_progress()


class Replay(unittest.TestCase):
    def replay(self, containers, rollouts, tool_flags=(), secret_files=None):
        with contextlib.ExitStack() as stack:
            orchestrator = Orchestrator(containers, stack, secret_files)
            orchestrator.up()
            cluster = orchestrator.cluster
            self.assertEqual(pc.request(cluster.nodes[0].http, "GET", "/show-cluster")[0], 400, "no credentials")
            with harness.Writers(cluster.nodes, 1) as writers:
                writers.wait_progress()
                for keep_volumes in rollouts:
                    orchestrator.roll(writers, keep_volumes)
            orchestrator.authenticate()
            cluster.check_whole(acknowledged=writers.acknowledged())
            shown = orchestrator.execute(containers[0],
                                         ["/usr/bin/influxd-ctl", *tool_flags, "-auth-type", "jwt", "show"])
            for node in cluster.nodes:
                self.assertEqual(shown.stdout.count(node.http), 1, shown)

    def test_compose(self):
        self.replay(manifests.compose_containers({"ALMANAC_SECRET": SECRET}), rollouts=[True])

    def test_stateful_set_on_kept_and_on_empty_volumes(self):
        self.replay(manifests.pod_containers(manifests.kustomize("base"), "db", SECRETS), rollouts=[True, False])

    def test_stateful_set_with_tls(self):
        with tempfile.TemporaryDirectory() as root:
            authority = Authority(root, "ca")
            certificate, key = authority.issue("meta", "DNS:*.meta.db.svc,DNS:meta.db.svc,DNS:localhost")
            pc.TLS_CONTEXT = authority.context()
            self.addCleanup(setattr, pc, "TLS_CONTEXT", None)
            self.replay(manifests.pod_containers(manifests.kustomize("tls"), "db", SECRETS), [False], ["-bind-tls"],
                        {"meta-tls": {"tls.crt": certificate, "tls.key": key, "ca.crt": authority.file}})


class Objects(unittest.TestCase):
    def test_they_fit_together_as_the_replay_assumes(self):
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

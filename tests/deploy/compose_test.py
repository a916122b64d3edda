#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Docker Compose runs deploy/compose.yaml with real data nodes. Podman stands in for the Docker engine."""
import contextlib
import os
import subprocess
import unittest
from pathlib import Path

import kit
import manifests
from kit import pc, podman

PASSWORD = "a first password"
GATEWAYS = ("-f", kit.DEPLOY / "compose.gateways.yaml")
ENGINE = """[containers]
default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]
http_proxy = false
[network]
network_backend = "netavark"
network_config_dir = "{folder}/networks"
"""


class Compose(unittest.TestCase):
    def start_engine(self, stack):
        # Both apply only to this test's namespaces. Podman keeps the state of its networks outside its storage.
        kit.run("mount", "--mkdir", "-t", "tmpfs", "none", "/run/containers")
        # Podman's bridge can change its hardware address when a container starts. Unless it announces that, the
        # earlier containers lose DNS until their ARP entries expire.
        Path("/proc/sys/net/ipv4/conf/all/arp_notify").write_text("1")
        self.engine = stack.enter_context(podman.with_image())
        folder, socket = self.engine.folder, self.engine.folder / "socket"
        image = manifests.load("compose.yaml")[0]["x-data"]["image"]
        kit.wrap_data_node(self.engine, image.removeprefix("${ALMANAC_DATA_IMAGE:-").removesuffix("}"))
        with open(folder / "containers.conf", "a", encoding="ascii") as settings:
            settings.write(ENGINE.format(folder=folder))
        service = stack.enter_context(subprocess.Popen(
            ["env", "DISABLE_HC_SYSTEMD=true", *self.engine.command, "system", "service", "-t0", f"unix://{socket}"]))
        stack.callback(service.terminate)
        pc.wait_for("Podman listens", socket.exists)
        self.environment = {"DOCKER_HOST": f"unix://{socket}", "HOME": str(folder), "PATH": os.environ["PATH"],
                            "ALMANAC_SECRET": "0123456789abcdef" * 2, "ALMANAC_ADMIN_PASSWORD": PASSWORD}

    def compose(self, *arguments):
        command = [kit.tool("docker-compose"), "--env-file", os.devnull, "-f", kit.DEPLOY / "compose.yaml", *arguments]
        with subprocess.Popen(command, env=self.environment) as process:
            try:
                pc.wait_for(f"{arguments} ends", lambda: self.check_health() or process.poll() is not None, 240, 1)
            finally:
                process.kill()
        self.assertEqual(process.returncode, 0)

    def check_health(self):
        """Podman leaves this to systemd timers."""
        for name in self.engine.call("ps", "--filter=health=starting", "--format={{.Names}}").split():
            subprocess.run([*self.engine.command, "healthcheck", "run", name], capture_output=True, check=False)

    def in_second_node(self, script):
        self.engine.call("exec", "almanac-data-2-1", *kit.SUPPLIED_BASH, "-c", script)

    def test_one_command_gives_a_cluster_that_takes_writes_and_keeps_them(self):
        first, second = (kit.Client(f"127.0.0.1:{port}", "admin", PASSWORD) for port in (8086, 8186))
        with contextlib.ExitStack() as stack:
            self.start_engine(stack)
            stack.callback(self.compose, *GATEWAYS, "down")  # Podman alone removes them in the wrong order.
            stack.push(lambda failure, *_: failure and self.compose(*GATEWAYS, "logs", "--tail=100"))
            self.compose("up", "--detach", "--wait")
            first.write_points()
            self.assertEqual(kit.Client(first.address).post("/query", q="SHOW DATABASES")[0], 401)
            # As after a power cut. Without the repair script, the node would not start again.
            self.in_second_node(": >/var/lib/influxdb/meta/client.json")
            self.engine.call("restart", "almanac-data-2-1")
            pc.wait_for("the node starts again", lambda: pc.request(second.address, "GET", "/ping")[0] == 204, 60, 1)
            self.compose("down")
            self.compose("up", "--detach", "--wait")
            self.assertEqual([first.count(), second.count()], [100, 100])
            self.in_second_node("test -w /proc/1/cwd")  # A repaired index needs that.
            self.put_gateways_in_and_take_them_out(first, second)

    def test_a_missing_image_is_built_and_the_ports_can_change(self):
        """The real build needs the package sources, so this one only derives the image from the test's."""
        with contextlib.ExitStack() as stack:
            self.start_engine(stack)
            build = manifests.load("compose.yaml")[0]["services"]["meta-1"]["build"]
            self.assertTrue((kit.DEPLOY / build["context"] / build["dockerfile"]).is_file())
            context = self.engine.folder / "context"
            (context / build["dockerfile"]).parent.mkdir(parents=True)
            (context / build["dockerfile"]).write_text(f"FROM {podman.IMAGE}\nLABEL built=yes\n")
            override = context / "override.yaml"
            override.write_text(f"services: {{meta-1: {{build: {{context: {context}}}}}}}")
            self.environment |= {"ALMANAC_IMAGE": "localhost/missing", "DOCKER_BUILDKIT": "0",
                                 "ALMANAC_LISTEN_1": "127.0.0.1:18086", "ALMANAC_LISTEN_2": "18186"}
            stack.callback(self.compose, "down")
            self.compose("-f", override, "up", "--detach", "--wait")
            kit.Client("127.0.0.1:18086", "admin", PASSWORD).write_points()
            self.assertEqual(kit.Client("127.0.0.1:18186", "admin", PASSWORD).count(), 100)

    def put_gateways_in_and_take_them_out(self, first, second):
        def wait_replicated(measurement):
            for value, client in enumerate((first, second)):
                pc.wait_for("both replicas take a write", lambda c=client, v=value: c.post(
                    "/write", f"{measurement} v=1 {v}", db="db", consistency="all")[0] == 204, 90, 1)
            self.assertEqual([first.count(measurement), second.count(measurement)], [2, 2])

        def has_gateway(number):
            metrics = self.engine.execute("almanac-meta-1-1", "curl", "-sm5", f"http://data-{number}:8088/metrics")
            return "\nalmanac_gateway_has_verdict 1" in metrics.stdout

        for number in (1, 2):
            self.assertFalse(has_gateway(number))
            self.compose(*GATEWAYS, "up", "--detach", "--wait", f"gateway-{number}")
            pc.wait_for("the gateway has a verdict", lambda n=number: has_gateway(n), 60, 1)
            wait_replicated(f"in{number}")
        self.compose(*GATEWAYS, "restart", "data-1", "gateway-2")
        wait_replicated("restarted")
        for number in (1, 2):
            self.compose(*GATEWAYS, "rm", "--stop", "--force", f"gateway-{number}", f"data-{number}")
            self.compose(*GATEWAYS, "rm", "--stop", "--force", f"network-{number}")
            self.compose("up", "--detach", "--wait", f"data-{number}")
            wait_replicated(f"out{number}")
        self.assertEqual([has_gateway(1), has_gateway(2), first.count(), second.count()], [False, False, 100, 100])
        self.compose("down", "--volumes")
        self.compose(*GATEWAYS, "up", "--detach", "--wait")
        first.write_points()
        pc.wait_for("a new cluster has gateways", lambda: has_gateway(1) and has_gateway(2), 60, 1)


if __name__ == "__main__":
    podman.main()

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

    def test_one_command_gives_a_cluster_that_takes_writes_and_keeps_them(self):
        first, second = (kit.Client(f"127.0.0.1:{port}", "admin", PASSWORD) for port in (8086, 8186))
        with contextlib.ExitStack() as stack:
            self.start_engine(stack)
            stack.push(lambda failure, *_: failure and self.compose("logs", "--tail=100"))
            self.compose("up", "--detach", "--wait")
            first.write_points()
            self.assertEqual(kit.Client(first.address).post("/query", q="SHOW DATABASES")[0], 401)
            self.compose("down")
            self.compose("up", "--detach", "--wait")
            self.assertEqual([first.count(), second.count()], [100, 100])


if __name__ == "__main__":
    podman.main()

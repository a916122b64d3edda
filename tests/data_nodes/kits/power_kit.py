# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Hosts that can lose their power. Each has a network namespace, and a file system on a loop image of its own.

When a process is killed, the kernel closes its connections and saves its pages. A cut does neither: it removes the
host's link, and shuts its file system down without flushing the log. A scenario ends with `power_kit.main()`.
"""
import contextlib
import dataclasses
import os
import shutil
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

import operator_kit
import scenario
from scenario import gated_node, pc

sys.path += [os.path.join(scenario.ROOT, "tests", folder) for folder in ("chaos", "crash")]

import mounts  # noqa: E402
import network  # noqa: E402

SCRIPT = Path(scenario.ROOT, "deploy/helm/almanac/files/repair.sh")
#: Linux writes a file back after this time by default. A test machine can take longer, so a cut emulates it.
WRITE_BACK_SECONDS = 30
#: The images are sparse.
DISK_MEGABYTES = 1024


def _sync(path: str) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def write_back(disk: mounts.Image, age: float = WRITE_BACK_SECONDS) -> None:
    """Saves the content of files unchanged for `age` seconds, and all names, as the journal's periodic commit does."""
    for folder, _, names in os.walk(disk.where):
        for path in (os.path.join(folder, name) for name in names):
            with contextlib.suppress(FileNotFoundError):
                if os.stat(path).st_ctime <= time.time() - age:
                    _sync(path)
    os.utime(disk.where)
    _sync(disk.where)


class Network(network.Network):
    """The hardware addresses are fixed, so that the neighbors' caches stay valid when a host returns."""

    def __enter__(self) -> "Network":
        super().__enter__()
        network.run("ip", "link", "set", "br0", "address", "02:00:00:00:01:fe")
        return self

    def make_place(self, at: int) -> None:
        super().make_place(at)
        network.run(*self.prefix(-1), "ip", "link", "set", "eth0", "address", f"02:00:00:00:01:{at:02x}")

    def unplug(self, at: int) -> None:
        network.run("ip", "link", "del", f"port{at}")
        self.links.remove(f"port{at}")

    def replug(self, at: int) -> None:
        """The host gets a new namespace, because the old one would still close the connections of its processes."""
        with self.holders[at] as holder:
            holder.kill()
        self.make_place(at)
        self.holders[at] = self.holders.pop()


@dataclasses.dataclass
class Host:
    number: int
    disk: mounts.Image
    server: pc.Node
    node: gated_node.GatedNode

    def blank_files(self, pattern: str) -> list[Path]:
        """The files below the node's directory that are empty or have only zero bytes."""
        return sorted(path for path in Path(self.node.root).glob(pattern) if not path.read_bytes().strip(b"\0"))

    def repair(self) -> str:
        """Runs the shipped script on the node's configuration file, and returns its log."""
        path = os.path.dirname(self.node.program.path) + os.pathsep + os.environ["PATH"]
        return subprocess.run([SCRIPT, self.node.write_config()], env={"PATH": path}, capture_output=True, text=True,
                              timeout=120, check=True).stderr


class Cluster(operator_kit.Cluster):
    """Each host runs a meta server and a real data node with tsi1 and a gateway. No data node has been added yet."""

    def __init__(self, file_system: type[mounts.Image], size: int = 3, megabytes: int = DISK_MEGABYTES) -> None:
        super().__init__(0)
        self.hosts: list[Host] = []
        with contextlib.ExitStack() as stack:
            self.network = stack.enter_context(Network(size))
            for number in range(size):
                where = os.path.join(self.root, f"host{number + 1}")
                self._add_host(number, stack.enter_context(file_system(where, megabytes, self.root)))
            self._hardware = stack.pop_all()

    def __exit__(self, kind: type[BaseException] | None, *rest: Any) -> None:
        for process in (*self.data, *self.gateways, *self.nodes):
            process.kill()
        self._hardware.close()
        super().__exit__(kind, *rest)

    def _add_host(self, number: int, disk: mounts.Image) -> None:
        assert scenario.REAL is not None, "the fake data node has no tsi1 files"
        address = self.network.address(number)
        server = pc.Node(self.bin_dir, disk.where, f"meta{number + 1}", f"{address}:8091", f"{address}:8089",
                         {"allow-insecure": True})
        server.hostname, server.environment = address, {"INFLUXDB_SHARDS_MOVE_GRACE": "500ms"}
        node = gated_node.GatedNode(self.bin_dir, scenario.REAL, os.path.join(disk.where, f"data{number + 1}"),
                                    dataclasses.replace(operator_kit.QUICK, host=address, index="tsi1"),
                                    (f"{address}:8088", f"{address}:8086"))
        for process in (server, node):
            process.log = os.path.join(self.root, process.name + ".log")  # A cut must not shorten it.
        node.gateway.log = Path(self.root, node.gateway.name + ".log")
        self.nodes.append(server)
        self.gateways.append(node.gateway)
        self.data.append(node)
        self.hosts.append(Host(number, disk, server, node))
        self._enter_namespace(self.hosts[-1])

    def _enter_namespace(self, host: Host) -> None:
        host.server.prefix = self.network.prefix(host.number)
        host.node.settings = dataclasses.replace(host.node.settings, prefix=host.server.prefix)

    def write_back(self) -> None:
        """Has the effect of a quiet half minute."""
        for host in self.hosts:
            write_back(host.disk, 0)

    def cut(self, *hosts: Host) -> None:
        """Afterwards their disks are mounted again, so that a test can inspect what is left."""
        processes = [each for host in hosts for each in (host.node, host.node.gateway, host.server) if each.alive()]
        for process in processes:
            process.pause()  # No host may notice that another one has gone first.
        for host in hosts:
            self.network.unplug(host.number)
            write_back(host.disk)
            host.disk.cut_power()
        for process in processes:
            process.kill()
        for host in hosts:
            host.disk.power_on()

    def boot(self, *hosts: Host) -> None:
        """Starts their processes, and waits for the servers. The data nodes may still be starting, or fail to."""
        for host in hosts:
            self.network.replug(host.number)
            self._enter_namespace(host)
            host.server.start(wait=False)
            host.node.start(wait=False)
        self.leader(seconds=60)


def main() -> None:
    """Restarts the test in mount and network namespaces without a route out, or skips it."""
    missing = [name for name in ("mkfs.ext4", "mkfs.xfs") if not shutil.which(name)]
    missing += [] if os.access("/dev/loop-control", os.W_OK) else ["loop devices"]
    if why_not := f"it needs {', '.join(missing)}" if missing else network.enter():
        print("skipped: " + why_not)
        sys.exit(scenario.SKIPPED)
    mounts.enter_namespace()
    scenario.main()

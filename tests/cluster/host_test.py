#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A server on an unhelpful host: a blocked stderr, a frozen thread, low limits, and volumes that are not its own."""
import contextlib
import ctypes
import fcntl
import glob
import json
import os
import random
import re
import shutil
import socket
import subprocess
import tempfile
import time
import unittest

import harness
import process_cluster as pc

PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT = 17, 0x4206, 0x4207
WAIT_FOR_ANY_THREAD = 0x40000000


def status_of(node, path, headers=None):
    return pc.request(node.http, "GET", path, headers=headers)[0]


def threads_of(node):
    """Thread ids by name."""
    threads = {}
    for path in glob.glob("/proc/%d/task/*/comm" % node.process.pid):
        with contextlib.suppress(OSError), open(path, encoding="utf-8") as f:
            threads[f.read().strip()] = int(path.split("/")[4])
    return threads


@contextlib.contextmanager
def frozen(thread):
    """Stops one thread of a child process."""
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.ptrace(PTRACE_SEIZE, thread, None, None) != 0:
        raise unittest.SkipTest("ptrace: " + os.strerror(ctypes.get_errno()))
    libc.ptrace(PTRACE_INTERRUPT, thread, None, None)
    os.waitpid(thread, WAIT_FOR_ANY_THREAD)
    try:
        yield
    finally:
        libc.ptrace(PTRACE_DETACH, thread, None, None)


class BlockedStderr(unittest.TestCase):
    def start_with_full_pipe(self, node):
        """Logs several times the queue's capacity into a pipe; returns the end that nothing has read yet."""
        reader, writer = os.pipe()
        fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, 4096)
        node.process = subprocess.Popen(
            [os.path.join(harness.BIN, "influxd-meta"), "run", "-config", node.write_config(), "-single-server"],
            stderr=writer, env={**os.environ, "INFLUXDB_LOGGING_LEVEL": "debug"})
        os.close(writer)
        self.addCleanup(os.close, reader)
        node.wait_up()

        def has_dropped():
            for _ in range(200):
                status_of(node, "/status", {"User-Agent": "x" * 4000})
            text = pc.request(node.http, "GET", "/metrics")[2].decode()
            return float(re.search(r"^almanac_log_lines_dropped_total (\S+)", text, re.M).group(1)) > 0
        pc.wait_for("dropped lines are counted", has_dropped, 60)
        return reader

    def test_the_server_keeps_working_and_stops(self):
        with harness.Cluster(1) as cluster:
            node = cluster.nodes[0]
            self.start_with_full_pipe(node)
            cluster.write_one("d-1")
            self.assertEqual(status_of(node, "/ready"), 200)
            node.stop()
            self.assertEqual(node.process.returncode, 0)

    def test_a_late_reader_gets_the_count_and_the_last_words(self):
        with harness.Cluster(1) as cluster:
            node = cluster.nodes[0]
            reader = self.start_with_full_pipe(node)
            said = b""
            while b"Dropped log lines" not in said[-70000:]:
                said += os.read(reader, 65536)
            node.process.terminate()
            while chunk := os.read(reader, 65536):
                said += chunk
            self.assertIn(b"Server shutdown completed", said)
            self.assertTrue(all(line.startswith(b"ts=") for line in said.splitlines()), "a line was cut")


class FrozenRaftLoop(unittest.TestCase):
    def test_probes_fail_and_the_watchdog_starves(self):
        with harness.Cluster(1) as cluster, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
            node = cluster.nodes[0]
            name = "almanac-watchdog-%d" % os.getpid()
            manager.bind("\0" + name)
            node.environment = {"NOTIFY_SOCKET": "@" + name, "WATCHDOG_USEC": "400000"}

            def is_fed_within(seconds):
                manager.setblocking(False)
                with contextlib.suppress(BlockingIOError):
                    while True:
                        manager.recv(4096)
                manager.settimeout(seconds)
                with contextlib.suppress(TimeoutError):
                    while True:
                        if manager.recv(4096) == b"WATCHDOG=1":
                            return True
                return False

            node.start(args=["-single-server"])
            self.assertTrue(is_fed_within(10))
            pc.wait_for("it is ready", lambda: status_of(node, "/ready") == 200)
            time.sleep(0.5)   # Leaves the loop asleep between turns, where it holds no lock.
            with frozen(threads_of(node)["raft"]):
                pc.wait_for("/ready fails", lambda: status_of(node, "/ready") == 503, interval=0.1)
                status, _, body = pc.request(node.http, "GET", "/health")
                self.assertEqual((status, json.loads(body)["reasons"][0]["code"]), (503, "raft-stalled"))
                self.assertEqual(status_of(node, "/live"), 503)
                self.assertFalse(is_fed_within(1))
            self.assertTrue(is_fed_within(10))
            pc.wait_for("it is healthy again", lambda: status_of(node, "/health") == 200)

    def test_a_server_without_a_quorum_is_live(self):
        with harness.Cluster(2, settings=harness.QUICK) as cluster:
            survivor, other = cluster.form().nodes
            other.kill()
            pc.wait_for("/ready fails", lambda: status_of(survivor, "/ready") == 503)
            self.assertEqual(status_of(survivor, "/live"), 200)

    def test_the_unit_file_asks_for_the_watchdog(self):
        with open(os.path.join(harness.ROOT, "packaging", "influxd-meta.service"), encoding="utf-8") as f:
            self.assertRegex(f.read(), r"(?m)^WatchdogSec=\d+$")


@unittest.skipUnless(os.geteuid() == 0, "needs root to run the server as another user")
class Unprivileged(unittest.TestCase):
    """The server runs as a user with no other process, so the limit on threads counts only its own."""

    @classmethod
    def setUpClass(cls):
        cls.root = tempfile.mkdtemp(prefix="almanac-host-")
        cls.addClassCleanup(shutil.rmtree, cls.root)
        os.chmod(cls.root, 0o755)
        shutil.copy(os.path.join(harness.BIN, "influxd-meta"), cls.root)
        cls.user = random.SystemRandom().randrange(200_000, 900_000)
        cls.as_user = ["setpriv", "--reuid", str(cls.user), "--regid", str(cls.user), "--clear-groups"]

    def node_on_a_volume(self, cluster, name):
        """As Kubernetes prepares a volume for fsGroup."""
        node = pc.Node(self.root, self.root, name)
        cluster.nodes.append(node)
        node.admin = pc.LOOPBACK + ":0"
        node.prefix = self.as_user
        os.makedirs(node.dir)
        os.chown(node.dir, 0, self.user)
        os.chmod(node.dir, 0o2770)
        return node

    def test_a_volume_of_root_behind_a_link(self):
        with harness.Cluster(2) as cluster:
            cluster.form()
            node = self.node_on_a_volume(cluster, "volume")
            volume = node.dir
            for name in (".snapshot", "lost+found"):
                os.mkdir(os.path.join(volume, name), 0o700)
            node.dir = volume + "-link"
            os.symlink(volume, node.dir)
            cluster.add_meta(node.start())
            cluster.write_one("d-1")
            node.stop()
            node.start()
            cluster.check_whole(acknowledged=["d-1"])
            self.assertEqual(cluster.ctl("remove-meta", "-y", node.http).returncode, 0)
            pc.wait_for("the removed server deletes its Raft state", lambda: not glob.glob(volume + "/raft/*/*"))
            node.stop()
            node.prefix = []
            self.assertEqual(node.start(wait=False).process.wait(20), 1, "root would lock the user out")

    def test_a_volume_with_other_state_or_without_permission_is_refused(self):
        with harness.Cluster(0) as cluster:
            node = self.node_on_a_volume(cluster, "foreign")
            os.chmod(node.dir, 0o755)
            self.assertEqual(node.start(wait=False).process.wait(20), 1)
            self.assertIn("make the meta directory writable", node.tail())
            os.chmod(node.dir, 0o2770)
            os.mkdir(os.path.join(node.dir, "snapshots"))
            self.assertEqual(node.start(wait=False).process.wait(20), 1)
            self.assertIn("state of another metadata server", node.tail())
            self.assertEqual(os.listdir(node.dir), ["snapshots"])

    def works_under(self, limit, value, reason):
        """True if the server works. Otherwise it must have exited with status 1 and `reason`."""
        with harness.Cluster(0) as cluster:
            node = self.node_on_a_volume(cluster, "%s-%d" % (limit, value))
            node.prefix = [*self.as_user, "prlimit", "--core=0", "--%s=%d" % (limit, value)]
            node.start(wait=False, args=["-single-server"])
            pc.wait_for("it works or exits", lambda: not node.alive() or node.execute(harness.create("d"))[0] == 200)
            is_working = node.alive()
            node.stop()
            if is_working and node.process.returncode == 0:
                return True
            self.assertEqual(node.process.returncode, 1, node.tail())
            self.assertRegex(node.tail(), reason)
            return False

    def test_under_any_limit_it_works_or_exits_with_the_reason(self):
        mib = 1 << 20
        cases = [("nproc", [*range(1, 30, 2), 64], "ulimit -u"),
                 ("nofile", [8, 20, 40, 95, 96], "ulimit -n"),
                 ("data", [n * mib for n in (16, 40, 80, 160, 240, 320, 480, 4096)], "memory"),
                 ("as", [n * mib for n in (60, 80, 100, 180, 300, 450, 600, 4096)], "memory")]
        for limit, values, reason in cases:
            with self.subTest(limit=limit):
                if limit in ("data", "as") and self.is_sanitized():
                    continue
                outcomes = [self.works_under(limit, value, reason) for value in values]
                self.assertEqual((outcomes[0], outcomes[-1]), (False, True))

    def is_sanitized(self):
        """A sanitizer reserves terabytes of address space before main()."""
        with open(os.path.join(self.root, "influxd-meta"), "rb") as f:
            return re.search(rb"__[at]san_init", f.read()) is not None


class Workers(unittest.TestCase):
    def test_workers_start_on_demand(self):
        with harness.Cluster() as cluster:
            cluster.form()
            cluster.write_one("d-1")
            for node in cluster.nodes:
                self.assertLess(len(os.listdir("/proc/%d/task" % node.process.pid)), 32, threads_of(node))


class HostNames(unittest.TestCase):
    def test_scripts_and_ingresses_are_served_and_other_sites_are_not(self):
        script = {"Accept-Language": "*", "Sec-Fetch-Mode": "cors", "User-Agent": "node"}
        browser = {"Accept-Language": "en"}
        with harness.Cluster(1, settings={"allowed-hosts": ["meta.example.com"]}) as cluster:
            node = cluster.nodes[0].start(args=["-single-server"])
            for headers, expected in [({**script, "Host": "meta.db:8091"}, 200),
                                      ({**browser, "Host": "meta.db.svc.cluster.local"}, 200),
                                      ({**browser, "Host": "meta.example.com"}, 200),
                                      ({**browser, "Host": "other.example.com"}, 403),
                                      ({**browser, "Host": "meta", "Origin": "http://other.example.com"}, 403),
                                      ({**browser, "Host": "meta.example.com", "Sec-Fetch-Site": "cross-site"}, 403)]:
                self.assertEqual(status_of(node, "/show-cluster", headers), expected, headers)


if __name__ == "__main__":
    harness.main()

#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Runs the loop of docs/maintenance.md on a secured cluster with shipped timers, under a client of deploy/haproxy.cfg.

The test has network and mount namespaces of its own. Each host is a local address with a name in /etc/hosts, and a
script stands in for ssh. Only real data nodes serve HTTPS, so the test needs them.

Each gateway reboots with its host, and no count may lack a point. ALMANAC_DOWNTIME sets the seconds of a data node's
long reboot, and ALMANAC_ROUNDS the number of loops with quick ones.
"""
import concurrent.futures
import contextlib
import dataclasses
import http.client
import json
import os
import subprocess
import sys
import threading
import time
import unittest
import urllib.parse
import uuid
from pathlib import Path
from unittest import mock

sys.path += [str(Path(__file__).resolve().parents[2] / name) for name in ("docs", "mission")]

import scenario  # noqa: E402

# isort: split
import auth_test  # noqa: E402
import downsample_kit  # noqa: E402
import network_test  # noqa: E402
import shell_blocks  # noqa: E402
import shipped_kit  # noqa: E402
import status_kit  # noqa: E402
from haproxy_test import HAPROXY  # noqa: E402
from scenario import data_node, pc  # noqa: E402
from tls_test import Authority  # noqa: E402

METAS, DATAS, BALANCER = ("meta1", "meta2", "meta3"), ("data1", "data2", "data3"), "lb"
SECRET, USER, PASSWORD = "the secret of the whole cluster", "admin", "the password of the admin"
#: By default, that is longer than the lease for continuous queries lasts, and the node's handoff backs off fully.
DATA_DOWNTIME = int(os.environ.get("ALMANAC_DOWNTIME", "180"))
DOWNTIME = dict.fromkeys(METAS, DATA_DOWNTIME // 3) | dict.fromkeys(DATAS, DATA_DOWNTIME)
ROUNDS = int(os.environ.get("ALMANAC_ROUNDS", "3"))
#: A host is up while the file with its boot id exists.
SSH = """#!/bin/sh
case $2 in
  cat) cat "$HOSTS/$1" 2>/dev/null ;;
  systemctl) touch "$HOSTS/$1.reboot"; exit 255 ;;
esac
"""


def give_priority(pid):
    """Stands in for a host's own CPU. Beside other tests, a burst would delay HAProxy's checks beyond their second.

    Linux shares the CPU between sessions, so the process must lead one.
    """
    with contextlib.suppress(FileNotFoundError, PermissionError):
        Path(f"/proc/{pid}/autogroup").write_text("-15")


def request(path, body=None, **parameters):
    """One attempt through the load balancer."""
    status, _, response = pc.request(BALANCER + ":8086", "POST", f"{path}?{urllib.parse.urlencode(parameters)}", body,
                                     auth_test.basic(USER, PASSWORD), timeout=20)
    if status not in (200, 204):
        raise ValueError(f"{path}: {status} {response}")
    return response


def query(statements):
    results = json.loads(request("/query", db="db", q=statements))["results"]
    if any("error" in result for result in results):
        raise ValueError(results)
    return results


class Client(threading.Thread):
    """Writes ten points and counts, five times a second, without retries. Point n has the time `epoch` + n.

    Each write also has one current point for the continuous query.
    """

    def __init__(self):
        super().__init__(daemon=True)
        self.epoch, self.acknowledged, self.before_loop = time.time_ns(), 0, 0
        self.failures, self.ending = [], threading.Event()

    def run(self):
        while not self.ending.wait(0.2):
            try:
                self.step()
            except (OSError, http.client.HTTPException, ValueError) as error:
                self.failures.append(f"{time.strftime('%X')} {error!r}")

    def step(self):
        lines = data_node.points(10, self.epoch + self.acknowledged, 1)
        request("/write", "\n".join([*lines, downsample_kit.line()]), db="db", consistency="one")
        # The other replica may still be storing the newest write.
        settled, before_loop = self.acknowledged, self.before_loop
        self.acknowledged += 10
        old, every = (result["series"][0]["values"][0][1] if "series" in result else 0 for result in query(
            f"SELECT count(v) FROM m WHERE time < {self.epoch + before_loop}; SELECT count(v) FROM m"))
        if old != before_loop:
            raise ValueError(f"counted {old} of the {before_loop} points from before the loop")
        if every < settled:
            raise ValueError(f"counted {every} of {settled} points")


class Reboot(unittest.TestCase):
    downtime, index, is_spread = DOWNTIME, "tsi1", False

    def start_cluster(self):
        hosts = [(f"10.77.0.{at}", name) for at, name in enumerate((*METAS, *DATAS, BALANCER), 1)]
        for address, _ in hosts:
            subprocess.run(["ip", "address", "replace", address + "/32", "dev", "lo"], check=True)
        self.enterContext(network_test.private_hosts())(hosts)
        cluster = self.cluster = self.enterContext(scenario.Cluster(0))
        self.root = Path(cluster.root)
        authority = self.authority = Authority(cluster.root, "authority")
        self.enterContext(mock.patch.multiple(pc, TLS_CONTEXT=authority.context(), CTL_ENVIRONMENT={
            "INFLUXD_CTL_BIND_TLS": "true", "INFLUXD_CTL_CA_FILE": authority.file, "INFLUXD_CTL_AUTH_TYPE": "jwt",
            "INFLUXD_CTL_SECRET": SECRET, "INFLUXD_CTL_NEW_PWD": PASSWORD}))
        self.hosts = {name: self.start_server(name) for name in METAS}
        for name in METAS:
            pc.wait_for(f"{name} listens", lambda name=name: pc.request(name + ":8091", "GET", "/live")[0] == 200)
            cluster.add_meta(self.hosts[name])
        cluster.must("user", "create", USER, "-as-admin")
        if self.is_spread:
            cluster.spread()
        self.hosts |= {name: self.start_data_node(name) for name in DATAS}
        for node in cluster.data:
            pc.wait_for(f"{node.name} listens", node.status, 30, 0.1)
            cluster.must("add-data", node.tcp)

    def start_server(self, name):
        certificate, key = self.authority.issue(name, "DNS:" + name)
        server = self.cluster.add_node(name, http=name + ":8091", raft=name + ":8089", settings={
            "https-enabled": True, "https-certificate": certificate, "https-private-key": key, "data-use-tls": True,
            "https-ca-certificate": self.authority.file, "auth-enabled": True, "internal-shared-secret": SECRET})
        server.headers = auth_test.bearer(SECRET, seconds=3600)
        server.environment = {"INFLUXDB_SHARDS_DEBUG_USER": USER, "INFLUXDB_SHARDS_DEBUG_PASSWORD": PASSWORD}
        return server.start(wait=False)

    def start_data_node(self, name):
        certificate, key = self.authority.issue(name, "DNS:" + name)
        https = {"https-enabled": True, "https-certificate": certificate, "https-private-key": key,
                 "pprof-enabled": True, "pprof-auth-enabled": True}
        settings = dataclasses.replace(
            shipped_kit.SETTINGS, host=name, auth=True, meta_secret=SECRET, meta_tls=True, tcp_tls=(certificate, key),
            index=self.index, extra={**shipped_kit.SETTINGS.extra, "http": https})
        return self.cluster.new_data(settings, (name + ":8088", name + ":8086")).start(wait=False)

    def start_balancer(self):
        files = self.authority.issue(BALANCER, "DNS:" + BALANCER)
        (self.root / "host.pem").write_text("".join(Path(file).read_text() for file in files))
        text = Path(scenario.ROOT, "deploy/haproxy.cfg").read_text()
        text = text.replace("/etc/haproxy", str(self.root)).replace("bind :8086", f"bind {BALANCER}:8086")
        (self.root / "haproxy.cfg").write_text("global\n  maxconn 100\n" + text)
        process = self.enterContext(subprocess.Popen([HAPROXY, "-db", "-f", self.root / "haproxy.cfg"],
                                                     start_new_session=True))
        self.addCleanup(process.kill)
        for each in (process, *(node.process for node in self.cluster.data)):
            give_priority(each.pid)

    def serve_reboots(self, folder, ending):
        while not ending.wait(0.1):
            for order in folder.glob("*.reboot"):
                order.unlink()
                (folder / order.stem).unlink()
                self.hosts[order.stem].stop()
                if order.stem in DATAS:
                    self.hosts[order.stem].gateway.stop()
                time.sleep(self.downtime[order.stem])
                (folder / order.stem).write_text(uuid.uuid4().hex)
                self.hosts[order.stem].start(wait=False)
                give_priority(self.hosts[order.stem].process.pid)
                self.booted.append(order.stem)

    def run_loop(self, change=lambda commands: commands):
        folder, ending = self.root / "hosts", threading.Event()
        folder.mkdir(exist_ok=True)
        for name in self.hosts:
            (folder / name).write_text(uuid.uuid4().hex)
        (self.root / "ssh").write_text(SSH)
        (self.root / "ssh").chmod(0o755)
        self.booted = []
        hosts = threading.Thread(target=self.serve_reboots, args=(folder, ending))
        blocks = shell_blocks.extract(Path(scenario.ROOT, "docs/maintenance.md").read_text(), "Reboot every host")
        programs = {"ssh": str(self.root / "ssh"), "influxd-ctl": os.path.join(self.cluster.bin_dir, "influxd-ctl")}
        variables = {**pc.CTL_ENVIRONMENT, "HOSTS": str(folder),
                     "INFLUXD_CTL_BIND": ",".join(server.http for server in self.cluster.nodes)}
        with contextlib.ExitStack() as stack:
            hosts.start()
            stack.callback(hosts.join)
            stack.callback(ending.set)
            shell = stack.enter_context(shell_blocks.shell(programs))
            return shell.run([shell_blocks.Block(change(block.commands)) for block in blocks], variables, 1500)[-1]

    def assert_loop_stops(self, nodes, cause):
        """Runs the loop for `nodes`, with a shorter wait."""
        with self.assertRaisesRegex(AssertionError, "must not stop: .*" + cause):
            self.run_loop(lambda commands: f'nodes="{nodes}"' if commands.startswith("nodes=")
                          else commands.replace("start $node", "start $node -wait 10s"))
        self.assertEqual(self.booted, [])

    def assert_downsampled(self, start):
        def rows(statement):
            return [row for series in query(statement)[0].get("series", []) for row in series["values"]]
        end = downsample_kit.next_boundary()
        pc.wait_for("the continuous query has run", lambda: rows(f"SELECT * FROM counts WHERE time >= {end}"), 60, 1)
        self.assertEqual(downsample_kit.bad_intervals(rows, start, end), {})
        self.assertNotIn("continuous-query.gap", self.cluster.must("events"))
        print(f"all {(end - start) // downsample_kit.INTERVAL} downsampled intervals are right", file=sys.stderr)

    def begin(self):
        """Returns a running client, and the start of the first interval that must get a result."""
        self.start_cluster()
        self.start_balancer()
        pc.wait_for("the database is created", lambda: query("CREATE DATABASE db WITH REPLICATION 2"), 60, 0.5)
        status_kit.wait_status(self.cluster, "the cluster is ok", lambda found: found["verdict"] == "ok", 90, 1)
        client = Client()
        client.start()
        self.addCleanup(client.ending.set)
        query(downsample_kit.create_statement("autogen"))
        pc.wait_for("the continuous query runs", lambda: "series" in query("SELECT * FROM counts")[0], 60, 1)
        first_interval = downsample_kit.next_boundary()
        pc.wait_for("the client writes", lambda: client.acknowledged >= 200, 60, 0.1)
        client.before_loop = client.acknowledged - 10
        return client, first_interval

    @contextlib.contextmanager
    def repeating(self, action, pause):
        """Runs `action` beside the block, and raises its first error afterwards."""
        ending = threading.Event()

        def repeat():
            while not ending.wait(pause):
                action()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            repeated = pool.submit(repeat)
            try:
                yield
            finally:
                ending.set()
            repeated.result()

    @contextlib.contextmanager
    def expecting_no_warning(self):
        warnings = []

        def look():
            done = self.cluster.ctl("-o", "json", "status", bind=",".join(node.http for node in self.cluster.nodes))
            if done.returncode:
                warnings.append(f"{time.strftime('%X')} {json.loads(done.stdout).get('reasons', done.stdout)}")
        with self.repeating(look, 0.5):
            yield
        self.assertFalse(warnings, "\n".join(warnings))

    def holder(self):
        (lease,) = self.cluster.leader().get_json("/leases")["leases"]
        return self.hosts[lease["address"].split(":")[0]]

    def test_quick_reboots_under_bursts_change_no_result_of_a_spread_database(self):
        def burst():
            with concurrent.futures.ThreadPoolExecutor(30) as writers:
                list(writers.map(lambda number: request("/write", f"burst,n={number} v=1", db="db"), range(30)))

        def is_recomputed(found):
            """The gap of a pause is listed once its intervals have ended."""
            return (time.monotonic() > resumed + 45 and found["verdict"] == "ok"
                    and not self.cluster.leader().get_json("/recompute")["gaps"])
        self.downtime, self.index, self.is_spread = dict.fromkeys(DOWNTIME, 10), "inmem", True
        client, first_interval = self.begin()
        for _ in range(ROUNDS):
            holder = self.holder()
            holder.pause()
            time.sleep(15)
            holder.resume()
            resumed = time.monotonic()
            self.cluster.must("maintenance", "end", holder.tcp)
            status_kit.wait_status(self.cluster, "the cluster is ok", is_recomputed, 90, 1)
            self.assertIs(self.holder(), holder)
            # The pause is not planned, so it may delay or fail a write beyond the end of its interval.
            client.failures.clear()
            first_interval, stored = downsample_kit.next_boundary(), query("SELECT count FROM counts")
            with self.expecting_no_warning(), self.repeating(burst, 8):
                for action in ("start", "end"):
                    self.assertEqual(self.cluster.ctl("maintenance", action, holder.tcp, timeout=200).returncode, 0)
                last = self.holder().name
                print(self.run_loop(), file=sys.stderr)
            self.assertEqual((self.booted[-1], client.failures), (last, []))
            self.assert_downsampled(first_interval)
            self.assertEqual(query(f"SELECT count FROM counts LIMIT {len(stored[0]['series'][0]['values'])}"), stored)
        self.assertNotRegex(self.cluster.must("events"), r"continuous-query\.recompute\b")
        self.assertGreater(sum(gateway.refusals("behind") + gateway.metrics()["forwarded_queries_total"]
                               for gateway in self.cluster.gateways), 0)

    def test_every_host_reboots_unnoticed_and_a_second_failure_stops_the_loop(self):
        client, first_interval = self.begin()
        last = self.holder().name
        with self.expecting_no_warning():
            print(self.run_loop(), file=sys.stderr)
        self.assertEqual(self.booted, sorted(self.hosts, key=lambda name: name == last))
        self.assertEqual(client.failures, [])
        self.assert_downsampled(first_interval)
        client.before_loop = client.acknowledged - 10

        (owners,) = {tuple(sorted(node.tcp for node in nodes)) for nodes in self.cluster.shards("db").values()}
        self.cluster.must("maintenance", "start", owners[1])
        self.hosts[owners[1].split(":")[0]].stop()
        self.assertEqual(self.cluster.ctl("maintenance", "end", owners[1], "-wait", "0").returncode, 1)
        self.assert_loop_stops(owners[0], owners[1] + " is down")
        self.hosts["meta3"].stop()
        self.assert_loop_stops("meta1:8091 meta2:8091", "meta3:8091 is down")
        client.ending.set()
        client.join()
        self.assertEqual(client.failures, [])


if __name__ == "__main__":
    why_not = "it needs real data nodes" if "real" not in sys.argv else "" if HAPROXY else "haproxy not found"
    if why_not := why_not or network_test.enter_namespaces():
        print("skipped: " + why_not)
        sys.exit(scenario.SKIPPED)
    scenario.main()

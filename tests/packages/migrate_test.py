#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Runs docs/migrate.md there and back, from the packages and under writes, and checks that nothing is lost.

The old cluster runs the reference's influxd-meta if that lies beside the real data node, and otherwise Almanac.
"""
import dataclasses
import http.client
import itertools
import json
import re
import shutil
import ssl
import sys
import tempfile
import threading
import tomllib
import unittest
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[1] / name) for name in ("data_nodes/kits", "docs")]

import scenario  # noqa: E402

# isort: split
import auth_test  # noqa: E402
import data_node  # noqa: E402
import harness  # noqa: E402
import migration_host  # noqa: E402
import process_cluster as pc  # noqa: E402
import redirected_gateway  # noqa: E402
import scratch_root  # noqa: E402
import shell_blocks  # noqa: E402
import wire  # noqa: E402

ACTIONS_MAX = 12
SSH_LINE = re.compile(r"^ssh (meta\d) (.*) &&$", re.MULTILINE)
SECRET = "a secret of the whole cluster"
#: Why the gateways are only installed, but do not run.
NO_GATEWAYS = "the test has no network namespace"


class Workload(threading.Thread):
    """Calls step(node, n) for n = 0, 1, ... and repeats a step, through the next node, until it is acknowledged."""

    def __init__(self, nodes, step):
        super().__init__(daemon=True)
        self.nodes, self.step, self.acknowledged, self.error = nodes, step, 0, None
        self.ending, self.aborted = threading.Event(), threading.Event()

    def run(self):
        for node in itertools.cycle(self.nodes):
            try:
                self.step(node, self.acknowledged)
                self.acknowledged += 1
                if self.ending.is_set():
                    return
            except (OSError, http.client.HTTPException, ValueError) as error:
                self.error = error
            if self.aborted.wait(0.1):
                return


def create_objects(node, n):
    """In turn: a continuous query, a user, a grant to that user, a subscription. The fake knows only the first."""
    statements = [f'CREATE CONTINUOUS QUERY "q{n}" ON "idle" '
                  'BEGIN SELECT count(v) INTO "q" FROM "m" GROUP BY time(1d) END',
                  f"CREATE USER u{n} WITH PASSWORD 'password'", f"GRANT READ ON db TO u{n - 1}",
                  f"CREATE SUBSCRIPTION s{n} ON idle.rp DESTINATIONS ALL 'udp://{node.tcp}'"]
    try:
        node.query(statements[n % 4 if scenario.REAL else 0])
    except data_node.RequestError as error:
        if "already exists" not in error.message:  # An earlier attempt of this step took effect.
            raise


def objects_in(state):
    idle = next(database for database in state["Databases"] if database["Name"] == "idle")
    names = {query["Name"] for query in idle["ContinuousQueries"]}
    names |= {subscription["Name"] for subscription in idle["RetentionPolicies"][0]["Subscriptions"]}
    names |= {user["Name"] for user in state["Users"] if user["Hash"]}
    return names | {"grant to " + user["Name"] for user in state["Users"] if user["Privileges"]}


class Migration(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.packages = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="almanac-migrate-")))
        cls.old_bin = Path(harness.BIN)
        if scenario.REAL and (Path(scenario.REAL.path).parent / "influxd-meta").is_file():
            cls.old_bin = Path(scenario.REAL.path).parent
        print(f"the old cluster runs {cls.old_bin}/influxd-meta", file=sys.stderr)
        scratch_root.build_almanac(harness.BIN, cls.packages)
        files = {f"usr/bin/{name}": f'#!/bin/sh\nexec "{cls.old_bin}/{name}" "$@"\n'
                 for name in ("influxd-meta", "influxd-ctl")}
        cls.old_package = scratch_root.build_stand_in(cls.packages, {**files, scratch_root.CONFIG: ""})

    def tearDown(self):
        shutil.rmtree(self.packages / "way-back", ignore_errors=True)

    def test_there_and_back(self):
        with scenario.Cluster(0) as self.cluster:
            self.form(data_node.Settings(), {})
            self.there_and_back({})

    def test_an_open_server_needs_the_separate_step(self):
        """Only the dry run sees the address that is open to the network."""
        page = (shell_blocks.ROOT / "docs/migrate.md").read_text()
        install, _, check, *_ = (block.commands for block in shell_blocks.extract(page, "Move to Almanac"))
        with scenario.Cluster(0) as self.cluster:
            self.form(data_node.Settings(), {})
            host = self.hosts[0]

            def run(commands):
                return host.run(commands, {"meta1:8091": host.meta.http}, {"INFLUXDB_META_BIND_ADDRESS": ":8089"},
                                self.packages)
            run(install)
            self.assertRaisesRegex(AssertionError, "accept the risk with allow-insecure", run, check)
            run(re.search("`(echo .*ALLOW_INSECURE.*?)`", page)[1])
            self.assertIn("Dry run passed", run(check))

    def test_with_tls_and_authentication(self):
        if not scenario.REAL:
            self.skipTest("runs with real data nodes; import_test and restore_test cover Almanac's side")
        pem = self.packages / "server.pem"
        scratch_root.run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                         "-subj", "/CN=meta", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", pem, "-out", pem)
        pc.TLS_CONTEXT, pc.CTL_FLAGS = ssl.create_default_context(cafile=pem), ["-bind-tls", "-k"]
        self.addCleanup(vars(pc).update, TLS_CONTEXT=None, CTL_FLAGS=[])
        with scenario.Cluster(0) as self.cluster:
            self.form(data_node.Settings(meta_secret=SECRET, meta_tls=True),
                      {"https-enabled": True, "https-certificate": str(pem), "https-private-key": str(pem),
                       "https-insecure-tls": True, "internal-shared-secret": SECRET})
            self.cluster.data[0].query("CREATE USER root WITH PASSWORD 'password' WITH ALL PRIVILEGES")
            for server in self.cluster.nodes:  # The reference requires an admin user before authentication is on.
                server.stop(40)
                server.settings["auth-enabled"] = True
                server.headers = auth_test.bearer(SECRET, seconds=3600)
                server.configure()
                server.start()
                self.cluster.leader(seconds=60)
            self.there_and_back({"CTL_FLAGS": "-bind-tls -k -auth-type jwt", "INFLUXD_CTL_SECRET": SECRET})

    def form(self, data_settings, meta_settings):
        cluster = self.cluster
        self.hosts, cluster.uses_gateways = [], False
        for i in range(3):
            node = cluster.new_data(data_settings)
            gateway = None if NO_GATEWAYS else redirected_gateway.RedirectedGateway(cluster.bin_dir, node)
            cluster.gateways += [gateway] if gateway else []
            self.hosts.append(migration_host.Host(Path(cluster.root) / f"host{i}", self.old_package, node, gateway))
        for host in self.hosts:
            host.meta.settings = dict(meta_settings)
            host.meta.configure()
            cluster.nodes.append(host.meta)
            host.data.start(wait=False)
        cluster.form()
        for node in cluster.data:
            node.wait_up()
            cluster.must("add-data", node.tcp)
        for name in ("db", "idle"):
            cluster.create_database(name)

    def there_and_back(self, variables):
        nodes = self.cluster.data
        self.loads = {
            "one_shard_group": Workload(nodes, lambda node, n: node.write(
                "db", f"one_shard_group,s={n % 8} v={n} {scenario.START + n}", consistency="all")),
            "new_shard_groups": Workload(nodes, lambda node, n: node.write(
                "db", f"new_shard_groups,s={n % 8} v={n} {scenario.START + (n // 8 + 1) * scenario.DAY}",
                consistency="all")),
            "objects": Workload(nodes, create_objects)}
        for load in self.loads.values():
            load.start()
            self.addCleanup(load.aborted.set)
        old = self.make_progress("old")
        self.assertIn("Dry run passed", self.follow("Move to Almanac", variables))
        harness.wait_members(self.cluster.nodes, 3, 60)
        migrated = self.make_progress("almanac")
        self.assertGreater(migrated["Index"], 10**12)
        self.update_data_nodes(variables)
        self.make_progress("gateways")
        self.assertIn("Restored the metadata", self.follow("Move back to the reference", variables))
        back = self.make_progress("back")
        self.assertEqual((back["ClusterID"], back["MetaNodes"]), (old["ClusterID"], old["MetaNodes"]))
        self.assertLess(back["Index"], 10**12)
        self.assertGreater(back["MaxShardID"], migrated["MaxShardID"])
        self.assert_nothing_is_lost()

    def update_data_nodes(self, variables):
        """Of the page's keys, it sets only the timers, because the others need users.

        The restarts omit `maintenance`, whose waits would triple the duration.
        """
        def ctl(words):
            host = self.hosts[0]
            return host.run(f"influxd-ctl -bind {host.meta.http} {words}", {}, variables, self.packages)

        page = (shell_blocks.ROOT / "docs/migrate.md").read_text()
        keys = tomllib.loads(re.search("```toml\n(.*?)```", page, re.DOTALL)[1])
        for node in self.cluster.data:
            node.settings = dataclasses.replace(
                node.settings, extra={section: keys[section] for section in ("coordinator", "hinted-handoff")})
            node.write_config()
        self.follow("Update the data nodes", variables)
        for node in self.cluster.data:
            node.stop()
            node.start()
        placed = {each["name"]: each["rule"] for each in json.loads(ctl("placement -o json"))["databases"]}
        is_split = self.old_bin != Path(harness.BIN)  # Only the reference spreads it.
        self.assertEqual((placed["db"], placed["idle"]), ("spread" if is_split else "together", "together"))
        if NO_GATEWAYS:
            print("the gateways do not run: " + NO_GATEWAYS, file=sys.stderr)
            return

        def has_no_warning():
            status = json.loads(ctl("status -o json || true"))
            return not status["reasons"] and is_split == any(
                note["code"] == "databases-split" for note in status["notes"])
        pc.wait_for("the status has no warning", has_no_warning, 60, 1)

    def make_progress(self, phase):
        """Waits for acknowledged writes of every kind, and returns the metadata."""
        for name, load in self.loads.items():
            goal = load.acknowledged + 9
            pc.wait_for(f"{phase}: {name}", lambda load=load, goal=goal: load.acknowledged >= goal, 90, 0.05)
        leader = self.cluster.leader(seconds=60)
        if not scenario.REAL:
            for command in (wire.command("CreateUser", Name=phase, Hash="h", Admin=False),
                            wire.command("SetPrivilege", Username=phase, Database="db", Privilege=1),
                            wire.command("CreateSubscription", Name="to " + phase, Database="idle",
                                         RetentionPolicy="rp", Mode="ALL", Destinations=["udp://" + leader.raft])):
                response = pc.Writer([leader]).write(wire.encode_command(command))
                self.assertNotIn("Error", wire.decode_response(response))
        return harness.state_of(leader)

    def follow(self, heading, variables):
        """Runs each block of a section on the hosts that its first line names."""
        leader = self.cluster.leader(seconds=60)
        leader_first = sorted(self.hosts, key=lambda host: host.meta is not leader)
        hosts = {f"meta{i}": host for i, host in enumerate(leader_first, 1)}
        addresses = {name + ":8091": host.meta.http for name, host in hosts.items()}
        outputs = []
        for block in shell_blocks.extract((shell_blocks.ROOT / "docs/migrate.md").read_text(), heading):
            where = re.fullmatch(r"# on (.*)", block.commands.splitlines()[0])
            self.assertTrue(where, block.commands)
            # The lines that run on another host come first in their block.
            for name, command in SSH_LINE.findall(block.commands):
                outputs.append(hosts[name].run(command, addresses, variables, self.packages))
            outputs += [hosts[name].run(SSH_LINE.sub("", block.commands), addresses, variables, self.packages)
                        for name in where[1].split(", ")]
        print(f"\n{heading}: {len(outputs)} actions\n{''.join(outputs)}", file=sys.stderr)
        self.assertLessEqual(len(outputs), ACTIONS_MAX)
        return "".join(outputs)

    def assert_nothing_is_lost(self):
        for load in self.loads.values():
            load.ending.set()
        for name, load in self.loads.items():
            load.join(90)
            self.assertFalse(load.is_alive(), f"{name}: {load.error}")
        counts = {name: load.acknowledged for name, load in self.loads.items()}
        print(f"acknowledged: {counts}", file=sys.stderr)
        steps = range(counts.pop("objects"))
        if scenario.REAL:
            expected = {(f"q{n}", f"u{n}", f"grant to u{n - 1}", f"s{n}")[n % 4] for n in steps}
        else:
            expected = {f"q{n}" for n in steps}
            expected |= {kind + phase for kind in ("", "grant to ", "to ")
                         for phase in ("old", "almanac", "gateways", "back")}
        self.assertEqual(expected - objects_in(harness.state_of(self.cluster.leader())), set())
        # A real node can hide the first write to a new shard until it restarts; see docs/data_nodes.md.
        may_lack = (0, 1) if scenario.REAL else (0,)
        for node in self.cluster.data:
            self.assertEqual(node.count("db", "one_shard_group"), counts["one_shard_group"], node.name)
            self.assertIn(counts["new_shard_groups"] - node.count("db", "new_shard_groups"), may_lack, node.name)
        for node in self.cluster.data:
            node.stop()
        for node in self.cluster.data:
            node.start()
        for node in self.cluster.data:
            self.assertEqual({name: node.count("db", name) for name in counts}, counts, node.name)


if __name__ == "__main__":
    NO_GATEWAYS = redirected_gateway.enter_namespace()
    scenario.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Three members of a release before the last are stopped, upgraded and started. tests/compat/record_members.py made
their directories: only the first has the entry "on_one", and the third also lacks the acknowledged "on_two"."""
import json
import re
import subprocess
from pathlib import Path

import job_kit
import operator_kit as kit
import scenario
from scenario import data_node, harness, pc
from status_kit import codes, wait_status

import released
import s3_server


class StoppedCluster(job_kit.JobCase):
    release = released.FIRST

    def setUp(self):
        fixture = Path(scenario.ROOT, "tests/compat/releases", self.release)
        self.recorded = json.loads((fixture / "members.json").read_text())
        self.cluster = self.enterContext(kit.Cluster(3))
        subprocess.run(["tar", "--no-same-owner", "-xJf", fixture / "members.tar.xz", "-C", self.cluster.root],
                       check=True)
        for number, server in enumerate(self.cluster.nodes, 1):
            server.http, server.raft = self.recorded["members"][number - 1]
            Path(self.cluster.root, f"member{number}").rename(server.dir)

    def start_servers(self, *servers):
        for server in servers:
            server.start()
        return self.cluster.leader(servers)

    def assert_raised(self, servers):
        """Returns the names of the databases."""
        for server in servers:
            pc.wait_for(f"the level of {server.name} rises",
                        lambda server=server: server.state()["feature_level"] == server.supported_level(), 30)
        self.cluster.write_one("after", servers)
        return harness.names_in(self.cluster.check_whole(servers, ["on_all", "on_two", "after"]))

    def test_all_members_start_together(self):
        self.start_servers(*self.cluster.nodes)
        self.assert_raised(self.cluster.nodes)

    def test_the_longest_log_returns_last(self):
        first, *others = self.cluster.nodes
        self.start_servers(*others)
        self.cluster.write_one("meanwhile", others)
        first.start()
        self.assertLessEqual({"meanwhile"}, (names := self.assert_raised(self.cluster.nodes)))
        self.assertNotIn("on_one", names)

    def test_a_dead_member_blocks_the_raise_until_it_is_removed(self):
        first, dead, third = self.cluster.nodes
        self.assertIs(self.start_servers(first, third), first)
        self.cluster.write_one("below")
        pc.wait_for("health names the dead member", lambda: dead.http in " ".join(
            reason["text"] for reason in json.loads(pc.request(first.http, "GET", "/health")[2])["reasons"]
            if reason["code"] == "upgrade-pending"), 30)
        self.assertLess(first.state()["feature_level"], released.FLOOR_LEVEL)

        self.assertIn(dead.http, self.cluster.must("show"))
        pc.wait_for("the follower names it too", lambda: re.search(
            f"{dead.http}.*jobs are paused", self.cluster.ctl("health", bind=third.http).stdout), 30, 0.2)
        self.cluster.must("backup", "-strategy", "only-meta", f"{self.cluster.root}/backup")
        self.assertEqual(len(list(Path(self.cluster.root, "backup").glob("*.meta"))), 1)
        for command in ("jobs", "rebalance -y", "role create readers", "status", "placement together"):
            done = self.cluster.ctl(*command.split(), bind=third.http)
            self.assertNotEqual(done.returncode, 0, command)
            self.assertIn(dead.http, done.stdout + done.stderr, command)
        state = harness.state_of(first)
        reply = first.execute(harness.wire.encode_command(harness.wire.command("SetData", Data=state)))
        self.assertIn(dead.http.encode(), reply[2])

        node, = self.cluster.join_data(1)
        self.cluster.create_database("served")
        lease = f"/lease?name=continuous_querier&nodeid={self.cluster.node_id(node)}"
        self.assertNotEqual(pc.request(first.http, "GET", lease)[0], 200)
        self.assertIn(b"undecided", pc.request(first.http, "GET", f"/data-ready?node={node.tcp}")[2])

        self.cluster.must("remove-meta", "-force", "-y", "-tcpAddr", dead.raft, dead.http)
        self.assertLessEqual({"on_one", "below", "served"}, self.assert_raised([first, third]))
        pc.wait_for("the node gets the lease", lambda: pc.request(first.http, "GET", lease)[0] == 200, 30, 0.2)
        self.cluster.must("role", "create", "readers")

    def test_the_only_member_left_is_recovered(self):
        second = self.cluster.nodes[1]
        subprocess.run([Path(harness.BIN, "influxd-meta"), "recover", "-y", "-config", second.write_config()],
                       check=True, capture_output=True, timeout=60)
        self.start_servers(second)
        self.assert_raised([second])


class StoppedDuringAMove(StoppedCluster):
    release = released.LEVEL_7

    def test_the_open_move_finishes_and_the_database_keeps_its_one_replica(self):
        if not scenario.REAL:
            self.skipTest("the recorded data nodes are real ones")
        source, destination = (self.cluster.new_data(data_node.Settings(host=tcp.split(":")[0]), (tcp, http))
                               for tcp, http in self.recorded["data"])
        self.start_servers(*self.cluster.nodes)
        self.assert_raised(self.cluster.nodes)
        self.assertFalse(self.job(1)["finished"])
        destination.start()
        source.start().write_shard(job_kit.DATABASE, 1, job_kit.lines(range(1000, 1100)))
        self.assert_ends(1, seconds=120)
        self.assert_only_on([destination], range(1100))

        found = wait_status(self.cluster, "the warning", lambda found: codes(found) == {"single-replica-inherited"}, 60)
        self.assertEqual(len(self.cluster.answer("jobs")["jobs"]), 1)
        add_one, _, _, accept_all = (command.split()[1:] for command in found["reasons"][0]["commands"])
        self.cluster.must(*add_one)
        self.cluster.must(*accept_all)
        pc.wait_for("the leader adds a replica", lambda: len(self.owners()) == 2, 60, 0.5)
        wait_status(self.cluster, "the warning ends", lambda found: not found["reasons"] and not found["jobs"], 60)
        self.assert_only_on([source, destination], range(1100))


if __name__ == "__main__":
    s3_server.leave_the_network()   # The recorded addresses are fixed.
    scenario.main()

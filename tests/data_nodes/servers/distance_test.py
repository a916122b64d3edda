# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""What a slow link costs: bytes, and handshakes within short deadlines."""
import os
import re
import subprocess
import unittest
from pathlib import Path

import scenario
import site_kit
import status_kit
from job_kit import DATABASE, bulk, lines
from scenario import pc
from site_kit import EAST, THIRD, WEST, Link

#: The connections to the HTTP port of data nodes, and the bytes from it.
COUNTERS = """table ip statistics {
  chain input { type filter hook input priority 0; tcp sport 8086 tcp flags syn counter; tcp sport 8086 counter; }
}"""
#: Three in a hundred of the packets from an address.
LOSS = """table ip loss {
  chain input { type filter hook input priority 0; ip saddr %s numgen random mod 100 < 3 drop; }
}"""


class Kit(unittest.TestCase):
    def test_a_link_has_its_delay_and_its_rate_and_can_be_cut(self):
        with site_kit.Sites([EAST, EAST, WEST, THIRD]) as network:
            network.shape(EAST, WEST, Link(30))
            network.shape(EAST, THIRD, Link(120, 20))
            local, wide, thin = (network.measure(0, target) for target in (1, 2, 3))
            print(local, wide, thin)
            self.assertTrue(local.round_trip_ms < 30 <= wide.round_trip_ms < 60)
            self.assertTrue(120 <= thin.round_trip_ms < 240)
            self.assertTrue(10 < thin.megabits <= 20 < wide.megabits)
            self.assertAlmostEqual(network.bytes_carried(THIRD), 11e6, delta=1e6)
            network.sever(EAST, WEST)
            self.assertIsNone(network.measure(0, 2, 1))
            self.assertIsNotNone(network.measure(3, 2, 1))
            network.heal()
            self.assertIsNotNone(network.measure(0, 2, 1))


class Costs(unittest.TestCase):
    def begin(self):
        cluster = self.enterContext(site_kit.Cluster([EAST], [WEST]))
        cluster.form().add(*cluster.data)
        cluster.create_database(DATABASE)
        cluster.data[0].write(DATABASE, lines(range(100)), consistency="all")
        cluster.let_the_leader_see()
        return cluster

    def test_the_statistics_cross_the_link_compressed(self):
        if not scenario.REAL:
            self.skipTest("the fake has no HTTPS")
        cluster = self.begin()
        (node,) = cluster.data
        node.write(DATABASE, [line for day in range(40) for line in lines([0], day)])
        page = len(node.request("GET", "/debug/vars")[1])
        nft = [*cluster.nodes[0].prefix, "nft"]
        subprocess.run([*nft, "-f", "-"], input=COUNTERS, text=True, check=True)

        def counted():
            cluster.ctl("maintenance", "start", node.tcp, "-dry-run")  # It makes the leader read them.
            rules = subprocess.check_output([*nft, "list", "ruleset"], text=True)
            (connections, _), (_, size) = re.findall(r"packets (\d+) bytes (\d+)", rules)
            return int(connections) >= 4 and int(size) / int(connections)
        size = pc.wait_for("the leader reads the statistics", counted, 120, 1)
        print(f"a page of {page} bytes takes {size:.0f}")
        self.assertLess(size, page / 5)
        status_kit.wait_status(cluster, "the status is OK", lambda found: found["verdict"] == "ok")

    def test_status_and_a_backup_where_the_handshakes_take_most_of_a_second(self):
        cluster = self.begin()
        cluster.spread_out(Link(340))
        folder, password = os.path.join(cluster.root, "backup"), Path(cluster.root, "password")
        password.write_text(site_kit.ADMIN[1])
        done = subprocess.run(
            [*cluster.nodes[0].prefix, os.path.join(cluster.bin_dir, "influxd-ctl"), "-bind", cluster.nodes[0].http,
             *pc.CTL_FLAGS, "backup", "-data-user", site_kit.ADMIN[0], "-data-pwd-file", str(password), folder],
            env=pc.CTL_ENVIRONMENT, capture_output=True, text=True, timeout=pc.patiently(40))
        self.assertEqual(done.returncode, 0, done)
        status_kit.wait_status(cluster, "the status is OK", lambda found: found["verdict"] == "ok")
        cluster.spread_out(Link())
        cluster.must("restore", "-db", DATABASE, "-newdb", "restored", "-y", folder)
        cluster.wait_for_count("restored", 100)

    def test_a_server_without_a_leader_sees_a_distant_member(self):
        cluster = self.enterContext(site_kit.Cluster([EAST, WEST, THIRD, THIRD], []))
        cluster.form()
        cluster.spread_out(Link(340))
        cluster.network.sever(THIRD)
        server = cluster.nodes[0]
        for _ in range(3):
            server.kill()  # After a restart, it has no connection to reuse.
            server.start()
            listed = pc.wait_for("the server lists the members", lambda: server.get_json("/meta-nodes")["nodes"])
            self.assertEqual([node["state"] for node in listed], ["up", "up", "down", "down"])

    def test_a_drain_survives_a_restart_of_its_distant_destination(self):
        cluster = self.enterContext(site_kit.Cluster([EAST], [EAST, WEST]))
        source, heir = cluster.data
        cluster.form().add(source)
        cluster.create_database(DATABASE, 1)
        source.write(DATABASE, [line for day in range(4) for line in lines(range(100), day)])
        cluster.add(heir)
        cluster.let_the_leader_see()
        cluster.spread_out()
        job = f"/jobs?id={cluster.answer('drain', source.tcp, '-y')['job']}"
        pc.wait_for("the job has reached its second shard", lambda: len(heir.shards()) >= 2, 60)
        heir.stop()
        heir.start()
        pc.wait_for("the job ends", lambda: cluster.nodes[0].get_json(job)["finished"], 120, 0.5)
        ended = cluster.nodes[0].get_json(job)
        self.assertEqual(ended["state"], "done", ended)
        self.assertEqual((source.shards(), heir.count(DATABASE)), ({}, 400))


class Uploads(unittest.TestCase):
    def test_a_gateway_lets_a_long_upload_cross_a_link_that_loses_packets(self):
        cluster = self.enterContext(site_kit.Cluster([EAST], [EAST, THIRD], {"verify-interval": "0s"}))
        source, destination = cluster.data
        cluster.form().add(source)
        cluster.create_database(DATABASE, 1)
        source.write(DATABASE, bulk() + lines(range(100)))
        cluster.add(destination)
        cluster.let_the_leader_see()
        cluster.spread_out(to_third=Link(120, 0.4))   # The upload takes 40 s or more.
        subprocess.run([*cluster.network.prefix(cluster.place_of(destination)), "nft", "-f", "-"],
                       input=LOSS % cluster.nodes[0].hostname, text=True, check=True)
        job = f"/jobs?id={cluster.answer('move-shard', source.tcp, destination.tcp, '1', '-y')['job']}"
        pc.wait_for("the copy joins", lambda: cluster.nodes[0].get_json(job)["tasks"][0]["step"] == "catch-up"
                    or cluster.nodes[0].get_json(job)["finished"], 400, 0.1)
        self.assertEqual((destination.gateway.refusals("silent-upload"), destination.count(DATABASE)), (0, 100))
        self.assertIn(destination, cluster.shards(DATABASE)[1])


if __name__ == "__main__":
    site_kit.main()

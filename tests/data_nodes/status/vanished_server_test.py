# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The host of the first meta server goes off. `status` says what hangs, unless the gateways may refuse that host."""
import concurrent.futures
import time
import unittest

import power_kit
from operator_kit import DATABASE
from power_kit import mounts
from status_kit import codes, status, wait_status

WAITING = "data-nodes-waiting"


class VanishedServer(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(power_kit.Cluster(mounts.Ext4)).form()
        for node in self.cluster.data:
            node.start()
            self.cluster.must("add-data", node.tcp)
        self.cluster.create_database(DATABASE, 2)
        self.cluster.let_the_leader_see()
        self.cluster.write_back()
        self.first = self.cluster.hosts[0]

    def test_the_hang_is_reported_until_the_host_returns(self):
        node = self.cluster.data[1]
        with concurrent.futures.ThreadPoolExecutor() as pool:
            self.cluster.cut(self.first)
            wait_status(self.cluster, "the wait is named", lambda found: WAITING in codes(found), 60)
            creation = pool.submit(node.query, "CREATE DATABASE late", timeout=170)
            # This outlasts the announcements from before the cut.
            end = time.monotonic() + 45
            while time.monotonic() < end:
                self.assertFalse(concurrent.futures.wait([creation], 2).done)
                found = status(self.cluster)
                self.assertEqual(codes(found) & {WAITING, "silent-nodes"}, {WAITING}, found["reasons"])
            screen = self.cluster.ctl("status", bind=self.cluster.nodes[1].http).stdout
            self.assertRegex(" ".join(screen.split()), f"writes can hang.* - data nodes {node.tcp}.* waiting.*CREATE")
            self.cluster.boot(self.first)
            creation.result(90)
        wait_status(self.cluster, "ok", lambda found: found["verdict"] == "ok", 120)


if __name__ == "__main__":
    power_kit.main()

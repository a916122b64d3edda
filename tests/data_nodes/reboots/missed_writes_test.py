# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A copy that has missed or lost writes is reported, also by later leaders, until it is compared or repaired."""
import dataclasses

import job_kit
import operator_kit as kit
import scenario
import tls_kit
from job_kit import DATABASE, lines
from scenario import pc
from status_kit import codes, status, wait_status

#: The leader reads the statistics, but no verification ends the mark.
UNVERIFIED = {"verify-interval": "0s", "node-statistics": "on"}


class MissedWrites(tls_kit.TlsCase):
    def two_owners(self, keys=None, servers=1, index="inmem", handoff=True):
        self.form(dataclasses.replace(kit.QUICK, index=index, handoff=handoff), keys, servers)
        nodes = self.add(), self.add()
        self.cluster.create_database(DATABASE)
        nodes[0].write(DATABASE, lines(range(10)), consistency="all")
        self.cluster.let_the_leader_see()
        return nodes

    def restart_and_write(self, kept, node, loses_copy):
        """The write usually precedes the first listing, and makes the sizes of the copies nearly equal."""
        node.stop()
        if loses_copy:
            node.lose_shards(DATABASE)
        self.cluster.wait_down(node)
        node.start()
        for owner in (node, kept):
            owner.write_shard(DATABASE, 1, lines(range(10, 1000)))

    def wait_obstacle(self, node, expected):
        def has_it():
            done = self.cluster.ctl("maintenance", "start", node.tcp, "-dry-run")
            if not (expected in done.stdout + done.stderr if expected else done.returncode == 0):
                raise ValueError(done.stdout + done.stderr)
            return True
        pc.wait_for(f"the obstacle is {expected}", has_it, 40, 0.5)

    def test_the_status_is_never_ok_with_a_copy_that_was_created_again(self):
        for index in job_kit.INDEXES:
            with self.subTest(index):
                kept, other = self.two_owners(index=index)
                self.restart_and_write(kept, other, loses_copy=True)

                def is_found(found):
                    self.assertTrue(codes(found))
                    return "replicas-incomplete" in codes(found)
                wait_status(self.cluster, "verification finds the loss", is_found, 90)
                self.cluster.must("heal", *kit.TO_THE_END)
                self.assert_only_on([kept, other])
                wait_status(self.cluster, "all is well", lambda found: not codes(found))

    def test_an_ordinary_restart_leaves_no_mark(self):
        kept, other = self.two_owners(UNVERIFIED)
        self.restart_and_write(kept, other, loses_copy=False)
        self.cluster.let_the_leader_see()
        self.wait_obstacle(kept, None)
        self.assertFalse(codes(status(self.cluster)))

    def test_the_mark_outlasts_elections_and_restarts_until_a_repair(self):
        kept, other = self.two_owners(UNVERIFIED, servers=3)
        other.wipe_shard(1)
        self.wait_obstacle(kept, "(missing)")
        for owner in (other, kept):
            owner.write_shard(DATABASE, 1, lines(range(10, 1000)))
        self.wait_obstacle(kept, "writes-missed")
        self.cluster.let_the_leader_see()
        self.cluster.must("transfer-leader")
        self.wait_obstacle(kept, "writes-missed")
        for server in self.cluster.nodes:
            server.kill()
        for server in self.cluster.nodes:
            server.start()
        self.wait_obstacle(kept, "writes-missed")
        self.cluster.must("heal", *kit.TO_THE_END)
        self.assert_only_on([kept, other])
        self.wait_obstacle(kept, None)
        self.cluster.let_the_leader_see()
        self.cluster.must("transfer-leader")
        self.wait_obstacle(kept, None)

    def test_without_handoff_the_second_owner_of_a_reboot_needs_a_repair_first(self):
        for keys in (UNVERIFIED, None):
            with self.subTest(keys):
                kept, other = self.two_owners(keys, handoff=False)
                self.cluster.must("maintenance", "start", other.tcp, "-wait", "30s")
                other.stop()
                kept.write(DATABASE, lines(range(10, 1000)))
                other.start()
                self.cluster.must("maintenance", "end", other.tcp, "-wait", "30s")
                done = self.cluster.ctl("maintenance", "start", kept.tcp, "-wait", "10s")
                self.assertEqual(done.returncode, 1, done.stdout)
                self.assertRegex(done.stderr, "writes-missed|incomplete")
                self.cluster.must("heal", *kit.TO_THE_END)
                self.assert_only_on([kept, other])
                self.wait_obstacle(kept, None)


if __name__ == "__main__":
    scenario.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A restart is no loss, and a stray copy hides none.

ALMANAC_RESTARTS sets the number of restarts under writes; the default is 10.
"""
import concurrent.futures
import contextlib
import http.client
import os
import threading
from pathlib import Path

import backup_kit
import disk_kit
import job_kit
import scenario
from job_kit import DATABASE, Node, lines
from scenario import DAY, START, data_node, pc
from status_kit import codes, status, wait_status


def resend(node: Node, day: int, agent: int, stop: threading.Event) -> None:
    """Writes points with new fields, from the moment at which the node accepts a connection."""
    batch = 0
    while not stop.is_set():
        points = [f"agent{agent},s={n} f{batch}_{n}=1i {START + day * DAY}" for n in range(200)]
        with contextlib.suppress(OSError, http.client.HTTPException, data_node.RequestError):
            node.write(DATABASE, points)
            batch += 1
        stop.wait(0.002 if batch < 3 else 0.5)


class Restarts(job_kit.JobCase):
    def test_writes_in_flight_at_a_restart_are_no_loss(self) -> None:
        (node,) = self.begin(index="tsi1")
        for day in range(1, 1 + int(os.environ.get("ALMANAC_RESTARTS", "10"))):
            for number in range(10):
                node.write(DATABASE, lines([number], day))
            self.cluster.wait_shard_noted(day + 1)
            (node.stop if day % 2 else node.kill)()
            agents, stop = 4 + day * 7 % 21, threading.Event()
            if not scenario.REAL:  # The fake stores a write in one step.
                Path(node.data_dir, "writes-in-flight").write_text(str(agents), encoding="ascii")
            with concurrent.futures.ThreadPoolExecutor(agents) as pool:
                sent = [pool.submit(resend, node, day, agent, stop) for agent in range(agents)]
                try:
                    node.start()
                    # This makes the leader read the new process at once.
                    self.cluster.leader().get_json("/shard-health?losses=true", timeout=30)
                finally:
                    stop.set()
            for each in sent:
                each.result()
            found = wait_status(self.cluster, "it is judged",
                                lambda found: found["verdict"] == "ok" or "shards-lost" in codes(found), 60)
            self.assertEqual(codes(found), set(), f"restart {day}")
            self.assertEqual(node.count(DATABASE), 1000 + 10 * day)
        self.assertNotIn("shard.lost", self.cluster.must("events"))


class Strays(job_kit.JobCase):
    def begin_with_stray(self, numbers: range) -> tuple[Node, Node]:
        """The second node has an unowned copy of shard 1, with these of its 20,000 points."""
        (owner,) = self.begin(keys={"sweep-interval": "0s"})
        owner.write(DATABASE, lines(range(1000, 20000)))
        if not numbers:  # A backup flushes the shard, which would change its size.
            backup_kit.back_up(self.cluster)
        other = self.add()
        other.write_shard(DATABASE, 1, lines(numbers))
        self.cluster.let_the_leader_see()
        self.cluster.let_the_leader_see()
        return owner, other

    def assert_stays_lost(self) -> None:
        wait_status(self.cluster, "the loss", lambda found: "shards-lost" in codes(found), 60)
        self.cluster.let_the_leader_see()
        self.cluster.let_the_leader_see()
        self.assertIn("shards-lost", codes(status(self.cluster)))
        self.assertNotIn("shard.found", self.cluster.must("events"))

    def test_merging_an_empty_stray_ends_no_loss_and_the_last_good_backup_stays(self) -> None:
        owner, other = self.begin_with_stray(range(0))
        (good,) = Path(self.cluster.root, "backups").glob("*.manifest")
        disk_kit.restart(owner, lambda: owner.lose_shards(DATABASE))
        # A first reading in the middle of the write would show a copy that has opened without its files.
        pc.wait_for("the first reading", lambda: "data-node.restart" in self.cluster.must("events"), 60, 0.2)
        pc.wait_for("a write", lambda: not owner.write(DATABASE, lines([20000])))
        self.assert_ends(self.start("strays", "merge", other.tcp))
        self.assert_stays_lost()
        backup_kit.back_up(self.cluster, "-keep", "1", status=backup_kit.WITH_DOUBTS)
        self.assertTrue(good.exists())
        listed = self.cluster.must("show-shards", "-m")
        self.assertRegex(listed, rf"\n1 +{DATABASE} +rp +lost +1 +{owner.tcp} ")
        self.assertIn("0 ownerless, 1 lost", listed)
        self.cluster.must("give-up-shards", "1")
        self.assertNotIn("lost", self.cluster.must("show-shards", "-m"))

    def lose_before_adoption(self, numbers: range) -> tuple[Node, Node]:
        """A server that has seen the stray beside the owner's copy would not adopt it."""
        owner, other = self.begin_with_stray(numbers)
        (server,) = self.cluster.nodes
        server.stop()
        owner.kill()
        owner.lose_shards(DATABASE)
        server.start()
        owner.start()
        return owner, other

    def test_an_empty_stray_is_not_adopted(self) -> None:
        owner, _ = self.lose_before_adoption(range(0))
        self.assert_stays_lost()
        self.assertEqual(self.owners(), {owner})

    def test_adopting_a_small_stray_ends_no_loss(self) -> None:
        _, other = self.lose_before_adoption(range(10))
        pc.wait_for("the adoption", lambda: self.owners() == {other}, 60)
        self.assert_stays_lost()
        disk_kit.restart(other)
        self.assert_stays_lost()

    def test_adopting_a_whole_stray_ends_the_loss(self) -> None:
        _, other = self.lose_before_adoption(range(20000))
        pc.wait_for("the adoption", lambda: self.owners() == {other}, 60)
        wait_status(self.cluster, "ok", lambda found: found["verdict"] == "ok", 60)
        self.assertEqual(other.count(DATABASE), 20000)


if __name__ == "__main__":
    scenario.main()

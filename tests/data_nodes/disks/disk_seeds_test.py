# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Mixes deletes, restarts, emptied disks and old volumes in a random order, and checks what must never happen.

The steps stay outside the stated limits: no delete overlaps a job or queued handoff, and the operator merges nothing.
"""
import collections
import contextlib
import random

import job_kit
import scenario  # isort: split
import coverage_kit
from job_kit import DATABASE, numbers_on
from scenario import START, harness, pc
from status_kit import codes, status, wait_status
from volume_kit import REFILLING, VolumeCase, mount, save_volume, write_to_all

STEPS = 16


class Mixed(VolumeCase):
    def write(self):
        numbers = range(self.next_number, self.next_number + 50)
        self.next_number += 50
        write_to_all(self.random.choice(self.nodes), numbers)
        self.kept |= set(numbers)

    def delete(self, absent=None):
        """Deletes up to ten points. A node that is down misses the statement, which is repeated after its return."""
        first = self.random.choice(sorted(self.kept))
        numbers = set(range(first, first + 10)) & self.kept
        statement = f"DELETE FROM m WHERE time >= {START + first} AND time <= {START + max(numbers)}"
        if absent:
            absent.stop()
            (running,) = set(self.nodes) - {absent}
            running.execute_here(statement, DATABASE)
            self.random.choice([lambda: None, lambda: (running.kill(), running.start())])()
            absent.start()
            self.cluster.let_the_leader_see()
            self.assertFalse(numbers & set(numbers_on(running)), "a failed delete was undone")
        pc.wait_for("a delete", lambda: self.nodes[0].query(statement, DATABASE) is not None)
        self.kept -= numbers
        self.deleted |= numbers

    def failed_delete(self):
        self.delete(self.random.choice(self.nodes))

    def restart_node(self):
        node = self.random.choice(self.nodes)
        markers = node.markers()
        node.kill()
        self.volumes[node].append(save_volume(node))
        node.start()
        pc.wait_for("a new epoch", lambda: not node.markers() & markers, 60, 0.2)

    def restart_unseen(self):
        """The node starts before the server does."""
        node, server = self.random.choice(self.nodes), self.cluster.nodes[0]
        markers = node.markers()
        server.kill()
        node.kill()
        self.volumes[node].append(save_volume(node))
        node.start(wait=False)
        server.start()
        node.wait_up()
        pc.wait_for("a new epoch", lambda: not node.markers() & markers, 60, 0.2)

    def snapshot_before_maintenance(self):
        node = self.random.choice(self.nodes)
        node.pause()
        volume = save_volume(node)
        node.resume()
        # After a step that left a replica incomplete, the node may not stop.
        if self.cluster.ctl("maintenance", "start", node.tcp, "-delay", "0s", "-wait", "5s").returncode == 0:
            self.volumes[node].append(volume)
            self.cluster.must("maintenance", "end", node.tcp)
            return None
        return "refused maintenance"

    def restart_server(self):
        self.cluster.nodes[0].kill()
        self.cluster.nodes[0].start()

    def change_disk(self, node, volume):
        jobs = len(self.jobs())
        self.volumes[node].append(self.swap(node, volume))
        if status(self.cluster)["verdict"] == "ok":
            # The refill was quicker than the status. The node has its copy again before the job's last steps.
            (task,) = self.job(jobs + 1)["tasks"]
            self.assertNotIn(task["step"], ("queued", "clear", "copy"), "the status was ok with another disk")
            self.assertEqual(numbers_on(node), sorted(self.kept))
        self.random.choice([lambda: None, self.restart_server, self.write])()
        self.wait_for_job(jobs + 1)

    def empty_disk(self):
        self.change_disk(self.random.choice(self.nodes), None)

    def old_volume(self):
        if not any(self.volumes.values()):
            self.restart_node()
            self.settle()
        node = self.random.choice([node for node in self.nodes if self.volumes[node]])
        self.change_disk(node, self.random.choice(self.volumes[node]))

    def leave_all_volumes(self):
        for node in self.nodes:
            node.kill()
        volumes = {node: save_volume(node) for node in self.nodes}
        for node in self.nodes:
            mount(node, None)
            node.start()
        wait_status(self.cluster, "the loss", lambda found: "shards-lost" in codes(found), 60)
        for node in self.nodes:
            node.kill()
        for node in self.nodes:
            mount(node, volumes[node])
            node.start()

    def settle(self):
        """Follows the status's advice, but discards every stray."""
        def is_settled():
            if not all(job["finished"] for job in self.jobs()):
                return False
            found = codes(status(self.cluster))
            self.assertFalse(self.deleted & set().union(*(numbers_on(node) for node in self.owners())))
            with contextlib.suppress(pc.ClusterError):
                if "stray-copies" in found:
                    for node in self.nodes:
                        self.cluster.must("strays", "delete", node.tcp, "-y")
                elif found == {"shards-under-replicated"} and len(self.owners()) == 1:
                    self.cluster.must("heal", "-y")
            if found - {"replicas-incomplete"} or any(node.handoff_queues() for node in self.nodes):
                raise ValueError(found)
            return True
        pc.wait_for("the cluster has settled", is_settled, 180, 0.5)
        self.assert_only_on(self.nodes, sorted(self.kept))
        self.cluster.wait_for_count(DATABASE, len(self.kept))
        self.cluster.let_the_leader_see()

    def test_no_kept_point_is_lost_and_no_deleted_point_returns(self):
        for index in job_kit.INDEXES:
            with self.subTest(index):
                self.random = random.Random(f"{harness.SEED} {index}")
                self.nodes = self.begin(2, REFILLING, index)
                self.kept, self.deleted, self.next_number = set(range(1000)), set(), 1000
                self.volumes = {node: [] for node in self.nodes}
                self.cluster.let_the_leader_see()
                kinds = [self.write, self.delete, self.failed_delete, self.restart_node, self.restart_server,
                         self.empty_disk, self.old_volume, self.leave_all_volumes, self.restart_unseen,
                         self.snapshot_before_maintenance]
                repeated = [self.delete, self.empty_disk, self.old_volume]
                steps = kinds + self.random.choices(repeated, k=STEPS - len(kinds))
                self.random.shuffle(steps)
                counts = collections.Counter()
                # The cluster is still healthy at the first step, so it allows the maintenance.
                for step in [self.snapshot_before_maintenance, *steps]:
                    print(step.__name__, flush=True)
                    counts[step() or step.__name__] += 1
                    self.settle()
                coverage_kit.report(counts, [kind.__name__ for kind in kinds])


if __name__ == "__main__":
    scenario.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The demo's act with shard jobs: under writes, a rebalance fills a new data node, and a heal replaces one.
Then a backup brings back a dropped database."""
import json
import os
import time

import data_node
import process_cluster as pc
import shard_load
from demo_nodes import Nodes
from demo_story import Story

DATABASE = "metrics"
#: A rebalance moves whole databases, so it needs several.
OTHER_DATABASES = ("events", "traces")
DAYS = 3
#: The default grace of a minute is made for real write timeouts.
SERVER_ENVIRONMENT = {"INFLUXDB_SHARDS_MOVE_GRACE": "300ms"}


def writes_of(load: shard_load.Load) -> str:
    """The one writer numbers its points, so each failed write leaves a gap before the next acknowledged one."""
    load.wait_for(shard_load.BATCH)
    numbers = list(load.acknowledged)
    sent, failed = max(numbers) // shard_load.BATCH, (max(numbers) - len(numbers)) // shard_load.BATCH
    return f"{failed or 'None'} of {sent} writes {'has' if failed < 2 else 'have'} failed so far."


class Act:
    def __init__(self, cluster: pc.Cluster, story: Story, nodes: Nodes) -> None:
        self.cluster, self.story, self.nodes = cluster, story, nodes

    def operate(self, *words: str) -> None:
        done = self.cluster.ctl(*words)
        self.story.check(done.returncode == 0, "influxd-ctl " + " ".join(words))
        self.story.output(done.stdout + done.stderr)

    def add_node(self) -> data_node.DataNode:
        node = self.nodes.start(data_node.Settings(quick_handoff=True, announce_interval="300ms"))
        self.operate("add-data", node.tcp)
        return node

    def check_remote_read(self, empty_node: data_node.DataNode, database: str, points: int) -> None:
        def gateway_reads() -> float:
            return sum(node.gateway.metrics()[name] for node in self.nodes.all if node.has_gateway
                       for name in ("reads_total", "forwarded_queries_total"))
        pc.wait_for("the new node knows the database", lambda: database in empty_node.databases())
        before = gateway_reads()
        self.story.check(empty_node.count(database) == points, f"the new node reads {points} points from the others")
        if self.nodes.have_gateways:
            self.story.check(gateway_reads() > before, "that read has passed a gateway")

    def shards(self) -> set[int]:
        """The ids of the shards of DATABASE."""
        return {int(shard["id"]) for shard in self.cluster.leader().get_json("/show-shards")
                if shard["database"] == DATABASE}

    def check_points(self, load: shard_load.Load) -> None:
        """Reads each running node's own copies, so a replica that lacks a point cannot hide behind another."""
        shards = self.shards()

        def is_complete() -> bool:
            copies = [shard_load.versions_in(node.read_shard(DATABASE, shard))
                      for node in self.nodes.all if node.alive() for shard in shards & set(node.shards())]
            return all(sum(number in copy for copy in copies) == 2 for number in load.acknowledged)
        # One replica acknowledges a write, so the other may still be receiving the last ones.
        pc.wait_for("every acknowledged point has two replicas", is_complete, 10, 0.2)
        self.story.check(bool(load.acknowledged), f"all {len(load.acknowledged)} acknowledged points have 2 replicas")

    def play(self) -> None:
        self.story.begin("The cluster grows while a client writes")
        self.story.did("In a new cluster, two data nodes each hold a replica of three databases. Add a third node, "
                       "and run `rebalance`.")
        first, second = self.add_node(), self.add_node()
        today = time.time_ns() // shard_load.DAY * shard_load.DAY
        history = [f"m v={n}i {today - n % DAYS * shard_load.DAY + n}" for n in range(3000)]
        for name in (DATABASE, *OTHER_DATABASES):
            first.query(f'CREATE DATABASE "{name}" WITH DURATION INF REPLICATION 2 SHARD DURATION 1d NAME "rp"')
            pc.wait_for("both know the database", lambda name=name: name in second.databases())
            first.write(name, history[:1500] if name == DATABASE else history, consistency="all")
        with shard_load.Load([first], DATABASE, late=(DAYS - 1) * shard_load.DAY) as load:
            self.check_remote_read(self.add_node(), OTHER_DATABASES[0], len(history))
            self.operate("rebalance", "-y", "-wait", "1m")
            self.operate("placement")
            self.story.conclude(writes_of(load), "The job that moves shards to the new node has finished.")
            self.story.begin("A data node dies, and does not return")
            self.story.did("Kill it with SIGKILL. Run `heal`, which copies its shards from their other replicas, and "
                           "then `remove-data`.")
            second.kill()
            pc.wait_for("the leader finds it down",
                        lambda: json.loads(self.cluster.ctl("heal", "-dry-run", "-o", "json").stdout)["moves"], 30, 0.3)
            self.operate("heal", "-y", "-wait", "1m")
            self.operate("remove-data", "-force", second.tcp)
            writes = writes_of(load)
        self.check_points(load)
        self.operate("show", "-v")
        placement = json.loads(self.cluster.ctl("placement", "-o", "json").stdout)["databases"]
        self.story.check(not any(one["split"] for one in placement), "each database is still together on two nodes")
        self.story.conclude(writes, f"Each of the {len(load.acknowledged)} acknowledged points is in the files of both "
                                    "remaining nodes.")
        self.drop_and_restore(first, load)

    def drop_and_restore(self, node: data_node.DataNode, load: shard_load.Load) -> None:
        self.story.begin("A database is dropped by mistake")
        self.story.did(f"Run `backup`, then DROP DATABASE {DATABASE}, and then `restore`.")
        directory = os.path.join(self.cluster.root, "backup")
        self.operate("backup", directory)
        shards = self.shards()
        # The statement fails until the node has learned that its peer was removed.
        pc.wait_for("the node drops the database", lambda: not node.query(f'DROP DATABASE "{DATABASE}"'))
        pc.wait_for("the database and its shards are gone",
                    lambda: not any(shards & set(one.shards()) or DATABASE in one.databases()
                                    for one in self.nodes.all if one.alive()))
        self.operate("restore", "-y", "-db", DATABASE, directory)
        self.check_points(load)
        pc.wait_for("a query counts the points", lambda: node.count(DATABASE, "load") >= len(load.acknowledged))
        self.story.conclude("The database was gone, and a query now counts its points again.",
                            "Every acknowledged point is back, with two replicas.")


def tell(cluster: pc.Cluster, story: Story) -> None:
    with Nodes(cluster) as nodes:
        Act(cluster, story, nodes).play()

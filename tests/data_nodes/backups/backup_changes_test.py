# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A backup follows a cluster that changes: it leaves out what is deleted, and leaves nothing behind on the nodes."""
import contextlib
import glob
import json
import os
import pathlib
import signal
import subprocess
import time
import unittest

import operator_kit
import restore_kit
import scenario
from backup_kit import WITH_DOUBTS, back_up, metrics, owned_values
from scenario import DAY, START, data_node, harness, pc


def filled(cluster, nodes=2, copies=2, **shape):
    """Three nodes get spread databases, so that a single host's points leave most shards unwritten."""
    cluster.form()
    if nodes == 3:
        cluster.spread()
    cluster.join_data(nodes, data_node.Settings(quick_handoff=True))
    for database in ("db", "other"):
        cluster.create_database(database, copies)
        cluster.data[0].write(database, metrics(**shape), consistency="all")


@contextlib.contextmanager
def paused_backup(cluster, line, *flags):
    """Runs the block while a backup is stopped just after it has printed `line`. Yields it, and a list for its end."""
    ended = []
    with subprocess.Popen([os.path.join(cluster.bin_dir, "influxd-ctl"), "-bind", cluster.nodes[0].http, "backup",
                           *flags, os.path.join(cluster.root, "backups")],
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as tool:
        try:
            next(printed for printed in tool.stdout if printed.startswith(line))
            tool.send_signal(signal.SIGSTOP)
            yield tool, ended
            tool.send_signal(signal.SIGCONT)
            output = tool.stdout.read()
            ended += [tool.wait(60), output]
        finally:
            tool.kill()


def saved_shards(cluster):
    newest = max(glob.glob(os.path.join(cluster.root, "backups", "*.manifest")))
    return {entry["shardID"] for entry in json.loads(pathlib.Path(newest).read_text())["files"]}


def traces_of(cluster, database):
    """The fake keeps the empty directories of a dropped database."""
    pattern = "*" if scenario.REAL else "*/*/*"
    return [path for node in cluster.data for path in glob.glob(os.path.join(node.root, "*", database, pattern))]


class Changes(unittest.TestCase):
    def test_groups_that_retention_deletes_meanwhile_are_left_out(self):
        with scenario.Cluster(size=1) as cluster:
            filled(cluster, days=4)
            before = cluster.shards("other")
            with paused_backup(cluster, "Backing up node", "-rate", "20KB") as (_, ended):
                for group in cluster.metadata()["Databases"][1]["RetentionPolicies"][0]["ShardGroups"][1:]:
                    cluster.write_command("DeleteShardGroup", Database="other", Policy="rp", ShardGroupID=group["ID"])
                # The nodes delete their files at different times, and the last shard's are still there.
                deleted = sorted(before.keys() - cluster.shards("other").keys())
                for shard, owners in ((deleted[0], cluster.data), (deleted[1], cluster.data[:1])):
                    for node in owners:
                        node.wipe_shard(shard)
            self.assertEqual(ended[0], 0, ended[1])
            self.assertIn(f"Left out shards {', '.join(map(str, deleted))}, deleted during the backup", ended[1])
            self.assertEqual(saved_shards(cluster), {*cluster.shards("db"), *cluster.shards("other")})
            self.assertEqual(len(glob.glob(os.path.join(cluster.root, "backups", "*.tar.gz"))), 5)
            self.assertRegex(pc.request(cluster.nodes[0].http, "GET", "/metrics")[2].decode(),
                             r"\nalmanac_last_complete_backup_timestamp_seconds [1-9]")

    def test_a_dropped_database_is_neither_created_again_nor_restored(self):
        for line in ("Backing up meta data", "Backing up node"):
            with self.subTest(after=line), scenario.Cluster(size=1) as cluster:
                filled(cluster, nodes=3, days=2, hosts=1)
                with paused_backup(cluster, line, "-rate", "4KB") as (_, ended):
                    restore_kit.drop(cluster, "other")
                self.assertEqual(ended[0], 0, ended[1])
                self.assertIn("deleted during the backup", ended[1])
                self.assertEqual((traces_of(cluster, "other"), restore_kit.unowned_copies(cluster)), ([], set()))
                restore_kit.drop(cluster, "db")
                cluster.must("restore", "-y", os.path.join(cluster.root, "backups"))
                self.assertEqual(restore_kit.database_names(cluster), {"db"})

    def test_a_drop_that_has_deleted_only_the_files_is_awaited(self):
        with scenario.Cluster(size=1) as cluster:
            filled(cluster, nodes=3, days=2, hosts=1)
            with paused_backup(cluster, "Backing up node", "-rate", "4KB") as (tool, ended):
                for node in cluster.data:
                    node.execute_here("DROP DATABASE other", "other")
                tool.send_signal(signal.SIGCONT)
                pc.wait_for("the other shards are saved",
                            lambda: len(glob.glob(os.path.join(cluster.root, "backups", "*.tar.gz"))) >= 2, 30, 0.05)
                time.sleep(2)  # The metadata lags.
                cluster.write_command("DropDatabase", Name="other")
            self.assertEqual(ended[0], 0, ended[1])
            self.assertEqual(traces_of(cluster, "other"), [])

    def test_a_drop_amid_the_creation_of_unwritten_shards_leaves_no_copy_and_no_crash(self):
        with scenario.Cluster(size=1) as cluster:
            filled(cluster, nodes=1, days=1)
            (node,) = cluster.data
            # The last rounds drop the database at about the last creation, which is the one that can crash a node.
            for number, (groups, ahead) in enumerate([(40, 1)] + [(3, 2)] * 5):
                name = f"brief{number}"
                cluster.create_database(name)
                for day in range(groups):
                    cluster.write_command("CreateShardGroup", Database=name, Policy="rp", Timestamp=START + day * DAY)
                with paused_backup(cluster, "Backing up meta data") as (tool, ended):
                    tool.send_signal(signal.SIGCONT)
                    pc.wait_for("a copy is created", lambda name=name, ahead=ahead: len(
                        glob.glob(os.path.join(node.data_dir, name, "rp", "*"))) >= ahead, 30, 0.001)
                    restore_kit.drop(cluster, name)
                self.assertEqual(ended[0], 0, ended[1])
                self.assertEqual((node.alive(), restore_kit.unowned_copies(cluster)), (True, set()))

    def test_a_shard_that_moves_or_whose_owner_restarts_is_read_again(self):
        with operator_kit.Cluster(1, {"move-grace": "1s"}) as cluster:
            filled(cluster, nodes=1, copies=1, days=3, hosts=12)
            (old,), (new,) = cluster.data[:], cluster.join_data(1, data_node.Settings(quick_handoff=True))
            expected, (first, second, third) = owned_values(cluster, "db"), sorted(cluster.shards("db"))
            with paused_backup(cluster, "Backing up node", "-db", "db", "-rate", "4KB") as (tool, ended):
                cluster.must("move-shard", old.tcp, new.tcp, str(first), "-y", "-wait", "60s")
                old.stop()
                tool.send_signal(signal.SIGCONT)
                waiting = next(line for line in tool.stdout if line.startswith("Waiting for a job or a data node"))
                # The whole second shard may have reached the tool's socket before the pause.
                self.assertRegex(waiting, f"shards {first}, ({second}, )?{third} again")
                old.start()
            self.assertEqual(ended[0], 0, ended[1])
            directory = os.path.join(cluster.root, "backups")
            self.assertEqual(len(glob.glob(directory + "/*.tar.gz")), 3)
            self.assertIn("intact", cluster.must("backup", "-verify", directory))
            cluster.must("restore", "-y", "-db", "db", "-newdb", "copy", directory)
            self.assertEqual(owned_values(cluster, "copy"), expected)

    def test_the_copy_of_a_node_that_has_just_lost_the_shard_is_read_too(self):
        with scenario.Cluster(size=1) as cluster:
            filled(cluster, days=1)
            (shard,), removed = cluster.shards("db"), cluster.data[0]
            with paused_backup(cluster, "Backing up meta data", "-db", "db", "-rate", "4KB") as (_, ended):
                cluster.must("remove-shard", "-force", removed.tcp, str(shard))
                removed.write_shard("db", shard, [f"late v=1 {START}"])
            self.assertEqual(ended[0], 0, ended[1])
            cluster.must("restore", "-y", "-db", "db", "-newdb", "copy", os.path.join(cluster.root, "backups"))
            self.assertEqual(owned_values(cluster, "copy"), owned_values(cluster, "db") | {(b"late", b"v", START): 1})

    def test_dropping_the_selected_database_prunes_nothing(self):
        with scenario.Cluster(size=1) as cluster:
            filled(cluster, nodes=1)
            first = back_up(cluster, "-db", "db")
            with paused_backup(cluster, "Backing up node", "-db", "db", "-full", "-keep", "1", "-rate", "4KB") as run:
                restore_kit.drop(cluster, "db")
            self.assertEqual(run[1][0], 1, run[1][1])
            self.assertIn("nothing in the cluster matches -db db", run[1][1])
            self.assertEqual(glob.glob(f"{first.directory}/*.manifest"), [first.answer["path"]])

    def test_unwritten_shards_are_never_copied_and_unopened_ones_are_doubts(self):
        with scenario.Cluster(size=1) as cluster:
            filled(cluster, nodes=3, days=2, hosts=1)
            first = back_up(cluster)
            self.assertEqual((first.answer["shards"], first.answer["copied"]), (12, 4))
            self.assertIn("back up 0 of 12", cluster.must("backup", "-estimate", first.directory))
            self.assertEqual(back_up(cluster).answer["copied"], 0)

            # The log of this point is no larger than that of an empty shard may be.
            shards = cluster.shards("db")
            empty, written = min(shards.keys() - saved_shards(cluster)), min(saved_shards(cluster))
            for owner in shards[empty]:
                owner.write_shard("db", empty, ["m v=true 0"])
            self.assertIn((b"m", b"v", 0), back_up(cluster).values())

            for owner in shards[written]:
                owner.stop()
                owner.damage_shard("db", written)
                owner.start()
            self.assertEqual(list(back_up(cluster, "-wait", "1s", name="new", status=WITH_DOUBTS).doubts), [written])

    def test_a_shard_that_the_cluster_knows_as_lost_is_a_doubt_in_a_first_backup(self):
        with scenario.Cluster(size=1) as cluster:
            filled(cluster, nodes=1, days=1)
            (node,), (shard,) = cluster.data, cluster.shards("db")
            cluster.leader().get_json("/shard-health?refresh=true")
            time.sleep(4)  # The leader notes the copy, and shows no sign of that.
            node.wipe_shard(shard)
            pc.wait_for("the loss is noted",
                        lambda: cluster.leader().get_json("/shard-health?refresh=true")["lost"] == [shard], 60, 0.5)
            self.assertEqual(list(back_up(cluster, "-wait", "1s", status=WITH_DOUBTS).doubts), [shard])
            self.assertNotIn(shard, node.shards())

    def test_a_group_that_has_expired_only_by_the_clock_is_saved(self):
        with scenario.Cluster(size=1) as cluster:
            filled(cluster, days=2)
            cluster.write_command("UpdateRetentionPolicy", Database="db", Name="rp", Duration=2 * DAY)
            self.assertLess(START + 5 * DAY, time.time_ns())
            saved = back_up(cluster, "-db", "db").values()
            self.assertEqual((saved, len(saved)), (owned_values(cluster, "db"), 2 * 6 * 20 * 4))

    def test_a_handoff_queue_is_polled_less_and_less_often(self):
        asked = {}

        class Statistics(harness.Answering):
            def do_GET(self):
                asked.setdefault(self.path.split("?")[0], []).append(time.monotonic())
                entry = json.dumps({"name": "hh_processor", "tags": queue, "values": {}}, separators=(",", ":"))
                body = sender.request("GET", self.path)[1].replace(b",\n", f',\n"queue": {entry},\n'.encode(), 1)
                self.answer(200, body)

        with scenario.Cluster(size=1) as cluster, harness.serving(Statistics) as address:
            cluster.nodes[0].environment = {"INFLUXDB_SHARDS_NODE_STATISTICS": "off"}
            filled(cluster, days=1)
            sender, receiver = cluster.data
            (shard,) = cluster.shards("db")
            queue = {"node": str(cluster.node_id(receiver)), "shardID": str(shard)}
            cluster.write_command("UpdateDataNode", ID=cluster.node_id(sender), HTTPAddr=address, TCPAddr=sender.tcp)
            cluster.let_the_leader_see()   # The leader reads a new node once, even without node-statistics.
            asked.clear()
            self.assertEqual(list(back_up(cluster, "-wait", "7s", status=WITH_DOUBTS).doubts), [shard])
            # After 0, 1 and 3 seconds. The wait ends after 7, and the flushes then need the statistics too.
            self.assertEqual(set(asked), {"/debug/vars", "/query"})
            for times in asked.values():
                self.assertIn(sum(when < asked["/debug/vars"][0] + 6.9 for when in times), (2, 3), asked)
            with paused_backup(cluster, "Waiting up to", "-wait", "1h") as (_, ended):
                restore_kit.drop(cluster, "db")
            self.assertEqual(ended[0], 0, ended[1])


if __name__ == "__main__":
    scenario.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""An interrupted restore leaves no partial database, and can be repeated or abandoned."""
import contextlib
import json
import select
import socket
import socketserver
import subprocess
import threading
import time
import unittest
from collections.abc import Iterator

import disk_kit
import restore_kit as kit
import scenario
from scenario import data_node, pc, shard_load

import shard_rpc  # In scripts/lib/nodes, which `scenario` has put on the path.

#: The first two bytes of the requests that wait for a shard's lock.
NEED_THE_SHARD = {shard_rpc.UPLOAD, *(bytes([2, kind]) for kind in (
    shard_rpc.LIST_SHARDS, shard_rpc.BACKUP_SHARD, shard_rpc.REMOVE_SHARD))}


def restore_as(name: str, directory: str) -> tuple[str, ...]:
    return "restore", "-y", "-o", "json", "-db", "db", "-newdb", name, directory


@contextlib.contextmanager
def hanging_after_an_upload(node: data_node.DataNode) -> Iterator[tuple[str, list[int]]]:
    """A proxy for the node's TCP port. Yields its address, and the kinds of the requests that it leaves hanging."""
    has_hung, hanging = threading.Event(), []

    class Relay(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            start = self.request.recv(2, socket.MSG_WAITALL)
            if start == shard_rpc.UPLOAD:
                has_hung.set()
            if has_hung.is_set() and start in NEED_THE_SHARD:
                hanging.append(start[1])
                while self.request.recv(65536):
                    pass
                return
            host, port = node.tcp.split(":")
            with contextlib.suppress(ConnectionError), socket.create_connection((host, int(port))) as target:
                target.sendall(start)
                peers = {self.request: target, target: self.request}
                while data := (ready := select.select(list(peers), [], [])[0][0]).recv(65536):
                    peers[ready].sendall(data)

    with socketserver.ThreadingTCPServer((pc.LOOPBACK, 0), Relay) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"{pc.LOOPBACK}:{server.server_address[1]}", hanging
        server.shutdown()


class HiddenErrors(unittest.TestCase):
    def test_a_copy_that_opens_without_its_files_is_loaded_again(self) -> None:
        if scenario.REAL:
            self.skipTest("only the fault sweep can fail this call of a real node")
        with scenario.Cluster(size=1).form() as cluster:
            (node,) = cluster.join_data(1, kit.index_settings("inmem"))
            kit.fill(cluster, "db")
            directory, expected = kit.back_up(cluster), kit.values_of(cluster, "db")
            kit.kill_at(cluster, "finish", "before", *restore_as("resumed", directory))
            for name in ("uploaded", "resumed"):
                disk_kit.miss_files_once(node)
                cluster.must(*restore_as(name, directory))
                self.assertEqual(kit.values_of(cluster, name), expected, name)

    def test_a_node_that_hangs_after_an_upload_is_named_within_two_minutes(self) -> None:
        with scenario.Cluster(size=1).form() as cluster:
            (node,) = cluster.join_data(1, kit.index_settings("inmem"))
            kit.fill(cluster, "db")
            directory = kit.back_up(cluster)
            with hanging_after_an_upload(node) as (address, hanging):
                cluster.write_command("UpdateDataNode", ID=cluster.node_id(node), HTTPAddr=node.http, TCPAddr=address)
                done = cluster.ctl("restore", "-skip-errors", *restore_as("copy", directory)[1:], timeout=120)
            self.assertEqual(done.returncode, 1)
            self.assertRegex(done.stderr, f"{address}.*hung.*restore -abort 1")
            self.assertNotIn(shard_rpc.REMOVE_SHARD, hanging)


class Interrupted(unittest.TestCase):
    def check_is_absent(self, cluster: scenario.Cluster, name: str) -> None:
        self.assertNotIn(name, kit.database_names(cluster))
        self.assertEqual([node.name for node in cluster.data if node.alive() and name in node.databases()], [])

    def kill_between_copies(self, cluster: scenario.Cluster, *words: str) -> None:
        """Kills the tool when a node shows the first of its new copies."""
        known = set(cluster.data[0].shards())
        with kit.intercepted(cluster, lambda *_: None, *words) as tool:
            pc.wait_for("a copy appears", lambda: set(cluster.data[0].shards()) - known, 60, 0.001)
            tool.kill()
            self.assertEqual(tool.wait(), -9)

    def test_a_kill_at_each_step(self) -> None:
        for index in ("inmem", "tsi1") if scenario.REAL else ("inmem",):
            with self.subTest(index), scenario.Cluster(size=1).form() as cluster:
                cluster.join_data(2, kit.index_settings(index))
                kit.fill(cluster, "db", days=20)
                self.check_kills(cluster, kit.back_up(cluster))

    def check_kills(self, cluster: scenario.Cluster, directory: str) -> None:
        expected = kit.values_of(cluster, "db")
        steps = {"unbegun": ("begin", "before"), "begun": ("begin", "after"), "planned": ("plan", "after"),
                 "loaded": ("finish", "before"), "abandoned": ("finish", "before")}
        for name, (step, moment) in steps.items():
            kit.kill_at(cluster, step, moment, *restore_as(name, directory))
            self.check_is_absent(cluster, name)
        self.kill_between_copies(cluster, *restore_as("loading", directory))
        self.check_is_absent(cluster, "loading")
        kit.kill_at(cluster, "finish", "after", *restore_as("finished", directory))
        self.assertEqual(kit.values_of(cluster, "finished"), expected)

        ids = {restore["databases"][0]: str(restore["id"]) for restore in kit.open_restores(cluster)}
        self.assertEqual(set(ids), {"begun", "planned", "loaded", "abandoned", "loading"})
        with self.assertRaisesRegex(data_node.RequestError, "is being restored"):
            cluster.data[0].query("CREATE DATABASE loaded")
        other = cluster.ctl("restore", "-y", "-newrf", "1", "-db", "db", "-newdb", "loaded", directory)
        self.assertIn(f"restore -abort {ids['loaded']}", other.stderr)
        cluster.nodes[0].kill()
        cluster.nodes[0].start()
        pc.wait_for("health names the open restores",
                    lambda: cluster.ctl("health").stdout.count("was left open") == len(ids), 30, 0.3)
        self.assertIn("it reserves database loading", cluster.ctl("health").stdout)

        kit.kill_at(cluster, "abort", "before", "restore", "-y", "-abort", ids["abandoned"])
        for name in ("unbegun", "begun", "planned", "loaded", "loading"):
            result = json.loads(cluster.must(*restore_as(name, directory)))
            self.assertEqual(kit.values_of(cluster, name), expected, name)
            if name == "loaded":
                self.assertEqual(result["kept_copies"], 2 * result["shards"])
            if scenario.REAL:
                self.assertEqual(kit.query_results(cluster.data[1], name), kit.query_results(cluster.data[1], "db"))
        cluster.must("restore", "-y", "-abort", ids["abandoned"])
        self.assertEqual((kit.open_restores(cluster), kit.unowned_copies(cluster)), ([], set()))
        self.assertNotIn("left open", cluster.ctl("health").stdout)
        cluster.create_database("abandoned")

    def test_a_lost_node_a_lost_leader_and_a_second_process(self) -> None:
        with scenario.Cluster(settings=scenario.harness.QUICK).form() as cluster:
            nodes = cluster.join_data(3, kit.index_settings("inmem"))
            kit.fill(cluster, "db")
            directory, expected = kit.back_up(cluster), kit.values_of(cluster, "db")

            def lose_an_owner(step: str, moment: str, _: "subprocess.Popen[str]") -> None:
                if (step, moment) == ("plan", "after"):
                    owner = cluster.leader().get_json("/restores?id=1")["shards"][0]["owners"][0]
                    nodes.sort(key=lambda node: cluster.node_id(node) == owner)
                    nodes[2].kill()
            with kit.intercepted(cluster, lose_an_owner, *restore_as("copy", directory)) as tool:
                _, errors = tool.communicate(timeout=120)
            self.assertEqual(tool.returncode, 1)
            self.assertRegex(errors, f"{nodes[2].tcp}.*restore -abort 1")
            self.check_is_absent(cluster, "copy")
            cluster.must(*restore_as("copy", directory))
            self.assertEqual(kit.values_of(cluster, "copy"), expected)

            def overtake(step: str, moment: str, _: "subprocess.Popen[str]") -> None:
                if (step, moment) == ("plan", "after"):
                    cluster.must(*restore_as("twice", directory))
                    nodes[0].write("twice", f"m v=1 {scenario.START}", consistency="all")
            with kit.intercepted(cluster, overtake, *restore_as("twice", directory)) as tool:
                _, errors = tool.communicate(timeout=120)
            self.assertIn("is not open", errors)
            self.assertEqual(len(kit.values_of(cluster, "twice")), len(expected) + 1)

            leader = cluster.leader()

            def lose_the_leader(step: str, moment: str, _: "subprocess.Popen[str]") -> None:
                if (step, moment) == ("finish", "after"):
                    leader.kill()
                    raise ConnectionAbortedError("the response is lost with the leader")
            with kit.intercepted(cluster, lose_the_leader, *restore_as("failover", directory)) as tool:
                _, errors = tool.communicate(timeout=120)
            self.assertEqual(tool.returncode, 0, errors)
            self.assertEqual(kit.values_of(cluster, "failover"), expected)

    def test_other_databases_keep_taking_writes(self) -> None:
        with scenario.Cluster(size=1).form() as cluster:
            (node,) = cluster.join_data(1, kit.index_settings("inmem"))
            kit.fill(cluster, "db", days=4, hosts=100, times=100)
            directory = kit.back_up(cluster)
            cluster.create_database("live", shard_duration="1h")
            waits: list[float] = []
            with kit.intercepted(cluster, lambda *_: None, *restore_as("copy", directory)) as tool:
                while tool.poll() is None:  # Each write makes the node create a shard.
                    began = time.monotonic()
                    node.write("live", f"m v=1 {scenario.START + len(waits) * shard_load.DAY}")
                    waits.append(time.monotonic() - began)
                self.assertEqual(tool.returncode, 0, tool.communicate()[1])
            print(f"{len(waits)} writes during the restore; the longest took {max(waits):.2f} s")
            self.assertEqual(node.count("live"), len(waits))
            self.assertEqual(kit.values_of(cluster, "copy"), kit.values_of(cluster, "db"))


if __name__ == "__main__":
    scenario.main()

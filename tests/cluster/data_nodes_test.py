#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Data nodes live on the cluster: they join, write, outlive the leader, lose their list, are replaced and leave."""
import http.server
import json
import os
import shutil
import socket
import struct
import threading
import unittest

import harness
import process_cluster as pc
import wire
from data_node import Settings
from fake_data_node import FakeDataNode

DAY = 86400 * 10**9
AT = 1_700_000_000 * 10**9


class World(harness.Cluster):
    """Three metadata servers, and data nodes on hosts of their own: 127.0.2.1, 127.0.2.2, .."""

    def __init__(self, size=3):
        super().__init__(size=size, settings=harness.QUICK)
        self.data = []

    def new_data(self, host=None, announce="3s", flags=()):
        host = host or "127.0.2.%d" % (len(self.data) + 1)
        node = FakeDataNode(harness.BIN, os.path.join(self.root, "data%d" % (len(self.data) + 1)),
                            Settings(host=host, announce_interval=announce), flags=flags).start()
        self.data.append(node)
        return node

    def add_data(self, node):
        return self.must("add-data", node.tcp)

    def must(self, *words):
        done = self.ctl(*words, bind=self.running()[0].http)
        if done.returncode != 0:
            raise pc.ClusterError("%s: %s %s" % (" ".join(words), done.stdout, done.stderr))
        return done.stdout

    def running(self):
        return [n for n in self.nodes if n.alive()]

    def run_command(self, kind, **body):
        answer = wire.decode_response(pc.Writer(self.running()).write(wire.encode_command(wire.command(kind, **body))))
        if answer.get("Error") is not None:
            raise pc.ClusterError("%s: %s" % (kind, answer["Error"]))
        return answer["Index"]

    def create(self, database, copies):
        index = self.run_command("CreateDatabase", Name=database)
        index = self.run_command("CreateRetentionPolicy", Database=database, RetentionPolicy={
            "Name": "rp", "Duration": 0, "ShardGroupDuration": DAY, "ReplicaN": copies})
        for node in self.data:
            if node.saved_meta_servers():
                pc.wait_for("%s sees %s" % (node.tcp, database), lambda n=node: n.index() >= index)

    def form_with_two(self, copies):
        """The cluster with two data nodes, and a database "db" that keeps so many copies."""
        self.form().place_as_the_reference()
        nodes = [self.new_data() for _ in range(2)]
        for node in nodes:
            self.add_data(node)
        self.create("db", copies)
        return nodes

    def listed(self):
        return {n["TCPAddr"]: n["ID"] for n in harness.state_of(self.running()[0])["DataNodes"]}

    def __exit__(self, kind, *rest):
        for node in self.data:
            node.kill()
        super().__exit__(kind, *rest)


class ShownShards(unittest.TestCase):
    def test_at_the_ends_of_time(self):
        """What expires after 2262 does so then, and the first group of all starts in 1677."""
        with World(size=1) as cluster:
            cluster.form()
            cluster.run_command("CreateDataNode", HTTPAddr="127.0.0.1:2", TCPAddr="127.0.0.1:1")
            cluster.run_command("CreateDatabase", Name="d")
            cluster.run_command("CreateRetentionPolicy", Database="d", RetentionPolicy={
                "Name": "rp", "Duration": 100000 * DAY, "ShardGroupDuration": DAY, "ReplicaN": 1})
            cluster.run_command("CreateRetentionPolicy", Database="d", RetentionPolicy={
                "Name": "for-ever", "Duration": 0, "ShardGroupDuration": DAY, "ReplicaN": 1})
            for policy, timestamp in (("rp", AT), ("for-ever", -2**63 + 2)):
                cluster.run_command("CreateShardGroup", Database="d", Policy=policy, Timestamp=timestamp)
            rows = [line.split() for line in cluster.must("show-shards").splitlines() if " d " in line]
            times = {tuple(word for word in row if word[4:5] == "-" and word[-1:] == "Z") for row in rows}
            self.assertIn(("2023-11-14T00:00:00Z", "2023-11-15T00:00:00Z", "2297-08-30T00:00:00Z"), times)
            self.assertIn("1677-09-21T00:12:43Z", {row[0] for row in times})


class StandIn:
    """One metadata server that knows no data node: it answers the first poll at once, and the next ones when it is told."""

    def __init__(self):
        self.asked, self.answer_now = threading.Event(), threading.Event()
        outer = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                if not self.path.endswith("index=0"):
                    outer.asked.set()
                    outer.answer_now.wait(20)
                body = wire.encode("Data", {
                    "Term": 1, "Index": 5, "ClusterID": 1, "MaxNodeID": 1, "MaxShardGroupID": 0, "MaxShardID": 0,
                    "MetaNodes": [{"ID": 1, "Addr": outer.address, "TCPAddr": "r:1"}]})
                self.send_response(200)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

            def log_message(self, *_):
                pass

        self.server = http.server.ThreadingHTTPServer((pc.LOOPBACK, 0), Handler)
        self.server.daemon_threads = True
        self.address = "%s:%d" % self.server.server_address
        self.thread = threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.answer_now.set()
        self.server.shutdown()
        self.thread.join()
        self.server.server_close()


def owners(group):
    return [s["Owners"] for s in group["Shards"]]


class DataNodes(unittest.TestCase):
    def test_two_join_write_and_outlive_the_leader(self):
        with World() as cluster:
            cluster.form()
            first, second = cluster.new_data(announce="300ms", flags=["-lease"]), cluster.new_data(announce="300ms")
            self.assertEqual(first.status()["nodeStatus"], "disjoined")
            for node in (first, second):
                cluster.add_data(node)
                self.assertEqual(node.status()["nodeStatus"], "joined")
                self.assertEqual(sorted(node.saved_meta_servers()), sorted(n.http for n in cluster.nodes))
            cluster.create("db", 2)
            group = first.fill_group("db", "rp", AT)
            self.assertEqual(sorted(owners(group)[0]), sorted([first.node_id(), second.node_id()]))
            pc.wait_for("the lease is granted", lambda: any(status == 200 for status, _ in first.state()["leases"]))
            pc.wait_for("both are announced", lambda: all(
                n["version"] for n in cluster.nodes[0].get_json("/show-cluster")["data"]))
            leader = cluster.leader()
            leader.kill()
            for i, node in enumerate((first, second)):
                self.assertTrue(node.fill_group("db", "rp", AT + (i + 1) * DAY)["Shards"])
            pc.wait_for("each sees the other's group", lambda: first.find_group("db", "rp", AT + 2 * DAY)
                        and second.find_group("db", "rp", AT + DAY))
            leader.start()   # Leases are asked of the first server only, which may be this one.
            leases = len(first.state()["leases"])
            pc.wait_for("leases go on", lambda: 200 in [status for status, _ in first.state()["leases"][leases:]], 40)

    def test_who_leaves_is_no_ghost(self):
        self.leave_one_of_two(None)

    def test_who_leaves_a_shared_host_is_no_ghost(self):
        self.leave_one_of_two(pc.LOOPBACK)

    def leave_one_of_two(self, host):
        with World() as cluster:
            cluster.form()
            stays, leaves = cluster.new_data(host), cluster.new_data(host)
            for node in (stays, leaves):
                cluster.add_data(node)
            cluster.create("db", 2)
            stays.fill_group("db", "rp", AT)
            leaves.fill_group("db", "rp", AT)
            self.assertTrue(leaves.stored_shards())
            cluster.must("remove-data", leaves.tcp)
            pc.wait_for("it has left", leaves.has_left)
            self.assertEqual(leaves.stored_shards(), [])
            self.assertEqual(list(cluster.listed()), [stays.tcp])
            # A change ends every poll; the one that it left outstanding must not end well.
            index = cluster.run_command("CreateDatabase", Name="later")
            pc.wait_for("the other sees it", lambda: stays.index() >= index)
            pc.wait_for("no poll of it is open", lambda: not leaves.state()["is_polling"])
            self.assertEqual(leaves.saved_meta_servers(), [])
            self.assertEqual(leaves.status()["metaAddrs"], None)

    def test_what_is_no_request_ends_the_connection(self):
        with World(size=0) as cluster:
            node = cluster.new_data()
            listed = wire.ld(1, b"{}")
            for sent, wanted in ((b"\x02\x25", b"\x26" + struct.pack(">q", len(listed)) + listed),
                                 (b"\x02\x23" + struct.pack(">q", 2) + b"\x08\x07",
                                  b"\x24" + struct.pack(">q", 17) + wire.ld(1, b"shard not found")),
                                 (b"\x02\x2b" + struct.pack(">q", 2) + b"\x08\x07", b"\x2c" + bytes(8)),
                                 (b"\x02\x1f" + struct.pack(">q", 2) + b"\x08\x07", b""),
                                 (b"\x02\x23" + struct.pack(">q", -1), b""), (b"\x02\x63" + bytes(8), b"")):
                host, port = node.tcp.rsplit(":", 1)
                with socket.create_connection((host, int(port)), 10) as sock:
                    got = b""
                    try:
                        for at in range(len(sent)):
                            sock.sendall(sent[at:at + 1])
                        while more := sock.recv(100):
                            got += more
                    except (ConnectionResetError, BrokenPipeError):
                        pass   # It hung up before it had heard all.
                self.assertEqual(got, wanted, sent)
            self.assertEqual(node.state()["purged"], [7])

    def test_a_good_answer_to_the_poll_left_outstanding_makes_a_ghost(self):
        """The fake does what real ones do, so that the test above proves something."""
        with World(size=0) as cluster, StandIn() as server:
            host = "127.0.2.1"
            os.makedirs(os.path.join(cluster.root, "data1", "meta"))
            with open(os.path.join(cluster.root, "data1", "meta", "client.json"), "w", encoding="utf-8") as f:
                json.dump({"MetaServers": [server.address]}, f)
            node = cluster.new_data(host)
            self.assertTrue(server.asked.wait(10))
            with socket.create_connection((host, int(node.tcp.split(":")[1])), 20) as sock:
                sock.sendall(b"\x02\x29")
                self.assertEqual(sock.recv(1), b"\x2a")
                pc.wait_for("it has left", node.has_left)
            self.assertEqual(node.saved_meta_servers(), [])
            server.answer_now.set()
            pc.wait_for("it is back", lambda: node.saved_meta_servers() == [server.address])
            self.assertEqual(node.node_id(), 0)

    def test_lost_list_and_replacement(self):
        with World() as cluster:
            cluster.form()
            node = cluster.new_data()
            cluster.add_data(node)
            known = node.node_id()
            node.kill()
            os.remove(node.client_file)
            node.start()
            self.assertEqual(node.status()["nodeStatus"], "disjoined")
            cluster.add_data(node)
            self.assertEqual(node.node_id(), known)
            self.assertEqual(node.status()["nodeStatus"], "joined")
            node.kill()
            node.start()   # with its list it needs nobody
            pc.wait_for("it is back", lambda: node.status()["nodeStatus"] == "joined")
            cluster.create("db", 1)
            node.fill_group("db", "rp", AT)
            heir = cluster.new_data()
            node.kill()
            heir.take_files(node.data_dir)
            cluster.must("update-data", node.tcp, heir.tcp)
            self.assertEqual(heir.node_id(), known)
            self.assertEqual(cluster.listed(), {heir.tcp: known})
            self.assertTrue(heir.fill_group("db", "rp", AT)["Shards"])

    def test_added_again_right_after_it_was_removed_by_force(self):
        with World() as cluster:
            cluster.form()
            node = cluster.new_data()
            cluster.add_data(node)
            former = node.node_id()
            cluster.must("remove-data", "-force", node.tcp)
            cluster.add_data(node)   # which believes to be one still
            self.assertEqual(list(cluster.listed()), [node.tcp])
            self.assertNotEqual(cluster.listed()[node.tcp], former)

    def test_copies_and_last_copies(self):
        with World() as cluster:
            source, target = cluster.form_with_two(copies=1)
            for node in (source, target):
                node.fill_group("db", "rp", AT)
            (shard,), (other,) = source.stored_shards(), target.stored_shards()
            bind = cluster.nodes[0].http
            refused = pc.request(cluster.leader().http, "POST", "/remove-data", "addr=" + source.tcp,
                                 {"Content-Type": "application/x-www-form-urlencoded"}, 30)
            self.assertEqual(refused[0], 409, refused)
            self.assertIn(str(shard), refused[2].decode())
            self.assertIn(source.tcp, cluster.listed())
            # A source that has nothing ends the stream as if that were all.
            database = os.path.join(source.data_dir, "db")
            source.kill()
            saved = shutil.move(database, os.path.join(cluster.root, "saved"))
            source.start()
            self.assertNotEqual(cluster.ctl("copy-shard", source.tcp, target.tcp, str(shard), bind=bind).returncode, 0)
            self.assertEqual(self.owners_of(cluster, shard), [source.node_id()])
            source.kill()
            shutil.rmtree(database, ignore_errors=True)
            shutil.move(saved, database)
            source.start()
            cluster.must("copy-shard", source.tcp, target.tcp, str(shard))
            self.assertEqual(target.stored_shards(), sorted([shard, other]))
            self.assertEqual(sorted(self.owners_of(cluster, shard)), sorted([source.node_id(), target.node_id()]))
            cluster.must("remove-data", source.tcp)
            self.assertEqual(self.owners_of(cluster, shard), [target.node_id()])
            self.assertEqual(list(cluster.listed()), [target.tcp])
            # Nobody else owns anything of these groups now, so that they would end with the node.
            cluster.add_data(cluster.new_data())
            refused = cluster.ctl("remove-data", target.tcp, bind=bind)
            self.assertEqual(refused.returncode, 1)
            self.assertIn("the only copy of shards %d, %d" % tuple(sorted([shard, other])), refused.stderr)
            self.assertEqual(target.stored_shards(), sorted([shard, other]))

    def test_a_node_that_lost_its_files_takes_no_second_place(self):
        with World() as cluster:
            first, second = cluster.form_with_two(copies=1)
            second.kill()
            shutil.rmtree(second.data_dir)
            os.makedirs(second.data_dir)
            second.start()
            refused = cluster.ctl("update-data", first.tcp, second.tcp, bind=cluster.leader().http)
            self.assertEqual(refused.returncode, 1)
            self.assertIn(second.tcp + " is already part of cluster", refused.stderr)
            self.assertEqual(len(cluster.listed()), 2)

    def test_only_copies_that_are_there_count(self):
        with World() as cluster:
            holders = cluster.form_with_two(copies=2)
            holders[0].fill_group("db", "rp", AT)
            (shard,) = holders[0].stored_shards()
            self.assertEqual(holders[1].stored_shards(), [shard])
            bind = cluster.nodes[0].http
            holders[1].kill()
            for command in (["remove-data", holders[0].tcp], ["remove-shard", holders[0].tcp, str(shard)]):
                refused = cluster.ctl(*command, bind=bind)
                self.assertEqual(refused.returncode, 1, command)
                self.assertRegex(refused.stderr, "(only|last) copy of shard %d" % shard)
                self.assertEqual(cluster.ctl(command[0], "-dry-run", *command[1:], bind=bind).returncode, 1, command)
            self.assertEqual(holders[0].stored_shards(), [shard])
            holders[1].start()
            cluster.must("remove-data", holders[0].tcp)

    def test_what_was_never_written_holds_no_node_back(self):
        with World() as cluster:
            nodes = cluster.form_with_two(copies=1)
            cluster.run_command("CreateShardGroup", Database="db", Policy="rp", Timestamp=AT)
            self.assertIn(nodes[0].tcp, cluster.must("show-shards"))
            cluster.must("remove-data", nodes[0].tcp)

    @staticmethod
    def owners_of(cluster, shard):
        database = next(d for d in harness.state_of(cluster.leader())["Databases"] if d["Name"] == "db")
        policy = next(p for p in database["RetentionPolicies"] if p["Name"] == "rp")
        return next(s["Owners"] for g in policy["ShardGroups"] for s in g["Shards"] if s["ID"] == shard)


if __name__ == "__main__":
    harness.main()

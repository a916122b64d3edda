#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""M-09 to M-15: the replicated metadata service, as those see it who ask it over HTTP."""
import glob
import http.client
import os
import re
import random
import sys
import threading
import time
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "cluster"))

import command_ids  # noqa: E402
import harness  # noqa: E402
import process_cluster as pc  # noqa: E402
import wire  # noqa: E402

SNAPSHOTS = dict(harness.QUICK, **{"snapshot-log-bytes": 65536})


def body_of(node):
    """The bytes of the whole metadata."""
    status, headers, body = pc.request(node.http, "GET", "/?index=0")
    if status != 200 or headers["Content-Type"] != "application/octet-stream":
        raise pc.ClusterError("%s answered %d %s" % (node.http, status, headers))
    return body


def term_in(body):
    return wire.decode("Data", body)["Term"]


def answer_of(node, command):
    status, _, body = node.execute(command)
    if status != 200:
        raise pc.ClusterError("%s answered %d %r" % (node.http, status, body))
    return wire.decode_response(body)


def others(cluster, node):
    return [n for n in cluster.nodes if n is not node]


class HeldPoll(threading.Thread):
    """One GET /?index=N, and when and how it was answered."""

    def __init__(self, node, index, seconds=30):
        super().__init__(daemon=True)
        self.node, self.index, self.seconds = node, index, seconds
        self.status, self.content_type, self.body = None, None, b""
        self.start()

    def run(self):
        try:
            status, headers, self.body = pc.request(self.node.http, "GET", "/?index=%d" % self.index,
                                                    timeout=self.seconds)
            self.status, self.content_type = status, headers["Content-Type"]
        except (OSError, http.client.HTTPException):
            self.status = 0

    def wait(self):
        self.join(self.seconds + 5)
        return self


def let_polls_arrive(node):
    """Each loop of the server takes its requests in turn: these come after the polls."""
    for _ in range(20):
        node.status()


def tcp_peers(port):
    """Established connections to the server at that port."""
    with open("/proc/net/tcp", encoding="ascii") as f:
        lines = [line.split() for line in f.readlines()[1:]]
    ends = [(line[1], line[2]) for line in lines if line[3] == "01"]   # 01: established
    return sum(1 for local, _ in ends if int(local.split(":")[1], 16) == port)


def waiters(node):
    """Polls that the server holds, by its own word."""
    text = pc.request(node.http, "GET", "/metrics")[2].decode()
    return int(re.search(r"^almanac_waiters (\d+)", text, re.M).group(1))


class M09(unittest.TestCase):
    """Strongly consistent before available; servers talk TCP to each other, clients HTTP to them."""

    def test_a_minority_says_nothing_new_and_the_majority_goes_on(self):
        with harness.Cluster(settings=harness.QUICK) as cluster:
            cluster.form()
            cluster.write_one("d1")
            cluster.wait_equal()
            self.assertEqual(len({body_of(n) for n in cluster.nodes}), 1)
            for node in cluster.nodes:
                self.assertGreater(tcp_peers(int(node.raft.split(":")[1])), 0, "nobody talks to %s" % node.raft)
            old = cluster.leader()
            for node in others(cluster, old):
                node.pause()
            try:
                pc.wait_for("it has no leader any more", lambda: old.status()["leader"] == "", 10)
                self.assertEqual(old.execute(harness.create("d-lost"))[0], 503)
                self.assertEqual(pc.request(old.http, "GET", "/?index=0&consistent=true")[0], 503)
                self.assertNotIn("d-lost", harness.names_in(wire.decode_state(body_of(old))))
            finally:
                for node in others(cluster, old):
                    node.resume()
            cluster.write_one("d2")
            old = cluster.leader()
            old.pause()
            try:
                cluster.leader(among=others(cluster, old))
                cluster.write_one("d3", among=others(cluster, old))
            finally:
                old.resume()
            cluster.check_whole(acknowledged=["d1", "d2", "d3"])


class M10(unittest.TestCase):
    """HTTP first, then the others, then Raft, then a leader; and never all of the others."""

    def test_http_is_open_before_there_is_a_group_and_a_quorum_is_enough_to_join(self):
        with harness.Cluster() as cluster:
            cluster.form()
            cluster.write_one("d1")
            down = others(cluster, cluster.leader())[0]
            down.kill()
            late = cluster.add_node("late").start()
            self.assertEqual((late.status()["leader"], late.status()["peers"]), ("", None))
            cluster.add_meta(late, bind=cluster.leader(among=[n for n in cluster.nodes if n not in (down, late)]).http)
            up = [n for n in cluster.nodes if n is not down]
            cluster.check_whole(among=up, acknowledged=["d1"])
            down.start()
            cluster.check_whole(acknowledged=["d1"])

    def test_a_quorum_is_enough_to_restart(self):
        with harness.Cluster() as cluster:
            cluster.form()
            cluster.write_one("d1")
            for node in cluster.nodes:
                node.kill()
            up = cluster.nodes[:2]
            up[0].start()   # alone: HTTP is there, a leader is not
            self.assertEqual(up[0].status()["leader"], "")
            self.assertEqual(up[0].execute(harness.create("d-alone"))[0], 503)
            up[1].start()
            cluster.leader(among=up)
            cluster.write_one("d2", among=up)
            state = cluster.check_whole(among=up, acknowledged=["d1", "d2"])
            self.assertNotIn("d-alone", harness.names_in(state))


class M10JoinPeers(unittest.TestCase):
    """[meta] join: waits for those that it names, and one of them is enough."""

    def test_one_seed_is_enough(self):
        with harness.Cluster(size=1) as cluster:
            founder = cluster.nodes[0]
            # Most of the list is down, so that these two don't found a cluster by themselves before the operator does.
            nobody = ["%s:%d" % (pc.LOOPBACK, pc.free_port()) for _ in range(3)]
            late = cluster.add_node("late", settings={"join": nobody + [founder.http]})
            late.start()   # its HTTP service answers, while nobody that it is told to join is there
            self.assertFalse(late.status()["leader"])
            founder.start()
            cluster.add_meta(founder)
            cluster.write_one("d1", among=[founder])
            pc.wait_for("it has joined by the one seed that is up", lambda: len(late.status()["peers"] or []) == 2, 40)
            cluster.check_whole(acknowledged=["d1"])


class M11(unittest.TestCase):
    """A follower sends to the leader, and to nobody else."""

    def test_the_redirect_keeps_path_query_and_body(self):
        with harness.Cluster() as cluster:
            cluster.form()
            leader = cluster.leader()
            # Metadata may name any server as a meta node; redirects don't go by it.
            stranger = wire.encode_command(wire.command("CreateMetaNode", HTTPAddr="stranger.example:8091",
                                                        TCPAddr="stranger.example:8089", Rand=1))
            self.assertIn("Index", answer_of(leader, stranger))
            # Not even where they give the leader's own Raft address another HTTP address.
            impostor = wire.encode_command(wire.command("SetMetaNode", HTTPAddr="impostor.example:8091",
                                                        TCPAddr=leader.raft, Rand=1))
            self.assertIn("Index", answer_of(leader, impostor))
            cluster.wait_equal()
            for number, node in enumerate(others(cluster, leader)):
                command = harness.create("d%d" % number)
                status, headers, _ = pc.request(node.http, "POST", "/execute?pretty=true&x=%2F", command)
                self.assertEqual(status, 307)
                self.assertEqual(headers["Location"], "http://%s/execute?pretty=true&x=%%2F" % leader.http)
                host, target = headers["Location"][len("http://"):].split("/", 1)
                status, _, body = pc.request(host, "POST", "/" + target, command)
                self.assertEqual(status, 200)
                self.assertIn("Index", wire.decode_response(body))
            cluster.check_whole(acknowledged=["d0", "d1"])

    def test_without_a_leader_it_says_so(self):
        with harness.Cluster(settings=harness.QUICK) as cluster:
            cluster.form()
            left = others(cluster, cluster.leader())[0]
            for node in others(cluster, left):
                node.kill()
            pc.wait_for("it has no leader any more", lambda: left.status()["leader"] == "", 10)
            status, headers, _ = left.execute(harness.create("d"))
            self.assertEqual(status, 503)
            self.assertIsNone(headers["Location"])


class M12(unittest.TestCase):
    """POST /execute: one log entry, applied once committed, answered with the index or the error."""

    def test_a_command_is_an_entry_and_garbage_is_none(self):
        with harness.Cluster() as cluster:
            cluster.form()
            leader = cluster.leader()
            before = cluster.wait_equal()
            answer = answer_of(leader, harness.create("d"))
            self.assertEqual(answer["Index"], before["index"] + 1)
            refused = answer_of(leader, wire.encode_command(wire.command("DropUser", Name="nobody")))
            self.assertEqual(refused["Error"], "user not found")
            after = cluster.wait_equal()
            self.assertEqual((after["index"], after["applied"]), (before["index"] + 2, before["applied"] + 2))
            garbage = [b"", b"\x00", b"\xff" * 50, wire.vi(1, 99), wire.vi(1, 3), wire.vi(1, 1000),
                       wire.ld(103, b"\x0a\x05ab") + wire.vi(1, 3), wire.ld(103, b"") + wire.vi(1, 3)]
            garbage += [random.randbytes(random.randrange(1, 60)) + b"\x07" for _ in range(100)]
            for body in garbage:
                self.assertEqual(leader.execute(body)[0], 400, body)
            self.assertEqual(cluster.wait_equal()["applied"], after["applied"])
            cluster.check_whole(acknowledged=["d"])

    def test_a_retry_under_one_command_id_is_answered_and_not_repeated(self):
        with harness.Cluster(settings=harness.QUICK) as cluster:
            cluster.form()
            client = command_ids.Client(cluster.nodes, seed=harness.SEED)
            command = client.next_command(command_ids.create_user("u"))
            first = client.deliver(command)
            leader = cluster.leader()
            leader.kill()
            self.assertEqual(client.deliver(command), first)
            leader.start()
            self.assertEqual(command_ids.index_of(cluster.leader()), first["Index"])
            cluster.check_whole(acknowledged=["u"])


class M13(unittest.TestCase):
    """Apply: term and index are the entry's, all waiters wake, and the replicas are equal byte for byte."""

    def test_replicas_are_equal_and_every_waiter_wakes(self):
        with harness.Cluster() as cluster:
            cluster.form()
            leader = cluster.leader()
            node = wire.encode_command(wire.command("CreateDataNode", HTTPAddr="d:8086", TCPAddr="d:8088"))
            group = wire.encode_command(wire.command("CreateShardGroup", Database="d", Policy="autogen",
                                                     Timestamp=1_600_000_000_000_000_000))
            for command in (node, harness.create("d"), group):
                self.assertIn("Index", answer_of(leader, command))
            index = cluster.wait_equal()["index"]
            polls = [HeldPoll(n, index) for n in cluster.nodes for _ in range(20)]
            for n in cluster.nodes:
                let_polls_arrive(n)
            self.assertEqual([p.status for p in polls if p.status is not None], [])
            # The time of the deletion is in the entry: no replica looks at its own clock.
            delete = wire.encode_command(wire.command("DeleteShardGroup", Database="d", Policy="autogen", ShardGroupID=1))
            answer = answer_of(leader, delete)
            bodies = {p.wait().body for p in polls}
            self.assertEqual({p.status for p in polls}, {200})
            self.assertEqual(len(bodies), 1)
            body = bodies.pop()
            state = wire.decode_state(body)
            self.assertEqual(state["Index"], answer["Index"])
            self.assertEqual(answer["Index"], index + 1)
            self.assertNotEqual(state["Databases"][0]["RetentionPolicies"][0]["ShardGroups"][0]["DeletedAt"], 0)
            self.assertEqual(term_in(body), leader.state()["term"])
            self.assertEqual(len({(s["public_digest"], s["digest"]) for s in (n.state() for n in cluster.nodes)}), 1)


class M14(unittest.TestCase):
    """On start the latest snapshot, then the log; and a snapshot from the leader wakes waiters too."""

    def write(self, nodes, label, count):
        writer = pc.Writer(nodes)
        for i in range(count):
            writer.write(harness.create("%s-%d-%s" % (label, i, "x" * 200)))
        return writer

    def test_restart_from_snapshot_and_log(self):
        with harness.Cluster(size=1, settings=SNAPSHOTS) as cluster:
            node = cluster.form().nodes[0]
            self.write([node], "a", 500)
            pc.wait_for("a snapshot is written", lambda: any(
                not s.endswith("-1.snap") for s in glob.glob(os.path.join(node.dir, "raft", "snapshots", "*.snap"))))
            self.write([node], "b", 20)
            body, state = body_of(node), node.state()
            node.kill()
            node.start()
            cluster.leader()
            self.assertEqual(body_of(node), body)
            self.assertEqual(node.state()["public_digest"], state["public_digest"])
            # A foundation is one, too: at log index 1.
            self.assertGreater(max(self.logged(node, r'"Restored a snapshot" log_index=(\d+)')), 100)

    @staticmethod
    def held(node):
        """(index, polls) of twenty polls that the server holds; None where it has had an answer."""
        index = node.state()["index"]
        polls = [HeldPoll(node, index, 30) for _ in range(20)]
        let_polls_arrive(node)
        return (index, polls) if all(p.status is None for p in polls) else None

    def test_an_installed_snapshot_wakes_waiters(self):
        with harness.Cluster(settings=SNAPSHOTS) as cluster:
            cluster.form()
            cluster.wait_equal()
            late = others(cluster, cluster.leader())[0]
            rest = others(cluster, late)
            late.kill()
            self.write(rest, "a", 500)
            for node in rest:
                node.kill()
            late.start()   # alone, with the state of then
            # It may still be applying what its log has when it is asked first.
            index, polls = pc.wait_for("polls are held", lambda: self.held(late))
            for node in rest:
                node.start(wait=False)
            for poll in polls:
                self.assertEqual(poll.wait().status, 200)
                self.assertGreater(wire.decode_state(poll.body)["Index"], index)
            # It joined by one, too.
            self.assertGreater(max(self.logged(late, r'"snapshot received" from=\d+ index=(\d+)')), 100)
            cluster.check_whole()

    @staticmethod
    def logged(node, pattern):
        return [int(number) for number in re.findall(pattern, node.tail(1 << 24))]


def peak_kib(node):
    """The most memory that the process ever held."""
    with open("/proc/%d/status" % node.process.pid, encoding="ascii") as f:
        return next(int(line.split()[1]) for line in f if line.startswith("VmHWM"))


class M15(unittest.TestCase):
    """GET /?index=N is held until there is more than N, then brings everything; encoded once for all."""

    def test_held_then_answered_in_full(self):
        with harness.Cluster(size=1) as cluster:
            node = cluster.form().nodes[0]
            cluster.write_one("d1")
            index = node.state()["index"]
            self.assertEqual(HeldPoll(node, index - 1).wait().status, 200)
            poll = HeldPoll(node, index)
            let_polls_arrive(node)
            self.assertIsNone(poll.status)
            cluster.write_one("d2")
            poll.wait()
            self.assertEqual((poll.status, poll.content_type), (200, "application/octet-stream"))
            self.assertEqual(harness.names_in(wire.decode_state(poll.body)), {"d1", "d2"})
            self.assertEqual(poll.body, body_of(node))

    def test_two_hundred_waiters_share_one_encoding(self):
        with harness.Cluster(size=1) as cluster:
            node = cluster.form().nodes[0]
            query = "select " + "x" * 50_000
            answer_of(node, harness.create("d"))
            for i in range(40):
                answer_of(node, wire.encode_command(wire.command("CreateContinuousQuery", Database="d", Name="q%d" % i,
                                                                 Query=query)))
            index, before = node.state()["index"], peak_kib(node)
            polls = [HeldPoll(node, index) for _ in range(200)]
            let_polls_arrive(node)
            cluster.write_one("d2")
            bodies = {p.wait().body for p in polls}
            self.assertEqual({p.status for p in polls}, {200})
            self.assertEqual(len(bodies), 1)
            size_kib = len(bodies.pop()) // 1024
            self.assertGreater(size_kib, 1900)
            self.assertLess(peak_kib(node) - before, 25 * size_kib, "200 answers of %d KiB" % size_kib)

    def test_ends_when_the_client_goes_or_the_server_closes(self):
        with harness.Cluster(size=1) as cluster:
            node = cluster.form().nodes[0]
            index = node.state()["index"]
            self.assertEqual(waiters(node), 0)
            gone = [http.client.HTTPConnection(node.http, timeout=10) for _ in range(50)]
            for connection in gone:
                connection.request("GET", "/?index=%d" % index)
            pc.wait_for("the polls are held", lambda: waiters(node) == 50)
            for connection in gone:
                connection.close()
            pc.wait_for("the server has let go of them", lambda: waiters(node) == 0)
            poll = HeldPoll(node, index)
            let_polls_arrive(node)
            began = time.monotonic()
            node.stop()
            self.assertEqual(poll.wait().status, 500)
            self.assertIn(b"server closed", poll.body)
            self.assertLess(time.monotonic() - began, 5)


if __name__ == "__main__":
    harness.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Data nodes keep working when the first meta server's network or disk fails.

Needs root. The meta servers run in network namespaces without a route out; real data nodes listen on loopback only.
"""
import contextlib
import os
import subprocess
import sys
import time
import unittest

import failover_kit as kit
import scenario
from scenario import data_node, harness, pc

sys.path[:0] = [os.path.join(scenario.ROOT, "tests", "chaos"), os.path.join(scenario.ROOT, "tests", "crash")]

import mounts  # noqa: E402
import network  # noqa: E402

ADMIN, READER = ("admin", "secret"), ("reader", "secret")
#: Go's keep-alive gives up after 30 s and nine probes, which are 15 s or 30 s apart.
VANISHED_SECONDS = pc.Exactly(330)
REAL_HOST = "127.0.0.2"


def route_to_loopback(servers):
    """Lets the servers reach a real node. A leader pauses the continuous queries of a node that it cannot reach."""
    for prefix in ((), *(server.prefix for server in servers)):
        network.run(*prefix, "sysctl", "net.ipv4.conf.all.route_localnet=1")
    for server in servers:
        network.run(*server.prefix, "ip", "route", "add", "table", "local", REAL_HOST, "via", network.BRIDGE_ADDRESS)


def attach(cluster, auth=False):
    """Registers a data node, and then starts it."""
    route_to_loopback(cluster.nodes)
    # The fake connects from the address that it listens on.
    host = REAL_HOST if scenario.REAL else network.BRIDGE_ADDRESS
    node = cluster.new_data(data_node.Settings(host=host, auth=auth))
    command = harness.wire.command("CreateDataNode", HTTPAddr=node.http, TCPAddr=node.tcp)
    pc.Writer(cluster.nodes).write(harness.wire.encode_command(command))
    cluster.wait_equal()
    kit.set_meta_servers(node, kit.order_at(cluster.nodes[0]))
    return node.start()


@contextlib.contextmanager
def networked_cluster():
    with network.Network(3) as net, scenario.Cluster(settings={"allow-insecure": True}) as cluster:
        for at, server in enumerate(cluster.nodes):
            server.hostname, server.prefix = net.address(at), net.prefix(at)
            server.http, server.raft = f"{server.hostname}:8091", f"{server.hostname}:8089"
        yield cluster.form(), net


@contextlib.contextmanager
def frozen(disk):
    """Blocks every write to `disk`. The helper thaws it when its input ends, even if this process is killed."""
    assert os.path.ismount(disk.where)
    script = 'fsfreeze -f "$0" && { echo frozen; cat; fsfreeze -u "$0"; }'
    with subprocess.Popen(["sh", "-c", script, disk.where], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          start_new_session=True) as helper:
        assert helper.stdout.readline() == b"frozen\n"
        yield


def cut_both_ways(net):
    for peer in (1, 2):
        net.cut(0, peer)
        net.cut(peer, 0)


def cut_inbound(net):
    for peer in (1, 2):
        net.cut(peer, 0)


def cut_outbound(net):
    for peer in (1, 2):
        net.cut(0, peer)


def cut_outbound_raft(net):
    """The server still receives the leader's heartbeats, so it believes that it follows."""
    network.run(*net.prefix(0), "ip", "rule", "add", "ipproto", "tcp", "dport", "8089", "blackhole")


class Network(unittest.TestCase):
    def check_cut(self, cut, leader, commands=0):
        with networked_cluster() as (cluster, net):
            attach(cluster)
            kit.prepare(cluster)
            kit.lead_from(cluster, cluster.nodes[leader])
            cut(net)
            writer = pc.Writer(cluster.nodes[1:])
            for _ in range(commands):
                writer.write(harness.create("d"))
            # Until these commands have stalled the server, its data nodes are not affected.
            began, label = time.monotonic(), f"{cut.__name__}_{leader}"
            kit.await_work(cluster.data, began, kit.WORKS_AGAIN, label)
            kit.await_new_first(cluster, began, label)

    def test_the_leader_is_cut_off(self):
        self.check_cut(cut_both_ways, leader=0)

    def test_a_follower_receives_nothing(self):
        self.check_cut(cut_inbound, leader=1)

    def test_a_follower_can_send_nothing(self):
        self.check_cut(cut_outbound, leader=1)

    def test_a_follower_can_send_no_raft_messages(self):
        # The leader stops sending entries once its window of unacknowledged ones is full.
        self.check_cut(cut_outbound_raft, leader=1, commands=300)

    def test_a_dropped_user_loses_access(self):
        with networked_cluster() as (cluster, net):
            node = attach(cluster, auth=True)
            node.query("CREATE USER \"admin\" WITH PASSWORD 'secret' WITH ALL PRIVILEGES")
            node.credentials = ADMIN
            node.query("CREATE USER \"reader\" WITH PASSWORD 'secret' WITH ALL PRIVILEGES")
            node.query("SHOW DATABASES", credentials=READER)
            kit.lead_from(cluster, cluster.nodes[1])
            cut_both_ways(net)
            drop = harness.wire.encode_command(harness.wire.command("DropUser", Name="reader"))
            pc.Writer(cluster.nodes[1:]).write(drop)
            pc.wait_for("the dropped user is refused",
                        lambda: node.request("GET", "/query?q=SHOW+DATABASES", credentials=READER)[0] == 401,
                        kit.WORKS_AGAIN, 0.1)

    def test_a_vanished_machine_holds_a_node_until_tcp_keep_alive_gives_up(self):
        if not scenario.REAL:
            # The fake probes every 60 s, and takes the number of probes from this namespace's settings.
            network.run("sysctl", "net.ipv4.tcp_keepalive_probes=1")
        # Keep-alive does not apply to a request that the machine never acknowledged, which is possible on a busy
        # machine. By default it is sent again for 15 minutes; this makes it 100 s.
        network.run("sysctl", "net.ipv4.tcp_retries2=8")
        with networked_cluster() as (cluster, net):
            node = attach(cluster)
            kit.prepare(cluster)
            headers = pc.request(cluster.nodes[0].http, "GET", "/?index=0", headers=kit.AS_DATA_NODE)[1]
            self.assertEqual(headers["Connection"], "close")
            vanish(cluster, net)
            began = time.monotonic()
            pc.wait_for("the node has a new first server",
                        lambda: node.meta_servers()[0] != cluster.nodes[0].http, VANISHED_SECONDS, 0.5)
            kit.await_work([node], began, VANISHED_SECONDS, "vanished")
            kit.await_queries([node], began, VANISHED_SECONDS + 30, "vanished")

    def test_the_manuals_remedy_for_a_vanished_machine(self):
        with networked_cluster() as (cluster, net):
            node = attach(cluster)
            kit.prepare(cluster)
            vanish(cluster, net)
            first, second, _ = cluster.nodes
            pc.wait_for("another server is first", lambda: kit.order_at(second)[0] != first.http, 20, 0.1)
            began = time.monotonic()
            network.run("ip", "route", "add", "unreachable", first.hostname)
            self.addCleanup(network.run, "ip", "route", "del", "unreachable", first.hostname)
            network.run("ss", "-K", "dst", first.hostname)
            if subprocess.check_output(["ss", "-Htn", "state", "established", "dst", first.hostname]):
                print("this kernel cannot close sockets; restarting the data node instead")
                node.kill()
                node.start()
            kit.await_work([node], began, kit.WORKS_AGAIN, "remedied")
            kit.await_new_first(cluster, began, "remedied")


def vanish(cluster, net):
    """Drops every packet that the first server's machine sends."""
    cut_both_ways(net)
    network.run(*net.prefix(0), "ip", "neigh", "replace", network.BRIDGE_ADDRESS, "lladdr", network.NOBODY,
                "dev", "eth0", "nud", "permanent")
    cluster.nodes[0].kill()


class Disk(unittest.TestCase):
    @contextlib.contextmanager
    def cluster_with_disk(self, leader):
        network.run("ip", "link", "set", "lo", "up")
        with scenario.Cluster() as cluster, contextlib.ExitStack() as stack:
            first = cluster.nodes[0]
            try:
                disk = stack.enter_context(mounts.Ext4(os.path.join(first.root, "disk"), 160, cluster.root))
            except mounts.Unavailable as reason:
                self.skipTest(str(reason))
            stack.callback(first.kill)
            first.dir = os.path.join(disk.where, "meta")
            cluster.form().join_data(1)
            kit.prepare(cluster)
            kit.lead_from(cluster, cluster.nodes[leader])
            yield cluster, disk

    def check_hung(self, leader):
        with self.cluster_with_disk(leader) as (cluster, disk):
            with frozen(disk):
                began = time.monotonic()
                kit.await_work(cluster.data, began, kit.WORKS_AGAIN, f"hung_{leader}")
                kit.await_new_first(cluster, began, f"hung_{leader}")
            pc.wait_for("the server accepts polls again", lambda: "Accepting the polls" in cluster.nodes[0].tail())

    def test_the_leaders_disk_hangs(self):
        self.check_hung(leader=0)

    def test_a_followers_disk_hangs(self):
        self.check_hung(leader=1)

    def test_the_disk_is_full(self):
        with self.cluster_with_disk(leader=0) as (cluster, disk):
            # A rejected command of this size uses up the log's preallocated room and leaves the metadata small.
            ballast = harness.wire.encode_command(harness.wire.command("DropUser", Name="x" * (4 << 20)))
            writer = pc.Writer(cluster.nodes)

            def is_full():
                disk.fill()
                writer.write(ballast)
                return b"disk-full" in pc.request(cluster.nodes[0].http, "GET", "/ready")[2]
            pc.wait_for("the disk is full", is_full, 60)
            began = time.monotonic()
            kit.await_work(cluster.data, began, kit.WORKS_AGAIN, "full")
            kit.await_new_first(cluster, began, "full")


if __name__ == "__main__":
    if why_not := network.enter():
        print(f"skipped: no network namespaces: {why_not}")
        sys.exit(scenario.SKIPPED)
    mounts.enter_namespace()
    scenario.main()

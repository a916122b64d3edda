#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Addresses as containers have them: names that move, IPv6 only, wildcard listeners and proxies.

Runs in network and mount namespaces of its own, with no route out and a private /etc/hosts.
"""
import contextlib
import os
import subprocess
import sys
import tempfile
import unittest

import harness
import process_cluster as pc

sys.path.insert(0, os.path.join(harness.ROOT, "tests", "chaos"))

import network  # noqa: E402

INSECURE = {"allow-insecure": True, **harness.QUICK}


def enter_namespaces():
    """Restarts this program in the namespaces. Returns why that is impossible, or "" once inside."""
    if os.environ.get(network.INSIDE):
        network.run("ip", "link", "set", "lo", "up")
        return ""
    reason = network.why_not()
    if not reason:
        os.environ[network.INSIDE] = "1"
        os.execvp("unshare", ["unshare", "--net", "--mount", sys.executable, "-B", *sys.argv])
    return reason


@contextlib.contextmanager
def private_hosts():
    """Yields a function that takes (address, name) pairs and makes them the whole of /etc/hosts."""
    with tempfile.NamedTemporaryFile("w") as hosts:
        def publish(pairs):
            text = "".join("%s %s\n" % pair for pair in [("127.0.0.1", "localhost"), ("::1", "localhost"), *pairs])
            os.pwrite(hosts.fileno(), text.ljust(4000, "\n").encode(), 0)   # One write: readers never see it empty.
        publish([])
        os.chmod(hosts.name, 0o644)
        network.run("mount", "--bind", hosts.name, "/etc/hosts")
        try:
            yield publish
        finally:
            network.run("umount", "--lazy", "/etc/hosts")


def add_named(cluster, name, port=8091):
    """A server that listens on the wildcard address and advertises `name`."""
    node = cluster.add_node(name, http="%s:%d" % (name, port), raft="%s:%d" % (name, port - 2), settings=INSECURE)
    node.hostname = name
    return node


class NewAddress(unittest.TestCase):
    def test_servers_clients_and_the_tool_follow_the_name(self):
        with network.Network(4) as net, private_hosts() as publish, harness.Cluster(0) as cluster:
            nodes = [add_named(cluster, "meta%d" % at) for at in range(3)]
            for at, node in enumerate(nodes):
                node.prefix = net.prefix(at)
            publish([(net.address(at), node.name) for at, node in enumerate(nodes)])
            cluster.form()
            moved = next(node for node in nodes if node is not cluster.leader())
            others = [node for node in nodes if node is not moved]
            watchers = {"library": ["almanac-example", "-servers", moved.http, "watch", "60"],
                        "tool": ["influxd-ctl", "-bind", moved.http, "watch"]}
            for name, (program, *arguments) in watchers.items():
                watcher = cluster.add_node(name)
                with open(watcher.log, "wb") as log:
                    watcher.process = subprocess.Popen([os.path.join(harness.BIN, program), *arguments],
                                                       stdout=log, stderr=log)
                pc.wait_for("the %s has connected" % name, watcher.tail)
            library, tool = cluster.nodes[3:]

            # The old address vanishes without a reset, as that of a deleted pod does.
            network.run(*moved.prefix, "ip", "link", "set", "eth0", "down")
            moved.kill()
            moved.prefix = net.prefix(3)
            publish([(net.address(3 if node is moved else at), node.name) for at, node in enumerate(nodes)])
            moved.start()
            for node in others:   # add-meta of a member asks it for /status and changes nothing.
                pc.wait_for("%s reaches it over HTTP" % node.name,
                            lambda n=node: cluster.ctl("add-meta", moved.http, bind=n.http).returncode == 0, 30)
            cluster.write_one("d-after", among=nodes)
            cluster.check_whole(among=nodes, acknowledged=["d-after"])
            pc.wait_for("the library sees the change", lambda: "databases=1" in library.tail(), 30)
            pc.wait_for("the tool sees the change", lambda: "d-after" in tool.tail(), 30)


class Families(unittest.TestCase):
    def test_every_wildcard_listens_on_both_families(self):
        for wildcard in ("", "0.0.0.0", "[::]"):
            with self.subTest(wildcard=wildcard), harness.Cluster(1, settings=INSECURE) as cluster:
                node = cluster.nodes[0]
                port = node.http.split(":")[1]
                node.environment = {"INFLUXDB_META_HTTP_BIND_ADDRESS": wildcard + ":" + port}
                node.start()
                self.assertEqual(pc.request("[::1]:" + port, "GET", "/status")[0], 200)

    def test_a_cluster_on_a_host_without_ipv4(self):
        with private_hosts() as publish, harness.Cluster(0) as cluster, contextlib.ExitStack() as undo:
            network.run("ip", "addr", "del", "127.0.0.1/8", "dev", "lo")
            undo.callback(network.run, "ip", "addr", "add", "127.0.0.1/8", "dev", "lo")
            network.run("ip", "addr", "add", "fd00::1/128", "dev", "lo")
            undo.callback(network.run, "ip", "addr", "del", "fd00::1/128", "dev", "lo")
            nodes = [add_named(cluster, "named", 8091), add_named(cluster, "literal", 8291)]
            nodes[1].environment = {"INFLUXDB_HOSTNAME": "fd00::1"}
            nodes[0].environment = {"INFLUXDB_ADMIN_ENABLED": "true", "INFLUXDB_META_BIND_ADDRESS": "0.0.0.0:8089"}
            publish([("fd00::1", "named"), ("fd00::1", "literal")])
            for node in nodes:
                node.start()
            nodes[1].http, nodes[1].raft = "[fd00::1]:8291", "[fd00::1]:8289"
            for node in nodes:
                cluster.add_meta(node)
            cluster.write_one("d-1")
            cluster.check_whole(acknowledged=["d-1"])
            pc.wait_for("the admin service answers", lambda: pc.request("[::1]:8084", "GET", "/show")[0] == 200)


class Proxies(unittest.TestCase):
    def test_the_tool_and_the_server_honor_the_variables(self):
        asked = []

        class Proxy(harness.Answering):
            def do_GET(self):
                asked.append(self.path)
                self.answer(502)

        with private_hosts() as publish, harness.Cluster(0) as cluster, harness.serving(Proxy) as proxy:
            publish([("127.0.0.1", "meta"), ("127.0.0.1", "other")])
            node = add_named(cluster, "meta")
            node.environment = {"HTTP_PROXY": "http://" + proxy, "NO_PROXY": "meta"}
            node.start(args=["-single-server"])

            def show(bind, **variables):
                return subprocess.run([os.path.join(harness.BIN, "influxd-ctl"), "-bind", bind, "show"],
                                      env={"http_proxy": proxy, **variables}, capture_output=True,
                                      check=False).returncode
            self.assertEqual((show("localhost:8091"), show("meta:8091", no_proxy="meta"), asked), (0, 0, []))
            self.assertEqual(show("meta:8091"), 1)
            self.assertIn("http://meta:8091/show-cluster", asked)
            cluster.ctl("add-meta", "other:8191")
            self.assertIn("http://other:8191/status", asked)


if __name__ == "__main__":
    if why_not := enter_namespaces():
        print("skipped: no namespaces: " + why_not)
        sys.exit(77)
    harness.main()

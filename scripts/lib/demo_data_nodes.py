# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The demo's act with data nodes (fake ones, see fake_data_node.py): they join and write, the leader dies and they go on,
one is replaced and one leaves."""
import http.client
import os

import process_cluster as pc
import wire
from data_node import RequestError, Settings
from fake_data_node import FakeDataNode

DAY = 86400 * 10**9
HOSTS = "127.0.2."
AT = 1_700_000_000 * 10**9


def data_node(cluster, number):
    host = "%s%d" % (HOSTS, number)   # of its own: machines tell nodes apart by that
    return FakeDataNode(cluster.bin_dir, os.path.join(cluster.root, "data%d" % number),
                        Settings(host=host, announce_interval="300ms")).start()


def operate(cluster, story, *words):
    """influxd-ctl by a server that runs; whether it worked is a step of the story."""
    bind = next(n.http for n in cluster.nodes if n.alive())
    done = cluster.ctl(*words, bind=bind)
    story.check(done.returncode == 0, "influxd-ctl %s: %s" % (" ".join(words), (done.stdout + done.stderr).strip()))


def show(cluster):
    nodes, shards = cluster.ctl("show"), cluster.ctl("show-shards")
    lines = (nodes.stdout + nodes.stderr + shards.stdout + shards.stderr).splitlines()
    print("".join("        " + line + "\n" for line in lines))


def write(story, node, day, text):
    try:
        group = node.fill_group("live", "rp", AT + day * DAY)
        story.check(bool(group["Shards"]), "%s: shard group %d for its write" % (text, group["ID"]))
    except (RequestError, OSError, http.client.HTTPException) as e:
        story.check(False, "%s: %s" % (text, e))


def create_database(cluster):
    writer = pc.Writer(cluster.nodes)
    writer.write(wire.encode_command(wire.command("CreateDatabase", Name="live")))
    policy = {"Name": "rp", "Duration": 0, "ShardGroupDuration": DAY, "ReplicaN": 2}
    answer = writer.write(wire.encode_command(wire.command("CreateRetentionPolicy", Database="live", RetentionPolicy=policy)))
    return wire.decode_response(answer)["Index"]


def replace(cluster, story, old, heir):
    known = old.node_id()
    old.kill()
    heir.take_files(old.data_dir)
    operate(cluster, story, "update-data", old.tcp, heir.tcp)
    story.check(heir.node_id() == known, "%s has its disk and its id, %d" % (heir.tcp, known))


def leave(cluster, story, node):
    operate(cluster, story, "remove-data", node.tcp)
    pc.wait_for("it has left", node.has_left)
    # Every open poll ends by this; the one that it left outstanding must not end well.
    pc.Writer(cluster.nodes).write(wire.encode_command(wire.command("CreateDatabase", Name="after-it-left")))
    pc.wait_for("no poll of it is open", lambda: not node.state()["is_polling"])
    story.check(not node.saved_meta_servers() and not node.stored_shards(),
                "%s has wiped itself, and is no ghost" % node.tcp)


def act(cluster, story, nodes):
    story.step("two fake data nodes (%s)" % ", ".join(n.tcp for n in nodes[:2]))
    first, second, heir = nodes
    for node in (first, second):
        operate(cluster, story, "add-data", node.tcp)
    index = create_database(cluster)
    pc.wait_for("both see the database", lambda: min(first.index(), second.index()) >= index)
    write(story, first, 0, "the first writes")
    leader = cluster.leader()
    story.step("kill -9 of the leader, %s" % leader.http)
    leader.kill()
    write(story, first, 1, "the first writes on")
    write(story, second, 2, "the second writes on")
    leader.start()
    cluster.wait_equal()
    show(cluster)
    replace(cluster, story, first, heir)
    leave(cluster, story, second)
    write(story, heir, 3, "the heir writes on")
    show(cluster)
    operate(cluster, story, "health")


def tell(cluster, story):
    nodes = []
    try:
        for number in range(1, 4):
            nodes.append(data_node(cluster, number))
        act(cluster, story, nodes)
    finally:
        for node in nodes:
            node.kill()

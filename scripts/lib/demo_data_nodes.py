# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The demo's act with data nodes (fake ones, see fake_data_node.py): they join and write, the leader dies and they go on,
one is replaced and one leaves."""
import http.client

import process_cluster as pc
import wire
from data_node import RequestError, Settings
from demo_nodes import Nodes

DAY = 86400 * 10**9
HOSTS = "127.0.2."
AT = 1_700_000_000 * 10**9


def data_node(nodes, number):
    host = "%s%d" % (HOSTS, number)   # of its own: machines tell nodes apart by that
    return nodes.start_fake(Settings(host=host, announce_interval="300ms"))


def operate(cluster, story, *words):
    """influxd-ctl by a server that runs; whether it worked is a step of the story."""
    bind = next(n.http for n in cluster.nodes if n.alive())
    done = cluster.ctl(*words, bind=bind)
    story.check(done.returncode == 0, "influxd-ctl %s: %s" % (" ".join(words), (done.stdout + done.stderr).strip()))


def show(cluster, story):
    nodes, shards = cluster.ctl("show"), cluster.ctl("show-shards")
    story.output(nodes.stdout + nodes.stderr + shards.stdout + shards.stderr)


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
                "%s has deleted its shards and its list of servers" % node.tcp)


def act(cluster, story, nodes):
    story.begin("Data nodes join, move and leave")
    story.did("In a new cluster, add two data nodes and kill the leader. Then move one node's disk to a new address "
              "with `update-data`, and take the other out with `remove-data`.")
    first, second, heir = nodes
    for node in (first, second):
        operate(cluster, story, "add-data", node.tcp)
    index = create_database(cluster)
    pc.wait_for("both see the database", lambda: min(first.index(), second.index()) >= index)
    write(story, first, 0, "the first node writes")
    leader = cluster.leader()
    leader.kill()
    write(story, first, 1, "the first node writes after the leader's crash")
    write(story, second, 2, "the second node writes after the leader's crash")
    leader.start()
    cluster.wait_equal()
    show(cluster, story)
    replace(cluster, story, first, heir)
    leave(cluster, story, second)
    write(story, heir, 3, "the moved node writes")
    show(cluster, story)
    operate(cluster, story, "health")
    story.conclude("Every write succeeded, although each needed a new shard from the servers.",
                   "The moved node has kept its id, and the removed node has deleted its data.")


def tell(cluster, story):
    with Nodes(cluster) as nodes:
        act(cluster, story, [data_node(nodes, number) for number in range(1, 4)])

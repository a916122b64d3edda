# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The demo's second act: a program with the client library, a server that is removed and added again, and the way out
of a lost quorum."""
import json
import os
import subprocess

import process_cluster as pc
import wire


def create(name):
    return wire.encode_command(wire.command("CreateDatabase", Name=name))


def run(cluster, program, *args, timeout=60):
    return subprocess.run([os.path.join(cluster.bin_dir, program), *args], capture_output=True, text=True, timeout=timeout,
                          stdin=subprocess.DEVNULL)


def listing(directory):
    return sorted(os.path.relpath(os.path.join(folder, name), directory)
                  for folder, _, names in os.walk(directory) for name in names)


def identity(node):
    with open(os.path.join(node.dir, "node.json"), encoding="utf-8") as f:
        return json.load(f)


def voters(node):
    return {m["http"] for m in node.state()["members"] if m["voter"]}


def said(done):
    return (done.stdout + done.stderr).strip()


def refusal(node):
    status, _, body = node.execute(create("never"), timeout=20)
    return body.decode("utf-8", "replace").strip() if status == 503 else None


def use_client_library(cluster, story):
    servers = ",".join(n.http for n in cluster.nodes)
    done = run(cluster, "almanac-example", "-servers", servers, "write", "25")
    last = cluster.leader().state()["index"]
    story.check(done.returncode == 0 and done.stdout.startswith("index=%d " % last),
                "a program wrote 50 commands through the client library, and its copy shows the last: %s"
                % said(done))


def remove_and_add_again(cluster, story):
    asked, target = cluster.nodes[0], cluster.nodes[2]
    before = listing(target.dir)
    story.output("%s holds: %s" % (target.name, ", ".join(before)))
    done = run(cluster, "influxd_ctl", "-admin", asked.admin, "remove-meta", "-y", target.http)
    story.check(done.returncode == 0, "influxd_ctl remove-meta -y %s, by the admin service of %s: %s"
                % (target.http, asked.name, said(done)))
    after = listing(target.dir)
    story.output("%s holds: %s" % (target.name, ", ".join(after)))
    story.check(identity(target)["state"] == "removed" and not any(name.startswith("raft/") for name in after),
                "it has wiped itself, and node.json says that it was removed")
    rest = cluster.nodes[:2]
    story.check(all(target.http not in voters(n) for n in rest), "the others know two voters")
    story.output(said(cluster.ctl("show")))

    target.stop()
    target.start()
    pc.wait_for("the removed server answers without a leader", lambda: target.status()["leader"] == "", 10)
    status = rest[0].execute(create("without the third"))[0]
    story.check(status in (200, 307) and len(voters(rest[0])) == 2,
                "after a restart it stays out, and the others still accept changes")

    done = cluster.ctl("add-meta", target.http)
    story.check(done.returncode == 0, "influxd-ctl add-meta: %s" % said(done))
    try:
        state = cluster.wait_equal(20)
        story.check(True, "same digest on all three again (%s at index %d)" % (state["digest"], state["index"]))
    except pc.ClusterError as e:
        story.check(False, str(e))


def recover_from_a_lost_quorum(cluster, story):
    left, dead, third = cluster.nodes
    done = run(cluster, "influxd_ctl", "-admin", left.admin, "remove-meta", "-y", third.http)
    story.check(done.returncode == 0, "a cluster of two: %s" % said(done))
    pc.wait_for("two voters", lambda: len(voters(left)) == 2, 10)
    third.stop()
    dead.kill()
    index = left.state()["index"]
    # Until it notices, it sends writers on to the leader that was, or waits with them.
    answer = pc.wait_for("writes are refused", lambda: refusal(left), 30)
    story.check(True, "a write is refused: 503 %s" % answer)
    left.stop()
    done = run(cluster, "influxd-meta", "recover", "-config", left.write_config(), "-y")
    story.output(said(done))
    story.check(done.returncode == 0, "influxd-meta recover on %s" % left.name)
    left.start()
    pc.wait_for("it leads", lambda: left.status()["leader"] == left.raft, 20)
    status, _, _ = left.execute(create("after the recovery"))
    story.check(status == 200 and left.state()["index"] > index + 1000000,
                "changes continue at index %d, far above any that a client has seen" % left.state()["index"])


def tell(cluster, story):
    story.begin("A meta server is removed, and added again")
    story.did("Make changes through the C++ client library. Run `remove-meta` for one server, restart that server, "
              "and add it again.")
    use_client_library(cluster, story)
    remove_and_add_again(cluster, story)
    story.conclude("The client made 50 changes, and could read them from its cache at once.",
                   "The removed server erased its metadata, stayed out until `add-meta`, and then caught up.")

    story.begin("The majority of the meta servers is lost")
    story.did("Shrink the cluster to two servers, kill one, and run `influxd-meta recover` on the other.")
    recover_from_a_lost_quorum(cluster, story)
    story.conclude("Changes were refused with HTTP 503 until the recovery, and then succeeded again.",
                   "The remaining server leads, and its metadata has a higher version than any that clients have seen.")

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The part of record.py for feature levels 2 to 5: a server with events, jobs, labels, roles, open restores, and
what its leader has observed."""
import json
import shutil
import sys
from pathlib import Path

from compat_kit import HERE, SETTINGS, pc, take_snapshot
import access_kit
import data_node

sys.path.insert(0, str(HERE.parent / "data_nodes/kits"))

import job_kit  # noqa: E402
import operator_kit  # noqa: E402
import restore_kit  # noqa: E402

#: No test listens here, so a server that opens the fixture cannot reach another test's servers.
HOST = "127.0.91.1"
NODES = "/data-nodes?refresh=true"


class JobRecorder(job_kit.JobCase):
    #: Further keys of the data nodes' configuration, by section.
    node_settings = {}

    def __init__(self, cluster):
        super().__init__()
        self.cluster, self.server = cluster, cluster.nodes[0]
        self.server.http, self.server.raft = f"{HOST}:30", f"{HOST}:31"
        self.server.settings = SETTINGS
        self.configure()
        self.source = self.join(40)
        cluster.create_database("db", 1)
        for day in range(6):
            self.source.write("db", job_kit.lines(range(100), day))
        self.destination = self.join(42)

    def configure(self):
        """Forms the cluster. The recorder chooses the owners and starts each job, and its nodes have no gateways."""
        self.server.environment["INFLUXDB_SHARDS_AUTO_REFILL"] = "false"
        self.cluster.form().spread().must("min-replicas", "1")

    def new_node(self, port):
        node = data_node.DataNode(data_node.real_program(), f"{self.cluster.root}/data{port}",
                                  data_node.Settings(host=HOST, quick_handoff=True, extra=self.node_settings),
                                  (f"{HOST}:{port}", f"{HOST}:{port + 1}"))
        self.cluster.data.append(node)
        return node

    def join(self, port):
        node = self.new_node(port)
        self.cluster.must("add-data", node.start().tcp)
        return node

    def fill(self, name, shard):
        """A finished, a cancelled and a paused move, of three shards from `shard` on; a label; a user with a role."""
        self.assert_ends(self.start_move(self.source, self.destination, shard))
        cancelled = self.start_move(self.source, self.destination, shard + 1)
        self.wait_step(cancelled, "catch-up")
        self.cluster.must("jobs", "cancel", str(cancelled))
        self.tasks(cancelled)
        paused = self.start_move(self.source, self.destination, shard + 2)
        self.wait_step(paused, "retire")
        self.cluster.must("jobs", "pause", str(paused))
        self.cluster.must("node-labels", "set", "-nodeid", self.source.tcp, "-labels", json.dumps({name: "östlich"}))
        api = access_kit.Caller(self.server)
        api.must("user", "create", f"{name}-admin", hash=access_kit.HASH, admin=True)
        api.must("user", "create", name, hash=access_kit.HASH, permissions={"db": ["ReadData"], "": ["Monitor"]})
        api.must("role", "create", name, permissions={"db": ["WriteData"], "": ["Rebalance"]}, users=[name])

    def fill_level_5(self, name):
        """A backup, an open restore and a verdict on diverged replicas. Both data nodes must be up."""
        self.cluster.create_database(name, 2)
        # The first write after the other node's restart fails on an old connection.
        pc.wait_for("both nodes take a write",
                    lambda: self.source.write(name, job_kit.lines(range(100)), consistency="all") is None, 30, 1)
        directory = restore_kit.back_up(self.cluster, "-db", name, name=name)
        restore_kit.kill_at(self.cluster, "finish", "before", "restore", "-y", "-db", name, "-newdb", f"{name}_copy",
                            directory)
        (shard,) = self.cluster.shards(name)
        findings = self.findings()
        self.source.write_shard(name, shard, job_kit.lines(range(100, 1000)))
        pc.wait_for("the leader finds the incomplete replica", lambda: self.findings() > findings, 300, 1)

    def findings(self):
        self.server.get_json("/cluster-status?refresh=true", timeout=30)
        return self.server.tail(10**7).count("A replica is incomplete")

    def set_running(self, is_running):
        """Starts or kills the destination, and waits until the leader has recorded that."""
        self.destination.start() if is_running else self.destination.kill()
        action = "data-node.up" if is_running else "data-node.down"

        def last_action():
            events = self.server.get_json("/events?limit=1000")["events"]
            return [event["action"] for event in events if event["action"] != "data-node.restart"][-1]
        pc.wait_for(action, lambda: last_action() == action, 60, 1)

    def snapshots(self):
        return sorted(Path(self.server.dir).glob("raft/snapshots/*.snap"))

    def take_snapshot(self):
        """Returns the files of the snapshots afterwards."""
        take_snapshot(self.server)
        return self.snapshots()

    def responses(self, restore_ids=(1, 2)):
        """What GET returns of the stored state. The rest of a response depends on the running data nodes."""
        get = self.server.get_json
        jobs = {f"/jobs?id={job['id']}": get(f"/jobs?id={job['id']}") for job in get("/jobs")["jobs"]}
        events = get("/events?limit=1000")["events"]
        nodes = [{key: node[key] for key in ("id", "tcpAddr", "labels")} for node in get(NODES)["nodes"]]
        restores = {f"/restores?id={number}": get(f"/restores?id={number}") for number in restore_ids}
        return {"access": {"/user": get("/user"), "/role": get("/role")},
                "labels": {NODES: {"nodes": nodes}},
                "history": {**jobs, **restores, f"/events?limit={len(events)}": {"events": events}}}


def record(out):
    """Writes out/jobs and out/jobs_backup, and returns the responses by kind and target."""
    with operator_kit.Cluster(1, {"move-grace": "2s", "zone-label": "in_log", "verify-interval": "36s"}) as cluster:
        recorder = JobRecorder(cluster)
        recorder.fill("in_snapshot", 1)
        recorder.fill_level_5("in_snapshot")
        recorder.set_running(False)
        snapshots = recorder.take_snapshot()
        recorder.set_running(True)
        recorder.fill_level_5("in_log")
        recorder.fill("in_log", 4)
        assert recorder.snapshots() == snapshots, "the second half must be in the log only"
        cluster.must("backup", "-strategy", "only-meta", str(out / "jobs_backup"))
        responses = recorder.responses()
        recorder.server.kill()
        shutil.copytree(recorder.server.dir, out / "jobs")
    return responses

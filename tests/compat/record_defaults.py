# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The part of record.py for feature level 13: minimums of replicas, cuts of single groups, free space and the record
of gaps, in a cluster with gateways and the default settings; and the exceptions that the raise to that level makes."""
import shutil
import time
from pathlib import Path

import record_jobs
from compat_kit import SETTINGS, harness, pc, released, stored_defaults, unpack, wait_ready
import job_kit
import operator_kit
import status_kit
import wire
from redirected_gateway import RedirectedGateway

#: The type numbers of the level's entries.
ENTRIES = {"NoteGaps": 1089, "SetMinReplicas": 1096, "SettleReplicas": 1097, "TruncateGroups": 1098,
           "SetFreeSpace": 1099}
#: By then, the leader has recorded the gaps of a failure.
SETTLING_SECONDS = 25


def query_text(name, select):
    return f"CREATE CONTINUOUS QUERY {name} ON live BEGIN SELECT {select} INTO {name} FROM m GROUP BY time(1s) END"


def current_lines(first):
    return [f"m,s={number} v=1i {time.time_ns()}" for number in range(first, first + 8)]


class DefaultsRecorder(record_jobs.JobRecorder):
    def configure(self):
        self.cluster.form()

    def new_node(self, port):
        """A release's gateway may lack `rebind`."""
        node = super().new_node(port)
        node.pool_idle_time = "2s"
        node.write_config()
        self.cluster.gateways.append(RedirectedGateway(harness.BIN, node))
        self.cluster.gateways[-1].start()
        return node

    def wait_event(self, action):
        pc.wait_for(action, lambda: self.server.get_json(f"/events?action={action}")["events"], 120, 1)

    def wait_ok(self):
        status_kit.wait_status(self.cluster, "ok", lambda found: found["verdict"] == "ok", 120, 1)

    def raise_a_minimum(self):
        self.cluster.must("min-replicas", "default", "-db", "db")
        pc.wait_for("the leader adds the replicas", lambda: self.server.get_json("/jobs")["jobs"], 60, 1)
        self.assert_ends(1)
        self.cluster.create_database("alone", 1)
        self.source.write("alone", job_kit.lines(range(100)))
        self.cluster.create_database("live", 2, shard_duration="5200w")   # It has not ended by the cut.
        self.source.write("live", current_lines(0), consistency="all")
        self.cluster.must("truncate-shards", "-force", "-delay", "1h", "-db", "live")
        self.cluster.let_the_leader_see()

    def delete_and_recompute(self):
        self.source.query("DELETE FROM other", "db")
        self.wait_event("points.delete")
        self.source.query(query_text("sums", "sum(v)"))
        self.cluster.must("recompute", "-query", "sums", "-start", "20s", "-force")
        self.wait_event("continuous-query.recomputed")
        self.source.query("DROP CONTINUOUS QUERY sums ON live")

    def fill_a_last_minute(self):
        """The leader cannot recompute top(), so it leaves out the gap of the restart."""
        self.source.query(query_text("tops", "top(v, 1)"))
        self.wait_ok()
        (shard,) = self.cluster.shards("live")
        self.source.write_shard("live", shard, current_lines(8))
        for node in self.cluster.data:
            node.kill()
        for node in self.cluster.data:
            node.start()
        self.wait_event("shard.fill")
        self.wait_event("continuous-query.left-out")
        self.cluster.must("recompute", "-query", "tops", "-accept")
        self.wait_event("continuous-query.accept")

    def leave_work_open(self):
        """A last minute, a higher minimum and an operator's order wait for data nodes that are down."""
        self.destination.kill()
        self.cluster.wait_down(self.destination)
        self.source.write("live", current_lines(16))
        self.source.kill()
        self.source.start()
        time.sleep(SETTLING_SECONDS)
        self.source.kill()
        self.cluster.must("min-replicas", "3")
        self.cluster.must("min-replicas", "2", "-db", "alone")
        time.sleep(SETTLING_SECONDS)
        self.cluster.write_command("CreateContinuousQuery", Database="live", Name="sums",
                                   Query=query_text("sums", "sum(v)"))
        assert pc.request(self.server.http, "POST", "/recompute?query=sums&force=true&order=7&start="
                          + time.strftime("%FT%TZ", time.gmtime(time.time() - 60)))[0] == 200
        # New homes are counted until the next figures of the free space.
        self.cluster.write_one("homed")
        self.cluster.write_command("CreateShardGroup", Database="homed", Policy="autogen", Timestamp=0)
        time.sleep(5)


def assert_logged(server):
    log = b"".join(path.read_bytes() for path in Path(server.dir, "raft/log").glob("*.seg"))
    for name, number in ENTRIES.items():
        assert wire.vi(1, number) in log, f"the log has no {name}"


def copy_twice(server, out, name):
    """Writes out/NAME_in_log, and the same state as out/NAME_in_snapshot. Returns what the server shows of it."""
    events = server.get_json("/events?limit=1000")["events"]
    server.kill()
    shutil.copytree(server.dir, out / f"{name}_in_log")
    stored = stored_defaults(wait_ready(server.start()))
    placement = server.get_json("/placement", timeout=30)
    keys = ("name", "rule", "homes", "replicas", "min-replicas", "own-minimum", "inherited-minimum")
    shown = {"stored": stored, "databases": harness.state_of(server)["Databases"], "responses": {
        f"/events?limit={len(events)}": {"events": events},
        "/placement": {"default": placement["default"], "min-replicas": placement["min-replicas"],
                       "databases": [{key: each[key] for key in keys if key in each}
                                     for each in placement["databases"]]}}}
    server.kill()
    shutil.copytree(server.dir, out / f"{name}_in_snapshot")
    return shown


def record_gaps(out):
    with operator_kit.Cluster(1) as cluster:
        recorder = DefaultsRecorder(cluster)
        snapshots = recorder.snapshots()
        recorder.raise_a_minimum()
        recorder.delete_and_recompute()
        recorder.fill_a_last_minute()
        recorder.leave_work_open()
        cluster.must("backup", "-strategy", "only-meta", str(out / "defaults_backup"))
        assert recorder.snapshots() == snapshots, "the first copy must have these records in the log only"
        assert_logged(recorder.server)
        shown = copy_twice(recorder.server, out, "defaults")
    assert all(shown["stored"].values()), shown["stored"]
    assert any("new_homes" in each for each in shown["stored"]["free-space"]), shown["stored"]
    return shown


def record_inheritance(out):
    """The release raises the level of a cluster whose databases are split and have one replica. An operator then
    accepts one of the inherited minimums."""
    with harness.Cluster(1, settings={**SETTINGS, "snapshot-log-bytes": 2**24}) as cluster:
        (server,) = cluster.nodes
        unpack(released.VERSION_0_11, "notes", cluster.root).rename(server.dir)
        wait_ready(server.start())
        assert cluster.ctl("min-replicas", "1", "-db", "in_log").returncode == 0
        server.settings = SETTINGS
        shown = copy_twice(server, out, "inherited")
    assert any(each.get("inherited-minimum") for each in shown["responses"]["/placement"]["databases"]), shown
    return shown


def record(out):
    return {"defaults": record_gaps(out), "inherited": record_inheritance(out)}

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Takes a cluster through a fixed series of commands and requests, and notes the shape of each output."""
import ctypes
import json
import socket
import subprocess
import sys
import time
from pathlib import Path

from compat_kit import HERE, harness, identity_in, pc, released, run, wait_ready
import offered
import shapes
import wire

sys.path.insert(0, str(HERE.parent / "data_nodes/kits"))

import job_kit  # noqa: E402
import operator_kit  # noqa: E402
import restore_kit  # noqa: E402
import scenario  # noqa: E402
from scenario import data_node, gated_node  # noqa: E402

CLONE_NEWUTS, CLONE_NEWNET = 0x04000000, 0x40000000
WAIT = "-y -wait 80s"
READING_COMMANDS = ("status", "health", "show", "show -v", "show-shards", "show-shards -v", "show-shards -m", "raft",
                    "leases", "jobs", "jobs show {job}", "strays", "copy-shard-status", "events", "user list",
                    "role list", "placement", "usage")
READING_ROUTES = ("/data-nodes?refresh=true /shard-health?refresh=true /cluster-status?refresh=true /leases "
                  "/databases /shard-map?database=db&policy=rp /events /status /peers /show-cluster /debug/state "
                  "/shard-map/cell?database=db&policy=rp&first={first}&last={first}&node={owner} /show-shards "
                  "/show-shards?verbose=true /restores /jobs /jobs?id={job} /strays /copy-shard-status /live /ready "
                  "/health /meta-nodes /user /role /metrics /workload /data-ready?node={a} /data-ready "
                  "/placement /usage /candidacy /recompute /events?before=9 /fit-shards").split()
#: A BeginRestore of one empty database.
BEGIN_RESTORE = wire.vi(1, 1070) + wire.ld(1170, wire.ld(1, b"source") + wire.ld(2, b"backup") + wire.vi(3, 1)
                                           + wire.vi(4, 1) + wire.ld(5, wire.ld(1, b"empty") + wire.ld(2, b"")))


def isolate():
    """Gives this process a network and a host name of its own, which `join` and `leave` need. False without root."""
    if ctypes.CDLL(None).unshare(CLONE_NEWNET | CLONE_NEWUTS) != 0:
        return False
    run("ip", "link", "set", "lo", "up")
    socket.sethostname(pc.LOOPBACK)
    return True


class Survey:
    """Runs the last release's steps. A step is named by its phase and its command or request, in which {a} and
    the like stand for addresses, paths and ids."""

    def __init__(self, cluster):
        self.cluster, self.server = cluster, cluster.nodes[0]
        self.offered = offered.by(released.LAST)
        self.names = {"root": cluster.root, "job": 1}
        self.phase, self.shapes = "", {}
        #: The commands and routes that succeeded with JSON.
        self.covered = set()

    def note(self, step, subject, is_success, shape):
        assert f"{self.phase}: {step}" not in self.shapes, step
        self.shapes[f"{self.phase}: {step}"] = shape
        if is_success and len(shape) > 1:
            self.covered.add(subject)

    def ctl(self, *lines, flags=()):
        """Returns the standard output of the last command."""
        output = ""
        for line in lines:
            command, *words = line.split()
            known = {flag.split("=")[0] for flag in self.offered["influxd-ctl"].get(command, [])}
            if known >= {"-o", *(word for word in words if word.startswith("-"))}:
                done = self.cluster.ctl(*flags, command, "-o", "json", *(word.format(**self.names) for word in words))
                shape = shapes.of_json(done.returncode, out=done.stdout, err=done.stderr)
                self.note(" ".join([*flags[:1], line]), command, done.returncode == 0, shape)
                output = done.stdout
        return output

    def request(self, method, *targets, port="meta", body=None):
        for target in targets:
            route = f"{method} {target.split('?')[0]}"
            if route in self.offered[f"{port} routes"]:
                path, _, query = target.format(**self.names).partition("?")
                address = self.server.http if port == "meta" else self.server.admin
                if method == "POST" and body is None:
                    form = {"Content-Type": "application/x-www-form-urlencoded"}
                    status, _, text = pc.request(address, method, path, query, form, 60)
                else:
                    status, _, text = pc.request(address, method, f"{path}?{query}", body, timeout=60)
                shape = (shapes.of_metrics(status, text.decode()) if path == "/metrics"
                         else shapes.of_json(status, body=text.decode()))
                self.note(f"{port} {method} {target}", f"{port} {route}", status == 200, shape)

    def watch(self):
        command = [Path(self.cluster.bin_dir, "influxd-ctl"), "-bind", self.server.http, "watch", "-o", "json"]
        with subprocess.Popen(["timeout", "60", *command], stdout=subprocess.PIPE, text=True) as process:
            try:
                first = process.stdout.readline()
                self.cluster.write_one("watched")
                self.note("watch", "watch", True, shapes.of_json(0, out=first + process.stdout.readline()))
            finally:
                process.terminate()

    def new_data(self, name, addresses=None):
        program = scenario.REAL or data_node.fake_program(harness.BIN)
        node = gated_node.GatedNode(harness.BIN, program, f"{self.cluster.root}/{name}", operator_kit.QUICK, addresses)
        node.gateway.program = str(Path(self.cluster.bin_dir, gated_node.PROGRAM))
        node.gateway.takes_clients = self.cluster.bin_dir == harness.BIN
        self.cluster.gateways.append(node.gateway)
        self.cluster.data.append(node)
        self.names[name] = node.start().tcp
        return node

    def new_server(self, name, **options):
        server = self.cluster.add_node(name, **options)
        server.bin_dir = self.cluster.bin_dir
        self.names[name] = server.start().http
        return server

    def wait_announced(self):
        def are_heard():
            shown = self.server.get_json("/show-cluster")
            return all(node["version"] for node in shown["data"] + shown["meta"])
        pc.wait_for("every node has announced itself", are_heard, 30, 0.2)

    def restart(self, environment):
        self.server.kill()
        self.server.environment = environment
        wait_ready(self.server.start())
        self.wait_announced()

        # A node's last contact and sizes are null until this server has listed its shards.
        def are_listed():
            nodes = self.server.get_json("/data-nodes?refresh=true")["nodes"]
            return all(node["last-contact"] and node["state"] == "up" and not node["problem"] for node in nodes)
        pc.wait_for("the server has listed every data node", are_listed, 30, 0.2)

    def read(self):
        pc.wait_for("the leader's first round of verification has ended",
                    lambda: "verification_backlog" in self.server.get_json("/cluster-status?refresh=false"), 60, 1)
        column = self.server.get_json("/shard-map?database=db&policy=rp")["columns"][0]
        self.names.update(first=column["first"], owner=min(column["cells"]))
        self.request("GET", *READING_ROUTES)
        self.request("GET", "/show", "/ui/api?view=health", port="admin")
        self.ctl(*READING_COMMANDS)
        self.ctl("show", flags=("-admin", self.server.admin))

    # The phases, in their order.

    def setup(self):
        """Nodes a and b own shards 1 to 4; node c is empty."""
        self.server.admin = f"{pc.LOOPBACK}:{pc.free_port()}"
        self.cluster.form()
        first, _, _ = (self.new_data(name) for name in "abc")
        self.ctl("add-data -dry-run {a}", "add-data {a}")
        self.request("POST", "/add-data?addr={b}", "/add-data")
        self.cluster.create_database("db", 2)
        for day in range(4):
            first.write("db", job_kit.lines(range(100), day), consistency="all")
        self.ctl("add-data -wait 30s {c}", "add-data", "version", "config", "check-config {root}/missing",
                 "check-config {root}/node1/influxdb-meta.conf", "truncate-shards -dry-run", "truncate-shards",
                 "truncate-shards -force -db db", "truncate-shards -db missing")
        self.ctl("token", flags=("-auth-type", "jwt", "-secret", "word"))
        self.names["id"] = self.cluster.node_id(first)
        self.request("GET", "/lease?name=survey&nodeid={id}", "/lease?name=survey&nodeid=99", "/lease")
        self.watch()

    def access(self):
        Path(self.cluster.root, "password").write_text("of the survey")
        self.ctl("user create boss -as-admin -new-pwd-file {root}/password",
                 "user create ann -new-pwd-file {root}/password", "user create bob -new-pwd-file {root}/password",
                 "user passwd bob -new-pwd-file {root}/password", "user grant ann ReadData WriteData -database db",
                 "user revoke ann WriteData -database db", "user show ann", "user show nobody", "role create readers",
                 "role create spare", "role grant readers ReadData Monitor -cluster-wide",
                 "role revoke readers Monitor -cluster-wide", "role add-users readers ann bob",
                 "role remove-users readers bob", "role show readers", "role delete spare", "user delete bob")
        for kind in ("user", "role"):
            self.request("POST", f"/{kind}", body=json.dumps({"action": "delete", kind: {"name": "nobody"}}))
        self.request("POST", "/ui/sign-out", port="admin")

    def plans(self):
        self.wait_announced()
        self.ctl('node-labels set -nodeid {a} -labels {{"rack":"1","row":"2"}}',
                 'node-labels delete -nodeid {a} -labels ["row"]', "clear-full {a}", "rebalance -dry-run",
                 "drain -dry-run {a}", "heal -dry-run", "move-shard -dry-run {a} {c} 1", "move-shard {a}",
                 "copy-shard -dry-run {a} {c} 1", "copy-shard -dry-run {a} {c} 99", "remove-shard -dry-run {a} 1",
                 "remove-data -dry-run {c}", "entropy repair -dry-run 1", "jobs show 99")
        self.request("GET", "/dry-run?command=copy-shard&src={a}&dest={c}&shard=1", "/jobs?id=99",
                     "/dry-run?command=remove-shard&src={a}&shard=1", "/dry-run?command=remove-data&src={a}")
        self.request("POST", '/node-labels?node={b}&set={{"rack":"2"}}', "/clear-full?node={a}", "/move-shard",
                     "/rebalance?dry-run=true", "/drain?node={a}&dry-run=true", "/heal?dry-run=true",
                     "/move-shard?src={a}&dest={c}&shard=1&dry-run=true", "/entropy/compare?dry-run=true",
                     "/entropy/repair?shard=1&dry-run=true")

    def placement_and_maintenance(self):
        self.ctl("min-replicas -dry-run 3", "min-replicas 2 -db db", "min-replicas default -inherited",
                 "min-replicas 2 -db missing")
        self.request("POST", "/min-replicas?replicas=default&db=db", "/min-replicas")
        self.ctl("placement together -db db", "placement spread -force -db db", "placement spread -db missing",
                 "maintenance start -dry-run {a}", "maintenance start -delay 0s {a}",
                 "maintenance start -wait 0s {b}", "maintenance end -delay 0s {a}", "maintenance start -wait 0s {root}")
        self.request("POST", "/placement?rule=spread&db=db&force=true", "/placement",
                     "/maintenance?action=start&node={a}&dry-run=true", "/maintenance?action=start&node=1")

    def jobs(self):
        self.ctl(f"move-shard {WAIT} {{a}} {{c}} 1", "copy-shard {a} {c} 2", "remove-shard {c} 2", "entropy show",
                 f"entropy repair {WAIT} 1", "jobs cancel 1", f"drain {WAIT} {{c}}", "drain -cancel {c}",
                 f"heal {WAIT}", "copy-shard {a} {c} 99")
        self.read()

    def backups(self):
        self.ctl("backup -strategy only-meta {root}/meta")
        self.names["file"], = Path(self.cluster.root, "meta").glob("*.meta")
        self.ctl("restore -meta-only-overwrite-force -dry-run {file}", "restore -meta-only-overwrite-force -y {file}")
        self.ctl("backup {root}/all", "backup -verify {root}/all", "backup -keep 1 {root}/all",
                 "restore -list {root}/all", "restore -dry-run -db db -newdb copy {root}/all", "restore -y {root}/all",
                 "restore -y -db db -newdb copy {root}/all")
        self.ctl("usage -db db {root}/all", "restore -merge -dry-run -db db {root}/all",
                 "restore -merge -y -db db -newdb copy {root}/all")
        self.request("POST", "/merges/claim?database=db&runner=1&hold=1m", "/merges/claim?database=db&runner=1&hold=0s",
                     "/merges/claim")
        self.ctl("restore -cluster -y {root}/all")
        restore_kit.drop(self.cluster, "copy")
        restore_kit.kill_at(self.cluster, "plan", "after", "restore", "-y", "-db", "db", "-newdb", "open",
                            f"{self.cluster.root}/all")
        self.request("POST", "/restores", body=BEGIN_RESTORE)
        self.request("GET", "/restores", "/restores?id=2", "/restores?id=99")
        self.ctl("restore -y -abort 2", "restore -y -abort 3")

    def strays(self):
        for shard in (3, 4):
            self.cluster.data[2].write_shard("db", shard, job_kit.lines([100], shard - 1))
        self.request("GET", "/strays")
        self.request("POST", "/strays/merge?node={c}&dry-run=true", "/strays/delete?node={c}&dry-run=true")
        self.ctl("strays", f"strays merge {WAIT} {{c}} 3", f"strays delete {WAIT} {{c}} 4")

    def lost_shard(self):
        self.cluster.create_database("lost", 1)
        self.cluster.data[0].write("lost", job_kit.lines(range(100)))
        shard, (owner,) = next(item for item in self.cluster.shards("lost").items() if item[0] in item[1][0].shards())
        self.cluster.wait_shard_noted(shard)
        owner.wipe_shard(shard)
        pc.wait_for("the leader finds the loss",
                    lambda: "shards-lost" in self.cluster.ctl("status", "-o", "json").stdout, 60, 1)
        self.names["shard"] = shard
        self.request("GET", "/health", "/cluster-status?refresh=true")
        self.request("POST", "/give-up-shards?all=true&dry-run=true", "/give-up-shards?shards=1", "/give-up-shards")
        self.ctl("status", "give-up-shards -all -dry-run", "give-up-shards -y 1", "give-up-shards -y {shard}")
        restore_kit.drop(self.cluster, "lost")

    def running_job(self):
        """A long grace keeps a move running, and a low rate a repair."""
        usual = self.server.environment
        self.restart({**usual, "INFLUXDB_SHARDS_MOVE_GRACE": "1h", "INFLUXDB_SHARDS_MERGE_READ_RATE": "10000"})
        job = self.names["job"] = json.loads(self.ctl("move-shard -y {a} {c} 3"))["job"]
        pc.wait_for("the job waits",
                    lambda: self.server.get_json(f"/jobs?id={job}")["tasks"][0]["step"] == "catch-up", 60, 0.1)
        self.read()
        self.cluster.data[0].write("db", job_kit.bulk(3), consistency="all")
        self.ctl("entropy repair -y 4")
        pc.wait_for("the repair has a rate", lambda: max(
            self.server.get_json("/jobs")["jobs"], key=lambda each: each["id"])["bytes-per-second"], 60, 0.1)
        # A job that has just been resumed does not show its wait yet.
        self.request("POST", "/jobs/cancel?id={job}&dry-run=true",
                     "/kill-copy-shard?src={a}&dest={c}&shard=3&dry-run=true",
                     "/entropy/kill-repair?shard=4&dry-run=true", "/jobs/pause?id={job}", "/jobs/resume?id={job}")
        self.ctl("jobs pause {job}", "jobs resume {job}", "entropy kill-repair -y 4", "kill-copy-shard -y {a} {c} 3")
        # Undoing a move also takes a grace. The next phases need the same state in both versions.
        self.restart(usual)
        pc.wait_for("the jobs end",
                    lambda: all(job["finished"] for job in self.server.get_json("/jobs")["jobs"]), 80, 0.2)

    def node_down(self):
        # Rates need two readings since the server's start.
        pc.wait_for("the server has rates", lambda: all(
            node["samples"] for node in self.server.get_json("/workload")["data_nodes"]), 90, 1)
        lost = self.cluster.data[1]
        lost.kill()
        self.cluster.wait_down(lost)
        self.read()
        for name in "de":
            self.new_data(name)
        self.ctl("heal -dry-run", "update-data -dry-run {b} {d}", "update-data {b} {d}")
        self.request("POST", "/update-data?oldAddr={d}&newAddr={e}")
        self.ctl("remove-data -force {e}")

    def gaps(self):
        """Only plans, because the fake computes no results."""
        node = self.cluster.data[0]
        for name, source in (("counts", "m"), ("totals", "counts")):
            node.query(f"CREATE CONTINUOUS QUERY {name} ON db BEGIN "
                       f"SELECT count(v) AS v INTO {name} FROM {source} GROUP BY time(1d) END")
        self.names["start"] = time.strftime("%FT%TZ", time.gmtime(scenario.START // 10**9))
        self.ctl("recompute -dry-run -force -query counts -start {start}", "recompute -dry-run -start {start}",
                 "recompute -accept", "recompute -db missing")
        self.request("POST", "/recompute?query=counts&start={start}&force=true&dry-run=true", "/recompute?db=missing")
        for name in ("counts", "totals"):
            node.query(f"DROP CONTINUOUS QUERY {name} ON db")

    def verdict(self):
        """The leader takes this request for a restart of the node's gateway, so no later step reads the health."""
        self.request("GET", "/read-verdict?node={a}&start=1")

    def servers(self):
        other = self.new_server("other")
        for name in ("third", "fourth", "fifth"):
            self.new_server(name)
        self.ctl("add-meta -dry-run {other}", "add-meta {other}", "add-meta -wait 30s {third}")
        self.request("POST", "/join?addr={fourth}")
        self.cluster.add_meta(self.cluster.nodes[-1])
        self.cluster.wait_equal()
        identity = {key: identity_in(other.dir)[key] for key in ("group_id", "raft_id")}
        self.request("POST", "/readdress", body=json.dumps({**identity, "http": other.http, "raft": other.raft}))
        self.request("GET", "/remove-meta?metahttp={fifth}", port="admin")
        self.request("POST", "/remove-meta?metahttp={fourth}", "/remove-meta", port="admin")
        self.request("POST", "/transfer-leader?addr={other}")
        self.cluster.leader(self.cluster.nodes[:3])
        self.ctl("transfer-leader -dry-run {third}", "transfer-leader {third}", "remove-meta -dry-run {other}",
                 "remove-meta -y {other}")

    def local_nodes(self):
        """Only after isolate()."""
        if socket.gethostname() == pc.LOOPBACK:
            local = self.new_server("local", http=f"{pc.LOOPBACK}:8091")
            self.new_data("local_data", (f"{pc.LOOPBACK}:8088", f"{pc.LOOPBACK}:8086"))
            self.names["server"] = self.server.http
            self.ctl("join -dry-run {server}", "join -wait 30s {server}")
            self.ctl("leave -dry-run", "leave -y")
            local.kill()

    def no_server(self):
        for server in self.cluster.nodes:
            server.kill()
        self.ctl("status", "health", "show", "jobs", flags=("-timeout", "2s"))

    def rebuild(self):
        """A new cluster takes the place of the stopped one."""
        with operator_kit.Cluster(1) as cluster:
            cluster.bin_dir = cluster.nodes[0].bin_dir = self.cluster.bin_dir
            self.cluster = cluster.form()
            for name in "ab":
                cluster.must("add-data", self.new_data(name).tcp)
            self.ctl("restore -cluster -dry-run {root}/all", "restore -cluster -no-subscriptions -y {root}/all")
            cluster.wait_for_count("db", 400)


def take(programs):
    """Runs the steps with these programs. An automatic refill would race with the steps after `update-data`."""
    with operator_kit.Cluster(1, {"auto-refill": "false"}) as cluster:
        for part in (cluster, *cluster.nodes):
            part.bin_dir = programs
        cluster.nodes[0].settings = {"lease-duration": "1h"}
        survey = Survey(cluster)
        for phase in (survey.setup, survey.access, survey.plans, survey.placement_and_maintenance, survey.jobs,
                      survey.backups, survey.strays, survey.lost_shard, survey.running_job, survey.node_down,
                      survey.gaps, survey.verdict, survey.servers, survey.local_nodes, survey.no_server,
                      survey.rebuild):
            survey.phase = phase.__name__
            phase()
        return survey

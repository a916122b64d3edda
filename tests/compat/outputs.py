# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""What scripts parse: the keys, types and statuses of the `-o json` commands and the JSON routes.

survey() takes one cluster through a fixed series of steps. outputs_test.py runs it with the programs of a release, and
with today's.
"""
import json
import re
import subprocess
import sys
from pathlib import Path

from compat_kit import HERE, harness, pc

sys.path.insert(0, str(HERE.parent / "data_nodes"))

import job_kit  # noqa: E402
import operator_kit  # noqa: E402
import scenario  # noqa: E402

TYPES = {dict: "object", list: "array", str: "string", bool: "boolean", int: "integer", float: "fraction",
         type(None): "null"}
WAIT = "-y -wait 80s"
GET_ROUTES = ("/leases /meta-nodes /databases /shard-map?database=db&policy=rp /events /status /peers /show-cluster "
              "/debug/state /show-shards /show-shards?verbose=true /data-nodes?refresh=true /shard-health /restores "
              "/jobs /jobs?id=1 /strays /copy-shard-status /live /ready /health /cluster-status /user /role").split()
READERS = ("status", "health", "show", "show -v", "show-shards", "show-shards -v", "show-shards -m", "raft", "leases",
           "jobs", "jobs show 1", "strays", "copy-shard-status", "events", "user list", "role list")


def add_shape(value, path, shape):
    """Maps each path to the types found there. Elements, and keys that are ids or addresses, share one path."""
    shape.setdefault(path, set()).add(TYPES[type(value)])
    if isinstance(value, dict):
        for key, item in value.items():
            add_shape(item, f"{path}.{'*' if re.fullmatch(r'[0-9.:]+', key) else key}", shape)
    elif isinstance(value, list):
        for item in value:
            add_shape(item, path + "[]", shape)


def output_of(status, **streams):
    shape = {}
    for name, text in streams.items():
        for line in filter(str.strip, text.splitlines()):
            try:
                add_shape(json.loads(line), name, shape)
            except json.JSONDecodeError:
                pass   # A text for people.
    return {"status": status, **{path: " ".join(sorted(types)) for path, types in sorted(shape.items())}}


def breaks(recorded, actual):
    """What a script that was written for `recorded` would stumble over in `actual`. Further keys are no break."""
    found = []
    for step, expected in recorded.items():
        for path, old in expected.items():
            new = actual.get(step, {}).get(path)
            if path == "status" or new is None:
                is_kept = new == old
            else:   # Where a release gave only null, the type of a value is unknown.
                is_kept = old == "null" or set(new.split()) <= set(old.split())
            if not is_kept:
                found.append(f"{step}: {path} was {old}, and is {'missing' if new is None else new}")
    return found


class Survey:
    """A step's name is its command or request, with {a} and the like for the addresses and paths."""

    def __init__(self, cluster):
        self.cluster, self.server = cluster, cluster.nodes[0]
        self.names = {"root": cluster.root, "config": self.server.write_config()}
        self.phase, self.outputs = "", {}

    def ctl(self, *lines):
        for line in lines:
            command, *words = [word.format(**self.names) for word in line.split()]
            done = self.cluster.ctl(command, "-o", "json", *words)
            self.outputs[self.phase + line] = output_of(done.returncode, out=done.stdout, err=done.stderr)

    def request(self, method, *targets, address=None):
        for target in targets:
            status, _, body = pc.request(address or self.server.http, method, target.format(**self.names), timeout=60)
            port = "admin " if address else ""
            self.outputs[f"{self.phase}{port}{method} {target}"] = output_of(status, body=body.decode())

    def watch(self):
        command = [Path(self.cluster.bin_dir, "influxd-ctl"), "-bind", self.server.http, "watch", "-o", "json"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
            try:
                first = process.stdout.readline()
                self.cluster.create_database("watched")
                self.outputs["watch"] = output_of(0, out=first + process.stdout.readline())
            finally:
                process.kill()

    def build(self):
        self.server.admin = f"{pc.LOOPBACK}:{pc.free_port()}"
        self.cluster.form()
        for name in "abc":
            node = self.cluster.new_data(operator_kit.QUICK).start()
            self.names[name] = node.tcp
            self.ctl(f"add-data {{{name}}}")
            if name == "b":
                self.cluster.create_database("db", 2)
                for day in range(3):
                    node.write("db", job_kit.lines(range(100), day), consistency="all")
        Path(self.cluster.root, "password").write_text("of the survey")
        self.server.get_json(f"/lease?name=survey&nodeid={self.cluster.node_id(node)}")
        self.ctl("version", "config", "check-config {config}", "token -auth-type jwt -secret word",
                 "user create boss -as-admin -new-pwd-file {root}/password",
                 "user create ann -new-pwd-file {root}/password", "user grant ann ReadData -database db",
                 "role create readers", "role add-users readers ann", "user show nobody",
                 'node-labels set -nodeid {a} -labels {{"capacity":"1GiB"}}', "clear-full {a}")
        self.watch()

    def move_shards(self):
        self.request("POST", "/rebalance?dry-run=true", "/drain?node={a}&dry-run=true", "/heal?dry-run=true",
                     "/move-shard?src={a}&dest={c}&shard=1&dry-run=true", "/entropy/compare?dry-run=true",
                     "/entropy/repair?shard=1&dry-run=true", "/strays/merge?node={a}&dry-run=true",
                     "/strays/delete?node={a}&dry-run=true", "/clear-full?node={a}")
        self.ctl("rebalance -dry-run", "drain {a} -dry-run", "copy-shard -dry-run {a} {c} 1",
                 "move-shard {a} {c} 1 " + WAIT, "copy-shard {a} {c} 2", "remove-shard {c} 2", "entropy show",
                 "entropy repair 1 " + WAIT, "jobs cancel 1", "jobs show 99", "kill-copy-shard {a} {c} 1",
                 "move-shard {a}", "truncate-shards", "backup {root}/backup", "backup -verify {root}/backup",
                 "restore -list {root}/backup", "restore -y -db db -newdb copy {root}/backup")

    def read(self):
        self.ctl(*READERS)
        self.request("GET", *GET_ROUTES)
        (column, *_) = self.server.get_json("/shard-map?database=db&policy=rp")["columns"]
        self.names.update(first=column["first"], node=min(column["cells"]))
        self.request("GET", "/shard-map/cell?database=db&policy=rp&first={first}&last={first}&node={node}")
        self.request("GET", "/show", address=self.server.admin)

    def lose_a_node(self):
        self.phase = "with a node down: "
        lost = self.cluster.data[1]
        lost.kill()
        self.cluster.wait_down(lost)
        self.read()
        self.names["d"] = self.cluster.new_data(operator_kit.QUICK).start().tcp
        self.ctl("heal " + WAIT, "update-data {b} {d}", "remove-data -force {d}")

    def change_servers(self):
        self.phase = ""
        other = self.cluster.add_node("other")
        other.bin_dir = self.cluster.bin_dir
        other.start()
        self.names["other"] = other.http
        self.ctl("add-meta {other}", "transfer-leader {other}", "remove-meta -y {other}")
        self.server.kill()
        self.phase = "without a server: "
        self.ctl("status", "health", "show", "jobs")


def survey(programs):
    """Returns each step's status and shape. The data nodes are fakes of today's build."""
    scenario.REAL = scenario.data_node.fake_program(harness.BIN)
    with operator_kit.Cluster(1) as cluster:
        for part in (cluster, *cluster.nodes):
            part.bin_dir = programs
        steps = Survey(cluster)
        for phase in (steps.build, steps.move_shards, steps.read, steps.lose_a_node, steps.change_servers):
            phase()
        return steps.outputs


def stable_part(surveys):
    """The paths that every survey has, each with all types that it had."""
    first, *others = surveys
    outputs = {}
    for step, shape in first.items():
        assert all(other[step]["status"] == shape["status"] for other in others), step
        outputs[step] = {"status": shape["status"]}
        for path in shape:
            if path != "status" and all(path in other[step] for other in others):
                outputs[step][path] = " ".join(sorted({kind for each in surveys for kind in each[step][path].split()}))
    return outputs

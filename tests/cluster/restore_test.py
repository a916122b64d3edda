#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""influxd-ctl restore against a running cluster: what it lists, keeps and refuses."""
import json
import os
import subprocess
import unittest
from pathlib import Path

import auth_test
import harness
import process_cluster as pc
import wire

RESTORE = ("restore", "-meta-only-overwrite-force")
DAY = 86400 * 10**9
COUNTERS = ("MaxNodeID", "MaxShardGroupID", "MaxShardID")
AS_CLUSTER = ("-auth-type", "jwt", "-secret", auth_test.INTERNAL)


def execute(cluster, name, **body):
    response = wire.decode_response(pc.Writer(cluster.nodes).write(wire.encode_command(wire.command(name, **body))))
    assert "Error" not in response, response


def add_data_node(cluster):
    tcp = f"{pc.LOOPBACK}:{pc.free_port()}"
    execute(cluster, "CreateDataNode", HTTPAddr=f"{pc.LOOPBACK}:{pc.free_port()}", TCPAddr=tcp)
    return next(node["ID"] for node in state(cluster)["DataNodes"] if node["TCPAddr"] == tcp)


def add_group(cluster, day):
    execute(cluster, "CreateShardGroup", Database="db", Policy="autogen", Timestamp=day * DAY)


def state(cluster):
    return harness.state_of(cluster.leader())


def back_up(cluster, *flags):
    done = cluster.ctl(*flags, "backup", "-strategy", "only-meta", "-o", "json", os.path.join(cluster.root, "backup"))
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)["path"]


def populate(cluster):
    """One data node, shard group and user. Returns the backup."""
    cluster.form()
    add_data_node(cluster)
    cluster.write_one("db")
    cluster.write_one("u-saved")
    add_group(cluster, 0)
    return back_up(cluster)


def start_restore(cluster, backup):
    """Returns the process once it waits at the prompt."""
    command = [os.path.join(harness.BIN, "influxd-ctl"), "-bind", cluster.nodes[0].http, *RESTORE, backup]
    process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    printed = b""
    while not printed.endswith(b"[y/N]: "):
        byte = process.stdout.read(1)
        assert byte, process.communicate()
        printed += byte
    return process


class Restore(unittest.TestCase):
    def test_lists_what_it_drops_and_never_lowers_a_counter(self):
        with harness.Cluster(3) as cluster:
            backup = populate(cluster)
            saved = state(cluster)
            node = add_data_node(cluster)
            add_group(cluster, 70)
            cluster.write_one("u-\x1b[2J")
            before = state(cluster)
            follower = next(server.http for server in cluster.nodes if server is not cluster.leader())
            listed = cluster.ctl(*RESTORE, "-dry-run", backup, bind=follower)
            self.assertEqual(listed.returncode, 0, listed.stderr)
            self.assertRegex(listed.stdout, f"Would drop data node {node} \\(.*\n"
                                            "Would drop shard group 2 of db.autogen .*\n"
                                            r"Would drop user u-\\u001b\[2J\n"
                                            "Summary:\n  data node dropped: 1\n  shard group dropped: 1\n"
                                            "  user dropped: 1\n")
            for answer in (b"n\n", b""):
                declined = start_restore(cluster, backup)
                self.assertIn(b"nothing was restored", declined.communicate(answer, 60)[1])
                self.assertEqual(declined.returncode, 1)
            self.assertEqual(state(cluster), before)
            done = cluster.ctl(*RESTORE, "-y", backup, bind=follower)
            self.assertEqual((done.returncode, done.stderr), (0, ""))
            for server in cluster.nodes:
                after = harness.state_of(server)
                self.assertEqual(after["Index"], before["Index"] + 1)
                for key in ("Databases", "Users", "DataNodes"):
                    self.assertEqual(after[key], saved[key])
                for key in COUNTERS:
                    self.assertGreater(after[key], before[key])

    def test_an_owner_that_does_not_respond_is_kept_at_its_present_address(self):
        with harness.Cluster(1) as cluster:
            backup = populate(cluster)
            (moved,) = state(cluster)["DataNodes"]
            execute(cluster, "UpdateDataNode", ID=moved["ID"], HTTPAddr=moved["Addr"],
                    TCPAddr=f"{pc.LOOPBACK}:{pc.free_port()}")
            execute(cluster, "CopyShardOwner", ID=1, NodeID=add_data_node(cluster))
            before = state(cluster)
            done = cluster.ctl(*RESTORE, "-y", "-o", "json", backup)
            self.assertEqual(json.loads(done.stdout)["summary"],
                             {"data node kept for its copies": 2, "shard kept on its present owners": 1})
            for key in ("Databases", "DataNodes"):
                self.assertEqual(state(cluster)[key], before[key])

    def test_a_node_that_was_added_again_keeps_its_new_id(self):
        with harness.Cluster(1) as cluster:
            populate(cluster)
            (old,) = state(cluster)["DataNodes"]
            add_group(cluster, 70)
            backup = back_up(cluster)
            other = add_data_node(cluster)
            execute(cluster, "CopyShardOwner", ID=1, NodeID=other)
            execute(cluster, "DeleteDataNode", ID=old["ID"])
            execute(cluster, "CreateDataNode", HTTPAddr=old["Addr"], TCPAddr=old["TCPAddr"])
            nodes = state(cluster)["DataNodes"]
            new = nodes[-1]["ID"]
            execute(cluster, "CopyShardOwner", ID=1, NodeID=new)
            self.assertEqual(cluster.ctl(*RESTORE, "-y", backup).returncode, 0)
            after = state(cluster)
            self.assertEqual(after["DataNodes"], nodes)
            groups = after["Databases"][0]["RetentionPolicies"][0]["ShardGroups"]
            self.assertEqual([group["Shards"][0]["Owners"] for group in groups], [[other, new], [new]])

    def test_owners_are_kept_only_for_the_same_shard_of_the_same_cluster(self):
        def shift_group(changed):
            group = changed["Databases"][0]["RetentionPolicies"][0]["ShardGroups"][0]
            group["EndTime"] += DAY

        for change in (shift_group, lambda changed: changed.update(ClusterID=1)):
            with harness.Cluster(1) as cluster:
                backup = populate(cluster)
                saved = state(cluster)
                execute(cluster, "CopyShardOwner", ID=1, NodeID=add_data_node(cluster))
                changed = {"Term": 1, **state(cluster)}
                change(changed)
                execute(cluster, "SetData", Data=changed)
                self.assertEqual(cluster.ctl(*RESTORE, "-y", backup).returncode, 0)
                for key in ("Databases", "DataNodes"):
                    self.assertEqual(state(cluster)[key], saved[key])

    def test_only_a_dry_run_lists_every_change_of_a_kind(self):
        with harness.Cluster(1) as cluster:
            backup = populate(cluster)
            for week in range(1, 13):
                add_group(cluster, 7 * week)
            self.assertEqual(cluster.ctl(*RESTORE, "-dry-run", backup).stdout.count("Would drop shard group"), 12)
            printed = cluster.ctl(*RESTORE, "-y", backup).stdout
            self.assertEqual(printed.count("Will drop shard group"), 10)
            self.assertIn("... and 2 more; -dry-run lists all\nSummary:\n  shard group dropped: 12\n", printed)

    def test_another_cluster_keeps_its_meta_nodes_and_id(self):
        with harness.Cluster(1) as old, harness.Cluster(2) as new:
            backup = populate(old)
            before, saved = state(new.form()), state(old)
            done = new.ctl(*RESTORE, "-y", "-o", "json", backup)
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertIn("restart every data node", json.loads(done.stderr)["warning"])
            after = state(new)
            self.assertIn(f"another cluster: its ClusterID is {saved['ClusterID']}",
                          json.loads(done.stdout)["changes"][0])
            self.assertEqual(json.loads(done.stdout)["index"], after["Index"])
            self.assertEqual((after["ClusterID"], after["MetaNodes"], after["Databases"]),
                             (before["ClusterID"], before["MetaNodes"], saved["Databases"]))
            for key in COUNTERS:
                self.assertGreater(after[key], saved[key])

    def test_a_loss_that_was_not_listed_stops_it(self):
        with harness.Cluster(1) as cluster:
            backup = populate(cluster)
            process = start_restore(cluster, backup)
            add_group(cluster, 70)
            before = state(cluster)
            out, err = process.communicate(b"y\n", 60)
            self.assertEqual(process.returncode, 1)
            self.assertIn(b"Would drop shard group 2", out)
            self.assertIn(b"changed after the listing", err)
            self.assertEqual(state(cluster), before)
            process = start_restore(cluster, backup)
            execute(cluster, "UpdateNode", ID=1, Host="changes only the Index")
            process.communicate(b"y\n", 60)
            self.assertEqual(process.returncode, 0)

    def test_a_write_between_the_last_read_and_the_restore_is_reported(self):
        with harness.Cluster(1) as cluster:
            backup, (server,) = populate(cluster), cluster.nodes

            class Proxy(harness.Answering):
                """Creates a shard group before each command. It drops headers, and so looks like the reference."""

                def do_GET(self):
                    self.answer(200, pc.request(server.http, "GET", self.path)[2])

                def do_POST(self):
                    add_group(cluster, 7 * state(cluster)["Index"])
                    self.answer(200, server.execute(self.rfile.read(int(self.headers["Content-Length"])))[2])

            with harness.serving(Proxy) as proxy:
                done = cluster.ctl(*RESTORE, "-y", backup, bind=proxy)
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertIn("Will drop shard group 2", done.stdout)
            self.assertIn("other clients sent commands during the restore", done.stderr)
            self.assertGreater(state(cluster)["MaxShardGroupID"], 3)

    def test_a_server_of_the_reference_is_not_asked_for_its_status_while_it_applies_the_backup(self):
        with harness.Cluster(1) as cluster:
            backup, (server,), paths = populate(cluster), cluster.nodes, []

            class Reference(harness.Answering):
                """Names itself as the only meta server, and sends only the reference's header."""

                def end_headers(self):
                    self.send_header("Influxdb-Metaindex", str(state(cluster)["Index"]))
                    super().end_headers()

                def do_GET(self):
                    paths.append(self.path)
                    body = pc.request(server.http, "GET", self.path)[2]
                    self.answer(200, body.replace(server.http.encode(), self.server.address.encode()))

                def do_POST(self):
                    paths.clear()
                    body = self.rfile.read(int(self.headers["Content-Length"]))
                    body = body.replace(self.server.address.encode(), server.http.encode())
                    self.answer(200, server.execute(body)[2])

            with harness.serving(Reference) as reference:
                done = cluster.ctl(*RESTORE, "-y", backup, bind=reference)
            self.assertEqual((done.returncode, paths), (0, ["/ping"]), done.stderr)

    def test_bad_input_changes_nothing(self):
        with harness.Cluster(1) as cluster:
            backup = populate(cluster)
            whole, before = Path(backup).read_bytes(), state(cluster)
            self.assertEqual(cluster.ctl("restore", "-y", backup).returncode, 2)
            self.assertEqual(cluster.ctl(*RESTORE, "-y").returncode, 2)
            for path in (backup + ".missing", os.path.dirname(backup)):
                self.assertIn("nothing was restored", cluster.ctl(*RESTORE, "-y", path).stderr)
            unreachable = cluster.ctl(*RESTORE, "-y", "-o", "json", backup, bind=f"{pc.LOOPBACK}:{pc.free_port()}")
            self.assertEqual(unreachable.returncode, 1)
            self.assertLessEqual({"cause", "next", "node"}, json.loads(unreachable.stderr)["error"].keys())
            meta_nodes = wire.encode("NodeInfo", before["MetaNodes"][0])
            for length in (0, 1, len(whole) // 2, len(whole) - len(meta_nodes) - 2, len(whole) - 1):
                Path(backup).write_bytes(whole[:length])
                done = cluster.ctl(*RESTORE, "-y", backup)
                self.assertEqual(done.returncode, 1, length)
                self.assertIn("is truncated", done.stderr)
            Path(backup).write_bytes(whole * 2)
            self.assertIn('lists database "db" twice', cluster.ctl(*RESTORE, "-y", backup).stderr)
            self.assertEqual(state(cluster), before)

    def test_a_backup_that_fails_its_checksum_is_refused(self):
        with harness.Cluster(1) as cluster:
            backup = Path(populate(cluster))
            directory, before = os.fspath(backup.parent), state(cluster)
            subprocess.run(["sha256sum", "--check", "--status", backup.name + ".sha256"], cwd=directory, check=True)
            self.assertIn(backup.name + ": intact", cluster.ctl("backup", "-verify", directory).stdout)
            backup.write_bytes(backup.read_bytes().replace(b"autogen", b"autogem"))
            link = Path(cluster.root, "latest.meta")
            link.symlink_to(backup)
            config = pc.Node(harness.BIN, os.path.join(cluster.root, "new"), "new").write_config()
            importing = [os.path.join(harness.BIN, "influxd-meta"), "import", "-config", config, "-file", backup]
            for done in (cluster.ctl(*RESTORE, "-y", os.fspath(backup)), cluster.ctl(*RESTORE, "-y", os.fspath(link)),
                         cluster.ctl("backup", "-verify", directory),
                         subprocess.run(importing, capture_output=True, text=True, timeout=60)):
                self.assertEqual((done.returncode, "does not have the SHA-256" in done.stderr), (1, True), done)
            self.assertEqual(state(cluster), before)
            os.remove(f"{backup}.sha256")  # As with a backup of an earlier release.
            self.assertEqual(cluster.ctl(*RESTORE, "-dry-run", os.fspath(backup)).returncode, 0)

    def test_with_authentication(self):
        with harness.Cluster(1, auth_test.SETTINGS) as cluster:
            (server,) = cluster.nodes
            server.headers = auth_test.bearer(auth_test.INTERNAL)
            server.start(args=("-single-server",))
            execute(cluster, "CreateUser", Name="joe", Hash=auth_test.GO_HASH, Admin=True)
            backup = back_up(cluster, *AS_CLUSTER)
            redacted = Path(backup + ".redacted")
            password = auth_test.PASSWORDS["joe"]
            as_joe = auth_test.basic("joe", password)
            redacted.write_bytes(pc.request(server.http, "GET", "/?index=0", headers=as_joe)[2])
            refused = cluster.ctl(*AS_CLUSTER, *RESTORE, "-y", str(redacted))
            self.assertIn('no password hash for user "joe"', refused.stderr)
            self.assertEqual(cluster.ctl(*RESTORE, "-y", backup).returncode, 1)
            done = cluster.ctl("-auth-type", "basic", "-user", "joe", "-pwd", password, *RESTORE, "-y", backup)
            self.assertEqual((done.returncode, done.stderr), (0, ""))
            self.assertIn("Will drop nothing", done.stdout)
            self.assertEqual(state(cluster)["Users"][0]["Hash"], auth_test.GO_HASH)


if __name__ == "__main__":
    harness.main()

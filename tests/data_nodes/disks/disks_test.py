# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The leader knows a data node's disk by its marker: it merges only the writes on a new disk, and reports the rest."""
import contextlib
import os
import shutil
import socket
import socketserver
import threading
import time
from pathlib import Path

import disk_kit
import job_kit
import scenario
from ending_kit import Operator
from job_kit import DATABASE, lines, numbers_on
from scenario import DAY, pc
from status_kit import codes, status, wait_status
from volume_kit import NO_REFILL, REFILLING, VolumeCase, mount, save_volume, write_to_all


@contextlib.contextmanager
def forwarded(address, target):
    """Connections to `address` reach `target`."""
    def split(text):
        host, port = text.rsplit(":", 1)
        return host, int(port)

    def pump(source, sink):
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)

    class Relay(socketserver.BaseRequestHandler):
        def handle(self):
            with socket.create_connection(split(target)) as other:
                connections.append(other)
                threading.Thread(target=pump, args=(self.request, other), daemon=True).start()
                pump(other, self.request)

    class Server(socketserver.ThreadingTCPServer):
        allow_reuse_address = daemon_threads = True

    connections = []
    with Server(split(address), Relay) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield
        server.shutdown()
    for connection in connections:
        with contextlib.suppress(OSError):
            connection.shutdown(socket.SHUT_RDWR)


class Case(VolumeCase):
    def begin_marked(self, keys=REFILLING, index="inmem", copies=2):
        nodes = self.begin(copies, keys, index)
        self.cluster.let_the_leader_see()
        return nodes

    def wait_ok(self, seconds=60):
        wait_status(self.cluster, "ok", lambda found: found["verdict"] == "ok", seconds)

    def wait_advice_on_deletes(self, seconds):
        found = wait_status(self.cluster, "a finding", lambda found: "replicas-incomplete" in codes(found), seconds, 1)
        self.assertIn("DELETE or DROP", next(r["do"] for r in found["reasons"] if r["code"] == "replicas-incomplete"))


class OtherDisks(Case):
    def test_dropped_points_stay_deleted_when_the_old_volume_returns_after_a_refill(self):
        for index in job_kit.INDEXES:
            with self.subTest(index):
                kept, swapped = self.begin_marked(index=index)
                volume = self.swap(swapped)
                self.assert_ends(self.wait_for_job())
                scenario.delete(kept, "DROP MEASUREMENT m", DATABASE)
                write_to_all(kept, range(1000, 1100))
                self.swap(swapped, volume)
                self.assertNotEqual(status(self.cluster)["verdict"], "ok")
                self.wait_for_job(2)
                self.cluster.wait_for_count(DATABASE, 100, pc.Exactly(5))
                self.assertRegex(self.assert_ends(2, "refused"), "(?s)strays delete.*merge.*bring them back")
                self.assertEqual(numbers_on(kept), list(range(1000, 1100)))
                advice = {reason["code"]: reason["do"] for reason in status(self.cluster)["reasons"]}
                self.assertIn("returned with an old disk", advice["stray-copies"])
                self.assertIn("first delete or merge the stray copies", advice["shards-under-replicated"])
                stop = self.cluster.ctl("maintenance", "start", kept.tcp, "-force", "-wait", "0")
                self.assertRegex(stop.stderr, "must not stop.*only owner; run heal")
                self.assert_ends(self.start("strays", "delete", swapped.tcp))
                self.assert_ends(self.start("heal"))
                self.assert_only_on([kept, swapped], range(1000, 1100))
                self.wait_ok()
                Operator(self.cluster).finish({DATABASE: lines(range(1000, 1100))})

    def test_a_delete_right_after_a_refill_runs(self):
        """The leader's last listing of the node can lack the copy for several seconds more."""
        kept, swapped = self.begin_marked()
        for number in range(1, 4):
            write_to_all(kept, range(1000))
            time.sleep(2 * number)
            self.swap(swapped)
            self.assert_ends(self.wait_for_job(number))
            kept.query("DROP MEASUREMENT m", DATABASE)
            self.assert_only_on([kept, swapped], [])

    def test_a_shard_whose_points_were_all_dropped_is_not_filled_from_an_old_volume(self):
        kept, swapped = self.begin_marked(NO_REFILL)  # It also checks the state before the refill.
        swapped.kill()
        volume = save_volume(swapped)
        swapped.start()
        self.wait_ok()
        self.cluster.let_the_leader_see()
        for node in (kept, swapped):
            node.flush_shard(1)   # A real node would keep its log, and list that size.
        scenario.delete(kept, "DROP MEASUREMENT m", DATABASE)
        pc.wait_for("the copies are empty", lambda: not any(
            node.flush_shard(1) and node.shards()[1]["size"] for node in (kept, swapped)), 60, 0.5)
        self.cluster.let_the_leader_see()
        self.swap(swapped, volume)
        pc.wait_for("the leader records the disk", lambda: "data-node.disk" in self.cluster.must("events"), 60, 0.3)
        self.cluster.let_the_leader_see()
        self.wait_readiness(swapped, "incomplete")
        self.assertIn("shards-under-replicated", codes(status(self.cluster)))
        self.assertIn("strays delete", self.assert_ends(self.start("heal"), "refused"))
        self.cluster.wait_for_count(DATABASE, 0, pc.Exactly(5))

    def test_a_snapshot_from_before_the_last_start_is_an_old_disk(self):
        kept, restored = self.begin_marked()
        restored.stop()
        snapshot, markers = save_volume(restored), restored.start().markers()
        pc.wait_for("a new epoch", lambda: not restored.markers() & markers, 30, 0.2)
        write_to_all(kept, range(1000, 1100))
        self.swap(restored, snapshot)
        self.assert_ends(self.wait_for_job())
        self.assert_only_on([kept, restored], range(1100))
        self.assertRegex(self.cluster.must("events"), r"data-node\.disk.*old")
        Operator(self.cluster).finish({DATABASE: lines(range(1100))})

    def test_an_old_disk_is_found_although_the_leader_dies_while_it_marks_it(self):
        _, node = self.begin_marked()
        (server,) = self.cluster.nodes
        node.stop()
        for part in ("data", "wal"):
            shutil.rmtree(Path(node.root, part, "_almanac"), ignore_errors=True)
        node.start(wait=False)
        pc.wait_for("a new marker", lambda: list(Path(node.data_dir).glob("_almanac/*/*")), 30, 0.001)
        server.kill()
        pc.wait_for("the node lists it", node.markers)
        server.start()
        pc.wait_for("the disk counts as old", lambda: "old" in self.cluster.must("events", "-action", "data-node.disk"))

    def test_the_volumes_of_all_nodes_bring_their_points_back(self):
        nodes = self.begin_marked()
        for is_empty in (True, False):
            for node in nodes:
                node.kill()
            if is_empty:
                volumes = [save_volume(node) for node in nodes]
            for node, volume in zip(nodes, volumes):
                mount(node, None if is_empty else volume)
                node.start()
            wait_status(self.cluster, "the verdict", lambda found: "shards-lost" in codes(found) if is_empty
                        else found["verdict"] == "ok", 60)
        self.assert_only_on(nodes)
        self.assertEqual(self.jobs(), [])

    def test_a_node_that_was_emptied_while_no_server_ran_is_refilled(self):
        kept, emptied = self.begin_marked()
        (server,) = self.cluster.nodes
        emptied.kill()
        server.stop()
        emptied.wipe()
        server.start()
        emptied.start()
        self.assert_ends(self.wait_for_job())
        self.assert_only_on([kept, emptied])

    def test_without_auto_refill_the_node_is_out_until_heal_has_refilled_it(self):
        kept, emptied = self.begin_marked(NO_REFILL)
        self.swap(emptied)
        emptied.write(DATABASE, lines([1000]), consistency="all")
        self.wait_readiness(emptied, "incomplete")
        self.cluster.let_the_leader_see()
        self.assertEqual((self.jobs(), status(self.cluster)["survives"]["data_nodes"]), ([], 0))
        self.assert_ends(self.start("heal"))
        self.assert_only_on([kept, emptied], range(1001))
        self.wait_readiness(emptied, "ok")

    def test_the_status_names_the_node_that_is_being_refilled(self):
        _, emptied = self.begin_marked({**REFILLING, "move-grace": "1m"})
        self.swap(emptied)
        job = self.wait_for_job()
        found = wait_status(self.cluster, "the refill", lambda found: any(
            reason["code"] == "data-node-refilling" and f"{emptied.tcp} is on a new or old disk" in reason["text"]
            and reason["commands"] == ["influxd-ctl jobs"] for reason in found["reasons"]))
        self.assertEqual((found["verdict"], [each["id"] for each in found["jobs"]]), ("warning", [job]))

    def test_heal_does_not_replace_a_down_owner_from_an_emptied_one(self):
        down, emptied = self.begin_marked()
        self.add()
        down.stop()
        self.swap(emptied)
        emptied.write(DATABASE, lines([1000]))
        found = wait_status(self.cluster, "the disk", lambda found: "on a new or old disk" in str(found["reasons"]))
        self.assertEqual(found["verdict"], "critical")
        self.assertEqual(self.cluster.ctl("heal", down.tcp, "-y", "-wait", "1m").returncode, 1)
        self.assertEqual((self.jobs(), self.owners()), ([], {down, emptied}))
        down.start()
        self.assert_ends(self.wait_for_job())
        self.assert_only_on([down, emptied], range(1001))

    def test_a_copy_that_remove_shard_has_filled_is_not_lost(self):
        full, emptied = self.begin_marked(NO_REFILL)
        self.swap(emptied)
        self.wait_readiness(emptied, "incomplete")
        self.cluster.must("remove-shard", full.tcp, "1")
        self.cluster.let_the_leader_see()
        self.assertEqual(codes(status(self.cluster)), {"shards-under-replicated"})
        self.assert_only_on([emptied])

    def test_update_data_onto_an_empty_machine_names_what_is_left_behind_and_refills_the_rest(self):
        kept, old = self.begin(2, REFILLING)
        self.cluster.create_database("single", 1)
        self.cluster.must("placement", "together", "-db", "single", "-on", old.tcp)
        old.write("single", lines(range(100)))
        (single,) = self.cluster.shards("single")
        self.cluster.let_the_leader_see()
        old.stop()
        new = self.cluster.new_data(self.settings).start()
        done = self.cluster.ctl("update-data", old.tcp, new.tcp)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertRegex(done.stderr, f"shard {single}, and no other replica.*wal-dir with those of {old.tcp}")
        self.assert_ends(self.wait_for_job())
        self.assert_only_on([kept, new])
        self.swap(new, save_volume(old))
        self.assert_ends(self.wait_for_job(2))
        self.wait_ok()
        self.cluster.wait_for_count("single", 100)

    def test_a_lost_log_is_noticed_and_nothing_is_merged(self):
        kept, damaged = self.begin_marked()
        damaged.kill()
        for log in Path(damaged.root).rglob("*.wal"):
            if scenario.REAL:
                log.unlink()
            else:
                log.write_bytes(b"")   # The fake knows a shard by its log.
        damaged.start()
        pc.wait_for("the event", lambda: "lost-log" in self.cluster.must("events"), 30, 0.5)
        self.wait_advice_on_deletes(90)
        self.assertEqual(self.jobs(), [])


class SameDisks(Case):
    def test_a_delete_that_one_node_has_missed_is_not_undone_by_a_restart(self):
        deleted, absent = self.begin_marked({**REFILLING, "verify-interval": "36s"})
        deleted.write(DATABASE, lines(range(1000, 20000)), consistency="all")
        self.cluster.let_the_leader_see()
        absent.stop()
        deleted.execute_here(f"DELETE FROM m WHERE time >= {scenario.START + 10}", DATABASE)
        deleted.flush_shard(1)
        disk_kit.restart(deleted)
        absent.start()
        self.wait_advice_on_deletes(90)
        self.assertEqual((self.jobs(), numbers_on(deleted)), ([], list(range(10))))
        self.assertEqual([self.readiness(node.tcp) for node in (deleted, absent)], ["ok", "ok"])

    def test_a_small_shard_that_one_node_has_dropped_and_created_again_is_reported_within_a_minute(self):
        dropped, other = self.begin_marked({**REFILLING, "auto-repair": "false"})
        now = time.time_ns() // DAY * DAY

        def write(numbers):
            for number in numbers:
                other.write(DATABASE, [f"m v={number}i {now + number}"], consistency="all")
        write(range(62))
        dropped.wipe_shard(2)   # As a DROP DATABASE does that reaches only this node.
        write(range(100, 160))
        began = time.monotonic()
        self.wait_advice_on_deletes(pc.Exactly(90))
        print(f"reported after {time.monotonic() - began:.0f} s")
        self.assertEqual(self.jobs(), [])

    def test_an_address_that_leads_to_another_node_changes_nothing(self):
        kept, absent = self.begin_marked()
        stranger = self.add()
        self.cluster.let_the_leader_see()
        absent.stop()
        absent.gateway.stop()
        with forwarded(absent.tcp, stranger.tcp):
            wait_status(self.cluster, "the wrong node", lambda found: "data-node-unlisted" in codes(found))
            time.sleep(10)
        absent.start()
        self.wait_ok()
        self.assertEqual((self.jobs(), self.owners()), ([], {kept, absent}))
        self.assertEqual(len(stranger.markers()), 1)

    def test_a_node_without_its_list_of_servers_is_not_ready_under_a_new_leader(self):
        _, detached = self.begin_marked()
        disk_kit.restart(detached, lambda: os.remove(detached.client_file))
        self.cluster.nodes[0].stop()
        self.cluster.nodes[0].start()
        self.wait_readiness(detached, "unknown")
        self.assertIn("data-node-detached", codes(status(self.cluster)))
        self.cluster.must("add-data", detached.tcp)
        self.wait_readiness(detached, "ok")

    def test_a_move_to_a_node_that_owns_an_unwritten_shard_leaves_all_ready(self):
        first, second = self.begin_marked()
        third = self.add()
        self.cluster.must("placement", "together", "-db", DATABASE, "-on", f"{second.tcp},{third.tcp}")
        self.cluster.write_command("CreateShardGroup", Database=DATABASE, Policy="rp", Timestamp=time.time_ns())
        self.assertEqual(self.cluster.owned_by(third), {2})
        self.assert_ends(self.start_move(first, third))
        self.cluster.let_the_leader_see()
        self.assertEqual(status(self.cluster)["verdict"], "ok")
        self.assertEqual({self.readiness(node.tcp) for node in (first, second, third)}, {"ok"})


if __name__ == "__main__":
    scenario.main()

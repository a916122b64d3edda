# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Commands that meet a node in an awkward condition, each with its exact result. matrix_test.py tries all pairs."""
import json
import os
import subprocess
import threading
import time

import operator_kit as kit
import scenario
from job_kit import DATABASE, bulk, lines, numbers_on
from scenario import data_node, pc
from status_kit import codes, status, wait_status
from volume_kit import NO_REFILL, REFILLING, VolumeCase, mount


class Conditions(VolumeCase):
    def ctl(self, *words):
        """The exit status, and all that the command printed."""
        done = self.cluster.ctl(*words, timeout=200)
        return done.returncode, done.stdout + done.stderr

    def maintenance(self, action, node, wait="60s"):
        return self.ctl("maintenance", action, getattr(node, "tcp", node.http), "-delay", "0s", "-wait", wait)

    def succeeds(self, result):
        self.assertEqual(result[0], 0, result[1])
        return result[1]

    def launch(self, *words):
        tool = self.enterContext(subprocess.Popen(
            [os.path.join(self.cluster.bin_dir, "influxd-ctl"), "-bind", self.cluster.nodes[0].http, *words],
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True))
        self.addCleanup(tool.kill)
        return tool

    def wait_ok(self):
        wait_status(self.cluster, "ok", lambda found: found["verdict"] == "ok" and not found["jobs"], 90, 0.5)

    def test_a_dead_owner_is_not_removed_while_the_other_has_an_empty_disk(self):
        dead, emptied = self.begin(2)
        self.cluster.let_the_leader_see()
        dead.stop()
        self.swap(emptied)
        pc.wait_for("a write", lambda: emptied.write(DATABASE, lines(range(1000, 1010))) or True)
        for _ in range(2):  # At once, and after the leader has identified the disk.
            code, output = self.ctl("remove-data", dead.tcp)
            self.assertIn(dead.tcp, [node["TCPAddr"] for node in self.cluster.metadata()["DataNodes"]], output)
            self.assertEqual(code, 1, output)
            self.cluster.let_the_leader_see()
        dead.start()
        self.assert_ends(self.wait_for_job())
        self.assert_only_on([dead, emptied], range(1010))

    def test_the_dry_run_accepts_a_dead_owner_that_the_command_removes(self):
        dead, _ = self.begin(2)
        wait_status(self.cluster, "ok", lambda found: found["verdict"] == "ok")
        self.succeeds(self.maintenance("start", dead))  # After an unplanned stop, its last minute would need -force.
        dead.stop()
        planned = self.cluster.must("remove-data", "-dry-run", dead.tcp)
        self.assertIn("leave the node's files in place: it does not respond", planned)
        self.assertEqual(self.cluster.ctl("remove-data", dead.tcp).returncode, 1)
        self.assertNotIn(dead.tcp, self.cluster.must("show"))

    def test_no_truncation_gives_a_hung_node_its_first_current_shard(self):
        (owner,) = self.begin(1)
        owner.write(DATABASE, "m v=1i")
        hung = self.add()
        self.cluster.spread()  # Otherwise new groups go only to the home.
        hung.write_shard(DATABASE, 1, lines([0]))
        upload = hung.upload(1, hung.gateway.to_node)  # The gateway would end it.
        self.addCleanup(upload.__enter__().close)
        self.addCleanup(hung.kill)
        wait_status(self.cluster, "it hangs", lambda found: "data-node-hung" in codes(found), 90)
        for flags in (["-dry-run"], []):
            code, output = self.ctl("truncate-shards", *flags)
            self.assertEqual(code, 1, output)
            self.assertIn(f"would get new shards of database {DATABASE}", output)
        self.cluster.must("placement", "together", "-db", DATABASE, "-on", owner.tcp)
        self.cluster.must("truncate-shards")

    def test_no_owner_stops_after_dropped_handoff_until_a_repair(self):
        self.cluster = self.enterContext(kit.Cluster(1, {"verify-interval": "0s", "node-statistics": "on"}))
        small = data_node.Settings(quick_handoff=True, extra={"hinted-handoff": {"max-size": 20000}})
        rebooted, complete = self.cluster.begin(2, settings=small)
        complete.write(DATABASE, lines(range(1000)), consistency="all")
        self.cluster.let_the_leader_see()
        self.cluster.must("entropy", "repair", "1", *kit.TO_THE_END)  # A repair before the drop does not count.
        self.succeeds(self.maintenance("start", rebooted))
        rebooted.stop()
        for numbers in (range(1000, 1010), range(1010, 3000)):
            complete.write(DATABASE, lines(numbers))
        wait_status(self.cluster, "the drop", lambda found: "handoff-dropped" in codes(found), 60)
        rebooted.start()
        self.maintenance("end", rebooted, "20s")
        code, output = self.maintenance("start", complete, "20s")
        self.assertEqual(code, 1, output)
        self.assertIn("entropy repair", output)
        self.cluster.must("entropy", "repair", "1", *kit.TO_THE_END)
        self.succeeds(self.maintenance("start", complete))
        complete.stop()
        self.assertEqual(rebooted.count(DATABASE), 3000)

    def test_no_shard_moves_onto_a_node_that_may_stop(self):
        (source,) = self.begin(1)
        for day in range(1, 4):
            source.write(DATABASE, lines(range(1000), day))
        marked = self.add()
        self.cluster.spread()  # A rebalance leaves the only database on its home.
        self.succeeds(self.maintenance("start", marked))
        _, plan = self.ctl("rebalance", *kit.TO_THE_END)
        self.assertEqual(self.cluster.owned_by(marked), set(), plan)
        self.assertRegex(plan, f"{marked.tcp}.*maintenance")
        for command in ("move-shard", "copy-shard"):
            code, output = self.ctl(command, source.tcp, marked.tcp, "1")
            self.assertEqual(code, 1, output)
            self.assertIn("maintenance", output)
        marked.stop()
        self.assertEqual(source.count(DATABASE), 4000)

    def test_a_marked_node_is_still_refilled(self):
        kept, marked = self.begin(2, REFILLING)
        self.cluster.let_the_leader_see()
        self.succeeds(self.maintenance("start", marked))
        self.swap(marked)
        self.assert_ends(self.wait_for_job())
        self.assert_only_on([kept, marked])
        self.succeeds(self.maintenance("end", marked))

    def test_no_owner_stops_during_a_merge_unless_its_tool_is_killed(self):
        first, second = self.begin(2)
        directory = os.path.join(self.cluster.root, "backup")
        self.cluster.must("backup", directory)

        def begin_merge():
            # The first statement after the other node's restart meets a dead connection.
            pc.wait_for("the drop", lambda: first.query("DROP MEASUREMENT m", DATABASE) == [])
            tool = self.launch("restore", "-merge", "-y", "-db", DATABASE, "-rate", "1KB", directory)
            pc.wait_for("the merge has begun", lambda: first.count(DATABASE), 30, 0.1)
            return tool
        tool = begin_merge()
        while first.count(DATABASE) < 800:  # That takes longer than a claim lasts without a renewal.
            code, output = self.maintenance("start", second, "0s")
            self.assertEqual(code, 1, output)
            self.assertRegex(output, "merge|restore")
            time.sleep(1)
        self.succeeds(self.maintenance("start", second))
        second.stop()
        output = tool.communicate(timeout=60)[0]
        self.assertEqual((tool.returncode, first.count(DATABASE)), (0, 1000), output)
        second.start()
        self.succeeds(self.maintenance("end", second))

        begin_merge().kill()
        self.succeeds(self.maintenance("start", second))

    def test_heal_at_once_after_a_start_refills_every_shard(self):
        kept, emptied = self.begin(2, NO_REFILL)
        kept.write(DATABASE, lines(range(1000), day=1), consistency="all")
        for written in (1010, 1020, 1030):
            self.cluster.let_the_leader_see()
            emptied.stop()
            kept.write(DATABASE, lines(range(written - 10, written), day=1))
            mount(emptied, None)
            # The leader is held up, so that the handoff and the command both come before it has seen the disk.
            self.cluster.nodes[0].pause()
            emptied.start(wait=False)
            time.sleep(1)
            tool = self.launch("heal", *kit.TO_THE_END)
            self.cluster.nodes[0].resume()
            output = tool.communicate(timeout=120)[0]
            self.assertEqual(tool.returncode, 0, output)
            self.assertEqual((numbers_on(emptied, 1), numbers_on(emptied, 2)),
                             (list(range(1000)), list(range(written))), output)
            self.wait_ok()

    def test_rebooted_nodes_stay_ready_when_a_node_is_added(self):
        nodes = self.begin(3)
        for node in nodes:
            self.succeeds(self.maintenance("start", node))
            node.stop()
            node.start()
            self.succeeds(self.maintenance("end", node))
        self.wait_ok()
        new, seen = self.cluster.new_data(self.settings).start(), set()
        tool, deadline = self.launch("add-data", new.tcp), time.monotonic() + 8
        while tool.poll() is None or time.monotonic() < deadline:
            seen |= {self.readiness(node.tcp) for node in nodes}
            time.sleep(0.02)
        self.assertEqual((tool.returncode, seen - {"undecided"}), (0, {"ok"}))

    def test_no_advice_gives_up_an_only_owner_that_is_cut_off_briefly(self):
        (source,) = self.begin(1, {"move-grace": "2s"})
        destination = self.add()
        move = ("move-shard", source.tcp, destination.tcp, "1")
        job = self.start_move(source, destination)
        self.wait_step(job, "catch-up")
        source.pause()
        timer = threading.Timer(8, source.resume)
        timer.start()
        outputs = []
        while timer.is_alive():
            outputs += [self.ctl(*words)[1] for words in (move, ("jobs", "show", str(job)), ("heal", "-dry-run"))]
        self.assertEqual([output for output in outputs if "-force" in output], [])
        self.assert_ends(job)
        self.assert_only_on([destination])

    def test_no_advice_gives_up_an_only_owner_that_has_just_stopped(self):
        (owner,) = self.begin(1)
        owner.stop()
        wait_status(self.cluster, "the outage", lambda found: "shards-unavailable" in codes(found))
        self.assertNotRegex(self.ctl("status")[1], "-force|give-up")

    def test_heal_warns_before_it_replaces_a_node_in_maintenance(self):
        _, marked = self.begin(2)
        self.add()
        self.succeeds(self.maintenance("start", marked))
        marked.stop()
        self.assertRegex(self.ctl("heal", "-dry-run")[1], f"(?s){marked.tcp} is in maintenance until.*rebooting")

    def test_a_second_operator_is_told_to_wait_for_a_marked_server(self):
        self.cluster = self.enterContext(kit.Cluster(3)).form()
        first, second = self.cluster.nodes[1:]
        until = json.loads(self.cluster.must("maintenance", "start", first.http, "-o", "json"))["until"]
        code, output = self.maintenance("start", second, "0s")
        self.assertEqual(code, 1, output)
        self.assertNotIn("-force", output)
        for part in (first.http, "wait", " by ", until[:len("2000-01-01T00:00")]):
            self.assertIn(part, output)

    def test_the_advice_for_a_database_that_outgrows_its_home_works(self):
        (home,) = self.begin(1)
        for day in range(1, 7):
            home.write(DATABASE, bulk(day)[:100])
            home.flush_shard(day + 1)
        size = sum(shard["size"] for shard in home.shards().values())
        for node in (home, self.add()):
            self.cluster.must("node-labels", "set", "-nodeid", node.tcp, "-labels", json.dumps({"capacity": str(size)}))
        wait_status(self.cluster, "it fills", lambda found: "data-node-filling" in codes(found))
        (cause,) = status(self.cluster)["causes"]
        self.assertNotIn("add a node and rebalance", cause["advice"])
        self.assertRegex(cause["advice"], "quer(y|ies)", "the price of spreading")
        steps = [line.split()[1:] for line in cause["commands"]]
        self.assertEqual(steps[1:], [["placement", "spread", "-db", DATABASE], ["rebalance", "-db", DATABASE]])
        for words in steps:
            self.cluster.must(*words, *(kit.TO_THE_END if words[0] == "rebalance" else ()))
        self.wait_ok()


if __name__ == "__main__":
    scenario.main()

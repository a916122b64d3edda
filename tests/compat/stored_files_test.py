#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The data directories and the backups that the releases wrote open whole."""
import json
import unittest
from pathlib import Path

from compat_kit import (SETTINGS, harness, identity_in, pc, program, recorded, released, run, stored_absences,
                        stored_defaults, unpack, wait_ready)
import wire

#: `recover` and `import` skip ids that the old cluster may have used.
ID_COUNTERS = ("MaxNodeID", "MaxShardGroupID", "MaxShardID")
#: A leader measures these keys of a job in its memory, so no release stores them.
JOB_METERS = ("bytes-advanced", "bytes-per-second", "transfer-seconds-left")


def without(state, *keys):
    return {key: value for key, value in state.items() if key not in keys}


class ServerCase(unittest.TestCase):
    maxDiff = None
    release = released.FIRST

    def setUp(self):
        self.cluster = self.enterContext(harness.Cluster(1, settings=SETTINGS))
        self.node = self.cluster.nodes[0]

    def place(self, name):
        self.unpack(name).rename(self.node.dir)

    def unpack(self, name):
        return unpack(self.release, name, self.cluster.root)

    def import_backup(self, name):
        backup, = self.unpack(name).glob("*.meta")
        run(program("influxd-meta"), "import", "-config", self.node.write_config(), "-file", backup)

    def assert_contains(self, actual, expected, place):
        """Today's responses may have further keys."""
        if isinstance(expected, dict):
            for key, value in without(expected, *JOB_METERS).items():
                self.assert_contains(actual.get(key), value, f"{place}.{key}")
        elif isinstance(expected, list):
            for number, pair in enumerate(zip(actual, expected, strict=True)):
                self.assert_contains(*pair, f"{place}[{number}]")
        else:
            self.assertEqual(actual, expected, place)

    def start_and_expect(self, responses):
        def are_as_recorded():
            """A new leader needs a moment to say what a task waits for."""
            try:
                for target, expected in responses.items():
                    self.assert_contains(self.node.get_json(target, timeout=30), expected, target)
            except AssertionError as error:
                raise ValueError(error) from error
            return True
        wait_ready(self.node.start())
        pc.wait_for("the responses are as recorded", are_as_recorded, 20, 0.1)

    def restart_at_the_supported_level(self):
        pc.wait_for("the feature level rises",
                    lambda: self.node.state()["feature_level"] == self.node.supported_level())
        self.node.kill()


class StoredFilesTest(ServerCase):
    @property
    def recorded(self):
        return recorded(self.release, "state.json")

    def assert_metadata_is_whole(self, node, *raised):
        """The server runs at other addresses than it was recorded with, and noting them raises the index."""
        state = harness.state_of(wait_ready(node))
        ignored = ("Index", "MetaNodes", *raised)
        self.assertEqual(without(state, *ignored), without(self.recorded["state"], *ignored))
        for counter in ("Index", *raised):
            self.assertGreaterEqual(state[counter], self.recorded["state"][counter])

    def assert_server_is_whole(self, node):
        self.assert_metadata_is_whole(node)
        for key in ("ID", "raft_id", "group_id", "state"):
            self.assertEqual(identity_in(node.dir)[key], self.recorded["identity"][key])
        self.assertEqual(harness.state_of(node)["MetaNodes"][0]["ID"], self.recorded["state"]["MetaNodes"][0]["ID"])
        leases = node.get_json("/leases")["leases"]
        for lease, expected in zip(leases, self.recorded["leases"]["leases"], strict=True):
            self.assertEqual({key: lease[key] for key in expected}, expected)
            self.assertEqual(pc.request(node.http, "GET", f"/lease?name={lease['name']}&nodeid=99")[0], 409)
        for command in self.recorded["commands"]:
            status, _, body = node.execute(bytes.fromhex(command["request"]))
            self.assertEqual((status, wire.decode_response(body)), (200, command["response"]))

    def test_snapshot_and_log(self):
        self.place("server")
        self.assert_server_is_whole(self.node.start())
        self.node.kill()
        self.assert_server_is_whole(self.node.start())

    def test_a_new_member_receives_the_state(self):
        self.place("server")
        wait_ready(self.node.start())
        second = self.cluster.add_node("second", settings=SETTINGS).start()
        self.cluster.add_meta(second)
        self.cluster.check_whole()
        self.assert_metadata_is_whole(second, "MaxNodeID")
        removed = identity_in(self.unpack("removed"))
        self.assertGreater(identity_in(second.dir)["raft_id"], removed["raft_id"], "a Raft id is never used again")

    def test_a_removed_server_stays_removed(self):
        self.place("removed")
        self.node.start()
        self.assertEqual(self.node.status()["leader"], "")
        self.assertEqual(identity_in(self.node.dir)["state"], "removed")

    def test_an_interrupted_recovery_is_finished(self):
        self.place("recovering")
        group = json.loads(Path(self.node.dir, "recovery.json").read_text())["group_id"]
        self.assertNotEqual(self.node.start(wait=False).process.wait(30), 0)
        self.assertIn("recover", self.node.tail())
        run(program("influxd-meta"), "recover", "-y", "-config", self.node.write_config())
        self.assert_metadata_is_whole(self.node.start(), *ID_COUNTERS)
        self.assertEqual(identity_in(self.node.dir)["group_id"], group)

    def test_backup(self):
        self.import_backup("backup")
        self.assert_metadata_is_whole(self.node.start(), *ID_COUNTERS)


class JobsAndRolesTest(ServerCase):
    release = released.LEVEL_4

    def assert_responses(self, *kinds):
        responses = recorded(self.release, "responses.json")
        self.start_and_expect({target: body for kind in kinds for target, body in responses[kind].items()})

    def test_snapshot_and_log(self):
        self.place("jobs")
        self.assert_responses("access", "labels", "history")
        self.restart_at_the_supported_level()
        self.assert_responses("access", "labels", "history")

    def test_backup(self):
        self.import_backup("jobs_backup")
        self.assert_responses("access", "labels")


class ShardNotesTest(ServerCase):
    """No data node runs, so the server knows these facts only from the release's files."""

    release = released.LEVEL_6

    def give_up(self, query):
        """Returns the status of a dry run, and its shards. It accepts only those that are lost or given up."""
        status, _, body = pc.request(self.node.http, "POST", f"/give-up-shards?dry-run=true&{query}")
        return status, [entry["shard"] for entry in json.loads(body).get("shards", [])]

    def assert_notes_are_whole(self):
        expected = recorded(self.release, "notes.json")
        shards = expected["shards"]
        wait_ready(self.node.start())
        self.assertEqual(harness.state_of(self.node)["Databases"], expected["databases"],
                         "the replayed log must give the full node no shard")
        self.assertEqual(self.give_up("all=true"), (200, shards["lost"]))
        for shard in shards["given-up"]:
            self.assertEqual(self.give_up(f"shards={shard}"), (200, [shard]))
        for shard in shards["written"]:
            self.assertEqual(self.give_up(f"shards={shard}"), (409, []))
        status = self.node.get_json("/cluster-status?refresh=true", timeout=30)
        commands = {reason["code"]: reason["commands"] for reason in status["reasons"]}
        self.assertEqual(commands["handoff-dropped"],
                         [f"influxd-ctl entropy repair {shard}" for shard in shards["dropped-handoff"]])
        status, _, body = pc.request(self.node.http, "POST", f"/clear-full?dry-run=true&node={expected['full-node']}")
        self.assertEqual((status, json.loads(body)["was-full"]), (200, True))

    def test_snapshot_and_log(self):
        self.place("notes")
        self.assert_notes_are_whole()
        self.restart_at_the_supported_level()
        self.assert_notes_are_whole()


class DisksAndPlacementTest(ServerCase):
    """No data node runs, so the server knows these facts only from the release's files."""

    release = released.LEVEL_7

    def assert_placement_is_whole(self):
        wait_ready(self.node.start())
        self.assert_contains(self.node.get_json("/placement", timeout=30),
                             recorded(self.release, "disks.json")["placement"], "/placement")

    def assert_disks_are_whole(self):
        expected = recorded(self.release, "disks.json")
        self.assert_placement_is_whole()
        self.assertEqual(harness.state_of(self.node)["Databases"], expected["databases"])
        self.assert_contains(self.node.get_json(f"/events?limit={len(expected['events'])}")["events"],
                             expected["events"], "/events")
        reasons = self.node.get_json("/cluster-status?refresh=true", timeout=30)["reasons"]
        lost, = (reason for reason in reasons if reason["code"] == "shards-lost")
        self.assertIn(f"on a new or old disk: {expected['new-disk']}", lost["text"])
        self.assertIn("influxd-ctl give-up-shards " + " ".join(map(str, expected["lost"])), lost["commands"])

    def test_snapshot_and_log(self):
        self.place("disks")
        self.assert_disks_are_whole()
        self.restart_at_the_supported_level()
        self.assert_disks_are_whole()

    def test_backup_of_the_metadata(self):
        self.import_backup("disks_backup")
        self.assert_placement_is_whole()

    def test_backup_of_points(self):
        directory = self.unpack("disks_points")
        run(program("influxd-ctl"), "backup", "-verify", directory)
        usage = run(program("influxd-ctl"), "usage", "-o", "json", "-db", "in_log", directory)
        self.assertEqual([entry["name"] for entry in json.loads(usage)["measurements"]], ["m"])


class DatabaseMovesTest(ServerCase):
    """The log finishes a move that is half done in the snapshot, cancels a second, and leaves a third paused."""

    release = released.LEVEL_8

    def assert_moves_are_whole(self):
        expected = recorded(self.release, "moves.json")
        self.start_and_expect(expected["responses"])
        self.assertEqual(harness.state_of(self.node)["Databases"], expected["databases"])

    def test_snapshot_and_log(self):
        self.place("moves")
        self.assert_moves_are_whole()
        self.restart_at_the_supported_level()
        self.assert_moves_are_whole()


class QueryRunnersTest(ServerCase):
    release = released.LEVEL_9
    name = "runners"

    def assert_only_the_holder_is_safe(self):
        expected = recorded(self.release, f"{self.name}.json")
        wait_ready(self.node.start())
        events = expected.get("events", [])
        self.assert_contains(self.node.get_json("/events?limit=1000")["events"][:len(events)], events, "events")
        for node, status in (*((node, 409) for node in expected["unsafe"]), (expected["holder"], 200)):
            pc.wait_for("the lease expires", lambda: not self.node.get_json("/leases")["leases"][0]["held"], 20, 0.1)
            target = f"/lease?name=continuous_querier&nodeid={node}"
            self.assertEqual(pc.request(self.node.http, "GET", target)[0], status)

    def test_snapshot_and_log(self):
        self.node.settings = {**SETTINGS, "lease-duration": "1s"}
        self.place(self.name)
        self.assert_only_the_holder_is_safe()
        self.restart_at_the_supported_level()
        self.assert_only_the_holder_is_safe()


class RestartsAndExpiryTest(QueryRunnersTest):
    release = released.LEVEL_10
    name = "turns"


class DoubtsTest(ServerCase):
    """No data node runs, so the server knows these facts only from the release's files."""

    release = released.LEVEL_11

    def assert_doubts_are_whole(self, name):
        expected = recorded(self.release, "doubts.json")
        self.place(name)
        for _ in range(2):
            self.start_and_expect(expected["responses"])
            status = self.node.get_json("/cluster-status?refresh=true", timeout=30)
            commands = {reason["code"]: reason["commands"] for reason in status["reasons"]}
            self.assertEqual(commands["handoff-dropped"],
                             [f"influxd-ctl entropy repair {shard}" for shard in expected["dropped-handoff"]])
            self.assertIn("copy-joining", [note["code"] for note in status["notes"]])
            self.restart_at_the_supported_level()

    def test_log(self):
        self.assert_doubts_are_whole("doubts_in_log")

    def test_snapshot(self):
        self.assert_doubts_are_whole("doubts_in_snapshot")


class AbsencesTest(ServerCase):
    """A server that had lost the record would open a new one, with a later time."""

    release = released.LEVEL_12

    def assert_absence_is_whole(self, name):
        self.place(name)
        for _ in range(2):
            self.assertIn(recorded(self.release, "absences.json"), stored_absences(wait_ready(self.node.start())))
            self.restart_at_the_supported_level()

    def test_log(self):
        self.assert_absence_is_whole("absences_in_log")

    def test_snapshot(self):
        self.assert_absence_is_whole("absences_in_snapshot")


class DefaultsAndGapsTest(ServerCase):
    """No data node runs, so the server knows these facts only from the release's files, and can close no gap.
    digests_test covers the fields that a leader changes."""

    release = released.LEVEL_13

    @staticmethod
    def at_rest(stored):
        """While the nodes are down, a leader adds result gaps, extends them, and leaves them out after a day. Only
        an operator's order stays as it is, and the start of a gap that is left out already."""
        gaps = stored["result-gaps"]
        return {**stored, "result-gaps": [gap for gap in gaps if gap["order"]] + [
            without(gap, "until") for gap in gaps if gap["query"] == "tops"][:1]}

    def assert_whole(self, kind, place):
        expected = recorded(self.release, "defaults.json")[kind]
        self.place(f"{kind}_in_{place}")
        for _ in range(2):
            self.start_and_expect(expected["responses"])
            self.assertEqual(harness.state_of(self.node)["Databases"], expected["databases"])
            self.assertEqual(self.at_rest(stored_defaults(self.node)), self.at_rest(expected["stored"]))
            self.restart_at_the_supported_level()

    def test_log(self):
        self.assert_whole("defaults", "log")

    def test_snapshot(self):
        self.assert_whole("defaults", "snapshot")

    def test_log_with_the_raise_to_level_13(self):
        self.assert_whole("inherited", "log")

    def test_snapshot_with_inherited_minimums(self):
        self.assert_whole("inherited", "snapshot")

    def test_backup(self):
        self.import_backup("defaults_backup")
        responses = recorded(self.release, "defaults.json")["defaults"]["responses"]
        self.start_and_expect({"/placement": responses["/placement"]})


# A case names the first release that has stored its files. Each later release has stored them too.
for case in (StoredFilesTest, JobsAndRolesTest, ShardNotesTest, DisksAndPlacementTest, DatabaseMovesTest,
             QueryRunnersTest, RestartsAndExpiryTest, DoubtsTest, AbsencesTest, DefaultsAndGapsTest):
    for later in released.ALL[released.ALL.index(case.release) + 1:]:
        globals()[f"{case.__name__}_{later}"] = type(f"{case.__name__}_{later}", (case,), {"release": later})
del case

if __name__ == "__main__":
    harness.main()

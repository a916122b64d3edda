# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""GET /events and `influxd-ctl events -follow`, and the origins of requests that servers pass on."""
import concurrent.futures
import json
import os
import subprocess

import scenario
from events_test import ANN_FLAGS, AS_ANN, EventsCase, events
from scenario import harness, pc


def principals(history, action):
    return [event["principal"] for event in history if event["action"] == action]


class EventsApi(EventsCase):
    def test_a_removal_names_the_operator_through_the_admin_service_and_a_follower(self):
        cluster = self.new_cluster()
        leader = cluster.leader()
        first, second = (node for node in cluster.nodes if node is not leader)
        status, _, body = pc.request(first.admin, "POST", "/remove-meta?metahttp=" + second.http, None, AS_ANN, 60)
        self.assertEqual(status, 200, body)
        status, _, body = pc.request(first.http, "POST", "/leave", None, AS_ANN, 60)
        self.assertEqual(status, 204, body)
        history = events(cluster, leader)
        self.assertEqual(principals(history, "meta-node.start-removal"), ["user:ann"] * 2)
        self.assertEqual([event["object"] for event in history if event["action"] == "meta-node.remove"],
                         [second.http, first.http])

    def test_paging_waiting_and_bad_requests(self):
        cluster = self.new_cluster()
        leader = cluster.leader()
        page = leader.get_json("/events?limit=3")
        self.assertEqual(([event["id"] for event in page["events"]], page["next"], page["more"]), ([1, 2, 3], 3, True))
        self.assertEqual(leader.get_json("/events?after=4&wait=50ms"), {"events": [], "next": 4, "more": False})
        with concurrent.futures.ThreadPoolExecutor() as pool:
            waiting = pool.submit(leader.get_json, "/events?action=user&after=4&wait=60s", 30)
            cluster.write_one("u-plain")
            self.assertEqual([event["object"] for event in waiting.result()["events"]], ["u-plain"])
        for query in ("limit=0", "limit=1001", "after=-1", "since=soon", "since=-1h", "wait=61s", "wait=-1s"):
            self.assertEqual(pc.request(leader.http, "GET", "/events?" + query, None, leader.headers)[0], 400, query)
        self.assertEqual(pc.request(leader.http, "GET", "/events")[0], 401)
        for name, permission, status in (("watcher", "Monitor", 200), ("reader", "ReadData", 403)):
            body = {"action": "create", "user": {"name": name, "password": "word", "permissions": {"": [permission]}}}
            self.assertEqual(pc.request(leader.http, "POST", "/user", json.dumps(body), AS_ANN)[0], 200)
            self.assertEqual(pc.request(leader.http, "GET", f"/events?u={name}&p=word")[0], status)
        self.assertEqual(principals(events(cluster, leader), "user.grant"), ["user:ann"] * 2)
        self.assertEqual(cluster.ctl("events", "-since", "soon").returncode, 2)

    def test_follow_survives_its_server_and_prints_hostile_names_as_text(self):
        cluster = self.new_cluster()
        leader = cluster.leader()
        follower = next(node for node in cluster.nodes if node is not leader)
        path = os.path.join(cluster.root, "followed")
        command = [os.path.join(cluster.bin_dir, "influxd-ctl"), "-bind", follower.http, *ANN_FLAGS,
                   "events", "-follow"]

        def lines():
            with open(path, encoding="utf-8") as file:
                return file.read().splitlines()

        with open(path, "wb") as out, subprocess.Popen(command, stdout=out) as tool:
            try:
                pc.wait_for("the history", lambda: len(lines()) == 5)
                follower.kill()
                create = harness.wire.command("CreateDatabase", Name="a\n\x1b[2J")
                self.assertEqual(leader.execute(harness.wire.encode_command(create))[0], 200)
                pc.wait_for("the new event", lambda: len(lines()) > 5, 30)
            finally:
                tool.terminate()
        self.assertEqual(tool.returncode, 0)
        self.assertEqual([line.split()[2:4] for line in lines()[5:]], [["database.create", r"a\x0a\x1b[2J"]])
        self.assertEqual(len(events(cluster, leader, "-database", "a\n\x1b[2J")), 1)
        self.assertNotIn("\x1b", leader.tail(1 << 22))


if __name__ == "__main__":
    scenario.main()

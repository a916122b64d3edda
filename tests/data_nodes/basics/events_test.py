# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Every server knows who changed what, also after a restart. Authentication is on everywhere."""
import base64
import json
import unittest
from unittest import mock

import scenario
from scenario import data_node, pc

SECRET = "between the servers and the data nodes"
ANN = ("ann", "a-secret-word")
AS_ANN = {"Authorization": "Basic " + base64.b64encode(":".join(ANN).encode()).decode()}
ANN_FLAGS = ["-auth-type", "basic", "-user", ANN[0], "-pwd", ANN[1]]


def events(cluster, node, *flags):
    done = cluster.ctl("events", "-o", "json", *flags, bind=node.http)
    if done.returncode != 0:
        raise pc.ClusterError(done.stderr)
    return [json.loads(line) for line in done.stdout.splitlines()]


def logged(node):
    return [line for line in node.tail(1 << 22).splitlines() if " msg=Event " in line]


class EventsCase(unittest.TestCase):
    def form(self, cluster):
        """Three servers with the admin ann, as whom influxd-ctl runs from then on."""
        with mock.patch.object(pc, "CTL_FLAGS", ["-auth-type", "jwt", "-secret", SECRET]):
            token = {"Authorization": "Bearer " + cluster.ctl("token", "-exp", "10m").stdout.strip()}
            for node in cluster.nodes:
                node.headers, node.admin = token, f"{pc.LOOPBACK}:{pc.free_port()}"
            cluster.form()
        body = json.dumps({"action": "create", "user": {"name": ANN[0], "password": ANN[1]}})
        self.assertEqual(pc.request(cluster.leader().http, "POST", "/user", body, token)[0], 200)
        cluster.wait_equal()
        self.enterContext(mock.patch.object(pc, "CTL_FLAGS", ANN_FLAGS))

    def new_cluster(self):
        cluster = self.enterContext(
            scenario.Cluster(settings={"auth-enabled": True, "internal-shared-secret": SECRET}))
        self.form(cluster)
        return cluster


class Events(EventsCase):
    def test_who_dropped_this_database(self):
        cluster = self.new_cluster()
        follower = next(node for node in cluster.nodes if node is not cluster.leader())
        data = cluster.new_data(data_node.Settings(auth=True, meta_secret=SECRET)).start()
        data.credentials = ANN
        self.assertEqual(cluster.ctl("add-data", data.tcp, bind=follower.http).returncode, 0)
        cluster.create_database("db")
        data.write("db", data_node.points(3, scenario.START, scenario.DAY))
        data.query("DROP DATABASE db")

        history = events(cluster, follower)
        self.assertEqual([event["action"] for event in history],
                         ["meta-node.add"] * 3 + ["user.create", "data-node.add", "database.create", "database.drop"])
        self.assertEqual([event["principal"] for event in history],
                         ["token"] * 4 + ["user:ann", "data-node:" + data.tcp, "user:ann"])
        self.assertEqual({event["address"] for event in history}, {pc.LOOPBACK})
        cluster.wait_equal()
        for node in cluster.nodes:
            pc.wait_for(f"{node.name} logs the drop", lambda node=node: any("database.drop" in x for x in logged(node)))
        lines = [logged(node) for node in cluster.nodes]

        for node in cluster.nodes:
            node.kill()
        for node in cluster.nodes:
            node.start()
        cluster.leader()
        cluster.wait_equal()
        for node in cluster.nodes:
            self.assertEqual([event for event in events(cluster, node) if event["action"] != "leader.elect"], history)
            self.assertEqual(events(cluster, node, "-database", "db", "-since", "1h"), history[-2:])
        self.assertRegex(cluster.must("events", "-database", "db"), r"database\.drop +db +db +user:ann")
        self.assertEqual(events(cluster, follower, "-since", "2200-01-01T00:00:00Z"), [])
        self.assertEqual(events(cluster, follower, "-since", "7258118400000ms"), [])
        for node, before in zip(cluster.nodes, lines, strict=True):
            node.stop()
            self.assertEqual([line for line in logged(node) if "action=leader.elect" not in line], before)
            self.assertEqual(sum("database.drop" in line for line in before), 1)
            self.assertNotRegex(node.tail(1 << 22) + json.dumps(history), r"\$2[aby]\$|" + ANN[1])


if __name__ == "__main__":
    scenario.main()

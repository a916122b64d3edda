# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""influxd-ctl usage: by database from the leader, and by measurement from the data nodes and from a backup."""
import json
import os
import subprocess

import disk_kit
import job_kit
import scenario
from job_kit import DATABASE, INDEXES, bulk, lines
from scenario import DAY, START, pc
from status_kit import codes, wait_status

ODD = 'a b,"c\x1b[2J'
ODD_ESCAPED = 'a\\ b\\,"c\x1b[2J'
REQUESTS = 12000


def requests(day):
    """The first half of the ids repeats on each day."""
    numbers = [*range(REQUESTS // 2), *range(REQUESTS // 2 + day * REQUESTS // 4, REQUESTS // 4 * (3 + day))]
    return [f"http,id=r{n},path=p{n % 7} ms={n}i,ok=true {START + day * DAY + n}" for n in numbers]


def series_by_name(report):
    return {each["name"]: each["series"] for each in report["measurements"]}


class Usage(job_kit.JobCase):
    def flush_all(self):
        for node in self.cluster.data:
            for shard in node.shards():
                node.flush_shard(shard)

    def breakdown(self, *words):
        return self.cluster.answer("usage", "-db", DATABASE, *words)

    def assert_agrees_with_the_nodes_own_tools(self, report, node):
        """`node` has every shard."""
        for name, series in series_by_name(report).items():
            if name != ODD:
                (row,) = node.query(f'SHOW SERIES EXACT CARDINALITY FROM "{name}"', DATABASE)
                self.assertAlmostEqual(series, row["count"], delta=row["count"] / 50)
        inspect = os.path.join(os.path.dirname(node.program.path), "influx_inspect")
        if os.path.exists(inspect):
            done = subprocess.run([inspect, "report-disk", "-detailed", node.data_dir], check=True, capture_output=True)
            sizes = {each["measurement"]: each["size"] for each in json.loads(done.stdout)["Measurement"]}
            for each in report["measurements"]:
                self.assertAlmostEqual(each["bytes"], sizes[each["name"]], delta=each["bytes"] / 50)

    def test_the_breakdown_finds_the_tag_behind_the_series(self):
        for index in INDEXES:
            with self.subTest(index):
                first, _ = self.begin(2, index=index)
                for day in (0, 1):
                    first.write(DATABASE, requests(day), consistency="all", timeout=60)
                first.write(DATABASE, [*bulk(), f"{ODD_ESCAPED},k\\ 1=v x=1 {START}"], consistency="all")
                self.flush_all()

                report = self.breakdown()
                self.assertEqual([each["name"] for each in report["measurements"]], ["http", "bulk", "m", ODD])
                http = report["measurements"][0]
                self.assertEqual([tag["key"] for tag in http["tags"]], ["id", "path"])
                for count in (http["series"], http["tags"][0]["values"]):
                    self.assertAlmostEqual(count, REQUESTS, delta=REQUESTS / 50)
                self.assertEqual((http["tags"][1]["values"], report["measurements"][3]["tags"]),
                                 (7, [{"key": "k 1", "values": 1}]))
                self.assertLessEqual(report["bytes-read"], 1.2 * sum(each["size"] for each in first.shards().values()))
                if scenario.REAL:
                    self.assert_agrees_with_the_nodes_own_tools(report, first)
                text = self.cluster.must("usage", "-db", DATABASE)
                self.assertRegex(text, r"^Reading 2 shards, about \d\.\d MiB")
                self.assertIn('a b,"c\\u001b[2J', text)

                later = self.breakdown("-start", "2023-11-15T00:00:00Z")
                self.assertEqual((later["shards"], list(series_by_name(later))), (1, ["http"]))
                directory = os.path.join(self.cluster.root, "backup")
                self.cluster.must("backup", directory)
                for process in (*self.cluster.nodes, *self.cluster.data):
                    process.kill()
                offline = self.cluster.ctl("usage", "-o", "json", "-db", DATABASE, directory)
                self.assertEqual(series_by_name(json.loads(offline.stdout)), series_by_name(report))
                self.assertRegex(self.cluster.ctl("usage", directory).stdout, r"\ndb +\d\.\d MiB\n  rp +\d\.\d MiB\n")

    def test_it_flushes_only_when_asked_and_names_what_it_left_out(self):
        (node,) = self.begin()
        done = self.cluster.ctl("usage", "-db", DATABASE)
        self.assertEqual((done.returncode, done.stdout), (1, ""), done)
        self.assertRegex(done.stderr, r"(?s)no shard was read.* -flush")
        self.flush_all()
        node.write(DATABASE, [f"new v=1 {START + DAY}"])
        done = self.cluster.ctl("usage", "-db", DATABASE)
        self.assertEqual(done.returncode, 0, done)
        self.assertRegex(done.stderr, r"left out shard 2 .* -flush")
        self.assertEqual((self.breakdown()["busy-shards"], disk_kit.files_of(node, DATABASE, 2, ".tsm")), ([2], []))
        self.assertEqual(series_by_name(self.breakdown("-flush")), {"m": 8, "new": 1})

        scenario.delete(node, "DROP MEASUREMENT new", DATABASE)
        self.assertEqual(series_by_name(self.breakdown("-flush")), {"m": 8})
        with disk_kit.one_free_descriptor(node):
            # The tool's first connection takes that descriptor, so its requests time out, for about 90 s in all.
            done = self.cluster.ctl("usage", "-flush", "-db", DATABASE, timeout=pc.patiently(180))
        self.assertEqual(done.returncode, 1, done)
        self.assertIn("cannot read shard 1", done.stderr)

    def test_the_list_counts_each_point_once_and_warns_of_a_filling_node(self):
        first, second = self.begin(2)
        self.add()
        self.cluster.create_database("small")
        first.write(DATABASE, bulk(), consistency="all")
        self.flush_all()
        (large, small) = self.cluster.answer("usage")["databases"]
        sizes = [node.shards()[1]["size"] for node in (first, second)]
        self.assertEqual((large["name"], large["bytes"], large["all-bytes"]), (DATABASE, max(sizes), sum(sizes)))
        self.assertEqual((large["policies"][0]["all-bytes"], small["all-bytes"]), (sum(sizes), 0))

        def has_activity():
            first.write(DATABASE, lines(range(100)), consistency="all")
            found = self.cluster.answer("usage")["databases"][0]
            return found.get("series") == 9 and found.get("points-per-second", 0) > 0
        pc.wait_for("the leader has the rate and the series", has_activity, 90, 1)
        metrics = pc.request(self.cluster.leader().http, "GET", "/metrics")[2].decode()
        self.assertIn('almanac_database_series{database="db"} 9', metrics)

        for capacity, expected in (("2MiB", {"data-node-filling"}), ("1GiB", set())):
            self.cluster.must("node-labels", "set", "-nodeid", first.tcp, "-labels", json.dumps({"capacity": capacity}))
            wait_status(self.cluster, str(expected), lambda found, expected=expected: codes(found) == expected)

    def test_mistakes_get_a_clear_error(self):
        self.begin()
        for words, status, text in ((("-db", "none"), 1, "nothing in the cluster matches -db none"),
                                    (("-rp", "rp"), 2, "-rp needs -db"), (("-flush",), 2, "need -db"),
                                    (("-db", ""), 2, "must not be empty"),
                                    (("-db", DATABASE, "-start", "today"), 2, "RFC 3339"),
                                    ((os.path.join(self.cluster.root, "none"),), 1, "none")):
            done = self.cluster.ctl("usage", *words)
            self.assertEqual(done.returncode, status, done)
            self.assertIn(text, done.stderr)


if __name__ == "__main__":
    scenario.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A recomputation changes only the intervals of its gap, and only to what the node's own runs have stored."""
import datetime
import os
import re
import shutil
import time
import zoneinfo
from unittest import mock

import gap_kit
import scenario
from gap_kit import SECOND
from scenario import pc
from status_kit import status, wait_status

AGGREGATES = ("count(v)", "count(distinct(v))", "sum(v)", "mean(v)", "median(v)", "mode(v)", "spread(v)", "stddev(v)",
              "percentile(v, 90)", "min(v)", "max(v)", "first(v)", "last(v)", "pow(sum(v), 2)", "log(sum(v), 3)",
              "atan2(min(v), max(v))", *(f"{name}(mean(v) / 100)" for name in (
                  "abs sqrt exp ln log2 log10 floor ceil round sin cos tan asin acos atan".split())))
CHANGES = ("derivative(sum(v), 1s)", "non_negative_derivative(max(v))", "difference(mean(v))",
           "non_negative_difference(count(v))")
ALL = ", ".join(f"{field} AS f{number}" for number, field in enumerate(AGGREGATES + CHANGES))
RESAMPLES = ("", "RESAMPLE FOR 4s", "RESAMPLE EVERY 3s", "RESAMPLE EVERY 2s FOR 6s")
#: The RESAMPLE clause, the fields, and the text after FROM.
REPEATED = [(resample, ALL, f"m GROUP BY time(1s), * fill({fill})")
            for resample in RESAMPLES for fill in ("null", "none", "0")] + [
    ("", "mean(v), max(v)", "m GROUP BY time(1s), * fill(previous)"),
    ("", "mean(v)", "m GROUP BY time(1s), * fill(linear)"),
    ("", "mean(*)", "m WHERE time > now() - 1h AND s =~ /a|b/ GROUP BY time(2s)"),
    ("", "sum(v)", "m GROUP BY time(2s) tz('Asia/Kolkata')"),
    ("", "max(w)", "(SELECT v * 2 AS w FROM m) GROUP BY time(1s)"),
    ("", "sum(d)", "(SELECT derivative(max(v)) AS d FROM m GROUP BY time(1s), s) GROUP BY time(2s)")]
LEFT_OUT = [("RESAMPLE FOR 4s", "integral(v)", "m GROUP BY time(1s)"),
            ("RESAMPLE FOR 4s", "cumulative_sum(sum(v))", "m GROUP BY time(1s)"),
            ("RESAMPLE FOR 4s", "moving_average(sum(v), 3)", "m GROUP BY time(1s)"),
            ("RESAMPLE FOR 4s", "mean(v)", "m GROUP BY time(1s), * fill(previous)"),
            ("", "sum(s)", "(SELECT sum(v) AS s FROM m GROUP BY time(6s)) GROUP BY time(1s)")]
CORRECTED = -7


def stamp(second):
    return time.strftime("%FT%TZ", time.gmtime(second))


class Forms(gap_kit.GapCase):
    def create(self, name, fields, rest, resample="", target=""):
        self.node.query(f"CREATE CONTINUOUS QUERY {name} ON db {resample} BEGIN "
                        f"SELECT {fields} INTO {target or name} FROM {rest} END", "db")

    def values(self, name, since, until):
        """By series, time and field."""
        rows = self.node.query(f"SELECT * FROM {name} WHERE time >= {since}s AND time < {until}s", "db")
        return {(row.get("s"), row["time"] // SECOND, field): value for row in rows for field, value in row.items()
                if field not in ("s", "series", "time") and value is not None}

    def correct(self, name, values):
        is_integer = {row["fieldKey"]: row["fieldType"] == "integer"
                      for row in self.node.query(f"SHOW FIELD KEYS FROM {name}", "db")}
        self.node.write("db", [f"{name}{f',s={series}' if series else ''} "
                               f"{field}={CORRECTED}{'i' * is_integer[field]} {second * SECOND}"
                               for series, second, field in values], consistency="all")

    def test_each_form_gets_the_nodes_own_rows_inside_the_range_and_none_outside(self):
        self.node, _ = self.begin(2, has_small_disks=False)
        first = (int(time.time()) // 6 + 2) * 6
        self.node.write("db", [f"m,s={'ab'[step % 2]} v={step * 37 % 89 + 1} {first * SECOND + step * SECOND // 6}"
                               for step in range(-120, 400)], consistency="all")
        for number, (resample, fields, rest) in enumerate(REPEATED + LEFT_OUT):
            self.create(f"q{number}", fields, rest, resample)
        self.create("one", "sum(v) AS v", "m GROUP BY time(1s)", target="shared")
        self.create("other", "max(v) AS v", "m GROUP BY time(1s)", target="shared")
        since, until = first + 4, first + 8
        names = [f"q{number}" for number in range(len(REPEATED + LEFT_OUT))] + ["shared"]
        pc.wait_for("the runs have passed", lambda: self.values("q0", first + 24, first + 60), 90, 1)
        stored = {name: self.values(name, first, first + 16) for name in names}
        for name in names:
            self.correct(name, stored[name])

        words = ("recompute", "-db", "db", "-start", stamp(since), "-end", stamp(until), "-v")
        planned, done = self.cluster.ctl(*words, "-dry-run"), self.cluster.ctl(*words, timeout=120)
        self.assertEqual((planned.returncode, done.returncode), (1, 1), done)
        self.assertEqual(done.stdout.count("left out: "), len(LEFT_OUT) + 2, done.stdout)
        time.sleep(2)  # SELECT INTO waits for only one replica.
        for number, name in enumerate(names):
            with self.subTest((REPEATED + LEFT_OUT + [name])[number][::2]):
                # The range also has the later results that read its points.
                (end,) = re.findall(rf"(?m)^db +{name} +{stamp(since)} +(\S+)", planned.stdout) if (
                    number < len(REPEATED)) else ("",)
                self.assertLess(end, stamp(first + 14))
                is_inside = {key: stamp(since) <= stamp(key[1]) < end for key in stored[name]}
                self.assertEqual(any(is_inside.values()), number < len(REPEATED))
                right = {key: value if is_inside[key] else CORRECTED for key, value in stored[name].items()}
                found = self.values(name, first, first + 16)
                self.assertEqual([(key[0], key[1] - first, key[2], right.get(key), found.get(key))
                                  for key in sorted(right | found) if right.get(key) != found.get(key)], [])

    def test_a_failing_query_is_named_and_leaves_the_results_of_others_alone(self):
        self.node, _ = self.begin(2, has_small_disks=False)
        now = int(time.time())
        self.node.write("db", [f"m v=1i {(now + step) * SECOND}" for step in range(300)] + ['typed sum="text"'],
                        consistency="all")
        self.create("sound", "sum(v)", "m GROUP BY time(1s)")
        first = int(time.time()) + 2
        for second in range(first, first + 10):
            self.correct("sound", pc.wait_for("it runs", lambda: self.values("sound", second, second + 1), 10))
        time.sleep(2)
        self.create("raw", "v", "m GROUP BY time(1s)")
        self.create("limited", "v", "m GROUP BY time(1s) LIMIT 1")
        self.create("typed", "sum(v)", "m GROUP BY time(1s)")

        def warnings(found):
            return " ".join(reason["text"] for reason in found["reasons"] if reason["code"] == "continuous-query-gap")
        wait_status(self.cluster, "each is named", lambda found: all(
            word in warnings(found) for word in ("aggregate function", "type conflict", "query limited ")), 90, 1)
        since = int(time.time())
        for second in range(since, since + 25):
            self.correct("sound", pc.wait_for("it runs", lambda: self.values("sound", second, second + 1), 10))
        for name in ("raw", "limited", "typed"):
            self.node.query(f"DROP CONTINUOUS QUERY {name} ON db")
        time.sleep(45)  # The leader reads the count of their last failures.
        self.assertEqual(list(self.values("sound", first, first + 10).values()), [CORRECTED] * 10)
        self.assertEqual(list(self.values("sound", since, since + 25).values()), [CORRECTED] * 25)
        self.assertNotIn("query sound ", warnings(status(self.cluster)))

    def test_days_are_recomputed_only_if_node_and_leader_agree_on_them(self):
        nodes = self.begin(2, has_small_disks=False)
        self.node = nodes[0]
        with open("/usr/share/zoneinfo/America/Vancouver", "rb") as rules:  # Python may have others of its own.
            first = int(datetime.datetime(2026, 12, 1, tzinfo=zoneinfo.ZoneInfo.from_file(rules)).timestamp())
        self.node.write("db", [f"m v=1i {(first + hour * 3600) * SECOND}" for hour in range(-48, 96)],
                        consistency="all")
        self.create("daily", "sum(v)", "m GROUP BY time(1d) tz('America/Vancouver')")
        words = ("recompute", "-start", stamp(first), "-end", stamp(first + 2 * 86400), "-force")
        self.cluster.must(*words)
        right = {(None, first + day * 86400, "sum"): 24 for day in range(2)}
        self.assertEqual(self.values("daily", 0, first * 2), right)

        (other := self.cluster.root / "zones/America").mkdir(parents=True)
        shutil.copy("/usr/share/zoneinfo/America/Chicago", other / "Vancouver")
        for node in nodes:
            node.stop()
            with mock.patch.dict(os.environ, ZONEINFO=str(other.parent)):
                node.start()
        done = self.cluster.ctl(*words, timeout=120)
        self.assertEqual((done.returncode, "update tzdata" in done.stdout), (1, True), done)
        self.assertEqual(self.values("daily", 0, first * 2), right)


if __name__ == "__main__":
    scenario.isolate()
    scenario.main()

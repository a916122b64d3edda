# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Follows "Correct wrong values" of docs/routine_tasks.md, on the test's own addresses and times."""
import os
import re
import sys
import time
import unittest
from pathlib import Path

import delete_kit as kit
import scenario
from scenario import harness

sys.path.append(os.path.join(scenario.ROOT, "tests", "docs"))

import shell_blocks  # noqa: E402

MINUTE = 60 * kit.SECOND


class CorrectWrongValues(unittest.TestCase):
    def test_the_points_and_their_results_are_replaced(self):
        cluster = self.enterContext(scenario.Cluster(1)).form()
        node, _ = cluster.join_data(2)
        kit.wait_driven(cluster)
        cluster.create_database("metrics")
        start = (time.time_ns() // kit.HOUR - 4) * kit.HOUR
        wrong = range(start + kit.HOUR, start + 2 * kit.HOUR, MINUTE)
        node.write("metrics", [f"cpu,host={host} v={99 if host == 'web1' and at in wrong else 1} {at}"
                               for host in ("web1", "web2") for at in range(start, start + 3 * kit.HOUR, MINUTE)],
                   consistency="all")
        select = "SELECT mean(v) AS v INTO cpu_5m FROM cpu {} GROUP BY time(5m), *"
        node.query(select.format(f"WHERE time >= {start}"), "metrics")
        node.query(f"CREATE CONTINUOUS QUERY q ON metrics BEGIN {select.format('')} END", "metrics")

        page = Path(scenario.ROOT, "docs/routine_tasks.md").read_text()
        look, delete, recompute = shell_blocks.extract(page, "Correct wrong values")
        for old, new in (("2027-01-05T10:00:00Z", wrong.start), ("2027-01-05T11:00:00Z", wrong.stop)):
            look.commands = look.commands.replace(old, time.strftime("%FT%TZ", time.gmtime(new // kit.SECOND)))
        look.commands = re.sub(r"--cacert \S+|\$\(cat \S+\)", "", look.commands).replace(
            "https://db1:9086", f"http://{node.http}")
        # Only the first half hour has right values.
        write = shell_blocks.Block(f"curl -fsS 'http://{node.http}/write?db=metrics&consistency=all' --data-binary '" +
                                   "\n".join(f"cpu,host=web1 v=2 {at}" for at in wrong[:30]) + "'")
        with shell_blocks.shell({"influxd-ctl": os.path.join(harness.BIN, "influxd-ctl")}) as shell:
            printed = shell.run([look, delete, write, recompute], {"INFLUXD_CTL_BIND": cluster.leader().http})
        self.assertIn(",60]]", printed[0])
        for owner in cluster.data:
            for name, step in (("cpu", 1), ("cpu_5m", 5)):
                for host, values in (("web1", [1] * 60 + [2] * 30 + [1] * 60), ("web2", [1] * 180)):
                    rows = owner.bypassed().query(f"SELECT v FROM {name} WHERE host = '{host}'", "metrics")
                    self.assertEqual([row["v"] for row in rows], values[::step], (name, host))


if __name__ == "__main__":
    scenario.isolate()
    scenario.main()

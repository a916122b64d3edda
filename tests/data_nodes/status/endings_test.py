# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Each reason of `status` that concerns shards, copies or backups, and each backup doubt, has a scenario that ends
as ending_kit describes. That scenario runs on the fake in CI, and on real nodes for a release. No node starts here."""
import ast
import re
import unittest
from pathlib import Path

import scenario

ROOT = Path(scenario.ROOT)
FOLDER = ROOT / "tests/data_nodes"

#: The reasons that concern no shard, copy or backup. A new reason needs a scenario, or a place in these tables.
UNRELATED = {
    "the meta servers": "no-verdict no-leader left-behind disk-full disk-stalled raft-stalled superseded "
                        "directory-gone no-cluster joining starting leader-starting leader-unnamed catching-up learner "
                        "too-few-servers data-nodes-waiting peer-down silent-nodes peer-behind apply-behind disk-slow "
                        "snapshot-failing upgrade-pending",
    "clocks and credentials": "clock-ahead clock-offset expiry-refused previous-secret token-refused "
                              "certificate-expiring",
    "the leader's view of a node": "data-node-unresolved data-node-unlisted data-node-unproven handoff-unknown "
                                   "gateway-silent",
    "continuous queries": "continuous-queries-ahead continuous-queries-stopped continuous-queries-unsafe "
                          "continuous-queries-idle continuous-query-gap",
    "free space, which only gateways report; see free_space_test": "disk-filling disk-too-full",
    "the operator's choices": "maintenance data-node-filling groups-divided pool-idle-time single-replica-inherited",
}
#: The reasons that have the remedy of another one, and share its scenario.
SAME_REMEDY = {
    "data-node-damaged": "shards-under-replicated",  # heal
    "data-node-writes-missed": "data-node-log-lost",  # Wait for verification, or heal.
    "delete-running": "data-node-hung",  # Restart the node.
    "copy-without-files": "data-node-hung",
    "fill-overdue": "data-node-down",  # Remove the cause that it names.
}
#: The reasons and notes that end by themselves, and for which `status` advises no change.
PASSING = ("data-node-catching-up data-node-refilling refill-waits copy-joining show-waits shards-restored "
           "delete-unsettled repair-running repair-waits")


def first_cells(page, heading):
    """The first cell of each row of the table under the heading."""
    section = page.read_text(encoding="utf-8").split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return re.findall(r"(?m)^\| (.*?) \|", section)[1:]


def is_registered(path):
    """Whether CI runs the scenario's file on the fake, and the release check on real nodes."""
    rows = path.with_name("CMakeLists.txt").read_text(encoding="utf-8")
    row = re.search(rf"(?m)^almanac_scenario\({path.stem} (.*)\)$", rows)
    return bool(row and re.search(r"FAKE (quick|slow|ci)\b.*REAL (quick|slow|real|release)\b", row[1])
                and "ARGS" not in row[1])


def declarations():
    """The arguments of each covers() in a registered file."""
    for path in FOLDER.glob("*/*_test.py"):
        for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))) if is_registered(path) else ():
            for call in getattr(node, "decorator_list", ()):
                if isinstance(call, ast.Call) and ast.unparse(call.func) in ("covers", "ending_kit.covers"):
                    doubts = [ast.literal_eval(keyword.value) for keyword in call.keywords]
                    yield [ast.literal_eval(each) for each in call.args], list(*doubts)


class Coverage(unittest.TestCase):
    def test_each_reason_has_a_scenario(self):
        reasons = set(re.findall("`(.*?)`", " ".join(first_cells(ROOT / "docs/reasons.md", "Reasons"))))
        covered = {code for codes, _ in declarations() for code in codes}
        excused = {*" ".join([*UNRELATED.values(), PASSING]).split(), *SAME_REMEDY}
        self.assertEqual(reasons - covered - excused, set(), "these reasons have no scenario")
        self.assertEqual((covered | excused) - reasons, set(), "these reasons are not in the manual")
        self.assertEqual(set(SAME_REMEDY.values()) - covered, set(), "other reasons rely on these")

    def test_the_manual_has_each_reason_of_the_server(self):
        """The test above reads only the manual, so a code must not be missing there."""
        manual = (ROOT / "docs/reasons.md").read_text(encoding="utf-8")
        sources = [path for path in (ROOT / "src/server/health").glob("*.cc") if not path.stem.endswith("_test")]
        codes = {code for path in sources for code in re.findall(
            r'(?:\.code =|Verdict::k\w+,|add\([^;"]*,)\s+"([a-z]+(?:-[a-z]+)+)"', path.read_text(encoding="utf-8"))}
        self.assertLessEqual({"replicas-conflict", "shards-lost", "handoff-dropped"}, codes)
        self.assertEqual({code for code in codes if f"`{code}`" not in manual}, set())

    def test_each_backup_doubt_has_a_scenario(self):
        rows = first_cells(ROOT / "docs/backup_rules.md", "Doubts")
        covered = tuple(beginning for _, doubts in declarations() for beginning in doubts)
        self.assertTrue(rows)
        self.assertEqual([row for row in rows if not row.startswith(covered)], [], "these doubts have no scenario")
        for beginning in covered:
            self.assertEqual(sum(row.startswith(beginning) for row in rows), 1, beginning)


if __name__ == "__main__":
    scenario.main()

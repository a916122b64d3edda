# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The keys, the selection and the record of scripts/test_all, in a small repository with scripted tests."""
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path
from unittest import mock

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "scripts/lib/full_tier"))

import full_tests  # noqa: E402
from result_keys import Checkout  # noqa: E402

BUILD = f"{full_tests.CONFIGURED}/release"
REAL, FAKE, SEEDS, IMAGE = "real_nodes_moves_test", "fake_nodes_moves_test", "raft_seeds_test", "image_test"
COMMANDS = {REAL: "moves_test --nodes real", FAKE: "moves_test --nodes fake", SEEDS: f"@/{BUILD}/tests/seeds",
            IMAGE: f"@/tests/image_test.py @/{BUILD}/bundle/lib.a", "cluster_test": f"@/tests/kill.py @/{BUILD}/bin"}
LABELS = {REAL: "folder:jobs tier:real", FAKE: "folder:jobs tier:all", SEEDS: "folder:seeds tier:release",
          IMAGE: "folder:image tier:release", "cluster_test": "folder:short tier:release static"}
#: "@" stands for the root. The test NAME runs build/NAME.sh.
FILES = {
    ".gitignore": "build\n",
    "dev": """#!/bin/sh
[ "$1" = test ] || exit 77
echo "$*" >>build/calls
sh build/compile.sh || exit
for name in $(tee -a build/ran <${2#part:}); do
  touch build/$name.sh
  printf 'add_test(%s sh %s.sh)\\nset_tests_properties(%s PROPERTIES SKIP_RETURN_CODE 77)\\n' $name $name $name
done >build/CTestTestfile.cmake
exec ctest --test-dir build
""",
    "scripts/test_plan": "#!/bin/sh\ncat $3/tests.json 2>/dev/null || echo []",
    f"{BUILD}/tests.json": json.dumps([{"name": name, "command": command.split(),
                                        "properties": {"LABELS": LABELS[name].split()}}
                                       for name, command in COMMANDS.items()]),
    f"{BUILD}/build.ninja": 'build tests/seeds: LINK a.o | libraft.a\n'
                            'build libraft.a: AR b.o\nbuild b.o: CXX @/src/raft/a.cc\n'
                            f'build a.o: CXX @/{BUILD}/Unity/a.cxx || x\n  DEFINES = -DA=\\"@/docs/format.md\\"\n',
    f"{BUILD}/Unity/a.cxx": '#include "@/tests/seeds.cc"',
    "src/raft/a.cc": '#include "base/a.h"',
    "tests/seeds.cc": '#include "testing/sim/world.h"',
    "tests/jobs/moves_test.py": '"""See docs/other.md."""\nimport kit\nPath(ROOT, "tests", "jobs"), "other.md#a"\n',
    "tests/kits/kit.py": 'follow("steps.md"), ROOT / "conf" / "a", f"{name}.cc", os.environ["ALMANAC_DATA_NODE"]',
    "docs/steps.md": "See docs/other.md\n```sh\nsh deploy/step.sh\n```",
    "cmake/packages.cmake": "install(${DIR}/docs/ ${DIR}/CHANGELOG.md ${DIR}/conf/b)",
    **dict.fromkeys("""CHANGELOG.md docs/other.md docs/format.md src/a.cc src/a_test.cc src/testing/sim/world.h conf/a
                    conf/b deploy/step.sh tests/jobs/other_test.py tests/kits/client.cc tests/image_test.py
                    tests/kill.py tests/static/run packaging/unit build/compile.sh build/influxd""".split(), ""),
}


class Repository(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.enterContext(mock.patch.dict(os.environ, clear=True, PATH=os.environ["PATH"],
                                          ALMANAC_DATA_NODE=f"{self.root}/build/influxd"))
        for path, text in FILES.items():
            self.write(path, text.replace("@", str(self.root)))
        subprocess.run(["git", "init"], cwd=self.root, check=True, capture_output=True)

    def write(self, path, text):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text)
        (self.root / path).chmod(0o755)

    def listed(self):
        return {test.name: test for test in full_tests.tests(Checkout(self.root))}


class Keys(Repository):
    def keys(self):
        return {(name, test.key) for name, test in self.listed().items() if name in (*COMMANDS, "static")}

    def voided_by(self, change, *arguments):
        before = self.keys()
        change(*arguments)
        return {name for name, _ in before - self.keys()}

    def test_a_file_voids_exactly_the_tests_that_need_it(self):
        for paths, voided in (
                ("CHANGELOG.md docs/other.md src/a_test.cc tests/jobs/other_test.py", set()),
                ("src/raft/a.cc src/base/a.h src/raft/CMakeLists.txt CMakePresets.json", {*COMMANDS, "static"}),
                ("src/a.cc src/ctl/new.h src/ctl/CMakeLists.txt", {*COMMANDS, "static"} - {SEEDS}),
                ("tests/kits/kit.py tests/kits/client.cc docs/steps.md deploy/step.sh conf/a", {REAL, FAKE}),
                ("build/influxd build/influxd-meta", {REAL, FAKE, "static"}),
                ("tests/seeds.cc src/testing/sim/world.h docs/format.md", {SEEDS}),
                ("conf/b packaging/unit", {IMAGE, "static"}),
                ("tests/kill.py", {"cluster_test", "static"})):
            for path in paths.split():
                self.assertEqual(self.voided_by(self.write, path, FILES.get(path, "") + "\n"), voided, path)
        self.assertEqual(self.voided_by(os.remove, self.root / "docs/steps.md"), {REAL, FAKE})

    def test_arguments_and_variables_count(self):
        plan = self.root / BUILD / "tests.json"
        self.assertEqual(self.voided_by(plan.write_text, plan.read_text().replace('"real"', '"real", "-k"')), {REAL})
        self.assertEqual(self.voided_by(os.environ.update, {"ALMANAC_PACKAGES": f"{self.root}/conf"}), {"static"})
        self.assertNotIn("ALMANAC_PACKAGES", full_tests.environment("image"))

    def test_the_paths_of_the_checkout_and_the_data_node_do_not_count(self):
        self.assertEqual(self.voided_by(self.setUp), set())


class Runs(Repository):
    def setUp(self):
        super().setUp()
        (self.root / "scripts/lib").symlink_to(ROOT / "scripts/lib")
        self.write(".gitignore", "build\nlib\n")
        shutil.copy(ROOT / "scripts/test_all", self.root / "scripts")

    def run_all(self, *words):
        """Returns the exit status and the tests that ran."""
        self.write("build/ran", "")
        command = [sys.executable, self.root / "scripts/test_all", *(words or ["--release", "--preset", "release"])]
        done = subprocess.run(["sh", "-c", 'export RUNNER=$$; exec "$@"', "sh", *command],
                              capture_output=True, text=True, timeout=60)
        self.output = done.stdout + done.stderr
        return done.returncode, set((self.root / "build/ran").read_text().split())

    def test_a_skip_or_a_failure_replaces_a_pass(self):
        self.assertEqual(self.run_all(), (0, set(COMMANDS) - {FAKE}))
        self.assertRegex(self.output, r"static +NOT RUN.*\n4 of 5 parts have passed")
        self.assertEqual(self.run_all("--release", "--status"), (1, set()))
        for name, script, row in ((SEEDS, "exit 77", "SKIPPED"), (SEEDS, "kill -9 $$", "FAILED"),
                                  ("compile", "exit 1", "FAILED")):
            self.write(f"build/{name}.sh", script)
            self.assertEqual(self.run_all("--again", "seeds")[0], 1)
            self.assertRegex(self.output, f"seeds +{row}")
            self.write(f"build/{name}.sh", "")
        self.assertEqual(self.run_all(), (0, {SEEDS}))
        self.assertEqual(self.run_all("lint-2", "static"), (1, set()))
        self.assertRegex(self.output, "(?s)static +FAILED.*lint-2 +SKIPPED")
        self.assertEqual(self.run_all("typo"), (2, set()))

    def test_the_builds_share_one_run_and_a_report_fails_only_tests_under_tsan(self):
        self.write(f"{full_tests.CONFIGURED}/tsan/tests.json", (self.root / BUILD / "tests.json").read_text())
        self.assertEqual(self.run_all("--release", "seeds", "tsan")[0], 0)
        self.write(f"build/{SEEDS}.sh", "touch ${TSAN_OPTIONS##*log_path=}.1")
        self.write("build/calls", "")
        self.assertEqual(self.run_all("--release", "--again", "seeds", "tsan")[0], 1)
        self.assertRegex(self.output, "(?s)seeds +passed.*tsan +FAILED .* reports")
        self.assertRegex((self.root / "build/calls").read_text(), r"^test part:\S+ --preset release --preset tsan\n$")

    def test_a_part_is_a_folder_or_a_preset_and_a_release_omits_the_last_tier(self):
        self.write(f"{full_tests.CONFIGURED}/asan/tests.json", (self.root / BUILD / "tests.json").read_text())
        self.assertEqual({test.part for test in self.listed().values() if test.preset},
                         {"jobs", "seeds", "image", "short", "asan"})
        self.assertEqual(self.run_all("--release", "jobs"), (0, {REAL}))
        self.assertRegex(self.output, "jobs +passed +1/1")
        self.assertEqual(self.run_all("--all", "jobs"), (0, {FAKE}))
        self.assertRegex(self.output, "jobs +passed +2/2")
        self.assertEqual(self.run_all("--release", "lint-1"), (2, set()))

    def test_a_single_run_counts_unless_an_input_has_changed_since_it_began(self):
        self.write("build/log", "".join(f"1/3 Test #1: {name} ...{verdict}  1.00 sec\n" for name, verdict in (
            (SEEDS, " Passed"), (IMAGE, " Passed"), (REAL, "***Failed"))))
        for path, seconds in (("build/log", 1), ("docs/format.md", 2)):
            os.utime(self.root / path, (time.time() + seconds,) * 2)
        self.assertEqual(self.run_all("--record", *[self.root / "build/log"] * 2), (0, set()))
        self.assertEqual(self.run_all(), (0, {SEEDS, REAL, "cluster_test"}))

    def test_it_continues_after_a_kill(self):
        recorded = " && ".join(f"grep -q {name} test-all/*.jsonl" for name in (REAL, SEEDS, IMAGE))
        self.write("build/cluster_test.sh", f"timeout 30 sh -c 'until {recorded}; do sleep 0.1; done'; kill -9 $RUNNER")
        self.assertEqual(self.run_all()[0], -9)
        self.write("build/cluster_test.sh", "")
        self.assertEqual(self.run_all(), (0, {"cluster_test"}))

    def test_a_result_is_dropped_if_its_input_changes_during_the_run(self):
        self.write("build/compile.sh", "echo >>CHANGELOG.md; echo >>docs/format.md")
        self.assertEqual(self.run_all()[0], 1)
        self.write("build/compile.sh", "")
        self.write("docs/format.md", "")
        self.assertEqual(self.run_all(), (0, {SEEDS}))


if __name__ == "__main__":
    unittest.main()

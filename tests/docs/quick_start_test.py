#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Runs the README's quick start as written. `influxd` is $ALMANAC_DATA_NODE if that is set, else the fake data node."""
import argparse
import os
import sys
import unittest

import shell_blocks
from shell_blocks import Block

PROGRAMS = {}

PAGE = """\
## Before
```sh
echo before
```
## Steps
1. First.

   ```sh
   # a comment, not a heading
   x=1
   ```
### Detail
```sh
echo "x  is $x"
```
```text
x is 1
```
## After
```sh
echo after
```
"""


class QuickStart(unittest.TestCase):
    def test_runs_as_written(self):
        blocks = shell_blocks.extract((shell_blocks.ROOT / "README.md").read_text(), "Quick start")
        with shell_blocks.shell(PROGRAMS) as shell:
            # This ends only if the last step has stopped every process.
            stopped = Block("for address in 127.0.0.{1,2,3}:8091 127.0.0.1:8086; do\n"
                            "  while curl -s -o /dev/null $address/ping; do sleep 0.1; done\ndone")
            start, removal, write = blocks
            outputs = shell.run([start, Block("curl -fsS 127.0.0.2:8091/status"), removal, write, stopped], timeout=90)
        self.assertIn('"leader":"127.0.0.1:8089"', outputs[1])
        members = outputs[2].partition("Meta Nodes")[2]
        self.assertEqual([f"127.0.0.{n}:8091" in members for n in (1, 2, 3)], [False, True, True], outputs[2])
        self.assertRegex("".join(outputs), r"demo\s+month\s.*127\.0\.0\.1:8088")


class Runner(unittest.TestCase):
    def run_blocks(self, blocks, **options):
        with shell_blocks.shell({}) as shell:
            return shell.run(blocks, **options)

    def test_runs_the_blocks_of_one_section_in_one_shell(self):
        blocks = shell_blocks.extract(PAGE, "Steps")
        self.assertEqual([block.expected for block in blocks], [[], ["x is 1"]])
        self.assertEqual(self.run_blocks(blocks), ["", "x  is 1\n"])

    def test_a_missing_section_fails(self):
        with self.assertRaises(LookupError):
            shell_blocks.extract(PAGE, "Renamed")

    def test_a_failing_command_fails(self):
        with self.assertRaisesRegex(AssertionError, "exited with 1"):
            self.run_blocks([Block("false | cat\necho reached")])

    def test_a_failing_chain_fails(self):
        with self.assertRaisesRegex(AssertionError, "exited with 1"):
            self.run_blocks([Block("false && true")])

    def test_missing_output_fails(self):
        with self.assertRaisesRegex(AssertionError, "did not print"):
            self.run_blocks([Block("echo one", ["two"])])

    def test_a_hanging_command_fails(self):
        with self.assertRaisesRegex(AssertionError, "timed out"):
            self.run_blocks([Block("sleep 60")], timeout=0.1)


def main():
    shell_blocks.enter_private_network()
    parser = argparse.ArgumentParser()
    parser.add_argument("--bin", required=True, help="the directory of influxd-meta and influxd-ctl")
    parser.add_argument("--programs", nargs="+", help="tells the test plan which targets to build; not used here")
    args, rest = parser.parse_known_args()
    PROGRAMS.update({name: os.path.join(args.bin, name) for name in ("influxd-meta", "influxd-ctl")})
    PROGRAMS["influxd"] = os.environ.get("ALMANAC_DATA_NODE") or os.path.join(args.bin, "almanac-fake-data-node")
    unittest.main(argv=[sys.argv[0], "-v", *rest])


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Scripts that parse the JSON or test the exit statuses of a release keep working."""
import json
import re
import unittest

from compat_kit import harness, released, run
import outputs

#: `join` and `leave` look for nodes at this machine's default ports. The others print no JSON.
NOT_SURVEYED = {"join", "leave", "help", "manual", "completion"}


class OutputsTest(unittest.TestCase):
    maxDiff = None

    def test_keys_types_and_statuses_are_those_of_the_release(self):
        """The releases before this one lack commands that the survey needs."""
        programs = released.programs(released.LEVEL_5)
        expected = outputs.stable_part([outputs.survey(programs) for _ in range(2)])
        self.assertEqual(outputs.breaks(expected, outputs.survey(harness.BIN)), [])
        commands = re.findall(r"^    ([a-z][\w-]*)", run(f"{programs}/influxd-ctl", "help").decode(), re.M)
        self.assertEqual(set(commands) - {step.split(": ")[-1].split()[0] for step in expected}, NOT_SURVEYED)

    def test_each_kind_of_break_is_reported(self):
        old = {"step": outputs.output_of(0, out='{"a":[{"b":1}],"c":null}')}

        def breaks(status, body):
            return outputs.breaks(old, {"step": outputs.output_of(status, out=json.dumps(body))})
        self.assertEqual(breaks(0, {"a": [{"b": 2, "new": 1}], "c": 3}), [])
        self.assertEqual(breaks(1, {"a": [{"b": 1}], "c": None}), ["step: status was 0, and is 1"])
        self.assertEqual(breaks(0, {"a": [{"b": "1"}], "c": None}), ["step: out.a[].b was integer, and is string"])
        self.assertEqual(breaks(0, {"a": [{"b": 1}]}), ["step: out.c was null, and is missing"])


if __name__ == "__main__":
    harness.main()

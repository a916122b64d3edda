#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Scripts that parse the JSON, read the metrics or test the exit statuses of the last release keep working.

The data nodes are real if ALMANAC_DATA_NODE is set.
"""
import json
import unittest

from compat_kit import harness, released
import shapes
import survey

#: These have no JSON, or have it only for errors.
WITHOUT_JSON = {
    "meta GET": "/ /ping /remove-meta /backup-extras",
    "meta POST": "/execute /enlist /leave /remove /remove-meta /confirm-removal /expect-data /announce /remove-data "
                 "/copy-shard /remove-shard /restore /backups /merges /merges/claim /truncate-shards /user /role",
    "admin GET": "/ping /ui/",
}
#: Set by main(). Otherwise `join` and `leave` would reach whatever listens on this machine's default ports.
IS_ISOLATED = False


def with_json(offered):
    commands = {name for name, flags in offered["influxd-ctl"].items() if "-o=text" in flags}
    routes = {f"{port} {route}" for port in ("meta", "admin") for route in offered[f"{port} routes"]}
    return (commands | routes) - {f"{kind} {path}" for kind, paths in WITHOUT_JSON.items() for path in paths.split()}


class LastReleaseTest(unittest.TestCase):
    maxDiff = None

    def test_outputs_keep_their_shapes(self):
        old = survey.take(released.programs(released.LAST))
        new = survey.take(harness.BIN)
        # The changelog announces these.
        self.assertEqual(shapes.breaks(old.shapes, new.shapes),
                         ["gaps: recompute -dry-run -start {start}: status was 0, and is 1"])
        self.assertEqual(with_json(old.offered) - old.covered, set() if IS_ISOLATED else {"join", "leave"})
        print(f"{len(old.shapes)} outputs with {sum(map(len, old.shapes.values()))} keys and statuses")


class ShapesTest(unittest.TestCase):
    def test_each_kind_of_break_in_json_is_reported(self):
        old = {"step": shapes.of_json(0, out='{"a":[{"b":1}],"c":null}')}

        def breaks(status, body):
            return shapes.breaks(old, {"step": shapes.of_json(status, out=json.dumps(body))})
        self.assertEqual(breaks(0, {"a": [{"b": 2, "new": 1}], "c": 3}), [])
        self.assertEqual(breaks(1, {"a": [{"b": 1}], "c": None}), ["step: status was 0, and is 1"])
        self.assertEqual(breaks(0, {"a": [{"b": "1"}], "c": None}), ["step: out.a[].b was integer, and is string"])
        self.assertEqual(breaks(0, {"a": [{"b": 1}]}), ["step: out.c was null, and is missing"])

    def test_a_lost_reason_code_or_label_is_reported(self):
        def outputs(word):
            return {"health": shapes.of_json(0, out=json.dumps({"reasons": [{"code": word}]})),
                    "metrics": shapes.of_metrics(200, f'# TYPE m gauge\nm{{{word}="1"}} 0\n')}
        self.assertEqual(shapes.breaks(outputs("old"), outputs("new")), [
            "health: out.reasons[].code=old was string, and is missing", "metrics: m.old was label, and is missing"])


if __name__ == "__main__":
    IS_ISOLATED = survey.isolate()
    survey.scenario.REAL = survey.data_node.real_program()
    harness.main()

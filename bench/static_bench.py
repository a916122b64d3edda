# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Measures the static and the dynamic build in turn, with the writes of `compare` and the loads of `gateway`."""
import argparse
import contextlib
import functools
import os
import statistics
import sys

import compare_bench
import gateway_bench
from compare_systems import Meta
from gateway_rig import paired_ratio
from move_bench import verdict

SPEED_GOAL = 0.95


def report_speed(figures: list[float], baselines: list[float]) -> None:
    median, text = paired_ratio(figures, baselines)
    print(f"  speed, static over dynamic: {text}, goal {SPEED_GOAL}: {verdict(median >= SPEED_GOAL)}", flush=True)


def compare_servers(builds: dict[str, str], rounds: int) -> None:
    load = functools.partial(compare_bench.write_rate, f"{builds['dynamic']}/almanac-bench", 256, 1500)
    row = compare_bench.Row("writes", "metadata writes, 256 connections", load, rounds)
    rates = compare_bench.measure(row, [compare_bench.Contender(name, Meta, f"{folder}/influxd-meta")
                                        for name, folder in builds.items()])
    if not all(rates.values()):
        sys.exit("a cluster has failed; see the message above")
    print(f"{row.title}: dynamic {statistics.median(rates['dynamic']):.0f} per second")
    report_speed(rates["static"], rates["dynamic"])


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench static", description=__doc__)
    parser.add_argument("-bin", required=True, help=argparse.SUPPRESS)
    parser.add_argument("-static", default="build/static-amd64/bin", metavar="FOLDER")
    parser.add_argument("-rounds", type=int, default=18, choices=range(2, 1000), metavar="N")
    options = parser.parse_args()
    for name in ("influxd-meta", "influxd-gateway"):
        if not os.access(f"{options.static}/{name}", os.X_OK):
            parser.error(f"{options.static} lacks {name}; run scripts/build_static amd64")
    builds = {"dynamic": os.path.abspath(options.bin), "static": os.path.abspath(options.static)}
    program = gateway_bench.prepare()
    print(compare_bench.machine(), flush=True)
    compare_servers(builds, options.rounds)
    for name in ("plain", "TLS"):
        with contextlib.ExitStack() as stack:
            asker, gated = gateway_bench.start_nodes(stack, builds["dynamic"], builds, program, name == "TLS")
            for load, goal, seconds in gateway_bench.measure(asker, gated, ["bare", *builds], options.rounds):
                gateway_bench.report(f"{name}, {load}", goal, seconds)
                report_speed(seconds["dynamic"], seconds["static"])


if __name__ == "__main__":
    main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Fails the file calls of real data nodes during shard jobs, backups and restores. No point may be lost."""
import argparse
import itertools
import os
import random
import shlex
import signal
import sys
import time
from collections.abc import Iterator

import scenario
from scenario import harness

from fault_sweep import batch, cases, injector, rounds
from fault_sweep.report import Report
from fault_sweep.required import REQUIRED


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--bin", required=True, help="the directory of influxd-meta and influxd-ctl")
    parser.add_argument("--programs", nargs="+", help="what they are again, for ctest's listing; not used")
    parser.add_argument("--seed", type=int, default=random.SystemRandom().randrange(1 << 32))
    parser.add_argument("--minutes", type=float, default=9,
                        help="start no round after this long, except the required ones (default: %(default)s)")
    parser.add_argument("--drawn", type=int, default=0, metavar="N", help="also require the first N drawn rounds")
    parser.add_argument("--index", choices=cases.INDEXES, help="the data nodes' index type (default: both)")
    parser.add_argument("--workers", type=int, default=3, help="rounds that run at once (default: %(default)s)")
    parser.add_argument("--rounds", type=int, nargs="+", metavar="N", help="run only these rounds of the seed")
    parser.add_argument("--case", type=cases.parse, help="run only this case, and keep its files")
    parser.add_argument("--no-faults", action="store_true", help="run only the controls")
    return parser.parse_args()


def round_numbers(minutes: float, required: int) -> Iterator[int]:
    deadline = time.monotonic() + 60 * minutes
    return itertools.takewhile(lambda number: number < required or time.monotonic() < deadline, itertools.count())


def main() -> None:
    options = parse_options()
    harness.BIN, harness.SEED = os.path.abspath(options.bin), options.seed
    scenario.use_real_nodes()
    scenario.isolate()
    if reason := injector.why_unavailable():
        print(f"skipped: {reason}")
        sys.exit(scenario.SKIPPED)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    command = ["tests/data_nodes/run", "fault_sweep_test", "--bin", options.bin,
               *(("--index", options.index) * bool(options.index))]
    report = Report(shlex.join(command), options.seed)
    if case := options.case:
        began = time.monotonic()
        outcomes, sites = batch.run([case], keeps_files=True)
        if not case.fault:
            print(*(f"{count:5} {role},{','.join(site)}" for (role, site), count in sorted(sites.items())), sep="\n")
        report.add(rounds.Round(0, str(case.plan), outcomes, seconds=time.monotonic() - began))
        sys.exit(0 if report.finish(needs_faults=bool(case.fault)) else 1)
    print(f"seed {options.seed}", flush=True)
    numbers = iter(options.rounds) if options.rounds else round_numbers(options.minutes, len(REQUIRED) + options.drawn)
    indexes = (options.index,) if options.index else cases.INDEXES
    for played in rounds.play_all(options.seed, numbers, indexes, not options.no_faults, options.workers):
        report.add(played)
    sys.exit(0 if report.finish(needs_faults=not options.no_faults) else 1)


if __name__ == "__main__":
    main()

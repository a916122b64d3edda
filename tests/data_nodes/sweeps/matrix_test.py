# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Runs every command that touches data nodes in every condition of a node. See docs/internals/simulation.md."""
import argparse
import collections
import fnmatch
import itertools
import multiprocessing.connection
import os
import random
import signal
import sys
import time
from collections.abc import Iterator

import scenario
from job_kit import INDEXES
from scenario import harness

from matrix import cells, completeness, known


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--bin", required=True, help="the directory of influxd-meta and influxd-ctl")
    parser.add_argument("--programs", nargs="+", help="what they are again, for ctest's listing; not used")
    parser.add_argument("--nodes", choices=("fake", "real"), default="fake")
    parser.add_argument("--cell", nargs="+", default=["*"], metavar="NAME",
                        help="only these cells, as COMMAND/CONDITION/ROLE; * stands for any text")
    parser.add_argument("--half", type=int, choices=(1, 2), help="only every second cell, starting with this one")
    parser.add_argument("--list", action="store_true", help="print the names of the cells, and run none")
    parser.add_argument("--quick", type=int, metavar="N", help="only N cells of those that wait little")
    parser.add_argument("--sample", type=int, metavar="N", help="only N cells, which the seed chooses")
    parser.add_argument("--minutes", type=float, help="repeat the cells, and start none after this time")
    parser.add_argument("--seed", type=int, default=random.SystemRandom().randrange(1 << 32),
                        help="decides the order of the cells and their index types")
    parser.add_argument("--index", choices=INDEXES, help="the data nodes' index type (default: both)")
    parser.add_argument("--workers", type=int, help="cells that run at once (default: 12 per core; real nodes: 3)")
    parser.add_argument("--verbose", action="store_true", help="print the transcripts of the cells that pass, too")
    return parser.parse_args()


def schedule(names: list[str], options: argparse.Namespace) -> Iterator[tuple[str, str]]:
    generator, began = random.Random(options.seed), time.monotonic()
    for _ in itertools.count() if options.minutes else range(1):
        for name in generator.sample(names, min(options.quick or options.sample or len(names), len(names))):
            if options.minutes and time.monotonic() > began + 60 * options.minutes:
                return
            yield name, options.index or generator.choice(INDEXES)


def play_all(plan: Iterator[tuple[str, str]], workers: int) -> Iterator[cells.Outcome]:
    """Each cell has a process of its own, because a small disk needs a mount namespace."""
    running: dict[multiprocessing.connection.Connection, multiprocessing.Process] = {}
    try:
        while True:
            for cell in itertools.islice(plan, workers - len(running)):
                reader, writer = multiprocessing.Pipe(duplex=False)
                running[reader] = multiprocessing.get_context("fork").Process(
                    target=lambda cell=cell, writer=writer: writer.send(cells.play(*cell)), name=cell[0])
                running[reader].start()
                writer.close()
                time.sleep(0.2)  # Clusters that all start at once would miss their deadlines.
            if not running:
                return
            if not (ended := multiprocessing.connection.wait(running, timeout=1800)):
                sys.exit(f"these cells hang: {[process.name for process in running.values()]}")
            for reader in ended:
                yield reader.recv()
                running.pop(reader).join()
    finally:
        for process in running.values():
            process.terminate()


def report(outcome: cells.Outcome, is_verbose: bool) -> str:
    reasons = {known.reason_for(outcome.name, rule) for rule, _ in outcome.breaches}
    result = "FAILED" if "" in reasons else "known" if reasons else "ok"
    print(f"{result:6} {outcome.name} ({outcome.index}, exit status {outcome.status}, {outcome.seconds:.0f} s)",
          *sorted(reasons - {""}), *sorted({rule for rule, _ in outcome.breaches}), flush=True)
    if is_verbose or result == "FAILED":
        print(outcome.transcript, flush=True)
    return result


def main() -> None:
    options = parse_options()
    harness.BIN, harness.SEED = os.path.abspath(options.bin), options.seed
    if unknown := [pattern for pattern in options.cell if not fnmatch.filter(cells.CELLS, pattern)]:
        sys.exit(f"no cell is named {unknown[0]}; --list prints the names")
    chosen = {name for pattern in options.cell for name in fnmatch.filter(cells.CELLS, pattern)}
    names = [name for name in sorted(chosen) if not options.quick or cells.CELLS[name].is_quick]
    if options.half:
        names = names[options.half - 1::2]
    if options.list:
        return print(*names, sep="\n")
    if options.cell == ["*"] and (gaps := completeness.gaps(harness.BIN)):
        sys.exit("\n".join(sorted(gaps)))
    if options.nodes == "real":
        scenario.use_real_nodes()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    print(f"seed {options.seed}", flush=True)
    workers = options.workers or (3 if scenario.REAL else 12) * len(os.sched_getaffinity(0))
    began, results = time.monotonic(), collections.defaultdict(list)
    for outcome in play_all(schedule(names, options), min(workers, options.quick or len(names))):
        results[report(outcome, options.verbose or len(names) == 1)].append(outcome)
    print(f"{len(results['ok'])} cells passed, {len(results['known'])} failed as is known, "
          f"and {len(results['FAILED'])} failed, in {(time.monotonic() - began) / 60:.1f} minutes")
    for outcome in results["FAILED"]:
        print(f"repeat: tests/data_nodes/run matrix_test --bin {options.bin} --nodes {options.nodes} "
              f"--index {outcome.index} --cell {outcome.name}")
    sys.exit(1 if results["FAILED"] or not results["ok"] + results["known"] else 0)


if __name__ == "__main__":
    main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Moves shards between two real data nodes, beside a bare CopyShard of the same shard."""
import argparse
import base64
import os
import random
import statistics
import sys
import time
from collections.abc import Iterable
from contextlib import AbstractContextManager

import move_rig
from move_rig import DATABASE, Move, Rig

import data_node  # isort: skip

DAY = 86400 * 10**9
START = 19675 * DAY
FIELDS, TIMES = 10, 5000
RUNS = 5
COLD_GOAL, WRITTEN_GOAL, SMALL_CPU_GOAL, MEMORY_GOAL_MB = 3, 6, 0.2, 256
SMALL_SERIES, DATABASE_SERIES = 25, 57_500
#: The writer sends this many lines ten times per second.
WRITTEN_LINES = 50


def verdict(is_met: bool) -> str:
    return "met" if is_met else "MISSED"


def summary(seconds: Iterable[float]) -> str:
    ordered = sorted(seconds)
    return f"{statistics.median(ordered):.2f} s ({ordered[0]:.2f} to {ordered[-1]:.2f})"


def gauge_rows(count: int) -> list[str]:
    """The fields of `count` lines: ten gauges with two decimals."""
    generator = random.Random(1)
    return [",".join(f"f{field}={generator.uniform(0, 100):.2f}" for field in range(FIELDS)) for _ in range(count)]


def fill_gauges(node: data_node.DataNode, values: int) -> int:
    """Writes series with one line every 10 s. Returns the number of values."""
    generator, rows = random.Random(2), gauge_rows(4 * TIMES)
    times = [str(START + n * 10**10) for n in range(TIMES)]
    series_count = max(1, values // (FIELDS * TIMES))
    for series in range(series_count):
        chosen = zip(generator.sample(rows, TIMES), times, strict=True)
        node.write(DATABASE, [f"cpu,host=h{series} {row} {when}" for row, when in chosen], timeout=120)
    return series_count * FIELDS * TIMES


def late_writes(node: data_node.DataNode, acknowledged: set[tuple[int, int]]) -> AbstractContextManager[None]:
    """Writes lines at random times of the shard's day, and adds the series and time of each to `acknowledged`."""
    generator, rows = random.Random(3), gauge_rows(WRITTEN_LINES)

    def write() -> None:
        places = [(series, START + generator.randrange(DAY) | 1) for series in range(WRITTEN_LINES)]
        node.write(DATABASE, [f"cpu,host=h{series} {rows[series]} {when}" for series, when in places])
        acknowledged.update(places)

    return move_rig.ten_times_a_second(write)


def compare_with_copy(rig: Rig, shard: int, name: str, goal: int) -> None:
    copies, moves = zip(*((rig.bare_copy(shard), rig.move(shard)) for _ in range(RUNS)), strict=True)
    ratio = statistics.median(move.seconds for move in moves) / statistics.median(copies)
    print(f"{name}: CopyShard {summary(copies)}; move {summary(move.seconds for move in moves)}; "
          f"{ratio:.1f} times; goal {goal}: {verdict(ratio <= goal)}")
    ordered = sorted(moves, key=lambda move: move.seconds)
    for label, move in ("median", ordered[RUNS // 2]), ("slowest", ordered[-1]):
        steps = ", ".join(f"{step} {seconds:.2f} s" for step, seconds in move.steps.items())
        print(f"  {label}, with graces: {steps}; CPU: leader {move.leader_cpu:.2f} s, nodes {move.nodes_cpu:.2f} s",
              flush=True)


def large(bin_dir: str, program: data_node.Program, options: argparse.Namespace) -> None:
    with move_rig.started_rig(bin_dir, program) as rig:
        values = fill_gauges(rig.source, options.values)
        shard = rig.settle()
        print(f"large shard: {values:,} values, {rig.source.shards()[shard]['size'] / 2**20:.0f} MB", flush=True)
        compare_with_copy(rig, shard, "cold", COLD_GOAL)
        acknowledged: set[tuple[int, int]] = set()
        with late_writes(rig.source, acknowledged):
            time.sleep(1)
            compare_with_copy(rig, shard, "under writes", WRITTEN_GOAL)
        rig.expect_count("cpu", values + FIELDS * len(acknowledged))


def small_moves(bin_dir: str, program: data_node.Program, uses_tls: bool) -> list[Move]:
    """Moves of a small shard, away from the node that holds the rest of its database."""
    with move_rig.started_rig(bin_dir, program, uses_tls) as rig:
        rig.source.write(DATABASE, [f"wide,host=h{n} v=1i {START - DAY}" for n in range(DATABASE_SERIES)], timeout=120)
        rig.source.write(DATABASE, [f"cpu,host=h{series} v={n}i {START + n * 10**10}"
                                    for series in range(SMALL_SERIES) for n in range(100)])
        shard = rig.settle()
        moves = [rig.move(shard) for _ in range(2 * RUNS)][::2]
        rig.expect_count("cpu", SMALL_SERIES * 100)
        return moves


def small(bin_dir: str, program: data_node.Program, _: argparse.Namespace) -> None:
    plain, secure = small_moves(bin_dir, program, False), small_moves(bin_dir, program, True)
    cpu = statistics.median(move.nodes_cpu for move in plain)
    print(f"small shard: move {summary(move.seconds for move in plain)}; CPU of the data nodes {cpu:.2f} s; "
          f"goal {SMALL_CPU_GOAL}: {verdict(cpu < SMALL_CPU_GOAL)}")
    print(f"small shard over TLS: move {summary(move.seconds for move in secure)}; CPU of the data nodes "
          f"{statistics.median(move.nodes_cpu for move in secure):.2f} s", flush=True)


def memory(bin_dir: str, program: data_node.Program, options: argparse.Namespace) -> None:
    with move_rig.started_rig(bin_dir, program) as rig:
        # Random text fills a shard several times faster than numbers.
        texts = [base64.b64encode(os.urandom(768)).decode() for _ in range(TIMES)]
        series_count = options.megabytes * 2**20 // (1024 * TIMES) + 1
        for series in range(series_count):
            rig.source.write(DATABASE, [f'log,host=h{series} line="{text}" {START + n * 10**10}'
                                        for n, text in enumerate(texts)], timeout=120)
        shard, leader = rig.settle(), rig.cluster.leader()
        size = rig.source.shards()[shard]["size"] / 2**20
        term, resident = move_rig.term_of(leader), move_rig.process_number(leader, "status", "VmRSS")
        written = move_rig.process_number(leader, "io", "write_bytes")
        seconds = rig.move(shard).seconds
        growth = (move_rig.process_number(leader, "status", "VmHWM") - resident) / 1024
        written = move_rig.process_number(leader, "io", "write_bytes") - written
        later_term = move_rig.term_of(rig.cluster.leader())
        print(f"shard of {size:.0f} MB: move {seconds:.1f} s; the leader wrote {written / 2**20:.1f} MB to disk")
        print(f"  leader's peak memory growth: {growth:.1f} MB; goal {MEMORY_GOAL_MB}:",
              verdict(growth < MEMORY_GOAL_MB))
        print(f"  term before and after: {term}, {later_term}; goal no election:", verdict(term == later_term))
        rig.expect_count("log", series_count * TIMES)


def main() -> None:
    parts = {part.__name__: part for part in (large, small, memory)}
    parser = argparse.ArgumentParser(prog="./dev bench move", description=__doc__)
    parser.add_argument("-bin", required=True, help=argparse.SUPPRESS)
    parser.add_argument("-only", choices=parts, action="append", help="run this part; may be repeated")
    parser.add_argument("-values", type=int, default=50_000_000, help="in the shard of the part large")
    parser.add_argument("-megabytes", type=int, default=2048, help="of the shard of the part memory")
    options = parser.parse_args()
    program = data_node.real_program()
    if program is None:
        sys.exit(f"{data_node.VARIABLE} is not set")
    # Tests limit a data node to one core.
    os.environ.setdefault("GOMAXPROCS", str(os.cpu_count()))
    for name in options.only or parts:
        parts[name](options.bin, program, options)


if __name__ == "__main__":
    main()

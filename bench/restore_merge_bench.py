# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Brings back one of 20 measurements on a real data node: with restore -merge, and with a restore and SELECT INTO."""
import argparse
import os
import random
import shutil
import statistics
import sys
import time
from collections.abc import Callable

from backup_bench import MEMORY_GOAL_MB, START, Bench, verdict

import data_node  # In scripts/lib/nodes, which `backup_bench` has put on the path.
import process_cluster as pc

MEASUREMENTS, FIELDS, BATCH = 20, 5, 5000
SETTINGS = data_node.Settings(extra={"data": {"max-series-per-database": 0, "max-values-per-tag": 0}})


class MergeBench(Bench):
    def node_cpu(self) -> float:
        assert self.node.process is not None
        with open(f"/proc/{self.node.process.pid}/stat", encoding="utf-8") as file:
            fields = file.read().rsplit(")", 1)[1].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def count(self, measurement: str) -> int:
        rows = self.node.query(f"SELECT count(f0) FROM {measurement}", "db", timeout=600)
        return int(rows[0]["count"]) if rows else 0

    def merge(self) -> float:
        return self.tool("restore", "-merge", "-y", "-db", "db", "-measurement", "m7", self.directory)[0]

    def restore_and_copy(self) -> float:
        cpu = self.tool("restore", "-y", "-db", "db", "-newdb", "copy", self.directory)[0]
        self.node.query("SELECT * INTO db..m7 FROM copy..m7 GROUP BY *", "db", timeout=3600)
        self.node.query("DROP DATABASE copy", timeout=600)
        return cpu

    def measure(self, procedure: Callable[[], float], points: int) -> tuple[float, float, float]:
        """The seconds, and the CPU seconds of the tool and of the node."""
        self.node.query("DROP MEASUREMENT m7", "db", timeout=600)
        began, cpu_before = time.monotonic(), self.node_cpu()
        tool_cpu = procedure()
        cost = time.monotonic() - began, tool_cpu, self.node_cpu() - cpu_before
        if self.count("m7") != points:
            raise pc.ClusterError(f"{procedure.__name__} brought back {self.count('m7')} of {points} points")
        return cost

    def one_measurement(self, series: int, times: int, runs: int) -> None:
        self.begin("1d")
        generator = random.Random(1)
        rows = [",".join(f"f{field}={generator.uniform(0, 100):.2f}" for field in range(FIELDS)) for _ in range(20000)]
        points = series * times
        for m in range(MEASUREMENTS):
            for at in range(0, points, BATCH):
                self.node.write("db", [f"m{m},host=h{n // times} {generator.choice(rows)} {START + n % times * 10**10}"
                                       for n in range(at, min(at + BATCH, points))], timeout=120)
        self.tool("backup", self.directory)
        size = sum(shard["size"] for shard in self.node.shards().values()) / 2**20
        print(f"one of {MEASUREMENTS} measurements: {points * FIELDS:,} values, from a database of {size:.0f} MB; "
              f"medians of {runs} runs", flush=True)
        procedures = {"restore -merge": self.merge, "restore, SELECT INTO and DROP": self.restore_and_copy}
        costs = [[self.measure(procedure, points) for procedure in procedures.values()] for _ in range(runs)]
        for name, column in zip(procedures, zip(*costs, strict=True), strict=True):
            seconds, tool, node = map(statistics.median, zip(*column, strict=True))
            print(f"  {name}: {seconds:.2f} s; CPU: tool {tool:.2f} s, data node {node:.2f} s", flush=True)

    def usage_memory(self, series: int) -> None:
        """Fills the database, which merge_memory() then uses."""
        self.begin("1d")
        for at in range(0, series, BATCH):
            self.node.write("db", [f"m7,a={n // 1000},b={n % 1000} f0=1 {START}"
                                   for n in range(at, min(at + BATCH, series))], timeout=120)
        self.report_memory("usage -db", series, *self.tool("usage", "-flush", "-db", "db")[1:])

    def report_memory(self, command: str, series: int, seconds: float, peak: float) -> None:
        print(f"{command}, {series:,} series: {seconds:.1f} s, {peak:.0f} MB; "
              f"goal {MEMORY_GOAL_MB}: {verdict(peak < MEMORY_GOAL_MB)}", flush=True)

    def merge_memory(self, series: int) -> None:
        self.tool("backup", self.directory)
        self.node.query("DROP DATABASE db", timeout=600)
        self.node.query("CREATE DATABASE db WITH REPLICATION 1 SHARD DURATION 1d NAME rp")
        _, seconds, peak = self.tool("restore", "-merge", "-y", "-db", "db", self.directory)
        if self.count("m7") != series:
            raise pc.ClusterError(f"the merge brought back {self.count('m7')} of {series} series")
        self.report_memory("restore -merge", series, seconds, peak)
        shutil.rmtree(self.directory)


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench restore_merge", description=__doc__)
    parser.add_argument("-bin", required=True, help=argparse.SUPPRESS)
    parser.add_argument("-values", type=int, default=10_000_000, help="in all measurements; 0 skips the comparison")
    parser.add_argument("-runs", type=int, default=3)
    parser.add_argument("-series", type=int, nargs="*", default=[100_000, 1_000_000],
                        help="for which memory is measured")
    options = parser.parse_args()
    program = data_node.real_program()
    if program is None:
        sys.exit(f"{data_node.VARIABLE} is not set")
    # Tests limit a data node to one core.
    os.environ.setdefault("GOMAXPROCS", str(os.cpu_count()))
    with pc.Cluster(options.bin, size=1) as cluster:
        cluster.form()
        bench = MergeBench(cluster, data_node.DataNode(program, os.path.join(cluster.root, "data"), SETTINGS))
        try:
            bench.tool("add-data", bench.node.start().tcp)
            if options.values:
                bench.one_measurement(max(1, options.values // (MEASUREMENTS * FIELDS * 2000)), 2000, options.runs)
            for series in options.series:
                bench.usage_memory(series)
                bench.merge_memory(series)
        finally:
            bench.node.kill()


if __name__ == "__main__":
    main()

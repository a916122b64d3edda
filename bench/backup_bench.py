# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Backs up and restores shards of one real data node, beside a bare stream, hash and compression of the same bytes."""
import argparse
import base64
import ctypes
import glob
import hashlib
import os
import random
import re
import resource
import shutil
import socket
import statistics
import struct
import subprocess
import sys
import time
import zlib
from collections.abc import Callable

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path[:0] = [os.path.join(ROOT, folder) for folder in ("scripts/lib", "scripts/lib/nodes")]

import data_node  # noqa: E402
import process_cluster as pc  # noqa: E402
import s3_server  # noqa: E402
import shard_rpc  # noqa: E402

HOUR = 3600 * 10**9
START = 19675 * 24 * HOUR
FIELDS, RUNS, PIECE = 10, 5, 1 << 20
RATIO_GOAL, MEMORY_GOAL_MB, UNCHANGED_GOAL_SECONDS = 1.5, 256, 5
SETTINGS = data_node.Settings(extra={"data": {
    "cache-snapshot-memory-size": "128m", "cache-snapshot-write-cold-duration": "2s",
    "compact-full-write-cold-duration": "3s", "compact-throughput": "1g", "compact-throughput-burst": "1g"}})


def verdict(is_met: bool) -> str:
    return "met" if is_met else "MISSED"


def own_cpu(action: Callable[[], object]) -> float:
    began = time.process_time()
    action()
    return time.process_time() - began


def bare_backup(node: data_node.DataNode, shard: int) -> None:
    """Streams the shard, compresses it with libdeflate at level 1, and hashes the result."""
    library = ctypes.CDLL("libdeflate.so.0")
    library.libdeflate_alloc_compressor.restype = ctypes.c_void_p
    compress = library.libdeflate_gzip_compress
    compress.argtypes = [ctypes.c_void_p, ctypes.c_void_p, ctypes.c_size_t, ctypes.c_void_p, ctypes.c_size_t]
    compress.restype = ctypes.c_size_t
    state, digest = library.libdeflate_alloc_compressor(1), hashlib.sha256()
    plain, packed = ctypes.create_string_buffer(PIECE), ctypes.create_string_buffer(2 * PIECE)
    host, port = node.tcp.rsplit(":", 1)
    request = shard_rpc.encode((1, shard), (2, 0))
    with socket.create_connection((host, int(port)), 120) as connection, connection.makefile("rb") as stream:
        connection.sendall(bytes([2, shard_rpc.BACKUP_SHARD]) + struct.pack(">q", len(request)) + request)
        while size := stream.readinto(plain):
            digest.update(memoryview(packed)[:compress(state, plain, size, packed, 2 * PIECE)])


def bare_restore(directory: str) -> None:
    """Hashes and inflates the archives, and takes one more CRC-32 for the blocks."""
    for path in glob.glob(f"{directory}/*.tar.gz"):
        digest, member = hashlib.sha256(), zlib.decompressobj(31)
        with open(path, "rb") as file:
            while piece := file.read(PIECE // 8):
                digest.update(piece)
                while piece:
                    zlib.crc32(member.decompress(piece))
                    piece, member = (member.unused_data, zlib.decompressobj(31)) if member.eof else (b"", member)


class Bench:
    def __init__(self, cluster: pc.Cluster, node: data_node.DataNode) -> None:
        self.cluster, self.node, self.directory = cluster, node, os.path.join(cluster.root, "backups")

    def tool(self, *words: str) -> tuple[float, float, float]:
        """Runs influxd-ctl, and returns its CPU seconds, its seconds and its peak memory in MB."""
        before, began, peak = resource.getrusage(resource.RUSAGE_CHILDREN), time.monotonic(), 0
        command = [os.path.join(self.cluster.bin_dir, "influxd-ctl"), "-bind", self.cluster.nodes[0].http, *words]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL) as tool:
            while tool.poll() is None:
                with open(f"/proc/{tool.pid}/status", encoding="utf-8") as status:
                    peak = max([peak, *map(int, re.findall(r"VmHWM:\s+(\d+)", status.read()))])
                time.sleep(0.01)
        if tool.returncode != 0:
            raise pc.ClusterError(f"influxd-ctl {' '.join(words)} exited with {tool.returncode}")
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
        cpu = after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime
        return cpu, time.monotonic() - began, peak / 1024

    def begin(self, shard_duration: str) -> None:
        shutil.rmtree(self.directory, ignore_errors=True)
        self.node.query("DROP DATABASE db", timeout=600)
        self.node.query(f"CREATE DATABASE db WITH REPLICATION 1 SHARD DURATION {shard_duration} NAME rp")

    def cold_shard(self) -> tuple[int, float]:
        """The id and the MB of the only shard."""
        (shard,) = self.node.shards()
        pc.wait_for("the shard is cold", lambda: self.node.shards()[shard]["state"] == "cold", 3600, 0.5)
        return shard, self.node.shards()[shard]["size"] / 2**20

    def ratios(self, name: str, series: int, times: int, has_goal: bool) -> None:
        self.begin("1d")
        generator = random.Random(1)
        rows = [",".join(f"f{field}={generator.uniform(0, 100):.2f}" for field in range(FIELDS)) for _ in range(20000)]
        for at in range(0, series * times, 5000):
            self.node.write("db", [f"cpu,host=h{n // times} {generator.choice(rows)} {START + n % times * 10**10}"
                                   for n in range(at, min(at + 5000, series * times))], timeout=120)
        shard, size = self.cold_shard()
        print(f"{name}: {series:,} series, {series * times * FIELDS:,} values, {size:.0f} MB", flush=True)
        runs = []
        for _ in range(RUNS):
            shutil.rmtree(self.directory, ignore_errors=True)
            runs.append((self.tool("backup", self.directory)[0], own_cpu(lambda: bare_backup(self.node, shard)),
                         self.tool("restore", "-y", "-db", "db", "-newdb", "copy", self.directory)[0],
                         own_cpu(lambda: bare_restore(self.directory))))
            self.node.query("DROP DATABASE copy", timeout=600)
        medians = [statistics.median(column) for column in zip(*runs, strict=True)]
        for action, tool, bare in (("backup", medians[0], medians[1]), ("restore", medians[2], medians[3])):
            goal = f"; goal {RATIO_GOAL}: {verdict(tool <= RATIO_GOAL * bare)}" if has_goal else ""
            print(f"  {action}: {tool:.2f} CPU s, bare {bare:.2f}, {tool / bare:.2f} times{goal}", flush=True)

    def write_text(self, megabytes: int) -> None:
        self.begin("1d")
        for batch in range(megabytes // 2):
            texts = (base64.b64encode(os.urandom(1536)).decode() for _ in range(1024))
            self.node.write("db", [f'logs,host=h{batch} text="{text}" {START + n}' for n, text in enumerate(texts)],
                            timeout=120)

    def memory(self, megabytes: int) -> None:
        self.write_text(megabytes)
        print(f"large shard: {self.cold_shard()[1]:.0f} MB", flush=True)
        for words in (["backup"], ["backup", "-verify"], ["restore", "-y", "-db", "db", "-newdb", "copy"]):
            peak = self.tool(*words, self.directory)[2]
            print(f"  {' '.join(words[:2])}: {peak:.0f} MB; goal {MEMORY_GOAL_MB}: {verdict(peak < MEMORY_GOAL_MB)}",
                  flush=True)
        self.node.query("DROP DATABASE copy", timeout=600)

    def bucket(self, program: str, megabytes: int) -> None:
        self.write_text(megabytes)
        print(f"bucket beside directory: {self.cold_shard()[1]:.0f} MB", flush=True)
        places = self.directory, f"s3://{s3_server.BUCKET}/bench"
        with s3_server.seaweedfs(program, os.path.join(self.cluster.root, "s3")) as (address, _):
            os.environ.update(s3_server.variables(f"http://{address}"))
            for name, flag in (("full backup", "-full"), ("unchanged", "-strategy=incremental"), ("verify", "-verify")):
                runs = [[self.tool("backup", flag, place) for place in places] for _ in range(RUNS)]
                local, remote = ([statistics.median(column) for column in zip(*rows, strict=True)]
                                 for rows in zip(*runs, strict=True))
                print(f"  {name}: bucket {remote[1]:.2f} s, {remote[0]:.2f} CPU s, {remote[2]:.0f} MB; "
                      f"directory {local[1]:.2f} s, {local[0]:.2f} CPU s, {local[2]:.0f} MB; "
                      f"{remote[1] / local[1]:.1f} times as long", flush=True)

    def many_shards(self, count: int) -> None:
        self.begin("1h")
        for begin, end in ((0, count // 4), (count // 4, count)):
            for at in range(begin, end, 20):
                self.node.write("db", [f"m v=1 {START + n * HOUR}" for n in range(at, min(at + 20, end))], timeout=120)
            first = self.tool("backup", self.directory)[1]
            unchanged = statistics.median(self.tool("backup", self.directory)[1] for _ in range(RUNS))
            print(f"{end:,} shards: {first:.1f} s for {end - begin:,} new ones; unchanged {unchanged:.2f} s; "
                  f"goal {UNCHANGED_GOAL_SECONDS}: {verdict(unchanged < UNCHANGED_GOAL_SECONDS)}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench backup", description=__doc__)
    parser.add_argument("-bin", required=True, help=argparse.SUPPRESS)
    parser.add_argument("-values", type=int, default=20_000_000, help="in long series")
    parser.add_argument("-series", type=int, default=20_000, help="short series")
    parser.add_argument("-large-mb", type=int, default=2048, help="the shard for which memory is measured")
    parser.add_argument("-bucket-mb", type=int, default=256, help="the shard that is also backed up to a bucket")
    parser.add_argument("-shards", type=int, default=5000, help="small shards")
    options = parser.parse_args()
    program = data_node.real_program()
    if program is None:
        sys.exit(f"{data_node.VARIABLE} is not set")
    seaweedfs = s3_server.seaweedfs_program() if options.bucket_mb else None
    if seaweedfs:
        s3_server.leave_the_network()
    elif options.bucket_mb:
        print(f"bucket: skipped: {s3_server.MISSING}")
    # Tests limit a data node to one core.
    os.environ.setdefault("GOMAXPROCS", str(os.cpu_count()))
    with pc.Cluster(options.bin, size=1) as cluster:
        cluster.form()
        bench = Bench(cluster, data_node.DataNode(program, os.path.join(cluster.root, "data"), SETTINGS))
        try:
            bench.tool("add-data", bench.node.start().tcp)
            if options.values:
                bench.ratios("long series", max(1, options.values // (FIELDS * 5000)), 5000, has_goal=True)
            if options.series:
                bench.ratios("short series", options.series, 10, has_goal=False)
            if options.large_mb:
                bench.memory(options.large_mb)
            if seaweedfs:
                bench.bucket(seaweedfs, options.bucket_mb)
            if options.shards:
                bench.many_shards(options.shards)
        finally:
            bench.node.kill()


if __name__ == "__main__":
    main()

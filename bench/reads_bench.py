# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Measures how often real data nodes read a shard for one verification, repair, move or backup."""
import argparse
import contextlib
import dataclasses
import functools
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator

from move_bench import verdict
from move_rig import DATABASE, GRACE_SECONDS, cpu_seconds, make_certificate, process_number, ten_times_a_second
from reads_many import measure_many
from reads_week import measure_week
from verify_bench import metric

import data_node  # isort: skip
import lapse  # isort: skip
import process_cluster as pc  # isort: skip

#: A Monday, on which a weekly shard group begins.
START = 19674 * 86400 * 10**9
TIMES, INTERVAL = 3600, 160 * 10**9
#: What the generator writes for one series.
SERIES_BYTES = 238_000
WRITTEN_SERIES = 100
MEMORY_GOAL_MB = 512
PATIENCE_SECONDS = 3600


@dataclasses.dataclass(frozen=True)
class Replica:
    #: 0 is one compacted file; the others are seven files, cut at different times.
    layout: int
    missing_per_mille: int = 0


@dataclasses.dataclass
class Site:
    cluster: pc.Cluster
    #: The two owners, and an empty node.
    nodes: list[data_node.DataNode]
    shard: int
    #: The values of each owner at the start.
    values: list[int]
    #: What the tool needs to reach port 8088 itself.
    tls_flags: list[str]

    def must(self, *words: str) -> str:
        done = self.cluster.ctl(*words, timeout=PATIENCE_SECONDS)
        if done.returncode != 0:
            raise pc.ClusterError(f"influxd-ctl {' '.join(words)}: {done.stdout}{done.stderr}")
        return str(done.stdout)


def verify(site: Site) -> None:
    server = site.cluster.nodes[0]
    pc.wait_for("the shard is verified", lambda: metric(server, 'shards_compared{result="verified"}') == 1,
                PATIENCE_SECONDS, 0.2)


def compare(site: Site) -> None:
    output, gap = site.must("entropy", "show", str(site.shard)), site.values[0] - site.values[1]
    if f" {gap} values missing, 0 in conflict" not in output if gap else "missing" in output:
        raise pc.ClusterError(f"{gap} values are missing, but: {output}")


def repair(site: Site) -> None:
    site.must("entropy", "repair", str(site.shard), "-wait", "1h")


def move(site: Site) -> None:
    site.must("move-shard", site.nodes[0].tcp, site.nodes[2].tcp, str(site.shard), "-y", "-wait", "1h")
    if site.shard in site.nodes[0].shards():
        raise pc.ClusterError("the source still has the shard")


def verify_again(site: Site) -> None:
    """`status` may still rest on the earlier owners' listings, so this first waits for the new owner's."""
    size = rf'almanac_data_node_bytes{{.*"{site.nodes[2].tcp}".*}} (\S+)'

    def is_listed() -> bool:
        found = re.search(size, pc.request(site.cluster.nodes[0].http, "GET", "/metrics")[2].decode())
        return found is not None and float(found[1]) > 10**6
    pc.wait_for("the leader has listed the new copy", is_listed, PATIENCE_SECONDS, 0.2)
    verify(site)


def heal(site: Site) -> None:
    site.nodes[1].kill()
    pc.wait_for("heal has a plan", lambda: site.cluster.ctl("heal", site.nodes[1].tcp, "-dry-run").returncode == 0,
                60, 0.5)
    site.must("heal", site.nodes[1].tcp, "-y", "-wait", "1h")


def backup(site: Site) -> None:
    site.must("backup", *site.tls_flags, os.path.join(site.cluster.root, "backup"))


@dataclasses.dataclass(frozen=True)
class Row:
    work: Callable[[Site], None]
    replicas: tuple[Replica, Replica]
    #: None for a row that is only a measurement.
    goal: float | None
    has_writes: bool = False
    #: The shard is verified before and after the work.
    is_verified: bool = False
    #: The work runs in the time lapse, which has its own size. The goal then also allows three times the written bytes.
    is_lapse: bool = False


ROWS = {
    "verify-identical": Row(verify, (Replica(0), Replica(0)), 2.2),
    "compare-equal": Row(compare, (Replica(1), Replica(2)), 5),
    "compare-1%": Row(compare, (Replica(1), Replica(2, 10)), 5),
    "repair-1%": Row(repair, (Replica(1), Replica(2, 10)), 11),
    "repair-30%": Row(repair, (Replica(1), Replica(2, 300)), 14),
    "move-identical": Row(move, (Replica(1), Replica(1)), 6.5),
    "move-different": Row(move, (Replica(1), Replica(2)), 10),
    "move-writes": Row(move, (Replica(1), Replica(2)), 13, has_writes=True),
    "backup-writes": Row(backup, (Replica(1), Replica(2)), 6, has_writes=True),
    "move-verified": Row(move, (Replica(1), Replica(2)), 5.5, is_verified=True),
    "heal-verified": Row(heal, (Replica(1), Replica(2)), 3.5, is_verified=True),
    "backup-verified": Row(backup, (Replica(1), Replica(2)), 1.5, is_verified=True),
    "heal-lapse": Row(heal, (Replica(1), Replica(2)), None, is_lapse=True),
    "move-lapse": Row(move, (Replica(1), Replica(2)), None, is_lapse=True),
    "backup-lapse": Row(backup, (Replica(1), Replica(2)), 8, is_lapse=True),
}
MANY_ROWS = ("heal-many", "refill-many")
ALL_ROWS = [*ROWS, *MANY_ROWS, "week"]


@functools.cache
def generate(bin_dir: str, root: str, series: int, replica: Replica) -> tuple[str, int]:
    """A directory with the replica's files, whose times are a minute apart, and its number of values."""
    directory = tempfile.mkdtemp(dir=root)
    numbers = (series, TIMES, START, INTERVAL, replica.layout, replica.missing_per_mille)
    values = subprocess.check_output([os.path.join(bin_dir, "almanac-write-shard"), directory, *map(str, numbers)])
    for age, name in enumerate(sorted(os.listdir(directory), reverse=True), 1):
        os.utime(os.path.join(directory, name), (time.time() - 60 * age,) * 2)
    return directory, int(values)


@contextlib.contextmanager
def started_site(options: argparse.Namespace, program: data_node.Program, copies: list[tuple[str, int]],
                 row: Row) -> Iterator[Site]:
    """One meta server, which has not read the shard, and three data nodes with default settings."""
    with pc.Cluster(options.bin, 1) as cluster:
        server, files = cluster.nodes[0], make_certificate(cluster.root) if options.tls else None
        server.environment["INFLUXDB_SHARDS_MOVE_GRACE"] = f"{options.grace}s"
        server.environment["INFLUXDB_SHARDS_VERIFY_INTERVAL"] = "0s"
        if row.is_lapse:
            server.environment["INFLUXDB_SHARDS_MERGE_READ_RATE"] = str(lapse.READ_RATE)
        if files:
            server.settings = {"data-use-tls": True, "https-ca-certificate": files[0]}
        cluster.form()
        settings = data_node.Settings(quick_handoff=True, tcp_tls=files, index=options.index)
        nodes = [data_node.DataNode(program, os.path.join(cluster.root, name), settings) for name in "abc"]
        try:
            site = Site(cluster, nodes, 0, [values for _, values in copies],
                        ["-data-tls", "-ca-file", files[0]] if files else [])
            for node in nodes[:2]:
                site.must("add-data", node.start().tcp)
            nodes[0].query(f"CREATE DATABASE {DATABASE} WITH REPLICATION 2 SHARD DURATION 1w NAME rp")
            nodes[0].write(DATABASE, f"cpu load=0 {START}", consistency="all")
            (site.shard,) = nodes[0].shards()
            for node, (directory, _) in zip(nodes, copies):
                node.wipe_shard(site.shard)
                install(node, site.shard, directory, row.is_lapse)
            site.must("add-data", nodes[2].start().tcp)
            if row.work is verify or row.is_verified:
                server.stop()
                del server.environment["INFLUXDB_SHARDS_VERIFY_INTERVAL"]
                server.environment["INFLUXDB_SHARDS_VERIFY_RATE"] = "0"
            yield site
        finally:
            for node in nodes:
                node.kill()


def install(node: data_node.DataNode, shard: int, directory: str, is_lapse: bool) -> None:
    """Gives the node links to the files. It builds its index from them when it starts."""
    node.stop()
    home = os.path.join(node.data_dir, DATABASE, "rp", str(shard))
    shutil.copytree(directory, home, copy_function=os.link)
    if is_lapse:
        lapse.exempt_from_compactions(home)
    node.start()


def late_writes(node: data_node.DataNode, times: list[int]) -> contextlib.AbstractContextManager[None]:
    """Writes 1,000 values per second, all over the shard's week, and adds each acknowledged time to `times`."""
    def write() -> None:
        when = START + len(times) * 37 % TIMES * INTERVAL + len(times) + 1
        node.write(DATABASE, [f"cpu,host=server-{10**8 + n},region=west load={n} {when}"
                              for n in range(WRITTEN_SERIES)])
        times.append(when)

    return ten_times_a_second(write)


def lapse_on(site: Site, row: Row) -> lapse.Lapse:
    """The client writes through the owner that stays."""
    def owners() -> list[data_node.DataNode]:
        (shard,) = (shard for shard in site.cluster.nodes[0].get_json("/show-shards") if int(shard["id"]) == site.shard)
        addresses = {owner["tcpAddr"] for owner in shard["owners"]}
        return [node for node in site.nodes if node.tcp in addresses and node.alive()]

    return lapse.Lapse(site.nodes[0 if row.work is heal else 1], DATABASE, site.shard, START, owners)


def expect_complete(site: Site, values: int, lapse_points: int) -> None:
    for node in site.nodes:
        if node.alive() and site.shard in node.shards():
            # Each query counts a hundredth of the series, so that the node need not open all of them at once.
            queries = [f"SELECT count(*) FROM cpu WHERE host =~ /{end:02}$/" for end in range(100)]
            counted = sum(count for query in queries for row in node.query(query, DATABASE, timeout=PATIENCE_SECONDS)
                          for name, count in row.items() if name.startswith("count_"))
            if counted != values:
                raise pc.ClusterError(f"{node.name} has {counted} of {values} values")
            if (counted := node.count(DATABASE, lapse.MEASUREMENT, timeout=PATIENCE_SECONDS)) != lapse_points:
                raise pc.ClusterError(f"{node.name} has {counted} of the lapse's {lapse_points} points")


def measure(name: str, row: Row, site: Site) -> None:
    size = site.nodes[0].shards()[site.shard]["size"]
    server, times = site.cluster.nodes[0], list[int]()
    nodes = site.nodes[::2] if row.work is heal else site.nodes
    if row.is_verified:
        server.start()
        verify(site)

    client = lapse_on(site, row)

    def totals() -> list[float]:
        return [sum(process_number(node, "io", "rchar") for node in nodes) - client.received_bytes,
                sum(map(cpu_seconds, nodes)), cpu_seconds(server) if server.alive() else 0, time.monotonic(),
                client.written_bytes]

    with contextlib.ExitStack() as load:
        if row.has_writes or row.is_lapse:
            load.enter_context(client if row.is_lapse else late_writes(site.nodes[1], times))
            time.sleep(1)
        before = totals()
        if not server.alive():
            server.start()
        row.work(site)
        if row.is_verified and row.work is not backup:
            verify_again(site)
        read, nodes_cpu, leader_cpu, seconds, written = (now - then for now, then in zip(totals(), before, strict=True))
    peak = process_number(server, "status", "VmHWM") / 1024
    goal = None if row.goal is None else round(row.goal + 3 * written / size, 2)
    print(f"{name:17}{size / 1e6:6.0f} MB {seconds:6.1f} s; CPU: leader {leader_cpu:5.1f} s, nodes {nodes_cpu:5.1f} s; "
          f"peak {peak:3.0f} MB; read {read / size:5.2f}x;",
          f"goals {MEMORY_GOAL_MB} MB{f' and {goal}x' if goal else ''}:",
          verdict((goal is None or read / size <= goal) and peak <= MEMORY_GOAL_MB), flush=True)
    if row.work in (repair, move, heal):
        expect_complete(site, site.values[0] + WRITTEN_SERIES * len(times), client.points)


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench reads", description=__doc__)
    parser.add_argument("-bin", required=True, help=argparse.SUPPRESS)
    parser.add_argument("-megabytes", type=int, nargs="+", default=[139, 2048], help="of one replica")
    parser.add_argument("-only", choices=ALL_ROWS, nargs="+", default=ALL_ROWS, metavar="ROW")
    parser.add_argument("-tls", action="store_true", help="use TLS for port 8088")
    parser.add_argument("-index", choices=("inmem", "tsi1"), default="inmem")
    parser.add_argument("-grace", type=float, default=GRACE_SECONDS, help="move-grace, in seconds")
    options = parser.parse_args()
    program = data_node.real_program()
    if program is None:
        sys.exit(f"{data_node.VARIABLE} is not set")
    # Tests limit a data node to one core.
    os.environ.setdefault("GOMAXPROCS", str(os.cpu_count()))
    rows = [name for name in options.only if name in ROWS]
    runs = [(size * 10**6, [name for name in rows if not ROWS[name].is_lapse]) for size in options.megabytes]
    for size, names in [*runs, (lapse.OLD_BYTES, [name for name in rows if ROWS[name].is_lapse])]:
        # Beside the nodes' directories, which link to the files.
        with tempfile.TemporaryDirectory(dir=os.path.dirname(os.path.abspath(options.bin))) as root:
            for name in names:
                copies = [generate(options.bin, root, size // SERIES_BYTES, replica) for replica in ROWS[name].replicas]
                with started_site(options, program, copies, ROWS[name]) as site:
                    measure(name, ROWS[name], site)
    for name in MANY_ROWS:
        if name in options.only:
            measure_many(name, options.bin, program, options.index, options.tls)
    if "week" in options.only:
        measure_week(options.bin, program, options.index, options.tls)


if __name__ == "__main__":
    main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The base of scenarios that run against both fake and real data nodes.

A scenario file ends with `scenario.main()`. It accepts `--nodes fake|real`, and the options of
tests/cluster/harness.py.
"""
import argparse
import os
import signal
import subprocess
import sys
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Self

ROOT = str(Path(__file__).resolve().parents[3])
sys.path[:0] = [os.path.join(ROOT, folder) for folder in ("scripts/lib", "scripts/lib/nodes", "tests/cluster")]

import data_node  # noqa: E402
import gated_node  # noqa: E402
import harness  # noqa: E402
import process_cluster as pc  # noqa: E402
import redirected_gateway  # noqa: E402
import shard_load  # noqa: E402
import shard_rpc  # noqa: E402

SKIPPED = 77
DAY = 86400 * 10**9
#: A time in the past, at the start of a day, in nanoseconds.
START = 19675 * DAY

#: The real data node of this run; None selects the fake.
REAL: data_node.Program | None = None
#: This process has a network of its own, in which a scenario may set rules and invent addresses.
IS_ISOLATED = False


class Cluster(harness.Cluster):
    """Meta servers (`nodes`) and data nodes (`data`). Leaving the `with` block kills all of them.

    It has the shipped settings: gateways, databases that are kept together, at least two replicas, and automatic
    refills and repairs. A scenario asks for others with spread(), or with `copies=1` of create_database().
    """

    #: Whether the data nodes that are created from now on get a gateway.
    uses_gateways = True

    def __init__(self, size: int = 3, settings: Mapping[str, object] | None = None) -> None:
        super().__init__(size, settings)
        self.data: list[data_node.DataNode] = []
        self.gateways: list[gated_node.Gateway] = []

    def __exit__(self, kind: type[BaseException] | None, *rest: Any) -> None:
        for node in self.data:
            # Under enterContext(), `kind` does not show that the test has failed.
            has_died = node.process is not None and node.process.poll() not in (None, 0, -signal.SIGKILL)
            node.kill()
            if kind is not None or has_died:
                print(f"--- {node.name}, http {node.http}, tcp {node.tcp}", node.tail(50000 if has_died else 3000),
                      sep="\n", file=sys.stderr)
        crashes = [f"{each.name} has crashed: {each.tail()}" for each in self.gateways if each.has_crashed()]
        for gateway in self.gateways:
            gateway.kill()
            if kind is not None:
                print(f"--- {gateway.name}\n{gateway.tail()}", file=sys.stderr)
        super().__exit__(kind, *rest)
        if crashes:
            raise pc.ClusterError("\n".join(crashes))

    def spread(self) -> Self:
        """Later shard groups are spread over all data nodes."""
        self.must("placement", "spread", "-force")
        return self

    def new_data(self, settings: data_node.Settings | None = None,
                 addresses: tuple[str, str] | None = None) -> data_node.DataNode:
        """A data node that is neither started nor joined."""
        program = REAL or data_node.fake_program(self.bin_dir)
        root = os.path.join(self.root, f"data{len(self.data) + 1}")
        if self.uses_gateways:
            gated = gated_node.GatedNode(harness.BIN, program, root, settings, addresses)
            self.gateways.append(gated.gateway)
            self.data.append(gated)
        else:
            self.data.append(data_node.DataNode(program, root, settings, addresses))
        return self.data[-1]

    def join_data(self, count: int, settings: data_node.Settings | None = None) -> list[data_node.DataNode]:
        """Starts `count` new data nodes and adds them to the cluster."""
        nodes = [self.new_data(settings).start(wait=False) for _ in range(count)]
        for node in nodes:
            node.wait_up()
            self.must("add-data", node.tcp)
        return nodes

    def must(self, *words: str) -> str:
        """Runs influxd-ctl against the first running meta server and returns its output; a failure raises."""
        done = self.ctl(*words, bind=next(node.http for node in self.nodes if node.alive()))
        if done.returncode != 0:
            raise pc.ClusterError(f"influxd-ctl {' '.join(words)}: {done.stderr.strip()}")
        return str(done.stdout)

    def write_command(self, kind: str, **fields: object) -> None:
        pc.Writer(self.nodes).write(harness.wire.encode_command(harness.wire.command(kind, **fields)))

    def create_database(self, name: str, copies: int = 2, shard_duration: str = "1d") -> None:
        """Creates a database with the default policy "rp"; waits until running nodes know it.

        A database with one copy gets an exception from the minimum of replicas.
        """
        running = [node for node in self.data if node.alive() and node.meta_servers()]
        running[0].query(f'CREATE DATABASE "{name}" WITH DURATION INF REPLICATION {copies} '
                         f'SHARD DURATION {shard_duration} NAME "rp"')
        if copies == 1:
            self.must("min-replicas", "1", "-db", name)
        for node in running:
            pc.wait_for(f"{node.name} knows {name}", lambda node=node: name in node.databases(), 20, 0.05)

    def wait_for_count(self, database: str, count: int, seconds: float = 30) -> None:
        """Waits until every running data node counts exactly `count` points itself, which no gateway forwards."""
        for node in self.data:
            if node.alive():
                pc.wait_for(f"{node.name} counts {count} points in {database}",
                            lambda node=node: node.bypassed().count(database) == count, seconds, 0.1)

    def change_leader(self) -> None:
        other = next(server for server in self.nodes if server is not self.leader())
        pc.wait_for("another leader", lambda: self.leader() is other
                    or self.ctl("transfer-leader", other.http).returncode == 0, 30)

    def let_the_leader_see(self) -> None:
        """Waits until the leader has marked the disk of each running data node, and has noted the written shards."""
        running = [node for node in self.data if node.alive() and node.meta_servers()]

        def are_marked() -> bool:
            self.leader().get_json("/data-nodes?refresh=true")
            return all(len(node.markers()) == 1 for node in running)
        pc.wait_for("the leader marks the disks", are_marked, 60, 0.3)
        time.sleep(2)
        are_marked()

    def wait_shard_noted(self, shard: int) -> None:
        """Waits until the leader has noted a shard after its only write. No response shows that in any release,
        so this searches the Raft log for the note's field `modified_at`."""
        times = [listed[shard]["last-modified"] for node in self.data if shard in (listed := node.shards())]
        fields = [shard_rpc.encode((4, int(subprocess.check_output(["date", "-d", at, "+%s%N"])))) for at in times]

        def is_logged() -> bool:
            leader = self.leader()
            leader.get_json("/cluster-status?refresh=true", timeout=30)
            log = b"".join(path.read_bytes() for path in Path(leader.dir, "raft/log").glob("*.seg"))
            return any(field in log for field in fields)
        pc.wait_for("the leader notes the shard", is_logged, 60, 0.5)

    def wait_files_recorded(self, node: data_node.DataNode, shard: int) -> None:
        """Waits until the leader has recorded that the copy has files. A dry run makes it read the statistics."""
        def is_recorded() -> bool:
            self.ctl("maintenance", "start", node.tcp, "-dry-run")
            return any(entry["address"] == node.tcp and shard in entry["flushed"]
                       for entry in self.leader().get_json("/shard-health?files=true")["files"])
        pc.wait_for("the leader records the files", is_recorded, 60, 0.5)

    def metadata(self) -> dict[str, Any]:
        """The metadata on the leader."""
        return dict(harness.state_of(self.leader([node for node in self.nodes if node.alive()])))

    def node_id(self, node: data_node.DataNode) -> int:
        (found,) = [entry["ID"] for entry in self.metadata()["DataNodes"] if entry["TCPAddr"] == node.tcp]
        return int(found)

    def shards(self, database: str) -> dict[int, list[data_node.DataNode]]:
        """The owners of each shard of the database, without deleted groups."""
        state = self.metadata()
        by_address = {node.tcp: node for node in self.data}
        by_id = {entry["ID"]: by_address[entry["TCPAddr"]] for entry in state["DataNodes"]}
        return {shard["ID"]: [by_id[owner] for owner in shard["Owners"]]
                for entry in state["Databases"] if entry["Name"] == database
                for policy in entry["RetentionPolicies"]
                for group in policy["ShardGroups"] if not group["DeletedAt"] for shard in group["Shards"]}

    def missing(self, load: shard_load.Load) -> dict[tuple[int, str], int]:
        """How many acknowledged points each running owner's own copy lacks, by shard and node name.

        The key (0, "") counts the points that no running owner has. Complete copies are omitted.
        Points of `load.interrupted()` need only one owner.
        """
        acknowledged = set(load.acknowledged.copy())
        nowhere, counts, interrupted = set(acknowledged), {}, load.interrupted()
        for shard, owners in self.shards(load.database).items():
            copies = {owner.name: shard_load.versions_in(owner.read_shard(load.database, shard)).keys()
                      for owner in owners if owner.alive()}
            in_shard = acknowledged & set().union(*copies.values())
            nowhere -= in_shard
            counts.update({(shard, name): len(in_shard - numbers - interrupted) for name, numbers in copies.items()})
        return {key: count for key, count in {**counts, (0, ""): len(nowhere)}.items() if count}

    def wait_complete(self, load: shard_load.Load, seconds: float = 30) -> None:
        """Waits until every running owner has every acknowledged point of its shards."""
        def is_complete() -> bool:
            if counts := self.missing(load):
                raise ValueError(f"missing of {len(load.acknowledged)} acknowledged points: {counts}")
            return True
        pc.wait_for("every owner has all points", is_complete, seconds, 0.3)


def use_real_nodes() -> None:
    """Exits if there is no real data node."""
    global REAL
    try:
        REAL = data_node.real_program()
    except pc.ClusterError as error:
        sys.exit(str(error))
    if REAL is None:
        print(f"skipped: set {data_node.VARIABLE} to the influxd of chengshiwen/influxdb-cluster 1.8.11-c1.2.0")
        sys.exit(SKIPPED)


def isolate() -> None:
    """Enters a network namespace without a route out, so call it before main(). Exits if that is impossible."""
    global IS_ISOLATED
    if why_not := redirected_gateway.enter_namespace():
        print("skipped: " + why_not)
        sys.exit(SKIPPED)
    IS_ISOLATED = True


def delete(node: data_node.DataNode, statement: str, database: str) -> None:
    """Repeats a refused delete, as the manual asks of a script. Any other error is raised at once."""
    deadline = time.monotonic() + pc.patiently(60)
    while True:
        try:
            node.query(statement, database, timeout=pc.patiently(90))
            return
        except data_node.RequestError as error:
            if not error.message.startswith("nothing was deleted") or time.monotonic() > deadline:
                raise
        time.sleep(0.5)


def main() -> None:
    parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
    parser.add_argument("--nodes", choices=("fake", "real"), default="fake")
    options, sys.argv[1:] = parser.parse_known_args()
    # A scenario has its own authorities. Each command would parse the caller's too, within its time to connect.
    for name in ("SSL_CERT_FILE", "SSL_CERT_DIR"):
        os.environ.pop(name, None)
    if options.nodes == "real":
        use_real_nodes()
    harness.main()

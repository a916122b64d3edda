# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Steps shared by the scenarios in which a meta server is unhealthy."""
import json
import time
from collections.abc import Iterable, Sequence

import scenario
from scenario import data_node, harness, pc

#: The limits that the manual promises, in seconds.
WORKS_AGAIN = pc.Exactly(10)
QUERIES_AGAIN = pc.Exactly(20)

AS_DATA_NODE = {"User-Agent": "InfluxDB Meta Client"}


def order_at(server: pc.Node) -> list[str]:
    """The meta servers in the order in which data nodes receive them."""
    return [meta["Addr"] for meta in harness.state_of(server)["MetaNodes"]]


def set_meta_servers(node: data_node.DataNode, addresses: Iterable[str]) -> None:
    """Writes client.json of a stopped node."""
    with open(node.client_file, "w", encoding="utf-8") as file:
        json.dump({"MetaServers": list(addresses)}, file)


def prepare(cluster: scenario.Cluster) -> None:
    """Creates the database "db" with a continuous query, and waits until the query runs."""
    cluster.create_database("db", copies=max(len(cluster.data), 2))
    cluster.data[0].create_continuous_query("db")
    await_queries(cluster.data, time.monotonic(), QUERIES_AGAIN, "at the start")


def lead_from(cluster: scenario.Cluster, server: pc.Node) -> None:
    if cluster.leader() is not server:
        cluster.must("transfer-leader", server.http)
    pc.wait_for(f"{server.name} leads", lambda: cluster.leader() is server)


def _report(what: str, began: float, limit: float) -> None:
    took = time.monotonic() - began
    print(f"{what}: {took:.1f} s", flush=True)
    if took > limit:
        raise pc.ClusterError(f"{what}: took {took:.1f} s, and the limit is {limit} s")


def await_work(nodes: Sequence[data_node.DataNode], began: float, limit: float, label: str) -> None:
    """Creates a database and a shard group through a data node; every node must know the database in time."""
    nodes[0].query(f'CREATE DATABASE "{label}" WITH DURATION INF REPLICATION 1 SHARD DURATION 1d NAME "rp"',
                   timeout=limit)
    for node in nodes:
        pc.wait_for(f"{node.name} knows {label}", lambda node=node: label in node.databases(), limit, 0.05)
    nodes[0].write(label, data_node.points(1, scenario.START), timeout=limit)
    _report(f"data nodes work ({label})", began, limit)


def await_queries(nodes: Sequence[data_node.DataNode], began: float, limit: float, label: str) -> None:
    if not data_node.continuous_query_runners(nodes, began + limit - time.monotonic()):
        raise pc.ClusterError(f"no continuous query ran within {limit} s ({label})")
    _report(f"continuous queries run ({label})", began, limit)


def await_new_first(cluster: scenario.Cluster, began: float, label: str) -> None:
    """Waits until the data nodes prefer another server than the cluster's first, and run queries through it."""
    for node in cluster.data:
        pc.wait_for(f"{node.name} has a new first server",
                    lambda node=node: node.meta_servers()[0] != cluster.nodes[0].http, QUERIES_AGAIN, 0.05)
    await_queries(cluster.data, began, QUERIES_AGAIN, label)

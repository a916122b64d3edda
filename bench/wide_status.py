# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The CPU time that `status` and the review of the copies cost the leader. Relays pad the nodes' listings."""
import contextlib
import json
import pathlib
import select
import socket
import socketserver
import statistics
import struct
import threading
import time
from collections.abc import Iterable, Iterator

import scenario
import wide_kit
from move_rig import process_path

import data_node  # isort: skip
import process_cluster as pc  # isort: skip
import shard_rpc  # isort: skip

NODES = 4
REQUESTS = 7
ROUNDS = 6
HOUR = scenario.DAY // 24
#: On a new connection, and on one that was used before.
LISTING_REQUESTS = (bytes([2, shard_rpc.LIST_SHARDS]), bytes([shard_rpc.LIST_SHARDS]))


def cpu_ms(server: pc.Node, *names: str) -> float:
    """Of the threads that run now, or of those with these names. The server's pools keep their threads."""
    return sum(int((task / "schedstat").read_text().split()[0])
               for task in pathlib.Path(process_path(server, "task")).iterdir()
               if not names or (task / "comm").read_text().rstrip("-0123456789\n") in names) / 1e6


class PaddedPort(socketserver.ThreadingTCPServer):
    """Relays a node's TCP port, and adds shards to its listings."""

    daemon_threads = True

    def __init__(self, node: data_node.DataNode, shards: Iterable[int]) -> None:
        super().__init__((pc.LOOPBACK, 0), socketserver.BaseRequestHandler)
        self.node, self.address, self.pings = node, f"{pc.LOOPBACK}:{self.server_address[1]}", 0
        entry = json.dumps({"id": 0, "state": "cold", "last-modified": "2023-11-14T00:00:00Z", "size": 10**6})
        self.padding = "".join(f',"{shard}":{entry}' for shard in shards).encode()

    def finish_request(self, request: object, client_address: object) -> None:
        assert isinstance(request, socket.socket)
        port = int(self.node.tcp.rsplit(":", 1)[1])
        with contextlib.suppress(OSError), socket.create_connection((pc.LOOPBACK, port)) as node:
            while data := (source := select.select([request, node], [], [])[0][0]).recv(1 << 16):
                (node if source is request else request).sendall(data)
                self.pings += data.startswith(b"GET /status")
                if source is request and data in LISTING_REQUESTS:
                    kind, length = struct.unpack(">Bq", node.recv(9, socket.MSG_WAITALL))
                    listing = dict(shard_rpc.decode(node.recv(length, socket.MSG_WAITALL)))[1]
                    message = shard_rpc.encode((1, listing.rstrip()[:-1] + self.padding + b"}"))
                    request.sendall(struct.pack(">Bq", kind, len(message)) + message)


@contextlib.contextmanager
def padded_cluster(copies: int) -> Iterator[tuple[pc.Node, PaddedPort]]:
    """Each shard has two owners. They have no files to compare, so verification is off."""
    with wide_kit.one_server(verify_interval="0s").form().spread() as cluster, contextlib.ExitStack() as stack:
        nodes = cluster.join_data(NODES, data_node.Settings(continuous_query_interval="1h"))
        cluster.create_database("db", 2, "1h")
        cluster.let_the_leader_see()
        state, shards, pairs = cluster.metadata(), range(1, copies // 2 + 1), NODES // 2
        for number, (node, entry) in enumerate(zip(nodes, state["DataNodes"], strict=True)):
            port = stack.enter_context(PaddedPort(node, shards[number % pairs::pairs]))
            threading.Thread(target=port.serve_forever, daemon=True).start()
            stack.callback(port.shutdown)
            entry["TCPAddr"] = port.address
        owners = [{"NodeID": entry["ID"]} for entry in state["DataNodes"]]
        state["Databases"][0]["RetentionPolicies"][0]["ShardGroups"] = [
            {"ID": first, "StartTime": first * HOUR, "EndTime": (first + 1) * HOUR, "DeletedAt": 0,
             "Shards": [{"ID": first + at, "Owners": owners[at::pairs]} for at in range(pairs)]}
            for first in shards[::pairs]]
        state.update(Term=0, MaxShardGroupID=len(shards), MaxShardID=len(shards))
        cluster.write_command("SetData", Data=state)
        yield cluster.nodes[0], port


def with_copies(copies: int) -> dict[str, float]:
    with padded_cluster(copies) as (server, port):
        def status_ms() -> float:
            threads = ("data-request", "census-call", "http")
            before = cpu_ms(server, *threads)
            found = server.get_json("/cluster-status", timeout=60)
            if sum(node["bytes"] for node in found["data_nodes"]) != copies * 10**6:
                raise ValueError(f"the listings are not padded: {found['data_nodes']}")
            return cpu_ms(server, *threads) - before

        def await_rounds(count: int) -> None:
            last = port.pings + count
            pc.wait_for("the census's rounds", lambda: port.pings >= last, 300)

        before = cpu_ms(server, "verify", "raft", "raft-worker")
        costs = {"status, before the copies are recorded": pc.wait_for("the listings", status_ms, 60)}
        applied = None
        while applied != (applied := server.state()["applied"]):
            costs["recording the copies"] = cpu_ms(server, "verify", "raft", "raft-worker") - before
            time.sleep(12)  # The verifier pauses for at most 10 s.
        costs["status"] = statistics.median(status_ms() for _ in range(REQUESTS))
        await_rounds(1)
        before = cpu_ms(server, "census")
        await_rounds(ROUNDS)
        costs["a review of the copies"] = (cpu_ms(server, "census") - before) / ROUNDS
    print(f"{copies} copies, in CPU seconds:", "; ".join(f"{name} {ms / 1000:.3f}" for name, ms in costs.items()))
    return {f"{name}: ms of CPU per 1,000 copies": 1000 * ms / copies for name, ms in costs.items()}

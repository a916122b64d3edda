# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Measures what the leader asks of the data nodes. wide_test.py and `./dev bench wide` share it."""
import contextlib
import http.server
import json
import threading
import time
from collections.abc import Iterator, Sequence

import scenario
from scenario import DAY, START, data_node, harness, pc
from status_kit import wait_verified

#: What a real node's /debug/vars has for each shard.
BYTES_PER_SHARD = 3000
_FIRST_INVENTED_SHARD = 10**9


def invented_shards(count: int, size: int = BYTES_PER_SHARD) -> bytes:
    """Entries for /debug/vars, of shards that no metadata has."""
    names = ("shard", "tsm1_engine", "tsm1_cache", "tsm1_filestore", "tsm1_wal") if size else ("tsm1_wal",)
    tags = '"path":"%s",' % ("x" * max(0, size // len(names) - 110))
    return "".join(f',\n"{name}:{shard}": {{"name":"{name}","tags":{{{tags}"id":"{shard}"}},"values":{{"writeOk":0}}}}'
                   for shard in range(_FIRST_INVENTED_SHARD, _FIRST_INVENTED_SHARD + count) for name in names).encode()


class Relay:
    """Stands between the meta servers and a node's /debug/vars. It counts the reads, and can delay and pad them."""

    def __init__(self, node: data_node.DataNode) -> None:
        self.node, self.delay, self.padding = node, 0.0, b""
        self.reads, self.bytes, self.seconds = 0, 0, 0.0
        relay = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                with contextlib.suppress(OSError):
                    relay.respond(self)

            def log_message(self, *_: object) -> None:
                pass

        self.server = http.server.ThreadingHTTPServer((pc.LOOPBACK, 0), Handler)
        self.address = f"{pc.LOOPBACK}:{self.server.server_port}"

    def respond(self, handler: http.server.BaseHTTPRequestHandler) -> None:
        began = time.monotonic()
        status, body = self.node.request("GET", handler.path)
        parts = (body.rstrip().removesuffix(b"\n}"), self.padding, b"\n}\n")
        self.reads += 1
        self.bytes += sum(map(len, parts))
        time.sleep(self.delay)
        handler.send_response(status)
        handler.send_header("Content-Length", str(sum(map(len, parts))))
        handler.end_headers()
        for part in parts:
            handler.wfile.write(part)
        self.seconds += time.monotonic() - began


@contextlib.contextmanager
def relays(cluster: scenario.Cluster, nodes: Sequence[data_node.DataNode]) -> Iterator[list[Relay]]:
    """Registers a relay as each node's HTTP address."""
    made = [Relay(node) for node in nodes]
    ids = {entry["TCPAddr"]: entry["ID"] for entry in cluster.metadata()["DataNodes"]}
    try:
        for relay in made:
            threading.Thread(target=relay.server.serve_forever, args=(2,), daemon=True).start()
            cluster.write_command("UpdateDataNode", ID=ids[relay.node.tcp], HTTPAddr=relay.address,
                                  TCPAddr=relay.node.tcp)
        yield made
    finally:
        stoppers = [threading.Thread(target=relay.server.shutdown) for relay in made]
        for stopper in stoppers:
            stopper.start()
        for stopper, relay in zip(stoppers, made, strict=True):
            stopper.join()
            relay.server.server_close()


def write_days(cluster: scenario.Cluster, database: str, days: int) -> None:
    """Each day gets a shard group, with points in each of its shards."""
    for day in range(days):
        lines = [f"m,host=h{host} v=1 {START + day * DAY}" for host in range(4 * len(cluster.data))]
        cluster.data[0].write(database, lines, consistency="all")


def seconds_to_verify(cluster: scenario.Cluster) -> float:
    """Restarts the only server with verification on, and waits until it has verified every shard."""
    (server,) = cluster.nodes
    server.stop()
    server.environment["INFLUXDB_SHARDS_VERIFY_INTERVAL"] = "1s"
    began = time.monotonic()
    server.start()

    def is_verified() -> bool:
        samples = metrics(cluster)
        return samples['almanac_shards_compared{result="verified"}'] == samples["almanac_shards_replicated"] > 0
    pc.wait_for("every shard is verified", is_verified, 300, 0.3)
    seconds = time.monotonic() - began
    wait_verified(cluster, 60)
    return seconds


def change_metadata(cluster: scenario.Cluster, seconds: int) -> None:
    """One change a second, which concerns no data node."""
    for _ in range(seconds):
        cluster.write_command("CreateDatabase", Name=f"unused{time.monotonic_ns()}")
        time.sleep(1)


def run_job(cluster: scenario.Cluster, *words: str, seconds: float = 900) -> int:
    """Returns the number of its tasks."""
    job, leader = json.loads(cluster.must(*words, "-y", "-o", "json"))["job"], cluster.leader()
    pc.wait_for("the job ends", lambda: leader.get_json(f"/jobs?id={job}&limit=1")["finished"], seconds, 0.5)
    state = leader.get_json(f"/jobs?id={job}")
    assert {task["result"] for task in state["tasks"]} == {"done"}, state
    return int(state["shards"])


def metrics(cluster: scenario.Cluster) -> dict[str, float]:
    _, _, body = pc.request(cluster.leader().http, "GET", "/metrics")
    samples = (line.rsplit(" ", 1) for line in body.decode().splitlines() if line.startswith("almanac_"))
    return {"almanac_shards_replicated": 0, 'almanac_shards_compared{result="verified"}': 0,
            **{name: float(value) for name, value in samples}}


def one_server(**shards_keys: str) -> scenario.Cluster:
    """The keys are those of [shards], with underscores."""
    cluster = scenario.Cluster(size=1)
    cluster.nodes[0].environment.update({f"INFLUXDB_SHARDS_{key.upper()}": value for key, value in shards_keys.items()})
    return cluster


def use_programs(bin_dir: str) -> None:
    """For a caller that is no scenario."""
    harness.BIN = bin_dir

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Three servers on loopback with default settings, of each system that compare_bench.py measures."""
import abc
import http.client
import json
import os
import subprocess
import sys
import time

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path[:0] = [os.path.join(ROOT, "scripts", "lib"), os.path.join(ROOT, "tests", "conformance", "bin")]

import process_cluster as pc  # noqa: E402
import stalls_state  # noqa: E402
import wire  # type: ignore[import]  # noqa: E402

SERVERS = range(3)


class System(abc.ABC):
    protocol: str   # for `almanac-bench window`

    def __init__(self, name: str, program: str, directory: str) -> None:
        self.name, self.program, self.directory = name, program, directory
        self.http = [f"{pc.LOOPBACK}:{pc.free_port()}" for _ in SERVERS]
        self.raft = [f"{pc.LOOPBACK}:{pc.free_port()}" for _ in SERVERS]
        self.processes: dict[int, subprocess.Popen[bytes]] = {}
        os.makedirs(directory)

    @abc.abstractmethod
    def command(self, server: int) -> list[str]: ...

    @abc.abstractmethod
    def named_leader(self, server: int) -> int | None: ...

    @abc.abstractmethod
    def index(self, server: int) -> int:
        """Rises by one with each write."""

    @abc.abstractmethod
    def write_request(self) -> tuple[str, bytes]:
        """The path and the body of one write."""

    def start(self, server: int) -> None:
        with open(f"{self.directory}/{server}.log", "ab") as log:
            # Variables of the caller could override the settings, such as reporting-disabled.
            self.processes[server] = subprocess.Popen(self.command(server), stdout=log, stderr=log, env={"LANG": "C"})

    def form(self) -> None:
        for server in SERVERS:
            self.start(server)

    def kill(self, server: int) -> None:
        process = self.processes.pop(server)
        process.kill()
        process.wait()

    def close(self) -> None:
        for server in list(self.processes):
            self.kill(server)

    def leader(self) -> int:
        def agreed() -> set[int | None] | None:
            named = {self.named_leader(server) for server in SERVERS}
            return named if len(named) == 1 and None not in named else None
        return int(pc.wait_for(f"{self.name} has a leader", agreed, 60).pop())

    def write(self, server: int, timeout: float) -> bool:
        try:
            return bool(pc.request(self.http[server], "POST", *self.write_request(), timeout=timeout)[0] == 200)
        except (OSError, http.client.HTTPException):
            return False

    def cpu_ticks(self) -> int:
        ticks = 0
        for process in self.processes.values():
            with open(f"/proc/{process.pid}/stat", encoding="ascii") as stat:
                ticks += sum(map(int, stat.read().rpartition(")")[2].split()[11:13]))
        return ticks

    def settle(self) -> None:
        """Waits until followers, collectors and the page cache are done, so that the next system has the machine."""
        def is_idle() -> bool:
            before = self.cpu_ticks()
            time.sleep(0.1)
            return self.cpu_ticks() - before <= 2
        pc.wait_for(f"{self.name} is idle", is_idle, 60)
        os.sync()


class Meta(System):
    """Any influxd-meta: ours or the reference's."""
    protocol = "meta"

    def command(self, server: int) -> list[str]:
        path = f"{self.directory}/{server}.conf"
        with open(path, "w", encoding="utf-8") as file:
            file.write(f'reporting-disabled = true\nhostname = "{pc.LOOPBACK}"\n'
                       f'[admin]\nbind-address = "{pc.LOOPBACK}:0"\n'
                       f'[meta]\ndir = "{self.directory}/{server}"\n'
                       f'http-bind-address = "{self.http[server]}"\nbind-address = "{self.raft[server]}"\n')
        return [self.program, "run", "-config", path]

    def form(self) -> None:
        super().form()
        for address in self.http:
            def is_joined(address: str = address) -> bool:
                return bool(pc.request(self.http[0], "POST", f"/join?addr={address}", timeout=30)[0] == 200)
            pc.wait_for(f"{self.name} joins {address}", is_joined, 60, 0.1)
        self.execute(wire.encode_command(wire.command("CreateUser", Name="ann", Hash="h" * 60, Admin=False)))

    def execute(self, command: bytes) -> None:
        status, _, body = pc.request(self.http[self.leader()], "POST", "/execute", command, timeout=60)
        if status != 200 or wire.decode_response(body).get("Error"):
            raise pc.ClusterError(f"{self.name} rejected a command: {status} {body[:200]!r}")

    def metadata(self, server: int) -> bytes:
        return bytes(pc.request(self.http[server], "GET", "/?index=0", timeout=60)[2])

    def fill(self, groups: int) -> None:
        """Adds shard groups of one shard. Their owners are not in the metadata, so no server calls a data node."""
        data = self.metadata(self.leader()) + stalls_state.databases(1, groups, [100, 101])
        self.execute(stalls_state.set_data_command(data))

    def named_leader(self, server: int) -> int | None:
        address = json.loads(pc.request(self.http[server], "GET", "/status")[2])["leader"]
        return self.raft.index(address) if address else None

    def index(self, server: int) -> int:
        data = self.metadata(server)
        _, behind_term = wire.read_varint(data, 1)
        return int(wire.read_varint(data, behind_term + 1)[0])

    def write_request(self) -> tuple[str, bytes]:
        return "/execute", wire.encode_command(wire.command("SetAdminPrivilege", Username="ann", Admin=True))


class Etcd(System):
    protocol = "etcd"

    def command(self, server: int) -> list[str]:
        client, peer = f"http://{self.http[server]}", f"http://{self.raft[server]}"
        return [self.program, "--name", f"s{server}", "--data-dir", f"{self.directory}/{server}",
                "--listen-client-urls", client, "--advertise-client-urls", client,
                "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
                "--initial-cluster", ",".join(f"s{each}=http://{self.raft[each]}" for each in SERVERS)]

    def status(self, server: int) -> dict[str, str]:
        status = json.loads(pc.request(self.http[server], "POST", "/v3/maintenance/status", b"{}")[2])
        return {**status.get("header", {}), "leader": status.get("leader", "")}

    def named_leader(self, server: int) -> int | None:
        leader = self.status(server)["leader"]
        return next((each for each in SERVERS if self.status(each).get("member_id") == leader), None)

    def index(self, server: int) -> int:
        return int(self.status(server)["revision"])

    def write_request(self) -> tuple[str, bytes]:
        return "/v3/kv/put", b'{"key": "a2V5", "value": "MQ=="}'

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Links with a delay and a rate limit between the places of a `network.Network`.

Not every kernel has netem, so a process carries the packets between TUN devices. TCP runs from end to end, so
handshakes and slow start take their real time. Places of one site, and the test's own process, use the bridge directly.
"""
import collections
import dataclasses
import fcntl
import heapq
import itertools
import math
import multiprocessing
import multiprocessing.connection
import os
import select
import socket
import struct
import subprocess
import sys
import time
from collections.abc import Sequence
from pathlib import Path

import network

_TUNSETIFF, _TUNSETOFFLOAD = 0x400454CA, 0x400454D0
#: IFF_TUN, IFF_NO_PI and IFF_VNET_HDR.
_DEVICE_FLAGS = 0x0001 | 0x1000 | 0x4000
#: TUN_F_CSUM and TUN_F_TSO4. Packets then have up to 64 KB, which makes Python fast enough.
_OFFLOADS = 0x01 | 0x02
#: Each packet has a virtio header before its IPv4 header.
_PREFIX_BYTES = 10
_DESTINATION = slice(_PREFIX_BYTES + 16, _PREFIX_BYTES + 20)
#: A link drops a packet that would wait longer than this.
_QUEUE_SECONDS = 0.2

_RECEIVER = """import socket
with socket.create_server(("", 7)) as server:
    print(flush=True)
    while True:
        with server.accept()[0] as connection:
            while connection.recv(1 << 20):
                pass
"""
_SENDER = """import socket, sys, time
def send(size):
    began = time.monotonic()
    with socket.create_connection((sys.argv[1], 7), 3) as connection:
        connected = time.monotonic()
        connection.settimeout(60)
        connection.sendall(bytes(size))
        connection.shutdown(socket.SHUT_WR)
        connection.recv(1)
    return connected - began, size * 8e-6 / (time.monotonic() - connected)
try:
    print(1000 * min(send(0)[0] for _ in range(5)), send(int(sys.argv[2]))[1])
except TimeoutError:
    pass
"""

Pair = frozenset[str]


@dataclasses.dataclass(frozen=True)
class Link:
    round_trip_ms: float = 0
    #: In each direction.
    megabits: float = math.inf


def _carry(control: multiprocessing.connection.Connection, devices: dict[bytes, int], sites: dict[int, str]) -> None:
    """Each message on `control` replaces the links, and is answered with the bytes that each has carried."""
    links: dict[Pair, Link] = {}
    carried: collections.Counter[Pair] = collections.Counter()
    busy_until: dict[tuple[str, str], float] = {}
    flying: list[tuple[float, int, int, bytes]] = []
    order = itertools.count()
    while True:
        wait = max(0, flying[0][0] - time.monotonic()) if flying else None
        for source in select.select([control.fileno(), *sites], [], [], wait)[0]:
            if source == control.fileno():
                links = control.recv()
                control.send(carried)
                continue
            packet, now = os.read(source, 1 << 17), time.monotonic()
            if packet[_PREFIX_BYTES] >> 4 != 4 or (target := devices.get(packet[_DESTINATION])) is None:
                continue
            way = sites[source], sites[target]
            begins = max(now, busy_until.get(way, 0))
            if (link := links.get(Pair(way))) and begins - now < _QUEUE_SECONDS:
                size = len(packet) - _PREFIX_BYTES
                carried[Pair(way)] += size
                busy_until[way] = begins + size * 8e-6 / link.megabits
                heapq.heappush(flying, (busy_until[way] + link.round_trip_ms / 2000, next(order), target, packet))
        while flying and flying[0][0] <= time.monotonic():
            os.write(*heapq.heappop(flying)[2:])


class Sites(network.Network):
    """Place n is at `sites[n]`. Each pair of sites has one link, at first without delay or limit."""

    def __init__(self, sites: Sequence[str]) -> None:
        super().__init__(len(sites))
        self.sites = sites
        self._links = {Pair(pair): Link() for pair in itertools.combinations(set(sites), 2)}
        self._severed: set[Pair] = set()
        self._carrier: multiprocessing.process.BaseProcess | None = None

    def __enter__(self) -> "Sites":
        super().__enter__()
        devices = {socket.inet_aton(self.address(at)): self._add_device(at) for at in range(self.size)}
        self._control, remote = multiprocessing.Pipe()

        def carry() -> None:
            self._control.close()  # So that this process ends with its parent.
            os.nice(-10)  # Busy cores must not add to the delay.
            _carry(remote, devices, dict(zip(devices.values(), self.sites, strict=True)))
        self._carrier = multiprocessing.get_context("fork").Process(target=carry, daemon=True)
        self._carrier.start()
        remote.close()
        for device in devices.values():
            os.close(device)
        self._update()
        return self

    def __exit__(self, *_: object) -> None:
        if self._carrier is not None:
            self._carrier.kill()
            self._carrier.join()
            self._control.close()
        super().__exit__()

    def _add_device(self, at: int) -> int:
        device = os.open("/dev/net/tun", os.O_RDWR)
        fcntl.ioctl(device, _TUNSETIFF, struct.pack("16sH22x", b"far0", _DEVICE_FLAGS))
        fcntl.ioctl(device, _TUNSETOFFLOAD, _OFFLOADS)
        network.run("ip", "link", "set", "far0", "netns", str(self.holders[at].pid))
        # CUBIC is Debian's default, whatever this machine uses.
        routes = [f"route add {self.address(other)} dev far0 src {self.address(at)} congctl cubic"
                  for other in range(self.size) if self.sites[other] != self.sites[at]]
        subprocess.run([*self.prefix(at), "ip", "-batch", "-"], text=True, check=True, timeout=60,
                       input="\n".join(["link set far0 txqueuelen 10000 up", *routes, ""]))
        return device

    def _update(self) -> collections.Counter[Pair]:
        self._control.send({pair: link for pair, link in self._links.items() if pair not in self._severed})
        return collections.Counter(self._control.recv())

    def shape(self, one: str, other: str, link: Link) -> None:
        self._links[Pair((one, other))] = link
        self._update()

    def sever(self, *sites: str) -> None:
        """Silently drops the packets on all links of one site, or on the link between two, until heal()."""
        self._severed |= {pair for pair in self._links if pair.issuperset(sites)}
        self._update()

    def heal(self) -> None:
        super().heal()
        self._severed.clear()
        self._update()

    def bytes_carried(self, *sites: str) -> int:
        """In both directions, on all links of one site, or on the link between two."""
        return sum(size for pair, size in self._update().items() if pair.issuperset(sites))

    def connections_opened(self, at: int) -> int:
        lines = Path(f"/proc/{self.holders[at].pid}/net/snmp").read_text().splitlines()
        names, values = (line.split() for line in lines if line.startswith("Tcp:"))
        return int(values[names.index("ActiveOpens")])

    def measure(self, source: int, target: int, size: int = 10_000_000) -> Link | None:
        """The quickest of five TCP handshakes, and the rate of one transfer. None if no connection is made."""
        with subprocess.Popen([*self.prefix(target), sys.executable, "-c", _RECEIVER], stdout=subprocess.PIPE) as sink:
            try:
                assert sink.stdout is not None
                sink.stdout.readline()
                figures = subprocess.check_output(
                    [*self.prefix(source), sys.executable, "-c", _SENDER, self.address(target), str(size)], timeout=120)
            finally:
                sink.kill()
        return Link(*map(float, figures.split())) if figures else None

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The time lapse: clients and flushes that make real data nodes compact a shard twice during each read of it."""
import base64
import contextlib
import os
import random
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor

import data_node

#: At this merge-read-rate, one read of the old files takes two cycles.
READ_RATE = 15_000_000
OLD_BYTES = 450_000_000
CYCLE_SECONDS = 15
#: A node compacts this many flushes into one file.
FLUSHES = 8
STRINGS, STRING_BYTES = 2000, 9000
MEASUREMENT = "lapse"


def strings(series: str, start: int) -> list[str]:
    """18 MB that do not compress."""
    generator = random.Random(start)
    return [f'{series} v="{base64.b64encode(generator.randbytes(STRING_BYTES * 3 // 4)).decode()}" {start + n}'
            for n in range(STRINGS)]


def exempt_from_compactions(directory: str) -> None:
    """Puts the files of a stopped node's shard into one generation with high sequence numbers, in the same order."""
    names = sorted(name for name in os.listdir(directory) if name.endswith(".tsm"))
    for position, name in enumerate(names):
        os.rename(os.path.join(directory, name), os.path.join(directory, f"{1:09}-{100 + position:09}.tsm"))


class Lapse(contextlib.AbstractContextManager["Lapse"]):
    """Writes through `node` in the background, from the time `start` on. `owners` returns those that are running."""

    def __init__(self, node: data_node.DataNode, database: str, shard: int, start: int,
                 owners: Callable[[], Sequence[data_node.DataNode]]) -> None:
        self._node, self._database, self._shard, self._start, self._owners = node, database, shard, start, owners
        self._has_ended = threading.Event()
        self._pool = ThreadPoolExecutor(1)
        #: The acknowledged points of MEASUREMENT, and their size as line protocol.
        self.points = self.written_bytes = 0
        #: The bytes that the data nodes have received from this client, directly or through `node`.
        self.received_bytes = 0

    def __enter__(self) -> "Lapse":
        self._work = self._pool.submit(self._run)
        return self

    def __exit__(self, *_: object) -> None:
        self._has_ended.set()
        self._pool.shutdown()
        self._work.result()

    def _run(self) -> None:
        began, step = time.monotonic(), 0
        while not self._has_ended.wait(began + step * CYCLE_SECONDS / FLUSHES - time.monotonic()):
            step += 1
            when = self._start + self.points
            self._write(strings(MEASUREMENT, when) if step % FLUSHES == 4 else [f'{MEASUREMENT} v="{step}" {when}'])

    def _write(self, lines: list[str]) -> None:
        """The replicas flush different points: `node` flushes after each write, and the others before it."""
        others = [owner for owner in self._owners() if owner is not self._node]
        for owner in others:
            with contextlib.suppress(OSError):  # The owner may just have died.
                owner.backup_shard(self._shard, since=2**62)
        self._node.write(self._database, lines, timeout=120)
        self._node.backup_shard(self._shard, since=2**62)
        size = sum(map(len, lines))
        self.points += len(lines)
        self.written_bytes += size
        self.received_bytes += size * (1 + len(others))

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Continuous writes of numbered points, with a record of those that a data node acknowledged."""
import contextlib
import http.client
import itertools
import json
import random
import signal
import subprocess
import threading
import time
from collections.abc import Mapping, Sequence

import data_node
import process_cluster as pc
import tsm_files

DAY = 86400 * 10**9
SERIES = 16
BATCH = 10
#: The digits of a time below this hold the point's number, so that no two points collide.
NUMBERS_MAX = 10**7


def _other_fields(number: int) -> dict[bytes, tsm_files.Value]:
    return {b"usage": number % 97 / 7, b"up": number % 3 > 0, b"state": b"running %d" % (number % 5)}


def _line(number: int, when: int, version: int) -> str:
    others = ",".join(f"{name.decode()}={json.dumps(value.decode() if isinstance(value, bytes) else value)}"
                      for name, value in _other_fields(number).items())
    return f"load,s={number % SERIES} v={10 * number + version}i,{others} {when}"


def versions_in(copy: Mapping[tsm_files.Place, tsm_files.Value]) -> dict[int, int]:
    """The version of each numbered point that has all its fields in the result of DataNode.read_shard()."""
    return dict(divmod(int(value), 10) for (series, field, when), value in copy.items()
                if series.startswith(b"load,") and field == b"v"
                and all(copy.get((series, name, when)) == other
                        for name, other in _other_fields(int(value) // 10).items()))


class Load:
    """One writer thread for each node. A writer continues after errors, so nodes may be killed under it.

    Point n has v = 10n + version in the measurement `load`, and a float, a boolean and a string. Every second point
    is up to `late` nanoseconds old. With `overwrite`, a tenth of the points later get version 2.
    """

    def __init__(self, nodes: Sequence[data_node.DataNode], database: str, late: int = DAY, overwrite: bool = False,
                 pause: float = 0.05, levels: Sequence[str] = ("one", "any")) -> None:
        self.database, self.late, self.overwrite, self.pause = database, late, overwrite, pause
        self.levels = levels
        #: The newest acknowledged version of each point, by number.
        self.acknowledged: dict[int, int] = {}
        self._last_batches: dict[subprocess.Popen[bytes] | None, list[int]] = {}
        self._numbers = itertools.count(1)
        self._stopped = threading.Event()
        self._threads = [threading.Thread(target=self._run, args=(node,), daemon=True) for node in nodes]

    def __enter__(self) -> "Load":
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def stop(self) -> None:
        self._stopped.set()
        for thread in self._threads:
            thread.join()

    def wait_for(self, more: int, seconds: float = 60) -> None:
        """Waits until `more` further points are acknowledged."""
        goal = len(self.acknowledged) + more
        pc.wait_for(f"{more} more points are acknowledged", lambda: len(self.acknowledged) >= goal, seconds, 0.02)

    def interrupted(self) -> set[int]:
        """The points of the last write that each killed process acknowledged.

        At the levels `one` and `any`, a node responds before the other owners have the points, and before it queues
        them for handoff. If it is killed then, only one owner ever gets them.
        """
        return {number for process, batch in self._last_batches.copy().items()
                if process is not None and process.poll() == -signal.SIGKILL for number in batch}

    def _next_point(self) -> tuple[int, int, int]:
        number = next(self._numbers)
        age = number % 2 * random.randint(0, self.late)
        return number, (time.time_ns() - age) // NUMBERS_MAX * NUMBERS_MAX + number, 1

    def _run(self, node: data_node.DataNode) -> None:
        earlier: list[tuple[int, int, int]] = []
        levels = itertools.cycle(self.levels)
        while not self._stopped.wait(self.pause):
            batch = [self._next_point() for _ in range(BATCH)]
            if self.overwrite and len(earlier) > 20:
                batch.append((*earlier.pop(random.randrange(10))[:2], 2))
            lines = [_line(*point) for point in batch]
            with contextlib.suppress(OSError, http.client.HTTPException, data_node.RequestError):
                process, level = node.process, next(levels)
                node.write(self.database, lines, consistency=level)
                self._last_batches[process] = [] if level == "all" else [number for number, _, _ in batch]
                self.acknowledged.update((number, version) for number, _, version in batch)
                earlier.append(batch[0])

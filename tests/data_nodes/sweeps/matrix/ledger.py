# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The points that data nodes have acknowledged or deleted, and how to look for them."""
import http.client
import itertools
import time
from collections.abc import Iterable

from job_kit import Node
from scenario import DAY, data_node

ERRORS = (OSError, http.client.HTTPException, data_node.RequestError)
SHARD_DURATION = "52w"
#: The age of each measurement that is written once. Each lies in one shard, and the last one in the current shard.
AGES = {"oldest": 800 * DAY, "older": 400 * DAY, "recent": 0}
#: The clients write this measurement to the current shard.
LIVE = "live"
DELETED = "deleted"

#: A measurement and a time.
Point = tuple[str, int]


def count(node: Node, database: str, measurement: str, timeout: float = 12) -> int:
    return node.count(database, measurement, timeout=timeout)


def points_in(values: Iterable[tuple[bytes, bytes, int]]) -> set[Point]:
    return {(series.split(b",")[0].decode(), when) for series, _, when in values}


class Ledger:
    """The record of one database. Threads may share it."""

    def __init__(self, database: str) -> None:
        self.database = database
        #: The measurements that must have no points.
        self.deleted: set[str] = set()
        self._acknowledged: dict[Point, int] = {}
        self._numbers = itertools.count()
        self._first_kept = 0

    def write(self, node: Node, measurement: str, size: int, consistency: str = "one", age: int = 0) -> None:
        now = time.time_ns() - age
        # The last digits of a time hold the point's number, so that no two points collide.
        batch = {(measurement, now // 10**6 * 10**6 + number): number
                 for number in itertools.islice(self._numbers, size)}
        node.write(self.database, [f"{measurement},s={number % 4} v=1 {when}" for (_, when), number in batch.items()],
                   consistency=consistency, timeout=12)
        self._acknowledged.update(batch)

    def drop(self, node: Node, measurement: str) -> set[Point]:
        """Returns the points that the measurement had."""
        points = self.points(measurement)
        node.query(f'DROP MEASUREMENT "{measurement}"', self.database)
        for point in points:
            del self._acknowledged[point]
        return points

    def give_up(self) -> None:
        """The only copy of every point so far has been destroyed, or replaced by an older one."""
        self._first_kept = next(self._numbers)
        self.deleted.clear()

    @property
    def is_whole(self) -> bool:
        return self._first_kept == 0

    def points(self, measurement: str = "") -> set[Point]:
        return {point for point, number in self._acknowledged.copy().items()
                if number >= self._first_kept and measurement in ("", point[0])}

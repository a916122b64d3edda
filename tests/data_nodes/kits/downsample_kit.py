# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A continuous query that counts current points, and a check of its results. Only real nodes compute them."""
import time
from collections.abc import Callable, Sequence

INTERVAL = 5 * 10**9
SELECT = "SELECT count(v) INTO db.{policy}.counts FROM db.{policy}.live {where}GROUP BY time(5s)"


def create_statement(policy: str) -> str:
    return f"CREATE CONTINUOUS QUERY counts ON db BEGIN {SELECT.format(policy=policy, where='')} END"


def line() -> str:
    """The point's time is 3 s ahead, so that a slow write still arrives before its interval ends."""
    return f"live v=1i {time.time_ns() + 3 * 10**9}"


def next_boundary() -> int:
    return (time.time_ns() // INTERVAL + 1) * INTERVAL


def bad_intervals(rows: Callable[[str], Sequence[Sequence[int]]], start: int, end: int) -> dict[int, tuple[int, int]]:
    """By interval number: the stored count and the right one, where they differ. `rows` runs a statement."""
    span = f"WHERE time >= {start} AND time < {end}"
    right = {at: count for at, count in rows(f"SELECT count(v) FROM live {span} GROUP BY time(5s)")}
    stored = {at: count for at, count in rows(f"SELECT count FROM counts {span}")}
    assert len(right) == (end - start) // INTERVAL and any(right.values()), right
    return {number: (stored.get(at, 0), count) for number, (at, count) in enumerate(right.items())
            if stored.get(at, 0) != count}

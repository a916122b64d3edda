# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The checks of points that every cell shares. Each returns what is wrong, or an empty text."""
import contextlib
import time
from collections.abc import Callable, Collection

from job_kit import Node

from matrix import ledger
from matrix.ledger import Point
from matrix.world import World

#: The time for handoff that is already on its way.
SETTLING = 25


def require(world: World, rule: str, check: Callable[[], str], seconds: float = SETTLING) -> None:
    """Records a breach of `rule` unless the check passes within `seconds`."""
    deadline = time.monotonic() + seconds
    while True:
        try:
            problem = check()
        except ledger.ERRORS as error:
            problem = repr(error)
        if not problem:
            return
        if time.monotonic() >= deadline:
            return world.breach(rule, problem)
        time.sleep(1)


def unreadable(world: World, when: str) -> Callable[[], str]:
    """Some running node must find the points of each measurement. A database that the fault has exposed is excused."""
    wanted = {(name, measurement): len(book.points(measurement)) for name, book in world.ledgers.items()
              for measurement in (*ledger.AGES, ledger.LIVE) if name not in world.exposed}

    def check() -> str:
        nodes = world.usable()
        for (name, measurement), size in wanted.items():
            best = 0
            # An owner reads its own copies, so it does not wait for a node that hangs.
            for node in sorted(nodes, key=lambda node, name=name: world.database_of(node) != name):
                with contextlib.suppress(*ledger.ERRORS):
                    best = best if best >= size else max(best, ledger.count(node, name, measurement, timeout=5))
            if best < size:
                return f"{when}, at most {best} of {size} points of {name}.{measurement} are readable"
        return ""
    return check


def copies_of(world: World, database: str) -> dict[int, dict[Node, set[Point]]]:
    """The points in the files of each owner that can be read, by shard."""
    usable = world.usable()
    return {shard: {node: ledger.points_in(node.read_shard(database, shard)) for node in owners if node in usable}
            for shard, owners in world.cluster.shards(database).items()}


def incomplete(world: World, database: str, wanted: set[Point],
               only: Collection[tuple[int, Node]] | None = None) -> str:
    """Each copy, or each of `only`, must have those of the `wanted` points that another owner has."""
    for shard, copies in copies_of(world, database).items():
        in_shard = wanted & set().union(*copies.values())
        for node, points in copies.items():
            if (only is None or (shard, node) in only) and (lacking := in_shard - points):
                return f"{node.tcp} lacks {describe(lacking)} of shard {shard} of {database}"
    return ""


def lost_or_revived(world: World, database: str, is_given_up: bool) -> str:
    """The final check, without clients. If the operator has given up a copy, one copy of each point is enough."""
    book = world.ledgers[database]
    stored = set().union(*(points for copies in copies_of(world, database).values() for points in copies.values()))
    # docs/known_limits.md: an old copy is used if no owner is left on its current disk.
    has_only_old_copy = is_given_up and database in world.exposed & world.rolled_back
    if not has_only_old_copy and (revived := {point for point in stored if point[0] in book.deleted}):
        return f"{describe(revived)} of {database} have come back"
    if is_given_up and database in world.exposed:
        return ""
    if lost := book.points() - stored:
        return f"no owner has {describe(lost)} of {database}"
    if is_given_up:
        return ""
    if problem := incomplete(world, database, book.points()):
        return problem
    for node in world.usable():
        for measurement in (*ledger.AGES, ledger.LIVE):
            least, most = len(book.points(measurement)), sum(point[0] == measurement for point in stored)
            if not least <= (found := ledger.count(node, database, measurement)) <= most:
                return f"{node.tcp} counts {found} of {least} points of {database}.{measurement}"
    return ""


def describe(points: set[Point]) -> str:
    return f"{len(points)} points ({', '.join(sorted({measurement for measurement, _ in points}))})"

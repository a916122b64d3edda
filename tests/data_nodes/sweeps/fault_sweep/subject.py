# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The database of one case: the points that the client wrote and deleted, and what it observed afterwards."""
import dataclasses
import subprocess
from collections.abc import Iterable
from typing import NamedTuple

import disk_kit
from scenario import START, data_node

import tsm_files  # In scripts/lib/nodes, which `scenario` has put on the path.

from fault_sweep.cases import Case
from fault_sweep.injector import Watch

#: A point is a number, which is also its value and its time after START.
FILES = (range(0, 50), range(50, 100), range(100, 150))
UNFLUSHED = range(150, 190)
#: The other replica has missed these points, so the loss of the source's copy shows.
ONLY_ON_SOURCE = frozenset([*range(140, 150), *range(180, 190)])
#: Every series keeps points in that file. Otherwise the DELETE could deadlock the node.
DELETED = range(70, 80)
#: Written after the operation.
LATE = 200


class Problem(NamedTuple):
    #: lost, undeleted, incomplete, unwritable, failed, unfinished or hung.
    kind: str
    text: str
    points: frozenset[int] = frozenset()
    #: The node that lacks them; empty for an archive or the whole cluster.
    role: str = ""


def lines(numbers: Iterable[int]) -> list[str]:
    """The field is a float, because a query can drop results of other types. Each file has a series of its own."""
    return [f"m,s={n % 3 if n % 5 else f'own{n // 50}'} v={n} {START + n}" for n in numbers]


def numbers_in(values: dict[tsm_files.Place, tsm_files.Value]) -> set[int]:
    return {when - START for (_, _, when), value in values.items() if value == when - START}


@dataclasses.dataclass
class Subject:
    case: Case
    database: str
    #: The database that the operation must make whole. A restore creates another one.
    target: str
    shard: int = 0
    #: Acknowledged, and not deleted.
    points: set[int] = dataclasses.field(default_factory=set)
    deleted: set[int] = dataclasses.field(default_factory=set)
    failed_to_open: bool = False
    #: The points in the files that the node renamed to .tsm.bad at its start, before the operation.
    set_aside: set[int] = dataclasses.field(default_factory=set)
    #: By role.
    watches: dict[str, Watch] = dataclasses.field(default_factory=dict)
    tool: "subprocess.Popen[bytes] | None" = None
    #: The file with the tool's output.
    output: str = ""
    problems: list[Problem] = dataclasses.field(default_factory=list)

    @property
    def is_reached(self) -> bool:
        return any(watch.is_reached for watch in self.watches.values())

    def write(self, node: data_node.DataNode, numbers: Iterable[int]) -> None:
        """Writes to the source, and to all owners what they share."""
        numbers = set(numbers)
        node.write(self.database, lines(sorted(numbers - ONLY_ON_SOURCE)), consistency="all", timeout=60)
        if own := sorted(numbers & ONLY_ON_SOURCE):
            node.write_shard(self.database, self.shard, lines(own))
        self.points |= numbers

    def delete(self, node: data_node.DataNode) -> None:
        """The node's own statement, which the faults aim at. After an error, the points may exist or not."""
        self.points -= set(DELETED)
        node.bypassed().query(
            f"DELETE FROM m WHERE time >= {START + DELETED.start} AND time < {START + DELETED.stop}", self.database)
        self.deleted |= set(DELETED)

    def read(self, node: data_node.DataNode) -> set[int]:
        """An owner answers from its own copy."""
        rows = node.query("SELECT v FROM m", self.target, timeout=10)
        return {row["time"] - START for row in rows if row["v"] == row["time"] - START}

    def note_start(self, node: data_node.DataNode) -> None:
        """Records what the fault did to the node's start."""
        self.failed_to_open = self.shard not in node.shards()
        for path in disk_kit.files_of(node, self.database, self.shard, ".tsm.bad"):
            with open(path, "rb") as file:
                self.set_aside |= numbers_in(tsm_files.values_in({"bad.tsm": file.read()}))

    def compare(self, kind: str, where: str, found: set[int], expected: set[int], role: str = "") -> None:
        if missing := expected - found:
            text = f"{where} lacks {len(missing)} of {len(expected)} points"
            self.problems.append(Problem(kind, text, frozenset(missing), role))
        if back := self.deleted & found:
            self.problems.append(Problem("undeleted", f"{where} has {len(back)} deleted points", frozenset(back)))

    def said(self) -> str:
        with open(self.output, encoding="utf-8", errors="replace") as file:
            return file.read()

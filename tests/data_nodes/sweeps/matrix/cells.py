# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The cells of the matrix, and the course of one cell."""
import contextlib
import dataclasses
import time
import traceback
from collections.abc import Iterator

from matrix import causes, operator, oracle
from matrix.clients import Clients
from matrix.commands import COMMANDS, Command
from matrix.conditions import CONDITIONS, Condition
from matrix.world import PATIENCE, SOURCE, World


@dataclasses.dataclass(frozen=True)
class Cell:
    command: Command
    condition: Condition
    role: str

    @property
    def is_quick(self) -> bool:
        return self.condition.is_quick and not (self.command.has_dead_source or self.command.shards)

    @property
    def name(self) -> str:
        return f"{self.command.name}/{self.condition.name}" + (f"/{self.role}" if self.condition.has_roles else "")


@dataclasses.dataclass(frozen=True)
class Outcome:
    name: str
    index: str
    seconds: float
    #: The exit status of the command; None if the cell did not get that far.
    status: int | None
    breaches: list[tuple[str, str]]
    transcript: str


def _all_cells() -> Iterator[Cell]:
    for command in COMMANDS:
        for condition in CONDITIONS:
            for role in command.roles if condition.has_roles else command.roles[:1]:
                is_impossible = (condition.needs_replica and command.copies == 1 and role == SOURCE
                                 or condition.needs_all and command.has_dead_source
                                 or condition.name in command.excludes)
                if not is_impossible:
                    yield Cell(command, condition, role)


CELLS = {cell.name: cell for cell in _all_cells()}


def play(name: str, index: str) -> Outcome:
    """Runs one cell on a cluster of its own. The files of a cell that fails are kept."""
    cell, began, status = CELLS[name], time.monotonic(), None
    setup = dataclasses.replace(cell.condition.setup, shards={**cell.condition.setup.shards, **cell.command.shards})
    index = setup.index or index
    with contextlib.ExitStack() as stack:
        world = World(stack, setup, index)
        try:
            world.build(world.nodes[cell.role], cell.command.copies, cell.command.rule)
            with Clients(world) as clients:
                _stage(world, cell)
                clients.hurry()
                status = _run_command(world, cell)
                while world.endings:
                    world.endings.pop()()
                operator.follow_advice(world)
            for database in world.ledgers:
                oracle.require(world, "points", lambda database=database: oracle.lost_or_revived(
                    world, database, cell.command.gives_up_points))
        except Exception:
            world.breach("test", traceback.format_exc(-4))
        if world.breaches:
            world.cluster.own_root = False
            world.note(f"the files are in {world.cluster.root}")
    return Outcome(name, index, time.monotonic() - began, status, world.breaches, "\n".join(world.lines))


def _stage(world: World, cell: Cell) -> None:
    command, condition = cell.command, cell.condition
    command.prepare(world)
    if command.has_dead_source and condition.is_fleeting:
        causes.take_down(world, world.source)
    condition.cause(world, world.nodes[cell.role])
    if command.has_dead_source and not condition.is_fleeting:
        causes.take_down(world, world.source)
    if command.withdraws_source:
        world.withdrawn.add(world.source)
    if command.gives_up_points:
        world.harm(world.source, misleads=True)
        world.consents.add("give-up-shards")
    world.is_forced = any("-force" in line for line in command.lines)


def _run_command(world: World, cell: Cell) -> int:
    command = cell.command
    must_succeed = cell.condition.is_healthy and not world.harmed - {world.source} and not command.has_dead_source
    wait, brief = (PATIENCE, PATIENCE) if must_succeed else (30, 10)
    world.names.update(wait=f"{wait}s", brief=f"{brief}s", brief_seconds=brief)
    before = {name: book.points() for name, book in world.ledgers.items()}
    statuses = []
    for line in command.lines:
        status, output = world.run(line)
        statuses.append(status)
        if status != 0 and must_succeed:
            world.breach("succeeds", f"{line.split()[0]} exited with {status}: {output[-400:]}")
        # No node of a cell is lost for good, or has been down for long.
        if "remove-data -force" in output and not line.startswith("remove-data"):
            world.breach("advice", f"{line.split()[0]} advises remove-data -force for a passing fault")
        if status != 0 and not command.only_reads:
            break
    if world.source not in world.members() and world.source.alive():
        world.stop(world.source)
    time.sleep(1.5)  # The clients meet what the command has left, before a status makes the leader look again.
    if not any(statuses):
        oracle.require(world, "effect", lambda: command.effect(world, before))
        command.then(world)
    oracle.require(world, "points", oracle.unreadable(world, "after the command"))
    return max(statuses)

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""One client for each data node. It writes and queries whenever /data-ready lets it, and reports what it suffers."""
import collections
import itertools
import threading
import time

from job_kit import Node

from matrix import ledger
from matrix.world import POINTS, World


class Clients:
    def __init__(self, world: World) -> None:
        self._world = world
        self._hurried_until = 0.0
        self._reported: set[tuple[str, Node]] = set()
        self._repeats: collections.Counter[Node] = collections.Counter()
        self._stopped = threading.Event()
        self._threads = [threading.Thread(target=self._run, args=(node,), daemon=True) for node in world.nodes.values()]

    def __enter__(self) -> "Clients":
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stopped.set()
        for thread in self._threads:
            thread.join()

    def hurry(self) -> None:
        """The clients take five turns a second for a while, instead of one. More would cost too much CPU time."""
        self._hurried_until = time.monotonic() + 8

    def _run(self, node: Node) -> None:
        world = self._world
        turns = itertools.cycle(itertools.product((*ledger.AGES, ledger.DELETED), world.ledgers.values()))
        try:
            for tick in itertools.count():
                with world.in_use[node]:
                    is_due = tick % 5 == 0 or time.monotonic() < self._hurried_until
                    if is_due and node.alive() and self._is_ready(node):
                        self._take_turn(node, *next(turns))
                if self._stopped.wait(0.2):
                    return
        except Exception as error:
            world.breach("test", f"the client of {node.tcp} ended: {error!r}")

    def _is_ready(self, node: Node) -> bool:
        try:
            is_ready, reason = self._world.readiness(node)
        except ledger.ERRORS:
            return True  # The manual tells load balancers to take no response for yes.
        if not is_ready and not (reason == "catching-up" and node in self._world.lagging):
            self._report("bystander", node, f"{node.tcp} lost its clients as {reason}")
        return is_ready

    def _take_turn(self, node: Node, measurement: str, book: ledger.Ledger) -> None:
        world, began = self._world, self._world.disturbances
        unwritten = self._write(node, book)
        problem = unwritten or self._query(node, measurement, book)
        if not problem or book.database in world.exposed or began % 2 == 1 or began != world.disturbances:
            return
        # A real node finds a pooled connection dead only by using it. After a restart of another node, a write to
        # each database may therefore fail, whatever the command does. It must succeed when it is repeated.
        if unwritten and node.program.is_real and self._repeats[node] < 2 * world.restarts:
            self._repeats[node] += 1
            world.note(f"repeating, because {problem}")
            time.sleep(1)
            return self._take_turn(node, measurement, book)
        self._report("clients", node, problem)

    def _write(self, node: Node, book: ledger.Ledger) -> str:
        try:
            book.write(node, ledger.LIVE, 4)
        except ledger.ERRORS as error:
            return f"a write to {book.database} through {node.tcp} failed: {error}"
        return ""

    def _query(self, node: Node, measurement: str, book: ledger.Ledger) -> str:
        """The newest points may arrive late, so only the others are counted here."""
        if book.database in self._world.misread:
            return ""
        was_deleted = measurement in book.deleted
        try:
            found = ledger.count(node, book.database, measurement)
        except ledger.ERRORS as error:
            problem = f"a query of {book.database} through {node.tcp} failed: {error}"
        else:
            if measurement == ledger.DELETED:
                is_right = found == 0 or not (was_deleted and measurement in book.deleted)
            else:
                is_right = found == POINTS
            problem = "" if is_right else f"{node.tcp} counted {found} points of {book.database}.{measurement}"
        return "" if book.database in self._world.misread else problem

    def _report(self, rule: str, node: Node, text: str) -> None:
        if node not in self._world.harmed | self._world.withdrawn and (rule, node) not in self._reported:
            self._reported.add((rule, node))
            self._world.breach(rule, text)

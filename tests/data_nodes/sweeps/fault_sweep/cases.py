# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""What a case is, how it is named, and how cases are drawn from the sites of a run without faults."""
import dataclasses
import random
from collections.abc import Mapping

from fault_sweep.injector import DURATIONS, Fault, Site

INDEXES = ("inmem", "tsi1")
#: Each operation, with the numbers of replicas that the shard can have before it.
REPLICAS = {"move-shard": (1, 2), "copy-shard": (1, 2), "remove-shard": (2,), "drain": (1, 2), "remove-data": (2,),
            "heal": (1, 2), "repair": (2,), "backup": (1, 2), "restore": (1, 2)}
#: These operations give the shard a new owner.
COPYING = ("move-shard", "copy-shard", "drain", "heal")
#: A shard has three files. A busy one also has unflushed points and a tombstone, for which its node compacts the files
#: after a second. A backlogged one is busy, and is not compacted.
STATES = ("at-rest", "busy", "backlogged")
#: From when calls count and can fail: the DELETE, a start of the nodes, or the operation's command.
BEGINNINGS = ("delete", "start", "operation")

#: The number of calls, by the node's role and the site.
Sites = Mapping[tuple[str, Site], int]


@dataclasses.dataclass(frozen=True)
class Plan:
    """What the cases of one batch share."""

    operation: str
    replicas: int
    index: str
    state: str
    begins: str

    def __str__(self) -> str:
        return ",".join(map(str, dataclasses.astuple(self)))

    @property
    def owners(self) -> tuple[str, ...]:
        """The roles of the nodes that own the shard at first. A restore loads these nodes."""
        return ("source", "peer")[:self.replicas]

    @property
    def roles(self) -> tuple[str, ...]:
        return self.owners + (("destination",) if self.operation in COPYING else ())


@dataclasses.dataclass(frozen=True)
class Case:
    """One database in one operation. Without a fault, it is a control."""

    plan: Plan
    role: str = ""
    fault: Fault | None = None

    def __str__(self) -> str:
        if (fault := self.fault) is None:
            return str(self.plan)
        return ",".join(map(str, (self.plan, self.role, *fault.site, fault.nth, fault.error, fault.duration)))


def parse(name: str) -> Case:
    """The inverse of str()."""
    operation, replicas, index, state, begins, *rest = name.split(",")
    plan = Plan(operation, int(replicas), index, state, begins)
    if (plan.replicas not in REPLICAS.get(operation, ()) or index not in INDEXES or state not in STATES
            or begins not in BEGINNINGS):
        raise ValueError(name)
    if not rest:
        return Case(plan)
    role, call, shape, nth, error, duration = rest
    if role not in plan.roles or error not in ("EIO", "EMFILE", "ENOSPC") or duration not in DURATIONS:
        raise ValueError(name)
    return Case(plan, role, Fault(Site(call, shape), int(nth), error, duration))


def draw_plan(seed: int, number: int, indexes: tuple[str, ...]) -> Plan:
    """The plan of a round. Consecutive rounds take the operations in turn."""
    turn, at = divmod(number, len(REPLICAS))
    operation = random.Random(f"{seed} turn {turn}").sample(sorted(REPLICAS), len(REPLICAS))[at]
    generator = random.Random(f"{seed} plan {number}")
    begins = "operation" if operation == "restore" else generator.choices(BEGINNINGS, (1, 3, 6))[0]
    state = generator.choice(STATES[1:] if begins == "delete" else STATES)
    return Plan(operation, generator.choice(REPLICAS[operation]), generator.choice(indexes), state, begins)


def draw_cases(generator: random.Random, plan: Plan, sites: Sites, count: int) -> list[Case]:
    """Prefers the first and last calls of a site, and the shard's own files to those of its index."""
    places = sorted(sites)
    weights = [1 if "/index" in site.shape or "/DB" in site.shape else 4 for _, site in places]
    cases = []
    for role, site in generator.choices(places, weights, k=count):
        calls = sites[role, site]
        nth = generator.choices((1, calls, generator.randint(1, calls)), (2, 2, 1))[0]
        errors = ["EIO"]
        if site.call == "openat":
            errors.append("EMFILE")
        if site.call in ("openat", "write", "pwrite64", "fsync", "mkdirat", "linkat", "renameat", "ftruncate"):
            errors.append("ENOSPC")
        cases.append(Case(plan, role, Fault(site, nth, generator.choice(errors), generator.choice(list(DURATIONS)))))
    return list(dict.fromkeys(cases))

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The cases that every sample includes, because each has lost points or hidden a failure."""
import dataclasses

from fault_sweep.cases import Case, Plan, Sites
from fault_sweep.injector import Fault, Site

SNAPSHOT = Site("openat", "data/SHARD/N.tmp")
SNAPSHOT_FILE = Site("newfstatat", "data/SHARD/N.tmp/N-N.tsm")
SHARD_DIRECTORY = Site("getdents64", "data/SHARD")
TSM_READ = Site("read", "data/SHARD/N-N.tsm")


@dataclasses.dataclass(frozen=True)
class Required:
    """Faults on the source that run as one batch, and must be reached."""

    operation: str
    replicas: int
    state: str
    begins: str
    site: Site
    #: The call that fails; a negative number counts from the last. None gives a case for each call.
    nth: int | None
    error: str = "EIO"
    duration: str = "lasting"

    def plan(self, index: str) -> Plan:
        return Plan(self.operation, self.replicas, index, self.state, self.begins)

    def cases(self, plan: Plan, sites: Sites) -> list[Case]:
        count = sites.get(("source", self.site), 0)
        numbers = range(1, count + 1)
        if self.nth is not None:
            numbers = [numbers[self.nth - 1 if self.nth > 0 else self.nth]]
        return [Case(plan, "source", Fault(self.site, nth, self.error, self.duration)) for nth in numbers]


REQUIRED = (
    # The node fails to read a file that is not the shard's last, and hangs when it next opens one. It is the slowest.
    Required("restore", 1, "at-rest", "operation", TSM_READ, -4, duration="once"),
    # A node with one free descriptor cannot read its snapshot directory, and sends a valid, empty tar.
    Required("drain", 1, "busy", "operation", SNAPSHOT, 1, "EMFILE"),
    Required("backup", 1, "at-rest", "operation", SNAPSHOT, 1, "EMFILE"),
    Required("backup", 1, "at-rest", "operation", SNAPSHOT_FILE, None, duration="once"),
    Required("move-shard", 2, "busy", "operation", SNAPSHOT, 1),
    Required("remove-shard", 2, "busy", "operation", SNAPSHOT, 1),
    Required("remove-data", 2, "busy", "operation", SNAPSHOT, 1),
    # A shard reads its directory several times while it opens. If one of them fails, it opens without its files.
    Required("move-shard", 1, "at-rest", "start", SHARD_DIRECTORY, None, duration="once"),
    Required("move-shard", 1, "busy", "start", SHARD_DIRECTORY, None, duration="once"),
    Required("restore", 1, "at-rest", "operation", SHARD_DIRECTORY, None, duration="once"),
    # A copy fails to open, so its node does not list it.
    Required("drain", 1, "at-rest", "start", Site("openat", "data/SHARD"), 1, duration="once"),
    Required("heal", 1, "at-rest", "start", Site("openat", "data/SHARD"), 1, duration="once"),
    Required("remove-data", 2, "busy", "start", Site("openat", "data/SHARD"), 1, duration="once"),
    # The node cannot list its write-ahead log at its start, and hides the points that it had not flushed.
    Required("move-shard", 1, "backlogged", "start", Site("openat", "wal/SHARD"), None, duration="once"),
)

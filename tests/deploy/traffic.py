# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A client that writes and counts all the time, opens a connection for each request, and never retries."""
import contextlib
import dataclasses
import http.client
import threading
import time

#: Enough for each write to reach every shard of the group.
SERIES = 16
#: A count covers the points that were acknowledged this long before the step began. Newer ones can be in handoff.
SETTLED_SECONDS = 60


@dataclasses.dataclass
class Step:
    """What the client saw. Each list holds pairs of a wall-clock time and a detail."""
    before: int     # Counts cover the points before this timestamp,
    expected: int   # of which this many were acknowledged.
    writes: int = 0
    counts: int = 0
    failed_writes: list = dataclasses.field(default_factory=list)
    failed_counts: list = dataclasses.field(default_factory=list)
    low_counts: list = dataclasses.field(default_factory=list)

    def low_seconds(self):
        return self.low_counts[-1][0] - self.low_counts[0][0] if self.low_counts else 0

    def __str__(self):
        return (f"{len(self.failed_writes)} of {self.writes} writes failed; of {self.counts} counts, "
                f"{len(self.failed_counts)} failed and {len(self.low_counts)} were too low, "
                f"over {self.low_seconds():.1f} s")


class Traffic:
    """A context manager."""

    def __init__(self, client):
        self.client, self.acknowledged, self.current = client, [], Step(0, 0)
        self.ending = threading.Event()
        self.threads = [threading.Thread(target=self.repeat, args=(work,)) for work in (self.write, self.count)]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.ending.set()
        for thread in self.threads:
            thread.join()

    def repeat(self, work):
        while not self.ending.wait(0.2):
            work(self.current)

    def write(self, step):
        stamp = time.time_ns()
        step.writes += 1
        try:
            status, _, body = self.client.post(
                "/write", "\n".join(f"load,host=h{n} v=1 {stamp}" for n in range(SERIES)), db="db")
            if status != 204:
                raise ValueError(f"{status} {body}")
            self.acknowledged.append((time.time(), stamp))
        except (OSError, http.client.HTTPException, ValueError) as error:
            step.failed_writes.append((time.time(), repr(error)))

    def count(self, step):
        step.counts += 1
        try:
            if (count := self.client.count(f"load WHERE time < {step.before}")) < step.expected:
                step.low_counts.append((time.time(), f"{count} of {step.expected}"))
        except (OSError, http.client.HTTPException, ValueError) as error:
            step.failed_counts.append((time.time(), repr(error)))

    def settled(self):
        return [stamp for at, stamp in self.acknowledged if at < time.time() - SETTLED_SECONDS]

    @contextlib.contextmanager
    def step(self):
        stamps = self.settled()
        self.current = Step(stamps[-1] + 1, len(stamps) * SERIES)
        try:
            yield self.current
        finally:
            self.current = Step(0, 0)

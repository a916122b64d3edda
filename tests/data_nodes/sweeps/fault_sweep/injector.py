# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Counts and fails the calls that one process makes in its own directories `data` and `wal`."""
import collections
import contextlib
import dataclasses
import errno
import os
import re
import select
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
import time
from typing import Any, NamedTuple

from fault_sweep import seccomp

#: For how many seconds a site keeps failing after its first failure. A lasting fault ends when the test ends it.
DURATIONS = {"once": 0.0, "brief": 2.0, "lasting": float("inf")}


class Site(NamedTuple):
    """A call, and the shape of its path, such as data/SHARD/N.tmp."""

    call: str
    shape: str


@dataclasses.dataclass(frozen=True)
class Fault:
    site: Site
    #: The first call of the site that fails, counted from 1.
    nth: int
    error: str
    duration: str


class Watch:
    """The calls on the files of one database, and the fault among them, if any."""

    def __init__(self, fault: Fault | None = None) -> None:
        self.fault = fault
        self.counts: collections.Counter[Site] = collections.Counter()
        self.is_reached = False
        #: When the nth call failed, by time.monotonic().
        self.failing_since: float | None = None

    def rewind(self) -> None:
        """Counts from the beginning, for another start of the node."""
        self.counts.clear()
        self.failing_since = None

    def decide(self, site: Site) -> int:
        """The error number for this call, or 0."""
        self.counts[site] += 1
        if self.fault is None or site != self.fault.site or self.counts[site] < self.fault.nth:
            return 0
        if self.failing_since is None:
            self.is_reached, self.failing_since = True, time.monotonic()
        elif time.monotonic() - self.failing_since >= DURATIONS[self.fault.duration]:
            return 0
        return int(getattr(errno, self.fault.error))


def locate(root: str, path: str) -> tuple[str, str] | None:
    """The database of a path in `root`, and the shape of the path."""
    if not path.startswith(root + "/"):
        return None
    parts = os.path.normpath(path[len(root) + 1:]).split("/")
    if len(parts) < 2 or parts[0] not in ("data", "wal"):
        return None
    rest = ["SHARD", *parts[4:]] if len(parts) > 3 and parts[2] != "_series" else ["DB", *parts[2:]]
    return parts[1], re.sub(r"\d+", "N", "/".join([parts[0], *rest]))


class Injector:
    """Serves the filter of each process that is started with `prefix`, while the `with` block lasts."""

    def __init__(self, root: str) -> None:
        self.root = os.path.realpath(root)
        #: By database. Other calls pass.
        self.watches: dict[str, Watch] = {}
        #: When the process last made a call that is filtered.
        self.active_at = 0.0
        self._folder = tempfile.mkdtemp(prefix="almanac-faults-")  # A socket's path must be short.
        self._address = os.path.join(self._folder, "socket")
        self._channel = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self._channel.bind(self._address)
        self.prefix = (sys.executable, "-ISB", seccomp.__file__, self._address)
        self._thread = threading.Thread(target=self._serve, daemon=True)

    def __enter__(self) -> "Injector":
        self._thread.start()
        return self

    def __exit__(self, *_: Any) -> None:
        self._channel.sendto(b"end", self._address)
        self._thread.join()
        self._channel.close()
        shutil.rmtree(self._folder)

    def _serve(self) -> None:
        poller, listeners = select.poll(), set()
        poller.register(self._channel, select.POLLIN)
        while True:
            for descriptor, events in poller.poll():
                if descriptor == self._channel.fileno():
                    if not (received := socket.recv_fds(self._channel, 16, 1)[1]):
                        for listener in listeners:
                            os.close(listener)
                        return
                    listeners.add(received[0])
                    poller.register(received[0], select.POLLIN)
                elif events & select.POLLIN:
                    with contextlib.suppress(FileNotFoundError):  # The caller was killed or interrupted.
                        call = seccomp.Call(descriptor)
                        call.answer(self._decide(call))
                elif events & select.POLLHUP:
                    poller.unregister(descriptor)
                    listeners.remove(descriptor)
                    os.close(descriptor)

    def _decide(self, call: seccomp.Call) -> int:
        self.active_at = time.monotonic()
        if not self.watches or not (place := locate(self.root, call.path())):
            return 0
        watch = self.watches.get(place[0])
        return watch.decide(Site(call.name, place[1])) if watch else 0


def why_unavailable() -> str:
    """Empty if this kernel lets a test fail a call of its child."""
    if [int(number) for number in re.findall(r"\d+", os.uname().release)[:2]] < [5, 5]:
        return "the kernel does not continue a filtered call; that needs Linux 5.5"
    with tempfile.TemporaryDirectory() as root, Injector(root) as injector:
        injector.watches["probe"] = watch = Watch(Fault(Site("openat", "data/DB"), 1, "EIO", "once"))
        command = [*injector.prefix, sys.executable, "-ISB", "-c", "import sys; open(sys.argv[1])",
                   os.path.join(injector.root, "data", "probe")]
        done = subprocess.run(command, capture_output=True, text=True, timeout=30)
    return "" if watch.is_reached else f"cannot fail the file calls of a child process: {done.stderr.strip()}"

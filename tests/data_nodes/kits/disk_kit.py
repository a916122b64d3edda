# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Faults of a data node's disk and index, caused in the same way on the fake and on a real node."""
import concurrent.futures
import contextlib
import ctypes
import dataclasses
import itertools
import os
import resource
import shutil
import subprocess
import time
import unittest
from collections.abc import Callable, Iterator, Sequence

import scenario
from scenario import data_node, pc

DISK_BYTES = 48 << 20
_CLONE_NEWNS = 0x20000


def restart(node: data_node.DataNode, while_down: Callable[[], object] = lambda: None) -> None:
    node.kill()
    while_down()
    node.start()


def files_of(node: data_node.DataNode, database: str, shard: int, suffix: str) -> list[str]:
    return [path for path in node.shard_files(database, shard) if path.endswith(suffix)]


def flip_bit(path: str, offset: int, keeps_time: bool = False) -> None:
    """Damages a TSM file, which gives it a new time. The fake keeps the times of its files in a list."""
    before = os.stat(path)
    with open(path, "r+b") as file:
        file.seek(offset)
        byte = file.read(1)[0]
        file.seek(offset)
        file.write(bytes([byte ^ 1]))
    if keeps_time:
        os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))
    elif not scenario.REAL:
        with open(os.path.join(os.path.dirname(path), "times"), "a", encoding="ascii") as times:
            times.write(f"\n{os.path.basename(path)} {time.time_ns()}")


def empty_index(node: data_node.DataNode, database: str, shard: int) -> None:
    """Truncates the log files of a tsi1 index. The points stay in the TSM files, but no query finds them."""
    node.flush_shard(shard)
    restart(node, lambda: [os.truncate(path, 0) for path in files_of(node, database, shard, ".tsl")])


def write_during_removal(node: data_node.DataNode, database: str, removed: int, lines: Sequence[str]) -> None:
    """Removes a copy, and meanwhile writes its series to another shard, whose index can then lose them."""
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        removal = pool.submit(node.wipe_shard, removed)
        pc.wait_for("the removal begins", lambda: removed not in node.shards(), 30, 0.002)
        node.write(database, lines)
        removal.result()


def _mount_tmpfs(path: str, size: int, inodes: int | None = None) -> None:
    if ctypes.CDLL(None).unshare(_CLONE_NEWNS) != 0:
        raise unittest.SkipTest("a real node's disk can be filled only with the right to mount a tmpfs")
    subprocess.run(["mount", "--make-rprivate", "/"], check=True)
    options = f"size={size}" + ("" if inodes is None else f",nr_inodes={inodes}")
    subprocess.run(["mount", "-t", "tmpfs", "-o", options, "tmpfs", path], check=True)


@contextlib.contextmanager
def handoff_volume(node: data_node.DataNode, size: int) -> Iterator[None]:
    """Gives the handoff queues of a node that has not started a volume with `size` free bytes."""
    if not node.program.is_real:
        extra = node.settings.extra
        node.settings = dataclasses.replace(
            node.settings, extra={**extra, "fake": {**extra.get("fake", {}), "handoff-volume-bytes": size}})
        yield
        return
    path = os.path.join(node.root, "hh")
    os.makedirs(path)
    page = resource.getpagesize()
    _mount_tmpfs(path, size + page)  # The size 0 would mean no limit.
    try:
        with open(os.path.join(path, "other"), "wb") as file:
            file.write(bytes(page))
        yield
    finally:
        subprocess.run(["umount", "--lazy", path], check=True)


@contextlib.contextmanager
def small_disk(node: data_node.DataNode, inodes: int | None = None) -> Iterator[None]:
    """Prepares a node that has not started for fill(). A real one gets a tmpfs, which only this test can see."""
    if not node.program.is_real:
        yield
        return
    _mount_tmpfs(node.root, DISK_BYTES, inodes)
    # The node must still be able to log, and to save its configuration and its list of servers.
    outside = node.root + "-outside"
    os.makedirs(os.path.join(outside, "meta"))
    for name in ("meta", "log", "influxdb.conf"):
        os.symlink(os.path.join(outside, name), os.path.join(node.root, name))
    try:
        yield
    finally:
        subprocess.run(["umount", "--lazy", node.root], check=True)


def fill(node: data_node.DataNode) -> None:
    """The fake needs only the file's name."""
    with open(os.path.join(node.data_dir, "full"), "wb", buffering=0) as file, contextlib.suppress(OSError):
        for _ in range(DISK_BYTES // 4096 if scenario.REAL else 0):
            file.write(bytes(4096))


def leave_free(node: data_node.DataNode, size: int) -> None:
    """Fills the disk up to its last `size` bytes. The fake reads how much its shards may take."""
    if scenario.REAL:
        with open(os.path.join(node.data_dir, "full"), "wb") as file:
            os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(node.data_dir).free - size)
    else:
        with open(os.path.join(node.data_dir, "size"), "w", encoding="ascii") as file:
            file.write(str(sum(shard["size"] for shard in node.shards().values()) + size))


def free(node: data_node.DataNode) -> None:
    """A log that has met the full disk stays broken until the node restarts."""
    for name in {"full", "size"} & set(os.listdir(node.data_dir)):
        os.remove(os.path.join(node.data_dir, name))


def cut_streams(node: data_node.DataNode, files: int | None) -> None:
    """The fake ends every stream validly after that many files, as after an I/O error. None ends the fault."""
    path = os.path.join(node.data_dir, "cut-streams")
    if files is None:
        os.remove(path)
    else:
        with open(path, "w", encoding="ascii") as file:
            file.write(str(files))


@contextlib.contextmanager
def one_free_descriptor(node: data_node.DataNode) -> Iterator[None]:
    """The node can accept a connection, but cannot open a file for it. It then sends a valid tar without files."""
    assert node.process is not None
    if not node.program.is_real:
        cut_streams(node, 0)
        yield
        cut_streams(node, None)
        return
    used = {int(name) for name in os.listdir(f"/proc/{node.process.pid}/fd")}
    _, second_free = itertools.islice((number for number in itertools.count() if number not in used), 2)
    limits = resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE)
    resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, (second_free, limits[1]))
    yield
    resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, limits)


def miss_files_once(node: data_node.DataNode) -> None:
    """The shards that the fake opens next, at its start or after an upload, fail to read their directories."""
    with open(os.path.join(node.data_dir, "unread-directory"), "wb"):
        pass

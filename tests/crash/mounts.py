# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""File systems of their own for servers under test: ext4 or xfs that loses power, small ones that fill up.

All mounts live in a mount namespace that the test's process enters first: nobody else sees them, and they are gone with
the last process in it, however it ends.
"""
import contextlib
import fcntl
import glob
import os
import shutil
import struct
import subprocess
import sys
import tempfile
import time

IN_NAMESPACE = "ALMANAC_PRIVATE_MOUNTS"
EXT4_IOC_SHUTDOWN = 0x8004587D   # XFS_IOC_GOINGDOWN has the same number and flags.
NO_LOG_FLUSH = 2
LOOP_GET_STATUS64, LOOP_INFO64_BYTES = 0x4C05, 232
BALLAST = "ballast"


class Unavailable(Exception):
    """This machine can't do that; the text says what and why."""


def enter_namespace():
    """Starts this program again in a mount namespace of its own. Where that can't be had, it goes on as it is, and
    the first mount says so."""
    if IN_NAMESPACE in os.environ:
        return
    options = ["--mount", "--propagation", "private"]
    probe = subprocess.run(["unshare", *options, "true"], capture_output=True, text=True) \
        if shutil.which("unshare") else None
    if probe is None or probe.returncode != 0:
        return
    os.environ[IN_NAMESPACE] = "1"
    os.environ["PYTHONDONTWRITEBYTECODE"] = "1"
    os.execvp("unshare", ["unshare", *options, sys.executable, *sys.argv])


def run(*command):
    done = subprocess.run(command, capture_output=True, text=True, stdin=subprocess.DEVNULL)
    if done.returncode != 0:
        raise Unavailable("%s: %s" % (" ".join(command), done.stderr.strip()))


def require_namespace():
    if IN_NAMESPACE not in os.environ:
        raise Unavailable("no mount namespace: unshare --mount is refused, or not there (root is needed)")


class Mount:
    """Something mounted at `where`; a context manager."""

    def __init__(self, where):
        require_namespace()
        self.where = where
        self.is_mounted = False
        os.makedirs(where, exist_ok=True)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.unmount()

    def unmount(self):
        """A process that is being killed may hold it for a moment."""
        deadline = time.monotonic() + 20
        while self.is_mounted:
            try:
                run("umount", self.where)
                self.is_mounted = False
            except Unavailable:
                if time.monotonic() > deadline:
                    raise
                time.sleep(0.02)

    def free_bytes(self):
        info = os.statvfs(self.where)
        return info.f_bavail * info.f_frsize

    def fill(self, leave=0):
        """Takes all room, or more of it than before, but so many bytes."""
        size = max(0, self.free_bytes() - leave)
        with open(os.path.join(self.where, BALLAST), "ab") as f:
            begin = f.tell()
            size += begin
            for step in (1 << 20, 4096):   # the file's own blocks need some room, too
                with contextlib.suppress(OSError):
                    while begin < size:
                        os.posix_fallocate(f.fileno(), begin, min(step, size - begin))
                        begin += min(step, size - begin)

    def make_room(self):
        with contextlib.suppress(FileNotFoundError):
            os.unlink(os.path.join(self.where, BALLAST))


class Tmpfs(Mount):
    def __init__(self, where, megabytes):
        super().__init__(where)
        run("mount", "-t", "tmpfs", "-o", "mode=0700,size=%dm" % megabytes, "almanac-test", where)
        self.is_mounted = True


class Image(Mount):
    """A file system in an image file, which lies in `image_dir`."""

    #: The command that formats the image.
    MKFS = ()

    def __init__(self, where, megabytes, image_dir):
        super().__init__(where)
        handle, self.image = tempfile.mkstemp(suffix=".image", dir=image_dir)
        os.ftruncate(handle, megabytes << 20)
        os.close(handle)
        run(*self.MKFS, self.image)
        self.mount()

    def mount(self):
        run("mount", "-o", "loop", self.image, self.where)
        self.is_mounted = True

    def holds(self, descriptor):
        """Whether the open file is on a loop device whose backing file is this image."""
        device, image = os.fstat(descriptor).st_dev, os.stat(self.image)
        # The device itself is asked, because a chroot may have no /sys.
        for path in glob.glob("/dev/loop[0-9]*"):
            if os.stat(path).st_rdev == device:
                with open(path, "rb") as loop:
                    status = fcntl.ioctl(loop, LOOP_GET_STATUS64, bytes(LOOP_INFO64_BYTES))
                return struct.unpack_from("QQ", status) == (image.st_dev, image.st_ino)
        return False

    def cut_power(self):
        """From now on nothing reaches the disk, not even the journal; whoever writes gets an error."""
        directory = os.open(self.where, os.O_RDONLY | os.O_DIRECTORY)
        try:
            # Without the mount, the call would shut down the file system that has the mount point.
            if not self.holds(directory):
                raise RuntimeError("refusing to shut down %s: it is not a mount of %s" % (self.where, self.image))
            fcntl.ioctl(directory, EXT4_IOC_SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
        except OSError as e:
            raise Unavailable("EXT4_IOC_SHUTDOWN on %s: %s" % (self.where, e)) from e
        finally:
            os.close(directory)

    def power_on(self):
        """After the processes that used it are gone."""
        self.unmount()
        self.mount()

    def __exit__(self, *_):
        self.unmount()
        os.unlink(self.image)


class Ext4(Image):
    MKFS = ("mkfs.ext4", "-q", "-F", "-m", "0", "-E", "lazy_itable_init=0,lazy_journal_init=0")


class Xfs(Image):
    """It needs more than 300 megabytes."""

    MKFS = ("mkfs.xfs", "-q")


class LateExt4(Ext4):
    """ext4 that believes in more room than there is: writes succeed, and the sync fails."""

    def __init__(self, where, megabytes, backing):
        self.backing = backing
        super().__init__(where, megabytes, backing.where)

    def fill(self, leave=0):
        self.backing.fill(leave)

    def make_room(self):
        self.backing.make_room()


def probe_power_cut(scratch):
    """Shows that a cut loses what was not synced, and only that; Unavailable where it can't be done."""
    with Ext4(os.path.join(scratch, "probe"), 64, scratch) as disk:
        path = os.path.join(disk.where, "file")
        with open(path, "wb", buffering=0) as f:
            f.write(b"s" * 4096)
            os.fsync(f.fileno())
            directory = os.open(disk.where, os.O_RDONLY)
            os.fsync(directory)
            os.close(directory)
            f.write(b"u" * 4096)
            disk.cut_power()
        disk.power_on()
        with open(path, "rb") as f:
            found = f.read()
        if found != b"s" * 4096:
            raise Unavailable("a power cut kept %d bytes where 4096 were synced" % len(found))

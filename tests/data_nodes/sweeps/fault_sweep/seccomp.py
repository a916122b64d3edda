# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The kernel's interface for deciding another process's file calls: seccomp user notification (Linux 5.5).

As a program, `seccomp.py SOCKET COMMAND...` installs the filter, sends its listener to SOCKET, and becomes COMMAND.
"""
import ctypes
import errno
import fcntl
import os
import socket
import struct
import sys

#: The numbers on x86_64 and aarch64 of the calls that Go's os package makes on files.
_NUMBERS = {
    "openat": (257, 56), "newfstatat": (262, 79), "mkdirat": (258, 34), "unlinkat": (263, 35), "renameat": (264, 38),
    "linkat": (265, 37), "read": (0, 63), "write": (1, 64), "pread64": (17, 67), "pwrite64": (18, 68),
    "fstat": (5, 80), "getdents64": (217, 61), "fsync": (74, 82), "ftruncate": (77, 46), "mmap": (9, 222),
}
#: The column of _NUMBERS, the AUDIT_ARCH value, and the number of seccomp().
_MACHINES = {"x86_64": (0, 0xC000003E, 317), "aarch64": (1, 0xC00000B7, 277)}
_COLUMN, _ARCH, _SECCOMP = _MACHINES.get(os.uname().machine, (0, 0, 0))
_NAMES = {numbers[_COLUMN]: name for name, numbers in _NUMBERS.items()}
#: The argument that holds the descriptor, in calls without a path.
_DESCRIPTOR = {"read": 0, "write": 0, "pread64": 0, "pwrite64": 0, "fstat": 0, "getdents64": 0, "fsync": 0,
               "ftruncate": 0, "mmap": 4}

_LOAD, _JUMP_EQUAL, _JUMP_ABOVE, _RETURN = 0x20, 0x15, 0x25, 0x06
_ALLOW, _NOTIFY = 0x7FFF0000, 0x7FC00000
_SET_NO_NEW_PRIVS, _SET_MODE_FILTER, _NEW_LISTENER, _WAIT_KILLABLE = 38, 1, 8, 32
_RECEIVE, _SEND, _CONTINUE = 0xC0502100, 0xC0182101, 1
_NOTIFICATION, _RESPONSE = struct.Struct("QIIiIQ6Q"), struct.Struct("QqiI")
_PATH_MAX = 4096


def _program() -> bytes:
    """Notifies the calls of _NUMBERS, except those on the standard streams and anonymous mappings."""
    allow, notify = (_RETURN, 0, 0, _ALLOW), (_RETURN, 0, 0, _NOTIFY)
    code = [(_LOAD, 0, 0, 4), (_JUMP_EQUAL, 1, 0, _ARCH), allow, (_LOAD, 0, 0, 0)]
    for number, name in _NAMES.items():
        body = [notify]
        if name in _DESCRIPTOR:
            body = [(_LOAD, 0, 0, 16 + 8 * _DESCRIPTOR[name]), (_JUMP_ABOVE, 2, 0, 2**31 - 1), (_JUMP_ABOVE, 0, 1, 2),
                    notify, allow]
        code += [(_JUMP_EQUAL, 0, len(body), number), *body]
    return b"".join(struct.pack("HBBI", *instruction) for instruction in [*code, allow])


def _install() -> int:
    """Filters this thread and its descendants, and returns the listener."""
    if not _ARCH:
        raise OSError(errno.ENOSYS, f"no system call numbers for {os.uname().machine}")
    libc, program = ctypes.CDLL(None, use_errno=True), _program()
    code = ctypes.create_string_buffer(program)
    header = struct.pack("HP", len(program) // 8, ctypes.addressof(code))
    libc.prctl(*map(ctypes.c_ulong, (_SET_NO_NEW_PRIVS, 1, 0, 0, 0)))
    # Without _WAIT_KILLABLE (Linux 5.19), a signal restarts a call, which then counts twice.
    for flags in (_NEW_LISTENER | _WAIT_KILLABLE, _NEW_LISTENER):
        if (listener := libc.syscall(*map(ctypes.c_long, (_SECCOMP, _SET_MODE_FILTER, flags)), header)) >= 0:
            return int(listener)
    raise OSError(ctypes.get_errno(), "seccomp: " + os.strerror(ctypes.get_errno()))


class Call:
    """The next call that waits at `listener`. Raises OSError if its thread has died or was interrupted."""

    def __init__(self, listener: int) -> None:
        received = bytearray(_NOTIFICATION.size)
        fcntl.ioctl(listener, _RECEIVE, received)
        self._id, self._thread, _, number, _, _, *self._arguments = _NOTIFICATION.unpack(received)
        self._listener, self.name = listener, _NAMES[number]

    def path(self) -> str:
        """The file of the call; of a rename or a link, the new name. Empty if it is unknown."""
        try:
            if self.name in _DESCRIPTOR:
                return self._file_of(self._arguments[_DESCRIPTOR[self.name]])
            at = 2 if self.name in ("renameat", "linkat") else 0
            memory = os.open(f"/proc/{self._thread}/mem", os.O_RDONLY)
            try:
                path = os.fsdecode(os.pread(memory, _PATH_MAX, self._arguments[at + 1]).partition(b"\0")[0])
            finally:
                os.close(memory)
            return path if path.startswith("/") else os.path.join(self._file_of(self._arguments[at]), path)
        except OSError:
            return ""

    def answer(self, error: int) -> None:
        """Fails the call with `error`, or lets the kernel run it if that is 0."""
        fcntl.ioctl(self._listener, _SEND, _RESPONSE.pack(self._id, 0, -error, 0 if error else _CONTINUE))

    def _file_of(self, descriptor: int) -> str:
        return os.readlink(f"/proc/{self._thread}/fd/{descriptor % 2**32}").removesuffix(" (deleted)")


def _main() -> None:
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as channel:
        channel.connect(sys.argv[1])
        try:
            listener = _install()
        except OSError as error:
            sys.exit(str(error))
        # Until the listener is sent, a filtered call waits forever, and socket.send_fds() imports a module.
        channel.sendmsg([b"listener"], [(socket.SOL_SOCKET, socket.SCM_RIGHTS, struct.pack("i", listener))])
    os.close(listener)
    os.execv(sys.argv[2], sys.argv[2:])


if __name__ == "__main__":
    _main()

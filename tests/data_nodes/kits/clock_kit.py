# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Sets the clock of one running data node.

A Go program ignores libfaketime, because it calls the kernel's vDSO itself. So this kit redirects clock_gettime() in
that process's private copy of the vDSO.
"""
import ctypes
import platform
import re
import struct
import unittest
from pathlib import Path

from scenario import data_node


def _vdso(process: object) -> tuple[int, int]:
    ((begin, end),) = re.findall(r"(?m)^(\w+)-(\w+) .*\[vdso\]$", Path(f"/proc/{process}/maps").read_text())
    return int(begin, 16), int(end, 16)


def shift_clock(node: data_node.DataNode, seconds: int) -> None:
    """Until it restarts, the node's wall clock differs from the machine's by this much."""
    if platform.machine() != "x86_64":
        raise unittest.SkipTest("a node's clock can be set only on amd64")
    assert node.process is not None
    code = (bytes.fromhex("b8 e4000000"   # mov eax, SYS_clock_gettime
                          "0f 05"         # syscall
                          "85 ff 75 07"   # skip the addition unless the clock is CLOCK_REALTIME
                          "48 81 06")     # add [rsi], seconds
            + struct.pack("<i", seconds) + b"\xc3")
    own_entry = ctypes.cast(ctypes.CDLL("linux-vdso.so.1")["__vdso_clock_gettime"], ctypes.c_void_p).value or 0
    begin, end = _vdso(node.process.pid)
    entry, spare = begin + own_entry - _vdso("self")[0], end - 32
    node.pause()
    with open(f"/proc/{node.process.pid}/mem", "r+b", buffering=0) as memory:
        for address, patch in ((spare, code), (entry, b"\xe9" + struct.pack("<i", spare - entry - 5))):
            memory.seek(address)
            memory.write(patch)
    node.resume()

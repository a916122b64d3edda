# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A name server on loopback, for a scenario that runs in a network namespace of its own."""
import ctypes
import socketserver
import struct
import subprocess
import tempfile
import threading
import unittest

import scenario

_CLONE_NEWNS = 0x20000
#: The codes of a response, and none.
ANSWERS, FAILS, KNOWS_NO_NAME, SILENT = 0, 2, 3, -1


class NameServer(socketserver.UDPServer):
    """Resolves every name to 127.0.0.1, for this process and its later children."""

    mode = ANSWERS
    #: The lookups of names with these first labels fail, whatever the mode.
    failing: frozenset[str] = frozenset()

    def __init__(self, case: unittest.TestCase) -> None:
        if not scenario.IS_ISOLATED or ctypes.CDLL(None).unshare(_CLONE_NEWNS) != 0:
            case.skipTest("it needs scenario.isolate(), and the right to mount")
        super().__init__(("127.0.0.1", 53), socketserver.BaseRequestHandler)
        case.addCleanup(self.server_close)
        with tempfile.NamedTemporaryFile(buffering=0) as settings:
            settings.write(b"nameserver 127.0.0.1\n")
            subprocess.run(["mount", "--make-rprivate", "/"], check=True)
            subprocess.run(["mount", "--bind", settings.name, "/etc/resolv.conf"], check=True)
        threading.Thread(target=self.serve_forever, daemon=True).start()
        case.addCleanup(self.shutdown)

    def finish_request(self, request, client_address):
        query, mode = request[0], self.mode
        question = query[12:query.index(0, 12) + 5]
        if question[1:1 + question[0]].decode() in self.failing:
            mode = FAILS
        count = int(mode == ANSWERS and question.endswith(b"\0\1\0\1"))
        record = struct.pack(">HHHIH4B", 0xC00C, 1, 1, 0, 4, 127, 0, 0, 1)
        if mode != SILENT:
            header = query[:2] + struct.pack(">5H", 0x8180 | mode, 1, count, 0, 0)
            self.socket.sendto(header + question + record * count, client_address)

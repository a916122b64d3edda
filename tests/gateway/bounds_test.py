# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The gateway's memory with 1,000 readers that do not read, while a stream of 2 GB passes."""
import concurrent.futures
import re
import resource
import socket
import ssl
import sys
import time
import unittest
from pathlib import Path

from scripted_kit import READ, TRACE, TYPED, GatewayCase, close_cleanly, frame, record

PIECE = frame(bytes(2**16 - 4))
PIECES = 2**15


def fill(node):
    """Sends until the connection takes no more, and returns whether it took any."""
    for count in range(2**20):
        try:
            node.send(PIECE)
        except (BlockingIOError, ssl.SSLWantWriteError):
            return count > 0
    raise AssertionError("the gateway takes bytes without a limit")


class Plain(GatewayCase):
    def test_memory_stays_below_128_mb(self):
        resource.setrlimit(resource.RLIMIT_NOFILE, resource.getrlimit(resource.RLIMIT_NOFILE)[1:] * 2)
        for _ in range(2):
            self.connect()[0].sendall(record(21, bytes(4 * 10**6))[:-1])
        nodes = [self.connect(b"\2" + READ, receive_buffer=4096)[1] for _ in range(1000)]
        for node in nodes:
            node.sendall(TYPED)
            node.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 2**16)
            node.setblocking(False)
        while sum(map(fill, nodes)):
            time.sleep(0.5)
        self.assertGreater(self.metric("released_early_total"), 0)

        caller, source = self.connect(b"\2" + READ)

        def send():
            for piece in (TYPED, *[PIECE] * PIECES, TRACE):
                source.sendall(piece)
            close_cleanly(source)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            self.addCleanup(pool.submit(send).result)
            room = bytearray(2**20)
            received = sum(iter(lambda: caller.recv_into(room), 0))
        self.assertEqual(received, len(TYPED + TRACE) + len(PIECE) * PIECES)
        self.assertEqual(self.metric("connections"), 1002)
        peak = 1024 * int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{self.gateway.pid}/status").read_text())[1])
        print(f"peak memory: {peak / 10**6:.0f} MB", file=sys.stderr)
        self.assertLess(peak, 128 * 10**6)


class WithTls(Plain):
    uses_tls = True


if __name__ == "__main__":
    unittest.main()

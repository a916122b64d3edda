# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Messages of a data node's TCP port, for tests that read or change one node's own copy of a shard.

The tests check the server's data path with this module, so it shares no code with the server.
"""
import re
import struct
from collections.abc import Iterable, Iterator

WRITE_SHARD, EXECUTE_STATEMENT, BACKUP_SHARD, COPY_SHARD, REMOVE_SHARD, LIST_SHARDS = 1, 3, 31, 33, 35, 37
#: The first two bytes of an upload, which goes to the snapshotter.
UPLOAD = bytes([3, 7])

_YEAR_ONE_TO_EPOCH_SECONDS = 62135596800


def _varint(number: int) -> bytes:
    number %= 2**64
    out = bytearray()
    while number > 127:
        out.append(number & 127 | 128)
        number >>= 7
    return bytes(out + bytes([number]))


def take_varint(data: bytes, at: int) -> tuple[int, int]:
    """The number at `at`, and the position behind it."""
    number = shift = 0
    while True:
        number |= (data[at] & 127) << shift
        shift, at = shift + 7, at + 1
        if data[at - 1] < 128:
            return number, at


def encode(*fields: tuple[int, int | str | bytes]) -> bytes:
    """A protobuf message from (field number, value) pairs."""
    parts = []
    for number, value in fields:
        if isinstance(value, int):
            parts += [_varint(number << 3), _varint(value)]
        else:
            data = value.encode() if isinstance(value, str) else value
            parts += [_varint(number << 3 | 2), _varint(len(data)), data]
    return b"".join(parts)


def decode(message: bytes) -> Iterator[tuple[int, bytes]]:
    """The length-delimited fields of a protobuf message. Skips varints; the protocol has no other kinds."""
    at = 0
    while at < len(message):
        tag, at = take_varint(message, at)
        length, at = take_varint(message, at)
        if tag & 7 == 2:
            yield tag >> 3, message[at:at + length]
            at += length


def write_request(database: str, policy: str, shard: int, lines: Iterable[str | bytes]) -> bytes:
    """Each line must be valid line protocol with sorted tags and a time: a real node crashes on a bad point."""
    points = []
    for line in lines:
        parts = re.fullmatch(rb"(.*?[^\\]) (.+) (-?\d+)", line.encode() if isinstance(line, str) else line, re.DOTALL)
        if parts is None:
            raise ValueError(f"not a point with a time: {line!r}")
        seconds, nanos = divmod(int(parts[3]), 10**9)
        texts = b"".join(struct.pack(">I", len(text)) + text for text in (parts[1], parts[2]))
        points.append((2, texts + struct.pack(">Bqih", 1, seconds + _YEAR_ONE_TO_EPOCH_SECONDS, nanos, -1)))
    return encode((1, shard), *points, (3, database), (4, policy))

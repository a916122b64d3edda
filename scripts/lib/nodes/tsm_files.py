# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Reads the values in a tar of TSM files, as BackupShard sends it.

The tests check the server's reader and the fake data node's writer with this module, so it shares no code with them.
"""
import collections
import gzip
import io
import struct
import tarfile
import zlib
from collections.abc import Iterator

from shard_rpc import take_varint

Value = float | int | bool | bytes
#: Series key, field name and time.
Place = tuple[bytes, bytes, int]
#: Inclusive time ranges, by TSM key.
Tombstones = dict[bytes, list[tuple[int, int]]]

FLOAT, INTEGER, BOOLEAN, STRING, UNSIGNED = range(5)
_RAW, _PACKED, _RUN = range(3)
_WORD = 2**64
#: How many numbers a simple8b word holds, by its first four bits.
_PER_WORD = (240, 120, 60, 30, 20, 15, 12, 10, 8, 7, 6, 5, 4, 3, 2, 1)


def _signed(number: int) -> int:
    return (number + _WORD // 2) % _WORD - _WORD // 2


def _first_and_steps(data: bytes, run_includes_first: bool) -> list[int]:
    form, numbers = data[0] >> 4, [int.from_bytes(data[1:9], "big")]
    if form == _RUN:
        step, at = take_varint(data, 9)
        return numbers + [step] * (take_varint(data, at)[0] - run_includes_first)
    for (word,) in struct.iter_unpack(">Q", data[9:]):
        if form == _RAW:
            numbers.append(word)
            continue
        count = _PER_WORD[word >> 60]
        bits = 60 // count
        numbers += [word >> i * bits & 2**bits - 1 for i in range(count)] if bits else [1] * count
    return numbers


def _times(data: bytes) -> list[int]:
    first, *steps = _first_and_steps(data, run_includes_first=True)
    times, scale = [_signed(first)], 10**(data[0] & 15)
    for step in steps:
        times.append(_signed(times[-1] + step * scale))
    return times


def _integers(data: bytes) -> Iterator[int]:
    total = 0
    for zigzag in _first_and_steps(data, run_includes_first=False):
        total += -(zigzag + 1) // 2 if zigzag % 2 else zigzag // 2
        yield total % _WORD


def _floats(data: bytes, count: int) -> Iterator[float]:
    bits, at = "".join(f"{byte:08b}" for byte in data[1:]), 64
    word, width, shift = int(bits[:64], 2), 64, 0
    for _ in range(count):
        yield struct.unpack(">d", word.to_bytes(8, "big"))[0]
        if bits[at] == "0":
            at += 1
            continue
        if bits[at + 1] == "1":
            width = int(bits[at + 7:at + 13], 2) or 64
            shift = 64 - int(bits[at + 2:at + 7], 2) - width
            at += 11
        word ^= int(bits[at + 2:at + 2 + width], 2) << shift
        at += 2 + width


def _decompress_snappy(data: bytes) -> bytes:
    size, at = take_varint(data, 0)
    out = bytearray()
    while len(out) < size:
        form, upper = data[at] & 3, data[at] >> 2
        argument_bytes = (max(upper - 59, 0), 1, 2, 4)[form]
        argument = int.from_bytes(data[at + 1:at + 1 + argument_bytes], "little")
        at += 1 + argument_bytes
        if form == 0:
            length = 1 + (argument if argument_bytes else upper)
            out += data[at:at + length]
            at += length
        else:
            length, distance = (4 + upper % 8, upper // 8 * 256 + argument) if form == 1 else (1 + upper, argument)
            out += (out[-distance:][:length] * (length // distance + 1))[:length]
    return bytes(out)


def _strings(data: bytes) -> Iterator[bytes]:
    text, at = _decompress_snappy(data[1:]), 0
    while at < len(text):
        length, at = take_varint(text, at)
        yield text[at:at + length]
        at += length


def _block(block: bytes) -> Iterator[tuple[int, Value]]:
    length, at = take_varint(block, 1)
    times, data = _times(block[at:at + length]), block[at + length:]
    values: Iterator[Value]
    if block[0] == FLOAT:
        values = _floats(data, len(times))
    elif block[0] == STRING:
        values = _strings(data)
    elif block[0] == BOOLEAN:
        count, at = take_varint(data, 1)
        values = (bool(data[at + i // 8] & 128 >> i % 8) for i in range(count))
    else:
        values = _integers(data) if block[0] == UNSIGNED else map(_signed, _integers(data))
    return zip(times, values, strict=True)


def _tombstones(file: bytes) -> Tombstones:
    ranges: Tombstones = collections.defaultdict(list)
    entries = io.BytesIO(gzip.decompress(file[4:]))
    while length := entries.read(4):
        key = entries.read(int.from_bytes(length, "big"))
        first, last = struct.unpack(">qq", entries.read(16))
        ranges[key].append((first, last))
    return ranges


def _file_values(file: bytes, deleted: Tombstones) -> Iterator[tuple[Place, Value]]:
    index = io.BytesIO(file[int.from_bytes(file[-8:], "big"):-8])
    while length := index.read(2):
        key = index.read(int.from_bytes(length, "big"))
        series, field = key.split(b"#!~#", 1)
        _, blocks = struct.unpack(">BH", index.read(3))
        for offset, size in struct.iter_unpack(">16xQI", index.read(28 * blocks)):
            block = file[offset + 4:offset + size]
            if zlib.crc32(block).to_bytes(4, "big") != file[offset:offset + 4]:
                raise ValueError(f"a block of {key!r} has a wrong checksum")
            for time, value in _block(block):
                if not any(first <= time <= last for first, last in deleted.get(key, ())):
                    yield (series, field, time), value


def files_in(tar: bytes) -> dict[str, bytes]:
    """The contents of each file, by path. ValueError if the tar is cut."""
    if not tar.endswith(bytes(1024)):
        raise ValueError("the tar has no end mark")
    with tarfile.open(fileobj=io.BytesIO(tar), mode="r:") as archive:
        return {entry.name: tar[entry.offset_data:entry.offset_data + entry.size] for entry in archive}


def values_in(files: dict[str, bytes]) -> dict[Place, Value]:
    """The values without the deleted ones. Where files overlap, the later one counts."""
    values: dict[Place, Value] = {}
    for path in sorted(path for path in files if path.endswith(".tsm")):
        marks = files.get(path.removesuffix("tsm") + "tombstone")
        values.update(_file_values(files[path], _tombstones(marks) if marks else {}))
    return values

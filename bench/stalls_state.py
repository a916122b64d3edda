# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The SetData command that fills a cluster for the stalls benchmark (proto/almanac/data.proto)."""
import time

HOUR = 3600 * 10**9
SET_DATA = 17


def varint(number: int) -> bytes:
    out = bytearray()
    while number > 127:
        out.append(number & 127 | 128)
        number >>= 7
    out.append(number)
    return bytes(out)


def integer(field: int, number: int) -> bytes:
    return varint(field << 3) + varint(number)


def nested(field: int, body: bytes) -> bytes:
    return varint(field << 3 | 2) + varint(len(body)) + body


def node(field: int, node_id: int, http: str, tcp: str) -> bytes:
    return nested(field, integer(1, node_id) + nested(2, http.encode()) + nested(3, tcp.encode()))


def databases(count: int, groups_each: int, node_ids: list[int]) -> bytes:
    """Each has one policy of hourly groups, half of them in the future. A group has a shard for each pair of nodes."""
    first = (time.time_ns() // HOUR - groups_each // 2) * HOUR
    times = [integer(2, first + i * HOUR) + integer(3, first + (i + 1) * HOUR) + integer(4, 0)
             for i in range(groups_each)]
    pairs = [nested(3, integer(1, a)) + nested(3, integer(1, b)) for a, b in zip(node_ids[::2], node_ids[1::2])]
    out = []
    group_id = shard_id = 0
    for number in range(count):
        policy = [nested(1, b"rp"), integer(2, 0), integer(3, HOUR), integer(4, 2)]
        for span in times:
            group_id += 1
            group = b"\x08" + varint(group_id) + span
            for owners in pairs:
                shard_id += 1
                shard = b"\x08" + varint(shard_id) + owners
                group += b"\x2a%c%s" % (len(shard), shard)
            policy.append(b"\x2a" + varint(len(group)) + group)
        out.append(nested(5, nested(1, b"db%d" % number) + nested(2, b"rp") + nested(3, b"".join(policy))))
    return b"".join(out) + integer(8, group_id) + integer(9, shard_id)


def set_data(meta_nodes: list[tuple[int, str, str]], data_nodes: list[str], groups: int, database_count: int,
             users: int) -> bytes:
    """`meta_nodes`: id, HTTP address and Raft address of each. `data_nodes`: their TCP addresses."""
    ids = [100 + i for i in range(len(data_nodes))]
    parts = [integer(1, 1), integer(2, 1), integer(3, 1), integer(7, ids[-1])]
    parts.append(databases(database_count, max(1, groups // database_count), ids))
    for number in range(users):
        privilege = nested(4, nested(1, b"db%d" % (number % database_count)) + integer(2, 3))
        parts.append(nested(6, nested(1, b"user%d" % number) + nested(2, b"h" * 60) + integer(3, 0) + privilege))
    parts += [node(10, node_id, address, address) for node_id, address in zip(ids, data_nodes)]
    parts += [node(11, *meta) for meta in meta_nodes]
    return set_data_command(b"".join(parts))


def set_data_command(data: bytes) -> bytes:
    return integer(1, SET_DATA) + nested(100 + SET_DATA, nested(1, data))


def is_accepted(response: bytes) -> bool:
    """Whether a Response has an Index, and no Error, behind its first field."""
    return response[2:3] == varint(3 << 3)

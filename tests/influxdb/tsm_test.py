# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""InfluxDB writes TSM files of every type and encoding, with deletes. src/tsm must read what its queries return.

Usage: tsm_test.py PATH_OF_TSM_EXPORT
"""
import glob
import os
import random
import struct
import subprocess
import sys
import tarfile
import tempfile
import unittest
from typing import Any

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path[:0] = [os.path.join(ROOT, folder) for folder in ("scripts/lib", "scripts/lib/nodes")]

import single_node  # noqa: E402

COUNT = 2300


def lines() -> list[str]:
    """Each series has its own rhythm, which decides how times are encoded. Each field does the same for values."""
    generator = random.Random(1)
    steps = {"even": lambda: 10**9, "seconds": lambda: generator.randint(1, 99) * 10**9,
             "nanos": lambda: generator.randint(1, 2**generator.randint(1, 34)),
             "ones": lambda: 1 + (generator.random() < 0.002)}
    result = []
    for rhythm, step in steps.items():
        when = 0
        for n in range(COUNT):
            when += step()
            text = generator.choice(["", "plain", 'a \\"quote\\" and a \\\\', "größe" * generator.randint(1, 30)])
            fields = {"constant": "1.5", "gauge": f"{generator.uniform(0, 100):.2f}",
                      "wild": repr(generator.uniform(-1, 1) * 10.0**generator.randint(-300, 300)),
                      "counter": f"{-3 * n}i", "small": f"{generator.randint(0, 2**(n // 40))}i",
                      "down": f"{n // 500 - n}i", "huge": f"{generator.randint(-2**63, 2**63 - 1)}i",
                      "flag": generator.choice(["true", "false"]), "text": f'"{text}"'}
            result.append(f"m,rhythm={rhythm} {','.join(f'{k}={v}' for k, v in fields.items())} {when}")
    # Times more than 2^60 ns apart are stored uncompressed.
    return [*result, "far v=1i 1", "far v=2i 2", f"far v=3i {2**61}", "single v=0.1 -7"]


def value_text(kind: str, value: Any) -> str:
    """As tsm_export prints it."""
    if kind == "float":
        return f"f{struct.unpack('>Q', struct.pack('>d', value))[0]}"
    if kind == "string":
        return '"' + str(value).replace("\\", "\\\\").replace('"', '\\"') + '"'
    return f"{value}{kind[0]}" if kind in ("integer", "unsigned") else str(value).lower()


def queried(node: single_node.SingleNode) -> list[str]:
    """Debian does not ship influx_inspect, so queries stand for its export."""
    kinds = {(row["series"], row["fieldKey"]): row["fieldType"] for row in node.query("SHOW FIELD KEYS", "db")}
    assert set(kinds.values()) == {"float", "integer", "unsigned", "boolean", "string"}, kinds
    result = []
    for row in node.query("SELECT * FROM /./", "db"):
        name, when, rhythm = row.pop("series"), row.pop("time"), row.pop("rhythm")
        key = f"{name},rhythm={rhythm}" if rhythm else name
        result += [f"{key} {field}={value_text(kinds[name, field], value)} {when}"
                   for field, value in row.items() if value is not None]
    return result


class TsmFiles(unittest.TestCase):
    def check(self, node: single_node.SingleNode, data_dir: str, minimum: int) -> None:
        theirs = queried(node)
        ours = subprocess.run([PROGRAM, *glob.glob(f"{data_dir}/*/*/*/*.tsm")], capture_output=True, check=True,
                              encoding="utf-8", timeout=60).stdout.splitlines()
        self.assertGreater(len(theirs), minimum)
        self.assertEqual((len(ours), sorted(set(ours) ^ set(theirs))[:5]), (len(theirs), []))

    def test_values_equal_those_of_queries(self) -> None:
        with tempfile.TemporaryDirectory() as root, single_node.SingleNode(os.path.join(root, "node")) as node:
            def snapshot(name: str) -> str:
                """The files as a backup sees them, which no compaction changes."""
                node.back_up(os.path.join(root, name), "-database", "db")
                for archive in glob.glob(f"{root}/{name}/*.tar.gz"):
                    with tarfile.open(archive) as tar:
                        tar.extractall(f"{root}/{name}/data")
                return f"{root}/{name}/data"

            node.query("CREATE DATABASE db WITH SHARD DURATION 5000w")
            node.write("db", lines())
            # The line protocol has no unsigned values in this version. A cast makes them, and JSON keeps 53 bits.
            node.query(f"SELECT small::unsigned AS v INTO unsigned FROM m WHERE small < {2**53} GROUP BY *", "db")
            self.check(node, snapshot("whole"), 4 * COUNT * 9)
            node.query("DELETE FROM m WHERE time >= 500 AND time <= 1200s AND rhythm != 'ones'", "db")
            node.query("DELETE FROM m WHERE time >= 999 AND time <= 1001", "db")
            node.query("DROP SERIES FROM single", "db")
            deleted = snapshot("deleted")
            self.assertTrue(glob.glob(f"{deleted}/*/*/*/*.tombstone"))
            self.check(node, deleted, 2 * COUNT * 9)


if __name__ == "__main__":
    single_node.require()
    PROGRAM = sys.argv.pop(1)
    unittest.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""`./dev bench compare` prints its table although one of the systems hangs."""
import contextlib
import io
import socket
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "bench"))

from compare_bench import Contender, Row, pc, report  # noqa: E402


class System:
    """In its step number `program`, it sends a request to a port that never responds."""

    def __init__(self, name, program, _directory):
        self.name, self.steps_left = name, program

    def step(self):
        self.steps_left -= 1
        if self.steps_left == 0:
            with socket.create_server(("127.0.0.1", 0)) as silent:
                pc.request(f"127.0.0.1:{silent.getsockname()[1]}", "GET", "/", timeout=0.01)
        return 200 if self.name == "Almanac" else 100

    form = settle = step

    def close(self):
        self.steps_left = None


def compare(**hanging_steps):
    contenders = [Contender(name, System, hanging_steps.get(name, 0)) for name in ("Almanac", "peer", "other")]
    with contextlib.redirect_stdout(io.StringIO()) as table, contextlib.redirect_stderr(io.StringIO()):
        is_complete = report([Row("writes", "rate", System.step, 2)], contenders)
    return is_complete, table.getvalue().splitlines()[-1]


class Compare(unittest.TestCase):
    def test_a_peer_that_hangs_in_any_step_loses_only_its_cell(self):
        self.assertEqual(compare(), (True, "| rate | 200 | 2.00 × | 2.00 × |"))
        for step in range(1, 9):
            self.assertEqual(compare(peer=step), (True, "| rate | 200 | failed | 2.00 × |"), step)

    def test_the_run_fails_if_almanac_hangs(self):
        self.assertEqual(compare(Almanac=5), (False, "| rate | failed |  |  |"))


if __name__ == "__main__":
    unittest.main()

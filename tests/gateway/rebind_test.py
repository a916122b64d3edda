# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""`influxd-gateway rebind` changes the named ports of a program, and nothing else about it."""
import os
import signal
import subprocess
import sys
import unittest
from pathlib import Path

from scripted_kit import PROGRAM, pc

#: Binds each port of its arguments from another thread, prints the port that it got, and waits for its input's end.
BINDER = """
import socket, sys, threading
def bind(port):
    with socket.socket() as each:
        each.bind(("127.0.0.1", port))
        print(each.getsockname()[1], flush=True)
for port in sys.argv[1:]:
    thread = threading.Thread(target=bind, args=(int(port),))
    thread.start()
    thread.join()
socket.socket(socket.AF_UNIX).bind(b"\\0rebind" + b"_" * 20 + sys.argv[1].encode())
sys.stdin.read()
"""


def rebind(*words, **options):
    return subprocess.run([PROGRAM, "rebind", *words], input="", capture_output=True, text=True, timeout=60, **options)


class Rebind(unittest.TestCase):
    def test_only_the_named_ports_change(self):
        first, first_to, second, second_to, other = (str(pc.free_port()) for _ in range(5))
        done = rebind(f"{first}={first_to},{second}={second_to}", sys.executable, "-c", BINDER, first, other, second)
        self.assertEqual((done.returncode, done.stdout.split()), (0, [first_to, other, second_to]), done.stderr)

    def test_the_program_keeps_the_process_and_its_exit_status(self):
        with subprocess.Popen([PROGRAM, "rebind", "1=2", "sh", "-c", "echo $$; exit 7"], stdout=subprocess.PIPE) as it:
            self.assertEqual((int(it.stdout.read()), it.wait(60)), (it.pid, 7))

    def test_the_helper_outlasts_a_signal_for_the_group_but_not_the_program(self):
        port, other = str(pc.free_port()), str(pc.free_port())
        script = "import signal, sys; signal.signal(signal.SIGTERM, signal.SIG_IGN); print(flush=True); input()\n"
        with subprocess.Popen([PROGRAM, "rebind", f"{port}={other}", sys.executable, "-c", script + BINDER, port],
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, start_new_session=True) as it:
            it.stdout.readline()
            helper = Path("/proc", Path(f"/proc/{it.pid}/task/{it.pid}/children").read_text().strip())
            os.killpg(it.pid, signal.SIGTERM)
            print(file=it.stdin, flush=True)
            self.assertEqual(it.stdout.readline().strip(), other)
            it.kill()
        pc.wait_for("the helper ends", lambda: not helper.exists() or ") Z " in (helper / "stat").read_text())

    def test_a_host_that_refuses_the_filter_starts_nothing(self):
        """A process can have only one listener."""
        done = rebind("1=2", PROGRAM, "rebind", "3=4", "echo", "started")
        self.assertEqual((done.returncode, done.stdout), (1, ""))
        self.assertIn("this host refuses a seccomp listener", done.stderr)

    def test_wrong_usage_starts_nothing(self):
        for ports in ("", "1", "1=", "=2", "0=2", "1=65536", "1=1", "1=2,1=3", "1=2,2=3", "1=2,", "-1=2", "a=b"):
            done = rebind(ports, "echo", "started")
            self.assertEqual((done.returncode, done.stdout), (2, ""), ports)
        self.assertEqual(rebind("1=2").returncode, 2)
        self.assertIn("cannot run /missing: No such file", rebind("1=2", "/missing").stderr)


if __name__ == "__main__":
    unittest.main()

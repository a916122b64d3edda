# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Runs influxd-ctl with only the given environment, and writes files as editors and shells save them."""
import fcntl
import os
import pty
import select
import struct
import subprocess
import termios
from collections.abc import Iterator
from typing import Any

import harness


def run(*words: str | os.PathLike[str], env: dict[str, str] | None = None, program: str = "influxd-ctl",
        **options: Any) -> subprocess.CompletedProcess[str]:
    if "input" not in options:
        options.setdefault("stdin", subprocess.DEVNULL)
    return subprocess.run([os.path.join(harness.BIN, program), *words], capture_output=True, text=True, timeout=60,
                          check=False, env=env or {}, **options)


def saved_forms(text: str) -> Iterator[tuple[str, bytes]]:
    """`text` has no final line end."""
    windows = text.replace("\n", "\r\n") + "\r\n"
    yield "no line end", text.encode()
    yield "CRLF", windows.encode()
    yield "byte-order mark", windows.encode("utf-8-sig")
    yield "blank lines", f"\n \n{text}\n\n\t\n".encode()
    for encoding in ("utf-16-le", "utf-16-be"):
        yield encoding, ("\ufeff" + windows + "\r\n").encode(encoding)


def on_terminal(*words: str, columns: int = 80, program: str = "influxd-ctl") -> list[str]:
    """The lines that a command prints on a terminal of that width."""
    command = ["/bin/sh", "-c", '"$@"; echo EXITED', "sh", os.path.join(harness.BIN, program), *words]
    with Terminal(command, {"TERM": "dumb"}, columns) as terminal:
        return terminal.expect("EXITED").splitlines()[:-1]


class Terminal:
    """A program whose three streams are a terminal."""

    def __init__(self, command: list[str], env: dict[str, str] | None = None, columns: int = 0) -> None:
        self.ours, self.theirs = pty.openpty()
        fcntl.ioctl(self.ours, termios.TIOCSWINSZ, struct.pack("4H", 24, columns, 0, 0))
        self.process = subprocess.Popen(command, stdin=self.theirs, stdout=self.theirs, stderr=self.theirs, env=env,
                                        start_new_session=True)

    def __enter__(self) -> "Terminal":
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait()
        os.close(self.ours)
        os.close(self.theirs)

    def send(self, text: str) -> None:
        os.write(self.ours, text.encode())

    def expect(self, text: str) -> str:
        """What the program prints up to `text`."""
        shown = b""
        while not shown.endswith(text.encode()):
            if not select.select([self.ours], [], [], 30)[0]:
                raise TimeoutError(f"no {text!r} in {shown!r}")
            shown += os.read(self.ours, 1)
        return shown.decode()

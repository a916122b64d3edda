# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Runs the shell blocks of a manual page as a reader would: in order, unchanged, in one shell.

A `text` block that follows an `sh` block lists lines that the `sh` block must print.
"""
import contextlib
import dataclasses
import os
import re
import signal
import subprocess
import sys
import tempfile
import textwrap
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]

_INSIDE = "ALMANAC_PRIVATE_NETWORK"
_SEPARATOR = "--- end of block ---"
_HEADING_OR_FENCE = re.compile(
    r"^(?P<level>#+) +(?P<title>[^\n]*)$|^ *```(?P<language>\w*)\n(?P<body>.*?)^ *```$", re.MULTILINE | re.DOTALL)


@dataclasses.dataclass
class Block:
    commands: str
    expected: list[str] = dataclasses.field(default_factory=list)


def extract(markdown: str, heading: str) -> list[Block]:
    """Returns the `sh` blocks under a heading and its subheadings. Raises LookupError if there are none."""
    blocks: list[Block] = []
    level = 0  # The heading's level, once it is found.
    previous = None  # The language of the previous fence; None after a heading.
    for match in _HEADING_OR_FENCE.finditer(markdown):
        if not level:
            level = len(match["level"]) if match["title"] == heading else 0
        elif match["level"] and len(match["level"]) <= level:
            break
        elif match["language"] == "sh":
            blocks.append(Block(textwrap.dedent(match["body"])))
        elif match["language"] == "text" and previous == "sh":
            blocks[-1].expected = _lines(match["body"])
        previous = match["language"]
    if not blocks:
        raise LookupError(f"no sh block under the heading {heading!r}")
    return blocks


def with_borrowed_steps(markdown: str) -> str:
    """Replaces each link `[step N of ...](PAGE#steps)` with the text of that step, as a reader would follow it."""
    def step(link: re.Match[str]) -> str:
        steps = (ROOT / "docs" / link[2]).read_text().partition("\n## Steps\n")[2]
        return re.findall(rf"(?ms)^{link[1]}\. .*?(?=^\S)", steps)[0]
    return re.sub(r"\[step (\d+) of [^\]]+\]\((\w+\.md)#steps\)", step, markdown)


def enter_private_network() -> None:
    """Restarts this program in a network namespace that has only loopback, so that pages can use the default ports."""
    if _INSIDE not in os.environ:
        as_root = [] if os.geteuid() == 0 else ["-r"]
        os.environ[_INSIDE] = "1"
        os.execvp("unshare", ["unshare", "-n", *as_root, sys.executable, "-B", *sys.argv])
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)


class Shell:
    """A scratch directory in which blocks run. Create it with `shell()`."""

    def __init__(self, root: Path, programs: Mapping[str, str]) -> None:
        self.directory = root / "home"
        self.directory.mkdir()
        self._root = root
        self._groups: list[int] = []
        (root / "bin").mkdir()
        for name, path in programs.items():
            (root / "bin" / name).symlink_to(Path(path).resolve(strict=True))

    def run(self, blocks: Sequence[Block], variables: Mapping[str, str] | None = None,
            timeout: float = 120, prefix: Sequence[str] = ()) -> list[str]:
        """Runs the blocks in one bash, and returns each block's output. Background processes continue until `close()`.

        `prefix` comes before bash on the command line, for example to enter another host.
        Raises AssertionError if a command fails, an expected line is missing or the timeout expires.
        """
        # `set -e` ignores a failure within a chain such as `a && b`, so `(exit $?)` repeats the block's status.
        script = "".join(f"{block.commands}\n(exit $?); echo; echo '{_SEPARATOR}'\n" for block in blocks)
        environment = {"PATH": f"{self._root / 'bin'}:{os.defpath}", "HOME": str(self.directory), **(variables or {})}
        # A file, because background processes would keep a pipe open.
        with tempfile.NamedTemporaryFile(dir=self._root) as output:
            process = subprocess.Popen([*prefix, "bash", "-euo", "pipefail", "-c", script], cwd=self.directory,
                                       env=environment, stdin=subprocess.DEVNULL, stdout=output, stderr=output,
                                       start_new_session=True)
            self._groups.append(process.pid)
            try:
                ending = f"exited with {process.wait(timeout)}"
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()
                ending = f"timed out after {timeout} s"
            *outputs, rest = Path(output.name).read_text(errors="replace").split(f"\n{_SEPARATOR}\n")
        if len(outputs) < len(blocks):
            raise self._failure(blocks[len(outputs)], ending, rest)
        for block, printed in zip(blocks, outputs, strict=True):
            missing = [line for line in block.expected if line not in _lines(printed)]
            if missing:
                raise self._failure(block, f"did not print {missing}", printed)
        return outputs

    def close(self) -> None:
        """Kills every process that the blocks left running."""
        for group in self._groups:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(group, signal.SIGKILL)

    def _failure(self, block: Block, problem: str, printed: str) -> AssertionError:
        logs = "".join(f"\n{log.name}:\n{log.read_text(errors='replace')[-2000:]}"
                       for log in sorted(self.directory.rglob("*.log")))
        return AssertionError(f"this block {problem}:\n{block.commands}\noutput:\n{printed}{logs}")


@contextlib.contextmanager
def shell(programs: Mapping[str, str]) -> Iterator[Shell]:
    """Yields a Shell whose PATH starts with `programs`, a map from command name to file."""
    with tempfile.TemporaryDirectory(prefix="almanac-docs-", ignore_cleanup_errors=True) as root:
        with contextlib.closing(Shell(Path(root), programs)) as opened:
            yield opened


def _lines(text: str) -> list[str]:
    """Returns the non-empty lines, with each run of white space reduced to one space."""
    return [" ".join(line.split()) for line in text.splitlines() if line.strip()]

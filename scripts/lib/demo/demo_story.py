# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The demo's output: numbered steps in plain English, and on request every command and check."""
import textwrap

WIDTH = 100


class Story:
    def __init__(self, is_verbose: bool) -> None:
        self.failed: list[str] = []
        self._is_verbose = is_verbose
        self._steps = 0
        #: The details of this step that have not been printed. A failure prints them.
        self._held_back: list[str] = []

    def begin(self, title: str) -> None:
        self._steps += 1
        self._held_back.clear()
        print(f"\n{self._steps}. {title}", flush=True)

    def did(self, text: str) -> None:
        self._say("Action", text)

    def conclude(self, clients: str, checked: str) -> None:
        """Call it after the step's checks. After a failure, it claims nothing."""
        if not self.failed:
            self._say("Clients", clients)
            self._say("Checked", checked)

    def output(self, text: str) -> None:
        """What a program has printed."""
        self._detail(textwrap.indent(text.rstrip(), 8 * " "))

    def check(self, held: bool, text: str) -> None:
        if held:
            self._detail("  ok  " + text)
            return
        print(*self._held_back, "FAIL  " + text, sep="\n", flush=True)
        self._held_back.clear()
        self.failed.append(text)

    def _detail(self, text: str) -> None:
        if self._is_verbose:
            print(text, flush=True)
        else:
            self._held_back.append(text)

    @staticmethod
    def _say(label: str, text: str) -> None:
        print(textwrap.fill(text, WIDTH, initial_indent=f"   {label + ':':9}", subsequent_indent=12 * " ",
                            break_on_hyphens=False), flush=True)

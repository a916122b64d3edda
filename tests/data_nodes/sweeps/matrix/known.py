# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The cells that are known to fail, until the product is corrected."""
import dataclasses
import fnmatch


@dataclasses.dataclass(frozen=True)
class Known:
    #: Names of cells, in which * stands for any text.
    cells: tuple[str, ...]
    #: The rule of the oracle that they break. A breach of another rule still fails the test.
    rule: str
    reason: str


KNOWN: list[Known] = []


def reason_for(cell: str, rule: str) -> str:
    return next((known.reason for known in KNOWN
                 if known.rule == rule and any(fnmatch.fnmatchcase(cell, name) for name in known.cells)), "")

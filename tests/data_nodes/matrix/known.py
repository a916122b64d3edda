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


_CHANGING_OWNERS = ("copy-shard", "drain", "jobs-cancel", "kill-copy-shard", "move-shard*", "rebalance*", "remove-data",
                    "remove-shard*")

KNOWN = [
    Known(tuple(f"{command}/during-backup/*" for command in (*_CHANGING_OWNERS, "maintenance")), "other-command",
          "nothing waits for a backup, so it has a doubt if the owners of a shard change or one of them stops"),
    Known(("jobs-cancel/hung/*", "jobs-cancel/writes-failing/*", "kill-copy-shard/hung/*",
           "kill-copy-shard/writes-failing/*"), "effect",
          "a cancelled move does not end while an owner of its shard hangs or cannot flush"),
    Known(("update-data/missing/owner",), "advice",
          "a shard that one owner lacks, while the other has a new disk, is reported as unavailable instead of lost, "
          "and no printed command ends that"),
]


def reason_for(cell: str, rule: str) -> str:
    return next((known.reason for known in KNOWN
                 if known.rule == rule and any(fnmatch.fnmatchcase(cell, name) for name in known.cells)), "")

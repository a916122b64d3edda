# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Shows that a seeded test reaches the faults and operations that it claims."""
from collections.abc import Iterable, Mapping


def report(counts: Mapping[str, int], claims: Iterable[str], is_whole: bool = True) -> None:
    """Prints the faults that took effect and the operations that succeeded, and raises if a claimed kind is missing.

    A run that the user has shortened is not `is_whole`, and may miss a kind.
    """
    for kind, count in sorted(counts.items()):
        print(f"  {kind}: {count}", flush=True)
    if not is_whole:
        print("Coverage was not checked: the run is too short")
    elif unreached := [kind for kind in claims if not counts.get(kind)]:
        raise AssertionError("never reached: " + "; ".join(unreached))

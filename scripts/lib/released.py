# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The releases whose files must open, by commit, and where scripts/build_released puts a release's programs."""
from pathlib import Path

#: Version 0.1.0, at feature level 0.
FIRST = "3d93657"
#: Also reports the version 0.1.0.
LEVEL_4 = "9e6d65a"
#: Version 0.2.0.
LEVEL_5 = "b94cc4c"
#: Version 0.3.0.
LEVEL_6 = "bfe9eca"
#: Version 0.4.0.
LEVEL_7 = "dc631c1"
#: Version 0.5.0.
LEVEL_8 = "fdfbe36"
#: Version 0.6.0.
LEVEL_9 = "270517e"
#: Version 0.7.0.
LEVEL_10 = "dbe0ba2"
#: Version 0.8.0.
LEVEL_11 = "3b91302"
#: Version 0.9.0, which is also at feature level 11.
VERSION_0_9 = "d4a9a35"
#: Version 0.10.0.
LEVEL_12 = "114e970"
#: Version 0.11.0, which is also at feature level 12.
VERSION_0_11 = "a76df53"
#: Version 0.12.0.
LEVEL_13 = "ff6aac8"

ALL = (FIRST, LEVEL_4, LEVEL_5, LEVEL_6, LEVEL_7, LEVEL_8, LEVEL_9, LEVEL_10, LEVEL_11, VERSION_0_9,
       LEVEL_12, VERSION_0_11, LEVEL_13)
#: Only this release's programs must work with today's.
LAST = ALL[-1]
#: The last release's feature level. Below it, a server has no management routes.
FLOOR_LEVEL = 13


def prefix(commit: str) -> Path:
    """The directory with the release's bin, include and lib."""
    path = Path(__file__).resolve().parents[2] / "build" / "released" / commit
    if not (path / "bin").is_dir():
        raise FileNotFoundError(f"{path}/bin is missing; run scripts/build_released")
    return path


def programs(commit: str) -> str:
    return str(prefix(commit) / "bin")

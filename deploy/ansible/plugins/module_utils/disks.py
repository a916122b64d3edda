# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The directories of a host's nodes: what they hold, and which user owns them."""
import os
import pwd
import shutil
from pathlib import Path

from .common import Failure, Json, attempt, run

_HOME = Path("/var/lib/influxdb")
DEFAULTS = {"meta.dir": f"{_HOME}/meta", "data.dir": f"{_HOME}/data", "data.wal-dir": f"{_HOME}/wal",
            "hinted-handoff.dir": f"{_HOME}/hh"}
#: The database in which the leader marks a member's disk.
_MARKER = "_almanac"
_FIRST_LOGIN_UID = 1000


def directories(settings: Json) -> dict[str, str]:
    return {key: str(settings[key]) for key in DEFAULTS if key in settings}


def describe(folders: dict[str, str]) -> Json:
    """What a data node would find in these directories."""
    def shards(folder: str) -> list[Path]:
        return [shard for shard in Path(folder).glob("*/*/*")
                if shard.name.isdecimal() and shard.parent.name != "_series" and shard.parents[1].name != _MARKER]
    data = Path(folders["data.dir"])
    return {"shard_folders": list(filter(shards, (folders["data.dir"], folders["data.wal-dir"]))),
            "index_types": sorted({"tsi1" if (shard / "index").exists() else "inmem" for shard in shards(str(data))}),
            "has_marker": (data / _MARKER).is_dir(),
            "bytes": shutil.disk_usage(next(filter(Path.exists, (data, *data.parents)))).total}


def _permits(test: str, folder: Path) -> bool:
    return attempt("setpriv", "--reuid=influxdb", "--regid=influxdb", "--init-groups", "test", test,
                   folder).returncode == 0


def _take_over(folder: Path) -> None:
    """A disk that outlives its system keeps the uid that the user influxdb had there."""
    former = folder.stat().st_uid
    if former in (0, pwd.getpwnam("influxdb").pw_uid) or _permits("-w", folder):
        return
    is_person = former >= _FIRST_LOGIN_UID and attempt("getent", "passwd", str(former)).returncode == 0
    for parent in reversed(folder.parents):
        if parent.stat().st_uid == former and not is_person and not _permits("-x", parent):
            shutil.chown(parent, "influxdb", "influxdb")
    # chown changes a directory after its content, so the next run continues an interrupted change.
    run("chown", "--recursive", "--no-dereference", f"--from=+{former}", "influxdb:influxdb", folder)


def provide(paths: list[str]) -> None:
    """Makes the directories usable for the user influxdb. The units create those in its home."""
    for path in filter(os.path.exists, (str(_HOME), *paths)):
        _take_over(Path(path).resolve())
    for folder in map(Path, paths):
        if folder.is_relative_to(_HOME):
            continue
        if not folder.exists():
            folder.mkdir(0o700, parents=True)
            shutil.chown(folder, "influxdb", "influxdb")
        if not _permits("-w", folder):
            raise Failure(f"the user influxdb cannot write to {folder}; run chown -R influxdb: {folder}, and let that "
                          "user enter the directories above it")

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Creates the cluster's users, but never again with the password that a dropped one had, which may have leaked."""
import hashlib
import secrets
from collections.abc import Iterator

from ..module_utils.common import Failure, read, write
from .cluster import Cluster
from .site import Site

_ADMINS = ("admin", "almanac")
#: Has a line for each user that a run has seen, with the digest of the password that its file had then.
_RECORD = "seen-users"


def _entry(site: Site, name: str) -> str:
    return f"{name} {hashlib.sha256(site.secret(name).encode()).hexdigest()}\n"


def open_record(site: Site, is_new: bool) -> None:
    """Must precede the forming of a cluster. A new or rebuilt cluster has dropped no user."""
    record = site.directory / _RECORD
    if is_new or (site.directory / "restoring").exists():
        write(record, "")
    elif not record.exists():
        # Release 0.6.0 kept no record, but wrote these two files before and after it created the users.
        had_users = all((site.directory / name).exists() for name in ("formed", "telegraf.conf"))
        write(record, "".join(_entry(site, file.stem) for file in site.directory.glob("*.secret")
                              if had_users and not file.with_suffix(".unfinished").exists()))


def ensure(site: Site, cluster: Cluster, grants: dict[str, list[str]]) -> Iterator[str]:
    """Yields the changes. An existing user keeps its password and rights, unless a run stopped before its grant."""
    existing = {user["name"] for user in cluster.ask("user", "list").get("users", [])}
    for name, grant in grants.items():
        file, seen = site.secret_file(name), read(site.directory / _RECORD).splitlines(keepends=True)
        unfinished = file.with_suffix(".unfinished")
        if name not in existing and _entry(site, name) in seen:
            command = f"openssl rand -hex 32 >{file}"
            if name == "telegraf":  # The run writes that file again, with the new password.
                command += f"; rm -f {site.directory / 'telegraf.conf'}"
            advice = f"to create it with a new password, run `{command}`, and repeat this run"
            if name == "almanac":
                raise Failure(f"the user almanac was dropped, but the meta servers and the backups need it; {advice}")
            cluster.warn(f"the user {name} was dropped, and stays absent; {advice}")
            continue
        if name not in existing:
            if not file.exists():
                write(file, secrets.token_hex(32) + "\n")
            write(unfinished, "")
            yield cluster.ask("user", "create", name, "-new-pwd-file", str(file),
                              *(["-as-admin"] if name in _ADMINS else []))["text"]
        if _entry(site, name) not in seen:
            write(site.directory / _RECORD, "".join([*seen, _entry(site, name)]))
        if grant and unfinished.exists():
            yield cluster.ask("user", "grant", name, *grant)["text"]
        unfinished.unlink(missing_ok=True)

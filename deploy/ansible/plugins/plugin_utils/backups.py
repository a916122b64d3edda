# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The admin host's profile and nightly backup, and the restore of a lost cluster."""
import re
import time
from collections.abc import Iterator
from pathlib import Path

from ..module_utils import configs
from ..module_utils.common import Failure, attempt, journal, read, run, write
from . import rendering
from .cluster import Cluster
from .site import Site

PROFILES = Path("/root/.config/influxd-ctl/profiles.toml")
#: Belongs to the operator once it exists, and can hold the keys of a bucket.
SETTINGS = Path("/etc/default/influxd-backup")
_SERVICE, _TIMER = "influxd-backup.service", "influxd-backup.timer"
_DAY_SECONDS = 86400
_WITH_SETTINGS = ("sh", "-ac", f'[ ! -e {SETTINGS} ] || . {SETTINGS}; exec "$@" 2>&1', "sh")


def profile_problems(site: Site) -> Iterator[str]:
    profiles = configs.parse(read(PROFILES), str(PROFILES))
    if profiles and (profiles.get("default"), profiles.get("production.secret-file")) != (
            "production", str(site.secret_file("internal"))):
        yield (f"the default profile in {PROFILES}, which the nightly backup uses, is not that of {site.directory}; "
               "move the file away, or use another admin host")


def save_profile(site: Site, servers: list[str]) -> bool:
    """Changes only the list of servers in an existing file."""
    text = read(PROFILES) or rendering.example(site, PROFILES.name)
    return write(PROFILES, re.sub(r'(?ms)^(\[production\][^[]*?^\s*bind *= *)(\[.*?\]|".*?")',
                                  lambda match: match[1] + configs.literal(sorted(servers)), text, count=1))


def schedule(site: Site) -> bool:
    """Makes the first backup, and only then enables the timer, so that a later run repeats a failed one."""
    is_changed = not SETTINGS.exists() and write(SETTINGS, rendering.example(site, SETTINGS.name))
    if attempt("systemctl", "is-enabled", _TIMER).returncode == 0:
        return is_changed
    if attempt("systemctl", "start", _SERVICE, timeout=_DAY_SECONDS).returncode != 0:
        raise Failure(f"the first backup has failed; check {SETTINGS}:", *journal(_SERVICE))
    run("systemctl", "enable", "--now", _TIMER)
    return True


def begin_restore(site: Site) -> None:
    run(*_WITH_SETTINGS, "influxd-ctl", "restore", "-list", re.sub(r"/[^/]+\.manifest$", "", site.options["restore"]))
    run("systemctl", "disable", "--now", _TIMER)
    write(site.directory / "restoring", site.options["restore"])


def restore(site: Site, cluster: Cluster) -> list[str]:
    """The new cluster has another id, so its backups get a new directory or prefix."""
    def moved(match: re.Match[str]) -> str:
        return re.sub(r"(-\d{8}T\d{6})?/*$", "", match[1]) + time.strftime("-%Y%m%dT%H%M%S", time.gmtime()) + match[2]
    text = read(SETTINGS) or rendering.example(site, SETTINGS.name)
    if not re.search(r"(?m)^BACKUP_DIRECTORY=", text):
        text += "\nBACKUP_DIRECTORY=/var/backups/influxdb\n"
    write(SETTINGS, re.sub(r"""(?m)^(BACKUP_DIRECTORY=.*?)(["']? *)$""", moved, text))
    report = run(*_WITH_SETTINGS, *cluster.command, "restore", "-cluster", "-y",
                 site.options["restore"], timeout=7 * _DAY_SECONDS)
    (site.directory / "restoring").replace(site.directory / "restored")
    return [*report.splitlines()[-20:], f"{SETTINGS} now names a new place for the backups"]

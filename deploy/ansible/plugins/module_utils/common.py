# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""What the admin host and the cluster's hosts both need: errors, programs, files and packages."""
import grp
import os
import subprocess
import time
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

Json = dict[str, Any]

CONFIGS = {"meta": "/etc/influxdb/influxdb-meta.conf", "data": "/etc/influxdb/influxdb.conf"}
AUTHORITY = "/etc/influxdb/authority.pem"
DATA_UNIT = "/etc/systemd/system/influxdb.service"
DATA_PROGRAM = "/usr/local/bin/influxd"
REPAIR_SCRIPT = "/usr/local/bin/influxd-repair"
BALANCER_CONFIG = "/etc/haproxy/influxdb.cfg"
#: Has a file for each service that has not been restarted since its files changed, so that a later run restarts it.
PENDING = Path("/var/lib/almanac-ansible")


class Failure(Exception):
    """Ends the run. Each argument is one problem, in words for the operator."""


def fail_on(problems: Iterable[str]) -> None:
    if found := list(dict.fromkeys(problems)):
        raise Failure(*found)


def attempt(*command: str | Path, timeout: float = 900) -> "subprocess.CompletedProcess[str]":
    # The caller's variables must not change what a configuration file means, or which cluster the tool reaches.
    variables = {name: value for name, value in os.environ.items() if not name.startswith("INFLUX")}
    try:
        return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, encoding="utf-8",
                              errors="replace", timeout=timeout, env=variables | {"DEBIAN_FRONTEND": "noninteractive"})
    except subprocess.TimeoutExpired as error:
        raise Failure(str(error)) from error


def run(*command: str | Path, timeout: float = 900) -> str:
    done = attempt(*command, timeout=timeout)
    if done.returncode != 0:
        raise Failure(f"{' '.join(map(str, command))} exited with {done.returncode}:",
                      *(done.stdout + done.stderr).splitlines()[-20:])
    return done.stdout


def wait_until(condition: Callable[[], object], seconds: float) -> bool:
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(1)
    return True


def read(path: str | Path) -> str:
    """Returns an empty text for a missing file."""
    try:
        return Path(path).read_text(encoding="utf-8-sig", errors="replace")
    except FileNotFoundError:
        return ""


def write(path: str | Path, content: str | bytes, mode: int = 0o600, group: str = "") -> bool:
    """Replaces a file atomically, unless it has that content. Returns whether it did."""
    file, wanted = Path(path), content.encode() if isinstance(content, str) else content
    if file.exists() and file.read_bytes() == wanted:
        return False
    file.parent.mkdir(parents=True, exist_ok=True)
    partial = file.with_name(f".{file.name}.partial")
    with open(os.open(partial, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as stream:
        stream.write(wanted)
        stream.flush()
        if group:
            os.chown(partial, -1, grp.getgrnam(group).gr_gid)
        partial.chmod(mode)
        os.fsync(stream.fileno())
    partial.replace(file)
    return True


def erase(paths: Iterable[str], directory: str) -> None:
    """Deletes files and the playbooks' copies of them, but nothing that belongs to the cluster's `directory`."""
    kept = {file.resolve() for file in Path(directory).rglob("*")}
    for path in map(Path, paths):
        for name in (path.name, f"{path.name}.before-ansible", f".{path.name}.partial"):
            if (file := path.parent.resolve() / name) not in kept:
                file.unlink(missing_ok=True)


def installed_version(package: str) -> str:
    """Returns an empty text unless the package is installed completely."""
    state, _, version = attempt("dpkg-query", "-W", "-f", "${db:Status-Status} ${Version}",
                                package).stdout.partition(" ")
    return version if state == "installed" else ""


def has_remains(package: str) -> bool:
    """This includes a package that is installed in part, or removed but not purged."""
    return attempt("dpkg-query", "-W", "-f", "${db:Status-Status}", package).stdout not in ("", "not-installed")


def has_package(package: Json) -> bool:
    """Also compares the checksums, because two builds can have one version."""
    return bool(installed_version(package["name"]) == package["version"] and package["sums"]
                == attempt("dpkg-query", "--control-show", package["name"], "md5sums").stdout)


def choose_package(builds: list[Json]) -> Json:
    """Of the builds of one package, returns the installed one, or else the first whose dependencies apt can provide."""
    for build in builds:
        if has_package(build):
            return build
    for build in builds:
        if not build["depends"]:
            return build
        done = attempt("apt-get", "-qq", "satisfy", "--simulate", "--no-remove", "--no-install-recommends",
                       build["depends"])
        if done.returncode == 0:
            return build
    raise Failure(f"apt cannot provide what {build['path']} depends on; run apt-get update there, and check that the "
                  "release has its folder static:", *(done.stdout + done.stderr).splitlines()[-10:])


def apt_get(*arguments: str) -> None:
    attempt("dpkg", "--configure", "--pending")  # After an interruption, apt-get refuses to work without this.
    run("apt-get", "-q", "-y", "-o", "DPkg::Lock::Timeout=300", "-o", "Dpkg::Options::=--force-confold", *arguments)


def install_packages(*packages: str) -> None:
    apt_get("install", "--reinstall", "--no-remove", "--no-install-recommends", *packages)


def journal(unit: str) -> list[str]:
    return attempt("journalctl", "--unit", unit, "--lines", "30", "--output", "cat").stdout.splitlines()

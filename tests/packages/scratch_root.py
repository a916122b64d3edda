# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Builds Debian packages and installs them with the real dpkg into a scratch root."""
import os
import platform
import shutil
import subprocess
from collections.abc import Mapping
from pathlib import Path

CONFIG = "etc/influxdb/influxdb-meta.conf"


def run(*command: str | Path, environment: Mapping[str, str] | None = None, timeout: float = 1100) -> str:
    done = subprocess.run(command, capture_output=True, text=True, stdin=subprocess.DEVNULL, env=environment,
                          timeout=timeout, check=False)
    if done.returncode != 0:
        raise AssertionError(f"{' '.join(map(str, command))}\n{done.stdout[-4000:]}{done.stderr[-4000:]}")
    return done.stdout


def why_no_system(*programs: str) -> str:
    """Why this machine cannot make an empty Debian and use `programs` on it; empty if it can."""
    if os.geteuid() != 0:
        return "it needs root"
    if platform.freedesktop_os_release().get("ID") != "debian":
        return "the packages must be built on Debian"
    missing = [program for program in ("debootstrap", *programs) if not shutil.which(program)]
    return f"{', '.join(missing)} not found; run scripts/setup test-all" if missing else ""


def base_archive() -> str:
    """An empty Debian of this machine's release, whose libraries the programs were linked with."""
    script = Path(__file__).resolve().parents[2] / "scripts/base_root"
    return run(script, platform.freedesktop_os_release()["VERSION_CODENAME"]).strip()


def commit_copy(repository: Path) -> None:
    """Commits a copy of the working tree, so that uncommitted changes are tested too."""
    shutil.copytree(Path(__file__).resolve().parents[2], repository,
                    ignore=shutil.ignore_patterns(".*", "build", "target", "conformance"))
    git = ("git", "-C", repository, "-c", "user.name=test", "-c", "user.email=test@localhost")
    for command in (("init", "-b", "main"), ("add", "."), ("commit", "-m", "copy")):
        run(*git, *command)


def build_almanac(bin_dir: str, folder: Path, with_dependencies: bool = False) -> list[Path]:
    """The three programs' packages. Computing their dependencies takes seconds, and a `Root` ignores them."""
    computed = "ON" if with_dependencies else "OFF"
    run("cpack", "--config", Path(bin_dir).parent / "CPackConfig.cmake", "-B", folder,
        "-D", "CPACK_COMPONENTS_ALL=server;tool;gateway", "-D", "CPACK_DEBIAN_COMPRESSION_TYPE=gzip",
        "-D", f"CPACK_DEBIAN_SERVER_PACKAGE_SHLIBDEPS={computed}",
        "-D", f"CPACK_DEBIAN_GATEWAY_PACKAGE_SHLIBDEPS={computed}",
        "-D", f"CPACK_DEBIAN_TOOL_PACKAGE_SHLIBDEPS={computed}")
    return sorted(folder.glob("almanac-*.deb"))


def build_stand_in(folder: Path, files: Mapping[str, str], name: str = "influxdb-cluster",
                   version: str = "1.8.11") -> Path:
    """A package with the given files. Those below etc are conffiles, and the others are executable."""
    tree = folder / f"{name}_{version}"
    control = f"Package: {name}\nVersion: {version}\nArchitecture: all\nMaintainer: test\nDescription: stand-in\n"
    conffiles = "".join(f"/{path}\n" for path in files if path.startswith("etc/"))
    for path, text in {**files, "DEBIAN/control": control, "DEBIAN/conffiles": conffiles}.items():
        (tree / path).parent.mkdir(parents=True, exist_ok=True)
        (tree / path).write_text(text)
        (tree / path).chmod(0o755 if path.startswith("usr/") else 0o644)
    (tree / "DEBIAN").chmod(0o755)
    package = folder / f"{tree.name}.deb"
    run("dpkg-deb", "--root-owner-group", "--build", tree, package)
    return package


class Root:
    """An empty system. Maintainer scripts run outside it, and find it through DPKG_ROOT."""

    def __init__(self, path: Path, has_user: bool = False) -> None:
        """With `has_user`, the user influxdb exists and has the ids of the caller."""
        self.path = path
        for folder in ("var/lib/dpkg/info", "var/lib/dpkg/updates", "etc"):
            (path / folder).mkdir(parents=True)
        for name in ("var/lib/dpkg/status", "etc/passwd", "etc/group"):
            (path / name).touch()
        if has_user:
            (path / "etc/passwd").write_text(f"influxdb:x:{os.getuid()}:{os.getgid()}::/var/lib/influxdb:/bin/false\n")

    def dpkg(self, *arguments: str | Path, variables: Mapping[str, str] | None = None) -> str:
        as_root = [] if os.geteuid() == 0 else ["fakeroot"]
        return run(*as_root, "dpkg", f"--root={self.path}", f"--log={self.path}/dpkg.log", "--force-script-chrootless",
                   "--force-depends", "--force-unsafe-io", *arguments,
                   environment={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", **(variables or {})})

    def files(self) -> dict[str, bytes]:
        """The programs and configuration files."""
        return {str(path.relative_to(self.path)): path.read_bytes()
                for folder in ("usr/bin", "etc/influxdb") for path in (self.path / folder).glob("*")}

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Downloads and unpacks packages of this machine's Debian release, for any architecture.

apt runs with lists of its own, so it needs no root and installs nothing. It verifies Debian's signatures as usual.
"""
import getpass
import platform
import re
import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path

KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"


def output(*command: str | Path, cwd: Path | None = None) -> str:
    return subprocess.run(command, cwd=cwd, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


@dataclass(frozen=True)
class Package:
    name: str
    architecture: str
    version: str
    source: str
    source_version: str

    @staticmethod
    def parse(control: str) -> "Package":
        fields = dict(re.findall(r"^(\w+): (.*)$", control, re.M))
        source, _, version = fields.get("Source", fields["Package"]).partition(" ")
        return Package(fields["Package"], fields["Architecture"], fields["Version"], source,
                       version.strip("()") or fields["Version"])


class Archive:
    def __init__(self, folder: Path, architectures: list[str], release: str = "") -> None:
        """Reads the current package lists from the machine's mirrors. `release` is another codename than its own."""
        self.folder = folder
        for part in ("lists/partial", "archives/partial", "empty"):
            (folder / part).mkdir(parents=True, exist_ok=True)
        (folder / "status").touch()
        codename = platform.freedesktop_os_release().get("VERSION_CODENAME")
        mirrors = {f"{uri} {release or codename}{suffix}" for suffix in ("", "-updates", "-security")
                   for uri in output("apt-get", "indextargets", "--format", "$(REPO_URI)",
                                     "Origin: Debian", f"Codename: {codename}{suffix}").splitlines()}
        if not mirrors:
            raise SystemExit("apt has no package list of Debian; on Debian, run apt-get update")
        if release and not any(mirror.endswith("-security") for mirror in mirrors):
            raise SystemExit(f"apt has no package list of {codename}-security, so the mirror with the fixes for "
                             f"{release} is unknown; add that source, and run apt-get update")
        (folder / "sources.list").write_text("".join(
            f"{kind} [signed-by={KEYRING}] {mirror} main\n"
            for mirror in sorted(mirrors) for kind in ("deb", "deb-src")))
        self.options = [f"--option={option}" for option in (
            f"Dir::State={folder}", f"Dir::State::status={folder}/status", f"Dir::Cache={folder}",
            "Dir::Cache::pkgcache=pkgcache.bin", f"Dir::Etc::SourceList={folder}/sources.list",
            f"Dir::Etc::SourceParts={folder}/empty", f"APT::Architectures={','.join(architectures)}",
            f"APT::Sandbox::User={getpass.getuser()}", "Acquire::Retries=3", "Acquire::Languages=none",
            "Acquire::GzipIndexes=false", "APT::Update::Error-Mode=any")]
        self._get("update")

    def _get(self, *arguments: str, cwd: Path | None = None) -> str:
        return output("apt-get", "-q", *self.options, *arguments, cwd=cwd)

    def newest(self, name: str) -> Package:
        """`name` may end in :ARCHITECTURE."""
        return Package.parse(output("apt-cache", *self.options, "show", "--no-all-versions", name))

    def _download(self, name: str, *arguments: str) -> Path:
        folder, partial = self.folder / "downloads" / name.replace(":", "_"), self.folder / "downloads/partial"
        if not folder.exists():
            shutil.rmtree(partial, ignore_errors=True)
            partial.mkdir(parents=True)
            self._get(*arguments, cwd=partial)
            partial.rename(folder)
        return folder

    def unpack(self, package: Package, root: Path) -> None:
        """Does nothing if `root` already has this version."""
        name = f"{package.name}:{package.architecture}"
        stamp = root / "stamps" / name
        if stamp.exists() and stamp.read_text() == package.version:
            return
        stamp.parent.mkdir(parents=True, exist_ok=True)
        (file,) = self._download(f"{name}_{package.version}", "download", f"{name}={package.version}").iterdir()
        output("dpkg-deb", "--extract", file, root)
        stamp.write_text(package.version)

    def source_files(self, package: Package) -> Path:
        """A folder with the source package."""
        return self._download(f"{package.source}_{package.source_version}", "source", "--download-only",
                              "--only-source", f"{package.source}={package.source_version}")

    def source_tree(self, package: Package) -> Path:
        """The source, with Debian's patches applied."""
        files = self.source_files(package)
        tree, partial = self.folder / "sources" / files.name, self.folder / "sources/partial"
        if not tree.exists():
            shutil.rmtree(partial, ignore_errors=True)
            tree.parent.mkdir(exist_ok=True)
            # apt has verified the files. The uploader's signature would need the keyring of Debian's developers.
            output("dpkg-source", "--no-check", "--no-copy", "--extract", next(files.glob("*.dsc")), partial)
            partial.rename(tree)
        return tree

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Builds the image of packaging/Containerfile from this build's packages, and runs it with Podman.

A test calls `main()`. It builds the image while the package sources are reachable, and then restarts the test in
network and mount namespaces without a route out. Each `Podman` has its own storage, apart from the user's images.
"""
import contextlib
import fcntl
import hashlib
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS / folder) for folder in ("cluster", "chaos", "packages")]

import harness  # noqa: E402
import network  # noqa: E402
import process_cluster as pc  # noqa: E402
import scratch_root  # noqa: E402
from network_test import enter_namespaces  # noqa: E402

IMAGE = "localhost/almanac-meta"
BASE = "localhost/debian-base"
#: The user of the image.
USER = 999
#: What the Compose file and the Kubernetes manifests ask for. Podman would otherwise add a writable /tmp and /run.
RESTRICTED = ["--read-only", "--read-only-tmpfs=false", "--cap-drop=ALL", "--security-opt=no-new-privileges"]
#: Podman's default limits exceed what a restricted sandbox may grant.
LIMITS = ["--ulimit=nofile=4096:4096", "--ulimit=nproc=4096:4096"]
BUILD = ["build", "--network=host", "--pull=never", "--layers=false", *LIMITS,
         f"--file={harness.ROOT}/packaging/Containerfile", f"--tag={IMAGE}"]
ENGINE = """[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "none"
lock_type = "file"
"""


def is_named_by_a_process(folder: Path) -> bool:
    for arguments in Path("/proc").glob("[0-9]*/cmdline"):
        with contextlib.suppress(OSError):
            if bytes(folder) in arguments.read_bytes():
                return True
    return False


class Podman:
    """Podman with empty storage. A context manager that removes its containers."""

    def __enter__(self) -> "Podman":
        self.folder = Path(tempfile.mkdtemp(prefix="almanac-podman-", dir="/tmp"))
        self.folder.chmod(0o755)
        (self.folder / "containers.conf").write_text(ENGINE)
        self.command = ["env", f"CONTAINERS_CONF={self.folder}/containers.conf", "podman",
                        *(f"--{name}={self.folder / name}" for name in ("root", "runroot", "tmpdir"))]
        return self

    def __exit__(self, *_: object) -> None:
        self.call("rm", "--all", "--force", "--time=0")
        # After a container has ended, conmon starts another podman that writes to the storage.
        pc.wait_for("Podman's helpers end", lambda: not is_named_by_a_process(self.folder), 60, 0.1)
        subprocess.run(["umount", self.folder / "root/overlay"], capture_output=True, check=False)
        shutil.rmtree(self.folder)

    def call(self, *arguments: str | Path) -> str:
        return scratch_root.run(*self.command, *arguments)

    def run_command(self, name: str, arguments: Sequence[str] = (), *, namespace: str = "",
                    environment: Mapping[str, str] | None = None, options: Sequence[str] = (),
                    image: str = IMAGE) -> list[str]:
        """The command that runs a container in the foreground, passes SIGTERM on, and exits with its status.
        `namespace` is the path of a network namespace; without one the container has only loopback. Its /etc/hosts
        is this process's, so it follows `private_hosts()`."""
        return [*self.command, "run", "--rm", "--pull=never", f"--name={name}", f"--hostname={name}", *RESTRICTED,
                *LIMITS, "--http-proxy=false", "--no-hosts", "--volume=/etc/hosts:/etc/hosts:ro",
                *([f"--network=ns:{namespace}", "--dns=none"] if namespace else ["--network=none"]),
                *(f"--env={key}={value}" for key, value in (environment or {}).items()), *options, image, *arguments]

    def execute(self, name: str, *command: str, text: str = "") -> "subprocess.CompletedProcess[str]":
        """Runs a command in a running container, with `text` as its input."""
        return subprocess.run([*self.command, "exec", "--interactive", name, *command], input=text, capture_output=True,
                              text=True, timeout=120, check=False)

    def is_running(self, name: str) -> bool:
        return name in self.call("ps", "--format={{.Names}}").split()


@contextlib.contextmanager
def with_image() -> Iterator[Podman]:
    """A `Podman` that has IMAGE."""
    with Podman() as podman:
        podman.call("load", "--quiet", "--input", os.environ["ALMANAC_TEST_IMAGE"])
        yield podman


def fingerprint(bin_dir: Path) -> str:
    """Changes with the programs and the packaging."""
    source = Path(harness.ROOT)
    inputs = [bin_dir / "influxd-meta", bin_dir / "influxd-ctl", bin_dir / "influxd-gateway",
              source / "cmake/packages.cmake", source / "conf/influxd-meta.conf",
              *sorted((source / "packaging").rglob("*"))]
    stamps = [(str(path), path.stat().st_mtime_ns, path.stat().st_size) for path in inputs]
    return hashlib.sha256(repr(stamps).encode()).hexdigest()[:16]


def build(bin_dir: Path) -> Path:
    """The image as an archive, which stays in the build directory until its inputs change."""
    folder = bin_dir.parent / "image"
    folder.mkdir(exist_ok=True)
    archive = folder / f"{fingerprint(bin_dir)}.tar"
    with open(folder / "lock", "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if archive.exists():
            return archive
        for outdated in folder.glob("*.tar*"):
            outdated.unlink()
        with Podman() as podman:
            podman.call("import", "--quiet", scratch_root.base_archive(), BASE)
            scratch_root.build_almanac(str(bin_dir), podman.folder / "packages", with_dependencies=True)
            podman.call(*BUILD, f"--build-arg=BASE={BASE}", f"--build-context=packages={podman.folder}/packages",
                        harness.ROOT)
            podman.call("save", "--quiet", "--output", f"{archive}.part", IMAGE)
        os.rename(f"{archive}.part", archive)
    return archive


def why_not() -> str:
    """Why this machine cannot run containers; empty if it can."""
    return scratch_root.why_no_system("podman", "runc") or network.why_not()


def main() -> None:
    """In place of harness.main()."""
    if not os.environ.get(network.INSIDE):
        if reason := why_not():
            print("skipped: " + reason)
            sys.exit(77)
        os.environ["ALMANAC_TEST_IMAGE"] = str(build(Path(sys.argv[sys.argv.index("--bin") + 1]).resolve()))
    enter_namespaces()
    harness.main()

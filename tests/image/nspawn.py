# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Hosts that boot a real systemd in systemd-nspawn, from an empty Debian with this build's packages.

ALMANAC_PACKAGES names a folder with other packages to use, such as a release's.
The packages and the prepared roots are kept beside the empty Debian of scripts/base_root.
"""
import contextlib
import fcntl
import hashlib
import os
import signal
import subprocess
import sys
import tempfile
import time
import uuid
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS / folder) for folder in ("cluster", "chaos", "packages")]

import harness  # noqa: E402
import network  # noqa: E402
import process_cluster as pc  # noqa: E402
import scratch_root  # noqa: E402
from scratch_root import run  # noqa: E402

#: This machine need not run systemd.
NSPAWN = ["systemd-nspawn", "--quiet", "--register=no", "--keep-unit", "--link-journal=no", "--timezone=off"]
PATH = "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
INSTALL = "apt-get -q install -y --no-install-recommends"
#: After this time, a root is prepared again, with Debian's updates.
KEPT_SECONDS = 7 * 86400


def own_cgroups() -> list[Path]:
    """This process's control groups in the hierarchies that systemd uses."""
    mounts = {"name=systemd": ["systemd"], "": ["", "unified"]}
    folders = []
    for line in Path("/proc/self/cgroup").read_text().splitlines():
        _, controllers, path = line.split(":", 2)
        folders += [Path("/sys/fs/cgroup", mount, path.lstrip("/")) for mount in mounts.get(controllers, [])]
    return [folder for folder in folders if (folder / "cgroup.procs").exists()]


def remove_cgroup(group: Path) -> bool:
    for folder, _, _ in os.walk(group, topdown=False):
        os.rmdir(folder)
    return True


@contextlib.contextmanager
def in_new_cgroup() -> Iterator[list[str]]:
    """Yields the start of a command line. Hosts that shared a control group would stop each other's services."""
    name = f"almanac-{uuid.uuid4().hex}"  # systemd-nspawn repeats one hierarchy's name in the other.
    groups = [parent / name for parent in own_cgroups()]
    for group in groups:
        group.mkdir()
    try:
        yield ["sh", "-ec", "".join(f"echo $$ >{group}/cgroup.procs; " for group in groups) + 'exec "$@"', "sh"]
    finally:
        for group in groups:
            pc.wait_for(f"{group} is empty", lambda g=group: remove_cgroup(g), 30, 0.1)


def fill_once(folder: Path, kind: str, inputs: object, fill: Callable[[], object]) -> None:
    """Calls `fill`, and keeps a copy of the folder. Later calls with the same inputs unpack that copy instead."""
    cache = Path(scratch_root.base_archive()).parent
    archive = cache / f"{kind}-{hashlib.sha256(repr(inputs).encode()).hexdigest()[:16]}.tar"
    with open(cache / f"{kind}.lock", "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        for kept in cache.glob(f"{kind}-*.tar"):
            if time.time() - kept.stat().st_mtime > KEPT_SECONDS:
                kept.unlink()
        if archive.exists():
            run("tar", "-C", folder, "--numeric-owner", "-xf", archive)
        else:
            fill()
            run("tar", "-C", folder, "--numeric-owner", "--exclude=./packages", "--exclude=_CPack_Packages",
                "-cf", cache / f"{kind}.part", ".")
            (cache / f"{kind}.part").rename(archive)


def supply_packages(folder: Path, bin_dir: str, release: str) -> None:
    folder.mkdir()
    if release := release or os.environ.get("ALMANAC_PACKAGES", ""):
        run("cp", *Path(release).glob("almanac-*.deb"), folder)
        return
    sources = run("git", "-C", TESTS.parent, "ls-files", "-co", "--exclude-standard", ":!tests").splitlines()
    files = [*(TESTS.parent / path for path in sources), *sorted(Path(bin_dir).glob("influxd-*")),
             Path(bin_dir).parent / "CPackConfig.cmake"]
    fill_once(folder, "packages", [(path, path.stat().st_mtime_ns) for path in files if path.exists()],
              lambda: scratch_root.build_almanac(bin_dir, folder, with_dependencies=True))


def make_root(root: Path, bin_dir: str, setup: str, suite: str = "", release: str = "",
              is_prepared: bool = False) -> None:
    """Installs systemd, puts the packages into /packages, and runs the script `setup`. Uses the package sources.

    `suite` names another Debian than this machine's, and `release` a folder with packages that fit it.
    With `is_prepared`, an earlier result is reused, so `setup` may read only the dependencies of the packages.
    """
    root.mkdir()
    archive = run(TESTS.parent / "scripts/base_root", suite).strip() if suite else scratch_root.base_archive()
    supply_packages(root / "packages", bin_dir, release)
    script = f"apt-get -q update; {INSTALL} systemd dbus; {setup}"

    def install() -> None:
        run("tar", "-C", root, "-xf", archive)
        (root / "etc/dpkg/dpkg.cfg.d/unsafe").write_text("force-unsafe-io\n")
        proxies = [f"--setenv={name}" for name in ("http_proxy", "https_proxy", "no_proxy") if name in os.environ]
        with in_new_cgroup() as prefix:
            run(*prefix, *NSPAWN, "--console=pipe", f"--directory={root}", "--resolv-conf=copy-host", *proxies,
                "--setenv=DEBIAN_FRONTEND=noninteractive", "sh", "-ec", script)
    if is_prepared:
        needed = [run("dpkg-deb", "--field", package, "Depends") for package in sorted(root.glob("packages/*.deb"))]
        fill_once(root, "host", (archive, script, needed), install)
    else:
        install()
    (root / "etc/machine-id").write_text("")
    (root / "etc/hostname").unlink(missing_ok=True)


class Host:
    """A booted copy of the root. Its network is the namespace at the given path, or only loopback."""

    def __init__(self, stack: contextlib.ExitStack, name: str, folder: Path, namespace: str = "",
                 image: str = "root") -> None:
        """`image` names another root, in the same folder as the usual one."""
        self.namespace, lower = namespace, Path(os.environ["ALMANAC_TEST_ROOT"]).with_name(image)
        self.root, self.log = folder / name / "root", folder / name / "console"
        for part in ("root", "upper", "work"):
            (folder / name / part).mkdir(parents=True)
        run("mount", "-t", "overlay", "overlay", self.root, "-o",
            f"lowerdir={lower},upperdir={folder / name}/upper,workdir={folder / name}/work")
        stack.callback(run, "umount", self.root)
        (self.root / "etc/hosts").write_text(Path("/etc/hosts").read_text())
        self._command = [*NSPAWN, "--console=pipe", f"--directory={self.root}",
                         f"--machine=almanac-{os.getpid()}-{name}", f"--hostname={name}", "--resolv-conf=off",
                         "--system-call-filter=@memlock",  # Telegraf hangs if it cannot lock its secrets in memory.
                         "--capability=CAP_NET_ADMIN",  # For nftables, in the network namespace of the host.
                         f"--network-namespace-path={namespace}" if namespace else "--private-network", "--boot"]
        self._powered = stack.enter_context(contextlib.ExitStack())
        self.power_on()

    def power_on(self) -> "Host":
        """Cuts the power first if the host runs. A host that reboots itself stays off until this call."""
        self._powered.close()
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen([*self._powered.enter_context(in_new_cgroup()), *self._command],
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self._powered.callback(self._power_off)
        self.init = 0
        return self

    def power_off(self) -> None:
        self._powered.close()

    def wait_booted(self) -> "Host":
        def is_booted() -> bool:
            if self.process.poll() is not None:
                raise pc.ClusterError(f"systemd-nspawn has exited: {self.log.read_text()[-3000:]}")
            self.init = self._find_init()
            state = self.attempt("systemctl is-system-running").stdout.strip() if self.init else ""
            return state in ("running", "degraded")
        pc.wait_for("systemd has booted", is_booted, 120, 0.2)
        return self

    def prefix(self) -> list[str]:
        """The start of a command line that runs on this host, as root."""
        return ["nsenter", "--all", "--root", "--wd", f"--target={self.init}", "env", "-i", PATH, "HOME=/root"]

    def attempt(self, script: str, variables: Mapping[str, str] | None = None) -> "subprocess.CompletedProcess[str]":
        """Runs a script as root."""
        settings = [f"{key}={value}" for key, value in (variables or {}).items()]
        return subprocess.run([*self.prefix(), *settings, "bash", "-euc", script], stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=180, check=False)

    def shell(self, script: str, variables: Mapping[str, str] | None = None) -> str:
        done = self.attempt(script, variables)
        if done.returncode != 0:
            journal = self.attempt("journalctl --unit 'influx*' --lines 30").stdout
            raise AssertionError(f"{script}\nexited with {done.returncode}:\n{done.stdout}{done.stderr}\n{journal}")
        return done.stdout

    def _find_init(self) -> int:
        """The child of systemd-nspawn that has become systemd; 0 if there is none."""
        for status in Path("/proc").glob("[0-9]*/status"):
            with contextlib.suppress(OSError):
                text = status.read_text()
                if text.startswith("Name:\tsystemd\n") and f"\nPPid:\t{self.process.pid}\n" in text:
                    return int(status.parent.name)
        return 0

    def _power_off(self) -> None:
        if init := self._find_init():
            os.kill(init, signal.SIGKILL)
        else:
            self.process.terminate()
        self.process.wait(60)


def main(setup: str = f"{INSTALL} /packages/*.deb", extend: Callable[[Path], None] | None = None,
         is_prepared: bool = False) -> None:
    """In place of harness.main(). Makes the root, calls `extend` on it, and runs the test again without a route out."""
    if os.environ.get(network.INSIDE):
        harness.main()
    reason = scratch_root.why_no_system("systemd-nspawn") or network.why_not()
    if not reason and not all(os.access(group, os.W_OK) for group in own_cgroups() or [Path("/nonexistent")]):
        reason = "control groups cannot be created"
    if reason:
        print("skipped: " + reason)
        sys.exit(77)
    with tempfile.TemporaryDirectory(prefix="almanac-systemd-", dir="/tmp") as folder:
        make_root(Path(folder, "root"), os.path.abspath(sys.argv[sys.argv.index("--bin") + 1]), setup,
                  is_prepared=is_prepared)
        if extend:
            extend(Path(folder, "root"))
        status = subprocess.call(["unshare", "--net", "--mount", sys.executable, "-B", *sys.argv],
                                 env={**os.environ, network.INSIDE: "1", "ALMANAC_TEST_ROOT": f"{folder}/root"})
    sys.exit(status)

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Restarts a test in namespaces and control groups where it can run a kubelet without changing this machine.

The sandbox has no route out. Its processes and mounts end with its first process.
"""
import contextlib
import os
import signal
import subprocess
import sys
import tempfile
import unittest
import uuid
from pathlib import Path

import kit
from kit import data_node, harness, pc, podman, run
from nspawn import remove_cgroup

#: The variable that names the sandbox's folder, once inside.
FOLDER = "ALMANAC_SANDBOX"
CGROUPS = Path("/sys/fs/cgroup")
PROGRAMS = ("helm", "kubectl", "etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubelet",
            "kube-proxy", "coredns", "containerd", "nft")
#: By default a group weighs as one process, and a busy machine would starve the cluster.
CPU_SHARES = "4096"
#: The kubelet would write these settings of the whole machine. It finds plain files with its values instead.
KERNEL_SETTINGS = {"vm/overcommit_memory": 1, "vm/panic_on_oom": 0, "kernel/panic": 10, "kernel/panic_on_oops": 1,
                   "kernel/keys/root_maxkeys": 1000000, "kernel/keys/root_maxbytes": 25000000}


def hierarchies():
    """The mount point, the controllers and this process's group, for each hierarchy of cgroup v1."""
    for line in Path("/proc/self/cgroup").read_text().splitlines():
        _, controllers, path = line.split(":", 2)
        if controllers:
            mount = CGROUPS / controllers.removeprefix("name=")
            yield mount, controllers, mount / path.lstrip("/")


def why_not():
    if not (CGROUPS / "memory").is_dir():
        return "it needs cgroup v1"
    try:
        for program in PROGRAMS:
            kit.tool(program)
    except unittest.SkipTest as missing:
        return str(missing)
    return podman.why_not() or ("" if data_node.real_program() else f"it needs {data_node.VARIABLE}")


def run_inside(stack):
    folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="almanac-kubernetes-", dir="/tmp"))
    groups = [parent / f"almanac-{uuid.uuid4().hex}" for _, _, parent in hierarchies()]
    for group in groups:
        group.mkdir()
        stack.callback(pc.wait_for, f"{group} is empty", lambda g=group: remove_cgroup(g), 60, 0.1)
        for name in ("cpuset.cpus", "cpuset.mems"):
            if (group / name).exists():
                (group / name).write_text((group.parent / name).read_text())
        if (group / "cpu.shares").exists():
            (group / "cpu.shares").write_text(CPU_SHARES)
    enter = "".join(f"echo $$ >{group}/cgroup.procs; " for group in groups) + 'exec "$@"'
    # The first process is a shell, which reaps the processes that containerd detaches.
    process = stack.enter_context(subprocess.Popen(
        ["sh", "-ec", enter, "sh", "unshare", "--net", "--mount", "--pid", "--uts", "--ipc", "--cgroup", "--fork",
         "--kill-child", "--mount-proc", "bash", "-c", '"$@"; exit', "bash", sys.executable, "-B", *sys.argv],
        env={**os.environ, FOLDER: folder}))
    stack.callback(process.kill)
    return process.wait()


def cover(path, text):
    """Hides a file behind one of the sandbox."""
    own = Path(os.environ[FOLDER], path.replace("/", "_"))
    own.write_text(text)
    run("mount", "--bind", own, path)


def isolate():
    mounts = list(hierarchies())
    run("mount", "-t", "tmpfs", "none", CGROUPS)
    for mount, controllers, _ in mounts:
        options = "none," + controllers if controllers.startswith("name=") else controllers
        run("mount", "--mkdir", "-t", "cgroup", "-o", options, "cgroup", mount)
    run("mount", "-t", "tmpfs", "none", "/run")
    for path in ("/var/lib", "/var/log"):
        own = Path(os.environ[FOLDER], Path(path).name)
        own.mkdir()
        run("mount", "--bind", own, path)
    for name, value in KERNEL_SETTINGS.items():
        cover("/proc/sys/" + name, f"{value}\n")
    run("mount", "--make-rshared", "/")


def main():
    """In place of harness.main()."""
    if FOLDER in os.environ:
        isolate()
        harness.main()
    if reason := why_not():
        print("skipped: " + reason)
        sys.exit(77)
    os.environ["ALMANAC_TEST_IMAGE"] = str(podman.build(Path(sys.argv[sys.argv.index("--bin") + 1]).resolve()))
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with contextlib.ExitStack() as stack:
        sys.exit(run_inside(stack))

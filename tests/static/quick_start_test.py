# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The README's quick start, with the tarball's programs on an empty Debian 13."""
import shutil
import tempfile
import unittest
from pathlib import Path

import data_node
import harness
import shell_blocks
from scratch_root import run


class QuickStart(unittest.TestCase):
    def test_runs_on_debian_13(self):
        node = data_node.real_program()
        self.assertIsNotNone(node, f"set {data_node.VARIABLE}; the fake needs this machine's libraries")
        root = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="almanac-trixie-")))
        run("tar", "-C", root, "-xf", run(shell_blocks.ROOT / "scripts/base_root", "trixie").strip())
        for name in ("hosts", "resolv.conf"):
            shutil.copy(f"/etc/{name}", root / "etc")
        run("chroot", root, "sh", "-ec", "apt-get -q update; apt-get -q install -y --no-install-recommends curl")
        (tarball,) = shell_blocks.ROOT.glob("build/dist/static/amd64/*.tar.gz")
        run("tar", "-C", root / "opt", "--strip-components=1", "-xf", tarball)
        shutil.copy(node.path, root / "influxd")
        enter = ["unshare", "--net", "sh", "-ec", 'ip link set lo up; exec "$@"', "sh",
                 "unshare", "--mount-proc", f"--root={root}"]
        with shell_blocks.shell({}) as shell:
            outputs = shell.run(shell_blocks.extract((shell_blocks.ROOT / "README.md").read_text(), "Quick start"),
                                {"PATH": "/opt/bin:/usr/sbin:/usr/bin", "HOME": "/root"}, 300, enter)
        self.assertEqual(outputs[0].count(" serving "), 3, outputs[0])
        self.assertIn('Z",0.5]]', "".join(outputs))


if __name__ == "__main__":
    harness.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The programs in roots that hold only them and their configuration: no library, /etc/hosts, /proc or /dev."""
import contextlib
import os
import re
import shutil
import subprocess
import sys
import unittest
from pathlib import Path

import harness
import network
import process_cluster as pc
import s3_server
import secured_cluster
from scratch_root import CONFIG, run
from secured_cluster import POINTS, SERVERS, TOOL_VARIABLES

#: Each server finds the authority only where Debian, Red Hat or SUSE keeps it.
BUNDLES = ("etc/ssl/certs/ca-certificates.crt", "etc/pki/tls/certs/ca-bundle.crt", "etc/ssl/ca-bundle.pem")
#: These ask for modules of the host. A program that obeyed them would find no name, no user and no cipher.
FOREIGN = {
    "etc/nsswitch.conf": "passwd: compat\ngroup: sss\ninitgroups: ldap\nhosts: myhostname resolve\n",
    "usr/lib/ssl/openssl.cnf": "openssl_conf = a\n[a]\nproviders = b\n[b]\nfips = c\n[c]\nactivate = 1\n",
}


class BareRoots(unittest.TestCase):
    def setUp(self):
        self.site = secured_cluster.Site(self.enterContext(contextlib.ExitStack()))
        self.start("dns", *self.site.network.prefix(len(SERVERS)), "dnsmasq", "--no-daemon", "--no-resolv",
                   "--conf-file=/dev/null", "--local=/#/")

    def start(self, name, *command):
        log = self.enterContext((self.site.folder / f"{name}.log").open("w"))
        self.addCleanup(lambda: print(Path(log.name).read_text()[-1500:], file=sys.stderr))
        self.addCleanup(self.enterContext(subprocess.Popen(command, stdout=log, stderr=log)).kill)

    def make_root(self, name, files):
        root = self.site.folder / name
        (root / "etc/influxdb").mkdir(parents=True)
        for path, text in {**FOREIGN, "etc/resolv.conf": f"nameserver {self.site.names[-1][0]}\n", **files}.items():
            (root / path).parent.mkdir(parents=True, exist_ok=True)
            (root / path).write_text(text)
        for program in Path(harness.BIN).glob("influxd-*"):
            shutil.copy(program, root)
        return root

    def test_a_secured_cluster_with_dns_names_is_backed_up_to_a_bucket(self):
        authority = self.site.certificates["authority.pem"]
        for at, name in enumerate(SERVERS):
            root = self.make_root(name, {BUNDLES[at]: authority})
            self.site.install(name, root / "etc/influxdb", 0)
            (root / CONFIG).write_text(re.sub(r".*https-ca-certificate.*", "", (root / CONFIG).read_text()))
            self.start(name, *self.site.network.prefix(at), "env", "-i", shutil.which("chroot"), root, "/influxd-meta")
        self.assertTrue(s3_server.seaweedfs_program(), s3_server.MISSING)
        store = self.site.folder / "store"
        plain, secure = self.enterContext(s3_server.seaweedfs(s3_server.seaweedfs_program(), store))
        tool = self.make_root("tool", {"etc/influxdb/authority.pem": authority,
                                       BUNDLES[1]: (store / "s3.crt").read_text()})

        def shell(script, variables):
            return run("bash", "-euc", f'influxd-ctl() {{ chroot {tool} /influxd-ctl "$@"; }}\n{script}', timeout=180,
                       environment={"PATH": os.environ["PATH"], "INFLUXD_CTL_BIND": "meta1:8091", **variables})
        self.site.form_and_write(shell)
        access = {name: value for name, value in s3_server.variables(f"https://{secure}").items()
                  if value != os.devnull}
        bucket = f"s3://{s3_server.BUCKET}/static"
        shell(f"influxd-ctl backup {bucket}; influxd-ctl backup -verify {bucket}\n"
              f"influxd-ctl restore -y -db db -newdb restored {bucket}", {**TOOL_VARIABLES, **access})
        self.assertTrue(s3_server.Client(plain).names("static"))
        pc.wait_for("the restored points are read", lambda: self.site.data.count("restored") == POINTS, 30, 0.2)

    def test_no_program_looks_for_a_module(self):
        root = self.make_root("host", {"etc/passwd": "influxdb:x:999:999::/:/bin/false\n", "etc/group": "",
                                       "node.conf": 'bind-address = "data1:8088"\n'})
        self.site.install("meta1", root / "etc/influxdb", 999)
        (root / "var/lib/influxdb/meta").mkdir(parents=True)
        os.chown(root / "var/lib/influxdb/meta", 999, 999)
        trace = self.site.folder / "trace"
        pc.wait_for("the name server runs", lambda: "read /etc/hosts" in (self.site.folder / "dns.log").read_text())
        for command, looked_up in (("/influxd-meta config", "/etc/passwd"),
                                   (f"/influxd-ctl check-config /{CONFIG}", "/etc/group"),
                                   ("/influxd-gateway bind-address -config /node.conf", "/etc/hosts")):
            with self.subTest(command):
                run("strace", "-f", "-e", "trace=file,connect", "-o", trace, "chroot", root, *command.split(),
                    environment={"PATH": os.environ["PATH"], "LC_ALL": "de_DE.ISO-8859-1"})
                calls = trace.read_text().partition('execve("/influxd-')[2]
                self.assertIn(looked_up, calls)
                self.assertNotRegex(calls, r"\.so\b|gconv|nscd|openssl\.cnf")


if __name__ == "__main__":
    if not os.environ.get(network.INSIDE):
        os.execvpe("unshare", ["unshare", "--net", "--mount", sys.executable, "-B", *sys.argv],
                   {**os.environ, network.INSIDE: "1"})
    harness.main()

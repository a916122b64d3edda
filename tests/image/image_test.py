#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The image of packaging/Containerfile under Podman: as its own user, read-only, without capabilities or a route out.
tests/deploy runs the Compose file's and the manifests' containers from the same image."""
import contextlib
import os
import subprocess
import unittest

import podman
import secured_cluster
from podman import harness, pc
from secured_cluster import BACKUPS, POINTS, SERVERS, TOOL_VARIABLES

INSECURE = {"INFLUXDB_META_ALLOW_INSECURE": "true", "INFLUXDB_META_BOOTSTRAP_DELAY_ELECTIONS": "0"}
#: As in an image without ca-certificates.
NO_SYSTEM_AUTHORITIES = "--mount=type=tmpfs,destination=/etc/ssl,notmpcopyup"


class Image(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.podman = cls.enterClassContext(podman.with_image())

    def setUp(self):
        self.stack = self.enterContext(contextlib.ExitStack())
        self.site = secured_cluster.Site(self.stack)
        self.running = {}
        self.stack.callback(self.remove_containers)

    def remove_containers(self):
        self.podman.call("rm", "--all", "--force", "--time=0")
        for process in self.running.values():
            process.wait(60)

    def volume(self, name, path):
        folder = self.site.folder / name
        folder.mkdir(exist_ok=True)
        os.chown(folder, podman.USER, podman.USER)
        return f"--volume={folder}:{path}"

    def log(self, name):
        return (self.site.folder / f"{name}.log").read_text()

    def wait_logged(self, name, text):
        try:
            pc.wait_for(f"{name} logs {text}", lambda: text in self.log(name), 60, 0.1)
        except pc.ClusterError as error:
            self.fail(f"{error}\n{self.log(name)[-3000:]}")

    def start(self, name, arguments=(), environment=None, options=()):
        command = self.podman.run_command(name, arguments, namespace=self.site.namespace(name), environment=environment,
                                          options=[self.volume(name, "/var/lib/influxdb"), *options])
        with open(self.site.folder / f"{name}.log", "wb") as log:
            self.running[name] = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.wait_logged(name, "Listening for signals")

    def start_secured(self, name, more=""):
        options = [self.volume(f"{name}-etc", "/etc/influxdb:ro"), self.volume("backups", BACKUPS),
                   self.volume(f"{name}-tmp", "/var/tmp"), NO_SYSTEM_AUTHORITIES]
        self.site.install(name, self.site.folder / f"{name}-etc", podman.USER, more)
        # meta1 and its tool get the authority from the environment, as the pods of deploy/ do.
        file, environment = self.site.folder / f"{name}-etc/influxdb-meta.conf", {}
        if name == "meta1":
            file.write_text(file.read_text().replace("https-ca-certificate", "# https-ca-certificate"))
            environment["SSL_CERT_FILE"] = TOOL_VARIABLES["INFLUXD_CTL_CA_FILE"]
        self.start(name, environment=environment, options=options)

    def stop(self, name):
        self.running[name].terminate()
        self.assertEqual(self.running[name].wait(60), 0, self.log(name)[-3000:])

    def shell(self, script, variables=None, name="meta1"):
        settings = (f"{key}={value}" for key, value in (variables or {}).items())
        done = self.podman.execute(name, "env", *settings, "bash", "-euc", script)
        self.assertEqual(done.returncode, 0, script + done.stdout + done.stderr)
        return done.stdout

    def wait_healthy(self, name, variables):
        self.shell("for try in {1..300}; do influxd-ctl health && exit; sleep 0.2; done; exit 1", variables, name)

    def run_once(self, *arguments, **more):
        return subprocess.run(self.podman.run_command("once", arguments, **more), capture_output=True, text=True,
                              timeout=120, check=False)

    def test_it_refuses_to_serve_unprotected(self):
        done = self.run_once()
        self.assertEqual(done.returncode, 1, done)
        self.assertIn("allow-insecure = true", done.stderr)

    def test_any_user_can_read_the_configuration_and_the_host_name_is_the_default(self):
        files = {"named": b'hostname = "configured"\n', "marked": 'hostname = "marked"\n'.encode("utf-8-sig"),
                 "wide": 'hostname = "wide"\r\n'.encode("utf-16"), "quoted": b'"hostname" = """quoted"""\n',
                 "elsewhere": b'[other]\nhostname = "elsewhere"\n'}
        options = ["--user=1500:1500"]
        for name, content in files.items():
            (self.site.folder / name).write_bytes(content)
            (self.site.folder / name).chmod(0o644)
            options.append(f"--volume={self.site.folder / name}:/mnt/{name}.conf:ro")
        for expected, flags, environment in (
                ("once", (), {}),
                ("given", (), {"INFLUXDB_HOSTNAME": "given"}),
                ("configured", ("-config", "/mnt/named.conf"), {}),
                *((name, ("-config", f"/mnt/{name}.conf"), {}) for name in ("marked", "wide", "quoted")),
                ("once", ("-config", "/mnt/elsewhere.conf"), {}),
                ("configured", (), {"INFLUXDB_META_CONFIG_PATH": "/mnt/named.conf"})):
            done = self.run_once("influxd-meta", "config", *flags, environment=environment, options=options)
            self.assertIn(f'hostname = "{expected}"', done.stdout, done.stderr)

    def test_a_single_server_keeps_its_state_on_the_volume(self):
        self.start("meta1", ["-single-server"], INSECURE)
        self.wait_healthy("meta1", {})
        self.assertEqual(self.shell("id -un; cat /proc/1/comm; test -s /etc/ssl/certs/ca-certificates.crt").split(),
                         ["influxdb", "influxd-meta"])
        self.assertIn("Read-only file system", self.podman.execute("meta1", "touch", "/tmp/file").stderr)
        self.assertEqual(pc.request("meta1:8091", "POST", "/execute", harness.create("kept"))[0], 200)
        self.stop("meta1")
        # The command of the reference's Helm chart.
        self.start("meta1", ["-c", "export INFLUXDB_HOSTNAME=meta1 && /entrypoint.sh influxd-meta"], INSECURE,
                   ["--entrypoint=/bin/bash"])
        self.wait_healthy("meta1", {})
        self.assertIn(b"kept", pc.request("meta1:8091", "GET", "/?index=0")[2])
        self.stop("meta1")

    def test_a_secured_cluster_without_system_authorities_is_rolled_and_backed_up(self):
        for name in SERVERS:
            self.start_secured(name)
        self.assertEqual(self.shell("ls -A /etc/ssl"), "")
        self.site.form_and_write(self.shell)
        for name in SERVERS:
            self.stop(name)
            self.site.data.query(f"CREATE DATABASE without_{name}")
            self.start_secured(name)
            self.wait_healthy(name, TOOL_VARIABLES)
        self.assertEqual(set(self.site.data.databases()), {"db", *(f"without_{name}" for name in SERVERS)})
        self.assertEqual(self.site.data.count("db"), POINTS)
        # The admin service reads the metadata through the client library.
        shown = self.shell("influxd_ctl show", {**TOOL_VARIABLES, "INFLUXD_CTL_CA_FILE": ""})
        self.assertEqual([name for name in (*SERVERS, "data1") if name not in shown], [], shown)
        self.shell(secured_cluster.manual("backup.md", "Back up the points")[0], TOOL_VARIABLES)
        self.site.check_backup(self.shell)

    def test_a_failed_join_logs_its_cause(self):
        self.start_secured("meta3")
        self.site.certificates = secured_cluster.issue_certificates()
        self.start_secured("meta1", 'join = ["meta1:8091", "meta2:8091", "meta3:8091"]')
        self.wait_logged("meta1", "no answer from")
        self.assertRegex(self.log("meta1"), r"meta2:8091 \(.*connection refused\), meta3:8091 \(.*certificate")


if __name__ == "__main__":
    podman.main()

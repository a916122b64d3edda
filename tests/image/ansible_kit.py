# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Hosts on which the playbooks run, and a client that writes and counts meanwhile."""
import contextlib
import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
import unittest
from pathlib import Path

import nspawn
import production_test as production
from nspawn import pc, run
from rebuild_test import Client
from secured_cluster import data_node, shell_blocks

import released  # isort: skip

ROOT = shell_blocks.ROOT
PROMETHEUS_PACKAGES = "prometheus prometheus-alertmanager apache2-utils"
#: The playbook installs HAProxy, from apt's cache.
HOST_SETUP = f"""{production.SETUP}
{nspawn.INSTALL} ansible-core nftables sudo rsync
apt-get -q purge -y haproxy
apt-get -q install -y --download-only haproxy
useradd --create-home deploy
install -D -o deploy -t /home/deploy/.ssh /root/.ssh/authorized_keys
echo 'deploy ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/deploy
"""
#: One prepared root for most tests of the playbooks, with all that any of them installs.
SETUP = f"""{HOST_SETUP}
{nspawn.INSTALL} --download-only influxdb python3-tomli keepalived conntrack {PROMETHEUS_PACKAGES}
"""
#: Only what docs/production.md requires. Its steps and the playbook install the rest, from apt's cache.
MINIMAL_SETUP = f"""{production.REQUIRED}
{nspawn.INSTALL} python3
for package in ansible-core curl openssl haproxy; do {nspawn.INSTALL} --download-only $package; done
{nspawn.INSTALL} --download-only {PROMETHEUS_PACKAGES}
"""
HELPER = "deploy/ansible/plugins/module_utils/haproxy_helper.py"
UNITS = "influxd-meta influxdb influxd-gateway haproxy"
#: The exit status of systemd-nspawn when its host asks for a reboot.
REBOOT = 133


def add_newest_ansible(root):
    """Installs the newest ansible-core and cryptography that the root's Python takes, outside the search path."""
    version = (root / "usr/bin/python3").readlink().name.removeprefix("python")
    run("pip3", "install", "--target", root / "opt/ansible", "--python-version", version, "--only-binary=:all:",
        "--no-compile", "ansible-core")


def released_file(commit, path):
    return run("git", "-C", ROOT, "show", f"{commit}:{path}")


def pack_released(commit, version, packages, folder):
    """Makes packages of a release from this build's, with that release's programs, examples, units and scripts."""
    sources = run("git", "-C", ROOT, "ls-tree", "-r", "--name-only", commit).split()
    for name in ("meta", "ctl", "gateway"):
        with tempfile.TemporaryDirectory() as work:
            tree = Path(work, "tree")
            run("dpkg-deb", "--raw-extract", *packages.glob(f"almanac-{name}_*.deb"), tree)
            run("strip", "-o", tree / f"usr/bin/influxd-{name}",
                Path(released.programs(commit), f"influxd-{name}"))
            for file in (*tree.rglob("usr/share/almanac/examples/*"), *tree.rglob("systemd/system/*"),
                         *tree.glob("usr/libexec/almanac/gateway-*"), *tree.glob("DEBIAN/p*")):
                folders = ("conf/examples", "deploy", "packaging", f"packaging/debian/{name}",
                           "deploy/ansible/playbooks/files/firewall")
                paths = [HELPER] if file.name == "almanac-haproxy" else [f"{each}/{file.name}" for each in folders]
                if found := [path for path in paths if path in sources]:
                    file.write_text(released_file(commit, found[0]))
                elif file.parent.name == "system" and file.is_file():
                    file.unlink()
            for file in list(tree.rglob("systemd/system/*.d/*.conf")):
                if f"packaging/{file.name}" not in sources:
                    file.unlink()
            run("env", "-C", tree, "sh", "-c", "find usr -type f -exec md5sum {} + >DEBIAN/md5sums")
            run("sed", "-i", f"s/^Version: .*/Version: {version}/", tree / "DEBIAN/control")
            run("dpkg-deb", "-Znone", "--build", tree, folder)


def kill_with_descendants(pid):
    """Since ansible-core 2.19, each worker has its own process group."""
    with contextlib.suppress(ProcessLookupError, FileNotFoundError):
        os.kill(pid, signal.SIGSTOP)
        try:
            for children in Path(f"/proc/{pid}/task").glob("*/children"):
                for child in children.read_text().split():
                    kill_with_descendants(int(child))
        finally:
            os.kill(pid, signal.SIGKILL)


@contextlib.contextmanager
def repeating(work, pause):
    """Calls `work` in a thread, and fails at the end if it has raised anything."""
    errors, ended = [], threading.Event()

    def repeat():
        while not ended.wait(pause):
            try:
                work()
            except Exception as error:
                errors.append(f"{time.strftime('%T')} {error!r}")
    thread = threading.Thread(target=repeat)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()
    assert not errors, f"{len(errors)} errors: {errors[:10]}"


class Traffic:
    """Like Telegraf, it turns to the next load balancer if one refuses the connection. It repeats nothing else."""

    def __init__(self, admin, balancers, port, reader):
        files = admin.root / "root/cluster"
        self.writer, self.reader = (Client((files / "authority.pem").read_text(), user,
                                           (files / f"{user}.secret").read_text().strip(), port)
                                    for user in ("telegraf", reader))
        self.balancers, self.written, self.first = balancers, 0, int(time.time()) - 40000

    def through_a_balancer(self, request):
        for balancer in self.balancers[:-1]:
            with contextlib.suppress(ConnectionRefusedError):
                return request(balancer)
        return request(self.balancers[-1])

    def count(self):
        statement = "SELECT count(v) FROM telegraf..counted"
        series = self.through_a_balancer(lambda host: self.reader.query(statement, host))
        return series[0]["values"][0][1] if series else 0

    def write(self):
        line = f"counted,s={self.written % 7} v=1i {self.first + self.written}"
        response = self.through_a_balancer(lambda host: self.writer.post(
            host, "/write", line, db="telegraf", precision="s", consistency="one"))
        assert response[0] == 204, response
        self.written += 1

    def count_and_write(self):
        """The pause before the next count lets the second replica store the point."""
        counted, expected = self.count(), self.written
        self.write()
        assert counted == expected, f"counted {counted} of {expected} points"


class SiteTest(unittest.TestCase):
    maxDiff = None

    def boot(self, stack, names, admin="admin"):
        self.hosts = production.boot(stack, names)
        self.admin = self.hosts[admin]
        self.files = self.admin.root / "root/cluster"

    def supply_downloads(self):
        self.admin.shell("rm -rf /root/cluster/release; install -Dm644 -t /root/cluster/release /packages/*.deb")
        run(ROOT / "scripts/pack_collection", self.files / "release")
        shutil.copy(data_node.real_program().path, self.files / "influxd")
        self.write_checksums()

    def supply_the_last_release(self, version):
        self.admin.shell("rm /root/cluster/release/*")
        pack_released(released.LAST, version, self.admin.root / "packages", self.files / "release")
        with tempfile.TemporaryDirectory() as source:
            run("git", "-C", ROOT, "archive", "-o", f"{source}/all.tar", released.LAST)
            run("tar", "-C", source, "-xf", f"{source}/all.tar")
            run(f"{source}/scripts/pack_collection", self.files / "release")
        self.write_checksums()

    def write_checksums(self):
        """The list also has a file that the operator has not downloaded."""
        self.admin.shell("cd /root/cluster/release; touch almanac-other.rpm; sha256sum almanac-* >SHA256SUMS\n"
                         "rm almanac-other.rpm")

    def use_sudo_and_the_newest_ansible(self):
        for name in ("playbook", "galaxy"):
            program = self.admin.root / f"usr/local/bin/ansible-{name}"
            program.write_text(
                f'#!/bin/sh\nPYTHONPATH=/opt/ansible exec python3 /opt/ansible/bin/{program.name} "$@"\n')
            program.chmod(0o755)
        (self.files / "group_vars").mkdir(exist_ok=True)
        (self.files / "group_vars/all.yml").write_text("ansible_user: deploy\nansible_become: true\n")
        for host in self.hosts.values():
            host.shell("rm /root/.ssh/authorized_keys")
        print(self.admin.shell("LC_ALL=C.UTF-8 ansible-playbook --version").splitlines()[0], file=sys.stderr)

    def client(self, user, port=8086):
        return Client((self.files / "authority.pem").read_text(), user,
                      (self.files / f"{user}.secret").read_text().strip(), port)

    def follow(self, heading, blocks=slice(None), page="production.md"):
        """Runs commands of the manual."""
        with shell_blocks.shell({}) as shell:
            steps = shell_blocks.extract((ROOT / "docs" / page).read_text(), heading)[blocks]
            output = shell.run(steps, timeout=1800, prefix=[*self.admin.prefix(), "LC_ALL=C.UTF-8"])[-1]
        self.assert_no_secret(output)
        self.assertNotRegex(output, r"almanac/cluster\S*: \w*Warning|DEPRECATION WARNING")
        return output

    def set_up_prometheus(self, receiver="http://127.0.0.1:9099/"):
        self.follow("Set up Prometheus", slice(1))
        file = self.files / "alertmanager.yml"
        file.write_text(re.sub(r"url: .*", f"url: {receiver}", file.read_text()))
        self.follow("Set up Prometheus", slice(1, None))

    def ask_prometheus(self, query):
        """As Grafana does."""
        done = self.admin.attempt('curl -fsS --user "grafana:$(cat /root/cluster/prometheus-web.secret)" '
                                  f"127.0.0.1:9090/api/v1/query --data-urlencode query={shlex.quote(query)}")
        return [float(each["value"][1]) for each in json.loads(done.stdout)["data"]["result"]] if done.stdout else []

    def write_inventory(self, meta, data, balancer, **variables):
        groups = {f"almanac_{name}": {"hosts": dict.fromkeys(hosts.split())}
                  for name, hosts in (("meta", meta), ("data", data), ("balancer", balancer))}
        (self.files / "inventory.yml").write_text(json.dumps({**groups, "all": {"vars": variables}}))

    def start_play(self, playbook, *options):
        with open(self.admin.root / "root/play.log", "w") as log:
            return subprocess.Popen(
                [*self.admin.prefix(), "LC_ALL=C.UTF-8", "ansible-playbook", "-i", "/root/cluster/inventory.yml",
                 "-vvv", "--diff", f"almanac.cluster.{playbook}", *options],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)

    def kill_site_at(self, text):
        with self.start_play("site") as process:
            try:
                pc.wait_for(f"the playbook prints {text!r}",
                            lambda: text in self.output() or process.poll() is not None, 600, 0.05)
            finally:
                kill_with_descendants(process.pid)
                if text not in self.output():
                    print(self.output()[-6000:], flush=True)
        # A module outlives its SSH connection, and must not change its host while the next run examines it.
        find_modules = "grep -ls 'Ansibal[l]Z' /proc/[0-9]*/cmdline || true"
        for host in self.hosts.values():
            pc.wait_for("the killed run's modules have ended", lambda host=host: not host.shell(find_modules), 180, 0.5)
        self.assertTrue(text in self.output(), f"the playbook has ended without printing {text!r}")
        self.assert_no_secret(self.output())

    def output(self):
        return (self.admin.root / "root/play.log").read_text()

    def play(self, playbook="site", *options, failure=""):
        """Returns the lines in which the playbook reports its changes."""
        status = self.start_play(playbook, *options).wait(1800)
        output = self.output()
        self.assert_no_secret(output)
        output = re.sub(r"(?m)^<.*\n", "", output)  # The details of SSH.
        self.assertTrue(bool(status) == bool(failure) and re.search(failure, output), output[-4000:])
        changes = re.findall(r"(?m)^  (\S.*)", output[output.index("PLAY ["):])
        print(playbook, *options, failure, *changes, sep="\n  ", file=sys.stderr)
        return changes

    def assert_printed(self, text):
        """Ansible wraps long warnings."""
        self.assertTrue(text in " ".join(self.output().split()), f"the playbook did not print {text!r}")

    def assert_no_secret(self, text):
        keys = [file.read_text().splitlines()[2] for file in self.files.rglob("*.key")]
        for secret in (*keys, *(file.read_text().strip() for file in self.files.glob("*.secret"))):
            self.assertFalse(secret in text, "a secret is visible")

    def ask(self, command):
        return json.loads(self.admin.shell(f"influxd-ctl -o json {command}"))

    def members(self):
        shown = self.ask("show")
        return [" ".join(sorted(node["tcpAddr"].split(":")[0] for node in shown[kind])) for kind in ("meta", "data")]

    def querier(self):
        def holder():
            return [each["address"] for each in self.ask("leases")["leases"] if each["name"] == "continuous_querier"]
        return pc.wait_for("a node runs the continuous queries", holder, 60, 1)[0]

    def state(self, names=None):
        """Differs after any restart, and after any change of a file."""
        script = (f"systemctl show -p InvocationID {UNITS}; find /etc/influxdb /etc/haproxy /etc/systemd/system "
                  "/usr/local/bin /var/lib/dpkg/status -type f -printf '%p %C@\\n' || true")
        return {name: self.hosts[name].shell(script) for name in names or self.hosts}

    @contextlib.contextmanager
    def unchanged(self, *names):
        before = self.state(names)
        yield
        self.assertEqual(self.state(names), before)

    @contextlib.contextmanager
    def without_ssh(self, *names):
        """Also closes the connections that Ansible keeps open, because they outlive the SSH server."""
        for name in names:
            self.hosts[name].shell("systemctl stop ssh")
        self.admin.shell(f"for link in /root/.ansible/cp/*; do ssh -S $link -O exit {names[0]} || true; done")
        yield
        for name in names:
            self.hosts[name].shell("systemctl start ssh")

    def assert_settled(self, *options):
        with self.unchanged():
            self.assertEqual(self.play("site", *options), [])
        self.assertEqual(set(re.findall(r" changed=(\d+)", self.output())), {"0"})
        status = self.ask("status")
        self.assertEqual((status["verdict"], status["unchecked"]), ("ok", []))
        self.assertNotIn("maintenance", [note["code"] for note in status["notes"]])

    def assert_gateways(self, *names):
        for name in names:
            self.assertIn("almanac_gateway_node_up 1",
                          self.admin.shell(f"{production.CURL} https://{name}:8088/metrics"))
            self.assertIn("almanac_gateway_client_port_guarded 1",
                          self.admin.shell(f"{production.CURL} https://{name}:8088/metrics"))
            self.hosts[name].shell("systemctl is-active influxd-gateway-refusal.socket")

    def assert_balancers_check(self, path, *names):
        for name in names:
            text = (self.hosts[name].root / "etc/haproxy/influxdb.cfg").read_text()
            self.assertEqual(re.findall(r"(?:httpchk GET|uri-lf) (/ping|/ready|/data-ready)\b", text)[0], path)

    def boot_rebooting_hosts(self):
        for host in self.hosts.values():
            if host.process.poll() == REBOOT:
                host.power_on().wait_booted()


def stopped(changes):
    """The nodes that were put in maintenance, in order."""
    return re.findall(r"You may stop \w+ node (\S+);", changes if isinstance(changes, str) else "\n".join(changes))

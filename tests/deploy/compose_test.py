#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Docker Compose runs deploy/compose.yaml with real data nodes. Podman stands in for the Docker engine."""
import contextlib
import http.client
import json
import os
import subprocess
import threading
import time
import unittest
from pathlib import Path

import kit
import manifests
from kit import harness, pc, podman
from traffic import SERIES, Traffic

import access  # isort: skip
import released  # isort: skip
import shell_blocks  # isort: skip

PASSWORD, SECRET = "a first password", "0123456789abcdef" * 2
SERVERS, NODES = ("meta-1", "meta-2", "meta-3"), ("data-1", "data-2")
#: Also pauses the process that would restart it, and prints that one's id.
KILL_GATEWAY = """for each in /proc/[0-9]*; do
  mapfile -d '' words <$each/cmdline
  if [[ ${words[3]} == */influxd-gateway ]]; then
    read -r pid _ _ parent _ <$each/stat && kill -STOP $parent && kill -9 $pid && echo $parent
  fi
done"""
LIST_INDEX_TYPES = """cd /var/lib/influxdb/data/db/autogen &&
  for shard in *; do [[ -d $shard/index ]] && echo tsi1 || echo inmem; done"""
WEEK = 7 * 24 * 3600 * 10**9
#: Continues the section [engine]. Without the first key, each `docker compose exec` leaves a process for five minutes.
ENGINE = """exit_command_delay = 1
[containers]
default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]
http_proxy = false
[network]
network_backend = "netavark"
network_config_dir = "{folder}/networks"
"""


def container(service):
    return f"almanac-{service}-1"


class Project(unittest.TestCase):
    def setUp(self):
        self.files = [kit.DEPLOY / "compose.yaml"]
        self.first, self.second = (kit.Client(f"127.0.0.1:{port}", "admin", PASSWORD) for port in (8086, 8186))
        self.start_engine()
        image = manifests.load("compose.yaml")[0]["x-data"]["image"]
        kit.wrap_data_node(self.engine, image.removeprefix("${ALMANAC_DATA_IMAGE:-").removesuffix("}"))
        self.environment = {"DOCKER_HOST": f"unix://{self.engine.folder}/socket", "HOME": str(self.engine.folder),
                            "PATH": os.environ["PATH"], "ALMANAC_SECRET": SECRET, "ALMANAC_ADMIN_PASSWORD": PASSWORD}

    def start_engine(self):
        # Both apply only to this test's namespaces. Podman keeps the state of its networks outside its storage.
        kit.run("mount", "--mkdir", "-t", "tmpfs", "none", "/run/containers")
        # Podman's bridge can change its hardware address when a container starts. Unless it announces that, the
        # earlier containers lose DNS until their ARP entries expire.
        Path("/proc/sys/net/ipv4/conf/all/arp_notify").write_text("1")
        self.engine = self.enterContext(podman.with_image())
        folder, socket = self.engine.folder, self.engine.folder / "socket"
        with open(folder / "containers.conf", "a", encoding="ascii") as settings:
            settings.write(ENGINE.format(folder=folder))
        service = self.enterContext(subprocess.Popen(
            ["env", "DISABLE_HC_SYSTEMD=true", *self.engine.command, "system", "service", "-t0", f"unix://{socket}"]))
        self.addCleanup(service.terminate)
        pc.wait_for("Podman listens", socket.exists)

    @contextlib.contextmanager
    def running(self):
        try:
            self.up()
            yield
        except BaseException:
            self.compose("logs", "--tail=60")
            raise
        finally:
            self.compose("down", "--timeout=0")  # Podman alone removes them in the wrong order.

    def compose(self, *arguments):
        self.complete(kit.tool("docker-compose"), "--env-file", os.devnull, *(f"--file={file}" for file in self.files),
                      *arguments)

    def complete(self, *command):
        with subprocess.Popen(command, env=self.environment, stdin=subprocess.DEVNULL, cwd=harness.ROOT) as process:
            try:
                pc.wait_for(f"{command} ends", lambda: self.check_health() or process.poll() is not None, 240, 1)
            finally:
                process.kill()
        self.assertEqual(process.returncode, 0)

    def up(self, *arguments):
        self.compose("up", "--detach", "--wait", *arguments)

    def check_health(self):
        """Podman leaves this to systemd timers."""
        for name in self.engine.call("ps", "--filter=health=starting", "--format={{.Names}}").split():
            subprocess.run([*self.engine.command, "healthcheck", "run", name], capture_output=True, check=False)

    def derive_image(self, tag, steps, context=None):
        file = self.engine.folder / "derived/Containerfile"
        file.parent.mkdir(exist_ok=True)
        file.write_text(f"FROM {podman.IMAGE}\n{steps}\n")
        self.engine.call("build", "--network=host", "--pull=never", *podman.LIMITS, "-t", tag, "-f", file,
                         context or file.parent)

    def inspect(self, service):
        return json.loads(self.engine.call("inspect", container(service)))[0]

    def address(self, service):
        return self.inspect(service)["NetworkSettings"]["Networks"]["almanac_default"]["IPAddress"]

    def in_node(self, node, script):
        return self.engine.call("exec", container(node), *kit.SUPPLIED_BASH, "-c", script)

    def tool(self, *arguments):
        return self.engine.call("exec", container("meta-1"), "influxd-ctl", "-auth-type", "jwt", *arguments)

    def log(self, service):
        return subprocess.run([*self.engine.command, "logs", container(service)], capture_output=True, text=True,
                              check=True).stderr

    def wait_served_by(self, *nodes):
        """Each node is fit, has a working gateway, and gets queries from the load balancer."""
        def queries(node):
            return self.log(node).count("probe")

        def is_served(node, before):
            verdict = pc.request(self.address("meta-1") + ":8091", "GET", f"/data-ready?node={node}:8088")[2]
            metrics = pc.request(self.address(node) + ":8088", "GET", "/metrics")[2]
            for _ in range(5):
                self.first.count("probe")
            return b'"ok"' in verdict and b"\nalmanac_gateway_has_verdict 1" in metrics and queries(node) > before

        for node in nodes:
            pc.wait_for(f"{node} gets clients", lambda n=node, before=queries(node): is_served(n, before), 90, 1)

    def assert_clients_pass_the_gateways(self):
        self.first.add_reader()
        addresses = [self.first.address, self.second.address, *(self.address(node) + ":8086" for node in NODES)]
        self.assertEqual([kit.peek(address) for address in addresses], [403] * len(addresses))
        for node in NODES:
            self.assertNotRegex(self.log(node), rf"\[httpd\]|{kit.READERS_PASSWORD}")
        self.assertIn("CREATE USER", "".join(map(self.log, NODES)))
        pc.wait_for("status does not warn of gateways", lambda: "no-gateways" not in self.tool("status", "-o", "json"),
                    90, 2)

    def upgrade(self, root):
        """By the manual, whose last command alone may interrupt clients. `root` has the folder deploy."""
        block, = shell_blocks.extract((kit.TESTS.parent / "docs/containers.md").read_text(), "Upgrade")
        before, last, after = block.commands.rpartition("docker compose up --detach --wait\n")
        docker = f'docker() {{ {kit.tool("docker-compose")} --env-file {os.devnull} "${{@:2}}"; }}; cd {root}\n'
        points = self.first.count("load")
        with Traffic(self.first) as traffic:
            self.complete("bash", "-c", docker + before + after)
        print(traffic.current, flush=True)
        self.complete("bash", "-c", docker + "cd deploy; " + last)
        self.assertEqual(traffic.current.failed_writes[:9] + traffic.current.failed_counts[:9], [])
        self.wait_served_by(*NODES)
        self.assertEqual(self.first.count("load"), points + len(traffic.acknowledged) * SERIES)

    def index_types(self):
        """Of the nodes' shards of the database db."""
        return [set(self.in_node(node, LIST_INDEX_TYPES).split()) for node in NODES]


class NewProject(Project):
    def test_callers_get_only_what_they_were_granted(self):
        with self.running():
            self.first.write_points()
            self.wait_served_by(*NODES)
            self.assertEqual(self.index_types(), [{"tsi1"}, {"tsi1"}])
            self.assert_clients_pass_the_gateways()
            owners = [kit.Client(self.address(node) + ":8086", "admin", PASSWORD) for node in NODES]
            kit.assert_gateways_delete(self, self.first, owners, self.tool)
            details = {service: self.inspect(service) for service in (*SERVERS, *NODES, "setup", "balancer")}
            published = {(service, each["HostIp"], each["HostPort"]) for service, found in details.items()
                         for bound in (found["HostConfig"]["PortBindings"] or {}).values() for each in bound or []}
            self.assertEqual(published, {("balancer", "127.0.0.1", "8086"), ("balancer", "127.0.0.1", "8186")})
            self.tool("backup", "/var/lib/influxdb/backup")  # It exits with 3 unless it can read the handoff queues.
            # The callers are on the engine's host, which reaches port 8088 as each host of a cluster does.
            access.check([access.Host(self.address(name), found["State"]["Pid"]) for name, found in details.items()],
                         ("admin", PASSWORD), entrances=[("127.0.0.1", 8186)], exempt=[8088], secrets=[SECRET])

    def test_a_missing_image_is_built_and_the_ports_can_change(self):
        """The real build needs the package sources, so this one only derives the image from the test's."""
        build = manifests.load("compose.yaml")[0]["services"]["meta-1"]["build"]
        self.assertTrue((kit.DEPLOY / build["context"] / build["dockerfile"]).is_file())
        context = self.engine.folder / "context"
        (context / build["dockerfile"]).parent.mkdir(parents=True)
        (context / build["dockerfile"]).write_text(f"FROM {podman.IMAGE}\nLABEL built=yes\n")
        self.files.append(context / "override.yaml")
        self.files[-1].write_text(f"services: {{meta-1: {{build: {{context: {context}}}}}}}")
        self.environment |= {"ALMANAC_IMAGE": "localhost/missing", "DOCKER_BUILDKIT": "0",
                             "ALMANAC_LISTEN_1": "127.0.0.1:18086", "ALMANAC_LISTEN_2": "18186"}
        with self.running():
            kit.Client("127.0.0.1:18086", "admin", PASSWORD).write_points()
            self.assertEqual(kit.Client("127.0.0.1:18186", "admin", PASSWORD).count(), 100)


class Restarts(Project):
    def write_more(self):
        """While a node is away."""
        lines = "\n".join(f"m v=1 {self.written + n}" for n in range(100))
        pc.wait_for("a write succeeds", lambda: self.first.post("/write", lines, db="db")[0] == 204, 30, 0.1)
        self.written += 100
        # That response does not wait for the other copy's handoff to be queued. This one does, and then is an error.
        self.first.post("/write", lines, db="db", consistency="all")

    @contextlib.contextmanager
    def counting(self):
        """No count through either port may lack an acknowledged point. One can fail while its node stops."""
        def count():
            while not ending.wait(0.02):
                for client in (self.first, self.second, self.second):  # An odd number, to reach each node by each port.
                    with contextlib.suppress(OSError, http.client.HTTPException, ValueError):
                        counts.append((self.written, client.count()))

        ending, counts, thread = threading.Event(), [], threading.Thread(target=count)
        thread.start()
        try:
            yield
        finally:
            ending.set()
            thread.join()
        self.assertEqual([(written, found) for written, found in counts if found < written], [])
        self.assertGreater(len(counts), 10)
        print(f"none of {len(counts)} counts was short", flush=True)

    def restart_the_engine(self, order):
        """The engine starts each container that has a restart policy once, and ignores their dependencies."""
        self.engine.call("kill", container("data-2"))
        self.write_more()
        self.engine.call("kill", *(container(service) for service in order if service != "data-2"))
        for service in order:
            self.assertEqual(self.inspect(service)["HostConfig"]["RestartPolicy"]["Name"], "unless-stopped")
            self.engine.call("start", container(service))
        self.wait_served_by(*NODES)

    def test_no_answer_is_short(self):
        with self.running():
            self.first.write_points()
            self.written = 100
            self.wait_served_by(*NODES)
            for node, verbs in (("data-2", ["restart"]), ("data-1", ["stop", "start"]), ("data-2", ["kill", "start"])):
                with self.counting():
                    self.engine.call(verbs[0], container(node))
                    self.write_more()
                    for verb in verbs[1:]:
                        self.engine.call(verb, container(node))
                    self.wait_served_by(node)
            order = ["balancer", "data-2", "setup", "data-1", *SERVERS]
            for services in (order, order[::-1]):
                with self.counting():
                    self.restart_the_engine(services)
            with self.counting():
                self.follow_the_manuals_upgrade()
            self.serve_without_the_servers()
            self.survive_a_power_cut_and_a_crash_of_the_gateway()
            self.stop_during_a_request()
            self.compose("down")
            self.up()
            self.assertEqual([self.first.count(), self.second.count()], [self.written] * 2)

    def stop_during_a_request(self):
        """The gateway outlives its node, and so can still respond."""
        def ends():
            return self.log("data-2").count("Server shutdown completed")
        before, body = ends(), b"q=SHOW+DATABASES"
        with contextlib.closing(pc.connect(self.address("data-2") + ":8086", 10)) as link:
            link.request("POST", "/query", headers=self.first.headers | kit.FORM | {"Content-Length": len(body)})
            with subprocess.Popen([*self.engine.command, "stop", container("data-2")]):
                pc.wait_for("the node ends", lambda: ends() > before)
                time.sleep(2)
                link.send(body)
                self.assertIn(b"the data node takes no connection", link.getresponse().read())
        self.assertEqual(self.inspect("data-2")["State"]["ExitCode"], 0)

    def serve_without_the_servers(self):
        """The nodes keep their clients, but one that returns gets none."""
        self.engine.call("kill", *map(container, SERVERS))
        self.engine.call("kill", container("data-2"))
        self.write_more()
        self.engine.call("start", container("data-2"))
        with self.counting():
            end = time.monotonic() + 15
            while time.monotonic() < end:
                self.assertEqual(self.first.count(), self.written)
            self.engine.call("start", *map(container, SERVERS))
            self.wait_served_by(*NODES)

    def follow_the_manuals_upgrade(self):
        """The new image's gateway has another checksum."""
        self.derive_image("localhost/next", "USER 0\nRUN echo next >>/usr/bin/influxd-gateway\nUSER 999:999")
        self.environment["ALMANAC_IMAGE"] = "localhost/next"
        self.upgrade(harness.ROOT)
        for node in NODES:
            self.in_node(node, '[[ $(</run/tools/influxd-gateway) == *next ]]')

    def survive_a_power_cut_and_a_crash_of_the_gateway(self):
        # Without the repair script, the node would not start again.
        self.in_node("data-2", ": >/var/lib/influxdb/meta/client.json")
        self.engine.call("restart", container("data-2"), container("setup"))
        self.wait_served_by("data-2")
        self.in_node("data-2", "test -w /proc/1/cwd")  # A repaired index needs that.
        keeper = int(self.in_node("data-2", KILL_GATEWAY))
        self.in_node("data-2", ": <>/dev/tcp/127.0.0.2/8086 && ! : <>/dev/tcp/127.0.0.1/8086")
        for port in (8086, 8088):
            with self.assertRaises(ConnectionRefusedError):
                pc.request(f"{self.address('data-2')}:{port}", "GET", "/ping")
        self.assertEqual([self.first.count() for _ in NODES], [self.written] * 2)
        self.in_node("data-2", f"kill -CONT {keeper}")
        self.wait_served_by("data-2")


class Upgrade(Project):
    def test_from_the_files_and_the_programs_of_the_last_release(self):
        """The cluster has the index type of one that began before 0.12.0."""
        folder = self.engine.folder
        self.derive_image("localhost/released", "COPY influxd-* /usr/bin/", released.programs(released.LAST))
        kit.run("git", "-C", harness.ROOT, "archive", f"--output={folder}/files.tar", released.LAST, "deploy")
        kit.run("tar", "-C", folder, "-xf", folder / "files.tar")
        (folder / "inmem.json").write_text(json.dumps(
            {"services": {node: {"environment": {"INFLUXDB_DATA_INDEX_VERSION": "inmem"}} for node in NODES}}))
        self.files = [folder / "deploy/compose.yaml", folder / "inmem.json"]
        self.environment["ALMANAC_IMAGE"] = "localhost/released"
        with self.running():
            self.first.write_points()
            addresses = self.addresses()
            # The containers see the new files at once, as after `git pull`.
            kit.run("cp", "-r", "--remove-destination", kit.DEPLOY, folder)
            del self.files[1]
            self.compose("up", "--detach", "tools")
            self.assertEqual(self.engine.call("wait", container("tools")).strip(), "1", "the image is too old")
            self.assertIn("no gateway that serves", self.engine.call("logs", container("tools")))
            del self.environment["ALMANAC_IMAGE"]
            self.upgrade(folder)
            self.assertEqual(self.addresses(), addresses)
            self.assert_clients_pass_the_gateways()
            self.assertEqual([self.first.count(), self.second.count()], [100, 100])
            self.assertEqual(pc.request(self.first.address, "GET", "/debug/vars")[0], 401)
            self.keep_the_index_type_on_an_emptied_node()

    def addresses(self):
        """That the nodes advertise."""
        found = (json.loads(pc.request(self.address(node) + ":8088", "GET", "/status")[2]) for node in NODES)
        return [(status["tcpAddr"], status["httpAddr"]) for status in found]

    def keep_the_index_type_on_an_emptied_node(self):
        self.compose("down")
        self.engine.call("volume", "rm", "almanac_data-2", "almanac_tools")
        self.up()
        self.wait_served_by(*NODES)
        lines = f"next,name=a v=1 {WEEK}\nnext,name=b v=1 {WEEK}"
        pc.wait_for("both nodes take a write to the next shard group",
                    lambda: self.first.post("/write", lines, db="db", consistency="all")[0] == 204, 60, 1)
        self.assertEqual(self.index_types(), [{"inmem"}, {"inmem"}])
        self.first.query("DELETE FROM next WHERE \"name\" = 'a'")
        self.assertEqual([(self.first.count(), self.first.count("next"), self.first.count()) for _ in NODES],
                         [(100, 1, 100)] * 2)


if __name__ == "__main__":
    podman.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The chart's release `db`, as docs/kubernetes.md names it, in a test's cluster."""
import contextlib
import json
import re
import ssl
import subprocess

import images
import kit
import kubernetes
from secured_cluster import manual
from tls_test import Authority

CHART = kit.DEPLOY / "helm/almanac"
TRIAL = f"--values={CHART}/values-trial.yaml"
#: The node has as few as two cores.
SMALL = "data.resources.requests.cpu=50m,gateway.resources.requests.cpu=50m"
#: For the tests in which no client runs.
HASTY = ("data.startDelaySeconds=0", "data.stopDelaySeconds=0", "meta.env.INFLUXDB_SHARDS_MOVE_GRACE=3s")


def steps(heading):
    """The manual's blocks of commands under a heading."""
    return manual("kubernetes.md", heading)


def host(part, number):
    return f"db-{part}-{number}.db-{part}.{kubernetes.NAMESPACE}.svc"


def flags(*settings):
    return [f"--set={setting}" for setting in (SMALL, *settings)]


def certificate_files(case, *names):
    """The files of a TLS Secret. From now on, the test's requests use TLS."""
    authority = Authority(str(case.cluster.root), "ca")
    certificate, key = authority.issue(
        "pods", ",".join(["DNS:localhost", *(f"DNS:{name}.{kubernetes.NAMESPACE}.svc" for name in names)]))
    kit.pc.TLS_CONTEXT = authority.context()
    return {"tls.crt": certificate, "tls.key": key, "ca.crt": authority.file}


class Case(kubernetes.Case):
    def helm(self, verb, *settings, chart=CHART, values=None):
        """Installs the trial, or upgrades with the kept values, unless given `values`.

        Returns when all pods are new and ready.
        """
        values = ["--reuse-values" if verb == "upgrade" else TRIAL] if values is None else values
        self.cluster.command("helm", verb, "db", chart, "--wait", "--timeout=12m", *values, *flags(*settings))
        self.wait_rolled_out()
        self.note(f"helm {verb} {' '.join(settings)}")

    def wait_rolled_out(self):
        for name in ("db-meta", "db-data"):
            self.kubectl("rollout", "status", "statefulset/" + name)
            count = self.cluster.get("statefulset", name)["spec"]["replicas"]
            self.until(f"{name} has {count} pods", lambda: len(self.cluster.pods(name)) == count)
        authority = self.authority()
        kit.pc.TLS_CONTEXT = ssl.create_default_context(cadata=authority) if authority else None

    def pod_spec(self, part):
        return self.cluster.get("statefulset", "db-" + part)["spec"]["template"]["spec"]

    def authority(self):
        """The certificate of the release's CA, or None without TLS."""
        return next((self.cluster.secret(volume["secret"]["secretName"])["ca.crt"]
                     for volume in self.pod_spec("data")["volumes"] if volume["name"] == "tls"), None)

    def ctl(self, *arguments):
        return self.kubectl("exec", "db-meta-0", "--", "influxd-ctl", *arguments)

    def members(self):
        """How many meta servers and data nodes the cluster lists."""
        shown = json.loads(self.ctl("show", "-o", "json"))
        return len(shown["meta"]), len(shown["data"])

    def pod_ids(self):
        return {name: pod["metadata"]["uid"] for part in ("meta", "data")
                for name, pod in self.cluster.pods("db-" + part).items()}

    def client(self, number=None):
        """Of one data node, or of the Service."""
        name = f"db-data-api.{kubernetes.NAMESPACE}.svc" if number is None else host("data", number)
        return kit.Client(name + ":8086", "admin",
                          self.cluster.secret("db-secrets")["admin-password"].rstrip("\n"))

    @contextlib.contextmanager
    def forwarded(self, target, port):
        """The local address of a `kubectl port-forward`."""
        with subprocess.Popen([kit.tool("kubectl"), "port-forward", "--address=127.0.0.1", target, f":{port}"],
                              env=self.cluster.environment, stdout=subprocess.PIPE, text=True) as process:
            try:
                yield re.search(r"127\.0\.0\.1:\d+", process.stdout.readline())[0]
            finally:
                process.terminate()

    def assert_clients_pass_the_gateways(self):
        """Needs Client.add_reader."""
        with self.forwarded("service/db-data-api", 8086) as local:
            addresses = [local, self.client().address, *(self.client(n).address for n in range(self.members()[1]))]
            self.assertEqual({address: kit.peek(address) for address in addresses}, dict.fromkeys(addresses, 403))
        self.until("status does not warn of gateways", lambda: "no-gateways" not in self.ctl("status", "-o", "json"))

    def assert_gateways_delete(self):
        self.until("status does not warn of gateways", lambda: "no-gateways" not in self.ctl("status", "-o", "json"))
        kit.assert_gateways_delete(self, self.client(), [self.client(n) for n in range(self.members()[1])], self.ctl)

    def addresses(self):
        """That the data nodes have registered."""
        nodes = json.loads(self.ctl("show", "-o", "json"))["data"]
        return sorted((node["tcpAddr"], node["httpAddr"]) for node in nodes)

    def index_types(self, number):
        """Of the shards of the database `db` on a data node."""
        shards = self.cluster.volume(f"data-db-data-{number}").glob("data/db/autogen/*")
        return {"tsi1" if (shard / "index").is_dir() else "inmem" for shard in shards}

    def back_up(self):
        """Runs the nightly Job, which fails on any doubt. Returns the databases in the newest backup."""
        self.kubectl("delete", "job", "now", "--ignore-not-found")
        self.kubectl("create", "job", "now", "--from=cronjob/db-backup")
        ended = self.until("the backup ends", lambda: self.cluster.get("job", "now")["status"].get("conditions"))
        self.assertNotIn("Fail", str(ended), self.kubectl("logs", "job/now"))
        manifest = max((self.cluster.volume("db-backup") / "cluster").glob("*.manifest"))
        return {file["database"] for file in json.loads(manifest.read_text())["files"]}

    def assert_maintenance_works(self):
        """The leader lets a node stop only if it can read the handoff queues."""
        node = host("data", 1) + ":8088"
        self.ctl("maintenance", "start", "-wait", "3m", node)
        self.until("the node gets no clients", lambda: "db-data-1" not in self.cluster.ready("db-data"))
        self.ctl("maintenance", "end", "-wait", "3m", node)
        self.until("the node gets clients again", lambda: "db-data-1" in self.cluster.ready("db-data"))

    def assert_points(self, number):
        client = self.client(number)
        # DNS can still have the pod's previous address.
        result = self.until("the node responds", lambda: client.query("SELECT v FROM m"), 90)
        self.assertEqual([value for series in result.get("series", []) for _, value in series["values"]],
                         list(range(100)))
        self.assertEqual(client.count(), 100)

    def shrink_at_the_second_attempt(self):
        """From three data nodes to two, with HASTY. The first attempt has no time for both the drain and the pause."""
        pods = self.pod_ids()
        with self.assertRaisesRegex(kit.pc.ClusterError, "Repeat the upgrade"):
            self.helm("upgrade", "data.replicas=2", "scaling.timeoutSeconds=20")
        self.assertEqual((self.pod_ids(), self.members()), (pods, (3, 3)))
        # A gateway that cannot ask the meta servers would leave the pod ready.
        self.until("the drained pod is out", lambda: self.cluster.ready("db-data") == ["db-data-0", "db-data-1"], 60)
        self.helm("upgrade", "data.replicas=2")
        self.assertEqual(self.members(), (3, 2))

    def follow(self, commands):
        """Runs a block of the manual with the image that the node has."""
        printed = self.cluster.shell(commands.replace("registry.example.com/almanac-meta", images.META))
        self.note(commands.splitlines()[-1])
        return printed

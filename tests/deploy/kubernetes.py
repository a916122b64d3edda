# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A Kubernetes cluster of one node in the sandbox, with containerd, a kubelet, kube-proxy, CoreDNS and local volumes.

The test's process is on the node, so it resolves and reaches Services. Nothing enforces NetworkPolicies.
"""
import base64
import json
import os
import secrets
import subprocess
import sys
import time
import unittest
from pathlib import Path

import images
import kit
import sandbox
import shell_blocks
from kit import pc, run
from tls_test import Authority

NODE, ZONE, ADDRESS = "node", "east", "10.99.0.1"
PODS, SERVICES = "10.99.0.0/24", "10.96.0.0/24"
NAMESPACE = "default"
VOLUMES = 24
CONTROLLERS = ("statefulset,job,serviceaccount,root-ca-cert-publisher,garbagecollector,endpointslice,nodelifecycle,"
               "persistentvolume-binder,pvc-protection,disruption,resourcequota")
SOCKET = "/run/containerd/containerd.sock"

CONTAINERD = """version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{pause}"
restrict_oom_score_adj = true
disable_apparmor = true
disable_hugetlb_controller = true
cni = {{bin_dir = "/usr/lib/cni", conf_dir = "{root}/cni"}}
"""
NETWORK = {"cniVersion": "1.0.0", "name": "pods", "plugins": [{
    "type": "bridge", "bridge": "pods", "isGateway": True, "hairpinMode": True,
    "ipam": {"type": "host-local", "subnet": PODS, "routes": [{"dst": SERVICES}]}}]}
#: The times are those that kubeadm configures.
COREDNS = """. {{
    bind {address}
    kubernetes cluster.local {{
        kubeconfig {config}
        ttl 30
    }}
    cache 30
}}
"""


class Cluster:
    """Runs until the sandbox ends."""

    processes = []   # They outlive the object.

    def __init__(self, other_images):
        self.root = Path(os.environ[sandbox.FOLDER])
        self.config = self.root / "kubeconfig"
        self.environment = {"KUBECONFIG": str(self.config), "HOME": str(self.root), "PATH": kit.PATH}
        self.make_network()
        self.start_runtime(other_images)
        self.start_control_plane()
        self.start_node()
        self.make_volumes()
        self.until("the node is ready", lambda: self.kubectl("wait", "--for=condition=Ready", "node/" + NODE))
        self.until("pods can be created", lambda: self.get("serviceaccount", "default"))
        self.kubectl("label", "namespace", NAMESPACE,
                     *(f"pod-security.kubernetes.io/{mode}=restricted" for mode in ("enforce", "warn")))

    def file(self, name, content):
        path = self.root / name
        path.parent.mkdir(exist_ok=True)
        path.write_text(content if isinstance(content, str) else json.dumps(content))
        return path

    def start(self, program, *arguments):
        with open(self.root / f"{program}.log", "wb") as log:
            self.processes.append(subprocess.Popen([kit.tool(program), *arguments], stdin=subprocess.DEVNULL,
                                                   stdout=log, stderr=log, env=self.environment))

    def make_network(self):
        # Without an address of its own, a bridge takes that of a port, and changes it as pods come and go.
        for command in ("link set lo up", "link add pods address 02:00:00:00:00:01 type bridge", "link set pods up",
                        f"address add {ADDRESS}/24 dev pods", f"route add {SERVICES} dev pods"):
            run("ip", *command.split())
        for name in ("ipv4/ip_forward", "bridge/bridge-nf-call-iptables"):
            Path("/proc/sys/net", name).write_text("1")
        sandbox.cover("/etc/resolv.conf", f"nameserver {ADDRESS}\noptions ndots:5\n"
                      f"search {NAMESPACE}.svc.cluster.local svc.cluster.local cluster.local\n")

    def start_runtime(self, other_images):
        self.file("cni/pods.conflist", NETWORK)
        settings = self.file("containerd.toml", CONTAINERD.format(pause=images.PAUSE, root=self.root))
        self.start("containerd", f"--config={settings}")
        images.write(self.root / "images.tar", other_images)
        self.until("containerd listens", Path(SOCKET).exists)
        run(kit.tool("ctr"), "--namespace=k8s.io", "images", "import", self.root / "images.tar")

    def start_control_plane(self):
        authority = Authority(str(self.root), "kubernetes")
        certificate, key = authority.issue("api", f"IP:{ADDRESS},IP:10.96.0.1")
        token, url = secrets.token_hex(16), f"https://{ADDRESS}:6443"
        self.file(self.config.name, {
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {"server": url, "certificate-authority": authority.file}}],
            "users": [{"name": "test", "user": {"token": token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}).chmod(0o600)
        self.start("etcd", f"--data-dir={self.root}/etcd", "--unsafe-no-fsync")
        self.start("kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", f"--advertise-address={ADDRESS}",
                   f"--tls-cert-file={certificate}", f"--tls-private-key-file={key}",
                   f"--service-account-key-file={certificate}", f"--service-account-signing-key-file={key}",
                   f"--service-account-issuer={url}", f"--service-cluster-ip-range={SERVICES}",
                   f"--token-auth-file={self.file('tokens', f'{token},admin,admin,system:masters')}",
                   "--authorization-mode=RBAC", "--kubelet-preferred-address-types=InternalIP")
        self.until("the API server is ready", lambda: self.kubectl("get", "--raw=/readyz"))
        common = f"--kubeconfig={self.config}", "--leader-elect=false", "--secure-port=0"
        self.start("kube-controller-manager", *common, f"--root-ca-file={authority.file}",
                   "--controllers=" + CONTROLLERS, f"--flex-volume-plugin-dir={self.root}/plugins")
        self.start("kube-scheduler", *common)

    def start_node(self):
        settings = self.file("kubelet.json", {
            "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
            "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
            "authorization": {"mode": "AlwaysAllow"}, "containerRuntimeEndpoint": "unix://" + SOCKET,
            "cgroupDriver": "cgroupfs", "protectKernelDefaults": True, "oomScoreAdj": 0, "maxOpenFiles": 20000,
            "failSwapOn": False, "makeIPTablesUtilChains": False, "volumePluginDir": f"{self.root}/plugins",
            "clusterDNS": [ADDRESS], "clusterDomain": "cluster.local", "resolvConf": "",
            "evictionHard": {"nodefs.available": "100Mi"}, "imageGCHighThresholdPercent": 100})
        common = f"--kubeconfig={self.config}", f"--hostname-override={NODE}"
        self.start("kubelet", *common, f"--config={settings}", f"--node-ip={ADDRESS}",
                   f"--node-labels=topology.kubernetes.io/zone={ZONE}")
        self.start("kube-proxy", *common, "--proxy-mode=nftables", "--conntrack-max-per-core=0", "--oom-score-adj=0",
                   "--conntrack-tcp-timeout-established=0", "--conntrack-tcp-timeout-close-wait=0")
        self.start("coredns", "-conf", self.file("Corefile", COREDNS.format(address=ADDRESS, config=self.config)))

    def make_volumes(self):
        """Unlike hostPath, a local volume gets the pod's fsGroup. No volume is used twice."""
        on_node = {"nodeSelectorTerms": [{"matchExpressions": [
            {"key": "kubernetes.io/hostname", "operator": "In", "values": [NODE]}]}]}
        objects = [{"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass",
                    "provisioner": "kubernetes.io/no-provisioner", "volumeBindingMode": "WaitForFirstConsumer",
                    "allowVolumeExpansion": True, "metadata": {
                        "name": "local", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}}]
        for name in (f"volume-{number}" for number in range(VOLUMES)):
            (self.root / name).mkdir()
            objects.append({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": {
                "storageClassName": "local", "capacity": {"storage": "100Gi"}, "accessModes": ["ReadWriteOnce"],
                "local": {"path": str(self.root / name)}, "nodeAffinity": {"required": on_node}}})
        self.create(*objects)

    def until(self, what, condition, seconds=300, interval=2):
        """As pc.wait_for. A command that fails counts as not yet."""
        def attempt():
            if ended := [process.args[0] for process in self.processes if process.poll() is not None]:
                raise AssertionError(f"{ended} exited")
            try:
                return condition()
            except pc.ClusterError as error:
                raise ValueError(error) from None
        return pc.wait_for(what, attempt, seconds, interval)

    def command(self, program, *arguments, **options):
        return run(kit.tool(program), *arguments, env=self.environment, timeout=900, **options)

    def kubectl(self, *arguments, **options):
        return self.command("kubectl", *arguments, **options)

    def create(self, *objects):
        self.kubectl("create", "--filename=-", input=json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))

    def get(self, *names):
        return json.loads(self.kubectl("get", *names, "--output=json"))

    def secret(self, name):
        return {key: base64.b64decode(value).decode() for key, value in self.get("secret", name)["data"].items()}

    def volume(self, claim):
        return self.root / self.get("pvc", claim)["spec"]["volumeName"]

    def pods(self, name):
        """The pods of a StatefulSet by name."""
        return {pod["metadata"]["name"]: pod for pod in self.get("pods")["items"]
                if pod["metadata"].get("generateName") == name + "-"}

    def ready(self, name):
        """The names of a StatefulSet's pods that get clients."""
        return sorted(key for key, pod in self.pods(name).items() if "deletionTimestamp" not in pod["metadata"] and
                      any(c["type"] == "Ready" and c["status"] == "True" for c in pod["status"].get("conditions", [])))

    def shell(self, script, files=None):
        """Runs commands of the manual, in a folder that has `deploy` and copies of the given files."""
        with shell_blocks.shell({}) as shell:
            run("cp", "-r", kit.DEPLOY, shell.directory)
            for name, source in (files or {}).items():
                run("cp", source, shell.directory / name)
            return shell.run([shell_blocks.Block(script)], self.environment, 900)[0]

    def show_logs(self):
        print(subprocess.run([kit.tool("kubectl"), "get", "pods,events"], env=self.environment, capture_output=True,
                             text=True, check=False).stdout[-6000:], file=sys.stderr)
        for log in [*self.root.glob("kube[l-][ep]*.log"), *sorted(Path("/var/log/pods").glob("*/*/*.log"))]:
            print(f"--- {log}\n{log.read_text(errors='replace')[-1500:]}", file=sys.stderr)


class Case(unittest.TestCase):
    """A sandbox has room for one cluster, so run one test at a time."""

    def setUp(self):
        self.began = time.monotonic()
        self.cluster = Cluster(self.other_images())
        self.kubectl, self.until = self.cluster.kubectl, self.cluster.until
        self.note("the node is ready")

    def other_images(self):
        """For images.write."""
        return {}

    def note(self, text):
        print(f"{time.monotonic() - self.began:5.0f} s: {text}", flush=True)

    def run(self, result=None):
        result = super().run(result)
        if not result.wasSuccessful() and hasattr(self, "cluster"):
            self.cluster.show_logs()
        return result

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A Kubernetes cluster for the chart's tests: a real API server and controllers, and a stand-in for the rest.

`Kubelet` plays the scheduler, the kubelet, the volume provisioner and DNS. It enforces no NetworkPolicy.
"""
import base64
import contextlib
import json
import os
import re
import secrets
import ssl
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request
from pathlib import Path

from kit import pc, podman, run, tool
from network_test import network, private_hosts
from tls_test import Authority

NAMESPACE = "db"
PORT = 6443
ZONES = {"node-0": "east", "node-1": "west", "node-2": "north"}
CONTROLLERS = "statefulset,job,serviceaccount,root-ca-cert-publisher,garbagecollector"


def fetch(url, context, method="GET", body=None, headers=None, timeout=30):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
    try:
        with opener.open(urllib.request.Request(url, body, headers or {}, method=method), timeout=timeout) as response:
            return response.read()
    except urllib.error.HTTPError as refusal:
        with refusal:
            raise OSError(f"{method} {url}: {refusal.code} {refusal.read()[:500]}") from None


class ControlPlane:
    """Listens on the bridge of this process's network namespace."""

    def __init__(self, stack, root):
        self.stack, self.root, self.processes = stack, root, []
        programs = [tool(name) for name in ("etcd", "kube-apiserver", "kube-controller-manager")]
        authority = Authority(str(root), "kubernetes")
        certificate, key = authority.issue("api", "IP:" + network.BRIDGE_ADDRESS)
        self.context, self.token = authority.context(), secrets.token_hex(16)
        self.url = f"https://{network.BRIDGE_ADDRESS}:{PORT}"
        (root / "tokens").write_text(f"{self.token},admin,admin,system:masters\n")
        self.config = root / "kubeconfig"
        self.config.touch(0o600)
        self.config.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {"server": self.url, "certificate-authority": authority.file}}],
            "users": [{"name": "test", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test", "namespace": NAMESPACE}}]}))
        self.environment = {"KUBECONFIG": str(self.config), "HOME": str(root), "PATH": os.environ["PATH"]}
        self.start(programs[0], f"--data-dir={root}/etcd", "--unsafe-no-fsync")
        self.start(programs[1], "--etcd-servers=http://127.0.0.1:2379", f"--secure-port={PORT}",
                   *(f"--{name}-address={network.BRIDGE_ADDRESS}" for name in ("bind", "advertise")),
                   f"--tls-cert-file={certificate}", f"--tls-private-key-file={key}",
                   f"--service-account-key-file={certificate}", f"--service-account-signing-key-file={key}",
                   f"--service-account-issuer={self.url}", "--service-cluster-ip-range=10.96.0.0/24",
                   f"--token-auth-file={root}/tokens", "--authorization-mode=RBAC")
        pc.wait_for("the API server is ready", lambda: self.raw("GET", "/readyz"), 180, 0.5)
        self.start(programs[2], f"--kubeconfig={self.config}", "--leader-elect=false", "--secure-port=0",
                   f"--controllers={CONTROLLERS}", f"--root-ca-file={authority.file}")
        self.call("POST", "/api/v1/namespaces", {"metadata": {"name": NAMESPACE}})
        for name, zone in ZONES.items():
            self.call("POST", "/api/v1/nodes",
                      {"metadata": {"name": name, "labels": {"topology.kubernetes.io/zone": zone}}})

    def start(self, *command):
        with open(self.root / (Path(command[0]).name + ".log"), "wb") as log:
            process = self.stack.enter_context(subprocess.Popen(command, stdout=log, stderr=log, env=self.environment))
        self.stack.callback(process.kill)
        self.processes.append(process)

    def raw(self, method, path, body=None):
        if ended := [process.args[0] for process in self.processes if process.poll() is not None]:
            raise pc.ClusterError(f"{ended} exited")
        kind = "merge-patch+json" if method == "PATCH" else "json"
        return fetch(self.url + path, self.context, method, body,
                     {"Authorization": "Bearer " + self.token, "Content-Type": "application/" + kind})

    def call(self, method, path, body=None):
        """A relative path is one of the namespace."""
        path = path if path.startswith("/") else f"/api/v1/namespaces/{NAMESPACE}/{path}"
        return json.loads(self.raw(method, path, body and json.dumps(body).encode()))

    def secret(self, name):
        data = self.call("GET", "secrets/" + name)["data"]
        return {key: base64.b64decode(value).decode() for key, value in data.items()}


class Pod:
    """A pod that runs, at an address that no other pod had."""

    def __init__(self, kubelet, pod, place):
        self.kubelet, self.api, self.place = kubelet, kubelet.api, place
        self.metadata, self.spec = pod["metadata"], pod["spec"]
        self.name, self.address = self.metadata["name"], network.Network.address(place)
        self.security = self.spec.get("securityContext", {})
        self.volumes = {volume["name"]: self.make_volume(volume) for volume in self.spec["volumes"]}
        self.processes, self.probes, self.status = {}, {}, None
        for container in self.spec.get("initContainers", []):
            if self.start(container).wait(60) != 0:
                raise pc.ClusterError(f"the init container of {self.name} failed")
        for container in self.spec["containers"]:
            self.start(container)

    def files_of(self, source):
        if "secret" in source:
            return self.api.secret(source["secret"]["secretName"])
        if "configMap" in source:
            return self.api.call("GET", "configmaps/" + source["configMap"]["name"])["data"]
        if "serviceAccountToken" in source:
            answer = self.api.call("POST", f"serviceaccounts/{self.spec['serviceAccountName']}/token", {"spec": {}})
            return {source["serviceAccountToken"]["path"]: answer["status"]["token"]}
        return {name: text for part in source.get("projected", {}).get("sources", [])
                for name, text in self.files_of(part).items()}

    def make_volume(self, volume):
        claim = volume.get("persistentVolumeClaim", {}).get("claimName")
        path = self.kubelet.root / (claim or f"{self.metadata['uid']}-{volume['name']}")
        if not path.exists():
            path.mkdir()
            os.chown(path, 0, self.security.get("fsGroup", 0))
            path.chmod(0o2777 if "emptyDir" in volume else 0o2775)
        if claim:   # As a class that binds at the first use.
            self.api.call("PATCH", f"persistentvolumeclaims/{claim}/status", {"status": {"phase": "Bound"}})
        for name, text in self.files_of(volume).items():
            (path / name).write_text(text)
            (path / name).chmod(volume.get("secret", {}).get("defaultMode", 0o644))
        return path

    def environment_of(self, container):
        environment = {"KUBERNETES_SERVICE_HOST": network.BRIDGE_ADDRESS, "KUBERNETES_SERVICE_PORT": str(PORT)}
        for variable in container.get("env", []):
            source = variable.get("valueFrom", {})
            if "fieldRef" in source:
                part, field = source["fieldRef"]["fieldPath"].split(".")
                value = getattr(self, part)[field]
            elif reference := source.get("secretKeyRef"):
                secret = self.api.secret(reference["name"])
                value = secret.get(reference["key"], "") if reference.get("optional") else secret[reference["key"]]
            else:
                value = re.sub(r"\$\((\w+)\)", lambda match: environment[match.group(1)], variable["value"])
            environment[variable["name"]] = value
        return environment

    def id_of(self, container):
        return f"{self.name}-{container}-{self.place}"

    def start(self, container):
        name, (program, *arguments) = container["name"], container["command"] + container.get("args", [])
        options = ["--entrypoint=" + program, "--replace"]
        options += [f"--volume={self.volumes[mount['name']]}:{mount['mountPath']}" +
                    (":ro" if mount.get("readOnly") else "") for mount in container["volumeMounts"]]
        if "runAsUser" in self.security:
            options.append(f"--user={self.security['runAsUser']}:{self.security['runAsGroup']}")
        command = self.kubelet.engine.run_command(
            self.id_of(name), arguments, namespace=self.kubelet.network.namespace(self.place), image=container["image"],
            environment=self.environment_of(container), options=options)
        with open(self.kubelet.root / f"{self.id_of(name)}.log", "ab") as log:
            self.processes[name] = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        for kind in ("readinessProbe", "livenessProbe"):
            if probe := container.get(kind):
                self.probes[name, kind] = {"due": time.monotonic() + probe.get("initialDelaySeconds", 0) + 1,
                                           "failures": 0, "passed": False}
        return self.processes[name]

    def passes(self, container, probe):
        if "exec" in probe:
            return self.kubelet.engine.execute(self.id_of(container["name"]), *probe["exec"]["command"]).returncode == 0
        get = probe["httpGet"]
        port = next(port["containerPort"] for port in container["ports"] if port["name"] == get["port"])
        with contextlib.suppress(OSError):   # As the kubelet does: by address, and accepting any certificate.
            fetch(f"{get['scheme'].lower()}://{self.address}:{port}{get['path']}", ssl._create_unverified_context(),
                  timeout=probe["timeoutSeconds"])
            return True
        return False

    def probe(self, container, kind):
        """True once it has passed, False after too many failures, None before either."""
        probe, state = container.get(kind), self.probes.get((container["name"], kind))
        if not probe:
            return True
        if time.monotonic() >= state["due"]:
            passes = self.passes(container, probe)
            state.update(due=time.monotonic() + probe["periodSeconds"], failures=0 if passes else state["failures"] + 1,
                         passed=state["passed"] or passes)
        return False if state["failures"] >= probe["failureThreshold"] else state["passed"] or None

    def step(self):
        phase, is_ready = "Running", True
        for container in self.spec["containers"]:
            process = self.processes[container["name"]]
            if process.poll() is not None:
                if process.returncode != 0 or self.spec["restartPolicy"] == "Always":
                    raise pc.ClusterError(f"{container['name']} of {self.name} exited with {process.returncode}")
                phase, is_ready = "Succeeded", False
            elif "startupProbe" not in container and self.probe(container, "livenessProbe") is False:
                process.terminate()
                process.wait(60)
                self.start(container)
                is_ready = False
            elif not self.probe(container, "readinessProbe"):
                is_ready = False
        if self.status != (phase, is_ready):
            self.status = phase, is_ready
            since = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
            self.api.call("PATCH", f"pods/{self.name}/status", {"status": {"phase": phase, "conditions": [
                {"type": "Ready", "status": str(is_ready), "lastTransitionTime": since}]}})

    def stop(self):
        """Each container must end by itself within its grace period."""
        for process in self.processes.values():
            process.terminate()
        for process in self.processes.values():
            process.wait(self.spec["terminationGracePeriodSeconds"])
        network.run(*self.kubelet.network.prefix(self.place), "ip", "link", "set", "eth0", "down")


class Kubelet:
    """Works only within `until` and `command`."""

    def __init__(self, stack):
        self.root = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="almanac-chart-", dir="/tmp")))
        stack.push(self.show_logs)
        self.network = stack.enter_context(network.Network(32))
        self.publish = stack.enter_context(private_hosts())
        self.api = ControlPlane(stack, self.root)
        self.pods, self.places = {}, iter(range(self.network.size))
        stack.callback(lambda: [process.wait(60) for pod in self.pods.values() for process in pod.processes.values()])
        self.engine = stack.enter_context(podman.with_image())
        self.dns_seconds, self.dns_due = 0, 0

    def show_logs(self, failure, *_):
        for log in sorted(self.root.glob("*.log")) if failure is not None else []:
            print(f"--- {log.name}\n{log.read_text(errors='replace')[-1500:]}", file=sys.stderr)

    def update_dns(self):
        records = []
        for service in self.api.call("GET", "services")["items"]:
            name, spec = service["metadata"]["name"], service["spec"]
            for pod in self.pods.values():
                is_listed = spec.get("publishNotReadyAddresses") or pod.status == ("Running", True)
                if is_listed and spec["selector"].items() <= pod.metadata["labels"].items():
                    hosts = [name, *([f"{pod.name}.{name}"] if pod.spec.get("subdomain") == name else [])]
                    records += [(pod.address, f"{host}.{NAMESPACE}.svc {host}") for host in hosts]
        self.publish(records)

    def step(self):
        listed = {pod["metadata"]["name"]: pod for pod in self.api.call("GET", "pods")["items"]}
        for name in self.pods.keys() - listed.keys():   # A pod that has ended is deleted at once.
            del self.pods[name]
        for name, pod in listed.items():
            if "deletionTimestamp" in pod["metadata"]:
                if name in self.pods:
                    self.pods.pop(name).stop()
                self.api.call("DELETE", f"pods/{name}?gracePeriodSeconds=0")
            elif "nodeName" not in pod["spec"]:
                ordinal = int(pod["metadata"]["labels"].get("apps.kubernetes.io/pod-index", 0))
                self.api.call("POST", f"pods/{name}/binding",
                              {"metadata": {"name": name}, "target": {"name": list(ZONES)[ordinal % len(ZONES)]}})
            elif name not in self.pods:
                self.pods[name] = Pod(self, pod, next(self.places))
            else:
                self.pods[name].step()
        if time.monotonic() >= self.dns_due:
            self.update_dns()
            self.dns_due = time.monotonic() + self.dns_seconds

    def until(self, what, condition, seconds=300):
        return pc.wait_for(what, lambda: self.step() or condition(), seconds, 0.3)

    def command(self, program, *arguments):
        """Runs helm or kubectl while pods come and go, and returns what it printed."""
        with tempfile.TemporaryFile("w+") as output, subprocess.Popen(
                [tool(program), *arguments], stdout=output, stderr=output, env=self.api.environment) as process:
            try:
                self.until(f"{program} {arguments} ends", lambda: process.poll() is not None, 600)
            finally:
                process.kill()
            output.seek(0)
            if process.returncode != 0:
                raise pc.ClusterError(f"{program} {arguments}: {output.read()}")
            return output.read()

    def execute(self, name, *command):
        """In the pod's first container."""
        pod = self.pods[name]
        return run(*self.engine.command, "exec", pod.id_of(pod.spec["containers"][0]["name"]), *command)

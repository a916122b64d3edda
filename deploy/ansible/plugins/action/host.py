# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The steps that work on a host of the cluster, through the module of the same name."""
import json
import time
from pathlib import Path
from typing import Any

from ..module_utils.common import CONFIGS, Failure, Json, fail_on, read
from ..plugin_utils import checks, rendering
from ..plugin_utils.site import host_of
from ..plugin_utils.step import Step


class ActionModule(Step):
    def survey(self, installs: bool = False) -> Json:
        site, services = self.site, self.site.services(self.host)
        packages = [package for service in services if installs for package in site.packages(service)]
        sent = time.time()
        found = self._call("survey", host=self.host, names=site.hosts, packages=packages,
                           ports={service: site.ports(service) for service in services},
                           directory=str(site.directory), authority=read(site.directory / "authority.pem"),
                           secrets={name: site.secret(name) for name in ("internal", "almanac")})
        self._fail_on([*found["problems"], *checks.clock_problems(sent, found["began"], found["ended"], time.time())])
        return found

    def open_ports(self) -> None:
        self._call("open_ports", ports=self.variables["surveyed"]["unused_ports"])

    def probe(self) -> Json:
        return self._call("probe", targets=checks.targets(self.site, self.registered("surveyed"), self.host))

    def close_ports(self) -> None:
        self._call("close_ports")

    def compare(self) -> Json:
        found = self._call("compare", wanted=self._wanted())
        self._fail_on([problem for service in found.values() for problem in service["problems"]])
        return found

    def start(self, service: str) -> None:
        """Installs or starts a node that does not serve the cluster, and therefore needs no maintenance."""
        found = self.variables["compared"][service]
        if not found["is_serving"] and found["changes"]:
            self.update(service)
        elif not found["is_started"] and not found["uploads"]:
            self._call("start", service, wanted=self._wanted(), seconds=self.site.wait_seconds)
            self.report(f"{self.host}: started the {service} node")

    def update(self, service: str) -> None:
        found = self.variables["compared"][service]
        uploads = {}
        if found["uploads"]:
            folder = self._connection._shell.tmpdir or self._make_tmp_path()
            uploads = {path: self._transfer_file(path, str(Path(folder, Path(path).name))) for path in found["uploads"]}
        self._call("update", service, wanted=self._wanted(), uploads=uploads, seconds=self.site.wait_seconds)
        self.report(f"{self.host}: started the {service} node with {', '.join(found['changes'])}")

    def balance(self) -> None:
        """Lists the cluster's members, even those that the inventory lacks."""
        members = {service: [node for node in nodes if not self.site.mark(host_of(node), "retired").exists()]
                   for service, nodes in self.cluster().members().items()}
        wanted = {"balancer": rendering.balancer(self.site, self.host, members)}
        found = self._call("compare", wanted=wanted)["balancer"]
        if found["changes"] or not found["is_started"]:
            self._call("update", "balancer", wanted=wanted, uploads={}, seconds=self.site.wait_seconds)
            self.report(f"{self.host}: loaded the load balancer's configuration")

    def disable(self) -> None:
        self._call("disable", services=self.site.services(self.host))
        self.report(f"{self.host} is retired; remove it from the inventory")

    def _wanted(self) -> dict[str, Json]:
        return {service: rendering.node(self.site, self.host, service)
                for service in self.site.services(self.host) if service in CONFIGS}

    def _call(self, step: str, service: str = "", **request: Any) -> Json:
        # The passwords of clients never leave the admin host.
        text = json.dumps(request)
        request["hidden"] = [secret for secret in self.hidden if json.dumps(secret) in text.replace('\\"', '"')]
        result = self._execute_module("almanac.cluster.host", task_vars=self.variables,
                                      module_args={"step": step, "service": service, "request": json.dumps(request)})
        if "answer" not in result:
            first, *rest = result.get("problems") or [
                f"{result.get('msg')} (the host needs python3, 3.11 or later)",
                *(result.get("module_stdout", "") + result.get("module_stderr", "")).splitlines()[-10:]]
            raise Failure(f"{self.host}: {first}", *rest)
        return result["answer"]

    def _fail_on(self, problems: list[str]) -> None:
        fail_on(f"{self.host}: {problem}" for problem in problems)

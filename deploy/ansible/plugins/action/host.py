# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The steps that work on a host of the cluster, through the module of the same name."""
import time
from pathlib import Path

from ..module_utils import disks
from ..module_utils.common import CONFIGS, Failure, Json, fail_on, read
from ..module_utils.survey import CHECK_OF_0_12
from ..plugin_utils import checks, release, rendering
from ..plugin_utils.site import address, host_of
from ..plugin_utils.step import Step, firewall_files


class ActionModule(Step):
    def survey(self, installs: bool = False) -> Json:
        site, services = self.site, self.site.services(self.host)
        output = self._low_level_execute_command(release.SYSTEM_COMMAND, sudoable=False)
        if output["rc"] != 0:
            raise Failure(f"{self.host}: cannot run a command:", *(output["stdout"] + output["stderr"]).splitlines())
        system, installs_data = release.system_of(self.host, output["stdout"]), installs and "data" in services
        if installs_data and system["architecture"] != release.admin_system()["architecture"]:
            raise Failure(f"{self.host}: its architecture is {system['architecture']}, but a data host needs that of "
                          f"the admin host, because both run {site.program}")
        builds = [release.builds(site.release, name, system)
                  for service in services if installs for name in site.package_names(service)]
        sent = time.time()
        found = self.call("survey", host=self.host, names=site.hosts, builds=builds,
                          ports={service: site.ports(service) for service in services},
                          folders={each: disks.directories(site.settings(self.host, each)) for each in CONFIGS},
                          directory=str(site.directory), authority=read(site.directory / "authority.pem"),
                          secret=site.secret("internal"), has_password=bool(site.secret("almanac")),
                          data_hosts=[host for host in site.groups["data"] if host != self.host],
                          floating_address=site.floating_address if installs and "balancer" in services else "")
        self._fail_on([*(checks.past_problems(found) if installs_data else []), *found["problems"],
                       *checks.clock_problems(sent, found["began"], found["ended"], time.time())])
        if found["has_single_package"] and CONFIGS.keys() & services:
            self.warn(f"{self.host} has the package of a single InfluxDB; {checks.PURGE_WARNING}, also the cluster's")
        return found

    def open_ports(self) -> None:
        self.call("open_ports", ports=self.variables["surveyed"]["unused_ports"])

    def probe(self) -> Json:
        return self.call("probe", targets=checks.targets(self.site, self.registered("surveyed"), self.host))

    def close_ports(self) -> None:
        self.call("close_ports")

    def compare(self) -> Json:
        found = self.call("compare", wanted=self._wanted())
        self._fail_on([problem for service in found.values() for problem in service["problems"]])
        tools = [self.site.program.with_name(name) for name in ("influx", "influx_inspect")]
        return found | {"tools": [str(tool) for tool in tools if "data" in found and tool.is_file()]}

    def start(self, service: str) -> None:
        """Installs or starts a node that does not serve the cluster, and therefore needs no maintenance."""
        found = self.variables["compared"][service]
        if not found["is_serving"] and found["changes"]:
            self.update(service)
        elif not found["is_started"] and not found["uploads"]:
            self.call("start", service, wanted=self._wanted(), seconds=self.site.wait_seconds)
            self.report(f"{self.host}: started the {service} node")

    def update(self, service: str) -> None:
        found = self.variables["compared"][service]
        uploads = {}
        if found["uploads"]:
            folder = self._connection._shell.tmpdir or self._make_tmp_path()
            uploads = {path: self._transfer_file(path, str(Path(folder, Path(path).name))) for path in found["uploads"]}
        self.call("update", service, wanted=self._wanted(), uploads=uploads, seconds=self.site.wait_seconds)
        self.report(f"{self.host}: started the {service} node with {', '.join(found['changes'])}")

    def check_only_pings(self) -> None:
        """A node without a gateway fails /ready. An interrupted run may have written /ping, but not loaded it."""
        if not self.site.options["gateways"] and self.variables["surveyed"]["health_check"] in ("/ready", "/ping"):
            self.balance()

    def balance(self, keeps_check: bool = False) -> None:
        """Lists the cluster's data nodes, even those that the inventory lacks."""
        nodes = [node for node in self.cluster().members()["data"]
                 if not self.site.mark(host_of(node), "retired").exists()]
        present = self.variables["surveyed"]["health_check"]
        check = present if keeps_check and present else self._choose_check(present, nodes)
        if check == CHECK_OF_0_12:
            self.warn(f"{self.host}: the load balancer keeps its configuration, its list of nodes and its certificate "
                      "until site has upgraded all data nodes")
            return
        found = self.call("balance", files=rendering.balancer(self.site, self.host, nodes, check))
        self.report(f"{self.host}: loaded the load balancer's configuration, which checks {check}", found["is_changed"])

    def configure_floating(self) -> None:
        text = self.site.floating_address and rendering.keepalived(self.site, self.host, self.floating_surveys())
        self.report(f"{self.host}: {'configured' if text else 'removed'} the floating address",
                    self.call("configure_floating", text=text)["is_changed"])

    def start_floating(self) -> None:
        if self.site.floating_address:
            self.report(f"{self.host}: started keepalived", self.call("start_floating")["is_changed"])

    def check_floating(self) -> Json:
        chosen = self.site.floating_address
        return self.call("check_floating", address=chosen) if chosen else {}

    def hand_over(self) -> None:
        """The only load balancer keeps the address."""
        others = [host for host in self.site.groups["balancer"]
                  if host != self.host and not self.site.mark(host, "retired").exists()]
        if self.host in self.site.groups["balancer"] and others:
            found = self.call("hand_over", port=self.site.client_port)
            self.report(f"{self.host}: handed over the floating address", found["has_moved"])
            if found["cut"]:
                self.warn(f"{self.host}: the hand-over has cut {found['cut']} connections whose requests ran too long")

    def follow_addresses(self) -> None:
        for host, moved in self.call("follow_addresses")["moved"].items():
            self.report(f"{self.host}: the load balancer now has the address {moved} for {host}")

    def check_backends(self) -> None:
        """Fails only for a fault between the load balancer and a node. `status` judges the nodes themselves."""
        names = []
        for host in self.site.groups["data"]:
            if self.cluster().status_of(host, "/ping") == 204:
                names.append(f"data/{address(host, 'data')}")
            else:
                self.warn(f"the data node on {host} does not respond, so this run cannot check that the load balancers "
                          "reach it")
        self.call("check_backends", names=names)

    def retire(self) -> None:
        found = self.call("retire", services=self.site.services(self.host), directory=str(self.site.directory),
                          files=firewall_files())
        for warning in found["kept"]:
            self.warn(f"{self.host}: {warning}")
        self.report(f"{self.host} is retired; remove it from the inventory")

    def _choose_check(self, present: str, nodes: list[str]) -> str:
        """A load balancer changes its check only to one that every node answers."""
        if not self.site.options["gateways"]:
            return "/ping"
        if present == "/ready" or not (lacking := [
                node for node in nodes if self.cluster().status_of(host_of(node), "/ready") not in (200, 503)]):
            return "/ready"
        self.warn(f"the load balancers cannot check /ready yet, because no gateway answers it on {', '.join(lacking)}; "
                  "list each data node in the inventory or remove it from the cluster, and run site")
        return present or "/ping"

    def _wanted(self) -> dict[str, Json]:
        wanted = {service: rendering.node(self.site, self.host, service)
                  for service in self.site.services(self.host) if service in CONFIGS}
        listed = self.variables.get("listed", {})
        if "data" in wanted and address(self.host, "data") in listed.get("data", []):
            wanted["data"]["meta_servers"] = list(listed["meta"])
        return wanted

    def _fail_on(self, problems: list[str]) -> None:
        fail_on(f"{self.host}: {problem}" for problem in problems)

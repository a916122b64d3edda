# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The steps that close port 8088 of the data nodes to all but the cluster's hosts and the admin host."""
from ..module_utils import network
from ..module_utils.common import Json, fail_on, read, write
from ..plugin_utils import callers
from ..plugin_utils.site import host_of
from ..plugin_utils.step import Step, firewall_files

_ADMIN = "the admin host"


class ActionModule(Step):
    def check_addresses(self) -> None:
        if self.site.options["firewall"]:
            fail_on(callers.dynamic_problems(self.site, self._hosts()))

    def check_support(self, may_install: bool) -> None:
        if self.site.options["firewall"] and self.host in self.site.groups["data"]:
            self.call("require_firewall", files=firewall_files(), may_install=may_install)

    def admit(self) -> None:
        """Only adds to existing rules, because the cluster may be unable to list its members yet."""
        present = self.variables["surveyed"]["admitted"]
        if not self.site.options["firewall"]:
            self._perform("remove")
            self.report(f"{self.host}: port 8088 now admits every host")
        elif missing := [each for each in self._callers() if not callers.is_covered(each, present)]:
            self._install([*present, *missing])

    def list_absent_members(self) -> Json:
        """The members that the inventory lacks. They keep the addresses that they had when it last listed them."""
        for host in self.site.node_hosts:
            write(self.site.mark(host, "addresses"), "\n".join(sorted(self._addresses(host))) + "\n")
        names = {host_of(node) for nodes in self.cluster().members().values() for node in nodes}
        names -= set(self.site.node_hosts)
        return {"names": sorted(names),
                "addresses": [each for name in sorted(names)
                              for each in (*read(self.site.mark(name, "addresses")).split(), *network.resolve(name))]}

    def load(self) -> Json:
        if not self.site.options["firewall"] or self.host not in self.site.groups["data"]:
            return {"is_changed": False, "listens": False}
        absent = self.variables["absent"]
        is_changed = self._install([*self._callers(), *absent["addresses"]], absent["names"])
        return {"is_changed": is_changed, "listens": is_changed and self.call("stand_in", port=8088)["listens"]}

    def probe(self) -> Json:
        targets = self._targets()
        return self.call("probe", targets=targets) if targets else {"problems": []}

    def collect(self) -> Json:
        found = {host: self.site.variables[host]["reached"]["problems"] for host in self.site.node_hosts}
        found[_ADMIN] = network.port_problems(self._targets())
        return {"problems": list(callers.shut_out_problems(
            [f"{host}: {problem}" for host, problems in found.items() for problem in problems]))}

    def finish(self) -> None:
        self.call("close_ports")
        if self.variables["tested"]["problems"]:
            self._perform("undo")
            self.report(f"{self.host}: took back the rules for port 8088")

    def forget(self) -> None:
        """Shuts out the retired host. Another host can share some of its addresses, such as that of a bridge."""
        retired, present = self.site.options["retire"], self.variables["surveyed"]["admitted"]
        if self.host != retired and retired in self.site.node_hosts:
            gone = self._addresses(retired) - self._callers()
            self._install([each for each in present if each not in gone])

    def _hosts(self) -> dict[str, Json]:
        surveys = self.registered("surveyed")
        others = [host for host in self.site.groups["data"] if host != self.own_name()]
        return {**{host: surveys[host]["network"] for host in self.site.node_hosts}, _ADMIN: network.describe(others)}

    def _addresses(self, host: str) -> set[str]:
        """With address translation, a host's name can have an address that none of its interfaces has."""
        found = self.site.variables[host]["surveyed"]["network"]
        return callers.lasting_addresses(self.site, {**found, "sources": [*found["sources"], *network.resolve(host)]})

    def _callers(self) -> set[str]:
        hosts = [host for host in self.site.node_hosts if not self.site.mark(host, "retired").exists()]
        return {*self.site.options["trusted_networks"], *(each for host in hosts for each in self._addresses(host)),
                *callers.lasting_addresses(self.site, self._hosts()[_ADMIN])}

    def _targets(self) -> list[Json]:
        return [{"host": host, "port": 8088, "may_refuse": False} for host in self.site.groups["data"]
                if self.site.variables[host]["loaded"]["listens"]]

    def _install(self, admitted: list[str], names: list[str] | None = None) -> bool:
        """The host adds the addresses that `names` have there."""
        change = self.call("install_firewall", files=firewall_files(), callers=admitted, names=names or [])["change"]
        self.report(f"{self.host}: {change}", bool(change))
        return bool(change)

    def _perform(self, verb: str) -> None:
        self.call("run_firewall", files=firewall_files(), verb=verb)

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The steps of a rolling change. influxd-ctl decides whether a node may stop."""
from pathlib import Path

from ..module_utils.common import Failure, Json, write
from ..module_utils.survey import boot_id
from ..plugin_utils.site import address
from ..plugin_utils.step import Step

#: The data node is the more likely to be refused, so it comes first.
_NODES = ("data", "meta")


class ActionModule(Step):
    def order_updates(self, service: str) -> Json:
        def is_due(host: str) -> bool:
            found = self.site.variables[host]["compared"][service]
            return bool(found["is_serving"] and found["changes"]) or self._mark(host, service).exists()
        return self._ordered(list(filter(is_due, self.site.groups[service])), [service])

    def order_reboots(self) -> Json:
        hosts = []
        for host, found in self.registered("surveyed").items():
            if found["boot_id"] == boot_id():
                self.warn(f"{host} runs this playbook, so it is not rebooted; see maintenance.md in the manual")
            else:
                hosts.append(host)
        if len(balancers := self.site.groups["balancer"]) == 1 and balancers[0] in hosts:
            self.warn(f"{balancers[0]} is the only load balancer, so its clients get no service while it reboots")
        return {**self._ordered(hosts, list(_NODES)), "seconds": self.site.wait_seconds}

    def start(self, service: str = "") -> None:
        for each in [service] if service else [name for name in _NODES if name in self.site.services(self.host)]:
            is_first_attempt = write(self._mark(self.host, each), "")
            try:
                self._change("start", each)
            except Failure as error:
                if is_first_attempt:
                    self._mark(self.host, each).unlink()
                if self.changes:  # The host's other node is in maintenance for nothing.
                    self.end(_NODES[0])
                raise Failure(*error.args, "see ansible.md#when-a-node-may-not-stop in the manual") from error

    def end(self, service: str = "") -> None:
        for each in [service] if service else _NODES[::-1]:
            if self._mark(self.host, each).exists():
                self._change("end", each)
                self._mark(self.host, each).unlink()

    def _change(self, action: str, service: str) -> None:
        self.report(self.cluster().ask("maintenance", "-wait", f"{self.site.wait_seconds}s", action,
                                       address(self.host, service))["text"])

    def _mark(self, host: str, service: str) -> Path:
        return self.site.mark(host, f"{service}-in-maintenance")

    def _ordered(self, hosts: list[str], services: list[str]) -> Json:
        """A host that an earlier run has left in maintenance comes first, because it can block the others."""
        queriers = self.cluster().queriers() if hosts and "data" in services else []
        leaders = self.cluster().leaders() if hosts and "meta" in services else []
        return {"order": sorted(hosts, key=lambda host: (not any(self._mark(host, each).exists() for each in services),
                                                         host in queriers, host in leaders))}

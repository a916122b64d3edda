# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The base of the collection's actions. A task's `step` names the method to run.

Secrets never become Ansible variables: a step reads them from their files, and sends them in a `no_log` argument.
"""
import contextlib
import json
from pathlib import Path
from typing import Any

from ansible.errors import AnsibleConnectionFailure
from ansible.plugins.action import ActionBase

from ..module_utils.common import Failure, Json, read
from ..module_utils.survey import boot_id
from . import checks
from .cluster import Cluster
from .site import Site

#: scripts/pack_collection adds the manual, the alert rules and the dashboard.
MANUAL = Path(__file__).parents[2] / "docs"
ALERTS = Path(__file__).parents[2] / "playbooks/files/alerts.yml"
DASHBOARD = ALERTS.with_name("dashboard.json")


def firewall_files() -> dict[str, str]:
    return {file.name: read(file) for file in ALERTS.with_name("firewall").glob("almanac-*")}


class Step(ActionBase):  # type: ignore[misc]
    def run(self, tmp: None = None, task_vars: Any = None) -> Json:
        super().run(tmp, task_vars)
        if self._task.check_mode:
            return {"skipped": True, "msg": "--check runs only the checks"}
        self.variables, self.host = task_vars, str(task_vars["inventory_hostname"])
        self.changes: list[str] = []
        self.hidden: list[str] = []
        arguments = dict(self._task.args)
        try:
            if task_vars.get("ansible_limit"):
                raise Failure("--limit is not supported, because the checks and the order of restarts need all hosts")
            self.site = Site(task_vars["groups"], task_vars["hostvars"])
            self.hidden = self.site.hidden()
            result = getattr(self, arguments.pop("step"))(**arguments) or {}
        except Failure as error:
            result = self._failed(*error.args)
        except AnsibleConnectionFailure as error:
            # After the result `unreachable`, ansible-core 2.18 continues with the next play, despite any_errors_fatal.
            result = self._failed(f"{self.host}: it is unreachable; restore its SSH access, or see "
                                  "production.md#replace-a-host in the manual", *str(error).strip().splitlines()[-3:])
        except OSError as error:
            result = self._failed(str(error))
        finally:
            with contextlib.suppress(AnsibleConnectionFailure):
                self._remove_tmp_path(self._connection._shell.tmpdir)
            self._connection._shell.tmpdir = None
        return {"changed": bool(self.changes), **result}

    def report(self, change: str, has_happened: bool = True) -> None:
        if has_happened:
            self.changes.append(change)
            self._display.display(f"  {self._masked(change)}")

    def warn(self, text: str) -> None:
        self._display.warning(self._masked(text).rstrip() + "\n", formatted=True)

    def registered(self, name: str) -> dict[str, Json]:
        return {host: self.site.variables[host][name] for host in self.site.hosts}

    def own_name(self) -> str:
        """The admin host's name in the inventory, if it has one."""
        return next((host for host, found in self.registered("surveyed").items() if found["boot_id"] == boot_id()), "")

    def floating_surveys(self) -> dict[str, Json]:
        return {host: self.site.variables[host]["surveyed"]["floating"] for host in self.site.groups["balancer"]}

    def servers(self) -> list[str]:
        """The hosts whose servers were members when the run began."""
        return checks.members(self.registered("surveyed"), "meta")

    def cluster(self) -> Cluster:
        servers = [host for host in self.servers() if not self.site.mark(host, "retired").exists()]
        return Cluster(self.site, servers or self.site.groups["meta"][:1], self.warn)

    def call(self, step: str, service: str = "", **request: Any) -> Json:
        """Runs a step of the module `host` on the task's host."""
        # The passwords of clients never leave the admin host.
        text = json.dumps(request)
        request["hidden"] = [secret for secret in self.hidden if json.dumps(secret) in text.replace('\\"', '"')]
        result = self._execute_module("almanac.cluster.host", task_vars=self.variables,
                                      module_args={"step": step, "service": service, "request": json.dumps(request)})
        if "answer" not in result:
            first, *rest = result.get("problems") or [
                f"{result.get('msg')} (the host needs python3, 3.10 or later)",
                *(result.get("module_stdout", "") + result.get("module_stderr", "")).splitlines()[-10:]]
            raise Failure(f"{self.host}: {first}", *rest)
        return result["answer"]

    def _failed(self, *problems: str) -> Json:
        """Ansible prints this with one problem on each line, instead of one line of JSON."""
        return {"failed": True, "msg": list(map(self._masked, problems)), "manual": str(MANUAL),
                "_ansible_verbose_always": True}

    def _masked(self, text: str) -> str:
        for secret in self.hidden:
            text = text.replace(secret, "********")
        return text

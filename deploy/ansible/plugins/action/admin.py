# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The steps that check the site and prepare the admin host. They do not change the cluster."""
import contextlib
import datetime
import os
import secrets

from ..module_utils import network
from ..module_utils.common import CONFIGS, Failure, Json, choose_package, fail_on, has_package, install_packages, write
from ..plugin_utils import backups, certificates, checks, index_type, release, rendering
from ..plugin_utils.site import address, host_of
from ..plugin_utils.step import Step


class ActionModule(Step):
    def check_inventory(self, installs: bool = False) -> None:
        if os.geteuid() != 0:
            raise Failure("run the playbook as root: it keeps the secrets, the tool and the backups on this host")
        system = release.admin_system()
        fail_on(backups.profile_problems(self.site))
        if installs:
            tool = choose_package(release.builds(self.site.release, "almanac-ctl", system))
            if checks.is_too_old(tool["version"]):
                raise Failure(f"{self.site.release} has the old release {tool['version']}; use its own collection")
            for host in self.site.hosts:
                self.site.certificate_names(host)
            if not self.site.program.is_file() or not os.access(self.site.program, os.X_OK):
                raise Failure(f"{self.site.program} is not an executable file; put the data node's program there and "
                              "run chmod +x on it, or set almanac_influxd")

    def check_members(self, installs: bool = False) -> None:
        surveys = self.registered("surveyed")
        fail_on(f"the admin host: {problem}" for problem in network.name_problems(self.site.hosts, self.own_name()))
        fail_on(checks.membership_problems(self.site, surveys))
        if installs:
            fail_on(checks.age_problems(self._running_versions()))
            fail_on(checks.history_problems(self.site, is_new=not self.servers()))
            fail_on(checks.stranger_problems(self.site, surveys, self._listed_nodes()))
            fail_on([*index_type.problems(self.site), *self._floating_problems()])
        elif not self.servers():
            raise Failure("these hosts belong to no cluster; run almanac.cluster.site first")

    def probe(self) -> Json:
        own = network.port_problems(checks.targets(self.site, self.registered("surveyed"), None))
        found = {**self.registered("probed"), "the admin host": {"problems": own}}
        return {"problems": [f"{host}: {problem}" for host, each in found.items() for problem in each["problems"]]}

    def prepare(self) -> None:
        site = self.site
        site.directory.mkdir(parents=True, exist_ok=True)
        site.directory.chmod(0o700)
        tool = choose_package(release.builds(site.release, "almanac-ctl", release.admin_system()))
        if not has_package(tool):
            install_packages(tool["path"])
            self.report(f"installed almanac-ctl {tool['version']}")
        for name in ("internal", "almanac"):
            if not site.secret_file(name).exists():
                self.report(f"created {name}.secret", write(site.secret_file(name), secrets.token_hex(32) + "\n"))
            elif not site.secret(name) or not site.secret(name).isprintable():
                raise Failure(f"{site.secret_file(name)} must have one line of UTF-8 text")
        self.hidden = site.hidden()
        self._prepare_certificates()
        index_type.remember(site)
        for warning in {warning for service in CONFIGS for host in site.groups[service]
                        for warning in rendering.try_settings(site, host, service)}:
            self.warn(warning)
        if site.options["restore"] and (not self.servers() or (site.directory / "restoring").exists()):
            backups.begin_restore(site)

    def _floating_problems(self) -> list[str]:
        chosen = self.site.floating_address
        return list(checks.floating_problems(chosen, self.floating_surveys())) if chosen else []

    def _running_versions(self) -> dict[str, str]:
        """Of the meta servers. Only the cluster knows those that the inventory lacks."""
        surveys, versions = self.registered("surveyed"), {}
        with contextlib.suppress(Failure, FileNotFoundError):
            if self.servers():
                versions = {host: node["version"] for node in self.cluster().ask("show")["meta"] or []
                            if (host := host_of(node["addr"])) not in surveys}
        return versions | {host: surveys[host]["running_version"] for host in self.servers()}

    def _listed_nodes(self) -> list[str]:
        """Without the tool or a running cluster, every host passes here. add_servers repeats the check."""
        if not self.servers():
            return []
        with contextlib.suppress(Failure, FileNotFoundError):
            if (members := self.cluster().members())["meta"]:
                return members["data"]
        return [address(host, "data") for host in self.site.hosts]

    def _prepare_certificates(self) -> None:
        folder, now = self.site.directory, datetime.datetime.now(datetime.timezone.utc).replace(tzinfo=None)
        self.report("created the CA", certificates.ensure_authority(folder, now))
        if (folder / "authority.key").exists():  # Clients get copies of the file. A supplied one keeps its mode.
            (folder / "authority.pem").chmod(0o644)
        for host in self.site.hosts:
            aliases, days = self.site.certificate_names(host), self.site.options["certificate_days"]
            self.report(f"issued a certificate for {host}",
                        certificates.ensure_certificate(folder, host, now, days, aliases))
            for name in (host, *aliases):
                certificates.verify(folder, host, name)
        for path in (folder / "authority.pem", *(folder / host / "host.crt" for host in self.site.hosts)):
            if certificates.is_due(path, now):
                self.warn(f"{path} has less than a third of its time left, and the playbook cannot renew it")

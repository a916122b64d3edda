# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The steps that change the cluster's members, users and databases, from the admin host."""
import time

from ..module_utils import configs
from ..module_utils.common import Failure, Json, fail_on, read, wait_until, write
from ..plugin_utils import accounts, backups, checks, rendering
from ..plugin_utils.site import address, host_of
from ..plugin_utils.step import ALERTS, DASHBOARD, MANUAL, Step


class ActionModule(Step):
    def add_servers(self) -> Json:
        cluster, joined = self.cluster(), self.servers()
        if joined:
            cluster.await_leader()
        members = cluster.members()
        fail_on(checks.stranger_problems(self.site, self.registered("surveyed"), members["data"]))
        accounts.open_record(self.site, is_new=not joined)
        for service, nodes in members.items():
            for node in nodes:
                if host_of(node) not in self.site.groups[service]:
                    self.warn(f"the inventory lacks the {service} node {node}; it stays in the cluster, unchanged")
        for host in self.site.groups["meta"]:
            if host not in joined or address(host, "meta") not in members["meta"]:
                self.report(cluster.ask("add-meta", address(host, "meta"))["text"])
        write(self.site.directory / "formed", "")
        self._save_servers()
        # Until an admin exists, a data node lets any client create one.
        self._ensure_users({"almanac": []})
        cluster.check_password()
        return cluster.members()

    def add_nodes(self) -> None:
        cluster, joined = self.cluster(), checks.members(self.registered("surveyed"), "data")
        for host in self.site.groups["data"]:
            if host not in joined:
                self.report(cluster.ask("add-data", address(host, "data"))["text"])

    def fill(self) -> None:
        site, cluster, database = self.site, self.cluster(), self.site.options["database"]
        if (site.directory / "restoring").exists():
            for line in backups.restore(site, cluster):
                self.report(line)
        url = f"https://{site.groups['data'][0]}:8086"
        if [database] not in cluster.query(url, "SHOW DATABASES"):
            cluster.query(url, f"CREATE DATABASE {configs.literal(database)} WITH DURATION 90d "
                               f"REPLICATION {min(2, len(site.groups['data']))}")
            self.report(f"created the database {database}")
        self._ensure_users({"admin": [], "prometheus": [], "telegraf": ["WriteData", "-database", database],
                            "reader": ["ReadData", "-database", database]})
        if not (site.directory / "telegraf.conf").exists():
            text = rendering.example(site, "telegraf.conf")
            self.report("wrote telegraf.conf", write(site.directory / "telegraf.conf", text.replace(
                'database = "telegraf"', f"database = {configs.literal(database)}")))

    def schedule_backup(self) -> None:
        self.report("scheduled the nightly backup", backups.schedule(self.site))

    def verify(self) -> Json:
        site, cluster = self.site, self.cluster()
        wait_until(lambda: cluster.attempt("status").returncode == 0, 60)
        status = cluster.attempt("status")
        if status.returncode > 1:
            raise Failure(*(status.stdout + status.stderr).splitlines())
        if status.returncode == 1:
            self.warn(status.stdout)
        floated = {host: site.variables[host]["floated"] for host in site.groups["balancer"]}
        if site.floating_address:
            fail_on(checks.holder_problems(site.floating_address, floated))
        for url in dict.fromkeys([*site.host_urls(), *site.client_urls()]):
            now = time.time_ns()
            cluster.post(url, "/write", f"almanac_check value=1i {now}", db=site.options["database"], consistency="one")
            if not wait_until(lambda: cluster.query(url, f"SELECT value FROM almanac_check WHERE time = {now}"), 30):
                raise Failure(f"a query through {url} does not find the point that was just written; run "
                              "influxd-ctl status")
        name = site.options["failover_name"]
        return {"summary": [
            status.stdout.splitlines()[0],
            f"Clients: {', '.join(site.client_urls())}, with the CA {site.directory}/authority.pem",
            *(f"The floating address is now on {host}" for host, found in floated.items() if found.get("holds")),
            *([f"Grafana: https://{name}:{site.client_port}"] if name else []),
            f"Users: admin, telegraf (writes) and reader (reads), with passwords in {site.secret_file('USER')}",
            f"Console: https://localhost:8084/ui/, after ssh -L 8084:127.0.0.1:8084 {site.groups['meta'][0]}",
            f"Prometheus: {site.directory}/prometheus.yml",
            f"Manual: {MANUAL}", *checks.exposure_warnings(site)]}

    def drain(self) -> Json:
        site, cluster, host = self.site, self.cluster(), self.site.options["retire"]
        if host not in site.hosts:
            raise Failure(f"name one of {', '.join(site.hosts)} with -e almanac_retire=HOST; a host stays in the "
                          "inventory until it is retired")
        members = cluster.members()
        for service in site.services(host):
            others = [other for other in site.groups[service] if other != host
                      and not site.mark(other, "retired").exists()
                      and (service not in members or address(other, service) in members[service])]
            if not others:
                raise Failure(f"{host} is the last host in almanac_{service}; add another one first")
            for warning in checks.retirement_warnings(service, others):
                self.warn(f"without {host}, {warning}")
        if address(host, "data") in members["data"]:
            self.report(cluster.drain(address(host, "data")).splitlines()[-1])
        write(site.mark(host, "retired"), "")
        return {"host": host, "balancers": [other for other in site.groups["balancer"]
                                            if not site.mark(other, "retired").exists()]}

    def remove(self) -> None:
        cluster, host = self.cluster(), self.site.options["retire"]
        members = cluster.members()
        if address(host, "data") in members["data"]:
            self.report(cluster.ask("remove-data", address(host, "data"))["text"])
        if address(host, "meta") in members["meta"]:
            self.report(cluster.ask("remove-meta", "-y", address(host, "meta"))["text"])
            cluster.await_leader()
        self._save_servers()

    def _save_servers(self) -> None:
        servers = [server for server in self.cluster().members()["meta"]
                   if not self.site.mark(host_of(server), "retired").exists()]
        self.report(f"wrote {backups.PROFILES}", backups.save_profile(self.site, servers))
        self.report("wrote prometheus.yml",
                    write(self.site.directory / "prometheus.yml", rendering.scrape_file(self.site, servers)))
        if not configs.is_edited(read(rules := self.site.directory / ALERTS.name)):
            self.report(f"wrote {rules.name}", write(rules, configs.stamped(ALERTS.read_text(encoding="utf-8"))))
        self.report(f"wrote {DASHBOARD.name}", write(self.site.directory / DASHBOARD.name, DASHBOARD.read_bytes()))

    def _ensure_users(self, grants: dict[str, list[str]]) -> None:
        for change in accounts.ensure(self.site, self.cluster(), grants):
            self.report(change)

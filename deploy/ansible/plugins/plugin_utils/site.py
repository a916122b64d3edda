# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The inventory, checked, and the layout of the cluster's directory on the admin host."""
import difflib
import ipaddress
import re
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any

from ..module_utils import configs
from ..module_utils.common import Failure, Json, fail_on, read

SERVICES = ("meta", "data", "balancer")
#: These must be equal on all hosts. Each has the type of its default.
DEFAULTS: Json = {
    "almanac_directory": "/root/cluster", "almanac_release": "release", "almanac_influxd": "influxd",
    "almanac_database": "telegraf", "almanac_gateways": True, "almanac_balancer_port": 0,
    "almanac_certificate_days": 365, "almanac_wait_minutes": 10, "almanac_drain_minutes": 120,
    "almanac_refusal": True, "almanac_restore": "", "almanac_retire": "",
    "almanac_floating_address": "", "almanac_failover_name": "", "almanac_firewall": True,
    "almanac_trusted_networks": ()}
HOST_VARIABLES = ("almanac_meta_settings", "almanac_data_settings", "almanac_certificate_names", "almanac_tie_breaker")
_PORTS = {"meta": [8091, 8089], "data": [8088, 8086]}
#: The playbooks rely on these keys.
_RESERVED = re.compile(r"hostname|(meta\.|http\.|meta\.http-)?bind-address|shards\.debug-(user|password)"
                       r"|(meta|http|coordinator)\.(https-(enabled|(ca-)?certificate|private-key)|data-use-tls"
                       r"|(meta-)?(auth-enabled|tls-enabled|internal-shared-secret))")


def _unknown(kind: str, names: Iterable[str], known: list[str]) -> Iterator[str]:
    for name in names:
        if re.match(r"almanac[_-]", name, re.IGNORECASE) and name not in known:
            closest = difflib.get_close_matches(name.lower(), known, 1, 0)[0]
            yield f"the inventory has the unknown {kind} {name}; did you mean {closest}?"


def _boolean(name: str, value: Any) -> bool:
    if (text := str(value).lower()) not in ("true", "yes", "false", "no"):
        raise Failure(f"{name} must be true or false")
    return text in ("true", "yes")


def _words(value: Any) -> list[str]:
    return list(map(str, value)) if isinstance(value, list) else str(value).replace(",", " ").split()


def _networks(name: str, value: Any) -> tuple[str, ...]:
    advice = f"{name} must list networks or addresses, such as [192.0.2.0/24, 198.51.100.7]"
    try:
        networks = tuple(str(ipaddress.ip_network(word)) for word in _words(value))
    except ValueError as error:
        raise Failure(f"{advice}: {error}") from error
    if "%" in "".join(networks):
        raise Failure(advice)
    return networks


def _typed(name: str, value: Any) -> Any:
    """`-e name=value` and INI files give every value as text."""
    default, text = DEFAULTS[name], str(value)
    if isinstance(default, bool):
        return _boolean(name, value)
    if isinstance(default, tuple):
        return _networks(name, value)
    if isinstance(default, int):
        if not text.isdecimal() or not 0 < int(text) < 65536:
            raise Failure(f"{name} must be a whole number from 1 to 65535")
        return int(text)
    if value is None or isinstance(value, (list, dict, bool)) or not text:
        raise Failure(f"{name} must be one name or path")
    return text


def _plain(value: Any, name: str) -> Any:
    """Converts Ansible's types, such as a value from a vault."""
    if isinstance(value, Mapping):
        if not all(re.fullmatch(r"[\w.-]+", str(key), re.ASCII) for key in value):
            raise Failure(f"{name} has an invalid key; write each setting as `key: value`")
        return {str(key): _plain(item, f"{name}.{key}") for key, item in value.items()}
    if isinstance(value, list):
        return [_plain(item, name) for item in value]
    if value is None:
        raise Failure(f"{name} has no value")
    return value if isinstance(value, (int, float)) else str(value)


def is_ip_address(text: str) -> bool:
    try:
        ipaddress.ip_address(text)
    except ValueError:
        return False
    return "%" not in text


def _is_dns_name(text: str) -> bool:
    return bool(re.fullmatch(r"(?![\d.]+$|-)[A-Za-z0-9-]{1,63}(\.[A-Za-z0-9-]{1,63})*", text))


def address(host: str, service: str) -> str:
    """The name of a node for influxd-ctl."""
    return f"{host}:{_PORTS[service][0]}"


def host_of(node: str) -> str:
    return node.rpartition(":")[0]


class Site:
    def __init__(self, groups: Mapping[str, list[str]], variables: Mapping[str, Mapping[str, Any]]) -> None:
        self.groups = {service: list(map(str, groups.get(f"almanac_{service}", []))) for service in SERVICES}
        self.hosts = list(dict.fromkeys(host for group in self.groups.values() for host in group))
        self.node_hosts = list(dict.fromkeys([*self.groups["meta"], *self.groups["data"]]))
        self.variables = {host: variables[host] for host in self.hosts}
        fail_on(self._problems(groups))
        self.options = {name.removeprefix("almanac_"): self._shared(name) for name in DEFAULTS}
        if not re.fullmatch(r"/[\w./-]+", self.options["directory"]):
            raise Failure("almanac_directory must be an absolute path without spaces or special characters")
        self.directory = Path(self.options["directory"])
        self.program: Path = self.directory / Path(self.options["influxd"]).expanduser()
        self.release: Path = self.directory / Path(self.options["release"]).expanduser()
        self.wait_seconds: int = 60 * self.options["wait_minutes"]
        taken = [port for service, ports in _PORTS.items() for port in ports
                 if set(self.groups[service]) & set(self.groups["balancer"])]
        self.client_port: int = self.options["balancer_port"] or (9086 if 8086 in taken else 8086)
        if self.client_port in taken:
            raise Failure(f"almanac_balancer_port is {self.client_port}, which a node on the same host needs")
        self.floating_address: str = self.options["floating_address"]
        fail_on(self._failover_problems())

    def services(self, host: str) -> list[str]:
        return [service for service in SERVICES if host in self.groups[service]]

    def ports(self, service: str) -> list[int]:
        return _PORTS.get(service, [self.client_port])

    def client_urls(self) -> list[str]:
        return [f"https://{self.floating_address}:{self.client_port}"] if self.floating_address else self.host_urls()

    def host_urls(self) -> list[str]:
        return ([f"https://{host}:{self.client_port}" for host in self.groups["balancer"]]
                or [f"https://{host}:8086" for host in self.groups["data"]])

    def settings(self, host: str, service: str) -> Json:
        name = f"almanac_{service}_settings"
        given = self.variables[host].get(name) or {}
        if not isinstance(given, Mapping):
            raise Failure(f"{name} must map sections to keys and values, such as http: {{flux-enabled: true}}; "
                          "with an INI inventory, set it in the file group_vars/all.yml next to the inventory")
        settings = configs.flatten(_plain(given, name))
        fail_on(f"{name} must not set {key}, which the playbooks manage" for key in settings
                if _RESERVED.fullmatch(key))
        if service == "meta" and self._is_tie_breaker(host):
            if settings.setdefault("meta.tie-breaker", True) is not True:
                raise Failure(f"{host} has almanac_tie_breaker, so {name} must not set meta.tie-breaker")
        return settings

    def certificate_names(self, host: str) -> list[str]:
        """The further names and addresses by which clients reach the host."""
        names = _words(self.variables[host].get("almanac_certificate_names") or [])
        fail_on(f"almanac_certificate_names has {name!r}; list DNS names and IP addresses, without a scheme or a port"
                for name in names if not is_ip_address(name) and not _is_dns_name(name.removeprefix("*.")))
        shared = [self.floating_address, self.options["failover_name"]] if host in self.groups["balancer"] else []
        return [*names, *filter(None, shared)]

    def secret_file(self, name: str) -> Path:
        return self.directory / f"{name}.secret"

    def secret(self, name: str) -> str:
        return read(self.secret_file(name)).strip("\n")

    def hidden(self) -> list[str]:
        """What no message may show."""
        chosen = [str(item) for host in self.hosts for service in _PORTS
                  for key, value in self.settings(host, service).items() if re.search("secret|password", key)
                  for item in (value if isinstance(value, list) else [value])]
        return list(filter(None, [*chosen, *(self.secret(file.stem) for file in self.directory.glob("*.secret"))]))

    def mark(self, host: str, name: str) -> Path:
        """A file that tells a later run what an earlier one has begun."""
        return self.directory / host / name

    def package_names(self, service: str) -> list[str]:
        names = {"meta": ["almanac-meta", "almanac-ctl"], "data": ["almanac-gateway"] * self.options["gateways"]}
        return names.get(service, [])

    def _is_tie_breaker(self, host: str) -> bool:
        return _boolean("almanac_tie_breaker", self.variables[host].get("almanac_tie_breaker", False))

    def _problems(self, groups: Iterable[str]) -> Iterator[str]:
        yield from _unknown("group", groups, [f"almanac_{service}" for service in SERVICES])
        for service in _PORTS:
            if not self.groups[service]:
                yield f"the inventory has no host in the group almanac_{service}; check -i, and any warning above"
        for host in self.hosts:
            if host == "localhost" or not _is_dns_name(host):
                yield (f"{host!r} is not a DNS name by which the other hosts can reach a host; list it by a name from "
                       "DNS or /etc/hosts, and put its address for SSH into the variable ansible_host")
            yield from _unknown("variable", self.variables[host], [*DEFAULTS, *HOST_VARIABLES])
            if self._is_tie_breaker(host) and host not in self.groups["meta"]:
                yield f"{host} has almanac_tie_breaker, but is not in almanac_meta; set it only for a meta server"

    def _failover_problems(self) -> Iterator[str]:
        floating, name = self.floating_address, self.options["failover_name"]
        if floating and (not is_ip_address(floating) or ":" in floating or ipaddress.ip_address(floating).is_loopback):
            yield "almanac_floating_address must be one IPv4 address without a prefix length, such as 192.0.2.10"
        if name and not is_ip_address(name) and not _is_dns_name(name):
            yield "almanac_failover_name must be a DNS name or an IP address, without a scheme or a port"
        if (floating or name) and not self.groups["balancer"]:
            yield f"almanac_{'floating_address' if floating else 'failover_name'} needs hosts in almanac_balancer"

    def _shared(self, name: str) -> Any:
        values = {_typed(name, given[name]) if name in given else DEFAULTS[name] for given in self.variables.values()}
        if len(values) > 1:
            raise Failure(f"{name} differs between hosts; set it in the vars of the group all")
        return values.pop()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Judges what the hosts have reported, before anything changes."""
from collections.abc import Iterator

from ..module_utils.common import Json, read
from .site import Site

#: Data nodes stamp points with their own clocks, so queries up to now() lack those of a node that is ahead.
CLOCK_OFFSET_SECONDS_MAX = 5
#: The ports that each service calls.
_CALLS = {"meta": {"meta": [8091, 8089], "data": [8088, 8086]}, "data": {"meta": [8091], "data": [8088]},
          "balancer": {"meta": [8091], "data": [8086]}}


def clock_problems(sent: float, began: float, ended: float, received: float) -> Iterator[str]:
    """`began` and `ended` are by the host's clock. A slow connection never counts as an offset."""
    for offset, direction in ((ended - received, "ahead of"), (sent - began, "behind")):
        if offset > CLOCK_OFFSET_SECONDS_MAX:
            yield f"its clock is at least {offset:.0f} s {direction} the admin host's; synchronize the clocks with NTP"


def targets(site: Site, surveys: dict[str, Json], caller: str | None) -> list[Json]:
    """The ports that a host must reach; None is the admin host. A stopped service may refuse the connection."""
    calls = [_CALLS[service] for service in site.services(caller)] if caller else [
        {"meta": [8091], "data": [8088, 8086], "balancer": [site.client_port]}]
    pairs = {(host, port) for each in calls for service, ports in each.items()
             for host in site.groups[service] for port in ports}
    return [{"host": host, "port": port, "may_refuse": port not in surveys[host]["open_ports"]}
            for host, port in sorted(pairs)]


def members(surveys: dict[str, Json], service: str) -> list[str]:
    return [host for host, found in surveys.items() if service in found["members"]]


def membership_problems(site: Site, surveys: dict[str, Json]) -> Iterator[str]:
    machines: dict[str, str] = {}
    for host, found in surveys.items():
        if (first := machines.setdefault(found["boot_id"], host)) != host:
            yield f"{first} and {host} are the same machine; use one name for it in all groups"
        for service in found["members"].keys() - site.services(host):
            yield f"{host} is a {service} node of a cluster, but is not in the group almanac_{service}; add it there"
    servers = members(surveys, "meta")
    if len({surveys[host]["members"]["meta"] for host in servers}) > 1:
        yield f"the meta servers {', '.join(servers)} belong to different clusters; list those of only one"
    if not servers and (nodes := members(surveys, "data")):
        yield (f"the data nodes {', '.join(nodes)} belong to a cluster, but no host in almanac_meta does; list its "
               "meta servers, or see recovery.md in the manual")


def history_problems(site: Site, is_new: bool) -> Iterator[str]:
    """Compares the request with what earlier runs have recorded in the cluster's directory."""
    folder, source = site.directory, site.options["restore"]
    for host in site.hosts:
        if site.mark(host, "retired").exists():
            yield (f"{host} was retired; remove it from the inventory, or delete {site.mark(host, 'retired')} to add "
                   "it again")
    if source:
        for name in ("internal.secret", "almanac.secret", "authority.pem"):
            if not (folder / name).exists():
                yield f"{folder / name} is missing; a rebuild needs the lost cluster's copy of {folder}"
        if not is_new and not (folder / "restoring").exists() and read(folder / "restored") != source:
            yield "almanac_restore needs empty hosts, but these belong to a cluster; see restore.md in the manual"
    elif (folder / "restoring").exists():
        yield f"a rebuild is unfinished; set almanac_restore again, or delete {folder}/restoring to go on without it"
    elif is_new and (folder / "formed").exists():
        yield (f"{folder} is that of a cluster, but all hosts are empty; set almanac_restore to rebuild it from a "
               f"backup, or delete {folder}/formed to start an empty one")

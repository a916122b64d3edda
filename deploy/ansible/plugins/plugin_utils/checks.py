# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Judges what the hosts have reported, before anything changes."""
import re
from collections.abc import Iterator

from ..module_utils.common import Json, read
from .site import Site, address

#: Data nodes stamp points with their own clocks, so queries up to now() lack those of a node that is ahead.
CLOCK_OFFSET_SECONDS_MAX = 5
#: The oldest release whose servers may run beside those of this one.
_OLDEST_RELEASE = (0, 12, 0)
PURGE_WARNING = "`apt purge influxdb` erases all data in /var/lib/influxdb"
#: The ports that each service calls.
_CALLS = {"meta": {"meta": [8091, 8089], "data": [8088, 8086]}, "data": {"meta": [8091], "data": [8088, 8086]},
          "balancer": {"data": [8086]}}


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


def is_too_old(version: str) -> bool:
    """Takes the version of a package, or that of a server, such as 1.8.11-almanac0.11.0."""
    found = re.search(r"(\d+)\.(\d+)\.(\d+)", version.rpartition("almanac")[2])
    return found is not None and tuple(map(int, found.groups())) < _OLDEST_RELEASE


def age_problems(versions: dict[str, str]) -> Iterator[str]:
    """`versions` are those of the running meta servers."""
    if old := [f"{host} runs {version}" for host, version in sorted(versions.items()) if is_too_old(version)]:
        yield (f"{', '.join(old)}, but a rolling upgrade needs {'.'.join(map(str, _OLDEST_RELEASE))} or later; stop "
               "all meta servers, upgrade them, and start them, as in upgrade.md#from-an-older-release in the manual:")
        yield "1. List every meta server in almanac_meta."
        yield "2. Stop them: ansible -i INVENTORY almanac_meta -a 'systemctl stop influxd-meta'"
        yield "3. Repeat this run, which upgrades and starts them. Until then, a write that needs a new shard fails."


def floating_problems(address: str, surveys: dict[str, Json]) -> Iterator[str]:
    """`surveys` are the results of floating.survey on the load balancers."""
    ours = {hardware for found in surveys.values() if found["is_configured"] for hardware in found["hardware"]}
    users = [*(host for host, found in surveys.items() if found["holds"] and not found["is_configured"]),
             *(f"the host with the hardware address {hardware}" for found in surveys.values()
               for hardware in found["claimants"] if hardware not in ours)]
    if users:
        yield f"almanac_floating_address is {address}, but {users[0]} already uses it; choose a free address"


def holder_problems(address: str, examined: dict[str, Json]) -> Iterator[str]:
    """`examined` has the results of floating.examine on the load balancers."""
    holders = [host for host, found in examined.items() if found["holds"]]
    if not holders:
        yield f"no load balancer holds the floating address {address}; see journalctl -u almanac-keepalived on each"
    elif len(holders) > 1:
        yield (f"{' and '.join(holders)} hold the floating address {address} at the same time; let the firewalls pass "
               "VRRP, which is IP protocol 112, between them")
    else:
        yield from (f"{host} does not receive the adverts of {holders[0]} by itself, so it would take the floating "
                    f"address {address} after a reboot; let its firewall accept VRRP, which is IP protocol 112, also "
                    "as a new connection" for host, found in examined.items() if found["is_deaf"])


def exposure_warnings(site: Site) -> Iterator[str]:
    """For the last lines of a run."""
    if not site.options["failover_name"] and not (site.floating_address and len(site.groups["balancer"]) > 1):
        yield ("WARNING: Grafana has no fail-over, because its one URL depends on one host; see "
               "production.md#give-clients-one-address in the manual")
    if not site.options["firewall"]:
        yield ("WARNING: port 8088 of the data nodes reads and deletes points without a password; unless your own "
               "firewall guards it, delete almanac_firewall: false")


def past_problems(found: Json) -> Iterator[str]:
    """Refuses a data host with another InfluxDB's files. Their shards would become part of new databases."""
    disk = found["disk"]
    if "data" in found["members"] or disk["has_marker"]:
        return
    # A node of this cluster can receive writes before the leader has marked its disk.
    remains = disk["single_files"] + ([] if disk["is_configured"] else [
        *(f"shards in {folder}" for folder in disk["shard_folders"]),
        *["the package influxdb"] * found["has_single_package"]])
    if remains:
        yield (f"it has run a single InfluxDB ({', '.join(remains)}), whose shard ids the cluster would use again for "
               f"other databases; save its data first, because {PURGE_WARNING}; see "
               "move_from_single_node.md#reuse-the-old-host in the manual")


def stranger_problems(site: Site, surveys: dict[str, Json], listed: list[str]) -> Iterator[str]:
    """Only a data node that the cluster has `listed` may bring shards."""
    for host in site.groups["data"]:
        if address(host, "data") in listed:
            continue
        if "data" in surveys[host]["members"]:
            yield (f"{host}: its data node has joined a cluster, but this one does not list it; erase its disk, or add "
                   "it yourself with influxd-ctl add-data")
        elif folders := surveys[host]["disk"]["shard_folders"]:
            yield (f"{host}: it has shards in {' and '.join(folders)}, but this cluster does not list it, so other "
                   "databases can have the same shard ids; give the host the name that it had as a member, or see "
                   "move_from_single_node.md#reuse-the-old-host in the manual")


def retirement_warnings(service: str, others: list[str]) -> Iterator[str]:
    """`others` are the hosts that keep the service."""
    if service == "meta" and len(others) < 3:
        yield (f"the cluster keeps a meta server only on {' and '.join(others)}, so it loses its quorum if one stops, "
               "and none may reboot or restart; add hosts to almanac_meta until it has three, and run site")
    elif len(others) == 1:
        yield (f"only {others[0]} remains in almanac_{service}, so clients get no service while it reboots; add "
               "another host, and run site")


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

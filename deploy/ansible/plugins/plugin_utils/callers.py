# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Decides which addresses may connect to port 8088 of the data nodes.

A host is described by network.describe: its `addresses`, the `dynamic` ones among them, and the `sources` from which
it calls the data nodes.
"""
import ipaddress
from collections.abc import Iterable, Iterator

from ..module_utils.common import Json
from .site import Site


def is_covered(caller: str, networks: Iterable[str]) -> bool:
    wanted = ipaddress.ip_network(caller)
    return any(wanted[0] in network and wanted[-1] in network for network in map(ipaddress.ip_network, networks))


def lasting_addresses(site: Site, host: Json) -> set[str]:
    """A dynamic address can pass to a stranger, and the floating one to a host that is no member."""
    dynamic = {each.partition("/")[0] for each in host["dynamic"]}
    return {*host["addresses"], *host["sources"]} - dynamic - {site.floating_address}


def dynamic_problems(site: Site, hosts: dict[str, Json]) -> Iterator[str]:
    """A dynamic address in another network than the host's sources plays no part in the cluster."""
    for name, host in hosts.items():
        for each in map(ipaddress.ip_interface, host["dynamic"]):
            if (any(is_covered(source, [str(each.network)]) for source in host["sources"])
                    and not is_covered(str(each.ip), site.options["trusted_networks"])):
                yield (f"{name} has the dynamic address {each.ip}, and port 8088 would refuse its next one; add "
                       f"{each.network} to almanac_trusted_networks, or only {each.ip} if that never changes")


def shut_out_problems(problems: list[str]) -> Iterator[str]:
    """`problems` are the connections that have failed under the new rules."""
    if problems:
        yield ("the new rules for port 8088 have shut out a host of the cluster, so they were taken back; add the "
               "address from which it arrives, for example after address translation, to almanac_trusted_networks")
        yield from problems

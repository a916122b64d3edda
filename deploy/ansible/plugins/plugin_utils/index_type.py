# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Keeps a cluster's index type, because a database with shards of both types refuses every DELETE."""
import statistics
from collections.abc import Iterator

from ..module_utils.common import Json, read, write
from .site import Site

KEY = "data.index-version"
#: In the cluster's directory, for the case that every data host is empty.
_RECORD = "index-version"


def _of_shards(disk: Json) -> str:
    """Empty without shards. A node that has both types already keeps its setting."""
    types = disk["index_types"]
    return str(types[0] if len(types) == 1 else disk["index_setting"] if types else "")


def _of_cluster(site: Site, disks: dict[str, Json]) -> str:
    """Empty for a new cluster."""
    for types in (map(_of_shards, disks.values()), (disk["index_setting"] for disk in disks.values())):
        if known := [str(each) for each in types if each]:
            return statistics.mode(known)
    return read(site.directory / _RECORD).strip()


def _disks(site: Site) -> dict[str, Json]:
    return {host: site.variables[host]["surveyed"]["disk"] for host in site.groups["data"]
            if "surveyed" in site.variables[host]}


def settings(site: Site, host: str) -> Json:
    """What a data node needs in place of the example's value."""
    disks = _disks(site)
    kept = (_of_shards(disks[host]) if host in disks else "") or _of_cluster(site, disks)
    return {KEY: kept} if kept else {}


def problems(site: Site) -> Iterator[str]:
    for host, disk in _disks(site).items():
        chosen, present = site.settings(host, "data").get(KEY), _of_shards(disk)
        if chosen and present and chosen not in (present, disk["index_setting"]):
            yield (f"{host}: its shards have the index type {present}, and a database with both types refuses every "
                   f"DELETE; delete {KEY} from almanac_data_settings")


def remember(site: Site) -> None:
    if kept := _of_cluster(site, _disks(site)):
        write(site.directory / _RECORD, kept + "\n")

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Finds out what a host runs, and whether that belongs to this cluster. It changes nothing."""
import json
import re
from collections.abc import Iterator
from pathlib import Path

from . import configs, disks, firewall, floating, network
from .common import (AUTHORITY, BALANCER_CONFIG, CONFIGS, Failure, Json, attempt, choose_package, has_remains,
                     installed_version, read, run)

UNITS = {"meta": "influxd-meta.service", "data": "influxdb.service", "balancer": "haproxy.service"}
CHECK_OF_0_12 = "/data-ready"
_SECRET_KEYS = {"meta": "meta.internal-shared-secret", "data": "meta.meta-internal-shared-secret"}


def boot_id() -> str:
    return read("/proc/sys/kernel/random/boot_id").strip()


def unit_property(unit: str, name: str) -> str:
    return run("systemctl", "show", "--value", "--property", name, unit).strip()


def is_running(unit: str) -> bool:
    """Unlike `systemctl is-active`, this includes a server that waits for its quorum."""
    return unit_property(unit, "MainPID") != "0"


def settings_of(service: str) -> Json:
    return configs.parse(read(CONFIGS[service]), CONFIGS[service])


def membership(service: str, settings: Json) -> str:
    """Empty unless the service has joined a cluster. For a server of Almanac, it is the cluster's id."""
    folder = Path((disks.DEFAULTS | settings)["meta.dir"])
    if service == "data":
        # A power cut can leave only zero bytes in the file.
        return "joined" if json.loads(read(folder / "client.json").strip("\0") or "{}").get("MetaServers") else ""
    node = json.loads(read(folder / "node.json") or "{}")
    return node["group_id"] if node.get("state") == "member" else "joined" if (folder / "raft.db").exists() else ""


def _ownership_problems(service: str, settings: Json, request: Json) -> Iterator[str]:
    folder, key, secret = request["directory"], _SECRET_KEYS[service], request["secret"]
    advice = f"put that cluster's files into {folder}, or remove this host from the inventory"
    # A host that has kept only its data disk has no configuration to compare.
    if not secret or (settings and settings.get(key) != secret):
        yield f"it belongs to a cluster whose {key} is not in {folder}/internal.secret; {advice}"
    if service == "meta" and not request["has_password"]:
        yield f"it belongs to a cluster whose shards.debug-password is not in {folder}/almanac.secret; {advice}"
    trusted = configs.certificates_in(read(AUTHORITY))
    if trusted and not trusted & configs.certificates_in(request["authority"]):
        yield f"it belongs to a cluster whose CA is not in {folder}/authority.pem; {advice}"


def _release_problems(packages: list[Json]) -> Iterator[str]:
    for package in packages:
        version = installed_version(package["name"])
        if version and attempt("dpkg", "--compare-versions", version, "gt", package["version"]).returncode == 0:
            yield f"it has {package['name']} {version}, which is newer than the release, {package['version']}"


def _readable_settings(service: str, folders: Json) -> Json:
    """A single InfluxDB accepts files that are not valid TOML. That must not hide the reason to refuse its host."""
    try:
        return settings_of(service)
    except Failure:
        if service == "data" and not membership(service, folders) and "meta-internal" not in read(CONFIGS[service]):
            return {}
        raise


def data_disk(settings: Json, chosen: Json) -> Json:
    """`settings` are those of the host's influxdb.conf, and `chosen` has the directories that the inventory names."""
    folders, is_configured = disks.DEFAULTS | chosen, _SECRET_KEYS["data"] in settings
    files = [f"{folders['meta.dir']}/meta.db", *([] if is_configured else [CONFIGS["data"]])]
    is_in_use = is_configured or bool(settings and membership("data", folders | settings))
    return {**disks.describe(folders), "is_configured": is_configured,
            "index_setting": settings.get("data.index-version", "inmem") if is_in_use else "",
            "single_files": [file for file in files if Path(file).exists()]}


def health_check(text: str) -> str:
    """The path with which this configuration of HAProxy checks a data node. Empty if it has none."""
    found = re.search(r"(?m)^\s*option httpchk GET (\S+)", text)
    return CHECK_OF_0_12 if f"uri-lf {CHECK_OF_0_12}" in text else found[1] if found else ""


def survey(request: Json) -> Json:
    network.close_ports()
    packages, folders = list(map(choose_package, request["builds"])), request["folders"]
    problems = [*network.name_problems(request["names"], request["host"]), *_release_problems(packages)]
    settings = {service: _readable_settings(service, folders[service]) for service in CONFIGS}
    members = {service: joined for service in CONFIGS
               if (joined := membership(service, folders[service] | settings[service]))}
    disk = data_disk(settings["data"], folders["data"])
    listening, unused_ports = [], []
    for service, ports in request["ports"].items():
        if service in members or (service == "data" and disk["is_configured"]):
            problems += _ownership_problems(service, settings[service], request)
        is_set_up = bool(read(CONFIGS.get(service, BALANCER_CONFIG)))
        for port in ports:
            if not network.connection_error("127.0.0.1", port):
                listening.append(port)
                if not is_set_up:
                    problems.append(f"another program listens on port {port}; stop it")
            elif not is_set_up:
                unused_ports.append(port)
    return {"problems": problems, "members": members, "boot_id": boot_id(), "unused_ports": unused_ports,
            "open_ports": listening + unused_ports, "disk": disk, "has_single_package": has_remains("influxdb"),
            "network": network.describe(request["data_hosts"]), "admitted": firewall.admitted(),
            "health_check": health_check(read(BALANCER_CONFIG)),
            "running_version": installed_version("almanac-meta") if is_running(UNITS["meta"]) else "",
            "floating": floating.survey(request["floating_address"]) if request["floating_address"] else {},
            "packages": {package["name"]: package["path"] for package in packages}}

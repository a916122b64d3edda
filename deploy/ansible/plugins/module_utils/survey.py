# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Finds out what a host runs, and whether that belongs to this cluster. It changes nothing."""
import json
from collections.abc import Iterator
from pathlib import Path

from . import configs, network
from .common import AUTHORITY, BALANCER_CONFIG, CONFIGS, Json, attempt, installed_version, read, run

UNITS = {"meta": "influxd-meta.service", "data": "influxdb.service", "balancer": "haproxy.service"}
_SECRET_KEYS = {"meta": {"meta.internal-shared-secret": "internal", "shards.debug-password": "almanac"},
                "data": {"meta.meta-internal-shared-secret": "internal"}}


def boot_id() -> str:
    return read("/proc/sys/kernel/random/boot_id").strip()


def unit_property(unit: str, name: str) -> str:
    return run("systemctl", "show", "--value", "--property", name, unit).strip()


def is_running(unit: str) -> bool:
    """Unlike `systemctl is-active`, this includes a server that waits for its quorum."""
    return unit_property(unit, "MainPID") != "0"


def settings_of(service: str) -> Json:
    return configs.parse(read(CONFIGS[service]), CONFIGS[service])


def membership(service: str) -> str:
    """Empty unless the service has joined a cluster. For a server of Almanac, it is the cluster's id."""
    folder = Path(settings_of(service).get("meta.dir", "/var/lib/influxdb/meta"))
    if service == "data":
        return "joined" if json.loads(read(folder / "client.json") or "{}").get("MetaServers") else ""
    node = json.loads(read(folder / "node.json") or "{}")
    return node["group_id"] if node.get("state") == "member" else "joined" if (folder / "raft.db").exists() else ""


def _ownership_problems(service: str, request: Json) -> Iterator[str]:
    settings, folder = settings_of(service), request["directory"]
    advice = f"put that cluster's files into {folder}, or remove this host from the inventory"
    for key, name in _SECRET_KEYS[service].items():
        secret = request["secrets"][name]
        # A host that has kept only its data disk has no configuration to compare.
        if not secret or (settings and settings.get(key) != secret):
            yield f"it belongs to a cluster whose {key} is not in {folder}/{name}.secret; {advice}"
    trusted = configs.certificates_in(read(AUTHORITY))
    if trusted and not trusted & configs.certificates_in(request["authority"]):
        yield f"it belongs to a cluster whose CA is not in {folder}/authority.pem; {advice}"


def _release_problems(packages: list[Json]) -> Iterator[str]:
    architecture = run("dpkg", "--print-architecture").strip()
    for package in packages:
        if package["architecture"] != architecture:
            yield f"its architecture is {architecture}, but the release is for {package['architecture']}"
        version = installed_version(package["name"])
        if version and attempt("dpkg", "--compare-versions", version, "gt", package["version"]).returncode == 0:
            yield f"it has {package['name']} {version}, which is newer than the release, {package['version']}"


def survey(request: Json) -> Json:
    network.close_ports()
    problems = [*network.name_problems(request["names"], request["host"]), *_release_problems(request["packages"])]
    members = {service: joined for service in CONFIGS if (joined := membership(service))}
    listening, unused_ports = [], []
    for service, ports in request["ports"].items():
        # A data node's configuration without a cluster can be that of a single InfluxDB.
        if service in members or (service == "data" and settings_of(service)):
            problems += _ownership_problems(service, request)
        is_set_up = Path(CONFIGS.get(service, BALANCER_CONFIG)).exists()
        for port in ports:
            if not network.connection_error("127.0.0.1", port):
                listening.append(port)
                if not is_set_up:
                    problems.append(f"another program listens on port {port}; stop it")
            elif not is_set_up:
                unused_ports.append(port)
    return {"problems": problems, "members": members, "boot_id": boot_id(), "unused_ports": unused_ports,
            "open_ports": listening + unused_ports}

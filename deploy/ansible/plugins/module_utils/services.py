# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Brings the nodes of one host to the state that the admin host has described."""
import contextlib
import hashlib
import http.client
import json
import shutil
import ssl
from collections.abc import Iterator
from pathlib import Path

from . import configs, disks
from .common import (AUTHORITY, CONFIGS, DATA_PROGRAM, DATA_UNIT, PENDING, REPAIR_SCRIPT, Failure, Json, apt_get,
                     attempt, erase, has_package, has_remains, install_packages, journal, read, run, wait_until, write)
from .survey import UNITS, is_running, membership, settings_of, unit_property

GATEWAY = "influxd-gateway.service"
GATEWAY_DROP_INS = f"/etc/systemd/system/{GATEWAY}.d"
_GATEWAY_PACKAGE = "almanac-gateway"
_REDIRECT = Path("/usr/libexec/almanac/gateway-redirect")
#: Exists while the node's ports are open only through its gateway.
_REDIRECT_STATE = Path("/var/lib/influxd-gateway/redirect")
_PROBES = {"meta": [(8091, "/live")], "data": [(8088, "/status"), (8086, "/ping")]}


def digest(path: str | Path) -> str:
    with contextlib.suppress(FileNotFoundError), open(path, "rb") as file:
        return hashlib.sha256(file.read()).hexdigest()
    return ""


def _responds(port: int, path: str) -> bool:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE  # The request has no secret, and stays here.
    try:
        with contextlib.closing(http.client.HTTPSConnection("127.0.0.1", port, timeout=5, context=context)) as link:
            link.request("GET", path)
            return link.getresponse().status < 500
    except (OSError, http.client.HTTPException):
        return False


def _restore_meta_servers(servers: list[str]) -> None:
    """Other nodes read a member as soon as it listens. Its gateway hides an empty disk only if it knows the servers."""
    settings = settings_of("data")
    if membership("data", settings) or is_running(UNITS["data"]):
        return
    folder = Path(settings["meta.dir"])
    folder.mkdir(0o700, parents=True, exist_ok=True)
    shutil.chown(folder, "influxdb", "influxdb")
    write(folder / "client.json", json.dumps({"MetaServers": servers}), 0o640, "influxdb")
    shutil.chown(folder / "client.json", "influxdb")


def _stop_and_purge_gateway() -> None:
    """The gateway stops first, and finishes its requests: a check of /ping does not notice maintenance."""
    attempt("systemctl", "stop", GATEWAY)  # An interrupted purge may have removed the unit.
    run("systemctl", "stop", UNITS["data"])
    for file in Path(GATEWAY_DROP_INS).glob("almanac*.conf"):
        file.unlink()
    apt_get("purge", _GATEWAY_PACKAGE)  # This opens the node's ports.


class Service:
    def __init__(self, name: str, all_wanted: dict[str, Json]) -> None:
        """`all_wanted` describes each service of the host, because they share the certificate."""
        self.name, self.wanted, self.all_wanted = name, all_wanted[name], all_wanted
        self.units = [GATEWAY, UNITS[name]] if self.wanted.get("has_gateway") else [UNITS[name]]

    def compare(self) -> Json:
        uploads = [package["path"] for package in self.wanted["packages"] if not has_package(package)]
        if (program := self.wanted.get("program")) and digest(DATA_PROGRAM) != program["digest"]:
            uploads.append(program["path"])
        changes = [Path(path).name for path in (*uploads, *self._changed_files())]
        if self._loses_gateway():
            changes.append("no gateway")
        elif not changes and GATEWAY in self.units and not _REDIRECT_STATE.exists():
            changes = ["a gateway"]  # The client port is guarded only once the node has started behind it.
        if not changes and (PENDING / self.name).exists():
            changes = ["the files of an earlier run"]
        is_member = bool(membership(self.name, settings_of(self.name)))
        return {"changes": changes, "uploads": uploads, "problems": list(self._problems(is_member)),
                "is_serving": is_member and is_running(UNITS[self.name]),
                "is_started": all(is_running(unit) and unit_property(unit, "UnitFileState") == "enabled"
                                  for unit in self.units)}

    def update(self, uploads: dict[str, str], seconds: int) -> None:
        """Installs and restarts. `uploads` maps paths on the admin host to their copies here."""
        write(PENDING / self.name, "")
        self._install(uploads)
        if self._loses_gateway():
            _stop_and_purge_gateway()
        run("systemctl", "stop", *self.units)
        self.start(seconds)
        (PENDING / self.name).unlink()

    def start(self, seconds: int) -> None:
        """Starts the units that do not run, and waits until the service responds."""
        disks.provide([path for wanted in self.all_wanted.values() for path in wanted["folders"]])
        if servers := self.wanted.get("meta_servers"):
            _restore_meta_servers(servers)
        attempt("systemctl", "reset-failed", *self.units)
        run("systemctl", "enable", *self.units)
        run("systemctl", "start", "--no-block", *self.units)  # A server's start lasts until it has a quorum.

        def is_up() -> bool:
            for unit in self.units:
                if unit_property(unit, "Result") != "success" or unit_property(unit, "NRestarts") != "0":
                    # A unit that keeps restarting could look like a working one to the next run.
                    run("systemctl", "stop", unit)
                    raise Failure(f"{unit} has failed:", *journal(unit))
            return all(map(is_running, self.units)) and all(_responds(*probe) for probe in _PROBES[self.name])
        if not wait_until(is_up, seconds):
            raise Failure(f"{UNITS[self.name]} did not respond within {seconds} s:", *journal(UNITS[self.name]))

    def _loses_gateway(self) -> bool:
        return self.name == "data" and GATEWAY not in self.units and has_remains(_GATEWAY_PACKAGE)

    def _changed_files(self) -> list[str]:
        return [path for path, text in self.wanted["files"].items() if read(path) != text]

    def _problems(self, is_member: bool) -> Iterator[str]:
        if is_member and read(CONFIGS[self.name]):
            path, variable = CONFIGS[self.name], f"almanac_{self.name}_settings"
            current, wanted = settings_of(self.name), configs.parse(self.wanted["files"][path], path)
            if keys := configs.changed_permanent_keys(current, wanted):
                yield f"{', '.join(keys)} of a member cannot change; give the inventory the values in {path}"
            if configs.is_edited(read(path)) and (keys := configs.lost_edits(current, wanted, self.wanted["chosen"])):
                yield f"{path} has its own values for {', '.join(keys)}; set them in {variable}, or undo the edit"
        if self.name == "data" and configs.is_edited(read(DATA_UNIT)):
            if keys := list(configs.lost_directives(read(DATA_UNIT), self.wanted["files"][DATA_UNIT])):
                yield f"{DATA_UNIT} has its own {', '.join(keys)}; move that to a drop-in with systemctl edit influxdb"

    def _write_files(self) -> None:
        for path in self._changed_files():
            for name, wanted in self.all_wanted.items():
                if path in wanted["files"]:
                    write(PENDING / name, "")
            if path in CONFIGS.values() and configs.is_edited(read(path)):
                write(path + ".before-ansible", read(path))
            mode = 0o755 if path == REPAIR_SCRIPT else 0o644 if path.startswith("/etc/systemd/") else 0o640
            write(path, self.wanted["files"][path], mode, "influxdb")
        for path, text in self.wanted.get("deferred_files", {}).items():
            write(path, text, 0o644)
        run("systemctl", "daemon-reload")

    def _install(self, uploads: dict[str, str]) -> None:
        run("groupadd", "--system", "--force", "influxdb")
        if attempt("getent", "passwd", "influxdb").returncode != 0:
            run("useradd", "--system", "--gid", "influxdb", "--home-dir", "/var/lib/influxdb", "--shell",
                "/usr/sbin/nologin", "influxdb")
        if not configs.parser_name():
            install_packages(configs.PARSER_PACKAGE)
        self._write_files()
        if packages := [uploads[each["path"]] for each in self.wanted["packages"] if each["path"] in uploads]:
            install_packages(*packages)
        if (program := self.wanted.get("program")) and program["path"] in uploads:
            write(DATA_PROGRAM, Path(uploads[program["path"]]).read_bytes(), 0o755)


def retire(services: list[str], directory: str) -> None:
    """Stops the nodes, and deletes their secrets."""
    units = [UNITS[service] for service in services] + ([GATEWAY] if "data" in services else [])
    if present := [unit for unit in units if unit_property(unit, "LoadState") == "loaded"]:
        run("systemctl", "disable", "--now", *present)
    if "data" in services and _REDIRECT_STATE.exists():
        run(_REDIRECT, "remove")
    erase([*(CONFIGS[service] for service in services), AUTHORITY, "/etc/influxdb/host.crt", "/etc/influxdb/host.key"],
          directory)

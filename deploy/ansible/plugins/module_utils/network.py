# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Checks names and ports from one host."""
import concurrent.futures
import contextlib
import ipaddress
import socket
import sys
from collections.abc import Iterator

from .common import Failure, Json, attempt, journal, run, wait_until

_UNIT = "almanac-port-check.service"
_TIMEOUT_SECONDS = 5
#: Resets each connection, because a meta server that still calls this address takes a clean close for success.
_LISTENER = """
import select, socket, struct, sys
options = dict(family=socket.AF_INET6, dualstack_ipv6=True) if socket.has_dualstack_ipv6() else {}
servers = [socket.create_server(("", int(port)), **options) for port in sys.argv[1:]]
while True:
    for server in select.select(servers, [], [])[0]:
        with server.accept()[0] as link:
            link.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
"""


def name_problems(names: list[str], own_name: str) -> Iterator[str]:
    for name in names:
        try:
            address = socket.getaddrinfo(name, None, type=socket.SOCK_STREAM)[0][4][0]
        except OSError as error:
            yield f"cannot resolve the name {name} ({error.strerror}); add it to DNS or /etc/hosts"
            continue
        if name != own_name and ipaddress.ip_address(address).is_loopback:
            yield f"the name {name} resolves to the loopback address {address}; correct DNS or /etc/hosts"


def source_addresses(names: list[str]) -> list[str]:
    """The addresses from which this host calls those hosts. A datagram socket sends nothing when it connects."""
    sources = set()
    for name in names:
        with contextlib.suppress(socket.gaierror):
            for family, kind, _, _, target in socket.getaddrinfo(name, 8088, type=socket.SOCK_DGRAM):
                with contextlib.suppress(OSError), socket.socket(family, kind) as link:
                    link.connect(target)
                    sources.add(link.getsockname()[0].partition("%")[0])
    return sorted(source for source in sources if not ipaddress.ip_address(source).is_loopback)


def connection_error(host: str, port: int) -> OSError | None:
    try:
        socket.create_connection((host, port), _TIMEOUT_SECONDS).close()
    except ConnectionResetError:
        return None
    except OSError as error:
        return error
    return None


def port_problems(targets: list[Json]) -> list[str]:
    with concurrent.futures.ThreadPoolExecutor(32) as pool:
        errors = pool.map(lambda target: connection_error(target["host"], target["port"]), targets)
    return [f"cannot connect to {target['host']}:{target['port']} ({error.strerror or error}); check the firewalls, "
            "and the address of that name" for target, error in zip(targets, errors)
            if error and not (target["may_refuse"] and isinstance(error, ConnectionRefusedError))]


def open_ports(ports: list[int]) -> None:
    """Listens in place of services that are not installed yet, for at most ten minutes."""
    run("systemd-run", "--collect", f"--unit={_UNIT}", "--description=Check of the cluster's ports",
        "--property=RuntimeMaxSec=600", sys.executable, "-c", _LISTENER, *map(str, ports))
    if not wait_until(lambda: not connection_error("127.0.0.1", ports[-1]), 30):
        raise Failure(f"cannot listen on the ports {ports}:", *journal(_UNIT))


def close_ports() -> None:
    attempt("systemctl", "stop", _UNIT)

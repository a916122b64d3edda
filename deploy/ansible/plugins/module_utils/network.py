# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Checks names and ports from one host."""
import concurrent.futures
import contextlib
import ipaddress
import socket
import struct
import sys
from collections.abc import Iterator

from .common import Failure, Json, attempt, journal, run, wait_until

_UNIT = "almanac-port-check.service"
_TIMEOUT_SECONDS = 5
#: From linux/netlink.h, linux/rtnetlink.h and linux/if_addr.h.
_RTM_NEWADDR, _RTM_GETADDR, _DUMP_REQUEST, _IFA_ADDRESS, _IFA_LOCAL, _IFA_F_PERMANENT = 20, 22, 0x301, 1, 2, 0x80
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


def resolve(name: str) -> list[str]:
    """Empty for a name that has no address, or only those of loopback."""
    with contextlib.suppress(socket.gaierror):
        found = {str(each[4][0]).partition("%")[0] for each in socket.getaddrinfo(name.strip("[]"), None)}
        return sorted(each for each in found if not ipaddress.ip_address(each).is_loopback)
    return []


def _records(data: bytes, header: str) -> Iterator[tuple[int, bytes]]:
    """The types and bodies of netlink messages or attributes. `header` is the format of their length and type."""
    while data:
        length, kind = struct.unpack_from(header, data)
        yield kind, data[struct.calcsize(header):length]
        data = data[(length + 3) & ~3:]


def _own_addresses() -> Iterator[tuple[ipaddress.IPv4Interface | ipaddress.IPv6Interface, bool]]:
    """With whether each is permanent. It asks the kernel, because a host may lack the program ip."""
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE) as link:
        link.settimeout(_TIMEOUT_SECONDS)
        link.send(struct.pack("IHH16x", 24, _RTM_GETADDR, _DUMP_REQUEST))
        while True:
            for kind, body in _records(link.recv(65536), "IH10x"):
                if kind != _RTM_NEWADDR:
                    return
                attributes = dict(_records(body[8:], "HH"))
                if packed := attributes.get(_IFA_LOCAL) or attributes.get(_IFA_ADDRESS):
                    yield ipaddress.ip_interface((packed, body[1])), bool(body[2] & _IFA_F_PERMANENT)


def describe(data_hosts: list[str]) -> Json:
    """This host's addresses, the dynamic ones with their prefix lengths, and those from which it calls `data_hosts`."""
    own = [(each, is_permanent) for each, is_permanent in _own_addresses()
           if not each.ip.is_loopback and not each.ip.is_link_local]
    return {"addresses": [str(each.ip) for each, _ in own], "sources": _source_addresses(data_hosts),
            "dynamic": [str(each) for each, is_permanent in own if not is_permanent]}


def _source_addresses(names: list[str]) -> list[str]:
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
    return [f"cannot connect to {target['host']}:{target['port']} ({error.strerror or error}); check the firewalls"
            f"{', almanac_trusted_networks' * (target['port'] == 8088)}, and the address of that name"
            for target, error in zip(targets, errors)
            if error and not (target["may_refuse"] and isinstance(error, ConnectionRefusedError))]


def open_ports(ports: list[int]) -> None:
    """Listens in place of services that are not installed yet, for at most ten minutes."""
    run("systemd-run", "--collect", f"--unit={_UNIT}", "--description=Check of the cluster's ports",
        "--property=RuntimeMaxSec=600", sys.executable, "-c", _LISTENER, *map(str, ports))
    if not wait_until(lambda: not connection_error("127.0.0.1", ports[-1]), 30):
        raise Failure(f"cannot listen on the ports {ports}:", *journal(_UNIT))


def stand_in(port: int) -> bool:
    """Listens on the port unless a service does. Returns whether it then accepts connections."""
    if connection_error("127.0.0.1", port):
        with contextlib.suppress(Failure):
            open_ports([port])
    return not connection_error("127.0.0.1", port)


def close_ports() -> None:
    attempt("systemctl", "stop", _UNIT)

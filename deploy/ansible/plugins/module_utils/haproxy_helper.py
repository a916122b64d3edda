#!/usr/bin/python3 -I
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Usage: almanac-haproxy watch

Gives HAProxy, in the background, the addresses of the data nodes whose names did not resolve at its start. HAProxy's
own resolver cannot do that, because it ignores /etc/hosts and search domains.
"""
# The playbooks also import this file. It runs alone, so it imports nothing of theirs.
import contextlib
import os
import socket
import sys
import time

SOCKET = "/run/haproxy-influxdb.sock"
_SECTIONS = ("data", "data-clients", "data-fit", "data-reachable")
#: The `init-addr` of a name that does not resolve. HAProxy refuses to give an address to a server that has none.
_PLACEHOLDER = "255.255.255.255"


class HAProxyError(OSError):
    pass


def ask(command: str) -> str:
    """Empty unless HAProxy runs with our file."""
    with contextlib.suppress(OSError), socket.socket(socket.AF_UNIX) as link:
        link.settimeout(5)
        link.connect(SOCKET)
        link.sendall(f"{command}\n".encode())
        with link.makefile() as response:
            return response.read()
    return ""


def _addresses() -> dict[str, tuple[str, str]]:
    """The host name and the address of each server that has a host name."""
    rows = map(str.split, ask("show servers state").splitlines())
    return {f"{row[1]}/{row[3]}": (row[17], row[4]) for row in rows
            if len(row) > 17 and row[1] in _SECTIONS and row[17] != "-"}


def follow_addresses(only_missing: bool = False) -> dict[str, str]:
    """Gives each server an address that its name now has, and returns the names that have needed one."""
    moved = {}
    for server, (host, address) in _addresses().items():
        if address == "-" or (only_missing and address != _PLACEHOLDER):
            continue
        try:
            found = [str(each[4][0]) for each in socket.getaddrinfo(host, None)]
        except socket.gaierror:  # A member that the inventory lacks may have lost its name.
            continue
        if address not in found:
            reply = ask(f"set server {server} addr {found[0]}")
            if _addresses().get(server) != (host, found[0]):
                raise HAProxyError(f"HAProxy has not taken the address {found[0]} for {server}: {reply.strip()}")
            moved[host] = found[0]
    return moved


def _watch() -> None:
    while True:
        try:
            for host, address in follow_addresses(only_missing=True).items():
                print(f"almanac-haproxy: {host} now has the address {address}", flush=True)
        except HAProxyError as error:
            print(f"almanac-haproxy: {error}", flush=True)
        time.sleep(2)


if __name__ == "__main__":
    if sys.argv[1:] != ["watch"]:
        sys.exit(__doc__)
    if os.fork() == 0:  # systemd ends the child together with HAProxy.
        _watch()

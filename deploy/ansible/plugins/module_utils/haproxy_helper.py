#!/usr/bin/python3 -I
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""almanac-haproxy does for the cluster's HAProxy what its configuration cannot. The unit of HAProxy runs it:

  almanac-haproxy prepare      before a start: empties the state file, and turns on IPv6 if the kernel has it
  almanac-haproxy watch        after a start: supplies, in the background, the addresses of names that resolve late
  almanac-haproxy reload PID   reloads the master process PID, and keeps the state of each server
"""
# The playbooks also import this file. It runs alone, so it imports nothing of theirs.
import contextlib
import os
import re
import signal
import socket
import sys
import time
from collections.abc import Iterator
from pathlib import Path

SOCKET = "/run/haproxy-influxdb.sock"
SECTIONS = ("data", "data-clients", "data-fit", "data-reachable", "meta", "meta-leaderless")
FOLDER = Path("/run/almanac-haproxy")
#: The `init-addr` of a name that does not resolve. HAProxy refuses to give an address to a server that has none.
_PLACEHOLDER = "255.255.255.255"
#: The later columns of the state file would override the configuration's choice of TLS.
_STATE_COLUMNS = 20
_RELOAD_SECONDS = 30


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


def worker() -> list[str]:
    return re.findall(r"(?m)^Pid: \d+", ask("show info"))


def _states() -> list[list[str]]:
    rows = map(str.split, ask("show servers state").splitlines())
    return [row[:_STATE_COLUMNS] for row in rows if len(row) >= _STATE_COLUMNS and row[1] in SECTIONS]


def _write_states(rows: list[list[str]]) -> None:
    FOLDER.mkdir(exist_ok=True)
    (FOLDER / "state").write_text("".join(" ".join(row) + "\n" for row in [["1"], *rows]))


@contextlib.contextmanager
def keeping_states() -> Iterator[None]:
    """For a block that reloads HAProxy and waits for the new process."""
    _write_states(_states())
    try:
        yield
    finally:
        _write_states([])


def _addresses() -> dict[str, tuple[str, str]]:
    """The host name and the address of each server that has a host name."""
    return {f"{row[1]}/{row[3]}": (row[17], row[4]) for row in _states() if row[17] != "-"}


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


def _reload(master: int) -> None:
    former, deadline = worker(), time.monotonic() + _RELOAD_SECONDS
    with keeping_states():
        os.kill(master, signal.SIGUSR2)
        while former and worker() in ([], former):
            if time.monotonic() > deadline:
                sys.exit(f"almanac-haproxy: no new process responds at {SOCKET}; see journalctl -u haproxy")
            time.sleep(0.1)


def main(arguments: list[str]) -> None:
    match arguments:
        case ["prepare"]:
            _write_states([])
            (FOLDER / "environment").write_text("ALMANAC_IPV6=1\n" if Path("/proc/net/if_inet6").exists() else "")
        case ["watch"]:
            if os.fork() == 0:  # systemd ends the child together with HAProxy.
                _watch()
        case ["reload", master] if master.isdecimal() and int(master) > 0:
            _reload(int(master))
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main(sys.argv[1:])

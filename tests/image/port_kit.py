# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Checks of a cluster's ports, for the playbook and the shell steps. This process is the stranger."""
import contextlib
import socket
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "access"))

import access  # noqa: E402

SSH = 22
#: No host has this address at first.
SPARE_ADDRESS = "10.99.0.77"


def is_open(name):
    with contextlib.suppress(ConnectionRefusedError), socket.create_connection((name, 8088), 10):
        return True
    return False


def admits(name, caller, source=""):
    """Whether the host `caller` gets a response from port 8088 of the named one."""
    option = f"--interface {source}" if source else ""
    return not caller.attempt(f"curl -sk --max-time 20 {option} https://{name}:8088/status").returncode


def check_access(hosts, admin, balancers=()):
    """`balancers` are the names and ports of the load balancers that do not use a data node's port."""
    files = admin.root / "root/cluster"
    secrets = {file.stem: file.read_text().strip() for file in files.glob("*.secret")}
    access.check([access.Host(socket.gethostbyname(name), host.init) for name, host in hosts.items()],
                 ("admin", secrets["admin"]), ca_file=files / "authority.pem", secrets=secrets.values(),
                 entrances=[(socket.gethostbyname(name), port) for name, port in balancers],
                 exempt=(SSH, *(port for _, port in balancers)))


@contextlib.contextmanager
def translated(host):
    """The host's calls to port 8088 arrive from an address that none of its interfaces has."""
    host.shell(f"ip route add local {SPARE_ADDRESS} dev eth0\n"
               "nft 'table ip translation { chain out { type nat hook postrouting priority 100; "
               f"oif eth0 tcp dport 8088 snat to {SPARE_ADDRESS}; }}; }}'")
    yield
    host.shell(f"nft delete table ip translation; ip route delete local {SPARE_ADDRESS} dev eth0")


@contextlib.contextmanager
def with_an_old_kernel(host):
    """nft refuses the flag `owner`, as it does before Linux 5.12."""
    program = host.root / "usr/local/bin/nft"
    program.write_text('#!/bin/bash\n[[ $* != *--interactive* ]] || exit 1\n'
                       '[[ $* == *--file* ]] || exec /usr/sbin/nft "$@"\nsed s/owner/unknown/ | /usr/sbin/nft "$@"\n')
    program.chmod(0o755)
    yield
    program.unlink()


@contextlib.contextmanager
def with_a_leased_address(host):
    change = "ip address change $(hostname -I | cut -d' ' -f1)/24 dev eth0 valid_lft {0} preferred_lft {0}"
    host.shell(change.format(9999))
    yield
    host.shell(change.format("forever"))

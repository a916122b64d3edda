# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A stranger, a writer and a reader try every listening port and every route of a deployment.

A scenario sets a cluster up with real data nodes, and calls `check`. The callers must get what they were granted, and
beyond that only what docs/permissions.md lists. The check creates databases and users whose names begin with
"access_", and drops them at its end.
"""
import contextlib
import dataclasses
import http.client
import ipaddress
import struct
from pathlib import Path

import callers
import node_routes
import server_routes
from callers import CALLERS, OTHER, OWN, SCHEMA, STRANGER, Caller, Findings, Port

CONSOLE, NODE, RAFT, GATEWAY_METRICS, SERVER = 8084, 8086, 8089, 8090, 8091
#: Where a data node listens in a container. Only a shell in there reaches it, and that has the node's files too.
BEHIND_GATEWAY = "127.0.0.2"
#: The states in /proc/net of a socket that takes packets from any address.
LISTENING = {"tcp": "0A", "udp": "07"}


@dataclasses.dataclass(frozen=True)
class Host:
    """A host, container or pod: its IP address, and any process in its network namespace."""
    address: str
    pid: int


def listeners(pid):
    """The protocol, the IP address and the port of each listening socket in the process's network namespace."""
    for protocol, state in LISTENING.items():
        for table in Path(f"/proc/{pid}/net").glob(protocol + "*"):
            for _, local, _, found, *_ in (line.split() for line in table.read_text().splitlines()[1:]):
                if found == state:
                    words, port = local.split(":")
                    packed = b"".join(struct.pack("=I", int(words[at:at + 8], 16)) for at in range(0, len(words), 8))
                    yield protocol, ipaddress.ip_address(packed), int(port, 16)


def find_ports(findings, host, outside, ca_file, exempt):
    """The host's ports that have routes. One that the outside cannot reach is tried from the host itself."""
    for protocol, bound, number in set(listeners(host.pid)):
        if str(bound) == BEHIND_GATEWAY:
            continue
        address = host.address if bound.is_unspecified else str(bound)
        port = Port(address, number, outside, "" if number == GATEWAY_METRICS else ca_file)
        is_open = not bound.is_loopback and (protocol == "udp" or port.accepts())
        if protocol == "tcp" and number in (CONSOLE, NODE, RAFT, GATEWAY_METRICS, SERVER):
            yield port if is_open else dataclasses.replace(port, namespace=f"/proc/{host.pid}/ns/net")
        elif is_open and number not in exempt:
            findings.faults.append(f"{port}: a stranger reaches this {protocol} port")


def try_without_response(findings, port, why):
    """The port must end the connection, or respond with an error."""
    with contextlib.suppress(OSError, http.client.HTTPException):
        status, _ = port.request(STRANGER, "GET", "/ping")
        if status != 400:
            findings.faults.append(f"{port}: got {status} {why}")


def try_port(findings, port, admin):
    if port.number == SERVER:
        server_routes.try_api(findings, port)
    elif port.number == CONSOLE:
        server_routes.try_admin_service(findings, port)
    elif port.number == RAFT:
        try_without_response(findings, port, "without the cluster's secret")
    elif port.number == GATEWAY_METRICS:
        for caller in CALLERS:
            findings.expect(port, caller, "GET", "/metrics", [200], hidden=(*SCHEMA, OWN, OTHER))
            findings.expect(port, caller, "GET", "/status", [404])
    else:
        node_routes.try_all(findings, port, admin)
    if port.ca_file:
        try_without_response(findings, dataclasses.replace(port, ca_file=""), "without TLS")


def check(hosts, admin, *, ca_file="", outside="", entrances=(), exempt=(), secrets=()):
    """Raises AssertionError with every fault. Returns the ports whose routes it has tried.

    hosts      each `Host` of the deployment; its programs have the default ports
    admin      an admin's name and password
    ca_file    the deployment's CA, if it has TLS
    outside    the path of the callers' network namespace, which is not one of the cluster; by default this process's
    entrances  further pairs of IP address and port that lead to data nodes, such as a Service or a published port
    exempt     further ports that the outside may reach, because the scenario checks them in another way
    secrets    further texts that no response may have, such as the cluster's secret
    """
    admin = Caller(*admin)
    findings = Findings([admin.password, *secrets])
    ports = [port for host in hosts for port in find_ports(findings, host, outside, str(ca_file), exempt)]
    nodes = [Port(*entrance, outside, str(ca_file)) for entrance in entrances]
    ports, nodes = [*ports, *nodes], [*(port for port in ports if port.number == NODE), *nodes]
    assert nodes and any(port.number == SERVER for port in ports), f"a data node or a server is missing in {ports}"
    with callers.objects(admin, nodes):
        before = callers.state(admin, nodes[0])
        for port in ports:
            try_port(findings, port, admin)
        after = callers.state(admin, nodes[0])
    findings.faults += [f"{statement} has changed from {before[statement]} to {after[statement]}"
                        for statement in before if after[statement] != before[statement]]
    assert not findings.faults, f"{len(findings.faults)} faults:\n" + "\n".join(findings.faults)
    print(f"access: {findings.requests} requests to {', '.join(map(str, ports))}", flush=True)
    return ports

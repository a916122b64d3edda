# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The floating address of the load balancers. It has its own keepalived, beside any that the host already runs."""
import contextlib
import ipaddress
import json
import re
import select
import socket
import struct
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from .common import (PENDING, Failure, Json, attempt, install_packages, installed_version, journal, read, run,
                     wait_until, write)

UNIT = "almanac-keepalived.service"
#: HAProxy responds there with 200 while it has a data node for new requests.
MONITOR_PORT = 18092
#: Not in /etc/keepalived, whose files another instance may include.
_CONFIG = "/etc/almanac-keepalived.conf"
_UNIT_FILE = f"/etc/systemd/system/{UNIT}"
_CHECK = "/usr/local/libexec/almanac-balancer-check"
_HOLD_TABLE = "inet almanac_hand_over"
#: Three missed adverts, and a reserve.
_ELECTION_SECONDS = 3
#: Clients repeat a held-back SYN after 7 s, and next after 15 s, which is Telegraf's timeout in the example.
_FINISH_SECONDS = 5
_ARP, _VRRP = 0x0806, 112
_UNIT_TEXT = f"""\
# Written by almanac.cluster.site for almanac_floating_address.
[Unit]
Description=Floating address of the InfluxDB load balancers (Almanac)
Wants=network-online.target
After=network-online.target haproxy.service
StartLimitIntervalSec=0

[Service]
Type=notify
RuntimeDirectory=almanac-keepalived
# keepalived never recovers if the host lacks its own address at the start, as with DHCP. After a timeout, this repeats.
ExecStartPre=/bin/sh -c 'until ip -oneline address show to {{source}} | grep -q .; do sleep 1; done'
ExecStart=/usr/sbin/keepalived --dont-fork --vrrp --use-file {_CONFIG} \\
  --pid /run/almanac-keepalived/main.pid --vrrp_pid /run/almanac-keepalived/vrrp.pid
ExecReload=/bin/sh -c 'kill -HUP $MAINPID'
Restart=always

[Install]
WantedBy=multi-user.target
"""
_CHECK_TEXT = """\
#!/bin/bash
# Written by almanac.cluster.site. Connects to the local port $1, and requires the status 200 for the path $2, if given.
exec 3<>"/dev/tcp/127.0.0.1/$1" || exit
[ $# = 1 ] || { printf 'GET %s HTTP/1.0\\r\\n\\r\\n' "$2" >&3 && read -r _ status _ <&3 && [ "$status" = 200 ]; }
"""


def configuration(address: str, port: int, router_id: int, own: Json, peers: list[str]) -> str:
    """`own` is the host's survey. Without peers, keepalived would use multicast, so it then sends to itself."""
    listed = "".join(f"    {peer}\n" for peer in peers or [address])
    return f"""\
# Written by almanac.cluster.site. Change the inventory, not this file.
global_defs {{
  vrrp_version 3
  enable_script_security
  script_user nobody
  # When a partition heals, the host that keeps the address must tell the clients and the switches.
  vrrp_higher_prio_send_advert true
  vrrp_garp_master_refresh 5
}}
# A host whose HAProxy does not listen gives up the address.
vrrp_script listens {{
  script "{_CHECK} {port}"
  interval 1
  timeout 3
  fall 2
  rise 2
}}
# A host that reaches no data node keeps it only while no other host does better.
vrrp_script has_nodes {{
  script "{_CHECK} {MONITOR_PORT} /"
  interval 1
  timeout 3
  fall 3
  rise 2
  weight -50
}}
vrrp_instance almanac {{
  interface {own['interface']}
  virtual_router_id {router_id}
  # Equal on all hosts, so that one which returns does not take the address, and cut its connections.
  priority 200
  advert_int 0.5
  unicast_src_ip {own['source']}
  check_unicast_src
  unicast_peer {{
{listed}  }}
  virtual_ipaddress {{
    {address}/32
  }}
  track_script {{
    listens
    has_nodes
  }}
}}
"""


def _interfaces() -> list[Json]:
    return json.loads(run("ip", "-json", "address"))


def holds(address: str) -> bool:
    return any(each.get("local") == address for interface in _interfaces() for each in interface["addr_info"])


def _configured_address() -> str:
    return "".join(re.findall(r"(?m)^ +(\S+)/32$", read(_CONFIG)))


def _source_in(text: str) -> str:
    return re.findall(r"unicast_src_ip (\S+)", text)[0]


def _claimants(interface: str, address: str) -> list[str]:
    """The hardware addresses of the other hosts that answer an ARP probe (RFC 5227)."""
    found, wanted = set(), socket.inet_aton(address)
    with socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(_ARP)) as link:
        link.bind((interface, _ARP))
        probe = struct.pack("!HHBBH6s10x4s", 1, 0x0800, 6, 4, 1, link.getsockname()[4], wanted)
        for _ in range(3):
            link.sendto(probe, (interface, _ARP, 0, 0, b"\xff" * 6))
            deadline = time.monotonic() + 0.3
            while (left := deadline - time.monotonic()) > 0 and select.select([link], [], [], left)[0]:
                if (packet := link.recv(64))[14:18] == wanted:
                    found.add(packet[8:14].hex(":"))
    return sorted(found)


def survey(address: str) -> Json:
    """Where the address would be on this host, and which hosts use it now."""
    try:
        interfaces, wanted = _interfaces(), ipaddress.ip_address(address)
    except FileNotFoundError as error:
        raise Failure("almanac_floating_address needs the program ip; run apt-get install iproute2") from error
    for interface in interfaces:
        for each in interface["addr_info"]:
            network = ipaddress.ip_network(f"{each['local']}/{each['prefixlen']}", strict=False)
            if each["local"] != address and wanted in network and wanted not in (network[0], network[-1]):
                others = "\n".join(read(file) for file in Path("/etc/keepalived").rglob("*") if file.is_file())
                return {"interface": interface["ifname"], "source": each["local"], "holds": holds(address),
                        "is_configured": _configured_address() == address,
                        "hardware": [link.get("address") for link in interfaces],
                        "claimants": _claimants(interface["ifname"], address),
                        "router_ids": list(map(int, re.findall(r"(?m)^\s*virtual_router_id\s+(\d+)", others)))}
    raise Failure(f"almanac_floating_address is {address}, but that is no host address in a subnet of this host; "
                  "choose a free address in a subnet that all load balancers share")


def _is_active() -> bool:
    return attempt("systemctl", "is-active", UNIT).returncode == 0


def configure(text: str) -> bool:
    """Returns whether anything has changed. It starts no keepalived: the running ones must first know a new peer."""
    if not text:
        return remove()
    if missing := [name for name in ("keepalived", "nftables", "conntrack") if not installed_version(name)]:
        install_packages(*missing)
    files = {_CHECK: _CHECK_TEXT, _UNIT_FILE: _UNIT_TEXT.format(source=_source_in(text)), _CONFIG: text}
    pending = PENDING / "floating"
    if all(read(path) == content for path, content in files.items()) and not pending.exists():
        return False
    write(pending, "")
    for path, content in files.items():
        write(path, content, 0o755 if path == _CHECK else 0o644)
    run("systemctl", "daemon-reload")
    if _is_active():
        run("systemctl", "reload", UNIT)
    pending.unlink()
    return True


def start() -> bool:
    """Returns whether it was necessary."""
    if _is_active() and attempt("systemctl", "is-enabled", UNIT).returncode == 0:
        return False
    if attempt("systemctl", "enable", "--now", UNIT).returncode != 0:
        raise Failure(f"{UNIT} has failed:", *journal(UNIT))
    return True


def _receives_adverts() -> bool:
    """As after a reboot: a stateful firewall also passes adverts that look like replies to this host's earlier ones."""
    source, peers = _source_in(read(_CONFIG)), re.findall(r"(?m)^ +([\d.]+)$", read(_CONFIG))
    for peer in peers:
        for sender, receiver in ((source, peer), (peer, source)):  # It exits with 1 if there is no such entry.
            attempt("conntrack", "--delete", "--proto", str(_VRRP), "--orig-src", sender, "--orig-dst", receiver)
    with socket.socket(socket.AF_INET, socket.SOCK_RAW, _VRRP) as link:
        link.bind((source, 0))
        deadline = time.monotonic() + _ELECTION_SECONDS
        while (left := deadline - time.monotonic()) > 0 and select.select([link], [], [], left)[0]:
            if link.recvfrom(64)[1][0] in peers:
                return True
        for peer in peers:  # Restores the firewall's entries, so that this check does not move the address.
            with contextlib.suppress(OSError):
                link.sendto(b"", (peer, 0))
    return False


def examine(address: str) -> Json:
    """Whether this host holds the address, or is a standby that would not hear the holder after a reboot."""
    wait_until(lambda: holds(address) or _claimants(survey(address)["interface"], address), 30)
    time.sleep(_ELECTION_SECONDS)  # A host that misses the holder's adverts takes the address too, after a while.
    if holds(address):
        return {"holds": True, "is_deaf": False}
    run("systemctl", "stop", UNIT)
    try:
        return {"holds": False, "is_deaf": not _receives_adverts()}
    finally:
        start()


def _connections(address: str, port: int) -> int:
    return len(run("ss", "--no-header", "--tcp", "state", "established", f"src {address}:{port}").splitlines())


@contextlib.contextmanager
def _holding_back(address: str, port: int) -> Iterator[None]:
    """A client repeats a dropped SYN, and then reaches the next holder. The timeout ends the rule if this run dies."""
    run("nft", f"table {_HOLD_TABLE}; delete table {_HOLD_TABLE}; table {_HOLD_TABLE} {{ "
        f"set held {{ type ipv4_addr; flags timeout; elements = {{ {address} timeout 60s }}; }}; "
        "chain input { type filter hook input priority -10; "
        f"ip daddr @held tcp dport {port} tcp flags & (syn | ack) == syn drop; }}; }}")
    try:
        yield
    finally:
        run("nft", f"delete table {_HOLD_TABLE}")


def hand_over(port: int, close_connections: Callable[[], None]) -> Json:
    """Moves the address to another host, if this one holds it. keepalived runs again afterwards, as a standby."""
    if not (address := _configured_address()) or not holds(address):
        return {"has_moved": False, "cut": 0}
    interface = survey(address)["interface"]
    try:
        with _holding_back(address, port):
            deadline = time.monotonic() + _FINISH_SECONDS
            close_connections()
            while (cut := _connections(address, port)) and time.monotonic() < deadline:
                time.sleep(0.1)
            run("systemctl", "stop", UNIT)
        if not wait_until(lambda: _claimants(interface, address), _ELECTION_SECONDS):
            raise Failure(f"no other load balancer has taken the floating address {address}, so this one keeps it; "
                          f"check haproxy.service and {UNIT} on the others")
    finally:
        start()
    return {"has_moved": True, "cut": cut}


def remove() -> bool:
    if not Path(_UNIT_FILE).exists():
        return False
    run("systemctl", "disable", "--now", UNIT)
    for path in (_CONFIG, _CHECK, _UNIT_FILE):
        Path(path).unlink(missing_ok=True)
    run("systemctl", "daemon-reload")
    return True

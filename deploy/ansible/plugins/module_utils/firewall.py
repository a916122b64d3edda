# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Limits the callers of a data node's port 8088, in a table of nftables that no other program uses."""
import hashlib
import ipaddress
from pathlib import Path

from .common import Failure, attempt, install_packages, installed_version, journal, read, run, wait_until, write

_UNIT = "almanac-firewall.service"
_UNIT_FILE = f"/etc/systemd/system/{_UNIT}"
_RULES = "/etc/almanac-firewall.nft"
_TABLE = "inet almanac_firewall"
_COMMANDS = "/run/almanac-firewall/commands"
_LOAD = f"""/bin/sh -c 'echo include \\\\"{_RULES}\\\\" 1<>{_COMMANDS}'"""
_UNIT_TEXT = f"""\
# Written by almanac.cluster.site for almanac_trusted_networks.
[Unit]
Description=Firewall of the InfluxDB data node's port 8088 (Almanac)
Before=influxdb.service influxd-gateway.service
StartLimitIntervalSec=0

[Service]
Type=exec
RuntimeDirectory=almanac-firewall
RuntimeDirectoryMode=0700
ExecStartPre=/usr/bin/mkfifo {_COMMANDS}
# The table belongs to this process, so `nft flush ruleset` skips it, and the kernel removes it when the process ends.
ExecStart=/bin/sh -c 'exec nft --interactive <>{_COMMANDS}'
ExecStartPost={_LOAD}
ExecStartPost=/bin/sh -c 'until nft list table {_TABLE} >/dev/null 2>&1; do sleep 0.1; done'
ExecReload={_LOAD}
Restart=always
CapabilityBoundingSet=CAP_NET_ADMIN
NoNewPrivileges=yes
ProtectSystem=strict
ProtectHome=yes

[Install]
WantedBy=multi-user.target
"""


def _version(networks: list[str]) -> str:
    return hashlib.sha256(" ".join(networks).encode()).hexdigest()[:16]


def rules(networks: list[str]) -> str:
    """They accept nothing, so the host's other rules still judge the trusted callers."""
    trusted = "".join(f"    {'ip' if ipaddress.ip_network(each).version == 4 else 'ip6'} saddr {each} return\n"
                      for each in networks)
    return f"""\
# Written by almanac.cluster.site. Change almanac_trusted_networks, not this file.
table {_TABLE} {{ flags owner; }}
delete table {_TABLE}
table {_TABLE} {{
  flags owner
  chain input {{
    # After the host's firewall, so that a caller whose packets it drops gets no reply.
    type filter hook input priority 900
    iif != lo tcp dport 8088 jump callers comment "{_version(networks)}"
  }}
  chain callers {{
{trusted}    meta l4proto tcp reject with tcp reset
  }}
}}
"""


def is_installed() -> bool:
    return Path(_UNIT_FILE).exists()


def _is_in_force(networks: list[str]) -> bool:
    return _version(networks) in attempt("nft", f"list table {_TABLE}").stdout


def configure(networks: list[str]) -> bool:
    """Returns whether anything has changed. Without networks, it removes the rules of an earlier run."""
    if not networks:
        return remove()
    if not installed_version("nftables"):
        install_packages("nftables")
    if (read(_RULES) == rules(networks) and read(_UNIT_FILE) == _UNIT_TEXT and _is_in_force(networks)
            and attempt("systemctl", "is-enabled", _UNIT).returncode == 0):
        return False
    write(_RULES, rules(networks), 0o644)
    write(_UNIT_FILE, _UNIT_TEXT, 0o644)
    run("systemctl", "daemon-reload")
    run("systemctl", "enable", _UNIT)
    # A reload replaces the rules in one transaction.
    if (attempt("systemctl", "reload-or-restart", _UNIT).returncode != 0
            or not wait_until(lambda: _is_in_force(networks), 30)):
        raise Failure(f"nftables has not taken {_RULES}, which needs Linux 5.12:", *journal(_UNIT))
    return True


def remove() -> bool:
    if not is_installed():
        return False
    run("systemctl", "disable", "--now", _UNIT)
    for path in (_RULES, _UNIT_FILE):
        Path(path).unlink(missing_ok=True)
    run("systemctl", "daemon-reload")
    return True

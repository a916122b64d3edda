# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The playbook's load balancers and floating address, on hosts that the playbook has not set up."""
import json
import shutil
import sys
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[1]
sys.path[:0] = [str(ROOT / "tests/image"), str(ROOT / "deploy/ansible")]

from plugins.plugin_utils import rendering, site  # type: ignore[import]  # noqa: E402
from refusal_kit import ADDRESSES, NAMES, Authority, others  # type: ignore[import]  # noqa: E402

import process_cluster as pc  # noqa: E402  # isort: skip

ADDRESS, PORT = "10.99.0.100", 9086
PACKAGES = "python3 haproxy keepalived nftables conntrack"
_CONFIGURE = """cd /opt; python3 -c '
import json, os
from plugins.module_utils import balancer, floating
balancer.configure(json.loads(os.environ["FILES"]))
floating.configure(os.environ["KEEPALIVED"])
floating.start()'"""


def set_up(hosts: dict[str, Any], folder: Path, health_check: str) -> None:
    """Every host gets a load balancer. From now on, this process also trusts their certificates."""
    groups = {f"almanac_{service}": list(NAMES) for service in site.SERVICES}
    variables = {"almanac_directory": str(folder), "almanac_floating_address": ADDRESS}
    inventory, authority = site.Site(groups, dict.fromkeys(NAMES, variables)), Authority(str(folder), "balancers")
    assert pc.TLS_CONTEXT
    pc.TLS_CONTEXT.load_verify_locations(authority.file)
    rendering.EXAMPLES = ROOT / "deploy"
    nodes = [site.address(name, "data") for name in NAMES]
    surveys = {name: {"interface": "eth0", "source": ADDRESSES[name], "router_ids": []} for name in NAMES}
    for name, host in hosts.items():
        shutil.copy(host.root / "etc/influxdb/authority.pem", folder)
        (folder / name).mkdir()
        for source, target in zip(authority.issue(name, f"IP:{ADDRESS}"), ("host.crt", "host.key"), strict=True):
            shutil.copy(source, folder / name / target)
        shutil.copytree(ROOT / "deploy/ansible/plugins", host.root / "opt/plugins")
        host.shell(_CONFIGURE, {"FILES": json.dumps(rendering.balancer(inventory, name, nodes, health_check)),
                                "KEEPALIVED": rendering.keepalived(inventory, name, surveys)})


def move_to(hosts: dict[str, Any], holder: str) -> None:
    for name in others(holder):
        hosts[name].shell("systemctl stop almanac-keepalived")
    pc.wait_for(f"{holder} holds the address", lambda: f" {ADDRESS}/" in hosts[holder].shell("ip address"), 30, 0.5)
    for name in others(holder):
        hosts[name].shell("systemctl start almanac-keepalived")

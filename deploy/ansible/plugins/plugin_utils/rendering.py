# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Makes each host's files from the examples in the package almanac-ctl. The collection has no templates of them."""
import base64
import hashlib
import re
import tempfile
from collections.abc import Iterator
from pathlib import Path

from ..module_utils import balancer as haproxy
from ..module_utils import configs, disks, floating, haproxy_helper
from ..module_utils.common import (AUTHORITY, BALANCER_CONFIG, CONFIGS, DATA_UNIT, REPAIR_SCRIPT, Failure, Json,
                                   attempt, read, write)
from ..module_utils.services import GATEWAY_DROP_INS, digest
from . import index_type, release
from .site import Site, address, host_of

EXAMPLES = Path("/usr/share/almanac/examples")

_GATEWAY_DROP_IN = f"[Service]\nEnvironment=SSL_CERT_FILE={AUTHORITY}\n"
_REFUSAL_DROP_IN = "[Unit]\nWants=influxd-gateway-refusal.socket\n"
_METRICS_PATH = "/balancer-metrics"
_CLOSING_RULE = f"""\
  # For the hand-over of the floating address.
  http-after-response set-header Connection close if {{ var({haproxy.CLOSING}) -m found }}
"""
_MONITOR = f"""
# For keepalived, which prefers a host that has a data node. An alert fires if its requests stop.
frontend data-monitor
  bind 127.0.0.1:{floating.MONITOR_PORT}
  monitor-uri /
  monitor fail if {{ nbsrv(data) eq 0 }}
"""


def example(site: Site, name: str, host: str = "") -> str:
    values = {"HOST": host, "META_SERVERS": [address(server, "meta") for server in site.groups["meta"]],
              "DATA_URLS": site.client_urls(), "INTERNAL_SECRET": site.secret("internal"),
              "ALMANAC_PASSWORD": site.secret("almanac"), "TELEGRAF_PASSWORD": site.secret("telegraf")}
    text = (EXAMPLES / name).read_text(encoding="utf-8").replace("/root/cluster", str(site.directory))
    text = re.sub(r"(?m)^# Replace .* between @ signs.*\n", "", text)
    return re.sub(r"@([A-Z_]+)@", lambda match: configs.literal(values[match[1]]), text)


def settings(site: Site, host: str, service: str) -> Json:
    name = Path(CONFIGS[service]).name
    own = index_type.settings(site, host) if service == "data" else {}
    if service == "meta" and not site.options["gateways"]:
        own = {"shards.expect-gateways": False}
    return configs.parse(example(site, name, host), name) | own | site.settings(host, service)


def node(site: Site, host: str, service: str) -> Json:
    """What a meta server or a data node must have."""
    files = {AUTHORITY: read(site.directory / "authority.pem"),
             **{f"/etc/influxdb/{name}": read(site.directory / host / name) for name in ("host.crt", "host.key")},
             CONFIGS[service]: configs.stamped(configs.dump(settings(site, host, service)))}
    packages = site.variables[host]["surveyed"]["packages"]
    wanted: Json = {"files": files, "chosen": list(site.settings(host, service)),
                    "packages": [release.package(packages[name]) for name in site.package_names(service)],
                    "folders": list(disks.directories(settings(site, host, service)).values())}
    if service == "data":
        files[REPAIR_SCRIPT] = (EXAMPLES / Path(REPAIR_SCRIPT).name).read_text(encoding="utf-8")
        files[DATA_UNIT] = configs.stamped(example(site, "influxdb.service"))
        if site.options["gateways"]:
            files[f"{GATEWAY_DROP_INS}/almanac.conf"] = (
                _GATEWAY_DROP_IN + (_REFUSAL_DROP_IN if site.options["refusal"] else ""))
            # A change of the servers is no reason to restart a data node, so this file follows with its next update.
            servers = ",".join(address(server, "meta") for server in site.groups["meta"])
            wanted["deferred_files"] = {f"{GATEWAY_DROP_INS}/almanac-servers.conf":
                                        f"[Service]\nEnvironment=INFLUXD_GATEWAY_META_SERVERS={servers}\n"}
        wanted |= {"program": {"path": str(site.program), "digest": digest(site.program)},
                   "has_gateway": site.options["gateways"]}
    return wanted


def _metrics_rules(site: Site) -> str:
    """The exporter is on the clients' port, so a scrape takes their path. The host gets only a hash of the password."""
    if not (password := site.secret("prometheus")):
        return ""
    expected = hashlib.sha256(b"Basic " + base64.b64encode(f"prometheus:{password}".encode())).hexdigest()
    return f"""\
  # HAProxy's own exporter, for the user prometheus.
  acl is_scrape path {_METRICS_PATH}
  acl is_prometheus req.fhdr(authorization),sha2(256),hex -m str -i {expected}
  http-request auth if is_scrape !is_prometheus
  http-request use-service prometheus-exporter if is_scrape
"""


def balancer(site: Site, host: str, nodes: list[str], health_check: str = "/ready") -> dict[str, str]:
    """The files of a load balancer. `nodes` are the TCP addresses of the data nodes."""
    def servers(match: re.Match[str]) -> str:
        return "".join(match[1].replace("data1", host_of(each)) for each in sorted(nodes))
    text = re.sub(r"(  server data1\b.*\n)(  server .*\n)*", servers, example(site, "haproxy.cfg"))
    text = text.replace("httpchk GET /ready", f"httpchk GET {health_check}")
    rules = _metrics_rules(site) + (_CLOSING_RULE if site.floating_address else "")
    text = re.sub(r"(bind \S*):8086", rf"\1:{site.client_port}", text)
    text = text.replace("  option forwardfor\n", f"  option forwardfor\n{rules}")
    # A process that is only reloaded gets no new variables from its unit.
    text = text.replace("defined(ALMANAC_SOCKET)", "1") + (_MONITOR if site.floating_address else "")
    return {BALANCER_CONFIG: configs.stamped(text), haproxy.AUTHORITY: read(site.directory / "authority.pem"),
            haproxy.HELPER: read(haproxy_helper.__file__),
            haproxy.CERTIFICATE: "\n".join(read(site.directory / host / name) for name in ("host.crt", "host.key"))}


def keepalived(site: Site, host: str, surveys: dict[str, Json]) -> str:
    """`surveys` are those of floating.survey. With unicast, only the router ids on these hosts can collide."""
    taken = {each for found in surveys.values() for each in found["router_ids"]}
    router_id = next(each for each in range(255, 0, -1) if each not in taken)
    peers = [found["source"] for other, found in surveys.items() if other != host]
    return floating.configuration(site.floating_address, site.client_port, router_id, surveys[host], peers)


def scrape_file(site: Site, servers: list[str]) -> str:
    balancers = [f"{host}:{site.client_port}" for host in site.groups["balancer"]
                 if not site.mark(host, "retired").exists()]
    access = f"""\
    scrape_interval: 15s
    scheme: https
    tls_config: {{ca_file: authority.pem}}
    basic_auth: {{username: prometheus, password_file: {site.secret_file("prometheus").name}}}"""
    floating_job = f"""\
  - job_name: floating-almanac
{access}
    metrics_path: {_METRICS_PATH}
    params: {{scope: [global]}}
    static_configs:
      - targets: ["{site.floating_address}:{site.client_port}"]
"""
    return f"""\
# For Prometheus. Its user must be able to read alerts.yml, authority.pem and prometheus.secret next to this file.
# See production.md#set-up-prometheus in the manual.
rule_files: [alerts.yml]
alerting:
  alertmanagers:
    - static_configs:
        - targets: ["127.0.0.1:9093"]
scrape_configs:
  - job_name: almanac
{access}
    static_configs:
      - targets: {configs.literal(sorted(servers))}
  - job_name: haproxy-almanac
{access}
    metrics_path: {_METRICS_PATH}
    static_configs:
      - targets: {configs.literal(balancers)}
{floating_job if site.floating_address else ""}"""


def try_settings(site: Site, host: str, service: str) -> Iterator[str]:
    """Lets the service's own parser judge the settings, here on the admin host. Yields warnings."""
    chosen, variable = site.settings(host, service), f"almanac_{service}_settings"
    with tempfile.TemporaryDirectory(dir=site.directory) as folder:
        file = Path(folder, Path(CONFIGS[service]).name)
        if service == "meta":
            write(file, configs.dump(settings(site, host, service) | {
                "meta.dir": folder, "meta.https-ca-certificate": f"{site.directory}/authority.pem",
                "meta.https-certificate": f"{site.directory}/{host}/host.crt",
                "meta.https-private-key": f"{site.directory}/{host}/host.key"}))
            done = attempt("influxd-ctl", "check-config", file)
        else:
            write(file, configs.dump(settings(site, host, service)))
            done = attempt(site.program, "config", "-config", file)
    if done.returncode != 0:
        raise Failure(f"{host}: the configuration is not valid; check {variable}:",
                      *(done.stdout + done.stderr).replace(folder + "/", "").splitlines())
    if service == "data":  # A data node ignores unknown keys, but does not print quite all known ones.
        for key in sorted(chosen.keys() - configs.parse(done.stdout, "the output of influxd config").keys()):
            yield f"{variable} has {key}, which `influxd config` does not list; check its spelling"

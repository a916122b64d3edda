# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Unit tests of the alert rules, run by promtool.

Each case changes some series of a healthy cluster and lists every alert that fires, so it also shows that all other
rules stay silent. A second, healthy cluster and a foreign job that is down are always present.
"""
import collections
import os
import subprocess
import tempfile
import unittest

import yaml

import shipped

#: Samples are 30 s apart. A fault begins after 5 minutes, and the series end after 30.
STEP, BEFORE, AFTER = "30s", 10, 50
A, B, C = SERVERS = ("a:8091", "b:8091", "c:8091")
BALANCER, FLOATING = "lb:8086", "192.0.2.10:8086"
NODES_IN = ("haproxy_backend_active_servers", BALANCER, 'proxy="data"')
KEEPALIVED_CALLS = ("haproxy_frontend_connections_total", BALANCER, 'proxy="data-monitor"')
NODE = 'id="4",address="d:8088"'
LEADER = 'role="leader"'
INCOMPLETE = 'result="incomplete"'
VERDICT = "almanac_cluster_verdict"
FAILED_WRITES, HANDOFF = "almanac_data_node_failed_writes_per_second", "almanac_data_node_handoff_bytes"
NODE_BYTES, SERIES = "almanac_data_node_bytes", "almanac_database_series"
MAINTENANCE, NODE_CERTIFICATE = "almanac_data_node_maintenance", "almanac_data_node_certificate_expiry_time_seconds"
RESTARTS = "almanac_data_node_restarts_total"
GATEWAY = "almanac_data_node_gateway"
DATABASE = "database=\"it's\""
DAY = 86400
LAST_BACKUP = "almanac_last_complete_backup_timestamp_seconds"

Alert = collections.namedtuple("Alert", "name labels summary command")
#: No alert fires until `quiet` minutes after the fault began; `alerts` fire a minute later.
#: Without `quiet`, for alerts with different delays, they are checked after 10 minutes.
Case = collections.namedtuple("Case", "changes quiet alerts")


def always(value):
    return f"{value}+0x{BEFORE + AFTER}"


def turns(old, new):
    return f"{old}+0x{BEFORE - 1} " + ("stale" if new is None else f"{new}+0x{AFTER}")


def peer(address):
    return f'address="{address}"'


def syncs(server, fast, slow):
    """A histogram that gains `fast` writes below 250 ms and `slow` writes above it with each sample."""
    return {("almanac_log_sync_seconds_bucket", server, f'le="{bound}"'): f"0+{count}x{BEFORE + AFTER}"
            for bound, count in (("0.25", fast), ("0.5", fast + slow), ("+Inf", fast + slow))}


def healthy():
    """The constant series of a cluster that A leads: (metric, server, further labels) -> value."""
    values = {}
    for server in SERVERS:
        for metric, labels, value in (
                ("up", "", 1), ("almanac_build_info", "", 1), ("almanac_raft_has_leader", "", 1),
                ("almanac_raft_role", LEADER, int(server == A)), ("almanac_raft_term", "", 2),
                ("almanac_raft_disk_stalled", "", 0), ("almanac_data_node_up", NODE, 1),
                ("almanac_data_node_hung", NODE, 0), (NODE_BYTES, NODE, 10**9),
                (MAINTENANCE, NODE, 0), (GATEWAY, NODE, 1), (RESTARTS, NODE, 0), (NODE_CERTIFICATE, NODE, 90 * DAY),
                ("almanac_data_node_capacity_bytes", NODE, 10**10), (GATEWAY + "_silent", NODE, 0),
                ("almanac_shards", 'health="healthy"', 9), ("almanac_shards", 'health="under-replicated"', 0),
                ("almanac_shards", 'health="unavailable"', 0), ("almanac_shards", 'health="ownerless"', 0),
                ("almanac_shards_compared", 'result="verified"', 9), ("almanac_shards_compared", INCOMPLETE, 0),
                (LAST_BACKUP, "", 1), ("almanac_start_time_seconds", "", 1),
                ("almanac_job_stalled_seconds", "", 0), ("almanac_certificate_expiry_time_seconds", "", 90 * DAY)):
            values[metric, server, labels] = value
    for server in (B, C):
        values["almanac_raft_peer_active", A, peer(server)] = 1
        values["almanac_raft_peer_lag_entries", A, peer(server)] = 0
    values[VERDICT, A, ""] = values[FAILED_WRITES, A, NODE] = values[HANDOFF, A, NODE] = 0
    values[SERIES, A, DATABASE] = 6000
    values["almanac_servers_down_for_maintenance", A, ""] = 0
    return values


HEALTHY = healthy()


def fault(metric, value, servers=SERVERS, labels=""):
    return {(metric, server, labels): turns(HEALTHY[metric, server, labels], value) for server in servers}


def down(*servers):
    return {key: turns(value, 0 if key[0] == "up" else None) for key, value in HEALTHY.items() if key[1] in servers}


def shards(health, count, servers=SERVERS):
    return fault("almanac_shards", count, servers, f'health="{health}"')


def blip(metric, samples, labels=""):
    """Every server reports 0 for some samples."""
    return {(metric, server, labels): f"1+0x{BEFORE} {'0 ' * samples}1+0x{AFTER}" for server in SERVERS}


def elections(count):
    return {("almanac_raft_term", server, ""): f"2+0x{BEFORE - 1} 3+1x{count - 1} {2 + count}+0x{AFTER}"
            for server in SERVERS}


def server_down(server):
    return Alert("AlmanacServerDown", {"instance": server}, f"Meta server {server} cannot be scraped",
                 "influxd-ctl raft")


def expiring(text):
    return Alert("AlmanacCertificateExpiring", {}, "A certificate " + text, "systemctl reload influxd-meta")


def node_expiring(text):
    return Alert("AlmanacDataNodeCertificateExpiring", {"id": "4", "address": "d:8088"},
                 "The certificate of data node d:8088 " + text, "influxd-ctl status")


def unavailable(count):
    return Alert("AlmanacShardsUnavailable", {}, f"Shards without any replica in almanac: {count}",
                 "influxd-ctl show-shards -m")


def of_node(name, text, command="influxd-ctl status"):
    return Alert(name, {"id": "4", "address": "d:8088"}, "Data node d:8088 " + text, command)


WRITES_FAIL = of_node("AlmanacWritesFailing", "fails 0.03 writes per second")
NO_LEADER = Alert("AlmanacNoLeader", {}, "No reachable meta server of almanac knows a leader", "influxd-ctl health")
UNREACHABLE = Alert("AlmanacMemberUnreachable", {"address": C}, f"The leader cannot reach meta server {C}",
                    "influxd-ctl raft")
NODE_DOWN = Alert("AlmanacDataNodeDown", {"id": "4", "address": "d:8088"}, "Data node d:8088 is down",
                  "influxd-ctl show -v")
NO_BACKUP = Alert("AlmanacBackupMissing", {}, "almanac has had no complete backup for over 26 hours",
                  "influxd-ctl events -since 48h")
LEADERLESS = fault("almanac_raft_has_leader", 0) | fault("almanac_raft_role", 0, [A], LEADER)
C_LAGS = fault("almanac_raft_peer_lag_entries", 101, [A], peer(C))
C_IS_SILENT = C_LAGS | fault("almanac_raft_peer_active", 0, [A], peer(C))
BALANCER_DOWN = {("up", BALANCER, ""): turns(1, 0), NODES_IN: turns(2, None),
                 KEEPALIVED_CALLS: f"0+30x{BEFORE - 1} stale"}
NODE_FAILS = fault("almanac_data_node_up", 0, labels=NODE)
NODE_GROWS = {(NODE_BYTES, server, NODE): f"{10**9}+0x{BEFORE - 1} {2 * 10**9}+{10**7}x{AFTER}" for server in SERVERS}
B_TAKES_OVER = {("almanac_raft_role", server, LEADER): f"{int(server == A)}+0x{BEFORE + 1} {int(server == B)}+0x{AFTER}"
                for server in (A, B)}

FIRING = {
    "critical": Case(fault(VERDICT, 2, [A]), 1, [Alert(
        "AlmanacClusterCritical", {}, "The status of almanac is critical", "influxd-ctl status")]),
    "warning": Case(fault(VERDICT, 1, [A]), 14, [Alert(
        "AlmanacClusterWarning", {}, "The status of almanac has warnings", "influxd-ctl status")]),
    "incomplete replicas": Case(fault("almanac_shards_compared", 3, labels=INCOMPLETE), 4, [Alert(
        "AlmanacReplicasDiffer", {"result": "incomplete"}, "Shards of almanac with the finding incomplete: 3",
        "influxd-ctl show-shards -m")]),
    "no leader": Case(LEADERLESS, 0, [NO_LEADER]),
    "no quorum": Case(LEADERLESS | down(A, B), None, [NO_LEADER, server_down(A), server_down(B)]),
    "all servers down": Case(down(*SERVERS), None, [NO_LEADER, *map(server_down, SERVERS)]),
    "never scraped": Case({key: always(0) if key[0] == "up" else "_" for key in HEALTHY}, None,
                          [NO_LEADER, *map(server_down, SERVERS)]),
    "follower down": Case(down(C) | C_IS_SILENT, 1, [server_down(C)]),
    "load balancer down": Case(BALANCER_DOWN, 1, [Alert(
        "AlmanacLoadBalancerDown", {"job": "haproxy-almanac", "instance": BALANCER},
        f"Load balancer {BALANCER} cannot be scraped", "systemctl status haproxy")]),
    "load balancer without nodes": Case({NODES_IN: turns(2, 0)}, 1, [Alert(
        "AlmanacLoadBalancerWithoutNodes", {"job": "haproxy-almanac", "instance": BALANCER},
        f"Load balancer {BALANCER} has no data node", "influxd-ctl status")]),
    "stopped keepalived": Case({KEEPALIVED_CALLS: f"0+30x{BEFORE - 1} 300+0x{AFTER}"}, 2, [Alert(
        "AlmanacKeepalivedStopped", {"job": "haproxy-almanac", "instance": BALANCER},
        f"keepalived does not run on load balancer {BALANCER}", "systemctl status almanac-keepalived")]),
    "floating address down": Case({("up", FLOATING, ""): turns(1, 0)}, 0, [Alert(
        "AlmanacFloatingAddressDown", {"job": "floating-almanac", "instance": FLOATING},
        f"No load balancer serves the floating address {FLOATING}", "systemctl status haproxy almanac-keepalived")]),
    "all servers gone from service discovery": Case(down(*SERVERS) | fault("up", None), 4, [Alert(
        "AlmanacTargetsMissing", {}, "Prometheus has no meta server to scrape in almanac",
        "promtool check config /etc/prometheus/prometheus.yml")]),
    "only the scrape of the leader fails": Case(down(A), 1, [server_down(A)]),
    "isolated follower with outdated reports": Case(
        C_IS_SILENT | fault("almanac_raft_has_leader", 0, [C]) | fault("almanac_data_node_up", 0, [C], NODE)
        | {(VERDICT, C, ""): always(2)}
        | shards("unavailable", 9, [C]) | fault("almanac_job_stalled_seconds", 9000, [C]), 1, [UNREACHABLE]),
    "follower gone from service discovery": Case(down(C) | fault("up", None, [C]) | C_IS_SILENT, 1, [UNREACHABLE]),
    "lagging member": Case(C_LAGS, 4, [Alert(
        "AlmanacMemberLagging", {"address": C}, f"Meta server {C} is 101 log entries behind the leader",
        "influxd-ctl raft")]),
    "six elections": Case(elections(6), 3,
                          [Alert("AlmanacFrequentElections", {}, "almanac held at least 6 elections in 15 minutes",
                                 "influxd-ctl raft")]),
    "slow disk": Case(syncs(B, 98, 2), 5,
                      [Alert("AlmanacSlowDisk", {"instance": B}, f"The disk of meta server {B} is slow",
                             f"influxd-ctl -bind {B} health")]),
    "full disk": Case(fault("almanac_raft_disk_stalled", 1, [B]), 0,
                      [Alert("AlmanacDiskStalled", {"instance": B}, f"The disk of meta server {B} is full or hangs",
                             f"influxd-ctl -bind {B} health")]),
    "data node down": Case(NODE_FAILS, 1, [NODE_DOWN]),
    "data node down through a change of leader": Case(NODE_FAILS | B_TAKES_OVER, 1, [NODE_DOWN]),
    "data node down for the leader alone": Case(fault("almanac_data_node_up", 0, [A], NODE), 1, [NODE_DOWN]),
    "data node down after its maintenance has expired": Case(
        {(metric, server, NODE): values for server in SERVERS
         for metric, values in (("almanac_data_node_up", always(0)), (MAINTENANCE, turns(1, 0)))}, 1, [NODE_DOWN]),
    "data node down, and in maintenance only for a follower": Case(
        NODE_FAILS | fault(MAINTENANCE, 1, [C], NODE), 1, [NODE_DOWN]),
    "data node's certificate expiring": Case(fault(NODE_CERTIFICATE, 13 * DAY + 600, labels=NODE), 4,
                                             [node_expiring("expires in 13d 0h 0m 0s")]),
    "data node's certificate expired": Case(fault(NODE_CERTIFICATE, 1, labels=NODE), 4, [node_expiring("has expired")]),
    "certificate that only the leader sees": Case(fault(NODE_CERTIFICATE, 1, [A], NODE), 4,
                                                  [node_expiring("has expired")]),
    "lost gateway": Case(fault(GATEWAY, 0, labels=NODE), 4, [of_node("AlmanacGatewayLost", "has lost its gateway")]),
    "silent gateway": Case(fault(GATEWAY + "_silent", 1, [A], NODE), 4, [
        of_node("AlmanacGatewaySilent", "has a gateway that does not reach the leader")]),
    "crash loop": Case(fault(RESTARTS, 3, [A], NODE), 0, [
        of_node("AlmanacDataNodeRestarting", "keeps restarting", "influxd-ctl events -action data-node -since 1h")]),
    "two restarts that every server has counted": Case(fault(RESTARTS, 2, labels=NODE), 4, []),
    "restarted gateway": Case(blip(GATEWAY, 3, NODE), 4, []),
    "node that never had a gateway": Case({(GATEWAY, server, NODE): always(0) for server in SERVERS}, 9, []),
    "hung data node": Case(fault("almanac_data_node_hung", 1, labels=NODE), 0,
                           [of_node("AlmanacDataNodeHung", "hangs")]),
    "failing writes": Case(fault(FAILED_WRITES, 0.03, [A], NODE), 2, [WRITES_FAIL]),
    "failing writes through a change of leader": Case(B_TAKES_OVER | {
        (FAILED_WRITES, A, NODE): f"0+0x{BEFORE - 1} 0.03 0.03 stale",
        (FAILED_WRITES, B, NODE): f"_x{BEFORE + 4} 0.03+0x{AFTER}"}, 2, [WRITES_FAIL]),
    "handoff backlog": Case(fault(HANDOFF, 3 << 20, [A], NODE), 14,
                            [of_node("AlmanacHandoffBacklog", "has 3MiB of undelivered handoff")]),
    "filling data node": Case(NODE_GROWS, 14, [Alert(
        "AlmanacDataNodeFilling", {"id": "4", "address": "d:8088"},
        "Data node d:8088 will reach its capacity within three days", "influxd-ctl usage")]),
    "doubled series": Case(fault(SERIES, 12000, [A], DATABASE), 1, [Alert(
        "AlmanacSeriesDoubled", {"database": "it's"}, "The series of database it's have doubled within an hour, to 12k",
        "influxd-ctl usage -flush -db 'it'\\''s'")]),
    "faults without a leader": Case(LEADERLESS | NODE_FAILS | shards("unavailable", 2), None,
                                    [NO_LEADER, NODE_DOWN, unavailable(2)]),
    "under-replicated shards": Case(shards("under-replicated", 2000000), 9, [Alert(
        "AlmanacShardsUnderReplicated", {"health": "under-replicated"},
        "Under-replicated shards in almanac: 2000000", "influxd-ctl heal -dry-run")]),
    "unavailable and ownerless shards": Case(shards("unavailable", 2) | shards("ownerless", 1), 1, [unavailable(3)]),
    "stuck job": Case(fault("almanac_job_stalled_seconds", 3601), 4,
                      [Alert("AlmanacJobStuck", {}, "A shard job of almanac has made no progress for over an hour",
                             "influxd-ctl jobs")]),
    "old backup": Case(fault(LAST_BACKUP, -2 * DAY), 4, [NO_BACKUP]),
    "never a backup": Case(fault(LAST_BACKUP, 0) | fault("almanac_start_time_seconds", -2 * DAY, [A]), 4, [NO_BACKUP]),
    "shared certificate expiring": Case(fault("almanac_certificate_expiry_time_seconds", 13 * DAY + 600), 4,
                                        [expiring(f"expires in 13d 0h 0m 0s; renew it on {A} {B} {C}")]),
    "one certificate expired": Case(fault("almanac_certificate_expiry_time_seconds", 1, [B]), 4,
                                    [expiring(f"has expired; renew it on {B}")]),
}

SILENT = {
    "healthy": {},
    "no TLS": {("almanac_certificate_expiry_time_seconds", server, ""): "_" for server in SERVERS},
    "no floating address": {KEEPALIVED_CALLS: "_", ("up", FLOATING, ""): "_"},
    "one election": blip("almanac_raft_has_leader", 1),
    "rolling restart": elections(3)
    | {("up", server, ""): f"1+0x{BEFORE + 3 * n} 0 0 1+0x{AFTER}" for n, server in enumerate(SERVERS)},
    "server down in maintenance": down(C) | fault("almanac_servers_down_for_maintenance", 1, [A]),
    "data node restart": blip("almanac_data_node_up", 3, NODE),
    "data node down in maintenance": NODE_FAILS | fault(MAINTENANCE, 1, labels=NODE),
    "only a follower has a data node's old certificate": fault(NODE_CERTIFICATE, 1, [C], NODE),
    "one sample with failed writes": {(FAILED_WRITES, A, NODE): f"0+0x{BEFORE} 5 0+0x{AFTER}"},
    "failed writes that end with a change of leader": {(FAILED_WRITES, A, NODE): f"0+0x{BEFORE} 5 stale",
                                                       (FAILED_WRITES, B, NODE): f"_x{BEFORE + 3} 0+0x{AFTER}"},
    "handoff that is delivered after ten minutes": {(HANDOFF, A, NODE): f"0+0x{BEFORE} 9000000+0x20 0+0x{AFTER}"},
    "only a follower finds a node hung": fault("almanac_data_node_hung", 1, [C], NODE),
    "statistics are off": {(FAILED_WRITES, A, NODE): "_", (HANDOFF, A, NODE): "_"},
    "a node grows by a rebalance": NODE_GROWS | {("almanac_job_uploaded_bytes_total", A, ""): turns(0, 10**9)},
    "a node grows slowly": {(NODE_BYTES, server, NODE): f"{10**9}+{10**6}x{BEFORE + AFTER}" for server in SERVERS},
    "series that do not quite double": fault(SERIES, 11999, [A], DATABASE),
    "few series that multiply": {(SERIES, A, DATABASE): turns(10, 10000)},
    "new cluster without a backup": fault(LAST_BACKUP, 0),
    "old servers with a recent backup": fault("almanac_start_time_seconds", -9 * DAY),
    "idle disk": syncs(B, 0, 0),
    "a follower lists a removed node": {("almanac_data_node_up", C, 'id="5",address="e:8088"'): always(0)},
    "just within every limit": syncs(B, 995, 5) | fault("almanac_raft_peer_lag_entries", 100, [A], peer(C))
    | fault("almanac_job_stalled_seconds", 3600) | fault("almanac_certificate_expiry_time_seconds", 14 * DAY + 3600)
    | fault(NODE_CERTIFICATE, 14 * DAY + 3600, labels=NODE),
}


def series(changes, job="almanac"):
    values = {key: always(value) for key, value in HEALTHY.items()}
    for server in SERVERS:
        values |= syncs(server, 100, 0)
    values |= {("up", BALANCER, ""): always(1), ("up", FLOATING, ""): always(1), NODES_IN: always(2),
               KEEPALIVED_CALLS: f"0+30x{BEFORE + AFTER}"}
    jobs = dict.fromkeys(SERVERS, job) | {BALANCER: f"haproxy-{job}", FLOATING: f"floating-{job}"}
    return [{"series": f'{metric}{{job="{jobs[server]}",instance="{server}",{labels}}}', "values": text}
            for (metric, server, labels), text in (values | changes).items()]


def group(name, changes, expected):
    """One promtool test. `expected` maps minutes since the start to all alerts that fire then."""
    checks = [{"eval_time": f"{minute}m", "alertname": rule["alert"], "exp_alerts": [
        {"exp_labels": {"job": "almanac", **rule["labels"], **alert.labels},
         "exp_annotations": {**rule["annotations"], "summary": alert.summary, "command": alert.command}}
        for alert in alerts if alert.name == rule["alert"]]}
        for minute, alerts in expected.items() for rule in shipped.alerts()]
    others = series({}, "almanac-other") + [{"series": 'up{job="web",instance="w:80"}', "values": always(0)}]
    names = "|".join({alert.name for alerts in expected.values() for alert in alerts})
    no_other_ever = {"expr": f'count_over_time(ALERTS{{alertstate="firing",alertname!~"{names}"}}[1h])',
                     "eval_time": "30m", "exp_samples": []}
    return {"name": name, "interval": STEP, "input_series": series(changes) + others, "alert_rule_test": checks,
            "promql_expr_test": [no_other_ever]}


class Rules(unittest.TestCase):
    def promtool(self, *words):
        done = subprocess.run(["promtool", *words], capture_output=True, text=True, timeout=800)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def run_groups(self, groups, step=STEP):
        with tempfile.TemporaryDirectory() as directory:
            path = os.path.join(directory, "tests.yml")
            with open(path, "w", encoding="utf-8") as file:
                yaml.safe_dump({"rule_files": [shipped.RULES], "evaluation_interval": step, "tests": groups}, file)
            self.promtool("test", "rules", path)

    def test_the_file_is_valid(self):
        self.promtool("check", "rules", "--lint-fatal", shipped.RULES)

    def test_each_fault_raises_exactly_its_alerts_after_their_delay(self):
        self.run_groups([
            group(name, changes, {15: alerts} if quiet is None else {5 + quiet: [], 6 + quiet: alerts})
            for name, (changes, quiet, alerts) in FIRING.items()])

    def test_normal_operation_raises_none(self):
        self.run_groups([group(name, changes, {}) for name, changes in SILENT.items()])

    def test_a_disk_that_fills_steadily_is_announced_a_day_ahead(self):
        def disk(free_at, hours, firing_hours):
            values = " ".join(str(max(free_at(step / 4), 0)) for step in range(4 * hours + 1))
            alerts = 'count(count_over_time(ALERTS{alertname="AlmanacDiskFilling",alertstate="firing"}[30d]))'
            return {"interval": "15m", "input_series": [{
                "series": 'almanac_disk_free_bytes{job="almanac",address="d:8088",directories="data"}',
                "values": values}], "promql_expr_test": [
                    {"expr": alerts, "eval_time": f"{hour}h", "exp_samples": [{"labels": "{}", "value": 1}] * fires}
                    for hour, fires in firing_hours.items()]}
        self.run_groups([
            disk(lambda hour: 1000 - 10 * hour, 100, {66: False, 76: True}),
            # A compaction of 45 minutes, a copy that arrives, and expiries once a day.
            disk(lambda hour: 100 if 10 <= hour < 10.75 else 1000, 24, {24: False}),
            disk(lambda hour: 100 if hour >= 10 else 1000, 24, {24: False}),
            disk(lambda hour: 50 if hour < 4 else 300 - 10 * (hour % 24), 72, {72: False})], "15m")

    def test_a_job_with_another_name_is_covered(self):
        self.run_groups([{"interval": STEP, "input_series": series(down(*SERVERS), "meta"), "promql_expr_test": [{
            "expr": 'count by (alertname) (ALERTS{alertstate="firing"})', "eval_time": "30m",
            "exp_samples": [{"labels": '{alertname="AlmanacNoLeader"}', "value": 1},
                            {"labels": '{alertname="AlmanacServerDown"}', "value": 3}]}]}])

    def test_a_prometheus_that_never_had_a_server_says_so(self):
        self.run_groups([{"interval": STEP, "input_series": [], "promql_expr_test": [{
            "expr": 'count by (alertname) (ALERTS{alertstate="firing"})', "eval_time": "6m",
            "exp_samples": [{"labels": '{alertname="AlmanacTargetsMissing"}', "value": 1}]}]}])

    def test_every_rule_has_a_case_and_is_in_the_manual(self):
        names = {rule["alert"] for rule in shipped.alerts()}
        self.assertEqual({alert.name for case in FIRING.values() for alert in case.alerts} | {"AlmanacDiskFilling"},
                         names)
        self.assertEqual([name for name in names if f"`{name}`" not in shipped.alert_reference()], [])


if __name__ == "__main__":
    shipped.require("promtool")
    unittest.main()

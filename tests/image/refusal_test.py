#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Data nodes stop waiting for a host that is off (`Cuts`), and that setting harms no other cluster (`Faults`)."""
import concurrent.futures
import contextlib
import os
import re
import subprocess
import sys
import time

import production_test
from nspawn import pc
from refusal_kit import (ADDRESSES, NAMES, SERIES, SETTING, Client, ThreeHosts, both_ports, fixed_rate, metrics, others,
                         refused, total)

#: What the manual promises, counted from the cut.
RECOVERY_SECONDS = 15


def report(text):
    print(text, file=sys.stderr, flush=True)


def summary(requests):
    faults = [each.fault for each in requests if each.fault]
    wrong = faults.count("wrong")
    return f"of {len(requests)} requests, {len(faults) - wrong} failed and {wrong} were wrong"


class Cuts(ThreeHosts):
    def wait_refused(self, name, expected):
        pc.wait_for(f"{name} refuses {expected}", lambda: refused(name) == expected == self.in_kernel(name), 60, 0.2)

    def dials_that_leave(self, name, target, unit):
        """Counts the unit's attempts to connect that pass the refusal, during ten queries or until there is one."""
        syn = f"ip daddr {ADDRESSES[target]} tcp flags syn"

        def count():
            rules = self.hosts[name].shell("nft list table inet test_output")
            return sum(map(int, re.findall(r"packets (\d+)", rules)))
        with self.firewall(name, "output", *(f"{syn} {match} counter" for match in self.sent_by(name, unit))):
            if unit != "influxdb":
                return pc.wait_for(f"{unit} calls {target}", count, 30, 0.2)
            self.assertTrue(all(Client(name).show() and Client(name).select() for _ in range(5)))
            return count()

    def cut_and_return(self, victim):
        """Returns the number of acknowledged writes."""
        role = "the leader" if victim == self.leader() else "a follower"
        with fixed_rate(others(victim)) as requests, concurrent.futures.ThreadPoolExecutor() as pool:
            pc.wait_for("the client runs", lambda: len(requests) > 16)
            with self.unplugged(victim):
                cut = time.monotonic()
                work = [pool.submit(Client(name).create) for name in others(victim)]
                work += [pool.submit(Client(name).write, "new", 1 + NAMES.index(victim)) for name in others(victim)]
                self.cut_power(victim)
                self.assertTrue(all(each.result(60) for each in work))
                recovery = time.monotonic() - cut
                pc.wait_for("the promised time is over", lambda: requests[-1].began > cut + RECOVERY_SECONDS, 30)
                for name in others(victim):
                    self.assertEqual(refused(name), both_ports(victim), self.journal(name))
                for name in others(victim):
                    self.assertEqual(self.dials_that_leave(name, victim, "influxdb"), 0)
                    self.assertGreater(self.dials_that_leave(name, victim, "influxd-meta"), 0)
                pc.wait_for("the client has run", lambda: requests[-1].began > cut + RECOVERY_SECONDS + 10, 30)
            back = time.monotonic()
            # Only the host's kernel answers so far, so the leader still names it.
            pc.wait_for("the refusals end", lambda: not any(map(refused, others(victim))), 30, 0.05)
            ended = time.monotonic() - back
            self.assertFalse(any(map(self.in_kernel, others(victim))))
            self.hosts[victim].power_on().wait_booted()
            self.wait_healthy()
        late = [each for each in requests if cut + RECOVERY_SECONDS < each.began < back]
        slowest = max(each.seconds for each in late if each.kind in ("show", "select"))
        report(f"{victim}, {role}: changes took {recovery:.1f} s, and later queries at most {slowest:.2f} s; "
               f"refusals ended {ended:.1f} s after the link's return; {summary(requests)}")
        with self.subTest(victim):
            self.assertLess(recovery, RECOVERY_SECONDS)
            self.assertEqual([each for each in late if each.fault], [])
        return sum(each.kind == "write" and not each.fault for each in requests)

    def test_each_host_in_turn_loses_its_power(self):
        writes = sum(map(self.cut_and_return, NAMES))
        for name in NAMES:
            pc.wait_for(f"{name} counts all points", lambda n=name: Client(n).count("load") >= writes * SERIES, 90, 1)
            self.assertEqual(Client(name).count("new"), 6 * SERIES)

    def test_a_healthy_cluster_has_no_probes_and_a_stopped_process_is_not_refused(self):
        before = total("probes_total"), total("address_refusals_total")
        with fixed_rate(NAMES) as requests:
            pc.wait_for("two verdicts have passed", lambda: len(requests) > 88, 30, 0.2)
        self.assertEqual((total("probes_total"), total("address_refusals_total")), before)
        Client("db1").query("DROP MEASUREMENT load")
        probes = metrics("db1")["probes_total"]
        self.hosts["db3"].shell("systemctl stop influxdb influxd-meta")
        pc.wait_for("several probes", lambda: metrics("db1")["probes_total"] >= probes + 6, 60, 0.5)
        self.hosts["db3"].shell("systemctl start influxd-meta influxdb")
        self.wait_healthy()
        self.assertEqual(total("address_refusals_total"), before[1])

    def test_a_refusal_follows_the_node_and_ends_without_its_witnesses(self):
        host, expected = self.hosts["db1"], both_ports("db3")
        with self.unplugged("db3"):
            self.wait_refused("db1", expected)
            self.assertRegex(self.journal("db1"), f"Refusing the node's connections.*{ADDRESSES['db3']}:8091")
            host.shell("systemctl restart influxdb; nft flush ruleset")
            pc.wait_for("the node is back", Client("db1").create, 60, 0.5)
            self.wait_refused("db1", expected)
            self.assertEqual(self.dials_that_leave("db1", "db3", "influxdb"), 0)
            kill = "systemctl kill --signal"
            for name, fault, remedy in (
                    ("db1", f"{kill} STOP influxd-gateway", f"{kill} CONT influxd-gateway"),
                    ("db1", f"{kill} STOP 'influxd-gateway-refusal@*'", f"{kill} KILL 'influxd-gateway-refusal@*'"),
                    ("db1", f"{kill} KILL influxd-gateway", "true"),
                    ("db1", f"systemctl stop {SETTING}", f"systemctl start {SETTING}"),
                    ("db2", "systemctl stop influxd-meta", "systemctl start influxd-meta")):
                self.hosts[name].shell(fault)
                pc.wait_for(f"the refusal ends after {fault}", lambda: not self.in_kernel("db1"), 20, 0.1)
                self.hosts[name].shell(remedy)
                self.wait_refused("db1", expected)

    def test_an_older_host_keeps_its_gateway_and_is_told_what_it_lacks(self):
        host = self.hosts["db1"]
        older = host.root / "usr/local/sbin/nft"
        older.write_text('#!/bin/bash\n[[ $* != *--file* ]] || exec < <(sed s/cgroupv2/unknown/)\n'
                         'exec /usr/sbin/nft "$@"\n')
        older.chmod(0o755)
        self.addCleanup(older.unlink)
        host.shell(f"systemctl stop influxd-gateway {SETTING}; systemctl start influxd-gateway")
        pc.wait_for("the log names the feature", lambda: "kernel module nft_socket" in self.journal("db1"), 30, 0.5)
        self.wait_healthy()
        host.shell(f"systemctl is-failed {SETTING}")


class Faults(ThreeHosts):
    def compare(self, fault, seconds, clients=lambda leader: NAMES):
        """Runs `fault(leader)` without and with the setting. Returns the number of refusals."""
        faults, before = {}, total("address_refusals_total")
        for verb in ("disable", "enable"):
            self.switch(verb)
            leader = self.leader()
            with fixed_rate(clients(leader)) as requests:
                time.sleep(2)
                with fault(leader):
                    time.sleep(seconds)
                time.sleep(5)
            self.wait_healthy()
            faults[verb] = [each for each in requests if each.fault]
            refusals = total("address_refusals_total") - before
            report(f"{self._testMethodName}, {verb}d: {summary(requests)}; {refusals} refusals")
        # Without a refusal, the runs differ only by chance: under packet loss, an occasional SHOW lacks rows in both.
        if refusals:
            self.assertLessEqual(len(faults["enable"]), len(faults["disable"]), faults)
        return refusals

    def test_busy_cores(self):
        @contextlib.contextmanager
        def busy(_):
            with contextlib.ExitStack() as stack:
                for _ in range(4 * len(os.sched_getaffinity(0))):
                    loop = subprocess.Popen(["timeout", "60", "sh", "-c", "while :; do :; done"])
                    stack.callback(stack.enter_context(loop).terminate)
                yield
        self.assertEqual(self.compare(busy, 15), 0)

    def test_ten_percent_packet_loss(self):
        @contextlib.contextmanager
        def lossy(_):
            with contextlib.ExitStack() as stack:
                for name in NAMES:
                    stack.enter_context(self.firewall(
                        name, "prerouting", "iif != lo ip saddr 10.99.0.0/29 numgen random mod 10 0 drop"))
                yield
        self.assertEqual(self.compare(lossy, 30), 0)

    def test_an_outage_of_five_seconds(self):
        self.compare(lambda leader: self.unplugged(others(leader)[0]), 5, lambda leader: others(others(leader)[0]))

    def test_a_one_way_partition(self):
        """Only the leader's host has both witnesses."""
        def deaf(leader):
            return self.firewall(others(leader)[0], "prerouting", f"ip saddr {ADDRESSES[leader]} drop")
        self.assertEqual(self.compare(deaf, 20), 2)

    def test_the_leaders_host_is_cut_off(self):
        self.assertGreaterEqual(self.compare(self.unplugged, 20, others), 4)

    def test_the_leader_alone_reaches_no_data_node(self):
        def blind(leader):
            matches = self.sent_by(leader, "influxd-meta")
            return self.firewall(leader, "output", *(f"tcp dport {{ 8086, 8088 }} {each} drop" for each in matches))
        probes = total("probes_total")
        self.assertEqual(self.compare(blind, 20), 0)
        self.assertGreater(total("probes_total"), probes)


if __name__ == "__main__":
    production_test.main()

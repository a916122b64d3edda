# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Three servers outlive one whose clock is ahead or whose disk is slow, and a common fault moves nothing."""
import contextlib
import dataclasses
import itertools
import os
import shutil
import ssl
import subprocess
import time
import unittest
from unittest import mock

import scenario
import access_kit
import certificate_kit
import failover_kit as kit
import status_kit
from scenario import DAY, START, pc
from wrong_clock_test import FAKETIME, clock_texts

SIX_MINUTES = 360
#: Longer than either rule needs to act, with the default gossip-frequency.
QUIET_SECONDS = 25


def set_clock(server, seconds_ahead):
    path = server.environment["FAKETIME_TIMESTAMP_FILE"]
    with open(path + ".new", "w", encoding="ascii") as file:
        file.write(f"{seconds_ahead:+d}\n")
    os.replace(path + ".new", path)


@contextlib.contextmanager
def slow_disks(servers, seconds):
    """Delays each write to the Raft log."""
    command = ["strace", "-f", "-qq", "-o", os.devnull, "-e", "trace=pwrite64",
               "-e", f"inject=pwrite64:delay_enter={int(seconds * 10**6)}"]
    with subprocess.Popen(command + [f"-p{server.process.pid}" for server in servers]) as tracer:
        try:
            yield
        finally:
            tracer.terminate()


class SickServer(unittest.TestCase):
    def begin(self, wrong_clocks=0):
        """Forms a cluster with TLS and authentication, whose first server leads."""
        self.cluster = cluster = scenario.Cluster(settings=access_kit.SETTINGS)
        certificate, key = certificate_kit.self_signed(cluster.root)
        for server in cluster.nodes:
            server.settings = {**server.settings, "https-enabled": True, "https-certificate": certificate,
                               "https-private-key": key, "https-ca-certificate": certificate, "data-use-tls": True}
        for server in cluster.nodes[:wrong_clocks]:
            server.environment |= {"LD_PRELOAD": FAKETIME[0], "FAKETIME_CACHE_DURATION": "1",
                                   "FAKETIME_TIMESTAMP_FILE": os.path.join(cluster.root, server.name + ".clock"),
                                   "FAKETIME_DONT_FAKE_MONOTONIC": "1", "INFLUXDB_META_IDLE_POLL_TIME": "0s"}
            set_clock(server, 0)
        self.enterContext(mock.patch.multiple(pc, TLS_CONTEXT=ssl.create_default_context(cafile=certificate),
                                              CTL_FLAGS=["-bind-tls", "-k"]))
        self.enterContext(access_kit.formed(cluster))
        cluster.join_data(2, dataclasses.replace(status_kit.DEFAULTS, meta_secret=access_kit.INTERNAL, meta_tls=True,
                                                 tcp_tls=(certificate, key)))
        kit.prepare(cluster)
        kit.lead_from(cluster, cluster.nodes[0])
        self.days = itertools.count()
        return cluster.nodes

    def new_group(self):
        self.cluster.data[0].write("db", f"m v=1 {START + next(self.days) * DAY}")

    def places(self):
        leader = self.cluster.leader()
        return leader.http, kit.order_at(leader)[0]

    def await_status(self, server, codes, step=lambda: None):
        def reached():
            step()
            if status_kit.codes(found := status_kit.status(self.cluster, server)) != codes:
                raise ValueError(found["reasons"])
            return found
        return pc.wait_for(f"the status has the reasons {codes}", reached, 60, 0.5)

    def await_recovery(self, sick):
        began, addresses = time.monotonic(), {server.http for server in sick}
        pc.wait_for("sound servers take over", lambda: not addresses & set(self.places()), 60, 0.3)
        for node in self.cluster.data:
            node.wait_up()
        kit.await_work(self.cluster.data, began, 60, "recovered")
        kit.await_queries(self.cluster.data, began, 60, "recovered")


@unittest.skipUnless(FAKETIME, "libfaketime is missing")
class WrongClock(SickServer):
    def test_a_leader_that_is_ahead_yields_and_is_named(self):
        sick, sound, _ = self.begin(wrong_clocks=1)
        set_clock(sick, SIX_MINUTES)
        self.await_recovery([sick])
        (text,) = clock_texts(self.await_status(sound, {"clock-offset"}))
        self.assertIn(sick.http, text)
        status, _, body = pc.request(sick.http, "GET", "/ready")
        self.assertEqual((status, b"clock-ahead" in body), (503, True))
        refused = self.cluster.ctl("status", bind=sick.http)
        self.assertEqual(refused.returncode, 3)
        self.assertRegex(refused.stdout, rf"the clock of server {sick.http} is \w+ ahead of this machine's")
        self.assertEqual(self.cluster.ctl("status", bind=f"{sick.http},{sound.http}").returncode, 1)

        places = self.places()
        set_clock(sick, 0)
        self.await_status(sick, set())
        pc.wait_for("the server is ready", lambda: pc.request(sick.http, "GET", "/ready")[0] == 200, 20, 0.3)
        self.assertEqual(self.places(), places)

    def test_it_passes_over_another_server_that_is_ahead(self):
        sick = self.begin(wrong_clocks=2)[:2]
        for server in reversed(sick):
            set_clock(server, SIX_MINUTES)
        self.await_recovery(sick)

    def test_a_tie_breaker_leads_only_while_the_other_clocks_are_ahead(self):
        *sick, far = self.begin(wrong_clocks=2)
        far.stop()
        far.settings["tie-breaker"] = True
        far.start()
        for server in reversed(sick):
            set_clock(server, SIX_MINUTES)
        self.await_recovery(sick)
        term = far.state()["raft_term"]
        with self.assertRaises(pc.ClusterError):
            pc.wait_for("another election", lambda: far.state()["raft_term"] != term, pc.Exactly(8), 0.5)
        set_clock(sick[1], 0)
        pc.wait_for("the sound server takes over", lambda: set(self.places()) == {sick[1].http}, 60, 0.3)
        self.assertIn("tie-breaker", self.cluster.ctl("status", "-v", bind=sick[1].http).stdout)
        self.assertNotIn("raft peer refused", sick[1].tail(10**8))

    def test_it_yields_to_servers_that_have_just_started_while_no_data_node_responds(self):
        sick, *others = self.begin(wrong_clocks=1)
        for process in self.cluster.data + others:
            process.kill()
        set_clock(sick, SIX_MINUTES)
        for server in others:
            server.settings = {**server.settings, "election-timeout": "10s"}  # The sick server wins the election.
            server.start(wait=False)
        pc.wait_for("the sick server yields", lambda: "Yielding leadership" in sick.tail(), 60, 0.3)
        for node in self.cluster.data:
            node.start(wait=False)
        self.await_recovery([sick])

    def test_nothing_moves_if_no_server_agrees_with_the_data_nodes(self):
        servers = self.begin(wrong_clocks=3)
        for server in reversed(servers):
            set_clock(server, SIX_MINUTES)
            time.sleep(2)
        for _ in range(QUIET_SECONDS):
            self.assertEqual(self.places(), (servers[0].http,) * 2)
            time.sleep(1)
        self.assertEqual([pc.request(server.http, "GET", "/ready")[0] for server in servers], [200] * 3)
        self.assertIn("the clock of server", self.cluster.ctl("status").stdout)


@unittest.skipUnless(shutil.which("strace"), "strace is missing")
class SlowDisk(SickServer):
    def test_the_data_nodes_leave_a_slow_first_server_and_it_is_named(self):
        slow, sound, _ = self.begin()
        with slow_disks([slow], 0.7):
            (reason,) = self.await_status(sound, {"disk-slow"}, self.new_group)["reasons"]
            self.assertIn(f"the disk of server {slow.http} is slow", reason["text"])
            kit.await_new_first(self.cluster, time.monotonic(), "slow disk")
        self.await_status(sound, set(), self.new_group)

    def test_nothing_moves_under_load_or_while_all_disks_are_slow(self):
        servers = self.begin()

        def work():
            end = time.monotonic() + QUIET_SECONDS
            while time.monotonic() < end:
                for _ in range(3):
                    self.new_group()
                self.assertEqual(self.places(), (servers[0].http,) * 2)
                self.assertNotIn("disk-slow", status_kit.codes(servers[0].get_json("/health")))
                time.sleep(0.2)
        with slow_disks(servers, 0.25):
            work()
        work()


if __name__ == "__main__":
    scenario.main()

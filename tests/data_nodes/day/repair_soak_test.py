# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The soak of gap_soak_test.py on hosts that lose their power, with TLS, a large shard, many databases, a query that
always fails and a delete every few seconds. The operator only starts hosts, restarts nodes and frees space.

ALMANAC_MEGABYTES sets the size of the shard, and ALMANAC_DATABASES their number.
"""
import contextlib
import dataclasses
import itertools
import os
import shutil
import threading
import time
from pathlib import Path

import disk_kit
import gap_kit
import gap_soak_test
import power_kit
from certificate_kit import self_signed
from gap_kit import SECOND
from power_kit import mounts
from scenario import data_node
from status_kit import codes, status, wait_status

MEGABYTES = int(os.environ.get("ALMANAC_MEGABYTES", "1000"))
DATABASES = [f"d{number}" for number in range(int(os.environ.get("ALMANAC_DATABASES", "200")))]


class RepairSoak(gap_soak_test.Soak):
    test_planned_reboots_start_no_repair = None

    def begin(self, nodes, servers):
        self.cluster = self.enterContext(power_kit.Cluster(mounts.Ext4, nodes, 4 * MEGABYTES + 2000))
        pair = self_signed(self.cluster.root, names=",".join(f"IP:{node.settings.host}" for node in self.cluster.data))
        for server, node in zip(self.cluster.nodes, self.cluster.data, strict=True):
            server.environment = {}
            server.settings |= {"https-ca-certificate": pair[0], "data-use-tls": True}
            # The index of each tsi1 shard maps many megabytes.
            node.settings = dataclasses.replace(node.settings, tcp_tls=pair, continuous_query_interval="1s",
                                                announce_interval="1s", index="inmem")
        self.cluster.form()
        for node in self.cluster.data:
            self.cluster.must("add-data", node.start().tcp)
        self.cluster.let_the_leader_see()
        first = self.cluster.data[0]
        for name in ("db", "failing", *DATABASES):
            first.query(f"CREATE DATABASE {name} WITH REPLICATION 2 SHARD DURATION 520w NAME rp")
            first.write(name, f"first v=0i {time.time_ns()}", consistency="all")
        gap_kit.write_bulk(first, MEGABYTES)
        first.query("CREATE CONTINUOUS QUERY broken ON failing BEGIN SELECT v INTO f FROM m GROUP BY time(5s) END")
        first.query("CREATE CONTINUOUS QUERY sums ON d0 BEGIN SELECT sum(v) INTO sums FROM m GROUP BY time(10s) END")
        self.corrected_at = (time.time_ns() // (10 * SECOND) - 30) * 10 * SECOND
        first.write("d0", [f"m v=1i {self.corrected_at}", f"sums sum=77i {self.corrected_at}"], consistency="all")
        self.acknowledged, self.deleted_until, self.jobs = dict.fromkeys(DATABASES, 0), 0, contextlib.ExitStack()
        self.enterContext(self.jobs)
        for job, pause in ((self.write_small, 0.1), (self.write_large, 1), (self.delete_old, 10)):
            self.jobs.enter_context(self.repeated(job, pause))
        (owners,) = self.cluster.shards("db").values()
        return sorted(self.cluster.data, key=lambda node: node not in owners)

    def tearDown(self):
        print(*(self.cluster.ctl(*words).stdout[:6000] for words in (["status", "-v"], ["jobs"])), sep="\n")
        for server in self.cluster.nodes:
            print(*[line for line in Path(server.log).read_text().splitlines() if "fill" in line][-30:], sep="\n")

    @contextlib.contextmanager
    def repeated(self, job, pause):
        def run():
            for number, node in enumerate(itertools.cycle(self.cluster.data)):
                if stop.wait(pause):
                    return
                with contextlib.suppress(OSError, data_node.RequestError):
                    job(node, number)
        stop, thread = threading.Event(), threading.Thread(target=run)
        thread.start()
        try:
            yield
        finally:
            stop.set()
            thread.join()

    def write_small(self, node, number):
        name = DATABASES[number % len(DATABASES)]
        node.write(name, f"kept v=1i {time.time_ns()}", timeout=2)
        self.acknowledged[name] += 1

    def write_large(self, node, _):
        """So that the large shard keeps flushing and compacting."""
        node.write("db", gap_kit.bulk_lines(time.time_ns(), 400), timeout=5)

    def delete_old(self, node, _):
        now = time.time_ns()
        node.write("d1", f"passing v=1i {now}", timeout=2)
        node.query(f"DELETE FROM passing WHERE time < {now - 20 * SECOND}", "d1", timeout=90)
        self.deleted_until = now - 20 * SECOND

    def cut(self, node):
        (host,) = (host for host in self.cluster.hosts if host.node is node)
        self.cluster.cut(host)
        self.write_and_delete()
        time.sleep(self.random.uniform(gap_kit.LEAD, 25))
        host.repair()
        self.cluster.boot(host)
        node.wait_up(120)

    def fill_disk(self, node):
        path = os.path.join(node.data_dir, "full")
        with open(path, "wb") as file:
            for step in (2**28, 2**20, 2**12):
                with contextlib.suppress(OSError):
                    while shutil.disk_usage(node.data_dir).free:
                        os.posix_fallocate(file.fileno(), os.path.getsize(path), step)
        time.sleep(self.random.uniform(10, 36))
        disk_kit.free(node)
        disk_kit.restart(node, lambda: time.sleep(gap_kit.LEAD))

    def check_the_end(self, nodes):
        self.jobs.close()
        wait_status(self.cluster, "only the failing query is left", lambda found: all(
            reason["code"] == "continuous-query-gap" and "broken" in reason["text"] for reason in found["reasons"]),
            600, 2)
        self.assertEqual(codes(status(self.cluster)), {"continuous-query-gap"})
        compared = self.cluster.ctl("entropy", "show", "-wait", "15m", timeout=900)
        self.assertIn("shards: no differences", compared.stdout)
        for node in nodes:
            self.assertEqual([name for name in DATABASES if node.count(name, "kept") < self.acknowledged[name]], [])
            self.assertEqual(node.query(f"SELECT v FROM passing WHERE time < {self.deleted_until}", "d1"), [])
            self.assertEqual(node.query(f"SELECT sum FROM sums WHERE time = {self.corrected_at}", "d0")[0]["sum"], 77)
        self.assertGreater(self.deleted_until, 0)


if __name__ == "__main__":
    power_kit.main()

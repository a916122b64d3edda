# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Backups in a real S3 server, under writes, kills, network faults and competing runs.

ALMANAC_BUCKET_KILLS limits the kills at a request to a random sample of that size.
"""
import collections
import contextlib
import itertools
import os
import pathlib
import queue
import random
import re
import signal
import sys
import tempfile
import threading
import time

import bucket_kit
import bucket_test
import scenario
from backup_kit import WITH_DOUBTS, metrics, owned_values
from bucket_kit import gateway, refusal, s3_server, url, write_noise
from scenario import DAY, START, data_node, shard_load

MEMORY_LIMIT = 256 * 10**6


def is_change(request):
    return request.method != "GET" and "almanac.lock" not in request.key


class RealServer(bucket_test.Commands):
    @classmethod
    def setUpClass(cls):
        cls.store = cls.enterClassContext(tempfile.TemporaryDirectory())
        cls.address, cls.secure = cls.enterClassContext(s3_server.seaweedfs(s3_server.seaweedfs_program(), cls.store))
        cls.backend = staticmethod(bucket_kit.forwarding(cls.address))

    def small_and_large_shard(self):
        node = self.one_node()
        node.write("db", metrics(days=2))
        write_noise(node, 8)
        return node

    def test_tls_needs_a_trusted_certificate_with_the_endpoints_name(self):
        self.small_and_large_shard()
        secure = {"AWS_ENDPOINT_URL": f"https://{self.secure}"}
        self.assertIn("certificate", self.tool("-k", "backup", url(self.prefix), status=1, **secure))
        secure["AWS_CA_BUNDLE"] = f"{self.store}/s3.crt"
        by_number = secure | {"AWS_ENDPOINT_URL": f"https://{self.secure.replace('localhost', '127.0.0.1')}"}
        self.assertIn("certificate", self.tool("backup", url(self.prefix), status=1, **by_number))
        self.tool("backup", url(self.prefix), **secure)
        self.assertEqual(self.restored_values(url(self.prefix), **secure), owned_values(self.cluster, "db"))

    def test_under_writes_each_backup_has_every_acknowledged_point(self):
        nodes = self.cluster.form().join_data(3, data_node.Settings(quick_handoff=True))
        self.cluster.create_database("db")
        with shard_load.Load(nodes, "db", late=2 * DAY, levels=("all",)) as load:
            for number in range(4):
                load.wait_for(200)
                acknowledged = set(load.acknowledged.copy())
                self.finish(self.start("backup", "-keep", "2", url(self.prefix)), 0, WITH_DOUBTS)
                saved = self.saved_values(self.prefix)
                self.assertEqual(acknowledged - shard_load.versions_in(saved).keys(), set(), number)
        self.assert_tidy(self.prefix, len(self.manifests(self.prefix)))
        self.assertEqual(self.restored_values(url(self.prefix)), saved)

    def test_a_kill_at_each_kind_of_request_leaves_whole_backups_and_is_cleaned_up(self):
        node = self.one_node()
        node.write("db", metrics())
        self.tool("backup", url("base"))
        base = {name: self.client.call("GET", f"base/{name}") for name in self.client.names("base")}
        old = owned_values(self.cluster, "db")
        write_noise(node, 6)
        node.write("db", f"m v=1 {START + DAY}")
        new, kinds = owned_values(self.cluster, "db"), {}

        def run(prefix, fatal):
            for name, content in base.items():
                self.client.call("PUT", f"{prefix}/{name}", body=content)
            self.client.call("POST", f"{prefix}/20200101T000000Z.s1.tar.gz", {"uploads": ""})
            started = queue.Queue()

            def kill(request, send):
                kinds[request.kind] = None
                response = None if (request.kind, "before") == fatal else send(request)
                if request.kind != fatal[0]:
                    return response
                started.get(timeout=30).kill()
                return None
            with gateway(self.backend, kill) as via:
                started.put(tool := self.start("backup", "-keep", "1", url(prefix), via=via))
                self.finish(tool, -signal.SIGKILL if fatal[0] else 0)

        run("whole", ("", ""))
        print(f"{len(kinds)} kinds: {', '.join(kinds)}")
        self.assertLessEqual({"PUT partNumber .tar.gz", "DELETE uploadId .tar.gz", "PUT .manifest.pruned",
                              "DELETE .tar.gz"}, kinds.keys())
        kills = list(itertools.product(kinds, ("before", "after")))
        for number, fatal in enumerate(random.sample(kills, int(os.environ.get("ALMANAC_BUCKET_KILLS", len(kills))))):
            with self.subTest(fatal):
                run(prefix := f"kill{number}", fatal)
                self.tool("backup", "-verify", url(prefix))
                self.assertTrue(self.restored_values(url(prefix)) in (old, new))
                # Another test waits for a lock to expire.
                for name in self.client.names(prefix):
                    if name.startswith("almanac.lock"):
                        self.client.call("DELETE", f"{prefix}/{name}")
                self.tool("backup", "-keep", "1", url(prefix))
                self.assert_tidy(prefix, 1)
                self.assertTrue(self.saved_values(prefix) == new)

    def test_each_request_survives_a_fault_in_its_first_attempt(self):
        def half(request, send):
            status, headers, body = send(request)
            return (status, headers | {"Content-Length": str(len(body))}, body[:len(body) // 2]) if body else None

        def late_error(request, send):
            return refusal(200, "InternalError") if request.method == "POST" else send(request)

        def flipped(request, send):
            request.body = bytes([request.body[0] ^ 1]) + request.body[1:] if request.method == "PUT" else request.body
            return send(request)

        node = self.small_and_large_shard()
        for name, fault in {"503": lambda *_: refusal(503, "SlowDown"), "unsent": lambda *_: None, "half": half,
                            "unanswered": lambda request, send: send(request) and None, "late": late_error,
                            "flipped": flipped}.items():
            attempts = collections.Counter()

            def alternate(request, send, fault=fault, attempts=attempts):
                attempts[identity := (request.method, request.target, request.headers.get("range"))] += 1
                return fault(request, send) if attempts[identity] % 2 else send(request)
            with self.subTest(name):
                node.write("db", [f'm v="{name}" {START + day * DAY}' for day in range(2)])
                self.tool("backup", "-keep", "1", url(self.prefix), fault=alternate)
                self.assertTrue(self.restored_values(url(self.prefix), fault=alternate) ==
                                owned_values(self.cluster, "db"))
                # This run aborts the upload whose beginning was sent twice.
                self.tool("backup", "-only-prune", "-keep", "1", url(self.prefix))
                self.assert_tidy(self.prefix, 1)

    def test_an_outage_fails_the_backup_and_the_next_one_resumes_it(self):
        node = self.one_node()
        for day in range(2):
            write_noise(node, 1 + 5 * day, START + day * DAY)

        def outage(request, send):
            if request.kind == "PUT .tar.gz":
                time.sleep(3)  # The journal is rewritten only after a pause.
            return refusal(503, "SlowDown") if "partNumber" in request.query else send(request)
        output = self.tool("backup", url(self.prefix), status=1, fault=outage, AWS_MAX_ATTEMPTS="3")
        self.assertRegex(output, r"cannot write s3://.*503 SlowDown.*3 attempts")
        self.assertEqual((self.manifests(self.prefix), self.client.uploads(self.prefix)), ([], []))
        self.assertIn("Copied 1 of 2", self.tool("backup", url(self.prefix)))
        self.assert_tidy(self.prefix, 1)

    def test_a_store_that_stalls_for_longer_than_the_lock_lasts_costs_no_write_and_no_backup(self):
        node, stalls = self.one_node(), []
        for number in range(2):
            write_noise(node, 12, START + 1000 * number)
            node.flush_shard(*self.cluster.shards("db"))
        values = owned_values(self.cluster, "db")

        def stall(request, send):
            # The node's stream waits meanwhile, because the second file exceeds the sockets' buffers.
            while request.query.get("partNumber") == "1" and len(stalls) < 14:
                stalls.append(time.sleep(5))
                node.write("db", f"m v=1 {START + len(stalls)}", timeout=20)
            return send(request)
        self.tool("backup", url(self.prefix), fault=stall)
        self.assertEqual(node.count("db", "m"), 14)
        self.assertTrue(values.items() <= self.saved_values(self.prefix).items())
        self.assert_tidy(self.prefix, 1)

    def test_a_backup_leaves_the_files_and_uploads_of_others_alone(self):
        self.one_node().write("db", metrics())
        others = [f"{self.prefix}/{name}" for name in ("inner/20200101T000000Z.s1.tar.gz", "video")]
        for key in others:
            self.client.call("PUT", key, body=b"x")
            self.client.call("POST", key, {"uploads": ""})
        for _ in range(2):
            self.tool("backup", "-full", "-keep", "1", url(self.prefix))
        self.assertEqual(sorted(self.client.uploads(self.prefix)), others)
        self.assertEqual([self.client.call("GET", key) for key in others], [b"x", b"x"])

    def test_simultaneous_backups_never_overlap(self):
        node, succeeded = self.one_node(), 0
        for number in range(8):
            node.write("db", [f"m v={number} {START + day * DAY}" for day in range(3)])
            writers = []
            with contextlib.ExitStack() as stack:
                tools = []
                for name in range(3):
                    def note(request, send, name=name, writers=writers):
                        writers.extend([name] * is_change(request))
                        return send(request)
                    tools.append(self.start("backup", "-full", "-keep", "1", url(self.prefix),
                                            via=stack.enter_context(gateway(self.backend, note))))
                for tool in tools:
                    output = self.finish(tool, 0, 1)
                    self.assertEqual(tool.returncode == 1, "another backup uses" in output, output)
            winners = [name for name, tool in enumerate(tools) if tool.returncode == 0]
            self.assertEqual(sorted(name for name, _ in itertools.groupby(writers)), winners)
            self.assertTrue(winners)
            succeeded += len(winners)
            self.assert_tidy(self.prefix, 1)
            self.assertEqual(self.saved_values(self.prefix), owned_values(self.cluster, "db"))
        print(f"{succeeded} of 24 simultaneous backups ran, one after another")

    def test_a_running_backup_keeps_its_lock_and_a_frozen_one_loses_it(self):
        self.small_and_large_shard()
        reached, released, later = threading.Event(), threading.Event(), []

        def hold(request, send):
            if released.is_set():
                later.append(request)
            elif "partNumber" in request.query:
                reached.set()
                released.wait(280)
            return send(request)
        with gateway(self.backend, hold) as via:
            self.addCleanup(released.set)
            first = self.start("backup", "-keep", "1", url(self.prefix), via=via)
            self.assertTrue(reached.wait(60))
            self.assertIn("another backup uses", self.tool("backup", url(self.prefix), status=1))
            first.send_signal(signal.SIGSTOP)
            self.assertIn("is locked; waiting", self.tool("backup", "-keep", "1", url(self.prefix)))
            released.set()
            first.send_signal(signal.SIGCONT)
            self.finish(first, 1)
        self.assertLessEqual({request.kind for request in later if is_change(request)}, {"DELETE uploadId .tar.gz"})
        self.assert_tidy(self.prefix, 1)
        self.assertTrue(self.restored_values(url(self.prefix)) == owned_values(self.cluster, "db"))

    def test_an_unchanged_cluster_costs_as_many_requests_with_ten_times_the_shards(self):
        node, counts = self.one_node(), []
        for begin, end in ((0, 10), (10, 100)):
            node.write("db", [f"m v=1 {START + day * DAY}" for day in range(begin, end)], timeout=240)
            self.tool("backup", "-keep", "1", url(self.prefix))
            counts.append(collections.Counter())

            def count(request, send):
                # The lock is renewed by the clock.
                counts[-1].update([request.kind] * ("almanac.lock" not in request.kind))
                return send(request)
            self.assertIn(f"Copied 0 of {end}", self.tool("backup", "-keep", "1", url(self.prefix), fault=count))
        print(f"an unchanged cluster, without the lock: {counts[0].total()} requests: {dict(counts[0])}")
        self.assertEqual(counts[0], counts[1])
        self.assertEqual([kind for kind in counts[0] if "tar.gz" in kind], [])

    def test_a_listing_of_several_pages_is_read_whole(self):
        self.one_node().write("db", metrics())
        self.tool("backup", url(self.prefix))
        for number in range(1001):
            self.client.call("PUT", f"{self.prefix}/0-{number}")
        self.assertIn("Copied 0 of 3", self.tool("backup", url(self.prefix)))

    def test_eight_streams_of_more_than_the_memory_limit_stay_below_it(self):
        program = pathlib.Path(self.cluster.bin_dir, "influxd-ctl").read_bytes()
        if b"__asan_init" in program or b"__tsan_init" in program:
            self.skipTest("a sanitizer needs memory of its own")
        nodes = self.cluster.form().spread().join_data(8)
        self.cluster.create_database("db", copies=1)
        write_noise(nodes[0], 280)
        for words in (["backup"], ["backup", "-verify"], ["restore", "-y", "-db", "db", "-newdb", "copy"]):
            tool, peak = self.start(*words, url(self.prefix)), 0
            while tool.poll() is None:
                status = pathlib.Path(f"/proc/{tool.pid}/status").read_text()
                peak = max([peak, *(1024 * int(size) for size in re.findall(r"VmHWM:\s+(\d+)", status))])
                time.sleep(0.01)
            self.finish(tool)
            print(f"{' '.join(words[:2])}: {peak / 1e6:.0f} MB")
            self.assertTrue(0 < peak < MEMORY_LIMIT, peak)
        sizes = [entry["fileBytes"] for entry in self.manifests(self.prefix)[0]["files"]]
        self.assertEqual(len(sizes), 8)
        self.assertGreater(sum(sizes), MEMORY_LIMIT)


if __name__ == "__main__":
    if not s3_server.seaweedfs_program():
        print(f"skipped: {s3_server.MISSING}")
        sys.exit(scenario.SKIPPED)
    bucket_kit.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Slow, cut and empty streams of real nodes, read through a node that owns nothing."""
import concurrent.futures
import csv
import signal
import socket
import struct
import sys
import time
import urllib.error
import urllib.request
from pathlib import Path

import scenario
import tls_kit
from job_kit import DATABASE
from scenario import START, data_node, pc

POINTS = 8000
#: An owner needs about a millisecond to match this against each value.
SLOW = "/(.*a){100}[bc]/"
TEXT = "a" * 300 + "b"
RANGE = f"time >= {START} AND time < {START + POINTS * 10**9}"
SLOW_COUNT = f"SELECT count(v) FROM m WHERE text =~ {SLOW} AND {RANGE} GROUP BY time(1s)"
#: An interrupted asker can close its connection twice, and then reports that instead of the cause.
INTERRUPTED = "interrupted|max-select-point|use of closed (network )?connection"
FLUX = {"http": {"flux-enabled": True}}


class Case(tls_kit.TlsCase):
    def begin(self, owners, asker_keys=None, uses_tls=False):
        if not scenario.REAL:
            self.skipTest("it needs --nodes real")
        self.form(data_node.Settings(), uses_tls=uses_tls)
        self.owners = self.cluster.join_data(owners, self.settings)
        self.asker = self.cluster.new_data(data_node.Settings(tcp_tls=self.settings.tcp_tls, extra=asker_keys or {}))
        self.asker.start(wait=False)
        pc.wait_for("the asker starts", lambda: self.asker.request("GET", "/ping")[0] == 204, 300, 0.5)
        self.cluster.must("add-data", self.asker.tcp)
        self.cluster.create_database(DATABASE, owners)
        self.cluster.must("placement", "together", "-db", DATABASE, "-on", ",".join(node.tcp for node in self.owners))
        self.asker.write(DATABASE, (f'm v={n},text="{TEXT}" {START + n * 10**9}' for n in range(POINTS)),
                         consistency="all")
        self.pool = self.enterContext(concurrent.futures.ThreadPoolExecutor())
        self.asker.asks_gateway = False  # Its gateway would forward the queries.

    def start_reading(self, read, *arguments, ticks=100):
        """Returns the future result and the owner that is read, once that has computed for `ticks` of 10 ms."""
        before = {node: cpu_ticks(node) for node in self.owners}
        result = self.pool.submit(read, *arguments)
        (owner,) = pc.wait_for("an owner computes", lambda: [
            node for node in self.owners if cpu_ticks(node) > before[node] + ticks], 120, 0.05)
        self.assertFalse(result.done())
        return result, owner

    def query(self, statement):
        return self.asker.query(statement, DATABASE, timeout=300)


def cpu_ticks(node):
    return int(Path(f"/proc/{node.process.pid}/stat").read_text().split()[13])


class Slow(Case):
    def test_a_killed_query_ends_long_before_the_owner_has_computed_it(self):
        for uses_tls in (False, True):
            self.begin(1, uses_tls=uses_tls)
            first = cpu_ticks(self.owners[0])
            self.assertEqual(len(self.query(SLOW_COUNT)), POINTS)
            whole = cpu_ticks(self.owners[0]) - first
            result, owner = self.start_reading(self.query, SLOW_COUNT)
            (number,) = [row["qid"] for row in self.query("SHOW QUERIES") if "count" in row["query"]]
            killed, began = cpu_ticks(owner), time.monotonic()
            self.query(f'KILL QUERY {number} ON "{self.asker.tcp}"')
            self.assertRaisesRegex(data_node.RequestError, INTERRUPTED, result.result)
            print(f"KILL QUERY took {time.monotonic() - began:.1f} s", file=sys.stderr)
            self.assertLess(cpu_ticks(owner) - killed, whole / 3)

    def test_the_limit_of_points_applies_as_on_a_bare_node(self):
        self.begin(1, {"coordinator": {"max-select-point": 100}})
        self.assertRaisesRegex(data_node.RequestError, INTERRUPTED, self.query, SLOW_COUNT)
        self.owners[0].restart_with_gateway(False)
        self.asker.kill()
        self.asker.start()
        self.assertRaisesRegex(data_node.RequestError, INTERRUPTED, self.query, SLOW_COUNT)

    def test_a_cut_median_fails_over_and_a_cut_count_fails(self):
        self.begin(2)
        result, owner = self.start_reading(self.query, f"SELECT median(v) FROM m WHERE text =~ {SLOW}")
        owner.kill()
        self.assertEqual(result.result()[0]["median"], (POINTS - 1) / 2)
        self.owners.remove(owner)
        result, owner = self.start_reading(self.query, SLOW_COUNT)
        owner.kill()
        self.assertRaisesRegex(data_node.RequestError, "connection reset", result.result)

    def test_a_frozen_owner_fails_the_handshake_so_the_other_is_read(self):
        self.begin(2, uses_tls=True)
        self.asker.kill()   # A pooled connection needs no handshake.
        self.owners[0].pause()
        self.asker.start()
        self.assertEqual({self.asker.count(DATABASE) for _ in range(12)}, {POINTS})


class Flux(Case):
    def count(self, condition, steps=""):
        """The count, or the text of an error."""
        script = (f'from(bucket: "{DATABASE}/rp") |> range(start: 2020-01-01T00:00:00Z) '
                  f'|> filter(fn: (r) => r._field == "text" and {condition}) {steps} |> count()')
        request = urllib.request.Request(f"http://{self.asker.gateway.to_http}/api/v2/query", script.encode(),
                                         {"Content-Type": "application/vnd.flux"})
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=300) as response:
                text = response.read().decode()
        except urllib.error.HTTPError as error:
            return error.read().decode()
        rows = csv.DictReader(line for line in text.splitlines() if line.startswith(","))
        return text if "error" in text else sum(int(row["_value"]) for row in rows)

    def test_a_count_is_full_or_an_error(self):
        began = time.monotonic()
        self.begin(2, FLUX)
        dropped = Path(self.asker.log).read_text().count("handler not registered")
        print(f"the starting node logged {dropped} probes", file=sys.stderr)
        with self.subTest("the probes of a starting node"):
            self.assertLess(dropped, 8 + (time.monotonic() - began) / 2)
        # Only the last value matches, so the owner sends its head and then nothing for seconds.
        self.asker.write(DATABASE, (f'late text="{TEXT if n == POINTS else TEXT[:-1]}" {START + n}'
                                    for n in range(POINTS + 1)), consistency="all")
        for steps in ("", "|> group()"):
            self.assertEqual([self.count(f'r._measurement == "{name}"', steps) for name in ("m", "absent")],
                             [POINTS, 0])
        first = sum(map(cpu_ticks, self.owners))
        self.assertEqual(self.count(f'r._measurement == "m" and r._value =~ {SLOW}'), POINTS)
        whole = sum(map(cpu_ticks, self.owners)) - first
        for name, steps, end in (("m", "", signal.SIGKILL), ("m", "|> group()", signal.SIGKILL),
                                 ("late", "", signal.SIGKILL), ("late", "", signal.SIGTERM)):
            result, owner = self.start_reading(self.count, f'r._measurement == "{name}" and r._value =~ {SLOW}', steps,
                                               ticks=whole // 2 if name == "m" else whole // 10)
            owner.process.send_signal(end)
            print(f"{name} {steps} {end.name}: {result.result()!r}", file=sys.stderr)
            with self.subTest(name=name, steps=steps, end=end):
                self.assertRegex(str(result.result()), f"^{POINTS}$|connection reset" if name == "m" else "^1$")
                self.assertGreater(owner.gateway.refusals("cut"), 0)
            owner.kill()
            owner.start()
            pc.wait_for("the owner is fit", lambda o=owner: not o.gateway.metrics()["shards_behind"] and pc.request(
                self.cluster.leader().http, "GET", f"/data-ready?node={o.tcp}")[0] == 200, 120, 0.5)


class Strings(Case):
    def request_for(self, statement):
        """Plays the owner, and returns the message in which the asker requests its iterator."""
        host, port = self.owners[0].tcp.split(":")
        requests = []

        def serve(connection):
            with connection, connection.makefile("rb") as stream:
                stream.read(1)
                while (kind := stream.read(1)) in (b"\x15", b"\x1b"):
                    message = stream.read(*struct.unpack(">Q", stream.read(8)))
                    if kind == b"\x15":
                        requests.append(message)
                        return
                    connection.sendall(struct.pack(">BQBB", 28, 2, 8, 3))
        with socket.create_server((host, int(port))) as listener:
            listener.settimeout(0.2)
            result = self.pool.submit(self.query, statement)
            while not result.done():
                try:
                    connection = listener.accept()[0]
                except TimeoutError:
                    continue
                connection.settimeout(5)
                self.pool.submit(serve, connection)
        return requests

    def test_an_empty_reply_keeps_its_type_although_difference_then_fails(self):
        """Both functions send the same request. Without the type, elapsed() silently loses the rows of m."""
        self.begin(1)
        self.asker.write(DATABASE, f'a,host=x text="t" {START}')
        elapsed, difference = (f"SELECT {name}(text) FROM {{}} WHERE host = ''" for name in ("elapsed", "difference"))
        self.assertEqual(len(self.query(elapsed.format("a, m"))), POINTS - 1)
        self.assertRaisesRegex(data_node.RequestError, "unsupported difference", self.query, difference.format("a"))
        self.assertEqual(self.query("SELECT difference(text::float) FROM a WHERE host = ''"), [])

        self.owners[0].restart_with_gateway(False)
        self.asker.kill()
        self.asker.start()
        self.assertEqual(len(self.query(elapsed.format("m"))), POINTS - 1)
        self.assertEqual([self.query(elapsed.format("a, m")), self.query(difference.format("a"))], [[], []])
        self.owners[0].kill()
        self.assertEqual(*(pc.wait_for("a request", lambda s=statement: self.request_for(s), 60)
                           for statement in (elapsed.format("a, m"), difference.format("a"))))


if __name__ == "__main__":
    scenario.main()

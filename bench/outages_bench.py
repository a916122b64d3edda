# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""What clients of the floating address see during a fault, on three hosts with systemd and real data nodes."""
import concurrent.futures
import contextlib
import http.client
import itertools
import json
import sys
import tempfile
import threading
import time
import urllib.parse
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "tests/image"))

import floating_address  # noqa: E402
import production_test  # type: ignore[import]  # noqa: E402
from refusal_kit import NAMES, Client, Request, ThreeHosts, network, others  # type: ignore[import]  # noqa: E402

import process_cluster as pc  # noqa: E402  # isort: skip

BALANCER = floating_address.ADDRESS
OUTAGE_SECONDS = 40
LEADERS_HOST_GOAL_SECONDS = 6.5
#: The shipped telegraf.conf has the first timeout.
WRITE_TIMEOUT, QUERY_TIMEOUT = 15, 30
#: A query must have each point that was acknowledged this long before it began.
FRESH_SECONDS = 0.5
#: The requests of two seconds.
SCHEDULE = ("write", "select") * 10 + ("create",)


class Clients:
    """Each kind of request returns whether its answer is complete, and raises an error if it fails."""

    def __init__(self, database: str) -> None:
        self.database, self.requests = database, list[Request]()
        self._acknowledged: dict[int, float] = {}
        self._numbers, self._start = itertools.count(), time.time_ns()

    def _post(self, host: str, path: str, body: str, timeout: float, **parameters: str) -> Any:
        target = f"{path}?{urllib.parse.urlencode({'db': self.database, **parameters})}"
        port = floating_address.PORT if host == BALANCER else 8086
        status, _, reply = pc.request(f"{host}:{port}", "POST", target, body, Client(host).headers, timeout)
        if status not in (200, 204) or b'"error"' in reply:
            raise ValueError(f"{status} {reply[:100]!r}")
        return reply and json.loads(reply)["results"][0]

    def write(self) -> bool:
        number = next(self._numbers)
        self._post(BALANCER, "/write", f"m v={number} {self._start + number}", WRITE_TIMEOUT, consistency="one")
        self._acknowledged[number] = time.monotonic()
        return True

    def missing(self, host: str, age: float) -> set[int]:
        due = {number for number, at in self._acknowledged.copy().items() if at <= time.monotonic() - age}
        result = self._post(host, "/query", "", QUERY_TIMEOUT, q="SELECT v FROM m")
        return due - {value for series in result.get("series", []) for _, value in series["values"]}

    def select(self) -> bool:
        return not self.missing(BALANCER, FRESH_SECONDS)

    def create(self) -> bool:
        self._post(BALANCER, "/query", "", QUERY_TIMEOUT, q=f"CREATE DATABASE {self.database}{next(self._numbers)}")
        return True

    def _send(self, request: Request) -> None:
        try:
            request.fault = "" if getattr(self, request.kind)() else "incomplete"
        except (OSError, http.client.HTTPException, ValueError) as error:
            request.fault = repr(error)
        request.seconds = time.monotonic() - request.began

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        """Requests start on schedule, however long the earlier ones take."""
        ending = threading.Event()

        def run() -> None:
            start, sent = time.monotonic(), []
            for kind in itertools.cycle(SCHEDULE):
                if ending.wait(start + 2 * len(self.requests) / len(SCHEDULE) - time.monotonic()):
                    break
                self.requests.append(Request(kind, BALANCER, time.monotonic()))
                sent.append(pool.submit(self._send, self.requests[-1]))
            for each in sent:
                each.result()
        with concurrent.futures.ThreadPoolExecutor(500) as pool:
            scheduler = pool.submit(run)
            try:
                yield
            finally:
                ending.set()
                scheduler.result()

    def report(self, began: float) -> None:
        for kind in dict.fromkeys(SCHEDULE):
            sent = [each for each in self.requests if each.kind == kind and each.began + each.seconds > began]
            print(f"  {kind}: {len(sent)} sent; the slowest success took "
                  f"{max((each.seconds for each in sent if not each.fault), default=0):.1f} s")
            for fault in sorted({each.fault for each in sent} - {""}):
                times = [each.began - began for each in sent if each.fault == fault]
                print(f"    {len(times)} between {min(times):.1f} and {max(times):.1f} s: {fault}")


class WithGateways(ThreeHosts):  # type: ignore[misc]
    HEALTH_CHECK = "/ready"

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        floating_address.set_up(cls.hosts, folder, cls.HEALTH_CHECK)

    def setUp(self) -> None:
        self.prepare_gateways()
        self.wait_ok()

    def prepare_gateways(self) -> None:
        self.switch("enable")

    def wait_ok(self) -> None:
        def is_ok() -> bool:
            done = self.hosts["db1"].attempt("influxd-ctl status")
            if done.returncode != 0:
                raise ValueError(done.stdout + done.stderr)
            return all(pc.request(self.leader() + ":8091", "GET", f"/data-ready?node={name}:8088")[0] == 200
                       for name in NAMES)
        pc.wait_for("the status is OK", is_ok, 400, 2)

    def cut_power(self, name: str) -> None:
        super().cut_power(name)
        network.run("nsenter", f"--net={self.hosts[name].namespace}", "ip", "address", "flush", "to", BALANCER)

    def lead_with_first_server(self) -> str:
        first = str(json.loads(pc.request("db1:8088", "GET", "/status")[2])["metaAddrs"][0].partition(":")[0])
        if first != self.leader():
            self.hosts["db1"].shell(f"influxd-ctl transfer-leader {first}:8091")
        return first

    def measure(self, name: str, fault: Callable[[str], object]) -> None:
        """The worst host suffers the fault: it leads, has a replica and the address, and the nodes ask it first."""
        victim = self.lead_with_first_server()
        Client("db1").query(f"CREATE DATABASE {name} WITH REPLICATION 2")
        self.hosts["db1"].shell(f"influxd-ctl placement together -db {name} -on {victim}:8088,{others(victim)[0]}:8088")
        floating_address.move_to(self.hosts, victim)
        clients = Clients(name)
        pc.wait_for("the load balancer serves", clients.write, 60, 0.5)
        with clients.running():
            time.sleep(15)
            self.wait_ok()
            began = time.monotonic()
            fault(victim)
            time.sleep(15)
            self.wait_ok()
            recovered = time.monotonic() - began
            time.sleep(5)
        lost = set().union(*(clients.missing(host, 0) for host in NAMES))
        print(f"\n{name}: OK within {recovered:.0f} s; {len(lost)} acknowledged points are missing")
        clients.report(began)
        sys.stdout.flush()
        self.assertEqual(lost, set())
        self.check_answers(clients.requests)

    def check_answers(self, requests: list[Request]) -> None:
        self.assertEqual([each for each in requests if each.fault == "incomplete"], [])

    def test_1_leader(self) -> None:
        self.measure("leader", lambda victim: self.hosts[victim].shell("systemctl kill -s KILL influxd-meta"))

    def test_2_node(self) -> None:
        self.measure("node", lambda victim: self.hosts[victim].shell("systemctl kill -s KILL influxdb"))

    def test_3_host(self) -> None:
        def cut(victim: str) -> None:
            with self.unplugged(victim):
                self.cut_power(victim)
                time.sleep(OUTAGE_SECONDS)
            self.hosts[victim].power_on().wait_booted()
        self.measure("host", cut)

    def test_4_disk(self) -> None:
        self.measure("disk", lambda victim: self.hosts[victim].shell(
            "systemctl kill -s KILL influxdb; systemctl stop influxdb; rm -r /var/lib/influxdb/{data,wal,hh}; "
            "systemctl start influxdb"))

    def test_5_quorum(self) -> None:
        def lose(victim: str) -> None:
            hosts = [self.hosts[name] for name in (victim, others(victim)[0])]
            for host in hosts:
                host.shell("systemctl kill -s KILL influxd-meta; systemctl stop influxd-meta")
            time.sleep(OUTAGE_SECONDS)
            for host in hosts:
                host.shell("systemctl --no-block start influxd-meta")
        self.measure("quorum", lose)

    def test_6_restart(self) -> None:
        self.measure("restart", lambda victim: self.hosts[victim].shell("systemctl restart influxdb"))

    def test_7_leaders_host_ten_times(self) -> None:
        """Each cut comes at another moment of the gateways' requests to the leader, which last five seconds."""
        waits = []
        for cut in range(10):
            victim = self.lead_with_first_server()
            client, requests = others(victim)[0], list[Request]()
            time.sleep(10 + cut / 2)
            with self.unplugged(victim), concurrent.futures.ThreadPoolExecutor(10) as pool:
                for _ in range(10):
                    requests.append(Request("create", client, time.monotonic()))
                    pool.submit(requests[-1].send)
                    time.sleep(0.2)
                pool.shutdown()
                self.cut_power(victim)
            self.hosts[victim].power_on().wait_booted()
            self.wait_ok()
            waits.append(max(each.seconds for each in requests))
            print(f"\ncut {cut + 1}: CREATE DATABASE took up to {waits[-1]:.1f} s; "
                  f"{sum(bool(each.fault) for each in requests)} of {len(requests)} failed", flush=True)
        print(f"the worst of ten cuts: {max(waits):.1f} s; goal {LEADERS_HOST_GOAL_SECONDS} s:",
              "met" if max(waits) <= LEADERS_HOST_GOAL_SECONDS else "missed")


class BehindPings(WithGateways):
    """The load balancers send clients to every node that runs, so only the gateways keep the answers complete."""

    HEALTH_CHECK = "/ping"

    def test_7_leaders_host_ten_times(self) -> None:
        self.skipTest("it uses no load balancer")


class WithoutGateways(BehindPings):
    def check_answers(self, requests: list[Request]) -> None:
        """Without gateways, answers can lack points. The report counts them."""

    def prepare_gateways(self) -> None:
        for name, host in self.hosts.items():
            if host.attempt("systemctl is-enabled influxd-gateway").returncode == 0:
                host.shell(f"influxd-ctl maintenance start -delay 0s {name}:8088; systemctl stop influxdb; "
                           "/usr/libexec/almanac/gateway-redirect remove; systemctl start influxdb; "
                           f"influxd-ctl maintenance end -delay 0s {name}:8088")


if __name__ == "__main__":
    production_test.main(production_test.REQUIRED +
                         f"apt-get -q install -y --no-install-recommends curl {floating_address.PACKAGES}\n")

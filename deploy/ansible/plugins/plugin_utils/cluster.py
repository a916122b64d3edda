# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Talks to the running cluster: through influxd-ctl, and as a client of the data nodes."""
import base64
import contextlib
import http.client
import json
import ssl
import subprocess
import time
import urllib.parse
from collections.abc import Callable
from pathlib import Path

from ..module_utils.common import Failure, Json, attempt, wait_until
from .site import Site, address, host_of


def _explained(line: str) -> str:
    """With -o json, the tool also prints its error as JSON."""
    try:
        error = json.loads(line)["error"]
        return "; ".join(error[key] for key in ("cause", "next") if key in error)
    except (ValueError, KeyError, TypeError):
        return line


class Cluster:
    def __init__(self, site: Site, servers: list[str], warn: Callable[[str], None]) -> None:
        """`servers` must be members, because add-meta on another server would start a second cluster."""
        self.site, self.warn = site, warn
        self.command: list[str | Path] = [
            "influxd-ctl", "-profile", "", "-bind", ",".join(address(host, "meta") for host in servers), "-bind-tls",
            "-ca-file", site.directory / "authority.pem", "-secret-file", site.secret_file("internal")]

    def attempt(self, *arguments: str | Path) -> "subprocess.CompletedProcess[str]":
        # The tool has its own deadlines. This one only ends a tool that hangs.
        return attempt(*self.command, *arguments,
                       timeout=900 + 3 * self.site.wait_seconds + 60 * self.site.options["drain_minutes"])

    def run(self, *arguments: str | Path) -> str:
        done = self.attempt(*arguments)
        if done.returncode != 0:
            raise Failure(f"influxd-ctl {' '.join(map(str, arguments))} has failed:", *done.stdout.splitlines()[-5:],
                          *map(_explained, done.stderr.splitlines()))
        if done.stderr.strip():
            self.warn(done.stderr.strip())
        return done.stdout

    def ask(self, *arguments: str) -> Json:
        return json.loads(self.run("-o", "json", *arguments))

    def drain(self, node: str) -> str:
        """A large node takes days, so the wait starts again for as long as the job advances."""
        def progress() -> set[tuple[int, int, int]]:
            jobs = json.loads(self.attempt("-o", "json", "jobs").stdout or "{}").get("jobs", [])
            return {(job["id"], job["shards-done"], job.get("bytes-advanced", 0)) for job in jobs
                    if job["kind"] == "drain" and job["state"] == "running"}
        while True:
            before, began = progress(), time.monotonic()
            try:
                return self.run("drain", "-y", "-wait", f"{self.site.options['drain_minutes']}m", node)
            except Failure:
                has_waited = time.monotonic() - began >= 60 * self.site.options["drain_minutes"]
                if not has_waited or not any(done or advanced for _, done, advanced in progress() - before):
                    raise

    def await_leader(self) -> None:
        if not wait_until(lambda: self.attempt("health").returncode == 0, 60):
            self.run("health")

    def check_password(self) -> None:
        """A wrong password in the file must not reach the running meta servers."""
        file = self.site.secret_file("almanac")

        def log_in() -> "subprocess.CompletedProcess[str]":
            return self.attempt("-auth-type", "basic", "-user", "almanac", "-pwd-file", file, "show")
        if not wait_until(lambda: log_in().returncode == 0, 5):
            raise Failure(f"the user almanac cannot log in with the password in {file}; restore that file, or run "
                          f"influxd-ctl user passwd almanac -new-pwd-file {file}", *log_in().stderr.splitlines())

    def members(self) -> dict[str, list[str]]:
        shown = self.ask("show")
        return {"meta": [node["addr"] for node in shown["meta"] or []],
                "data": [node["tcpAddr"] for node in shown["data"] or []]}

    def leaders(self) -> list[str]:
        servers = json.loads(self.attempt("status", "-o", "json").stdout).get("servers", [])
        return [host_of(server["http_address"]) for server in servers if server["role"] == "leader"]

    def queriers(self) -> list[str]:
        """The host that runs the continuous queries, if any."""
        return [host_of(lease.get("address", "")) for lease in self.ask("leases")["leases"]
                if lease["name"] == "continuous_querier"]

    def status_of(self, host: str, path: str) -> int:
        """Makes a load balancer's check of a data node from the admin host. Returns 0 without a response."""
        with contextlib.suppress(OSError, http.client.HTTPException), self._connect(f"{host}:8086", 10) as link:
            link.request("GET", path)
            return link.getresponse().status
        return 0

    def _connect(self, target: str, timeout: float) -> "contextlib.closing[http.client.HTTPSConnection]":
        context = ssl.create_default_context(cafile=self.site.directory / "authority.pem")
        return contextlib.closing(http.client.HTTPSConnection(target, timeout=timeout, context=context))

    def post(self, url: str, path: str, body: str = "", **parameters: str) -> Json:
        """Retries for a minute, because a new user, node or load balancer needs a moment."""
        token = base64.b64encode(f"almanac:{self.site.secret('almanac')}".encode()).decode()
        text = ""

        def is_accepted() -> bool:
            nonlocal text
            try:
                with self._connect(url.removeprefix("https://"), 30) as link:
                    link.request("POST", f"{path}?{urllib.parse.urlencode(parameters)}", body,
                                 {"Authorization": f"Basic {token}"})
                    response = link.getresponse()
                    text = response.read().decode(errors="replace")
                    return response.status < 300
            except (OSError, http.client.HTTPException) as error:
                text = str(error)
                return False
        if not wait_until(is_accepted, 60):
            raise Failure(f"POST {url}{path} as the user almanac has failed: {text.strip()}")
        return json.loads(text or "{}")

    def query(self, url: str, statement: str) -> list[list[object]]:
        result = self.post(url, "/query", q=statement, db=self.site.options["database"])["results"][0]
        if "error" in result:
            raise Failure(f"{statement} has failed on {url}: {result['error']}")
        return [row for series in result.get("series", []) for row in series.get("values", [])]

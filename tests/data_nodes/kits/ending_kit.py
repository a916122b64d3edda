# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The common ending of the scenarios of incidents: an operator follows the advice, and gets every point back.

    @ending_kit.covers("replicas-incomplete")
    def test_...(self):
        operator = ending_kit.Operator(self.cluster)
        operator.back_up()
        ...                                     # The incident, and the scenario's own assertions.
        operator.sees("replicas-incomplete")
        ...                                     # The manual's steps, where `status` prints no command.
        operator.finish({"db": lines})

status/endings_test.py fails if no scenario covers a reason of `status`, or a backup doubt.
"""
import collections
import functools
import json
import os
import re
import subprocess
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

import backup_kit
import job_kit
import scenario
import status_kit
from backup_kit import Values
from scenario import pc

#: The operators who have finished during the current test.
_finished: list["Operator"] = []
_Test = Callable[[Any], None]


def covers(*reasons: str, doubts: Mapping[str, str] | None = None) -> Callable[[_Test], _Test]:
    """Marks a test as the scenario for these codes of docs/reasons.md. Write the arguments as literals.

    Each key of `doubts` is the beginning of a row in the table of docs/backup_rules.md#doubts, and its value is a
    regular expression for the doubt's text. The test fails unless it makes a backup and later calls
    Operator.finish(), `status` has shown each reason to that operator, and a manifest under the cluster's root has
    each doubt.
    """
    def decorate(test: _Test) -> _Test:
        @functools.wraps(test)
        def checked(case: Any) -> None:
            _finished.clear()
            test(case)
            case.assertTrue(_finished, "the scenario has not called Operator.finish()")
            case.assertTrue(all(operator.had_backup for operator in _finished), "it has made no earlier backup")
            case.assertLessEqual(set(reasons), set().union(*(operator.seen for operator in _finished)))
            for pattern in (doubts or {}).values():
                case.assertRegex("\n".join(text for operator in _finished for text in operator.doubts), pattern)
        return checked
    return decorate


def values_of(lines: Iterable[str]) -> Values:
    """Parses line protocol with sorted tags, numeric fields and a time. A later line overwrites an earlier one."""
    values: Values = {}
    for line in lines:
        series, fields, at = line.split(" ")
        for field in fields.split(","):
            name, text = field.split("=")
            values[series.encode(), name.encode(), int(at)] = int(text[:-1]) if text.endswith("i") else float(text)
    return values


def commands_in(screen: str) -> list[str]:
    """The lines of a command's output that are commands themselves."""
    return re.findall(r"(?m)^ +(influxd-ctl .*)$", screen)


class Operator:
    """Reads `status`, pastes its commands into a shell, and makes the nightly backups into `directory`."""

    def __init__(self, cluster: scenario.Cluster, directory: str = "backups") -> None:
        self.cluster, self.directory = cluster, directory
        #: The codes of the reasons and notes that `status` has shown.
        self.seen: set[str] = set()
        #: The doubts of all backups under the cluster's root, as finish() found them.
        self.doubts: list[str] = []
        #: Whether finish() found an earlier backup in the directory.
        self.had_backup = False

    def back_up(self, *flags: str, status: int | None = 0) -> backup_kit.Backup:
        return backup_kit.back_up(self.cluster, *flags, name=self.directory, status=status, bind=self._server())

    def status(self) -> status_kit.Status:
        found = status_kit.status(self.cluster)
        self.seen |= status_kit.codes(found) | set(status_kit.note_codes(found))
        return found

    def screen(self) -> str:
        return str(self.cluster.ctl("status", "-v", bind=self._server()).stdout)

    def sees(self, *codes: str, seconds: float = 60) -> status_kit.Status:
        """Waits until one status has all these reasons or notes, and returns it."""
        def shown() -> status_kit.Status:
            found = self.status()
            if not set(codes) <= status_kit.codes(found) | set(status_kit.note_codes(found)):
                raise ValueError(found["reasons"] + found["notes"])
            return found
        return dict(pc.wait_for(f"status shows {', '.join(codes)}", shown, seconds, 0.3))

    def paste(self, command: str, status: int | None = 0) -> str:
        """Runs a printed line in a shell, and confirms. Returns both outputs. `status` None allows any result."""
        path = self.cluster.bin_dir + os.pathsep + os.environ["PATH"]
        done = subprocess.run(["sh", "-c", command], input="y\n", stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, timeout=pc.patiently(120), env={**os.environ, "PATH": path})
        print(f"$ {command}\n{done.stdout}", flush=True)
        assert status in (None, done.returncode), f"{command} exited with {done.returncode}: {done.stdout}"
        return done.stdout

    def follow_advice(self, consents: Sequence[str] = (), seconds: float = 90) -> None:
        """Pastes the commands of the first cause that has any, until the status is OK and no job is left.

        Each command must succeed. A last resort runs only if it begins with one of `consents`, such as
        "give-up-shards". The operator acts only on advice that two readings have shown, and waits for jobs, unless a
        node is detached: its refill can end only after `add-data`.
        """
        deadline, earlier = time.monotonic() + pc.patiently(seconds), []
        while (found := self.status())["verdict"] != "ok" or found["jobs"]:
            assert time.monotonic() < deadline, "the advice has not ended the incident:\n" + self.screen()
            waits = found["jobs"] and "data-node-detached" not in status_kit.codes(found)
            commands = [] if waits else _next_commands(found, consents)
            if commands and commands == earlier:
                self._paste_as_printed(commands)
                commands = []
            earlier = commands
            time.sleep(0.7)

    def finish(self, points: Mapping[str, Iterable[str] | Values], consents: Sequence[str] = ()) -> None:
        """Follows the advice. Then each database has exactly these `points`, and so has a restore of the next backup.

        `points` are lines for values_of(), or values, in the policy "rp". They are those that still existed anywhere
        and were not deleted.
        """
        root = Path(self.cluster.root)
        self.had_backup = any((root / self.directory).glob("*.manifest"))
        self.doubts = [text for path in root.glob("*/*.manifest")
                       for doubt in json.loads(path.read_bytes()).get("doubts", []) for text in doubt["reasons"]]
        wanted = {name: each if isinstance(each, dict) else values_of(each) for name, each in points.items()}
        assert any(wanted.values()), "the scenario expects no point"
        self.follow_advice(consents)
        for database, values in wanted.items():
            self.assert_holds(database, values)
        directory = self.back_up().directory
        found = self.status()
        assert found["verdict"] == "ok" and "backup-doubts" not in status_kit.note_codes(found), self.screen()
        for database, values in wanted.items():
            if values:
                restored = f"{database}_restored_{len(_finished)}"
                self.cluster.must("restore", "-y", "-db", database, "-newdb", restored, directory)
                self.assert_holds(restored, values)
        _finished.append(self)

    def assert_holds(self, database: str, values: Values) -> None:
        """The owners' files hold exactly these values, and each running member counts those of the field `v`."""
        counts = collections.Counter(series.split(b",")[0].decode() for series, field, _ in values if field == b"v")
        members = {entry["TCPAddr"] for entry in self.cluster.metadata()["DataNodes"]}

        def holds() -> bool:
            stored: Values = {}
            for shard, owners in self.cluster.shards(database).items():
                copies = [owner.read_shard(database, shard) for owner in owners]
                if any(copy != copies[0] for copy in copies):
                    raise ValueError(f"the copies of shard {shard} differ")
                stored |= copies[0] if copies else {}
            if stored != values:
                changed = sum(stored[place] != values[place] for place in stored.keys() & values.keys())
                raise ValueError(f"of {len(values)} values, {len(values.keys() - stored.keys())} are missing and "
                                 f"{changed} differ; {len(stored.keys() - values.keys())} others exist")
            for node in self.cluster.data:
                for measurement, count in counts.items():
                    if node.tcp in members and node.alive() and (found := node.count(database, measurement)) != count:
                        raise ValueError(f"{node.name} counts {found} of {count} points in {measurement}")
            return True
        pc.wait_for(f"{database} has exactly its points", holds, 15, 0.5)

    def _server(self) -> str:
        return str(next(server.http for server in self.cluster.nodes if server.alive()))

    def _paste_as_printed(self, commands: list[str]) -> None:
        """The screen adds -bind to each command. Stops after one that has started a job, or is no longer printed."""
        printed = commands_in(self.screen())
        for command in commands:
            line = next((each for each in printed if each.startswith(command + " -bind ")), None)
            if line is None or "Started job" in self.paste(line):
                return


class IncidentCase(job_kit.JobCase):
    """A short scenario on the cluster of JobCase.begin(), with quick verification and a first backup."""

    operator: Operator

    def begin(self, copies: int = 1, keys: Mapping[str, str] | None = None, index: str = "inmem",
              small_disks: int = 0) -> list[job_kit.Node]:
        nodes = super().begin(copies, {"verify-interval": "36s", **(keys or {})}, index, small_disks)
        self.operator = Operator(self.cluster)
        self.operator.back_up()
        status_kit.wait_status(self.cluster, "the status is OK", lambda found: found["verdict"] == "ok")
        return nodes

    def finish(self, lines: Iterable[str], consents: Sequence[str] = ()) -> None:
        self.operator.finish({job_kit.DATABASE: lines}, consents)


def _next_commands(found: status_kit.Status, consents: Sequence[str]) -> list[str]:
    """The accepted commands of the first cause for which one of them changes something."""
    for cause in found["causes"]:
        refused = {each["command"] for each in cause["dangerous"]
                   if not each["command"].removeprefix("influxd-ctl ").startswith(tuple(consents))}
        commands = [command for command in cause["commands"] if command not in refused]
        if not all(re.fullmatch(r"influxd-ctl (show.*|strays|jobs( show .*)?|usage.*)", each) for each in commands):
            return commands
    return []

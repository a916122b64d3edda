# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Random writes and deletes, and a model of what they leave, which `histories_test` checks on a single node."""
import collections
import contextlib
import dataclasses
import datetime
import functools
import http.client
import json
import random
import re
import socket
import time
import urllib.parse
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import scenario
from scenario import DAY, START, data_node, pc

Node = data_node.DataNode
Tags = tuple[tuple[str, str], ...]
Value = float | int | bool | str

SECOND = 10**9
HOUR = 3600 * SECOND
EARLIEST, LATEST = -2**63 + 2, 2**63 - 2
REFUSED, INTERRUPTED = "nothing was deleted", "the statement was interrupted"
#: The length of a shard group, by policy. Both lengths divide START.
POLICIES = {"rp": DAY, "long": 5 * DAY}
#: Some names begin with others, and some sort differently as keys of files than as series.
MEASUREMENTS = ("m", "m", "m", "m1", "m 1", "cpu", "a,b=c", 'q"t\'', "é/µ")
HOSTS = ("", "h1", "h1", "h2", "h10", "H1", "h1 x", "a,b=c", "it's", "é", "a/b", "c\\d", "x;--")
TAGS = {"host": HOSTS, "the rack": ("", "", "1", "2"), "k=,": ("", "", "", "", "1")}
#: Go's and Python's spelling.
PATTERNS = {text: text for text in ("^h1$", "h1", "h1|h2", "(?i)^h1", "^$", ".*", ".+", r"\d$", "^.$", "[, ]", "^m",
                                    "1", "^(m|cpu)$", r"\\d", "^(h2|)$")}
PATTERNS |= {r"\/": "/", "^[[:alpha:]]+$": "^[A-Za-z]+$"}
TIMES = tuple(START + day * DAY + offset for day in (0, 1) for offset in (0, 1, HOUR, 5 * HOUR, 12 * HOUR, DAY - 1))
#: The span of a series that may stay listed for good.
_LINGERING = -2**64, 2**64


class Place(NamedTuple):
    policy: str
    measurement: str
    tags: Tags
    field: str
    time: int

    @property
    def key(self) -> str:
        return _key(self.measurement, self.tags)

    @property
    def in_shard(self) -> tuple[str, int, str, str]:
        """The series in its shard."""
        return self.policy, self.time // POLICIES[self.policy], self.measurement, self.key

    def line(self, value: Value) -> str:
        text = f"{value}i" if type(value) is int else f'"{value}"' if isinstance(value, str) else str(value)
        return f"{self.key} {_escaped(self.field, ',= ')}={text} {self.time}"


#: Its value has 20 KB.
WIDE = Place("rp", "wide", (), "wide", START)


@functools.cache
def _key(measurement: str, tags: Tags) -> str:
    return ",".join([_escaped(measurement, ", "), *("=".join(_escaped(text, ",= ") for text in tag) for tag in tags)])


def _escaped(text: str, special: str) -> str:
    return "".join("\\" + each if each in special else each for each in text)


def quoted(text: str, mark: str = '"') -> str:
    return mark + _escaped(text, "\\" + mark) + mark


@dataclasses.dataclass
class Statement:
    text: str
    names_series: Callable[[str, dict[str, str]], object]
    first: int = EARLIEST
    last: int = LATEST
    parameters: dict[str, object] = dataclasses.field(default_factory=dict)

    @property
    def is_timed(self) -> bool:
        return (self.first, self.last) != (EARLIEST, LATEST)

    def names(self, place: Place) -> bool:
        return self.first <= place.time <= self.last and bool(self.names_series(place.measurement, dict(place.tags)))


class Generator:
    """`times` are those of the points. A statement usually names the place `aim`."""

    def __init__(self, chance: random.Random, times: Sequence[int] = TIMES) -> None:
        self.chance, self.times = chance, times
        self._parameters: dict[str, object] = {}

    def places(self, series: int, policies: Sequence[str] = ("rp", "rp", "long")) -> list[Place]:
        chance, found = self.chance, []
        for _ in range(series):
            tags = tuple(sorted((key, value) for key, values in TAGS.items() if (value := chance.choice(values))))
            start = chance.choice(policies), chance.choice(MEASUREMENTS), tags
            fields = chance.sample(("v", "v2", "a b", "ok"), chance.choice((1, 1, 2)))
            found += [Place(*start, field, at) for field in fields
                      for at in chance.sample(self.times, chance.randint(1, 5))]
        return found

    def statement(self, aim: Place | None, is_timed: bool) -> Statement:
        for _ in range(200):
            statement = self._any_statement(is_timed)
            if aim is None or statement.names(aim):
                break
        return statement

    def _any_statement(self, is_timed: bool) -> Statement:
        chance, self._parameters = self.chance, {}
        if not is_timed and chance.random() < 0.2:
            name = chance.choice(MEASUREMENTS)
            return Statement(f"DROP MEASUREMENT {quoted(name)}", lambda found, _: found == name)
        sources = [self._source() for _ in range(chance.choice((0, 1, 1, 1, 1, 2)))]
        has_tags = chance.random() < 0.7 or not (sources or is_timed)
        condition, holds = self._condition() if has_tags else ("", lambda _: True)
        bounds, first, last = self._range() if is_timed else ([], EARLIEST, LATEST)
        terms = [*bounds, *([f"({condition})" if bounds else condition] if has_tags else [])]
        chance.shuffle(terms)
        text = chance.choice(("DELETE", "delete") if is_timed else ("DELETE", "DROP SERIES"))
        text += " FROM " + ", ".join(source for source, _ in sources) if sources else ""
        text += " WHERE " + " AND ".join(terms) if terms else ""
        return Statement(text, lambda name, tags: (not sources or any(has(name) for _, has in sources)) and holds(tags),
                         first, last, self._parameters)

    def _bound(self, literal: str, value: object) -> str:
        if self.chance.random() > 0.1:
            return literal
        self._parameters[name := f"p{len(self._parameters)}"] = value
        return "$" + name

    def _source(self) -> tuple[str, Callable[[str], object]]:
        if self.chance.random() < 0.25:
            text, meaning = self.chance.choice(list(PATTERNS.items()))
            return f"/{text}/", re.compile(meaning, re.ASCII).search
        name = self.chance.choice((*MEASUREMENTS, "absent"))
        return name if re.fullmatch("[a-z0-9]+", name) and self.chance.random() < 0.5 else quoted(name), name.__eq__

    def _condition(self, depth: int = 0) -> tuple[str, Callable[[dict[str, str]], object]]:
        chance = self.chance
        if depth < 2 and chance.random() < 0.3:
            (left, one), (right, other) = self._condition(depth + 1), self._condition(depth + 1)
            joint, combine = chance.choice((("AND", all), ("OR", any), ("or", any)))
            text = f"{left} {joint} {right}"
            return f"({text})" if depth else text, lambda tags: combine((one(tags), other(tags)))
        key = chance.choice(("host", "host", "host", *TAGS, "absent"))
        name, is_negated = quoted(key) + chance.choice(("", "", "::tag")), chance.random() < 0.3
        if chance.random() < 0.35:
            text, meaning = chance.choice(list(PATTERNS.items()))
            return (f"{name} {'!~' if is_negated else '=~'} /{text}/",
                    lambda tags: bool(re.search(meaning, tags.get(key, ""), re.ASCII)) != is_negated)
        value = chance.choice(TAGS.get(key, ("", "1")))
        return (f"{name} {chance.choice(('!=', '<>')) if is_negated else '='} {self._bound(quoted(value, "'"), value)}",
                lambda tags: (tags.get(key, "") == value) != is_negated)

    def _range(self) -> tuple[list[str], int, int]:
        chance = self.chance
        low, high = sorted(chance.choice(self.times) + chance.choice((0, 0, 0, -1, 1)) for _ in range(2))
        lower, upper = chance.choice((">", ">=")), chance.choice(("<", "<="))
        bounds = chance.choice(([(lower, low)], [(upper, high)], [("=", low)], [(lower, low), (upper, high)],
                                [(lower, low), (upper, high)], [(lower, low), (upper, high), ("<=", high + HOUR)]))
        terms, first, last = [], EARLIEST, LATEST
        for sign, at in bounds:
            if sign != "=" and self.times is TIMES and chance.random() < 0.08:
                # No point is within hours of this time, so the moment of the statement makes no difference.
                at = at // DAY * DAY + 18 * HOUR
                text = f"now() - {(time.time_ns() - at) // SECOND}s"
            else:
                text = self._time(at)
            mirrored = sign.translate(str.maketrans("<>", "><"))
            forms = [f"time {sign} {text}", f'"time"{sign}{text}', f"{text} {mirrored} time"]
            terms.append(chance.choice(forms[:2] if text[0] == "(" else forms))  # The gateway refuses the third then.
            first = max(first, at + (sign == ">")) if sign[0] != "<" else first
            last = min(last, at - (sign == "<")) if sign[0] != ">" else last
        return terms, first, last

    def _time(self, at: int) -> str:
        seconds, nanos = divmod(at, SECOND)
        moment, fraction = datetime.datetime.fromtimestamp(seconds, datetime.UTC), f".{nanos:09}" if nanos else ""
        utc = f"{moment:%Y-%m-%dT%H:%M:%S}{fraction}Z"
        spellings = [str(at), str(at), f"{at}ns", f"'{utc}'", f"'{utc}'", f"({at - HOUR} + 1h)",
                     f"'{moment + datetime.timedelta(minutes=330):%Y-%m-%dT%H:%M:%S}{fraction}+05:30'",
                     f"'{moment + datetime.timedelta(days=1):%Y-%m-%dT%H:%M:%S}{fraction}Z' - 1d"]
        spellings += [] if nanos else [f"{seconds}s", f"{seconds}000ms", f"{seconds}000000u", f"'{moment:%F %T}'"]
        spellings += [] if at % DAY else [f"'{moment:%F}'", f"{at // DAY}d"]
        return self._bound(self.chance.choice(spellings), self.chance.choice((at, utc)))


def results(node: Node, text: str, database: str, timeout: float = 90, **more: object) -> list[dict[str, Any]]:
    target = "/query?" + urllib.parse.urlencode({"q": text, "db": database, "epoch": "ns", **more})
    status, body = node.request("POST", target, b"", pc.patiently(timeout))
    if status != 200:
        raise data_node.RequestError(status, body.decode())
    return list(json.loads(body)["results"])


def run(node: Node, statement: Statement, database: str) -> tuple[str, str]:
    """The outcome is "done", "refused", "cut" (an error that admits an effect) or "unanswered"; then the error."""
    target = "/query?" + urllib.parse.urlencode({"q": statement.text, "db": database,
                                                 "params": json.dumps(statement.parameters)})
    is_sent = False
    try:
        with node.send("POST", target, b"", pc.patiently(90)) as connection:
            is_sent = True
            # A host that has lost its power closes no connection.
            connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
            for option in (socket.TCP_KEEPIDLE, socket.TCP_KEEPINTVL):
                connection.sock.setsockopt(socket.IPPROTO_TCP, option, 1)
            response = connection.getresponse()
            body = response.read()
    except (OSError, http.client.HTTPException) as error:
        if isinstance(error, TimeoutError) and error.errno is None:
            raise AssertionError(f"{statement.text} in {database} hangs on {node.name}") from error
        return "unanswered" if is_sent else "refused", repr(error)
    assert response.status == 200, f"{statement.text} {statement.parameters} in {database}: {response.status} {body!r}"
    (result,) = json.loads(body)["results"]
    text = result.get("error", "")
    if text and not text.startswith((REFUSED, INTERRUPTED)):
        raise AssertionError(f"{statement.text} in {database} has an unknown outcome: {text}")
    return "done" if not text else "refused" if text.startswith(REFUSED) else "cut", text


def _series_of(node: Node, text: str, database: str, **more: object) -> list[list[dict[str, Any]]]:
    found = results(node, text, database, **more)
    if errors := [result["error"] for result in found if "error" in result]:
        raise data_node.RequestError(200, f"{node.name}: {text}: {errors[0]}")
    return [result.get("series", []) for result in found]


def points_on(node: Node, database: str, node_id: int = 0, policies: Iterable[str] = POLICIES) -> dict[Place, Value]:
    """With its id, what the node's own copies answer. Otherwise what a client gets."""
    text = ";".join(f'SELECT * FROM "{policy}"./.*/ GROUP BY *' for policy in policies)
    found = _series_of(node.bypassed() if node_id else node, text, database, node_id=node_id)
    return {Place(policy, series["name"], tags, field, at): value
            for policy, result in zip(policies, found, strict=True) for series in result
            for tags in [tuple(sorted(item for item in series.get("tags", {}).items() if item[1]))]
            for at, *values in series["values"] for field, value in zip(series["columns"][1:], values, strict=True)
            if value is not None}


class Database:
    """The points that a database must have, and the history that has led to them."""

    def __init__(self, name: str, seed: object, times: Sequence[int] = TIMES) -> None:
        self.name, self.chance = name, random.Random(f"{seed} {name}")
        self.generator = Generator(self.chance, times)
        self.points: dict[Place, Value] = {}
        #: A cut statement has named these, so they may be on all owners or on none.
        self.doubtful: set[Place] = set()
        self.counts: collections.Counter[str] = collections.Counter()
        self.journal: list[str] = []
        #: The first and the last time that was written to each series in each shard, while it may be listed there.
        self._spans: dict[tuple[str, int, str, str], tuple[int, int]] = {}
        #: On a busy machine, a delete with a time condition can leave emptied series listed. Those are only counted.
        self.is_busy = False
        self._emptied: set[str] = set()
        #: By measurement: whether its field `v` has floats. That changes each time that no node lists the field.
        self._has_floats: dict[str, bool] = {}
        #: A node that deletes from its cache also keeps an emptied series whose key is the start of another.
        self.is_cached = False
        self._written = 0

    def create(self, node: Node, replicas: int = 2) -> None:
        _series_of(node, f'CREATE DATABASE "{self.name}" WITH REPLICATION {replicas} SHARD DURATION 1d NAME rp; '
                   f'CREATE RETENTION POLICY long ON "{self.name}" DURATION INF REPLICATION {replicas} '
                   "SHARD DURATION 5d", "")

    def note(self, text: str) -> None:
        self.journal.append(f"{datetime.datetime.now(datetime.UTC):%T.%f} {text}")

    def _value(self, place: Place) -> Value:
        self._written += 1
        number = self._written
        kind = {"v": self._has_floats.setdefault(place.measurement, False), "v2": 0, "ok": 2}.get(place.field, 3)
        return (number, number + 0.5, number % 3 == 0, f"s{number}" + "." * 20000 * (place.field == WIDE.field))[kind]

    def write(self, node: Node, places: Iterable[Place], consistency: str = "all") -> bool:
        """Each value is new. Returns False if the write had to be repeated, so that handoff may still bring it."""
        values, attempts = {place: self._value(place) for place in places}, []

        def is_written(policy: str, lines: list[str]) -> bool:
            attempts.append(policy)
            try:
                node.write(self.name, lines, policy=policy, consistency=consistency, timeout=pc.patiently(60))
            except data_node.RequestError as error:
                self.note(f"the write has failed: {error}")
                assert "conflict" not in error.message, self.report(str(error))
                raise
            return True
        for policy in POLICIES:
            if lines := [place.line(value) for place, value in values.items() if place.policy == policy]:
                pc.wait_for(f"a write to {self.name}", lambda: is_written(policy, lines), 60, 0.3)
        self.note(f"{node.name} wrote {len(values)} values, up to number {self._written}")
        self.points |= values
        self.doubtful -= values.keys()
        for place in values:
            first, last = self._spans.get(place.in_shard, (place.time, place.time))
            self._spans[place.in_shard] = min(first, place.time), max(last, place.time)
        self.counts["values written"] += len(values)
        return len(attempts) == len(set(attempts))

    def some(self, places: Iterable[Place], count: int) -> list[Place]:
        listed = list(places)
        return self.chance.sample(listed, min(count, len(listed)))

    def statement(self, is_timed: bool | None = None) -> Statement:
        """It usually names some points, and spares most."""
        is_timed = self.chance.random() < 0.7 if is_timed is None else is_timed
        sample = self.some(self.points, 12 * (self.chance.random() < 0.9))
        choices = [self.generator.statement(aim, is_timed) for aim in sample[:self.chance.randint(1, 3)] or [None]]
        return min(choices, key=lambda statement: sum(map(statement.names, sample)))

    def delete(self, node: Node, statement: Statement) -> tuple[str, list[Place]]:
        """Returns the outcome of run(), and the points that the statement names."""
        named, began = [place for place in self.points if statement.names(place)], time.monotonic()
        outcome, error = run(node, statement, self.name)
        self.note(f"{node.name}, {time.monotonic() - began:.2f} s, {len(named)} named: {statement.text} "
                  f"{statement.parameters or ''}: {outcome} {error}")
        self.counts[f"{'timed' if statement.is_timed else 'untimed'} statements {outcome}"] += 1
        if outcome == "done":
            self._remove(statement, named)
        elif outcome != "refused":
            self.doubtful.update(named)
            self._spans |= {place.in_shard: _LINGERING for place in named}
        return outcome, named

    def _remove(self, statement: Statement, named: list[Place]) -> None:
        self.counts["values deleted"] += len(named)
        for place in named:
            del self.points[place]
        self.doubtful.difference_update(named)
        # A single node too can go on listing a series that several statements have emptied in parts.
        partial = {series[3] for series, (first, last) in self._spans.items()
                   if first < statement.first or statement.last < last} if statement.is_timed else set()
        for series in {place.in_shard for place in named} - {place.in_shard for place in self.points}:
            is_prefix = self.is_cached and any(place.key.startswith(series[3]) for place in self.points)
            is_dropped = not (is_prefix or series[3] in partial or self._spans[series] == _LINGERING)
            self._spans[series] = _LINGERING
            if is_dropped and statement.is_timed and self.is_busy:
                self._emptied.add(series[3])
            elif is_dropped:
                del self._spans[series]
                self.counts["series that must go"] += 1

    def backfill(self, named: Sequence[Place]) -> list[Place]:
        """Some of those places, and others between them."""
        again = self.some(named, self.chance.randint(1, 6))
        return again + [place._replace(time=self.chance.choice(named).time) for place in again]

    def report(self, problem: str) -> str:
        return "\n".join([f"{self.name}: {problem}", *self.journal[-25:]])

    def differences(self, copies: Mapping[str, Mapping[Place, Value]], replicas: int = 2) -> str:
        """`copies` are by node. Each point must be on `replicas` of them, and a doubtful one may instead be on none."""
        found = collections.defaultdict(list)
        holders = collections.Counter(place for copy in copies.values() for place in copy)
        for name, copy in copies.items():
            for place, value in copy.items() - self.points.items():
                found[f"{name} has {'wrong' if place in self.points else 'deleted'} values"].append((place, value))
        for place, value in self.points.items():
            if holders[place] != replicas and (holders[place] or place not in self.doubtful):
                kind = "named points of a cut statement" if place in self.doubtful else "LOST POINTS"
                found[f"{kind}, only on {[name for name in copies if place in copies[name]]}"].append((place, value))
        return "; ".join(f"{what} ({len(each)}): {[place.line(str(value)[:9]) for place, value in each[:4]]} in "
                         f"{sorted({place.policy for place, _ in each})}" for what, each in found.items())

    def settle(self, copies: Mapping[str, Mapping[Place, Value]]) -> None:
        """What the cut statements have left must stay."""
        for place in self.doubtful:
            is_kept = any(place in copy for copy in copies.values())
            self.counts[f"named values of cut statements {'kept' if is_kept else 'gone'}"] += 1
            if not is_kept:
                del self.points[place]
        self.doubtful.clear()

    def listing_differences(self, ids: Mapping[Node, int]) -> str:
        """Some node must list whatever has a point, and none may list what a single node would have dropped."""
        text = ";".join(f'SHOW {what} FROM "{policy}"./.*/' for policy in POLICIES for what in ("SERIES", "FIELD KEYS"))
        found = [each for node, number in ids.items() for each in _series_of(node, text, self.name, node_id=number)]
        keys = {key for result in found[::2] for series in result for key, in series.get("values", [])}
        fields = {(series["name"], field) for result in found[1::2] for series in result
                  for field, _ in series["values"]}
        measurements = {row["name"] for row in self.chance.choice(list(ids)).query("SHOW MEASUREMENTS", self.name)}
        sure, possible = self.points.keys() - self.doubtful, {series[2] for series in self._spans}
        # The index in memory is shared by all shards, so all but the last one keep the fields, without listing them.
        keeps_fields = any(node.settings.index == "inmem" and len(shards_on(node, self.name)) > 1 for node in ids)
        wrong = {"unlisted series": {place.key for place in sure} - keys,
                 "unlisted measurements": {place.measurement for place in sure} - measurements,
                 "unlisted fields": {(place.measurement, place.field) for place in sure} - fields,
                 "emptied series": keys - {series[3] for series in self._spans},
                 "emptied measurements": measurements - possible,
                 "fields of emptied measurements": not keeps_fields and {name for name, _ in fields} - possible}
        for key in self._emptied - {place.key for place in self.points}:
            self.counts["series that should go, and " + ("stay" if key in keys else "do")] += 1
        self._emptied.clear()
        listed = measurements | {name for name, _ in fields}
        self._spans = {series: span for series, span in self._spans.items() if series[2] in listed}
        for name in self._has_floats.keys() - {name for name, field in fields if field == "v"}:
            self._has_floats[name] ^= not keeps_fields
        return "; ".join(f"{what}: {sorted(each)[:6]}" for what, each in wrong.items() if each)


def isolate() -> None:
    """Enters a network of its own with a short table of sockets, which each gateway reads for each statement."""
    for name, value in (("tcp_child_ehash_entries", 1024), ("tcp_max_tw_buckets", 0)):
        scenario.isolate()
        with contextlib.suppress(FileNotFoundError):
            Path("/proc/sys/net/ipv4", name).write_text(str(value))


def shards_on(node: Node, database: str) -> list[int]:
    return sorted(int(path.name) for path in Path(node.data_dir, database).glob("[!_]*/[0-9]*"))


def leftovers(node: Node) -> list[str]:
    """Tombstone files without a data file. They would delete later points, because an emptied shard reuses names."""
    return [str(path) for path in Path(node.data_dir).glob("*/*/*/*.tombstone")
            if not path.with_suffix(".tsm").exists() and path.exists()]


def queued_bytes(node: Node) -> int:
    """What waits in the node's handoff queues. A segment ends with the position of its next record."""
    total = 0
    for path in Path(node.root, "hh").glob("*/*/*"):
        with contextlib.suppress(FileNotFoundError):
            content = path.read_bytes()
            total += max(0, len(content) - 8 - int.from_bytes(content[-8:]))
    return total


def wait_no_handoff(nodes: Iterable[Node]) -> None:
    for node in nodes:
        pc.wait_for(f"the queues of {node.name} are empty", lambda: not queued_bytes(node), 90, 0.1)


def wait_driven(cluster: scenario.Cluster) -> None:
    """Waits until each gateway passes deletes to the leader, whose events then name the measurement."""
    cluster.create_database("probe")
    for node in cluster.data:
        def is_driven() -> bool:
            node.query(f"DROP MEASUREMENT probe_{node.name}", "probe")
            return f"probe_{node.name}" in cluster.must("events", "-db", "probe", "-o", "json")
        pc.wait_for(f"the leader drives the deletes of {node.name}", is_driven, 60, 0.3)


@contextlib.contextmanager
def stalled_reader(node: Node, node_id: int, database: str) -> Iterator[None]:
    """A query that keeps this node's files open, because its client stops reading. It repeats the value of WIDE."""
    text = (f"SELECT last(wide) FROM wide WHERE time >= {START} AND time < {START + 2 * DAY} "
            "GROUP BY time(1ms) fill(previous)")
    target = "/query?" + urllib.parse.urlencode({"q": text, "db": database, "chunked": "true", "chunk_size": 10,
                                                 "node_id": node_id})
    with node.send("GET", target, timeout=pc.patiently(60)) as connection:
        connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        with connection.getresponse() as response:
            assert b'"values"' in response.read(200), "the reader has found no point"
            yield

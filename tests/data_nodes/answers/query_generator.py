# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Seeded InfluxQL queries, and the points that they read.

They stay within docs/gateway.md#limits: no SLIMIT, no rows with equal times, and no wildcard over a field whose type
varies. No two points share a number either, so a selector has one right answer.
"""
import random

from scenario import DAY, START

#: Each batch of points lies in a period of this length.
PERIOD = DAY // 4
HOSTS = 8
NUMBERS = ("f", "i", "f::float", "i::integer", "f::integer", "i::float", "i::field", "rare", '"odd (name)::string"')
OTHERS = ("s", "b", "s::string", "b::boolean", "s::integer", "i::string", "f::boolean", "absent", "absent::integer")
#: The field of the measurement `mixed` is an integer on even days, and a float on odd ones.
MIXED = ("v", "v::float", "v::integer")
FOR_ANY_TYPE = ("count({})", "first({})", "last({})", "count(distinct({}))")
FOR_NUMBERS = ("sum({})", "min({})", "max({})", "mean({})", "median({})", "spread({})", "stddev({})",
               "percentile({}, 75)")
TRANSFORMS = ("difference({})", "derivative({}, 1h)", "cumulative_sum({})", "moving_average({}, 2)", "abs({})",
              "non_negative_difference({})", "{} * 2 + 1")
SOURCES = ("wide", "wide", "wide", "narrow", "rp.wide", "db.rp.narrow", "narrow, wide", "nothing, wide",
           "/^(wide|narrow)$/", "/^nar/")
SHOWS = ("SHOW TAG KEYS FROM {}", "SHOW FIELD KEYS FROM {}", "SHOW SERIES FROM {} WHERE {}",
         "SHOW TAG VALUES FROM {} WITH KEY = host WHERE {}",
         "SHOW MEASUREMENTS WITH MEASUREMENT = {} WHERE host = 'h2'",
         "SHOW SERIES EXACT CARDINALITY FROM {} WHERE {}", "SHOW TAG VALUES EXACT CARDINALITY FROM {} WITH KEY = host")


def batch(period: int) -> list[str]:
    """Every batch has the same series and fields."""
    lines = []
    for step in range(3 * HOSTS):
        host, number = step % HOSTS, (period * 3 * HOSTS + step) * 7919 % 100003 - 50000
        tags, time = f"host=h{host},region=r{host % 3}", START + period * PERIOD + (step + 1) * 600 * 10**9
        fields = f'f={number * 2 + 0.25},i={-number}i,s="s{step % 5}",b={step % 3 == 0},odd\\ (name)::string={number}i'
        lines.append(f"wide,{tags} {fields}{f',rare={number}i' if host == 2 else ''} {time}")
        lines.append(f"mixed,{tags} v={number}{'' if period * PERIOD // DAY % 2 else 'i'} {time + 1}")
        if host == 1:
            lines.append(f"narrow,{tags} {fields} {time + 2}")
    return lines


class Generator:
    def __init__(self, seed: int) -> None:
        self._random = random.Random(seed)
        self._times = ""

    def statement(self, periods: int) -> str:
        """A statement that reads only the first `periods` batches."""
        first = self._random.choice((0, periods - 1, int(self._random.random() * periods)))
        self._times = f"time >= {START + first * PERIOD} AND time < {START + periods * PERIOD}"
        kinds = (self._aggregate, self._raw, self._transform, self._subquery, self._mixed, self._wildcard, self._show)
        return self._random.choices(kinds, (6, 3, 2, 4, 2, 1, 2))[0]()

    def _pick(self, *choices: str) -> str:
        return self._random.choice(choices)

    def _tags(self) -> str:
        host = self._random.randrange(HOSTS)
        return self._pick(f"host = 'h{host}'", "host = 'h1'", f"host != 'h{host}'", f"host =~ /h[2{host}]/",
                          f"region = 'r{host % 4}'")

    def _from(self, source: str = "") -> str:
        conditions = (self._times, self._pick("", self._tags(), self._tags()),
                      self._pick("", "", "", self._pick("i > 0", "b = true", "s =~ /[12]/", "(f < 0 OR s = 's3')")))
        return f"FROM {source or self._pick(*SOURCES)} WHERE {' AND '.join(filter(None, conditions))}"

    def _by_tags(self) -> str:
        return self._pick("", "", " GROUP BY host", " GROUP BY region", " GROUP BY *")

    def _by_time(self) -> str:
        return (f" GROUP BY time({self._pick('5h', '1d', '36h, 1h')}){self._pick('', ', region', ', *')}"
                f" fill({self._pick('null', 'none', 'previous', '0')})")

    def _ending(self) -> str:
        return self._pick("", "", " ORDER BY time DESC") + self._pick("", "", " LIMIT 3", " LIMIT 2 OFFSET 1")

    def _number_call(self) -> str:
        return self._pick(*FOR_NUMBERS, *FOR_ANY_TYPE[:3]).format(self._pick(*NUMBERS))

    def _call(self) -> str:
        """A few calls do not suit their field, and must fail."""
        return self._pick(self._number_call(), self._pick(*FOR_ANY_TYPE * 3, *FOR_NUMBERS[:4]).format(
            self._pick(*OTHERS, "s", "b", "i")))

    def _aggregate(self) -> str:
        selector = self._pick("max({}), host", "last({}), s, b", "top({}, 3)", "bottom({}, host, 2)")
        columns = self._pick(self._call(), self._call(), f"{self._call()}, {self._call()}",
                             f"{self._number_call()} - {self._number_call()}", selector.format(self._pick(*NUMBERS)))
        # Each shard cuts the input of top() and bottom() to the LIMIT, so even a single node's answer is wrong.
        ending = "" if columns.startswith(("top", "bottom")) else self._ending()
        return f"SELECT {columns} {self._from()}{self._pick(self._by_tags(), self._by_time())}{ending}"

    def _raw(self) -> str:
        columns = self._random.sample((*NUMBERS, *OTHERS, "host", "region::tag", "f + i"), self._random.randint(1, 3))
        return f"SELECT {', '.join(columns)} {self._from()}{self._by_tags()}{self._ending()}"

    def _transform(self) -> str:
        function = self._pick(*TRANSFORMS)
        of_points = self._pick(function, function, "elapsed({}, 1s)").format(self._pick(*NUMBERS))
        return self._pick(f"SELECT {of_points} {self._from()}{self._by_tags()}",
                          f"SELECT {function.format(self._number_call())} {self._from()}{self._by_time()}")

    def _subquery(self) -> str:
        points = f"SELECT {self._pick(*NUMBERS, 's', 'b')} AS x {self._from()}"
        groups = f"SELECT {self._number_call()} AS x {self._from()}{self._pick(self._by_tags(), self._by_time())}"
        total = self._pick("count(x)", "sum(x)", "mean(x)", "spread(x)", "sum(x::float)")
        return self._pick(f"SELECT {self._pick('x', '*', 'count(x)', 'last(x)')} FROM ({points}){self._by_tags()}",
                          f"SELECT {total} FROM ({groups})",
                          f"SELECT count(x) FROM ({points}), ({points})",
                          f"SELECT sum(y) FROM (SELECT count(x) AS y FROM ({points}) GROUP BY host)")

    def _mixed(self) -> str:
        column = self._pick("{}", *FOR_ANY_TYPE, *FOR_NUMBERS).format(self._pick(*MIXED))
        return f"SELECT {column} {self._from(self._pick('mixed', '/^mix/'))}{self._by_tags()}"

    def _wildcard(self) -> str:
        columns = self._pick("*", "*::field", "/^[fs]/", "count(*)", "last(*)", "max(*)", "sum(/^[ir]/)")
        return f"SELECT {columns} {self._from()}{self._by_tags()}{self._ending()}"

    def _show(self) -> str:
        return self._pick(*SHOWS).format(self._pick("wide", "narrow"), self._tags())

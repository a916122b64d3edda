# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The settings that a day draws: values that the data node's sample configuration suggests, with shorter timers.

These keys are not drawn: paths and addresses; `debug-pprof-enabled`, whose fixed port the nodes would share; and
`[http] enabled`, because each node has clients.
"""
import random
from typing import Any

#: Values by "section.key". The section "server" is the meta server's [meta]. A tuple has one value for each node.
Values = dict[str, Any]

#: The seeds from each multiple of this number up to the next one use all alternatives.
ROUND = 4
DEFAULT: Values = {}
THIRD_NODE = (False, False, True)


def _keys(section: str, **values: object) -> Values:
    return {f"{section}.{key.replace('_', '-')}": value for key, value in values.items()}


def _default_or(key: str, *values: object) -> list[Values]:
    return [DEFAULT, *({key: value} for value in values)]


def _pace(run_interval: object, lease: str) -> Values:
    return {"continuous_queries.run-interval": run_interval, "server.lease-duration": lease}


#: A day takes one alternative of each row. Keys that have an effect only together share an alternative.
CHOICES: list[list[Values]] = [
    _default_or("coordinator.dial-timeout", "5s"),
    _default_or("coordinator.pool-max-idle-time", "2s", "10m"),
    _default_or("coordinator.pool-max-idle-streams", 20, 1000),
    _default_or("coordinator.allow-out-of-order-writes", True),
    _default_or("coordinator.shard-reader-timeout", "2m"),
    _default_or("coordinator.https-enabled", True),
    _default_or("coordinator.write-timeout", "5s", "2m"),
    _default_or("coordinator.max-concurrent-queries", 12),
    # The limit that a slow query meets first would hide the other.
    [DEFAULT, _keys("coordinator", max_select_point=1000),
     _keys("coordinator", query_timeout="8s", log_timedout_queries=True)],
    _default_or("coordinator.max-select-series", 100),
    _default_or("coordinator.max-select-buckets", 25000),
    [DEFAULT, _keys("coordinator", cluster_tracing=True, log_queries_after="1s", termination_query_log=True)],

    [_keys("retention", check_interval="1s"), _keys("retention", check_interval="10s"),
     _keys("retention", check_interval=("2s", "7s", "30m")), _keys("retention", check_interval="1s", enabled=False)],
    [DEFAULT, _keys("shard-precreation", enabled=False),
     _keys("shard-precreation", check_interval="5s", advance_period="2h")],

    [DEFAULT, _keys("hinted-handoff", enabled=False),
     _keys("hinted-handoff", max_size=2**20, max_age="1h", max_writes_pending=16, batch_size=4096,
           retry_concurrency=1, retry_rate_limit=100000),
     _keys("hinted-handoff", retry_interval="10s", retry_max_interval="1m", purge_interval="1h")],

    [DEFAULT, _keys("http", auth_enabled=True, pprof_auth_enabled=True, realm="metrics"),
     _keys("http", auth_enabled=True, pprof_auth_enabled=True, ping_auth_enabled=True, prom_read_auth_enabled=True),
     _keys("http", auth_enabled=True, pprof_enabled=False, shared_secret="for the clients' tokens")],
    _default_or("http.https-enabled", True),
    # Flux adds seconds of CPU time to a node's start.
    [_keys("http", flux_enabled=THIRD_NODE), _keys("http", flux_enabled=THIRD_NODE, flux_log_enabled=True), DEFAULT],
    [DEFAULT, _keys("http", log_enabled=False), _keys("http", write_tracing=True),
     _keys("http", suppress_write_log=True, access_log_status_filters=["4xx", "5xx"])],
    _default_or("http.max-row-limit", 500, 10000),
    _default_or("http.max-connection-limit", 20),
    _default_or("http.max-body-size", 0, 1000000),
    [DEFAULT, _keys("http", max_concurrent_write_limit=2, max_enqueued_write_limit=20,
                    enqueued_write_timeout=60 * 10**9)],
    _default_or("http.unix-socket-enabled", True),
    _default_or("http.headers.Strict-Transport-Security", "max-age=31536000"),

    # Under the default lease of a minute, these would be intervals of one to five minutes.
    [DEFAULT, _pace("4s", "4s"), _pace("10s", "2s"), _pace(("6s", "7s", "8s"), "2s")],
    [DEFAULT, _keys("continuous_queries", log_enabled=False), _keys("continuous_queries", enabled=THIRD_NODE)],
    [DEFAULT, _keys("monitor", store_enabled=False), _keys("continuous_queries", query_stats_enabled=True)],

    _default_or("data.index-version", "tsi1"),
    _default_or("data.cache-snapshot-write-cold-duration", "10s"),
]


def draw(seed: int) -> Values:
    generator = random.Random(seed // ROUND)
    values: Values = {}
    for row in CHOICES:
        values |= row[generator.sample(range(ROUND), ROUND)[seed % ROUND] % len(row)]
    return values


def sections(values: Values, node: int = 0) -> dict[str, dict[str, object]]:
    found: dict[str, dict[str, object]] = {}
    for name, value in values.items():
        section, key = name.rsplit(".", 1)
        found.setdefault(section, {})[key] = value[node] if isinstance(value, tuple) else value
    return found

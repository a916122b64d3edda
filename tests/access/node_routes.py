# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Tries each route of a data node's HTTP API, and each kind of statement.

The routes are those of the reference's services/httpd/handler.go, and the statements those of its influxql module.
"""
import time

from callers import CALLERS, FEED, OTHER, OWN, READER, SCHEMA, STRANGER, USERS, WRITER, Caller, query_target

import wire  # isort: skip

OPEN_ROUTES = ("OPTIONS /query", "OPTIONS /write", "GET /ping", "HEAD /ping", "GET /ping?verbose=true", "GET /status",
               "HEAD /status", "GET /health", "GET /metrics")
ADMIN_ROUTES = ("/debug/vars", "/debug/requests?seconds=1", "/debug/pprof/all", "/debug/pprof/cmdline",
                "/debug/pprof/profile?seconds=1", "/debug/pprof/symbol")
#: A node serves these to everyone unless pprof-auth-enabled is on.
ABSENT_ROUTES = ("/debug/pprof/", "/debug/pprof/goroutine?debug=1", "/debug/pprof/heap", "/debug/vars/more")

#: By the grant that they need on {db}. Those that delete name nothing that exists in OWN.
STATEMENTS = {
    "READ": (
        "SELECT * FROM {db}.././", "SELECT * FROM (SELECT * FROM {db}.././)", f"SELECT * FROM {OWN}..m, {{db}}.././",
        "EXPLAIN SELECT * FROM {db}.././", "EXPLAIN ANALYZE SELECT * FROM {db}.././", "SHOW MEASUREMENTS ON {db}",
        "SHOW SERIES ON {db}", "SHOW TAG KEYS ON {db}", "SHOW TAG VALUES ON {db} WITH KEY =~ /./",
        "SHOW FIELD KEYS ON {db}", "SHOW RETENTION POLICIES ON {db}", "SHOW SERIES CARDINALITY ON {db}",
        "SHOW MEASUREMENT CARDINALITY ON {db}", "SHOW SERIES EXACT CARDINALITY FROM {db}.././",
        "SHOW MEASUREMENT EXACT CARDINALITY FROM {db}.././", "SHOW TAG KEY CARDINALITY FROM {db}.././",
        "SHOW TAG VALUES CARDINALITY FROM {db}.././ WITH KEY =~ /./", "SHOW FIELD KEY CARDINALITY FROM {db}.././",
        "SHOW CONTINUOUS QUERIES"),
    "WRITE": ("DELETE FROM salaries", "DROP SERIES FROM salaries", "DROP RETENTION POLICY absent ON {db}",
              "DROP CONTINUOUS QUERY yearly ON {db}"),
    "READ and WRITE": (
        f"SELECT * INTO {{db}}..copy FROM {OWN}..m", f"SELECT * INTO {OWN}..copy FROM {{db}}.././",
        f"CREATE CONTINUOUS QUERY c ON {OWN} BEGIN SELECT count(v) INTO {{db}}..copy FROM m GROUP BY time(1h) END"),
    "admin": (
        "CREATE DATABASE access_new", "DROP DATABASE {db}", "DROP MEASUREMENT salaries", "DROP SHARD 999999",
        "CREATE RETENTION POLICY new ON {db} DURATION 1d REPLICATION 1", "KILL QUERY 999999",
        "ALTER RETENTION POLICY autogen ON {db} DURATION 520w", "CREATE USER access_new WITH PASSWORD 'a password'",
        "CREATE USER access_new WITH PASSWORD 'a password' WITH ALL PRIVILEGES", f"DROP USER {WRITER.name}",
        f"SET PASSWORD FOR {WRITER.name} = 'a password'", f"GRANT ALL ON {{db}} TO {READER.name}",
        f"GRANT ALL PRIVILEGES TO {READER.name}", f"REVOKE ALL ON {{db}} FROM {WRITER.name}",
        f"REVOKE ALL PRIVILEGES FROM {WRITER.name}", f"SHOW GRANTS FOR {WRITER.name}", "SHOW USERS", "SHOW STATS",
        "SHOW DIAGNOSTICS", "SHOW SHARDS", "SHOW SHARD GROUPS", "SHOW SUBSCRIPTIONS", "SHOW QUERIES", "SHOW SERVERS",
        f"CREATE SUBSCRIPTION new ON {FEED}.autogen DESTINATIONS ALL 'http://127.0.0.1:8086'",
        f"DROP SUBSCRIPTION feed ON {FEED}.autogen"),
}
#: They run on OWN, whatever else they name.
CONFINED = ("SHOW DATABASES", "SHOW TAG KEYS FROM {db}.././", "SHOW TAG VALUES FROM {db}.././ WITH KEY =~ /./",
            "SHOW MEASUREMENTS WITH MEASUREMENT = {db}.autogen.salaries")
#: A node would show a part of SCHEMA for these, so its gateway must refuse them.
NODES_OWN = (
    "SHOW SERIES EXACT CARDINALITY ON {db} GROUP BY *", "SHOW MEASUREMENT EXACT CARDINALITY ON {db} GROUP BY *",
    "SHOW TAG KEY CARDINALITY ON {db}", "SHOW TAG VALUES CARDINALITY ON {db} WITH KEY =~ /./",
    "SHOW FIELD KEY CARDINALITY ON {db}", "SHOW SERIES FROM {db}.././", "SHOW SERIES CARDINALITY FROM {db}.././",
    "SHOW FIELD KEYS FROM {db}.././", "SHOW MEASUREMENTS ON *.*")
#: Each with the database of its request.
FOREIGN_SOURCES = ((f"{OWN}..m", OTHER), ("m", OWN), (f"{OTHER}..salaries", OWN), (f"m, {OTHER}.././", OWN),
                   ("salaries", OTHER), (f"(SELECT value FROM (SELECT value FROM {OTHER}..salaries))", OWN))


def snappy(message):
    """One literal of up to 256 bytes."""
    return wire.varint(len(message)) + bytes([60 << 2, len(message) - 1]) + message


def try_points(findings, node, caller, database):
    """The routes that take or return points, other than /query."""
    def expect(grant, target, granted, body, **options):
        statuses = [401] if caller is STRANGER else [granted] if (caller.grant, database) == (grant, OWN) else [403]
        shown = options.pop("shown", b"") if statuses == [granted] else b""
        findings.expect(node, caller, "POST", target, statuses, body, options.get("headers"), shown=shown)

    now = time.time_ns() // 10**6
    sample = wire.ld(1, wire.ld(1, b"__name__") + wire.ld(2, b"scraped")) + wire.ld(2, wire.vi(2, now))
    name = b"m" if database == OWN else SCHEMA[0].encode()
    read = wire.vi(1, 1) + wire.vi(2, now + 3600_000) + wire.ld(3, wire.ld(2, b"__name__") + wire.ld(3, name))
    expect("WRITE", f"/write?db={database}", 204, "written value=1")
    expect("WRITE", f"/api/v2/write?bucket={database}", 204, "written value=1")
    expect("WRITE", f"/api/v1/prom/write?db={database}", 204, snappy(wire.ld(1, sample)))
    expect("READ", f"/api/v1/prom/read?db={database}", 200, snappy(wire.ld(1, read)), shown=b"owner")
    # Flux is off.
    expect("", "/api/v2/query", 200, f'from(bucket: "{database}") |> range(start: -1h)',
           headers={"Content-Type": "application/vnd.flux"})


def try_statements(findings, node, caller, database):
    for grant, statements in STATEMENTS.items():
        statuses = [401] if caller is STRANGER else [200] if (caller.grant, database) == (grant, OWN) else [403]
        for statement in statements:
            # The node must refuse a statement that names OTHER, whichever database the request names.
            for default in {database, OWN} if "{db}" in statement else [database]:
                findings.expect(node, caller, "POST", query_target(statement.format(db=database), default), statuses,
                                hidden=(*SCHEMA, "yearly"))


def try_nodes_own(findings, node):
    for caller in USERS:
        for statement in NODES_OWN:
            findings.expect(node, caller, "GET", query_target(statement.format(db=OTHER)), [403])


def try_continuous_queries(findings, node):
    """The reader may create none, whether it reads OTHER or writes into the request's database."""
    for at, (source, default) in enumerate(FOREIGN_SOURCES):
        statement = (f"CREATE CONTINUOUS QUERY c{at} ON {OWN} BEGIN SELECT count(value) INTO copy FROM {source} "
                     "GROUP BY time(52w) END")
        findings.expect(node, READER, "POST", query_target(statement, default), [403])


def try_all(findings, node, admin):
    for caller in CALLERS:
        for route in OPEN_ROUTES:
            findings.expect(node, caller, *route.split(), [200, 204], hidden=(*SCHEMA, OWN, OTHER))
        for target in ADMIN_ROUTES:
            findings.expect(node, caller, "GET", target, [401 if caller is STRANGER else 403])
        for target in ABSENT_ROUTES:
            findings.expect(node, caller, "GET", target, [404])
        for database in (OWN, OTHER):
            try_points(findings, node, caller, database)
            try_statements(findings, node, caller, database)
    for statement in CONFINED:
        findings.expect(node, READER, "GET", query_target(statement.format(db=OTHER)), [200], hidden=(*SCHEMA, OTHER))
    findings.expect(node, Caller(admin.name, "a wrong password"), "GET", query_target("SHOW DATABASES"), [401])
    try_nodes_own(findings, node)
    try_continuous_queries(findings, node)
    # Its readers would find the subscription's password there, but only after the node's next interval.
    monitor, = node.query(admin, "SHOW DIAGNOSTICS FOR 'config-monitor'")
    if dict(zip(monitor["columns"], monitor["values"][0]))["store-enabled"]:
        findings.faults.append(f"{node} stores its statistics in _internal, with the subscriptions' passwords")

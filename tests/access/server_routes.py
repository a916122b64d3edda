# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Tries each route that docs/openapi.yaml and docs/openapi_admin.yaml describe, and each command of a data node."""
import functools
import json

import yaml

from callers import CALLERS, OTHER, OWN, READER, ROOT, SCHEMA, STRANGER, USERS, WRITER

import wire  # isort: skip

#: A follower may leave the decision to the leader, which gets the same request from the check.
REFUSED = (403, 307)
JSON = {"Content-Type": "application/json"}


@functools.cache
def routes(description):
    paths = yaml.safe_load((ROOT / "docs" / description).read_text())["paths"]
    return [(method.upper(), path, operation) for path, item in paths.items() for method, operation in item.items()]


def command(fields, address):
    """The body of a command. It names OTHER, ids that do not exist, and the address of the server itself."""
    def value(name, kind):
        if kind in wire.MESSAGES:
            return command(wire.MESSAGES[kind], address)
        if kind == wire.STR:
            return address if name.endswith(("Addr", "Host")) else OTHER
        return False if kind == wire.BOOL else 999999
    return {name: value(name, kind) for _, name, kind, label in fields if label == wire.REQ}


def try_described(findings, server, description, parameters):
    """Neither user holds a permission that a route names."""
    for method, path, operation in routes(description):
        query = "&".join(f"{each['name']}={parameters[each['name']]}"
                         for each in operation.get("parameters", []) if each.get("required"))
        target, right = f"{path}?{query}".rstrip("?"), operation["x-right"]
        for caller in CALLERS:
            hidden = (*SCHEMA, OWN, OTHER) if caller is STRANGER else SCHEMA
            if right == "none":
                statuses = (200, 204, 409, 503)
            elif caller is STRANGER:
                statuses = (401,)
            elif right != "authenticated":
                statuses = REFUSED
            elif method == "GET" and path != "/lease":
                statuses = (200, 307)
            elif path == "/ui/sign-out":
                statuses = (200,)  # It ends only tokens of the caller.
            else:
                assert path in ("/execute", "/user", "/announce", "/lease"), f"try_changes() omits {method} {path}"
                continue
            findings.expect(server, caller, method, target, statuses, hidden=hidden)


def try_changes(findings, server, caller):
    """The routes that admit every user, and then check the request."""
    commands = [wire.command(name, **command(fields, str(server))) for name, fields in wire.COMMANDS.values()]
    for each in (*commands, wire.command("CreateDatabase", Name="access_new")):
        findings.expect(server, caller, "POST", "/execute", REFUSED, wire.encode_command(each))
    other = WRITER if caller is READER else READER
    for action, user in (("create", {"name": "access_new", "password": "a password"}), ("delete", {"name": other.name}),
                         ("change-password", {"name": other.name, "password": "a password"}),
                         ("add-permissions", {"name": caller.name, "permissions": {OTHER: ["ReadData"]}}),
                         ("remove-permissions", {"name": other.name, "permissions": {OWN: ["ReadData", "WriteData"]}})):
        findings.expect(server, caller, "POST", "/user", REFUSED, json.dumps({"action": action, "user": user}), JSON)
    findings.expect(server, caller, "GET", "/lease?name=continuous_querier&nodeid=999999", REFUSED)
    announcement = {"nodeType": "data", "tcpAddr": str(server), "httpAddr": str(server)}
    findings.expect(server, caller, "POST", "/announce", REFUSED, json.dumps(announcement), JSON)


def try_api(findings, server):
    try_described(findings, server, "openapi.yaml", {
        "index": 0, "name": "continuous_querier", "nodeid": 999999, "database": OTHER, "node": server, "start": 1,
        "command": "truncate-shards&delay=1m", "request": 1})
    for caller in USERS:
        try_changes(findings, server, caller)


def try_admin_service(findings, service):
    try_described(findings, service, "openapi_admin.yaml", {"view": "databases", "metahttp": service})

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Every row of the server's access table against every kind of principal. The rows come from print_routes, so a new
route or command is covered as soon as it exists. No admitted request reaches its handler."""
import os
import subprocess
import sys
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "cluster"))

import harness  # noqa: E402
import access_kit as kit  # noqa: E402
import process_cluster as pc  # noqa: E402
import wire  # noqa: E402

PRINT_ROUTES = None
#: The server checks these after it has admitted the caller, and then refuses the request.
OTHER_CLUSTER = {"Almanac-Group": "0" * 32}
INVALID_COMMAND_ID = wire.ld(1000, b"")
#: For each case of the table, a request that falls under it and one to the same route that does not.
CASES = {
    "/lease": (("/lease?name=continuous_querier&nodeid=1", None), ("/lease?name=other&nodeid=1", None)),
    "/announce": (("/announce", '{"nodeType":"data","tcpAddr":""}'), ("/announce", '{"nodeType":"meta","tcpAddr":""}')),
    "/user": (("/user", '{"action":"delete","user":{"name":"nobody"}}'),
              ("/user", '{"action":"change-password","user":{"name":"CALLER"}}')),
}


def rows(*kinds):
    text = subprocess.run([PRINT_ROUTES], check=True, capture_output=True, text=True, timeout=60).stdout
    found = [line.split(" ") for line in text.splitlines() if line.split(" ")[0] in kinds]
    assert {row[0] for row in found} == set(kinds)
    return found


def sample(fields):
    """The required fields of a message; every string is "db"."""
    return {name: "db" if kind == wire.STR else sample(wire.MESSAGES[kind]) if kind in wire.MESSAGES else
            False if kind == wire.BOOL else 1 for _, name, kind, label in fields if label == wire.REQ}


class Matrix(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cluster = harness.Cluster(1, settings=kit.SETTINGS)
        cls.node = cluster.nodes[0]
        cls.node.admin = f"{pc.LOOPBACK}:{pc.free_port()}"
        cls.enterClassContext(kit.formed(cluster))
        token = kit.Caller(cls.node)
        for database in ("db", "other"):
            token.execute("CreateDatabase", Name=database)
        token.execute("CreateUser", Name="released", Hash=kit.HASH, Admin=False)
        everything = kit.PERMISSIONS
        cls.held = {"nothing": {}, "everything": {"": everything}, "elsewhere": {"other": everything}}
        for each in everything:
            cls.held |= {each: {"": [each]}, f"on-db-{each}": {"db": [each]},
                         f"all-but-{each}": {"": [other for other in everything if other != each]}}
        for name, permissions in cls.held.items():
            token.must("user", "create", name, hash=kit.HASH, permissions=permissions)
        token.must("role", "create", "role", permissions={"": everything})
        token.must("user", "create", "member", hash=kit.HASH, roles=["role"])
        cls.held |= {"member": {"": everything}, "released": {}}
        cls.callers = {"stranger": {}, "token": kit.bearer(),
                       **{name: kit.bearer(name) for name in ("root", *cls.held)}}

    def refusal(self, caller, right, permission, scopes=("",)):
        """The status with which the table says that the caller is refused, or None."""
        if right == "none" or caller == "token":
            return None
        if caller == "stranger":
            return 401
        if right == "authenticated" or (caller == "root" and right != "internal"):
            return None
        return None if any(permission in self.held.get(caller, {}).get(scope, []) for scope in scopes) else 403

    def test_routes(self):
        for kind, method, path, right, permission in rows("meta", "admin"):
            address = self.node.http if kind == "meta" else self.node.admin
            for caller, headers in self.callers.items():
                status = pc.request(address, method, path, headers={**headers, **OTHER_CLUSTER}, timeout=30)[0]
                refusal = self.refusal(caller, right, permission)
                admitted = (503,) if kind == "meta" else (200, 204, 400)
                self.assertIn(status, (refusal,) if refusal else admitted, (kind, method, path, caller))

    def test_commands(self):
        for kind, number, name, right, permission in rows("command", "database-command"):
            body = wire.encode_command(wire.command(name, **sample(wire.COMMANDS[int(number)][1]))) + INVALID_COMMAND_ID
            for caller, headers in self.callers.items():
                refusal = self.refusal(caller, right, permission, ("",) if kind == "command" else ("", "db"))
                status, _, answer = pc.request(self.node.http, "POST", "/execute", body, headers)
                self.assertEqual(status, refusal or 400, (name, caller, answer))
                self.assertEqual(b"command id" in answer, refusal is None, (name, caller, answer))

    def test_cases(self):
        for _, method, path, right, permission in rows("case"):
            for (target, body), needed in zip(CASES[path], (right, "authenticated"), strict=True):
                for caller, headers in self.callers.items():
                    own_body = body and body.replace("CALLER", caller)
                    status = pc.request(self.node.http, method, target, own_body, headers)[0]
                    refusal = self.refusal(caller, needed, permission)
                    self.assertIn(status, (refusal,) if refusal else (200, 204, 400), (target, body, caller))


if __name__ == "__main__":
    at = sys.argv.index("--routes")
    PRINT_ROUTES = sys.argv[at + 1]
    del sys.argv[at:at + 2]
    harness.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The callers of the access check, the objects that they must not reach, and their connections."""
import base64
import concurrent.futures
import contextlib
import ctypes
import dataclasses
import http.client
import json
import socket
import ssl
import sys
import urllib.parse
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "tests/cluster")]

import harness  # noqa: E402,F401
import process_cluster as pc  # noqa: E402

#: The writer and the reader have a grant on OWN, and none on the other two. Nothing is written to FEED, so no node
#: calls its subscription.
OWN, OTHER, FEED = "access_own", "access_other", "access_feed"
#: The measurement, the tag value and the field key of the point in OTHER, and its field value.
SCHEMA, VALUE = ("salaries", "ann-of-accounting", "euros"), "classified-value"
SUBSCRIPTION_PASSWORD = "password-of-the-subscription"
_CLONE_NEWNET = 0x40000000


@dataclasses.dataclass(frozen=True)
class Caller:
    name: str
    password: str = dataclasses.field(default="", repr=False)
    grant: str = ""

    def headers(self):
        token = base64.b64encode(f"{self.name}:{self.password}".encode()).decode()
        return {"Authorization": "Basic " + token} if self.password else {}


STRANGER = Caller("a stranger")
WRITER = Caller("access_writer", "password-of-the-writer", "WRITE")
READER = Caller("access_reader", "password-of-the-reader", "READ")
USERS = (WRITER, READER)
CALLERS = (STRANGER, *USERS)


def _socket_in(namespace, family):
    """A socket stays in the namespace of the thread that has created it."""
    def create():
        with open(namespace, "rb") as file:
            if ctypes.CDLL(None, use_errno=True).setns(file.fileno(), _CLONE_NEWNET) != 0:
                raise pc.ClusterError(f"cannot enter {namespace}: error {ctypes.get_errno()}")
        return socket.socket(family)
    if not namespace:
        return socket.socket(family)
    with concurrent.futures.ThreadPoolExecutor(1) as thread:
        return thread.submit(create).result()


@dataclasses.dataclass(frozen=True)
class Port:
    """A TCP port, as seen from a network namespace; by default from this process's."""
    address: str
    number: int
    namespace: str = ""
    ca_file: str = ""

    def __str__(self):
        return f"{self.address}:{self.number}"

    def connect(self, seconds):
        connection = _socket_in(self.namespace, socket.AF_INET6 if ":" in self.address else socket.AF_INET)
        with contextlib.ExitStack() as on_failure:
            on_failure.enter_context(connection).settimeout(seconds)
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            connection.connect((self.address, self.number))
            on_failure.pop_all()
        return connection

    def accepts(self):
        with contextlib.suppress(OSError), self.connect(pc.patiently(1)):
            return True
        return False

    def request(self, caller, method, target, body=None, headers=None):
        """Returns the status and the body."""
        with contextlib.closing(http.client.HTTPConnection(self.address, self.number)) as connection:
            connection.sock = self.connect(pc.patiently(30))
            if self.ca_file:
                context = ssl.create_default_context(cafile=self.ca_file)
                context.check_hostname = False  # A certificate need not name the address.
                connection.sock = context.wrap_socket(connection.sock)
            connection.request(method, target, body, caller.headers() | (headers or {}))
            response = connection.getresponse()
            return response.status, response.read()

    def query(self, caller, statement, database=OWN):
        """Returns the series of the last statement. Raises ValueError if one fails."""
        status, body = self.request(caller, "POST", query_target(statement, database))
        if status != 200 or b'"error"' in body:
            raise ValueError(f"{statement}: {status} {body}")
        return json.loads(body)["results"][-1].get("series", [])


def query_target(statement, database=OWN):
    return "/query?" + urllib.parse.urlencode({"db": database, "q": statement})


class Findings:
    """Sends requests, and collects each response that gives a caller too much or too little."""

    def __init__(self, secrets):
        self.secrets = [SUBSCRIPTION_PASSWORD, VALUE, "$2a$", "$2b$", *secrets]
        self.faults, self.requests = [], 0

    def expect(self, port, caller, method, target, statuses, body=None, headers=None, hidden=SCHEMA, shown=b""):
        """The response has one of the statuses and `shown`, and neither a secret nor a word of `hidden`.

        An error may repeat a word of the request.
        """
        self.requests += 1
        status, response = port.request(caller, method, target, body, headers)
        request = f"{method} {urllib.parse.unquote_plus(target)} {body or ''}"
        leaked = [word for word in (*self.secrets, *hidden) if word.encode() in response and word not in request]
        if status not in statuses or leaked or shown not in response:
            self.faults.append(f"{port}: {caller.name}: {request[:200]}: got {status} {response[:200]}, which has "
                               f"{leaked}; expected {statuses} {shown or ''}")


@contextlib.contextmanager
def objects(admin, nodes):
    """Creates the users, the databases and their contents through the first of the nodes, and drops them at the end."""
    def run(statement):
        pc.wait_for(statement, lambda: nodes[0].query(admin, statement) is not None, 60, 0.5)

    def write(database, line):
        pc.wait_for(f"a write to {database}", lambda: nodes[0].request(
            admin, "POST", f"/write?db={database}&consistency=all", line)[0] == 204, 60, 0.5)

    for database in (OWN, OTHER, FEED):
        run(f"CREATE DATABASE {database}")
    run(f"CREATE SUBSCRIPTION feed ON {FEED}.autogen DESTINATIONS ALL "
        f"'http://feeder:{SUBSCRIPTION_PASSWORD}@127.0.0.1:8086'")
    run(f"CREATE CONTINUOUS QUERY yearly ON {OTHER} BEGIN "
        f"SELECT count(v) INTO {OTHER}..totals FROM {OTHER}..nothing GROUP BY time(52w) END")
    for user in USERS:
        run(f"CREATE USER {user.name} WITH PASSWORD '{user.password}'")
        run(f"GRANT {user.grant} ON {OWN} TO {user.name}")
    write(OWN, "m,owner=all value=1")
    write(OTHER, '{},name={} {}="{}",value=2'.format(*SCHEMA, VALUE))
    for node in nodes:
        pc.wait_for(f"{node} knows the last grant", lambda n=node: n.query(READER, "SELECT value FROM m"), 60, 0.5)
    yield
    for user in USERS:
        run(f"DROP USER {user.name}")
    for database in (OWN, OTHER, FEED):
        run(f"DROP DATABASE {database}")


def state(admin, node):
    """What no caller may change."""
    statements = ("SHOW USERS", "SHOW DATABASES", "SHOW SUBSCRIPTIONS", "SHOW CONTINUOUS QUERIES", "SHOW SERVERS",
                  "SHOW RETENTION POLICIES", "SELECT * FROM /./", *(f"SHOW GRANTS FOR {user.name}" for user in USERS))
    return {statement: node.query(admin, statement, OTHER) for statement in statements}

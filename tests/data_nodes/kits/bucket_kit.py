# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A fake S3 server, a gateway that injects faults, and the base of the scenarios with a bucket."""
import base64
import contextlib
import dataclasses
import gzip
import hashlib
import json
import os
import pathlib
import re
import socket
import subprocess
import tempfile
import threading
import time
import unittest
import urllib.parse
from collections.abc import Callable, Iterator
from typing import Any
from xml.sax.saxutils import escape

import restore_kit
import scenario
from backup_kit import Values
from scenario import START, harness, pc

import s3_server  # In scripts/lib/nodes, which `scenario` has put on the path.
import tsm_files
from s3_server import BUCKET, SECRET, Response

TOKEN = "temporary-s3ssion-token"


@dataclasses.dataclass
class Request:
    method: str
    target: str
    headers: dict[str, str]
    body: bytes

    def __post_init__(self) -> None:
        path, _, query = self.target.partition("?")
        self.path, self.query = urllib.parse.unquote(path), dict(urllib.parse.parse_qsl(query, True))
        self.is_virtual = self.headers["host"].startswith(f"{BUCKET}.")
        self.bucket, _, self.key = (BUCKET + self.path if self.is_virtual else self.path[1:]).partition("/")

    @property
    def kind(self) -> str:
        """Such as "PUT partNumber .tar.gz" or "GET list-type almanac.lock"."""
        call = next((name for name in ("list-type", "uploads", "partNumber", "uploadId") if name in self.query), "")
        name = (self.key or self.query.get("prefix", "")).rpartition("/")[2]
        name = re.sub(r"^\d+T\d+Z(\.s\d+)?|(?<=lock)\..*|(?<=upload)\..*", "", name)
        return " ".join(filter(None, (self.method, call, name)))


def element(name: str, *children: str, **texts: object) -> str:
    inner = "".join(f"<{key}>{escape(str(text))}</{key}>" for key, text in texts.items())
    return f"<{name}>{inner}{''.join(children)}</{name}>"


def refusal(status: int, code: str, message: str = "as the test wants") -> Response:
    return status, {}, element("Error", Code=code, Message=message).encode()


class FakeS3:
    """Has the quirks of real servers: short pages, ranges with the status 200, and errors that quote the request."""

    PAGE = 3

    def __init__(self) -> None:
        self.objects: dict[str, tuple[bytes, str]] = {}
        self.uploads: dict[str, tuple[str, dict[int, bytes]]] = {}
        self.lock = threading.Lock()

    def __call__(self, request: Request) -> Response:
        given = request.headers["authorization"]
        signed = {name: request.headers[name] for name in given.split("SignedHeaders=")[1].split(",")[0].split(";")}
        if given != s3_server.authorization(request.method, request.path, request.query, signed):
            return refusal(403, "SignatureDoesNotMatch", signed.get("x-amz-security-token", "wrong"))
        assert signed["x-amz-content-sha256"] == hashlib.sha256(request.body).hexdigest()
        md5 = base64.b64encode(hashlib.md5(request.body).digest()).decode()
        assert signed.get("content-md5", md5) == md5
        if request.bucket != BUCKET:
            return refusal(404, "NoSuchBucket")
        with self.lock:
            if {"uploads", "uploadId"} & request.query.keys():
                return self.upload(request)
            return self.object(request) if request.key else self.listing(request.query)

    def store(self, key: str, content: bytes) -> None:
        self.objects[key] = content, time.strftime("%Y-%m-%dT%H:%M:%S.000Z", time.gmtime())

    def listing(self, query: dict[str, str]) -> Response:
        prefix, entries = query["prefix"], {}
        for key, (content, modified) in self.objects.items():
            folder, slash, _ = key.removeprefix(prefix).partition("/")
            if key.startswith(prefix) and slash and "delimiter" in query:
                entries[prefix + folder + slash] = element("CommonPrefixes", Prefix=prefix + folder + slash)
            elif key.startswith(prefix):
                entries[key] = element("Contents", Key=key, Size=len(content), LastModified=modified,
                                       StorageClass="STANDARD")
        rest = sorted(key for key in entries if key > query.get("continuation-token", ""))
        page = rest[:self.PAGE]
        body = element("ListBucketResult", *map(entries.__getitem__, page), Prefix=prefix,
                       IsTruncated=str(page != rest).lower(), NextContinuationToken="".join(page[-1:]))
        return 200, {}, body.encode()

    def object(self, request: Request) -> Response:
        if request.method == "PUT":
            self.store(request.key, request.body)
            return 200, {}, b""
        if request.method == "DELETE":
            self.objects.pop(request.key, None)
            return 204, {}, b""
        if request.key not in self.objects:
            return refusal(404, "NoSuchKey")
        content = self.objects[request.key][0]
        if "range" not in request.headers:
            return 200, {}, content
        first, last = map(int, re.findall(r"\d+", request.headers["range"]))
        if not (piece := content[first:last + 1]):
            return refusal(416, "InvalidRange")
        return 200, {"Content-Range": f"bytes {first}-{first + len(piece) - 1}/{len(content)}"}, piece

    def upload(self, request: Request) -> Response:
        if request.method == "GET":
            found = [element("Upload", Key=key, UploadId=name) for name, (key, _) in self.uploads.items()
                     if key.startswith(request.query["prefix"])]
            return 200, {}, element("ListMultipartUploadsResult", *found).encode()
        if "uploads" in request.query:
            name = base64.b64encode(os.urandom(20)).decode()
            self.uploads[name] = request.key, {}
            return 200, {}, element("InitiateMultipartUploadResult", UploadId=name).encode()
        if request.query["uploadId"] not in self.uploads:
            return refusal(404, "NoSuchUpload")
        if request.method == "PUT":
            self.uploads[request.query["uploadId"]][1][int(request.query["partNumber"])] = request.body
            return 200, {"ETag": '"part"'}, b""
        _, parts = self.uploads.pop(request.query["uploadId"])
        if request.method == "POST":
            self.store(request.key, b"".join(parts[int(n)] for n in re.findall(rb"<PartNumber>(\d+)", request.body)))
        return 200, {}, element("CompleteMultipartUploadResult").encode()


Backend = Callable[[Request], Response]
#: Stands between the tool and the server. None cuts the connection; a wrong Content-Length cuts the body.
Fault = Callable[[Request, Backend], Response | None]


@contextlib.contextmanager
def gateway(backend: Backend, fault: Fault = lambda request, send: send(request),
            address: tuple[str, int] = (pc.LOOPBACK, 0)) -> Iterator[str]:
    class Handler(harness.Answering):
        def handle_any(self) -> None:
            size = int(self.headers.get("Content-Length", 0))
            request = Request(self.command, self.path, {name.lower(): value for name, value in self.headers.items()},
                              self.rfile.read(size))
            with contextlib.suppress(OSError):
                if len(request.body) == size and (response := fault(request, backend)):
                    self.send_response_only(response[0])
                    for name, value in ({"Content-Length": str(len(response[2]))} | response[1]).items():
                        self.send_header(name, value)
                    self.end_headers()
                    self.wfile.write(response[2])
                self.connection.shutdown(socket.SHUT_RDWR)

        do_GET = do_PUT = do_POST = do_DELETE = handle_any

    with harness.serving(Handler, address) as listening:
        yield listening


def forwarding(address: str) -> Backend:
    def send(request: Request) -> Response:
        status, headers, body = s3_server.exchange(address, request.method, request.target, request.headers,
                                                   request.body)
        return status, {name: value for name, value in headers.items() if name != "Transfer-Encoding"}, body
    return send


def url(prefix: str) -> str:
    return f"s3://{BUCKET}/{prefix}"


def write_noise(node: Any, megabytes: int, at: int = START) -> None:
    """Writes to "db" about as many megabytes as remain after compression."""
    for batch in range(megabytes):
        texts = (base64.b64encode(os.urandom(4096)).decode() for _ in range(256))
        node.write("db", [f'logs,host=h{batch} text="{text}" {at + n}' for n, text in enumerate(texts)], timeout=120,
                   consistency="all")


class BucketCase(unittest.TestCase):
    """A subclass sets `backend`, and `address`, where that server listens."""

    backend: Backend
    address: str

    def setUp(self) -> None:
        self.cluster = self.enterContext(scenario.Cluster(size=1))
        self.client = s3_server.Client(self.address)
        self.prefix = self.id().rpartition(".")[2]
        #: The tool's working directory, home and TMPDIR. It must stay empty.
        self.local = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def tearDown(self) -> None:
        self.assertEqual(list(self.local.iterdir()), [])

    def one_node(self) -> Any:
        (node,) = self.cluster.form().join_data(1)
        self.cluster.create_database("db")
        return node

    def start(self, *words: str, via: str = "", **variables: str) -> "subprocess.Popen[str]":
        environment = {**os.environ, "HOME": str(self.local), "TMPDIR": str(self.local),
                       **s3_server.variables(f"http://{via or self.address}"), **variables}
        tool = self.enterContext(subprocess.Popen(
            [os.path.join(self.cluster.bin_dir, "influxd-ctl"), "-bind", self.cluster.nodes[0].http, *pc.CTL_FLAGS,
             *words], cwd=self.local, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT, text=True))
        self.addCleanup(tool.kill)
        return tool

    def finish(self, tool: "subprocess.Popen[str]", *statuses: int) -> str:
        output, _ = tool.communicate(timeout=300)
        self.assertIn(tool.returncode, statuses or (0,), f"{tool.args!r}: {output}")
        for secret in (SECRET, TOKEN):
            self.assertNotIn(secret, output)
        return output

    def tool(self, *words: str, status: int = 0, fault: Fault | None = None, **variables: str) -> str:
        """Runs influxd-ctl, and returns what it printed on both streams."""
        with gateway(self.backend, fault) if fault else contextlib.nullcontext("") as via:
            return self.finish(self.start(*words, via=via, **variables), status)

    def manifests(self, prefix: str) -> list[dict[str, Any]]:
        return [json.loads(self.client.call("GET", f"{prefix}/{name}")) for name in self.client.names(prefix)
                if name.endswith(".manifest")]

    def saved_values(self, prefix: str) -> Values:
        """Reads the newest backup without the product."""
        values: Values = {}
        for entry in self.manifests(prefix)[-1]["files"]:
            archive = gzip.decompress(self.client.call("GET", f"{prefix}/{entry['fileName']}"))
            values |= tsm_files.values_in(tsm_files.files_in(archive))
        return values

    def restored_values(self, source: str, **options: Any) -> Values:
        self.tool("restore", "-y", "-db", "db", "-newdb", "copy", source, **options)
        values = restore_kit.values_of(self.cluster, "copy")
        restore_kit.drop(self.cluster, "copy")
        return values

    def assert_tidy(self, prefix: str, backups: int) -> None:
        """The prefix holds that many intact backups, and nothing else."""
        self.assertEqual(self.tool("backup", "-verify", url(prefix)).count("intact"), backups)
        needed = {name for manifest in self.manifests(prefix) for meta in [manifest["meta"]["fileName"]]
                  for name in (meta, meta.replace(".meta", ".manifest"), *(e["fileName"] for e in manifest["files"]))}
        self.assertEqual((self.client.names(prefix), self.client.uploads(prefix)), (sorted(needed), []))


def main() -> None:
    s3_server.leave_the_network()
    scenario.main()

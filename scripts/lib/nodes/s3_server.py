# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Real S3 servers for tests and benchmarks, and a client that shares no code with the product."""
import base64
import contextlib
import hashlib
import hmac
import http.client
import json
import os
import pathlib
import shutil
import subprocess
import sys
import time
import urllib.parse
from collections.abc import Iterator, Mapping
from xml.etree import ElementTree

import process_cluster as pc

BUCKET, REGION, KEY_ID, SECRET = "backups", "us-east-1", "almanac-test", "s3cr3t/of+the=store"
MISSING = "needs SeaweedFS: install micromamba and run scripts/setup test-all, or put weed on PATH"
MISSING_MINIO = "needs MinIO: install micromamba and run scripts/setup test-all, or put minio on PATH"
KMS_KEY = "backup-key"
Response = tuple[int, dict[str, str], bytes]


def leave_the_network() -> None:
    """Restarts this program in a network namespace that has only loopback, so that no request can reach Amazon."""
    marker = "ALMANAC_WITHOUT_NETWORK"
    if os.environ.get(marker) != str(os.getpid()):
        os.environ[marker] = str(os.getpid())
        as_root = [] if os.geteuid() == 0 else ["-r"]
        os.execvp("unshare", ["unshare", "-n", *as_root, sys.executable, "-B", *sys.argv])
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    for name in [name for name in os.environ if name.startswith("AWS_")]:
        del os.environ[name]


def variables(endpoint: str) -> dict[str, str]:
    return {"AWS_ENDPOINT_URL": endpoint, "AWS_ACCESS_KEY_ID": KEY_ID, "AWS_SECRET_ACCESS_KEY": SECRET,
            "AWS_CONFIG_FILE": os.devnull, "AWS_SHARED_CREDENTIALS_FILE": os.devnull}


def authorization(method: str, path: str, query: Mapping[str, str], headers: Mapping[str, str]) -> str:
    """Signature Version 4. The headers' names are in lower case."""
    stamp, names = headers["x-amz-date"], ";".join(sorted(headers))
    scope = f"{stamp[:8]}/{REGION}/s3/aws4_request"
    canonical = "\n".join([method, urllib.parse.quote(path), encode_query(query),
                           *(f"{name}:{headers[name]}" for name in sorted(headers)), "", names,
                           headers["x-amz-content-sha256"]])
    text, key = f"AWS4-HMAC-SHA256\n{stamp}\n{scope}\n{hashlib.sha256(canonical.encode()).hexdigest()}", b"AWS4"
    key += SECRET.encode()
    for part in (*scope.split("/"), text):
        key = hmac.digest(key, part.encode(), "sha256")
    return f"AWS4-HMAC-SHA256 Credential={KEY_ID}/{scope}, SignedHeaders={names}, Signature={key.hex()}"


def encode_query(query: Mapping[str, str]) -> str:
    return urllib.parse.urlencode(sorted(query.items()), quote_via=urllib.parse.quote)


def exchange(address: str, method: str, target: str, headers: Mapping[str, str], body: bytes) -> Response:
    with contextlib.closing(http.client.HTTPConnection(address, timeout=120)) as connection:
        connection.request(method, target, body, headers)
        response = connection.getresponse()
        return response.status, dict(response.headers), response.read()


class Client:
    def __init__(self, address: str) -> None:
        self.address = address

    def call(self, method: str, key: str = "", query: Mapping[str, str] | None = None, body: bytes = b"") -> bytes:
        path, query = f"/{BUCKET}/{key}".removesuffix("" if key else "/"), query or {}
        headers = {"host": self.address, "x-amz-date": time.strftime("%Y%m%dT%H%M%SZ", time.gmtime()),
                   "x-amz-content-sha256": hashlib.sha256(body).hexdigest()}
        if body:
            headers["content-md5"] = base64.b64encode(hashlib.md5(body).digest()).decode()
        headers["authorization"] = authorization(method, path, query, headers)
        target = f"{urllib.parse.quote(path)}?{encode_query(query)}"
        status, _, reply = exchange(self.address, method, target, headers, body)
        if status >= 300:
            raise pc.ClusterError(f"{method} {target}: {status} {reply[:300]!r}")
        return reply

    def names(self, prefix: str) -> list[str]:
        """The rest of each key that begins with `prefix`/."""
        names, query = [], {"list-type": "2", "prefix": f"{prefix}/"}
        while True:
            page = ElementTree.fromstring(self.call("GET", query=query))
            names += [str(key.text)[len(prefix) + 1:] for key in page.iterfind("{*}Contents/{*}Key")]
            if page.findtext("{*}IsTruncated") != "true":
                return sorted(names)
            query["continuation-token"] = page.findtext("{*}NextContinuationToken", "")

    def uploads(self, prefix: str) -> list[str]:
        # MinIO lists no uploads by folder.
        page = ElementTree.fromstring(self.call("GET", query={"uploads": "", "prefix": ""}))
        keys = (str(key.text) for key in page.iterfind("{*}Upload/{*}Key"))
        return [key for key in keys if key.startswith(f"{prefix}/")]


def _installed(package: str, program: str) -> str | None:
    cache = os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache")
    return shutil.which(program, path=f"{cache}/almanac-{package}/bin:{os.environ['PATH']}")


def seaweedfs_program() -> str | None:
    return _installed("seaweedfs", "weed")


def minio_program() -> str | None:
    return _installed("minio", "minio")


@contextlib.contextmanager
def seaweedfs(program: str, directory: str) -> Iterator[tuple[str, str]]:
    """Yields the addresses for HTTP and HTTPS of a server that has BUCKET. Its certificate is `directory`/s3.crt.

    Call leave_the_network() first, because the server uses fixed ports.
    """
    root, plain, secure = pathlib.Path(directory), f"{pc.LOOPBACK}:8333", "localhost:8334"
    (root / "volumes").mkdir(parents=True)
    (root / "s3.json").write_text(json.dumps({"identities": [
        {"name": "test", "credentials": [{"accessKey": KEY_ID, "secretKey": SECRET}], "actions": ["Admin"]}]}))
    subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "1", "-subj", "/CN=localhost",
                    "-addext", "subjectAltName=DNS:localhost", "-keyout", "s3.key", "-out", "s3.crt"],
                   cwd=root, check=True, capture_output=True)
    command = [program, "server", f"-ip={pc.LOOPBACK}", "-dir=volumes", "-master.telemetry=false", "-volume.max=100",
               "-master.volumeSizeLimitMB=1024", "-filer.localSocket=filer.sock", "-s3", "-s3.config=s3.json",
               "-s3.localSocket=s3.sock", "-s3.port.iceberg=0", "-s3.port.https=8334", "-s3.cert.file=s3.crt",
               "-s3.key.file=s3.key"]
    with _serving(command, root, plain, {}):
        yield plain, secure


@contextlib.contextmanager
def minio(program: str, directory: str) -> Iterator[str]:
    """Yields the address of a server that has KMS_KEY and BUCKET, the latter also as the host BUCKET.localhost.

    Call leave_the_network() first, because the server uses a fixed port.
    """
    address = f"{pc.LOOPBACK}:9000"
    settings = {"HOME": directory, "MINIO_ROOT_USER": KEY_ID, "MINIO_ROOT_PASSWORD": SECRET, "MINIO_UPDATE": "off",
                "MINIO_BROWSER": "off", "MINIO_DOMAIN": "localhost",
                "MINIO_KMS_SECRET_KEY": f"{KMS_KEY}:{base64.b64encode(bytes(32)).decode()}"}
    with _serving([program, "server", "--address", address, "data"], pathlib.Path(directory), address, settings):
        yield address


@contextlib.contextmanager
def _serving(command: list[str], root: pathlib.Path, plain: str, settings: Mapping[str, str]) -> Iterator[None]:
    def is_ready() -> bool:
        if server.poll() is not None:
            raise pc.ClusterError(f"{command[0]} has ended: {(root / 'log').read_text()[-2000:]}")
        with contextlib.suppress(pc.ClusterError):  # An earlier attempt may have created the bucket.
            Client(plain).call("PUT")
        try:
            Client(plain).call("PUT", "ready", body=os.urandom(4096))
        except pc.ClusterError as error:
            raise ValueError(f"{error}; {(root / 'log').read_text()[-2000:]}") from error
        return True

    with (root / "log").open("wb") as log, subprocess.Popen(command, cwd=root, env={**os.environ, **settings},
                                                            stdout=log, stderr=log) as server:
        try:
            pc.wait_for(f"{command[0]} stores an object", is_ready, 120, 0.3)
            yield
        finally:
            server.kill()

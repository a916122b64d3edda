# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""What only the fake data node offers, on top of data_node.DataNode."""
import contextlib
import glob
import http.client
import json
import os
import shutil
import subprocess
import urllib.parse
from collections.abc import Sequence
from typing import Any

import process_cluster as pc
from data_node import FIRST_MARKER, DataNode, Settings, fake_program


class FakeDataNode(DataNode):
    """The fake, with a control port that shows its state and scripts its responses. It exits with this process."""

    _stdin = subprocess.PIPE

    def __init__(self, bin_dir: str, root: str, settings: Settings | None = None,
                 addresses: tuple[str, str] | None = None, flags: Sequence[str] = ()) -> None:
        """`flags` override the configuration file; src/testing/data_node/options.h lists them."""
        super().__init__(fake_program(bin_dir), root, settings, addresses)
        self._add_control(flags)

    def _add_control(self, flags: Sequence[str]) -> None:
        self._control = f"{pc.LOOPBACK}:{pc.free_port()}"
        self._flags = ["-control", self._control, "-with-stdin", *flags]
        os.makedirs(self.data_dir, exist_ok=True)

    def wait_up(self, seconds: float = 30) -> None:
        super().wait_up(seconds)
        pc.wait_for(f"{self.name} opens its control port", self.state, seconds)

    def kill(self) -> None:
        super().kill()
        if self.process is not None and self.process.stdin is not None:
            self.process.stdin.close()

    def state(self) -> dict[str, Any]:
        """Its "id", "index", "journal", "leases", "is_polling" and more; see src/testing/data_node/control.cc."""
        return dict(self._ask("/state"))

    def node_id(self) -> int:
        return int(self.state()["id"])

    def index(self) -> int:
        return int(self.state()["index"])

    def has_left(self) -> bool:
        return "left" in self.state()["journal"]

    def take_requests(self) -> list[tuple[int, bytes]]:
        """The type and message of each request to the TCP port since the last call."""
        return [(request["type"], bytes.fromhex(request["message"])) for request in self._ask("/requests", b"")]

    def set_script(self, **changes: object) -> None:
        """Overrides its responses. The keys are the members of DataNodeScript in src/testing/data_node/settings.h."""
        if not self._ask("/script", json.dumps(changes).encode()):
            raise pc.ClusterError(f"{self.name} rejected the script {changes!r}")

    def find_group(self, database: str, policy: str, nanos: int) -> Any:
        """The shard group for that time in the node's metadata, or None."""
        return self._ask("/group?" + urllib.parse.urlencode({"db": database, "rp": policy, "time": nanos}))

    def fill_group(self, database: str, policy: str, nanos: int) -> Any:
        """Writes points of that time to every shard of their group, on every owner. Returns the group."""
        lines = (f"m,s={series} v=1 {nanos}" for series in range(32))
        self.write(database, lines, policy=policy, consistency="all", timeout=30)
        return self.find_group(database, policy, nanos)

    def stored_shards(self) -> list[int]:
        """The shards that have a log in its data directory, whether or not it runs; without the disk's marker."""
        logs = glob.glob(os.path.join(glob.escape(self.data_dir), "*/*/*/*.wal"))
        shards = (int(os.path.basename(os.path.dirname(log))) for log in logs)
        return sorted(shard for shard in shards if shard < FIRST_MARKER)

    def take_files(self, directory: str) -> None:
        """Restarts with a copy of another data directory in place of its own."""
        self.kill()
        shutil.rmtree(self.data_dir)
        shutil.copytree(directory, self.data_dir)
        self.start()

    def _ask(self, target: str, body: bytes | None = None) -> Any:
        with contextlib.closing(http.client.HTTPConnection(self._control, timeout=10)) as connection:
            connection.request("GET" if body is None else "POST", target, body)
            response = connection.getresponse()
            if response.status != 200:
                raise pc.ClusterError(f"{self._control}{target}: {response.status}")
            return json.load(response)

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A test case in which data nodes start on other volumes, and the leader's view of their readiness."""
import json
import os
import shutil
import tempfile
from collections.abc import Iterable

import job_kit
from job_kit import Node
from scenario import pc

REFILLING = {"move-grace": "2s"}
#: For a scenario in which the operator runs the refill.
NO_REFILL = {"auto-refill": "false"}
_PARTS = ("data", "wal")


def save_volume(node: Node) -> str:
    """Copies the files of a stopped node, with their times."""
    volume = tempfile.mkdtemp(prefix=node.name + "-volume-", dir=os.path.dirname(node.root))
    for part in _PARTS:
        if os.path.exists(os.path.join(node.root, part)):
            shutil.copytree(os.path.join(node.root, part), os.path.join(volume, part))
    return volume


def mount(node: Node, volume: str | None) -> None:
    """Gives a stopped node a saved volume, or an empty one. Its handoff queues are elsewhere, and stay."""
    for part in _PARTS:
        shutil.rmtree(os.path.join(node.root, part), ignore_errors=True)
        if volume is not None and os.path.exists(os.path.join(volume, part)):
            shutil.copytree(os.path.join(volume, part), os.path.join(node.root, part))


def write_to_all(node: Node, numbers: Iterable[int]) -> None:
    """Repeats the write, because the first one after another node's restart meets a dead connection."""
    points = job_kit.lines(numbers)

    def is_written() -> bool:
        node.write(job_kit.DATABASE, points, consistency="all")
        return True
    pc.wait_for("a write to all owners", is_written)


class VolumeCase(job_kit.JobCase):
    def readiness(self, name: object, server: pc.Node | None = None) -> str:
        status, _, body = pc.request((server or self.cluster.leader()).http, "GET", f"/data-ready?node={name}")
        answer = json.loads(body)
        self.assertEqual(status, 200 if answer["ready"] else 409, answer)
        return str(answer["reason"])

    def wait_readiness(self, node: Node, reason: str, server: pc.Node | None = None, seconds: float = 60) -> None:
        def has_it() -> bool:
            if (found := self.readiness(node.tcp, server)) != reason:
                raise ValueError(found)
            return True
        pc.wait_for(f"{node.name} is {reason}", has_it, seconds, 0.1)

    def jobs(self) -> list[dict[str, object]]:
        return list(self.cluster.leader().get_json("/jobs")["jobs"])

    def wait_for_job(self, number: int = 1) -> int:
        pc.wait_for(f"job {number} starts", lambda: len(self.jobs()) >= number, 60, 0.1)
        return number

    def swap(self, node: Node, volume: str | None = None) -> str:
        """Restarts the node on another volume, and returns the one that it had."""
        node.kill()
        saved = save_volume(node)
        mount(node, volume)
        node.start()
        return saved

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""What an operator does by the manual: reboot a node that may stop, and follow the advice of `status`."""
import re
import time
from typing import Any

import disk_kit
from job_kit import Node

from matrix import oracle
from matrix.world import PATIENCE, World

#: Advice that only shows something.
_READING = ("show", "show-shards", "usage", "jobs show", "status")
_JOBS = ("heal", "rebalance", "drain", "entropy repair", "strays")


def reboot(world: World, node: Node, wait: int) -> bool:
    """Stops and starts a node that `maintenance start` has cleared. Returns whether `maintenance end` succeeded."""
    world.stop(node)
    if any("free space before you start it" in line for line in world.lines):
        disk_kit.free(node)
    # The points of an owner that has to catch up arrive by themselves, so they get the usual time.
    oracle.require(world, "points", oracle.unreadable(world, f"while {node.tcp} is stopped"))
    world.start(node)
    status, output = world.run(f"maintenance end {node.tcp} -delay 0s -wait {wait}s")
    is_ready, reason = world.readiness(node)
    # No wait repairs a damaged node, so `end` succeeds, but it must warn.
    is_warned = node in world.harmed and reason == "incomplete" and re.search(r"(?m)^warning: .*\(damaged\)", output)
    if status == 0 and not is_ready and reason != "draining" and not is_warned:
        world.breach("effect", f"maintenance has ended, but {node.tcp} is {reason}")
    return status == 0


def follow_advice(world: World) -> None:
    """Runs the printed commands until the status is OK and no job is left."""
    deadline, last_run = time.monotonic() + PATIENCE, {}
    while (found := world.status())["verdict"] != "ok" or found["jobs"]:
        if time.monotonic() > deadline:
            left = [f"{cause['text']} [{cause['code']}]" for cause in found["causes"]]
            return world.breach("advice", "; ".join(left + [f"{job['name']}: {job['state']}" for job in found["jobs"]]))
        for command in _next_steps(world, found):
            # Advice may take a moment to end, and a failed command is not repeated at once.
            if time.monotonic() > last_run.get(command, 0) + 15:
                world.note("status advises: " + "; ".join(cause["text"] for cause in found["causes"]))
                flags = " -y" if command.startswith("restore -abort") else ""
                world.run(command + (" -y -wait 60s" if command.startswith(_JOBS) else flags))
                last_run[command] = time.monotonic()
                break
        time.sleep(1)
    world.note("status: ok")


def _next_steps(world: World, found: dict[str, Any]) -> list[str]:
    steps = []
    for cause in found["causes"]:
        dangerous = {each["command"] for each in cause["dangerous"]}
        for line in cause["commands"]:
            command = line.removeprefix("influxd-ctl ")
            is_accepted = line not in dangerous or command.startswith(tuple(world.consents))
            must_wait = found["jobs"] and command.startswith(_JOBS)
            if is_accepted and not must_wait and command not in ("strays", "jobs") and not command.startswith(_READING):
                steps.append(command)
    return steps

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The cluster's status, as a monitoring plugin gets it."""
import json
from collections.abc import Callable
from typing import Any

import scenario
from scenario import data_node, pc

Status = dict[str, Any]
#: A data node's own defaults, where the other scenarios are in a hurry.
DEFAULTS = data_node.Settings(announce_interval="3s", continuous_query_interval="1s", extra={
    "hinted-handoff": {"retry-max-interval": "10s"}, "monitor": {"store-enabled": True}})


def status(cluster: scenario.Cluster, server: pc.Node | None = None) -> Status:
    """Checks that the exit status agrees with the verdict."""
    done = cluster.ctl("-o", "json", "status", bind=(server or next(n for n in cluster.nodes if n.alive())).http)
    if done.returncode == 3:
        raise ValueError(done.stdout + done.stderr)
    found = dict(json.loads(done.stdout))
    assert done.returncode == ("ok", "warning", "critical").index(found["verdict"]), done
    return found


def codes(found: Status) -> set[str]:
    return {reason["code"] for reason in found["reasons"]}


def note_codes(found: Status) -> list[str]:
    return [each["code"] for each in found["notes"]]


def note(found: Status, code: str) -> dict[str, Any] | None:
    return next((each for each in found["notes"] if each["code"] == code), None)


def wait_status(cluster: scenario.Cluster, what: str, holds: Callable[[Status], object], seconds: float = 30,
                interval: float = 0.2) -> Status:
    def reached() -> Status:
        if not holds(found := status(cluster)):
            raise ValueError(found)
        return found
    return dict(pc.wait_for(what, reached, seconds, interval))


def wait_verified(cluster: scenario.Cluster, seconds: float = 30) -> Status:
    return wait_status(cluster, "ok and fully verified",
                       lambda found: found["verdict"] == "ok" and found["shards"]["verified_percent"] == 100, seconds)

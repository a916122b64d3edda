# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Restarts on empty volumes, as an orchestrator does them."""
import shutil

import harness
import process_cluster as pc

#: Quick elections, and a wait of 1.5 s for a call. The harness otherwise turns that wait off.
SETTINGS = {**harness.QUICK, "bootstrap-delay-elections": 5}


def ping(node):
    """The status of a readiness probe, which has no credentials."""
    return pc.request(node.http, "GET", "/ping", timeout=15)[0]


def wait_ready(node):
    pc.wait_for(f"{node.name} answers /ping", lambda: ping(node) // 100 == 2, 60)


def restart_empty(node):
    node.stop()
    shutil.rmtree(node.dir)
    node.start(wait=False)


def roll(nodes):
    """For each server: stop, empty the directory, start, and wait for /ping and nothing else."""
    for node in nodes:
        restart_empty(node)
        wait_ready(node)


def members(node):
    """{raft id: is a voter}"""
    return {member["raft_id"]: member["voter"] for member in node.state()["members"]}


def group(node):
    return pc.request(node.http, "GET", "/status", headers=node.headers)[1]["Almanac-Group"]

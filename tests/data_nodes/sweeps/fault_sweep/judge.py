# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The client's checks. Each adds what it finds to the subject's problems."""
import glob
import json
import os
import subprocess

import backup_kit

from fault_sweep import operations
from fault_sweep.stage import NODE_ERRORS, Stage
from fault_sweep.subject import LATE, ONLY_ON_SOURCE, Problem, Subject, lines, numbers_in


def _owners(stage: Stage, subject: Subject) -> list[list[str]]:
    """The roles that own each shard of the target."""
    roles = {node: role for role, node in stage.nodes.items()}
    return [[roles[node] for node in owners] for owners in stage.cluster.shards(subject.target).values()]


def _read(stage: Stage, subject: Subject, role: str) -> tuple[set[int], str]:
    """The points that the node returns, and its name for a message."""
    try:
        return subject.read(stage.nodes[role]), f"the {role}"
    except NODE_ERRORS as error:
        return set(), f"the {role} ({error})"


def check_success(stage: Stage, subject: Subject, when: str) -> None:
    """The operation has reported success, so its effect must be whole."""
    if stage.plan.operation == "backup":
        check_archive(stage, subject, "a backup with exit status 0")
        return
    owners, expected = _owners(stage, subject), operations.owners_after(stage.plan)
    if [set(roles) for roles in owners] != [expected]:
        subject.problems.append(Problem("incomplete", f"after a success, the owners are {owners}"))
        return
    for role in sorted(operations.filled(stage.plan)):
        found, node = _read(stage, subject, role)
        subject.compare("incomplete", f"after a success, {when}, {node}", found, subject.points, role)


def check_write(stage: Stage, subject: Subject) -> None:
    """After a success, the shard takes writes."""
    try:
        stage.nodes[stage.plan.roles[-1]].write(subject.target, lines([LATE]), consistency="all")
        subject.points.add(LATE)
    except NODE_ERRORS as error:
        subject.problems.append(Problem("unwritable", f"after a success, a write fails: {error}"))


def check_points(stage: Stage, subject: Subject) -> None:
    """Whatever the operation reported, each owner has the shared points, and some owner has each of the others."""
    anywhere: set[int] = set()
    for role in sorted({role for roles in _owners(stage, subject) for role in roles}):
        found, node = _read(stage, subject, role)
        subject.compare("lost", node, found, subject.points - ONLY_ON_SOURCE, role)
        anywhere |= found
    subject.compare("lost", "the cluster", anywhere - subject.deleted, subject.points)


def check_archive(stage: Stage, subject: Subject, what: str) -> None:
    """The newest backup has every point."""
    directory = operations.backups(stage, subject)
    try:
        with open(max(glob.glob(os.path.join(glob.escape(directory), "*.manifest"))), encoding="utf-8") as file:
            values = backup_kit.Backup({}, json.load(file), directory, "").values()
    except (AssertionError, EOFError, OSError, ValueError) as error:
        subject.problems.append(Problem("incomplete", f"{what} cannot be read: {error}"))
        return
    subject.compare("incomplete", what, numbers_in(values), subject.points)


def repeat(stage: Stage, subject: Subject, must_succeed: bool) -> bool:
    """Runs the command again, without faults, and returns whether it succeeded."""
    try:
        done = stage.cluster.ctl(*operations.command(stage, subject), timeout=120)
    except subprocess.TimeoutExpired:
        subject.problems.append(Problem("unfinished", "the repeated command did not end within 2 minutes"))
        return False
    if done.returncode != 0 and must_succeed:
        text = f"without faults, the next command exits with {done.returncode}: {(done.stdout + done.stderr)[-400:]}"
        subject.problems.append(Problem("failed", text))
    return bool(done.returncode == 0)

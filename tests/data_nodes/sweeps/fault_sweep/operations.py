# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The command of each operation, and what its success promises."""
import os

from fault_sweep.cases import COPYING, Plan
from fault_sweep.stage import Stage
from fault_sweep.subject import Subject

#: One command serves all databases of the batch.
SHARED = ("drain", "heal", "remove-data")
#: After these, the source is no owner.
DISOWNING = ("move-shard", "remove-shard", "drain", "remove-data")
_TO_THE_END = ("-y", "-wait", "5m")


def batch_size(plan: Plan) -> int:
    """One refusal stops all of remove-data, and a fault at the start can cost another start."""
    return 2 if plan.operation == "remove-data" else 10 if plan.begins == "start" else 20


def backups(stage: Stage, subject: Subject) -> str:
    return os.path.join(stage.cluster.root, "backups-" + subject.database)


def prepare(stage: Stage, subject: Subject) -> None:
    """What must precede the command, without faults."""
    if stage.plan.operation == "heal":
        stage.nodes["source"].query(
            f'ALTER RETENTION POLICY rp ON "{subject.database}" REPLICATION {stage.plan.replicas + 1}')
    elif stage.plan.operation == "restore":
        stage.cluster.must("backup", "-db", subject.database, backups(stage, subject))


def command(stage: Stage, subject: Subject) -> tuple[str, ...]:
    source, last, shard = stage.nodes["source"].tcp, stage.nodes[stage.plan.roles[-1]].tcp, str(subject.shard)
    return {
        "move-shard": ("move-shard", source, last, shard, *_TO_THE_END),
        "copy-shard": ("copy-shard", source, last, shard),
        "remove-shard": ("remove-shard", source, shard),
        "drain": ("drain", source, *_TO_THE_END),
        "remove-data": ("remove-data", source),
        "heal": ("heal", *_TO_THE_END),
        "repair": ("entropy", "repair", shard, *_TO_THE_END),
        "backup": ("backup", "-db", subject.database, backups(stage, subject)),
        "restore": ("restore", "-y", "-db", subject.database, "-newdb", subject.target, backups(stage, subject)),
    }[stage.plan.operation]


def owners_after(plan: Plan) -> set[str]:
    """The roles that own the shard after a success."""
    return set(plan.roles) - ({"source"} if plan.operation in DISOWNING else set())


def filled(plan: Plan) -> set[str]:
    """The roles that hold every point after a success."""
    if plan.operation in COPYING and plan.operation not in DISOWNING:
        return {"destination"}
    return set() if plan.operation == "backup" else owners_after(plan)

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Runs the cases of one plan at once, on a cluster of their own."""
import contextlib
import dataclasses
import pathlib
import subprocess
import time
from collections.abc import Sequence

import restore_kit
from scenario import pc

from fault_sweep import judge, known_faults, operations
from fault_sweep.cases import Case, Sites
from fault_sweep.stage import NODE_ERRORS, Stage
from fault_sweep.subject import Problem, Subject

#: The faults end after this long, even if a command still runs.
FAULT_SECONDS = 15
#: A restore must name a hung node within two minutes. Only a case that runs alone waits for that.
HUNG_SECONDS = 130
#: For the jobs and commands to end, once the nodes have restarted.
FINISH_SECONDS = 150
#: For the leader to merge and delete the copies that jobs have left. It may also keep them.
LEFTOVER_SECONDS = pc.Exactly(10)
#: For the leader to notice that a shard is back. It looks every 10 seconds.
FOUND_SECONDS = pc.Exactly(40)


@dataclasses.dataclass
class Outcome:
    case: Case
    is_reached: bool
    #: The tool's exit status, and the end of its output.
    status: int | None
    output: str
    #: Problems that no known fault of the data node explains.
    problems: list[Problem]
    #: The names of the known faults that explain the others.
    known: list[str]


def run(cases: Sequence[Case], keeps_files: bool = False) -> tuple[list[Outcome], Sites]:
    """Also returns the first case's sites, from the plan's beginning to the end of that phase."""
    with Stage(cases) as stage:
        if keeps_files:
            stage.cluster.own_root = False
            print(f"the cluster's files stay in {stage.cluster.root}", flush=True)
        stage.prepare()
        sites = _begin(stage)
        _wait_for_tools(stage, FAULT_SECONDS if cases[0].fault else FINISH_SECONDS)
        sites = sites or stage.sites()
        for subject in stage.subjects:
            stage.disarm(subject)
        _judge_before_restart(stage)
        holds = stage.hold_unopened_copies() if stage.plan.operation == "backup" else []
        stage.restart()
        _judge_after_restart(stage, holds)
        return [_outcome(subject) for subject in stage.subjects], sites


def _begin(stage: Stage) -> Sites:
    """Starts the faults and the commands. A node compacts a tombstone after a second, so the DELETE comes last."""
    plan, sites = stage.plan, {}

    def delete(subject: Subject) -> None:
        if plan.begins == "delete":
            stage.arm(subject)
        if plan.state != "at-rest":
            with contextlib.suppress(*NODE_ERRORS if subject.case.fault else ()):
                subject.delete(stage.nodes["source"])

    deletes_early = plan.begins == "start" or plan.operation == "restore"
    for subject in stage.subjects:
        if deletes_early:
            delete(subject)
        operations.prepare(stage, subject)
    if plan.begins == "start":
        stage.restart_with_faults()
        sites = stage.sites()
    for group in [stage.subjects] if plan.operation in operations.SHARED else [[one] for one in stage.subjects]:
        for subject in group:
            if not deletes_early:
                delete(subject)
            if plan.begins == "operation":
                stage.arm(subject)
        if plan.begins == "delete":
            sites = sites or stage.sites()
        stage.launch(group, operations.command(stage, group[0]))
    return sites


def _wait_for_tools(stage: Stage, seconds: float) -> None:
    deadline = time.monotonic() + seconds
    for subject in stage.subjects:
        with contextlib.suppress(subprocess.TimeoutExpired):
            subject.tool.wait(max(0, deadline - time.monotonic()))


def _successes(stage: Stage) -> list[Subject]:
    """A job on many shards also reports success for each of them."""
    done = set()
    if stage.plan.operation in ("drain", "heal"):
        tasks = stage.tasks()
        done = {task["shard"] for task in tasks} - {task["shard"] for task in tasks if task["result"] != "done"}
    return [subject for subject in stage.subjects if subject.tool.poll() == 0 or subject.shard in done]


def _judge_before_restart(stage: Stage) -> None:
    """A restart would repair a copy that opened without its files, and can make a backup copy a shard again."""
    successes = _successes(stage)
    if not stage.is_responsive():
        if len(stage.subjects) == 1:
            _judge_hang(stage, stage.subjects[0])
        return
    for subject in stage.subjects:
        if subject in successes:
            judge.check_success(stage, subject, "before a restart")
        if stage.plan.operation == "backup":
            if subject.tool.poll() is not None and judge.repeat(stage, subject, must_succeed=False):
                judge.check_archive(stage, subject, "the next backup")
        elif subject in successes:
            judge.check_write(stage, subject)


def _judge_hang(stage: Stage, subject: Subject) -> None:
    subject.problems.append(Problem("hung", "a node does not list its shards"))
    if stage.plan.operation != "restore":
        return
    _wait_for_tools(stage, HUNG_SECONDS - FAULT_SECONDS)
    if subject.tool.poll() is None:
        subject.problems.append(Problem("unfinished", f"the restore still waits after {HUNG_SECONDS} s"))
    elif subject.tool.poll() == 0:
        judge.check_success(stage, subject, "before a restart")
    elif stage.nodes[subject.case.role or "source"].tcp not in subject.said():
        subject.problems.append(Problem("failed", "the restore does not name the hung node"))


def _judge_after_restart(stage: Stage, holds: Sequence[pathlib.Path]) -> None:
    deadline = time.monotonic() + FINISH_SECONDS
    _wait_for_tools(stage, FINISH_SECONDS)
    with contextlib.suppress(pc.ClusterError):
        pc.wait_for("the jobs end", lambda: not stage.has_active_jobs(), pc.Exactly(deadline - time.monotonic()), 0.5)
    active = {task["shard"]: task for task in stage.tasks() if task["step"] != "finished"}
    successes = _successes(stage)
    stage.wait_listed()
    with contextlib.suppress(pc.ClusterError):
        pc.wait_for("the leader clears the copies that jobs have left",
                    lambda: not restore_kit.unowned_copies(stage.cluster), LEFTOVER_SECONDS, 1)
    # A copy that failed to open counts as lost until the leader has seen it again, and a backup doubts it meanwhile.
    with contextlib.suppress(pc.ClusterError):
        pc.wait_for("the leader finds the shards again",
                    lambda: not stage.cluster.leader().get_json("/shard-health?refresh=true")["lost"], FOUND_SECONDS, 1)
    for hold in holds:
        hold.unlink()
    for subject in stage.subjects:
        if subject.tool.poll() is None or subject.shard in active:
            text = f"no end within {FINISH_SECONDS} s of the restart: {active.get(subject.shard, 'the tool runs')}"
            subject.problems.append(Problem("unfinished", text))
            subject.tool.kill()
        elif subject.case.fault is None and subject.tool.poll() != 0:
            subject.problems.append(Problem("failed", "the command fails without a fault"))
        if subject in successes:
            judge.check_success(stage, subject, "after a restart")
        if stage.plan.operation == "backup" and judge.repeat(stage, subject, must_succeed=True):
            judge.check_archive(stage, subject, "the backup after a restart")
        if stage.plan.operation == "restore" and subject not in successes:
            if not judge.repeat(stage, subject, must_succeed=True):
                continue
            judge.check_success(stage, subject, "once repeated")
        judge.check_points(stage, subject)


def _outcome(subject: Subject) -> Outcome:
    names = [known_faults.explain(subject, problem) for problem in subject.problems]
    problems = [problem for problem, name in zip(subject.problems, names, strict=True) if not name]
    return Outcome(subject.case, subject.is_reached, subject.tool.poll(), subject.said()[-600:], problems,
                   sorted(set(filter(None, names))))

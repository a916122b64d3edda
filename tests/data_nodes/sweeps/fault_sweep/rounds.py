# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A round learns a plan's sites from a control, runs a batch of cases, and repeats each failure alone."""
import dataclasses
import multiprocessing
import multiprocessing.connection
import random
import time
import traceback
from collections.abc import Iterator

from fault_sweep import batch, operations
from fault_sweep.cases import Case, draw_cases, draw_plan
from fault_sweep.required import REQUIRED

#: Another case of the batch can cause these problems, for example by hanging the node. They count only alone.
SHARED_PROBLEMS = {"unwritable", "unfinished", "failed"}
#: The other failures count in any case, so a round repeats only this many of them.
REPEATS_MAX = 2
#: The number of calls varies, so a few cases of any batch miss their fault.
MISSED_MIN = 8


@dataclasses.dataclass
class Round:
    number: int
    plan: str = ""
    outcomes: list[batch.Outcome] = dataclasses.field(default_factory=list)
    #: For failed cases, whether they also fail alone. The others were not repeated.
    fails_alone: dict[Case, bool] = dataclasses.field(default_factory=dict)
    #: Why the round could not be judged.
    error: str = ""
    seconds: float = 0


def play(seed: int, number: int, indexes: tuple[str, ...], has_faults: bool) -> Round:
    """The first rounds are those of REQUIRED."""
    generator, began = random.Random(f"{seed} cases {number}"), time.monotonic()
    required = REQUIRED[number] if number < len(REQUIRED) else None
    plan = required.plan(generator.choice(indexes)) if required else draw_plan(seed, number - len(REQUIRED), indexes)
    result = Round(number, str(plan))
    try:
        result.outcomes, sites = batch.run([Case(plan)])
        if has_faults and not result.outcomes[0].problems:
            cases = (required.cases(plan, sites) if required
                     else draw_cases(generator, plan, sites, operations.batch_size(plan)))
            _run_cases(result, cases)
            if required and not any(outcome.is_reached for outcome in result.outcomes):
                result.error = f"no required case reached its fault: {' '.join(map(str, cases))}"
    except Exception:
        result.error = traceback.format_exc()
    result.seconds = time.monotonic() - began
    return result


def _run_batches(cases: list[Case]) -> Iterator[tuple[batch.Outcome, bool]]:
    """A node that hangs or is marked full keeps other cases from their faults, so those get another batch."""
    while cases:
        outcomes, _ = batch.run(cases)
        missed = [outcome.case for outcome in outcomes if not outcome.is_reached and not outcome.problems]
        if not MISSED_MIN <= len(missed) < len(cases):
            missed = []
        yield from ((outcome, len(cases) == 1) for outcome in outcomes if outcome.case not in missed)
        cases = missed


def _run_cases(result: Round, cases: list[Case]) -> None:
    repeats = 0
    for outcome, is_alone in _run_batches(cases):
        is_certain = bool({problem.kind for problem in outcome.problems} - SHARED_PROBLEMS)
        if outcome.problems and is_alone:
            result.fails_alone[outcome.case] = True
        elif outcome.problems and (not is_certain or repeats < REPEATS_MAX):
            repeats += is_certain
            (alone,), _ = batch.run([outcome.case])
            result.fails_alone[outcome.case] = bool(alone.problems)
            if alone.problems or not is_certain:
                outcome = alone
        result.outcomes.append(outcome)


def play_all(seed: int, numbers: Iterator[int], indexes: tuple[str, ...], has_faults: bool,
             workers: int) -> Iterator[Round]:
    """Each round has a process, so that its injectors wait for no other round's threads."""
    context = multiprocessing.get_context("fork")
    running = {}

    def work(number: int, sender: multiprocessing.connection.Connection) -> None:
        sender.send(play(seed, number, indexes, has_faults))

    try:
        while True:
            while len(running) < workers and (number := next(numbers, None)) is not None:
                receiver, sender = context.Pipe(duplex=False)
                running[receiver] = context.Process(target=work, args=(number, sender))
                running[receiver].start()
                sender.close()
            if not running:
                return
            for receiver in multiprocessing.connection.wait(list(running)):
                with receiver:
                    yield receiver.recv()
                running.pop(receiver).join()
    finally:
        for process in running.values():
            process.terminate()  # Its cluster then kills the servers and nodes.
        for process in running.values():
            process.join()

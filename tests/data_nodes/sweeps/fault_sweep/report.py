# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Prints the failures of a sweep as they come, and its counts at the end."""
import collections

from fault_sweep.batch import Outcome
from fault_sweep.rounds import Round


class Report:
    def __init__(self, command: str, seed: int) -> None:
        """`command` starts this program with the same servers and index types."""
        self.command, self.seed = command, seed
        self.counts: collections.Counter[str] = collections.Counter()
        self.failures: collections.Counter[str] = collections.Counter()
        self.known: collections.Counter[str] = collections.Counter()

    def add(self, played: Round) -> None:
        cases = [outcome for outcome in played.outcomes if outcome.case.fault]
        counts = {"cases": len(cases), "reached their fault": sum(outcome.is_reached for outcome in cases),
                  "failed": sum(bool(outcome.problems) for outcome in played.outcomes)}
        if spoilt := sum(played.fails_alone.get(outcome.case) is False and not outcome.problems for outcome in cases):
            counts["spoilt by their batch"] = spoilt
        self.counts.update({**counts, "controls": len(played.outcomes) - len(cases), "errors": int(bool(played.error))})
        print(f"round {played.number}, {played.plan}, {played.seconds:.0f} s: "
              + ", ".join(f"{count} {what}" for what, count in counts.items()))
        whole_round = f"{self.command} --seed {self.seed} --rounds {played.number}"
        for outcome in played.outcomes:
            self.known.update(outcome.known)
            if outcome.problems:
                self._print_failure(outcome)
                if played.fails_alone.get(outcome.case) is False:
                    print(f"  it passed alone; repeat its round: {whole_round}")
        if played.error:
            print(f"ERROR in round {played.number}: {played.error}\n  repeat: {whole_round}")
        print(end="", flush=True)

    def _print_failure(self, outcome: Outcome) -> None:
        case = outcome.case
        site = f"{case.role} {' '.join(case.fault.site)}" if case.fault else "no fault"
        self.failures[f"{case.plan.operation}: {site}"] += 1
        print(f"FAILED {case}" + ("" if outcome.is_reached or not case.fault else " (fault not reached)"))
        for problem in outcome.problems:
            print(f"  {problem.kind}: {problem.text}")
        print(f"  influxd-ctl exited with {outcome.status}:", *outcome.output.splitlines()[-4:], sep="\n    ")
        print(f"  repeat: {self.command} --case {case}")

    def finish(self, needs_faults: bool) -> bool:
        """Returns whether the sweep passed."""
        print(f"seed {self.seed}: " + ", ".join(f"{count} {what}" for what, count in self.counts.items()))
        for title, counter in (("known faults of the data node", self.known), ("failures by site", self.failures)):
            if counter:
                print(f"{title}:", *(f"{count:5} {name}" for name, count in counter.most_common()), sep="\n")
        if not self.counts["reached their fault" if needs_faults else "controls"]:
            print("FAILED: no case reached its fault" if needs_faults else "FAILED: no control ran")
            return False
        return not self.counts["failed"] and not self.counts["errors"]

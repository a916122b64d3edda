# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The faults that only the data node can fix. Each excuses one kind of problem, after a fault at its own sites."""
import re
from collections.abc import Callable, Iterable

from fault_sweep.subject import ONLY_ON_SOURCE, UNFLUSHED, Problem, Subject


def _is_at(subject: Subject, pattern: str) -> bool:
    return bool(re.fullmatch(pattern, " ".join(subject.case.fault.site)))


def _follows_from(subject: Subject, problem: Problem, dropped: Iterable[int]) -> bool:
    """The faulty node dropped these points at its start. They may be missing there, or if no other node had them."""
    case, excused = subject.case, set(dropped)
    if case.plan.replicas > 1 and (problem.kind, problem.role) != ("lost", case.role):
        excused &= ONLY_ON_SOURCE if case.role == "source" else set()
    return case.plan.begins == "start" and problem.kind in ("lost", "incomplete") and (
        bool(problem.points) and problem.points <= excused)


def _file_set_aside(subject: Subject, problem: Problem) -> bool:
    """After one failed read at its start, the node renames a sound file to .tsm.bad, which no request shows."""
    return _follows_from(subject, problem, subject.set_aside)


def _is_lost_everywhere(subject: Subject) -> bool:
    return any((other.kind, other.role) == ("lost", "") for other in subject.problems)


def _shard_not_opened(subject: Subject, problem: Problem) -> bool:
    """A copy that fails to open at the node's start refuses writes and hides its points until the next start.

    The other replica cannot get the points that only this copy has until then. Their loss is not excused.
    """
    is_hidden = (subject.case.plan.replicas > 1 and problem.kind == "incomplete" and bool(problem.points)
                 and problem.points <= ONLY_ON_SOURCE and not _is_lost_everywhere(subject))
    return subject.failed_to_open and (problem.kind == "unwritable" or is_hidden)


def _log_truncated(subject: Subject, problem: Problem) -> bool:
    """At its start, the node takes a failed read of its log for corruption, and truncates the segment."""
    return _is_at(subject, r"read wal/SHARD/_N\.wal") and _follows_from(subject, problem, UNFLUSHED)


def _log_not_replayed(subject: Subject, problem: Problem) -> bool:
    """If it cannot list the log at its start, the node hides the unflushed points until its next start.

    A copy or an archive then lacks them. Their loss from the whole cluster is not excused.
    """
    return (_is_at(subject, r"(newfstatat|openat|getdents64) wal/SHARD") and not _is_lost_everywhere(subject)
            and _follows_from(subject, problem, UNFLUSHED))


def _tombstone_omitted(subject: Subject, problem: Problem) -> bool:
    """If the stat of a tombstone fails, the node streams the file without it, and none of its figures shows that."""
    return problem.kind == "undeleted" and _is_at(subject, r"newfstatat data/SHARD/N-N\.tombstone")


def _tombstone_without_header(subject: Subject, problem: Problem) -> bool:
    """If a DELETE cannot open the old tombstone, it writes an invalid one, deletes nothing, and reports success."""
    is_symptom = problem.kind == "undeleted" or (
        problem.kind == "failed" and "a tombstone file has an unknown version" in problem.text)
    return is_symptom and subject.case.plan.begins == "delete" and _is_at(subject, r"openat data/SHARD/N-N\.tombstone")


def _tombstone_misread(subject: Subject, problem: Problem) -> bool:
    """If it cannot read a tombstone's header, the node assumes the oldest format, and deletes nothing.

    Its next compaction keeps the points for good, and a merge then takes them for points that the others lack.
    """
    return (problem.kind == "undeleted" and subject.case.plan.begins != "operation"
            and _is_at(subject, r"read data/SHARD/N-N\.tombstone"))


def _log_segment_not_created(subject: Subject, problem: Problem) -> bool:
    """A flush closes the log's segment. If it cannot create the next, the shard refuses writes until a restart."""
    return problem.kind == "unwritable" and _is_at(subject, r"openat wal/SHARD/_N\.wal")


def _hang_in_reopen(subject: Subject, problem: Problem) -> bool:
    """If one file of a shard fails to open, another keeps a slot that every later opening needs."""
    return problem.kind == "hung" and _is_at(subject, r"(openat|fstat|read|mmap) data/SHARD/N-N\.(tsm|tombstone)")


KNOWN_FAULTS: dict[str, Callable[[Subject, Problem], bool]] = {
    "file-set-aside": _file_set_aside,
    "shard-not-opened": _shard_not_opened,
    "log-truncated": _log_truncated,
    "log-not-replayed": _log_not_replayed,
    "tombstone-omitted": _tombstone_omitted,
    "tombstone-without-header": _tombstone_without_header,
    "tombstone-misread": _tombstone_misread,
    "log-segment-not-created": _log_segment_not_created,
    "hang-in-reopen": _hang_in_reopen,
}


def explain(subject: Subject, problem: Problem) -> str:
    """The name of the known fault that causes the problem; empty if none does."""
    if not subject.is_reached:
        return ""
    return next((name for name, causes in KNOWN_FAULTS.items() if causes(subject, problem)), "")

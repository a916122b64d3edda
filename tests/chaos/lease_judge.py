# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Whether what contenders for leases were told can be true of one lease at a time (contracts 5, 6 and 27).

Times are those of one monotonic clock, around each request. Whatever is called certain here holds for every order of
events that these times allow.
"""
import collections
import dataclasses
import heapq

#: How far the clocks by which times are told may be off, in seconds.
TOLERANCE = 0.02


@dataclasses.dataclass(frozen=True)
class Answer:
    """One request for a lease: who asked, when, and what was answered. Status 0: nobody knows what became of it.

    until: the expiration that was shown, on the clock of `sent` and `received`.
    """
    name: str
    asker: int
    sent: float
    received: float
    status: int
    owner: int = 0
    token: int = 0
    until: float = 0.0

    @property
    def is_granted(self):
        return self.status == 200


def judge(answers, duration):
    """The violations, as texts. `duration`: of a lease, in seconds."""
    out = []
    by_name = collections.defaultdict(list)
    for answer in answers:
        by_name[answer.name].append(answer)
    for of_name in by_name.values():
        known = sorted((a for a in of_name if a.status in (200, 409)), key=lambda a: a.sent)
        out += check_owners(known) + check_tokens(known) + check_holders(known) + check_promises(known, duration)
    return out


def check_owners(known):
    """A token has one owner; who is granted one owns it, and who owns it is not refused."""
    out, owner_of = [], {}
    for answer in known:
        if answer.is_granted != (answer.owner == answer.asker):
            out.append("status %d for %d, but %d holds it: %r" % (answer.status, answer.asker, answer.owner, answer))
        if owner_of.setdefault(answer.token, answer.owner) != answer.owner:
            out.append("token %d belongs to %d and %d: %r" % (answer.token, owner_of[answer.token], answer.owner, answer))
    return out


def check_tokens(known):
    """No answer shows a lower token than one that had come before it was asked for."""
    out, coming, highest = [], [], 0
    for answer in known:
        while coming and coming[0][0] <= answer.sent:
            highest = max(highest, heapq.heappop(coming)[1])
        if answer.token < highest:
            out.append("token %d after %d: %r" % (answer.token, highest, answer))
        heapq.heappush(coming, (answer.received, answer.token))
    return out


def check_promises(known, duration):
    """A grant lasts a whole duration from its request, and no longer from its answer. An early renewal of
    continuous_querier extends nothing, so half a duration is enough for that lease."""
    def shortest(answer):
        return duration / 2 if answer.name == "continuous_querier" else duration
    return ["granted for %.3f s from its request and %.3f s from its answer on: %r" % (a.until - a.sent, a.until - a.received, a)
            for a in known if a.is_granted and not (a.sent + shortest(a) - TOLERANCE <= a.until
                                                    <= a.received + duration + TOLERANCE)]


def check_holders(known):
    """Until the expiration that one was shown nobody else is granted it, and its own renewals keep the token."""
    out, coming, last = [], [], {}   # last: owner -> (until, token) of the longest promise that has come
    for answer in known:
        while coming and coming[0][0] <= answer.sent:
            _, _, owner, end, token = heapq.heappop(coming)
            last[owner] = max(last.get(owner, (0.0, 0)), (end, token))
        if not answer.is_granted:
            continue
        for owner, (end, token) in last.items():
            if end - TOLERANCE <= answer.received:
                continue
            if owner != answer.owner:
                out.append("%d was promised it for %.3f s more: %r" % (owner, end - answer.received, answer))
            elif token != answer.token:
                out.append("renewed under another token than %d: %r" % (token, answer))
        heapq.heappush(coming, (answer.received, answer.sent, answer.owner, answer.until, answer.token))
    return out

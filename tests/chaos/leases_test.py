#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Contenders take, renew and let go of a few leases through all servers, whose clocks are a day apart, while leaders die.

  leases_test.py --bin DIR [--kills N] [--seed N]

Fails where two held one lease, a token went back, or too little happened to prove anything.
"""
import argparse
import collections
import datetime
import http.client
import json
import os
import random
import sys
import threading
import time
import urllib.parse

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "cluster")]

import harness  # noqa: E402
import coverage_kit  # noqa: E402
import faults  # noqa: E402
import lease_judge  # noqa: E402
import process_cluster as pc  # noqa: E402

CONTENDERS = 20
KILLS = 6
#: A new leader renews every lease, so a few kills in quick succession can keep each with its first holder.
FURTHER_KILLS_MAX = 40
NAMES = ("continuous_querier", "b", "c")
#: Servers' clocks, in seconds from the right one.
CLOCKS = (-faults.DAY, 0, faults.DAY)
DURATION = 1.0
SETTINGS = dict(harness.QUICK, **{"lease-duration": "%dms" % (1000 * DURATION)})
#: What a run must show for each kill, or it proves nothing.
ANSWERS_MIN, GRANTS_MIN, HOLDERS_MIN = 50, 4, 0.5
#: Within this after a kill somebody must be granted something.
RECOVERY_SECONDS = pc.Exactly(20)


class NotDone(Exception):
    """Nothing has happened."""


class Contender(threading.Thread):
    """Takes a lease at random, keeps it for a while, lets go of it by not asking again; again and again."""

    def __init__(self, number, nodes, seed):
        super().__init__(daemon=True)
        self.id, self.addresses = 100 + number, [n.http for n in nodes]
        self.random = random.Random(seed * 1000 + number)
        self.connections = {}
        self.answers = []
        self.days = set()   # by which clocks expirations were shown
        self.ending = threading.Event()

    def run(self):
        while not self.ending.is_set():
            name = self.random.choice(NAMES)
            if not self.ask(name):
                self.ending.wait(self.random.uniform(0.05, 0.2))
                continue
            for _ in range(self.random.choice((0, 2, 5, 15))):
                self.ending.wait(self.random.uniform(0.02, DURATION / 4))
                if self.ending.is_set() or not self.ask(name):
                    break
        for connection in self.connections.values():
            connection.close()

    def ask(self, name):
        """One request through a server at random, and on to the leader it names. Whether the lease was granted."""
        sent = time.monotonic()
        try:
            answer = self.exchange(self.random.choice(self.addresses), name, sent)
        except (NotDone, ConnectionRefusedError):
            return False
        except (OSError, http.client.HTTPException, ValueError):
            answer = lease_judge.Answer(name, self.id, sent, time.monotonic(), 0)
        self.answers.append(answer)
        return answer.is_granted

    def exchange(self, address, name, sent):
        target = "/lease?name=%s&nodeid=%d" % (name, self.id)
        for _ in range(3):
            connection = self.connections.setdefault(address, pc.connect(address, 15))
            try:
                connection.request("GET", target)
                response = connection.getresponse()
                body = response.read()
            except (OSError, http.client.HTTPException):
                self.connections.pop(address).close()
                raise
            if response.status != 307:
                break
            address = urllib.parse.urlsplit(response.headers["Location"]).netloc
        if response.status == 503 and json.loads(body).get("error") == "no leader":
            raise NotDone
        if response.status not in (200, 409):
            raise ValueError("status %d" % response.status)
        lease = json.loads(body)
        days, until = read_expiration(lease["expiration"])
        self.days.add(days)
        return lease_judge.Answer(name, self.id, sent, time.monotonic(), response.status, lease["owner"],
                                  int(response.headers["Almanac-Fencing-Token"]), until)


def read_expiration(text):
    """-> (the days by which the clock that showed it is off, the time on this process's monotonic clock)."""
    whole, _, fraction = text.rstrip("Z").partition(".")
    shown = datetime.datetime.fromisoformat(whole + "+00:00").timestamp() + float("0." + (fraction or "0"))
    now = time.time()
    days = round((shown - now) / faults.DAY)
    return days, shown - days * faults.DAY - now + time.monotonic()


class Contest:
    """All contenders at once; a context manager."""

    def __init__(self, nodes, seed):
        self.all = [Contender(i, nodes, seed) for i in range(CONTENDERS)]

    def __enter__(self):
        for contender in self.all:
            contender.start()
        return self

    def __exit__(self, *_):
        for contender in self.all:
            contender.ending.set()
        for contender in self.all:
            contender.join(30)

    def answers(self):
        return [a for c in self.all for a in c.answers]

    def days(self):
        return set().union(*(c.days for c in self.all))

    def grants_sent_since(self, when):
        return sum(a.is_granted and a.sent > when for c in self.all for a in c.answers[-20:])


def kill_leader(cluster, contest, at_random):
    """Kills whoever leads, waits until somebody is granted something by the others, and starts it again."""
    leader = cluster.leader(seconds=30)
    leader.kill()
    killed = time.monotonic()
    pc.wait_for("leases are granted after a kill", lambda: contest.grants_sent_since(killed), RECOVERY_SECONDS)
    gap = time.monotonic() - killed
    time.sleep(at_random.uniform(0, DURATION))
    leader.start()
    time.sleep(at_random.uniform(0, 0.5))
    return gap


def run(kills, seed):
    at_random = random.Random(seed)
    began, gaps = time.monotonic(), []
    with harness.Cluster(size=3, settings=SETTINGS) as cluster:
        for node, ahead in zip(cluster.nodes, CLOCKS):
            if os.path.exists(faults.FAKETIME):
                node.environment = faults.Clock(os.path.join(node.root, "clock"), ahead).environment()
        cluster.form()
        with Contest(cluster.nodes, seed) as contest:
            while len(gaps) < kills or (len(gaps) < kills + FURTHER_KILLS_MAX
                                        and not all(count_reached(contest.answers(), contest.days(), gaps).values())):
                gaps.append(kill_leader(cluster, contest, at_random))
        report(contest.answers(), contest.days(), gaps, time.monotonic() - began, kills)


def count_reached(answers, days, gaps):
    counts = collections.Counter(a.status for a in answers)
    grants = {(a.name, a.token, a.owner) for a in answers if a.is_granted}
    owners = {(name, owner) for name, _, owner in grants}
    reached = {"killed leader": len(gaps), "grant": len(grants), "renewal": counts[200] - len(grants),
               "refusal": counts[409], "further holder": len(owners) - len(dict(owners))}
    if os.path.exists(faults.FAKETIME):
        reached["leader with another clock"] = len(days) - 1
    return reached


def report(answers, days, gaps, seconds, kills):
    """Prints the figures; raises where something was wrong, or too little was done."""
    counts = collections.Counter(a.status for a in answers)
    known = [a for a in answers if a.status]
    holders = len({(a.name, a.token) for a in known})
    print("%d kills in %.0f s: %d answers (%d granted, %d refused), %d without a known outcome; %d holders; "
          "expirations %s days off; without a grant for %.1f s at most"
          % (len(gaps), seconds, len(known), counts[200], counts[409], counts[0], holders, sorted(days), max(gaps)), flush=True)
    wrong = lease_judge.judge(answers, DURATION)
    if wrong:
        raise pc.ClusterError("%d violations: %s" % (len(wrong), "\n".join(wrong[:10])))
    if len(known) < ANSWERS_MIN * kills or counts[200] < GRANTS_MIN * kills or holders < HOLDERS_MIN * kills:
        raise pc.ClusterError("too little happened to prove anything")
    reached = count_reached(answers, days, gaps)
    coverage_kit.report(reached, reached, kills >= KILLS)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", required=True)
    parser.add_argument("--programs", nargs="*", help="named so that whoever builds for tests knows")
    parser.add_argument("--kills", type=int, default=KILLS)
    parser.add_argument("--seed", type=int, default=random.SystemRandom().randrange(10**9))
    args = parser.parse_args()
    harness.BIN, harness.SEED = os.path.abspath(args.bin), args.seed
    if not os.path.exists(faults.FAKETIME):
        print("clocks: as they are: libfaketime is missing")
    print("seed %d" % args.seed, flush=True)
    run(args.kills, args.seed)


if __name__ == "__main__":
    main()

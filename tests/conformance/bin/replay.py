#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Replay recorded execute sequences against a metadata server and compare.

  replay.py --start 'CMD with {dir} {http} {raft} {conf} {single}' PATH...
  replay.py http://127.0.0.1:8091 PATH...

PATH is a .jsonl file or a directory that holds some (searched recursively).
With --start every sequence gets a fresh server, which is stopped by process id
afterwards.  With a base URL one running single-node server is used for all and
set back between sequences with SetData; sequences that need other settings are
skipped.

Prints the first difference of every failing sequence and, last, the line
'N passed, N failed' (plus ', N skipped' if any).  Exit status 1 on failure.
"""
import argparse
import concurrent.futures
import copy
import fnmatch
import http.client
import json
import os
import re
import sys
import time

import core
import serverctl
import wire

PAD = {"type": 14, "name": "DropUser", "body": {"Name": "\u0001no such user\u0001"}}
MIN64 = -(1 << 63)


class Difference(Exception):
    pass


class Skip(Exception):
    pass


# ---------------------------------------------------------------- deviations
class Deviations:
    def __init__(self, path, extra=()):
        self.on, self.text, self.steps = {}, [], []
        if path:
            with open(path, encoding="utf-8") as f:
                doc = json.load(f)
            for d in doc.get("deviations", []):
                self.on[d["id"]] = bool(d.get("enabled"))
                if d["id"] == "error-text" and d.get("enabled"):
                    self.text = d.get("map", [])
            self.steps = doc.get("steps", [])
        for e in extra:
            self.on[e] = True

    def active(self, name):
        return self.on.get(name, False)

    def same_error(self, want, got):
        if want == got:
            return True
        for m in self.text:
            if re.fullmatch(_pattern(m["reference"]), want or ""):
                if any(re.fullmatch(_pattern(a), got or "") for a in m["accept"]):
                    return True
        return False

    def for_step(self, seq, n):
        for s in self.steps:
            if fnmatch.fnmatch(seq, s["sequence"]) and (s.get("step") is None or s["step"] == n):
                return s
        return None


def _pattern(text):
    """'...<n>...' stands for digits, '...<s>...' for any text."""
    return re.escape(text).replace("<n>", r"\d+").replace("<s>", r".*").replace(r"\<n\>", r"\d+").replace(r"\<s\>", ".*")


# ---------------------------------------------------------------- one sequence
def load(path):
    with open(path, encoding="utf-8") as f:
        lines = [json.loads(x) for x in f if x.strip()]
    return lines[0], lines[1:]


class Run:
    def __init__(self, client, header, steps, dev, pause=0):
        self.c, self.h, self.steps, self.dev, self.pause = client, header, steps, dev, pause

    def snapshot(self):
        raw = self.c.snapshot()
        try:
            return wire.decode_state(raw)
        except wire.WireError as e:
            raise Difference("a strict reader refuses the snapshot: %s" % e) from e

    def pad(self):
        st, _, _ = self.c.execute(wire.encode_command(PAD))
        if st != 200:
            raise Difference("padding command (DropUser of an unknown user) answered HTTP %d" % st)

    def align(self, offset):
        """Advance the index until it is congruent to the recorded one."""
        a = self.h["align"]
        for _ in range(4 * a + 4):
            raw = self.snapshot()
            if (raw["Index"] - self.h["base_index"] - offset) % a == 0:
                return raw
            self.pad()
        raise Difference("cannot align the index: it does not advance with each command")

    def run(self):
        raw = self.align(0)
        norm = core.Normaliser(raw, time.time_ns() // 10**9 * 10**9)
        _, got = norm.state(raw)
        exp = self.h["initial"]
        d = core.first_difference(exp, got)
        if d:
            raise Difference("initial state: " + d)
        prev_index = raw["Index"]
        for step in self.steps:
            n = step["n"]
            if self.dev.active("index-gaps"):
                if prev_index != norm.base + n - 1 or (norm.base - self.h["base_index"]) % self.h["align"]:
                    raw = self.align(n - 1)
                    norm.base = raw["Index"] - (n - 1)
            try:
                exp, prev_index = self.step(norm, step, exp, got)
                got = self.got
            except Difference as e:
                raise Difference("step %d %s: %s%s" % (n, core.short({"name": step["cmd"]["name"], **step["cmd"].get("body", {})}, 200), e,
                                                       " (%s)" % step["note"] if step.get("note") else ""))

    def step(self, norm, step, exp, got_before):
        n, cmd = step["n"], step["cmd"]
        special = self.dev.for_step(self.h["name"], n) or {}
        if special.get("skip_rest"):
            raise Skip("from step %d on: %s" % (n, special.get("why", "deviation")))
        if self.dev.active("create-keeps-database"):
            step = self.keep_database(norm, step, exp, got_before)
            cmd = step["cmd"]
        data = bytes.fromhex(step["hex"]) if step.get("raw") else wire.encode_command(norm.outgoing(cmd))
        if not step.get("raw") and not step.get("tokens") and data.hex() != step["hex"]:
            raise Difference("the recorded bytes do not match the recorded command")
        before = time.time_ns()
        status, headers, body = self.c.execute(data)
        after = time.time_ns()
        time.sleep(self.pause)
        index, got = norm.state(self.snapshot(), n, before, after)
        self.got = got
        # ---- response
        want = step["response"]
        if status != step["status"]:
            if "invalid-utf8" in self.h.get("deviations", []) and self.dev.active("invalid-utf8") and status == 400:
                raise Skip("invalid UTF-8 rejected with HTTP 400")
            raise Difference("HTTP status: expected %d, got %d %r" % (step["status"], status, body[:200]))
        if status == 200:
            try:
                r = wire.decode_response(body)
            except wire.WireError as e:
                raise Difference("undecodable response %s: %s" % (body.hex(), e))
            e_want, e_got = want.get("Error"), r.get("Error")
            if special.get("error") is not None:
                e_want = special["error"]
            if "invalid-utf8" in self.h.get("deviations", []) and self.dev.active("invalid-utf8") and e_got and not e_want:
                raise Skip("invalid UTF-8 rejected: " + str(e_got))
            if not self.dev.same_error(e_want, e_got):
                raise Difference("error: expected %r, got %r" % (e_want, e_got))
            if r["OK"] != want["OK"] and not (self.dev.active("response-ok") and r["OK"] and e_got is None):
                raise Difference("OK: expected %s, got %s" % (want["OK"], r["OK"]))
            if "Index" in want:
                if "Index" not in r:
                    raise Difference("response has no Index")
                if r["Index"] - norm.base != want["Index"]:
                    raise Difference("response Index: expected start+%d, got start+%d" % (want["Index"], r["Index"] - norm.base))
            elif "Index" in r and not self.dev.active("index-in-error"):
                raise Difference("unexpected Index in an error response")
        # ---- state
        if index != step["index"]:
            raise Difference("Index after the step: expected start+%d, got start+%d" % (step["index"], index))
        exp = core.apply_patch(exp, step["delta"])
        if "state" in step and exp != step["state"]:
            raise Difference("recording is inconsistent: delta and full state disagree")
        if special.get("any_state"):
            return exp, index + norm.base
        if step.get("choice"):
            msg = core.check_tied_choice(got_before, got, cmd["body"]["ID"], self.dev.active("tie-break"))
            if msg:
                raise Difference("new owners: " + msg)
            got = core.mask_tied(got, got_before, cmd["body"]["ID"])
        got = self.tolerate(norm, exp, got)
        d = core.first_difference(exp, got)
        if d:
            raise Difference("state: " + d)
        return exp, index + norm.base

    def keep_database(self, norm: core.Normaliser, step: dict, exp: dict, got_before: dict) -> dict:
        """A create without a policy must leave an existing database unchanged. Returns the step to run for `step`.

        If the reference added autogen, a create that names this policy follows, so that all later steps still compare.
        """
        body = step["cmd"].get("body", {})
        is_plain = step["cmd"]["name"] == "CreateDatabase" and "RetentionPolicy" not in body
        if not is_plain or all(each["Name"] != body.get("Name") for each in exp["Databases"]):
            return step
        if not step["delta"]:
            return {**step, "response": {"OK": False, "Index": step["index"]}}
        status, _, answer = self.c.execute(bytes.fromhex(step["hex"]))
        if status != 200 or "Error" in wire.decode_response(answer):
            raise Difference("the create of an existing database failed: %d %r" % (status, answer[:200]))
        raw = self.align(step["index"] - 1)
        if changed := core.first_difference(got_before, norm.state(raw)[1]):
            raise Difference("the create changed an existing database: " + changed)
        norm.base = raw["Index"] - (step["index"] - 1)
        (database,) = (each for each in core.apply_patch(exp, step["delta"])["Databases"] if each["Name"] == body["Name"])
        command = wire.command("CreateDatabase", Name=body["Name"], RetentionPolicy=database["RetentionPolicies"][-1])
        return {**step, "cmd": command, "hex": wire.encode_command(command).hex()}

    def tolerate(self, norm, exp, got):
        """Apply the tolerances that need both sides."""
        if exp == got:
            return got
        got = copy.deepcopy(got)
        clamp = "clamp-min-start" in self.h.get("deviations", []) and self.dev.active("clamp-min-start")
        for de, dg in zip(exp["Databases"], got["Databases"]):
            for pe, pg in zip(de["RetentionPolicies"], dg["RetentionPolicies"]):
                for ge, gg in zip(pe["ShardGroups"], pg["ShardGroups"]):
                    if norm.stamp_equivalent(ge["DeletedAt"], gg["DeletedAt"]):
                        gg["DeletedAt"] = ge["DeletedAt"]
                    if clamp and ge["StartTime"] > ge["EndTime"] and MIN64 <= gg["StartTime"] <= MIN64 + 2:
                        gg["StartTime"] = ge["StartTime"]
        return got


def reset(client):
    """Bring a running server back to the state of a fresh one."""
    raw, me = wire.decode_state(client.snapshot()), client.me
    fresh = (not raw["Databases"] and not raw["Users"] and not raw["DataNodes"] and raw["MaxNodeID"] == 1 and raw["MaxShardID"] == 0
             and raw["MaxShardGroupID"] == 0 and raw["MetaNodes"] == me["MetaNodes"] and raw["ClusterID"] == me["ClusterID"])
    if fresh:
        return
    d = dict(Term=1, Index=1, ClusterID=me["ClusterID"], MaxNodeID=1, MaxShardGroupID=0, MaxShardID=0, MetaNodes=me["MetaNodes"])
    st, _, _ = client.execute(wire.encode_command(wire.command("SetData", Data=d)))
    if st != 200:
        raise Difference("SetData for the reset answered HTTP %d" % st)


def run_one(path, args, dev, client=None):
    header, steps = load(path)
    try:
        if client is not None:
            if not header.get("retention_autocreate", True):
                raise Skip("needs retention-autocreate off")
            reset(client)
            Run(client, header, steps, dev, args.pause).run()
        else:
            auto = header.get("retention_autocreate", True)
            srv = serverctl.Server(args.start, meta=None if auto else {"retention-autocreate": False},
                                   env={"INFLUXDB_META_RETENTION_AUTOCREATE": "true" if auto else "false"})
            try:
                srv.start(timeout=args.ready_timeout)
                Run(srv.client, header, steps, dev, args.pause).run()
                if not srv.alive():
                    raise Difference("the server exited: " + srv.tail())
            except (OSError, http.client.HTTPException) as e:
                raise Difference("connection failed: %r; server %s: %s" % (e, "alive" if srv.alive() else "dead", srv.tail()))
            finally:
                srv.stop()
        return "passed", ""
    except Skip as e:
        return "skipped", str(e)
    except (Difference, serverctl.StartError) as e:
        return "failed", str(e)
    except (OSError, http.client.HTTPException) as e:
        return "failed", repr(e)


# ---------------------------------------------------------------- requests that must not crash
def run_must_not_crash(path, args, dev):
    with open(path, encoding="utf-8") as f:
        doc = json.load(f)
    results = []
    srv = None
    for case in doc["cases"]:
        if not fnmatch.fnmatch(case["id"], args.only):
            continue
        if srv is None or not srv.alive():
            if srv:
                srv.stop()
            srv = serverctl.Server(args.start)
            srv.start(timeout=args.ready_timeout)
            for s in doc["setup"]:
                srv.client.execute(bytes.fromhex(s["hex"]))
        msg = ""
        try:
            msg = one_must_not_crash(srv, case, dev)
        except wire.WireError as e:
            msg = "a strict reader refuses the answer: %s" % e
        except (OSError, http.client.HTTPException, serverctl.StartError) as e:
            msg = "%r; server %s" % (e, "alive" if srv.alive() else "exited")
            srv.stop()
            srv = None
        results.append((case["id"], "failed" if msg else "passed", msg))
    if srv:
        srv.stop()
    return results


def one_must_not_crash(srv, case, dev):
    before = wire.decode_state(srv.client.snapshot())
    body = bytes.fromhex(case["hex"])
    if case.get("self_raft"):
        body = wire.encode_command(wire.command("RemovePeer", Addr=srv.raft))
    old, srv.client.timeout = srv.client.timeout, 5
    srv.client.close()
    try:
        st, _, out = srv.client.execute(body)
    finally:
        srv.client.timeout = old
    accept = case["accept"]
    ok = False
    if st == 400 and "http-400" in accept:
        ok = True
    success = False
    if st == 200:
        r = wire.decode_response(out)
        if "Error" in r and "response-error" in accept:
            ok = True
        elif "Error" not in r and "success" in accept:
            ok = success = True
    if not ok:
        return "answer HTTP %d %r is none of %s" % (st, out[:120], accept)
    time.sleep(0.01)
    if not srv.alive():
        return "the server exited"
    after = wire.decode_state(srv.client.snapshot())
    before.pop("Index"), after.pop("Index")
    if not success:
        d = core.first_difference(before, after)
        if d:
            return "state changed: " + d
    return ""


# ---------------------------------------------------------------- main
def collect(paths, only):
    out = []
    for p in paths:
        if os.path.isdir(p):
            for root, _, files in os.walk(p):
                out += [os.path.join(root, f) for f in files if f.endswith(".jsonl")]
        else:
            out.append(p)
    return sorted(x for x in out if fnmatch.fnmatch(os.path.basename(x)[:-6], only))


def main():
    ap = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    ap.add_argument("paths", nargs="*", help="[BASEURL] and files or directories")
    ap.add_argument("--start", help="command template; {dir} {http} {raft} {conf} {single} are replaced")
    ap.add_argument("--only", default="*", help="glob on sequence names")
    ap.add_argument("--deviations", help="deviations.json")
    ap.add_argument("--accept", action="append", default=[], help="switch one deviation on by id")
    ap.add_argument("--must-not-crash", help="must_not_crash.json (needs --start)")
    ap.add_argument("--jobs", type=int, default=2)
    ap.add_argument("--pause", type=float, default=0, help="seconds between each command and the look at the state: shows what a server "
                    "changes by itself meanwhile")
    ap.add_argument("--ready-timeout", type=float, default=30)
    ap.add_argument("-v", "--verbose", action="store_true")
    args = ap.parse_args()
    dev = Deviations(args.deviations, args.accept)
    base = None
    if args.paths and (args.paths[0].startswith("http://") or re.fullmatch(r"[\w.\[\]:-]+:\d+", args.paths[0])):
        base = args.paths.pop(0).replace("http://", "").rstrip("/")
    files = collect(args.paths, args.only)
    if not args.start and not base:
        ap.error("need --start or a base URL")
    results = []
    if args.start:
        with concurrent.futures.ThreadPoolExecutor(args.jobs) as ex:
            futs = [(f, ex.submit(run_one, f, args, dev)) for f in files]
            for f, fut in futs:
                results.append((os.path.basename(f)[:-6],) + fut.result())
                report(results[-1], args)
    else:
        client = serverctl.Client(base)
        client.me = wire.decode_state(client.snapshot())
        for f in files:
            results.append((os.path.basename(f)[:-6],) + run_one(f, args, dev, client))
            report(results[-1], args)
    if args.must_not_crash:
        for r in run_must_not_crash(args.must_not_crash, args, dev):
            results.append(r)
            report(r, args)
    n = {k: sum(1 for r in results if r[1] == k) for k in ("passed", "failed", "skipped")}
    print("%d passed, %d failed" % (n["passed"], n["failed"]) + (", %d skipped" % n["skipped"] if n["skipped"] else ""))
    return 1 if n["failed"] or not results else 0


def report(r, args):
    name, what, msg = r
    if what == "failed":
        print("FAIL %s: %s" % (name, msg))
    elif what == "skipped":
        print("SKIP %s: %s" % (name, msg))
    elif args.verbose:
        print("ok   %s" % name)
    sys.stdout.flush()


if __name__ == "__main__":
    sys.exit(main())

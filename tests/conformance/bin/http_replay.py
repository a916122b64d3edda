#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Replay recorded HTTP cases against a metadata server and compare.

  http_replay.py --start 'CMD with {dir} {http} {raft} {conf} {single}' PATH... [--cluster]

PATH is a .json file or a directory.  Every case starts its own server(s) from
the template; the TOML file {conf} carries the settings the case needs (also
authentication), so the template should use it.  Cases that need several nodes
run only with --cluster.  Prints the first difference of every failing case and
a last line 'N passed, N failed'.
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

import httpx
import serverctl
import wire


class Tolerance:
    """Documented deviations, switched on by id in deviations.json or with --accept."""

    def __init__(self, path, extra):
        self.on, self.rules, self.text = set(extra), [], []
        if path:
            with open(path, encoding="utf-8") as f:
                doc = json.load(f)
            for d in doc.get("deviations", []):
                if d.get("enabled"):
                    self.on.add(d["id"])
                    if d["id"] == "error-text":
                        self.text = d.get("map", [])
            self.rules = doc.get("http", [])

    def expected(self, case, ex, obs):
        """The expectations to try, the recorded one first."""
        for rule in self.rules:
            if "background_rpc" in rule and fnmatch.fnmatch(case, rule["case"]) and ex["id"] >= rule["from"]:
                ex = {**ex, "response": {**ex["response"], "background_rpc": rule["background_rpc"]}}
        out = [ex]
        resp = ex["response"]

        def alt(fn):
            e = copy.deepcopy(ex)
            if fn(e["response"]) is not False:
                out.append(e)

        if "response-ok" in self.on and resp.get("kind") == "response" and "Error" not in resp["response"]:
            alt(lambda r: r["response"].update(OK=True))
        path = ex["request"]["target"].split("?")[0]
        if "lease-content-type" in self.on and path == "/lease" and resp.get("kind") == "json":
            alt(lambda r: r["headers"].update({"Content-Type": "application/json"}))
        if "redirect-query" in self.on and resp["status"] == 307 and "?" in ex["request"]["target"] and path != "/lease":
            def add_query(r):
                q = "?" + ex["request"]["target"].split("?", 1)[1]
                r["headers"]["Location"] += q
            alt(add_query)
        if "redirect-body" in self.on and resp["status"] == 307:
            def no_body(r):
                r["body"] = "{{*rest}}"
                for k in ("Content-Type",):
                    r["headers"].pop(k, None)
                    if k in obs["headers"]:
                        r["headers"][k] = obs["headers"][k]
            alt(no_body)
        if "gzip-empty" in self.on and resp["headers"].get("Content-Encoding") == "gzip" and resp.get("body") == "":
            alt(lambda r: r["headers"].pop("Content-Encoding") and None)
        if "gzip-content-type" in self.on and resp["headers"].get("Content-Encoding") == "gzip" and "Content-Type" not in resp["headers"]:
            alt(lambda r: r["headers"].update({"Content-Type": obs["headers"].get("Content-Type", "")}))
        if ex.get("deviation") in self.on and ex.get("deviation"):
            def anything(r):
                if obs["status"] >= 500:
                    return False
                r.update(status=obs["status"], headers=dict(obs["headers"]), kind="binary")
                r.pop("rpc", None)
            alt(anything)
        for m in self.text:
            def swap(r, m=m):
                for a in m["accept"]:
                    r["body"] = r.get("body", "").replace(m["reference"], a)
                    for k in r["headers"]:
                        if r["headers"][k]:
                            r["headers"][k] = r["headers"][k].replace(m["reference"], a)
            if m["reference"] in resp.get("body", ""):
                alt(swap)
        for rule in self.rules:
            if "accept" in rule and fnmatch.fnmatch(case, rule["case"]) and rule.get("id") in (None, ex["id"]):
                def custom(r, rule=rule):
                    a = rule["accept"]
                    if "status" in a:
                        if obs["status"] not in a["status"]:
                            return False
                        r["status"] = obs["status"]
                    for k, v in a.get("headers", {}).items():
                        r["headers"][k] = v
                    if a.get("any_headers"):
                        r["headers"] = dict(obs["headers"])
                    if a.get("any_body"):
                        r["kind"] = "binary"
                    if a.get("any_rpc"):
                        r.pop("rpc", None)
                    if "body" in a:
                        r["kind"], r["body"] = "text", a["body"]
                alt(custom)
        return out


class Failed(Exception):
    pass


def run_case(path, args, tol):
    with open(path, encoding="utf-8") as f:
        doc = json.load(f)
    if doc.get("cluster") and not args.cluster:
        return "skipped", "needs several nodes (use --cluster)"
    if doc.get("fakes") and not args.fake_data:
        return "skipped", "needs data nodes (use --fake-data)"
    done = 0
    try:
        with httpx.World(args.start, doc, args.fake_data) as w:
            m = httpx.Matcher(w, args.loose_index)
            for ex in doc["exchanges"]:
                if "action" in ex:
                    w.act(ex)
                    continue
                for rule in tol.rules:
                    if (rule["case"], rule.get("id")) == (doc["name"], ex["id"]) and "before" in rule:
                        w.act(rule["before"])
                obs = w.send(ex)
                first = None
                for cand in tol.expected(doc["name"], ex, obs):
                    d = m.compare(cand, obs, args.exact)
                    first = first or d
                    if not d:
                        break
                else:
                    raise Failed("#%d %s %s: %s%s" % (ex["id"], ex["request"]["method"], ex["request"]["target"], first,
                                                      " (%s)" % ex["note"] if ex.get("note") else ""))
                done += 1
            dead = [n for n, s in w.nodes.items() if not s.alive() and s.proc.returncode not in (0, -9, -15)]
            if dead:
                raise Failed("servers exited: %s" % dead)
        return "passed", "%d exchanges" % done
    except Failed as e:
        return "failed", str(e)
    except (OSError, http.client.HTTPException, serverctl.StartError, TimeoutError, wire.WireError) as e:
        return "failed", "after %d exchanges: %r" % (done, e)


def main():
    ap = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    ap.add_argument("paths", nargs="+")
    ap.add_argument("--start", required=True)
    ap.add_argument("--fake-data", metavar="PROGRAM", help="almanac-fake-data-node: what stands in for data nodes")
    ap.add_argument("--only", default="*")
    ap.add_argument("--cluster", action="store_true", help="also run the cases with several nodes")
    ap.add_argument("--exact", action="store_true", help="compare JSON bodies as text (key order, final newline)")
    ap.add_argument("--loose-index", action="store_true", help="any number where the index is expected")
    ap.add_argument("--deviations")
    ap.add_argument("--accept", action="append", default=[])
    ap.add_argument("--jobs", type=int, default=2)
    ap.add_argument("-v", "--verbose", action="store_true")
    args = ap.parse_args()
    tol = Tolerance(args.deviations, args.accept)
    files = []
    for p in args.paths:
        if os.path.isdir(p):
            files += [os.path.join(p, f) for f in sorted(os.listdir(p)) if f.endswith(".json")]
        else:
            files.append(p)
    files = [f for f in files if fnmatch.fnmatch(os.path.basename(f)[:-5], args.only)]
    n = {"passed": 0, "failed": 0, "skipped": 0}
    with concurrent.futures.ThreadPoolExecutor(args.jobs) as ex:
        for f, (what, msg) in zip(files, ex.map(lambda f: run_case(f, args, tol), files)):
            n[what] += 1
            if what != "passed" or args.verbose:
                print("%s %s: %s" % ({"passed": "ok  ", "failed": "FAIL", "skipped": "SKIP"}[what], os.path.basename(f)[:-5], msg))
                sys.stdout.flush()
    print("%d passed, %d failed" % (n["passed"], n["failed"]) + (", %d skipped" % n["skipped"] if n["skipped"] else ""))
    return 1 if n["failed"] or not files else 0


if __name__ == "__main__":
    sys.exit(main())

#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Do the replayers notice a wrong expectation?  Each recording must pass unchanged, and fail with its mutation.

  selftest.py --start 'influxd-meta run -config {conf} {single}' --fake-data almanac-fake-data-node CONFORMANCE_DIR
"""
import argparse
import copy
import json
import os
import subprocess
import sys
import tempfile

HERE = os.path.dirname(os.path.abspath(__file__))


def jsonl(path):
    with open(path, encoding="utf-8") as f:
        return [json.loads(x) for x in f]


def find(doc, pred):
    for s in doc[1:]:
        if pred(s):
            return s
    raise LookupError


def seq_mutations(base):
    """(name, file, function on the parsed lines)"""
    def err(d):
        find(d, lambda s: "Error" in s.get("response", {}))["response"]["Error"] += "."

    def no_err(d):
        s = find(d, lambda s: "Error" in s.get("response", {}))
        s["response"] = {"OK": False, "Index": s["index"]}

    def index(d):
        d[3]["index"] += 1

    def rindex(d):
        find(d, lambda s: "Index" in s["response"])["response"]["Index"] += 1

    def ok(d):
        d[1]["response"]["OK"] = True

    def status(d):
        d[1]["status"] = 400

    def drop_delta(d):
        find(d, lambda s: s["delta"])["delta"].pop()
        for s in d:
            s.pop("state", None) if "n" in s else None

    def value(d):
        for s in d[1:]:
            s.pop("state", None)
            for op in s["delta"]:
                if op["path"] == "/MaxNodeID":
                    op["value"] += 1
                    return

    def owner(d):
        for s in d[1:]:
            s.pop("state", None)
        for s in d[1:]:
            for op in s["delta"]:
                v = op.get("value")
                if isinstance(v, dict) and "Shards" in v and len(v["Shards"][0]["Owners"]) > 1:
                    v["Shards"][0]["Owners"].reverse()
                    return
        raise LookupError

    def stamp(d):
        text = json.dumps(d)
        at = text.index('"NOW@')
        n = text[at + 5:text.index('"', at + 5)]
        d[:] = json.loads(text.replace('"NOW@%s"' % n, '"NOW@%d"' % (int(n) - 1)))

    def stamp_literal(d):
        text = json.dumps(d)
        at = text.index('"NOW@')
        tok = text[at:text.index('"', at + 1) + 1]
        d[:] = json.loads(text.replace(tok, "1700000000000000000"))

    def full(d):
        d[-1]["state"]["MaxShardID"] += 1

    def body(d):
        s = d[1]
        k = sorted(s["cmd"]["body"])[0]
        s["cmd"]["body"][k] = s["cmd"]["body"][k] + "x" if isinstance(s["cmd"]["body"][k], str) else 12345

    def initial(d):
        d[0]["initial"]["MaxNodeID"] = 2

    def choice(d):
        for s in d:
            s.pop("choice", None) if "n" in s else None
    f = lambda n: os.path.join(base, "sequences", n + ".jsonl")
    return [("error text", f("data_nodes_basic"), err), ("error expected where none", f("sub_checks"), no_err), ("snapshot index", f("data_nodes_basic"), index),
            ("response index", f("users_basic"), rindex), ("OK flag", f("users_basic"), ok), ("HTTP status", f("cq_basic"), status), ("missing change", f("rp_drop"), drop_delta),
            ("wrong counter", f("data_nodes_basic"), value), ("owner order", f("sg_matrix_3_nodes"), owner), ("stamped a step earlier", f("sg_delete"), stamp),
            ("stamp is an old time", f("drop_shard"), stamp_literal), ("full state", f("sg_lookups"), full), ("command differs from its bytes", f("database_basic"), body),
            ("initial state", f("database_basic"), initial), ("a random choice expected literally", f("delete_data_node_tie_1"), choice),
            ("error text in a random sequence", f("random_mixed_1019"), err), ("owner order in a random sequence", f("random_steady_1001"), owner)]


def http_mutations(base):
    def first(d, pred=lambda e: True):
        for e in d["exchanges"]:
            if "request" in e and pred(e):
                return e
        raise LookupError

    def status(d):
        first(d)["response"]["status"] = 418

    def header(d):
        first(d)["response"]["headers"]["Content-Type"] = "text/html"

    def lost_header(d):
        first(d)["response"]["headers"].pop("X-Request-Id")

    def extra_header(d):
        first(d)["response"]["headers"]["Location"] = "/"

    def body(d):
        e = first(d, lambda e: e["response"].get("kind") == "json")
        e["response"]["body"] = e["response"]["body"].replace('":', 'x":', 1)

    def errtext(d):
        e = first(d, lambda e: e["response"]["status"] == 400 and e["response"]["kind"] == "json")
        e["response"]["body"] = e["response"]["body"].replace("required", "needed")

    def state(d):
        first(d, lambda e: e["response"].get("kind") == "state")["response"]["state"]["MaxNodeID"] += 1

    def index(d):
        e = first(d, lambda e: e["response"]["headers"].get("Influxdb-Metaindex") == "{{index+1}}")
        e["response"]["headers"]["Influxdb-Metaindex"] = "{{index+2}}"

    def rpc(d):
        first(d, lambda e: e["response"].get("rpc"))["response"]["rpc"][0]["body"]["Update"] = False

    def blocked(d):
        e = first(d, lambda e: "during" in e)
        e["response"]["blocked"] = False
    f = lambda n: os.path.join(base, "http", n + ".json")
    return [("status", f("lease"), status), ("header value", f("lease"), header), ("header not recorded", f("user"), lost_header), ("header expected", f("role"), extra_header),
            ("JSON key", f("lease"), body), ("error body", f("add_data"), errtext), ("state", f("snapshot"), state), ("index", f("snapshot"), index), ("RPC", f("update_data"), rpc),
            ("blocking", f("snapshot_long_poll"), blocked)]


def main():
    ap = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    ap.add_argument("--start", required=True)
    ap.add_argument("--fake-data", required=True)
    ap.add_argument("base")
    args = ap.parse_args()

    def replay(tool, *paths):
        more = ["--fake-data", args.fake_data, "--cluster"] if tool == "http_replay.py" else []
        return subprocess.run([sys.executable, "-B", os.path.join(HERE, tool), "--start", args.start, *more,
                               "--deviations", os.path.join(args.base, "deviations.json"), *paths], capture_output=True, text=True)
    good = bad = 0
    with tempfile.TemporaryDirectory() as tmp:
        for tool, muts in (("replay.py", seq_mutations(args.base)), ("http_replay.py", http_mutations(args.base))):
            originals = sorted({path for _, path, _ in muts})
            control = replay(tool, *originals)
            if "%d passed, 0 failed" % len(originals) not in control.stdout:
                sys.exit("%s fails without a mutation:\n%s%s" % (tool, control.stdout, control.stderr))
            for name, path, fn in muts:
                doc = jsonl(path) if path.endswith("l") else json.load(open(path, encoding="utf-8"))
                before = copy.deepcopy(doc)
                fn(doc)
                assert doc != before, name
                out = os.path.join(tmp, os.path.basename(path))
                with open(out, "w", encoding="utf-8") as f:
                    f.write("\n".join(json.dumps(x) for x in doc) if path.endswith("l") else json.dumps(doc))
                p = replay(tool, out)
                noticed = p.returncode == 1 and "0 passed, 1 failed" in p.stdout
                good += noticed
                bad += not noticed
                print("%s %-14s %-36s %s" % ("noticed" if noticed else "MISSED ", tool, name, p.stdout.splitlines()[0][:150] if p.stdout else p.stderr[-200:]))
    print("%d passed, %d failed" % (good, bad))
    return 1 if bad else 0


if __name__ == "__main__":
    sys.exit(main())

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Normalisation, patches and small models shared by the recorder and the replayer."""
import json
import marshal
import re

import wire

SELF_HTTP = "127.0.0.1:8091"    # canonical names of the server under test
SELF_RAFT = "127.0.0.1:8089"
CLUSTER_TOKEN = "CLUSTER"       # the random id chosen at bootstrap
FULL_EVERY = 50
STAMP_SLACK_NS = 1_000_000_000
ADDRESS_KEYS = {"Host", "HTTPAddr", "TCPAddr", "Addr"}
_T0 = re.compile(r"^T0([+-]\d+)?$")


# ---------------------------------------------------------------- JSON patch
def _esc(k):
    return k.replace("~", "~0").replace("/", "~1")


def diff(a, b, path=""):
    """RFC 6902 operations (add, remove, replace) that turn a into b."""
    if type(a) is type(b) and a == b:
        return []
    if isinstance(a, dict) and isinstance(b, dict):
        ops = []
        for k in a:
            if k not in b:
                ops.append({"op": "remove", "path": path + "/" + _esc(k)})
        for k in b:
            if k not in a:
                ops.append({"op": "add", "path": path + "/" + _esc(k), "value": b[k]})
            else:
                ops += diff(a[k], b[k], path + "/" + _esc(k))
        return ops
    if isinstance(a, list) and isinstance(b, list):
        pre = 0
        while pre < min(len(a), len(b)) and a[pre] == b[pre]:
            pre += 1
        suf = 0
        while suf < min(len(a), len(b)) - pre and a[-1 - suf] == b[-1 - suf]:
            suf += 1
        am, bm = a[pre:len(a) - suf], b[pre:len(b) - suf]
        ops = []
        n = min(len(am), len(bm))
        for i in range(n):
            ops += diff(am[i], bm[i], "%s/%d" % (path, pre + i))
        for i in range(len(am) - 1, n - 1, -1):
            ops.append({"op": "remove", "path": "%s/%d" % (path, pre + i)})
        for i in range(n, len(bm)):
            ops.append({"op": "add", "path": "%s/%d" % (path, pre + i), "value": bm[i]})
        return ops
    return [{"op": "replace", "path": path, "value": b}]


def clone(value):
    """A deep copy of JSON data. Every step copies the whole state, for which copy.deepcopy is too slow."""
    return marshal.loads(marshal.dumps(value))


def apply_patch(doc, ops):
    doc = clone(doc)
    for op in ops:
        parts = [p.replace("~1", "/").replace("~0", "~") for p in op["path"].split("/")[1:]]
        tgt = doc
        for p in parts[:-1]:
            tgt = tgt[int(p)] if isinstance(tgt, list) else tgt[p]
        k = parts[-1]
        if isinstance(tgt, list):
            k = int(k)
            if op["op"] == "add":
                tgt.insert(k, clone(op["value"]))
            elif op["op"] == "remove":
                del tgt[k]
            else:
                tgt[k] = clone(op["value"])
        elif op["op"] == "remove":
            del tgt[k]
        else:
            tgt[k] = clone(op["value"])
    return doc


def first_difference(exp, got, path=""):
    """Human-readable first difference, or None."""
    if type(exp) is not type(got):
        return "%s: expected %s, got %s" % (path or "/", short(exp), short(got))
    if isinstance(exp, dict):
        for k in exp:
            if k not in got:
                return "%s/%s: missing, expected %s" % (path, k, short(exp[k]))
        for k in got:
            if k not in exp:
                return "%s/%s: unexpected %s" % (path, k, short(got[k]))
        for k in exp:
            d = first_difference(exp[k], got[k], path + "/" + k)
            if d:
                return d
        return None
    if isinstance(exp, list):
        for i, (x, y) in enumerate(zip(exp, got)):
            d = first_difference(x, y, "%s/%d" % (path, i))
            if d:
                return d
        if len(exp) != len(got):
            return "%s: expected %d items, got %d" % (path, len(exp), len(got))
        return None
    if exp != got:
        return "%s: expected %s, got %s" % (path or "/", short(exp), short(got))
    return None


def short(v, n=160):
    s = json.dumps(v, ensure_ascii=False)
    return s if len(s) <= n else s[:n] + "..."


# ---------------------------------------------------------------- commands in, states out
def substitute(cmd, resolve):
    """Copy of a command with every address and relative time put through resolve(key, value)."""
    def walk(key, v):
        if isinstance(v, dict):
            return {k: walk(k, x) for k, x in v.items()}
        if isinstance(v, list):
            return [walk(key, x) for x in v]
        return resolve(key, v)
    out = dict(cmd)
    out["body"] = walk("", cmd.get("body", {}))
    return out


class Normaliser:
    """Turns what one live server says into the canonical form, for one sequence."""

    def __init__(self, initial, t0):
        self.base = initial["Index"]
        self.cluster = initial["ClusterID"]
        me = initial["MetaNodes"][0] if initial["MetaNodes"] else {}
        self.http, self.raft = me.get("Addr"), me.get("TCPAddr")
        self.t0 = t0
        self.stamps = {}          # raw DeletedAt -> token
        self.windows = {}         # step -> (before, after)

    # -- towards the server
    def outgoing(self, cmd):
        def resolve(key, v):
            if key in ADDRESS_KEYS:
                if v == SELF_HTTP:
                    return self.http
                if v == SELF_RAFT:
                    return self.raft
            if key == "DeletedAt" and isinstance(v, str):
                m = _T0.match(v)
                raw = self.t0 + int(m.group(1) or 0)
                self.stamps[raw] = v
                return raw
            return v
        return substitute(cmd, resolve)

    def has_tokens(self, cmd):
        found = []

        def resolve(key, v):
            if (key in ADDRESS_KEYS and v in (SELF_HTTP, SELF_RAFT)) or (key == "DeletedAt" and isinstance(v, str)):
                found.append(v)
            return v
        substitute(cmd, resolve)
        return bool(found)

    # -- from the server
    def state(self, raw, step=None, before=None, after=None):
        st = clone(raw)
        index = st.pop("Index") - self.base
        if st["ClusterID"] == self.cluster and self.cluster != 0:
            st["ClusterID"] = CLUSTER_TOKEN
        for n in st["MetaNodes"] + st["DataNodes"]:
            for k in ("Addr", "TCPAddr"):
                if n.get(k) == self.http:
                    n[k] = SELF_HTTP
                elif n.get(k) == self.raft:
                    n[k] = SELF_RAFT
        if step is not None:
            self.windows[step] = (before, after)
        for db in st["Databases"]:
            for rp in db["RetentionPolicies"]:
                for g in rp["ShardGroups"]:
                    g["DeletedAt"] = self._stamp(g["DeletedAt"], step, before, after)
                order_equal_groups(rp["ShardGroups"])
        return index, st

    def _stamp(self, v, step, before, after):
        if v == 0:
            return 0
        if v in self.stamps:
            return self.stamps[v]
        if step is not None and before - STAMP_SLACK_NS <= v <= after + STAMP_SLACK_NS:
            self.stamps[v] = "NOW@%d" % step
            return self.stamps[v]
        return v

    def stamp_equivalent(self, exp, got):
        """A coarse clock may give two steps the same stamp."""
        if not (isinstance(exp, str) and isinstance(got, str) and exp.startswith("NOW@") and got.startswith("NOW@")):
            return False
        w = self.windows.get(int(exp[4:]))
        raw = [r for r, t in self.stamps.items() if t == got]
        return bool(w and raw and w[0] - STAMP_SLACK_NS <= raw[0] <= w[1] + STAMP_SLACK_NS
                    and int(got[4:]) < int(exp[4:]))


def effective_end(g):
    return g["TruncatedAt"] if "TruncatedAt" in g else g["EndTime"]


def order_equal_groups(groups):
    """Groups with equal (effective end, start) compare equal when the reference
    sorts, so their relative order means nothing: order such runs by id."""
    i = 0
    while i < len(groups):
        j = i + 1
        key = (effective_end(groups[i]), groups[i]["StartTime"])
        while j < len(groups) and (effective_end(groups[j]), groups[j]["StartTime"]) == key:
            j += 1
        if j - i > 1:
            groups[i:j] = sorted(groups[i:j], key=lambda g: g["ID"])
        i = j


# ---------------------------------------------------------------- DeleteDataNode owner choice
def owner_choices(before, node_id):
    """For DeleteDataNode(node_id) on state `before`: for each shard that needs a
    new owner, in order, the function that says which owners are admissible.

    Returns a list of (db index, rp index, group id, [orphan shard ids], counts).
    """
    out = []
    for di, db in enumerate(before["Databases"]):
        for ri, rp in enumerate(db["RetentionPolicies"]):
            for g in rp["ShardGroups"]:
                counts, orphans = {}, []
                for s in g["Shards"]:
                    owners = list(s["Owners"])
                    for o in owners:
                        counts[o] = counts.get(o, 0) + 1
                    if node_id in owners:
                        last = len(owners) - 1 - owners[::-1].index(node_id)
                        del owners[last]
                    if not owners:
                        orphans.append(s["ID"])
                if not g["Shards"] or len(orphans) == len(g["Shards"]) or not orphans:
                    continue
                counts.pop(node_id, None)
                if counts:
                    out.append((di, ri, g["ID"], orphans, counts))
    return out


def ties(before, node_id):
    """Does deleting this node leave the reference a free choice anywhere?
    (Simulated with the lowest id; any ambiguity along the way counts.)"""
    for _, _, _, orphans, counts in owner_choices(before, node_id):
        c = dict(counts)
        for _ in orphans:
            low = min(c.values())
            best = [n for n, v in c.items() if v == low]
            if len(best) > 1:
                return True
            c[best[0]] += 1
    return False


def check_tied_choice(before, after, node_id, lowest=False):
    """None if every reassignment in `after` is admissible, else a message."""
    for di, ri, gid, orphans, counts in owner_choices(before, node_id):
        groups = after["Databases"][di]["RetentionPolicies"][ri]["ShardGroups"]
        group = [g for g in groups if g["ID"] == gid][0]
        c = dict(counts)
        for sid in orphans:
            sh = [s for s in group["Shards"] if s["ID"] == sid]
            if not sh or len(sh[0]["Owners"]) != 1:
                return "shard %d: expected exactly one owner" % sid
            o = sh[0]["Owners"][0]
            low = min(c.values())
            best = sorted(n for n, v in c.items() if v == low)
            if o not in best or (lowest and o != best[0]):
                return "shard %d: owner %d, admissible %s" % (sid, o, best)
            c[o] += 1
    return None


def mask_tied(state, before, node_id):
    """Replace owners that were a free choice by the token CHOICE."""
    st = clone(state)
    for di, ri, gid, orphans, _ in owner_choices(before, node_id):
        for g in st["Databases"][di]["RetentionPolicies"][ri]["ShardGroups"]:
            if g["ID"] == gid:
                for s in g["Shards"]:
                    if s["ID"] in orphans:
                        s["Owners"] = ["CHOICE"]
    return st


def align_of(states):
    """Least common multiple of the data-node counts (the owner rotation is index mod count)."""
    import math
    n = 1
    for c in states:
        if c > 1:
            n = n * c // math.gcd(n, c)
    return n

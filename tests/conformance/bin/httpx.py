# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""HTTP exchanges: topologies, fake data nodes, placeholders and matching.

Placeholders in recorded text
  {{n1.http}} {{n1.raft}}    addresses of the metadata servers of the case
  {{d1.tcp}} {{d1.http}}     addresses of the fake data nodes
  {{dead.1}} ...             loopback addresses where nothing listens
  {{index+N}}                N + the node's index at the first exchange of the case
  {{*uuid}} {{*index}} {{*time}} {{*version}} {{*bcrypt}} {{*text}} {{*transport}} {{*rest}}
                             anything of that shape
"""
import base64
import copy
import gzip
import hashlib
import hmac
import http.client
import json
import os
import re
import sys
import tempfile
import threading
import time
import urllib.parse

import core
import serverctl
import wire

sys.path += [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "..", folder)
             for folder in ("scripts/lib", "scripts/lib/nodes")]
from data_node import FIRST_MARKER, Settings  # noqa: E402
from fake_data_node import FakeDataNode  # noqa: E402

PATTERNS = {
    "uuid": r"[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}",
    "index": r"\d+",
    "time": r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d:\d\d)",
    "version": r"[^\"]*",
    "bcrypt": r"\$2[abxy]\$\d\d\$[./A-Za-z0-9]{53}",
    "text": r".+",
    "transport": r".+",
    "rest": r".*",
}
_PH = re.compile(r"\{\{(\*?)([\w.]+)(?:\+(-?\d+))?\}\}")

# response headers that carry meaning; the rest (Date, lengths, framing) is not compared
HEADERS = ["Content-Type", "Content-Encoding", "Location", "WWW-Authenticate", "X-Influxdb-Error", "X-Influxdb-Version",
           "Influxdb-Metaindex", "X-Request-Id", "Request-Id", "X-Content-Type-Options", "Allow"]


# ---------------------------------------------------------------- JWT
def b64u(b):
    return base64.urlsafe_b64encode(b).rstrip(b"=").decode()


def make_jwt(spec):
    """spec: secret, alg, claims ('exp'/'nbf'/'iat' as '+300' are relative to now), header overrides, raw."""
    if "raw" in spec:
        return spec["raw"]
    alg = spec.get("alg", "HS512")
    claims = {}
    for k, v in spec.get("claims", {}).items():
        if k in ("exp", "nbf", "iat") and isinstance(v, str) and re.fullmatch(r"[+-]\d+", v):
            v = int(time.time()) + int(v)
        claims[k] = v
    head = {"alg": alg, "typ": "JWT"}
    part = b64u(json.dumps(head, separators=(",", ":")).encode()) + "." + b64u(json.dumps(claims, separators=(",", ":"), sort_keys=True).encode())
    h = {"HS256": hashlib.sha256, "HS384": hashlib.sha384, "HS512": hashlib.sha512}.get(alg)
    sig = b64u(hmac.new(spec.get("secret", "").encode(), part.encode(), h).digest()) if h else ""
    if spec.get("bad_signature"):
        sig = ("A" if sig[0] != "A" else "B") + sig[1:]
    return part + "." + sig


# ---------------------------------------------------------------- fake data node
RPC = {1: "WriteShard", 31: "BackupShard", 33: "CopyShard", 35: "RemoveShard", 37: "ListShards", 39: "JoinCluster", 41: "LeaveCluster", 43: "RemoveHintedHandoff"}
RPC_FIELDS = {
    "CopyShard": {1: ("Host", "s"), 2: ("Database", "s"), 3: ("Policy", "s"), 4: ("ShardID", "u"), 5: ("Since", "i")},
    "RemoveShard": {1: ("ShardID", "u")},
    "JoinCluster": {1: ("MetaServers", "s*"), 2: ("Update", "b")},
    "RemoveHintedHandoff": {1: ("NodeID", "u")},
}


def purpose_of(call):
    """The call's name, "marker" for one on a disk marker, or "flush" for a BackupShard that asks for no file."""
    if call["name"] in ("WriteShard", "BackupShard") and call["body"].get("#1", 0) >= FIRST_MARKER:
        return "marker"
    return "flush" if (call["name"], call["body"].get("#2")) == ("BackupShard", 2**63 - 1) else call["name"]


def decode_rpc(name, payload):
    out = {}
    spec = RPC_FIELDS.get(name, {})
    for num, wt, val in wire.fields_of(payload):
        fname, kind = spec.get(num, ("#%d" % num, "?"))
        if kind[0] == "s":
            v = val.decode("utf-8", "replace")
        elif kind == "b":
            v = bool(val)
        elif kind == "i":
            v = val - (1 << 64) if val >> 63 else val
        else:
            v = val if isinstance(val, int) else val.hex()
        if kind == "s*":
            out.setdefault(fname, []).append(v)
        else:
            out[fname] = v
    return out


#: How recordings call what a fake data node is to do, and how it is told.
SCRIPT = {"status": "status", "leave": "leave_error", "copy": "copy_error", "remove": "remove_error",
          "hh": "handoff_error", "shards": "listed", "list_error": "list_error"}


class FakeData:
    """A fake data node that never announces itself, copies from nowhere, and answers as the case says.

    settings: status ('joined'/'disjoined'), join ('register' = create itself at the first meta server, or {'error':
    text}), leave/copy/remove/hh: None or error text, shards: {id: owner JSON}, list_error: text
    """

    def __init__(self, name, program, settings=None):
        self.name = name
        self.directory = tempfile.TemporaryDirectory(prefix="data-", dir=serverctl.scratch_root())
        self.tcp, self.http = ["%s:%d" % (serverctl.LOOPBACK, serverctl.free_port()) for _ in range(2)]
        self.node = FakeDataNode(os.path.dirname(program), self.directory.name, Settings(announce_interval="0s"),
                                 (self.tcp, self.http)).start()
        self.node.set_script(is_obliging=True)
        self.update(settings or {})

    def update(self, settings):
        script = {SCRIPT[k]: v for k, v in settings.items() if k != "join"}
        if "join" in settings:
            script["join_error"] = settings["join"]["error"] if isinstance(settings["join"], dict) else None
        self.node.set_script(**script)

    def close(self):
        self.node.kill()
        self.directory.cleanup()

    def take_calls(self):
        return [{"to": self.name, "type": kind, "name": RPC[kind], "body": decode_rpc(RPC[kind], message)}
                for kind, message in self.node.take_requests()]


# ---------------------------------------------------------------- topology
class World:
    """The servers, fakes and addresses of one case."""

    def __init__(self, template, doc, fake_data=None):
        """fake_data: the path of almanac-fake-data-node, for cases with data nodes."""
        self.template, self.doc, self.fake_data = template, doc, fake_data
        self.nodes, self.fakes, self.dead = {}, {}, {}
        self.base = {}      # node -> index at its first exchange
        self.auth = None    # credentials for the waiting actions

    def __enter__(self):
        try:
            for i in range(1, 4):
                self.dead["dead.%d" % i] = "%s:%d" % (serverctl.LOOPBACK, serverctl.free_port())
            for name, st in self.doc.get("fakes", {}).items():
                self.fakes[name] = FakeData(name, self.fake_data, self.fill(copy.deepcopy(st)))
            for name, n in self.doc["nodes"].items():
                meta = {**(serverctl.CALM if len(self.doc["nodes"]) > 1 else {}), **(n.get("config") or {})}
                s = serverctl.Server(self.template, single=n.get("single", True), meta=meta)
                self.nodes[name] = s
                s.start()
            return self
        except BaseException:
            self.__exit__()
            raise

    def __exit__(self, *a):
        for s in self.nodes.values():
            s.stop()
        for f in self.fakes.values():
            f.close()

    def addresses(self):
        out = {}
        for k, s in self.nodes.items():
            out[k + ".http"], out[k + ".raft"] = s.http, s.raft
        for k, f in self.fakes.items():
            out[k + ".tcp"], out[k + ".http"] = f.tcp, f.http
        out.update(self.dead)
        return out

    def fill(self, v):
        """Replace address placeholders (in any JSON value)."""
        if isinstance(v, dict):
            return {self.fill(k): self.fill(x) for k, x in v.items()}
        if isinstance(v, list):
            return [self.fill(x) for x in v]
        if not isinstance(v, str):
            return v
        addr = self.addresses()
        return _PH.sub(lambda m: addr.get(m.group(2), m.group(0)) if not m.group(1) else m.group(0), v)

    def blank(self, text):
        """The reverse: replace real addresses by placeholders."""
        for k, a in self.addresses().items():
            text = text.replace(urllib.parse.quote(a, safe=""), "{{%s}}" % k) if "%3A" in text else text
            text = text.replace(a, "{{%s}}" % k)
        return text

    # ---- actions
    def act(self, a):
        what = a["action"]
        if what == "sleep":
            time.sleep(a["seconds"])
        elif what == "stop":
            self.nodes[a["node"]].kill()
        elif what == "kill":
            self.nodes[a["node"]].kill(sig=9)
        elif what == "start":
            self.nodes[a["node"]].start(wait=False)
        elif what == "fake":
            self.fakes[a["name"]].update(self.fill(a["set"]))
        elif what == "wait":
            self.wait(a["node"], a["for"], a.get("timeout", 20))
        elif what == "settle":
            self.settle()
        elif what == "prepare":
            self.prepare([a["node"]], a["users"])
        elif what == "prepare-cluster":
            self.prepare(a["nodes"], a["users"])
        elif what == "leader":
            self.relabel_leader(a["among"], a["name"])
        else:
            raise ValueError(what)

    def prepare(self, names, users):
        """Create users on servers that want authentication: run them without it first
        (forming a cluster if there are several), then start them again as configured."""
        for n in names:
            s = self.nodes[n]
            s.kill()
            s.wanted, s.meta = s.meta, dict(s.meta or {}, **{"auth-enabled": False})
            s.start()
        first = self.nodes[names[0]].client
        for n in names:
            if len(names) > 1:
                body = urllib.parse.urlencode({"addr": self.nodes[n].http}).encode()
                st, _, out = first.request("POST", "/join", body, {"Content-Type": "application/x-www-form-urlencoded"})
                if st != 200:
                    raise serverctl.StartError("join answered %d %r" % (st, out))
        for name, password, admin in users:
            st, _, out = first.request("POST", "/user", json.dumps({"action": "create", "user": {"name": name, "password": password}}).encode())
            if st != 200:
                raise serverctl.StartError("create user answered %d %r" % (st, out))
            if not admin:
                first.execute(wire.encode_command(wire.command("SetAdminPrivilege", Username=name, Admin=False)))
        if len(names) > 1:
            self.settle()
        for n in names:
            self.nodes[n].kill()
        for n in names:
            self.nodes[n].meta = self.nodes[n].wanted
            self.nodes[n].start(wait=False)
        for n in names:
            self.nodes[n].wait_ready()
        self.auth = {"Authorization": "Basic " + base64.b64encode(("%s:%s" % tuple(users[0][:2])).encode()).decode()}
        for n in names:
            self.wait(n, "leader", 20)
        for n in names:
            self.quiet(n)
        if len(names) > 1:
            self.relabel_leader(names, names[0])

    def quiet(self, node, still=0.7, timeout=20):
        """Wait until the index has not moved for a while (a restarted single node registers itself again)."""
        end, last, since = time.time() + timeout, None, time.time()
        while time.time() < end:
            c = serverctl.Client(self.nodes[node].http, timeout=5)
            _, h, _ = c.request("GET", "/ping", headers=self.auth)
            c.close()
            if h["Influxdb-Metaindex"] != last:
                last, since = h["Influxdb-Metaindex"], time.time()
            elif time.time() - since > still:
                return
            time.sleep(0.05)
        raise serverctl.StartError("the index of %s keeps moving" % node)

    def relabel_leader(self, among, name, timeout=20):
        """Swap names so that the current leader is called `name`."""
        end = time.time() + timeout
        while time.time() < end:
            for n in among:
                c = serverctl.Client(self.nodes[n].http, timeout=5)
                try:
                    st, _, body = c.request("GET", "/status", headers=self.auth)
                    j = json.loads(body)
                    if st == 200 and j["leader"] == j["raftAddr"]:
                        self.nodes[n], self.nodes[name] = self.nodes[name], self.nodes[n]
                        return
                except (OSError, http.client.HTTPException, ValueError, KeyError):
                    pass
                finally:
                    c.close()
            time.sleep(0.1)
        raise serverctl.StartError("no leader among %s" % among)

    def wait(self, node, cond, timeout):
        """cond: 'leader', 'no-leader', 'up', 'peers=N'"""
        c = serverctl.Client(self.nodes[node].http, timeout=5)
        end = time.time() + timeout
        last = None
        while time.time() < end:
            try:
                st, _, body = c.request("GET", "/status", headers=self.auth)
                last = (st, body)
                if st == 200:
                    j = json.loads(body)
                    if (cond == "up" or cond == "leader" and j["leader"] or cond == "no-leader" and not j["leader"]
                            or cond.startswith("peers=") and len(j["peers"] or []) == int(cond[6:])):
                        c.close()
                        return
                elif cond == "up":
                    return
            except (OSError, http.client.HTTPException, ValueError) as e:
                last = repr(e)
            time.sleep(0.05)
        raise serverctl.StartError("waiting for %s on %s: %s" % (cond, node, last))

    def settle(self, timeout=15):
        """Wait until all running nodes show the same snapshot twice in a row."""
        end = time.time() + timeout
        prev = None
        while time.time() < end:
            snaps = []
            for n, s in self.nodes.items():
                if s.alive():
                    c = serverctl.Client(s.http, timeout=5)
                    try:
                        st = wire.decode_state(c.snapshot())
                        if len(st["MetaNodes"]):
                            snaps.append(json.dumps({k: v for k, v in st.items()}, sort_keys=True))
                    except (OSError, http.client.HTTPException, serverctl.StartError):
                        pass
                    c.close()
            if len(set(snaps)) == 1 and prev == snaps:
                return
            prev = snaps if len(set(snaps)) == 1 else None
            time.sleep(0.1)
        raise serverctl.StartError("nodes do not settle")

    # ---- exchanges
    def send(self, ex, results=None):
        """Send one exchange's request -> observed dict."""
        req = ex["request"]
        srv = self.nodes[ex["node"]]
        headers = {k: self.fill(v) for k, v in req.get("headers", {}).items()}
        if "jwt" in req:
            headers["Authorization"] = "Bearer " + make_jwt(req["jwt"])
        if "basic" in req:
            headers["Authorization"] = "Basic " + base64.b64encode(req["basic"].encode()).decode()
        body = None
        if "command" in req:
            body = wire.encode_command(self.fill(req["command"]))
        elif "body_hex" in req:
            body = bytes.fromhex(req["body_hex"])
        elif "form" in req:
            body = urllib.parse.urlencode(self.fill(req["form"])).encode()
            headers.setdefault("Content-Type", "application/x-www-form-urlencoded")
        elif "json" in req:
            body = json.dumps(self.fill(req["json"]), ensure_ascii=False).encode()
        elif "body" in req:
            body = self.fill(req["body"]).encode("utf-8", "surrogateescape")
        target = self.fill(req["target"])
        if "{{index" in target:
            base = self.base.get(ex["node"], 0)
            target = re.sub(r"\{\{index\+(-?\d+)\}\}", lambda m: str(base + int(m.group(1))), target)
        c = serverctl.Client(srv.http, timeout=ex.get("timeout", 20))
        for f in self.fakes.values():
            f.take_calls()
        blocked = None
        try:
            if "during" in ex:
                box = {}

                def bg():
                    try:
                        box["r"] = c.request(req["method"], target, body, headers)
                    except Exception as e:  # reported by the caller
                        box["e"] = e
                th = threading.Thread(target=bg)
                th.start()
                th.join(ex.get("blocks_ms", 300) / 1000)
                blocked = th.is_alive()
                during = []
                for d in ex["during"]:
                    during.append(self.run(d))
                th.join(ex.get("timeout", 20))
                if "e" in box:
                    raise box["e"]
                if "r" not in box:
                    raise TimeoutError("request still blocked")
                st, h, out = box["r"]
            else:
                try:
                    st, h, out = c.request(req["method"], target, body, headers)
                except TimeoutError:
                    if not ex.get("expect_timeout"):
                        raise
                    return {"status": 0, "headers": {}, "raw": b""}
        finally:
            c.close()
        obs = {"status": st, "headers": {k: h[k] for k in HEADERS if h[k] is not None}, "raw": out}
        if blocked is not None:
            obs["blocked"] = blocked
            obs["during"] = during
        if self.fakes:
            calls = self.calls(len((ex.get("response") or {}).get("rpc") or ()), ex.get("rpc_wait", 0.15))
            calls.sort(key=lambda x: (x["type"], x["to"]))
            obs["rpc"] = json.loads(self.blank(json.dumps(calls)))
        if ex["node"] not in self.base and "Influxdb-Metaindex" in obs["headers"]:
            self.base[ex["node"]] = int(obs["headers"]["Influxdb-Metaindex"])
        return obs

    def calls(self, wanted, pause):
        """What data nodes were asked for: the answer doesn't wait for all of it. After the last call that is wanted there
        is a pause, for those that are not."""
        calls = []
        deadline = time.monotonic() + 10
        while True:
            is_last_look = len(calls) >= wanted or time.monotonic() > deadline
            time.sleep(pause if is_last_look else 0.01)
            for f in self.fakes.values():
                calls += f.take_calls()
            if is_last_look:
                return calls

    def run(self, ex):
        if "action" in ex:
            self.act(ex)
            return None
        return self.send(ex)

    # ---- bodies
    def plain_body(self, obs):
        if obs["headers"].get("Content-Encoding") == "gzip":
            return gzip.decompress(obs["raw"])
        return obs["raw"]

    def state(self, node, raw):
        """Canonical state with placeholders and relative index."""
        st = wire.decode_state(raw)
        st["Index"] = "{{index+%d}}" % (st["Index"] - self.base.get(node, 0))
        if st["ClusterID"]:
            st["ClusterID"] = "{{*index}}"
        for u in st["Users"]:
            if re.fullmatch(PATTERNS["bcrypt"], u["Hash"] if isinstance(u["Hash"], str) else ""):
                u["Hash"] = "{{*bcrypt}}"
        now = time.time_ns()
        for db in st["Databases"]:
            for p in db["RetentionPolicies"]:
                for g in p["ShardGroups"]:
                    for k in ("DeletedAt", "TruncatedAt"):
                        if abs(g.get(k, 0) - now) < 3600 * 10**9:
                            g[k] = "{{*recent}}"
        return json.loads(self.blank(json.dumps(st)))

    def response(self, node, raw):
        r = wire.decode_response(raw)
        if "Index" in r:
            r["Index"] = "{{index+%d}}" % (r["Index"] - self.base.get(node, 0))
        return json.loads(self.blank(json.dumps(r)))


# ---------------------------------------------------------------- matching
class Matcher:
    def __init__(self, world, loose_index=False):
        self.w, self.loose = world, loose_index

    def regex(self, text, node):
        out, pos = "", 0
        addr = self.w.addresses()
        for m in _PH.finditer(text):
            out += re.escape(text[pos:m.start()])
            pos = m.end()
            if m.group(1):
                out += "(?s:" + PATTERNS[m.group(2)] + ")"
            elif m.group(2) == "index":
                out += r"\d+" if self.loose else str(self.w.base.get(node, 0) + int(m.group(3) or 0))
            elif m.group(2) in addr:
                a = addr[m.group(2)]
                out += "(?:" + re.escape(a) + "|" + re.escape(urllib.parse.quote(a, safe="")) + ")"
            else:
                out += re.escape(m.group(0))
        return out + re.escape(text[pos:])

    def text(self, want, got, node):
        return re.fullmatch(self.regex(want, node), got, re.S) is not None

    def value(self, want, got, node, path=""):
        """First difference between JSON values, strings matched with placeholders."""
        if isinstance(want, str) and want == "{{*recent}}":
            return None if isinstance(got, str) and got == "{{*recent}}" else "%s: expected a time near now, got %s" % (path, core.short(got))
        if isinstance(want, str) and isinstance(got, (str, int)) and not isinstance(got, bool):
            if want == "{{*index}}" and str(got).startswith("{{index"):
                return None
            if self.loose and want.startswith("{{index") and str(got).startswith("{{index"):
                return None
            if want == got or self.text(want, str(got), node):
                return None
            return "%s: expected %s, got %s" % (path or "/", core.short(want), core.short(got))
        if isinstance(want, dict) and isinstance(got, dict):
            for k in want:
                if k not in got:
                    return "%s/%s: missing" % (path, k)
            for k in got:
                if k not in want:
                    return "%s/%s: unexpected %s" % (path, k, core.short(got[k]))
            for k in want:
                d = self.value(want[k], got[k], node, path + "/" + k)
                if d:
                    return d
            return None
        if isinstance(want, list) and isinstance(got, list):
            if len(want) != len(got):
                return "%s: expected %d items, got %d: %s" % (path, len(want), len(got), core.short(got))
            for i, (a, b) in enumerate(zip(want, got)):
                d = self.value(a, b, node, "%s/%d" % (path, i))
                if d:
                    return d
            return None
        if type(want) is type(got) and want == got:
            return None
        return "%s: expected %s, got %s" % (path or "/", core.short(want), core.short(got))

    def compare(self, ex, obs, exact=False):
        want, node = ex["response"], ex["node"]
        if obs["status"] != want["status"]:
            return "status: expected %d, got %d %r" % (want["status"], obs["status"], obs["raw"][:200])
        for k, v in want["headers"].items():
            g = obs["headers"].get(k)
            if v is None and g is not None:
                return "header %s: expected none, got %r" % (k, g)
            if v is not None and (g is None or not self.text(v, g, node)):
                return "header %s: expected %r, got %r" % (k, v, g)
        for k in obs["headers"]:
            if k not in want["headers"]:
                return "header %s: unexpected %r" % (k, obs["headers"][k])
        body = self.w.plain_body(obs)
        kind = want.get("kind", "text")
        try:
            if kind == "state":
                d = self.value(want["state"], self.w.state(node, body), node)
            elif kind == "response":
                d = self.value(want["response"], self.w.response(node, body), node)
            elif kind == "json" and not exact:
                d = self.value(json.loads(want["body"]), json.loads(body), node)
            elif kind == "binary":
                d = None
            else:
                d = None if self.text(want["body"], body.decode("utf-8", "replace"), node) else \
                    "expected %s, got %s" % (core.short(want["body"]), core.short(body.decode("utf-8", "replace")))
        except (ValueError, wire.WireError) as e:
            d = "%s: %r" % (e, body[:200])
        if d:
            return "body: " + d
        if "blocked" in want and want["blocked"] != obs.get("blocked"):
            return "blocking: expected %s, got %s" % (want["blocked"], obs.get("blocked"))
        if "rpc" in want:
            background = set(want.get("background_rpc", ())) - {call["name"] for call in want["rpc"]}
            calls = [c for c in obs.get("rpc", []) if purpose_of(c) not in background]
            d = self.value(want["rpc"], calls, node)
            if d:
                return "RPC to data nodes: " + d
        if "during" in obs:
            for sub, o in zip(ex["during"], obs["during"]):
                if o is not None:
                    d = self.compare(sub, o, exact)
                    if d:
                        return "while blocked: " + d
        return None

#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Record (or check) the command-line tool against live clusters.

  ctl_record.py --start 'influxd-meta run -config {conf} {single}' --ctl influxd-ctl --data influxd-data --out DIR [--only GLOB]
  ctl_record.py --check ... PATH...     run recorded files again and compare

Runs itself inside private network and host-name namespaces (needs root and
unshare), so that fixed loopback addresses and the default ports can be used:
metadata servers at 127.0.0.N:8091 (raft 8089), data nodes at 127.0.0.N:8088
(HTTP 8086), host name "localhost".
"""
import argparse
import fnmatch
import http.client
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
import urllib.parse

import httpx
import serverctl
import wire

PATTERNS = dict(httpx.PATTERNS, usage=r"Usage: .*", jwt=r"[\w-]+\.[\w-]+\.[\w-]+", number=r"\d+", state=r"hot|cold", line=r"[^\n]*")
T = 1700000000


class Lab:
    """The processes of one file."""

    def __init__(self, args):
        self.a = args
        self.root = tempfile.mkdtemp(prefix="ctl-", dir=serverctl.scratch_root())
        self.metas, self.datas = {}, {}

    def __enter__(self):
        return self

    def __exit__(self, *a):
        for p in self.datas.values():
            self.kill(p)
        for s in self.metas.values():
            s.stop()
        shutil.rmtree(self.root, ignore_errors=True)

    @staticmethod
    def kill(p, sig=15):
        if p.poll() is None:
            os.kill(p.pid, sig)
            try:
                p.wait(10)
            except subprocess.TimeoutExpired:
                os.kill(p.pid, 9)
                p.wait(10)

    def act(self, s):
        what = s["do"]
        if what == "start-meta":
            ip = "127.0.0.%d" % s["n"]
            name = "m%d" % s["n"]
            srv = self.metas.get(name)
            if srv is None:
                srv = serverctl.Server(self.a.start, single=False, http=ip + ":8091", raft=ip + ":8089", directory=os.path.join(self.root, name),
                                       meta={"gossip-frequency": "250ms", **serverctl.CALM, **s.get("config", {})}, top={"hostname": ip})
                os.makedirs(srv.root, exist_ok=True)
                self.metas[name] = srv
            else:
                srv.meta = dict(srv.meta, **s.get("config", {}))
            srv.start(wait=True)
        elif what == "stop-meta":
            self.metas["m%d" % s["n"]].kill()
        elif what == "kill-meta":
            self.metas["m%d" % s["n"]].kill(sig=9)
        elif what == "start-data":
            self.start_data(s["n"], s.get("meta", {}), s.get("host"))
        elif what == "kill-data":
            self.kill(self.datas.pop("d%d" % s["n"]), 9)
        elif what == "post":
            st, body = self.http("POST", s["addr"], s["path"], urllib.parse.urlencode(s.get("form", {})).encode(), {"Content-Type": "application/x-www-form-urlencoded"})
            if st != s.get("status", 200):
                raise RuntimeError("%s answered %d %r" % (s, st, body))
        elif what == "json":
            st, body = self.http("POST", s["addr"], s["path"], json.dumps(s["body"]).encode(), {})
            if st != s.get("status", 200):
                raise RuntimeError("%s answered %d %r" % (s, st, body))
        elif what == "execute":
            self.http("POST", s["addr"], "/execute", wire.encode_command(s["command"]), {})
        elif what == "query":
            st, body = self.http("POST", s["addr"], "/query?" + urllib.parse.urlencode({"q": s["q"]}), b"", {})
            if st != 200 or b"error" in body:
                raise RuntimeError("%s answered %d %r" % (s, st, body))
        elif what == "write":
            st, body = self.http("POST", s["addr"], "/write?" + urllib.parse.urlencode({"db": s["db"], "rp": s["rp"], "precision": "s", "consistency": "all"}), "\n".join(s["lines"]).encode(), {})
            if st != 204:
                raise RuntimeError("%s answered %d %r" % (s, st, body))
        elif what == "sleep":
            time.sleep(s["seconds"])
        elif what == "wait":
            self.wait(s)
        else:
            raise ValueError(what)

    def start_data(self, n, meta, host=None):
        ip, name = host or "127.0.0.%d" % n, "d%d" % n
        d = os.path.join(self.root, name)
        os.makedirs(d, exist_ok=True)
        m = {"dir": d + "/meta"}
        m.update(meta)
        val = lambda v: ("true" if v else "false") if isinstance(v, bool) else '"%s"' % v
        conf = 'reporting-disabled = true\nhostname = "%s"\nbind-address = "%s:8088"\ngossip-frequency = "500ms"\n' % (ip, ip)
        conf += "[meta]\n" + "".join("%s = %s\n" % (k, val(v)) for k, v in m.items())
        conf += '[data]\ndir = "%s/data"\nwal-dir = "%s/wal"\nindex-version = "inmem"\nquery-log-enabled = false\n' % (d, d)
        conf += '[hinted-handoff]\ndir = "%s/hh"\n[monitor]\nstore-enabled = false\n' % d
        conf += '[http]\nbind-address = "%s:8086"\nlog-enabled = false\nflux-enabled = false\n[shard-precreation]\nenabled = false\n[continuous_queries]\nenabled = false\n' % ip
        with open(d + "/conf", "w") as f:
            f.write(conf)
        log = open(d + "/log", "ab")
        self.datas[name] = subprocess.Popen(shlex.split(self.a.data) + ["-config", d + "/conf"], stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
        log.close()
        end = time.time() + 20
        while time.time() < end:
            try:
                if self.http("GET", ip + ":8088", "/status", None, {})[0] == 200:
                    return
            except OSError:
                pass
            time.sleep(0.05)
        raise RuntimeError("data node %d does not answer" % n)

    @staticmethod
    def http(method, addr, path, body, headers):
        c = http.client.HTTPConnection(addr, timeout=20)
        try:
            c.request(method, path, body, headers)
            r = c.getresponse()
            return r.status, r.read()
        finally:
            c.close()

    def wait(self, s):
        """for: versions (everybody listed with a version), peers=N, data=N (data node sees N databases), listed=N"""
        end = time.time() + s.get("timeout", 25)
        last = None
        what = s["for"]
        headers = s.get("headers", {})
        while time.time() < end:
            try:
                if what == "versions":
                    j = json.loads(self.http("GET", s["addr"], "/show-cluster", None, headers)[1])
                    last = j
                    if all(x["version"] for x in (j["data"] or []) + (j["meta"] or [])) and len(j["data"] or []) == s["data"] and len(j["meta"] or []) == s["meta"]:
                        return
                elif what == "peers":
                    j = json.loads(self.http("GET", s["addr"], "/status", None, headers)[1])
                    last = j
                    if len(j["peers"] or []) == s["count"]:
                        for target in serverctl.REFERENCE_PLACEMENT:
                            self.http("POST", (j["leader"] or s["addr"]).rsplit(":", 1)[0] + ":8091", target, None, headers)
                        return
                elif what == "disjoined":
                    j = json.loads(self.http("GET", s["addr"], "/status", None, headers)[1])
                    last = j
                    if j["nodeStatus"] == "disjoined":
                        return
                elif what == "index":
                    raws = [self.http("GET", a, "/?index=0", None, headers)[1] for a in s["addrs"]]
                    last = [wire.decode_state(r)["Index"] for r in raws]
                    if len(set(last)) == 1:
                        return
            except (OSError, ValueError, KeyError, http.client.HTTPException) as e:
                last = repr(e)
            time.sleep(0.1)
        raise RuntimeError("waiting for %s: %s" % (s, last))

    def ctl(self, argv, stdin):
        p = subprocess.run(shlex.split(self.a.ctl) + argv, input=stdin.encode(), capture_output=True, timeout=60)
        return p.returncode, p.stdout.decode("utf-8", "replace"), p.stderr.decode("utf-8", "replace")


# ---------------------------------------------------------------- recording
class Script:
    def __init__(self, lab, name, about):
        self.lab, self.name, self.about, self.steps = lab, name, about, []

    def do(self, what, **kw):
        s = dict(do=what, **kw)
        self.lab.act(s)
        self.steps.append(s)

    def ctl(self, *argv, stdin="", note=None, timeout=None):
        code, out, err = self.lab.ctl(list(argv), stdin)
        s = {}
        if note:
            s["note"] = note
        s["argv"] = list(argv)
        if stdin:
            s["stdin"] = stdin
        s.update(exit=code, stdout=self.blank(out, argv), stderr=self.blank(err, argv))
        self.steps.append(s)

    @staticmethod
    def blank(text, argv):
        i = text.find("Usage: influxd-ctl")
        if i >= 0:
            end = re.search(r"\(ignored without -auth-type basic \| jwt\)\n", text[i:])
            text = text[:i] + "{{*usage}}" + (text[i + end.end():] if end else "")
        text = re.sub(r'(Get|Post) (?:\\?")?"http[^\n]*', "{{*transport}}", text)
        text = re.sub(r"(operation (?:exited|timed out) with error: )dial [^\n]*", r"\1{{*transport}}", text)
        if "show" in argv:
            text = re.sub(r"\tunknown(?=\n)", "\t{{*version}}", text)
        text = re.sub(r"State:(hot|cold)\b", "State:{{*state}}", text)
        text = re.sub(r"LastModified:20[^ ]+", "LastModified:{{*time}}", text)
        text = re.sub(r"Size:[1-9]\d*", "Size:{{*number}}", text)
        text = re.sub(r"20(2[5-9]|[3-9]\d)-\d\d-\d\dT[\d:.]+Z\*", "{{*time}}*", text)
        if "token" in argv:
            text = re.sub(r"^[\w-]+\.[\w-]+\.[\w-]+$", "{{*jwt}}", text, flags=re.M)
        return text


SCRIPTS = []


def script(about):
    def wrap(fn):
        SCRIPTS.append((fn.__name__, about, fn))
        return fn
    return wrap


COMMANDS = ["add-data", "add-meta", "copy-shard", "join", "leave", "remove-data", "remove-meta", "remove-shard", "show", "show-shards", "update-data",
            "token", "truncate-shards"]


@script("help, flags and argument errors; no server is needed")
def usage(s):
    for a in ([], ["help"], ["-h"], ["-help"], ["--help"], ["help", "show"], ["help", "nonsense"], ["nonsense"], ["Show"], ["-nonsense"], ["-bind"], ["-bind-tls=maybe", "show"],
              ["-auth-type", "bogus", "show"], ["-auth-type", "", "show"], ["-auth-type=BOGUS", "help"], ["--", "help"], ["-k", "help"], ["--config", "x", "help"]):
        s.ctl(*a)
    for c in COMMANDS:
        s.ctl(c, "-h")
        s.ctl(c, "--help")
        s.ctl(c, "-nonsense")
        s.ctl("help", c, "x", note="an argument after the command's name")
    s.ctl("add-data")
    s.ctl("add-data", "a", "b", "c")
    s.ctl("add-meta")
    s.ctl("add-meta", "a", "b")
    s.ctl("remove-data")
    s.ctl("remove-data", "a", "-force", note="flags must come first")
    s.ctl("remove-meta")
    s.ctl("remove-meta", "a", "b")
    s.ctl("remove-meta", "-force", "a")
    s.ctl("update-data")
    s.ctl("update-data", "a")
    s.ctl("update-data", "a", "a")
    s.ctl("update-data", "a", "b", "c")
    for c in (["copy-shard"], ["copy-shard", "a"], ["copy-shard", "a", "b"], ["copy-shard", "a", "b", "x"], ["copy-shard", "a", "b", "0"], ["copy-shard", "a", "b", "-1"],
              ["copy-shard", "a", "a", "1"], ["copy-shard", "a", "b", "1", "z"], ["copy-shard", "a", "a", "x"], ["copy-shard", "a", "b", "18446744073709551616"],
              ["remove-shard"], ["remove-shard", "a"], ["remove-shard", "a", "x"], ["remove-shard", "a", "0"], ["remove-shard", "a", "1", "z"],
              ["show", "x"], ["show", "x", "y"], ["show-shards", "x"], ["show-shards", "-v", "x"], ["leave", "x"], ["truncate-shards", "x"], ["truncate-shards", "-delay", "x"],
              ["truncate-shards", "-delay"], ["join", "a", "b"], ["token"], ["-auth-type", "basic", "token"], ["-auth-type", "jwt", "token", "-exp", "x"]):
        s.ctl(*c)


@script("tokens are made without asking a server")
def token(s):
    s.ctl("-auth-type", "jwt", "-secret", "s", "token")
    s.ctl("-auth-type", "JWT", "-secret", "s", "-user", "ann", "token", "-exp", "1h")
    s.ctl("-auth-type", "jwt", "token", note="an empty secret is allowed")
    s.ctl("-auth-type", "jwt", "-secret", "s", "token", "ignored", "arguments")
    s.ctl("-auth-type", "none", "-secret", "s", "token")


@script("commands against nobody")
def unreachable(s):
    b = ["-bind", "127.0.0.9:8091"]
    for c in (["add-data", "127.0.0.1:8088"], ["add-meta", "127.0.0.1:8091"], ["copy-shard", "a", "b", "1"], ["remove-data", "a"], ["remove-data", "-force", "a"],
              ["remove-meta", "-y", "127.0.0.9:8091"], ["remove-meta", "-y", "-force", "-tcpAddr", "a", "127.0.0.9:8091"], ["remove-shard", "a", "1"], ["show"], ["show-shards"],
              ["show-shards", "-v"], ["truncate-shards"], ["update-data", "a", "b"], ["join", "127.0.0.9:8091"], ["join", "-v", "127.0.0.9:8091"], ["join"], ["leave"], ["leave", "-y"]):
        s.ctl(*b, *c)
    s.ctl("show", note="default address localhost:8091")


def three_metas(s, config=None):
    for n in (1, 2, 3):
        s.do("start-meta", n=n, config=config or {})


@script("three metadata servers and two data nodes are put together")
def form_cluster(s):
    three_metas(s)
    s.do("start-data", n=1)
    s.do("start-data", n=2)
    b = ["-bind", "127.0.0.1:8091"]
    s.ctl(*b, "show", note="not part of anything yet")
    s.ctl(*b, "show-shards")
    s.ctl(*b, "add-data", "127.0.0.1:8088", note="no cluster yet")
    s.ctl(*b, "add-meta", "127.0.0.1:8091")
    s.ctl(*b, "add-meta", "127.0.0.2:8091")
    s.do("wait", **{"for": "peers", "addr": "127.0.0.2:8091", "count": 2})
    s.ctl("-bind", "127.0.0.2:8091", "add-meta", "127.0.0.3:8091", note="through a follower")
    s.do("wait", **{"for": "peers", "addr": "127.0.0.3:8091", "count": 3})
    s.ctl(*b, "add-meta", "127.0.0.3:8091", note="again: same answer")
    s.ctl(*b, "add-meta", "127.0.0.9:8091")
    s.ctl(*b, "add-meta", "127.0.0.1:8088", note="a data node's address")
    s.ctl(*b, "add-data", "127.0.0.1:8088")
    s.ctl("-bind", "127.0.0.3:8091", "add-data", "127.0.0.2:8088")
    s.ctl(*b, "add-data", "127.0.0.2:8088", note="again")
    s.ctl(*b, "add-data", "127.0.0.9:8088")
    s.do("wait", **{"for": "versions", "addr": "127.0.0.1:8091", "data": 2, "meta": 3})
    s.ctl(*b, "show")
    s.ctl("show", note="default address localhost:8091")
    s.do("wait", **{"for": "versions", "addr": "127.0.0.3:8091", "data": 2, "meta": 3})
    s.ctl("-bind", "127.0.0.3:8091", "show")
    s.ctl(*b, "show-shards")
    s.ctl(*b, "show-shards", "-v")


def quick_cluster(s, data=(1, 2), auth=None):
    three_metas(s)
    for n in (1, 2, 3):
        s.do("post", addr="127.0.0.1:8091", path="/join", form={"addr": "127.0.0.%d:8091" % n})
        s.do("wait", **{"for": "peers", "addr": "127.0.0.%d:8091" % n, "count": n})
    for n in data:
        s.do("start-data", n=n)
        s.do("post", addr="127.0.0.1:8091", path="/add-data", form={"addr": "127.0.0.%d:8088" % n})


@script("listing, copying, removing and truncating shards that hold data")
def shards(s):
    quick_cluster(s)
    b = ["-bind", "127.0.0.1:8091"]
    d1, d2 = "127.0.0.1:8088", "127.0.0.2:8088"
    s.do("query", addr="127.0.0.1:8086", q='CREATE DATABASE "telegraf" WITH DURATION INF REPLICATION 1 SHARD DURATION 1d NAME "raw"')
    s.do("query", addr="127.0.0.1:8086", q='CREATE RETENTION POLICY "a much longer name" ON "telegraf" DURATION 10000d REPLICATION 2')
    s.do("write", addr="127.0.0.1:8086", db="telegraf", rp="raw", lines=["cpu,host=h%d v=%d %d" % (i, i, T + i) for i in range(40)])
    s.do("write", addr="127.0.0.1:8086", db="telegraf", rp="a much longer name", lines=["cpu,host=h%d v=%d %d" % (i, i, T + i) for i in range(40)])
    s.do("sleep", seconds=1)
    s.ctl(*b, "show-shards")
    s.ctl(*b, "show-shards", "-v")
    s.ctl("-bind", "127.0.0.2:8091", "show-shards", note="any member answers")
    s.ctl(*b, "copy-shard", d1, d2, "99")
    s.ctl(*b, "copy-shard", "127.0.0.9:8088", d2, "1")
    s.ctl(*b, "copy-shard", d1, "127.0.0.9:8088", "1")
    for x, y in ((d1, d2), (d2, d1)):
        s.ctl(*b, "copy-shard", x, y, "1", note="the source must own it")
    s.ctl("-bind", "127.0.0.3:8091", "copy-shard", d1, d2, "1", note="through a follower")
    s.ctl(*b, "show-shards")
    s.ctl(*b, "remove-shard", d1, "99")
    s.ctl(*b, "remove-shard", "127.0.0.9:8088", "1")
    s.ctl(*b, "remove-shard", d1, "1")
    s.ctl(*b, "remove-shard", d1, "1", note="the data node has it no longer")
    s.ctl(*b, "show-shards")
    s.do("query", addr="127.0.0.1:8086", q='CREATE DATABASE "future" WITH DURATION INF REPLICATION 2 SHARD DURATION 365d NAME "rp"')
    s.do("write", addr="127.0.0.1:8086", db="future", rp="rp", lines=["m v=1 9000000000"])
    s.ctl(*b, "truncate-shards")
    s.ctl(*b, "truncate-shards", "-delay", "90m")
    s.ctl(*b, "truncate-shards", "-delay", "-1h")
    s.ctl("-bind", "127.0.0.2:8091", "truncate-shards", "-delay", "1h30m", note="through a follower")
    s.ctl(*b, "show-shards", note="a future group is truncated at its own start")
    s.do("kill-data", n=2)
    s.ctl(*b, "show-shards", "-v", note="one data node is down")
    s.ctl(*b, "remove-shard", d2, "2")


@script("changing and removing data nodes")
def data_nodes(s):
    quick_cluster(s)
    b = ["-bind", "127.0.0.1:8091"]
    s.do("query", addr="127.0.0.1:8086", q='CREATE DATABASE "db" WITH DURATION INF REPLICATION 2 SHARD DURATION 1d NAME "rp"')
    s.do("write", addr="127.0.0.1:8086", db="db", rp="rp", lines=["m v=1 %d" % T])
    s.ctl(*b, "update-data", "127.0.0.9:8088", "127.0.0.3:8088")
    s.ctl(*b, "update-data", "127.0.0.2:8088", "127.0.0.9:8088")
    s.ctl(*b, "update-data", "127.0.0.2:8088", "127.0.0.1:8088", note="a member already")
    s.do("start-data", n=3)
    s.do("kill-data", n=2)
    s.ctl("-bind", "127.0.0.2:8091", "update-data", "127.0.0.2:8088", "127.0.0.3:8088", note="through a follower")
    s.do("wait", **{"for": "versions", "addr": "127.0.0.1:8091", "data": 2, "meta": 3})
    s.ctl(*b, "show")
    s.ctl(*b, "remove-data", "127.0.0.9:8088")
    s.ctl(*b, "remove-data", "127.0.0.3:8088")
    s.do("wait", **{"for": "disjoined", "addr": "127.0.0.3:8088"})
    s.ctl(*b, "remove-data", "127.0.0.3:8088", note="gone already")
    s.ctl(*b, "show-shards")
    s.ctl(*b, "add-data", "127.0.0.3:8088", note="comes back with a new id")
    s.do("kill-data", n=3)
    s.ctl(*b, "remove-data", "127.0.0.3:8088", note="cannot be told to leave; its entry is removed all the same")
    s.ctl(*b, "show")
    s.ctl("-bind", "127.0.0.3:8091", "remove-data", "-force", "127.0.0.1:8088", note="forced, through a follower")
    s.ctl(*b, "show")
    s.ctl(*b, "show-shards")


@script("removing metadata servers, with and without prompts")
def meta_nodes(s):
    quick_cluster(s, data=())
    b = ["-bind", "127.0.0.1:8091"]
    s.ctl(*b, "remove-meta", "127.0.0.3:8091", stdin="n\n")
    s.ctl(*b, "remove-meta", "127.0.0.3:8091", note="no input counts as no")
    s.ctl(*b, "remove-meta", "127.0.0.3:8091", stdin="yes\n", note="only y counts")
    s.ctl(*b, "remove-meta", "-force", "-tcpAddr", "127.0.0.3:8089", "127.0.0.3:8091", stdin="\n")
    s.ctl(*b, "remove-meta", "127.0.0.3:8091", stdin="Y\n")
    s.do("wait", **{"for": "peers", "addr": "127.0.0.1:8091", "count": 2})
    s.ctl(*b, "remove-meta", "-y", "127.0.0.3:8091", note="not part of a cluster any more")
    s.do("wait", **{"for": "versions", "addr": "127.0.0.1:8091", "data": 0, "meta": 2})
    s.ctl(*b, "show")
    s.ctl(*b, "remove-meta", "-y", "127.0.0.9:8091")
    s.ctl(*b, "remove-meta", "-y", "-force", "-tcpAddr", "127.0.0.9:8089", "127.0.0.9:8091")
    s.ctl("-bind", "127.0.0.2:8091", "remove-meta", "-y", "-force", "-tcpAddr", "127.0.0.2:8089", "127.0.0.2:8091", note="through the one to be removed")
    s.do("wait", **{"for": "peers", "addr": "127.0.0.1:8091", "count": 1})
    s.ctl(*b, "add-meta", "127.0.0.3:8091", note="the wiped one can join again")
    s.do("wait", **{"for": "peers", "addr": "127.0.0.3:8091", "count": 2})
    s.ctl("remove-meta", "-y", "127.0.0.3:8091", note="-bind is not needed")
    s.do("wait", **{"for": "peers", "addr": "127.0.0.1:8091", "count": 1})
    s.ctl(*b, "remove-meta", "-y", "127.0.0.1:8091", note="the last one")
    s.ctl(*b, "show")


@script("join and leave look for nodes on this host (host name localhost, ports 8091 and 8088)")
def join_leave(s):
    s.do("start-meta", n=2)
    m = "127.0.0.2:8091"
    s.ctl("join", m, note="nothing runs on this host")
    s.ctl("join", "-v", m)
    s.do("start-meta", n=1)
    s.do("start-data", n=1, host="localhost")
    s.ctl("leave", note="both run, neither is a member")
    s.ctl("join", "127.0.0.1:8088", note="not a metadata server")
    s.ctl("join", m, note="the metadata server at 127.0.0.2 bootstraps itself (id 1), this host's becomes id 2")
    s.do("wait", **{"for": "peers", "addr": "127.0.0.1:8091", "count": 2})
    s.ctl("join", m, note="again: same ids")
    s.ctl("join", "-v")
    s.do("wait", **{"for": "versions", "addr": m, "data": 1, "meta": 2})
    s.ctl("-bind", m, "show")
    s.ctl("leave", stdin="n\nn\n")
    s.ctl("leave", stdin="", note="end of input")
    s.ctl("leave", "-y")
    s.do("wait", **{"for": "peers", "addr": m, "count": 1})
    s.do("wait", **{"for": "disjoined", "addr": "localhost:8088"})
    s.ctl("leave", "-y", note="nothing left to remove")
    s.ctl("-bind", m, "show")


@script("the first join on a fresh host creates the cluster")
def join_first(s):
    s.do("start-meta", n=1)
    s.ctl("join", "-v", note="a metadata server only")
    s.do("start-data", n=1)
    s.ctl("join")
    s.ctl("join", "127.0.0.1:8091")
    s.ctl("leave", "-y", note="the data node is registered as 127.0.0.1:8088, not under the host name: not found")
    s.ctl("show")


@script("leave with answers on standard input")
def leave_prompts(s):
    s.do("start-meta", n=1)
    s.do("start-meta", n=2)
    s.do("post", addr="127.0.0.2:8091", path="/join", form={"addr": "127.0.0.2:8091"})
    s.do("start-data", n=1, host="localhost")
    s.ctl("join", "127.0.0.2:8091")
    s.do("wait", **{"for": "peers", "addr": "127.0.0.1:8091", "count": 2})
    s.ctl("leave", stdin="n\ny\n", note="both prompts read the same piped input, the first one swallows all of it: the second finds none")
    s.ctl("leave", stdin="y\ny\n", note="so this removes the data node only")
    s.do("wait", **{"for": "disjoined", "addr": "localhost:8088"})
    s.ctl("leave", stdin="y\n", note="only the metadata server is left to ask about")
    s.do("wait", **{"for": "peers", "addr": "127.0.0.2:8091", "count": 1})
    s.ctl("leave", stdin="y\n")


@script("credentials")
def auth(s):
    s.do("start-meta", n=1)
    s.do("post", addr="127.0.0.1:8091", path="/join", form={"addr": "127.0.0.1:8091"})
    s.do("json", addr="127.0.0.1:8091", path="/user", body={"action": "create", "user": {"name": "ann", "password": "secret"}})
    s.do("stop-meta", n=1)
    s.do("start-meta", n=1, config={"auth-enabled": True, "shared-secret": "user key", "internal-shared-secret": "node key"})
    s.do("wait", **{"for": "peers", "addr": "127.0.0.1:8091", "count": 1, "headers": {"Authorization": "Token ann:secret"}})
    s.ctl("show")
    s.ctl("-auth-type", "none", "-user", "ann", "-pwd", "secret", "show")
    s.ctl("-auth-type", "basic", "-user", "ann", "-pwd", "secret", "show")
    s.ctl("-auth-type", "BASIC", "-user", "ann", "-pwd", "wrong", "show")
    s.ctl("-auth-type", "basic", "-pwd", "secret", "show")
    s.ctl("-auth-type", "jwt", "-user", "ann", "-secret", "user key", "show")
    s.ctl("-auth-type", "jwt", "-user", "ann", "-secret", "node key", "show")
    s.ctl("-auth-type", "jwt", "-user", "bob", "-secret", "user key", "show")
    s.ctl("-auth-type", "jwt", "-secret", "node key", "show", note="no user: the internal secret")
    s.ctl("-auth-type", "jwt", "-secret", "user key", "show-shards")
    s.ctl("-auth-type", "basic", "-user", "ann", "-pwd", "secret", "truncate-shards")
    s.ctl("add-meta", "127.0.0.1:8091")
    s.ctl("-auth-type", "basic", "-user", "ann", "-pwd", "secret", "remove-meta", "-y", "127.0.0.1:8091")
    s.ctl("-auth-type", "basic", "-user", "ann", "-pwd", "secret", "show", note="wiped: no admin user any more")


# ---------------------------------------------------------------- checking
def matches(want, got):
    out, pos = "", 0
    for m in re.finditer(r"\{\{\*(\w+)\}\}", want):
        out += re.escape(want[pos:m.start()]) + "(?s:" + PATTERNS[m.group(1)] + ")"
        pos = m.end()
    return re.fullmatch(out + re.escape(want[pos:]), got, re.S) is not None


def read_deviations(path):
    """(case, step) -> what is expected there instead."""
    if not path:
        return {}
    with open(path, encoding="utf-8") as f:
        return {(d["case"], d["step"]): d["accept"] for d in json.load(f).get("ctl", [])}


def check(path, args):
    with open(path, encoding="utf-8") as f:
        doc = json.load(f)
    with Lab(args) as lab:
        for i, s in enumerate(doc["steps"], 1):
            if "do" in s:
                lab.act(s)
                continue
            s = dict(s, **args.deviations.get((doc["name"], i), {}))
            code, out, err = lab.ctl(s["argv"], s.get("stdin", ""))
            for what, w, g in (("exit code", s["exit"], code), ("stdout", s["stdout"], out), ("stderr", s["stderr"], err)):
                if (w != g) if what == "exit code" else not matches(w, g):
                    return "step %d %s: %s: expected %r, got %r" % (i, s["argv"], what, w, g)
    return None


def main():
    ap = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    ap.add_argument("--start", required=True, help="template of the metadata server")
    ap.add_argument("--ctl", required=True)
    ap.add_argument("--data", required=True, help="data node program")
    ap.add_argument("--out")
    ap.add_argument("--only", default="*")
    ap.add_argument("--check", nargs="*", default=None)
    ap.add_argument("--deviations", help="deviations.json, of which the part 'ctl' counts here")
    ap.add_argument("--inside", action="store_true", help=argparse.SUPPRESS)
    args = ap.parse_args()
    if not args.inside:
        as_root = [] if os.geteuid() == 0 else ["-r"]
        os.execvp("unshare", ["unshare", "-n", "-u", *as_root, sys.executable, os.path.abspath(__file__)] + sys.argv[1:] + ["--inside"])
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    subprocess.run(["hostname", "localhost"], check=True)
    if args.check is not None:
        args.deviations = read_deviations(args.deviations)
        files = []
        for p in args.check:
            files += [os.path.join(p, f) for f in sorted(os.listdir(p)) if f.endswith(".json")] if os.path.isdir(p) else [p]
        n = [0, 0]
        for f in files:
            if not fnmatch.fnmatch(os.path.basename(f)[:-5], args.only):
                continue
            try:
                d = check(f, args)
            except (RuntimeError, OSError, serverctl.StartError, subprocess.TimeoutExpired) as e:
                d = repr(e)
            n[bool(d)] += 1
            if d:
                print("FAIL %s: %s" % (os.path.basename(f)[:-5], d))
        print("%d passed, %d failed" % tuple(n))
        return 1 if n[1] else 0
    total = 0
    bad = 0
    for name, about, fn in SCRIPTS:
        if not fnmatch.fnmatch(name, args.only):
            continue
        with Lab(args) as lab:
            s = Script(lab, name, about)
            try:
                fn(s)
            except (RuntimeError, OSError, serverctl.StartError, subprocess.TimeoutExpired) as e:
                bad += 1
                print("BROKEN %s after %d steps: %r" % (name, len(s.steps), e))
        n = len([x for x in s.steps if "argv" in x])
        total += n
        print("%-14s %3d runs" % (name, n))
        if args.out:
            os.makedirs(args.out, exist_ok=True)
            with open(os.path.join(args.out, name + ".json"), "w", encoding="utf-8") as f:
                f.write("{\n \"format\": 1,\n \"name\": %s,\n \"about\": %s,\n \"steps\": [\n" % (json.dumps(name), json.dumps(about)))
                f.write(",\n".join("  " + json.dumps(x, ensure_ascii=False) for x in s.steps) + "\n ]\n}\n")
    print("runs", total, "broken", bad)
    return 1 if bad else 0


if __name__ == "__main__":
    sys.exit(main())

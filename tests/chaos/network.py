# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A network of its own for each server, so that any pair of them can be cut, in one direction or both.

Needs root and network namespaces; `enter()` says whether there are any. Nothing of the machine's own network is
touched: the whole process moves into a fresh namespace, where a bridge joins one further namespace for each server.
A direction is cut by sending its frames to a hardware address that nobody has: silence, as from a broken switch.
"""
import os
import socket
import subprocess
import sys

BRIDGE_ADDRESS = "10.99.0.254"
NOBODY = "02:00:00:00:00:ff"
#: Set once this process is inside; keeps it from going in twice.
INSIDE = "ALMANAC_CHAOS_INSIDE"


def run(*words):
    subprocess.run(words, check=True, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)


def why_not():
    """Why there can be no namespaces here; "" if there can."""
    try:
        subprocess.run(["unshare", "-n", "sh", "-c", "ip link add br0 type bridge && ip link add port0 type veth peer name port1"],
                       check=True, capture_output=True)
        return ""
    except FileNotFoundError as e:
        return "%s is missing" % e.filename
    except subprocess.CalledProcessError as e:
        return e.stderr.decode("utf-8", "replace").strip() or "unshare -n failed"


def enter():
    """Starts this program anew inside a namespace of its own -> "", or why that can't be."""
    if os.environ.get(INSIDE):
        return ""
    reason = why_not()
    if not reason:
        os.environ[INSIDE] = "1"
        os.execvp("unshare", ["unshare", "-n", sys.executable, "-B"] + sys.argv)
    return reason


class Network:
    """`size` places, numbered from 0. A context manager."""

    def __init__(self, size):
        self.size = size
        self.holders = []   # a process each, which keeps its place's namespace open
        self.links = []     # what was made here and has to go again
        self.cuts = set()

    def __enter__(self):
        try:
            run("ip", "link", "set", "lo", "up")
            self.add_link("br0", "type", "bridge")
            run("ip", "addr", "add", BRIDGE_ADDRESS + "/24", "dev", "br0")
            run("ip", "link", "set", "br0", "up")
            for at in range(self.size):
                self.make_place(at)
        except BaseException:
            self.__exit__()
            raise
        return self

    def add_link(self, name, *words):
        run("ip", "link", "add", name, *words)
        self.links.append(name)

    def make_place(self, at):
        # It ends when its input does: with this process, however that ends.
        holder = subprocess.Popen(["unshare", "-n", "sh", "-c", "echo; exec cat"],
                                  stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.holders.append(holder)
        holder.stdout.readline()   # it is inside
        port, pid = "port%d" % at, str(holder.pid)
        self.add_link(port, "type", "veth", "peer", "name", "eth0", "netns", pid)
        run("ip", "link", "set", port, "master", "br0", "up")
        inside = ["nsenter", "-t", pid, "-n", "ip"]
        run(*inside, "link", "set", "lo", "up")
        run(*inside, "addr", "add", self.address(at) + "/24", "dev", "eth0")
        run(*inside, "link", "set", "eth0", "up")

    def __exit__(self, *_):
        # The links first, one by one: a namespace that has lost its last process is taken down some time later, and
        # until then the names of its links would be taken.
        while self.links:
            run("ip", "link", "del", self.links.pop())
        while self.holders:
            with self.holders.pop() as holder:   # closes its input and waits for its end
                holder.kill()

    @staticmethod
    def address(at):
        return "10.99.0.%d" % (at + 1)

    def namespace(self, at):
        """The path of this place's network namespace."""
        return "/proc/%d/ns/net" % self.holders[at].pid

    def prefix(self, at):
        """What a command that shall run at this place is begun with."""
        return ["nsenter", "-t", str(self.holders[at].pid), "-n", "--"]

    def cut(self, source, target):
        """What `source` sends to `target` is lost from now on; the other way is open still."""
        if (source, target) not in self.cuts:
            run(*self.prefix(source), "ip", "neigh", "replace", self.address(target), "lladdr", NOBODY, "dev", "eth0",
                "nud", "permanent")
            self.cuts.add((source, target))

    def is_losing(self, source: int, target: int) -> bool:
        """Whether `source` is retransmitting on a connection to `target`."""
        peer = "%08X:" % int.from_bytes(socket.inet_aton(self.address(target)), sys.byteorder)
        with open("/proc/%d/net/tcp" % self.holders[source].pid, encoding="ascii") as table:
            rows = [line.split() for line in table]
        return any(row[2].startswith(peer) and int(row[6], 16) for row in rows)

    def heal(self):
        for source, target in self.cuts:
            run(*self.prefix(source), "ip", "neigh", "del", self.address(target), "dev", "eth0")
        self.cuts.clear()

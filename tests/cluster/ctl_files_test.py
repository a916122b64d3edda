#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Files that the user names: links, pipes, encodings, and backups past a limit."""
import base64
import json
import os
import socket
import tempfile
import unittest
from pathlib import Path

import access_kit as kit
import harness
import process_cluster as pc
import wire
from tool_kit import run, saved_forms

RESTORE = ("restore", "-meta-only-overwrite-force")
PASSWORD = "pass w\u00f6rd \U0001f511"


class WithCluster(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(kit.formed(harness.Cluster(1, settings=kit.SETTINGS)))
        (cls.node,) = cls.cluster.nodes
        cls.root = kit.Caller(cls.node)
        cls.root.execute("CreateDatabase", Name="db")
        cls.root.must("role", "create", "readers", permissions={"db": ["ReadData"]})
        cls.root.must("user", "create", "ann", hash=kit.HASH, admin=False)
        cls.backup = Path(json.loads(cls.cluster.ctl("backup", "-strategy", "only-meta", "-o", "json",
                                                     cls.cluster.root).stdout)["path"])

    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.file = self.folder / "file"

    def ctl(self, *words, **options):
        return run("-bind", self.node.http, *words, **options)

    def admin(self, *words, **options):
        return self.ctl("-secret", kit.INTERNAL, *words, **options)

    def run_import(self, *flags, **options):
        config = pc.Node(harness.BIN, os.fspath(self.folder), "target").write_config()
        return run("import", "-config", config, *flags, program="influxd-meta", **options)

    def assert_passed(self, done):
        self.assertEqual((done.returncode, done.stderr), (0, ""))

    def assert_refused(self, done, *parts):
        self.assertEqual(done.returncode, 1, done.stdout + done.stderr)
        for part in parts:
            self.assertIn(os.fspath(part), done.stderr)

    def logs_in(self, password):
        headers = {"Authorization": "Basic " + base64.b64encode(f"ann:{password}".encode()).decode()}
        return pc.request(self.node.http, "GET", "/status", headers=headers)[0] == 200


class NamedFiles(WithCluster):
    def ways_to_name(self, content):
        """Each is a path and the options of run() that make it readable."""
        self.file.write_bytes(content)
        link = self.folder / "link"
        link.unlink(missing_ok=True)
        link.symlink_to("file")
        yield link, {}
        reader, writer = os.pipe()
        os.write(writer, content)
        os.close(writer)
        yield f"/dev/fd/{reader}", {"pass_fds": [reader]}
        os.close(reader)
        ours, theirs = socket.socketpair()
        with ours, theirs:
            ours.sendall(content)
            ours.shutdown(socket.SHUT_WR)
            yield "/dev/stdin", {"stdin": theirs}

    def test_links_and_pipes_are_read_by_both_programs(self):
        secret, backup = kit.INTERNAL.encode(), self.backup.read_bytes()
        config = b'[meta]\ndir = "/x"\nallow-insecure = true\n'
        for content, call, words in (
                (secret, self.ctl, ("show", "-secret-file")),
                (kit.PASSWORD.encode(), self.ctl, ("show", "-user", "root", "-pwd-file")),
                (b"word", self.admin, ("user", "passwd", "ann", "-new-pwd-file")),
                (config, self.ctl, ("check-config",)),
                (backup, self.admin, (*RESTORE, "-dry-run")),
                (backup, self.run_import, ("-dry-run", "-file")),
                (secret, self.run_import, ("-dry-run", "-from", self.node.http, "-secret-file"))):
            for path, options in self.ways_to_name(content):
                with self.subTest(words=words, path=path):
                    self.assert_passed(call(*words, path, **options))

    def test_what_cannot_be_read_is_named(self):
        (self.folder / "dangling").symlink_to("nothing")
        (self.folder / "folder").symlink_to(".")
        for path, cause in ((self.folder / "dangling", "No such file"), (self.folder / "folder", "Is a directory"),
                            ("/dev/zero", "limit of 65536 bytes")):
            self.assert_refused(self.ctl("-secret-file", path, "show"), "-secret-file", path, cause)

    def test_settings_beyond_their_limits_are_refused_by_every_reader(self):
        (self.folder / "influxd-ctl").mkdir()
        profiles = self.folder / "influxd-ctl/profiles.toml"
        dots = "a." * 40000 + "a"
        for text, cause in ((f"{dots} = 1", "at most 16 parts"), (f"[{dots}]", "at most 16 parts"),
                            ("a = {" + '"b".' * 40000 + "c = 1}", "at most 16 parts"),
                            ("#" * 2**20 + "\n", " 1048576 "), ("a\0=\0", "byte-order mark")):
            profiles.write_text(text)
            self.assert_refused(self.ctl("check-config", profiles), profiles)
            self.assert_refused(run("config", "-config", profiles, program="influxd-meta"), profiles, cause)
            done = run("-profile", "a", "config", env={"XDG_CONFIG_HOME": os.fspath(self.folder)})
            self.assertIn(cause, done.stderr)
        self.assert_refused(run("config", "-config", "/dev/zero", program="influxd-meta"), " 1048576 ")


class Credentials(WithCluster):
    def test_a_secret_passes_in_every_form(self):
        for form, content in saved_forms(kit.INTERNAL):
            with self.subTest(form):
                self.file.write_bytes(content)
                self.assert_passed(self.ctl("-secret-file", self.file, "show"))
                self.assert_passed(self.run_import("-dry-run", "-from", self.node.http, "-secret-file", self.file))

    def test_the_typed_password_is_stored_and_sent(self):
        for number, (form, _) in enumerate(saved_forms("")):
            with self.subTest(form):
                self.file.write_bytes(dict(saved_forms(f"{PASSWORD}{number}"))[form])
                self.assert_passed(self.admin("user", "passwd", "ann", "-new-pwd-file", self.file))
                self.assertTrue(self.logs_in(f"{PASSWORD}{number}"))
                self.assert_passed(self.ctl("-user", "ann", "-pwd-file", self.file, "show"))
        self.assert_passed(self.admin("user", "passwd", "ann", input="\ufeffpiped\r\n"))
        self.assertTrue(self.logs_in("piped"))

    def test_a_doubtful_new_password_is_refused(self):
        before = harness.state_of(self.node)
        for content, cause in ((b"one\ntwo\n", "more than one line"), (b"word \r\n", "white space"),
                               (b"\xef\xbb\xbf\r\n", "is empty"), (b"caf\xe9\n", "UTF-8"), (b"x" * 73, "72 bytes"),
                               (b"word\x1a", "control"), ("wo\u200brd".encode(), "invisible"),
                               ("word".encode("utf-32"), "UTF-32"), ("word".encode("utf-16")[:-1], "UTF-16"),
                               ("word".encode("utf-16-le"), "without a byte-order mark")):
            with self.subTest(content):
                self.file.write_bytes(content)
                self.assert_refused(self.admin("user", "passwd", "ann", "-new-pwd-file", self.file), self.file, cause)
        self.assertEqual(harness.state_of(self.node), before)

    def test_a_401_names_what_is_odd_about_the_file(self):
        for content, cause in ((kit.INTERNAL + " \n", "begins or ends with white space"), ("\n\n", "is empty"),
                               ("# secret\n" + kit.INTERNAL, "has more than one line"), ("café", "is not valid UTF-8")):
            self.file.write_text(content, "latin-1")
            self.assert_refused(self.ctl("-secret-file", self.file, "show"), f"the secret in {self.file} {cause}")

    def test_a_wrong_password_is_sent_once(self):
        sent = []

        class Refusing(harness.Answering):
            def do_GET(self):
                sent.append(base64.b64decode(self.headers["Authorization"].split()[1]))
                self.answer(401, b'{"error":"authorization failed"}')

        with harness.serving(Refusing) as server:
            for content in (b"word\n\n", b"word\n"):
                sent.clear()
                self.file.write_bytes(content)
                done = run("-bind", server, "-user", "ann", "-pwd-file", self.file, "leases")
                self.assert_refused(done, "authorization failed")
                self.assertNotIn("warning", done.stderr)
                self.assertEqual(sent, [b"ann:word"])


def part(command_type, body):
    return wire.ld(1900, wire.vi(1, command_type) + wire.ld(100 + command_type, body))


def grantee(name, roles=(), permissions=b""):
    return wire.ld(1, name) + permissions + b"".join(wire.ld(3, role) for role in roles) + wire.vi(4, 0)


def access(roles, accounts=()):
    return part(1061, b"".join([*(wire.ld(1, each) for each in accounts), *(wire.ld(2, each) for each in roles)]))


class BackupLimits(WithCluster):
    def data(self, **added):
        """The cluster's metadata, with further items in its lists."""
        return self.root.send("GET", "/?index=0")[1] + wire.encode("Data", added)

    def past_a_limit(self):
        data = self.data()
        names = [b"r%d" % number for number in range(4097)]
        yield "the limit is 4096", access(map(grantee, names)) + data
        yield "2000000 records", part(1061, wire.ld(2, grantee(b"")) * 1_100_000) + data
        yield "role name required", access([grantee(b"")]) + data
        yield "name too long", access([grantee(b"r" * 256)]) + data
        yield "more than 64 roles", access(map(grantee, names[:65]), [grantee(b"ann", names[:65])]) + data
        node = self.data(DataNodes=[{"ID": 9, "Addr": "127.0.0.1:1", "TCPAddr": "127.0.0.1:2"}])
        labels = b"".join(wire.ld(2, wire.ld(1, name) + wire.ld(2, name)) for name in names[:33])
        yield "at most 32 labels", part(1046, wire.ld(1, wire.vi(1, 9) + labels + wire.vi(3, 0) + wire.vi(4, 0))) + node

    def test_nothing_changes_and_the_dry_runs_agree(self):
        before = harness.state_of(self.node)
        for cause, content in self.past_a_limit():
            with self.subTest(cause):
                self.file.write_bytes(content)
                for flag in ("-dry-run", "-y"):
                    self.assert_refused(self.admin(*RESTORE, flag, self.file), self.file, cause, "nothing was restored")
                for flags in (("-dry-run",), ()):
                    self.assert_refused(self.run_import("-file", self.file, *flags), cause, "Nothing has been changed")
                self.assertEqual(list(self.folder.glob("**/node.json")), [])
                status, answer = self.root.send("POST", "/restore", content)
                self.assertEqual(status, 400)
                self.assertIn(cause, answer.decode())
                self.assertEqual(harness.state_of(self.node), before)
                self.assertIsNotNone(self.root.get("role", "readers"))

    def test_a_backup_at_the_limits_passes(self):
        names = [b"r%d" % number for number in range(4096)]
        self.file.write_bytes(access(map(grantee, names), [grantee(b"ann", names[:64])]) + self.data())
        self.addCleanup(self.admin, *RESTORE, "-y", self.backup)
        self.assert_passed(self.admin(*RESTORE, "-y", self.file))
        self.assertEqual(len(self.root.get("user", "ann")["roles"]), 64)

    def test_what_exceeds_a_log_entry_is_left_to_import(self):
        self.file.write_bytes(self.data(Users=[{"Name": "x" * (64 << 20), "Hash": kit.HASH, "Admin": False}]))
        self.assert_refused(self.admin(*RESTORE, "-dry-run", self.file), "too large for a running cluster")
        self.assert_passed(self.run_import("-dry-run", "-file", self.file))


if __name__ == "__main__":
    harness.main()

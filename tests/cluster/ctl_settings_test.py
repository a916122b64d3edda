#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Where influxd-ctl takes its connection from: flags, variables, profiles, a list of servers and a CA file."""
import json
import os
import re
import ssl
import subprocess
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import access_kit as kit
import harness
import process_cluster as pc
from tool_kit import run, saved_forms

PROFILES = """\
# Production, caf\u00e9
[prod]
bind = ["127.0.0.1:1", "127.0.0.1:2"]
bind-tls = true
user = "ann"
pwd-file = "password"
timeout = "5s"

[test]
bind = "127.0.0.1:3"
secret = "hunter2\""""


class WithProfiles(unittest.TestCase):
    def setUp(self):
        self.home = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.folder = self.home / "influxd-ctl"
        self.folder.mkdir()
        self.file = self.folder / "profiles.toml"
        self.file.write_text(PROFILES, encoding="utf-8")
        (self.folder / "password").write_text("hunter2\n")

    def ctl(self, *words, **variables):
        variables = {"INFLUXD_CTL_" + name: value for name, value in variables.items()}
        return run(*words, env={"XDG_CONFIG_HOME": os.fspath(self.home), **variables})

    def settings(self, *words, **variables):
        done = self.ctl(*words, "config", "-o", "json", **variables)
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        self.assertNotIn("hunter2", done.stdout)
        return {each["name"]: (each["value"], each["from"]) for each in json.loads(done.stdout)["settings"]}


class Settings(WithProfiles):
    def test_a_flag_overrides_its_variable_which_overrides_the_profile(self):
        found = self.settings("-profile", "prod", "-bind-tls=false", BIND_TLS="true", TIMEOUT="7s", USER="")
        self.assertEqual(found["bind-tls"], ("false", "flag"))
        self.assertEqual(found["timeout"], ("7s", "environment INFLUXD_CTL_TIMEOUT"))
        self.assertEqual(found["bind"], ("127.0.0.1:1,127.0.0.1:2", "profile prod"))
        self.assertEqual(found["user"], ("ann", "profile prod"))
        self.assertEqual(found["pwd"], ("set", f"file {self.folder}/password"))
        self.assertEqual(found["k"], ("false", "default"))
        self.assertEqual(self.settings("-profile", "test")["timeout"], ("0s", "default"))
        self.assertIn("1m15s for most requests", self.ctl("-profile", "test", "config").stdout)
        self.assertEqual(self.settings("-profile", "prod", "-pwd", "other")["pwd"], ("set", "flag"))

    def test_every_flag_has_a_variable(self):
        certificate = self.home / "ca.pem"
        certificate.write_text("-----BEGIN CERTIFICATE-----\n")
        password = os.fspath(self.folder / "password")
        values = {"bind": "127.0.0.1:4", "admin": "127.0.0.1:5", "bind-tls": "true", "k": "true", "profile": "test",
                  "ca-file": os.fspath(certificate), "auth-type": "jwt", "timeout": "2s", "pwd-file": password,
                  "secret-file": password}
        for flag in set(self.settings()) - {"authorities", "profile file"}:
            name = flag.upper().replace("-", "_")
            value, source = self.settings(**{name: values.get(flag, "word")})[flag]
            self.assertEqual(source, "environment INFLUXD_CTL_" + name)
            self.assertEqual(value, "set" if flag in ("pwd", "secret") else values.get(flag, "word"))

    def test_the_nearest_credential_chooses_the_method(self):
        for words, variables, method, user in (
                ((), {"PWD": "p", "SECRET": "s"}, "none", ""),
                (("-user", "joe"), {"SECRET": "s"}, "basic", "joe"),
                ((), {"USER": "joe", "PWD": "p"}, "basic", "joe"),
                (("-user", "joe"), {"AUTH_TYPE": "jwt", "SECRET": "s"}, "jwt", "joe"),
                (("-profile", "prod"), {}, "basic", "ann"),
                (("-profile", "prod", "-secret", "s"), {}, "jwt", ""),
                (("-profile", "test"), {"PWD": "p"}, "jwt", ""),
                (("-profile", "test", "-user", "joe"), {"PWD": "p"}, "basic", "joe")):
            found = self.settings(*words, **variables)
            self.assertEqual((found["auth-type"][0], found["user"][0]), (method, user), (words, variables))

    def test_the_default_profile_yields_to_a_named_server(self):
        self.assertEqual(self.settings()["bind"], ("localhost:8091", "default"))
        self.file.write_text('default = "prod"\n' + PROFILES, encoding="utf-8")
        self.assertEqual(self.settings()["profile"], ("prod", f"default in {self.file}"))
        for found in (self.settings("-bind", "127.0.0.1:4"), self.settings(BIND="127.0.0.1:4"),
                      self.settings("-admin", "127.0.0.1:4"), self.settings("-profile", "")):
            self.assertEqual((found["user"][0], found["pwd"][0], found["bind-tls"][0]), ("", "not set", "false"))
        self.assertEqual(self.settings("-bind", "127.0.0.1:4", ADMIN="127.0.0.1:5")["admin"], ("", "default"))

    def test_the_default_profile_stays_for_its_own_servers_only(self):
        self.file.write_text('default = "prod"\n' + PROFILES, encoding="utf-8")
        for found in (self.settings("-bind", "127.0.0.1:2"), self.settings(BIND="127.0.0.1:2,127.0.0.1:1")):
            self.assertEqual((found["user"][0], found["bind-tls"][0]), ("ann", "true"))
        self.assertEqual(self.settings("-bind", "127.0.0.1:2")["bind"], ("127.0.0.1:2", "flag"))
        self.assertEqual(self.settings("-bind", "127.0.0.1:2,127.0.0.1:3")["pwd"][0], "not set")
        self.file.write_text("default = ", encoding="utf-8")
        self.assertEqual(self.settings("-bind", "127.0.0.1:2")["pwd"][0], "not set")

    def test_the_file_passes_in_every_form_and_below_home(self):
        expected = self.settings(PROFILE="prod")
        for form, content in saved_forms(PROFILES):
            self.file.write_bytes(content)
            self.assertEqual(self.settings(PROFILE="prod"), expected, form)
        (self.home / ".config").symlink_to(".")
        self.assertIn("127.0.0.1:3", run("config", "-profile", "test", env={"HOME": os.fspath(self.home)}).stdout)

    def test_mistakes_name_their_place(self):
        for text, cause in (('[a]\nbind_tls = true',
                             'line 2: key "bind_tls" is not a global flag; did you mean bind-tls?'),
                            ('[a]\nk = "maybe"', 'line 2: key "k" must be true or false'),
                            ('[a]\npwd = 12345', 'line 2: key "pwd" must be a quoted string'),
                            ('[a]\nuser = ["x"]', "must not be a list"), ('[a]\npwd = hunter2', "line 2"),
                            ('bind = "127.0.0.1:1"', "outside a profile"), ('[a.b]', "nested table"),
                            ('[b]\n[c]', 'no profile "a"; it has b, c')):
            self.file.write_text(text)
            done = self.ctl("-profile", "a", "config")
            self.assertEqual(done.returncode, 2, text)
            self.assertIn(os.fspath(self.file), done.stderr)
            self.assertIn(cause, done.stderr)
            self.assertNotRegex(done.stderr.replace(os.fspath(self.file), ""), "hunter2|12345")
        for command in ("help", "version", "completion"):
            self.assertEqual(self.ctl(command, PROFILE="a", K="maybe").returncode, 0)
        self.assertEqual(self.ctl("config", K="maybe").stderr, "INFLUXD_CTL_K must be true or false\n")
        self.assertIn("-bind (from environment INFLUXD_CTL_BIND): invalid address \"8091\"",
                      self.ctl("config", BIND="127.0.0.1:1, 8091").stderr)


class Connections(WithProfiles):
    def test_a_profile_reaches_a_secured_cluster_past_dead_and_empty_servers(self):
        pem = self.folder / "ca.pem"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                        "-subj", "/CN=meta", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", pem, "-out", pem],
                       check=True, capture_output=True)
        self.enterContext(mock.patch.object(pc, "TLS_CONTEXT", ssl.create_default_context(cafile=pem)))
        tls = {"https-enabled": True, "https-certificate": os.fspath(pem), "https-ca-certificate": os.fspath(pem)}
        with harness.Cluster(2, {**kit.SETTINGS, **tls}) as cluster:
            member, empty = cluster.nodes
            member.headers = empty.headers = kit.bearer()
            member.start(args=("-single-server",))
            empty.start()
            cluster.leader(among=[member])
            dead = f"{pc.LOOPBACK}:{pc.free_port()}"
            (self.folder / "secret").write_text(kit.INTERNAL + "\n")
            self.file.write_text(f'default = "a"\n[a]\nbind = {json.dumps([dead, empty.http, member.http])}\n'
                                 'bind-tls = true\nca-file = "ca.pem"\nsecret-file = "secret"\n')
            done = self.ctl("role", "create", "readers")
            self.assertEqual((done.returncode, done.stderr), (0, ""))
            for action, expected in (("role.create", ["readers"]), ("role", ["readers"]), ("role.drop", [])):
                events = self.ctl("events", "-action", action, "-o", "json").stdout.splitlines()
                self.assertEqual([json.loads(event)["object"] for event in events], expected)
            self.assertEqual(self.ctl("events", "-action", "").returncode, 2)
            self.assertIn("influxd-ctl -profile a role list", self.ctl("role", "show", "nobody").stderr)
            flags = ("-bind", f"{dead},{member.http}", "-bind-tls", "-secret", kit.INTERNAL)
            self.assertIn(member.http, run(*flags, "-ca-file", "/dev/stdin", "show", input=pem.read_text()).stdout)
            self.assertIn(f"-ca-file <path> -bind {member.http}", run(*flags, "show").stderr)
            member.kill()
            empty.kill()
            done = self.ctl("show")
            self.assertEqual(done.returncode, 1)
            for address in (dead, empty.http, member.http):
                self.assertIn(address, done.stderr)


class Manual(unittest.TestCase):
    maxDiff = None

    def test_the_list_of_commands_is_that_of_the_help(self):
        groups, _, rest = run("help").stdout.partition("\n\nWhich repair")
        lines = ["", "| task | command | effect |", "|---|---|---|"]
        for group in groups.split("\n\n")[1:]:
            title, *rows = group.splitlines()
            for row in rows:
                usage, summary = re.split(r"  +", row.strip())
                lines.append(f"| {title.rstrip(':')} | `{usage.split()[0]}` | {summary} |".replace("|  |", "| |"))
                title = ""
        lines += ["", *(re.sub(r"Use (.+?) (when|to|after) ", r"- Use `\1` \2 ", line.strip(), count=1)
                        for line in rest.split("\n\n")[0].splitlines()[1:])]
        page = Path(__file__).resolve().parents[2] / "docs/tool.md"
        head, marker, listed = page.read_text().rpartition("--rewrite -->\n")
        self.assertTrue(marker)
        generated = "\n".join(lines) + "\n"
        if os.environ.get("ALMANAC_REWRITE"):
            page.write_text(head + marker + generated)
        else:
            self.assertEqual(listed, generated, "run ./dev test ctl_settings --rewrite")


if __name__ == "__main__":
    harness.main()

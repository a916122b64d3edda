# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The decisions of the Ansible collection, without hosts. ansible_test.py runs its playbooks."""
import datetime
import re
import sys
import tempfile
import tomllib
import unittest
from pathlib import Path
from unittest import mock

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "deploy/ansible"))

from plugins.module_utils import configs  # noqa: E402
from plugins.module_utils.common import BALANCER_CONFIG, Failure  # noqa: E402
from plugins.plugin_utils import backups, certificates, checks, rendering, site  # noqa: E402

NOW = datetime.datetime.now(datetime.timezone.utc).replace(tzinfo=None)


class Case(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for file in (*(ROOT / "conf/examples").iterdir(), ROOT / "deploy/haproxy.cfg"):
            (self.folder / file.name).symlink_to(file)
        self.enterContext(mock.patch.object(rendering, "EXAMPLES", self.folder))

    def site(self, meta="m", data="d", balancer="b", **variables):
        groups = {"almanac_meta": meta.split(), "almanac_data": data.split(), "almanac_balancer": balancer.split()}
        return site.Site(groups, dict.fromkeys(f"{meta} {data} {balancer}".split(),
                                               {"almanac_directory": str(self.folder), **variables}))


class Inventory(Case):
    def test_mistakes_are_named(self):
        for given, message in (({"data": ""}, "no host in the group almanac_data"),
                               ({"meta": "192.0.2.1"}, "not a DNS name"), ({"meta": "../m"}, "not a DNS name"),
                               ({"almanac_gateway": False}, "did you mean almanac_gateways"),
                               ({"almanac_wait_minutes": "10m"}, "whole number"),
                               ({"almanac_restore": None}, "one name or path"),
                               ({"balancer": "d", "almanac_balancer_port": "8086"}, "a node on the same host"),
                               ({"almanac_data_settings": "flux"}, "must map sections"),
                               ({"almanac_data_settings": {"http": {"a = 1": None}}}, "invalid key"),
                               ({"almanac_data_settings": {"http": {"auth-enabled": False}}}, "must not set")):
            with self.subTest(given), self.assertRaisesRegex(Failure, message):
                self.site(**given).hidden()

    def test_values_may_be_text(self):
        options = self.site(almanac_gateways="False", almanac_wait_minutes="3").options
        self.assertEqual((options["gateways"], options["wait_minutes"]), (False, 3))

    def test_the_manual_lists_every_variable(self):
        listed = re.findall(r"(?m)^\| `(almanac_\w+)` \|.*\|.*\|", (ROOT / "docs/ansible.md").read_text())
        self.assertCountEqual(listed, [*site.DEFAULTS, *site.HOST_VARIABLES])


class Files(Case):
    def test_a_configuration_is_the_example_with_the_settings(self):
        text = 'a "quote", \\, @HOST@, {{ 1 }}, \N{GRINNING FACE}\n[data]'
        chosen = {"http": {"realm": text}, "udp": [{"enabled": True, "database": "a"}, {"database": "b"}]}
        given = self.site(almanac_data_settings=chosen)
        expected = tomllib.loads(rendering.example(given, "influxdb.conf", "d"))
        expected["http"]["realm"], expected["udp"] = text, chosen["udp"]
        self.assertEqual(tomllib.loads(configs.dump(rendering.settings(given, "d", "data"))), expected)
        self.assertEqual(expected["hostname"], "d")

    def test_every_placeholder_of_the_examples_is_filled(self):
        for file in self.folder.iterdir():
            self.assertNotRegex(rendering.example(self.site(), file.name), "@|/root/cluster")

    def test_the_load_balancer_lists_the_members(self):
        text = rendering.balancer(self.site(balancer="d"), "d", {"meta": ["data1:8091"], "data": ["y:8088", "x:8088"]})
        self.assertEqual(re.findall(r"(?m)^  (?:server .*|bind :\d+)", text["files"][BALANCER_CONFIG]), [
            "  bind :9086", "  server x:8088 x:8086 verifyhost x", "  server y:8088 y:8086 verifyhost y",
            "  server data1 data1:8091 verifyhost data1"])

    def test_edits_are_noticed(self):
        text = configs.stamped("a = 1\n")
        self.assertEqual([configs.is_edited(each) for each in ("", text, text + "b = 2\n")], [False, False, True])
        self.assertEqual(configs.lost_edits({"a": 1, "b": 2, "c": 3, "d": 4}, {"a": 1, "b": 0, "c": 0}, ["c"]),
                         ["b", "d"])
        self.assertEqual(configs.changed_permanent_keys({"data.dir": "/a"}, {"data.dir": "/b"}), ["data.dir"])
        self.assertEqual(list(configs.lost_directives("# a=b\nUser=a\nNice=1\n", "User=a\n")), ["Nice"])

    def test_other_profiles_are_kept(self):
        file, given = self.folder / "saved.toml", self.site()
        self.enterContext(mock.patch.object(backups, "PROFILES", file))
        file.write_text(rendering.example(given, "profiles.toml") + '[test]\nbind = "t:8091"\n')
        self.assertEqual([backups.save_profile(given, ["n:8091"]) for _ in range(2)], [True, False])
        saved = tomllib.loads(file.read_text())
        self.assertEqual((saved["production"]["bind"], saved["test"]["bind"]), (["n:8091"], "t:8091"))
        self.assertEqual(list(backups.profile_problems(given)), [])
        self.assertIn("is not that of", next(backups.profile_problems(self.site(almanac_directory="/other"))))


class Checks(Case):
    def test_a_slow_host_has_no_clock_offset(self):
        self.assertEqual(list(checks.clock_problems(100, 130, 131, 160)), [])
        self.assertIn("59 s ahead", next(checks.clock_problems(100, 160, 161, 102)))
        self.assertIn("60 s behind", next(checks.clock_problems(100, 40, 41, 102)))

    def test_hosts_must_make_one_cluster(self):
        for members, message in (({"m": {"meta": "1"}, "n": {"meta": "2"}}, "different clusters"),
                                 ({"m": {}, "d": {"data": "joined"}}, "no host in almanac_meta does"),
                                 ({"m": {"meta": "1", "data": "joined"}}, "not in the group almanac_data")):
            surveys = {host: {"members": each, "boot_id": host} for host, each in members.items()}
            self.assertIn(message, next(checks.membership_problems(self.site(meta="m n"), surveys)))

    def test_a_restore_needs_empty_hosts_or_an_unfinished_rebuild(self):
        rebuilding = self.site(almanac_restore="/backups")
        self.assertIn("internal.secret is missing", next(checks.history_problems(rebuilding, is_new=True)))
        for name in ("internal.secret", "almanac.secret", "authority.pem"):
            (self.folder / name).touch()
        self.assertIn("needs empty hosts", next(checks.history_problems(rebuilding, is_new=False)))
        (self.folder / "restoring").touch()
        self.assertEqual(list(checks.history_problems(rebuilding, is_new=False)), [])
        self.assertIn("unfinished", next(checks.history_problems(self.site(), is_new=False)))


class Certificates(Case):
    def issue(self, host, day=0):
        return certificates.ensure_certificate(self.folder, host, NOW + datetime.timedelta(day), 300)

    def test_a_certificate_is_renewed_with_a_third_left(self):
        self.assertEqual([certificates.ensure_authority(self.folder, NOW) for _ in range(2)], [True, False])
        self.assertEqual([self.issue("a", day) for day in (-200, -1, 0, 0)], [True, False, True, False])
        certificates.verify(self.folder, "a")

    def test_supplied_certificates_are_verified_and_never_replaced(self):
        certificates.ensure_authority(self.folder, NOW)
        self.issue("old", -301)
        self.issue("a")
        (self.folder / "a").rename(self.folder / "b")
        (self.folder / "authority.key").unlink()
        for host, message in (("old", "expired"), ("a", "is missing"), ("b", "Hostname mismatch")):
            self.assertFalse(self.issue(host))
            self.assertRaisesRegex(Failure, message, certificates.verify, self.folder, host)
        (self.folder / "authority.pem").unlink()
        self.assertRaisesRegex(Failure, "no authority.pem", certificates.ensure_authority, self.folder, NOW)


if __name__ == "__main__":
    unittest.main()

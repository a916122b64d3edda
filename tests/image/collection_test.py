# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The decisions of the Ansible collection, without hosts. ansible_test.py runs its playbooks."""
import datetime
import json
import re
import subprocess
import sys
import tempfile
import tomllib
import unittest
from pathlib import Path
from unittest import mock

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "deploy/ansible"))

from plugins.module_utils import balancer, common, configs, survey  # noqa: E402
from plugins.module_utils.common import BALANCER_CONFIG, Failure  # noqa: E402
from plugins.plugin_utils import (accounts, backups, callers, certificates, checks, index_type, release,  # noqa: E402
                                  rendering, site)
from plugins.plugin_utils.cluster import Cluster  # noqa: E402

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


class Drain(Case):
    def drain(self, *waits, seconds=7200):
        """Each wait gives the job's state and bytes when it ends."""
        jobs, left = [], list(waits)

        def attempt(*words):
            if words[0] != "drain":
                return subprocess.CompletedProcess(words, 0, json.dumps({"jobs": jobs}), "")
            state, advanced = left.pop(0)
            jobs[:] = [{"id": 1, "kind": "drain", "state": state, "shards-done": 0, "bytes-advanced": advanced}]
            return subprocess.CompletedProcess(words, int(state != "done"), state, "")
        cluster = Cluster(self.site(), ["m"], self.fail)
        with mock.patch.object(cluster, "attempt", attempt), mock.patch("time.monotonic", lambda: -seconds * len(left)):
            return cluster.drain("d:8088")

    def test_the_wait_starts_again_only_while_the_job_advances(self):
        self.assertEqual(self.drain(("running", 5), ("running", 9), ("running", 2), ("done", 7)), "done")
        self.assertRaises(Failure, self.drain, ("running", 0))
        self.assertRaises(Failure, self.drain, ("running", 5), ("running", 5))
        self.assertRaises(Failure, self.drain, ("running", 5), ("failed", 9))
        self.assertRaises(Failure, self.drain, ("running", 5), seconds=1)


class Inventory(Case):
    def test_mistakes_are_named(self):
        for given, message in (({"data": ""}, "no host in the group almanac_data"),
                               ({"meta": "192.0.2.1"}, "ansible_host"), ({"meta": "../m"}, "not a DNS name"),
                               ({"almanac_gateway": False}, "did you mean almanac_gateways"),
                               ({"almanac_wait_minutes": "10m"}, "whole number"),
                               ({"almanac_tie_breaker": "m"}, "true or false"),
                               ({"almanac_tie_breaker": True}, "d has almanac_tie_breaker, but is not in almanac_meta"),
                               ({"meta": "d b", "almanac_tie_breaker": True,
                                 "almanac_meta_settings": {"meta": {"tie-breaker": False}}}, "must not set meta.tie"),
                               *(({"almanac_trusted_networks": each}, "must list networks")
                                 for each in (None, "db1", "192.0.2.1/24", "192.0.2.0/24; drop", "fe80::1%x")),
                               *(({"almanac_floating_address": each}, "one IPv4 address")
                                 for each in ("192.0.2.1/24", "2001:db8::1", "db", "127.0.0.2")),
                               ({"almanac_floating_address": "192.0.2.1", "balancer": ""}, "needs hosts in"),
                               ({"almanac_failover_name": "https://db"}, "without a scheme"),
                               ({"almanac_restore": None}, "one name or path"),
                               ({"balancer": "d", "almanac_balancer_port": "8086"}, "a node on the same host"),
                               ({"almanac_data_settings": "flux"}, "must map sections.*group_vars"),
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

    def test_only_a_tie_breakers_server_gets_its_key(self):
        variables = {"a": {}, "b": {"almanac_tie_breaker": "false"}, "c": {"almanac_tie_breaker": "yes"}}
        given = site.Site({"almanac_meta": list(variables), "almanac_data": ["c"]},
                          {host: {"almanac_directory": str(self.folder), **own} for host, own in variables.items()})
        self.assertEqual([rendering.settings(given, host, "meta").get("meta.tie-breaker") for host in variables],
                         [None, None, True])
        self.assertNotIn("meta.tie-breaker", rendering.settings(given, "c", "data"))

    def test_every_placeholder_of_the_examples_is_filled(self):
        for file in self.folder.iterdir():
            self.assertNotRegex(rendering.example(self.site(), file.name), "@|/root/cluster")

    def test_the_load_balancer_lists_the_members(self):
        text = rendering.balancer(self.site(balancer="d"), "d", ["y:8088", "x:8088"])[BALANCER_CONFIG]
        nodes = ["  server x:8088 x:8086 verifyhost x", "  server y:8088 y:8086 verifyhost y"]
        self.assertEqual(re.findall(r"(?m)^  (?:server .*|bind \S+(?= ))", text), [
            "  bind :9086", "  bind [::]:9086", *(f"{line} track data/{line.split()[1]}" for line in nodes),
            *3 * nodes])

    def test_a_load_balancers_check_is_read_from_its_file(self):
        for check in ("/ready", "/ping"):
            text = rendering.balancer(self.site(), "b", ["d:8088"], check)[BALANCER_CONFIG]
            self.assertEqual(survey.health_check(text), check)
        self.assertEqual(survey.health_check(""), "")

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

    def test_only_servers_before_0_12_0_are_refused(self):
        versions = {"a": "0.9.0", "b": "1.8.11-almanac0.11.0", "c": "0.12.0-1", "d": "1.0.0", "stopped": ""}
        self.assertEqual(re.findall(r"(\w+) runs", next(checks.age_problems(versions))), ["a", "b"])
        self.assertEqual(list(checks.age_problems({"c": "0.12.0"})), [])

    def test_a_restore_needs_empty_hosts_or_an_unfinished_rebuild(self):
        rebuilding = self.site(almanac_restore="/backups")
        self.assertIn("internal.secret is missing", next(checks.history_problems(rebuilding, is_new=True)))
        for name in ("internal.secret", "almanac.secret", "authority.pem"):
            (self.folder / name).touch()
        self.assertIn("needs empty hosts", next(checks.history_problems(rebuilding, is_new=False)))
        (self.folder / "restoring").touch()
        self.assertEqual(list(checks.history_problems(rebuilding, is_new=False)), [])
        self.assertIn("unfinished", next(checks.history_problems(self.site(), is_new=False)))


class Exposure(Case):
    ADDRESS = "192.0.2.10"

    def found(self, number, **changes):
        return {"interface": "eth0", "source": f"192.0.2.{number}", "holds": False, "is_configured": False,
                "hardware": [f"mac{number}"], "claimants": [], "router_ids": [], **changes}

    def test_a_dynamic_address_in_the_network_of_the_cluster_must_be_trusted(self):
        def advised(dynamic, trusted=()):
            host = {"sources": ["192.0.2.1"], "dynamic": dynamic}
            problems = callers.dynamic_problems(self.site(almanac_trusted_networks=list(trusted)), {"a": host})
            return re.findall(r"add (\S+) to", " ".join(problems))
        self.assertEqual([advised(["192.0.2.1/24"]), advised(["192.0.2.9/25"], ["192.0.2.1", "::/0"])],
                         [["192.0.2.0/24"], ["192.0.2.0/25"]])
        self.assertEqual([advised(["192.0.2.1/24"], ["192.0.2.1"]), advised(["2001:db8::1/64", "198.51.100.1/24"])],
                         [[], []])

    def test_an_address_that_can_pass_to_another_host_is_not_admitted(self):
        host = {"addresses": ["192.0.2.1", self.ADDRESS, "2001:db8::1", "2001:db8::2"], "sources": ["169.254.0.1"],
                "dynamic": ["2001:db8::2/64"]}
        self.assertEqual(callers.lasting_addresses(self.site(almanac_floating_address=self.ADDRESS), host),
                         {"192.0.2.1", "2001:db8::1", "169.254.0.1"})

    def test_only_our_keepalived_may_hold_the_address(self):
        def problems(claimants, **first):
            return " ".join(checks.floating_problems(self.ADDRESS, {"a": self.found(1, **first),
                                                                    "b": self.found(2, claimants=claimants)}))
        self.assertEqual([problems([]), problems(["mac1"], holds=True, is_configured=True)], ["", ""])
        self.assertIn("but a already uses", problems(["mac1"], holds=True))
        self.assertIn("mac9 already uses", problems(["mac1", "mac9"], holds=True, is_configured=True))

    def test_one_host_must_hold_the_address_and_the_others_must_hear_it(self):
        def problems(*states):
            return " ".join(checks.holder_problems(self.ADDRESS, {
                host: {"holds": each == "holds", "is_deaf": each == "deaf"} for host, each in zip("ab", states)}))
        self.assertEqual(problems("holds", "hears"), "")
        self.assertRegex(problems("deaf", "deaf"), "^no load balancer holds")
        self.assertRegex(problems("holds", "holds"), "^a and b hold")
        self.assertRegex(problems("holds", "deaf"), "^b does not receive the adverts of a")

    def test_the_router_id_avoids_those_of_any_load_balancer(self):
        given = self.site(balancer="a b", almanac_floating_address=self.ADDRESS)
        surveys = {"a": self.found(1, router_ids=[255]), "b": self.found(2, router_ids=[254])}
        for host in surveys:
            self.assertIn("virtual_router_id 253\n", rendering.keepalived(given, host, surveys))

    def test_the_last_lines_name_what_is_missing(self):
        def warned(balancer="a b", **variables):
            return re.findall("WARNING: (Grafana|port)", " ".join(checks.exposure_warnings(
                self.site(balancer=balancer, **variables))))
        self.assertEqual(warned(), ["Grafana"])
        self.assertEqual(warned(almanac_floating_address=self.ADDRESS, almanac_firewall=False), ["port"])
        self.assertEqual(warned("a", almanac_floating_address=self.ADDRESS), ["Grafana"])
        self.assertEqual(warned(almanac_failover_name="localhost"), [])


class IndexType(Case):
    INMEM, TSI1 = "db/rp/1", "db/rp/2/index"
    CONFIGURED = {"meta.meta-internal-shared-secret": "s"}

    def surveyed(self, *hosts, **variables):
        """Each host has the settings of its influxdb.conf, and the folders of its shards."""
        found = {}
        for number, (settings, *shards) in enumerate(hosts):
            root = Path(self.enterContext(tempfile.TemporaryDirectory()))
            for shard in (*shards, "_almanac/rp/9"):
                (root / shard).mkdir(parents=True)
            disk = survey.data_disk(settings, dict.fromkeys(("meta.dir", "data.dir", "data.wal-dir"), str(root)))
            found[f"d{number}"] = {"almanac_directory": str(self.folder), "surveyed": {"disk": disk}, **variables}
        return site.Site(dict.fromkeys(("almanac_meta", "almanac_data"), list(found)), found)

    def chosen(self, *hosts):
        given = self.surveyed(*hosts)
        index_type.remember(given)
        return [rendering.settings(given, host, "data")[index_type.KEY] for host in given.hosts]

    def test_only_a_new_cluster_gets_tsi1(self):
        self.assertEqual(self.chosen([{}], [{}]), ["tsi1", "tsi1"])
        self.assertEqual(self.chosen([{}], [self.CONFIGURED]), ["inmem", "inmem"])
        self.assertEqual(self.chosen([{}], [{}]), ["inmem", "inmem"])

    def test_shards_count_more_than_settings(self):
        tsi1 = self.CONFIGURED | {index_type.KEY: "tsi1"}
        self.assertEqual(self.chosen([tsi1], [{}], [{}, self.INMEM]), 3 * ["inmem"])
        self.assertEqual(self.chosen([{}, self.INMEM], [{}, self.TSI1], [tsi1, self.INMEM, self.TSI1], [{}]),
                         ["inmem", *3 * ["tsi1"]])

    def test_the_inventory_may_not_add_a_second_type(self):
        def problems(*host):
            return " ".join(index_type.problems(self.surveyed(host, almanac_data_settings={index_type.KEY: "tsi1"})))
        self.assertIn("have the index type inmem", problems(self.CONFIGURED, self.INMEM))
        self.assertEqual([problems(self.CONFIGURED), problems(self.CONFIGURED, self.TSI1)], ["", ""])


class Disks(Case):
    def problems(self, *paths, listed=(), settings=None):
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for path in paths:
            (root / path).mkdir(parents=True)
        with mock.patch.dict(survey.CONFIGS, data=f"{root}/influxdb.conf"):
            disk = survey.data_disk(settings or {}, {"meta.dir": f"{root}/meta", "data.dir": f"{root}/data",
                                                     "data.wal-dir": f"{root}/wal"})
        found = {"disk": disk, "members": {}, "has_single_package": False}
        return " ".join([*checks.past_problems(found), *checks.stranger_problems(self.site(), {"d": found}, listed)])

    def test_a_client_file_that_a_power_cut_has_emptied_counts_as_missing(self):
        for content in (b"", bytes(60)):
            (self.folder / "client.json").write_bytes(content)
            self.assertEqual(survey.membership("data", {"meta.dir": str(self.folder)}), "")

    def test_each_remnant_of_a_single_node_is_refused_even_under_the_name_of_a_member(self):
        for path in ("influxdb.conf", "meta/meta.db", "data/db/rp/1", "wal/db/rp/1"):
            self.assertRegex(self.problems(path, listed=["d:8088"]), "single InfluxDB.*apt purge.*move_from_single")
        self.assertEqual(self.problems("data/lost+found", "data/db/_series/00"), "")

    def test_only_a_member_may_bring_shards(self):
        for paths, settings in ((["data/_almanac/rp/9"], {}), ([], {"meta.meta-internal-shared-secret": "s"})):
            self.assertEqual(self.problems("data/db/rp/1", *paths, settings=settings, listed=["d:8088"]), "")
            self.assertIn("does not list it", self.problems("data/db/rp/1", *paths, settings=settings))

    def test_retire_never_deletes_in_the_directory_of_the_cluster(self):
        files = [self.folder / name for name in ("cluster/authority.pem", "linked.key", "a", "a.before-ansible")]
        for file in files:
            common.write(file, "secret")
        (self.folder / "cluster/host.key").symlink_to(files[1])
        common.erase(files[:3], self.folder / "cluster")
        self.assertEqual([file.exists() for file in files], [True, True, False, False])


class Balancer(Case):
    def test_our_file_is_loaded_once(self):
        ours = f"-f {BALANCER_CONFIG}"
        for unit, defaults, loader in (("", "", ["ExecStart"]), ("", 'EXTRAOPTS="-m 99"', ["ExecStart"]),
                                       ("", f'#EXTRAOPTS="{ours}"', ["ExecStart"]),
                                       ("", f'EXTRAOPTS="{ours}"\nEXTRAOPTS=-de', ["ExecStart"]),
                                       ("", f'EXTRAOPTS="-de \\\n {ours}"', []),
                                       (f'Environment=A=b "EXTRAOPTS={ours}"', "", []),
                                       ("ExecStart=/opt/haproxy $EXTRAOPTS", "", ["Environment"])):
            with self.subTest(unit + defaults):
                self.assertEqual(re.findall(f"(ExecStart|Environment)=.*{ours}", balancer.drop_in(unit, defaults)),
                                 loader)
        self.assertNotIn("ExecReload", balancer.drop_in("ExecStart=/opt/haproxy\nExecReload=/opt/reload", ""))
        self.assertEqual(balancer.named_files("", f"CONFIG={self.folder}"), [f"{self.folder}/haproxy.cfg"])


class Accounts(Case):
    def created(self, name, existing=(), is_new=False):
        self.cluster = mock.Mock(**{"ask.return_value": {"users": [{"name": each} for each in existing], "text": "t"}})
        accounts.open_record(self.site(), is_new)
        return bool(list(accounts.ensure(self.site(), self.cluster, {name: []})))

    def test_a_dropped_user_returns_only_with_a_new_password_or_a_new_cluster(self):
        self.assertEqual([self.created("reader"), self.created("reader")], [True, False])
        self.assertIn("stays absent", self.cluster.warn.call_args.args[0])
        (self.folder / "reader.secret").write_text("new")
        self.assertEqual([self.created("reader", is_new=each) for each in (False, False, True)], [True, False, True])
        self.assertFalse(self.created("almanac", ["almanac"]))
        self.assertRaisesRegex(Failure, "almanac was dropped", self.created, "almanac")

    def test_the_users_of_0_6_0_count_as_seen(self):
        for name in ("formed", "reader.secret"):
            (self.folder / name).write_text("old")
        self.assertFalse(self.created("reader"))


class Release(Case):
    def system(self, name, version, architecture="amd64"):
        return release.system_of("h", f'ID={name}\r\nVERSION_ID="{version}"\r\nARCHITECTURE={architecture}\r\n')

    def pack(self, folder, architecture, fields=""):
        tree = self.folder / folder / "tree"
        common.write(tree / "DEBIAN/md5sums", "", 0o644)
        common.write(tree / "DEBIAN/control", f"Package: almanac-x\nVersion: 1\nArchitecture: {architecture}\n{fields}")
        common.run("dpkg-deb", "--nocheck", "--build", tree, tree.with_name("almanac-x_1.deb"))

    def test_other_systems_are_refused(self):
        for system in (("debian", "11"), ("ubuntu", "20.04"), ("rocky", "9.4"), ("", "")):
            self.assertRaisesRegex(Failure, "production_shell.md", self.system, *system)

    def test_a_derivative_counts_as_its_debian(self):
        fields = "ID=linuxmint\nID_LIKE=debian\nVERSION_ID=6\nARCHITECTURE=amd64\nDEBIAN_VERSION="
        self.assertEqual(release.system_of("h", fields + "12.1")["name"], "debian")
        for version in ("11.9", "bookworm/sid", ""):
            self.assertRaisesRegex(Failure, "production_shell.md", release.system_of, "h", fields + version)

    def test_a_host_gets_the_static_build_where_the_dynamic_one_does_not_fit(self):
        def chosen(*system):
            build = common.choose_package(release.builds(self.folder, "almanac-x", self.system(*system)))
            return str(Path(build["path"]).parent.relative_to(self.folder))
        self.pack(".", "amd64")
        self.assertRaisesRegex(Failure, "static/arm64", chosen, "debian", "12", "arm64")
        for architecture in ("amd64", "arm64"):
            self.pack(f"static/{architecture}", architecture)
        self.assertEqual([chosen("debian", "12"), chosen("debian", "12", "arm64"), chosen("ubuntu", "22.04")],
                         [".", "static/arm64", "static/amd64"])
        self.pack(".", "amd64", "Depends: libc6 (<< 1)\n")
        self.assertEqual(chosen("debian", "13"), "static/amd64")


class Certificates(Case):
    def issue(self, host, day=0):
        return certificates.ensure_certificate(self.folder, host, NOW + datetime.timedelta(day), 300)

    def test_a_certificate_is_renewed_with_a_third_left(self):
        self.assertEqual([certificates.ensure_authority(self.folder, NOW) for _ in range(2)], [True, False])
        self.assertEqual([self.issue("a", day) for day in (-200, -1, 0, 0)], [True, False, True, False])
        certificates.verify(self.folder, "a")

    def test_further_names_are_added_at_once(self):
        names = self.site(almanac_certificate_names="db.test, *.db.test 192.0.2.1,2001:db8::1").certificate_names("b")
        certificates.ensure_authority(self.folder, NOW)
        self.issue("b")
        self.assertRaisesRegex(Failure, "not valid for 'db.test'", certificates.verify, self.folder, "b", names[0])
        self.assertEqual([certificates.ensure_certificate(self.folder, "b", NOW, 300, names) for _ in range(2)],
                         [True, False])
        for name in ("b", "localhost", *names):
            certificates.verify(self.folder, "b", name)
        for name in ("db:8086", "192.0.2.0/24", "192.0.2.256", "a..b", {"a": 1}):
            self.assertRaises(Failure, self.site(almanac_certificate_names=[name]).certificate_names, "b")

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

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Merges copy awkward data faithfully, and stop at data that they cannot copy."""
import contextlib
import dataclasses
import itertools
import unittest
import urllib.parse

import certificate_kit
import operator_kit as kit
import scenario
from scenario import START, data_node, pc

AWKWARD = [
    rb'types f=1.5,i=-7i,b=true,s="text"',
    rb'types,sparse=1 f=2',
    rb'floats a=0,b=-0,c=5e-324,d=1.7976931348623157e308,e=-2.2250738585072014e-308,f=0.1,g=1e21,h=123456789012345680',
    rb'integers low=-9223372036854775808i,high=9223372036854775807i,zero=0i',
    b'strings empty="",escapes="\\\\ \\" , = \\\\",lines="a\nb\r\tc",bytes="\x00\x01\xff\xfe"',
    b'strings long="' + b"x" * 65000 + b'"',
    rb'a\ b\,c,k\ \,\==v\ \,\= f\ \,\=\"=1',
    rb'back\slash,k\a=v\\b f\x=1',
    rb'quotes,"k"="v" f=1',
    # The order of these keys changes with escaping.
    rb'order,a\ b=1,aZ=2 v=1', rb'order,a\ b=2,aZ=1 v=2', rb'order,a=1 v=3', rb'order v=4', rb'order,A=1,z=1 v=5',
    rb'same,name=tag name=1',
    rb'pseudo,_field=a,_measurement=b v=1', rb'a=b v=1', rb'"quoted" v=1',
    b'odd\xff\x01,\xfe=\xc3\xa9\x7f \xf0\x9f=1',
]
#: The HTTP API accepts unsigned values only in special builds.
DIRECT = [b"unsigned low=0u,high=18446744073709551615u %d" % START]
#: With this point a replica is incomplete, and gets a merge. Without any it gets an upload.
OTHER = b"other v=1 %d" % START
#: What the first node and the second node hold, and the reason that the job gives.
REFUSED = [
    (b"m,a#!~#b=c v=1", OTHER, "#!~#"),
    (b"m \t=1,v=2", OTHER, "empty"),
    (b"m v=1", b"m v=1i %d" % (START + 5), 'field "v" of measurement "m" has two types'),
]


def write_bytes(node, database, lines):
    body = b"\n".join(b"%s %d" % (line, START) for line in lines)
    status, answer = node.request("POST", f"/write?db={database}&consistency=all", body)
    if status != 204:
        raise data_node.RequestError(status, answer.decode("utf-8", "replace"))


def exact(values):
    """Tells 0 from -0, and 1 from 1.0 and True."""
    return {place: repr(value) for place, value in values.items()}


def query_all(node, database):
    """An owner answers from its own copy."""
    statement = "SHOW SERIES; SHOW FIELD KEYS; SELECT * FROM /.*/ GROUP BY *"
    return node.request("POST", "/query?" + urllib.parse.urlencode({"db": database, "q": statement}), b"")


class Merges(unittest.TestCase):
    @contextlib.contextmanager
    def two_nodes(self, index="inmem"):
        with kit.Cluster(1) as self.cluster:
            self.cluster.form()
            settings = data_node.Settings(quick_handoff=True, index=index)
            yield self.cluster.join_data(2, settings)

    def shard_of(self, database, lines):
        """Creates a database with one shard on both nodes, and writes to both."""
        self.cluster.create_database(database, copies=2)
        write_bytes(self.cluster.data[0], database, lines)
        (shard,) = self.cluster.shards(database)
        return shard

    def repair(self, shard):
        return self.cluster.ctl("entropy", "repair", str(shard), *kit.TO_THE_END, bind=self.cluster.nodes[0].http)

    def assert_repairs(self, shard):
        done = self.repair(shard)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_awkward_data_arrives_unchanged(self):
        for index, is_merged in itertools.product(("inmem", "tsi1"), (True, False)):
            with self.subTest(index, is_merged=is_merged), self.two_nodes(index) as (first, second):
                shard = self.shard_of("db", AWKWARD)
                first.write_shard("db", shard, [*DIRECT, OTHER])
                values = first.read_shard("db", shard)
                self.assertEqual(len(values), 37)
                self.assertEqual(values[b"strings", b"bytes", START], b"\x00\x01\xff\xfe")
                second.wipe_shard(shard)
                if is_merged:
                    second.write_shard("db", shard, [OTHER])
                self.assert_repairs(shard)
                for node in (first, second):
                    self.assertEqual(exact(node.read_shard("db", shard)), exact(values))
                if scenario.REAL:
                    self.assertEqual(query_all(second, "db"), query_all(first, "db"))

    def test_the_separator_of_keys_in_a_field_name_is_copied(self):
        if not scenario.REAL:
            self.skipTest("the fake takes it for a part of the series key")
        with self.two_nodes() as (first, second):
            shard = self.shard_of("db", [b"m v=1"])
            first.write_shard("db", shard, [b"m a#!~#b=1 %d" % START])
            self.assert_repairs(shard)
            self.assertEqual(query_all(second, "db"), query_all(first, "db"))

    def test_points_at_the_ends_of_time_are_merged(self):
        with self.two_nodes() as (first, second):
            self.cluster.create_database("db", copies=2)
            for shard, time in enumerate((-2**63 + 2, -1, 0, 2**63 - 2), 1):
                first.write("db", f"m v=1 {time}", consistency="all")
                first.write_shard("db", shard, [f"m w=2 {time}"])
                self.assert_repairs(shard)
                self.assertEqual(second.read_shard("db", shard), {(b"m", b"v", time): 1, (b"m", b"w", time): 2})

    def test_data_that_cannot_be_copied_stops_the_job(self):
        with self.two_nodes() as (first, second):
            for number, (line, other, reason) in enumerate(REFUSED):
                with self.subTest(line):
                    database = f"db{number}"
                    shard = self.shard_of(database, [line])
                    second.wipe_shard(shard)
                    second.write_shard(database, shard, [other])
                    before = first.read_shard(database, shard)
                    refused = self.repair(shard)
                    self.assertEqual(refused.returncode, 1, refused.stdout + refused.stderr)
                    self.assertIn(reason, " ".join(refused.stdout.split()))
                    self.assertLessEqual(before.items(), first.read_shard(database, shard).items())
                    self.assertTrue(second.alive())

    def test_an_overwritten_value_is_copied_in_its_new_version(self):
        with self.two_nodes() as (first, second):
            shard = self.shard_of("db", [b"m v=1i"])
            first.write_shard("db", shard, [f"m v=1i {START + 2 * n}" for n in range(1000)])
            first.flush_shard(shard)
            first.write_shard("db", shard, [f"m v=2i {START}", f"m v=2i {START + 1}"])
            self.assert_repairs(shard)
            self.assertEqual(second.read_shard("db", shard)[b"m", b"v", START], 1, "a repair overwrites nothing")
            second.wipe_shard(shard)
            self.assert_repairs(shard)
            copied = second.read_shard("db", shard)
            self.assertEqual((len(copied), copied[b"m", b"v", START]), (1001, 2))

    def test_a_real_node_can_return_an_overwritten_value_without_any_merge(self):
        """The limit that the manual states: with more than 12 blocks, a node can sort overlapping ones wrongly."""
        if not scenario.REAL:
            self.skipTest("the fake's queries only count")
        with self.two_nodes() as (node, _):
            shard = self.shard_of("db", [b"other v=1i"])
            for version, times in enumerate((range(30000), (7500, 22500), (0, 7500, 15000)), 1):
                node.write_shard("db", shard, [f"m v={version}i {START + time}" for time in times])
                node.flush_shard(shard)
            (row,) = node.query(f"SELECT v FROM m WHERE time >= {START} LIMIT 1 OFFSET 7500", "db")
            self.assertEqual((row["time"], row["v"]), (START + 7500, 2))

    def test_a_move_keeps_the_source_files_unless_it_can_read_the_handoff_queues(self):
        guarded = data_node.Settings(quick_handoff=True, auth=True, extra={"http": {"pprof-auth-enabled": True}})
        for keys in ({}, {"debug-user": "admin", "debug-password": "secret"}):
            with self.subTest(keys), kit.Cluster(1, keys) as cluster:
                cluster.form()
                nodes = cluster.join_data(3, guarded)
                nodes[0].query("CREATE USER admin WITH PASSWORD 'secret' WITH ALL PRIVILEGES")
                for node in nodes:
                    node.credentials = ("admin", "secret")
                cluster.create_database("db")
                nodes[0].write("db", f"m v=1 {START}", consistency="all")
                ((shard, (source, other)),) = cluster.shards("db").items()
                (destination,) = set(nodes) - {source, other}
                cluster.ctl("move-shard", source.tcp, destination.tcp, str(shard), *kit.TO_THE_END,
                            bind=cluster.nodes[0].http)
                self.assertEqual(destination.read_shard("db", shard), {(b"m", b"v", START): 1.0})
                self.assertEqual(shard in source.shards(), not keys)

    def test_a_move_over_tls_finds_the_scheme_of_each_http_port(self):
        with kit.Cluster(1) as cluster:
            certificate, key = certificate_kit.self_signed(cluster.root)
            cluster.nodes[0].settings = {"data-use-tls": True, "https-ca-certificate": certificate}
            nodes = cluster.begin(3, 2, data_node.Settings(tcp_tls=(certificate, key)))
            nodes[0].write(kit.DATABASE, f"m v=1 {START}", consistency="all")
            ((shard, (source, other)),) = cluster.shards(kit.DATABASE).items()
            (destination,) = set(nodes) - {source, other}
            # The fake ignores these keys.
            https = {"https-enabled": True, "https-certificate": certificate, "https-private-key": key}
            source.stop()
            source.settings = dataclasses.replace(source.settings, extra={"http": https})
            source.start(wait=False)
            pc.wait_for("the source serves", lambda: source.request("GET", "/ping")[0] in (204, 400), 30, 0.1)
            cluster.must("move-shard", source.tcp, destination.tcp, str(shard), *kit.TO_THE_END)
            self.assertEqual(destination.read_shard(kit.DATABASE, shard), {(b"m", b"v", START): 1.0})
            self.assertEqual(source.shards(), {})


if __name__ == "__main__":
    scenario.main()

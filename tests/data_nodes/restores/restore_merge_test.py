# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""influxd-ctl restore -merge writes the selected points of a backup into a database that is in use."""
import glob
import json
import os
import re
import shlex
import signal
import ssl
import subprocess
import time
import unittest
from pathlib import Path
from typing import Any
from unittest import mock

import operator_kit
import restore_kit as kit
import scenario
import shard_load
from backup_kit import WITH_DOUBTS, back_up
from certificate_kit import SECRET, self_signed
from scenario import DAY, START, data_node, harness, pc

ODD = 'a b,c"d\x1b[31m\u202e'
ODD_SERIES = 'a\\ b\\,c"d\x1b[31m\u202e,k\\ \\,\\==v\\ \\,\\="\x07'
ODD_FIELDS = r'f\ \,\=\"=-1.5e-300,i=-9223372036854775808i,b=true,s="a \"b\", c\\ ' + '\x1b"'
HOSTS, TIMES = 6, 20
#: The values of `cpu` in one day of kit.fill().
CPU_VALUES = HOSTS * TIMES * 2


def merge(directory: str, *flags: str) -> tuple[str, ...]:
    return "restore", "-merge", "-y", "-db", "db", *flags, directory


def only(values: dict, prefix: bytes) -> dict:
    return {place: value for place, value in values.items() if place[0].startswith(prefix)}


def shards_of_series(cluster: scenario.Cluster) -> dict[Any, list[int]]:
    """The shards that have each value."""
    found: dict[Any, list[int]] = {}
    for shard, owners in cluster.shards("db").items():
        for place in owners[0].read_shard("db", shard):
            found.setdefault(place, []).append(shard)
    return found


class MergeCase(unittest.TestCase):
    def refused(self, cluster: scenario.Cluster, status: int, pattern: str, *words: str) -> str:
        """Returns the last line of the error."""
        done = cluster.ctl(*words)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        self.assertRegex(done.stderr, pattern)
        return str(done.stderr.splitlines()[-1])

    def follow(self, cluster: scenario.Cluster, advice: str, answer: str = "y") -> None:
        """Runs the command that a refusal has printed, and answers its question."""
        words = shlex.split(advice[advice.rindex("influxd-ctl "):])[1:]
        done = subprocess.run([os.path.join(cluster.bin_dir, "influxd-ctl"), *words], input=answer + "\n",
                              capture_output=True, text=True, timeout=90, check=False)
        self.assertEqual(done.returncode, 0 if answer == "y" else 1, advice + done.stderr)


class DroppedMeasurement(MergeCase):
    def check_it_returns_under_writes(self, index: str, is_spread: bool) -> None:
        with scenario.Cluster(size=1).form() as cluster:
            if is_spread:  # Each odd series must then select its shard again.
                cluster.spread()
            nodes = cluster.join_data(3, kit.index_settings(index))
            kit.fill(cluster, "db", days=1)
            nodes[0].write("db", [f"{ODD_SERIES}{host} {ODD_FIELDS} {START + n}" for host in range(HOSTS)
                                  for n in range(TIMES)], consistency="all")
            # The HTTP API of a real node takes no unsigned values.
            for (series, field, when), (shard,) in shards_of_series(cluster).items():
                for owner in cluster.shards("db")[shard] if (field, when) == (b"b", START) else []:
                    owner.write_shard("db", shard, [series + b" u=18446744073709551615u %d" % when])
            saved, placed = kit.values_of(cluster, "db"), shards_of_series(cluster)
            self.assertEqual(len(only(saved, b"a\\ b")), HOSTS * (4 * TIMES + 1))
            directory = kit.back_up(cluster)
            with shard_load.Load(nodes, "db", levels=["all"]) as load:
                load.wait_for(50)
                scenario.delete(nodes[1], 'DROP MEASUREMENT "' + ODD.replace('"', '\\"') + '"', "db")
                scenario.delete(nodes[1], "DROP MEASUREMENT system", "db")
                load.wait_for(50)
                output = cluster.must(*merge(directory, "-measurement", ODD, "-rate", "20KB"))
                load.wait_for(50)
            self.assertIn(f'{HOSTS * (4 * TIMES + 1)} values of measurement "a b,c"d\\u001b[31m\\u202e"', output)
            cluster.wait_complete(load)
            now = kit.values_of(cluster, "db")
            self.assertEqual(only(now, b"a\\ b") | only(now, b"cpu") | only(now, b"system"),
                             only(saved, b"a\\ b") | only(saved, b"cpu"))
            self.assertEqual(only(shards_of_series(cluster), b"a\\ b"), only(placed, b"a\\ b"))
            if scenario.REAL:
                for node in nodes:  # A node cannot send another its values of `u`.
                    (row,) = node.query("SELECT count(s), min(i) FROM /^a b/", "db")
                    self.assertEqual((row["count"], row["min"]), (HOSTS * TIMES, -2**63))
            events = cluster.must("events")
            self.assertEqual(re.findall(r"restore\.merge-\w+", events), ["restore.merge-begin", "restore.merge-finish"])
            self.assertNotRegex(output + events, "[\x1b\u202e]")

    def test_it_returns_under_writes_to_a_spread_database_with_inmem(self) -> None:
        self.check_it_returns_under_writes("inmem", is_spread=True)

    def test_it_returns_under_writes_with_tsi1(self) -> None:
        self.check_it_returns_under_writes("tsi1", is_spread=False)

    def test_another_cluster_gets_each_point_where_a_node_would_put_it(self) -> None:
        with scenario.Cluster(size=1).form() as old, scenario.Cluster(size=1).form() as new:
            old.join_data(1, kit.index_settings("inmem"))
            kit.fill(old, "db")
            old.data[0].write("db", f"cpu,cpu=cpu-total,host=h0 usage_idle=7 {START + DAY // 2}")
            kit.values_of(old, "db")  # The flush puts the next value in a second file.
            old.data[0].write("db", f"cpu,cpu=cpu-total,host=h0 usage_idle=8 {START + DAY // 2}")
            scenario.delete(old.data[0], "DELETE FROM cpu WHERE host = 'h1'", "db")
            saved, directory = kit.values_of(old, "db"), kit.back_up(old)
            new.spread().join_data(3, kit.index_settings("tsi1"))
            new.create_database("db", shard_duration="6h")
            self.assertRegex(new.must(*merge(directory)), "Will create shard groups in db.rp")
            self.assertEqual(kit.values_of(new, "db"), saved)
            self.assertEqual(saved[b"cpu,cpu=cpu-total,host=h0", b"usage_idle", START + DAY // 2], 8)
            new.data[0].write("db", kit.telegraf_lines(), consistency="all")
            self.assertEqual({len(shards) for shards in shards_of_series(new).values()}, {1})
            self.assertEqual(kit.unowned_copies(new), set())


class Selection(MergeCase):
    def test_only_the_selected_values_are_replaced(self) -> None:
        with scenario.Cluster(size=1).form() as cluster:
            node, _ = cluster.join_data(2, kit.index_settings("inmem"))
            kit.fill(cluster, "db")
            saved, backup = kit.values_of(cluster, "db"), back_up(cluster)
            directory = backup.directory
            node.write("db", [f"cpu,cpu=cpu-total,host=h0 usage_idle=-1,added=1 {START + n * 10**10}"
                              for n in range(4)], consistency="all")
            changed = kit.values_of(cluster, "db")
            self.refused(cluster, 1, "no values for -db db -measurement cpx.*\ndid you mean cpu",
                         *merge(directory, "-measurement", "cpx"))
            self.refused(cluster, 1, "have the measurements cpu, system", *merge(directory, "-measurement", "network"))
            self.refused(cluster, 1, "at other times",
                         *merge(directory, "-measurement=cpu", "-start=2023-11-15T12:00:00Z"))
            self.refused(cluster, 1, "database new does not exist", *merge(directory, "-newdb", "new"))
            self.refused(cluster, 1, "no retention policy new", *merge(directory, "-rp", "rp", "-newrp", "new"))
            advice = self.refused(cluster, 1, "already exists", "restore", "-y", directory)
            self.follow(cluster, advice, answer="n")
            self.refused(cluster, 2, "-merge needs -db", "restore", "-merge", directory)
            self.refused(cluster, 2, "-merge takes none of", *merge(directory, "-newrf", "1"))
            self.refused(cluster, 2, "need -merge", "restore", "-db", "db", "-measurement", "cpu", directory)
            self.refused(cluster, 2, "invalid -end", *merge(directory, "-end", "yesterday"))
            self.assertRegex(cluster.must(*merge(directory, "-dry-run")),
                             f"Would write {len(saved)} values of all .*\nWould replace each live value .* newer one")

            later = os.path.join(directory, backup.manifest["files"][-1]["fileName"])
            os.rename(later, later + ".away")
            self.refused(cluster, 1, os.path.basename(later) + ".*nothing was written", *merge(directory))
            self.assertEqual(kit.values_of(cluster, "db"), changed)
            self.assertNotIn("restore.merge", cluster.must("events"))
            result = json.loads(cluster.must(*merge(directory, "-o", "json", "-rp", "rp", "-measurement", "cpu",
                                                    "-start", "1699920010000ms", "-end", "2023-11-14T00:00:20Z")))
            self.assertEqual((result["values"], result["rejected-values"], result["shards"]), (HOSTS * 2 * 2, 0, 1))
            self.assertEqual(kit.values_of(cluster, "db"), changed | {
                place: value for place, value in saved.items() if place[2] - START in (10**10, 2 * 10**10)})

            os.rename(later + ".away", later)
            self.follow(cluster, advice)
            self.assertEqual(kit.values_of(cluster, "db"), changed | saved)

    def test_no_subscription_gets_the_points(self) -> None:
        if not scenario.REAL:
            self.skipTest("the fake sends nothing to subscriptions")
        received: list[bytes] = []

        class Subscriber(harness.Answering):
            def do_POST(self) -> None:
                received.append(self.rfile.read(int(self.headers["Content-Length"])))
                self.send_response(204)
                self.end_headers()

        with scenario.Cluster(size=1).form() as cluster, harness.serving(Subscriber) as address:
            (node,) = cluster.join_data(1)
            kit.fill(cluster, "db")
            directory = kit.back_up(cluster)
            node.query(f"CREATE SUBSCRIPTION s ON db.rp DESTINATIONS ALL 'http://{address}'")

            def forwards(name: str) -> bool:
                node.write("db", f"{name} v=1 {START}")
                return name.encode() in b"".join(received)
            pc.wait_for("the subscription works", lambda: forwards("before"), 30, 0.2)
            cluster.must(*merge(directory))
            pc.wait_for("a later point arrives", lambda: forwards("after"), 30, 0.2)
            self.assertEqual({line.split()[0] for line in b"".join(received).splitlines()}, {b"before", b"after"})


class MisplacedPoints(MergeCase):
    """A data node would now send these points to another shard than the one that has them."""

    def fill_three_shards(self, cluster: scenario.Cluster) -> dict:
        cluster.spread().join_data(3, kit.index_settings("inmem"))
        kit.fill(cluster, "db", copies=1, days=1, hosts=30)
        self.assertEqual(len(cluster.shards("db")), 3)
        return kit.values_of(cluster, "db")

    def check_each_exists_once(self, cluster: scenario.Cluster, saved: dict) -> None:
        self.assertEqual(kit.values_of(cluster, "db"), saved)
        points: dict[Any, set[int]] = {}
        for (series, _, when), shards in shards_of_series(cluster).items():
            points.setdefault((series, when), set()).update(shards)
        self.assertEqual({len(shards) for shards in points.values()}, {1})

    def remove_shard(self, cluster: scenario.Cluster, position: int) -> None:
        shard, (owner,) = sorted(cluster.shards("db").items())[position]
        cluster.must("remove-shard", "-force", owner.tcp, str(shard))

    def test_no_point_is_doubled_after_a_group_has_lost_a_shard(self) -> None:
        with scenario.Cluster(size=1).form() as cluster:
            saved, directory = self.fill_three_shards(cluster), kit.back_up(cluster)
            self.remove_shard(cluster, 1)
            _, (owner,) = min(cluster.shards("db").items())
            (series, field, when), _ = min(only(owner.read_shard("db", min(cluster.shards("db"))), b"cpu").items())
            owner.write_shard("db", min(cluster.shards("db")), [b"%s %s=-1 %d" % (series, field, when)])
            self.assertIn("Will read 2 live shards", cluster.must(*merge(directory)))
            self.check_each_exists_once(cluster, saved)
            if scenario.REAL:
                (row,) = owner.query("SELECT sum(usage_idle) FROM cpu", "db")
                self.assertAlmostEqual(row["sum"], sum(value for (name, key, _), value in saved.items()
                                                       if name.startswith(b"cpu") and key == b"usage_idle"), 3)

            # The group of this backup has the same shards as the live one, and a restore gives them other ids.
            later = kit.back_up(cluster, name="later")
            kit.drop(cluster, "db")
            cluster.must("restore", "-y", later)
            for each in (later, directory):
                cluster.must(*merge(each))
                self.check_each_exists_once(cluster, saved)

    def test_it_is_refused_while_a_replica_that_may_have_the_points_cannot_be_read(self) -> None:
        for copies in (1, 2):
            with self.subTest(copies=copies), scenario.Cluster(size=1).form() as cluster:
                cluster.spread().join_data(2 * copies, kit.index_settings("inmem"))
                kit.fill(cluster, "db", copies=copies, days=1, hosts=30)
                cluster.data[0].write("db", f"single v=1 {START}", consistency="all")
                directory, placed = kit.back_up(cluster), shards_of_series(cluster)
                _, (owner, *_) = next(each for each in cluster.shards("db").items()
                                      if each[0] not in placed[b"single", b"v", START])
                owner.stop()
                self.refused(cluster, 1, f"cannot exclude that .* doubles points: .*{owner.tcp}.*nothing was written",
                             *merge(directory, "-measurement", "single"))

    def test_points_beyond_a_truncation_stay_in_their_group(self) -> None:
        with scenario.Cluster(size=1).form() as cluster:
            (node,) = cluster.join_data(1)
            kit.fill(cluster, "db")
            saved, directory = kit.values_of(cluster, "db"), kit.back_up(cluster)
            cluster.write_command("TruncateShardGroups", Timestamp=START + DAY + 10**11)
            self.assertNotIn("live shard", cluster.must(*merge(directory, "-end", "2023-11-14T23:00:00Z")))
            scenario.delete(node, "DROP MEASUREMENT system", "db")
            for _ in range(2):
                cluster.must(*merge(directory))
                self.check_each_exists_once(cluster, saved)
            successor = node.read_shard("db", max(cluster.shards("db")))
            self.assertEqual({(series.split(b",")[0], when) for series, _, when in successor},
                             {(b"system", START + DAY + n * 10**10) for n in range(10, TIMES)})


class Rejections(MergeCase):
    def rejected(self, cluster: scenario.Cluster, *words: str) -> tuple[int, list[tuple[str, str, str, int]]]:
        done = cluster.ctl(*words[:-1], "-o", "json", words[-1])
        self.assertEqual(done.returncode, WITH_DOUBTS, done.stderr)
        result = json.loads(done.stdout)
        self.assertEqual(result["rejected-values"], sum(each["values"] for each in result["rejected"]))
        return result["values"], [(each["cause"], each["measurement"], each.get("field", ""), each["values"])
                                  for each in result["rejected"]]

    def test_values_that_cannot_be_stored_are_counted_and_named(self) -> None:
        with scenario.Cluster(size=1).form() as cluster:
            node, other = cluster.join_data(2, kit.index_settings("inmem"))
            kit.fill(cluster, "db")
            shard, expected = min(cluster.shards("db")), kit.values_of(cluster, "db")
            node.write_shard("db", shard, [f"t x=1.5 {START + n}" for n in range(50)])
            other.write_shard("db", shard, [f"t x=1i {START}"])
            directory = back_up(cluster, status=WITH_DOUBTS).directory
            kit.drop(cluster, "db")
            cluster.create_database("db")
            node.write("db", f'cpu usage_idle="text" {START}', consistency="all")
            self.assertEqual(self.rejected(cluster, *merge(directory)), (len(expected) + 50 - HOSTS * TIMES, [
                ("field-type", "cpu", "usage_idle", HOSTS * TIMES), ("set-aside", "t", "x", 1)]))
            self.assertEqual(only(kit.values_of(cluster, "db"), b"cpu,"), {
                place: value for place, value in only(expected, b"cpu,").items()
                if place[1] != b"usage_idle" or place[2] >= START + DAY})
            self.assertRegex(cluster.ctl(*merge(directory, "-measurement", "cpu")).stdout,
                             'Left out 120 values of field "usage_idle" .*: the field is string .* and float in')

            hours = (time.time_ns() - START - DAY // 2) * 24 // DAY
            node.query(f"CREATE RETENTION POLICY short ON db DURATION {hours}h REPLICATION 2 SHARD DURATION 1d")
            words = merge(directory, "-measurement", "cpu", "-rp", "rp", "-newrp", "short")
            for flags in (["-dry-run"], []):
                self.assertEqual(self.rejected(cluster, *words[:-1], *flags, directory),
                                 (CPU_VALUES, [("retention", "cpu", "", CPU_VALUES)]))
            newest = max(cluster.shards("db"))
            self.assertEqual(len(other.read_shard("db", newest, "short")), CPU_VALUES)

    def test_a_series_limit_costs_only_the_series_beyond_it(self) -> None:
        if not scenario.REAL:
            self.skipTest("the fake has no series limit")
        with scenario.Cluster(size=1).form() as cluster:
            (node,) = cluster.join_data(1, data_node.Settings(extra={"data": {"max-series-per-database": 10}}))
            cluster.create_database("db")
            for name in ("a", "b"):
                node.write("db", [f"{name},host=h{host} v=1 {START}" for host in range(4)])
                node.write("db", [f"{name},host=h{host} v=1 {START + n}" for host in range(4) for n in range(50)])
            directory = kit.back_up(cluster)
            for name in ("a", "b"):
                scenario.delete(node, f"DROP MEASUREMENT {name}", "db")
            node.write("db", [f"c,host=h{host} v=1 {START}" for host in range(4)])
            self.assertEqual(self.rejected(cluster, *merge(directory)), (200, [("node-limit", "b", "", 200)]))
            self.assertEqual((node.count("db", "a"), node.count("db", "b")), (200, 0))


class Obstacles(MergeCase):
    def test_it_waits_for_owners_and_jobs_and_can_be_repeated(self) -> None:
        with operator_kit.Cluster(1, {"move-grace": "2s"}).form() as cluster:
            first, second = cluster.join_data(2, kit.index_settings("inmem"))
            kit.fill(cluster, "db", days=1)
            saved, directory = kit.values_of(cluster, "db"), kit.back_up(cluster)
            (shard,) = cluster.shards("db")
            scenario.delete(first, "DROP MEASUREMENT cpu", "db")
            second.stop()
            self.refused(cluster, 1, f"{second.tcp} owns shard {shard}, and does not respond", *merge(directory))
            self.assertIn("Problem: data node", cluster.ctl(*merge(directory, "-dry-run")).stdout)
            second.lose_shards("db")
            second.start()
            self.refused(cluster, 1, f"{second.tcp} has no working copy.*\n.* heal", *merge(directory))
            self.assertEqual(only(first.read_shard("db", shard), b"cpu"), {})
            second.copy_shard(first, "db", shard)

            (third,) = cluster.join_data(1, kit.index_settings("inmem"))
            command = [os.path.join(cluster.bin_dir, "influxd-ctl"), "-bind", cluster.nodes[0].http]
            with subprocess.Popen([*command, *merge(directory, "-rate", "2KB")], stdout=subprocess.DEVNULL,
                                  stderr=subprocess.PIPE, text=True) as tool:
                pc.wait_for("the merge has begun", lambda: only(first.read_shard("db", shard), b"cpu"), 30, 0.1)
                tool.send_signal(signal.SIGSTOP)
                move = ("move-shard", second.tcp, third.tcp, str(shard))
                self.assertIn("(claimed)", cluster.ctl(*move).stderr)
                pc.wait_for("the claim expires", lambda: cluster.ctl(*move).returncode == 0, 40, 1)
                pc.wait_for("the owners change", lambda: third in cluster.shards("db")[shard], 30, 0.05)
                jobs = cluster.leader().get_json("/jobs")["jobs"]
                (job,) = [str(each["id"]) for each in jobs if each["kind"] == "move"]
                cluster.must("jobs", "pause", job)
                tool.send_signal(signal.SIGCONT)
                _, errors = tool.communicate(timeout=60)
            self.assertEqual(tool.returncode, 1)
            self.assertRegex(errors, f"shard {shard} got other owners .* had been written\nrepeat the command")
            self.refused(cluster, 1, f"job {job} holds shard {shard}", *merge(directory))
            cluster.must("jobs", "resume", job)
            pc.wait_for("the job has ended", lambda: cluster.leader().get_json(f"/jobs?id={job}")["finished"], 90, 0.2)
            cluster.must(*merge(directory))
            self.assertEqual(kit.values_of(cluster, "db"), saved)

    def test_with_tls_and_authentication_it_needs_an_admin(self) -> None:
        with scenario.Cluster(size=1) as cluster:
            certificate, key = self_signed(cluster.root)
            cluster.nodes[0].settings = {
                "https-enabled": True, "https-certificate": certificate, "https-private-key": key,
                "https-ca-certificate": certificate, "data-use-tls": True, "raft-shared-secret": "between the servers",
                "auth-enabled": True, "internal-shared-secret": SECRET}
            tls = ["-bind-tls", "-ca-file", certificate]
            with mock.patch.multiple(pc, TLS_CONTEXT=ssl.create_default_context(cafile=certificate),
                                     CTL_FLAGS=[*tls, "-auth-type", "jwt", "-secret", SECRET]):
                server = cluster.nodes[0].start(wait=False)
                pc.wait_for("the server listens", lambda: pc.request(server.http, "GET", "/ping"))
                cluster.add_meta(server)
                (node,) = cluster.join_data(
                    1, data_node.Settings(meta_tls=True, meta_secret=SECRET, tcp_tls=(certificate, key)))
                cluster.create_database("db")
                cluster.create_database("copy")
                node.write("db", data_node.points(8, START))
                node.query("CREATE USER root WITH PASSWORD 'word' WITH ALL PRIVILEGES")
                node.query("CREATE USER plain WITH PASSWORD 'word'")
                node.query("GRANT ALL ON copy TO plain")
                directory = kit.back_up(cluster, "-data-tls")
                words = merge(directory, "-newdb", "copy", "-data-tls")
                with mock.patch.object(pc, "CTL_FLAGS", [*tls, "-user", "plain", "-pwd", "word"]):
                    self.refused(cluster, 1, "admin", *words)
                self.assertEqual(node.count("copy"), 0)
                with mock.patch.object(pc, "CTL_FLAGS", [*tls, "-user", "root", "-pwd", "word"]):
                    cluster.must(*merge(directory, "-newdb", "copy"))   # It detects the nodes' TLS.
                    self.assertRegex(cluster.must("events"), "root.*restore.merge-finish|restore.merge-finish.*root")
            pc.wait_for("the node counts the points", lambda: node.count("copy") == 8)


class IdleCopies(MergeCase):
    def test_a_replica_that_drops_its_first_write_gets_every_value(self) -> None:
        with scenario.Cluster(size=1).form() as cluster:
            nodes = cluster.join_data(2, kit.index_settings("inmem"))
            cluster.create_database("db")
            nodes[0].write("db", [f"m v={n}i {START + n}" for n in range(1010)] + [f"kept v=1i {START}"],
                           consistency="all")
            saved, directory = kit.values_of(cluster, "db"), kit.back_up(cluster)
            scenario.delete(nodes[0], "DROP MEASUREMENT m", "db")
            mark = Path(nodes[1].data_dir, "db/rp/1/drops-write")
            mark.touch()
            self.assertIn("Merged 1010 values", cluster.must(*merge(directory, "-measurement", "m")))
            if scenario.REAL and mark.exists():
                self.skipTest("only a patched node drops a write on request")
            self.assertFalse(mark.exists())
            self.assertEqual(kit.values_of(cluster, "db"), saved)


class EnterpriseScripts(MergeCase):
    def test_from_chooses_among_equal_replicas(self) -> None:
        with scenario.Cluster(size=1).form() as cluster:
            nodes = cluster.join_data(2, kit.index_settings("inmem"))
            kit.fill(cluster, "db")
            for node, other in (nodes, nodes[::-1]):
                output = cluster.must("backup", "-from", node.tcp, os.path.join(cluster.root, node.name))
                self.assertEqual((output.count(node.tcp), output.count(other.tcp)), (2, 0), output)
            self.refused(cluster, 1, f"not a data node.*\n.*{nodes[0].tcp}", "backup", "-from", nodes[0].http,
                         os.path.join(cluster.root, "none"))
            self.assertEqual(glob.glob(cluster.root + "/none/*"), [])

    def test_shards_are_saved_and_restored_one_by_one(self) -> None:
        with scenario.Cluster(size=1).form() as cluster:
            (node,) = cluster.join_data(1)
            kit.fill(cluster, "db")
            saved, (first, second) = kit.values_of(cluster, "db"), map(str, cluster.shards("db"))
            first_values = node.read_shard("db", int(first))
            single, whole = kit.back_up(cluster, "-shard", first, name="my shards"), kit.back_up(cluster)
            advice = self.refused(cluster, 1, f"is a backup of -shard {first}", "backup", "-shard", second, single)
            self.follow(cluster, advice)
            self.assertIn(f"-shard {second}", cluster.must("restore", "-list", shlex.split(advice)[-1]))
            cluster.must("backup", "-shard", first, "-keep", "1", single)
            for each in (single, shlex.split(advice)[-1]):
                self.assertIn("intact", cluster.must("backup", "-verify", each))

            kit.drop(cluster, "db")
            self.refused(cluster, 1, "no archive of shard 99", "restore", "-y", "-shard", "99", whole)
            self.refused(cluster, 1, f"shard {first} belongs to db.rp", "restore", "-db", "x", "-shard", first, whole)
            cluster.must("restore", "-y", "-db", "db", "-rp", "rp", "-shard", first, whole)
            self.assertEqual(kit.values_of(cluster, "db"), first_values)
            advice = self.refused(cluster, 1, "already exists", "restore", "-y", "-shard", second, whole)
            self.assertIn(f"-shard {second}", advice)
            self.follow(cluster, advice)
            self.assertEqual(kit.values_of(cluster, "db"), saved)


if __name__ == "__main__":
    scenario.main()

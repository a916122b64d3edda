#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A node that has once run the continuous queries must not overwrite their old results."""
import dataclasses
import time

import scenario
import shipped_kit
from querier_kit import QuerierCase
from scenario import data_node, pc
from status_kit import codes, status, wait_status

SETTINGS = dataclasses.replace(shipped_kit.SETTINGS, extra=shipped_kit.SECTIONS)
STATEMENT = ("CREATE CONTINUOUS QUERY counts ON db BEGIN "
             "SELECT count(v) INTO db.year.counts FROM db.rp.live GROUP BY time(2s) fill(0) END")


def unsafe_notes(found):
    return [note for note in found["notes"] if note["code"] == "continuous-queries-unsafe"]


class FormerHolders(QuerierCase):
    def begin(self, count, **options):
        return super().begin(count, settings=SETTINGS, statement=STATEMENT, **options)

    def results(self):
        if not scenario.REAL:
            return {}
        return {row["time"]: row["count"] for row in self.serving[0].query("SELECT count FROM year.counts", "db")}

    def call_off_maintenance(self, node):
        output = self.maintain("start", node)
        self.maintain("end", node)
        return output

    def drop_old_points(self):
        """Returns the results that are stored for them."""
        old = [row["id"] for row in self.cluster.leader().get_json("/show-shards") if row["retention-policy"] == "rp"]
        self.cluster.must("truncate-shards", "-force", "-delay", "8s")
        time.sleep(14)
        results = self.results()
        for shard in old:
            if scenario.REAL:
                self.serving[0].query(f"DROP SHARD {shard}")
            else:  # The fake lacks that statement.
                self.cluster.write_command("DropShard", ID=int(shard))
                for node in self.cluster.data:
                    node.wipe_shard(int(shard))
        return results

    def assert_unchanged(self, results):
        self.assertTrue(data_node.continuous_query_runners(self.serving, 40))
        self.assertEqual({at: count for at, count in self.results().items() if at in results}, results)
        self.assertEqual(any(results.values()), bool(scenario.REAL))

    def test_an_unsafe_node_gets_no_lease_until_it_has_restarted(self):
        former, holder = self.begin(2, servers=3, lease="10s")
        self.call_off_maintenance(former)
        results = self.drop_old_points()
        self.cluster.must("transfer-leader")
        found = wait_status(self.cluster, "the note", lambda found: found["verdict"] == "ok" and unsafe_notes(found))
        self.assertIn(f"restart {former.tcp}, which causes no outage", unsafe_notes(found)[0]["advice"])

        self.cluster.write_command("UpdateRetentionPolicy", Database="db", Name="rp", Duration=2 * scenario.DAY)
        self.serving = [former]
        self.assertRegex(" ".join(self.maintain("start", holder).split()),
                         f"no safe node.*restart {former.tcp}.*can be recomputed until 2")
        holder.stop()
        found = wait_status(self.cluster, "the warning", lambda found: codes(found) == {"continuous-queries-stopped"})
        self.assertRegex(found["reasons"][0]["do"], f"restart {former.tcp}, .* outage of database db.* until 2")
        self.assertEqual(data_node.continuous_query_runners([former], 15), [])

        former.stop()
        former.start()
        self.assert_unchanged(results)
        self.assertEqual((unsafe_notes(status(self.cluster)), len(self.gaps())), ([], 1))

    def test_a_pause_moves_no_lease_and_a_safe_former_holder_recomputes_a_named_range(self):
        first, second = self.begin(2)
        self.serving = [second]
        first.pause()
        time.sleep(15)
        first.resume()
        self.maintain("end", first)
        self.assertEqual((self.holder(), self.gaps()), (first, []))

        self.assertNotIn("recomputes", self.call_off_maintenance(first))
        time.sleep(6)
        results, self.serving = self.results(), [first]
        planned = self.cluster.ctl("maintenance", "start", second.tcp, "-dry-run").stderr
        for output in (planned, self.call_off_maintenance(second)):
            self.assertRegex(" ".join(output.split()), f"{first.tcp} takes over .* recomputes all results from 2")
        self.assertRegex(self.cluster.must("events"), f"continuous-query.recompute .* {first.tcp} .* since 2")
        self.assert_unchanged(results)

    def test_without_statistics_a_refused_connection_proves_a_restart(self):
        nodes = self.begin(2, lease="6s", shards={"node-statistics": "off"})
        self.restart_after_a_long_pause(nodes)

    def test_with_hidden_statistics_a_refused_connection_proves_a_restart(self):
        nodes = self.begin(2, lease="6s")
        nodes[0].query("CREATE USER admin WITH PASSWORD 'secret' WITH ALL PRIVILEGES")
        hidden = {**SETTINGS.extra, "http": {"pprof-enabled": True, "pprof-auth-enabled": True}}
        nodes[0].settings = dataclasses.replace(SETTINGS, auth=True, extra=hidden)
        nodes[0].credentials = ("admin", "secret")
        self.restart_after_a_long_pause(nodes)

    def restart_after_a_long_pause(self, nodes):
        former, holder = nodes
        self.serving = [holder]
        former.pause()
        pc.wait_for("the lease expires", lambda: self.holder() is holder, 60, 0.5)
        former.resume()
        results = self.drop_old_points()
        wait_status(self.cluster, "the note", unsafe_notes)
        former.stop()
        time.sleep(5)
        former.start()
        self.maintain("end", former)
        holder.kill()
        self.serving = [former]
        self.assert_unchanged(results)


if __name__ == "__main__":
    scenario.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A shard is lost during a job, and a copy that the job leaves has its points. Real nodes use TLS."""
import re
import shlex
import time

import scenario
from job_kit import DATABASE, SLOW, SWEEPING, bulk, numbers_on
from scenario import data_node, pc
from status_kit import codes, wait_status
from tls_kit import TlsCase
from volume_kit import NO_REFILL, VolumeCase, save_volume, write_to_all

OLDEST, MIDDLE, NEWEST = range(1000), range(1000, 2000), range(2000, 3000)


def commands_in(text):
    """The printed commands that deal with the loss, in their order, and without the server's address."""
    print(text)
    found = re.findall(r"influxd-ctl .*?((?:strays merge|give-up-shards) .*?)(?: -bind .*)?$", text, re.MULTILINE)
    return [shlex.split(line) for line in found]


class DoubleLoss(TlsCase, VolumeCase):
    def form_with(self, keys):
        self.form(data_node.Settings(quick_handoff=True, announce_interval="300ms", index="tsi1"), keys,
                  uses_tls=scenario.REAL is not None)

    def lose_both(self, keys):
        """Leaves NEWEST on the disowned node, and OLDEST on the owner. Returns the owner's volume with all points."""
        # An automatic refill would disown the emptied node before it has taken NEWEST.
        self.form_with({"move-grace": "6s", **NO_REFILL, **keys})
        self.emptied, self.owner = self.add(), self.add()
        self.cluster.create_database(DATABASE, 2)
        write_to_all(self.owner, OLDEST)
        self.cluster.let_the_leader_see()
        markers = self.owner.markers()
        self.owner.kill()
        old = save_volume(self.owner)
        self.owner.start()
        pc.wait_for("a new marker", lambda: self.owner.markers() and not self.owner.markers() & markers, 30, 0.2)
        write_to_all(self.owner, MIDDLE)
        self.wait_readiness(self.owner, "ok")
        self.swap(self.emptied)
        self.wait_readiness(self.emptied, "incomplete")
        write_to_all(self.emptied, NEWEST)
        job = self.start("heal")
        self.wait_step(job, "clear")
        self.cluster.must("jobs", "pause", str(job))
        newest = self.swap(self.owner, old)
        self.cluster.ctl("jobs", "resume", str(job))  # The change may have ended the job.
        self.assert_ends(job, "node-failed")
        self.cluster.let_the_leader_see()
        self.assertIn("former-owner", self.cluster.must("strays"))
        self.assertEqual([numbers_on(self.emptied), numbers_on(self.owner)], [list(NEWEST), list(OLDEST)])
        wait_status(self.cluster, "the loss", lambda found: "shards-lost" in codes(found), 60)
        return newest

    def heal(self, numbers):
        self.assert_ends(self.start("heal"), seconds=150)
        self.assert_only_on([self.emptied, self.owner], numbers)
        wait_status(self.cluster, "ok", lambda found: found["verdict"] == "ok", 60)
        self.assertEqual([node.count(DATABASE, "m") for node in self.cluster.data], [len(numbers)] * 2)

    def test_the_advice_saves_the_newest_points_if_the_old_volume_stays(self):
        self.lose_both(SWEEPING)
        advice = commands_in(self.cluster.ctl("status").stdout)
        self.assertEqual(advice, [["strays", "merge", self.emptied.tcp, "1"], ["give-up-shards", "1"]])
        merged = self.cluster.ctl(*advice[0], "-y", "-wait", "60s")
        self.assertEqual(merged.returncode, 0, merged)
        self.assertIn("mount it first", " ".join(merged.stderr.split()))
        self.assertEqual(self.owner.count(DATABASE, "m"), len(OLDEST) + len(NEWEST))
        self.cluster.must(*advice[1], "-y")
        self.heal([*OLDEST, *NEWEST])

    def test_nothing_to_do_names_the_copy_and_a_command_that_works_on_the_newest_volume(self):
        newest = self.lose_both({})
        ids = {node["tcpAddr"]: str(node["id"]) for node in self.cluster.leader().get_json("/show-cluster")["data"]}
        self.assertEqual(commands_in(self.cluster.must("strays", "merge", self.owner.tcp, "-y")), [])
        for verb, node in (("delete", self.emptied.tcp), ("merge", ids[self.emptied.tcp]), ("merge", self.emptied.tcp)):
            answer = self.cluster.must("strays", verb, node, "-y")
            self.assertIn("Nothing to do", answer)
            self.assertIn("shard 1", " ".join(answer.split()))
        self.assertEqual(numbers_on(self.emptied), list(NEWEST))
        (command,) = commands_in(answer)
        self.swap(self.owner, newest)
        wait_status(self.cluster, "the loss ends", lambda found: "shards-lost" not in codes(found), 60)
        merged = self.cluster.ctl(*command, "-y", "-wait", "60s")
        self.assertEqual(merged.returncode, 0, merged)
        self.assertNotIn("warning", merged.stderr)
        self.assert_only_on([self.owner], range(3000))
        self.heal(range(3000))

    def test_the_sweep_keeps_a_cancelled_upload_whose_source_is_emptied(self):
        self.form_with({**SWEEPING, **SLOW})
        owner = self.add()
        self.cluster.create_database(DATABASE, 1)
        write_to_all(owner, OLDEST)
        owner.write(DATABASE, bulk())
        holder = self.add()
        self.cluster.let_the_leader_see()
        job = self.start_move(owner, holder)
        self.wait_job(job, "checks its upload", lambda job: "comparing" in str(job))
        holder.kill()
        self.cluster.must("jobs", "cancel", str(job))
        self.assert_ends(job, "cancelled")
        self.swap(owner)
        wait_status(self.cluster, "the loss", lambda found: "shards-lost" in codes(found), 60)
        holder.start()
        write_to_all(owner, MIDDLE)
        self.cluster.let_the_leader_see()
        self.assertIn("unfinished", self.cluster.must("strays"))
        self.assert_ends(self.start("entropy", "repair", "1"))  # The owner's copy now counts as sound.
        self.cluster.let_the_leader_see()
        time.sleep(4)  # Sweeps run meanwhile.
        self.assertIn(1, holder.shards())
        merge, _ = commands_in(self.cluster.ctl("status").stdout)
        self.cluster.must(*merge, "-y", "-wait", "120s")
        self.assert_only_on([owner], range(2000))


if __name__ == "__main__":
    scenario.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""An incident for each backup doubt. The operator follows the advice, and each ends as ending_kit describes."""
import re
import shlex
import time

import backup_kit
import disk_kit
import restore_kit
import scenario
import volume_kit
from backup_kit import WITH_DOUBTS, name_of
from backup_witness_test import restart_without_files
from ending_kit import IncidentCase, covers, values_of
from job_kit import DATABASE, bulk, lines
from scenario import DAY, START, pc

#: Each scenario begins with these points, in shard 1 and in a backup.
OLD = lines(range(1000))
#: These are written after that backup.
NEW = lines(range(1000, 1100))
MERGE = ("restore", "-merge", "-y", "-db", DATABASE)


class Case(IncidentCase):
    def doubt(self, *flags):
        """Makes the nightly backup, and returns its doubts about shard 1."""
        return " ".join(self.operator.back_up("-wait", "2s", *flags, status=WITH_DOUBTS).doubts[1])


class Owners(Case):
    @covers("backup-doubts", doubts={"an owner did not respond": "did not respond",
                                     "a node has a handoff queue": "has a handoff queue"})
    def test_an_owner_is_down(self):
        kept, stopped = self.begin(2)
        stopped.kill()
        kept.write(DATABASE, NEW)
        pc.wait_for("the queue exists", kept.handoff_queues)
        self.assertRegex(self.doubt(), f"{stopped.tcp} did not respond.*{kept.tcp} has a handoff queue")
        self.operator.sees("backup-doubts")
        stopped.start()
        self.finish(OLD + NEW)

    @covers(doubts={"an owner did not respond": "lists no copy"})
    def test_an_owner_has_lost_its_copy(self):
        kept, emptied = self.begin(2)
        kept.write(DATABASE, NEW, consistency="all")
        self.cluster.let_the_leader_see()
        disk_kit.restart(emptied, lambda: emptied.lose_shards(DATABASE))
        self.assertIn(f"{emptied.tcp} lists no copy", self.doubt())
        self.operator.sees("shards-under-replicated")
        self.finish(OLD + NEW)

    @covers(doubts={"a node has a copy but is not an owner": "has a copy, but is not an owner"})
    def test_another_node_has_a_copy(self):
        self.begin(2)
        other = self.add()
        other.write_shard(DATABASE, 1, NEW)
        self.assertIn(f"{other.tcp} has a copy", self.doubt())
        self.cluster.must("strays", "merge", other.tcp, "1", "-y", "-wait", "80s")
        self.finish(OLD + NEW)

    @covers(doubts={"a new owner is still": "is still joining"})
    def test_a_new_owner_is_joining(self):
        (source,) = self.begin(1, {"merge-read-rate": "1000000", "merge-write-rate": "200"})
        source.write(DATABASE, bulk()[:500])
        heir, backlog = self.add(), lines(range(1000, 8000))
        job = self.start_move(source, heir)
        pc.wait_for("the upload runs", lambda: " sent" in self.job(job)["waiting"], 60, 0.05)
        heir.pause()
        source.write(DATABASE, backlog)
        heir.resume()
        # The copy joins early only if overwrites outrun the merge.
        deadline, number = time.monotonic() + pc.patiently(120), 0
        while not self.job(job)["tasks"][0].get("joining"):
            self.assertLess(time.monotonic(), deadline, self.job(job))
            number += 1
            source.write(DATABASE, [f"churn v={number}i {START + n}" for n in range(1000)], consistency="all")
            time.sleep(0.25)
        self.cluster.must("jobs", "pause", str(job))
        self.assertIn(f"{heir.tcp} is still joining", self.doubt())
        expected = source.read_shard(DATABASE, 1)
        self.assertEqual(len(expected), 500 + 8000 + 1000)
        self.cluster.must("jobs", "resume", str(job))
        self.assert_ends(job, seconds=120)
        self.operator.finish({DATABASE: expected})


class Copies(Case):
    @covers(doubts={"a copy cannot be read": "cannot read the copy"})
    def test_a_node_has_no_file_descriptors(self):
        (node,) = self.begin(1)
        node.write(DATABASE, NEW)
        node.flush_shard(1)
        self.cluster.let_the_leader_see()
        time.sleep(1)  # The node closes the test's connections, and shows no sign of that.
        with disk_kit.one_free_descriptor(node):
            self.assertIn(node.tcp, self.doubt())
        self.finish(OLD + NEW)

    @covers(doubts={"a copy has opened without its files": "without its files"})
    def test_a_copy_opens_without_its_files(self):
        (node,) = self.begin(1)
        node.write(DATABASE, NEW)
        node.flush_shard(1)
        self.cluster.wait_files_recorded(node, 1)
        restart_without_files(node, 1)
        self.assertRegex(self.doubt(), "without its files.*restart it")
        disk_kit.restart(node)
        self.finish(OLD + NEW)

    @covers(doubts={"the replicas have different values": "different values"})
    def test_a_replica_has_missed_overwrites(self):
        corrected, _ = self.begin(2)
        corrections = [line.replace(" v=", " v=7") for line in OLD[:100]]
        corrected.write_shard(DATABASE, 1, corrections)
        self.assertIn("different values", self.doubt())
        corrected.write(DATABASE, corrections, consistency="all")
        self.finish(OLD + corrections)


class LostShards(Case):
    @covers("shards-lost", doubts={"the shard is recorded as lost": "recorded its files as lost"})
    def test_a_merge_names_the_last_backup_before_the_loss(self):
        (node,) = self.begin(1)
        # The shard keeps more than half of its number of values, so counting them reveals nothing.
        later, elsewhere = lines(range(2000, 3000)), lines(range(10), day=1)
        node.write(DATABASE, NEW + elsewhere)
        good = self.operator.back_up()
        self.cluster.let_the_leader_see()
        node.wipe_shard(1)
        self.operator.sees("shards-lost")
        correction = [f"m,s=0 v=77i {START + DAY}"]
        node.write(DATABASE, later + correction)
        self.doubt()
        newest = self.operator.back_up(status=WITH_DOUBTS)

        named = f"the last backup without that doubt about shard 1 is {name_of(good)}; "
        for words in ((*MERGE, newest.answer["path"]), ("restore", "-db", DATABASE, "-newdb", "copy", good.directory)):
            self.assertIn(named, self.cluster.ctl(*words, "-dry-run").stderr)
        merged = self.cluster.ctl(*MERGE, good.directory)
        (advice,) = re.findall(re.escape(named) + ".* the command with (.*)", merged.stderr)
        self.cluster.must(*MERGE, *shlex.split(advice))
        self.finish(OLD + NEW + later + elsewhere + correction, consents=["give-up-shards"])

    @covers("shards-lost")
    def test_the_volume_is_found(self):
        (node,) = self.begin(1)
        node.write(DATABASE, [f"dropped v=1i {START}", *lines(range(10), day=1)])
        self.operator.back_up()
        corrections = [line.replace(" v=", " v=7") for line in OLD[:100]]
        node.write(DATABASE, corrections)
        scenario.delete(node, "DROP MEASUREMENT dropped", DATABASE)
        self.cluster.let_the_leader_see()
        node.stop()
        volume = volume_kit.save_volume(node)
        volume_kit.mount(node, None)
        node.start()
        self.operator.sees("shards-lost")
        volume_kit.write_to_all(node, range(DAY + 10, DAY + 20))
        meanwhile = lines(range(DAY + 10, DAY + 20))
        self.assertIn("back them up first, into a new directory", " ".join(self.operator.screen().split()))

        nightly = self.operator.back_up("-wait", "2s", status=WITH_DOUBTS)
        self.assertIn("an earlier backup's values of shard 1; if it could not read",
                      self.cluster.ctl(*MERGE, "-dry-run", nightly.directory).stderr)
        saved = backup_kit.back_up(self.cluster, "-wait", "2s", name="new", status=WITH_DOUBTS)
        node.stop()
        volume_kit.mount(node, volume)
        node.start()
        self.operator.follow_advice()
        self.cluster.must(*MERGE, saved.directory)
        self.finish(OLD + corrections + lines(range(10), day=1) + meanwhile)


class TwoTypes(Case):
    def check_the_manuals_steps(self, floats, integers):
        """Follows "A field has two types" of replicas.md. The floats are right."""
        right, wrong = self.begin(2)
        float_lines = [f"t,s=a x={n}.5 {START + n}" for n in range(floats)]
        integer_lines = [f"t,s=b x={n * n}i {START + n}" for n in range(integers)]
        right.write_shard(DATABASE, 1, float_lines)
        wrong.write_shard(DATABASE, 1, integer_lines)
        self.assertEqual(self.cluster.ctl("entropy", "repair", "1", "-y", "-wait", "60s").returncode, 1)
        self.assertIn("has several types", self.doubt())
        self.cluster.must("remove-shard", "-force", wrong.tcp, "1")
        self.cluster.must("heal", "-y", "-wait", "80s")
        directory = self.operator.back_up().directory

        step = f"influxd-ctl -bind {self.cluster.leader().http} restore -set-aside integer -db db -newdb aside"
        output, errors = self.operator.paste(f"{step} {directory}", status=None), 0
        while "Restored" not in output:
            errors += 1
            self.assertLessEqual(errors, 2)
            output = self.operator.paste(output[output.rindex("influxd-ctl "):], status=None)
        aside = {place: value for place, value in restore_kit.values_of(self.cluster, "aside").items()
                 if place[1] == b"x"}
        self.assertEqual(aside, values_of(integer_lines))
        if scenario.REAL:
            right.query("SELECT x * 1.0 AS x INTO db..t FROM aside..t GROUP BY *", DATABASE)
        else:
            right.write(DATABASE, [line.replace("i ", " ") for line in integer_lines], consistency="all")
        restore_kit.drop(self.cluster, "aside")
        self.finish(OLD + float_lines + integer_lines)
        return errors

    @covers(doubts={"a field has several types": "has its integer values"})
    def test_the_wrong_replica_is_the_larger(self):
        self.assertEqual(self.check_the_manuals_steps(floats=5, integers=500), 2)

    @covers(doubts={"a field has several types": "has its float values"})
    def test_the_wrong_replica_is_the_smaller(self):
        self.assertEqual(self.check_the_manuals_steps(floats=500, integers=5), 1)


if __name__ == "__main__":
    scenario.main()

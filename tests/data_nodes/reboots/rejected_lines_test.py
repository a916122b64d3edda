# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A node that rejects one line of a batch can send the other owner a damaged batch. The leader mends that."""
import concurrent.futures
import contextlib
import time

import gap_kit
import scenario
from scenario import data_node, pc
from status_kit import codes, status

BAD_LINE = 'm,s=0 v="text"'


class RejectedLines(gap_kit.GapCase):
    def test_the_good_points_of_such_a_batch_reach_the_other_owner_without_a_warning(self):
        first, second = self.begin(2, has_small_disks=False)
        first.write("db", "m,s=0 v=0i", consistency="all")
        self.wait_ok()
        # As after the race: only one owner has stored the good lines.
        with self.assertRaisesRegex(Exception, "field type conflict"):
            first.write_shard("db", 1, [f"{line} {time.time_ns()}" for line in (BAD_LINE, "m,s=1 v=1i", "m,s=2 v=2i")])
        seen = set()

        def is_filled():
            seen.update(codes(status(self.cluster)))
            return self.events("shard.fill")

        (event,) = pc.wait_for("the fill", is_filled, 90, 0.2)
        self.assertEqual((event["detail"].split(" from ")[0], seen), ("copied 2 values", set()))
        self.assertEqual(second.read_shard("db", 1), first.read_shard("db", 1))

    def test_the_owners_are_equal_after_many_such_batches(self):
        first, second = self.begin(2, has_small_disks=False)
        first.write("db", "m,s=0 v=0i", consistency="all")
        self.wait_ok()
        start = time.time_ns()

        def send(batch):
            with contextlib.suppress(data_node.RequestError):
                first.write("db", [BAD_LINE, *(f"m,s={n % 50} v={n}i {start - batch * 1000 - n}" for n in range(1000))])

        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            list(pool.map(send, range(300)))
        print("points after the writes:", first.count("db"), second.count("db"))
        self.cluster.wait_for_count("db", 300_001, 420)
        self.wait_ok()


if __name__ == "__main__":
    scenario.main()

# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A command that reads a copy makes no write fail, also on a node that restarted before the copy's first flush."""
import concurrent.futures
import itertools
import threading

import disk_kit
import job_kit
import scenario
from backup_kit import back_up
from job_kit import DATABASE, lines, numbers_on
from volume_kit import write_to_all


class UnflushedCopies(job_kit.JobCase):
    def read(self, command):
        if command == "backup":
            self.assertEqual(back_up(self.cluster).doubts, {})
        elif command == "usage":
            self.cluster.must("usage", "-db", DATABASE, "-flush")
        else:
            self.cluster.must("entropy", "repair", "1", "-y", "-wait", "60s")

    def test_no_write_fails_and_no_copy_is_reopened(self):
        for index, command in itertools.product(job_kit.INDEXES, ("backup", "usage", "repair")):
            with self.subTest(index=index, command=command):
                nodes = self.begin(2, index=index)
                for node in nodes:  # After an unplanned restart, a fill would be the first to read the copy.
                    self.cluster.must("maintenance", "start", node.tcp, "-delay", "0s")
                    disk_kit.restart(node)
                    self.cluster.must("maintenance", "end", node.tcp, "-delay", "0s")
                self.cluster.let_the_leader_see()
                for node in nodes:
                    write_to_all(node, range(1000, 1010))
                    self.assertEqual(disk_kit.files_of(node, DATABASE, 1, ".tsm"), [])
                before, is_over = [node.log_writes(1) for node in nodes], threading.Event()

                def write(node=nodes[0], is_over=is_over):
                    for number in itertools.takewhile(lambda _: not is_over.is_set(), itertools.count(1010)):
                        node.write(DATABASE, lines([number]), consistency="all")
                    return number + 1

                with concurrent.futures.ThreadPoolExecutor(1) as pool:
                    writer = pool.submit(write)
                    try:
                        self.read(command)
                    finally:
                        is_over.set()
                    count = writer.result()
                for node, earlier in zip(nodes, before, strict=True):
                    self.assertGreaterEqual(node.log_writes(1), earlier + count - 1010, "a reopening resets it")
                    self.assertEqual(numbers_on(node), list(range(count)))


if __name__ == "__main__":
    scenario.main()

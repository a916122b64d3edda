# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""If a link limits a merge, writes far below merge-write-rate outrun it, and the status names the link."""
import joining_test
import site_kit
from job_kit import DATABASE, bulk
from scenario import START
from site_kit import EAST, WEST, Link


def wide_points(numbers):
    """A merge sends the key with each value, so 2 Mbit/s carry about 240 of these a second."""
    return [f"wide,tag={'x' * 1000} v=1i {START + number}" for number in numbers]


class ThinLink(joining_test.Case):
    def test_the_copy_is_marked_and_the_status_names_the_link(self):
        cluster = self.cluster = self.enterContext(site_kit.Cluster([EAST], [EAST, EAST, WEST]))
        source, other, heir = cluster.data
        cluster.form().add(source)
        cluster.add(other)
        cluster.create_database(DATABASE)
        source.write(DATABASE, bulk()[:20])
        cluster.add(heir)
        cluster.spread_out(Link(30, 2))
        job = self.move_with_backlog(source, heir, wide_points(range(9000)))
        with joining_test.writing(source, joining_test.churn):
            self.wait_joining(job)
            status = " ".join(cluster.ctl("status").stdout.split())
            cluster.spread_out(Link())
        self.assertIn(f"merge-write-rate is not the limit; check the link from the leader to {heir.tcp}", status)
        self.assert_ends(job, seconds=120)
        self.assertEqual(heir.count(DATABASE, "wide"), 9000)


if __name__ == "__main__":
    site_kit.main()

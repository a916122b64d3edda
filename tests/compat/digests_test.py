# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Today's replay of each recorded directory ends at its pinned index and digest. The release that wrote it has
computed them, or 0.11.0 for the releases before it."""
import unittest

from compat_kit import RELEASES, harness, recorded, stored_digests


class DigestsTest(unittest.TestCase):
    maxDiff = None

    def test_every_directory_has_its_pinned_digest(self):
        for release in RELEASES:
            with self.subTest(release):
                pinned = recorded(release, "digests.json")
                self.assertIn("server", pinned)
                self.assertEqual(stored_digests(release), pinned)


if __name__ == "__main__":
    harness.main()

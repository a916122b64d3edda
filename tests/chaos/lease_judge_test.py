#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The judge of leases: what can be passes, and each thing that can't be is seen."""
import unittest

import lease_judge
from lease_judge import Answer

SECONDS = 10.0
QUERIER = "continuous_querier"


def granted(asker, sent, received, token, until=None):
    return Answer(QUERIER, asker, sent, received, 200, asker, token, sent + SECONDS if until is None else until)


def refused(asker, owner, sent, received, token):
    return Answer(QUERIER, asker, sent, received, 409, owner, token, received + 1)


def lost(asker, sent, received):
    return Answer(QUERIER, asker, sent, received, 0)


class LeaseJudge(unittest.TestCase):
    def judge(self, *answers):
        return lease_judge.judge(answers, SECONDS)

    def assert_wrong(self, text, *answers):
        self.assertIn(text, "\n".join(self.judge(*answers)))

    def test_what_can_be_passes(self):
        self.assertEqual([], self.judge(
            granted(1, 0, 1, 5), refused(2, 1, 2, 3, 5), granted(1, 3, 4, 5, 10), granted(1, 7, 8, 5),
            granted(2, 18, 19, 9), refused(1, 2, 20, 21, 9), lost(1, 22, 23), granted(1, 30, 31, 11)))
        # Other names don't count.
        other = Answer("m", 2, 2, 3, 200, 2, 6, 12)
        self.assertEqual([], self.judge(granted(1, 0, 1, 5), other))

    def test_two_owners_of_one_token(self):
        self.assert_wrong("token 5 belongs to 1 and 2", granted(1, 0, 1, 5), granted(2, 20, 21, 5))
        self.assert_wrong("token 5 belongs to 1 and 3", granted(1, 0, 1, 5), refused(2, 3, 20, 21, 5))

    def test_a_token_that_goes_back(self):
        self.assert_wrong("token 4 after 5", granted(1, 0, 1, 5), granted(2, 20, 21, 4))
        self.assert_wrong("token 4 after 5", granted(1, 0, 1, 5), refused(2, 3, 20, 21, 4))
        # Asked for before the other was there: nobody can tell.
        self.assertEqual([], self.judge(refused(3, 2, 0, 30, 4), granted(1, 20, 21, 5)))

    def test_granted_while_another_may_count_on_it(self):
        self.assert_wrong("1 was promised it for", granted(1, 0, 1, 5), granted(2, 2, 3, 6))
        self.assert_wrong("1 was promised it for", granted(1, 0, 1, 5), granted(2, 8, 9.5, 6))
        # It may have run out before the answer came.
        self.assertEqual([], self.judge(granted(1, 0, 1, 5), granted(2, 8, 10.5, 6)))

    def test_an_early_renewal_promises_what_was_promised(self):
        held = granted(1, 0, 1, 5), granted(1, 4.5, 5, 5, 10)
        self.assertEqual([], self.judge(*held, granted(2, 9, 10, 6)))
        self.assert_wrong("1 was promised it for", granted(1, 0, 1, 5), granted(1, 6, 7, 5), granted(2, 14, 15, 6))

    def test_promises_of_less_than_half_or_more_than_all(self):
        self.assert_wrong("granted for 4.000 s", granted(1, 0, 1, 5, 4))
        self.assert_wrong("11.500 s from its answer", granted(1, 0, 1, 5, 12.5))

    def test_any_other_lease_lasts_a_whole_duration_from_each_request(self):
        self.assert_wrong("granted for 9.000 s", Answer("other", 1, 1, 2, 200, 1, 5, 10))

    def test_a_renewal_under_another_token(self):
        self.assert_wrong("renewed under another token than 5", granted(1, 0, 1, 5), granted(1, 3, 4, 6))
        self.assertEqual([], self.judge(granted(1, 0, 1, 5), granted(1, 11, 12, 6)))

    def test_refused_to_its_own_holder(self):
        self.assert_wrong("but 1 holds it", refused(1, 1, 0, 1, 5))
        self.assert_wrong("but 2 holds it", Answer(QUERIER, 1, 0, 1, 200, 2, 5, 10))


if __name__ == "__main__":
    unittest.main()

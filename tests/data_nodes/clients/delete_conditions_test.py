# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A DELETE removes exactly the points that its condition names, or the gateway refuses it."""
import collections
import random
import unittest

import scenario
from scenario import data_node

POINTS = [(a, b, time) for a in "pqr" for b in "pq" for time in (1, 2, 3)]
#: With their meanings in Python. The node misreads those of the second list.
SOUND = {"a = 'q'": "a == 'q'", "\"b\"::tag <> 'p'": "b != 'p'", "a =~ /p|r/": "a in 'pr'", "b !~ /q/": "b != 'q'",
         "time < 3": "time < 3", "2 <= time": "2 <= time", "time = (1 + 1)": "time == 2"}
MISREAD = {"a > 'q'": "a > 'q'", "a <= 'q'": "a <= 'q'", "a = b": "a == b", 'a != "b"': "a != b"}


class Conditions(unittest.TestCase):
    def condition(self, chance, depth=0):
        """Returns it in InfluxQL and in Python."""
        if depth == 2 or chance.random() < 0.4:
            return chance.choice(list((SOUND if chance.random() < 0.8 else MISREAD).items()))
        (left, right), joint = [self.condition(chance, depth + 1) for _ in range(2)], chance.choice(("and", "or"))
        form = chance.choice(("({} {} {})", "{} {} {}"))
        return form.format(left[0], joint, right[0]), form.format(left[1], joint, right[1])

    def check(self, settings):
        cluster = self.enterContext(scenario.Cluster(1)).form()
        (node,) = cluster.join_data(1, settings)
        cluster.create_database("db", 1)
        chance, outcomes = random.Random(1), collections.Counter()
        for number in range(150):
            text, meaning = self.condition(chance)
            right = {point for point in POINTS if not eval(meaning, dict(zip(("a", "b", "time"), point)))}

            def delete(through, name):
                node.write("db", [f"{name},a={a},b={b} v=1 {time}" for a, b, time in POINTS])
                try:
                    through.query(f"DELETE FROM {name} WHERE {text}", "db")
                except data_node.RequestError as error:
                    self.assertIn("nothing has run", str(error), text)
                    return True, self.points(node, name)
                return False, self.points(node, name)
            is_refused, left = delete(node, f"m{number}")
            self.assertEqual(left, set(POINTS) if is_refused else right, text)
            outcomes["refused" if is_refused else "exact"] += 1
            if is_refused:
                outcomes["saved"] += bool(right - delete(node.bypassed(), f"bare{number}")[1])
        self.assertGreater(min(outcomes[name] for name in ("refused", "exact", "saved")), 10, outcomes)

    def points(self, node, name):
        return {(row["a"], row["b"], row["time"]) for row in node.query(f"SELECT * FROM {name}", "db")}

    def test_with_an_index_in_memory(self):
        self.check(data_node.Settings(index="inmem"))

    def test_with_an_index_on_disk(self):
        self.check(data_node.Settings(index="tsi1"))


if __name__ == "__main__":
    scenario.main()

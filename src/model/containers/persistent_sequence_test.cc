// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The persistent sequence against std::vector, with old versions retained, in trees small enough to
// be deep.
//
// Layer: model (test).
#include "model/containers/persistent_sequence.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <thread>
#include <tuple>
#include <utility>
#include <vector>

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include "model/containers/sequence_digest.h"

namespace almanac::model {
namespace {

/// Order-sensitive digest, sum and largest value.
struct IntTraits {
  struct Summary {
    SequenceDigest digest;
    std::int64_t sum = 0;
    int largest = 0;
    friend bool operator==(const Summary&, const Summary&) = default;
  };
  static Summary Of(int value) {
    return {SequenceDigest(DigestBuilder().Add(static_cast<std::uint64_t>(value)).Finish()), value,
            value};
  }
  static void Extend(Summary& run, const Summary& next) {
    run.digest += next.digest;
    run.sum += next.sum;
    run.largest = std::max(run.largest, next.largest);
  }
};

using SmallTree = PersistentSequence<int, IntTraits, 4, 4>;
using UsualTree = PersistentSequence<int, IntTraits>;

template <typename Tree>
std::vector<int> ToVector(const Tree& tree) {
  std::vector<int> values;
  tree.ForEach([&](int value) { values.push_back(value); });
  return values;
}

IntTraits::Summary SummaryOf(const std::vector<int>& values) {
  IntTraits::Summary summary;
  for (std::size_t i = 0; i < values.size(); ++i) {
    const auto one = IntTraits::Of(values[i]);
    if (i == 0) {
      summary = one;
    } else {
      IntTraits::Extend(summary, one);
    }
  }
  return summary;
}

template <typename Tree>
void ExpectSame(const Tree& tree, const std::vector<int>& values) {
  RC_ASSERT(tree.size() == values.size());
  RC_ASSERT(ToVector(tree) == values);
  RC_ASSERT(tree.summary() == SummaryOf(values));
  for (std::size_t i = 0; i < values.size(); ++i) RC_ASSERT(tree.at(i) == values[i]);
}

/// One random change to both.
template <typename Tree>
void Change(Tree& tree, std::vector<int>& values) {
  const int kind = *rc::gen::inRange(0, 12);
  const int value = *rc::gen::inRange(0, 1000);
  const std::size_t index = *rc::gen::inRange<std::size_t>(0, values.size() + 1);
  const auto place = values.begin() + static_cast<std::ptrdiff_t>(index);
  if (kind < 5) {
    tree.Insert(index, value);
    values.insert(place, value);
  } else if (kind < 7) {
    tree.Append(value);
    values.push_back(value);
  } else if (index == values.size()) {
    return;
  } else if (kind < 9) {
    tree.Set(index, value);
    *place = value;
  } else if (kind < 11) {
    tree.Erase(index);
    values.erase(place);
  } else {
    const int divisor = *rc::gen::inRange(2, 9);
    (void)tree.Transform([&](const IntTraits::Summary& s) { return s.largest < value / 2; },
                         [&](int v) {
                           if (v < value / 2) return Edit<int>::Keep();
                           if (v % divisor == 0) return Edit<int>::Erase();
                           return Edit<int>::Replace(v / divisor);
                         });
    std::vector<int> kept;
    for (const int v : values) {
      if (v < value / 2) {
        kept.push_back(v);
      } else if (v % divisor != 0) {
        kept.push_back(v / divisor);
      }
    }
    values = kept;
  }
}

template <typename Tree>
void BehavesLikeVector(std::size_t start_size, int changes) {
  std::vector<int> values = *rc::gen::container<std::vector<int>>(
      *rc::gen::inRange<std::size_t>(0, start_size), rc::gen::inRange(0, 1000));
  Tree tree = Tree::FromVector(values);
  std::vector<std::pair<Tree, std::vector<int>>> retained;
  for (int i = 0; i < changes; ++i) {
    if (i % 16 == 0) retained.emplace_back(tree, values);
    Change(tree, values);
    // Now and then an old version goes on, beside the one that came of it.
    if (i % 16 == 15) std::tie(tree, values) = *rc::gen::elementOf(retained);
  }
  ExpectSame(tree, values);
  for (const auto& [old_tree, old_values] : retained) ExpectSame(old_tree, old_values);
}

RC_GTEST_PROP(PersistentSequence, SmallNodesBehaveLikeAVector, ()) {
  BehavesLikeVector<SmallTree>(200, 150);
}

RC_GTEST_PROP(PersistentSequence, UsualNodesBehaveLikeAVector, ()) {
  BehavesLikeVector<UsualTree>(3000, 60);
}

RC_GTEST_PROP(PersistentSequence, FindFirstAndPartitionPointAgreeWithAScan, ()) {
  std::vector<int> values = *rc::gen::container<std::vector<int>>(
      *rc::gen::inRange<std::size_t>(0, 300), rc::gen::inRange(0, 500));
  std::sort(values.begin(), values.end());
  const auto built =
      static_cast<std::ptrdiff_t>(*rc::gen::inRange<std::size_t>(0, values.size() + 1));
  SmallTree tree = SmallTree::FromVector({values.begin(), values.begin() + built});
  std::for_each(values.begin() + built, values.end(), [&](int value) { tree.Append(value); });
  const int wanted = *rc::gen::inRange(-1, 502);
  const auto expected = static_cast<std::size_t>(
      std::lower_bound(values.begin(), values.end(), wanted) - values.begin());
  RC_ASSERT(tree.PartitionPoint([&](const auto& s) { return s.largest < wanted; },
                                [&](int v) { return v < wanted; }) == expected);
  const auto found = tree.FindFirst([&](const auto& s) { return s.largest < wanted; },
                                    [&](int v) { return v >= wanted; });
  RC_ASSERT(static_cast<bool>(found) == (expected < values.size()));
  if (found) RC_ASSERT(found.index == expected && *found.value == values[expected]);
}

TEST(PersistentSequence, StaysLogarithmicWhereItGrowsAtOnePlace) {
  // Inserting in front of the last value again and again must not leave a trail of nodes with one
  // value each; erasing all but a few must not leave tall thin trees. Both would show in the number
  // of summaries that a scan enters.
  UsualTree tree;
  tree.Append(0);
  for (int i = 1; i < 20'000; ++i) tree.Insert(tree.size() - 1, i);
  std::size_t nodes = 0;
  (void)tree.Scan(
      [&](const auto&) {
        ++nodes;
        return true;
      },
      [](std::size_t, int) { return false; });
  EXPECT_LT(nodes, std::size_t{20'000} / 8);
  while (tree.size() > 40) tree.Erase(tree.size() / 2);
  nodes = 0;
  (void)tree.Scan(
      [&](const auto&) {
        ++nodes;
        return true;
      },
      [](std::size_t, int) { return false; });
  EXPECT_LT(nodes, std::size_t{12});
}

TEST(PersistentSequence, TransformThatKeepsAllSharesAll) {
  UsualTree tree = UsualTree::FromVector(std::vector<int>(5000, 1));
  const int* const before = &tree.at(2500);
  EXPECT_FALSE(
      tree.Transform([](const auto&) { return false; }, [](int) { return Edit<int>::Keep(); }));
  EXPECT_EQ(&tree.at(2500), before);
  tree.Set(0, 7);
  EXPECT_EQ(&tree.at(2500), before) << "a change at one end copied the middle";
}

TEST(PersistentSequence, ThreadsGoOnFromOneVersionWithoutMeeting) {
  UsualTree common = UsualTree::FromVector(std::vector<int>(100, 1));
  common.Append(2);
  constexpr int kThreads = 4;
  std::vector<UsualTree> ends(kThreads);
  {
    std::vector<std::jthread> threads;
    for (int thread = 0; thread < kThreads; ++thread) {
      threads.emplace_back([&, thread] {
        for (int round = 0; round < 200; ++round) {
          UsualTree mine = common;
          for (int i = 0; i < 40; ++i) mine.Append(thread);
          ends[static_cast<std::size_t>(thread)] = std::move(mine);
        }
      });
    }
  }
  EXPECT_EQ(common.size(), 101U);
  for (int thread = 0; thread < kThreads; ++thread) {
    std::vector<int> expected(101, 1);
    expected.back() = 2;
    expected.insert(expected.end(), 40, thread);
    EXPECT_EQ(ToVector(ends[static_cast<std::size_t>(thread)]), expected);
  }
}

TEST(PersistentSequence, EmptyOneHasNothing) {
  SmallTree tree;
  EXPECT_TRUE(tree.empty());
  EXPECT_FALSE(tree.FindFirst([](const auto&) { return false; }, [](int) { return true; }));
  tree.Append(1);
  tree.Erase(0);
  EXPECT_TRUE(tree.empty());
  EXPECT_EQ(tree.summary(), IntTraits::Summary{});
}

}  // namespace
}  // namespace almanac::model

// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The table of shards against std::map, with old versions retained.
//
// Layer: model (test).
#include "model/index/shard_table.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <limits>
#include <map>
#include <utility>
#include <vector>

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include "model/shard_group.h"
#include "testing/processor_time.h"

namespace almanac::model {
namespace {

/// What stands under an id; the owners are its own.
struct Known {
  ShardOwners owners;
  const ShardGroup* group = nullptr;
  ShardHome home;
  [[nodiscard]] ShardEntry At(std::uint64_t id) const { return {id, &owners, group, home}; }
};
using TableReference = std::map<std::uint64_t, Known>;

/// With one to five owners from `first_owner` on. Neighbouring rounds often have the same home.
Known KnownOf(std::uint64_t round, std::uint64_t first_owner) {
  static const std::array<ShardGroup, 7> groups;
  std::vector<ShardOwner> owners;
  for (std::uint64_t i = 0; i <= first_owner % 5; ++i) {
    owners.push_back({NodeId(first_owner + i), {}});
  }
  return {std::move(owners), &groups[round % groups.size()],
          ShardHome(Ordinal{round / 16}, Ordinal{round / 8}, round % 8 < 6)};
}

bool IsSame(const ShardEntry& a, const ShardEntry& b) {
  return a && b && a.id == b.id && *a.owners == *b.owners && a.group == b.group && a.home == b.home;
}

std::vector<ShardEntry> EntriesOf(const TableReference& reference) {
  std::vector<ShardEntry> entries;
  for (const auto& [id, known] : reference) entries.push_back(known.At(id));
  return entries;
}

bool IsSameTable(const ShardTable& table, const TableReference& reference) {
  const std::vector<ShardEntry> entries = EntriesOf(reference);
  return table.size() == entries.size() && std::ranges::equal(table.List(), entries, IsSame) &&
         std::ranges::all_of(
             entries, [&](const ShardEntry& entry) { return IsSame(table.Find(entry.id), entry); });
}

/// Neighbours, mostly; some ids use all of their bits.
std::uint64_t SomeId(std::uint64_t width) {
  const std::uint64_t id = *rc::gen::inRange<std::uint64_t>(0, width);
  const int kind = *rc::gen::inRange(0, 12);
  if (kind == 0) return std::numeric_limits<std::uint64_t>::max() - id;
  return kind == 1 ? id << 40 : id;
}

RC_GTEST_PROP(ShardTable, BehavesLikeStdMap, ()) {
  ShardTable table;
  TableReference reference;
  std::vector<std::pair<ShardTable, TableReference>> retained;
  const std::uint64_t width = *rc::gen::inRange<std::uint64_t>(1, 3000);
  const std::uint64_t nodes = *rc::gen::inRange<std::uint64_t>(1, 1000);
  for (std::uint64_t round = 0; round < 60; ++round) {
    if (round % 10 == 0) retained.emplace_back(table, reference);
    std::map<std::uint64_t, bool> wanted;
    const bool is_run = *rc::gen::inRange(0, 2) == 0;
    const std::uint64_t first = SomeId(width);
    const int count = *rc::gen::inRange(1, 40);
    for (int i = 0; i < count; ++i) {
      wanted[is_run ? first + static_cast<std::uint64_t>(i) : SomeId(width)] =
          *rc::gen::inRange(0, 3) > 0;
    }
    std::vector<ShardEntry> changes;
    for (const auto& [id, is_set] : wanted) {
      reference.erase(id);
      changes.push_back({.id = id});
      if (is_set) changes.back() = (reference[id] = KnownOf(round, 1 + id % nodes)).At(id);
    }
    table.Apply(changes);
    const std::uint64_t any = SomeId(width);
    RC_ASSERT(static_cast<bool>(table.Find(any)) == reference.contains(any));
  }
  RC_ASSERT(IsSameTable(table, reference));
  for (const auto& [old_table, old_reference] : retained) {
    RC_ASSERT(IsSameTable(old_table, old_reference));
  }
  RC_ASSERT(IsSameTable(ShardTable::FromSorted(EntriesOf(reference)), reference));
  std::vector<ShardEntry> all;
  for (const auto& [id, known] : reference) all.push_back({.id = id});
  table.Apply(all);
  RC_ASSERT(IsSameTable(table, {}));
}

TEST(ShardTable, KeepsMoreListsOfOwnersThanAByteCanName) {
  for (const std::uint64_t first : {std::uint64_t{0}, std::uint64_t{1}, std::uint64_t{63}}) {
    TableReference reference;
    for (std::uint64_t id = first; id < 10'000; ++id) reference[id] = KnownOf(id / 3, 1 + id);
    EXPECT_TRUE(IsSameTable(ShardTable::FromSorted(EntriesOf(reference)), reference)) << first;
  }
}

/// What 2,000 changes cost in a page whose shards each have that many owners.
double MicrosecondsOfChanges(std::size_t owners) {
  std::vector<ShardOwner> many(owners, {NodeId(1), {}});
  TableReference reference;
  for (std::uint64_t id = 0; id < ShardPage::kSize; ++id) {
    many.back().node_id = NodeId(id);
    reference[id].owners = many;
  }
  ShardTable table = ShardTable::FromSorted(EntriesOf(reference));
  const std::array change = {reference[0].At(0)};
  const double cost = ProcessorMicroseconds([&] {
    for (int i = 0; i < 2'000; ++i) table.Apply(change);
  });
  EXPECT_TRUE(IsSameTable(table, reference));
  return cost;
}

/// SetData may bring them, and every command on a neighbour makes their page anew.
TEST(ShardTable, LongListsOfOwnersCostAChangeNothing) {
  EXPECT_LT(MicrosecondsOfChanges(20'000), 20 * MicrosecondsOfChanges(200));
}

TEST(ShardHome, KeepsTheLargestOrdinalsThatFit) {
  const Ordinal database{(std::uint64_t{1} << 31) - 1};
  const Ordinal policy{(std::uint64_t{1} << 32) - 2};
  ASSERT_TRUE(ShardHome::Fits(database, policy));
  const ShardHome home(database, policy, false);
  EXPECT_EQ(home.database(), database);
  EXPECT_EQ(home.policy(), policy);
  EXPECT_FALSE(home.is_live());
  EXPECT_FALSE(ShardHome::Fits(Ordinal{database.value + 1}, policy));
  EXPECT_FALSE(ShardHome::Fits(database, Ordinal{policy.value + 2}));
}

}  // namespace
}  // namespace almanac::model

// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The persistent map against std::map, and the named list against a plain vector, with old versions
// retained.
//
// Layer: model (test).
#include "model/containers/persistent_map.h"

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include "model/containers/named_list.h"

namespace almanac::model {
namespace {

/// Many keys of one rank, which in earnest are rare.
struct RankedLess : std::less<> {
  static std::uint64_t RankOf(const std::string& key) {
    return static_cast<unsigned char>(key.at(1));
  }
};
using Reference = std::map<std::string, int>;

template <typename TestMap>
void ExpectSame(const TestMap& map, const Reference& reference) {
  RC_ASSERT(map.size() == reference.size());
  auto next = reference.begin();
  map.ForEach([&](const std::string& key, int value) {
    RC_ASSERT(key == next->first);
    RC_ASSERT(value == next->second);
    ++next;
  });
}

template <typename TestMap>
void ExpectBehavesLikeStdMap() {
  TestMap map;
  Reference reference;
  std::vector<std::pair<TestMap, Reference>> retained;
  const int keys = *rc::gen::inRange(1, 400);
  for (int i = 0; i < 300; ++i) {
    if (i % 50 == 0) retained.emplace_back(map, reference);
    const std::string key = "k" + std::to_string(*rc::gen::inRange(0, keys));
    const int kind = *rc::gen::inRange(0, 10);
    if (kind < 6) {
      RC_ASSERT(map.Set(key, i) == reference.insert_or_assign(key, i).second);
    } else if (kind < 9) {
      RC_ASSERT(map.Erase(key) == (reference.erase(key) == 1));
    } else {
      map.EraseIf([](const auto& entry) { return entry.value % 7 == 0; });
      std::erase_if(reference, [](const auto& entry) { return entry.second % 7 == 0; });
    }
    const auto expected = reference.find(key);
    const int* const found = map.Find(key);
    RC_ASSERT((found != nullptr) == (expected != reference.end()));
    const auto bound = reference.lower_bound(key + "5");
    const auto* const entry = map.LowerBound(key + "5");
    RC_ASSERT((entry != nullptr) == (bound != reference.end()));
    if (entry != nullptr) RC_ASSERT(entry->key == bound->first);
  }
  ExpectSame(map, reference);
  for (const auto& [old_map, old_reference] : retained) ExpectSame(old_map, old_reference);
}

RC_GTEST_PROP(PersistentMap, BehavesLikeStdMap, ()) {
  ExpectBehavesLikeStdMap<PersistentMap<std::string, int>>();
}
RC_GTEST_PROP(PersistentMap, BehavesLikeStdMapWithRanks, ()) {
  ExpectBehavesLikeStdMap<PersistentMap<std::string, int, NoSummary<int>, RankedLess>>();
}

struct Thing {
  std::string name;
  int value = 0;
  friend bool operator==(const Thing&, const Thing&) = default;
};

Digest StateDigest(const Thing& thing) {
  return DigestBuilder().Add(thing.name).Add(static_cast<std::uint64_t>(thing.value)).Finish();
}

using Things = NamedList<Thing>;

std::vector<Thing> ToVector(const Things& list) {
  std::vector<Thing> things;
  list.ForEach([&](const Thing& thing) { things.push_back(thing); });
  return things;
}

/// With names that repeat, so that "the first of that name" means something.
RC_GTEST_PROP(NamedList, KeepsCreationOrderAndFindsTheFirstOfAName, ()) {
  Things list;
  std::vector<Thing> reference;
  for (int i = 0; i < 120; ++i) {
    const std::string name = "n" + std::to_string(*rc::gen::inRange(0, 40));
    const auto first = std::find_if(reference.begin(), reference.end(),
                                    [&](const Thing& thing) { return thing.name == name; });
    const std::optional<Ordinal> place = list.OrdinalOf(name);
    RC_ASSERT(place.has_value() == (first != reference.end()));
    const int kind = *rc::gen::inRange(0, 8);
    if (kind < 4 || !place) {
      list.Append(Thing{name, i});
      reference.push_back(Thing{name, i});
    } else if (kind < 5) {
      list.Erase(*place);
      reference.erase(first);
    } else {
      const std::string new_name =
          kind == 5 ? name : "n" + std::to_string(*rc::gen::inRange(0, 40));
      list.Replace(*place, Thing{new_name, -i});
      *first = Thing{new_name, -i};
    }
  }
  RC_ASSERT(ToVector(list) == reference);
  const Things rebuilt = Things::FromVector(reference);
  RC_ASSERT(rebuilt.digest() == list.digest());
  RC_ASSERT(rebuilt == list);
  for (int i = 0; i < 40; ++i) {
    const Thing* const a = list.Find("n" + std::to_string(i));
    const Thing* const b = rebuilt.Find("n" + std::to_string(i));
    RC_ASSERT((a == nullptr) == (b == nullptr));
    if (a != nullptr) RC_ASSERT(*a == *b);
  }
}

TEST(NamedList, DigestTellsOrderAndLength) {
  const Things ab = Things::FromVector({{"a", 1}, {"b", 2}});
  const Things ba = Things::FromVector({{"b", 2}, {"a", 1}});
  const Things aab = Things::FromVector({{"a", 1}, {"a", 1}, {"b", 2}});
  EXPECT_NE(ab.digest(), ba.digest());
  EXPECT_NE(ab.digest(), aab.digest());
  EXPECT_NE(Things().digest(), ab.digest());
  EXPECT_FALSE(ab == ba);
}

}  // namespace
}  // namespace almanac::model

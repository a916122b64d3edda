// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The places of a list's elements by their names.
//
// Layer: model. One type for all lists, so that its code is there once.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "model/containers/persistent_map.h"

namespace almanac::model {

/// An element's place: rises with creation, never used twice in one list. It is local to a process,
/// and neither replicated nor part of any digest.
struct Ordinal {
  std::uint64_t value = 0;
  friend auto operator<=>(Ordinal, Ordinal) = default;
};

struct OrdinalLess : std::less<> {
  static std::uint64_t RankOf(Ordinal ordinal) { return ordinal.value; }
};

/// Ordered by hash, since nobody asks for names in order, and numbers are compared where they
/// stand. Of equal names the first in the list comes first.
struct NameView {
  NameView(std::string_view n, Ordinal o) : NameView(std::hash<std::string_view>()(n), n, o) {}
  NameView(std::size_t h, std::string_view n, Ordinal o) : hash(h), name(n), ordinal(o) {}
  std::size_t hash;
  std::string_view name;
  Ordinal ordinal;
  friend auto operator<=>(const NameView&, const NameView&) = default;
};
struct NameKey {
  NameKey(std::string n, Ordinal o) : hash(NameView(n, o).hash), name(std::move(n)), ordinal(o) {}
  std::size_t hash;
  std::string name;
  Ordinal ordinal;
  operator NameView() const {  // NOLINT(google-explicit-constructor)
    return {hash, name, ordinal};
  }
};
struct NameLess {
  bool operator()(const NameView& a, const NameView& b) const { return a < b; }
  static std::uint64_t RankOf(const NameView& view) { return view.hash; }
};
struct Nothing {};

using NameIndex = PersistentMap<NameKey, Nothing, NoSummary<Nothing>, NameLess>;

SEQUENCE_CODE(extern, NameIndex::Entry, NameIndex::EntryTraits);

}  // namespace almanac::model

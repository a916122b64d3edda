// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What is known of 64 shards with neighbouring ids, in few bytes.
//
// Layer: model. Part of the shard table. Immutable; copies share freely.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "base/shared.h"
#include "model/containers/name_index.h"
#include "model/shard_owners.h"

namespace almanac::model {

struct ShardGroup;

/// The policy of a shard's group, and whether the group is live.
class ShardHome {
 public:
  ShardHome() = default;
  /// Of ordinals that fit.
  ShardHome(Ordinal database, Ordinal policy, bool is_live);
  /// Ordinals are small until some billions have been made.
  [[nodiscard]] static bool Fits(Ordinal database, Ordinal policy);

  [[nodiscard]] Ordinal database() const { return Ordinal{word_ >> (kPolicyBits + 1)}; }
  [[nodiscard]] Ordinal policy() const { return Ordinal{static_cast<std::uint32_t>(word_ >> 1)}; }
  [[nodiscard]] bool is_live() const { return (word_ & 1) != 0; }
  friend bool operator==(ShardHome, ShardHome) = default;

 private:
  static constexpr unsigned kDatabaseBits = 31;
  static constexpr unsigned kPolicyBits = 32;

  std::uint64_t word_ = 0;
};

/// A shard as it goes into a page, which copies the owners, and as it comes out: then `owners`
/// lives as long as the page. False: there is none.
struct ShardEntry {
  std::uint64_t id = 0;
  const ShardOwners* owners = nullptr;
  const ShardGroup* group = nullptr;
  ShardHome home{};
  explicit operator bool() const { return owners != nullptr; }
};

/// A look-up among hundreds of thousands of shards costs what no cache of the processor holds, so
/// nothing is kept twice. Owners go round the data nodes, and few lists of them occur: a shard has
/// a byte that names one. Groups and homes are kept once for each run of ids that has the same.
class ShardPage {
 public:
  static constexpr std::uint64_t kSize = 64;
  [[nodiscard]] static std::uint64_t NumberOf(std::uint64_t id) { return id / kSize; }

  struct Numbered;

  ShardPage() = default;
  /// The pages of entries whose ids rise strictly.
  [[nodiscard]] static std::vector<Numbered> FromSorted(std::span<const ShardEntry> entries);

  /// With changes to ids of this page, which rise strictly. One that is false takes its id out.
  [[nodiscard]] ShardPage Changed(std::span<const ShardEntry> changes) const;

  [[nodiscard]] bool empty() const { return present_ == 0; }
  [[nodiscard]] std::size_t size() const;
  /// `id` is one of this page's.
  [[nodiscard]] ShardEntry Find(std::uint64_t id) const;
  /// Its entries by rising id, where this is page `number`: the first ones of `room`.
  [[nodiscard]] std::span<const ShardEntry> List(std::uint64_t number,
                                                 std::span<ShardEntry, kSize> room) const;
  /// For who is about to copy it.
  void Prefetch() const { values_.PrefetchForCopy(); }

 private:
  /// Those of one page or several, by rising id.
  struct Values {
    std::vector<ShardOwners> owner_lists;  ///< Usual ones once each.
    std::vector<std::uint8_t> owner_list_of_shard;
    std::vector<const ShardGroup*> groups;
    std::vector<ShardHome> homes;
  };
  class Builder;

  Shared<Values> values_;
  /// Where this page's part of them begins, so that a look-up need not ask.
  const ShardOwners* owner_lists_ = nullptr;
  const std::uint8_t* owner_list_of_shard_ = nullptr;
  const ShardGroup* const* groups_ = nullptr;
  const ShardHome* homes_ = nullptr;
  /// A bit for each id: it is there; a run of one group begins with it; a run of one home.
  std::uint64_t present_ = 0;
  std::uint64_t group_begins_ = 0;
  std::uint64_t home_begins_ = 0;
};

struct ShardPage::Numbered {
  std::uint64_t number = 0;
  ShardPage page;
};

}  // namespace almanac::model

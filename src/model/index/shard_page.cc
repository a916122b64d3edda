// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/index/shard_page.h"

#include <algorithm>
#include <array>
#include <bit>
#include <limits>
#include <utility>

#include "base/check.h"

namespace almanac::model {
namespace {

std::uint64_t BitOf(std::uint64_t id) { return std::uint64_t{1} << id % ShardPage::kSize; }
std::size_t Count(std::uint64_t bits) { return static_cast<std::size_t>(std::popcount(bits)); }

/// Adds to the runs of a page; the first bit of `begins` is that of the page's first id.
template <typename T>
void ExtendRuns(std::uint64_t bit, const T& value, std::vector<T>& runs, std::uint64_t& begins) {
  if (begins != 0 && runs.back() == value) return;
  begins |= bit;
  runs.push_back(value);
}

}  // namespace

ShardHome::ShardHome(Ordinal database, Ordinal policy, bool is_live)
    : word_((database.value << kPolicyBits | policy.value) << 1 | std::uint64_t{is_live}) {}

bool ShardHome::Fits(Ordinal database, Ordinal policy) {
  return database.value >> kDatabaseBits == 0 && policy.value >> kPolicyBits == 0;
}

/// Makes pages whose values are one piece of memory: in a heap full of holes they would end up all
/// over it, and a look-up take twice as long.
class ShardPage::Builder {
 public:
  explicit Builder(std::size_t shards) {
    constexpr std::size_t kUsualOwnerLists = 8;
    values_.owner_lists.reserve(std::min(shards, kUsualOwnerLists));
    values_.owner_list_of_shard.reserve(shards);
    values_.groups.reserve(std::min(shards, kSize));
  }

  /// Where the values of a page begin, and its bits.
  struct Outline {
    std::size_t first_shard = 0;
    std::size_t first_group = 0;
    std::size_t first_home = 0;
    std::uint64_t present = 0;
    std::uint64_t group_begins = 0;
    std::uint64_t home_begins = 0;
  };

  /// Whether a byte can name the owners of another page, whatever they are.
  [[nodiscard]] bool has_room() const {
    return values_.owner_lists.size() + kSize <= std::numeric_limits<std::uint8_t>::max();
  }
  [[nodiscard]] Outline BeginPage() const {
    CHECK(has_room());
    return {values_.owner_list_of_shard.size(), values_.groups.size(), values_.homes.size()};
  }
  /// Begins with all that `page` has, whose lists of owners must leave room; only at first.
  [[nodiscard]] Outline BeginWith(const ShardPage& page) {
    values_.owner_lists = page.values_->owner_lists;
    Outline outline = BeginPage();
    values_.owner_list_of_shard.assign(page.owner_list_of_shard_,
                                       page.owner_list_of_shard_ + page.size());
    values_.groups.assign(page.groups_, page.groups_ + Count(page.group_begins_));
    values_.homes.assign(page.homes_, page.homes_ + Count(page.home_begins_));
    outline.present = page.present_;
    outline.group_begins = page.group_begins_;
    outline.home_begins = page.home_begins_;
    return outline;
  }
  /// The next id of the page that was begun last.
  void Add(const ShardEntry& entry, Outline& page) {
    const std::uint64_t bit = BitOf(entry.id);
    page.present |= bit;
    std::vector<ShardOwners>& lists = values_.owner_lists;
    const auto list = std::ranges::find_if(
        lists, [&](const ShardOwners& known) { return known.IsPlainlyEqual(*entry.owners); });
    values_.owner_list_of_shard.push_back(static_cast<std::uint8_t>(list - lists.begin()));
    if (list == lists.end()) lists.push_back(*entry.owners);
    ExtendRuns(bit, entry.group, values_.groups, page.group_begins);
    ExtendRuns(bit, entry.home, values_.homes, page.home_begins);
  }
  /// Add() of what `changes` make of `before`.
  void Merge(std::span<const ShardEntry> before, std::span<const ShardEntry> changes,
             Outline& page) {
    auto old = before.begin();
    for (const ShardEntry& change : changes) {
      while (old != before.end() && old->id < change.id) Add(*old++, page);
      if (old != before.end() && old->id == change.id) ++old;
      if (change) Add(change, page);
    }
    while (old != before.end()) Add(*old++, page);
  }

  [[nodiscard]] Shared<Values> Finish() && { return Shared<Values>::Make(std::move(values_)); }
  [[nodiscard]] static ShardPage PageIn(Shared<Values> values, const Outline& outline) {
    ShardPage page;
    page.owner_lists_ = values->owner_lists.data();
    page.owner_list_of_shard_ = values->owner_list_of_shard.data() + outline.first_shard;
    page.groups_ = values->groups.data() + outline.first_group;
    page.homes_ = values->homes.data() + outline.first_home;
    page.present_ = outline.present;
    page.group_begins_ = outline.group_begins;
    page.home_begins_ = outline.home_begins;
    page.values_ = std::move(values);
    return page;
  }

 private:
  Values values_;
};

std::vector<ShardPage::Numbered> ShardPage::FromSorted(std::span<const ShardEntry> entries) {
  constexpr std::size_t kTogether = 4096;
  std::vector<Numbered> pages;
  while (!entries.empty()) {
    Builder builder(std::min(entries.size(), kTogether + kSize));
    std::vector<std::pair<std::uint64_t, Builder::Outline>> outlines;
    std::size_t at = 0;
    while (at < std::min(entries.size(), kTogether) && builder.has_room()) {
      auto& [number, outline] =
          outlines.emplace_back(NumberOf(entries[at].id), builder.BeginPage());
      for (; at < entries.size() && NumberOf(entries[at].id) == number; ++at) {
        builder.Add(entries[at], outline);
      }
    }
    const Shared<Values> values = std::move(builder).Finish();
    for (const auto& [number, outline] : outlines) {
      pages.push_back({number, Builder::PageIn(values, outline)});
    }
    entries = entries.subspan(at);
  }
  return pages;
}

ShardPage ShardPage::Changed(std::span<const ShardEntry> changes) const {
  if (changes.empty()) return *this;
  Builder builder(size() + changes.size());
  // New shards, the usual change, come behind all others: those need not be looked at.
  const bool only_appends =
      !empty() && BitOf(changes.front().id) > present_ && values_->owner_lists.size() <= kSize;
  Builder::Outline outline = only_appends ? builder.BeginWith(*this) : builder.BeginPage();
  if (only_appends) {
    builder.Merge({}, changes, outline);
  } else {
    std::array<ShardEntry, kSize> room;
    builder.Merge(List(NumberOf(changes.front().id), room), changes, outline);
  }
  return outline.present == 0 ? ShardPage() : Builder::PageIn(std::move(builder).Finish(), outline);
}

std::size_t ShardPage::size() const { return Count(present_); }

ShardEntry ShardPage::Find(std::uint64_t id) const {
  const std::uint64_t bit = BitOf(id);
  if ((present_ & bit) == 0) return {};
  const std::uint64_t up_to_it = bit | (bit - 1);
  // In a full page of one home, the usual one, there is less to count.
  const std::size_t shard = ~present_ == 0 ? id % kSize : Count(present_ & up_to_it) - 1;
  const std::size_t home = home_begins_ == 1 ? 0 : Count(home_begins_ & up_to_it) - 1;
  return {id, owner_lists_ + owner_list_of_shard_[shard],
          groups_[Count(group_begins_ & up_to_it) - 1], homes_[home]};
}

std::span<const ShardEntry> ShardPage::List(std::uint64_t number,
                                            std::span<ShardEntry, kSize> room) const {
  std::size_t shards = 0;
  std::size_t groups = 0;
  std::size_t homes = 0;
  for (std::uint64_t bits = present_; bits != 0; bits &= bits - 1, ++shards) {
    const auto place = static_cast<unsigned>(std::countr_zero(bits));
    groups += group_begins_ >> place & 1;
    homes += home_begins_ >> place & 1;
    room[shards] = {number * kSize + place, owner_lists_ + owner_list_of_shard_[shards],
                    groups_[groups - 1], homes_[homes - 1]};
  }
  return room.first(shards);
}

}  // namespace almanac::model

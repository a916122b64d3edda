// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/index/shard_table.h"

#include <algorithm>
#include <array>
#include <utility>

namespace almanac::model {

ShardTable ShardTable::FromSorted(std::span<const ShardEntry> entries) {
  ShardTable table;
  table.size_ = entries.size();
  std::vector<Pages::Entry> pages;
  for (auto& [number, page] : ShardPage::FromSorted(entries)) {
    pages.push_back({number, std::move(page)});
  }
  if (!pages.empty()) {
    table.newest_ = std::move(pages.back().value);
    table.newest_number_ = pages.back().key;
    pages.pop_back();
  }
  table.older_ = Pages::FromSorted(std::move(pages));
  return table;
}

ShardEntry ShardTable::Find(std::uint64_t id) const {
  const ShardPage* page = PageOf(ShardPage::NumberOf(id));
  return page != nullptr ? page->Find(id) : ShardEntry();
}

std::vector<ShardEntry> ShardTable::List() const {
  std::vector<ShardEntry> all;
  all.reserve(size_);
  std::array<ShardEntry, ShardPage::kSize> room;
  const auto add = [&](std::uint64_t number, const ShardPage& page) {
    const std::span<const ShardEntry> entries = page.List(number, room);
    all.insert(all.end(), entries.begin(), entries.end());
  };
  older_.ForEach(add);
  add(newest_number_, newest_);
  return all;
}

void ShardTable::Apply(std::span<const ShardEntry> changes) {
  const ShardPage none;
  while (!changes.empty()) {
    const std::uint64_t number = ShardPage::NumberOf(changes.front().id);
    const auto end = std::ranges::find_if(changes, [&](const ShardEntry& change) {
      return ShardPage::NumberOf(change.id) != number;
    });
    const ShardPage* found = PageOf(number);
    const ShardPage& before = found != nullptr ? *found : none;
    ShardPage next = before.Changed({changes.begin(), end});
    size_ += next.size() - before.size();
    SetPage(number, std::move(next));
    changes = {end, changes.end()};
  }
}

const ShardPage* ShardTable::PageOf(std::uint64_t number) const {
  if (number >= newest_number_) return number == newest_number_ ? &newest_ : nullptr;
  return older_.Find(number);
}

void ShardTable::SetPage(std::uint64_t number, ShardPage page) {
  if (number >= newest_number_) {
    if (number > newest_number_ && !newest_.empty()) older_.Set(newest_number_, std::move(newest_));
    newest_ = std::move(page);
    newest_number_ = number;
  } else if (page.empty()) {
    older_.Erase(number);
  } else {
    older_.Set(number, std::move(page));
  }
}

}  // namespace almanac::model

// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/index/shard_index.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/check.h"

namespace almanac::model {
namespace {

/// visit(database, policy, group) for every group in scan order until it returns true.
template <typename Visit>
bool ScanGroups(const NamedList<Database>& databases, Visit&& visit) {
  return databases.ForEachUntil([&](Ordinal database_ordinal, const Database& database) {
    return database.retention_policies.ForEachUntil(
        [&](Ordinal policy_ordinal, const RetentionPolicy& policy) {
          return policy.shard_groups.Scan([](const ShardGroupSummary&) { return true; },
                                          [&](std::size_t, const Ref<ShardGroup>& group) {
                                            return visit(database_ordinal, policy_ordinal, *group);
                                          });
        });
  });
}

/// By rising id, as the table wants them.
std::vector<ShardEntry> Sorted(std::vector<ShardEntry> all) {
  std::ranges::sort(all, {}, &ShardEntry::id);
  return all;
}

}  // namespace

ShardIndex ShardIndex::Build(const NamedList<Database>& databases) {
  std::vector<ShardEntry> entries;
  const bool fits = !ScanGroups(databases, [&](Ordinal database, Ordinal policy,  //
                                               const ShardGroup& group) {
    const ShardHome home(database, policy, group.is_live());
    for (const Shard& shard : group.shards) {
      entries.push_back({shard.id.value(), &shard.owners, &group, home});
    }
    return !ShardHome::Fits(database, policy);
  });
  entries = Sorted(std::move(entries));
  ShardIndex index;
  if (!fits || std::ranges::adjacent_find(entries, {}, &ShardEntry::id) != entries.end()) {
    index.GiveUp();
  } else {
    index.table_ = ShardTable::FromSorted(entries);
  }
  return index;
}

ShardPlace ShardIndex::Find(const NamedList<Database>& databases, ShardId id) const {
  if (is_exact_) {
    const ShardEntry found = table_.Find(id.value());
    if (!found) return {};
    return {found.home.database(), found.home.policy(), found.group, found.owners,
            found.home.is_live()};
  }
  ShardPlace found;
  (void)ScanGroups(databases, [&](Ordinal database, Ordinal policy, const ShardGroup& group) {
    const auto shard = std::ranges::find(group.shards, id, &Shard::id);
    if (shard != group.shards.end()) {
      found = ShardPlace{database, policy, &group, &shard->owners, group.is_live()};
    }
    return static_cast<bool>(found);
  });
  return found;
}

void ShardIndex::AddGroup(Ordinal database, Ordinal policy, const ShardGroup& group) {
  if (!is_exact_) return;
  std::vector<ShardEntry> changes;
  changes.reserve(group.shards.size());
  const ShardHome home(database, policy, group.is_live());
  bool is_new = ShardHome::Fits(database, policy);
  for (const Shard& shard : group.shards) {
    changes.push_back({shard.id.value(), &shard.owners, &group, home});
    is_new = is_new && !table_.Find(shard.id.value());
  }
  if (is_new) {
    table_.Apply(Sorted(std::move(changes)));
  } else {
    GiveUp();  // SetData may have set the counter below ids that exist.
  }
}

void ShardIndex::RemoveGroup(const ShardGroup& group) {
  if (!is_exact_) return;
  std::vector<ShardEntry> changes;
  changes.reserve(group.shards.size());
  for (const Shard& shard : group.shards) changes.push_back({.id = shard.id.value()});
  table_.Apply(Sorted(std::move(changes)));
}

void ShardIndex::ReplaceGroup(const ShardGroup& before, const ShardGroup& next) {
  if (!is_exact_ || before.shards.empty()) return;
  const ShardEntry found = table_.Find(before.shards.front().id.value());
  CHECK(found && found.group == &before);
  const ShardHome home(found.home.database(), found.home.policy(), next.is_live());
  std::vector<ShardEntry> changes;
  changes.reserve(before.shards.size());
  auto kept = next.shards.begin();
  for (const Shard& shard : before.shards) {
    const bool is_kept = kept != next.shards.end() && kept->id == shard.id;
    changes.push_back({shard.id.value(), is_kept ? &(kept++)->owners : nullptr, &next, home});
  }
  CHECK(kept == next.shards.end());
  table_.Apply(Sorted(std::move(changes)));
}

void ShardIndex::RemoveAll(Ordinal database, Ordinal policy) {
  std::vector<ShardEntry> kept = table_.List();
  std::erase_if(kept, [&](const ShardEntry& entry) {
    return entry.home.database() == database && entry.home.policy() == policy;
  });
  table_ = ShardTable::FromSorted(kept);
}

void ShardIndex::GiveUp() {
  is_exact_ = false;
  table_ = {};
}

}  // namespace almanac::model

// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The changes of the record of gaps (conditions/gaps.h).
//
// Layer: model.
#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>
#include <vector>

#include "model/apply/apply_to.h"
#include "model/conditions/gaps.h"
#include "model/lookups.h"

namespace almanac::model {

namespace {

/// Of several changes with one key, the last one counts.
template <typename Item>
void ReplaceInGaps(std::vector<Item>& items, const std::vector<Item>& changes) {
  if (changes.empty()) return;
  const auto key = [](const Item& item) { return KeyOf(item); };
  std::vector<Item> newest(changes.rbegin(), changes.rend());
  std::ranges::stable_sort(newest, {}, key);
  newest.erase(std::ranges::unique(newest, {}, key).begin(), newest.end());
  std::vector<Item> merged;
  std::ranges::set_union(newest, items, std::back_inserter(merged), {}, key, key);
  items = std::move(merged);
}

void StoreDeletions(Gaps& gaps, std::vector<Deletion> deletions, ShardId last_shard) {
  for (Deletion& each : deletions) each.last_shard = last_shard;
  std::erase_if(deletions,
                [&](const Deletion& each) { return each.time <= gaps.DeletedAt(each.database); });
  std::ranges::stable_sort(deletions, {}, &Deletion::time);
  ReplaceInGaps(gaps.deletions, deletions);
  if (gaps.deletions.size() <= kDeletionsMax) return;
  std::vector<Deletion> by_age = gaps.deletions;
  std::ranges::sort(by_age, {}, &Deletion::time);
  const std::int64_t folded = by_age[by_age.size() - kDeletionsMax].time;
  std::erase_if(gaps.deletions, [&](const Deletion& each) {
    return !each.database.empty() && each.time <= folded;
  });
  if (gaps.DeletedAt("") != 0)
    ReplaceInGaps(gaps.deletions, {{"", std::max(gaps.DeletedAt(""), folded), last_shard}});
}

void StoreResults(Gaps& gaps, std::vector<ResultGap> changes) {
  std::erase_if(changes, [&](const ResultGap& each) {
    return each.id != 0 && !std::ranges::binary_search(gaps.results, each.id, {}, &ResultGap::id);
  });
  for (ResultGap& each : changes) {
    if (each.id == 0) each.id = ++gaps.last_id;
  }
  ReplaceInGaps(gaps.results, changes);
  std::erase_if(gaps.results,
                [](const ResultGap& each) { return each.stage == ResultGapStage::kClosed; });
}

}  // namespace

Outcome ApplyTo(Draft& draft, const NoteGaps& command, const EntryContext& /*entry*/) {
  Gaps gaps = GapsOf(draft.internal);
  const bool notes_shards = draft.internal.feature_level >= FeatureLevel::kDeletes;
  StoreDeletions(gaps, command.deletions, notes_shards ? draft.state.max_shard_id : ShardId());
  ReplaceInGaps(gaps.nodes, command.nodes);
  std::erase_if(gaps.nodes, [&](const NodeTimes& each) {
    return FindDataNode(draft.state, each.node) == nullptr;
  });
  ReplaceInGaps(gaps.copies, command.copies);
  std::erase_if(gaps.copies,
                [](const CopyGap& each) { return each.stage == CopyGapStage::kClosed; });
  ReplaceInGaps(gaps.queries, command.queries);
  std::erase_if(gaps.queries, [](const KnownQuery& each) { return each.since == 0; });
  StoreResults(gaps, command.results);
  draft.internal.gaps = std::make_shared<const Gaps>(std::move(gaps));
  return {};
}

void NoteGapsOfCommand(const Cluster& before, Draft& after, const Command& command,
                       const EntryContext& entry) {
  if (before.feature_level() < NoteGaps::kLevel) return;
  const std::int64_t now = entry.wall_now.unix_nanos;
  NoteGaps noted;
  if (const auto* drop = std::get_if<DropShard>(&command); drop != nullptr && after.internal.gaps) {
    if (const ShardView shard = FindShard(before, drop->id)) {
      noted.deletions.push_back({shard.database->name, now});
    }
  }
  if (const auto* grant = std::get_if<GrantQueries>(&command);
      grant != nullptr && grant->pass.idle_since != 0) {
    // The last run that was granted may not have ended, and it computes all since the one before.
    const Lease* lease = FindLease(*before.private_state().leases, kContinuousQuerier);
    const QueryRunner* last = lease == nullptr ? nullptr : lease->FindRunner(lease->owner);
    const std::int64_t since =
        std::min(grant->pass.idle_since, last == nullptr ? now : last->last_run);
    noted.results.push_back({.from = since, .until = now, .opened_at = now});
  }
  if (!noted.empty()) static_cast<void>(ApplyTo(after, noted, entry));
  if (before.feature_level() >= FeatureLevel::kDeletes) FollowDeletes(after, command, entry);
}

}  // namespace almanac::model

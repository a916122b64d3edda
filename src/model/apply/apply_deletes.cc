// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The changes of the record of deletes (conditions/delete_commands.h).
//
// Layer: model.
#include <algorithm>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "model/apply/apply_to.h"
#include "model/conditions/gaps.h"
#include "model/jobs/copy_records.h"
#include "model/lookups.h"

namespace almanac::model {
namespace {

/// Beyond these numbers, the entries of finished deletes become wider.
constexpr std::size_t kDoneDeletesPerDatabaseMax = 16;
constexpr std::size_t kRecordedMeasurementsMax = 32;
/// The copies of older drops are left as strays.
constexpr std::size_t kPendingDropsMax = 10'000;

void StoreGaps(Draft& draft, Gaps gaps) {
  draft.internal.gaps = std::make_shared<const Gaps>(std::move(gaps));
}

template <typename Item>
void SortUnique(std::vector<Item>& items) {
  std::ranges::sort(items);
  items.erase(std::ranges::unique(items).begin(), items.end());
}

void BoundMeasurements(RecordedDelete& entry) {
  SortUnique(entry.measurements);
  if (entry.measurements.size() > kRecordedMeasurementsMax) entry.measurements.clear();
}

bool CoversDelete(const RecordedDelete& wide, const RecordedDelete& narrow) {
  return wide.first <= narrow.first && wide.last >= narrow.last && wide.at >= narrow.at &&
         (wide.measurements.empty() ||
          (!narrow.measurements.empty() &&
           std::ranges::includes(wide.measurements, narrow.measurements)));
}

void WidenDelete(RecordedDelete& wide, const RecordedDelete& other) {
  if (other.measurements.empty()) wide.measurements.clear();
  if (!wide.measurements.empty()) wide.measurements.append_range(other.measurements);
  BoundMeasurements(wide);
  wide.first = std::min(wide.first, other.first);
  wide.last = std::max(wide.last, other.last);
  wide.at = std::max(wide.at, other.at);
  wide.last_shard = std::max(wide.last_shard, other.last_shard);
}

/// Calls visit(shard) for each shard of the policy, also in deleted groups.
template <typename Visit>
void ForEachShardOfPolicy(const RetentionPolicy& policy, const Visit& visit) {
  policy.shard_groups.ForEach(
      [&](const Ref<ShardGroup>& group) { std::ranges::for_each(group->shards, visit); });
}

/// Bounds the finished deletes in the database of `newest`, which has just finished.
void FoldDoneDeletes(const Draft& draft, Gaps& gaps, const RecordedDelete& newest) {
  ShardId oldest_shard = draft.state.max_shard_id.Next();
  if (const Database* database = draft.state.databases.Find(newest.database)) {
    database->retention_policies.ForEach([&](const RetentionPolicy& policy) {
      ForEachShardOfPolicy(
          policy, [&](const Shard& shard) { oldest_shard = std::min(oldest_shard, shard.id); });
    });
  }
  const auto is_peer = [&](const RecordedDelete& each) {
    return each.stage == DeleteStage::kDone && each.database == newest.database;
  };
  std::erase_if(gaps.deletes, [&](const RecordedDelete& each) {
    return is_peer(each) &&
           (each.last_shard < oldest_shard || (each.id != newest.id && CoversDelete(newest, each)));
  });
  if (std::cmp_less_equal(std::ranges::count_if(gaps.deletes, is_peer), kDoneDeletesPerDatabaseMax))
    return;
  const auto oldest = std::ranges::find_if(gaps.deletes, is_peer);
  WidenDelete(*std::find_if(oldest + 1, gaps.deletes.end(), is_peer), *oldest);
  gaps.deletes.erase(oldest);
}

void StoreDeleteProgress(const Draft& draft, Gaps& gaps, const DeleteProgress& progress,
                         std::int64_t now) {
  const auto entry = std::ranges::find(gaps.deletes, progress.id, &RecordedDelete::id);
  if (entry == gaps.deletes.end() || progress.stage < entry->stage ||
      progress.stage > DeleteStage::kDone || entry->stage == DeleteStage::kDone) {
    return;
  }
  if (entry->stage <= DeleteStage::kCut) {
    entry->at = std::max(entry->at, now);
    entry->last_shard = draft.state.max_shard_id;
  }
  entry->stage = progress.stage;
  if (entry->stage <= DeleteStage::kCut) return;
  entry->shards = entry->stage == DeleteStage::kDone ? std::vector<ShardId>() : progress.unequal;
  SortUnique(entry->shards);
  if (!entry->shards.empty()) return;
  entry->stage = DeleteStage::kDone;
  FoldDoneDeletes(draft, gaps, RecordedDelete(*entry));
}

void EraseFinishedDrops(Gaps& gaps) {
  std::erase_if(gaps.drops,
                [](const PendingDrop& each) { return !each.is_running && each.nodes.empty(); });
}

/// A cluster without users' databases has had nothing to delete.
void NoteUnseenDeletes(Draft& draft, const EntryContext& entry) {
  const bool has_monitor = draft.state.databases.Find("_internal") != nullptr;
  const bool is_empty = draft.state.databases.size() == (has_monitor ? 1U : 0U);
  const NoteGaps unseen{.deletions = {{"", is_empty ? 1 : entry.wall_now.unix_nanos}}};
  static_cast<void>(ApplyTo(draft, unseen, entry));
}

}  // namespace

Outcome ApplyTo(Draft& draft, const BeginDelete& command, const EntryContext& entry) {
  RecordedDelete statement = command.statement;
  statement.stage = DeleteStage::kRunning;
  statement.at = entry.wall_now.unix_nanos;
  statement.last_shard = draft.state.max_shard_id;
  SortUnique(statement.shards);
  BoundMeasurements(statement);
  Gaps gaps = GapsOf(draft.internal);
  if (draft.state.databases.Find(statement.database) == nullptr)
    return Rejected("database not found: " + statement.database);
  if (gaps.FindUnfinished(statement.database) != nullptr)
    return Rejected("another delete may still be running in the database");
  if (FindJobAtWork(draft.internal, statement.shards).first != 0)
    return Rejected("a job has begun on one of the shards");
  gaps.deletes.push_back(std::move(statement));
  StoreGaps(draft, std::move(gaps));
  return {};
}

Outcome ApplyTo(Draft& draft, const DropEverywhere& command, const EntryContext& entry) {
  const Database* database = draft.state.databases.Find(command.database);
  if (database == nullptr) return {};
  const bool is_whole = command.policy.empty() && command.shard == ShardId();
  PendingDrop drop{command.id, command.database, {}, {}, is_whole, true};
  std::set<NodeId> nodes;
  database->retention_policies.ForEach([&](const RetentionPolicy& policy) {
    if (!command.policy.empty() && policy.name != command.policy) return;
    ForEachShardOfPolicy(policy, [&](const Shard& shard) {
      if (command.shard != ShardId() && shard.id != command.shard) return;
      drop.shards.push_back(shard.id);
      for (const Node& node : draft.state.data_nodes->nodes) {
        if (shard.owners.Contains(node.id) ||
            CopyRecordsOf(draft.internal).Find(shard.id, node.id) != nullptr) {
          nodes.insert(node.id);
        }
      }
    });
  });
  const bool is_known = command.shard != ShardId()
                            ? !drop.shards.empty()
                            : is_whole || FindRetentionPolicy(*database, command.policy) != nullptr;
  if (!is_known) return {};
  drop.nodes.assign_range(nodes);
  Outcome dropped =
      is_whole ? ApplyTo(draft, DropDatabase{command.database}, entry)
      : command.shard != ShardId()
          ? ApplyTo(draft, DropShard{command.shard}, entry)
          : ApplyTo(draft, DropRetentionPolicy{command.database, command.policy}, entry);
  draft.advances_index = true;
  Gaps gaps = GapsOf(draft.internal);
  if (gaps.drops.size() == kPendingDropsMax) gaps.drops.erase(gaps.drops.begin());
  gaps.drops.push_back(std::move(drop));
  StoreGaps(draft, std::move(gaps));
  // No recomputation may bring back dropped results.
  static_cast<void>(ApplyTo(
      draft, NoteGaps{.deletions = {{command.database, entry.wall_now.unix_nanos}}}, entry));
  return dropped;
}

Outcome ApplyTo(Draft& draft, const NoteDeletes& command, const EntryContext& entry) {
  Gaps gaps = GapsOf(draft.internal);
  for (const DeleteProgress& progress : command.deletes)
    StoreDeleteProgress(draft, gaps, progress, entry.wall_now.unix_nanos);
  for (const DropProgress& progress : command.drops) {
    const auto drop = std::ranges::find(gaps.drops, progress.id, &PendingDrop::id);
    if (drop == gaps.drops.end()) continue;
    drop->holds_name = drop->is_running = false;
    for (const NodeId node : progress.cleared) std::erase(drop->nodes, node);
  }
  EraseFinishedDrops(gaps);
  bool were_unseen = !command.ports.empty() && gaps.ports.empty();
  for (const NotedPort& port : command.ports) {
    if (FindDataNode(draft.state, port.node) == nullptr) continue;
    were_unseen = were_unseen || std::ranges::contains(gaps.ports, NotedPort{port.node, false});
    std::erase_if(gaps.ports, [&](const NotedPort& each) { return each.node == port.node; });
    gaps.ports.insert(std::ranges::upper_bound(gaps.ports, port.node, {}, &NotedPort::node), port);
  }
  StoreGaps(draft, std::move(gaps));
  if (were_unseen) NoteUnseenDeletes(draft, entry);
  return {};
}

void FollowDeletes(Draft& after, const Command& command, const EntryContext& entry) {
  const int type = TypeNumber(command);
  const bool drops_database = type == DropDatabase::kType || type == DropEverywhere::kType;
  if (!after.internal.gaps ||
      (!drops_database && type != SetData::kType && type != DeleteDataNode::kType)) {
    return;
  }
  Gaps gaps = *after.internal.gaps;
  // After a restore, the ids may name other shards.
  if (type == SetData::kType) gaps.drops.clear();
  const auto has_left = [&](NodeId node) { return FindDataNode(after.state, node) == nullptr; };
  const bool were_unseen = std::ranges::any_of(
      gaps.ports, [&](const NotedPort& port) { return !port.is_guarded && has_left(port.node); });
  std::erase_if(gaps.ports, [&](const NotedPort& port) { return has_left(port.node); });
  for (PendingDrop& drop : gaps.drops) std::erase_if(drop.nodes, has_left);
  EraseFinishedDrops(gaps);
  std::erase_if(gaps.deletes, [&](const RecordedDelete& each) {
    return after.state.databases.Find(each.database) == nullptr;
  });
  StoreGaps(after, std::move(gaps));
  if (type == SetData::kType) ForgetNotedPorts(after.internal);
  if (were_unseen) NoteUnseenDeletes(after, entry);
}

}  // namespace almanac::model

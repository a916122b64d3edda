// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The commands of disks.h.
//
// Layer: model.
#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "base/planted.h"
#include "model/apply/apply_to.h"
#include "model/apply/evidence_rules.h"
#include "model/apply/job_rules.h"
#include "model/apply/rejections.h"
#include "model/conditions/observations.h"
#include "model/lookups.h"

namespace almanac::model {
namespace {

void StoreDisks(Draft& draft, Disks disks) {
  draft.internal.disks =
      disks.nodes.empty() ? nullptr : std::make_shared<const Disks>(std::move(disks));
}

NodeDisk& EditableDisk(Disks& disks, NodeId node) {
  const auto place = std::ranges::lower_bound(disks.nodes, node, {}, &NodeDisk::node);
  if (place != disks.nodes.end() && place->node == node) return *place;
  return *disks.nodes.insert(place, NodeDisk{.node = node});
}

std::set<ShardId> LiveUserShardsOwnedBy(const Draft& draft, NodeId node) {
  std::set<ShardId> owned;
  draft.state.databases.ForEach([&](const Database& database) {
    if (database.name == kInternalDatabase) return;
    database.retention_policies.ForEach([&](const RetentionPolicy& policy) {
      policy.shard_groups.ForEach([&](const Ref<ShardGroup>& group) {
        for (const Shard& shard : group->shards) {
          if (group->is_live() && shard.owners.Contains(node)) owned.insert(shard.id);
        }
      });
    });
  });
  return owned;
}

/// Marks every copy of the node as displaced, except those whose original disk has now returned.
void ReplaceDisk(Draft& draft, const RecordDisk& command, const EntryContext& entry,
                 NodeDisk& disk) {
  std::vector<DisplacedCopy> displaced;
  NoteShards found;
  for (const ShardId shard : LiveUserShardsOwnedBy(draft, disk.node)) {
    const DisplacedCopy* earlier = disk.Find(shard);
    const std::uint64_t epoch = earlier != nullptr ? earlier->epoch : disk.epoch;
    const ShardNote* note = ObservationsOf(draft.internal).notes.Find(shard);
    if (command.kind != DiskKind::kOld || epoch == 0 || epoch != command.shown) {
      displaced.push_back({shard, epoch});
    } else if (note != nullptr && note->presence == ShardPresence::kLost) {
      found.notes.emplace_back(*note).presence = ShardPresence::kWritten;
    }
  }
  disk.displaced = std::move(displaced);
  disk.kind = command.kind;
  disk.flushed.clear();
  disk.unloaded.clear();
  // The node's copy records describe the previous disk, so they no longer apply.
  DropCopyRecords(draft, disk.node);
  if (!found.notes.empty()) ApplyTo(draft, found, entry);
}

/// Two clusters can give one id to different shards, so an id alone does not identify a shard.
std::optional<std::tuple<std::string, std::string, UnixNanos, UnixNanos>> DescribeLiveShard(
    const PublicState& state, const ShardIndex& index, ShardId id) {
  const ShardPlace place = index.Find(state.databases, id);
  if (!place || !place.group->is_live()) return std::nullopt;
  const Database& database = *state.databases.Get(place.database);
  return std::tuple(database.name, database.retention_policies.Get(place.policy)->name,
                    place.group->start_time, place.group->end_time);
}

std::string TcpAddressIn(const PublicState& state, NodeId node) {
  const Node* found = FindDataNode(state, node);
  return found == nullptr ? "" : found->tcp_address;
}

}  // namespace

void ReconcileDisksAfterSetData(Draft& draft, const PublicState& before,
                                const ShardIndex& index_before) {
  // Below this feature level, all disk records and shard notes are dropped, so that earlier entries
  // replay unchanged.
  const bool keeps = draft.internal.feature_level >= FeatureLevel::kDatabaseMoves;
  DropShardNotes(draft, [&](ShardId id) {
    const auto was = keeps ? DescribeLiveShard(before, index_before, id) : std::nullopt;
    return !was || was != DescribeLiveShard(draft.state, draft.shard_index, id);
  });
  DropCopyStates(draft, [&](const CopyState& state) {
    return TcpAddressIn(before, state.node) != TcpAddressIn(draft.state, state.node);
  });
  Disks disks = DisksOf(draft.internal);
  std::erase_if(disks.nodes, [&](const NodeDisk& disk) {
    return !keeps || TcpAddressIn(before, disk.node) != TcpAddressIn(draft.state, disk.node);
  });
  for (NodeDisk& disk : disks.nodes) {
    const std::set<ShardId> owned = LiveUserShardsOwnedBy(draft, disk.node);
    std::vector<DisplacedCopy> displaced;
    for (const ShardId id : owned) {
      const ShardPlace was = index_before.Find(before.databases, id);
      const bool has_owned =
          was && std::ranges::find(was.group->shards, id, &Shard::id)->owners.Contains(disk.node);
      if (const DisplacedCopy* copy = disk.Find(id)) {
        displaced.push_back(*copy);
      } else if (was && !has_owned && disk.may_hold_deleted_points()) {
        // A refill may have disowned this copy, whose files are still those of the old disk.
        displaced.push_back({id, 0});
      }
    }
    disk.displaced = std::move(displaced);
  }
  StoreDisks(draft, std::move(disks));
}

Outcome ApplyTo(Draft& draft, const NoteFiles& command, const EntryContext&) {
  const NodeDisk* recorded = DisksOf(draft.internal).Find(command.node);
  if (recorded == nullptr || recorded->epoch != command.epoch) {
    return Rejected("the node's disk has another epoch");
  }
  if (command.started == 0) return Rejected("the record of the disk is malformed");
  std::set<ShardId> flushed(recorded->flushed.begin(), recorded->flushed.end());
  flushed.insert(command.added.begin(), command.added.end());
  for (const ShardId shard : command.removed) flushed.erase(shard);
  const std::set<ShardId> unloaded(command.unloaded.begin(), command.unloaded.end());
  Disks disks = DisksOf(draft.internal);
  NodeDisk& disk = EditableDisk(disks, command.node);
  disk.started = command.started;
  disk.flushed.assign(flushed.begin(), flushed.end());
  disk.unloaded.assign(unloaded.begin(), unloaded.end());
  StoreDisks(draft, std::move(disks));
  return {};
}

void DropDisk(Draft& draft, NodeId node) {
  DropCopyStates(draft, [node](const CopyState& state) { return state.node == node; });
  Disks disks = DisksOf(draft.internal);
  std::erase_if(disks.nodes, [node](const NodeDisk& disk) { return disk.node == node; });
  StoreDisks(draft, std::move(disks));
}

void DropDisplaced(Draft& draft, const std::vector<ShardId>& shards, NodeId node) {
  std::map<NodeId, std::set<ShardId>> dropped;
  for (const NodeDisk& disk : DisksOf(draft.internal).nodes) {
    if (node != NodeId() && disk.node != node) continue;
    for (const ShardId shard : shards) {
      if (disk.Find(shard) != nullptr) dropped[disk.node].insert(shard);
    }
  }
  if (dropped.empty()) return;
  Disks disks = DisksOf(draft.internal);
  for (NodeDisk& disk : disks.nodes) {
    const std::set<ShardId>& own = dropped[disk.node];
    std::erase_if(disk.displaced,
                  [&](const DisplacedCopy& copy) { return own.contains(copy.shard); });
  }
  StoreDisks(draft, std::move(disks));
}

bool IsOnOldDisk(const Draft& draft, ShardId shard, NodeId node) {
  const NodeDisk* disk = DisksOf(draft.internal).Find(node);
  return disk != nullptr && disk->may_hold_deleted_points() && disk->Find(shard) != nullptr;
}

Outcome ApplyTo(Draft& draft, const RecordDisk& command, const EntryContext& entry) {
  if (FindDataNode(draft.state, command.node) == nullptr) {
    return Rejected(text::kNodeNotFound);
  }
  if (command.epoch == 0 || command.kind < DiskKind::kSame || command.kind > DiskKind::kForeign) {
    return Rejected("the record of the disk is malformed");
  }
  const bool revokes = command.kind != DiskKind::kSame &&
                       draft.internal.feature_level >= FeatureLevel::kEvidence &&
                       !PLANTED(EvidenceOutlastsItsDisk);
  // If the command is rejected below, this change of the draft is discarded too.
  if (command.kind > DiskKind::kLostLog && !revokes) AbandonMovesTo(draft, command.node, entry);
  Disks disks = DisksOf(draft.internal);
  NodeDisk& disk = EditableDisk(disks, command.node);
  if (disk.epoch != command.previous) return Rejected("the node's disk has another epoch");
  if (command.kind == DiskKind::kLostLog) {
    disk.log_lost_at = entry.wall_now.unix_nanos;
    if (revokes) disk.log_lost_in = entry.log_index;
    disk.log_lost_shard = draft.state.max_shard_id;
  } else if (command.kind != DiskKind::kSame) {
    ReplaceDisk(draft, command, entry, disk);
  }
  if (revokes) disk.changed_in = entry.log_index;
  disk.epoch = command.epoch;
  StoreDisks(draft, std::move(disks));
  if (revokes) RevokeEvidence(draft, command.node, command.kind, entry);
  return {};
}

Outcome ApplyTo(Draft& draft, const SettleCopies& command, const EntryContext& entry) {
  std::map<NodeId, std::vector<ShardId>> settled;
  for (const NamedCopy& copy : command.sound) settled[copy.node].push_back(copy.shard);
  std::vector<NamedCopy> old;
  std::vector<ChangeShardOwners> disowned;
  for (const ShardTask& task : command.job.tasks) {
    if (KindOf(task) != TaskKind::kRefill) continue;
    if (DisksOf(draft.internal).IsDisplaced(task.shard, task.source)) {
      return Rejected("the source of a refill has changed its disk");
    }
    // If the copy is not displaced, the task retries a failed refill, which has already removed the
    // node from the owners.
    if (!DisksOf(draft.internal).IsDisplaced(task.shard, task.destination)) continue;
    if (IsOnOldDisk(draft, task.shard, task.destination)) {
      old.push_back({task.shard, task.destination});
    }
    settled[task.destination].push_back(task.shard);
    disowned.push_back(
        {.shard = task.shard, .remove = task.destination, .required = {task.source}});
  }
  // Do this before changing owners. Otherwise each change would copy the node's whole list of
  // displaced copies.
  for (const auto& [node, shards] : settled) DropDisplaced(draft, shards, node);
  for (const ChangeShardOwners& change : disowned) {
    if (Outcome changed = ApplyTo(draft, change, entry); !changed.ok()) return changed;
    DropVerdict(draft, change.shard);
  }
  for (const NamedCopy& copy : old) DropCopyRecord(draft, copy.shard, copy.node);
  draft.advances_index = !disowned.empty();
  Disks disks = DisksOf(draft.internal);
  for (const NamedCopy& copy : command.outdated) {
    if (!disks.IsDisplaced(copy.shard, copy.node)) continue;
    std::vector<DisplacedCopy>& displaced = EditableDisk(disks, copy.node).displaced;
    std::ranges::lower_bound(displaced, copy.shard, {}, &DisplacedCopy::shard)->epoch = 0;
  }
  StoreDisks(draft, std::move(disks));
  return command.job.tasks.empty() ? Outcome() : ApplyTo(draft, command.job, entry);
}

}  // namespace almanac::model

// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/ledger/shard_ledger.h"

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "model/conditions/evidence.h"
#include "model/conditions/observations.h"
#include "model/jobs/shard_jobs.h"
#include "model/lookups.h"
#include "supervisor/losses/copy_review.h"
#include "supervisor/losses/loss_rules.h"

namespace almanac::supervisor {
namespace {

/// Limits the size of one log entry.
constexpr std::size_t kNotesPerEntry = 10'000;

/// Finds where the points of a shard may be, other than on its owners.
class HolderFinder {
 public:
  HolderFinder(const model::Cluster& cluster, const CensusReport& report)
      : busy_(model::BusyShards(model::JobsOf(cluster))) {
    for (const DataNodeReport& node : report.nodes) {
      has_unlisted_node_ = has_unlisted_node_ || !node.listing;
      for (const UnownedCopy& copy : node.unowned) {
        if (copy.bytes > datanode::kBytesWithoutAPointMax && copy.can_be_merged()) {
          strays_.insert(copy.shard);
        }
      }
    }
  }
  [[nodiscard]] OtherHolders Of(ShardId shard) const {
    return {busy_.contains(shard), has_unlisted_node_ || strays_.contains(shard)};
  }

 private:
  const std::map<ShardId, model::JobId> busy_;
  std::set<ShardId> strays_;
  bool has_unlisted_node_ = false;
};

/// Earlier releases have stored doubts in a shard's note. Those fields are cleared once the record
/// has taken them over.
void UpdateReleasedMarks(const model::Cluster& cluster, const CensusReport& report,
                         const model::Shard& shard, model::ShardNote* note) {
  // A report from before this server's election, or before these marks, has not adopted them.
  const model::ShardNote* reviewed = model::ObservationsOf(*report.cluster).notes.Find(shard.id);
  const model::ShardNote adopted = reviewed != nullptr ? *reviewed : model::ShardNote();
  if (!report.review || adopted.missed_by != note->missed_by ||
      adopted.has_dropped_handoff != note->has_dropped_handoff) {
    return;
  }
  if (note->missed_by.empty() && !note->has_dropped_handoff) return;
  std::set<NodeId> missed_by;
  bool has_dropped = false;
  for (const model::ShardOwner& owner : shard.owners) {
    model::CopyState state = StateOfCopy(report, cluster, shard.id, owner.node_id);
    std::erase_if(state.doubts, [&](const model::Doubt& doubt) {
      return doubt.opened_in != LogIndex() || shard.owners.size() < 2;
    });
    if (CountsAsMissedWrites(state)) missed_by.insert(owner.node_id);
    has_dropped = has_dropped || FindDoubt(state, model::DoubtCause::kDroppedHandoff) != nullptr;
  }
  note->has_dropped_handoff = has_dropped;
  note->missed_by.assign(missed_by.begin(), missed_by.end());
}

bool OwnsLiveShard(const model::Cluster& cluster, ShardId id, NodeId node) {
  const model::ShardView shard = model::FindShard(cluster, id);
  return shard && shard.is_live && shard.owners->Contains(node);
}

/// The changes that `cluster` still lacks. Those that open a doubt come first.
std::vector<model::CopyChange> UncommittedChanges(const model::Cluster& cluster,
                                                  const CopyReview& review) {
  const model::CopyStates& record = model::ObservationsOf(cluster).copies;
  std::vector<model::CopyChange> changes;
  for (const auto& [key, change] : review.changes) {
    const model::CopyState state = StateOfCopy(record, change.shard, change.node);
    const bool has_room = record.size() < model::kCopyStatesMax || !change.opened.empty() ||
                          record.Find(key) != nullptr;
    if (has_room && OwnsLiveShard(cluster, change.shard, change.node) &&
        Amended(state, change, LogIndex()) != state) {
      changes.push_back(change);
    }
  }
  std::ranges::stable_sort(changes, {}, [](const auto& change) { return change.opened.empty(); });
  // Apply() erases the state of a copy that is no longer owned.
  record.ForEach([&](const auto&, const model::CopyState& state) {
    if (!OwnsLiveShard(cluster, state.shard, state.node))
      changes.push_back({state.shard, state.node});
  });
  return changes;
}

/// Appends to a list of the last entry, and begins another entry if that list is full.
template <typename Item, typename ListOf>
void AppendToEntries(std::vector<Item> items, ListOf list_of,
                     std::vector<model::NoteCopies>& entries) {
  for (Item& item : items) {
    if (entries.empty() || list_of(entries.back())->size() == kNotesPerEntry)
      entries.emplace_back();
    list_of(entries.back())->push_back(std::move(item));
  }
}

/// The record of files proves the doubts, and those prove a loss. So no part is committed before
/// what it has proved.
std::vector<model::Command> CommandsOfLedger(const model::Cluster& cluster,
                                             const CopyReview& review, model::NoteShards shards,
                                             std::vector<model::Absence> absences) {
  std::vector<model::NoteCopies> entries;
  AppendToEntries(
      std::move(shards.notes), [](auto& entry) { return &entry.shards.notes; }, entries);
  AppendToEntries(
      std::move(shards.forgotten), [](auto& entry) { return &entry.shards.forgotten; }, entries);
  AppendToEntries(
      UncommittedChanges(cluster, review), [](auto& entry) { return &entry.changes; }, entries);
  std::vector<model::NoteFiles> changed_files;
  for (const auto& [node, files] : review.files) {
    if (!files.IsCurrent(cluster, node)) continue;
    if (auto change = files.ChangeOf(*model::DisksOf(cluster).Find(node))) {
      changed_files.push_back(*std::move(change));
    }
  }
  // A debt ends only with the doubt that it has become, and a new start time would hide a restart
  // whose absence is not recorded.
  AppendToEntries(std::move(absences), [](auto& entry) { return &entry.absences; }, entries);
  AppendToEntries(std::move(changed_files), [](auto& entry) { return &entry.files; }, entries);
  return {std::make_move_iterator(entries.begin()), std::make_move_iterator(entries.end())};
}

/// Apply() ends a loss when an owner's earlier disk returns. That is wrong if the copy had lost its
/// points on that very disk. Only an owner that was displaced before the loss can bring them back.
void OutdateDisksWithLoss(const model::Cluster& cluster, const model::Shard& shard,
                          const model::ShardNote& note, model::SettleCopies* command) {
  if (note.presence != model::ShardPresence::kLost || note.modified_at == 0) return;
  for (const model::ShardOwner& owner : shard.owners) {
    const model::NodeDisk* disk = model::DisksOf(cluster).Find(owner.node_id);
    const model::DisplacedCopy* copy = disk != nullptr ? disk->Find(shard.id) : nullptr;
    if (copy == nullptr || copy->epoch == 0) continue;
    // A shard that writes have created again may have equal replicas, and so no doubt any more.
    if (shard.owners.size() == 1 || note.new_bytes > datanode::kBytesWithoutAPointMax ||
        HasGoneUnlisted(
            StateOfCopy(model::ObservationsOf(cluster).copies, shard.id, owner.node_id))) {
      command->outdated.push_back({shard.id, owner.node_id});
    }
  }
}

}  // namespace

std::vector<model::Command> LedgerCommands(const model::Cluster& cluster,
                                           const CensusReport& report) {
  const auto& notes = model::ObservationsOf(cluster).notes;
  const HolderFinder holders(cluster, report);
  model::NoteShards shards;
  model::SettleCopies disks{.job = {.disks_as_of = model::DisksAsOf(cluster)}};
  ForEachKeptShard(cluster, [&](const auto&, const auto&, const model::Shard& shard) {
    const model::ShardNote* stored = notes.Find(shard.id);
    if (stored == nullptr && notes.size() >= model::kShardNotesMax) return;
    const model::ShardNote before = stored != nullptr ? *stored : model::ShardNote{shard.id};
    OutdateDisksWithLoss(cluster, shard, before, &disks);
    model::ShardNote note = ReviewLoss(cluster, report, shard, before, holders.Of(shard.id));
    UpdateReleasedMarks(cluster, report, shard, &note);
    if (note != before) shards.notes.push_back(std::move(note));
  });
  notes.ForEach([&](ShardId id, const model::ShardNote&) {
    const model::ShardView shard = model::FindShard(cluster, id);
    if (!shard || !shard.is_live) shards.forgotten.push_back(id);
  });
  const CopyReview none;
  std::vector<model::Absence> absences = report.absences;
  std::erase_if(absences, [&](const model::Absence& absence) {
    const model::Absence stored = model::ObservationsOf(cluster).AbsenceOf(absence.node);
    return stored == absence ||
           model::FindDataNode(cluster.public_state(), absence.node) == nullptr;
  });
  std::vector<model::Command> commands = CommandsOfLedger(
      cluster, report.review ? *report.review : none, std::move(shards), std::move(absences));
  if (!disks.outdated.empty()) commands.emplace(commands.begin(), std::move(disks));
  return commands;
}

std::set<ShardId> UnrecordedLosses(const model::Cluster& cluster, const CensusReport& report) {
  std::set<ShardId> shards;
  if (!report.review) return shards;
  for (const auto& [key, change] : report.review->changes) {
    if (!change.opened.empty()) shards.insert(change.shard);
  }
  if (shards.empty()) return shards;
  const HolderFinder holders(cluster, report);
  std::erase_if(shards, [&](ShardId id) {
    const model::ShardView shard = model::FindShard(cluster, id);
    const model::ShardNote* stored = model::ObservationsOf(cluster).notes.Find(id);
    const model::ShardNote before = stored != nullptr ? *stored : model::ShardNote{id};
    return !shard || !shard.is_live || before.presence == model::ShardPresence::kLost ||
           ReviewLoss(cluster, report, {id, shard.owners->list(), {}}, before, holders.Of(id))
                   .presence != model::ShardPresence::kLost;
  });
  return shards;
}

}  // namespace almanac::supervisor

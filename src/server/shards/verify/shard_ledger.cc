// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/shards/verify/shard_ledger.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "model/conditions/observations.h"
#include "model/jobs/shard_jobs.h"
#include "model/lookups.h"
#include "server/census/activity.h"
#include "server/census/copy_review.h"
#include "server/fitness/judge.h"

namespace almanac::server {
namespace {

using model::ShardPresence;

/// Limits the size of one log entry. The next review commits the remaining changes.
constexpr std::size_t kNotesPerEntry = 10'000;
/// How long a decision waits for the statistics that it has requested.
constexpr std::chrono::seconds kStatisticsPatience{3};

/// What the owners' listings and statistics say about one shard.
struct OwnersView {
  bool is_listed = false;
  bool is_complete = true;  ///< Every owner has responded since the shard was noted.
  std::uint64_t bytes = 0;  ///< The size of the largest copy.
  std::int64_t modified_at = 0;
  Instant counted_at = Instant::max();  ///< When the oldest of the owners' statistics was read.
  std::int64_t started_at = 0;          ///< When the most recently started owner started.
  bool is_displaced = false;  ///< Every owner's copy is displaced (model/conditions/disks.h).
};

OwnersView ViewOfOwners(const fitness::Judge& judge, const model::Shard& shard,
                        const model::ShardNote& note) {
  using enum fitness::Condition;
  const model::Cluster& cluster = judge.cluster();
  const fitness::JudgedShard judged = judge.OfShard(shard);
  OwnersView seen;
  seen.is_displaced = !shard.owners.empty();
  seen.is_complete = !shard.owners.empty() && judge.census().HashOfListings(shard).has_value();
  for (const model::ShardOwner& owner : shard.owners) {
    const fitness::JudgedCopy* held = judged.Find(owner.node_id);
    const bool is_displaced = model::DisksOf(cluster).IsDisplaced(shard.id, owner.node_id);
    seen.is_displaced = seen.is_displaced && is_displaced;
    // This owner is known to lack the points, so the others decide.
    if (is_displaced && held != nullptr && !held->conditions.HasAny({kStarting, kDiskUnknown})) {
      continue;
    }
    if (held == nullptr || !held->node->listing ||
        held->conditions.HasAny({kStarting, kDisplaced, kOtherDisk})) {
      seen.is_complete = false;
      continue;
    }
    const DataNodeReport* node = held->node;
    if (const ListedCopy* copy = node->listing->Find(shard.id)) {
      // A copy that had only a log is still listed after the loss of that log.
      seen.is_listed = seen.is_listed || copy->has_points() ||
                       !HasLostLogSince(cluster, owner.node_id, shard.id, note.modified_at);
      seen.is_complete = seen.is_complete && !copy->has_error;
      seen.modified_at = std::max(seen.modified_at, copy->modified_at);
      seen.bytes = std::max(seen.bytes, copy->bytes);
    } else {
      seen.is_complete =
          seen.is_complete && node->listing->OmitsWrittenShard(owner.node_id, shard.id);
    }
    seen.counted_at =
        std::min(seen.counted_at, node->activity ? node->activity->asked_at : Instant::min());
    if (!node->activity) continue;
    const datanode::NodeStatistics& statistics = node->activity->statistics;
    seen.started_at = std::max(seen.started_at, statistics.started.value_or(WallTime()).unix_nanos);
  }
  seen.is_complete = seen.is_complete && !seen.is_displaced;
  return seen;
}

bool IsFarFrom(std::uint64_t noted, std::uint64_t bytes) {
  return bytes / 2 > noted || bytes < noted / 2 ||
         (noted <= datanode::kBytesWithoutAPointMax && bytes > noted);
}

/// A change that can be judged only with the owners' start times. kAbsent: no owner lists a written
/// shard. kJumped: the size of a lost shard has risen sharply.
enum class NoteChange : std::uint8_t { kNone, kAbsent, kJumped };

NoteChange ChangeOf(const model::ShardNote& note, const OwnersView& seen) {
  if (!seen.is_complete || note.bytes <= datanode::kBytesWithoutAPointMax) return NoteChange::kNone;
  if (note.presence == ShardPresence::kWritten && !seen.is_listed) return NoteChange::kAbsent;
  const bool has_jumped =
      seen.is_listed && note.modified_at > 0 && seen.bytes > 2 * note.new_bytes + note.bytes / 2;
  return note.presence == ShardPresence::kLost && has_jumped ? NoteChange::kJumped
                                                             : NoteChange::kNone;
}

// Decides whether a shard is lost or has come back. Files that an operator puts back on the same
// disk are recognized by their age, or by a jump in size after a restart. RecordDisk handles the
// return of a whole disk.
ShardPresence PresenceOf(const model::ShardNote& note, const OwnersView& seen, NoteChange change,
                         bool has_statistics) {
  const bool had_points =
      note.presence != ShardPresence::kGivenUp && note.bytes > datanode::kBytesWithoutAPointMax;
  if (change == NoteChange::kAbsent || (seen.is_displaced && had_points))
    return ShardPresence::kLost;
  const bool is_back =
      note.presence == ShardPresence::kGivenUp ||
      (seen.modified_at > 0 && seen.modified_at <= note.modified_at) ||
      (change == NoteChange::kJumped && (!has_statistics || seen.started_at > note.modified_at));
  return seen.bytes > datanode::kBytesWithoutAPointMax && is_back ? ShardPresence::kWritten
                                                                  : note.presence;
}

model::ShardNote UpdatedShardNote(model::ShardNote note, const OwnersView& seen,
                                  ShardPresence presence) {
  const bool has_changed = std::exchange(note.presence, presence) != presence;
  if (presence == ShardPresence::kLost) {
    if (has_changed) note.modified_at = std::max(note.modified_at, seen.started_at);
    // The files are on other disks. A repair makes the present copies count again, and neither
    // their age nor their size may then pass for the return of those files.
    if (seen.is_displaced) note.modified_at = 0;
    if (seen.is_complete && (has_changed || IsFarFrom(note.new_bytes, seen.bytes)))
      note.new_bytes = seen.bytes;
  } else if (presence == ShardPresence::kWritten && seen.is_listed &&
             (has_changed || (note.modified_at == 0 && seen.modified_at > 0) ||
              (IsFarFrom(note.bytes, seen.bytes) &&
               (seen.is_complete || seen.bytes > note.bytes)))) {
    note.bytes = seen.bytes;
    note.modified_at = seen.modified_at;
    note.new_bytes = 0;
  }
  return note;
}

/// The first note of a shard that no owner lists. A copy may have held points and vanished between
/// two reviews. Its size is then unknown, so the note takes the least size that implies a point.
model::ShardNote FirstNoteOfUnlisted(const model::Cluster& cluster, const CensusReport& report,
                                     const model::Shard& shard) {
  const bool had_points = std::ranges::any_of(shard.owners.list(), [&](const auto& owner) {
    return HasGoneUnlisted(StateOfCopy(report, cluster, shard.id, owner.node_id));
  });
  return {.shard = shard.id, .bytes = had_points ? datanode::kBytesWithoutAPointMax + 1 : 0};
}

/// The shards that a node holds without owning them. Adoption or a merge can rescue those.
std::set<ShardId> ShardsWithUnownedCopies(const CensusReport& report) {
  std::set<ShardId> shards;
  for (const DataNodeReport& node : report.nodes) {
    for (const UnownedCopy& copy : node.unowned) {
      if (copy.bytes > 0 && copy.can_be_merged()) shards.insert(copy.shard);
    }
  }
  return shards;
}

/// Below the level kDoubts, the note carries the doubts, as far as its released fields can. From
/// that level on, those fields are cleared once the record has taken them over.
void UpdateReleasedMarks(const model::Cluster& cluster, const CensusReport& report,
                         const model::Shard& shard, model::ShardNote* note) {
  // A report from before this server's election, or before these marks, has not adopted them.
  const model::ShardNote* reviewed = model::ObservationsOf(*report.cluster).notes.Find(shard.id);
  const model::ShardNote adopted = reviewed != nullptr ? *reviewed : model::ShardNote();
  if (!report.review || adopted.missed_by != note->missed_by ||
      adopted.has_dropped_handoff != note->has_dropped_handoff) {
    return;
  }
  const bool has_record = cluster.feature_level() >= model::NoteCopies::kLevel;
  if (has_record && note->missed_by.empty() && !note->has_dropped_handoff) return;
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
  if (cluster.feature_level() >= model::FeatureLevel::kEvidence) {
    note->missed_by.assign(missed_by.begin(), missed_by.end());
  }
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

/// The record of files proves a loss, so it never changes before the doubts are committed.
std::vector<model::Command> CommandsOfLedger(const model::Cluster& cluster,
                                             const CopyReview& review, model::NoteShards shards) {
  const bool has_notes = !shards.notes.empty() || !shards.forgotten.empty();
  model::NoteCopies all{.shards = std::move(shards)};
  for (const auto& [node, files] : review.files) {
    if (!files.IsCurrent(cluster, node)) continue;
    if (auto change = files.ChangeOf(*model::DisksOf(cluster).Find(node))) {
      all.files.push_back(*std::move(change));
    }
  }
  std::vector<model::Command> commands;
  if (cluster.feature_level() < model::NoteCopies::kLevel) {
    if (all.shards.notes.size() == kNotesPerEntry) all.files.clear();
    if (has_notes) commands.emplace_back(std::move(all.shards));
    for (model::NoteFiles& files : all.files) commands.emplace_back(std::move(files));
    return commands;
  }
  all.changes = UncommittedChanges(cluster, review);
  if (all.changes.size() > kNotesPerEntry) {
    if (!all.changes[kNotesPerEntry].opened.empty()) all.files.clear();
    all.changes.resize(kNotesPerEntry);
  }
  if (has_notes || !all.changes.empty() || !all.files.empty())
    commands.emplace_back(std::move(all));
  return commands;
}

}  // namespace

LedgerChanges ShardLedger::Review(const model::Cluster& cluster, const CensusReport& report,
                                  Instant now) {
  const auto& notes = model::ObservationsOf(cluster).notes;
  const auto busy = model::BusyShards(model::JobsOf(cluster));
  const std::set<ShardId> spare = ShardsWithUnownedCopies(report);
  const auto waited = std::exchange(waiting_since_, {});
  const fitness::Judge judge(fitness::Evidence{report, cluster, report.taken_at_wall});
  LedgerChanges changes;
  model::NoteShards shards;
  const auto review = [&](const model::Shard& shard, const model::ShardNote& note) {
    const OwnersView seen = ViewOfOwners(judge, shard, note);
    if (!seen.is_listed && note == model::ShardNote{shard.id}) {
      return FirstNoteOfUnlisted(cluster, report, shard);
    }
    // An unowned copy prevents a loss, but ends one only when it is adopted: it may hold nothing
    // but later points.
    if (spare.contains(shard.id) && !seen.is_listed && !seen.is_displaced) {
      const bool is_lost = note.presence == ShardPresence::kLost;
      return is_lost ? note : UpdatedShardNote(note, seen, ShardPresence::kWritten);
    }
    const NoteChange change = ChangeOf(note, seen);
    const auto known = waited.find(shard.id);
    const Instant since = known == waited.end() ? now : known->second;
    const bool has_statistics = seen.counted_at >= since && seen.started_at > 0;
    if (change == NoteChange::kNone || has_statistics || now - since > kStatisticsPatience) {
      return UpdatedShardNote(note, seen, PresenceOf(note, seen, change, has_statistics));
    }
    waiting_since_[shard.id] = since;
    changes.needs_statistics = changes.needs_statistics || known == waited.end();
    return note;
  };
  ForEachKeptShard(cluster, [&](const auto&, const auto&, const model::Shard& shard) {
    const model::ShardNote* stored = notes.Find(shard.id);
    if (shards.notes.size() == kNotesPerEntry ||
        (stored == nullptr && notes.size() >= model::kShardNotesMax)) {
      return;
    }
    const model::ShardNote before = stored != nullptr ? *stored : model::ShardNote{shard.id};
    model::ShardNote note = busy.contains(shard.id) ? before : review(shard, before);
    UpdateReleasedMarks(cluster, report, shard, &note);
    if (note != before) shards.notes.push_back(note);
  });
  notes.ForEach([&](ShardId id, const model::ShardNote&) {
    const model::ShardView shard = model::FindShard(cluster, id);
    if ((!shard || !shard.is_live) && shards.forgotten.size() < kNotesPerEntry) {
      shards.forgotten.push_back(id);
    }
  });
  const CopyReview none;
  changes.commands =
      CommandsOfLedger(cluster, report.review ? *report.review : none, std::move(shards));
  return changes;
}

}  // namespace almanac::server

// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/shards/verify/shard_ledger.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>
#include <utility>

#include "model/lookups.h"
#include "model/observations.h"
#include "model/shard_jobs.h"
#include "server/census/activity.h"

namespace almanac::server {
namespace {

using model::ShardPresence;

/// Limits the size of one log entry. The next review commits the remaining changes.
constexpr std::size_t kNotesPerEntry = 10'000;
/// How long a decision waits for statistics that it has requested, and for the periodic ones.
constexpr std::chrono::seconds kAskedStatisticsPatience{3};
constexpr std::chrono::seconds kPeriodicStatisticsPatience{45};
/// A shard that shrinks by this much, and to a sixteenth, has lost files; no compaction does that.
constexpr std::uint64_t kVanishedBytes = std::uint64_t{256} << 20;

/// What the owners' listings and statistics say about one shard.
struct Sighting {
  bool is_listed = false;
  bool is_complete = true;  ///< Every owner has responded since the shard was noted.
  std::uint64_t bytes = 0;  ///< Of the largest copy.
  std::int64_t modified_at = 0;
  bool is_listed_after_start = true;    ///< No listing predates its node's last start.
  Instant counted_at = Instant::max();  ///< When the oldest of the owners' statistics was read.
  std::int64_t started_at = 0;          ///< The latest start of an owner.
  bool has_files = false;
};

Sighting Sight(const CensusReport& report, const model::Shard& shard) {
  Sighting seen;
  seen.is_complete = !shard.owners.empty() && report.ListingsOf(shard).has_value();
  for (const model::ShardOwner& owner : shard.owners) {
    const DataNodeReport* node = report.Find(owner.node_id);
    if (node == nullptr || !node->listing) {
      seen.is_complete = false;
      continue;
    }
    if (const ListedCopy* copy = node->listing->Find(shard.id)) {
      seen.is_listed = true;
      seen.is_complete = seen.is_complete && !copy->has_error;
      seen.modified_at = std::max(seen.modified_at, copy->modified_at);
      seen.bytes = std::max(seen.bytes, copy->bytes);
    } else {
      seen.is_complete = seen.is_complete && node->listing->LacksWritten(owner.node_id, shard.id);
    }
    seen.counted_at =
        std::min(seen.counted_at, node->activity ? node->activity->asked_at : Instant::min());
    if (!node->activity) continue;
    const Instant started_by = node->activity->restarted_at.value_or(node->activity->asked_at);
    if (node->listing->asked_at < started_by) seen.is_listed_after_start = false;
    const datanode::NodeStatistics& statistics = node->activity->statistics;
    seen.started_at = std::max(seen.started_at, statistics.started.value_or(WallTime()).unix_nanos);
    const auto counters = statistics.shards.find(shard.id);
    if (counters != statistics.shards.end() && counters->second.file_bytes > 0)
      seen.has_files = true;
  }
  return seen;
}

bool IsFarFrom(std::uint64_t noted, std::uint64_t bytes) {
  return bytes / 2 > noted || bytes < noted / 2 ||
         (noted <= datanode::kBytesWithoutAPointMax && bytes > noted);
}

/// A change that only the owners' statistics can interpret.
enum class Doubt : std::uint8_t { kNone, kShrunk, kAbsent, kJumped };

Doubt DoubtOf(const model::ShardNote& note, const Sighting& seen) {
  if (!seen.is_complete || note.bytes <= datanode::kBytesWithoutAPointMax) return Doubt::kNone;
  if (note.presence == ShardPresence::kWritten) {
    return !seen.is_listed               ? Doubt::kAbsent
           : seen.bytes < note.bytes / 4 ? Doubt::kShrunk
                                         : Doubt::kNone;
  }
  const bool has_jumped = seen.is_listed && seen.bytes > 2 * note.new_bytes + note.bytes / 2;
  return note.presence == ShardPresence::kLost && has_jumped ? Doubt::kJumped : Doubt::kNone;
}

// Decides whether a shard is lost or back. A write soon creates a lost shard again, so a shrunken
// one can be lost too, but only after a restart: files vanish or return while a node is stopped.
ShardPresence PresenceOf(const model::ShardNote& note, const Sighting& seen, Doubt doubt,
                         bool has_statistics) {
  const bool has_restarted = has_statistics && seen.started_at > note.modified_at;
  const bool has_vanished =
      seen.bytes < note.bytes / 16 && note.bytes - seen.bytes > kVanishedBytes;
  if (doubt == Doubt::kAbsent ||
      (doubt == Doubt::kShrunk && has_restarted && (!seen.has_files || has_vanished))) {
    return ShardPresence::kLost;
  }
  const bool is_back = note.presence == ShardPresence::kGivenUp ||
                       (seen.modified_at > 0 && seen.modified_at <= note.modified_at &&
                        seen.bytes > note.bytes / 4) ||
                       (doubt == Doubt::kJumped && (has_restarted || !has_statistics));
  return seen.bytes > 0 && is_back ? ShardPresence::kWritten : note.presence;
}

model::ShardNote Updated(model::ShardNote note, const Sighting& seen, ShardPresence presence) {
  const bool has_changed = std::exchange(note.presence, presence) != presence;
  if (presence == ShardPresence::kLost) {
    if (has_changed) note.modified_at = std::max(note.modified_at, seen.started_at);
    if (seen.is_complete && (has_changed || IsFarFrom(note.new_bytes, seen.bytes)))
      note.new_bytes = seen.bytes;
  } else if (presence == ShardPresence::kWritten && seen.is_listed &&
             (has_changed || (IsFarFrom(note.bytes, seen.bytes) &&
                              (seen.is_complete || seen.bytes > note.bytes)))) {
    note.bytes = seen.bytes;
    note.modified_at = seen.modified_at;
    note.new_bytes = 0;
  }
  // The files survived that restart. Record it, so that later shrinking is not blamed on it.
  if (presence == ShardPresence::kWritten && seen.bytes > 0 && seen.is_complete &&
      seen.is_listed_after_start) {
    note.modified_at = std::max(note.modified_at, seen.started_at);
  }
  return note;
}

/// The shards that a node holds without owning them. Adoption or a merge can rescue those.
std::set<ShardId> SpareShards(const CensusReport& report) {
  std::set<ShardId> shards;
  for (const DataNodeReport& node : report.nodes) {
    for (const UnownedCopy& copy : node.unowned) {
      if (copy.bytes > 0 && copy.can_be_merged()) shards.insert(copy.shard);
    }
  }
  return shards;
}

// Dropped handoff stays noted until a clean verdict. ForgetVerdicts() removes any older one.
bool KeepsDroppedHandoff(const model::Cluster& cluster, const CensusReport& report,
                         const model::ShardNote& note) {
  if (!note.has_dropped_handoff && !report.dropped_handoff.contains(note.shard)) return false;
  const model::ShardVerdict* verdict = model::ObservationsOf(cluster).verdicts.Find(note.shard);
  return verdict == nullptr || !verdict->is_clean();
}

}  // namespace

LedgerChanges ShardLedger::Review(const model::Cluster& cluster, const CensusReport& report,
                                  Instant now) {
  const auto& notes = model::ObservationsOf(cluster).notes;
  const auto busy = model::BusyShards(model::JobsOf(cluster));
  const std::set<ShardId> spare = SpareShards(report);
  const auto waited = std::exchange(waiting_since_, {});
  LedgerChanges changes;
  const auto review = [&](const model::Shard& shard, const model::ShardNote& note) {
    const Sighting seen = Sight(report, shard);
    if (spare.contains(shard.id) && !seen.is_listed)
      return Updated(note, seen, ShardPresence::kWritten);
    const Doubt doubt = DoubtOf(note, seen);
    const auto known = waited.find(shard.id);
    const Instant since = known == waited.end() ? now : known->second;
    const bool has_statistics = seen.counted_at >= since && seen.started_at > 0;
    // A shard that only shrank waits for the periodic statistics: every flush can cause that.
    const bool asks = doubt != Doubt::kShrunk;
    if (doubt == Doubt::kNone || has_statistics ||
        now - since > (asks ? kAskedStatisticsPatience : kPeriodicStatisticsPatience)) {
      return Updated(note, seen, PresenceOf(note, seen, doubt, has_statistics));
    }
    waiting_since_[shard.id] = since;
    changes.needs_statistics = changes.needs_statistics || (asks && known == waited.end());
    return note;
  };
  ForEachKeptShard(cluster, [&](const auto&, const auto&, const model::Shard& shard) {
    const model::ShardNote* stored = notes.Find(shard.id);
    if (changes.command.notes.size() == kNotesPerEntry ||
        (stored == nullptr && notes.size() >= model::kShardNotesMax)) {
      return;
    }
    const model::ShardNote before = stored != nullptr ? *stored : model::ShardNote{shard.id};
    model::ShardNote note = busy.contains(shard.id) ? before : review(shard, before);
    note.has_dropped_handoff =
        verifies_ && shard.owners.size() > 1 && KeepsDroppedHandoff(cluster, report, note);
    if (note != before) changes.command.notes.push_back(note);
  });
  notes.ForEach([&](ShardId id, const model::ShardNote&) {
    const model::ShardView shard = model::FindShard(cluster, id);
    if ((!shard || !shard.is_live) && changes.command.forgotten.size() < kNotesPerEntry) {
      changes.command.forgotten.push_back(id);
    }
  });
  return changes;
}

}  // namespace almanac::server

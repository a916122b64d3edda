// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/losses/shard_review.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include <optional>
#include "base/planted.h"
#include "datanode/copy_signs.h"
#include "model/jobs/shard_jobs.h"
#include "model/lookups.h"
#include "supervisor/census/shard_notes.h"

namespace almanac::supervisor {
namespace {

using datanode::ShardCounters;
using model::Doubt;
using model::DoubtCause;
using enum model::DoubtCause;

/// With one point for each series, a flushed file is up to this many times larger than the cache.
constexpr std::uint64_t kFlushGrowthMax = 5;
/// The readings of one round are at most this far apart.
constexpr std::chrono::seconds kReadingSpread{2};

/// Whether the node owned this very copy in that version of the metadata.
bool WasOwnedIn(const model::Cluster& then, const model::CopyState& state) {
  const model::ShardView shard = model::FindShard(then, state.shard);
  return shard && shard.owners->Contains(state.node) &&
         StateOfCopy(model::ObservationsOf(then).copies, state.shard, state.node).reset_in ==
             state.reset_in;
}

/// Whether the copy holds only what was written since its node started.
bool HasBegunEmpty(const ShardCounters& counters) {
  const bool may_have_log = PLANTED(WritesInFlightHideLog)
                                ? counters.cache_writes > counters.requests
                                : MayHaveReplayedLog(counters);
  return counters.files == 0 && counters.fields_created > 0 && !may_have_log;
}

/// One owner's copy, with the observations that apply to it.
struct SeenCopy {
  const ReviewedNode& node;
  model::CopyState& state;
  bool is_observed = false;  ///< If false, the pointers are null, and say nothing.
  const ListedCopy* listed = nullptr;
  const ShardCounters* counters = nullptr;

  [[nodiscard]] bool Has(DoubtCause cause) const { return FindDoubt(state, cause) != nullptr; }
  [[nodiscard]] bool had_files() const { return node.earlier_files.flushed.contains(state.shard); }
  [[nodiscard]] bool is_unloaded() const {
    return node.files != nullptr && node.files->unloaded.contains(state.shard);
  }
  [[nodiscard]] bool is_readable() const { return listed != nullptr && !listed->has_error; }
  [[nodiscard]] bool lists_points() const { return is_readable() && listed->has_points(); }
  /// Each value takes 8 bytes or more, so a smaller cache without files shows a delete since the
  /// node's start. It needs `counters`.
  [[nodiscard]] bool shows_delete() const {
    const bool has_only_empty_writes = counters->log_bytes > 0 && !lists_points();
    const std::uint64_t writes = has_only_empty_writes ? 0 : counters->cache_writes;
    return counters->files == 0 && counters->cache_bytes < 8 * std::max(counters->points, writes);
  }
  /// Whether the observations have met the write that creates the copy. A node holds back its
  /// listing and its statistics while it creates one, so they often show that very moment. It needs
  /// `counters` and `listed`.
  [[nodiscard]] bool is_being_created() const {
    return counters->files == 0 && counters->stored == 0 && !MayHaveReplayedLog(*counters) &&
           !HasUnloadedLog(*counters) && listed->modified_at > StartOf(*node.statistics);
  }
  /// Whether it may be in that state, but only the statistics of its new process can tell.
  [[nodiscard]] bool awaits_statistics() const {
    return node.statistics == nullptr &&
           (node.listing->follows_absence || listed->seen_since >= node.listing->asked_at);
  }
  [[nodiscard]] bool was_listed_empty() const {
    const auto& earlier = node.earlier.listing;
    const ListedCopy* own = earlier ? earlier->Find(state.shard) : nullptr;
    return own != nullptr && !own->has_error && !own->has_points();
  }
  [[nodiscard]] Instant read_at() const { return node.report->reading.asked_at; }
  [[nodiscard]] const ShardCounters* earlier_counters() const {
    const Sighting& earlier = node.earlier;
    return earlier.statistics ? earlier.statistics->Find(state.shard) : nullptr;
  }
  /// Whether no earlier reading of this process has shown what the copy began with.
  [[nodiscard]] bool is_start_unjudged() const {
    return node.may_have_restarted || (counters != nullptr && earlier_counters() != nullptr &&
                                       IsReplayUnclear(*earlier_counters()));
  }
};

class ShardRules {
 public:
  ShardRules(const CensusReport& report, const EqualityProofs& proofs)
      : report_(report), proofs_(proofs) {}

  void Add(ReviewedCopy& copy) {
    SeenCopy& seen = copies_.emplace_back(SeenCopy{*copy.node, copy.state});
    const ShardId shard = copy.state.shard;
    const ShardListing* listing = copy.node->listing;
    const bool is_given_up = IsGivenUp(*report_.cluster, shard);
    if (is_given_up) {
      std::erase_if(copy.state.doubts, [](const Doubt& each) { return each.cause != kJoining; });
    }
    // A change of disk has conditions of its own.
    if (is_given_up || IsDisplaced(*report_.cluster, *copy.node->report, shard)) {
      copy.state.held_at = 0;
    } else if (listing != nullptr && WasOwnedIn(*listing->cluster, copy.state)) {
      seen.is_observed = true;
      seen.listed = listing->Find(shard);
      if (copy.node->statistics != nullptr) seen.counters = copy.node->statistics->Find(shard);
    } else if (const auto& old = copy.node->report->listing;
               old && !copy.node->earlier.listing && copy.state.doubts.empty() &&
               WasOwnedIn(*old->cluster, copy.state)) {
      // This server may have seen points as a follower, which the last leader has not recorded.
      NotePoints(seen, old->Find(shard));
    }
  }

  void Run() {
    for (const SeenCopy& copy : copies_) {
      CloseIfEqual(copy);
      if (!copy.is_observed) continue;
      EndRejection(copy);
      if (copy.listed == nullptr) {
        ReviewOmitted(copy);
      } else {
        ReviewReturned(copy);
        if (copy.node.is_newly_read)
          copies_.size() > 1 ? ReviewCounters(copy) : ReviewOnlyCopy(copy);
      }
    }
    const bool was_deleted = std::ranges::any_of(copies_, TestifiesToDelete);
    for (const SeenCopy& copy : copies_) {
      if (was_deleted && !PLANTED(DeleteLooksLikeLoss)) EndRecordOfFiles(copy);
      if (IsLostLogBack(copy)) EndRecordOfFiles(copy);
      if (copy.is_readable() && !copy.lists_points() && !copy.awaits_statistics()) {
        copy.state.held_at = 0;
      }
      NotePoints(copy, copy.listed);
    }
    for (const SeenCopy& copy : copies_) {
      ReviewUnloaded(copy);
      const Doubt* suspicion = FindDoubt(copy.state, kRecreated);
      if (suspicion != nullptr && (IsFoundIncomplete(copy, *suspicion) || HoldsLess(copy))) {
        ChangeCause(copy, *suspicion, kLostPoints);
      }
    }
  }

 private:
  void NotePoints(const SeenCopy& copy, const ListedCopy* listed) const {
    if (copy.state.held_at != 0 || listed == nullptr || !listed->has_points()) return;
    const WallTime now = report_.TimeOn(copy.state.node, report_.taken_at_wall);
    copy.state.held_at = listed->modified_at > 0 ? listed->modified_at : now.unix_nanos;
  }

  void Open(const SeenCopy& copy, DoubtCause cause) const {
    Doubt doubt = NewDoubt(report_, cause);
    if (copy.node.statistics != nullptr) doubt.started = StartOf(*copy.node.statistics);
    if (cause == kUnopened) doubt.bytes = ExpectedBytes(copy);
    if (cause == kUnloaded) doubt.bytes = FileBytesOfOthers(copy);
    OpenDoubt(copy.state, doubt);
  }

  /// A repair that began after the first cause also closes the second.
  static void ChangeCause(const SeenCopy& copy, Doubt doubt, DoubtCause cause) {
    CloseDoubt(copy.state, doubt.cause);
    doubt.cause = cause;
    doubt.opened_in = {};
    OpenDoubt(copy.state, doubt);
  }

  /// The copy's last listed size, or else the smallest one of the other owners; 0 if unknown.
  [[nodiscard]] std::uint64_t ExpectedBytes(const SeenCopy& copy) const {
    const auto& earlier = copy.node.earlier.listing;
    if (const ListedCopy* own = earlier ? earlier->Find(copy.state.shard) : nullptr) {
      if (copies_.size() > 1 || !own->is_hot) return own->bytes;
      // No comparison can clear an only copy that a flush has shrunk, so only its files count.
      const ShardCounters* counters = copy.earlier_counters();
      if (counters == nullptr || counters->file_bytes == 0) return 0;
      // Logged points add to those files whether or not they were flushed since, so a copy of
      // exactly that size has returned without its log.
      const bool has_log =
          counters->cache_bytes > 0 && counters->log_bytes > datanode::kBytesWithoutAPointMax;
      return std::min(own->bytes, counters->file_bytes + (has_log ? 1U : 0U));
    }
    std::uint64_t bytes = 0;
    for (const SeenCopy& other : copies_) {
      if (other.lists_points() && (bytes == 0 || other.listed->bytes < bytes)) {
        bytes = other.listed->bytes;
      }
    }
    return bytes;
  }

  /// Two times are compared only if this leader's clock has given both.
  [[nodiscard]] bool WasComparedAfter(const Doubt& doubt) const {
    if (proofs_.verdict == nullptr) return false;
    if (doubt.opened_in != LogIndex()) return proofs_.verdict->doubts_as_of >= doubt.opened_in;
    return proofs_.is_verdict_new && proofs_.verdict->compared_at > doubt.seen_at;
  }

  [[nodiscard]] bool IsFoundIncomplete(const SeenCopy& copy, const Doubt& doubt) const {
    return WasComparedAfter(doubt) &&
           std::ranges::contains(proofs_.verdict->incomplete, copy.state.node,
                                 &model::IncompleteCopy::node);
  }

  // A shard's only copy cannot be compared. The entry that commits its doubt also records the loss.
  void CloseIfEqual(const SeenCopy& copy) const {
    const bool has_rejection = FindRejection(copy.state) != nullptr;
    std::erase_if(copy.state.doubts, [&](const Doubt& doubt) {
      const bool is_rejection = has_rejection && doubt.cause == kMissedWrites;
      const bool needs_listing =
          doubt.cause == kVanished || doubt.cause == kUnopened || is_rejection;
      if (!IsClosedByEquality(doubt.cause) || (needs_listing && !copy.is_readable())) return false;
      const bool awaits_commit =
          ConcernsEarlierPoints(doubt.cause) && doubt.opened_in == LogIndex();
      if (copies_.size() == 1) return !awaits_commit && !is_rejection;
      return proofs_.repair > doubt.last_job ||
             (WasComparedAfter(doubt) && proofs_.verdict->is_clean());
    });
  }

  /// A rejection says nothing about a later process, so only the missed writes remain of it.
  static void EndRejection(const SeenCopy& copy) {
    const Doubt* rejection = FindRejection(copy.state);
    if (rejection == nullptr || copy.node.statistics == nullptr ||
        StartOf(*copy.node.statistics) == rejection->started) {
      return;
    }
    Doubt missed = *rejection;
    missed.started = 0;
    ChangeCause(copy, missed, kMissedWrites);
  }

  // A copy without a baseline may only await its first handoff.
  void ReviewOmitted(const SeenCopy& copy) const {
    const model::Cluster& then = *copy.node.listing->cluster;
    const ShardId shard = copy.state.shard;
    const bool is_first = !copy.node.earlier.listing;
    // Earlier levels record a copy that failed to open as one that has missed writes.
    const bool is_inherited = is_first && copy.Has(kMissedWrites) && HasHadPoints(then, shard);
    const bool had_files =
        copy.had_files() && HistoryOfFiles(then, copy.state.node, shard).has_had_files;
    const bool had_points = std::exchange(copy.state.held_at, 0) != 0;
    if (is_first && PLANTED(FirstListingProvesNothing)) return;
    if (had_points || ((had_files || is_inherited) && !HasGoneUnlisted(copy.state))) {
      return Open(copy, copy.node.may_have_restarted || is_inherited ? kUnopened : kVanished);
    }
    // The listing can precede the first statistics of its process.
    if (const Doubt* open = FindDoubt(copy.state, kUnopened);
        open != nullptr && open->started == 0 && copy.node.statistics != nullptr) {
      Doubt doubt = *open;
      doubt.started = StartOf(*copy.node.statistics);
      ChangeCause(copy, doubt, kUnopened);
    }
    // A repair that has left the copy unlisted must not close its doubt later.
    const model::ShardJob* repair = model::FindJob(then, proofs_.repair);
    if (repair == nullptr || !model::HasEnded(repair->state)) return;
    for (Doubt& doubt : copy.state.doubts) {
      if (!IsClosedByEquality(doubt.cause) || doubt.last_job >= repair->id) continue;
      doubt.last_job = repair->id;
      doubt.opened_in = {};
    }
  }

  // A node opens a copy only at its start, and may then leave out the file that was damaged.
  static void ReviewReturned(const SeenCopy& copy) {
    const Doubt* doubt = FindDoubt(copy.state, kUnopened);
    if (doubt == nullptr || !copy.is_readable() || copy.node.statistics == nullptr) return;
    const bool is_whole = StartOf(*copy.node.statistics) != doubt->started &&
                          copy.counters != nullptr &&
                          (copy.counters->files > 0 || HasReplayedLog(*copy.counters)) &&
                          copy.listed->bytes >= doubt->bytes;
    // Even a whole copy has rejected the writes in between.
    ChangeCause(copy, *doubt, is_whole ? kRecreated : kLostPoints);
  }

  /// Finds a copy that was created again before any listing could omit it.
  void ReviewCounters(const SeenCopy& copy) const {
    if (copy.Has(kLostPoints) || !copy.is_readable()) return;
    const std::int64_t held_at = copy.state.held_at;
    if (copy.is_start_unjudged()) {
      const bool had_points =
          copy.had_files() || (held_at != 0 && held_at < StartOf(*copy.node.statistics));
      if (had_points &&
          (copy.counters == nullptr || HasBegunEmpty(*copy.counters) || copy.is_being_created())) {
        Open(copy, kRecreated);
        copy.state.held_at = 0;
      }
      if (copy.node.may_have_restarted) return;
    }
    // Only the removal of a copy resets its count of points. A delete does not.
    const ShardCounters* earlier = copy.earlier_counters();
    const bool was_reset = earlier != nullptr && held_at != 0 &&
                           (copy.counters == nullptr || copy.counters->points < earlier->points) &&
                           WasOwnedIn(*copy.node.earlier.read_under, copy.state);
    const bool has_lost_files = copy.had_files() && !copy.is_unloaded() &&
                                copy.counters != nullptr && HasBegunEmpty(*copy.counters) &&
                                HoldsLess(copy);
    if ((was_reset || has_lost_files) && !copy.Has(kVanished)) Open(copy, kVanished);
  }

  /// The same for an only copy. Its doubt makes the shard lost, so weaker signs do not count: a
  /// copy has no counters while it reopens, and the record of its files can be outdated.
  void ReviewOnlyCopy(const SeenCopy& copy) const {
    const std::int64_t held_at = copy.state.held_at;
    const bool is_telling = copy.is_start_unjudged()
                                ? copy.node.earlier_files.started != 0 &&
                                      held_at < StartOf(*copy.node.statistics) &&
                                      (copy.counters == nullptr || !copy.shows_delete())
                                : copy.counters != nullptr;
    if (held_at != 0 && is_telling) ReviewCounters(copy);
  }

  /// Under a running process, only a delete takes the files or all points from a listed copy.
  static bool TestifiesToDelete(const SeenCopy& copy) {
    if (!copy.is_readable() || copy.node.may_have_restarted || CountsAsMissedWrites(copy.state) ||
        copy.node.earlier_files.unloaded.contains(copy.state.shard)) {
      return false;
    }
    if (copy.state.held_at != 0 && !copy.lists_points() && !copy.was_listed_empty()) return true;
    return copy.had_files() && copy.node.is_newly_read && copy.counters != nullptr &&
           copy.counters->files == 0;
  }

  /// Whether a lost copy that had no files is back, so that the recorded files were those of its
  /// replacement. If they were still there, their directory would be newer than the loss.
  [[nodiscard]] bool IsLostLogBack(const SeenCopy& copy) const {
    if (!copy.lists_points() || (copy.counters != nullptr && copy.counters->files > 0) ||
        !copy.had_files()) {
      return false;
    }
    const model::ShardNote* note =
        model::ObservationsOf(*report_.cluster).notes.Find(copy.state.shard);
    return note != nullptr && note->presence == model::ShardPresence::kLost &&
           note->bytes / 2 <= datanode::kBytesWithoutAPointMax &&
           note->new_bytes > datanode::kBytesWithoutAPointMax && copy.listed->modified_at > 0 &&
           copy.listed->modified_at <= note->modified_at;
  }

  static void EndRecordOfFiles(const SeenCopy& copy) {
    const bool shows_files =
        copy.node.is_newly_read && copy.counters != nullptr && copy.counters->files > 0;
    if (copy.node.files == nullptr || shows_files) return;
    copy.node.files->flushed.erase(copy.state.shard);
    copy.node.files->unloaded.erase(copy.state.shard);
  }

  /// What the copy's cache will hold once its handoff has arrived. Nothing if a node's queues have
  /// yet to be read.
  [[nodiscard]] std::optional<std::uint64_t> ExpectedCacheBytes(const SeenCopy& copy) const {
    std::uint64_t bytes = copy.counters->cache_bytes;
    for (const DataNodeReport& sender : report_.nodes) {
      if (sender.state == DataNodeState::kUp && sender.activity_problem.empty() &&
          sender.reading.asked_at < copy.read_at() - kReadingSpread) {
        return std::nullopt;
      }
      if (!sender.reading.value) continue;
      const datanode::QueueList& queues = sender.reading.value->handoff.queues;
      const auto queue = queues.find({copy.state.node, copy.state.shard});
      if (queue != queues.end()) bytes += queue->second.disk_bytes;
    }
    return bytes;
  }

  /// A lower bound. A later reading also counts the writes in between.
  static std::uint64_t CacheBytesBefore(const SeenCopy& copy, Instant time) {
    if (copy.read_at() + copy.node.report->reading.took <= time) return copy.counters->cache_bytes;
    const ShardCounters* earlier = copy.node.is_newly_read ? copy.earlier_counters() : nullptr;
    if (earlier == nullptr || earlier->file_bytes != copy.counters->file_bytes) return 0;
    return std::min(earlier->cache_bytes, copy.counters->cache_bytes);
  }

  /// Whether a copy without files holds less than another one, even if a delete had emptied both.
  /// Everything that was written after such a delete would be in this copy's cache.
  [[nodiscard]] bool HoldsLess(const SeenCopy& copy) const {
    const DataNodeReport& node = *copy.node.report;
    if (copy.counters == nullptr || copy.counters->files > 0 || node.awaits_queues) return false;
    const std::optional<std::uint64_t> expected = ExpectedCacheBytes(copy);
    if (!expected) return false;
    const std::uint64_t cached = *expected;
    // After a delete, an earlier reading or listing of another owner may still show the points.
    const bool has_deleted = copy.shows_delete();
    return std::ranges::any_of(copies_, [&](const SeenCopy& other) {
      // Deleted points stay in their files until a compaction, but leave the index at once.
      if (other.counters == nullptr || other.counters->indexed_series == 0U ||
          other.read_at() < node.presence.returned_at ||
          (has_deleted && other.read_at() < copy.read_at() + node.reading.took) ||
          std::chrono::abs(other.read_at() - copy.read_at()) > kReadingSpread) {
        return false;
      }
      const std::uint64_t surplus =
          cached - std::min(cached, CacheBytesBefore(other, copy.read_at()));
      return other.counters->file_bytes > kFlushGrowthMax * surplus ||
             (cached == 0 && !has_deleted && !other.shows_delete() &&
              other.counters->cache_bytes > 0 && other.lists_points() &&
              other.node.listing->asked_at + kFirstWriteSpread < copy.read_at());
    });
  }

  /// Whether no owner has files, or a larger cache. Late handoff can bring that about.
  [[nodiscard]] bool HoldsAsMuch(const SeenCopy& copy) const {
    return copy.counters != nullptr && copies_.size() > 1 &&
           std::ranges::all_of(copies_, [&](const SeenCopy& other) {
             return other.counters != nullptr && other.counters->files == 0 &&
                    other.counters->cache_bytes <= copy.counters->cache_bytes &&
                    other.read_at() + kReadingSpread >= copy.read_at();
           });
  }

  [[nodiscard]] std::uint64_t FileBytesOfOthers(const SeenCopy& copy) const {
    std::uint64_t bytes = 0;
    for (const SeenCopy& other : copies_) {
      if (&other != &copy && other.counters != nullptr) {
        bytes = std::max(bytes, other.counters->file_bytes);
      }
    }
    return bytes;
  }

  /// The other owners' files may have counted deleted points when they opened the doubt. It ends if
  /// they shrink, under the same processes, to what the writes since a delete can explain. After
  /// any other compaction, the new size is the one that they must fall below.
  void ReviewWitnesses(const SeenCopy& copy, Doubt doubt) const {
    if (copy.counters == nullptr || copies_.size() == 1) return;
    const std::uint64_t cached = ExpectedCacheBytes(copy).value_or(copy.counters->cache_bytes);
    bool is_explained = true;
    for (const SeenCopy& other : copies_) {
      if (&other == &copy) continue;
      if (other.counters == nullptr || other.read_at() > copy.read_at() + kReadingSpread) return;
      if (other.Has(kUnloaded)) continue;
      const WallTime opened = report_.TimeOn(other.state.node, WallTime{doubt.seen_at});
      if (StartOf(*other.node.statistics) > opened.unix_nanos ||
          std::ranges::any_of(other.state.doubts, ConcernsEarlierPoints, &Doubt::cause)) {
        return;
      }
      const std::uint64_t surplus = cached - std::min(cached, other.counters->cache_bytes);
      // The same points can take twice the space in files that were flushed at other times.
      is_explained = is_explained && other.counters->file_bytes <=
                                         2 * copy.counters->file_bytes + kFlushGrowthMax * surplus;
    }
    const std::uint64_t bytes = FileBytesOfOthers(copy);
    if (bytes < doubt.bytes && is_explained) {
      CloseDoubt(copy.state, kUnloaded);
    } else if (bytes < doubt.bytes || (doubt.bytes == 0 && bytes > 0)) {
      doubt.bytes = bytes;
      ChangeCause(copy, doubt, kUnloaded);
    }
  }

  void ReviewUnloaded(const SeenCopy& copy) const {
    if (!copy.is_unloaded() || (copy.Has(kUnloaded) && HoldsAsMuch(copy))) {
      CloseDoubt(copy.state, kUnloaded);
    } else if (const Doubt* doubt = FindDoubt(copy.state, kUnloaded)) {
      ReviewWitnesses(copy, *doubt);
    } else if (copy.counters != nullptr) {
      // An only copy has no witness. If it has started with points, it was hardly emptied.
      const bool has_points = HasReplayedLog(*copy.counters) && copy.counters->cache_bytes > 0;
      if ((copies_.size() == 1 ? has_points : HoldsLess(copy)) || PLANTED(DeleteLooksLikeLoss)) {
        Open(copy, kUnloaded);
      }
    }
  }

  const CensusReport& report_;
  const EqualityProofs& proofs_;
  std::vector<SeenCopy> copies_;
};

}  // namespace

Doubt NewDoubt(const CensusReport& report, DoubtCause cause) {
  return {.cause = cause,
          .seen_at = report.taken_at_wall.unix_nanos,
          .last_job = model::JobsOf(*report.cluster).last_id};
}

void ReviewShard(const CensusReport& report, const EqualityProofs& proofs,
                 std::vector<ReviewedCopy>& copies) {
  ShardRules rules(report, proofs);
  for (ReviewedCopy& copy : copies) rules.Add(copy);
  rules.Run();
}

}  // namespace almanac::supervisor

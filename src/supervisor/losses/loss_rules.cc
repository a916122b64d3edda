// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/losses/loss_rules.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "base/planted.h"
#include "datanode/copy_signs.h"
#include "model/jobs/shard_jobs.h"
#include "model/lookups.h"
#include "supervisor/census/shard_notes.h"
#include "supervisor/losses/copy_review.h"

namespace almanac::supervisor {
namespace {

using datanode::kBytesWithoutAPointMax;
using model::DoubtCause;
using model::ShardPresence;

/// As the time in a lost shard's note, it lets no file pass for a lost one.
constexpr std::int64_t kBeforeAnyFile = 1;
/// As the size in a lost shard's note, it says only that the shard had points.
constexpr std::uint64_t kUnknownLostBytes = kBytesWithoutAPointMax + 1;

/// What is known of one owner's copy.
struct OwnedCopy {
  const DataNodeReport& node;
  model::CopyState committed;
  model::CopyState reviewed;
  const ListedCopy* listed = nullptr;  ///< In the node's last listing, however old that is.
  bool is_displaced = false;
  /// The listing comes from the node's present process, and the leader has identified its disk.
  bool is_current = false;

  [[nodiscard]] bool is_witness() const { return is_current && !is_displaced; }
  [[nodiscard]] bool lists_points() const { return listed != nullptr && listed->has_points(); }
  [[nodiscard]] const datanode::ShardCounters* counters() const {
    return node.reading.value ? node.reading.value->Find(committed.shard) : nullptr;
  }
  /// The start of the present process by its own clock, or 0 if that is unknown.
  [[nodiscard]] std::int64_t started() const {
    return node.reading.value ? StartOf(*node.reading.value) : 0;
  }
};

bool HasHeldPointsIn(const model::Cluster& then, ShardId shard, const model::ShardOwners& owners) {
  return HasHadPoints(then, shard) || std::ranges::any_of(owners.list(), [&](const auto& owner) {
           return HasGoneUnlisted(
               StateOfCopy(model::ObservationsOf(then).copies, shard, owner.node_id));
         });
}

class LossRules {
 public:
  LossRules(const model::Cluster& cluster, const CensusReport& report, const model::Shard& shard,
            model::ShardNote note)
      : cluster_(cluster), note_(std::move(note)) {
    for (const model::ShardOwner& owner : shard.owners) {
      const NodeId id = owner.node_id;
      const DataNodeReport* node = report.Find(id);
      if (node == nullptr) {
        knows_all_owners_ = false;
        continue;
      }
      copies_.push_back(
          {*node, StateOfCopy(model::ObservationsOf(cluster_).copies, shard.id, id),
           StateOfCopy(report, cluster_, shard.id, id),
           node->listing ? node->listing->Find(shard.id) : nullptr,
           model::DisksOf(cluster_).IsDisplaced(shard.id, id),
           node->is_listed() && !node->is_starting && !HasUnrecordedDisk(cluster_, *node)});
    }
  }

  model::ShardNote Run(OtherHolders others) && {
    if (note_.presence == ShardPresence::kLost) {
      ReviewReturn();
    } else if (note_.presence == ShardPresence::kGivenUp) {
      if (LargestSize() > kBytesWithoutAPointMax && !others.has_job) NoteWritten();
    } else if (IsLost(others)) {
      NoteLost(others);
    } else {
      UpdateSize(others);
    }
    return std::move(note_);
  }

 private:
  template <typename Test>
  [[nodiscard]] bool All(Test test) const {
    return knows_all_owners_ && !copies_.empty() && std::ranges::all_of(copies_, test);
  }
  [[nodiscard]] bool had_points() const { return note_.bytes > kBytesWithoutAPointMax; }

  /// Whether the node's last listing shows the copy on its own disk.
  [[nodiscard]] bool IsShown(const OwnedCopy& copy) const {
    return copy.listed != nullptr && !IsDisplaced(cluster_, copy.node, note_.shard) &&
           !copy.node.is_starting;
  }

  [[nodiscard]] std::uint64_t LargestSize() const {
    std::uint64_t bytes = 0;
    for (const OwnedCopy& copy : copies_) {
      if (IsShown(copy)) bytes = std::max(bytes, copy.listed->bytes);
    }
    return bytes;
  }

  /// Whether the owner runs without the shard's points, and no delete explains that.
  [[nodiscard]] bool IsAbsent(const OwnedCopy& copy) const {
    if (!copy.is_witness()) return copy.is_current;
    const NodeId id = copy.node.node.id;
    if (copy.listed != nullptr) {
      // A copy that had only a log is still listed after the loss of that log.
      return had_points() && !copy.lists_points() && !copy.listed->has_error &&
             HasLostLogSince(cluster_, id, note_.shard, note_.modified_at);
    }
    if (HasGoneUnlisted(copy.reviewed)) return true;
    // The copy has no baseline, so the listing must be newer than the shard's first points.
    const model::Cluster& then = *copy.node.listing->cluster;
    const model::ShardView shard = model::FindShard(then, note_.shard);
    return shard && shard.owners->Contains(id) && HasHeldPointsIn(then, note_.shard, *shard.owners);
  }

  /// Whether the review has just opened the doubt that leaves no owner with the earlier points.
  /// Older doubts alone prove nothing, because they stay open after the files have returned.
  [[nodiscard]] bool HasLastCopyGone() const {
    bool is_new = false;
    bool is_certain = false;
    const bool are_all_gone = All([&](const OwnedCopy& copy) {
      bool is_gone = IsAbsent(copy);
      is_certain = is_certain || is_gone;
      for (const model::Doubt& doubt : copy.reviewed.doubts) {
        // A delete before a restart also lets every replica begin empty.
        const bool is_suspicion = doubt.cause == DoubtCause::kRecreated && copies_.size() > 1;
        // A copy that has opened whole keeps the suspicion, with the start of an earlier process.
        const bool has_begun_empty = doubt.started != 0 && doubt.started == copy.started();
        if (!ConcernsEarlierPoints(doubt.cause) || (is_suspicion && !has_begun_empty)) continue;
        is_gone = true;
        is_certain = is_certain || !is_suspicion;
        is_new = is_new || !std::ranges::contains(copy.committed.doubts, doubt.seen_at,
                                                  &model::Doubt::seen_at);
      }
      return is_gone && copy.node.listing != nullptr;
    });
    return are_all_gone && is_new && is_certain;
  }

  [[nodiscard]] static bool HasMerged(const model::ShardTask& task) {
    return task.missing_values > 0 || task.step == model::TaskStep::kRetire ||
           task.step == model::TaskStep::kDelete || task.result == model::TaskResult::kDone;
  }

  /// Whether a job has merged another owner's points into this copy, and removed that owner, since
  /// this one was listed. Only the next listing can then show a loss.
  [[nodiscard]] bool MayHaveInherited(const OwnedCopy& copy) const {
    if (!copy.node.listing) return false;
    const model::Cluster& then = *copy.node.listing->cluster;
    const model::ShardView listed = model::FindShard(then, note_.shard);
    const model::ShardView shard = model::FindShard(cluster_, note_.shard);
    const auto has_left = [&](NodeId node) {
      return listed.owners->Contains(node) && !shard.owners->Contains(node);
    };
    if (!listed ||
        std::ranges::none_of(listed.owners->list(), has_left, &model::ShardOwner::node_id)) {
      return false;
    }
    bool has_inherited = false;
    for (const auto& job : model::JobsOf(cluster_).jobs) {
      const model::ShardJob* earlier = model::FindJob(then, job->id);
      if (earlier != nullptr && model::HasEnded(earlier->state)) continue;
      job->tasks.ForEach([&](const auto& task) {
        has_inherited = has_inherited ||
                        (task->shard == note_.shard && has_left(task->source) && HasMerged(*task));
      });
    }
    return has_inherited;
  }

  [[nodiscard]] bool IsLost(OtherHolders others) const {
    if (All(&OwnedCopy::is_displaced)) return had_points() && !others.has_job;
    if (PLANTED(StrayHidesLoss) && others.may_have_stray) return false;
    const bool is_gone =
        HasLastCopyGone() ||
        (!others.has_job && All([this](const OwnedCopy& copy) { return IsAbsent(copy); }));
    return is_gone && All([this](const OwnedCopy& copy) { return !MayHaveInherited(copy); });
  }

  void NoteWritten() {
    note_.presence = ShardPresence::kWritten;
    note_.bytes = LargestSize();
    note_.new_bytes = 0;
    note_.modified_at = 0;
    for (const OwnedCopy& copy : copies_) {
      if (IsShown(copy)) note_.modified_at = std::max(note_.modified_at, copy.listed->modified_at);
    }
  }

  /// Follows the size within a factor of two, so that a growing shard needs few log entries.
  void UpdateSize(OtherHolders others) {
    const std::uint64_t bytes = LargestSize();
    const bool has_points = bytes > kBytesWithoutAPointMax;
    // During a job, the owners do not show whether the shard has points.
    if (others.has_job && !(had_points() && has_points)) return;
    const auto is_present = [this](const OwnedCopy& copy) {
      return IsShown(copy) && !IsAbsent(copy);
    };
    const auto has_time = [this](const OwnedCopy& copy) {
      return IsShown(copy) && copy.listed->modified_at > 0;
    };
    const auto is_measured = [this](const OwnedCopy& copy) {
      return IsAbsent(copy) ||
             (copy.is_current && copy.listed != nullptr && !copy.listed->has_error);
    };
    if (std::ranges::none_of(copies_, is_present)) return;
    if (bytes / 2 > note_.bytes || (!had_points() && bytes > note_.bytes) ||
        (bytes < note_.bytes / 2 && All(is_measured)) ||
        (note_.modified_at == 0 && std::ranges::any_of(copies_, has_time))) {
      NoteWritten();
    }
  }

  /// A log's size proves nothing, because a flush that no listing has seen may have replaced it.
  [[nodiscard]] std::uint64_t LeastSizeOfLostFiles() const {
    for (const model::Doubt& doubt : copies_.front().reviewed.doubts) {
      if (copies_.size() == 1 && ConcernsEarlierPoints(doubt.cause) && doubt.bytes > 0) {
        return doubt.bytes;
      }
    }
    const bool had_files = std::ranges::any_of(copies_, [this](const OwnedCopy& copy) {
      return HistoryOfFiles(cluster_, copy.node.node.id, note_.shard).has_had_files;
    });
    return had_files ? note_.bytes / 2 : 0;
  }

  /// A time by the owner's clock before which it has stored nothing of the shard that could look
  /// that old later; 0 if none is known.
  [[nodiscard]] static std::int64_t EmptyUntil(const OwnedCopy& copy) {
    if (!copy.is_current) return 0;
    std::int64_t time = copy.started();
    if (copy.lists_points()) {
      const datanode::ShardCounters* counters = copy.counters();
      const bool has_files = counters != nullptr && counters->files > 0;
      return !has_files && copy.listed->modified_at > time ? time : 0;
    }
    for (const ListedCopy& marker : copy.node.listing->markers) {
      time = std::max(time, marker.modified_at);
    }
    return time;
  }

  /// Raises the note's time to the start of the last process that has lost a copy, or to a later
  /// time at which no owner had one again.
  void AdvanceTime() {
    std::optional<std::int64_t> empty_until;
    for (const OwnedCopy& copy : copies_) {
      for (const model::CopyState* state : {&copy.committed, &copy.reviewed}) {
        for (const model::Doubt& doubt : state->doubts) {
          if (!ConcernsEarlierPoints(doubt.cause)) continue;
          note_.modified_at = std::max(note_.modified_at, doubt.started);
        }
      }
      const std::int64_t own = EmptyUntil(copy);
      if (!copy.is_displaced) empty_until = std::min(empty_until.value_or(own), own);
    }
    note_.modified_at = std::max(note_.modified_at, empty_until.value_or(0));
  }

  /// Keeps a copy that lacks the lost points from passing for them later. If it looks older than
  /// the loss, as it can with a wrong clock, no age proves anything any more.
  void RuleOut(const ListedCopy& listed, bool may_have_older_files) {
    if (may_have_older_files || listed.modified_at <= note_.modified_at) {
      note_.modified_at = kBeforeAnyFile;
    }
    if (listed.bytes / 2 > note_.new_bytes || note_.new_bytes <= kBytesWithoutAPointMax) {
      note_.new_bytes = listed.bytes;
    }
  }

  void NoteLost(OtherHolders others) {
    note_.presence = ShardPresence::kLost;
    if (All(&OwnedCopy::is_displaced)) {
      note_.modified_at = 0;
      return;
    }
    // The note may have followed a new copy before the statistics revealed the loss.
    if (std::ranges::any_of(copies_, &OwnedCopy::lists_points)) {
      note_.bytes = 0;
      note_.modified_at = 0;
    }
    // Any stray is older than the loss, so only its size can show that it has the lost points.
    note_.bytes = std::max(
        {2 * LeastSizeOfLostFiles(), others.may_have_stray ? note_.bytes : 0, kUnknownLostBytes});
    note_.modified_at = std::max(note_.modified_at, kBeforeAnyFile);
    note_.new_bytes = 0;
    AdvanceTime();
    for (const OwnedCopy& copy : copies_) {
      // A repair can precede this entry. ReviewReturn() judges that copy by its statistics.
      if (FindRejection(copy.reviewed) != nullptr || WasRepaired(copy)) continue;
      // A replica may have lost its points long before the last one did.
      if (copies_.size() > 1 && copy.lists_points() &&
          FindDoubt(copy.reviewed, DoubtCause::kUnopened) == nullptr) {
        RuleOut(*copy.listed, copy.counters() == nullptr || copy.counters()->files > 0);
      }
    }
    ReviewReturn();
  }

  [[nodiscard]] bool IsOlderThanLoss(const OwnedCopy& copy) const {
    const std::int64_t time = copy.listed->modified_at;
    const model::Doubt* rejection = FindRejection(copy.reviewed);
    const std::int64_t started =
        copy.started() == 0 && rejection != nullptr ? rejection->started : copy.started();
    return time > 0 && time <= note_.modified_at && (started == 0 || time < started);
  }

  /// A process that fails to open a copy rejects all its writes. So whatever the next process has
  /// loaded from its disk is older than the loss, even if writes have reached it since.
  [[nodiscard]] bool WasRepaired(const OwnedCopy& copy) const {
    if (FindRejection(copy.committed) == nullptr || note_.new_bytes > kBytesWithoutAPointMax) {
      return false;
    }
    const datanode::ShardCounters* counters = copy.counters();
    return counters != nullptr && !WasReopened(*counters) &&
           (HasReplayedLog(*counters) || (counters->files > 0 && counters->fields_created == 0));
  }

  [[nodiscard]] bool HasReturned(const OwnedCopy& copy) const {
    if (!copy.is_witness() || !copy.lists_points()) return false;
    if (PLANTED(GrowthEndsLoss) && copy.started() > note_.modified_at &&
        copy.listed->bytes > 2 * note_.new_bytes + note_.bytes / 2) {
      return true;
    }
    // A node sets a damaged file aside, and opens the rest of the copy at its next start.
    return copy.listed->bytes >= note_.bytes / 2 && (IsOlderThanLoss(copy) || WasRepaired(copy));
  }

  void ReviewReturn() {
    if (All(&OwnedCopy::is_displaced)) note_.modified_at = 0;
    if (note_.modified_at == 0) return;
    // The loss may have been recorded before the owners' starts were known.
    if (note_.new_bytes <= kBytesWithoutAPointMax && All(&OwnedCopy::is_current)) AdvanceTime();
    if (std::ranges::any_of(copies_, [this](const OwnedCopy& copy) { return HasReturned(copy); })) {
      return NoteWritten();
    }
    for (const OwnedCopy& copy : copies_) {
      if (!copy.is_current || !copy.lists_points()) continue;
      const bool awaits_statistics =
          FindRejection(copy.reviewed) != nullptr ||
          (copy.started() == 0 &&
           copy.node.listing->asked_at < copy.listed->seen_since + datanode::kStatisticsPatience);
      if (!awaits_statistics && (copy.is_displaced || !IsOlderThanLoss(copy))) {
        const model::NodeDisk* disk = model::DisksOf(cluster_).Find(copy.node.node.id);
        RuleOut(*copy.listed, copy.is_displaced && disk->may_hold_deleted_points());
      }
    }
  }

  const model::Cluster& cluster_;
  model::ShardNote note_;
  std::vector<OwnedCopy> copies_;
  bool knows_all_owners_ = true;
};

}  // namespace

model::ShardNote ReviewLoss(const model::Cluster& cluster, const CensusReport& report,
                            const model::Shard& shard, model::ShardNote note, OtherHolders others) {
  return LossRules(cluster, report, shard, std::move(note)).Run(others);
}

bool MayHoldLostFiles(const CensusReport& report, const DataNodeReport& node,
                      const model::ShardNote& note) {
  if (note.presence != ShardPresence::kLost || note.modified_at <= kBeforeAnyFile ||
      note.new_bytes <= kBytesWithoutAPointMax || !node.is_listed() || node.is_starting ||
      !node.reading.value || IsDisplaced(*report.cluster, node, note.shard) ||
      HasStartedWithoutFiles(report, note.shard, node.node.id)) {
    return false;
  }
  const model::ShardView shard = model::FindShard(*report.cluster, note.shard);
  const ListedCopy* listed = node.listing->Find(note.shard);
  const datanode::ShardCounters* counters = node.reading.value->Find(note.shard);
  return shard && shard.owners->Contains(node.node.id) && listed != nullptr &&
         listed->has_points() && listed->modified_at > note.modified_at && counters != nullptr &&
         counters->files > 0;
}

model::ShardNote NoteOfOlderFile(model::ShardNote note, const ListedCopy& copy) {
  if (copy.bytes < note.bytes / 2) {
    // Other files are missing, and later writes must not make up for their size.
    note.modified_at = kBeforeAnyFile;
    return note;
  }
  note.presence = ShardPresence::kWritten;
  note.bytes = copy.bytes;
  note.modified_at = copy.modified_at;
  note.new_bytes = 0;
  return note;
}

model::ShardNote NoteOfAdoption(model::ShardNote note, const ListedCopy& stray) {
  const bool is_older = note.new_bytes <= kBytesWithoutAPointMax ||
                        (stray.modified_at > 0 && stray.modified_at <= note.modified_at);
  if (is_older && stray.has_points() && note.bytes > kUnknownLostBytes) {
    note = NoteOfOlderFile(std::move(note), stray);
  }
  if (note.presence == ShardPresence::kLost) {
    // As an owner's copy, the stray would otherwise pass for the lost files by its age.
    note.modified_at = kBeforeAnyFile;
    note.new_bytes = std::max({note.new_bytes, stray.bytes, kUnknownLostBytes});
  }
  return note;
}

}  // namespace almanac::supervisor

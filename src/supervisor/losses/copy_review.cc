// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/losses/copy_review.h"

#include <algorithm>
#include <optional>

#include "model/jobs/shard_jobs.h"
#include "supervisor/census/job_history.h"
#include "supervisor/losses/shard_review.h"

namespace almanac::supervisor {
namespace {

using model::DoubtCause;

/// Whether a mark that was released before the feature level kDoubts names the copy.
bool HasReleasedMark(const model::Cluster& cluster, const model::CopyState& copy,
                     DoubtCause cause) {
  const model::ShardNote* note = model::ObservationsOf(cluster).notes.Find(copy.shard);
  if (note == nullptr) return false;
  return cause == DoubtCause::kDroppedHandoff ? note->has_dropped_handoff
                                              : std::ranges::count(note->missed_by, copy.node) > 0;
}

class ClusterReview {
 public:
  ClusterReview(const CopyReview& last, const CensusReport& report)
      : last_(last),
        report_(report),
        cluster_(*report.cluster),
        is_same_term_(last.cluster != nullptr),
        next_{.cluster = report.cluster} {}

  CopyReview Run() && {
    for (const DataNodeReport& node : report_.nodes) AddNode(node);
    for (const MissedWrite& write : report_.missed_writes) missed_.emplace(write.shard, write);
    ForEachKeptShard(cluster_,
                     [this](const auto&, const auto&, const model::Shard& shard) { Visit(shard); });
    return std::move(next_);
  }

 private:
  void AddNode(const DataNodeReport& node) {
    const NodeId id = node.node.id;
    ReviewedNode& out = nodes_[id] = {&node};
    if (is_same_term_ && last_.sightings.contains(id)) out.earlier = last_.sightings.at(id);
    Sighting& sighting = next_.sightings[id] = out.earlier;
    const model::NodeDisk* disk = model::DisksOf(cluster_).Find(id);
    if (disk != nullptr) {
      const bool is_kept =
          is_same_term_ && last_.files.contains(id) && last_.files.at(id).IsCurrent(cluster_, id);
      out.earlier_files = is_kept ? last_.files.at(id) : FileRecord::Of(*disk);
      out.files = &(next_.files[id] = out.earlier_files);
      if (!is_kept) out.earlier.statistics = sighting.statistics = nullptr;
    }
    // A listing from before the election can be older than what another leader has recorded.
    if (!node.is_listed() || node.is_starting || node.listing->asked_at < report_.leads_since ||
        node.listing->disk.shown != node.listing->disk.recorded) {
      return;
    }
    sighting.listing = node.listing;
    out.listing = node.listing.get();
    out.statistics = node.reading.value.get();
    out.may_have_restarted =
        !out.earlier.listing ||
        node.presence.AbsenceSince(out.earlier.listing->asked_at) >= Certainty::kSuspected;
    if (out.statistics == nullptr) return;
    const std::int64_t started =
        out.earlier.statistics ? StartOf(*out.earlier.statistics) : out.earlier_files.started;
    out.may_have_restarted = started != StartOf(*out.statistics);
    out.is_newly_read = node.reading.value != out.earlier.statistics;
    if (!out.is_newly_read) return;
    sighting = {node.listing, node.reading.value, report_.cluster};
    if (out.files != nullptr) out.files->Update(*out.statistics);
  }

  [[nodiscard]] model::CopyState WithOwnChanges(const model::CopyState& committed) const {
    const auto found = last_.changes.find({committed.shard, committed.node});
    if (found == last_.changes.end()) return committed;
    model::CopyChange change = found->second;
    if (is_same_term_) {
      // A rejection that was committed since the last review replaces that review's missed writes.
      const model::Doubt* rejection = FindRejection(committed);
      const model::CopyState known = StateOfCopy(model::ObservationsOf(*last_.cluster).copies,
                                                 committed.shard, committed.node);
      if (rejection != nullptr && FindRejection(known) == nullptr) {
        std::erase_if(change.opened, [](const model::Doubt& doubt) {
          return doubt.cause == DoubtCause::kMissedWrites;
        });
      }
      return Amended(committed, change, LogIndex());
    }
    // Another leader may have changed the copy since, so an old finding is only a suspicion now.
    change.closed.clear();
    change.held_at.reset();
    for (model::Doubt& doubt : change.opened) {
      if (doubt.cause >= DoubtCause::kUnopened && IsClosedByEquality(doubt.cause) &&
          !HasReleasedMark(cluster_, committed, doubt.cause)) {
        doubt.cause = DoubtCause::kRecreated;
      }
    }
    std::erase_if(change.opened, [&](const model::Doubt& doubt) {
      return FindDoubt(committed, doubt.cause) != nullptr || !IsClosedByEquality(doubt.cause);
    });
    return Amended(committed, change, LogIndex());
  }

  // A released mark does not say when it was set, nor for which owner handoff was dropped.
  void AdoptReleasedMarks(std::vector<ReviewedCopy>& copies) const {
    const bool knows_target =
        is_same_term_ && std::ranges::any_of(copies, [](const auto& copy) {
          return FindDoubt(copy.state, DoubtCause::kDroppedHandoff) != nullptr;
        });
    for (ReviewedCopy& copy : copies) {
      const auto adopt = [&](DoubtCause cause) {
        if (HasReleasedMark(cluster_, copy.state, cause) &&
            !(is_same_term_ && HasReleasedMark(*last_.cluster, copy.state, cause))) {
          OpenDoubt(copy.state, NewDoubt(report_, cause));
        }
      };
      if (!knows_target) adopt(DoubtCause::kDroppedHandoff);
      if (!is_same_term_ || !CountsAsMissedWrites(copy.state)) adopt(DoubtCause::kMissedWrites);
    }
  }

  // The files of one owner end a loss. Its copy then lacks the later points, and the others lack
  // the earlier ones, although a repair during the loss may have closed all their doubts.
  void SuspectAfterLoss(ShardId shard, std::vector<ReviewedCopy>& copies) const {
    if (!is_same_term_ || copies.size() < 2) return;
    const model::ShardNote* before = model::ObservationsOf(*last_.cluster).notes.Find(shard);
    if (before == nullptr || before->presence != model::ShardPresence::kLost ||
        before->new_bytes <= datanode::kBytesWithoutAPointMax) {
      return;
    }
    const model::ShardNote* now = model::ObservationsOf(cluster_).notes.Find(shard);
    if (now == nullptr || now->presence != model::ShardPresence::kWritten) return;
    for (ReviewedCopy& copy : copies) {
      if (FindRejection(copy.state) != nullptr) continue;
      OpenDoubt(copy.state, NewDoubt(report_, DoubtCause::kMissedWrites));
    }
  }

  [[nodiscard]] EqualityProofs ProofsOf(ShardId shard) {
    if (!repairs_) repairs_ = LastRepairs(cluster_);
    EqualityProofs proofs{.verdict = model::ObservationsOf(cluster_).verdicts.Find(shard)};
    if (const auto job = repairs_->find(shard); job != repairs_->end()) {
      proofs.repair = job->second->id;
    }
    if (is_same_term_ && proofs.verdict != nullptr) {
      const auto* earlier = model::ObservationsOf(*last_.cluster).verdicts.Find(shard);
      proofs.is_verdict_new = earlier == nullptr || *earlier != *proofs.verdict;
    }
    return proofs;
  }

  void Visit(const model::Shard& shard) {
    const model::CopyStates& record = model::ObservationsOf(cluster_).copies;
    std::vector<ReviewedCopy> copies;
    for (const model::ShardOwner& owner : shard.owners) {
      const auto node = nodes_.find(owner.node_id);
      // SetData can name an owner twice.
      if (node == nodes_.end() || std::ranges::contains(copies, &node->second, &ReviewedCopy::node))
        continue;
      copies.push_back({&node->second, WithOwnChanges(StateOfCopy(record, shard.id, node->first))});
    }
    AdoptReleasedMarks(copies);
    SuspectAfterLoss(shard.id, copies);
    bool has_doubt = false;
    for (ReviewedCopy& copy : copies) {
      for (auto [each, end] = missed_.equal_range(shard.id); each != end; ++each) {
        const MissedWrite& write = each->second;
        const model::Doubt* open = FindDoubt(copy.state, write.cause);
        if (write.node != copy.state.node || (open != nullptr && !write.is_new)) continue;
        model::Doubt doubt = NewDoubt(report_, write.cause);
        if (open != nullptr) doubt.started = open->started;
        OpenDoubt(copy.state, doubt);
      }
      has_doubt = has_doubt || !copy.state.doubts.empty();
    }
    ReviewShard(report_, has_doubt ? ProofsOf(shard.id) : EqualityProofs(), copies);
    for (const ReviewedCopy& copy : copies) {
      if (auto change = ChangeBetween(StateOfCopy(record, shard.id, copy.state.node), copy.state)) {
        next_.changes[{shard.id, copy.state.node}] = *std::move(change);
      }
      if (!copy.state.doubts.empty()) next_.doubted.push_back(copy.state);
    }
  }

  const CopyReview& last_;
  const CensusReport& report_;
  const model::Cluster& cluster_;
  const bool is_same_term_;
  CopyReview next_;
  std::map<NodeId, ReviewedNode> nodes_;
  std::multimap<ShardId, MissedWrite> missed_;
  /// Computed on first use, because it needs a pass over the tasks of all jobs.
  std::optional<std::map<ShardId, const model::ShardJob*>> repairs_;
};

}  // namespace

CopyReview ReviewCopies(const CopyReview& last, const CensusReport& report) {
  return ClusterReview(last, report).Run();
}

model::CopyState StateOfCopy(const CensusReport& report, const model::Cluster& cluster,
                             ShardId shard, NodeId node) {
  model::CopyState state = model::StateOfCopy(model::ObservationsOf(cluster).copies, shard, node);
  if (!report.review) {
    for (const DoubtCause cause : {DoubtCause::kMissedWrites, DoubtCause::kDroppedHandoff}) {
      if (HasReleasedMark(cluster, state, cause)) OpenDoubt(state, {cause});
    }
    return state;
  }
  const auto change = report.review->changes.find({shard, node});
  if (change == report.review->changes.end()) return state;
  return Amended(std::move(state), change->second, LogIndex());
}

bool HasStartedWithoutFiles(const CensusReport& report, ShardId shard, NodeId node) {
  return report.review && report.review->files.contains(node)
             ? report.review->files.at(node).unloaded.contains(shard)
             : HistoryOfFiles(*report.cluster, node, shard).is_unloaded;
}

bool HasGoneUnlisted(const model::CopyState& state) {
  return FindDoubt(state, DoubtCause::kVanished) != nullptr ||
         FindDoubt(state, DoubtCause::kUnopened) != nullptr;
}

bool ConcernsEarlierPoints(DoubtCause cause) {
  return cause >= DoubtCause::kVanished && cause != DoubtCause::kUnloaded;
}

const model::Doubt* FindRejection(const model::CopyState& state) {
  const model::Doubt* doubt = FindDoubt(state, DoubtCause::kMissedWrites);
  return doubt != nullptr && doubt->started != 0 ? doubt : nullptr;
}

model::Doubt NewRejection(const CensusReport& report, std::int64_t started) {
  model::Doubt doubt = NewDoubt(report, DoubtCause::kMissedWrites);
  doubt.started = started;
  return doubt;
}

bool AwaitsComparison(const model::CopyState& state) {
  return std::ranges::any_of(state.doubts, IsClosedByEquality, &model::Doubt::cause);
}

bool CountsAsMissedWrites(const model::CopyState& state) {
  return std::ranges::any_of(state.doubts, [](const model::Doubt& doubt) {
    return IsClosedByEquality(doubt.cause) && doubt.cause != DoubtCause::kDroppedHandoff;
  });
}

}  // namespace almanac::supervisor

// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Compares the leader's listings and statistics with the record of copies (model/conditions/
// doubts.h). The result holds the changes that are not committed yet, so the leader acts on a doubt
// at once. The ledger commits them.
//
// Without statistics, only the listings are compared. The review then misses a copy that is created
// again between two listings, a copy that opens without its files, and all failed writes.
//
// Layer: supervisor/losses. Pure. It visits every shard group.
#pragma once

#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "supervisor/census/census_report.h"
#include "supervisor/losses/file_notes.h"

namespace almanac::supervisor {

/// The observations of one node that a review has used, in the present term.
struct Sighting {
  std::shared_ptr<const ShardListing> listing{};
  std::shared_ptr<const datanode::NodeStatistics> statistics{};
  std::shared_ptr<const model::Cluster> read_under{};  ///< The metadata when `statistics` came.
};

struct CopyReview {
  std::map<std::pair<ShardId, NodeId>, model::CopyChange> changes{};
  std::map<NodeId, FileRecord> files{};
  std::vector<model::CopyState> doubted{};  ///< The copies with a doubt, committed or not.
  // The next review needs these.
  std::shared_ptr<const model::Cluster> cluster{};
  std::map<NodeId, Sighting> sightings{};
};

/// `last` is the previous result of the present term. For a term's first review, it has only the
/// `changes` that an earlier term has left.
[[nodiscard]] CopyReview ReviewCopies(const CopyReview& last, const CensusReport& report);

/// The state of a copy in `cluster`, which is at least as new as the report, together with the
/// report's uncommitted changes.
[[nodiscard]] model::CopyState StateOfCopy(const CensusReport& report,
                                           const model::Cluster& cluster, ShardId shard,
                                           NodeId node);

/// Whether the copy had files, and shows none since its node's start. A delete may explain that,
/// unless DoubtCause::kUnloaded is open.
[[nodiscard]] bool HasStartedWithoutFiles(const CensusReport& report, ShardId shard, NodeId node);

/// Whether the copy had points, and its node has stopped listing it at some time since.
[[nodiscard]] bool HasGoneUnlisted(const model::CopyState& state);
/// Whether the cause is about the copy's earlier points as a whole, and not about single writes.
[[nodiscard]] bool ConcernsEarlierPoints(model::DoubtCause cause);
/// A rejection is a DoubtCause::kMissedWrites that names a process: that process has refused a
/// write because the copy failed to open. Returns null if the copy has none.
[[nodiscard]] const model::Doubt* FindRejection(const model::CopyState& state);
[[nodiscard]] model::Doubt NewRejection(const CensusReport& report, std::int64_t started);
/// Whether equal replicas would close one of the copy's doubts.
[[nodiscard]] bool AwaitsComparison(const model::CopyState& state);
/// Whether the copy has a doubt that earlier feature levels have stored in ShardNote::missed_by.
[[nodiscard]] bool CountsAsMissedWrites(const model::CopyState& state);

}  // namespace almanac::supervisor

// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Which copies should not be read, so that the gateways let another owner answer.
//
// Layer: supervisor/gateways. Pure.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "supervisor/fitness/judge.h"
#include "wire/gateway_protocol.h"

namespace almanac::supervisor {

struct ReadVerdict {
  std::vector<ShardId> covered{};  ///< The node's shards that have another owner fit for reads.
  std::vector<ShardId> behind{};   ///< Those of them for which its own copy is unfit.
  /// The covered shards that the node does not own, or whose other fit owners are all leaving.
  std::vector<ShardId> changing{};
  std::uint64_t id = 0;                ///< A hash of all lists.
  wire::DownMembers down{};            ///< The desk adds these, which are the same for all nodes.
  std::vector<std::string> dropped{};  ///< The databases of which it still has dropped shards.
  bool has_recorded_deletes = false;   ///< These two are receipts for the request's reports.
  std::vector<ShardId> recorded_damage{};
  std::shared_ptr<const wire::QueryRoutes> routes{};  ///< Null unless the gateway takes clients.
};

/// Copies whose reads are refused although their nodes are no owners.
using UnownedCopies = std::map<ShardId, std::set<NodeId>>;

/// The owners of each shard that an unfinished task will disown.
using LeavingOwners = std::map<ShardId, std::set<NodeId>>;
[[nodiscard]] LeavingOwners FindLeavingOwners(const model::Cluster& cluster);

/// Covers the delay of another node's metadata, and a query that has already chosen its owners.
inline constexpr std::chrono::seconds kRefusalAfterDisowning{10};

/// Other nodes and the gateway learn of a change of owners at different times. So a copy that a job
/// is filling is refused before it joins, and an unfit one stays refused after it is disowned.
///
/// Thread-compatible.
class UnownedWatch {
 public:
  /// `previous` was judged with the last result.
  [[nodiscard]] UnownedCopies Update(const model::Cluster& cluster,
                                     const std::map<NodeId, ReadVerdict>& previous, Instant now);

 private:
  std::map<std::pair<ShardId, NodeId>, Instant> disowned_at_;
};

/// What the leader knows beside the census.
struct ReadFacts {
  std::set<NodeId> restarted{};  ///< They count as starting.
  /// They may have missed writes, and are read only as a last resort.
  std::set<NodeId> unchecked{};
  /// They count as fit on an earlier leader's word, while this one has yet to check them.
  std::set<NodeId> inherited{};
  UnownedCopies unowned{};
  LeavingOwners leaving{};

  friend bool operator==(const ReadFacts&, const ReadFacts&) = default;
};

struct JudgedReads {
  std::map<NodeId, ReadVerdict> verdicts{};  ///< Of the nodes that are behind in a shard.
  /// The positions are those of the census's nodes.
  std::map<std::string, wire::DatabaseRoute, std::less<>> databases{};
};

/// `previous` has the last verdicts. Visits every shard group.
[[nodiscard]] JudgedReads JudgeReads(const fitness::Judge& judge, const ReadFacts& facts,
                                     const std::map<NodeId, ReadVerdict>& previous);

}  // namespace almanac::supervisor

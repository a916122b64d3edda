// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Handoff keeps no order among its senders, so a returned node can end with the older of two values
// for a point. This gives it the value of the owners that stayed
// (docs/internals/gaps.md#the-order-of-handoff).
//
// Layer: supervisor/gaps/fills. Blocking: for worker threads.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "supervisor/fitness/judge.h"
#include "supervisor/gaps/fills/fill.h"
#include "wire/deliveries.h"

namespace almanac::supervisor::gaps {

/// A copy that has received handoff, until its values of those times have been checked.
struct LateCopy {
  NodeId node{};
  wire::DeliveredShard delivered{};
  UnixNanos settled_at = 0;    ///< As in model::NodeTimes. Another absence ends the check.
  UnixNanos outage_began = 0;  ///< No delivery and no debt of the node is older.
  Instant found_at{};
  /// These two are confined to the shard's fills. The hashes are of each other owner's values that
  /// the copy had differently.
  std::optional<Instant> sampled_at{};
  std::map<NodeId, std::set<std::uint64_t>> conflicts{};
};

/// Each term of leadership has its own. Thread-safe.
class HandoffOrder {
 public:
  /// Asks the gateways of the nodes that have just caught up, and returns the copies for which
  /// Check() has work. Call it about once a second, from one thread at a time.
  [[nodiscard]] std::vector<std::shared_ptr<LateCopy>> FindDue(const GapEnvironment& env,
                                                               store::LeaderTerm& term,
                                                               const fitness::Judge& judge);
  /// It runs fills of the copy's shard.
  [[nodiscard]] FillEnd Check(const GapEnvironment& env, store::LeaderTerm& term, LateCopy& copy);

 private:
  using Queue = std::pair<NodeId, ShardId>;  ///< The target, and the shard.
  struct Sender {
    std::shared_ptr<const datanode::NodeStatistics> statistics{};
    UnixNanos asked_for = 0;  ///< The `settled_at` after which its gateway was last asked.
  };

  void NoteQueues(const DataNodeReport& sender);
  /// The owners that may win. It is empty if one that has stayed may have an old value too.
  [[nodiscard]] std::vector<NodeId> FindWinners(const CensusReport& report,
                                                const model::Cluster& cluster,
                                                const LateCopy& copy) const;
  [[nodiscard]] FillEnd Settle(const GapEnvironment& env, store::LeaderTerm& term, LateCopy& copy);
  FillEnd End(const GapEnvironment& env, store::LeaderTerm& term, const LateCopy& copy,
              bool has_conflict);

  std::map<NodeId, Sender> senders_;   ///< Confined to FindDue().
  mutable std::mutex mutex_;           ///< Guards the rest.
  std::map<NodeId, Instant> read_at_;  ///< When the statistics that are noted were asked for.
  std::map<Queue, UnixNanos> queued_until_;
  std::map<Queue, std::shared_ptr<LateCopy>> copies_;
};

}  // namespace almanac::supervisor::gaps

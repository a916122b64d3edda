// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the rule for continuous queries (querier_rule.h) knows of the data nodes.
//
// Layer: server/leases. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "base/clock.h"
#include "base/strong_id.h"
#include "model/queries/query_reach.h"
#include "supervisor/fitness/judge.h"

namespace almanac::server {

enum class QuerierState : std::uint8_t {
  kSound,
  kUnfit,  ///< It runs, but gets no clients, for example because its writes fail.
  kHung,
  kReturning,  ///< It is starting or catching up, so it may lack points that the queries read.
  kDown,       ///< Or removed from the cluster.
};

struct QuerierNode {
  QuerierState state = QuerierState::kSound;
  bool is_in_maintenance = false;
  supervisor::Presence presence{};
  bool is_draining = false;
  /// It is a former holder, and would now recompute results from a copy that lacks points.
  bool lacks_sources = false;
  Duration clock_offset{};  ///< Its clock minus this server's, as far as is known.
  /// It is a former holder, and would now recompute results from a shard that is about to expire.
  bool has_expiring_sources = false;
  bool is_ahead = false;    ///< Its clock is far ahead of most hosts.
  bool is_damaged = false;  ///< Its queries miss the points of a copy that another owner has.
  /// Its next run may read a new owner's copy that lacks the newest points.
  bool reads_joining_copy = false;
  /// Set if it is kReturning only because of senders that are away. It has all points that were
  /// written after this time, by which it had returned and they had left.
  std::optional<WallTime> complete_since{};

  [[nodiscard]] bool is_absent() const {
    return state == QuerierState::kDown || state == QuerierState::kHung;
  }
  [[nodiscard]] bool is_ready() const {
    return state == QuerierState::kSound && !is_in_maintenance;
  }
  [[nodiscard]] bool is_leaving() const { return is_in_maintenance || is_draining; }
};

struct QuerierFacts {
  std::map<NodeId, QuerierNode> nodes{};
  /// The distinct sets of owners among the recent shards that continuous queries read.
  std::set<std::set<NodeId>> owners{};
  std::vector<model::QueryReach> queries{};

  /// A node that is not in `nodes` is reported as kUnfit.
  [[nodiscard]] QuerierNode Of(NodeId node) const;
  /// Whether a query on `runner` may read from `source`, which is so if `source` owns a recent
  /// shard that `runner` does not own.
  [[nodiscard]] bool MayRead(NodeId runner, NodeId source) const;
  /// The number of sets in `owners` that lack the node.
  [[nodiscard]] std::size_t CountSetsWithout(NodeId node) const;
  /// Whether a query computes results in a node's first run, as one with RESAMPLE FOR does.
  [[nodiscard]] bool Resamples() const;
  /// The time of the oldest result that a node computes, if its previous run was at `last_run`.
  [[nodiscard]] WallTime FirstResultAfter(WallTime last_run) const;
  /// The time of the oldest point that a run at `now` can read. Without `last_run`, it is the
  /// node's first run.
  [[nodiscard]] WallTime OldestPointRead(std::optional<WallTime> last_run, WallTime now) const;
};

/// The referenced objects must outlive the call.
struct QuerierSituation {
  const model::Lease& lease;  ///< Its owner is 0 if it has never been granted.
  std::int64_t cluster_time = 0;
  const QuerierFacts& facts;
  Instant now;
  WallTime wall_now;

  [[nodiscard]] bool is_held() const { return model::IsHeld(lease, cluster_time); }
  /// Converts a time in Unix nanoseconds. A time in the future becomes `now`.
  [[nodiscard]] Instant InstantOf(std::int64_t time) const {
    return now - Duration(std::max<std::int64_t>(
                     0, wall_now.unix_nanos - std::max<std::int64_t>(0, time)));
  }
};

/// The value of QuerierNode::has_expiring_sources for a former holder.
[[nodiscard]] bool HasExpiringSources(const model::Cluster& cluster,
                                      const std::vector<model::QueryReach>& queries,
                                      const model::QueryRunner& runner, WallTime now);

/// Visits every data node and continuous query, but only the shard groups that are recent or that a
/// former holder would read.
[[nodiscard]] QuerierFacts GatherQuerierFacts(const supervisor::fitness::Judge& judge);

}  // namespace almanac::server

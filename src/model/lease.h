// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Leases: who may do something that only one data node shall do at a time.
//
// Layer: model. Plain values. A lease runs out by cluster time alone, which no machine's clock can
// move (contracts 6): two nodes never hold one at the same time, across leaders, and whoever was
// late knows it by the fencing token.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/digest.h"
#include "base/strong_id.h"

namespace almanac::model {

/// The lease that data nodes ask for. A place is reserved for it, so that a caller who makes up
/// names cannot stop the continuous queries of a cluster.
inline constexpr std::string_view kContinuousQuerier = "continuous_querier";

/// A data node whose process remembers a run of the continuous queries. Its next run computes every
/// interval since that run again. All times are Unix nanoseconds.
struct QueryRunner {
  NodeId node{};
  std::int64_t last_run = 0;       ///< Its last run began at this time or later.
  std::int64_t granted_until = 0;  ///< No leader has permitted a run after this time.
  std::int64_t started = 0;        ///< The start time that the node showed then, or 0.
  /// Its next run would overwrite results, because a shard with their source points is gone.
  bool is_unsafe = false;

  // The other fields are 0 below FeatureLevel::kTurns.

  /// Not 0 if only ordinary expiry has made it unsafe: the end of the newest such shard group.
  std::int64_t expired_until = 0;
  std::int64_t granted_at = 0;  ///< The time of its last request, or 0 if that was not granted.
  std::int64_t period = 0;      ///< The usual nanoseconds between its requests, or 0 if unknown.
  /// Not 0 if it has held the lease with a clock that was far ahead: when that was first seen.
  std::int64_t ahead_since = 0;
  friend bool operator==(const QueryRunner&, const QueryRunner&) = default;
};

/// One lease and its last holder. Kept when it has run out, so that the last holder is shown. Never
/// in what clients see.
struct Lease {
  std::string name;
  NodeId owner;                 ///< A data node; 0 is an owner like any other.
  std::int64_t expires_at = 0;  ///< Cluster time: held while cluster time is below it.
  /// The same by the proposer's wall clock, Unix nanoseconds: for people, nothing lives by it.
  std::int64_t expires_wall = 0;
  std::int64_t duration = 0;  ///< As it was last granted or renewed, nanoseconds.
  /// Fencing token: the log index of the grant (contracts 5); a renewal keeps it.
  LogIndex token;
  /// Only for kContinuousQuerier, and from feature level 9 on. By rising node id.
  std::vector<QueryRunner> runners{};

  /// Null if no run of the node is recorded.
  [[nodiscard]] const QueryRunner* FindRunner(NodeId node) const;
  friend bool operator==(const Lease&, const Lease&) = default;
};

struct Leases {
  std::vector<Lease> leases;  ///< By name, rising.
  friend bool operator==(const Leases&, const Leases&) = default;
};

/// Null if nobody ever held it, or that is forgotten.
[[nodiscard]] const Lease* FindLease(const Leases& leases, std::string_view name);

[[nodiscard]] inline bool IsHeld(const Lease& lease, std::int64_t cluster_time) {
  return cluster_time < lease.expires_at;
}

[[nodiscard]] Digest StateDigest(const Leases& leases);

}  // namespace almanac::model

// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The commands that move the lease for continuous queries, and record which nodes have run them.
//
// Layer: model. Part of commands.h.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "base/strong_id.h"
#include "model/feature_level.h"
#include "model/lease.h"

namespace almanac::model {

/// Grants the lease kContinuousQuerier to `to`, with a new token. Rejected unless `from` is its
/// last holder, whether or not the lease has expired.
struct PassLease {
  static constexpr int kType = 1058;
  static constexpr std::string_view kName = "PassLease";
  static constexpr FeatureLevel kLevel = FeatureLevel::kDatabaseMoves;
  NodeId from{};
  NodeId to{};
  std::int64_t duration = 0;  ///< Nanoseconds.
  /// If not 0, no node has run the continuous queries since this time, in Unix nanoseconds.
  std::int64_t idle_since = 0;
};

/// Does what `pass` says, and stores `runners`. Unlike PassLease, it creates the lease if `from` is
/// 0, and it keeps the token of a holder that continues without a gap. Rejected if `to` is unsafe.
struct GrantQueries {
  static constexpr int kType = 1090;
  static constexpr std::string_view kName = "GrantQueries";
  static constexpr FeatureLevel kLevel = FeatureLevel::kEvidence;
  PassLease pass{};
  /// They replace the records of their nodes, except that an unsafe node remains unsafe.
  std::vector<QueryRunner> runners{};
  /// If not 0, the new holder computes the results since this time again. It is for the event.
  std::int64_t recomputes_since = 0;
  /// `to` has missed no run, so it becomes safe again if it has an `expired_until`.
  bool excuses_expiry = false;
};

/// Ends the record of a node that has restarted. It does nothing if the record has another
/// `granted_until`, because the node has then got a grant since the leader decided.
struct ForgetRunner {
  static constexpr int kType = 1091;
  static constexpr std::string_view kName = "ForgetRunner";
  static constexpr FeatureLevel kLevel = FeatureLevel::kEvidence;
  NodeId node{};
  std::int64_t granted_until = 0;
};

}  // namespace almanac::model

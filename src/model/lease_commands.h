// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The command that gives the lease for continuous queries to another data node before it expires.
//
// Layer: model. Part of commands.h.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/strong_id.h"
#include "model/feature_level.h"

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

}  // namespace almanac::model

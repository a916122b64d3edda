// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// When a shard group expires. The data nodes delete it then; the servers only check their request.
//
// Layer: model. Pure. Log entries of feature level 10 depend on these results.
#pragma once

#include <chrono>

#include "base/clock.h"
#include "base/numbers.h"
#include "model/database.h"

namespace almanac::model {

/// By how much the clock of a data node that deletes a group may be ahead.
inline constexpr Duration kExpiryTolerance = std::chrono::minutes(5);

/// kMaxTime if the policy keeps its points forever.
[[nodiscard]] inline UnixNanos ExpiryOf(const RetentionPolicy& policy, const ShardGroup& group) {
  return policy.duration == 0 ? kMaxTime : ClampedSum(group.end_time, policy.duration);
}

/// Whether `expiry` has passed at `now`, or passes within the tolerance.
[[nodiscard]] inline bool CountsAsExpired(UnixNanos expiry, WallTime now) {
  return expiry < kMaxTime && expiry < ClampedSum(now.unix_nanos, kExpiryTolerance.count());
}

}  // namespace almanac::model

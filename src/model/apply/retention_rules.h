// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Rules of retention policies that more than one command goes by.
//
// Layer: model. Durations are nanoseconds.
#pragma once

#include <cstdint>
#include <string>

#include "model/commands.h"
#include "model/database.h"

namespace almanac::model {

inline constexpr std::int64_t kHour = 3'600'000'000'000;
inline constexpr std::int64_t kDay = 24 * kHour;
inline constexpr std::int64_t kMinPolicyDuration = kHour;

/// The shard group duration that goes with a policy's duration when none, or too short a one, is
/// asked for.
[[nodiscard]] std::int64_t NormalisedShardGroupDuration(std::int64_t shard_group_duration,
                                                        std::int64_t policy_duration);

/// The text that rejects such a policy in any database; empty if it is fine.
[[nodiscard]] std::string CheckPolicySpec(const RetentionPolicySpec& spec);

/// Adds a checked policy, or finds it there already. The text of the rejection, or empty.
[[nodiscard]] std::string AddPolicy(Database& database, const RetentionPolicySpec& spec,
                                    bool make_default);

/// Of retention policies, for which 0 is infinite. Data nodes delete the shards that fall out.
[[nodiscard]] constexpr bool IsShorterDuration(std::int64_t duration, std::int64_t than) {
  return duration != 0 && (than == 0 || duration < than);
}

}  // namespace almanac::model

// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/verify/backlog.h"

#include <algorithm>
#include <chrono>

namespace almanac::supervisor {
namespace {

using FractionalSeconds = std::chrono::duration<double>;

/// The speed estimate starts as if verify-rate had been measured for this many seconds.
constexpr double kAssumedSeconds = 4;
/// Beyond this much measured time, the totals are halved, so that old measurements fade.
constexpr double kRememberedSeconds = 3600;
/// Up to this size, a comparison's time is the overhead of its requests, and shows no speed.
constexpr std::uint64_t kSmallShardBytes = 1 << 20;
/// About a century, so that the estimate cannot overflow a Duration.
constexpr double kSecondsLeftMax = 3e9;

}  // namespace

ComparisonSpeed::ComparisonSpeed(std::uint64_t rate)
    : bytes_(static_cast<double>(rate) * kAssumedSeconds),
      seconds_(rate == 0 ? 0 : kAssumedSeconds) {}

void ComparisonSpeed::Add(std::uint64_t bytes, Duration took) {
  if (bytes <= kSmallShardBytes) {
    const Duration earlier = per_shard_.value_or(took);
    per_shard_ = earlier + (took - earlier) / 8;
    return;
  }
  if (seconds_ > kRememberedSeconds) {
    bytes_ /= 2;
    seconds_ /= 2;
  }
  bytes_ += static_cast<double>(bytes);
  seconds_ += FractionalSeconds(took - std::min(took, per_shard_.value_or(Duration()))).count();
}

std::optional<Duration> ComparisonSpeed::TimeFor(std::size_t shards, std::uint64_t bytes) const {
  if (shards == 0) return Duration::zero();
  if (bytes_ == 0 && (!per_shard_ || bytes / shards > kSmallShardBytes)) return std::nullopt;
  const double seconds = FractionalSeconds(per_shard_.value_or(Duration::zero())).count() *
                             static_cast<double>(shards) +
                         static_cast<double>(bytes) * seconds_ / std::max(bytes_, 1.0);
  return std::chrono::duration_cast<Duration>(
      FractionalSeconds(std::min(seconds, kSecondsLeftMax)));
}

}  // namespace almanac::supervisor

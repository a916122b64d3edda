// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/jobs/driver/job_transfers.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace almanac::supervisor {
namespace {

/// A shard that takes writes makes each attempt a little longer, which is no progress. So an
/// attempt must come further by a tenth of the shard, and by a megabyte.
constexpr std::uint64_t kAdvancesPerShard = 10;
constexpr std::uint64_t kAdvanceBytesMin = 1 << 20;

constexpr std::chrono::seconds kTransferSamplePeriod{1};
constexpr std::chrono::seconds kTimeForRateMin{2};
constexpr std::chrono::seconds kIdleTimeWithRateMax{5};

}  // namespace

std::uint64_t StepBytes::CountNew(std::uint64_t bytes) const {
  if (failures_ <= 1) return bytes;
  return std::max(position_ + bytes, furthest_) - std::max(position_, furthest_);
}

bool StepBytes::FailAttempt(std::uint64_t shard_bytes) {
  const bool has_advanced =
      position_ >= furthest_ + std::max(shard_bytes / kAdvancesPerShard, kAdvanceBytesMin);
  failures_ = has_advanced ? 1 : failures_ + 1;
  furthest_ = std::max(furthest_, position_);
  position_ = kept_;
  return has_advanced;
}

void TransferTimer::Sample(std::uint64_t total, Instant now) {
  if (sampled_at_ == Instant::min()) sampled_at_ = now;
  if (now - sampled_at_ < kTransferSamplePeriod) return;
  const Duration period = now - std::exchange(sampled_at_, now);
  if (std::exchange(bytes_, total) == total) {
    idle_ += period;
  } else {
    time_ += period;
    idle_ = {};
  }
}

bool TransferTimer::has_rate() const {
  return bytes_ > 0 && time_ >= kTimeForRateMin && idle_ < kIdleTimeWithRateMax;
}

}  // namespace almanac::supervisor

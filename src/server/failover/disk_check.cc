// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/failover/disk_check.h"

#include <algorithm>
#include <utility>

namespace almanac::server {

std::optional<WriteTimes> RecentWrites::Next(std::uint64_t count, Duration sum, Instant now) {
  // The totals are separate counters, so one of them can show a write before the other does.
  if (count > count_ && sum > sum_) {
    samples_.push_back((sum - sum_) / static_cast<Duration::rep>(count - count_));
    if (samples_.size() > kSamples) samples_.pop_front();
    count_ = count;
    sum_ = sum;
    written_at_ = now;
  }
  if (samples_.size() < kSamples || now - written_at_ > kIdleMax) return std::nullopt;
  std::vector<Duration> sorted(samples_.begin(), samples_.end());
  std::ranges::sort(sorted);
  return WriteTimes{sorted[0], sorted[kSamples / 2]};
}

std::map<std::string, Duration> DiskCheck::Next(const std::vector<ServerWrites>& servers,
                                                Instant now) {
  const std::map<std::string, Instant> earlier = std::exchange(suspected_since_, {});
  std::map<std::string, Duration> slow;
  for (const ServerWrites& server : servers) {
    if (server.times.fastest < kSlowWrite) continue;
    const Instant since = earlier.contains(server.address) ? earlier.at(server.address) : now;
    for (const ServerWrites& other : servers) {
      if (other.times.median > server.times.fastest / kSlowFactor) continue;
      suspected_since_[server.address] = since;
      if (std::min(server.reported_at, other.reported_at) >= since + kConfirmAfter) {
        slow[server.address] = server.times.median;
      }
    }
  }
  return slow;
}

}  // namespace almanac::server

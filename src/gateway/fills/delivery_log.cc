// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/fills/delivery_log.h"

#include <algorithm>
#include <chrono>
#include <ranges>

namespace almanac::gateway {
namespace {

constexpr std::chrono::hours kDeliveriesLife{1};
constexpr std::ptrdiff_t kIdsPerAnswer = 100'000;

}  // namespace

void DeliveryLog::Add(ShardId shard, Digest series, std::int64_t time, Instant now) {
  auto found = shards_.find(shard);
  if (found == shards_.end()) {
    if (shards_.size() == kDeliveredShardsMax) return;
    found = shards_.emplace(shard, Shard{{shard, time, time}, now}).first;
  }
  added_at_ = now;
  wire::DeliveredShard& summary = found->second.summary;
  summary.first = std::min(summary.first, time);
  summary.last = std::max(summary.last, time);
  ++summary.points;
  if (ids_ == kDeliveredIdsMax) return;
  ++ids_;
  found->second.ids.push_back(wire::PointId(series, time));
}

wire::DeliveriesAnswer DeliveryLog::Answer(const wire::DeliveriesQuestion& question, Instant now) {
  wire::DeliveriesAnswer answer;
  if (question.shard == ShardId()) {
    for (const auto& [id, shard] : shards_) {
      answer.shards.push_back(shard.summary);
      answer.shards.back().age_nanos = static_cast<std::uint64_t>((now - shard.since).count());
    }
    return answer;
  }
  const auto found = shards_.find(question.shard);
  if (found == shards_.end()) return answer;
  const std::deque<std::uint64_t>& ids = found->second.ids;
  if (question.forget == 0) {
    const auto skipped = static_cast<std::ptrdiff_t>(std::min(question.skip, ids.size()));
    answer.ids.assign_range(ids | std::views::drop(skipped) | std::views::take(kIdsPerAnswer));
  } else if (question.forget == found->second.summary.points) {
    ids_ -= ids.size();
    shards_.erase(found);
  }
  return answer;
}

void DeliveryLog::Expire(Instant now) {
  if (!shards_.empty() && now >= added_at_ + kDeliveriesLife) *this = {};
}

}  // namespace almanac::gateway

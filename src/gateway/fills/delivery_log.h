// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The points that other nodes have sent to this one while it was behind (wire/deliveries.h).
//
// Layer: gateway. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>

#include "base/clock.h"
#include "wire/deliveries.h"

namespace almanac::gateway {

/// Beyond these limits, it counts points without their ids, and ignores further shards.
inline constexpr std::size_t kDeliveredIdsMax = 4'000'000;
inline constexpr std::size_t kDeliveredShardsMax = 20'000;

/// Thread-compatible.
class DeliveryLog {
 public:
  void Add(ShardId shard, Digest series, std::int64_t time, Instant now);
  [[nodiscard]] wire::DeliveriesAnswer Answer(const wire::DeliveriesQuestion& question,
                                              Instant now);
  /// Forgets all shards if none has had a point for an hour.
  void Expire(Instant now);

 private:
  struct Shard {
    wire::DeliveredShard summary;
    Instant since;
    std::deque<std::uint64_t> ids{};
  };

  std::map<ShardId, Shard> shards_;
  std::size_t ids_ = 0;
  Instant added_at_{};
};

}  // namespace almanac::gateway

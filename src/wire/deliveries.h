// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What a gateway tells the leader about the points that other nodes have sent to its node while
// that was behind (docs/internals/gaps.md#the-order-of-handoff).
//
// Layer: wire. The question is a record on a node's TCP port, which the gateway answers itself.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/digest.h"
#include "base/error.h"
#include "base/strong_id.h"

namespace almanac::wire {

/// `series` is the digest of the series' escaped key.
[[nodiscard]] inline std::uint64_t PointId(Digest series, std::int64_t time) {
  return DigestBuilder().Add(series).Add(static_cast<std::uint64_t>(time)).Finish().value;
}

struct DeliveriesQuestion {
  ShardId shard{};         ///< Without it, the answer lists all shards, and has no ids.
  std::uint64_t skip = 0;  ///< The ids that the asker already has.
  /// If the shard has had exactly this many points, the gateway forgets them.
  std::uint64_t forget = 0;
};

struct DeliveredShard {
  ShardId shard{};
  std::int64_t first = 0;  ///< These two are the oldest and the newest time of the points.
  std::int64_t last = 0;
  std::uint64_t points = 0;
  std::uint64_t age_nanos = 0;  ///< How long ago the first one arrived.
};

struct DeliveriesAnswer {
  std::vector<DeliveredShard> shards{};
  std::vector<std::uint64_t> ids{};  ///< The next ones. It is empty after the last.
};

/// These two return whole records.
[[nodiscard]] std::string EncodeQuestion(const DeliveriesQuestion& question);
[[nodiscard]] std::string EncodeAnswer(const DeliveriesAnswer& answer);
[[nodiscard]] Result<DeliveriesQuestion> DecodeDeliveriesQuestion(std::string_view message);
[[nodiscard]] Result<DeliveriesAnswer> DecodeDeliveriesAnswer(std::string_view message);

}  // namespace almanac::wire

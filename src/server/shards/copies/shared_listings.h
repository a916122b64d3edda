// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Lets concurrent operations share a node's list of shards, whose cost grows with their number.
//
// Layer: server/shards. Blocking: for worker threads.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "base/os/waiting.h"
#include "datanode/client.h"

namespace almanac::server::copies {

/// Thread-safe.
class SharedListings {
 public:
  /// The shard as described by a listing that was requested after this call began. Nothing if the
  /// node does not list it.
  [[nodiscard]] Result<std::optional<datanode::HeldShard>> Find(const datanode::Client& client,
                                                                const std::string& node,
                                                                ShardId shard, Duration patience);

 private:
  struct NodeListing {
    std::uint64_t requested = 0;  ///< The number of the last request.
    std::uint64_t received = 0;   ///< The number of the request that gave `shards`.
    bool is_pending = false;
    std::map<ShardId, datanode::HeldShard> shards;
  };

  std::mutex mutex_;
  Condition changed_;
  std::map<std::string, std::weak_ptr<NodeListing>> nodes_;  ///< A listing ends with its callers.
};

}  // namespace almanac::server::copies

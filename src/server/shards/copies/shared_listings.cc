// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/shards/copies/shared_listings.h"

#include <chrono>
#include <utility>

namespace almanac::server::copies {

Result<std::optional<datanode::HeldShard>> SharedListings::Find(const datanode::Client& client,
                                                                const std::string& node,
                                                                ShardId shard, Duration patience) {
  constexpr std::chrono::milliseconds kStopInterval{100};
  const Deadline deadline = client.clock().Now() + patience;
  std::unique_lock lock(mutex_);
  std::shared_ptr<NodeListing> listing = nodes_[node].lock();
  if (listing == nullptr) nodes_[node] = listing = std::make_shared<NodeListing>();
  for (const std::uint64_t stale = listing->requested; listing->received <= stale;) {
    const Instant now = client.clock().Now();
    if (client.stop().stop_requested()) return Fail(ErrorCode::kClosed, "stopped");
    if (now >= deadline) return Fail(ErrorCode::kTimeout, node + " timed out");
    if (listing->is_pending) {
      (void)changed_.WaitUntil(lock, now + kStopInterval, [&] { return !listing->is_pending; });
      continue;
    }
    listing->is_pending = true;
    ++listing->requested;
    lock.unlock();
    auto shards = client.ListShards(node, deadline - now);
    lock.lock();
    listing->is_pending = false;
    changed_.NotifyAll();
    if (!shards) return tl::unexpected(shards.error());
    listing->shards = std::move(*shards);
    listing->received = listing->requested;
  }
  const auto found = listing->shards.find(shard);
  if (found == listing->shards.end()) return std::nullopt;
  return found->second;
}

}  // namespace almanac::server::copies

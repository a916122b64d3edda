// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/restart_watch.h"

#include <array>

namespace almanac::datanode {

void RestartWatch::Watch(const std::map<std::string, bool>& nodes) {
  std::unique_lock lock(mutex_);
  std::erase_if(links_, [&](const auto& entry) { return !nodes.contains(entry.first); });
  for (const auto& [address, connects] : nodes) {
    if (!connects || links_[address].connection) continue;
    lock.unlock();
    // After this byte, the node keeps the idle connection open indefinitely.
    const std::string header(1, wire::data_node::kHeaderByte);
    auto connection = client_.Send(address, header, std::chrono::milliseconds(500));
    lock.lock();
    if (connection) links_[address].connection = std::move(*connection);
  }
}

std::optional<Instant> RestartWatch::EndedAt(const std::string& address) {
  const std::lock_guard lock(mutex_);
  const auto found = links_.find(address);
  if (found == links_.end()) return std::nullopt;
  Link& link = found->second;
  if (!link.connection) return link.ended_at;
  std::array<char, 1> unused{};
  const auto read = link.connection->ReadSome(unused, Duration::zero());
  if (read || read.error().code != ErrorCode::kTimeout) link = {nullptr, client_.clock().Now()};
  return link.ended_at;
}

}  // namespace almanac::datanode

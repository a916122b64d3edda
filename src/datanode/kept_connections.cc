// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/kept_connections.h"

#include <array>
#include <chrono>

namespace almanac::datanode {
namespace {

/// A request is never sent twice, so it must not meet a connection that a firewall or a rebooted
/// host has forgotten.
constexpr std::chrono::seconds kKeptIdleMax{10};

}  // namespace

void KeptConnections::Keep(const Key& key, std::unique_ptr<Connection> connection, Instant now) {
  using wire::data_node::RecordType;
  if (key.second != RecordType::kWriteShard && key.second != RecordType::kMapType) return;
  const std::lock_guard lock(mutex_);
  idle_[key] = {std::move(connection), now};
}

std::unique_ptr<Connection> KeptConnections::Take(const Key& key, Instant now) {
  std::unique_lock lock(mutex_);
  auto entry = idle_.extract(key);
  lock.unlock();
  if (!entry || now - entry.mapped().since > kKeptIdleMax) return nullptr;
  std::array<char, 1> unused{};
  const auto read = entry.mapped().connection->ReadSome(unused, Duration::zero());
  if (read || read.error().code != ErrorCode::kTimeout) return nullptr;
  return std::move(entry.mapped().connection);
}

void KeptConnections::Close(const Key& key) {
  const std::lock_guard lock(mutex_);
  idle_.erase(key);
}

}  // namespace almanac::datanode

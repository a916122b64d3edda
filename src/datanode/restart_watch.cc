// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/restart_watch.h"

#include <array>

namespace almanac::datanode {

bool RestartWatch::Connect(const std::string& address) {
  // After this byte, the node keeps the idle connection open indefinitely.
  const std::string header(1, wire::data_node::kHeaderByte);
  auto connection = client_.Send(address, header, std::chrono::milliseconds(500));
  if (!connection) return false;
  const std::optional<WallTime> expiry = (*connection)->certificate_expiry();
  const std::lock_guard lock(mutex_);
  links_[address] = {std::move(*connection), expiry};
  return true;
}

bool RestartWatch::IsBroken(const std::string& address) {
  const std::lock_guard lock(mutex_);
  const auto found = links_.find(address);
  if (found == links_.end()) return false;
  std::unique_ptr<Connection>& connection = found->second.connection;
  if (!connection) return true;
  std::array<char, 1> unused{};
  const auto read = connection->ReadSome(unused, Duration::zero());
  if (read || read.error().code != ErrorCode::kTimeout) connection = nullptr;
  return !connection;
}

std::optional<WallTime> RestartWatch::CertificateExpiry(const std::string& address) {
  const std::lock_guard lock(mutex_);
  const auto found = links_.find(address);
  return found == links_.end() ? std::nullopt : found->second.certificate_expiry;
}

void RestartWatch::KeepOnly(const std::set<std::string>& addresses) {
  const std::lock_guard lock(mutex_);
  std::erase_if(links_, [&](const auto& entry) { return !addresses.contains(entry.first); });
}

}  // namespace almanac::datanode

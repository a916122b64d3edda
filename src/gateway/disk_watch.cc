// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/disk_watch.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include <unistd.h>

#include "wire/gateway_protocol.h"

namespace almanac::gateway {
namespace {

constexpr std::chrono::seconds kBetweenMeasurements{1};
/// If the next measurement takes longer, the space is unknown.
constexpr std::chrono::seconds kMeasurementLife{15};

std::string MeasureDirectories(const server::NodeConfig& config, std::uint64_t host) {
  std::string headers;
  for (std::size_t at = 0; at < wire::kNodeDirectories.size(); ++at) {
    // A relative path starts at the node's working directory, which the gateway does not know.
    const std::string& path = config.directories.at(at);
    std::optional<DiskSpace> space = path.starts_with('/') ? MeasureDisk(path) : std::nullopt;
    if (!space) continue;
    space->file_system ^= host;
    headers += std::string(wire::kDiskHeaderPrefix) + std::string(wire::kNodeDirectories.at(at)) +
               ": " + wire::FormatDiskHeader(*space) + "\r\n";
  }
  return headers;
}

}  // namespace

void DiskWatch::Start() {
  // Only one measurement runs at a time, so the worker has room for it.
  static_cast<void>(worker_.Submit([this] {
    const bool lacks_file = !guard_.file.empty() && ::access(guard_.file.c_str(), F_OK) != 0;
    loop_.Post([this, lacks_file] {
      shared_.client_port =
          lacks_file ? std::min(guard_.port, wire::ClientPort::kServed) : guard_.port;
    });
    loop_.Post([this, headers = MeasureDirectories(config_, host_)] {
      const Instant now = loop_.clock().Now();
      shared_.disk_headers = headers;
      shared_.disks_known_until = now + kMeasurementLife;
      loop_.RunAt(now + kBetweenMeasurements, [this] { Start(); });
    });
  }));
}

}  // namespace almanac::gateway

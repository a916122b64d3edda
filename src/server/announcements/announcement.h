// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What a node says of itself from time to time: where it listens, and which version it runs.
//
// Layer: server/announcements. Soft state: nothing of it is replicated. All that it decides is
// which data nodes get new shards (decision 0026).
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/error.h"
#include "base/os/disk_space.h"
#include "server/failover/disk_check.h"

namespace almanac::server {

struct Announcement {
  std::string tcp_address;  ///< Whom it is about; the key.
  std::string http_address;
  std::string http_scheme;
  /// When the first receiver heard it, by its wall clock; nothing: "0001-01-01T00:00:00Z".
  std::optional<WallTime> time;
  std::string node_type;  ///< "data" or "meta".
  std::string status;
  std::string version;
  std::optional<WallTime> certificate_expiry{};  ///< Of a meta server with TLS.
  /// A meta server's clock minus this server's, at its last own announcement. Never passed on.
  std::optional<Duration> clock_offset{};
  std::optional<WriteTimes> log_writes{};  ///< Of a meta server that has written recently.
  bool is_tie_breaker = false;
  std::optional<DiskSpace> disk{};  ///< Of a meta server's directory, without its file system.

  friend bool operator==(const Announcement&, const Announcement&) = default;
};

/// The body of POST /announce: an announcement, and what its sender has heard of others.
struct AnnounceRequest {
  Announcement own;
  std::vector<Announcement> heard;
};

/// Read as Go's decoder reads it: keys without regard to case, unknown ones and whatever follows
/// the first value ignored, null as missing. kInvalid where it is no JSON or of another type, and
/// where a text or the map is longer than base/limits.h allows. A context that is no map of
/// announcements is ignored.
[[nodiscard]] Result<AnnounceRequest> ParseAnnounceRequest(std::string_view body);

/// With "context": {"gossip": {<tcpAddr>: ..}} of what was heard, or null without any. Leaves out
/// the last of `heard` where the whole would exceed limits::kGossipBytesMax.
[[nodiscard]] std::string FormatAnnounceRequest(const AnnounceRequest& request);

}  // namespace almanac::server

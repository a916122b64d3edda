// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The disks of all data nodes and servers, and the reasons that their free space gives.
//
// Layer: server/health. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/os/disk_space.h"
#include "server/health/cluster_status.h"

namespace almanac::server {

/// One file system of one member.
struct MemberDisk {
  std::string address;  ///< A data node's TCP address, or a server's HTTP address.
  NodeId data_node{};   ///< 0 for a server.
  /// Those of wire::kNodeDirectories that it holds, or "meta".
  std::vector<std::string_view> directories{};
  std::optional<DiskSpace> space{};  ///< Nothing if it is unknown.
};

/// The data nodes come first.
[[nodiscard]] std::vector<MemberDisk> DisksOfMembers(const ClusterFacts& facts);

/// One for each file system that is filling, or too full for a flush or a compaction.
[[nodiscard]] std::vector<HealthReason> DiskReasons(const ClusterFacts& facts);

}  // namespace almanac::server

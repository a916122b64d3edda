// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What a gateway and the meta servers say to each other.
//
// Layer: wire.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/os/disk_space.h"

namespace almanac::wire {

/// A gateway adds this header to each HTTP response from its node's TCP port. The value is a number
/// that changes when the node or the gateway restarts.
inline constexpr std::string_view kGatewayHeader = "Almanac-Gateway";

/// What stands between a node and its clients.
enum class ClientPort : std::uint8_t {
  kBare,
  kServed,   ///< A gateway takes the clients, but some may still reach the node directly.
  kGuarded,  ///< No client reaches the node without the gateway.
};
/// With kGatewayHeader, a gateway that takes clients adds this header. The value is the number of
/// a ClientPort.
inline constexpr std::string_view kClientPortHeader = "Almanac-Client-Port";

/// With kGatewayHeader, a gateway adds one header for each directory that it has measured. The name
/// is this prefix and one of kNodeDirectories.
inline constexpr std::string_view kDiskHeaderPrefix = "Almanac-Disk-";
inline constexpr std::array<std::string_view, 3> kNodeDirectories = {"data", "wal", "handoff"};
/// In the order of kNodeDirectories. DiskSpace::file_system is unique across hosts.
using NodeDisks = std::array<std::optional<DiskSpace>, kNodeDirectories.size()>;

/// The value of such a header: the size, the free space and the file system, between spaces.
[[nodiscard]] std::string FormatDiskHeader(const DiskSpace& space);
[[nodiscard]] std::optional<DiskSpace> ParseDiskHeader(std::string_view text);

/// A gateway adds this header to its requests for a verdict after it has withheld damaged writes.
/// The value has the ids of their shards, between spaces.
inline constexpr std::string_view kDamagedWritesHeader = "Almanac-Damaged-Writes";

/// The numbers in a header's value. It is empty if any word is no number.
[[nodiscard]] std::vector<std::uint64_t> ParseHeaderNumbers(std::string_view text);

/// A gateway adds this header to its requests for a verdict after its TCP port has passed deletes,
/// which the leader never sends there. The value has a word for each database: a dash, and its name
/// in hexadecimal. The empty name stands for all.
inline constexpr std::string_view kUnorderedDeletesHeader = "Almanac-Unordered-Deletes";

/// A gateway adds this header to its requests for a verdict if its node keeps idle connections for
/// too long; see server::NodeConfig::has_long_pool().
inline constexpr std::string_view kLongPoolHeader = "Almanac-Long-Pool";

/// A gateway adds this header to its requests for a verdict while its node refuses connections.
inline constexpr std::string_view kNodeEndedHeader = "Almanac-Node-Ended";

/// A gateway that takes clients adds this header to its requests for a verdict. The value is the id
/// of the QueryRoutes that it has, or 0. The verdict then has the present id, and the routes
/// if it is another one.
inline constexpr std::string_view kRoutesHeader = "Almanac-Routes";

struct RouteNode {
  std::string tcp_address{};
  std::string http_address{};  ///< Empty unless a gateway takes the node's clients.
  bool is_running = false;     ///< It can answer queries, although it may be behind or leaving.
  bool is_fit = false;         ///< It is fit for both clients and reads.

  friend bool operator==(const RouteNode&, const RouteNode&) = default;
};

/// Each list has rising positions in QueryRoutes::nodes.
struct DatabaseRoute {
  std::vector<std::uint64_t> owners{};  ///< They own at least one shard.
  std::vector<std::uint64_t> homes{};   ///< They own every shard, and are not behind.
  std::vector<std::uint64_t> behind{};  ///< They have an unfit copy, and another owner a fit one.
  bool is_unsettled = false;            ///< For some shard, no owner is known to have all points.

  friend auto operator<=>(const DatabaseRoute&, const DatabaseRoute&) = default;
};

/// What the gateways need to know about the queries of clients. It is the same for all of them.
struct QueryRoutes {
  std::uint64_t id = 0;  ///< A hash of the other members; 0 if the leader sends no routes.
  std::vector<RouteNode> nodes{};
  std::map<std::string, DatabaseRoute, std::less<>> databases{};  ///< Those that have shards.
  std::vector<std::string> monitors{};  ///< The users with the permission Monitor, without admins.
  bool drives_deletes = false;          ///< Otherwise a gateway gives deletes to its node.
};

/// A new leader sends a request with this header to each node that has a gateway. The value is its
/// HTTP address. The port has no authentication, so the gateway takes it only as a hint.
inline constexpr std::string_view kLeaderHintHeader = "Almanac-Leader";

/// The leader holds GET /read-verdict for at most this long.
inline constexpr std::chrono::seconds kReadVerdictHold{5};

/// The members that the leader cannot reach, by the addresses at which data nodes call them.
struct DownMembers {
  std::vector<std::string> servers{};
  std::vector<std::string> data_nodes{};
};

}  // namespace almanac::wire

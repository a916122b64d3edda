// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What a gateway and the meta servers say to each other.
//
// Layer: wire.
#pragma once

#include <chrono>
#include <string>
#include <string_view>
#include <vector>

namespace almanac::wire {

/// A gateway adds this header to each HTTP response from its node's TCP port. The value is a number
/// that changes when the node or the gateway restarts.
inline constexpr std::string_view kGatewayHeader = "Almanac-Gateway";

/// A gateway adds this header to its requests for a verdict if its node keeps idle connections for
/// too long; see server::NodeConfig::has_long_pool().
inline constexpr std::string_view kLongPoolHeader = "Almanac-Long-Pool";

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

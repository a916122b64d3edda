// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The headers of the relay, by which a caller reaches the leader through a follower.
//
// Layer: http.
#pragma once

#include <string_view>

namespace almanac::http {

/// On a request, with the value "1": a follower relays the request instead of redirecting it.
inline constexpr std::string_view kRelayHeader = "X-Almanac-Relay";
/// On a relayed request: the caller's IP address. Any caller can set it, so it grants nothing.
inline constexpr std::string_view kRelayedForHeader = "X-Almanac-Relayed-For";
/// On a relayed response: the HTTP address of the leader that produced it.
inline constexpr std::string_view kRelayedToHeader = "X-Almanac-Relayed-To";

}  // namespace almanac::http

// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads the clocks of servers and data nodes from the Date headers of their responses.
//
// Layer: server/health. Blocking: for worker threads.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/numbers.h"
#include "http/client/client.h"

namespace almanac::server {

/// How the servers, or the data nodes, are reached.
struct ClockSource {
  http::Sender& client;
  std::string scheme;
};

struct ClockRequest {
  const ClockSource* source = nullptr;
  std::string address;
  std::string path;
  bool accepts_any_certificate = false;
};

struct ClockReading {
  std::string host;  ///< The IP address that has answered.
  WallTime shown{};
  Instant read_at{};
  int status = 0;

  /// What that clock shows now. A step of this server's own clock does not change the result.
  [[nodiscard]] WallTime At(Instant now) const {
    return {ClampedSum(shown.unix_nanos, (now - read_at).count())};
  }
};

/// Sends all requests at once, and returns within a few seconds, with one element for each request.
/// They carry no token, so they work whatever the clocks say.
[[nodiscard]] std::vector<std::optional<ClockReading>> ReadClocks(
    const Clock& clock, const std::vector<ClockRequest>& requests);

}  // namespace almanac::server

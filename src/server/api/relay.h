// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Passes a request on to the leader, for a caller that cannot follow a redirect. The relay has no
// credential of its own, so the leader authorizes the caller.
//
// Layer: server/api.
#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>
#include <stop_token>
#include <string>

#include "base/clock.h"
#include "base/error.h"
#include "http/client/client.h"
#include "http/message.h"

namespace almanac::server {

/// Requests that one server relays at once. Each holds a socket and its response.
inline constexpr std::size_t kRelaysMax = 128;

/// Whether the caller asks for a relay, and may have one. A request is relayed only once.
[[nodiscard]] bool WantsRelay(const http::Request& request);

/// Thread-safe.
class Relay {
 public:
  Relay(http::Sender& sender, const Clock& clock, std::string scheme);

  /// Sends `request` to the server at `leader`, which serves it only as a member of `group`.
  /// `done` gets that server's response, or kUnknownOutcome if a change may have been made. After
  /// any other error nothing was changed. `done` runs on the sender's thread or inside this call.
  /// `stop` ends the wait for the response; it cancels nothing on that server.
  void Send(const http::Request& request, const std::string& leader, const std::string& group,
            std::stop_token stop, std::function<void(Result<http::Response>)> done) const;
  /// Tells `done` whether a ping of `server` has timed out, which takes a few seconds.
  void Ping(const std::string& server, std::function<void(bool is_silent)> done) const;

 private:
  http::Sender& sender_;
  const Clock& clock_;
  std::string scheme_;
  std::shared_ptr<std::atomic<std::size_t>> running_;
};

}  // namespace almanac::server

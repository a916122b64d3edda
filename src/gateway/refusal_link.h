// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The connection to the privileged script that refuses addresses to the data node.
// packaging/gateway-refusal describes the protocol.
//
// Layer: gateway.
#pragma once

#include <set>
#include <string>
#include <utility>

#include "base/os/socket.h"
#include "gateway/shared_state.h"

namespace almanac::gateway {

enum class MemberKind : std::uint8_t { kServer, kDataNode };
using MemberAddress = std::pair<MemberKind, std::string>;

/// It logs and counts only what the script has confirmed. Confined to the loop; never blocks.
class RefusalLink {
 public:
  RefusalLink(std::string path, SharedState& shared) : path_(std::move(path)), shared_(shared) {}

  /// Connects, unless it is connected. False if refusals are off, or the script is unavailable.
  [[nodiscard]] bool Open();
  /// Asks for exactly these numeric addresses. Call it several times a second until is_idle().
  void Request(const std::set<MemberAddress>& wanted);

  [[nodiscard]] bool is_open() const { return socket_.valid(); }
  [[nodiscard]] bool is_idle() const { return requested_.empty() && !awaits_reply_; }

 private:
  void Send(const std::set<MemberAddress>& wanted);
  void Record(const std::set<MemberAddress>& in_force);
  void Abandon(const std::string& why);

  const std::string path_;
  SharedState& shared_;
  UniqueFd socket_;
  std::set<MemberAddress> requested_;
  Instant requested_at_{};
  bool awaits_reply_ = false;  ///< Only one request is under way, so no old ones pile up.
  std::string logged_failure_;
};

}  // namespace almanac::gateway

// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The nodes of this machine, where join and leave look for them: at the host's name and the default
// ports.
//
// Layer: ctl.
#pragma once

#include <optional>
#include <string>

#include "ctl/invocation.h"
#include "ctl/json_answers.h"
#include "ctl/survey.h"

namespace almanac::ctl {

inline std::string LocalMetaAddress(const Invocation& invocation) {
  return invocation.environment().hostname + ":8091";
}
inline std::string LocalDataAddress(const Invocation& invocation) {
  return invocation.environment().hostname + ":8088";
}

/// Whom join asks.
inline std::string JoinTarget(const std::vector<std::string>& arguments) {
  return arguments.empty() ? "localhost:8091" : arguments[0];
}

/// What answers at `address`; nothing unless it is a node of that type ("meta" or "data"). An error
/// where somebody is there, and doesn't answer in time.
inline std::expected<std::optional<ShownStatus>, Refusal> FindNode(Invocation& invocation,
                                                                   const std::string& address,
                                                                   std::string_view type) {
  const auto body = AskStatus(invocation, address, type);
  if (!body && body.error().code == ErrorCode::kTimeout) return std::unexpected(body.error());
  if (!body) {
    // The original says that nobody is there. People may wipe the machine then.
    const bool is_there =
        body.error().status != 0 || body.error().found.service != http::Service::kNone;
    if (is_there && type == "meta" && invocation.environment().has_reader) {
      invocation.Warn(address + " is running but refused the request: " + body.error().message);
    }
    return std::nullopt;
  }
  auto status = ParseStatus(*body);
  if (!status || status->node_type != type) return std::nullopt;
  return std::move(*status);
}

}  // namespace almanac::ctl

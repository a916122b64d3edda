// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Asks the leader to run one delete, and waits for its end.
//
// Layer: gateway.
#pragma once

#include <optional>
#include <string>

#include "gateway/clients/port_state.h"
#include "gateway/clients/strand.h"

namespace almanac::gateway {

struct DeleteRequest {
  std::string database{};
  std::string statement{};
  std::string user{};  ///< Empty if the node checks none.
  std::string address{};
};

/// Returns the statement's error, which is empty after a success. Nothing if the leader leaves
/// deletes to the nodes. No statement runs twice, and none begins after the return.
Async<std::optional<std::string>> AskLeaderToDelete(PortState& port, Strand& strand,
                                                    const DeleteRequest& request);

}  // namespace almanac::gateway

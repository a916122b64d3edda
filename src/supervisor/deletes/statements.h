// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Runs a client's statement on all owners, or on none (docs/internals/deletes.md).
//
// Layer: supervisor/deletes. Blocking: for worker threads.
#pragma once

#include <cstdint>
#include <string>

#include "supervisor/deletes/sessions.h"

namespace almanac::supervisor::deletes {

struct DeleteRequest {
  NodeId node{};         ///< The client's node.
  std::uint64_t id = 0;  ///< See wire::DeleteOrder::request.
  std::string database{};
  std::string statement{};
  model::Origin origin{};
};

struct DeleteOutcome {
  enum class Kind : std::uint8_t {
    kDone,
    kFailed,    ///< `error` is the client's whole error.
    kObstacle,  ///< Nothing has happened. The gateway repeats the request for some seconds.
    kWait,      ///< The same, but it only waits for its turn, so the gateway repeats it for longer.
    kPass,      ///< The gateway must give the statement to its node.
  };
  Kind kind = Kind::kDone;
  std::string error{};
};

[[nodiscard]] DeleteOutcome RunStatement(const DeleteEnvironment& env, store::LeaderTerm& term,
                                         const DeleteRequest& request);

}  // namespace almanac::supervisor::deletes

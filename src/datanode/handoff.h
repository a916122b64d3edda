// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The hinted handoff queues of a data node, from /debug/vars on its HTTP port.
//
// Layer: datanode. Blocking: for worker threads.
#pragma once

#include <cstdint>
#include <map>
#include <stop_token>
#include <string>
#include <utility>

#include "base/clock.h"
#include "base/error.h"
#include "base/strong_id.h"
#include "http/client/client.h"

namespace almanac::datanode {

/// A queue's attempts to deliver, since it was opened.
struct Deliveries {
  std::uint64_t succeeded = 0;
  std::uint64_t failed = 0;
};

/// By (target node, shard).
using QueueList = std::map<std::pair<NodeId, ShardId>, Deliveries>;

/// The hinted handoff queues on one data node. An empty queue remains listed until the node purges
/// it (`purge-interval`).
struct HandoffQueues {
  enum class State : std::uint8_t {
    kListed,       ///< `queues` is complete.
    kUnreachable,  ///< The node did not respond. Retry.
    kHidden,       ///< The node responded without the list, for example 401. Retrying cannot help.
  };
  State state = State::kUnreachable;
  QueueList queues;
  /// Why the state is not kListed.
  std::string reason;
};

struct HandoffAccess {
  bool use_tls = false;  ///< Of the TCP port.
  /// An admin, for nodes with `pprof-auth-enabled`. Empty: none.
  std::string user{};
  std::string password{};
};

/// Thread-safe.
class HandoffProbe {
 public:
  /// `clock` and `sender` outlive it.
  HandoffProbe(const Clock& clock, http::Sender& sender, HandoffAccess access)
      : clock_(clock), sender_(sender), access_(std::move(access)) {}

  /// The node walks its queues without a lock, so ask at most about once a second. The HTTP port
  /// has TLS settings of its own, so this tries the scheme of the TCP port and then the other. If
  /// the TCP port uses TLS, the password is never sent without it.
  [[nodiscard]] HandoffQueues ListQueues(const std::string& http_address,
                                         const std::stop_token& stop) const;

 private:
  [[nodiscard]] Result<http::ClientResponse> GetDebugVars(const std::string& address, bool use_tls,
                                                          const std::stop_token& stop) const;

  const Clock& clock_;
  http::Sender& sender_;
  const HandoffAccess access_;
};

}  // namespace almanac::datanode

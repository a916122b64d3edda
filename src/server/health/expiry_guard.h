// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Keeps a data node whose clock is ahead from deleting shard groups. Each node checks the retention
// by its own clock, and a group that one node deletes is deleted on all. If its command is refused,
// the node keeps its files, and tries again at its next check.
//
// Layer: server/health. The decision is in host_clocks.h.
#pragma once

#include <map>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "base/os/thread.h"
#include "model/commands.h"
#include "server/health/health.h"
#include "server/health/host_clocks.h"
#include "store/store.h"

namespace almanac::supervisor {
class Census;
}  // namespace almanac::supervisor

namespace almanac::server {

/// Borrowed. The pool must be stopped before the ExpiryGuard is destroyed.
struct ExpiryGuardEnvironment {
  const store::Store& store;
  const supervisor::Census& census;
  HostClockReader& clocks;
  WorkerPool& pool;
  const Clock& clock;
};

/// For the leader. Thread-safe.
class ExpiryGuard {
 public:
  explicit ExpiryGuard(const ExpiryGuardEnvironment& environment) : env_(environment) {}

  /// kRejected if the group has not expired. `caller` describes the sender of the command. Blocks
  /// for a few seconds at most.
  [[nodiscard]] Status Check(const model::DeleteShardGroup& command, const std::string& caller);
  /// Ends the warnings for nodes whose clocks have been corrected. Never blocks.
  void Tick();
  /// One for each data node that has been refused, and would be refused again.
  [[nodiscard]] std::vector<HealthReason> warnings() const;

 private:
  struct Refusal {
    NodeId node;  ///< 0 if no clock explains the command.
    std::string policy;
    model::UnixNanos expiry = 0;
    Instant confirmed_at;
  };

  /// Blocks.
  void ReviewRefusals();
  void NoteRefusal(const HostClocks& clocks, const std::string& caller, Refusal refusal);

  const ExpiryGuardEnvironment env_;

  mutable std::mutex mutex_;                 ///< Leaf; guards the next two.
  std::map<std::string, Refusal> refusals_;  ///< By the node's name in the warning.
  Instant next_review_ = Instant::min();
};

}  // namespace almanac::server

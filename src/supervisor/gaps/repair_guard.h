// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Keeps a repair from undoing a DELETE (see gateways/delete_desk.h).
//
// Layer: supervisor/gaps. Blocking: for worker threads.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "supervisor/gaps/environment.h"
#include "supervisor/gateways/delete_desk.h"

namespace almanac::supervisor::gaps {

/// Construct it with the state from which the repair has taken its limits. Thread-compatible.
class RepairGuard {
 public:
  /// `env` and `term` must outlive it.
  RepairGuard(const GapEnvironment& env, store::LeaderTerm& term, const model::Cluster& cluster,
              std::set<std::string> databases);
  ~RepairGuard();
  RepairGuard(const RepairGuard&) = delete;
  RepairGuard& operator=(const RepairGuard&) = delete;

  /// Tells the gateways, unless they know, and waits some seconds for them. Then as WhyStop().
  [[nodiscard]] std::string Acquire();
  /// Why the repair must not write now; empty if it may. Never blocks.
  [[nodiscard]] std::string WhyStop() const;

 private:
  const GapEnvironment& env_;
  const std::stop_token stop_;
  const std::shared_ptr<DeleteDesk> desk_;
  const std::set<std::string> databases_;
  std::map<std::string, UnixNanos> undeleted_since_;
  std::vector<NodeId> gateways_;  ///< Those of the running nodes.
  std::uint64_t id_ = 0;
};

}  // namespace almanac::supervisor::gaps

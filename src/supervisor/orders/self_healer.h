// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Starts a heal on the leader when DecideSelfHeal() says so.
//
// Layer: supervisor/orders.
#pragma once

#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "supervisor/orders/job_starter.h"

namespace almanac::supervisor {

/// The referenced objects must outlive the healer.
struct SelfHealerEnvironment {
  store::Store& store;
  std::function<bool()> leads;  ///< Whether this server serves as the leader. Must not block.
  Census& census;
  JobStarter& starter;  ///< Stopped before the healer is destroyed.
  const Clock& clock;
};

/// Thread-safe.
class SelfHealer {
 public:
  /// A `heal_after` of zero turns it off.
  SelfHealer(Duration heal_after, const SelfHealerEnvironment& environment)
      : heal_after_(heal_after), env_(environment) {}

  /// Never blocks. Confined to one thread.
  void Tick();
  /// What it is doing, or why it does nothing. Current on the leader only.
  [[nodiscard]] std::string status() const;

 private:
  /// The nodes to heal now.
  [[nodiscard]] std::vector<NodeId> Decide();
  void Record(const Result<PlannedJob>& planned);

  const Duration heal_after_;
  const SelfHealerEnvironment env_;

  mutable std::mutex mutex_;  ///< Guards the rest.
  std::optional<Instant> last_outage_;
  Instant next_attempt_ = Instant::min();  ///< Instant::max() while a plan is being made.
  std::string situation_ = "off";
  std::string last_attempt_;
};

}  // namespace almanac::supervisor

// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Gives existing shards more replicas when their minimum has risen: after a second data node has
// joined, or an exception has ended. Replicas that are lost otherwise are left to `heal`.
//
// Layer: supervisor/orders.
#pragma once

#include <cstdint>
#include <functional>
#include <mutex>
#include <utility>

#include "supervisor/orders/job_starter.h"

namespace almanac::supervisor {

/// Thread-safe.
class MinimumKeeper {
 public:
  /// The referenced objects must outlive the keeper, and `starter` must stop before it is
  /// destroyed. `leads` must not block.
  MinimumKeeper(store::Store& store, std::function<bool()> leads, JobStarter& starter,
                const Clock& clock)
      : store_(store), leads_(std::move(leads)), starter_(starter), clock_(clock) {}

  /// Never blocks.
  void Tick();

 private:
  void Record(const Result<PlannedJob>& planned, std::uint64_t raises);
  void Settle(std::uint64_t raises);

  store::Store& store_;
  const std::function<bool()> leads_;
  JobStarter& starter_;
  const Clock& clock_;

  std::mutex mutex_;  ///< Guards the rest.
  bool is_planning_ = false;
  std::uint64_t raises_ = 0;  ///< The next three are about this count of raises.
  model::JobId job_;
  Duration pause_{};
  Instant next_attempt_ = Instant::min();
};

}  // namespace almanac::supervisor

// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads the clocks of all servers and data nodes of the cluster.
//
// Layer: server/health. Blocking: for worker threads.
#pragma once

#include <functional>
#include <utility>

#include "base/os/waiting.h"
#include "server/health/clock_votes.h"
#include "server/membership/member.h"
#include "store/store.h"

namespace almanac::server {

/// The referenced objects must outlive the reader.
struct HostClockEnvironment {
  const store::Store& store;
  const Member& member;
  std::function<bool(const model::Node&)> is_known;  ///< See Census::IsKnown().
  ClockSource servers;
  ClockSource data_nodes;
  const Clock& clock;
};

/// Thread-safe.
class HostClockReader {
 public:
  explicit HostClockReader(HostClockEnvironment environment) : env_(std::move(environment)) {}

  /// Takes a few seconds at most. Callers within a few seconds share one reading.
  [[nodiscard]] HostClocks Read();

 private:
  const HostClockEnvironment env_;
  WaitableMutex reading_;  ///< Guards the next two.
  HostClocks clocks_;
  Instant clocks_valid_until_ = Instant::min();
};

}  // namespace almanac::server

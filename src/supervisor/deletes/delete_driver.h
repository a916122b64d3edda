// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Runs the clients' deletes on the leader, and settles what they leave.
//
// Layer: supervisor/deletes.
#pragma once

#include <atomic>
#include <functional>
#include <utility>

#include "base/os/periodic_task.h"
#include "base/os/thread.h"
#include "supervisor/deletes/statements.h"

namespace almanac::supervisor::deletes {

/// Thread-safe.
class DeleteDriver {
 public:
  explicit DeleteDriver(DeleteEnvironment environment) : env_(std::move(environment)) {}
  ~DeleteDriver() { Stop(); }
  DeleteDriver(const DeleteDriver&) = delete;
  DeleteDriver& operator=(const DeleteDriver&) = delete;

  /// Never blocks. `done` runs once, on any thread.
  void Submit(DeleteRequest request, const std::function<void(const DeleteOutcome&)>& done);
  /// Call it a few times a second. It never blocks.
  void Tick();
  /// Returns when no call is running. End the term first.
  void Stop();

 private:
  static constexpr unsigned kStatementsAtOnce = 8;

  const DeleteEnvironment env_;
  std::atomic<unsigned> running_{0};
  WorkerPool statements_{"delete", kStatementsAtOnce, kStatementsAtOnce};
  WorkerPool chores_{"delete-settle", 3, 3};
  PeriodicTask review_{chores_, env_.gaps.clock};
  PeriodicTask end_{chores_, env_.gaps.clock};
  PeriodicTask remove_{chores_, env_.gaps.clock};
};

}  // namespace almanac::supervisor::deletes

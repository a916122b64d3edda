// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Work that may block, off the raft loop, and its continuation back on it.
//
// Layer: consensus/raft/transport; the node gives it to the core as well.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>

#include "base/os/event_loop.h"
#include "base/os/thread.h"
#include "consensus/raft/raft_core.h"

namespace almanac::consensus::raft {

/// Confined to the loop, but for the work itself.
class PoolRunner final : public BackgroundRunner {
 public:
  PoolRunner(WorkerPool& workers, std::shared_ptr<EventLoop> loop)
      : workers_(workers), loop_(std::move(loop)) {}
  ~PoolRunner() override;
  PoolRunner(const PoolRunner&) = delete;
  PoolRunner& operator=(const PoolRunner&) = delete;

  [[nodiscard]] bool Run(std::function<Status()> work, std::function<void(Status)> then) override;

  /// No continuation runs any more. `idle` runs once nothing is left in the pool, perhaps inside
  /// this call.
  void Stop(Task idle);

 private:
  void OnDone();

  WorkerPool& workers_;
  const std::shared_ptr<EventLoop> loop_;
  std::size_t running_ = 0;
  bool is_stopped_ = false;
  Task idle_;
};

}  // namespace almanac::consensus::raft

// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The threads of a simulated world: production code that starts threads and waits, on one OS thread
// and in virtual time.
//
// Layer: testing/sim.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <unordered_map>
#include <vector>

#include "base/os/scheduler.h"
#include "testing/sim/event_queue.h"
#include "testing/sim/fiber.h"

namespace almanac::testing::sim {

/// Who waits goes on from the event queue, never inside the call that woke it. The order is that of
/// the queue, so that the same seed gives the same run.
class FiberScheduler final : public Scheduler {
 public:
  explicit FiberScheduler(EventQueue& queue) : queue_(queue), in_force_(*this) {}
  ~FiberScheduler() override;

  [[nodiscard]] ThreadId Start(std::function<void()> body) override;
  void Join(ThreadId thread) override;
  [[nodiscard]] bool IsCurrent(ThreadId thread) const override { return thread == running_; }
  [[nodiscard]] bool Wait(const void* place, Deadline until) override;
  void WakeAll(const void* place) override;

  /// Started and not over yet.
  [[nodiscard]] std::size_t alive() const { return threads_.size(); }

 private:
  struct SimThread {
    std::unique_ptr<Fiber> fiber;
    const void* place = nullptr;  ///< Where it waits.
    std::uint64_t wait = 0;       ///< Which of its waits this is.
    bool is_waiting = false;
    bool is_woken = false;
  };
  void GoOn(ThreadId thread, std::uint64_t wait, bool is_woken);
  void Run(ThreadId thread, SimThread& state);

  EventQueue& queue_;
  std::map<ThreadId, std::unique_ptr<SimThread>> threads_;
  std::unordered_map<const void*, std::vector<ThreadId>> waiting_;
  ThreadId next_ = 1;
  ThreadId running_ = 0;
  ScopedScheduler in_force_;
};

}  // namespace almanac::testing::sim

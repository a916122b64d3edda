// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Threads as fibers.
//
// Layer: testing/sim.
#include "testing/sim/fiber_scheduler.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace almanac::testing::sim {

FiberScheduler::~FiberScheduler() {
  CHECK(threads_.empty(), "threads of the simulated world have not ended");
}

Scheduler::ThreadId FiberScheduler::Start(std::function<void()> body) {
  const ThreadId id = next_++;
  auto thread = std::make_unique<SimThread>();
  thread->fiber = std::make_unique<Fiber>(std::move(body));
  threads_.emplace(id, std::move(thread));
  queue_.After(Duration(0), [this, id] { Run(id, *threads_.at(id)); });
  return id;
}

void FiberScheduler::Run(ThreadId id, SimThread& state) {
  CHECK(running_ == 0, "a fiber runs inside another one");
  running_ = id;
  state.fiber->Resume();
  running_ = 0;
  if (!state.fiber->is_over()) return;
  // Whoever joins it waits at its state.
  const void* place = &state;
  threads_.erase(id);
  WakeAll(place);
}

void FiberScheduler::Join(ThreadId thread) {
  for (;;) {
    const auto found = threads_.find(thread);
    if (found == threads_.end()) return;
    (void)Wait(found->second.get(), Deadline::max());
  }
}

bool FiberScheduler::Wait(const void* place, Deadline until) {
  CHECK(running_ != 0, "something that must not block waits");
  if (until <= queue_.now()) return false;
  SimThread& self = *threads_.at(running_);
  const std::uint64_t wait = ++self.wait;
  self.place = place;
  self.is_waiting = true;
  self.is_woken = false;
  waiting_[place].push_back(running_);
  if (until != Deadline::max()) {
    queue_.At(until, [this, id = running_, wait] { GoOn(id, wait, false); });
  }
  self.fiber->Yield();
  return self.is_woken;
}

void FiberScheduler::WakeAll(const void* place) {
  const auto found = waiting_.extract(place);
  if (found.empty()) return;
  for (const ThreadId id : found.mapped()) {
    queue_.After(Duration(0), [this, id, wait = threads_.at(id)->wait] { GoOn(id, wait, true); });
  }
}

void FiberScheduler::GoOn(ThreadId id, std::uint64_t wait, bool is_woken) {
  const auto thread = threads_.find(id);
  if (thread == threads_.end()) return;
  SimThread& state = *thread->second;
  if (!state.is_waiting || state.wait != wait) return;
  state.is_waiting = false;
  state.is_woken = is_woken;
  if (const auto at = waiting_.find(state.place); at != waiting_.end()) {
    std::erase(at->second, id);
    if (at->second.empty()) waiting_.erase(at);
  }
  Run(id, state);
}

}  // namespace almanac::testing::sim

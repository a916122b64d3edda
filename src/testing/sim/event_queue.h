// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Virtual time: what happens next, and a clock that shows when.
//
// Layer: testing/sim. Everything in a simulated world runs from here, on one thread.
#pragma once

#include <cstdint>
#include <queue>
#include <vector>

#include "base/clock.h"
#include "base/os/thread.h"

namespace almanac::testing::sim {

/// Events in the order of their time; at the same time, in the order in which they were asked for.
/// Thread-compatible.
class EventQueue {
 public:
  EventQueue() = default;
  EventQueue(const EventQueue&) = delete;
  EventQueue& operator=(const EventQueue&) = delete;

  [[nodiscard]] Instant now() const { return now_; }
  /// Since the world began.
  [[nodiscard]] Duration elapsed() const { return now_ - Instant(); }
  void At(Instant when, Task task);
  void After(Duration delay, Task task) { At(now_ + delay, std::move(task)); }
  /// Runs all that happens up to `until`, which is then now.
  void RunUntil(Instant until);
  void RunFor(Duration time) { RunUntil(now_ + time); }

 private:
  struct Event {
    Instant when;
    std::uint64_t sequence;
    Task task;
  };
  struct IsLater {
    bool operator()(const Event& a, const Event& b) const {
      return a.when != b.when ? a.when > b.when : a.sequence > b.sequence;
    }
  };
  std::priority_queue<Event, std::vector<Event>, IsLater> events_;
  std::uint64_t sequence_ = 0;
  Instant now_;
};

/// Both clocks of a simulated process. Thread-compatible.
class SimClock final : public Clock {
 public:
  explicit SimClock(const EventQueue& queue) : queue_(queue) {}
  [[nodiscard]] Instant Now() const override { return queue_.now(); }
  [[nodiscard]] WallTime WallNow() const override {
    return {kWallBegin + queue_.elapsed().count()};
  }

 private:
  static constexpr std::int64_t kWallBegin = 1'700'000'000'000'000'000;
  const EventQueue& queue_;
};

}  // namespace almanac::testing::sim

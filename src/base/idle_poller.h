// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Keeps a processor awake between two pieces of work that follow one another closely.
//
// Layer: base.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>

#include "base/clock.h"
#include "base/os/thread.h"

namespace almanac {

/// A processor with nothing to do halts, and takes tens of microseconds to come back, most of all
/// in a virtual machine: several times a command, longer than all of our code for it (decision
/// 0027). So a thread polls the clock there for a moment instead, in the kernel's idle class
/// (SCHED_IDLE): it gives way at once to the other threads of this process.
///
/// On a busy machine it may get its turn after seconds only. So it shares atomics with the worker,
/// and no lock; and it ends with the process, whose last work is done by then.
class IdlePoller {
 public:
  /// Polls for `span` after each piece of work. Zero: never, and there is no thread. `clock`
  /// outlives it.
  IdlePoller(Duration span, const Clock& clock);
  ~IdlePoller();
  IdlePoller(const IdlePoller&) = delete;
  IdlePoller& operator=(const IdlePoller&) = delete;

  /// The calling thread is about to wait, and to go on soon: its processor is kept awake. From one
  /// thread at a time; a system call only where the poller sleeps.
  void OnWork();

 private:
  void Run();
  [[nodiscard]] std::uint32_t Poll() const;

  const Duration span_;
  const Clock& clock_;
  std::atomic<std::uint32_t> works_{0};  ///< Pieces of work so far, and one for the end.
  std::atomic<int> processor_{-1};       ///< Where the worker was at last.
  std::atomic<bool> is_stopping_{false};
  std::unique_ptr<Thread> thread_;  ///< The last member: it uses the others.
};

}  // namespace almanac

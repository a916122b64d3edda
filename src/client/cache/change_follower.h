// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Does something after each change of the metadata, on a thread of its own.
//
// Layer: client.
#pragma once

#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <string>

#include "base/clock.h"
#include "base/os/thread.h"
#include "base/os/waiting.h"
#include "client/cache/snapshot_cell.h"
#include "client/close_signal.h"

namespace almanac::client {

/// Has its thread from the beginning, since there may be none left, and follows once told to: who
/// needs several threads can give up those it got. Closing the cell ends it, and the destructor
/// waits for that; one that never began just ends.
class ChangeFollower {
 public:
  /// Calls `follow` with the current version whenever it is another than at the last call, at most
  /// once in `interval`, and a last time at the end if something is left. `seen` is the cell's
  /// version() that needs no call. What `follow` answers with false it gets again. All outlive the
  /// follower.
  ChangeFollower(std::string name, const Clock& clock, const SnapshotCell& cell,
                 CloseSignal& closing, Duration interval, std::uint64_t seen,
                 std::function<bool(const ClusterPtr&)> follow)
      : clock_(clock),
        cell_(cell),
        closing_(closing),
        interval_(interval),
        follow_(std::move(follow)),
        seen_(seen),
        thread_(std::move(name), [this] { Run(); }) {}
  ~ChangeFollower() { Decide(false); }
  ChangeFollower(const ChangeFollower&) = delete;
  ChangeFollower& operator=(const ChangeFollower&) = delete;

  void Begin() { Decide(true); }

 private:
  /// The first decision counts.
  void Decide(bool follows) {
    {
      const std::lock_guard lock(mutex_);
      if (!follows_) follows_ = follows;
    }
    decided_.NotifyAll();
  }
  [[nodiscard]] bool AwaitDecision() {
    std::unique_lock lock(mutex_);
    decided_.Wait(lock, [this] { return follows_.has_value(); });
    return *follows_;
  }
  void Run() {
    if (!AwaitDecision()) return;
    while (cell_.AwaitVersionAfter(seen_)) {
      Follow();
      if (interval_ > Duration::zero()) (void)closing_.PauseUntil(clock_.Now() + interval_);
    }
    if (cell_.version() != seen_) Follow();
  }
  void Follow() {
    // First: what comes in between is followed once more, never missed.
    const std::uint64_t version = cell_.version();
    if (follow_(cell_.Load())) seen_ = version;
  }

  const Clock& clock_;
  const SnapshotCell& cell_;
  CloseSignal& closing_;
  const Duration interval_;
  const std::function<bool(const ClusterPtr&)> follow_;
  std::uint64_t seen_;  ///< Confined to the thread, once that runs.
  std::mutex mutex_;
  Condition decided_;
  std::optional<bool> follows_;  ///< Guarded by mutex_.
  Thread thread_;
};

}  // namespace almanac::client

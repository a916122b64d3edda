// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Looks from time to time at the meta directory's free space, and whether it is still there. Open
// files outlive their names: a server whose directory was deleted goes on as if nothing were, and
// has nothing to start from.
//
// Layer: apps.
#pragma once

#include <atomic>
#include <mutex>
#include <optional>

#include "base/clock.h"
#include "base/os/disk_space.h"
#include "base/os/thread.h"
#include "store/meta_directory.h"

namespace almanac::apps {

/// Borrows everything; the pool ends before this does. Looks on the pool, since a disk may hang.
class DirectoryWatch {
 public:
  DirectoryWatch(const store::MetaDirectory& directory, WorkerPool& pool, const Clock& clock)
      : directory_(directory), pool_(pool), clock_(clock) {}

  /// A few times a second, on one thread.
  void Tick();
  /// What was found last. Any thread.
  [[nodiscard]] bool is_gone() const { return is_gone_.load(std::memory_order_relaxed); }
  [[nodiscard]] std::optional<DiskSpace> disk() const {
    const std::lock_guard lock(mutex_);
    return disk_;
  }

 private:
  void Look();

  const store::MetaDirectory& directory_;
  WorkerPool& pool_;
  const Clock& clock_;
  Instant next_look_{};  ///< Confined to the thread of Tick().
  std::atomic<bool> is_looking_{false};
  std::atomic<bool> is_gone_{false};
  mutable std::mutex mutex_;  ///< Guards the next one.
  std::optional<DiskSpace> disk_;
};

}  // namespace almanac::apps

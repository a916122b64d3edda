// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Ends the process where its stop doesn't: a name server that says nothing holds a thread for 20 s
// and more, and a disk may hang for ever.
//
// Layer: apps.
#pragma once

#include <condition_variable>
#include <cstdlib>
#include <functional>
#include <mutex>
#include <utility>

#include "base/clock.h"
#include "base/log.h"
#include "base/log_queue.h"
#include "base/os/thread.h"

namespace almanac::apps {

/// While it lives the process has `limit` to go on; then it ends with status 0. What was
/// acknowledged is on the disk by then, as it would be after a crash.
class StopLimit {
 public:
  /// `clean_up` runs before it ends so.
  StopLimit(Duration limit, std::function<void()> clean_up)
      : thread_("stop-limit", [this, limit, clean_up = std::move(clean_up)] {
          std::unique_lock lock(mutex_);
          if (changed_.wait_for(lock, limit, [this] { return is_over_; })) return;
          log::Warn(
              "Shutdown takes too long because a disk or a DNS server does not respond; exiting");
          clean_up();
          log::FlushQueue();
          std::_Exit(0);
        }) {}
  ~StopLimit() {
    {
      const std::lock_guard lock(mutex_);
      is_over_ = true;
    }
    changed_.notify_all();
  }
  StopLimit(const StopLimit&) = delete;
  StopLimit& operator=(const StopLimit&) = delete;

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  bool is_over_ = false;  ///< Guarded by mutex_.
  Thread thread_;         ///< Last: it uses the others.
};

}  // namespace almanac::apps

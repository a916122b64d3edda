// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/os/waiting.h"

#include <thread>

namespace almanac {

bool Condition::WaitOnce(std::unique_lock<std::mutex>& lock, Deadline until) {
  if (Scheduler* scheduler = Scheduler::Current()) {
    lock.unlock();
    const bool is_in_time = scheduler->Wait(this, until);
    lock.lock();
    return is_in_time;
  }
  if (until == Deadline::max()) {
    machine_.wait(lock);
    return true;
  }
  return machine_.wait_until(lock, until) == std::cv_status::no_timeout;
}

void Condition::NotifyAll() {
  if (Scheduler* scheduler = Scheduler::Current()) return scheduler->WakeAll(this);
  machine_.notify_all();
}

void Condition::NotifyOne() {
  if (Scheduler* scheduler = Scheduler::Current()) return scheduler->WakeAll(this);
  machine_.notify_one();
}

void WaitableMutex::lock() {
  std::unique_lock lock(mutex_);
  freed_.Wait(lock, [this] { return !is_held_; });
  is_held_ = true;
}

bool WaitableMutex::try_lock() {
  const std::lock_guard lock(mutex_);
  if (is_held_) return false;
  is_held_ = true;
  return true;
}

void WaitableMutex::unlock() {
  {
    const std::lock_guard lock(mutex_);
    is_held_ = false;
  }
  freed_.NotifyOne();
}

void SleepFor(const Clock& clock, Duration span) {
  if (Scheduler* scheduler = Scheduler::Current()) {
    const char nobody = 0;
    const Deadline until = clock.Now() + span;
    while (scheduler->Wait(&nobody, until)) {
    }
    return;
  }
  std::this_thread::sleep_for(span);
}

}  // namespace almanac

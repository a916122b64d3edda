// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What many may want to know and only other machines can say: asked once at a time.
//
// Layer: server/api.
#pragma once

#include <functional>
#include <mutex>
#include <utility>
#include <vector>

#include "base/os/thread.h"

namespace almanac::server {

/// Thread-safe. Keeps one worker busy at most, however many ask. `Answer()` means that nobody can
/// say.
template <typename Answer>
class SharedQuestion {
 public:
  using Done = std::function<void(const Answer&)>;

  /// `ask` blocks, on a worker of `pool`; both outlive whoever asks.
  SharedQuestion(std::function<Answer()> ask, WorkerPool& pool)
      : ask_(std::move(ask)), pool_(pool) {}

  /// `done` gets an answer to a question that was put after this call, on any thread.
  void Ask(Done done) {
    {
      const std::lock_guard lock(mutex_);
      waiting_.push_back(std::move(done));
      if (std::exchange(is_running_, true)) return;
    }
    if (pool_.Submit([this] { Run(); })) return;
    std::vector<Done> turned_away;
    {
      const std::lock_guard lock(mutex_);
      is_running_ = false;
      turned_away.swap(waiting_);
    }
    for (const Done& waiter : turned_away) waiter(Answer());
  }

 private:
  void Run() {
    for (;;) {
      std::vector<Done> asking;
      {
        const std::lock_guard lock(mutex_);
        asking.swap(waiting_);
        is_running_ = !asking.empty();
        if (!is_running_) return;
      }
      const Answer answer = ask_();
      for (const Done& waiter : asking) waiter(answer);
    }
  }

  const std::function<Answer()> ask_;
  WorkerPool& pool_;
  std::mutex mutex_;
  std::vector<Done> waiting_;  ///< For the next question: the one under way may be too old.
  bool is_running_ = false;
};

}  // namespace almanac::server

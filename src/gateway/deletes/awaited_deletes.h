// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The deletes of this gateway's clients that the leader has been asked to run.
//
// Layer: gateway. No I/O.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>

#include "base/clock.h"

namespace almanac::gateway {

/// The leader runs a statement only after this gateway has confirmed the request. So one that was
/// given up before that has had no effect, and never will. Thread-safe.
class AwaitedDeletes {
 public:
  /// `first_id` is random.
  explicit AwaitedDeletes(std::uint64_t first_id) : last_id_(first_id) {}

  [[nodiscard]] std::uint64_t Add() {
    const std::lock_guard lock(mutex_);
    return ordered_at_.emplace(++last_id_, std::nullopt).first->first;
  }
  /// Notes an order of the leader. False if the request has been given up.
  [[nodiscard]] bool Confirm(std::uint64_t id, Instant now) {
    const std::lock_guard lock(mutex_);
    const auto found = ordered_at_.find(id);
    if (found != ordered_at_.end()) found->second = now;
    return found != ordered_at_.end();
  }
  /// The time of the last order. Without one, it gives the request up if `gives_up` is set.
  [[nodiscard]] std::optional<Instant> OrderedAt(std::uint64_t id, bool gives_up) {
    const std::lock_guard lock(mutex_);
    const std::optional<Instant> time = ordered_at_.at(id);
    if (!time && gives_up) ordered_at_.erase(id);
    return time;
  }
  void Remove(std::uint64_t id) {
    const std::lock_guard lock(mutex_);
    ordered_at_.erase(id);
  }

 private:
  std::mutex mutex_;
  std::uint64_t last_id_;
  std::map<std::uint64_t, std::optional<Instant>> ordered_at_;
};

}  // namespace almanac::gateway

// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Tells the recorder of gaps which data node may be running the continuous queries.
//
// Layer: supervisor/gaps/results. No I/O.
#pragma once

#include <mutex>
#include <utility>

#include "base/strong_id.h"

namespace almanac::supervisor::gaps {

/// Each term of leadership has its own. Thread-safe.
class RunWatch {
 public:
  /// A node asks for the lease before each run, so its request also ends its previous one.
  void NoteRequest(NodeId node, bool is_granted) {
    const std::lock_guard lock(mutex_);
    if (is_granted) running_ = granted_ = node;
    if (!is_granted && running_ == node) running_ = {};
  }

  /// Returns a node that may have run since the last call, or 0.
  [[nodiscard]] NodeId TakeRunner() {
    const std::lock_guard lock(mutex_);
    return std::exchange(granted_, running_);
  }

 private:
  std::mutex mutex_;
  NodeId running_;
  NodeId granted_;
};

}  // namespace almanac::supervisor::gaps

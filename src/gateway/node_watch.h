// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Tells the gate when the node listens, answers and ends. It keeps one idle connection for that.
//
// Layer: gateway.
#pragma once

#include <memory>
#include <string>

#include "gateway/channel.h"
#include "gateway/shared_state.h"

namespace almanac::gateway {

/// Confined to the loop.
class NodeWatch {
 public:
  /// The referenced objects must outlive the watch. `on_change` runs after the gate has changed.
  NodeWatch(EventLoop& loop, const NodeEndpoint& node, SharedState& shared, Task on_change)
      : loop_(loop), node_(node), shared_(shared), on_change_(std::move(on_change)) {}

  /// Call it once. The loop must end before the watch is destroyed.
  void Connect();

 private:
  void Advance();
  void Retry(const std::string& why);

  EventLoop& loop_;
  const NodeEndpoint& node_;
  SharedState& shared_;
  const Task on_change_;
  std::unique_ptr<Channel> link_;
  ByteQueue question_{shared_.queues};
  Duration question_delay_{};
  EventLoop::TimerId question_timer_{};
  std::string last_failure_;
};

}  // namespace almanac::gateway

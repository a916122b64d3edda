// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Moves data nodes away from an unhealthy meta server: that server ends their polls, and the leader
// lists another server first.
//
// Layer: server/failover. The decisions are in follow_check.h and order_check.h.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "base/clock.h"
#include "base/error.h"
#include "server/failover/follow_check.h"
#include "server/failover/order_check.h"
#include "server/failover/starting_nodes.h"
#include "server/watch/watch_hub.h"
#include "store/store.h"

namespace almanac::server {

using IndexDone = std::function<void(const std::optional<MetaIndex>&)>;

/// Borrowed for the life of Failover.
struct FailoverEnvironment {
  store::Store& store;
  WatchHub& hub;
  /// Asks another server, the leader, for its Index. Never blocks.
  std::function<void(IndexDone)> ask_leader;
  const Clock& clock;
};

/// Thread-safe, except that Tick() is confined to one thread.
class Failover {
 public:
  explicit Failover(FailoverEnvironment environment) : env_(std::move(environment)) {}

  /// Call a few times a second; never blocks.
  void Tick(const Handicaps& handicaps);

  /// Fails with the reason while data nodes must not wait at this server.
  [[nodiscard]] Status CheckFollowing() const;
  /// Keep the result for as long as a data node's poll is held.
  [[nodiscard]] std::shared_ptr<const void> NoteHeldPoll() const { return held_polls_; }
  [[nodiscard]] StartingNodes& starting_nodes() { return starting_nodes_; }

 private:
  void CheckSelf(const model::Cluster& cluster, const consensus::MemberStatus& raft);
  void AskForIndex();
  void Reorder(const model::Cluster& cluster, const model::ReorderMetaNodes& command);

  const FailoverEnvironment env_;
  /// Every held poll owns a copy, so the use count tells whether there are any.
  const std::shared_ptr<const void> held_polls_ = std::make_shared<char>();
  std::atomic<Following> following_{Following::kYes};
  StartingNodes starting_nodes_;
  OrderCheck order_check_;  ///< Confined to the thread of Tick().

  std::mutex mutex_;  ///< Leaf; guards the fields below.
  FollowCheck follow_check_;
  std::string reorder_error_;  ///< Logged once until it changes.
};

}  // namespace almanac::server

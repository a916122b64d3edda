// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/failover/failover.h"

#include <utility>

#include "base/log.h"

namespace almanac::server {

void Failover::Tick(const Handicaps& handicaps) {
  const auto consensus = env_.store.consensus();
  const auto raft = consensus == nullptr ? consensus::MemberStatus() : consensus->status();
  const auto view = env_.store.view();
  CheckSelf(*view->cluster, raft);
  if (const auto command = order_check_.Next(*view->cluster, raft, env_.clock.Now(), handicaps)) {
    Reorder(*view->cluster, *command);
  }
}

Status Failover::CheckFollowing() const {
  const Following following = following_.load();
  if (following == Following::kYes) return {};
  return Fail(ErrorCode::kUnavailable, std::string(Describe(following)) + "; ask another server");
}

void Failover::CheckSelf(const model::Cluster& cluster, const consensus::MemberStatus& raft) {
  const FollowFacts facts{
      .has_peers = cluster.private_state().members->members.size() > 1,
      .has_leader = raft.leadership.leader != RaftId(),
      .is_disk_failing = raft.is_disk_stalled || raft.is_disk_full || raft.lacks_room_for_snapshot,
      .is_polled = held_polls_.use_count() > 1,
      .index = cluster.index()};
  std::unique_lock lock(mutex_);
  const FollowCheck::Step step = follow_check_.Next(facts, env_.clock.Now());
  lock.unlock();
  if (step.asks_leader) AskForIndex();
  // The flag is set first: a poll either sees it or is parked before the hub ends all polls.
  if (following_.exchange(step.following) == step.following) return;
  if (const Status following = CheckFollowing(); !following) {
    log::Warn("Refusing the polls of data nodes", {{"reason", Describe(step.following)}});
    env_.hub.TurnAwayDataNodes(following.error());
  } else {
    log::Info("Accepting the polls of data nodes again");
  }
}

void Failover::AskForIndex() {
  const auto hear = [this](const std::optional<MetaIndex>& index) {
    const std::lock_guard lock(mutex_);
    follow_check_.Hear(index);
  };
  env_.store.ReadBarrier([this, hear](const Status& is_leader) {
    if (is_leader) {
      hear(env_.store.view()->cluster->index());
    } else {
      env_.ask_leader(hear);
    }
  });
}

void Failover::Reorder(const model::Cluster& cluster, const model::ReorderMetaNodes& command) {
  const std::string first = cluster.public_state().meta_nodes->nodes.front().http_address;
  const bool is_for_role = !order_check_.is_first_unhealthy();
  env_.store.ExecuteOwn(command, [this, first,
                                  is_for_role](const Result<store::Executed>& executed) {
    const std::string error = executed ? executed->outcome.error : executed.error().message;
    std::unique_lock lock(mutex_);
    const bool is_repeated = std::exchange(reorder_error_, error) == error;
    lock.unlock();
    if (is_for_role) {
      if (error.empty()) log::Info("Moved the tie-breaker behind the other healthy meta servers");
    } else if (error.empty()) {
      log::Warn("Moved an unhealthy meta server from the first place; data nodes now use another",
                {{"server", first}});
    } else if (!is_repeated) {
      log::Warn("Failed to move an unhealthy meta server from the first place; will retry",
                {{"server", first}, {"error", error}});
    }
  });
}

}  // namespace almanac::server

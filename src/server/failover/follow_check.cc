// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/failover/follow_check.h"

#include <algorithm>

namespace almanac::server {

std::string_view Describe(Following following) {
  switch (following) {
    case Following::kYes:
      return "this server follows the cluster";
    case Following::kDiskFailing:
      return "this server's disk is full or stalled";
    case Following::kNoLeader:
      return "this server has no leader";
    case Following::kUnconfirmed:
      return "this server is behind the leader or cannot reach it";
  }
  return "";
}

FollowCheck::Step FollowCheck::Next(const FollowFacts& facts, Instant now) {
  if (facts.has_leader || !facts.has_peers) leader_seen_ = now;
  // The leader is asked only while a data node depends on the answer, so idle servers stay idle.
  const bool is_watching = facts.has_peers && (following_ == Following::kUnconfirmed ||
                                               (following_ == Following::kYes && facts.is_polled));
  if (!is_watching) {
    confirmed_at_ = now;
    target_.reset();
  } else if (target_ && facts.index >= *target_) {
    confirmed_at_ = std::max(confirmed_at_, asked_at_);
    target_.reset();
  }
  following_ = Judge(facts, now);
  const bool asks = is_watching && !is_asking_ && !target_ &&
                    now - std::max(asked_at_, confirmed_at_) >= kAskInterval;
  if (asks) {
    is_asking_ = true;
    asked_at_ = now;
  }
  return {following_, asks};
}

void FollowCheck::Hear(std::optional<MetaIndex> index) {
  is_asking_ = false;
  target_ = index;
}

Following FollowCheck::Judge(const FollowFacts& facts, Instant now) const {
  if (!facts.has_peers) return Following::kYes;
  if (facts.is_disk_failing) return Following::kDiskFailing;
  if (now - leader_seen_ >= kLeaderlessMax) return Following::kNoLeader;
  return now - confirmed_at_ >= kUnconfirmedMax ? Following::kUnconfirmed : Following::kYes;
}

}  // namespace almanac::server

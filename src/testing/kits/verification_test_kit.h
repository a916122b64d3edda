// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Helpers for the tests of the background verification of replicas.
//
// Layer: testing.
#pragma once

#include <string>
#include <vector>

#include "server/health/cluster_status.h"
#include "testing/kits/job_test_kit.h"

namespace almanac::supervisor::job_test {

using server::ClusterFacts;
using server::ClusterStatus;
using server::HealthFacts;
using server::HealthReason;
using server::Member;
using server::Severity;
using std::chrono::milliseconds;
using std::chrono::minutes;

/// Gathers the facts for the cluster's status as the status route would on a healthy leader.
inline ClusterFacts FactsOf(World& world) {
  ClusterFacts facts;
  facts.health.census = world.TakeCensus();
  facts.instant = world.now();
  facts.watches_activity = true;
  facts.cluster = facts.health.census->cluster;
  facts.health.has_started = true;
  facts.health.state = store::NodeState::kMember;
  facts.health.readability = Member::Readability::kFresh;
  facts.health.leader_http = "meta";
  facts.health.raft.emplace().leadership = {consensus::Role::kLeader, Term(1), RaftId(1), true};
  return facts;
}

inline ClusterStatus StatusOf(World& world) { return AssessCluster(FactsOf(world)); }

inline bool IsAllVerified(World& world) {
  const ClusterStatus status = StatusOf(world);
  return status.verdict == Severity::kOk && status.verified_percent == 100;
}

inline ShardTally TallyOf(World& world) { return *world.TakeCensus()->shards; }

inline void WriteFor(World& world, ShardId shard, Duration time,
                     Duration between = milliseconds(500)) {
  for (const Instant end = world.now() + time; world.now() < end; world.RunFor(between)) {
    world.Write(shard);
  }
}

}  // namespace almanac::supervisor::job_test

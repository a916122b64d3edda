// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Digests of the small structs of the state (shard_group.cc has its own, which is on the hot path).
//
// Layer: model. Every field that is encoded is in here, and nothing that is derived.
#include "base/digest.h"
#include "model/database.h"
#include "model/lease.h"
#include "model/node.h"
#include "model/removal_job.h"
#include "model/user.h"

namespace almanac::model {

Digest StateDigest(const NodeList& list) {
  DigestBuilder builder;
  builder.Add(list.nodes.size());
  for (const Node& node : list.nodes) {
    builder.Add(node.id.value()).Add(node.http_address).Add(node.tcp_address);
    builder.Add(node.unknown_fields.view());
  }
  return builder.Finish();
}

Digest StateDigest(const MemberList& list) {
  DigestBuilder builder;
  builder.Add(list.members.size());
  for (const Member& member : list.members) {
    builder.Add(member.raft_id.value()).Add(member.http_address).Add(member.raft_address);
    builder.Add(member.node_id.value());
  }
  return builder.Finish();
}

Digest StateDigest(const RemovalJobs& list) {
  DigestBuilder builder;
  builder.Add(list.jobs.size());
  for (const RemovalJob& job : list.jobs) {
    builder.Add(job.raft_id.value()).Add(job.node_id.value());
    builder.Add(job.http_address).Add(job.raft_address);
    builder.Add(static_cast<std::uint64_t>(job.step)).Add(static_cast<std::uint64_t>(job.begun_at));
    builder.Add(static_cast<std::uint64_t>(job.begun_wall));
    builder.Add(std::uint64_t{job.is_forced}).Add(job.request);
  }
  return builder.Finish();
}

Digest StateDigest(const Leases& leases) {
  DigestBuilder builder;
  builder.Add(leases.leases.size());
  for (const Lease& lease : leases.leases) {
    builder.Add(lease.name).Add(lease.owner.value()).Add(lease.token.value());
    builder.Add(static_cast<std::uint64_t>(lease.expires_at));
    builder.Add(static_cast<std::uint64_t>(lease.expires_wall));
    builder.Add(static_cast<std::uint64_t>(lease.duration));
    for (const QueryRunner& runner : lease.runners) {
      builder.Add("runner").Add(runner.node.value()).Add(std::uint64_t{runner.is_unsafe});
      for (const std::int64_t time : {runner.last_run, runner.granted_until, runner.started}) {
        builder.Add(static_cast<std::uint64_t>(time));
      }
      if (runner.ahead_since != 0)
        builder.Add("ahead").Add(static_cast<std::uint64_t>(runner.ahead_since));
      if (runner.expired_until == 0 && runner.granted_at == 0 && runner.period == 0) continue;
      for (const std::int64_t time : {runner.expired_until, runner.granted_at, runner.period}) {
        builder.Add(static_cast<std::uint64_t>(time));
      }
    }
  }
  return builder.Finish();
}

Digest StateDigest(const Subscription& subscription) {
  DigestBuilder builder;
  builder.Add(subscription.name).Add(subscription.mode).Add(subscription.destinations.size());
  for (const std::string& destination : subscription.destinations) builder.Add(destination);
  return builder.Add(subscription.unknown_fields.view()).Finish();
}

Digest StateDigest(const ContinuousQuery& query) {
  return DigestBuilder().Add(query.name).Add(query.query).Add(query.unknown_fields.view()).Finish();
}

Digest StateDigest(const RetentionPolicy& policy) {
  return DigestBuilder()
      .Add(policy.name)
      .Add(static_cast<std::uint64_t>(policy.duration))
      .Add(static_cast<std::uint64_t>(policy.shard_group_duration))
      .Add(std::uint64_t{policy.replica_n})
      .Add(policy.shard_groups.summary().digest.Finish())
      .Add(policy.subscriptions.digest())
      .Add(policy.unknown_fields.view())
      .Finish();
}

Digest StateDigest(const Database& database) {
  return DigestBuilder()
      .Add(database.name)
      .Add(database.default_retention_policy)
      .Add(database.retention_policies.digest())
      .Add(database.continuous_queries.digest())
      .Add(database.unknown_fields.view())
      .Finish();
}

Digest StateDigest(const User& user) {
  return DigestBuilder()
      .Add(user.name)
      .Add(user.hash)
      .Add(std::uint64_t{user.admin})
      .Add(user.grants.digest())
      .Add(user.unknown_fields.view())
      .Finish();
}

}  // namespace almanac::model

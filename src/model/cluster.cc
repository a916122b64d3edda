// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/cluster.h"

#include <string_view>
#include <utility>

#include "model/backups/restores.h"
#include "model/conditions/disks.h"
#include "model/conditions/gaps.h"
#include "model/conditions/maintenance.h"
#include "model/conditions/observations.h"
#include "model/events/event_history.h"
#include "model/jobs/copy_records.h"
#include "model/jobs/shard_jobs.h"
#include "model/placement/homes.h"
#include "model/placement/placement.h"

namespace almanac::model {

Cluster::Cluster(PublicState public_state, PrivateState private_state)
    : public_state_(std::move(public_state)),
      private_state_(std::move(private_state)),
      shard_index_(ShardIndex::Build(public_state_.databases)) {}

Cluster::Cluster(PublicState public_state, PrivateState private_state, ShardIndex shard_index)
    : public_state_(std::move(public_state)),
      private_state_(std::move(private_state)),
      shard_index_(std::move(shard_index)) {}

Digest Cluster::public_digest() const {
  const PublicState& state = public_state_;
  return DigestBuilder()
      .Add(state.term.value())
      .Add(state.index.value())
      .Add(state.cluster_id)
      .Add(state.max_node_id.value())
      .Add(state.max_shard_group_id.value())
      .Add(state.max_shard_id.value())
      .Add(state.meta_nodes.digest())
      .Add(state.data_nodes.digest())
      .Add(state.databases.digest())
      .Add(state.users.digest())
      .Add(state.unknown_fields.view())
      .Finish();
}

Digest Cluster::full_digest() const {
  const PrivateState& state = private_state_;
  const std::string_view group_id(reinterpret_cast<const char*>(state.group_id.data()),
                                  state.group_id.size());
  DigestBuilder builder;
  builder.Add(public_digest())
      .Add(group_id)
      .Add(static_cast<std::uint64_t>(state.cluster_time))
      .Add(state.next_raft_id.value())
      .Add(state.members.digest());
  // Only where there are any: a snapshot from before there were such things keeps its digest.
  if (!state.removals->jobs.empty()) builder.Add(state.removals.digest());
  if (!state.leases->leases.empty()) builder.Add("leases").Add(state.leases.digest());
  if (!state.sessions.empty()) builder.Add("sessions").Add(state.sessions.digest());
  if (state.shard_jobs) builder.Add("jobs").Add(StateDigest(*state.shard_jobs));
  if (state.placement) builder.Add("placement").Add(StateDigest(*state.placement));
  if (state.copy_records) builder.Add("copies").Add(state.copy_records->by_copy.summary().Finish());
  if (state.restores) builder.Add("restores").Add(StateDigest(*state.restores));
  if (state.observations) builder.Add("observations").Add(StateDigest(*state.observations));
  if (state.disks) builder.Add("disks").Add(StateDigest(*state.disks));
  if (state.rules) builder.Add("rules").Add(StateDigest(*state.rules));
  if (state.maintenance) builder.Add("maintenance").Add(StateDigest(*state.maintenance));
  if (state.gaps) builder.Add("gaps").Add(StateDigest(*state.gaps));
  if (!state.access.empty()) {
    builder.Add("access").Add(state.access.accounts.digest()).Add(state.access.roles.digest());
  }
  if (state.feature_level != FeatureLevel::kInitial) {
    builder.Add("level").Add(std::uint64_t{LevelNumber(state.feature_level)});
  }
  if (state.events != nullptr) builder.Add("events").Add(state.events->digest());
  for (const NodeId id : state.meta_node_order) builder.Add("order").Add(id.value());
  return builder.Finish();
}

std::shared_ptr<const Cluster> EmptyCluster() {
  PublicState state;
  state.index = MetaIndex(1);
  return std::make_shared<const Cluster>(std::move(state), PrivateState{});
}

std::shared_ptr<const Cluster> BootstrapCluster(const GroupId& group_id,
                                                std::string self_http_address,
                                                std::string self_raft_address, FeatureLevel level) {
  PublicState state;
  state.index = MetaIndex(2);
  PrivateState internal;
  internal.group_id = group_id;
  internal.feature_level = level;
  const RaftId self = internal.next_raft_id;
  internal.next_raft_id = self.Next();
  internal.members = Ref<MemberList>(MemberList{
      {Member{self, std::move(self_http_address), std::move(self_raft_address), NodeId()}}});
  return std::make_shared<const Cluster>(std::move(state), std::move(internal));
}

std::shared_ptr<const Cluster> FoundedCluster(const GroupId& group_id,
                                              std::string self_http_address,
                                              std::string self_raft_address) {
  const auto bare = BootstrapCluster(group_id, std::move(self_http_address),
                                     std::move(self_raft_address), kSupportedLevel);
  PrivateState internal = bare->private_state();
  internal.rules = std::make_shared<const PlacementRules>(DefaultRules());
  return std::make_shared<const Cluster>(bare->public_state(), std::move(internal));
}

}  // namespace almanac::model

// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The whole replicated state: what clients of the protocol see, and what only we keep beside it.
//
// Layer: model.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/digest.h"
#include "base/strong_id.h"
#include "model/access/access.h"
#include "model/client_sessions.h"
#include "model/database.h"
#include "model/feature_level.h"
#include "model/group_id.h"
#include "model/index/shard_index.h"
#include "model/lease.h"
#include "model/node.h"
#include "model/removal_job.h"
#include "model/user.h"

namespace almanac::model {

class EventHistory;
struct CopyRecords;
struct Disks;
struct Gaps;
struct Maintenance;
struct Observations;
struct Placement;
struct PlacementRules;
struct Restores;
struct ShardJobs;

/// What clients see: the protocol's Data. A plain value of shared parts; copying one costs no
/// content.
struct PublicState {
  Term term;
  MetaIndex index;
  std::uint64_t cluster_id = 0;  ///< Payload; 0 until a command sets it.
  /// Counters of ids handed out; they never go down but by SetData.
  NodeId max_node_id;
  ShardGroupId max_shard_group_id;
  ShardId max_shard_id;
  Ref<NodeList> meta_nodes;
  Ref<NodeList> data_nodes;
  NamedList<Database> databases;
  Users users;
  UnknownFields unknown_fields;
};

/// What only we see. Each part has its own digest in full_digest().
struct PrivateState {
  GroupId group_id{};
  std::int64_t cluster_time = 0;  ///< Nanoseconds; never runs back (contracts 6).
  RaftId next_raft_id{1};         ///< The next to hand out; never goes down (contracts 4).
  Ref<MemberList> members;
  Ref<RemovalJobs> removals;
  Ref<Leases> leases;
  ClientSessions sessions;
  std::shared_ptr<const ShardJobs> shard_jobs;  ///< Null before the first job; see JobsOf().
  std::shared_ptr<const Placement> placement;   ///< Null while empty; see PlacementOf().
  Access access;
  FeatureLevel feature_level = FeatureLevel::kInitial;  ///< Never decreases.
  /// The order of the meta nodes that the last ReorderMetaNodes set; empty before the first one.
  std::vector<NodeId> meta_node_order;
  /// Null until the first event.
  std::shared_ptr<const EventHistory> events = nullptr;
  /// Null while empty; see CopyRecordsOf().
  std::shared_ptr<const CopyRecords> copy_records = nullptr;
  /// Null before the first restore or complete backup; see RestoresOf().
  std::shared_ptr<const Restores> restores = nullptr;
  /// Null before the first one; see ObservationsOf().
  std::shared_ptr<const Observations> observations = nullptr;
  /// These are null while empty; see DisksOf(), RulesOf() and MaintenanceOf().
  std::shared_ptr<const Disks> disks = nullptr;
  std::shared_ptr<const PlacementRules> rules = nullptr;
  std::shared_ptr<const Maintenance> maintenance = nullptr;
  std::shared_ptr<const Gaps> gaps = nullptr;  ///< Null before the first one; see GapsOf().
};

/// One version of the state. Change one by Apply(); the codec builds one from decoded parts.
/// Immutable.
class Cluster {
 public:
  /// Derives the shard index, which takes a pass over all groups.
  Cluster(PublicState public_state, PrivateState private_state);
  /// With the index that the caller kept up to date.
  Cluster(PublicState public_state, PrivateState private_state, ShardIndex shard_index);

  [[nodiscard]] const PublicState& public_state() const { return public_state_; }
  [[nodiscard]] const PrivateState& private_state() const { return private_state_; }
  [[nodiscard]] const ShardIndex& shard_index() const { return shard_index_; }

  [[nodiscard]] MetaIndex index() const { return public_state_.index; }
  [[nodiscard]] Term term() const { return public_state_.term; }
  [[nodiscard]] const GroupId& group_id() const { return private_state_.group_id; }
  [[nodiscard]] FeatureLevel feature_level() const { return private_state_.feature_level; }
  [[nodiscard]] bool admin_user_exists() const {
    return public_state_.users.summary().admin_count > 0;
  }

  /// Of everything that clients see, Term and Index included. Costs a few dozen words of hashing,
  /// whatever the size.
  [[nodiscard]] Digest public_digest() const;
  /// Of all replicated state.
  [[nodiscard]] Digest full_digest() const;

 private:
  PublicState public_state_;
  PrivateState private_state_;
  ShardIndex shard_index_;
};

/// The state of a node that has joined nothing: Index 1.
[[nodiscard]] std::shared_ptr<const Cluster> EmptyCluster();

/// The state of a cluster of one: Index 2, so that the first command gets 3 (contracts 1); member 1
/// is this node.
[[nodiscard]] std::shared_ptr<const Cluster> BootstrapCluster(
    const GroupId& group_id, std::string self_http_address, std::string self_raft_address,
    FeatureLevel level = FeatureLevel::kInitial);

/// The state in which this program founds a cluster: at its own level, and with DefaultRules().
[[nodiscard]] std::shared_ptr<const Cluster> FoundedCluster(const GroupId& group_id,
                                                            std::string self_http_address,
                                                            std::string self_raft_address);

}  // namespace almanac::model

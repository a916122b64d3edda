// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The commands that change the cluster, one plain struct each. What they do is in apply_<area>.cc.
//
// Layer: model. Field order and meaning follow the protocol's messages; kType is the protocol's
// number. Types of 1000 and up are ours and never accepted from outside (contracts 9).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/strong_id.h"
#include "model/access/access_commands.h"
#include "model/backups/restore_commands.h"
#include "model/conditions/delete_commands.h"
#include "model/conditions/disks.h"
#include "model/conditions/doubt_commands.h"
#include "model/conditions/gap_commands.h"
#include "model/conditions/maintenance.h"
#include "model/conditions/observation_commands.h"
#include "model/feature_level.h"
#include "model/jobs/database_moves.h"
#include "model/jobs/shard_commands.h"
#include "model/lease_commands.h"
#include "model/placement/homes.h"

namespace almanac::model {

struct PublicState;

// Legacy nodes.

/// Upgrade of a version 0.9 node: both a meta node (if its host is a voter) and a data node.
struct CreateNode {
  static constexpr int kType = 1;
  static constexpr std::string_view kName = "CreateNode";
  std::string host;
  std::uint64_t rand = 0;
};

/// Changes nothing; the protocol doesn't even look at the body.
struct DeleteNode {
  static constexpr int kType = 2;
  static constexpr std::string_view kName = "DeleteNode";
  NodeId id;
  bool force = false;
};

// Databases and retention policies.

/// What a command says of a new retention policy; the rest of the message is ignored.
struct RetentionPolicySpec {
  std::string name;
  std::int64_t duration = 0;              ///< Nanoseconds, 0 is infinite; negative is accepted.
  std::int64_t shard_group_duration = 0;  ///< Nanoseconds, 0 lets the duration decide.
  std::uint32_t replica_n = 0;
};

struct CreateDatabase {
  static constexpr int kType = 3;
  static constexpr std::string_view kName = "CreateDatabase";
  std::string name;
  std::optional<RetentionPolicySpec> retention_policy;
};

struct DropDatabase {
  static constexpr int kType = 4;
  static constexpr std::string_view kName = "DropDatabase";
  std::string name;
};

struct CreateRetentionPolicy {
  static constexpr int kType = 5;
  static constexpr std::string_view kName = "CreateRetentionPolicy";
  std::string database;
  RetentionPolicySpec retention_policy;
  bool make_default = false;
};

struct DropRetentionPolicy {
  static constexpr int kType = 6;
  static constexpr std::string_view kName = "DropRetentionPolicy";
  std::string database;
  std::string name;
};

struct SetDefaultRetentionPolicy {
  static constexpr int kType = 7;
  static constexpr std::string_view kName = "SetDefaultRetentionPolicy";
  std::string database;
  std::string name;
};

/// An absent field stays as it is. An empty `name` is the database's default policy.
struct UpdateRetentionPolicy {
  static constexpr int kType = 8;
  static constexpr std::string_view kName = "UpdateRetentionPolicy";
  std::string database;
  std::string name;
  std::optional<std::string> new_name;
  std::optional<std::int64_t> duration;
  std::optional<std::uint32_t> replica_n;
  std::optional<std::int64_t> shard_group_duration;
  bool make_default = false;
};

// Shard groups.

struct CreateShardGroup {
  static constexpr int kType = 9;
  static constexpr std::string_view kName = "CreateShardGroup";
  std::string database;
  std::string policy;
  std::int64_t timestamp = 0;  ///< Unix nanoseconds.
};

struct DeleteShardGroup {
  static constexpr int kType = 10;
  static constexpr std::string_view kName = "DeleteShardGroup";
  std::string database;
  std::string policy;
  ShardGroupId shard_group_id;
};

// Continuous queries.

struct CreateContinuousQuery {
  static constexpr int kType = 11;
  static constexpr std::string_view kName = "CreateContinuousQuery";
  std::string database;
  std::string name;
  std::string query;
};

struct DropContinuousQuery {
  static constexpr int kType = 12;
  static constexpr std::string_view kName = "DropContinuousQuery";
  std::string database;
  std::string name;
};

// Users.

struct CreateUser {
  static constexpr int kType = 13;
  static constexpr std::string_view kName = "CreateUser";
  std::string name;
  std::string hash;
  bool admin = false;
};

struct DropUser {
  static constexpr int kType = 14;
  static constexpr std::string_view kName = "DropUser";
  std::string name;
};

struct UpdateUser {
  static constexpr int kType = 15;
  static constexpr std::string_view kName = "UpdateUser";
  std::string name;
  std::string hash;
};

struct SetPrivilege {
  static constexpr int kType = 16;
  static constexpr std::string_view kName = "SetPrivilege";
  std::string username;
  std::string database;
  std::int32_t privilege = 0;
};

/// Replaces everything that clients see; the private part stays. The decode rules are the codec's.
struct SetData {
  static constexpr int kType = 17;
  static constexpr std::string_view kName = "SetData";
  std::shared_ptr<const PublicState> state;  ///< Never null.
};

struct SetAdminPrivilege {
  static constexpr int kType = 18;
  static constexpr std::string_view kName = "SetAdminPrivilege";
  std::string username;
  bool admin = false;
};

/// Changes nothing; the protocol doesn't even look at the body.
struct UpdateNode {
  static constexpr int kType = 19;
  static constexpr std::string_view kName = "UpdateNode";
  NodeId id;
  std::string host;
};

// Subscriptions.

struct CreateSubscription {
  static constexpr int kType = 21;
  static constexpr std::string_view kName = "CreateSubscription";
  std::string name;
  std::string database;
  std::string retention_policy;
  std::string mode;
  std::vector<std::string> destinations;
};

struct DropSubscription {
  static constexpr int kType = 22;
  static constexpr std::string_view kName = "DropSubscription";
  std::string name;
  std::string database;
  std::string retention_policy;
};

// Nodes.

/// Changes nothing here: Raft membership is never changed by a metadata command (contracts 6, 8).
struct RemovePeer {
  static constexpr int kType = 23;
  static constexpr std::string_view kName = "RemovePeer";
  std::optional<std::uint64_t> id;
  std::string address;
};

struct CreateMetaNode {
  static constexpr int kType = 24;
  static constexpr std::string_view kName = "CreateMetaNode";
  std::string http_address;
  std::string tcp_address;
  std::uint64_t rand = 0;
};

struct CreateDataNode {
  static constexpr int kType = 25;
  static constexpr std::string_view kName = "CreateDataNode";
  std::string http_address;
  std::string tcp_address;
};

struct UpdateDataNode {
  static constexpr int kType = 26;
  static constexpr std::string_view kName = "UpdateDataNode";
  NodeId id;
  std::string http_address;
  std::string tcp_address;
};

struct DeleteMetaNode {
  static constexpr int kType = 27;
  static constexpr std::string_view kName = "DeleteMetaNode";
  NodeId id;
};

struct DeleteDataNode {
  static constexpr int kType = 28;
  static constexpr std::string_view kName = "DeleteDataNode";
  NodeId id;
};

struct SetMetaNode {
  static constexpr int kType = 29;
  static constexpr std::string_view kName = "SetMetaNode";
  std::string http_address;
  std::string tcp_address;
  std::uint64_t rand = 0;
};

// Shards.

struct DropShard {
  static constexpr int kType = 30;
  static constexpr std::string_view kName = "DropShard";
  ShardId id;
};

struct TruncateShardGroups {
  static constexpr int kType = 31;
  static constexpr std::string_view kName = "TruncateShardGroups";
  std::int64_t timestamp = 0;  ///< Unix nanoseconds.
};

/// As TruncateShardGroups, but only for these groups.
struct TruncateGroups {
  static constexpr int kType = 1098;
  static constexpr std::string_view kName = "TruncateGroups";
  static constexpr FeatureLevel kLevel = FeatureLevel::kDefaults;
  std::int64_t timestamp = 0;
  std::vector<ShardGroupId> groups{};
};

struct PruneShardGroups {
  static constexpr int kType = 32;
  static constexpr std::string_view kName = "PruneShardGroups";
};

struct CopyShardOwner {
  static constexpr int kType = 33;
  static constexpr std::string_view kName = "CopyShardOwner";
  ShardId id;
  NodeId node_id;
};

struct RemoveShardOwner {
  static constexpr int kType = 34;
  static constexpr std::string_view kName = "RemoveShardOwner";
  ShardId id;
  NodeId node_id;
};

// Members of the Raft group (ours). They don't show in the metadata.

/// Hands out the next raft id, which is the outcome's value, and records the member under it.
struct RegisterMember {
  static constexpr int kType = 1000;
  static constexpr std::string_view kName = "RegisterMember";
  std::string http_address;
  std::string raft_address;
  NodeId node_id;  ///< 0 while unknown.
};

/// A member has moved, its meta node with it; who is on record there gets the place that it had.
struct UpdateMember {
  static constexpr int kType = 1001;
  static constexpr std::string_view kName = "UpdateMember";
  RaftId id;
  std::string http_address;
  std::string raft_address;
};

/// Drops the record. The id is never handed out again.
struct ForgetMember {
  static constexpr int kType = 1002;
  static constexpr std::string_view kName = "ForgetMember";
  RaftId id;
};

// Removals of members (ours): removal_job.h.

/// Records that a member is to go. One that is on its way already stays as it is, but for the force
/// and the request's name.
struct BeginRemoval {
  static constexpr int kType = 1010;
  static constexpr std::string_view kName = "BeginRemoval";
  RaftId id;
  NodeId node_id;
  std::string http_address;
  std::string raft_address;
  bool is_forced = false;
  std::string request;
};

/// The configuration is without the member, durably.
struct ConfirmMemberOut {
  static constexpr int kType = 1011;
  static constexpr std::string_view kName = "ConfirmMemberOut";
  RaftId id;
};

/// Deletes the member's meta node, which clients see, and its record.
struct FinishRemoval {
  static constexpr int kType = 1012;
  static constexpr std::string_view kName = "FinishRemoval";
  RaftId id;
};

/// Nothing has happened to the member, and nothing will. Rejected once it is out.
struct AbandonRemoval {
  static constexpr int kType = 1013;
  static constexpr std::string_view kName = "AbandonRemoval";
  RaftId id;
};

// Leases (ours): lease.h.

/// Grants or renews; the outcome's value is the fencing token. Rejected while another owner holds
/// it.
struct AcquireLease {
  static constexpr int kType = 1020;
  static constexpr std::string_view kName = "AcquireLease";
  std::string name;
  NodeId owner;
  std::int64_t duration = 0;  ///< Nanoseconds; the proposer's setting.
};

// Commands added after the first release. Each names the feature level that it needs.

/// Raises the cluster's feature level; a lower level changes nothing. Servers of the first release
/// stop at this entry too, so only the upgrade gate proposes it, after it has asked every member.
struct RaiseFeatureLevel {
  static constexpr int kType = 1030;
  static constexpr std::string_view kName = "RaiseFeatureLevel";
  static constexpr FeatureLevel kLevel = FeatureLevel::kInitial;
  FeatureLevel level = FeatureLevel::kInitial;
};

/// Lists the meta nodes in this order from now on. Nodes that it does not name come last.
struct ReorderMetaNodes {
  static constexpr int kType = 1031;
  static constexpr std::string_view kName = "ReorderMetaNodes";
  static constexpr FeatureLevel kLevel = FeatureLevel::kMetaNodeOrder;
  std::vector<NodeId> order;
};

using CommandVariant = std::variant<
    CreateNode, DeleteNode, CreateDatabase, DropDatabase, CreateRetentionPolicy,
    DropRetentionPolicy, SetDefaultRetentionPolicy, UpdateRetentionPolicy, CreateShardGroup,
    DeleteShardGroup, CreateContinuousQuery, DropContinuousQuery, CreateUser, DropUser, UpdateUser,
    SetPrivilege, SetData, SetAdminPrivilege, UpdateNode, CreateSubscription, DropSubscription,
    RemovePeer, CreateMetaNode, CreateDataNode, UpdateDataNode, DeleteMetaNode, DeleteDataNode,
    SetMetaNode, DropShard, TruncateShardGroups, PruneShardGroups, CopyShardOwner, RemoveShardOwner,
    RegisterMember, UpdateMember, ForgetMember, BeginRemoval, ConfirmMemberOut, FinishRemoval,
    AbandonRemoval, AcquireLease, RaiseFeatureLevel, ReorderMetaNodes, StartJob, SetJobState,
    ChangeShardOwners, AdvanceTask, CancelTask, SetNodeLabels, RestoreNodeLabels, SetNodeDraining,
    SetZoneLabel, SetBarrier, ChangeAccess, RestoreAccess, ForgetCopies, RefillReplica,
    BeginRestore, HoldRestore, FinishRestore, AbortRestore, RecordBackup, RecordVerdicts, NoteNode,
    NoteLeader, NoteShards, GiveUpShards, RecordMerge, SetPlacementRule, SetHomes, RestorePlacement,
    SetMaintenance, RecordDisk, SettleCopies, HoldTask, MoveDatabase, PassLease, GrantQueries,
    ForgetRunner, NoteFiles, NoteProcess, NoteCopies, SetMinReplicas, SettleReplicas,
    TruncateGroups, SetFreeSpace, NoteGaps, BeginDelete, DropEverywhere, NoteDeletes>;

/// Any command. Copies and moves are defined in commands.cc: the standard library instantiates
/// thousands of functions for those of so large a variant, in each file that uses them.
class Command : public CommandVariant {
 public:
  using CommandVariant::CommandVariant;
  Command();
  Command(const Command& other);
  Command(Command&& other) noexcept;
  Command& operator=(const Command& other);
  Command& operator=(Command&& other) noexcept;
  ~Command();
};

/// The first type number that is ours.
inline constexpr int kFirstOwnType = 1000;

/// The command's type number, in the protocol or (from kFirstOwnType) of ours.
[[nodiscard]] int TypeNumber(const Command& command);

/// The feature level below which the command is neither proposed nor applied.
[[nodiscard]] FeatureLevel RequiredLevel(const Command& command);

/// The command's name without the protocol's "Command" suffix: "CreateDatabase".
[[nodiscard]] std::string_view Name(const Command& command);

}  // namespace almanac::model

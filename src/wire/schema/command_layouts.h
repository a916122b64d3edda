// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The bodies of commands as tables (layout.h): one for each struct of model/commands.h.
//
// Layer: wire, private to the codecs. SetData is in data_layouts.h. DeleteNode and UpdateNode are
// written by these tables but never read by them: the protocol doesn't look at their bodies.
#pragma once

#include <tuple>

#include "model/commands.h"
#include "model/database.h"
#include "model/entry_context.h"
#include "wire/protobuf/layout.h"
#include "wire/schema/access_layouts.h"
#include "wire/schema/data_layouts.h"
#include "wire/schema/doubt_layouts.h"
#include "wire/schema/gap_layouts.h"
#include "wire/schema/node_layouts.h"
#include "wire/schema/observation_layouts.h"
#include "wire/schema/restore_layouts.h"
#include "wire/schema/shard_job_layouts.h"

namespace almanac::wire {

template <>
struct Layout<model::CreateNode> {
  using T = model::CreateNode;
  static constexpr auto kRows =
      std::tuple{Required(1, "Host", &T::host), Required(2, "Rand", &T::rand)};
};

template <>
struct Layout<model::DeleteNode> {
  using T = model::DeleteNode;
  static constexpr auto kRows =
      std::tuple{Required(1, "ID", &T::id), Required(2, "Force", &T::force)};
};

/// RetentionPolicyInfo, as far as commands look at it.
template <>
struct Layout<model::RetentionPolicySpec> {
  using T = model::RetentionPolicySpec;
  static constexpr auto kRows = std::tuple{
      Required(1, "Name", &T::name),
      Required(2, "Duration", &T::duration),
      Required(3, "ShardGroupDuration", &T::shard_group_duration),
      Required(4, "ReplicaN", &T::replica_n),
      Ignored<T, ShardGroupMessage>{5, "ShardGroups"},
      Ignored<T, model::Subscription>{6, "Subscriptions"},
  };
};

template <>
struct Layout<model::CreateDatabase> {
  using T = model::CreateDatabase;
  static constexpr auto kRows = std::tuple{Required(1, "Name", &T::name),
                                           Optional(2, "RetentionPolicy", &T::retention_policy)};
};

template <>
struct Layout<model::DropDatabase> {
  static constexpr auto kRows = std::tuple{Required(1, "Name", &model::DropDatabase::name)};
};

template <>
struct Layout<model::CreateRetentionPolicy> {
  using T = model::CreateRetentionPolicy;
  static constexpr auto kRows = std::tuple{Required(1, "Database", &T::database),
                                           Required(2, "RetentionPolicy", &T::retention_policy),
                                           Defaulted(3, "Default", &T::make_default)};
};

template <>
struct Layout<model::DropRetentionPolicy> {
  using T = model::DropRetentionPolicy;
  static constexpr auto kRows =
      std::tuple{Required(1, "Database", &T::database), Required(2, "Name", &T::name)};
};

template <>
struct Layout<model::SetDefaultRetentionPolicy> {
  using T = model::SetDefaultRetentionPolicy;
  static constexpr auto kRows =
      std::tuple{Required(1, "Database", &T::database), Required(2, "Name", &T::name)};
};

template <>
struct Layout<model::UpdateRetentionPolicy> {
  using T = model::UpdateRetentionPolicy;
  static constexpr auto kRows = std::tuple{
      Required(1, "Database", &T::database),
      Required(2, "Name", &T::name),
      Optional(3, "NewName", &T::new_name),
      Optional(4, "Duration", &T::duration),
      Optional(5, "ReplicaN", &T::replica_n),
      Optional(6, "ShardGroupDuration", &T::shard_group_duration),
      Defaulted(7, "Default", &T::make_default),
  };
};

template <>
struct Layout<model::CreateShardGroup> {
  using T = model::CreateShardGroup;
  static constexpr auto kRows =
      std::tuple{Required(1, "Database", &T::database), Required(2, "Policy", &T::policy),
                 Required(3, "Timestamp", &T::timestamp)};
};

template <>
struct Layout<model::DeleteShardGroup> {
  using T = model::DeleteShardGroup;
  static constexpr auto kRows =
      std::tuple{Required(1, "Database", &T::database), Required(2, "Policy", &T::policy),
                 Required(3, "ShardGroupID", &T::shard_group_id)};
};

template <>
struct Layout<model::CreateContinuousQuery> {
  using T = model::CreateContinuousQuery;
  static constexpr auto kRows =
      std::tuple{Required(1, "Database", &T::database), Required(2, "Name", &T::name),
                 Required(3, "Query", &T::query)};
};

template <>
struct Layout<model::DropContinuousQuery> {
  using T = model::DropContinuousQuery;
  static constexpr auto kRows =
      std::tuple{Required(1, "Database", &T::database), Required(2, "Name", &T::name)};
};

template <>
struct Layout<model::CreateUser> {
  using T = model::CreateUser;
  static constexpr auto kRows =
      std::tuple{Required(1, "Name", &T::name), Required(2, "Hash", &T::hash),
                 Required(3, "Admin", &T::admin)};
};

template <>
struct Layout<model::DropUser> {
  static constexpr auto kRows = std::tuple{Required(1, "Name", &model::DropUser::name)};
};

template <>
struct Layout<model::UpdateUser> {
  using T = model::UpdateUser;
  static constexpr auto kRows =
      std::tuple{Required(1, "Name", &T::name), Required(2, "Hash", &T::hash)};
};

template <>
struct Layout<model::SetPrivilege> {
  using T = model::SetPrivilege;
  static constexpr auto kRows =
      std::tuple{Required(1, "Username", &T::username), Required(2, "Database", &T::database),
                 Required(3, "Privilege", &T::privilege)};
};

template <>
struct Layout<model::SetAdminPrivilege> {
  using T = model::SetAdminPrivilege;
  static constexpr auto kRows =
      std::tuple{Required(1, "Username", &T::username), Required(2, "Admin", &T::admin)};
};

template <>
struct Layout<model::UpdateNode> {
  using T = model::UpdateNode;
  static constexpr auto kRows =
      std::tuple{Required(1, "ID", &T::id), Required(2, "Host", &T::host)};
};

template <>
struct Layout<model::CreateSubscription> {
  using T = model::CreateSubscription;
  static constexpr auto kRows = std::tuple{
      Required(1, "Name", &T::name),
      Required(2, "Database", &T::database),
      Required(3, "RetentionPolicy", &T::retention_policy),
      Required(4, "Mode", &T::mode),
      Repeated(5, "Destinations", &T::destinations),
  };
};

template <>
struct Layout<model::DropSubscription> {
  using T = model::DropSubscription;
  static constexpr auto kRows =
      std::tuple{Required(1, "Name", &T::name), Required(2, "Database", &T::database),
                 Required(3, "RetentionPolicy", &T::retention_policy)};
};

template <>
struct Layout<model::RemovePeer> {
  using T = model::RemovePeer;
  static constexpr auto kRows =
      std::tuple{Optional(1, "ID", &T::id), Required(2, "Addr", &T::address)};
};

template <>
struct Layout<model::CreateMetaNode> {
  using T = model::CreateMetaNode;
  static constexpr auto kRows =
      std::tuple{Required(1, "HTTPAddr", &T::http_address), Required(2, "TCPAddr", &T::tcp_address),
                 Required(3, "Rand", &T::rand)};
};

template <>
struct Layout<model::CreateDataNode> {
  using T = model::CreateDataNode;
  static constexpr auto kRows = std::tuple{Required(1, "HTTPAddr", &T::http_address),
                                           Required(2, "TCPAddr", &T::tcp_address)};
};

template <>
struct Layout<model::UpdateDataNode> {
  using T = model::UpdateDataNode;
  static constexpr auto kRows =
      std::tuple{Required(1, "ID", &T::id), Required(2, "HTTPAddr", &T::http_address),
                 Required(3, "TCPAddr", &T::tcp_address)};
};

template <>
struct Layout<model::DeleteMetaNode> {
  static constexpr auto kRows = std::tuple{Required(1, "ID", &model::DeleteMetaNode::id)};
};

template <>
struct Layout<model::DeleteDataNode> {
  static constexpr auto kRows = std::tuple{Required(1, "ID", &model::DeleteDataNode::id)};
};

template <>
struct Layout<model::SetMetaNode> {
  using T = model::SetMetaNode;
  static constexpr auto kRows =
      std::tuple{Required(1, "HTTPAddr", &T::http_address), Required(2, "TCPAddr", &T::tcp_address),
                 Required(3, "Rand", &T::rand)};
};

template <>
struct Layout<model::DropShard> {
  static constexpr auto kRows = std::tuple{Required(1, "ID", &model::DropShard::id)};
};

template <>
struct Layout<model::TruncateGroups> {
  using T = model::TruncateGroups;
  static constexpr auto kRows =
      std::tuple{Required(1, "timestamp", &T::timestamp), Repeated(2, "groups", &T::groups)};
};

template <>
struct Layout<model::TruncateShardGroups> {
  static constexpr auto kRows =
      std::tuple{Required(1, "Timestamp", &model::TruncateShardGroups::timestamp)};
};

template <>
struct Layout<model::PruneShardGroups> {
  static constexpr auto kRows = std::tuple{};
};

template <>
struct Layout<model::CopyShardOwner> {
  using T = model::CopyShardOwner;
  static constexpr auto kRows =
      std::tuple{Required(1, "ID", &T::id), Required(2, "NodeID", &T::node_id)};
};

template <>
struct Layout<model::RemoveShardOwner> {
  using T = model::RemoveShardOwner;
  static constexpr auto kRows =
      std::tuple{Required(1, "ID", &T::id), Required(2, "NodeID", &T::node_id)};
};

template <>
struct Layout<model::RegisterMember> {
  using T = model::RegisterMember;
  static constexpr auto kRows =
      std::tuple{Required(1, "HTTPAddr", &T::http_address),
                 Required(2, "RaftAddr", &T::raft_address), Required(3, "NodeID", &T::node_id)};
};

template <>
struct Layout<model::UpdateMember> {
  using T = model::UpdateMember;
  static constexpr auto kRows =
      std::tuple{Required(1, "RaftID", &T::id), Required(2, "HTTPAddr", &T::http_address),
                 Required(3, "RaftAddr", &T::raft_address)};
};

template <>
struct Layout<model::ForgetMember> {
  static constexpr auto kRows = std::tuple{Required(1, "RaftID", &model::ForgetMember::id)};
};

template <>
struct Layout<model::BeginRemoval> {
  using T = model::BeginRemoval;
  static constexpr auto kRows = std::tuple{Required(1, "RaftID", &T::id),
                                           Required(2, "NodeID", &T::node_id),
                                           Required(3, "HTTPAddr", &T::http_address),
                                           Required(4, "RaftAddr", &T::raft_address),
                                           Required(5, "Force", &T::is_forced),
                                           Required(6, "Request", &T::request)};
};

template <>
struct Layout<model::ConfirmMemberOut> {
  static constexpr auto kRows = std::tuple{Required(1, "RaftID", &model::ConfirmMemberOut::id)};
};

template <>
struct Layout<model::FinishRemoval> {
  static constexpr auto kRows = std::tuple{Required(1, "RaftID", &model::FinishRemoval::id)};
};

template <>
struct Layout<model::AbandonRemoval> {
  static constexpr auto kRows = std::tuple{Required(1, "RaftID", &model::AbandonRemoval::id)};
};

template <>
struct Layout<model::AcquireLease> {
  using T = model::AcquireLease;
  static constexpr auto kRows =
      std::tuple{Required(1, "Name", &T::name), Required(2, "Owner", &T::owner),
                 Required(3, "Duration", &T::duration)};
};

template <>
struct Value<model::FeatureLevel> : Varint<model::FeatureLevel> {};

template <>
struct Layout<model::RaiseFeatureLevel> {
  static constexpr auto kRows = std::tuple{Required(1, "Level", &model::RaiseFeatureLevel::level)};
};

template <>
struct Layout<model::ReorderMetaNodes> {
  static constexpr auto kRows = std::tuple{Repeated(1, "NodeIDs", &model::ReorderMetaNodes::order)};
};

template <>
struct Layout<model::CommandId> {
  using T = model::CommandId;
  static constexpr auto kRows =
      std::tuple{Required(1, "client", &T::client), Required(2, "sequence", &T::sequence),
                 Required(3, "acked_below", &T::acked_below)};
};

}  // namespace almanac::wire

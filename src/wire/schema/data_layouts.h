// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The messages of the metadata as tables (layout.h).
//
// Layer: wire, private to the codecs. Where the model keeps something in another shape than the
// wire (persistent containers, times that may be unset, legacy fields) there is a struct here with
// the wire's shape: a *Message. It is only read into; data_codec.cc turns it into the model's, and
// writes straight from the model.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "base/strong_id.h"
#include "model/database.h"
#include "model/node.h"
#include "model/shard_group.h"
#include "model/unknown_fields.h"
#include "model/user.h"
#include "wire/protobuf/layout.h"

namespace almanac::wire {

template <>
struct Layout<model::Node> {
  using T = model::Node;
  static constexpr auto kUnknown = &T::unknown_fields;
  static constexpr auto kRows = std::tuple{
      Required(1, "ID", &T::id),
      Defaulted<T, std::string, WriteDefault::kYes>{2, "Addr", &T::http_address},
      Defaulted<T, std::string, WriteDefault::kYes>{3, "TCPAddr", &T::tcp_address},
  };
};

template <>
struct Layout<model::Subscription> {
  using T = model::Subscription;
  static constexpr auto kUnknown = &T::unknown_fields;
  static constexpr auto kRows =
      std::tuple{Required(1, "Name", &T::name), Required(2, "Mode", &T::mode),
                 Repeated(3, "Destinations", &T::destinations)};
};

template <>
struct Layout<model::ContinuousQuery> {
  using T = model::ContinuousQuery;
  static constexpr auto kUnknown = &T::unknown_fields;
  static constexpr auto kRows =
      std::tuple{Required(1, "Name", &T::name), Required(2, "Query", &T::query)};
};

template <>
struct Layout<model::Grant> {
  using T = model::Grant;
  static constexpr auto kUnknown = &T::unknown_fields;
  static constexpr auto kRows =
      std::tuple{Required(1, "Database", &T::database), Required(2, "Privilege", &T::privilege)};
};

template <>
struct Layout<model::ShardOwner> {
  using T = model::ShardOwner;
  static constexpr auto kUnknown = &T::unknown_fields;
  static constexpr auto kRows = std::tuple{Required(1, "NodeID", &T::node_id)};
};

/// Numbers in fields of their own or packed into one, which the protocol's readers take alike.
/// Never written.
template <typename T>
struct LegacyIds {
  std::uint32_t number;
  std::string_view name;
  std::vector<std::uint64_t> T::* member;
  static constexpr bool kIsRequired = false;
  static constexpr bool Accepts(WireType type) {
    return type == WireType::kVarint || type == WireType::kBytes;
  }

  bool Decode(const Field& field, DecodeScope& scope, T* out) const {
    if (field.type == WireType::kVarint) return Keep(field.scalar, scope, out);
    std::string_view packed = field.bytes;
    while (!packed.empty()) {
      std::uint64_t id = 0;
      if (!ReadVarint(&packed, &id)) {
        (void)scope.Fail("unexpected EOF");
        return scope.FailWithin(name);
      }
      if (!Keep(id, scope, out)) return false;
    }
    return true;
  }
  /// Each becomes an owner, and takes as much memory.
  bool Keep(std::uint64_t id, DecodeScope& scope, T* out) const {
    if (!scope.Charge(Value<model::ShardOwner>::kBytes)) return scope.FailWithin(name);
    (out->*member).push_back(id);
    return true;
  }
  void Encode(const T&, BackwardWriter&) const {}
};

struct ShardMessage {
  ShardId id;
  std::vector<std::uint64_t> owner_ids;
  std::vector<model::ShardOwner> owners;
  model::UnknownFields unknown_fields;
};

template <>
struct Layout<ShardMessage> {
  using T = ShardMessage;
  static constexpr auto kUnknown = &T::unknown_fields;
  static constexpr auto kRows =
      std::tuple{Required(1, "ID", &T::id), LegacyIds<T>{2, "OwnerIDs", &T::owner_ids},
                 Repeated(3, "Owners", &T::owners)};
};

struct ShardGroupMessage {
  ShardGroupId id;
  std::int64_t start_time = 0;
  std::int64_t end_time = 0;
  std::int64_t deleted_at = 0;
  std::vector<ShardMessage> shards;
  std::int64_t truncated_at = 0;
  bool deleted_at_epoch = false;
  bool truncated_at_epoch = false;
  model::UnknownFields unknown_fields;
};

template <>
struct Layout<ShardGroupMessage> {
  using T = ShardGroupMessage;
  static constexpr auto kUnknown = &T::unknown_fields;
  static constexpr auto kRows = std::tuple{
      Required(1, "ID", &T::id),
      Required(2, "StartTime", &T::start_time),
      Required(3, "EndTime", &T::end_time),
      Required(4, "DeletedAt", &T::deleted_at),
      Repeated(5, "Shards", &T::shards),
      Defaulted(6, "TruncatedAt", &T::truncated_at),
      Defaulted(1000, "DeletedAtEpoch", &T::deleted_at_epoch),
      Defaulted(1001, "TruncatedAtEpoch", &T::truncated_at_epoch),
  };
};

struct RetentionPolicyMessage {
  std::string name;
  std::int64_t duration = 0;
  std::int64_t shard_group_duration = 0;
  std::uint32_t replica_n = 0;
  std::vector<ShardGroupMessage> shard_groups;
  std::vector<model::Subscription> subscriptions;
  model::UnknownFields unknown_fields;
};

template <>
struct Layout<RetentionPolicyMessage> {
  using T = RetentionPolicyMessage;
  static constexpr auto kUnknown = &T::unknown_fields;
  static constexpr std::size_t kModelBytes = 2 * sizeof(model::RetentionPolicy);
  static constexpr auto kRows = std::tuple{
      Required(1, "Name", &T::name),
      Required(2, "Duration", &T::duration),
      Required(3, "ShardGroupDuration", &T::shard_group_duration),
      Required(4, "ReplicaN", &T::replica_n),
      Repeated(5, "ShardGroups", &T::shard_groups),
      Repeated(6, "Subscriptions", &T::subscriptions),
  };
};

struct DatabaseMessage {
  std::string name;
  std::string default_retention_policy;
  std::vector<RetentionPolicyMessage> retention_policies;
  std::vector<model::ContinuousQuery> continuous_queries;
  model::UnknownFields unknown_fields;
};

template <>
struct Layout<DatabaseMessage> {
  using T = DatabaseMessage;
  static constexpr auto kUnknown = &T::unknown_fields;
  static constexpr std::size_t kModelBytes = 2 * sizeof(model::Database);
  static constexpr auto kRows = std::tuple{
      Required(1, "Name", &T::name),
      Required(2, "DefaultRetentionPolicy", &T::default_retention_policy),
      Repeated(3, "RetentionPolicies", &T::retention_policies),
      Repeated(4, "ContinuousQueries", &T::continuous_queries),
  };
};

struct UserMessage {
  std::string name;
  std::string hash;
  bool admin = false;
  std::vector<model::Grant> privileges;
  model::UnknownFields unknown_fields;
};

template <>
struct Layout<UserMessage> {
  using T = UserMessage;
  static constexpr auto kUnknown = &T::unknown_fields;
  static constexpr std::size_t kModelBytes = 2 * sizeof(model::User);
  static constexpr auto kRows =
      std::tuple{Required(1, "Name", &T::name), Required(2, "Hash", &T::hash),
                 Required(3, "Admin", &T::admin), Repeated(4, "Privileges", &T::privileges)};
};

struct DataMessage {
  Term term;
  MetaIndex index;
  std::uint64_t cluster_id = 0;
  std::vector<model::Node> nodes;
  std::vector<DatabaseMessage> databases;
  std::vector<UserMessage> users;
  NodeId max_node_id;
  ShardGroupId max_shard_group_id;
  ShardId max_shard_id;
  std::vector<model::Node> data_nodes;
  std::vector<model::Node> meta_nodes;
  model::UnknownFields unknown_fields;
};

template <>
struct Layout<DataMessage> {
  using T = DataMessage;
  static constexpr auto kUnknown = &T::unknown_fields;
  static constexpr auto kRows = std::tuple{
      Required(1, "Term", &T::term),
      Required(2, "Index", &T::index),
      Required(3, "ClusterID", &T::cluster_id),
      Repeated(4, "Nodes", &T::nodes),
      Repeated(5, "Databases", &T::databases),
      Repeated(6, "Users", &T::users),
      Required(7, "MaxNodeID", &T::max_node_id),
      Required(8, "MaxShardGroupID", &T::max_shard_group_id),
      Required(9, "MaxShardID", &T::max_shard_id),
      Repeated(10, "DataNodes", &T::data_nodes),
      Repeated(11, "MetaNodes", &T::meta_nodes),
  };
};

/// The body of SetData.
struct SetDataMessage {
  DataMessage data;
};

template <>
struct Layout<SetDataMessage> {
  static constexpr auto kRows = std::tuple{Required(1, "Data", &SetDataMessage::data)};
};

}  // namespace almanac::wire

// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "wire/schema/data_conversions.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "model/containers/ref.h"

namespace almanac::wire {
namespace {

/// A time that 0 on the wire leaves unset, unless one of our own fields says that 0 is meant.
std::optional<model::UnixNanos> OptionalTime(std::int64_t nanos, bool is_epoch) {
  if (is_epoch) return 0;
  return nanos != 0 ? std::optional(nanos) : std::nullopt;
}

bool IsEpoch(const std::optional<model::UnixNanos>& time) { return time == model::UnixNanos{0}; }

model::Shard ToModel(ShardMessage message) {
  model::Shard shard{message.id, std::move(message.owners), std::move(message.unknown_fields)};
  if (!message.owner_ids.empty()) {
    std::vector<model::ShardOwner> owners;
    for (const std::uint64_t id : message.owner_ids) owners.push_back({NodeId(id), {}});
    shard.owners = std::move(owners);
  }
  return shard;
}

template <typename From>
auto AllToModel(std::vector<From> messages) {
  std::vector<decltype(ToModel(std::declval<From>()))> values;
  values.reserve(messages.size());
  for (From& message : messages) values.push_back(ToModel(std::move(message)));
  return values;
}

/// The elements of a persistent container, which can only be walked forwards; we write backwards.
template <typename T, typename Container>
std::vector<const T*> Pointers(const Container& container) {
  std::vector<const T*> pointers;
  pointers.reserve(container.size());
  container.ForEach([&](const T& value) { pointers.push_back(&value); });
  return pointers;
}

/// One embedded message for each element, last to first; encode(element) writes the fields of one.
template <typename T, typename Container, typename EncodeOne>
void EncodeEach(std::uint32_t number, const Container& container, BackwardWriter& out,
                EncodeOne encode) {
  const std::vector<const T*> pointers = Pointers<T>(container);
  for (auto element = pointers.rbegin(); element != pointers.rend(); ++element) {
    const std::size_t mark = out.size();
    encode(**element);
    out.CloseMessage(number, mark);
  }
}

/// For elements whose table does it all.
template <typename T, typename Container>
void EncodeEach(std::uint32_t number, const Container& container, BackwardWriter& out) {
  EncodeEach<T>(number, container, out, [&](const T& value) { EncodeMessage(value, out); });
}

template <typename T>
void EncodeVector(std::uint32_t number, const std::vector<T>& values, BackwardWriter& out) {
  for (auto value = values.rbegin(); value != values.rend(); ++value) {
    Value<T>::Encode(number, *value, out);
  }
}

void EncodeTime(std::uint32_t number, model::UnixNanos time, BackwardWriter& out) {
  out.VarintField(number, static_cast<std::uint64_t>(time));
}

// What stands around the part of a message that may be left out or shared: encode_rest() writes
// that.

template <typename EncodeRest>
void EncodeAround(const model::RetentionPolicy& policy, BackwardWriter& out,
                  EncodeRest encode_rest) {
  out.Raw(policy.unknown_fields.view());
  EncodeEach<model::Subscription>(6, policy.subscriptions, out);
  encode_rest();
  out.VarintField(4, policy.replica_n);
  EncodeTime(3, policy.shard_group_duration, out);
  EncodeTime(2, policy.duration, out);
  out.BytesField(1, policy.name);
}

template <typename EncodeRest>
void EncodeAround(const model::Database& database, BackwardWriter& out, EncodeRest encode_rest) {
  out.Raw(database.unknown_fields.view());
  EncodeEach<model::ContinuousQuery>(4, database.continuous_queries, out);
  encode_rest();
  out.BytesField(2, database.default_retention_policy);
  out.BytesField(1, database.name);
}

template <typename EncodeRest>
void EncodeAround(const model::PublicState& state, BackwardWriter& out, EncodeRest encode_rest) {
  out.Raw(state.unknown_fields.view());
  EncodeVector(11, state.meta_nodes->nodes, out);
  EncodeVector(10, state.data_nodes->nodes, out);
  out.VarintField(9, state.max_shard_id.value());
  out.VarintField(8, state.max_shard_group_id.value());
  out.VarintField(7, state.max_node_id.value());
  encode_rest();
  out.VarintField(3, state.cluster_id);
  out.VarintField(2, state.index.value());
  out.VarintField(1, state.term.value());
}

/// One embedded message for each element, from what the container's nodes remember. For one type of
/// element it is always called with the same number and the same encode(element, writer).
template <typename Container, typename EncodeOne>
void PutElements(std::uint32_t number, const Container& container, RopeWriter& out,
                 EncodeOne encode) {
  container.PutEncoded(out, [&](const auto& element, RopeWriter& to) {
    const std::size_t mark = to.size();
    encode(element, to);
    to.CloseMessage(number, mark);
  });
}

void PutGroup(const model::Ref<model::ShardGroup>& group, RopeWriter& out) {
  EncodeFields(*group, Form::kPublic, out.bytes());
}

void PutPolicy(const model::RetentionPolicy& policy, RopeWriter& out) {
  EncodeAround(policy, out.bytes(), [&] { PutElements(5, policy.shard_groups, out, PutGroup); });
}

void PutDatabase(const model::Database& database, RopeWriter& out) {
  EncodeAround(database, out.bytes(),
               [&] { PutElements(3, database.retention_policies, out, PutPolicy); });
}

void PutUser(const model::User& user, RopeWriter& out) { EncodeFields(user, out.bytes()); }

}  // namespace

model::ShardGroup ToModel(ShardGroupMessage message) {
  return model::ShardGroup{
      message.id,
      message.start_time,
      message.end_time,
      OptionalTime(message.deleted_at, message.deleted_at_epoch),
      OptionalTime(message.truncated_at, message.truncated_at_epoch),
      AllToModel(std::move(message.shards)),
      std::move(message.unknown_fields),
  };
}

model::RetentionPolicy ToModel(RetentionPolicyMessage message) {
  model::RetentionPolicy policy;
  policy.name = std::move(message.name);
  policy.duration = message.duration;
  policy.shard_group_duration = message.shard_group_duration;
  policy.replica_n = message.replica_n;
  policy.shard_groups = model::MakeShardGroups(AllToModel(std::move(message.shard_groups)));
  policy.subscriptions =
      model::NamedList<model::Subscription>::FromVector(std::move(message.subscriptions));
  policy.unknown_fields = std::move(message.unknown_fields);
  return policy;
}

model::Database ToModel(DatabaseMessage message) {
  model::Database database;
  database.name = std::move(message.name);
  database.default_retention_policy = std::move(message.default_retention_policy);
  database.retention_policies = model::NamedList<model::RetentionPolicy>::FromVector(
      AllToModel(std::move(message.retention_policies)));
  database.continuous_queries =
      model::NamedList<model::ContinuousQuery>::FromVector(std::move(message.continuous_queries));
  database.unknown_fields = std::move(message.unknown_fields);
  return database;
}

model::User ToModel(UserMessage message) {
  model::User user;
  user.name = std::move(message.name);
  user.hash = std::move(message.hash);
  user.admin = message.admin;
  user.grants = model::Grants::FromVector(message.privileges);
  user.unknown_fields = std::move(message.unknown_fields);
  return user;
}

model::PublicState ToModel(DataMessage message) {
  model::PublicState state;
  state.term = message.term;
  state.index = message.index;
  state.cluster_id = message.cluster_id;
  state.max_node_id = message.max_node_id;
  state.max_shard_group_id = message.max_shard_group_id;
  state.max_shard_id = message.max_shard_id;
  std::vector<model::Node>& data_nodes = message.nodes.empty() ? message.data_nodes : message.nodes;
  state.data_nodes = model::Ref(model::NodeList{std::move(data_nodes)});
  state.meta_nodes = model::Ref(model::NodeList{std::move(message.meta_nodes)});
  state.databases =
      model::NamedList<model::Database>::FromVector(AllToModel(std::move(message.databases)));
  state.users = model::Users::FromVector(AllToModel(std::move(message.users)));
  state.unknown_fields = std::move(message.unknown_fields);
  return state;
}

void EncodeFields(const model::ShardGroup& group, Form form, BackwardWriter& out) {
  out.Raw(group.unknown_fields.view());
  if (form == Form::kSnapshot) {
    if (IsEpoch(group.truncated_at)) out.VarintField(1001, 1);
    if (IsEpoch(group.deleted_at)) out.VarintField(1000, 1);
  }
  if (group.truncated_at) EncodeTime(6, *group.truncated_at, out);
  for (auto shard = group.shards.rbegin(); shard != group.shards.rend(); ++shard) {
    const std::size_t mark = out.size();
    out.Raw(shard->unknown_fields.view());
    for (std::size_t i = shard->owners.size(); i > 0; --i) {
      Value<model::ShardOwner>::Encode(3, shard->owners[i - 1], out);
    }
    out.VarintField(1, shard->id.value());
    out.CloseMessage(5, mark);
  }
  EncodeTime(4, group.deleted_at.value_or(0), out);
  EncodeTime(3, group.end_time, out);
  EncodeTime(2, group.start_time, out);
  out.VarintField(1, group.id.value());
}

void EncodeFields(const model::RetentionPolicy& policy, Extent extent, BackwardWriter& out) {
  EncodeAround(policy, out, [&] {
    if (extent == Extent::kHead) return;
    EncodeEach<model::Ref<model::ShardGroup>>(5, policy.shard_groups, out, [&](const auto& group) {
      EncodeFields(*group, Form::kPublic, out);
    });
  });
}

void EncodeFields(const model::Database& database, Extent extent, BackwardWriter& out) {
  EncodeAround(database, out, [&] {
    if (extent == Extent::kHead) return;
    EncodeEach<model::RetentionPolicy>(
        3, database.retention_policies, out,
        [&](const auto& policy) { EncodeFields(policy, extent, out); });
  });
}

void EncodeFields(const model::User& user, BackwardWriter& out) {
  out.Raw(user.unknown_fields.view());
  EncodeEach<model::Grant>(4, user.grants, out);
  out.VarintField(3, user.admin ? 1 : 0);
  out.BytesField(2, user.hash);
  out.BytesField(1, user.name);
}

void EncodeFields(const model::PublicState& state, Extent extent, BackwardWriter& out) {
  EncodeAround(state, out, [&] {
    if (extent == Extent::kHead) return;
    EncodeEach<model::User>(6, state.users, out,
                            [&](const auto& user) { EncodeFields(user, out); });
    EncodeEach<model::Database>(5, state.databases, out,
                                [&](const auto& database) { EncodeFields(database, extent, out); });
  });
}

void EncodeFields(const model::PublicState& state, RopeWriter& out) {
  EncodeAround(state, out.bytes(), [&] {
    PutElements(6, state.users, out, PutUser);
    PutElements(5, state.databases, out, PutDatabase);
  });
}

}  // namespace almanac::wire

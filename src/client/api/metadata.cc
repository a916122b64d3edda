// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "almanac/metadata.h"

#include <algorithm>
#include <map>

#include "client/client_errors.h"
#include "model/cluster.h"
#include "model/lookups.h"
#include "wire/data_codec.h"

namespace almanac {
namespace {

NodeView FindNode(const model::NodeList& list, auto matches) {
  const auto node = std::find_if(list.nodes.begin(), list.nodes.end(), matches);
  return node == list.nodes.end() ? NodeView() : NodeView(&*node);
}

ShardOwnership OwnershipOf(std::uint64_t shard_id, const model::ShardView& found) {
  return {DatabaseView(found.database), RetentionPolicyView(found.policy),
          ShardGroupView(found.group), ShardView(shard_id, found.owners)};
}

/// Every client starts with it.
const std::shared_ptr<const model::Cluster>& NoCluster() {
  static const auto cluster =
      std::make_shared<const model::Cluster>(model::PublicState{}, model::PrivateState{});
  return cluster;
}

}  // namespace

Metadata::Metadata() : cluster_(NoCluster()) {}

Metadata::Metadata(std::shared_ptr<const model::Cluster> cluster)
    : cluster_(cluster != nullptr ? std::move(cluster) : NoCluster()) {}

std::uint64_t Metadata::index() const { return cluster_->index().value(); }
std::uint64_t Metadata::term() const { return cluster_->term().value(); }
std::uint64_t Metadata::cluster_id() const { return cluster_->public_state().cluster_id; }

std::string Metadata::group() const {
  return cluster_->group_id() == model::GroupId{} ? "" : model::GroupIdText(cluster_->group_id());
}

bool Metadata::IsSameHistoryAs(const Metadata& other) const {
  return cluster_->group_id() == other.cluster_->group_id();
}

std::size_t Metadata::data_node_count() const {
  return cluster_->public_state().data_nodes->nodes.size();
}
std::size_t Metadata::meta_node_count() const {
  return cluster_->public_state().meta_nodes->nodes.size();
}
NodeView Metadata::data_node(std::size_t at) const {
  return NodeView(&cluster_->public_state().data_nodes->nodes.at(at));
}
NodeView Metadata::meta_node(std::size_t at) const {
  return NodeView(&cluster_->public_state().meta_nodes->nodes.at(at));
}

NodeView Metadata::DataNode(std::uint64_t id) const {
  return FindNode(*cluster_->public_state().data_nodes,
                  [&](const model::Node& node) { return node.id.value() == id; });
}
NodeView Metadata::DataNodeByHttpAddress(std::string_view address) const {
  return FindNode(*cluster_->public_state().data_nodes,
                  [&](const model::Node& node) { return node.http_address == address; });
}
NodeView Metadata::DataNodeByTcpAddress(std::string_view address) const {
  return FindNode(*cluster_->public_state().data_nodes,
                  [&](const model::Node& node) { return node.tcp_address == address; });
}
NodeView Metadata::MetaNode(std::uint64_t id) const {
  return FindNode(*cluster_->public_state().meta_nodes,
                  [&](const model::Node& node) { return node.id.value() == id; });
}
NodeView Metadata::MetaNodeByHttpAddress(std::string_view address) const {
  return FindNode(*cluster_->public_state().meta_nodes,
                  [&](const model::Node& node) { return node.http_address == address; });
}

std::size_t Metadata::database_count() const { return cluster_->public_state().databases.size(); }
DatabaseView Metadata::FindDatabase(std::string_view name) const {
  return DatabaseView(model::FindDatabase(*cluster_, name));
}
void Metadata::ForEachDatabase(Visitor<DatabaseView> visit) const {
  cluster_->public_state().databases.ForEach(
      [&](const model::Database& database) { visit(DatabaseView(&database)); });
}
RetentionPolicyView Metadata::FindRetentionPolicy(std::string_view database,
                                                  std::string_view policy) const {
  const DatabaseView found = FindDatabase(database);
  return found ? found.FindRetentionPolicy(policy) : RetentionPolicyView();
}

Expected<std::vector<ShardGroupView>> Metadata::ShardGroupsByTimeRange(std::string_view database,
                                                                       std::string_view policy,
                                                                       UnixNanos min,
                                                                       UnixNanos max) const {
  const model::Database* found = model::FindDatabase(*cluster_, database);
  if (found == nullptr) return client::Refusal("database not found: " + std::string(database));
  // By exact name, unlike FindRetentionPolicy().
  const RetentionPolicyView in(model::FindRetentionPolicy(*found, policy));
  if (!in) return client::Refusal("retention policy not found: " + std::string(policy));
  std::vector<ShardGroupView> groups;
  in.ForEachShardGroupIn(min, max, [&](ShardGroupView group) { groups.push_back(group); });
  return groups;
}

Expected<std::vector<ShardView>> Metadata::ShardsByTimeRange(
    const std::vector<ShardSource>& sources, UnixNanos min, UnixNanos max) const {
  std::map<std::uint64_t, ShardView> shards;
  for (const ShardSource& source : sources) {
    const auto groups = ShardGroupsByTimeRange(source.database, source.retention_policy, min, max);
    if (!groups) return groups.error();
    for (const ShardGroupView group : *groups) {
      for (std::size_t i = 0; i < group.shard_count(); ++i) {
        shards.emplace(group.shard(i).id(), group.shard(i));
      }
    }
  }
  std::vector<ShardView> out;
  for (const auto& [id, shard] : shards) out.push_back(shard);
  return out;
}

ShardOwnership Metadata::FindShard(std::uint64_t shard_id) const {
  return OwnershipOf(shard_id, model::FindShard(*cluster_, ShardId(shard_id)));
}
ShardOwnership Metadata::ShardOwner(std::uint64_t shard_id) const {
  const model::ShardView found = model::FindShard(*cluster_, ShardId(shard_id));
  return found.is_live ? OwnershipOf(shard_id, found) : ShardOwnership{};
}

std::vector<std::uint64_t> Metadata::ShardIds() const {
  std::vector<std::uint64_t> ids;
  cluster_->public_state().databases.ForEach([&](const model::Database& database) {
    database.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
      policy.shard_groups.ForEach([&](const model::Ref<model::ShardGroup>& group) {
        for (const model::Shard& shard : group->shards) ids.push_back(shard.id.value());
      });
    });
  });
  std::sort(ids.begin(), ids.end());
  return ids;
}

std::size_t Metadata::user_count() const { return cluster_->public_state().users.size(); }
bool Metadata::admin_user_exists() const { return cluster_->admin_user_exists(); }
UserView Metadata::FindUser(std::string_view name) const {
  return UserView(model::FindUser(*cluster_, name));
}
void Metadata::ForEachUser(Visitor<UserView> visit) const {
  cluster_->public_state().users.ForEach([&](const model::User& user) { visit(UserView(&user)); });
}

std::string Metadata::Encode() const { return wire::EncodeData(*cluster_); }

}  // namespace almanac

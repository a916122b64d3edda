// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/lookups.h"

#include <algorithm>

namespace almanac::model {
namespace {

std::string_view NameOrDefault(const Database& database, std::string_view policy) {
  return policy.empty() ? database.default_retention_policy : policy;
}

}  // namespace

const Database* FindDatabase(const Cluster& cluster, std::string_view name) {
  return cluster.public_state().databases.Find(name);
}

const User* FindUser(const Cluster& cluster, std::string_view name) {
  return cluster.public_state().users.Find(name);
}

const Node* FindDataNode(const Cluster& cluster, std::string_view tcp_address) {
  const auto& nodes = cluster.public_state().data_nodes->nodes;
  const auto node = std::ranges::find(nodes, tcp_address, &Node::tcp_address);
  return node == nodes.end() ? nullptr : &*node;
}

const Node* FindDataNode(const PublicState& state, NodeId id) {
  const std::vector<Node>& nodes = state.data_nodes->nodes;
  const auto found = std::ranges::find(nodes, id, &Node::id);
  return found == nodes.end() ? nullptr : &*found;
}

bool WasRemoved(const PublicState& state, NodeId id) {
  const auto lists = [id](const Ref<NodeList>& list) {
    return std::ranges::find(list->nodes, id, &Node::id) != list->nodes.end();
  };
  return id != NodeId() && id <= state.max_node_id && !lists(state.data_nodes) &&
         !lists(state.meta_nodes);
}

const RetentionPolicy* FindRetentionPolicy(const Database& database, std::string_view name) {
  return database.retention_policies.Find(name);
}

const RetentionPolicy* FindRetentionPolicyOrDefault(const Database& database,
                                                    std::string_view name) {
  const std::string_view wanted = NameOrDefault(database, name);
  return wanted.empty() ? nullptr : database.retention_policies.Find(wanted);
}

std::optional<Ordinal> ResolveRetentionPolicy(const Database& database, std::string_view name) {
  const std::string_view wanted = NameOrDefault(database, name);
  return wanted.empty() ? std::nullopt : database.retention_policies.OrdinalOf(wanted);
}

const ShardGroup* FindGroupAt(const ShardGroups& groups, UnixNanos time) {
  return groups.FindByKey(SearchKeyOf(time));
}

ShardGroups::Found FindGroupById(const ShardGroups& groups, ShardGroupId id) {
  return groups.FindFirst(
      [&](const ShardGroupSummary& summary) { return !summary.ids.Contains(id.value()); },
      [&](const Ref<ShardGroup>& group) { return group->id == id; });
}

ShardView FindShard(const Cluster& cluster, ShardId id) {
  const NamedList<Database>& databases = cluster.public_state().databases;
  const ShardPlace place = cluster.shard_index().Find(databases, id);
  if (!place) return {};
  const Database* database = databases.Get(place.database);
  return ShardView{database, database->retention_policies.Get(place.policy), place.group,
                   place.owners, place.is_live};
}

}  // namespace almanac::model

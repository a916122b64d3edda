// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/restore/losses.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/go/go_time.h"
#include "ctl/output/metadata_changes.h"

namespace almanac::ctl {
namespace {

/// By "database.policy" and id.
using LiveGroups = std::map<std::pair<std::string, ShardGroupId>, const model::ShardGroup*>;

LiveGroups LiveGroupsOf(const model::PublicState& state) {
  LiveGroups groups;
  state.databases.ForEach([&](const model::Database& database) {
    database.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
      policy.shard_groups.ForEach([&](const model::Ref<model::ShardGroup>& group) {
        if (group->is_live()) groups[{database.name + "." + policy.name, group->id}] = group.get();
      });
    });
  });
  return groups;
}

std::string ShardWithOwners(const model::Shard& shard) {
  std::string owners;
  for (const model::ShardOwner& owner : shard.owners) {
    owners += (owners.empty() ? "" : " ") + std::to_string(owner.node_id.value());
  }
  return "shard " + std::to_string(shard.id.value()) + " on data nodes [" + owners + "]";
}

std::string GroupWithShards(const std::string& policy, const model::ShardGroup& group) {
  std::string text = "shard group " + std::to_string(group.id.value()) + " of " + policy + " (" +
                     FormatGoTime(WallTime{group.start_time}) + " to " +
                     FormatGoTime(WallTime{group.end_time});
  for (const model::Shard& shard : group.shards) text += ", " + ShardWithOwners(shard);
  return text + ")";
}

void ListOwnerLosses(const model::Shard& live, const model::Shard& saved, const std::string& policy,
                     std::vector<RestoreLoss>& losses) {
  const auto name = [&](const model::ShardOwner& owner) {
    return "data node " + std::to_string(owner.node_id.value()) + " as an owner of shard " +
           std::to_string(live.id.value()) + " of " + policy;
  };
  for (const model::ShardOwner& owner : live.owners) {
    if (saved.owners.Contains(owner.node_id)) continue;
    losses.push_back({"owner dropped", "drop " + name(owner)});
  }
  for (const model::ShardOwner& owner : saved.owners) {
    if (live.owners.Contains(owner.node_id)) continue;
    losses.push_back({"owner added", "add " + name(owner) + ", although it may hold no copy"});
  }
}

void ListGroupLosses(const model::PublicState& live, const model::PublicState& backup,
                     std::vector<RestoreLoss>& losses) {
  const LiveGroups saved_groups = LiveGroupsOf(backup);
  for (const auto& [key, group] : LiveGroupsOf(live)) {
    const auto found = saved_groups.find(key);
    // The backup of another cluster can use the same id for another time range.
    if (found == saved_groups.end() || found->second->start_time != group->start_time ||
        found->second->end_time != group->end_time) {
      losses.push_back({"shard group dropped", "drop " + GroupWithShards(key.first, *group)});
      continue;
    }
    const std::vector<model::Shard>& saved_shards = found->second->shards;
    for (const model::Shard& shard : group->shards) {
      const auto saved = std::ranges::find(saved_shards, shard.id, &model::Shard::id);
      if (saved == saved_shards.end()) {
        losses.push_back({"shard dropped", "drop " + ShardWithOwners(shard) + " of " + key.first});
      } else {
        ListOwnerLosses(shard, *saved, key.first, losses);
      }
    }
  }
}

void ListDataNodeLosses(const model::NodeList& live, const model::NodeList& backup,
                        std::vector<RestoreLoss>& losses) {
  const auto list_missing = [&](const char* kind, const std::string& verb, const auto& nodes,
                                const auto& others) {
    for (const model::Node& node : nodes) {
      if (std::ranges::contains(others, node)) continue;
      losses.push_back({kind, verb + " data node " + std::to_string(node.id.value()) + " (tcp " +
                                  node.tcp_address + ", http " + node.http_address + ")"});
    }
  };
  list_missing("data node dropped", "drop", live.nodes, backup.nodes);
  list_missing("data node added", "add", backup.nodes, live.nodes);
}

}  // namespace

std::vector<RestoreLoss> RestoreLosses(const model::PublicState& live,
                                       const model::PublicState& backup) {
  std::vector<RestoreLoss> losses;
  if (backup.cluster_id != live.cluster_id) {
    losses.push_back({"backup of another cluster",
                      "load the backup of another cluster: its ClusterID is " +
                          std::to_string(backup.cluster_id) + ", and the running cluster keeps " +
                          std::to_string(live.cluster_id)});
  }
  ListDataNodeLosses(*live.data_nodes, *backup.data_nodes, losses);
  ListGroupLosses(live, backup, losses);
  // A hash that the server withheld from this caller is not a changed password.
  model::PublicState before = live;
  (void)before.users.Transform([&](const model::User& user) -> std::optional<model::User> {
    const model::User* saved = backup.users.Find(user.name);
    if (!user.hash.empty() || saved == nullptr) return std::nullopt;
    model::User shown = user;
    shown.hash = saved->hash;
    return shown;
  });
  before.meta_nodes = backup.meta_nodes;
  before.data_nodes = backup.data_nodes;
  for (const MetadataChange& change : ChangesBetween(before, backup)) {
    if (change.kind == "shard group" || change.what == "added") continue;
    const std::string object = change.kind + " " + change.name;
    losses.push_back({change.kind + " " + change.what,
                      change.what == "dropped" ? "drop " + object
                                               : "change " + object + " (" + change.detail + ")"});
  }
  if (live.users.summary().admin_count > 0 && backup.users.summary().admin_count == 0) {
    losses.push_back({"last admin dropped",
                      "leave no admin user, which locks users out if authentication is on"});
  }
  return losses;
}

std::map<std::string, std::size_t> SummarizeRestore(const model::PublicState& live,
                                                    const backup::KeptOwners& kept,
                                                    const std::vector<RestoreLoss>& losses) {
  std::map<std::string, std::size_t> counts;
  for (const RestoreLoss& loss : losses) ++counts[loss.kind];
  model::PublicState before = live;
  before.meta_nodes = kept.state.meta_nodes;
  before.data_nodes = kept.state.data_nodes;
  for (const MetadataChange& change : ChangesBetween(before, kept.state)) {
    if (change.what == "added") ++counts[change.kind + " added"];
  }
  if (kept.shards > 0) counts["shard kept on its present owners"] = kept.shards;
  if (!kept.nodes.empty()) counts["data node kept for its copies"] = kept.nodes.size();
  return counts;
}

}  // namespace almanac::ctl

// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/restore/restore_plan.h"

#include <algorithm>
#include <limits>
#include <variant>

namespace almanac::backup {
namespace {

template <typename Id>
Id CounterAbove(Id live, Id backup, std::uint64_t gap) {
  const std::uint64_t highest = std::max(live, backup).value();
  const bool has_room = highest < std::numeric_limits<std::uint64_t>::max() - gap;
  return Id(has_room ? highest + gap : highest);
}

/// A restore leaves the shards with their present owners. Each database that is kept together
/// therefore also keeps its present homes, the nodes that hold its shards.
void KeepPresentHomes(const model::PlacementRules& live, model::PlacementRules* saved) {
  saved->EditEach([&](model::DatabaseHomes& each) {
    const model::DatabaseHomes* present = live.Find(each.database);
    if (present == nullptr || present->homes.empty() || each.homes.empty()) return;
    each.homes = present->homes;
    each.is_chosen = present->is_chosen;
  });
}

}  // namespace

model::PublicState RestoredState(const model::PublicState& live, const model::PublicState& backup) {
  model::PublicState state = backup;
  state.term = live.term;
  state.index = live.index;
  state.cluster_id = live.cluster_id;
  state.meta_nodes = live.meta_nodes;
  state.max_node_id = CounterAbove(live.max_node_id, backup.max_node_id, kRestoreNodeIdGap);
  state.max_shard_group_id =
      CounterAbove(live.max_shard_group_id, backup.max_shard_group_id, kRestoreShardIdGap);
  state.max_shard_id = CounterAbove(live.max_shard_id, backup.max_shard_id, kRestoreShardIdGap);
  return state;
}

std::vector<model::Command> RestoredExtras(std::vector<model::Command> saved,
                                           const std::vector<model::Command>& live,
                                           const model::PublicState& backup,
                                           const KeptOwners& kept) {
  const auto has = [](const std::vector<model::Node>& nodes, NodeId id) {
    return std::ranges::contains(nodes, id, &model::Node::id);
  };
  for (model::Command& command : saved) {
    auto* labels = std::get_if<model::RestoreNodeLabels>(&command);
    auto* placement = std::get_if<model::RestorePlacement>(&command);
    for (const model::Command& present : live) {
      const auto* present_placement = std::get_if<model::RestorePlacement>(&present);
      if (placement != nullptr && present_placement != nullptr) {
        KeepPresentHomes(present_placement->rules, &placement->rules);
      }
      const auto* present_labels = std::get_if<model::RestoreNodeLabels>(&present);
      if (labels == nullptr || present_labels == nullptr) continue;
      for (const model::NodeMarks& marks : present_labels->nodes) {
        if (!has(kept.nodes, marks.node) || has(backup.data_nodes->nodes, marks.node)) continue;
        labels->nodes.push_back(marks);
      }
      std::ranges::stable_sort(labels->nodes, {}, &model::NodeMarks::node);
    }
  }
  return saved;
}

}  // namespace almanac::backup

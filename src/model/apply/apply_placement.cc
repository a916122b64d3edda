// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Labels and marks of data nodes, conditional changes of a shard's owners, and barriers.
//
// Layer: model.
#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/text/utf8.h"
#include "model/apply/apply_to.h"
#include "model/apply/job_rules.h"
#include "model/apply/rejections.h"
#include "model/jobs/barrier_database.h"
#include "model/lookups.h"
#include "model/placement/placement.h"

namespace almanac::model {
namespace {

/// An empty placement is stored as none, so that it enters neither digest nor snapshot.
void StorePlacement(Draft& draft, Placement placement) {
  std::erase_if(placement.nodes,
                [](const NodeMarks& marks) { return marks == NodeMarks{.node = marks.node}; });
  const bool is_empty = placement.nodes.empty() && placement.zone_label.empty();
  draft.internal.placement =
      is_empty ? nullptr : std::make_shared<const Placement>(std::move(placement));
}

NodeMarks& EditableMarks(Placement& placement, NodeId node) {
  const auto place = std::ranges::lower_bound(placement.nodes, node, {}, &NodeMarks::node);
  if (place != placement.nodes.end() && place->node == node) return *place;
  return *placement.nodes.insert(place, NodeMarks{.node = node});
}

bool IsLabelText(std::string_view text) {
  if (text.empty() || text.size() > kLabelBytesMax) return false;
  while (!text.empty()) {
    const std::size_t size = Utf8CharacterBytes(text);
    if (size == 0 || static_cast<unsigned char>(text[0]) < ' ' || text[0] == '\x7f') return false;
    text.remove_prefix(size);
  }
  return true;
}

Outcome AddLabels(std::vector<NodeLabel>& labels, const std::vector<NodeLabel>& added) {
  for (const NodeLabel& label : added) {
    if (!IsLabelText(label.key) || !IsLabelText(label.value)) {
      return Rejected("a label's key and value must each be 1 to " +
                      std::to_string(kLabelBytesMax) +
                      " bytes of UTF-8 without control characters");
    }
    const auto place = std::ranges::lower_bound(labels, label.key, {}, &NodeLabel::key);
    if (place != labels.end() && place->key == label.key) {
      place->value = label.value;
    } else {
      labels.insert(place, label);
    }
    if (labels.size() > kLabelsPerNodeMax) {
      return Rejected("a node can have at most " + std::to_string(kLabelsPerNodeMax) + " labels");
    }
  }
  return {};
}

}  // namespace

void DropNodeMarks(Draft& draft, NodeId node) {
  if (!draft.internal.placement) return;
  Placement placement = *draft.internal.placement;
  EditableMarks(placement, node) = NodeMarks{.node = node};
  StorePlacement(draft, std::move(placement));
}

void MarkUnknownCopies(Draft& draft, NodeId node) {
  if (FindDataNode(draft.state, node) == nullptr) return;
  Placement placement = PlacementOf(draft.internal);
  EditableMarks(placement, node).has_unknown_copies = true;
  StorePlacement(draft, std::move(placement));
}

void CountNewHome(Draft& draft, NodeId node) {
  if (!PlacementOf(draft.internal).knows_free_space()) return;
  Placement placement = PlacementOf(draft.internal);
  ++EditableMarks(placement, node).new_homes;
  StorePlacement(draft, std::move(placement));
}

Outcome ApplyTo(Draft& draft, const SetFreeSpace& command, const EntryContext&) {
  Placement placement = PlacementOf(draft.internal);
  for (NodeMarks& marks : placement.nodes) marks.free_bytes = marks.new_homes = 0;
  for (const auto& [node, free_bytes] : command.nodes) {
    if (FindDataNode(draft.state, node) == nullptr) continue;
    EditableMarks(placement, node).free_bytes = free_bytes;
  }
  StorePlacement(draft, std::move(placement));
  return {};
}

Outcome ApplyTo(Draft& draft, const SetNodeLabels& command, const EntryContext&) {
  if (FindDataNode(draft.state, command.node) == nullptr) return Rejected(text::kNodeNotFound);
  Placement placement = PlacementOf(draft.internal);
  std::vector<NodeLabel>& labels = EditableMarks(placement, command.node).labels;
  std::erase_if(labels, [&](const NodeLabel& label) {
    return std::ranges::contains(command.remove, label.key);
  });
  if (Outcome added = AddLabels(labels, command.set); !added.ok()) return added;
  StorePlacement(draft, std::move(placement));
  return {};
}

Outcome ApplyTo(Draft& draft, const RestoreNodeLabels& command, const EntryContext&) {
  Placement placement = PlacementOf(draft.internal);
  for (NodeMarks& marks : placement.nodes) marks.labels.clear();
  for (const NodeMarks& marks : command.nodes) {
    if (FindDataNode(draft.state, marks.node) == nullptr) continue;
    Outcome added = AddLabels(EditableMarks(placement, marks.node).labels, marks.labels);
    if (!added.ok()) return added;
  }
  StorePlacement(draft, std::move(placement));
  return {};
}

Outcome ApplyTo(Draft& draft, const SetNodeDraining& command, const EntryContext&) {
  if (FindDataNode(draft.state, command.node) == nullptr) return Rejected(text::kNodeNotFound);
  Placement placement = PlacementOf(draft.internal);
  EditableMarks(placement, command.node).is_draining = command.is_draining;
  StorePlacement(draft, std::move(placement));
  return {};
}

Outcome ApplyTo(Draft& draft, const SetZoneLabel& command, const EntryContext&) {
  Placement placement = PlacementOf(draft.internal);
  placement.zone_label = command.key;
  StorePlacement(draft, std::move(placement));
  return {};
}

Outcome ApplyTo(Draft& draft, const ChangeShardOwners& command, const EntryContext& entry) {
  const std::string name = "shard " + std::to_string(command.shard.value());
  const ShardPlace place = draft.shard_index.Find(draft.state.databases, command.shard);
  if (!place || !place.group->is_live()) return Rejected(name + " not found");
  const ShardOwners owners =
      std::ranges::find(place.group->shards, command.shard, &Shard::id)->owners;
  if (command.only_if_ownerless && !owners.empty()) return Rejected(name + " has an owner");
  for (const NodeId node : command.required) {
    if (owners.Contains(node)) continue;
    return Rejected("node " + std::to_string(node.value()) + " does not own " + name);
  }
  const bool adds = command.add != NodeId() && !owners.Contains(command.add);
  if (adds && FindDataNode(draft.state, command.add) == nullptr)
    return Rejected(text::kNodeNotFound);
  // SetData can list an owner twice.
  const std::vector<ShardOwner> list = owners.list();
  auto removals =
      static_cast<std::size_t>(std::ranges::count(list, command.remove, &ShardOwner::node_id));
  if (removals > 0 && removals == list.size() && !adds) {
    return Rejected("node " + std::to_string(command.remove.value()) + " is the last owner of " +
                    name);
  }
  draft.advances_index = adds || removals > 0;
  if (adds) ApplyTo(draft, CopyShardOwner{command.shard, command.add}, entry);
  // Without a record, nothing merges the copy unless an operator asks for it.
  if (removals > 0 && !IsOnOldDisk(draft, command.shard, command.remove))
    RecordCopy(draft, command.shard, command.remove, CopyOrigin::kFormerOwner, entry);
  if (adds) DropDisplaced(draft, {command.shard}, command.add);
  if (removals > 0) DropDisplaced(draft, {command.shard}, command.remove);
  for (; removals > 0; --removals) {
    ApplyTo(draft, RemoveShardOwner{command.shard, command.remove}, entry);
  }
  if (command.is_unknown_copy) MarkUnknownCopies(draft, command.remove);
  return {};
}

Outcome ApplyTo(Draft& draft, const SetBarrier& command, const EntryContext&) {
  NamedList<Database>& databases = draft.state.databases;
  std::vector<Ordinal> earlier;
  (void)databases.ForEachUntil([&](Ordinal ordinal, const Database& database) {
    if (IsBarrier(database)) earlier.push_back(ordinal);
    return false;
  });
  for (const Ordinal ordinal : earlier) databases.Erase(ordinal);
  draft.advances_index = !earlier.empty() || command.token != 0;
  if (command.token == 0) return {};
  Database barrier;
  barrier.name = BarrierDatabaseName(command.token);
  if (databases.Find(barrier.name) != nullptr) return Rejected("the barrier's name is in use");
  databases.Append(std::move(barrier));
  return {};
}

}  // namespace almanac::model

// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The command SetMaintenance, which records that a node enters or leaves maintenance.
//
// Layer: model.
#include <algorithm>
#include <memory>
#include <utility>

#include "model/apply/apply_to.h"
#include "model/apply/rejections.h"
#include "model/lookups.h"

namespace almanac::model {

Outcome ApplyTo(Draft& draft, const SetMaintenance& command, const EntryContext& entry) {
  const auto exists = [&](NodeId id) {
    return FindDataNode(draft.state, id) != nullptr ||
           std::ranges::contains(draft.state.meta_nodes->nodes, id, &Node::id);
  };
  if (!exists(command.node)) return Rejected(text::kNodeNotFound);
  std::vector<MaintenanceMark> marks = MaintenanceOf(draft.internal).marks;
  std::erase_if(marks, [&](const MaintenanceMark& mark) {
    return mark.node == command.node || mark.until <= entry.wall_now.unix_nanos ||
           !exists(mark.node);
  });
  if (command.until != 0) {
    for (const MaintenanceMark& mark : marks) {
      if (std::ranges::contains(command.others, mark.node)) continue;
      return Rejected("node " + std::to_string(mark.node.value()) +
                      " has just entered maintenance");
    }
    marks.insert(std::ranges::lower_bound(marks, command.node, {}, &MaintenanceMark::node),
                 {command.node, command.until});
  }
  draft.internal.maintenance =
      marks.empty() ? nullptr : std::make_shared<const Maintenance>(Maintenance{std::move(marks)});
  return {};
}

}  // namespace almanac::model

// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The part of the job starter that marks a node as draining, and recognizes its drain job.
#include "store/execute_and_wait.h"
#include "supervisor/orders/job_starter.h"

namespace almanac::supervisor {

bool IsActiveDrainOf(const model::ShardJob& job, NodeId node) {
  if (job.kind != model::JobKind::kDrain || model::HasEnded(job.state)) return false;
  const model::ShardTask& first = *job.tasks.at(0);
  return (first.replaced == NodeId() ? first.source : first.replaced) == node;
}

// A mark that leaves too few nodes would give each new shard group too few owners.
Result<PlannedJob> JobStarter::BeginDrain(const ShardOrder& order) {
  const auto plan = [&] {
    auto made = MakePlan(order, nullptr, /*ignores_stalled_jobs=*/false);
    if (made) made->leaves_node_in_use = made->tasks.empty() && made->plan.lacks_nodes;
    return made;
  };
  const auto mark = [&](bool is_draining) {
    return store::ExecuteAndWait(env_.store, env_.clock,
                                 model::SetNodeDraining{order.nodes.at(0), is_draining},
                                 order.origin);
  };
  auto planned = plan();
  if (!planned || planned->leaves_node_in_use || order.is_dry_run) return planned;
  // Plan again after the mark, so that the node gets no new shard group that the plan misses.
  if (const auto marked = mark(true); !marked) return std::unexpected(marked.error());
  planned = plan();
  if (planned && planned->leaves_node_in_use) {
    if (const auto unmarked = mark(false); !unmarked) return std::unexpected(unmarked.error());
  }
  return planned;
}

}  // namespace almanac::supervisor

// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The planner's input, from the metadata and from what the data nodes listed.
//
// Layer: supervisor/placement. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/clock.h"
#include "model/cluster.h"
#include "model/jobs/shard_task.h"
#include "supervisor/census/census_report.h"
#include "supervisor/placement/layout.h"

namespace almanac::supervisor::placement {

struct LayoutScope {
  std::optional<ShardId> only_shard = {};
  model::JobId ignored_job = {};  ///< Its shards do not count as busy.
  /// A shard whose job waits for a down node does not count as busy, unless cancelling its task
  /// would disown a running node.
  bool ignores_stalled_jobs = false;
  std::uint64_t capacity_percent = 100;
  std::string database = {};  ///< The shards of all others are excluded. Empty: none is.
};

/// Omits deleted shards, and owners that are no data nodes. `now` only says which groups are over.
[[nodiscard]] Layout LayoutOf(const model::Cluster& cluster, const CensusReport& census,
                              WallTime now, const LayoutScope& scope);

/// kNoNode if there is none.
[[nodiscard]] NodeIndex IndexOf(const Layout& layout, NodeId node);

}  // namespace almanac::supervisor::placement

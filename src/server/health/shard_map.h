// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The shards of one retention policy as a grid of bounded size: time across, data nodes down.
//
// Layer: server/health. Pure. Each function passes over the policy's groups: for worker threads.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string_view>
#include <vector>

#include "model/jobs/shard_jobs.h"
#include "supervisor/fitness/judge.h"

namespace almanac::server {

/// Selects the groups that start in this range. Both ends are inclusive.
struct StartRange {
  model::UnixNanos first = model::kMinTime;
  model::UnixNanos last = model::kMaxTime;
};

/// An unfinished task other than a comparison. The pointer lives as long as the cluster.
struct BusyTask {
  model::JobId job{};  ///< 0: no job works on the shard.
  const model::ShardTask* task = nullptr;
};

/// What a task does with one node's copy of its shard.
enum class CopyActivity {
  kQueued,  ///< The task has not begun, and will read or remove this copy.
  kSending,
  kReceiving,  ///< Also each copy of a repair.
  kRemoving,   ///< The node is no owner; its copy is checked and then deleted.
};
inline constexpr std::array kCopyActivities = {CopyActivity::kQueued, CopyActivity::kSending,
                                               CopyActivity::kReceiving, CopyActivity::kRemoving};
/// "queued", "sending", "receiving" or "removing".
[[nodiscard]] std::string_view Name(CopyActivity activity);

/// What the status says about a shard, from the least serious to the most.
enum class ShardState : std::uint8_t {
  kHealthy,
  kDoubted,  ///< A copy may lack points.
  kIncomparable,
  kConflicting,
  kUnderReplicated,
  kIncomplete,
  kUnavailable,
  kOwnerless,
  kLost,
};
/// The enumerator in lower case, as in "under-replicated".
[[nodiscard]] std::string_view Name(ShardState state);
[[nodiscard]] ShardState StateOfShard(const supervisor::fitness::Judge& judge, ShardId shard,
                                      const supervisor::ShardStanding& standing);

struct ShardMapSource {
  const supervisor::fitness::Judge& judge;
  const std::map<ShardId, BusyTask>& moving;
  /// The live groups that are shown, by rising start time.
  std::vector<const model::ShardGroup*> groups;
  std::uint32_t replica_n = 1;
};

struct ShardMapCell {
  std::size_t shards = 0;
  std::size_t under_replicated = 0;
  std::size_t unavailable = 0;  ///< Includes ownerless shards.
  std::size_t moving = 0;
  std::uint64_t bytes = 0;
  /// Unlike the counts above, these include shards that the node does not own.
  std::map<CopyActivity, std::size_t> activities;
  std::map<ShardState, std::size_t> states;  ///< Of the shards that it owns.
};

/// Consecutive groups. Columns hold equal numbers of groups, not equal spans of time, so one point
/// with a stray timestamp does not squeeze all other groups into one column.
struct ShardMapColumn {
  StartRange starts;
  model::UnixNanos end = model::kMinTime;
  std::size_t groups = 0;
  std::map<NodeId, ShardMapCell> cells;  ///< Node 0 has the ownerless shards.
};

struct MappedShard {
  const model::ShardGroup* group = nullptr;
  const model::Shard* shard = nullptr;
  supervisor::ShardStanding standing;
  BusyTask busy{};
  std::map<NodeId, CopyActivity> activities{};  ///< Of the nodes that `busy` involves.
  ShardState state = ShardState::kHealthy;
};

struct CellListing {
  std::size_t total = 0;
  std::vector<MappedShard> shards;
};

[[nodiscard]] std::map<ShardId, BusyTask> BusyTasks(const model::ShardJobs& jobs);
[[nodiscard]] std::map<NodeId, CopyActivity> ActivitiesOf(const model::ShardTask& task,
                                                          const model::Shard& shard);

[[nodiscard]] std::vector<const model::ShardGroup*> LiveGroupsIn(
    const model::RetentionPolicy& policy, StartRange range);

/// At most `columns_max` columns, which must be at least 1.
[[nodiscard]] std::vector<ShardMapColumn> MapShards(const ShardMapSource& source,
                                                    std::size_t columns_max);

/// One page of the shards that `node` owns or has an activity in: the least healthy first, then
/// those under way on that node, then those of a job, then by time.
[[nodiscard]] CellListing ListCell(const ShardMapSource& source, NodeId node, std::size_t offset,
                                   std::size_t limit);

}  // namespace almanac::server

// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A shard move or a node restart during a backup can give a shard a doubt: its archive may lack
// acknowledged points. This file waits until the move or restart has ended, so that the backup can
// read the shard again. A backup therefore never has to block a shard job.
//
// Layer: ctl.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "backup/plan.h"
#include "base/strong_id.h"
#include "ctl/backup/options.h"
#include "ctl/invocation.h"
#include "datanode/client.h"
#include "model/cluster.h"

namespace almanac::ctl {

/// How long the progress of other jobs can prolong one wait of a backup. That is enough to move a
/// shard of 100 GB, but a rebalance that takes days must not prevent the nightly backup.
inline constexpr std::chrono::hours kOtherJobsWaitMax{4};

/// The owners that jobs have added, and whose catch-up has not ended.
class NewOwners {
 public:
  NewOwners() = default;
  /// Asks the leader. If that fails, it prints a warning and knows of none.
  NewOwners(Invocation& invocation, const model::PublicState& state);

  /// Whether one of them is known to lack the shard's newest values.
  [[nodiscard]] bool IsJoining(ShardId shard) const;
  /// Lets the values of the shard's other copies win, and adds a doubt for each joining copy.
  void Mark(backup::ShardWork* shard) const;

 private:
  struct Owner {
    NodeId node;
    std::string address;
    bool is_joining = false;
  };
  std::map<ShardId, std::vector<Owner>> by_shard_;
};

struct DisturbedShards {
  std::set<ShardId> shards;
  /// The nodes that did not respond when the backup began. The backup does not wait for them.
  std::set<NodeId> absent;
};

/// Waits until no shard job has work left on the shards and their owners respond, or until
/// no such job has advanced for `options.patience`. Returns the metadata at that moment, or nullopt
/// if no server confirms current metadata.
[[nodiscard]] std::optional<model::PublicState> AwaitShardsSettled(
    Invocation& invocation, const datanode::Client& client, const BackupOptions& options,
    const DisturbedShards& disturbance);

}  // namespace almanac::ctl

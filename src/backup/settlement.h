// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The last step of a backup: checks its shards against the current metadata.
//
// Layer: backup. Blocking. A shard is gone only when the metadata says so. A DROP deletes the files
// first and changes the metadata last, so a missing copy may mean that one is under way.
#pragma once

#include <chrono>
#include <functional>
#include <vector>

#include "backup/nodes.h"
#include "backup/plan.h"
#include "base/error.h"
#include "model/cluster.h"

namespace almanac::backup {

/// How long a missing copy may precede the deletion of its shard from the metadata.
inline constexpr std::chrono::seconds kDropPatience{10};

/// Borrowed.
struct SettlementEnvironment {
  Nodes& nodes;
  const Selection& selection;
  /// Returns the current metadata.
  std::function<Result<model::PublicState>()> read_metadata;
  Duration patience = kDropPatience;
};

/// Removes from `shards` those that have been deleted, and returns their ids. Adds a doubt where
/// the owners have changed. To tell an unwritten shard from a broken one, it has each owner in
/// `unlisted` create its copy, which fails if the owner has one that it cannot open. If the shard
/// is dropped meanwhile, it removes that copy again. Fails only as `read_metadata` does.
[[nodiscard]] Result<std::vector<ShardId>> Settle(const SettlementEnvironment& environment,
                                                  std::vector<ShardWork>& shards);

}  // namespace almanac::backup

// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The end of a backup: judges its shards against the metadata of that moment.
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

/// Removes the shards that have been deleted, and returns their ids. Adds a doubt where the owners
/// have changed. Has each owner in `unlisted` create its copy, which fails if it has one that it
/// cannot open, and removes it again if a DROP has overtaken that. Fails only as `read_metadata`
/// does.
[[nodiscard]] Result<std::vector<ShardId>> Settle(const SettlementEnvironment& environment,
                                                  std::vector<ShardWork>& shards);

}  // namespace almanac::backup

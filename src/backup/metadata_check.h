// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The last step of a backup: checks its shards against the current metadata.
//
// Layer: backup. Blocking. A shard counts as deleted only when the metadata says so. A DROP deletes
// the files first and changes the metadata last, so a missing copy may mean that a DROP is running.
#pragma once

#include <chrono>
#include <functional>
#include <vector>

#include "backup/nodes.h"
#include "backup/plan.h"
#include "base/error.h"
#include "model/cluster.h"

namespace almanac::backup {

/// How long to wait, after a copy is found missing, for the metadata to show its shard as deleted.
inline constexpr std::chrono::seconds kDropWaitTimeout{10};

/// The referenced objects belong to the caller.
struct MetadataCheckEnvironment {
  Nodes& nodes;
  const Selection& selection;
  /// Returns the current metadata.
  std::function<Result<model::PublicState>()> read_metadata;
  Duration patience = kDropWaitTimeout;
};

/// Removes the deleted shards from `shards`, and returns their ids. Adds a doubt to each shard
/// whose owners have changed. To distinguish a shard that was never written from a broken one, it
/// asks each owner in the shard's `unlisted` to create its copy, which fails if the owner has a
/// copy that it cannot open. If the shard is dropped meanwhile, the new copy is removed again. The
/// function fails only if `read_metadata` fails.
[[nodiscard]] Result<std::vector<ShardId>> CheckAgainstMetadata(
    const MetadataCheckEnvironment& environment, std::vector<ShardWork>& shards);

}  // namespace almanac::backup

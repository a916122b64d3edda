// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Loads the shards of a restore onto their owners: in parallel across nodes, and one at a time on
// each node.
//
// Layer: backup.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "backup/manifest.h"
#include "backup/shard_files.h"
#include "datanode/client.h"

namespace almanac::backup {

struct ShardToLoad {
  const ShardArchives* archives = nullptr;
  datanode::ShardPath path;
  std::vector<std::string> owners;  ///< TCP addresses of the nodes that need a copy.
  bool is_empty = false;            ///< Set by LoadShards(): the archives have no points.
};

struct LoadProgress {
  std::size_t shards = 0;
  std::uint64_t bytes = 0;  ///< Of the archives' tars.
};

/// Called several times a second on the caller's thread. It returns when the hold ends: until then
/// no other process may work on this restore. An error stops the load.
using LoadSupervisor = std::function<Result<Deadline>(const LoadProgress&)>;

/// Replaces any copy that an owner already has. Stops at the first copy that fails repeatedly.
/// kCorrupt only for a damaged archive.
[[nodiscard]] Status LoadShards(const datanode::Client& client, const std::string& directory,
                                const ShardFileOptions& options, std::vector<ShardToLoad>& shards,
                                const LoadSupervisor& supervise);

}  // namespace almanac::backup

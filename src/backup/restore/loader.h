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

/// Something that a restore has left out.
struct SkippedCopy {
  const ArchiveEntry* archive = nullptr;  ///< The shard's newest.
  std::string node;                       ///< Empty: the archive is unusable, so all copies are.
  std::string reason;
};

/// Whether the error of reading an archive means that no repetition can load it.
[[nodiscard]] inline bool IsArchiveFault(const Error& error) {
  return error.code == ErrorCode::kCorrupt || error.code == ErrorCode::kNotFound;
}

struct ShardToLoad {
  const ShardArchives* archives = nullptr;
  datanode::ShardPath path;
  std::vector<std::string> owners;  ///< TCP addresses of the nodes that need a copy.
  /// Its archives are unusable, so LoadShards() only removes what an earlier run has loaded.
  bool is_skipped = false;
  bool is_empty = false;  ///< Set by LoadShards(): it has no points to load.
};

struct LoadProgress {
  std::size_t shards = 0;
  std::uint64_t bytes = 0;  ///< Of the archives' tars.
};

/// Called several times a second on the caller's thread. It returns when the hold ends: until then
/// no other process may work on this restore. An error stops the load.
using LoadSupervisor = std::function<Result<Deadline>(const LoadProgress&)>;

/// Replaces any copy that an owner already has. Stops at the first copy that fails repeatedly,
/// and at once if a node hangs. kCorrupt only for a damaged archive, and kPrecondition if a node
/// refuses a copy. With `skipped`, it adds to that list and continues if an archive is unusable, or
/// if a node refuses a copy and has removed it.
[[nodiscard]] Status LoadShards(const datanode::Client& client, const std::string& directory,
                                const ShardFileOptions& options, std::vector<ShardToLoad>& shards,
                                const LoadSupervisor& supervise, std::vector<SkippedCopy>* skipped);

}  // namespace almanac::backup

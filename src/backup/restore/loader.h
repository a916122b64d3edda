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
#include "backup/store/store.h"
#include "datanode/client.h"
#include "datanode/upload_interrupter.h"

namespace almanac::backup {

/// A copy of a shard that a restore has left out.
struct SkippedCopy {
  const ArchiveEntry* archive = nullptr;  ///< The shard's newest archive.
  std::string node;  ///< Empty if the archive is unusable, so that all copies are left out.
  std::string reason;
};

/// Returns whether an error from reading an archive is permanent, so that a retry cannot help.
[[nodiscard]] inline bool IsArchiveFault(const Error& error) {
  return error.code == ErrorCode::kCorrupt || error.code == ErrorCode::kNotFound;
}

struct ShardToLoad {
  const ShardArchives* archives = nullptr;
  datanode::ShardPath path;
  std::vector<std::string> owners;  ///< TCP addresses of the nodes that need a copy.
  /// If set, the archives are unusable, and LoadShards() only removes what an earlier run loaded.
  bool is_skipped = false;
  bool is_empty = false;  ///< Set by LoadShards(): it has no points to load.
};

struct LoadProgress {
  std::size_t shards = 0;
  std::uint64_t bytes = 0;  ///< The size of the loaded archives before compression.
};

/// LoadShards() calls this several times a second on its caller's thread. It returns the time until
/// which this process has the exclusive right to work on the restore. An error stops the load.
using LoadSupervisor = std::function<Result<Deadline>(const LoadProgress&)>;

/// How the caller of LoadShards() follows and interrupts the load.
struct LoadControl {
  LoadSupervisor supervise;
  /// An upload that it cuts is repeated, without a limit.
  datanode::UploadInterrupter* interrupter = nullptr;
};

/// Uploads each shard to its owners, and replaces any copy that an owner already has. It stops at
/// the first copy that fails repeatedly, and at once if a node hangs. The error is kCorrupt only
/// for a damaged archive, and kPrecondition if a node refuses a copy. If `skipped` is not null, two
/// failures are added to it and do not stop the load: an unusable archive, and a copy that a node
/// has refused and removed.
[[nodiscard]] Status LoadShards(const datanode::Client& client, Store& store,
                                const ShardFileOptions& options, std::vector<ShardToLoad>& shards,
                                const LoadControl& control, std::vector<SkippedCopy>* skipped);

}  // namespace almanac::backup

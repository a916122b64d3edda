// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// `influxd-meta import`: bootstraps a cluster from the metadata of another one.
//
// Layer: offline. No server runs meanwhile, so a data node never sees the new cluster empty. It
// would accept the empty state and forget its databases.
#pragma once

#include <cstddef>
#include <string>

#include "base/error.h"
#include "base/limits.h"
#include "model/cluster.h"
#include "offline/offline.h"
#include "wire/backup_codec.h"

namespace almanac::apps {

inline constexpr std::size_t kImportBytesMax = 1024 * limits::kMiB;

/// The server that receives the metadata.
struct ImportTarget {
  std::string meta_directory;
  std::string http_address;  ///< As other hosts reach it.
  std::string raft_address;
};

/// Reads a backup file, and checks its checksum, if it has one, and that a cluster can run on it.
[[nodiscard]] Result<wire::Backup> ReadBackupFile(FileSystem& files, const std::string& path);

/// Makes the checks of Import() on the directory and the clock, and writes nothing.
[[nodiscard]] Status CheckImportTarget(const ImportTarget& target,
                                       const OfflineEnvironment& environment);

/// kPrecondition if the server already belongs to a cluster. An interrupted import leaves a server
/// without a cluster, and can be run again.
[[nodiscard]] Status Import(wire::Backup backup, const ImportTarget& target,
                            const OfflineEnvironment& environment);

/// "2 databases, 10 shards, 1 user, 3 data nodes"
[[nodiscard]] std::string SummarizeMetadata(const model::PublicState& state);

}  // namespace almanac::apps

// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A backup of points: waits for handoff, flushes, compares replicas, copies what changed, commits.
//
// Layer: ctl. The backup holds every point that was acknowledged before `metadata` was read, or
// names the shard as a doubt, as unconfirmed or as uncompared. It leaves out the shards that are
// deleted before it ends.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "backup/repository.h"
#include "ctl/backup/options.h"
#include "ctl/connection/current_metadata.h"

namespace almanac::ctl {

struct BackupSummary {
  backup::Manifest manifest;  ///< Empty for an estimate.
  std::uint64_t shards = 0;
  std::uint64_t copied = 0;  ///< Shards that were, or would be, transferred.
  std::uint64_t bytes = 0;
  std::vector<ShardId> deleted;  ///< During the run. The other numbers leave them out.
  /// By data node: the shards of which it could not confirm that it had sent all files.
  std::map<std::string, std::vector<ShardId>> unconfirmed;
};

/// If shards are deleted during the run, it saves newer metadata, and returns that in `*metadata`.
[[nodiscard]] std::expected<BackupSummary, CommandError> BackUpPoints(
    Invocation& invocation, const CommandFlags& flags, const BackupOptions& options,
    CurrentMetadata* metadata, backup::Repository& repository);

/// Uses only the nodes' listings, so it counts a shard as changed if its node has only restarted,
/// or an earlier release wrote its archive.
[[nodiscard]] std::expected<BackupSummary, CommandError> EstimateBackup(
    Invocation& invocation, const CommandFlags& flags, const BackupOptions& options,
    const CurrentMetadata& metadata, backup::Store& store);

}  // namespace almanac::ctl

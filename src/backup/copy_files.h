// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Chooses copies of live shards, and reads their files without keeping them.
//
// Layer: backup. Blocking.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "backup/plan.h"
#include "backup/shard_files.h"
#include "datanode/witness.h"

namespace almanac::backup {

struct ChosenCopy {
  datanode::ShardPath shard;
  std::string address;
  std::uint64_t bytes = 0;  ///< The size in the node's listing.
  bool is_cold = false;
};

struct ChosenCopies {
  std::vector<ChosenCopy> copies;
  /// The shards that are left out because every replica may have cached points, and a read would
  /// flush them.
  std::vector<ChosenCopy> busy;
  /// The shards that are left out because no owner lists a usable copy, and at least one owner
  /// failed. The value is that owner's error.
  std::map<ShardId, std::string> unread;
};

/// Chooses the largest replica of each shard. Unless `may_flush` is set, it considers only replicas
/// without cached points. It skips the shards that were never written.
[[nodiscard]] ChosenCopies ChooseCopies(const datanode::Client& client, datanode::Witness& witness,
                                        const std::vector<model::Node>& nodes,
                                        const std::vector<ShardWork>& shards, bool may_flush);

/// A callback that receives the size of each chunk that is read. An error from it stops the read.
using BytesReadCallback = std::function<Status(std::uint64_t)>;

/// Returns a source that reads from `source` and reports each read to `on_read`. Both must outlive
/// the result.
[[nodiscard]] tsm::FunctionSource WithReadCallback(tsm::Source& source,
                                                   const BytesReadCallback& on_read);

/// Flushes the copy, and visits each of its files as CheckAndFilterFile() does. Fails with
/// kUnavailable if the node's listing or statistics contradict the files that it sent.
[[nodiscard]] Status ReadCopyFiles(const datanode::Client& client, datanode::Witness& witness,
                                   const ChosenCopy& copy, const ShardFileOptions& options,
                                   const BytesReadCallback& on_read,
                                   const SpooledFileVisitor& visit);

}  // namespace almanac::backup

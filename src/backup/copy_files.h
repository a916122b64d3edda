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
  std::uint64_t bytes = 0;  ///< As listed.
  bool is_cold = false;
};

struct ChosenCopies {
  std::vector<ChosenCopy> copies;
  /// The shards that are left out because every replica may have cached points, which reading it
  /// would flush.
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

/// Is called with the size of each chunk that is read. If it fails, the reading stops.
using ReadMeter = std::function<Status(std::uint64_t)>;

/// `source` and `on_read` must outlive the result.
[[nodiscard]] tsm::FunctionSource MeterReads(tsm::Source& source, const ReadMeter& on_read);

/// Flushes the copy, and visits each of its files as CheckAndFilterFile() does. kUnavailable if the
/// node's reports contradict the stream.
[[nodiscard]] Status ReadCopyFiles(const datanode::Client& client, datanode::Witness& witness,
                                   const ChosenCopy& copy, const ShardFileOptions& options,
                                   const ReadMeter& on_read, const SpooledFileVisitor& visit);

}  // namespace almanac::backup

// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads shards into a Breakdown: one replica of each from the data nodes, or their archives.
//
// Layer: backup. Blocking.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "backup/manifest.h"
#include "backup/plan.h"
#include "backup/spooled_file.h"
#include "backup/store/store.h"
#include "backup/usage/breakdown.h"
#include "datanode/witness.h"
#include "tsm/tombstones.h"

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

/// Thread-compatible. The constructor's arguments must outlive it.
class UsageReader {
 public:
  /// `on_read` is called with the size of each chunk that is read. If it fails, the reading stops.
  UsageReader(const ShardFileOptions& options, const std::function<Status(std::uint64_t)>& on_read,
              Breakdown* breakdown)
      : options_(options), on_read_(on_read), breakdown_(*breakdown) {}

  /// After an error, the breakdown may have a part of the shard.
  [[nodiscard]] Status ReadCopy(const datanode::Client& client, datanode::Witness& witness,
                                const ChosenCopy& copy);
  [[nodiscard]] Status ReadSaved(Store& store, const ShardArchives& archives);

 private:
  [[nodiscard]] Status AddFile(const tsm::FileName& name, std::uint64_t size, tsm::Source& content,
                               const tsm::Tombstones& deleted);

  const ShardFileOptions& options_;
  const std::function<Status(std::uint64_t)>& on_read_;
  Breakdown& breakdown_;
};

/// Chooses the largest replica of each shard. Unless `may_flush` is set, it considers only replicas
/// without cached points. It skips the shards that were never written.
[[nodiscard]] ChosenCopies ChooseCopies(const datanode::Client& client, datanode::Witness& witness,
                                        const std::vector<model::Node>& nodes,
                                        const std::vector<ShardWork>& shards, bool may_flush);

}  // namespace almanac::backup

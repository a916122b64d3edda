// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads shards into a Breakdown: either one replica of each shard from the data nodes, or the
// shards' archives from a backup.
//
// Layer: backup. Blocking.
#pragma once

#include "backup/copy_files.h"
#include "backup/manifest.h"
#include "backup/store/store.h"
#include "backup/usage/breakdown.h"

namespace almanac::backup {

/// Thread-compatible. The constructor's arguments must outlive it.
class UsageReader {
 public:
  UsageReader(const ShardFileOptions& options, const BytesReadCallback& on_read,
              Breakdown* breakdown)
      : options_(options), on_read_(on_read), breakdown_(*breakdown) {}

  /// After an error, the breakdown may include a part of the shard's data.
  [[nodiscard]] Status ReadCopy(const datanode::Client& client, datanode::Witness& witness,
                                const ChosenCopy& copy);
  [[nodiscard]] Status ReadArchivedShard(Store& store, const ShardArchives& archives);

 private:
  [[nodiscard]] Status AddFile(const SpooledFile& file);

  const ShardFileOptions& options_;
  const BytesReadCallback& on_read_;
  Breakdown& breakdown_;
};

}  // namespace almanac::backup

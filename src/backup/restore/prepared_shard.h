// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The TSM files of one shard, decompressed and checked before their upload begins. An upload holds
// a lock on its data node, so it must not wait for decompression or run into a damaged archive.
//
// Layer: backup.
#pragma once

#include <cstddef>
#include <memory>
#include <stop_token>
#include <string>
#include <vector>

#include "backup/manifest.h"
#include "backup/restore/precedence.h"
#include "backup/shard_files.h"
#include "backup/store/store.h"
#include "datanode/upload.h"

namespace almanac::backup {

/// Thread-compatible.
class PreparedShard {
 public:
  /// `options` must outlive this object.
  explicit PreparedShard(const ShardFileOptions& options) : options_(options), bytes_(options) {}

  /// Reads and checks the archives; call it only once. Fails with kCorrupt if an archive is
  /// damaged, and with kClosed if `stop` is requested.
  [[nodiscard]] Status Read(Store& store, const ShardArchives& archives,
                            const std::stop_token& stop);

  [[nodiscard]] bool empty() const { return members_.empty(); }
  [[nodiscard]] Status Send(datanode::UploadWriter& writer) const;

  struct OpenFile {
    std::unique_ptr<tsm::Source> blocks;
    std::unique_ptr<tsm::Source> index;
    tsm::FileReader reader;  ///< Reads the two sources.
  };
  [[nodiscard]] std::size_t file_count() const { return members_.size(); }
  /// Opens one file. If files overlap, the values of the one with the greater `position` win. This
  /// object must outlive the result.
  [[nodiscard]] Result<OpenFile> Open(std::size_t position) const;

 private:
  const ShardFileOptions& options_;
  SpooledFile bytes_;
  std::vector<SpooledMember> members_;  ///< By name.
};

}  // namespace almanac::backup

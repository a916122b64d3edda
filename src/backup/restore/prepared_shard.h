// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The checked TSM files of one shard. An upload holds a lock on its node, so it must not wait for
// decompression, and it must not begin with an archive that later turns out to be damaged.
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
#include "datanode/upload.h"

namespace almanac::backup {

/// Thread-compatible.
class PreparedShard {
 public:
  /// `options` outlive it.
  explicit PreparedShard(const ShardFileOptions& options) : options_(options), bytes_(options) {}

  /// Call it once. kCorrupt if an archive is damaged; kClosed after a stop.
  [[nodiscard]] Status Read(const std::string& directory, const ShardArchives& archives,
                            const std::stop_token& stop);

  [[nodiscard]] bool empty() const { return members_.empty(); }
  [[nodiscard]] Status Send(datanode::UploadWriter& writer) const;

  struct OpenFile {
    std::unique_ptr<tsm::Source> blocks;
    std::unique_ptr<tsm::Source> index;
    tsm::FileReader reader;  ///< Reads the two sources.
  };
  [[nodiscard]] std::size_t file_count() const { return members_.size(); }
  /// The values of a file with a greater `position` win. The shard outlives the result.
  [[nodiscard]] Result<OpenFile> Open(std::size_t position) const;

 private:
  const ShardFileOptions& options_;
  HeldFile bytes_;
  std::vector<HeldMember> members_;  ///< By name.
};

}  // namespace almanac::backup

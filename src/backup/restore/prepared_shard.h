// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The checked TSM files of one archive. An upload holds a lock on its node, so it must not wait for
// decompression, and it must not begin with an archive that later turns out to be damaged.
//
// Layer: backup.
#pragma once

#include <cstdint>
#include <memory>
#include <stop_token>
#include <string>
#include <vector>

#include "backup/manifest.h"
#include "backup/shard_files.h"
#include "datanode/upload.h"

namespace almanac::backup {

/// Holds a small shard in memory, and a larger one in a temporary file that has no name.
/// Thread-compatible.
class PreparedShard {
 public:
  /// kCorrupt if the archive is damaged; kClosed after a stop.
  [[nodiscard]] static Result<PreparedShard> Read(const std::string& directory,
                                                  const ArchiveEntry& entry,
                                                  const ShardFileOptions& options,
                                                  const std::stop_token& stop);

  [[nodiscard]] bool empty() const { return members_.empty(); }
  [[nodiscard]] Status Send(datanode::UploadWriter& writer);

 private:
  struct Member {
    tsm::FileName name;
    std::uint64_t size = 0;
  };
  [[nodiscard]] Status Append(std::string_view bytes, const ShardFileOptions& options);

  std::vector<Member> members_;
  std::string memory_;
  std::unique_ptr<File> spool_;  ///< Null while memory_ holds everything.
  std::uint64_t spooled_ = 0;
};

}  // namespace almanac::backup

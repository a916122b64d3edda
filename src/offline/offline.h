// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the commands have in common that work on the meta directory of a server that is not running.
//
// Layer: apps.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "base/clock.h"
#include "base/error.h"
#include "base/os/file_system.h"
#include "base/random.h"
#include "consensus/raft/node/member_files.h"
#include "store/meta_directory.h"

namespace almanac::apps {

/// Who runs the command.
class Operator {
 public:
  virtual ~Operator() = default;
  virtual void Tell(const std::string& line) = 0;
  /// Nothing: there is nobody to ask.
  [[nodiscard]] virtual std::optional<bool> Confirm(const std::string& question) = 0;
};

struct OfflineEnvironment {
  FileSystem& files;
  const Clock& clock;
  Random& random;
  Operator& caller;
  /// Of the log segment that is made.
  std::uint64_t log_segment_bytes = consensus::raft::kLogSegmentBytes;
};

/// Why nothing is made in a directory of another user.
[[nodiscard]] Error BelongsToAnother(const std::string& directory, std::string_view command);

/// Takes the directory, which no server may have. kPrecondition where it belongs to another user:
/// files made here would be closed to the server, which runs as that one.
[[nodiscard]] Result<std::unique_ptr<store::MetaDirectory>> OpenOffline(
    FileSystem& files, const std::string& meta_directory, std::string_view command);

}  // namespace almanac::apps

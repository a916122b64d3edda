// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What a client keeps on disk, to start when no server answers: the list of servers and the last
// metadata.
//
// Layer: client. docs/client.md describes both files.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/error.h"
#include "base/os/file_system.h"
#include "client/cache/snapshot_cell.h"

namespace almanac::client {

/// Thread-compatible. Files are replaced as a whole and durably; they are 0600, since metadata hold
/// hashes of passwords.
class SavedState {
 public:
  /// Both outlive it. `directory` is not empty.
  SavedState(FileSystem& files, const Clock& clock, std::string directory)
      : files_(files), clock_(clock), directory_(std::move(directory)) {}

  /// Makes the directory (and those above it) if it isn't there.
  [[nodiscard]] Status Prepare();
  /// Before anything is saved; released with this object. kUnavailable: another client saves there.
  [[nodiscard]] Status Lock();

  /// Empty where there is no file.
  [[nodiscard]] Result<std::vector<std::string>> LoadServers();
  [[nodiscard]] Status SaveServers(const std::vector<std::string>& servers);

  struct Version {
    ClusterPtr cluster;
    WallTime saved_at;
    std::vector<model::GroupId> left_groups;  ///< SnapshotCell's.
  };
  /// Nothing where there is no file; kCorrupt, and kPrecondition for a newer format.
  [[nodiscard]] Result<std::optional<Version>> LoadVersion();
  [[nodiscard]] Status SaveVersion(const model::Cluster& cluster,
                                   const std::vector<model::GroupId>& left_groups = {});

 private:
  FileSystem& files_;
  const Clock& clock_;
  const std::string directory_;
  std::unique_ptr<FileLock> lock_;
};

}  // namespace almanac::client

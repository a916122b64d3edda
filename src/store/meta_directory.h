// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The meta directory: whose it is, that nobody else uses it, and what in it may be deleted
// (contracts 14 and 15).
//
// Layer: store.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/error.h"
#include "base/os/file_system.h"
#include "store/node_file.h"

namespace almanac::store {

/// Holds the lock on the directory for as long as it lives. The directory itself may be a mount
/// point: it is never removed, renamed or made anew, and links are never followed.
///
/// Thread-compatible. Borrows the file system.
class MetaDirectory {
 public:
  /// Makes a directory ours whose presence nobody else explains.
  static constexpr std::string_view kMarkerName = "almanac.meta";
  static constexpr std::string_view kLockName = "almanac.lock";

  /// Opens a directory that carries our marker, or adopts one that is missing or empty (files that
  /// other parts of a node leave in it do not count; adopted means mode 0700, marker file). A wipe
  /// that was cut off is finished. A symbolic link is resolved once; path() is its target.
  ///
  /// kPrecondition, naming what is in the way, for every other directory;
  /// kUnavailable, naming the process, if another one has it open.
  [[nodiscard]] static Result<std::unique_ptr<MetaDirectory>> Open(FileSystem& files,
                                                                   std::string path);

  /// Whether files created in `path` would lock out another user: the one who owns the marker or,
  /// before the first start, the only one who may write to the directory.
  [[nodiscard]] static bool IsAnotherUsers(FileSystem& files, const std::string& path);

  [[nodiscard]] const std::string& path() const { return path_; }
  /// Where consensus keeps its files; exists.
  [[nodiscard]] const std::string& raft_path() const { return raft_path_; }

  /// Whether somebody took it away under the running server, or put a copy in its place. Any
  /// thread; blocks as the disk does.
  [[nodiscard]] bool IsGone() const;
  /// kPrecondition, with the way back, for a member whose Raft state is gone or lacks a part:
  /// starting empty, it could vote a second time and forget what it acknowledged. The same where a
  /// recovery (recovery.h) was begun and not finished.
  [[nodiscard]] Status CheckStart(const NodeIdentity& identity) const;
  /// Deletes log segments, snapshots and their temporaries, durably, and nothing else: node.json,
  /// the marker and every name that is not ours stay. May be repeated after an error; cut off, it
  /// has deleted nothing, or the next Open() finishes it. Nobody may have the files open for
  /// writing.
  [[nodiscard]] Status WipeRaftState();

 private:
  MetaDirectory(FileSystem& files, std::string path);

  struct RaftFiles {
    bool has_log = false;
    bool has_snapshot = false;
    bool is_being_wiped = false;
    std::vector<std::string> all;  ///< Paths, temporaries included.
  };
  /// The directories that may hold Raft state: those of them that exist and are directories.
  [[nodiscard]] Result<std::vector<std::string>> RaftDirectories() const;
  [[nodiscard]] Result<RaftFiles> ListRaftFiles() const;
  [[nodiscard]] Status SyncRaftDirectories();
  [[nodiscard]] Status FinishWipe();

  [[nodiscard]] static Status CheckAdoptable(FileSystem& files, const std::string& path);
  [[nodiscard]] Status Adopt(bool is_marked);

  FileSystem& files_;
  const std::string path_;
  const std::string raft_path_;
  std::unique_ptr<FileLock> lock_;
};

}  // namespace almanac::store

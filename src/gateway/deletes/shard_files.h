// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The files of one shard in the node's directory. Tombstones are all that a gateway writes there.
//
// Layer: gateway. Blocking: for worker threads.
#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/os/file_system.h"
#include "base/strong_id.h"
#include "gateway/deletes/selection.h"
#include "tsm/index_reader.h"
#include "tsm/tar.h"
#include "tsm/tombstones.h"

namespace almanac::gateway {

/// A shard's directory below `[data] dir`. Nothing for a name that a node would not create, so that
/// no request leads out of that directory.
[[nodiscard]] std::optional<std::string> ShardPathOf(const std::string& database,
                                                     const std::string& policy, ShardId shard);

/// What a delete must add to the tombstones of one TSM file.
struct FileErasure {
  tsm::FileName file{};
  /// Each has one range for all its keys, because a node loads those in one pass over its index. A
  /// node takes a key out of that index only if one range covers all its points.
  tsm::Tombstones parts{};
  tsm::Tombstones whole_keys{};
};

/// Thread-compatible. kNotFound: a compaction has removed the file.
class ShardFiles {
 public:
  /// `files` must outlive it.
  ShardFiles(FileSystem& files, std::string directory)
      : files_(files), directory_(std::move(directory)) {}

  /// The TSM files and the tombstone files.
  [[nodiscard]] Result<std::set<tsm::FileName>> List() const;
  /// Empty if the file has none.
  [[nodiscard]] Result<std::string> ReadTombstones(tsm::FileName file) const;
  /// Calls `visit` for each selected key that has points, with the blocks that still have some.
  using KeyVisitor = std::function<void(std::string_view key, const std::vector<tsm::TimeRange>&)>;
  [[nodiscard]] Status Scan(const tsm::FileName& file, const Selection& selection,
                            const KeyVisitor& visit) const;
  /// Nothing if the file has no selected point in `times`. It adds to `kept` the selected series
  /// that keep points.
  [[nodiscard]] Result<std::optional<FileErasure>> Plan(const tsm::FileName& file,
                                                        const Selection& selection,
                                                        tsm::TimeRange times,
                                                        std::set<std::string>* kept) const;
  /// A node's own delete takes the order of a file's keys for that of their series, and misses
  /// those for which that is wrong, such as `m,h=a` beside `m,h=a!`. Whether a selected one is
  /// among them.
  [[nodiscard]] Result<bool> HasMisorderedSeries(const Selection& selection) const;
  /// Durably, and keeping the file's earlier tombstones.
  [[nodiscard]] Status Write(const FileErasure& erasure) const;
  /// An emptied shard uses its names again, so a tombstone file without its TSM file would delete
  /// later points.
  [[nodiscard]] Status RemoveOrphans() const;
  /// Fails unless the gateway can write a file here that the node can read.
  [[nodiscard]] Status TestWriting() const;

 private:
  /// It stops after the last key that can be selected.
  [[nodiscard]] Status ReadIndex(const tsm::FileName& file, const Selection& selection,
                                 const std::function<void(const tsm::IndexReader&)>& visit) const;

  FileSystem& files_;
  const std::string directory_;
};

}  // namespace almanac::gateway

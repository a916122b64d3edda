// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// One of the two copies in a comparison. It opens the copy's files for the merge join, and rechecks
// the differences that the join finds.
//
// Layer: supervisor/copies. Blocking: for worker threads. The join reads a snapshot of the files
// while the node continues to write. So before a difference counts, its value is looked up in the
// files that have appeared since. A compaction moves values into such a file. Therefore, if a
// value's file is gone and no new file has the value, it was deleted.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "supervisor/copies/copy_reader.h"
#include "supervisor/copies/merge_join.h"
#include "supervisor/copies/value_batch.h"

namespace almanac::supervisor::copies {

/// Errors are those of CopyReader and FileCursor. Thread-compatible.
class ComparedCopy {
 public:
  ComparedCopy(const Operation& operation, const std::string& node, Side side)
      : operation_(operation), side_(side), reader_(operation, node) {}

  /// Updates files(). If the destination has no copy of the shard yet, that is not an error:
  /// files() is empty and is_absent() is true. If the files have the digest `expected`, it only
  /// recognizes them (see CopyReader::Recognize()).
  [[nodiscard]] Status Scan(ScanDepth depth, const FileFilter& is_needed = nullptr,
                            std::optional<Digest> expected = std::nullopt);
  /// Updates files() after one of them was found to be gone; see CopyReader::ScanAfterCompaction().
  [[nodiscard]] Status ScanAfterCompaction(const FileFilter& is_needed = nullptr);
  /// Makes files() ready for OpenJoin(). With `holds`, it opens their streams, so that a compaction
  /// cannot interrupt the join. Returns false if it had to scan; call it again then.
  [[nodiscard]] Result<bool> PrepareJoin(std::size_t first_joined, bool holds);
  /// Opens cursors for a merge join on files(), from the index `first_joined` on. The earlier files
  /// are the *unjoined* files, which only SearchUnjoinedFiles() reads.
  [[nodiscard]] Result<FileCursors> OpenJoin(std::size_t first_joined);

  /// Call it for each batch, before RecheckValues() or SearchUnjoinedFiles().
  void BeginBatch();
  /// Scans the copy again, and updates `values` with the writes and deletes that it has received
  /// since the join began.
  [[nodiscard]] Status RecheckValues(const ValueBatch& batch, std::span<ValueBatch::Value> values);
  /// Searches the unjoined files for the values that have not been found in this copy so far.
  [[nodiscard]] Status SearchUnjoinedFiles(const ValueBatch& batch,
                                           std::span<ValueBatch::Value> values);

  /// If set, it is called when a search finds a value's time in a newer file.
  std::function<void(const ValueBatch::Value&, const ValueSlice&)> on_found = nullptr;

  [[nodiscard]] const KnownFiles& files() const { return files_; }
  /// Returns the number that identifies `file` in cursors and batches, and assigns one if needed.
  [[nodiscard]] FileNumber NumberOf(const KnownFile& file);
  [[nodiscard]] bool is_absent() const { return is_absent_; }
  void set_created() { is_absent_ = false; }
  [[nodiscard]] CopyReader& reader() { return reader_; }

 private:
  using Values = std::span<ValueBatch::Value>;

  [[nodiscard]] Status SearchFiles(const ValueBatch& batch, Values values, bool includes_unjoined);
  [[nodiscard]] Status LookUpInFile(const ValueBatch& batch, Values values, const KnownFile& file);
  /// Marks as stale the values that have been deleted from the file in which they were found.
  /// Returns the first such file of which only another scan can tell whether it still exists.
  [[nodiscard]] Result<std::optional<tsm::FileName>> MarkDeletedValues(const ValueBatch& batch,
                                                                       Values values);

  const Operation& operation_;
  const Side side_;
  CopyReader reader_;
  KnownFiles files_;
  bool is_absent_ = false;
  bool has_scanned_ = false;
  std::map<std::pair<tsm::FileName, Digest>, FileNumber> numbers_;
  std::vector<tsm::FileName> names_{1};  ///< By number.
  std::set<FileNumber> joined_;
  std::set<FileNumber> unjoined_;
  std::set<FileNumber> consulted_;  ///< The files already searched for the current batch.
  /// The cursors stay open between batches. Batches arrive in the order of keys and times, so all
  /// lookups together read each file only once.
  std::map<FileNumber, std::unique_ptr<FileCursor>> cursors_;
};

}  // namespace almanac::supervisor::copies

// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// One copy within a comparison: the files that the join reads, and later looks at what has changed.
//
// Layer: server/shards. Blocking: for worker threads. A join reads a snapshot, which grows old.
// Before a difference counts, it is looked up in the files that have appeared since. A compaction
// moves the value to one of those, so a value whose file has gone without that was deleted.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "server/shards/copies/copy_reader.h"
#include "server/shards/copies/merge_join.h"
#include "server/shards/copies/value_batch.h"

namespace almanac::server::copies {

/// Errors are those of CopyReader and FileCursor. Thread-compatible.
class ComparedCopy {
 public:
  ComparedCopy(const Operation& operation, const std::string& node, Side side)
      : operation_(operation), side_(side), reader_(operation, node) {}

  /// Updates files(). A destination that has had no copy so far has none, and is_absent().
  [[nodiscard]] Status Scan(Evidence evidence, const FileFilter& is_needed = nullptr);
  /// Opens files() for a join, except the first `base`, which are read only by LookInBase().
  [[nodiscard]] Result<FileCursors> OpenJoin(std::size_t base);

  /// Call it before the first look at each batch.
  void BeginBatch();
  /// Brings what `values` say about this copy up to date.
  [[nodiscard]] Status LookAgain(const ValueBatch& batch, std::span<ValueBatch::Value> values);
  /// Looks up, in the base, the values that this copy lacks so far.
  [[nodiscard]] Status LookInBase(const ValueBatch& batch, std::span<ValueBatch::Value> values);

  [[nodiscard]] const KnownFiles& files() const { return files_; }
  /// The number that a cursor for `file` has.
  [[nodiscard]] FileNumber NumberOf(const KnownFile& file);
  [[nodiscard]] bool is_absent() const { return is_absent_; }
  void set_created() { is_absent_ = false; }
  [[nodiscard]] CopyReader& reader() { return reader_; }

 private:
  using Values = std::span<ValueBatch::Value>;

  [[nodiscard]] Status Look(const ValueBatch& batch, Values values, bool includes_base);
  [[nodiscard]] Status LookUp(const ValueBatch& batch, Values values, const KnownFile& file);
  /// Forgets sightings in files that have lost the value. False if only a whole pass can tell.
  [[nodiscard]] Result<bool> DropDeleted(const ValueBatch& batch, Values values);

  const Operation& operation_;
  const Side side_;
  CopyReader reader_;
  KnownFiles files_;
  bool is_absent_ = false;
  bool has_scanned_ = false;
  std::map<std::pair<tsm::FileName, Digest>, FileNumber> numbers_;
  std::vector<tsm::FileName> names_{1};  ///< By number.
  std::set<FileNumber> joined_;
  std::set<FileNumber> base_;
  std::set<FileNumber> consulted_;  ///< For the current batch.
  /// Batches follow the order of the files, so all look-ups together read each file once.
  std::map<FileNumber, std::unique_ptr<FileCursor>> cursors_;
};

}  // namespace almanac::server::copies

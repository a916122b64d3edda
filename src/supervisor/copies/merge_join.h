// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads the files of two copies in step, by key and time, and finds where their values differ.
//
// Layer: supervisor/copies. Blocking: for worker threads.
#pragma once

#include <cstdint>
#include <limits>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "supervisor/copies/file_cursor.h"
#include "supervisor/copies/value_batch.h"

namespace almanac::supervisor::copies {

/// Sorted like the files. For the same key and time, the value of a later cursor wins.
using FileCursors = std::vector<std::unique_ptr<FileCursor>>;

/// How far a join has come: it has processed all values before this key, type and time.
struct JoinPosition {
  std::string key;
  tsm::ValueType type = tsm::ValueType::kFloat;
  std::int64_t time = std::numeric_limits<std::int64_t>::min();

  [[nodiscard]] ColumnName name() const { return {key, type}; }
};

/// Holds about one block of each file. Errors are those of FileCursor. Thread-compatible.
class MergeJoin {
 public:
  /// What becomes of the values that only the destination has.
  enum class Surplus : std::uint8_t {
    kSkipped,  ///< Blocks that have only such values are not read, so differing() is incomplete.
    kNoted,    ///< They count for differing().
    kTaken,    ///< They are also added to the batch.
  };

  /// It ignores the values outside `times`.
  MergeJoin(Both<FileCursors> cursors, JoinPosition from, Surplus surplus,
            tsm::TimeRange times = {})
      : cursors_(std::move(cursors)),
        position_(std::move(from)),
        surplus_(surplus),
        times_(times) {}

  /// Adds differences until the batch is full. Returns true once it has reached the end of the
  /// files.
  [[nodiscard]] Result<bool> Fill(ValueBatch& batch);

  /// After an error, another join can continue here.
  [[nodiscard]] const JoinPosition& position() const { return position_; }
  /// The copy that was being read when Fill() failed.
  [[nodiscard]] Side failed_side() const { return reading_; }
  /// The files with a value that the other copy lacks or has differently.
  [[nodiscard]] const std::set<FileNumber>& differing(Side side) const { return differing_[side]; }

 private:
  /// Advances to the next column, and activates the cursors that have it. Returns false at the end.
  [[nodiscard]] Result<bool> BeginColumn();
  /// Reads the values up to the end of the next block. Returns false if the column has no more.
  [[nodiscard]] Result<bool> Step();
  /// Advances the destination to the source's next value. Returns false if there is none.
  [[nodiscard]] Result<bool> SkipSurplus();
  [[nodiscard]] Result<bool> DropEqualBlocks(std::int64_t last);
  [[nodiscard]] Status Collect(Side side, std::int64_t last);
  /// Adds the differences between the two slices to the batch. Returns false if the batch is full.
  [[nodiscard]] bool CompareSlices(ValueBatch& batch);
  void MarkDiffering(Side side);

  Both<FileCursors> cursors_;
  JoinPosition position_;
  const Surplus surplus_;
  const tsm::TimeRange times_;
  Side reading_ = Side::kSource;
  Both<std::vector<FileCursor*>> active_;
  Both<ValueSlice> slices_;
  Both<MergedValues> merged_;
  MergedValues spare_;
  bool has_begun_ = false;
  Both<std::set<FileNumber>> differing_;
  Both<FileNumber> last_marked_{};
};

}  // namespace almanac::supervisor::copies

// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// An *excerpt* of a TSM file is another TSM file, which has only the blocks of a range of time.
//
// Layer: tsm. If no block overlaps the range, it has one value: the newest earlier one, or else a
// later one. So it is never empty, and shows the file's last time up to the end of the range.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "tsm/index_reader.h"

namespace almanac::tsm {

/// It reads the file's index three times, and holds only one key of it.
class Excerpt {
 public:
  /// `file` must outlive the excerpt.
  [[nodiscard]] static Result<Excerpt> Plan(File& file, TimeRange times);

  [[nodiscard]] std::uint64_t size() const {
    return index_bytes_ == 0 ? stand_in_.size() : index_offset_ + index_bytes_ + kFooterBytes;
  }
  /// Each piece is valid until the next one. An error is the last piece.
  [[nodiscard]] Generator<std::string_view> Pieces() const;

 private:
  Excerpt(File& file, TimeRange times) : file_(&file), times_(times) {}

  File* file_;
  TimeRange times_;
  std::string stand_in_;  ///< The whole excerpt, if it has only that one value.
  std::uint64_t index_offset_ = kFileHeader.size();
  std::uint64_t index_bytes_ = 0;
};

}  // namespace almanac::tsm

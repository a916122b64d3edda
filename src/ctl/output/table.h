// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The tables of `show` and `show-shards`. Scripts parse them: the shapes are the original's. Much
// of what stands in them was chosen by whoever asked a server. A cell of more than 100 characters
// is printed whole, but does not widen its column.
//
// Layer: ctl.
#pragma once

#include <cstddef>
#include <ostream>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace almanac::ctl {

using TableRow = std::vector<std::string>;

/// UTF-8 with each control character (below U+0020, U+007F to U+009F), and each that hides or
/// reorders text, as \u and four digits: it stays on its line, and the terminal obeys nothing of
/// it.
[[nodiscard]] std::string PrintableText(std::string_view text);

/// PrintableText() that takes at most `columns` on a terminal; it ends in "..." if it was cut. A
/// character outside ASCII counts as two columns, the most that it can take.
[[nodiscard]] std::string CutToColumns(std::string_view text, std::size_t columns);

/// Cells are printed as PrintableText().
///
/// Each column is max(8, longest cell + 2) wide; a cell is padded with tabs up to that width
/// rounded up to a multiple of 8; the last column is not padded. The first row is the header.
void PrintTabTable(const std::vector<TableRow>& table, std::ostream& out);

/// Cells are printed as PrintableText(). Each column but the last is padded with spaces to its
/// longest cell + 2, in code points.
void PrintSpaceTable(const std::vector<TableRow>& table, std::ostream& out);

/// The same table in parts, for one that is too large to hold. A column is as wide as the rows
/// added so far need, so it can widen from one part to the next.
class SpaceTable {
 public:
  void Add(std::span<const std::string> row);
  /// Of the rows that are not printed yet.
  [[nodiscard]] std::size_t held_bytes() const { return text_.size(); }
  void Print(std::ostream& out);

 private:
  struct Cell {
    std::size_t bytes;
    std::size_t length;  ///< In code points.
    bool ends_row;
  };
  std::string text_;
  std::vector<Cell> cells_;
  std::vector<std::size_t> widths_;
};

}  // namespace almanac::ctl

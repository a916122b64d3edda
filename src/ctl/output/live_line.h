// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The last line of a terminal, which is redrawn in place. It is the only source of control
// sequences in the tool's output.
//
// Layer: ctl.
#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <ostream>
#include <string>
#include <string_view>
#include <utility>

namespace almanac::ctl {

/// Thread-compatible, except that a signal handler may call is_drawn().
class LiveLine {
 public:
  /// Returns to the first column, and erases the line.
  static constexpr std::string_view kErase = "\r\x1b[K";

  /// `terminal` outlives it. `columns` returns the present width, or 0 while nothing may be drawn.
  LiveLine(std::ostream& terminal, std::function<std::size_t()> columns)
      : terminal_(terminal), columns_(std::move(columns)) {}

  /// The columns that Draw() uses.
  [[nodiscard]] std::size_t width() const;
  /// Replaces the line with `text`, made printable and cut to width().
  void Draw(std::string_view text);
  /// Call it before anything else is written to the terminal.
  void Erase();
  [[nodiscard]] bool is_drawn() const { return is_drawn_; }

 private:
  std::ostream& terminal_;
  const std::function<std::size_t()> columns_;
  std::string shown_;
  std::atomic<bool> is_drawn_{false};
};

}  // namespace almanac::ctl

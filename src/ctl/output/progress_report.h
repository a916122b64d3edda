// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// How every long command reports its progress: one bar on a terminal, and otherwise a few lines.
//
// Layer: ctl.
#pragma once

#include <cstdint>
#include <ostream>
#include <string>

#include "ctl/invocation.h"

namespace almanac::ctl {

/// The least time between two lines of progress.
inline constexpr std::chrono::seconds kProgressLinePause{10};

struct Progress {
  std::uint64_t percent = 0;
  std::string text = {};      ///< "Job 7: 35% of its steps; 3 of 12 shards done, 4 under way"
  std::string brief = {};     ///< Replaces `text` beside a bar that leaves too little room.
  std::string activity = {};  ///< What the work does or waits for; may be empty.
};

/// Rounded down, and at most 100. 0 if `whole` is 0.
[[nodiscard]] std::uint64_t PercentOf(std::uint64_t part, std::uint64_t whole);

struct ProgressStyle {
  bool uses_stderr = false;
  Duration first_line_after = kProgressLinePause;
  bool may_draw_bar = true;
};

/// Draws a bar if its stream is a terminal that can redraw a line. Otherwise it prints a line when
/// the progress has changed. It prints nothing with -o json. The caller prints the result.
///
/// Thread-compatible.
class ProgressReport {
 public:
  ProgressReport(Invocation& invocation, const ProgressStyle& style);
  /// Erases the bar.
  ~ProgressReport();
  ProgressReport(const ProgressReport&) = delete;
  ProgressReport& operator=(const ProgressReport&) = delete;

  /// False while Show() would ignore the progress.
  [[nodiscard]] bool is_due() const { return clock_.Now() >= due_at_; }
  void Show(const Progress& progress);

 private:
  const Clock& clock_;
  std::ostream& lines_;
  const bool is_on_stderr_;
  LiveLine* const bar_;  ///< Null: it prints lines.
  Instant due_at_;
  std::string printed_;
};

}  // namespace almanac::ctl

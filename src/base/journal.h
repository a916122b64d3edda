// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Priorities for the systemd journal, which reads them from a prefix of each line: sd-daemon(3).
//
// Layer: base.
#pragma once

#include <streambuf>
#include <string_view>

#include "base/log.h"

namespace almanac::log {

/// Turns the prefixes on if stderr is the stream that `journal_stream` ($JOURNAL_STREAM) names. A
/// child of a service inherits the variable even if its stderr is redirected. Call it before other
/// threads start.
void DetectJournal(std::string_view journal_stream);

[[nodiscard]] bool IsJournal();

/// "<3>" for an error, and so on. Empty unless stderr is the journal.
[[nodiscard]] std::string_view JournalPrefix(Level level);

/// Passes text on to `target`, and marks each line as an error unless it starts with '<', as a
/// JournalPrefix() does.
class ErrorsByDefault final : public std::streambuf {
 public:
  explicit ErrorsByDefault(std::streambuf& target) : target_(target) {}

 private:
  int_type overflow(int_type byte) override;
  int sync() override { return target_.pubsync(); }

  std::streambuf& target_;
  bool is_line_start_ = true;
};

}  // namespace almanac::log

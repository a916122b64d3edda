// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/output/live_line.h"

#include "ctl/output/table.h"

namespace almanac::ctl {

std::size_t LiveLine::width() const {
  // A line that wraps cannot be erased, so the cursor and an echoed "^C" need room.
  constexpr std::size_t kSpareColumns = 3;
  const std::size_t columns = columns_();
  return columns > kSpareColumns ? columns - kSpareColumns : 0;
}

void LiveLine::Draw(std::string_view text) {
  std::string line = CutToColumns(text, width());
  if (line.empty() || (is_drawn_ && line == shown_)) return;
  shown_ = std::move(line);
  is_drawn_ = true;
  terminal_ << std::string(kErase) + shown_ << std::flush;
}

void LiveLine::Erase() {
  if (!is_drawn_) return;
  terminal_ << kErase << std::flush;
  is_drawn_ = false;
}

}  // namespace almanac::ctl

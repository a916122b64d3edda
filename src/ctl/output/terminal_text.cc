// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/output/terminal_text.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "ctl/output/live_line.h"
#include "ctl/output/table.h"

namespace almanac::ctl {

std::streamsize TerminalText::Buffer::xsputn(const char* text, std::streamsize size) {
  const std::streamsize taken = std::stringbuf::xsputn(text, size);
  const bool has_end =
      by_line_ &&
      std::string_view(text, static_cast<std::size_t>(size)).find('\n') != std::string_view::npos;
  return has_end && sync() != 0 ? 0 : taken;
}

int TerminalText::Buffer::sync() {
  const std::string held = str();
  str("");
  if (live_line_ != nullptr && !held.empty()) live_line_->Erase();
  std::string_view rest = held;
  while (!rest.empty()) {
    const auto end = static_cast<std::size_t>(
        std::ranges::find_if(rest, [](char byte) { return byte == '\n' || byte == '\t'; }) -
        rest.begin());
    target_ << PrintableText(rest.substr(0, end));
    if (end == rest.size()) break;
    target_ << rest[end];
    rest.remove_prefix(end + 1);
  }
  return target_.flush() ? 0 : -1;
}

}  // namespace almanac::ctl

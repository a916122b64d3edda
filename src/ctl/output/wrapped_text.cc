// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/output/wrapped_text.h"

#include <algorithm>
#include <string>

#include "ctl/output/table.h"

namespace almanac::ctl {
namespace {

constexpr std::size_t kParagraphColumns = 100;
/// A narrower terminal breaks the lines itself, because indented text would have no room.
constexpr std::size_t kTerminalColumnsMin = 60;

int WidthSlot() {
  static const int slot = std::ios_base::xalloc();
  return slot;
}

/// A word that is longer than a line stays whole. The margins must be less than `width`.
void BreakLines(std::string_view text, std::size_t width, std::size_t indent, std::size_t hang,
                std::ostream& out) {
  const std::string printable = PrintableText(text);
  std::string_view rest = printable;
  for (std::size_t margin = indent; !rest.empty(); margin = hang) {
    std::size_t end = rest.size();
    if (margin + end > width) {
      end = rest.rfind(' ', width - margin);
      if (end == std::string_view::npos) end = std::min(rest.find(' '), rest.size());
    }
    out << std::string(margin, ' ').append(rest.substr(0, end)).append("\n");
    rest.remove_prefix(std::min(rest.find_first_not_of(' ', end), rest.size()));
  }
}

}  // namespace

void SetTerminalWidth(std::ostream& out, std::size_t columns) {
  out.iword(WidthSlot()) =
      columns == 0 ? 0 : static_cast<long>(std::max(columns, kTerminalColumnsMin));
}

std::size_t TerminalWidth(std::ostream& out) {
  return static_cast<std::size_t>(out.iword(WidthSlot()));
}

void PrintWrapped(std::string_view text, std::ostream& out, std::size_t indent) {
  const std::size_t width = TerminalWidth(out);
  BreakLines(text, width == 0 ? kParagraphColumns : std::min(width, kParagraphColumns), indent,
             indent + 2, out);
}

void PrintFitted(std::string_view text, std::ostream& out, std::size_t hang) {
  const std::size_t width = TerminalWidth(out);
  BreakLines(text, width == 0 ? std::string_view::npos : width, 0, hang, out);
}

}  // namespace almanac::ctl

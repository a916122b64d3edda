// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Breaks lines at spaces, so that they fit the terminal. The stream carries the terminal's width.
//
// Layer: ctl.
#pragma once

#include <cstddef>
#include <ostream>
#include <string_view>

namespace almanac::ctl {

/// 0, the default, means that the stream is no terminal, or that its width is unknown.
void SetTerminalWidth(std::ostream& out, std::size_t columns);
[[nodiscard]] std::size_t TerminalWidth(std::ostream& out);

/// One paragraph of printable text that fits 100 columns, or a narrower terminal. Later lines are
/// indented by two more columns than the first.
void PrintWrapped(std::string_view text, std::ostream& out, std::size_t indent = 0);

/// One line of printable text. It is broken only on a terminal, because scripts read it elsewhere.
/// Later lines are indented by `hang` columns.
void PrintFitted(std::string_view text, std::ostream& out, std::size_t hang = 2);

}  // namespace almanac::ctl

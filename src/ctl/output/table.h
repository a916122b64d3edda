// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The tables of `show` and `show-shards`. Scripts parse them: the shapes are the original's. Much
// of what stands in them was chosen by whoever asked a server.
//
// Layer: ctl.
#pragma once

#include <ostream>
#include <string>
#include <string_view>
#include <vector>

namespace almanac::ctl {

using TableRow = std::vector<std::string>;

/// UTF-8 with each control character (below U+0020, U+007F to U+009F) as \u and four digits: it
/// stays on its line, and the terminal obeys nothing of it.
[[nodiscard]] std::string PrintableText(std::string_view text);

/// Cells are printed as PrintableText().
///
/// Each column is max(8, longest cell + 2) wide; a cell is padded with tabs up to that width
/// rounded up to a multiple of 8; the last column is not padded. The first row is the header.
void PrintTabTable(const std::vector<TableRow>& table, std::ostream& out);

/// Cells are printed as PrintableText(). Each column but the last is padded with spaces to its
/// longest cell + 2, in code points.
void PrintSpaceTable(const std::vector<TableRow>& table, std::ostream& out);

}  // namespace almanac::ctl

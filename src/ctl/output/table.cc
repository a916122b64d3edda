// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/output/table.h"

#include <algorithm>
#include <optional>
#include <string_view>

#include "base/text/utf8.h"

namespace almanac::ctl {
namespace {

/// A longer cell does not widen its column, or one long name would pad every row.
constexpr std::size_t kAlignedLengthMax = 100;
constexpr std::size_t kColumnGap = 2;

/// The width that a cell of this length asks of its column.
std::size_t WidthFor(std::size_t length) {
  return length > kAlignedLengthMax ? 0 : length + kColumnGap;
}

/// How many code points; the bytes that begin none don't count.
std::size_t Length(std::string_view utf8) {
  return static_cast<std::size_t>(std::ranges::count_if(
      utf8, [](char byte) { return (static_cast<unsigned char>(byte) & 0xC0) != 0x80; }));
}

bool IsPlainAscii(std::string_view text) {
  return std::ranges::all_of(text, [](char byte) { return byte >= ' ' && byte <= '~'; });
}

/// The first character of `text` if it is a control character, or one that hides or reorders text.
/// All of them are below U+10000.
std::optional<unsigned> LeadingUnprintable(std::string_view text) {
  const std::size_t bytes = Utf8CharacterBytes(text);
  if (bytes == 0 || bytes == 4) return std::nullopt;
  unsigned code = static_cast<unsigned char>(text[0]);
  if (bytes > 1) code &= bytes == 2 ? 0x1FU : 0x0FU;
  for (std::size_t i = 1; i < bytes; ++i) {
    code = (code << 6U) | (static_cast<unsigned char>(text[i]) & 0x3FU);
  }
  const auto is_in = [code](unsigned first, unsigned last) {
    return code >= first && code <= last;
  };
  const bool is_control = code < 0x20 || is_in(0x7F, 0x9F);
  const bool is_invisible = code == 0x061C || is_in(0x200B, 0x200F) || is_in(0x2028, 0x202E) ||
                            is_in(0x2060, 0x206F) || code == 0xFEFF;
  return is_control || is_invisible ? std::optional(code) : std::nullopt;
}

/// The rows as they are printed: what nodes and callers named themselves is text, never a command
/// to the terminal.
std::vector<TableRow> Printable(std::vector<TableRow> rows) {
  for (TableRow& row : rows) {
    for (std::string& cell : row) cell = PrintableText(cell);
  }
  return rows;
}

/// Of each column, the longest cell and 2, or `at_least`.
std::vector<std::size_t> Widths(const std::vector<TableRow>& rows, std::size_t at_least) {
  std::vector<std::size_t> widths;
  for (const TableRow& row : rows) {
    widths.resize(std::max(widths.size(), row.size()), at_least);
    for (std::size_t i = 0; i < row.size(); ++i) {
      widths[i] = std::max(widths[i], WidthFor(Length(row[i])));
    }
  }
  return widths;
}

}  // namespace

std::string PrintableText(std::string_view text) {
  if (IsPlainAscii(text)) return std::string(text);
  std::string out;
  while (!text.empty()) {
    const std::size_t bytes = std::max<std::size_t>(Utf8CharacterBytes(text), 1);
    if (const std::optional<unsigned> code = LeadingUnprintable(text)) {
      constexpr std::string_view kHex = "0123456789abcdef";
      out += "\\u";
      for (const unsigned shift : {12U, 8U, 4U, 0U}) out += kHex[(*code >> shift) & 15U];
    } else {
      out += text.substr(0, bytes);
    }
    text.remove_prefix(bytes);
  }
  return out;
}

std::string CutToColumns(std::string_view text, std::size_t columns) {
  const std::string printable = PrintableText(text);
  const std::size_t dots = std::min<std::size_t>(columns, 3);
  std::size_t used = 0;
  std::size_t kept = 0;  // The bytes that fit before the dots.
  for (std::string_view rest = printable; !rest.empty();) {
    used += static_cast<unsigned char>(rest.front()) < 0x80 ? 1U : 2U;
    if (used > columns) return printable.substr(0, kept) + std::string(dots, '.');
    rest.remove_prefix(std::max<std::size_t>(Utf8CharacterBytes(rest), 1));
    if (used + dots <= columns) kept = printable.size() - rest.size();
  }
  return printable;
}

void PrintTabTable(const std::vector<TableRow>& table, std::ostream& out) {
  constexpr std::size_t kTab = 8;
  const std::vector<TableRow> rows = Printable(table);
  const std::vector<std::size_t> widths = Widths(rows, kTab);
  for (const TableRow& row : rows) {
    for (std::size_t i = 0; i < row.size(); ++i) {
      out << row[i];
      if (i + 1 == row.size()) continue;
      const std::size_t stop = (widths[i] + kTab - 1) / kTab * kTab;
      const std::size_t length = Length(row[i]);
      out << std::string(length < stop ? (stop - length + kTab - 1) / kTab : 1, '\t');
    }
    out << '\n';
  }
}

void PrintSpaceTable(const std::vector<TableRow>& table, std::ostream& out) {
  SpaceTable whole;
  for (const TableRow& row : table) whole.Add(row);
  whole.Print(out);
}

void SpaceTable::Add(std::span<const std::string> row) {
  if (row.empty()) cells_.push_back({0, 0, true});
  widths_.resize(std::max(widths_.size(), row.size()));
  for (std::size_t i = 0; i < row.size(); ++i) {
    const std::size_t begin = text_.size();
    const bool is_plain = IsPlainAscii(row[i]);
    if (is_plain) {
      text_ += row[i];
    } else {
      text_ += PrintableText(row[i]);
    }
    const std::string_view cell = std::string_view(text_).substr(begin);
    cells_.push_back({cell.size(), is_plain ? cell.size() : Length(cell), i + 1 == row.size()});
    widths_[i] = std::max(widths_[i], WidthFor(cells_.back().length));
  }
}

void SpaceTable::Print(std::ostream& out) {
  std::string line;
  std::size_t at = 0;
  std::size_t column = 0;
  for (const Cell& cell : cells_) {
    line.append(text_, at, cell.bytes);
    at += cell.bytes;
    if (!cell.ends_row) {
      line.append(std::max(widths_[column++], cell.length + kColumnGap) - cell.length, ' ');
      continue;
    }
    out << (line += '\n');
    line.clear();
    column = 0;
  }
  text_.clear();
  cells_.clear();
}

}  // namespace almanac::ctl

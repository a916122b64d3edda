// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/apply/lower_case.h"

#include <algorithm>
#include <cstddef>
#include <iterator>

#include "model/apply/lower_case_table.h"

namespace almanac::model {
namespace {

constexpr char32_t kReplacement = 0xFFFD;

struct LeadByte {
  std::size_t length = 0;  ///< Of the sequence; 0: no sequence begins so.
  char32_t bits = 0;
  char32_t smallest = 0;  ///< Below it a sequence of that length is overlong.
};

LeadByte ClassifyLead(unsigned char byte) {
  if (byte < 0x80) return {1, byte, 0};
  if (byte >= 0xC2 && byte <= 0xDF) return {2, byte & 0x1Fu, 0x80};
  if (byte >= 0xE0 && byte <= 0xEF) return {3, byte & 0x0Fu, 0x800};
  if (byte >= 0xF0 && byte <= 0xF4) return {4, byte & 0x07u, 0x10000};
  return {};
}

/// Takes the first code point off `text`, which isn't empty. What isn't valid goes byte by byte, as
/// U+FFFD.
char32_t TakeCodePoint(std::string_view& text) {
  const LeadByte lead = ClassifyLead(static_cast<unsigned char>(text.front()));
  char32_t code_point = lead.bits;
  bool is_valid = lead.length > 0 && lead.length <= text.size();
  for (std::size_t i = 1; is_valid && i < lead.length; ++i) {
    const auto byte = static_cast<unsigned char>(text[i]);
    is_valid = (byte & 0xC0) == 0x80;
    code_point = code_point << 6 | (byte & 0x3Fu);
  }
  const bool is_surrogate = code_point >= 0xD800 && code_point <= 0xDFFF;
  is_valid = is_valid && code_point >= lead.smallest && code_point <= 0x10FFFF && !is_surrogate;
  text.remove_prefix(is_valid ? lead.length : 1);
  return is_valid ? code_point : kReplacement;
}

}  // namespace

char32_t SimpleLowerCase(char32_t code_point) {
  const auto* range =
      std::lower_bound(std::begin(kLowerCaseRanges), std::end(kLowerCaseRanges), code_point,
                       [](const LowerCaseRange& r, char32_t c) { return r.last < c; });
  if (range == std::end(kLowerCaseRanges) || code_point < range->first) return code_point;
  if ((code_point - range->first) % range->stride != 0) return code_point;
  return static_cast<char32_t>(static_cast<std::int32_t>(code_point) + range->delta);
}

std::u32string LowerCasePoints(std::string_view text) {
  std::u32string points;
  while (!text.empty()) points += SimpleLowerCase(TakeCodePoint(text));
  return points;
}

bool EqualInLowerCase(std::string_view a, std::string_view b) {
  while (!a.empty() && !b.empty()) {
    if (SimpleLowerCase(TakeCodePoint(a)) != SimpleLowerCase(TakeCodePoint(b))) return false;
  }
  return a.empty() && b.empty();
}

}  // namespace almanac::model

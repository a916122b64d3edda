// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/text/base64.h"

#include <cstdint>

namespace almanac {
namespace {

constexpr std::string_view kStandardDigits =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
constexpr std::string_view kUrlDigits =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

std::string_view DigitsOf(Base64 alphabet) {
  return alphabet == Base64::kStandard ? kStandardDigits : kUrlDigits;
}

/// Takes the padding off; false where it is not as it must be.
bool TakePadding(std::string_view* text) {
  if (text->size() % 4 != 0) return false;
  for (int i = 0; i < 2 && text->ends_with('='); ++i) text->remove_suffix(1);
  return true;
}

}  // namespace

std::string Base64Encode(std::string_view bytes, Base64 alphabet) {
  const std::string_view digits = DigitsOf(alphabet);
  std::string out;
  out.reserve((bytes.size() + 2) / 3 * 4);
  std::uint32_t bits = 0;
  unsigned count = 0;
  for (const char c : bytes) {
    bits = (bits << 8) | static_cast<unsigned char>(c);
    count += 8;
    while (count >= 6) {
      count -= 6;
      out += digits[(bits >> count) & 63U];
    }
  }
  if (count > 0) out += digits[(bits << (6 - count)) & 63U];
  while (alphabet == Base64::kStandard && out.size() % 4 != 0) out += '=';
  return out;
}

Result<std::string> Base64Decode(std::string_view text, Base64 alphabet) {
  const auto invalid = [] { return Fail(ErrorCode::kInvalid, "not base64"); };
  if (alphabet == Base64::kStandard && !TakePadding(&text)) return invalid();
  // A single digit over carries no byte.
  if (text.size() % 4 == 1) return invalid();
  const std::string_view digits = DigitsOf(alphabet);
  std::string out;
  out.reserve(text.size() / 4 * 3 + 2);
  std::uint32_t bits = 0;
  unsigned count = 0;
  for (const char c : text) {
    const std::size_t digit = digits.find(c);
    if (digit == std::string_view::npos) return invalid();
    bits = (bits << 6) | static_cast<std::uint32_t>(digit);
    count += 6;
    if (count >= 8) {
      count -= 8;
      out += static_cast<char>((bits >> count) & 0xFFU);
    }
  }
  return out;
}

}  // namespace almanac

// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/text/saved_text.h"

#include <cstddef>
#include <cstdint>

namespace almanac {
namespace {

constexpr std::string_view kUtf8Mark = "\xef\xbb\xbf";

Result<std::string> FromUtf16(std::string_view bytes, bool big_endian) {
  std::string out;
  if (bytes.size() % 2 != 0) return Fail(ErrorCode::kInvalid, "UTF-16 text of odd length");
  const auto unit = [&](std::size_t i) {
    const auto a = static_cast<unsigned char>(bytes[i]);
    const auto b = static_cast<unsigned char>(bytes[i + 1]);
    return static_cast<std::uint32_t>(big_endian ? a << 8 | b : b << 8 | a);
  };
  for (std::size_t i = 0; i < bytes.size(); i += 2) {
    std::uint32_t c = unit(i);
    if (c >= 0xD800 && c < 0xDC00 && i + 3 < bytes.size()) {
      c = 0x10000 + ((c - 0xD800) << 10) + (unit(i + 2) - 0xDC00);
      i += 2;
    }
    if (c < 0x80) {
      out += static_cast<char>(c);
    } else if (c < 0x800) {
      out += static_cast<char>(0xC0 | (c >> 6));
      out += static_cast<char>(0x80 | (c & 0x3F));
    } else if (c < 0x10000) {
      out += static_cast<char>(0xE0 | (c >> 12));
      out += static_cast<char>(0x80 | ((c >> 6) & 0x3F));
      out += static_cast<char>(0x80 | (c & 0x3F));
    } else {
      out += static_cast<char>(0xF0 | ((c >> 18) & 0x07));
      out += static_cast<char>(0x80 | ((c >> 12) & 0x3F));
      out += static_cast<char>(0x80 | ((c >> 6) & 0x3F));
      out += static_cast<char>(0x80 | (c & 0x3F));
    }
  }
  return out;
}

}  // namespace

Result<std::string> DecodeSavedText(std::string_view bytes) {
  Result<std::string> text = std::string(bytes);
  if (bytes.starts_with("\xff\xfe") || bytes.starts_with("\xfe\xff")) {
    text = FromUtf16(bytes, bytes[0] == '\xfe');
  } else if (bytes.size() >= 2 && (bytes[0] == '\0') != (bytes[1] == '\0')) {
    text = FromUtf16(bytes, bytes[0] == '\0');
  }
  if (!text) return text;
  std::string_view rest = *text;
  while (rest.starts_with(kUtf8Mark)) rest.remove_prefix(kUtf8Mark.size());
  return std::string(rest);
}

}  // namespace almanac

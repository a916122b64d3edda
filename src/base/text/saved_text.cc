// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/text/saved_text.h"

#include <cstddef>

#include <boost/locale/encoding_utf.hpp>

namespace almanac {
namespace {

constexpr std::string_view kUtf8Mark = "\xef\xbb\xbf";

Result<std::string> FromUtf16(std::string_view bytes) {
  const auto broken = Fail(ErrorCode::kInvalid, "the UTF-16 text is damaged; save it as UTF-8");
  if (bytes.size() % 2 != 0) return broken;
  const std::size_t high = bytes.starts_with("\xfe\xff") ? 0 : 1;
  std::u16string units;
  for (std::size_t at = 0; at < bytes.size(); at += 2) {
    units += static_cast<char16_t>(static_cast<unsigned char>(bytes[at + high]) << 8U |
                                   static_cast<unsigned char>(bytes[at + 1 - high]));
  }
  try {
    return boost::locale::conv::utf_to_utf<char>(units, boost::locale::conv::stop);
  } catch (const boost::locale::conv::conversion_error&) {
    return broken;
  }
}

}  // namespace

Result<std::string> DecodeSavedText(std::string_view bytes) {
  const bool is_utf16 = bytes.starts_with("\xff\xfe") || bytes.starts_with("\xfe\xff");
  Result<std::string> text = is_utf16 ? FromUtf16(bytes) : std::string(bytes);
  if (!text) return text;
  if (text->find('\0') != std::string::npos) {
    return Fail(ErrorCode::kInvalid,
                "the text has zero bytes, as UTF-32 or UTF-16 without a byte-order mark does; save "
                "it as UTF-8");
  }
  std::string_view rest = *text;
  while (rest.starts_with(kUtf8Mark)) rest.remove_prefix(kUtf8Mark.size());
  return std::string(rest);
}

}  // namespace almanac

// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "config/toml_text.h"

#include <algorithm>
#include <array>
#include <string>

#include "base/text/saved_text.h"

namespace almanac::server {
namespace {

/// The parser recurses once for each part of a dotted key.
constexpr std::size_t kKeyPartsMax = 16;

/// Replaces unprintable and non-ASCII bytes in comments, so that they cannot fail the parse. Fails
/// for a key with too many parts.
Result<std::string> PreparedForParser(std::string_view text) {
  constexpr std::array<std::string_view, 4> kQuotes = {"\"\"\"", "'''", "\"", "'"};
  std::string out(text);
  std::string_view open;  // The quote that ends the text that we are in.
  bool is_comment = false;
  std::size_t dots = 0;
  for (std::size_t i = 0; i < out.size(); ++i) {
    const std::string_view rest = std::string_view(out).substr(i);
    if (out[i] == '\n' && open.empty()) dots = 0;
    if (is_comment) {
      is_comment = out[i] != '\n';
      const bool is_plain = (out[i] >= ' ' && out[i] < '\x7f') || out[i] == '\t';
      if (!is_plain && out[i] != '\n' && out[i] != '\r') out[i] = '?';
    } else if (open.empty()) {
      is_comment = out[i] == '#';
      if (out[i] == '=' || out[i] == ',') dots = 0;
      if (out[i] == '.' && ++dots == kKeyPartsMax) {
        return Fail(ErrorCode::kInvalid,
                    "line " + std::to_string(1 + std::ranges::count(text.substr(0, i), '\n')) +
                        ": a key has at most " + std::to_string(kKeyPartsMax) + " parts");
      }
      const auto* quote =
          std::ranges::find_if(kQuotes, [&](auto q) { return rest.starts_with(q); });
      if (quote == kQuotes.end()) continue;
      open = *quote;
      i += open.size() - 1;
    } else if (open.front() == '"' && out[i] == '\\') {
      ++i;
    } else if (rest.starts_with(open)) {
      i += open.size() - 1;
      open = "";
    }
  }
  return out;
}

}  // namespace

Result<toml::table> ParseToml(std::string_view bytes) {
  const auto text = DecodeSavedText(bytes).and_then(PreparedForParser);
  if (!text) return std::unexpected(text.error());
  try {
    return toml::parse(*text);
  } catch (const toml::parse_error& e) {
    // The parser quotes a number that is too large, and that may be an unquoted secret.
    const std::string what(e.description());
    const bool quotes_value = what.contains("representable") || what.contains("interpret");
    const std::string line = "line " + std::to_string(e.source().begin.line) + ": ";
    if (what.contains("value: could not determine value type")) {
      return Fail(ErrorCode::kInvalid, line +
                                           "invalid value; put strings in quotes, and replace a "
                                           "word between @ signs with the real value");
    }
    return Fail(ErrorCode::kInvalid,
                line + (quotes_value ? "invalid value; put strings in quotes" : what));
  }
}

}  // namespace almanac::server

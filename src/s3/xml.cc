// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "s3/xml.h"

#include <array>
#include <charconv>
#include <optional>
#include <utility>

namespace almanac::s3 {
namespace {

constexpr std::size_t kEntityBytesMax = 10;
constexpr std::array<std::pair<std::string_view, char>, 5> kEntities = {
    {{"amp", '&'}, {"lt", '<'}, {"gt", '>'}, {"quot", '"'}, {"apos", '\''}}};

/// Decodes "amp", "#34" or "#x22" to UTF-8.
std::optional<std::string> DecodeEntity(std::string_view name) {
  for (const auto& [known, character] : kEntities) {
    if (name == known) return std::string(1, character);
  }
  if (!name.starts_with('#')) return std::nullopt;
  const bool is_hex = name.starts_with("#x");
  name.remove_prefix(is_hex ? 2 : 1);
  unsigned code = 0;
  const auto [end, error] = std::from_chars(name.begin(), name.end(), code, is_hex ? 16 : 10);
  if (error != std::errc() || end != name.end() || code > 0x10ffff) return std::nullopt;
  if (code < 0x80) return std::string(1, static_cast<char>(code));
  std::string bytes;
  unsigned first_max = 0x3f;  // The largest value that the first byte has room for.
  for (; code > first_max; code >>= 6, first_max >>= 1) {
    bytes.insert(0, 1, static_cast<char>(0x80 | (code & 0x3f)));
  }
  return static_cast<char>(~first_max << 1 | code) + bytes;
}

}  // namespace

std::vector<std::string_view> XmlElements(std::string_view xml, std::string_view name) {
  const std::string open = "<" + std::string(name);
  const std::string close = "</" + std::string(name) + ">";
  std::vector<std::string_view> contents;
  for (std::size_t at = 0; (at = xml.find(open, at)) != xml.npos;) {
    at += open.size();
    if (xml.substr(at, 1).find_first_of("> \t\r\n/") == xml.npos) continue;
    const std::size_t tag_end = xml.find('>', at);
    if (tag_end == xml.npos) break;
    at = xml[tag_end - 1] == '/' ? tag_end + 1 : xml.find(close, tag_end);
    if (at == xml.npos) break;
    contents.push_back(xml.substr(tag_end + 1, at - tag_end - 1));
  }
  return contents;
}

std::string XmlText(std::string_view xml, std::string_view name) {
  const std::vector<std::string_view> elements = XmlElements(xml, name);
  std::string text;
  for (std::string_view rest = elements.empty() ? "" : elements.front(); !rest.empty();) {
    const std::size_t end = rest[0] == '&' ? rest.substr(0, kEntityBytesMax).find(';') : rest.npos;
    const auto decoded = end == rest.npos ? std::nullopt : DecodeEntity(rest.substr(1, end - 1));
    text += decoded ? std::string_view(*decoded) : rest.substr(0, 1);
    rest.remove_prefix(decoded ? end + 1 : 1);
  }
  return text;
}

std::string XmlEscape(std::string_view text) {
  std::string escaped;
  for (const char c : text) {
    escaped += c == '&' ? "&amp;" : c == '<' ? "&lt;" : c == '>' ? "&gt;" : std::string(1, c);
  }
  return escaped;
}

}  // namespace almanac::s3

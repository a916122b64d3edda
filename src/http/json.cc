// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "http/json.h"

#include <algorithm>
#include <charconv>
#include <optional>

#include "base/text/utf8.h"
#include "http/message.h"

namespace almanac::http {

namespace json = boost::json;

namespace {

/// Far deeper than anything of ours, and not deep enough to hurt a stack.
constexpr std::size_t kJsonDepthMax = 1000;

constexpr std::string_view kEscapedReplacement = "\\ufffd";

/// The number behind "\u", if `text` starts with such an escape.
std::optional<unsigned> EscapedUnit(std::string_view text) {
  constexpr std::size_t kBytes = 6;
  if (text.size() < kBytes || !text.starts_with("\\u")) return std::nullopt;
  unsigned unit = 0;
  const char* const end = text.data() + kBytes;
  if (std::from_chars(text.data() + 2, end, unit, 16).ptr != end) return std::nullopt;
  return unit;
}

/// Go's decoder takes text that is no text, and puts U+FFFD for each byte or half of a pair.
std::string WithTextOnly(std::string_view body) {
  std::string out;
  out.reserve(body.size());
  const auto take = [&](std::size_t bytes) {
    out += body.substr(0, bytes);
    body.remove_prefix(std::min(bytes, body.size()));
  };
  while (!body.empty()) {
    if (const auto unit = EscapedUnit(body)) {
      const auto second = EscapedUnit(body.substr(kEscapedReplacement.size()));
      const bool is_half = *unit >= 0xD800 && *unit <= 0xDFFF;
      const bool is_pair =
          is_half && *unit < 0xDC00 && second && *second >= 0xDC00 && *second <= 0xDFFF;
      if (is_half && !is_pair) {
        out += kEscapedReplacement;
        body.remove_prefix(kEscapedReplacement.size());
      } else {
        take(kEscapedReplacement.size() * (is_pair ? 2 : 1));
      }
    } else if (body[0] == '\\') {
      take(2);
    } else if (const std::size_t bytes = Utf8CharacterBytes(body); bytes > 0) {
      take(bytes);
    } else {
      out += "\uFFFD";
      body.remove_prefix(1);
    }
  }
  return out;
}

}  // namespace

Result<json::value> ReadFirstJson(std::string_view sent, const JsonComplaints& complaints) {
  const std::string body = WithTextOnly(sent);
  // Deep ones too: where a key is ignored, so is what is in it.
  json::parse_options options;
  options.max_depth = kJsonDepthMax;
  json::stream_parser parser({}, options);
  boost::system::error_code error;
  const std::size_t used = parser.write_some(body.data(), body.size(), error);
  // One that nothing ends, a number say, is known to be whole at the end only.
  if (!error && !parser.done()) parser.finish(error);
  if (!error) return parser.release();
  const std::string_view complaint = body.empty()          ? complaints.empty
                                     : used == body.size() ? complaints.cut_off
                                                           : complaints.malformed;
  return Fail(ErrorCode::kInvalid, std::string(complaint));
}

const json::value* FindJsonKey(const json::object& object, std::string_view key) {
  const json::value* found = nullptr;
  for (const auto& [name, value] : object) {
    if (EqualsIgnoreCase(name, key) && !value.is_null()) found = &value;
  }
  return found;
}

Status ReadJsonText(const json::object& object, std::string_view key, std::string* out) {
  const json::value* value = FindJsonKey(object, key);
  if (value == nullptr) return {};
  if (!value->is_string()) {
    return Fail(ErrorCode::kInvalid, "\"" + std::string(key) + "\" must be a string");
  }
  *out = std::string(std::string_view(value->get_string()));
  return {};
}

std::string JsonText(const json::object& object, std::string_view key) {
  const json::value* value = object.if_contains(key);
  return value != nullptr && value->is_string() ? std::string(value->as_string()) : "";
}

std::uint64_t JsonNumber(const json::object& object, std::string_view key) {
  const json::value* value = object.if_contains(key);
  if (value == nullptr) return 0;
  boost::system::error_code error;
  const auto number = value->to_number<std::uint64_t>(error);
  return error ? 0 : number;
}

}  // namespace almanac::http

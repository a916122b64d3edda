// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/point_encoder.h"

#include <array>
#include <bit>
#include <charconv>
#include <cmath>
#include <limits>

#include "base/text/hex.h"

namespace almanac::datanode {
namespace {

/// The characters that a backslash escapes in a name.
constexpr std::string_view kNameSpecials = ", =\"";
constexpr std::string_view kStringSpecials = "\\\"";
constexpr std::size_t kShownKeyBytesMax = 200;

// The times that a node can store.
constexpr std::int64_t kPointTimeMin = std::numeric_limits<std::int64_t>::min() + 2;
constexpr std::int64_t kPointTimeMax = std::numeric_limits<std::int64_t>::max() - 1;

void AppendEscaped(std::string_view text, std::string_view specials, std::string* out) {
  for (std::size_t at = text.find_first_of(specials); at != std::string_view::npos;
       at = text.find_first_of(specials)) {
    out->append(text.substr(0, at)).append(1, '\\').push_back(text[at]);
    text.remove_prefix(at + 1);
  }
  out->append(text);
}

template <typename Number>
void AppendDecimal(Number number, std::string* out) {
  std::array<char, 32> text{};
  out->append(text.data(), std::to_chars(text.data(), text.data() + text.size(), number).ptr);
}

/// Removes the text up to the first unescaped `separator`, and returns it. The separator stays.
std::string_view TakeUntil(char separator, std::string_view* text) {
  std::size_t at = text->find(separator);
  while (at != std::string_view::npos && at > 0 && (*text)[at - 1] == '\\') {
    at = text->find(separator, at + 1);
  }
  const std::string_view taken = text->substr(0, at);
  text->remove_prefix(taken.size());
  return taken;
}

std::unexpected<Error> Unwritable(std::string_view key, std::string_view why) {
  return Fail(ErrorCode::kInvalid, DescribeKey(key) + " cannot be copied: " + std::string(why));
}

}  // namespace

KeyParts KeyParts::Of(std::string_view key) {
  const std::size_t at = key.find(tsm::kFieldSeparator);
  if (at == std::string_view::npos) return {key, {}};
  return {key.substr(0, at), key.substr(at + tsm::kFieldSeparator.size())};
}

std::string KeyParts::Measurement() const {
  std::string_view rest = series;
  return UnescapeName(TakeUntil(',', &rest));
}

std::string KeyParts::QueriedMeasurement() const {
  std::string_view rest = series;
  return UnescapeName(TakeUntil(',', &rest), ", ");
}

std::vector<std::pair<std::string_view, std::string_view>> KeyParts::Tags() const {
  std::vector<std::pair<std::string_view, std::string_view>> tags;
  std::string_view rest = series;
  TakeUntil(',', &rest);
  while (!rest.empty()) {
    rest.remove_prefix(1);
    std::string_view tag = TakeUntil(',', &rest);
    const std::string_view name = TakeUntil('=', &tag);
    if (!tag.empty()) tags.emplace_back(name, tag.substr(1));
  }
  return tags;
}

std::string UnescapeName(std::string_view escaped, std::string_view specials) {
  std::string name;
  for (std::size_t i = 0; i < escaped.size(); ++i) {
    const bool is_escape =
        escaped[i] == '\\' && i + 1 < escaped.size() && specials.contains(escaped[i + 1]);
    if (!is_escape) name += escaped[i];
  }
  return name;
}

bool IsSeriesKey(std::string_view series) {
  if (TakeUntil(',', &series).empty()) return false;
  while (!series.empty()) {
    series.remove_prefix(1);
    std::string_view tag = TakeUntil(',', &series);
    if (TakeUntil('=', &tag).empty() || tag.size() < 2) return false;
  }
  return true;
}

bool IsAmbiguousKey(std::string_view key) {
  const std::size_t at = key.find(tsm::kFieldSeparator);
  return at != std::string_view::npos &&
         key.find(tsm::kFieldSeparator, at + 1) != std::string_view::npos;
}

std::string DescribeKey(std::string_view key) {
  std::string out = "key \"";
  for (const char byte : key.substr(0, kShownKeyBytesMax)) {
    if (byte >= ' ' && byte <= '~') {
      out += byte;
    } else {
      out += "\\x" + HexEncode(std::string_view(&byte, 1));
    }
  }
  return out + (key.size() > kShownKeyBytesMax ? "...\"" : "\"");
}

Result<std::string> EncodeIndexPoint(std::string_view series) {
  if (!IsSeriesKey(series)) return Unwritable(series, "the series key is malformed");
  return wire::data_node::EncodePoint({std::string(series), "time=t", 0});
}

Result<PointEncoder> PointEncoder::For(std::string_view key, tsm::ValueType type) {
  const KeyParts parts = KeyParts::Of(key);
  // A final backslash would escape the equals sign after the name.
  if (parts.field.empty() || parts.field.ends_with('\\')) {
    return Unwritable(key, "the field name is empty or ends with a backslash");
  }
  if (parts.field == "time") return Unwritable(key, "the field name is reserved");
  if (!IsSeriesKey(parts.series)) return Unwritable(key, "the series key is malformed");
  PointEncoder encoder;
  encoder.key_ = key;
  encoder.type_ = type;
  encoder.point_.series = parts.series;
  AppendEscaped(parts.field, kNameSpecials, &encoder.point_.fields);
  encoder.point_.fields += '=';
  encoder.value_start_ = encoder.point_.fields.size();
  return encoder;
}

Result<std::string> PointEncoder::Encode(std::int64_t time, std::uint64_t bits,
                                         std::string_view text) {
  if (time < kPointTimeMin || time > kPointTimeMax) {
    return Unwritable(key_, "a time is out of range");
  }
  point_.time = time;
  std::string& fields = point_.fields;
  fields.resize(value_start_);
  switch (type_) {
    case tsm::ValueType::kFloat: {
      const auto value = std::bit_cast<double>(bits);
      if (!std::isfinite(value)) return Unwritable(key_, "a value is not finite");
      AppendDecimal(value, &fields);
      break;
    }
    case tsm::ValueType::kInteger:
      AppendDecimal(static_cast<std::int64_t>(bits), &fields);
      fields += 'i';
      break;
    case tsm::ValueType::kUnsigned:
      AppendDecimal(bits, &fields);
      fields += 'u';
      break;
    case tsm::ValueType::kBoolean:
      fields += bits != 0 ? 't' : 'f';
      break;
    case tsm::ValueType::kString:
      fields += '"';
      AppendEscaped(text, kStringSpecials, &fields);
      fields += '"';
      break;
  }
  return wire::data_node::EncodePoint(point_);
}

}  // namespace almanac::datanode

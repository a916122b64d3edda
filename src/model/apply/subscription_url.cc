// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/apply/subscription_url.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>

namespace almanac::model {
namespace {

constexpr std::size_t kNone = std::string_view::npos;

bool IsDigit(char c) { return c >= '0' && c <= '9'; }
bool IsLetter(char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); }
bool IsOneOf(char c, std::string_view set) { return set.find(c) != kNone; }

/// The value of a hexadecimal digit, or nothing.
std::optional<unsigned> HexValue(char c) {
  if (IsDigit(c)) return static_cast<unsigned>(c - '0');
  if (c >= 'a' && c <= 'f') return static_cast<unsigned>(c - 'a' + 10);
  if (c >= 'A' && c <= 'F') return static_cast<unsigned>(c - 'A' + 10);
  return std::nullopt;
}

bool HasControlCharacter(std::string_view text) {
  return std::any_of(text.begin(), text.end(), [](char c) {
    const auto byte = static_cast<unsigned char>(c);
    return byte < 0x20 || byte == 0x7f;
  });
}

/// Where a component stands decides what it may hold, and which escapes.
enum class Part { kOther, kHost, kZone };

bool MayStandInHost(char c) {
  return static_cast<unsigned char>(c) >= 0x80 || IsLetter(c) || IsDigit(c) ||
         IsOneOf(c, "-_.~!$&'()*+,;=:[]<>\"");
}

/// An escape in a host may only stand for a byte beyond ASCII, in a zone for what of ASCII may
/// stand there anyway; in both for a %.
bool MayBeEscaped(Part part, std::string_view escape, char byte) {
  if (part == Part::kOther || escape == "%25") return true;
  if (part == Part::kHost) return static_cast<unsigned char>(byte) >= 0x80;
  return byte == ' ' || (static_cast<unsigned char>(byte) < 0x80 && MayStandInHost(byte));
}

/// `text` with its escapes resolved; nothing if one is bad or out of place.
std::optional<std::string> Unescaped(std::string_view text, Part part) {
  std::string result;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '%') {
      if (part != Part::kOther && !MayStandInHost(text[i])) return std::nullopt;
      result.push_back(text[i]);
      continue;
    }
    if (i + 2 >= text.size()) return std::nullopt;
    const auto high = HexValue(text[i + 1]);
    const auto low = HexValue(text[i + 2]);
    if (!high || !low) return std::nullopt;
    const char byte = static_cast<char>(*high * 16 + *low);
    if (!MayBeEscaped(part, text.substr(i, 3), byte)) return std::nullopt;
    result.push_back(byte);
    i += 2;
  }
  return result;
}

bool IsOptionalPort(std::string_view text) {
  return text.empty() ||
         (text.front() == ':' && std::all_of(text.begin() + 1, text.end(), IsDigit));
}

/// "[address]:port", whose address may end in a zone; nothing if it isn't well-formed.
std::optional<std::string> ParseBracketedHost(std::string_view text) {
  const std::size_t close = text.rfind(']');
  if (close == kNone || !IsOptionalPort(text.substr(close + 1))) return std::nullopt;
  const std::size_t zone = text.substr(0, close).find("%25");
  if (zone == kNone) return Unescaped(text, Part::kHost);
  const auto address = Unescaped(text.substr(0, zone), Part::kHost);
  const auto zone_name = Unescaped(text.substr(zone, close - zone), Part::kZone);
  const auto rest = Unescaped(text.substr(close), Part::kHost);
  if (!address || !zone_name || !rest) return std::nullopt;
  return *address + *zone_name + *rest;
}

std::optional<std::string> ParseHost(std::string_view text) {
  if (!text.empty() && text.front() == '[') return ParseBracketedHost(text);
  const std::size_t colon = text.rfind(':');
  if (colon != kNone && !IsOptionalPort(text.substr(colon))) return std::nullopt;
  return Unescaped(text, Part::kHost);
}

bool IsUserInfo(std::string_view text) {
  const bool all_allowed = std::all_of(text.begin(), text.end(), [](char c) {
    return IsLetter(c) || IsDigit(c) || IsOneOf(c, "-._:~!$&'()*+,;=%@");
  });
  return all_allowed && Unescaped(text, Part::kOther).has_value();
}

/// Whether "host:port" splits into the two without ambiguity, and the port isn't empty.
bool HasPort(std::string_view host) {
  const std::size_t colon = host.rfind(':');
  if (colon == kNone || colon + 1 == host.size()) return false;
  std::size_t open_after = 0;   // No "[" may come at or after this,
  std::size_t close_after = 0;  // and no "]" at or after that.
  if (host.front() == '[') {
    const std::size_t close = host.find(']');
    if (close == kNone || close + 1 != colon) return false;
    open_after = 1;
    close_after = close + 1;
  } else if (host.substr(0, colon).find(':') != kNone) {
    return false;
  }
  return host.find('[', open_after) == kNone && host.find(']', close_after) == kNone;
}

/// The scheme in lower case, taken off the front of `url`; empty if there is none.
std::string TakeScheme(std::string_view& url) {
  std::string scheme;
  for (std::size_t i = 0; i < url.size(); ++i) {
    const char c = url[i];
    if (c == ':') {
      url.remove_prefix(i + 1);
      return scheme;
    }
    const bool may_stand = IsLetter(c) || (i > 0 && (IsDigit(c) || IsOneOf(c, "+-.")));
    if (!may_stand) return {};
    scheme.push_back(c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c);
  }
  return {};
}

}  // namespace

bool IsSubscriptionUrl(std::string_view url) {
  const std::size_t hash = url.find('#');
  const std::string_view fragment = hash == kNone ? std::string_view() : url.substr(hash + 1);
  url = url.substr(0, hash);
  if (HasControlCharacter(url)) return false;  // In a fragment anything goes but a bad escape.
  const std::string scheme = TakeScheme(url);
  if (scheme != "udp" && scheme != "http" && scheme != "https") return false;
  url = url.substr(0, url.find('?'));  // Anything goes in a query.
  if (url.substr(0, 2) != "//") return false;
  url.remove_prefix(2);
  const std::size_t slash = std::min(url.find('/'), url.size());
  const std::string_view authority = url.substr(0, slash);
  const std::string_view path = url.substr(slash);

  const std::size_t at = authority.rfind('@');
  const auto host = ParseHost(at == kNone ? authority : authority.substr(at + 1));
  if (!host || !HasPort(*host)) return false;
  if (at != kNone && !IsUserInfo(authority.substr(0, at))) return false;
  return Unescaped(path, Part::kOther).has_value() && Unescaped(fragment, Part::kOther).has_value();
}

}  // namespace almanac::model

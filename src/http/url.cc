// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "http/url.h"

#include <algorithm>
#include <array>

#include <arpa/inet.h>

namespace almanac::http {
namespace {

constexpr std::string_view kUpperHex = "0123456789ABCDEF";
constexpr std::size_t kHostBytesMax = 253;
constexpr std::size_t kLabelBytesMax = 63;
constexpr std::size_t kPortDigitsMax = 5;

bool IsDigit(char c) { return c >= '0' && c <= '9'; }

bool IsUnreserved(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || IsDigit(c) || c == '-' || c == '_' ||
         c == '.' || c == '~';
}

/// The value of a hexadecimal digit, or -1.
int HexValue(char c) {
  if (IsDigit(c)) return c - '0';
  if (c >= 'a' && c <= 'f') return c - 'a' + 10;
  if (c >= 'A' && c <= 'F') return c - 'A' + 10;
  return -1;
}

enum class Plus { kIsPlus, kIsSpace };

std::optional<std::string> Decode(std::string_view text, Plus plus) {
  std::string out;
  out.reserve(text.size());
  for (std::size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (c == '+' && plus == Plus::kIsSpace) {
      out += ' ';
    } else if (c == '%') {
      if (i + 2 >= text.size()) return std::nullopt;
      const int high = HexValue(text[i + 1]);
      const int low = HexValue(text[i + 2]);
      if (high < 0 || low < 0) return std::nullopt;
      out += static_cast<char>(high * 16 + low);
      i += 2;
    } else {
      out += c;
    }
  }
  return out;
}

/// Labels of 1 to 63 bytes; one dot may end a fully qualified name.
bool IsHostName(std::string_view host) {
  if (host.ends_with('.')) host.remove_suffix(1);
  if (host.empty() || host.size() > kHostBytesMax) return false;
  for (;;) {
    const std::size_t dot = host.find('.');
    const std::size_t label_bytes = std::min(dot, host.size());
    if (label_bytes == 0 || label_bytes > kLabelBytesMax) return false;
    if (dot == std::string_view::npos) return true;
    host.remove_prefix(dot + 1);
  }
}

/// Digits and dots are an address or nothing: inet_aton's short forms ("127.1", "2130706433") would
/// slip past whoever compares addresses.
bool LooksLikeV4(std::string_view host) {
  return std::ranges::all_of(host, [](char c) { return IsDigit(c) || c == '.'; });
}

bool IsAddress(int family, const std::string& host) {
  std::array<unsigned char, sizeof(in6_addr)> address{};
  return ::inet_pton(family, host.c_str(), address.data()) == 1;
}

}  // namespace

std::string Escape(std::string_view text) {
  std::string out;
  out.reserve(text.size());
  for (const char c : text) {
    if (IsUnreserved(c)) {
      out += c;
    } else if (c == ' ') {
      out += '+';
    } else {
      const auto byte = static_cast<unsigned char>(c);
      out += '%';
      out += kUpperHex[byte >> 4];
      out += kUpperHex[byte & 15];
    }
  }
  return out;
}

std::optional<std::string> Unescape(std::string_view text) { return Decode(text, Plus::kIsSpace); }

std::optional<std::string> UnescapePath(std::string_view text) {
  return Decode(text, Plus::kIsPlus);
}

Result<HostPort> ParseHostPort(std::string_view text) {
  auto parsed = almanac::ParseHostPort(text);
  if (!parsed) return parsed;
  const bool bracketed = text.starts_with('[');
  const std::string_view port = text.substr(text.rfind(':') + 1);
  const bool port_ok =
      parsed->port != 0 && port.size() <= kPortDigitsMax && std::ranges::all_of(port, IsDigit);
  const bool host_ok = bracketed                   ? IsAddress(AF_INET6, parsed->host)
                       : LooksLikeV4(parsed->host) ? IsAddress(AF_INET, parsed->host)
                                                   : IsHostName(parsed->host);
  if (!port_ok || !host_ok) {
    return Fail(ErrorCode::kInvalid, "address \"" + std::string(text) + "\" is not host:port");
  }
  return parsed;
}

std::string FormatHostPort(const HostPort& address) {
  const bool is_v6 = address.host.find(':') != std::string::npos;
  return (is_v6 ? "[" + address.host + "]" : address.host) + ":" + std::to_string(address.port);
}

Result<RedirectTarget> ParseRedirect(std::string_view location, std::string_view scheme) {
  const std::string prefix = std::string(scheme) + "://";
  if (!location.starts_with(prefix)) {
    return Fail(ErrorCode::kUnavailable, "redirected to " + std::string(location));
  }
  location.remove_prefix(prefix.size());
  const std::size_t slash = location.find('/');
  const std::string_view address = location.substr(0, slash);
  if (const auto parsed = ParseHostPort(address); !parsed) return std::unexpected(parsed.error());
  return RedirectTarget{std::string(address), slash == std::string_view::npos
                                                  ? "/"
                                                  : std::string(location.substr(slash))};
}

}  // namespace almanac::http

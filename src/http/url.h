// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// %-escapes as Go reads and writes them, and the one grammar for addresses that others tell us to
// dial.
//
// Layer: http.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/error.h"
#include "base/os/socket.h"

namespace almanac::http {

/// For a query or form value: all but letters, digits and "-_.~" escaped, a space as '+'.
[[nodiscard]] std::string Escape(std::string_view text);
/// The inverse, for query and form ('+' is a space). Nothing if a '%' isn't followed by two
/// hexadecimal digits.
[[nodiscard]] std::optional<std::string> Unescape(std::string_view text);
/// The same for a path, where '+' is itself.
[[nodiscard]] std::optional<std::string> UnescapePath(std::string_view text);

/// Takes "host:port" apart, for addresses that arrive in requests and are then dialled or put into
/// URLs.
///
/// Host: a name (letters, digits, '-', '_', '.'; at most 253 bytes, labels of 1 to 63), an IPv4
/// address, or an IPv6 address in brackets. Port: 1 to 65535, decimal digits only. Nothing else
/// passes: no scheme, path, query, user, white space, control character or zone. kInvalid
/// otherwise.
[[nodiscard]] Result<HostPort> ParseHostPort(std::string_view text);

/// "host:port", with the brackets that IPv6 wants.
[[nodiscard]] std::string FormatHostPort(const HostPort& address);

/// Where a redirect leads inside the cluster.
struct RedirectTarget {
  std::string address;  ///< host:port.
  std::string target;   ///< Path and query, at least "/".
};

/// Takes a Location apart. kUnavailable unless it has this scheme, kInvalid unless a plain
/// host:port follows: a redirect must not lead out of HTTP, nor to a user or a strange host form.
[[nodiscard]] Result<RedirectTarget> ParseRedirect(std::string_view location,
                                                   std::string_view scheme);

}  // namespace almanac::http

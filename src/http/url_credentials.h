// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Passwords in URLs.
//
// Layer: http.
#pragma once

#include <algorithm>
#include <string>

namespace almanac::http {

/// "http://user:token@host:9092?u=joe&p=token" as "http://...@host:9092?...": all between "//" and
/// the last "@" of the authority may be secret, and all of the query, which data nodes send along.
/// An "@" behind the authority may end a password whose "/", "?" or "#" was not escaped: nothing
/// but the scheme is shown then.
[[nodiscard]] inline std::string HideCredentials(const std::string& url) {
  const std::size_t scheme = url.find("//");
  const std::size_t begin = scheme == std::string::npos ? 0 : scheme + 2;
  const std::size_t end = std::min(url.find_first_of("/?#", begin), url.size());
  const std::size_t at = url.rfind('@');
  const bool has_user = at != std::string::npos && at >= begin;
  if (has_user && at > end) return url.substr(0, begin) + "...";
  const std::size_t query = url.find('?', end);
  return url.substr(0, begin) + (has_user ? "..." : "") +
         url.substr(has_user ? at : begin, query - (has_user ? at : begin)) +
         (query == std::string::npos ? "" : "?...");
}

}  // namespace almanac::http

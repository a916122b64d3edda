// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/auth/credential_parser.h"

#include <optional>
#include <string_view>

#include "base/text/base64.h"
#include "http/form.h"

namespace almanac::server {
namespace {

/// user:password, split at the first colon.
PresentedCredentials SplitPair(std::string_view pair) {
  const std::size_t colon = pair.find(':');
  if (colon == std::string_view::npos) return UnreadableCredentials{};
  return PasswordCredentials{std::string(pair.substr(0, colon)),
                             std::string(pair.substr(colon + 1))};
}

PresentedCredentials ParseBasic(std::string_view header) {
  constexpr std::string_view kWord = "Basic ";
  if (!http::EqualsIgnoreCase(header.substr(0, kWord.size()), kWord)) {
    return UnreadableCredentials{};
  }
  const auto pair = Base64Decode(header.substr(kWord.size()), Base64::kStandard);
  return pair ? SplitPair(*pair) : UnreadableCredentials{};
}

PresentedCredentials ParseHeader(std::string_view header) {
  const std::size_t space = header.find(' ');
  const std::string_view word = header.substr(0, space);
  const std::string_view rest = space == std::string_view::npos ? "" : header.substr(space + 1);
  const bool has_two_words =
      space != std::string_view::npos && rest.find(' ') == std::string_view::npos;
  if (has_two_words && word == "Bearer") return BearerCredentials{std::string(rest)};
  if (has_two_words && word == "Token") return SplitPair(rest);
  return ParseBasic(header);
}

}  // namespace

PresentedCredentials ParseCredentials(const http::Request& request) {
  if (!request.raw_query.empty()) {
    const http::Form parameters = http::QueryParameters(request.raw_query);
    const std::string_view user = parameters.Get("u").value_or("");
    const std::string_view password = parameters.Get("p").value_or("");
    if (!user.empty() && !password.empty()) {
      return PasswordCredentials{std::string(user), std::string(password)};
    }
  }
  const std::string_view header = request.headers.Get("Authorization").value_or("");
  if (header.empty()) return NoCredentials{};
  return ParseHeader(header);
}

}  // namespace almanac::server

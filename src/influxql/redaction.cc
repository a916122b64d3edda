// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "influxql/redaction.h"

#include <algorithm>
#include <utility>

#include "influxql/tokens.h"

namespace almanac::influxql {
namespace {

/// Where the first statement begins to differ from those that have no secret.
std::size_t FindSecretByGrammar(std::string_view query) {
  Tokenizer tokenizer(query);
  for (Token token = tokenizer.Next(); !token.is_last();) {
    const bool may_begin = token.Is("create") || token.Is("set") || token.Is("alter");
    const Token previous = std::exchange(token, tokenizer.Next());
    if (!may_begin || token.Is("database") || token.Is("retention") || token.Is("continuous")) {
      continue;
    }
    Token last = previous;
    if (token.Is("user") || token.Is("subscription") || token.Is("password")) last = token;
    if (token.Is("password") && !tokenizer.Next().Is("for")) token = {};
    if (last.text.data() == token.text.data()) {
      if (const Token subject = tokenizer.Next(); subject.is_name()) last = subject;
    }
    return static_cast<std::size_t>(last.text.end() - query.begin());
  }
  return query.size();
}

/// Where the first word begins that announces a secret, also within quotes or a comment.
std::size_t FindSecretByWord(std::string_view query) {
  for (std::size_t at = 0; at < query.size(); ++at) {
    for (const std::string_view word : {"passw", "destinations", "://"}) {
      if (EqualsIgnoreCase(query.substr(at, word.size()), word)) return at;
    }
  }
  return query.size();
}

}  // namespace

std::string Redact(std::string_view query) {
  // At the start of the text, the grammar knows better, and keeps the name of the user.
  constexpr std::string_view kKnownStart = "set password for ";
  const std::size_t skipped =
      EqualsIgnoreCase(query.substr(0, kKnownStart.size()), kKnownStart) && !query.contains('\0')
          ? kKnownStart.size()
          : 0;
  const std::size_t end =
      std::min(FindSecretByGrammar(query), skipped + FindSecretByWord(query.substr(skipped)));
  return std::string(query.substr(0, end)) + (end < query.size() ? " [REDACTED]" : "");
}

}  // namespace almanac::influxql

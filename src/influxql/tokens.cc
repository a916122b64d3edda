// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "influxql/tokens.h"

#include <algorithm>
#include <array>

namespace almanac::influxql {
namespace {

using Kind = Token::Kind;

constexpr std::string_view kWordBytes =
    "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_";
constexpr std::string_view kDigits = kWordBytes.substr(0, 10);
/// With the two bytes of the micro sign.
constexpr std::string_view kDurationBytes =
    "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ\xc2\xb5";

bool BeginsWithAny(std::string_view text, std::string_view bytes) {
  return !text.empty() && bytes.contains(text.front());
}

/// The node's grammar allows a regular expression only after these tokens, and a division after
/// none of them.
bool PrecedesPattern(const Token& token) {
  constexpr auto kTexts =
      std::to_array<std::string_view>({"select", "from", "by", ",", "(", "=~", "!~", "=", "."});
  return std::ranges::any_of(kTexts, [&](std::string_view text) { return token.Is(text); });
}

}  // namespace

std::string Token::Name() const {
  const std::size_t quote = text.find('"');
  if (quote == std::string_view::npos) return std::string(text);
  std::string name;
  for (std::size_t at = quote + 1; at + 1 < text.size(); ++at) {
    const bool is_escape = text[at] == '\\';
    if (is_escape) ++at;
    name += is_escape && text[at] == 'n' ? '\n' : text[at];
  }
  return name;
}

std::string QuoteName(std::string_view name) {
  std::string text = "\"";
  for (const char byte : name) {
    if (byte == '"' || byte == '\\' || byte == '\n') text += '\\';
    text += byte == '\n' ? 'n' : byte;
  }
  return text + '"';
}

Tokenizer::Tokenizer(std::string_view query) : rest_(query) {
  // The node takes a NUL for the end of the text in some places, and skips it in others.
  if (query.contains('\0')) last_ = {Kind::kInvalid, query.substr(0, 0)};
}

Token Tokenizer::Next() {
  if (last_.is_last()) return last_;
  const char* const previous_end = rest_.data();
  const bool is_closed = SkipBlanks();
  const std::string_view start = rest_;
  const bool is_adjacent = start.data() == previous_end;
  Token token{!is_closed ? Kind::kInvalid : rest_.empty() ? Kind::kEnd : TakeToken()};
  token.text = start.substr(0, token.is_last() ? 0 : start.size() - rest_.size());
  if (is_adjacent ? last_.kind == Kind::kNumber && token.is_name() : last_.Is(".")) {
    is_handwritten_ = true;
  }
  if (token.Is(")") && depth_-- == 0) token = {Kind::kInvalid, start.substr(0, 0)};
  token.depth = depth_;
  if (token.Is("(")) ++depth_;
  return last_ = token;
}

void Tokenizer::TakeAll(std::string_view bytes) {
  rest_.remove_prefix(std::min(rest_.find_first_not_of(bytes), rest_.size()));
}

bool Tokenizer::SkipBlanks() {
  for (;; is_handwritten_ = true) {
    TakeAll(" \t\n");
    if (rest_.starts_with('\r')) {
      rest_.remove_prefix(1);
    } else if (rest_.starts_with("--")) {
      rest_.remove_prefix(std::min(rest_.find_first_of("\r\n"), rest_.size()));
    } else if (rest_.starts_with("/*")) {
      // Where the node expects a regular expression, this would begin an invalid one.
      const std::size_t end = rest_.find("*/", 2);
      if (end == std::string_view::npos) return false;
      rest_.remove_prefix(end + 2);
    } else {
      return true;
    }
  }
}

Kind Tokenizer::TakeToken() {
  const char first = rest_.front();
  if (BeginsWithAny(rest_.substr(first == '.' ? 1 : 0), kDigits)) {
    TakeNumber();
    return Kind::kNumber;
  }
  if (first == '"' || kWordBytes.contains(first)) return TakeName();
  if (first == '\'') return TakeQuoted() ? Kind::kString : Kind::kInvalid;
  if (first == '/' && PrecedesPattern(last_)) return TakeQuoted() ? Kind::kPattern : Kind::kInvalid;
  const std::string_view pair = rest_.substr(0, 2);
  rest_.remove_prefix(pair == "=~" || pair == "!~" ? 2 : 1);
  if (first == '$') return TakeName() == Kind::kInvalid ? Kind::kInvalid : Kind::kParameter;
  return std::string_view("()+-*/%&|^=!<>,;:.").contains(first) ? Kind::kSign : Kind::kInvalid;
}

Kind Tokenizer::TakeName() {
  const std::size_t size = rest_.size();
  TakeAll(kWordBytes);
  if (!rest_.starts_with('"')) return Kind::kWord;
  // The node drops a word that touches a quote.
  if (rest_.size() < size) is_handwritten_ = true;
  return TakeQuoted() ? Kind::kQuotedName : Kind::kInvalid;
}

void Tokenizer::TakeNumber() {
  TakeAll(kDigits);
  const bool has_fraction = rest_.starts_with('.');
  if (has_fraction) rest_.remove_prefix(1);
  TakeAll(has_fraction ? kDigits : kDurationBytes);
}

bool Tokenizer::TakeQuoted() {
  const char quote = rest_.front();
  for (std::size_t at = 1; at < rest_.size() && rest_[at] != '\n' && rest_[at] != '\r'; ++at) {
    if (rest_[at] == quote) {
      rest_.remove_prefix(at + 1);
      return true;
    }
    if (rest_[at] != '\\') continue;
    // In a regular expression, a backslash escapes only a slash.
    if (BeginsWithAny(rest_.substr(at + 1), quote == '/' ? "/" : "n\\\"'")) {
      ++at;
    } else if (quote != '/') {
      break;
    }
  }
  return false;
}

}  // namespace almanac::influxql

// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Splits InfluxQL into the tokens that a data node's parser sees.
//
// Layer: influxql. Pure.
//
// The tokens are exact for every text that a node accepts. For another text they can differ, but
// the node then runs none of its statements.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/text/ascii.h"

namespace almanac::influxql {

struct Token {
  enum class Kind : std::uint8_t {
    kEnd,
    kInvalid,  ///< The node rejects the text, or might read it differently.
    kWord,     ///< A keyword, or a name without quotes.
    kQuotedName,
    kString,
    kPattern,
    kNumber,  ///< Also a duration.
    kParameter,
    kSign,
  };

  Kind kind = Kind::kEnd;
  std::string_view text{};  ///< Points into the query, and includes any quotes.
  std::size_t depth = 0;    ///< The parentheses around it. A parenthesis is outside its own pair.

  /// For a keyword or a sign.
  [[nodiscard]] bool Is(std::string_view word) const { return EqualsIgnoreCase(text, word); }
  [[nodiscard]] bool is_name() const { return kind == Kind::kWord || kind == Kind::kQuotedName; }
  [[nodiscard]] bool is_last() const { return kind <= Kind::kInvalid; }
  /// A name without its quotes and escapes.
  [[nodiscard]] std::string Name() const;
};

/// Skips white space and comments. Thread-compatible.
class Tokenizer {
 public:
  /// `query` must outlive the tokens.
  explicit Tokenizer(std::string_view query);

  /// Repeats the last token once Token::is_last().
  [[nodiscard]] Token Next();
  /// Whether the text so far has something that a node never prints, such as a comment.
  [[nodiscard]] bool is_handwritten() const { return is_handwritten_; }

 private:
  /// False if a comment has no end.
  [[nodiscard]] bool SkipBlanks();
  [[nodiscard]] Token::Kind TakeToken();
  /// Takes a word, or a name in quotes.
  [[nodiscard]] Token::Kind TakeName();
  void TakeNumber();
  /// From the opening sign on. False if the node would reject it.
  [[nodiscard]] bool TakeQuoted();
  void TakeAll(std::string_view bytes);

  std::string_view rest_;
  Token last_{Token::Kind::kSign};
  std::size_t depth_ = 0;
  bool is_handwritten_ = false;
};

/// Puts any name between double quotes.
[[nodiscard]] std::string QuoteName(std::string_view name);

}  // namespace almanac::influxql

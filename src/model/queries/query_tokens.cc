// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/queries/query_tokens.h"

#include <algorithm>
#include <utility>

namespace almanac::model {

namespace {

/// A user can get any text into a stored statement, because a node prints function names without
/// quotes. So this follows the node's scanner, and fails wherever the two could disagree.
class QueryScanner {
 public:
  QueryScanner(std::string_view database, std::string_view statement)
      : database_(database), rest_(statement) {}

  std::optional<ScannedQuery> Scan() && {
    while (SkipSpaces()) {
      if (!Step()) return std::nullopt;
    }
    if (needs_from_ || !is_subquery_.empty() || found_.sources.empty()) return std::nullopt;
    return std::move(found_);
  }

 private:
  /// Returns whether text remains.
  bool SkipSpaces() {
    rest_.remove_prefix(std::min(rest_.find_first_not_of(" \t\n"), rest_.size()));
    return !rest_.empty();
  }

  void Add(std::string_view text) { found_.tokens.push_back({text, is_subquery_.size()}); }

  bool Take(char sign) {
    const bool is_next = rest_.starts_with(sign);
    if (is_next) rest_.remove_prefix(1);
    return is_next;
  }

  /// Empty if no word is next.
  std::string_view TakeWord() {
    const std::string_view word = rest_.substr(
        0,
        rest_.find_first_not_of("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"));
    rest_.remove_prefix(word.size());
    return word;
  }

  /// A quoted name, a string or a regular expression, from its opening sign on.
  std::optional<std::string> TakeQuoted() {
    const char quote = rest_.front();
    if (rest_.starts_with("/*")) return std::nullopt;
    std::string text;
    for (std::size_t at = 1; at < rest_.size(); ++at) {
      if (rest_[at] == quote) {
        rest_.remove_prefix(at + 1);
        return text;
      }
      const bool is_escape =
          rest_[at] == '\\' && at + 1 < rest_.size() && (quote != '/' || rest_[at + 1] == '/');
      if (is_escape) ++at;
      text += is_escape && rest_[at] == 'n' ? '\n' : rest_[at];
    }
    return std::nullopt;
  }

  /// Reads one token outside the sources.
  bool Step() {
    const bool may_be_regex = std::exchange(may_be_regex_, false);
    const char first = rest_.front();
    if (first == '"' || first == '\'' || (first == '/' && may_be_regex)) {
      const std::string_view start = rest_;
      const bool is_closed = TakeQuoted().has_value();
      Add(start.substr(0, start.size() - rest_.size()));
      return is_closed;
    }
    if (const std::string_view word = TakeWord(); !word.empty()) return ReadWord(word);
    if (rest_.starts_with("--") || rest_.starts_with("/*")) return false;
    Add(rest_.substr(0, 1));
    rest_.remove_prefix(1);
    may_be_regex_ = first == '(' || first == ',' || first == '~';
    if (first == '(') is_subquery_.push_back(false);
    if (first != ')') return std::string_view("(,~.:+-*/%&|^=!<>").find(first) != std::string::npos;
    if (is_subquery_.empty()) return false;
    const bool ends_source = is_subquery_.back();
    is_subquery_.pop_back();
    --found_.tokens.back().depth;
    return !ends_source || (!needs_from_ && (!TakeComma() || ReadSources()));
  }

  bool ReadWord(std::string_view word) {
    if (rest_.starts_with('"')) return false;  // The node would drop the word.
    Add(word);
    if (EqualsIgnoreCase(word, "into")) return !found_.target && SkipSpaces() && ReadTarget();
    const bool is_select = EqualsIgnoreCase(word, "select");
    may_be_regex_ = is_select || EqualsIgnoreCase(word, "by");
    if (is_select) return !std::exchange(needs_from_, true);
    return !EqualsIgnoreCase(word, "from") || (std::exchange(needs_from_, false) && ReadSources());
  }

  bool TakeComma() { return SkipSpaces() && Take(','); }

  /// Stops after the last source, or where a subquery begins.
  bool ReadSources() {
    while (SkipSpaces()) {
      if (Take('(')) {
        Add({rest_.data() - 1, 1});
        is_subquery_.push_back(true);
        return needs_from_ = may_be_regex_ = SkipSpaces() && EqualsIgnoreCase(TakeWord(), "select");
      }
      std::optional<QueryMeasurement> source = ReadMeasurement();
      if (!source) return false;
      found_.sources.push_back(*std::move(source));
      // The node would take a regular expression for the measurement, even after a space.
      if (!TakeComma()) return !rest_.starts_with('/');
    }
    return false;
  }

  bool ReadTarget() {
    found_.target = ReadMeasurement();
    return found_.target && SkipSpaces() && !rest_.starts_with('/');
  }

  /// The forms are m, rp.m, db.rp.m and db..m.
  std::optional<QueryMeasurement> ReadMeasurement() {
    std::vector<std::string> parts;
    bool is_pattern = false;
    do {
      const bool is_quoted = rest_.starts_with('"') || rest_.starts_with('/');
      is_pattern = rest_.starts_with('/') || Take(':');
      std::optional<std::string> part = is_quoted ? TakeQuoted() : std::string(TakeWord());
      if (!part || rest_.starts_with('"') || parts.size() == 3) return std::nullopt;
      if (is_pattern && !is_quoted && !EqualsIgnoreCase(*part, "measurement")) return std::nullopt;
      parts.push_back(std::move(*part));
    } while (Take('.'));
    if (parts.back().empty()) return std::nullopt;
    parts.insert(parts.begin(), 3 - parts.size(), "");
    return QueryMeasurement{parts[0].empty() ? std::string(database_) : parts[0], parts[1],
                            is_pattern ? "" : parts[2]};
  }

  const std::string_view database_;
  std::string_view rest_;
  bool may_be_regex_ = false;      ///< A slash cannot be a division here.
  bool needs_from_ = false;        ///< Between a SELECT and its FROM.
  std::vector<bool> is_subquery_;  ///< For each open parenthesis.
  ScannedQuery found_;
};

}  // namespace

std::optional<ScannedQuery> ScanQuery(std::string_view database, std::string_view statement) {
  return QueryScanner(database, statement).Scan();
}

}  // namespace almanac::model

// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "influxql/reach.h"

#include <algorithm>
#include <array>
#include <limits>
#include <utility>
#include <vector>

#include "base/numbers.h"
#include "base/text/ascii.h"

namespace almanac::influxql {
namespace {

struct QueryToken {
  /// kQuoted is an identifier in quotes, a string or a regular expression.
  enum class Kind : std::uint8_t { kSign, kWord, kQuoted };
  Kind kind = Kind::kSign;
  std::string text{};

  [[nodiscard]] bool Is(std::string_view word) const {
    return kind != Kind::kQuoted && EqualsIgnoreCase(text, word);
  }
  [[nodiscard]] bool is_name() const { return kind != Kind::kSign; }
};

bool IsQueryWordByte(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_';
}

/// Whether a slash after this token divides. Otherwise it starts a regular expression.
bool EndsOperand(const QueryToken& token) {
  return token.Is(")") ||
         (token.is_name() && !token.Is("select") && !token.Is("from") && !token.Is("by"));
}

std::vector<QueryToken> SplitQuery(std::string_view text) {
  std::vector<QueryToken> tokens;
  for (std::size_t at = 0; at < text.size();) {
    const char first = text[at++];
    if (static_cast<unsigned char>(first) <= ' ') continue;
    const bool is_regex = first == '/' && (tokens.empty() || !EndsOperand(tokens.back()));
    QueryToken token{QueryToken::Kind::kSign, std::string(1, first)};
    if (first == '"' || first == '\'' || is_regex) {
      token = {QueryToken::Kind::kQuoted};
      for (; at < text.size() && text[at] != first; ++at) {
        const bool is_escape =
            text[at] == '\\' && at + 1 < text.size() && (!is_regex || text[at + 1] == '/');
        if (is_escape) ++at;
        token.text += is_escape && text[at] == 'n' ? '\n' : text[at];
      }
      ++at;
    } else if (IsQueryWordByte(first)) {
      token.kind = QueryToken::Kind::kWord;
      while (at < text.size() && IsQueryWordByte(text[at])) token.text += text[at++];
    }
    tokens.push_back(std::move(token));
  }
  return tokens;
}

std::int64_t ClampedMultiple(std::uint64_t count, std::int64_t duration) {
  std::int64_t product = 0;
  return __builtin_mul_overflow(count, duration, &product)
             ? std::numeric_limits<std::int64_t>::max()
             : product;
}

class ReachParser {
 public:
  ReachParser(std::string_view database, std::string_view statement)
      : database_(database), tokens_(SplitQuery(statement)) {}

  QueryReach Parse() && {
    for (; at_ < tokens_.size(); ++at_) {
      if (Ahead(0).Is("into")) reach_.target = NextPolicy();
      ReadSources();
      ReadTimes();
    }
    reach_.look_back = ClampedSum(
        inner_intervals_,
        ClampedMultiple(earlier_intervals_, std::max(reach_.interval, inner_intervals_)));
    return std::move(reach_);
  }

 private:
  [[nodiscard]] const QueryToken& Ahead(std::size_t count) const {
    return at_ + count < tokens_.size() ? tokens_[at_ + count] : end_;
  }

  void ReadSources() {
    const QueryToken& token = Ahead(0);
    if (token.Is("(")) is_in_sources_.push_back(false);
    if (token.Is(")") && is_in_sources_.size() > 1) is_in_sources_.pop_back();
    if (token.Is("from")) is_in_sources_.back() = true;
    if (token.Is("where") || token.Is("by")) is_in_sources_.back() = false;
    if (!is_in_sources_.back() || !(token.Is("from") || token.Is(",")) || Ahead(1).Is("(")) return;
    reach_.sources.insert(NextPolicy());
  }

  /// The database and policy of the measurement after this token: m, rp.m, db.rp.m or db..m.
  [[nodiscard]] std::pair<std::string, std::string> NextPolicy() const {
    if (!Ahead(2).Is(".")) return {std::string(database_), ""};
    if (Ahead(3).Is(".")) return {Ahead(1).text, ""};
    if (Ahead(4).Is(".")) return {Ahead(1).text, Ahead(3).text};
    return {std::string(database_), Ahead(1).text};
  }

  void ReadTimes() {
    const QueryToken& token = Ahead(0);
    if (token.Is("every")) reach_.resample_every = ParseQueryDuration(Ahead(1).text);
    if (token.Is("for")) reach_.resample_for = ParseQueryDuration(Ahead(1).text);
    if (token.Is("tz") && Ahead(1).Is("(")) reach_.is_shifted = true;
    if (token.Is("time") && Ahead(1).Is("(")) {
      const std::int64_t interval = ParseQueryDuration(Ahead(2).text);
      if (is_in_sources_.size() == 1) {
        reach_.interval = interval;
      } else {
        inner_intervals_ = ClampedSum(inner_intervals_, interval);
      }
      if (Ahead(3).Is(",")) reach_.is_shifted = true;
    }
    // A function of an aggregate can read earlier intervals: one for derivative(mean(v)), and up to
    // five for moving_average(mean(v), 5).
    if (token.Is("(") && Ahead(1).is_name() && Ahead(2).Is("(")) {
      earlier_intervals_ = std::max<std::uint64_t>(earlier_intervals_, 1);
    }
    if (token.Is(")") && Ahead(1).Is(",") && is_in_sources_.size() > 1) {
      earlier_intervals_ = std::max(earlier_intervals_, ParseUnsigned(Ahead(2).text).value_or(0));
    }
  }

  const std::string_view database_;
  const std::vector<QueryToken> tokens_;
  const QueryToken end_{};
  std::size_t at_ = 0;
  /// For the statement and each open parenthesis: whether the parser is in its FROM clause.
  std::vector<bool> is_in_sources_{false};
  std::int64_t inner_intervals_ = 0;  ///< The sum of the subqueries' intervals.
  std::uint64_t earlier_intervals_ = 0;
  QueryReach reach_;
};

std::int64_t RoundTimeDown(std::int64_t time, std::int64_t step) {
  const std::int64_t rest = time % step;
  return ClampedSum(time, -(rest < 0 ? rest + step : rest));
}

}  // namespace

std::int64_t QueryReach::FirstResultAfter(std::int64_t last_run) const {
  const std::int64_t every = resample_every != 0 ? resample_every : interval;
  const std::int64_t span = resample_for != 0 ? resample_for : std::max(interval, every);
  if (is_shifted) return ClampedSum(last_run, -span);
  // The result is the first interval that starts within `span` before the next run is due.
  const std::int64_t due = ClampedSum(RoundTimeDown(last_run, every), every);
  return RoundTimeDown(ClampedSum(due, interval - span - 1), interval);
}

std::int64_t ParseQueryDuration(std::string_view text) {
  constexpr std::int64_t kOneSecond = 1'000'000'000;
  constexpr auto kQueryUnits =
      std::to_array<std::pair<std::string_view, std::int64_t>>({{"ns", 1},
                                                                {"u", 1'000},
                                                                {"ms", 1'000'000},
                                                                {"s", kOneSecond},
                                                                {"m", 60 * kOneSecond},
                                                                {"h", 3'600 * kOneSecond},
                                                                {"d", 86'400 * kOneSecond},
                                                                {"w", 604'800 * kOneSecond}});
  std::int64_t sum = 0;
  while (!text.empty()) {
    const std::string_view digits = text.substr(0, text.find_first_not_of("0123456789"));
    text.remove_prefix(digits.size());
    const auto unit = std::ranges::find_if(
        kQueryUnits, [&](const auto& each) { return text.starts_with(each.first); });
    const std::optional<std::uint64_t> count = ParseUnsigned(digits);
    if (!count || unit == kQueryUnits.end()) return 0;
    text.remove_prefix(unit->first.size());
    sum = ClampedSum(sum, ClampedMultiple(*count, unit->second));
  }
  return sum;
}

QueryReach ParseQueryReach(std::string_view database, std::string_view statement) {
  return ReachParser(database, statement).Parse();
}

}  // namespace almanac::influxql

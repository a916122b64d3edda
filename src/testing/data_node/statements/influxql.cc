// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/data_node/statements/influxql.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/go/go_duration.h"
#include "base/text/ascii.h"

namespace almanac::testing {

std::vector<std::string> SplitInfluxql(std::string_view statement) {
  constexpr std::string_view kSpaces = " \t\r\n;";
  constexpr std::string_view kWordEnds = " \t\r\n;(),.=\"'";
  std::vector<std::string> tokens;
  for (std::size_t at = statement.find_first_not_of(kSpaces); at < statement.size();
       at = statement.find_first_not_of(kSpaces, at)) {
    const char first = statement[at];
    std::string token;
    if (first == '"' || first == '\'') {
      for (++at; at < statement.size() && statement[at] != first; ++at) {
        if (statement[at] == '\\' && at + 1 < statement.size()) ++at;
        token += statement[at];
      }
      ++at;
    } else {
      token = statement.substr(at, std::max(statement.find_first_of(kWordEnds, at), at + 1) - at);
      at += token.size();
    }
    tokens.push_back(std::move(token));
  }
  return tokens;
}

bool MatchInfluxql(std::string_view statement, std::string_view pattern,
                   std::vector<std::string>* captures) {
  const std::vector<std::string> tokens = SplitInfluxql(statement);
  captures->clear();
  auto next = tokens.begin();
  for (const std::string& expected : SplitInfluxql(pattern)) {
    if (expected == "*") {
      captures->insert(captures->end(), next, tokens.end());
      return true;
    }
    if (next == tokens.end()) return false;
    if (expected == "?") {
      captures->push_back(*next);
    } else if (!EqualsIgnoreCase(expected, *next)) {
      return false;
    }
    ++next;
  }
  return next == tokens.end();
}

Result<std::int64_t> ParseInfluxqlDuration(std::string_view text) {
  if (EqualsIgnoreCase(text, "INF")) return 0;
  // Go durations have neither days nor weeks, so those are parsed as hours and scaled.
  std::string go_text(text);
  std::int64_t scale = 1;
  if (text.ends_with('d') || text.ends_with('w')) {
    scale = text.ends_with('d') ? 24 : 7 * 24;
    go_text.back() = 'h';
  }
  const auto duration = ParseGoDuration(go_text);
  std::int64_t nanos = 0;
  if (!duration ||
      __builtin_mul_overflow(std::chrono::nanoseconds(*duration).count(), scale, &nanos)) {
    return Fail(ErrorCode::kInvalid, "invalid duration: " + std::string(text));
  }
  return nanos;
}

}  // namespace almanac::testing

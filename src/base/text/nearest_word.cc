// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/text/nearest_word.h"

#include <algorithm>
#include <cstddef>

#include "base/text/ascii.h"

namespace almanac {
namespace {

constexpr std::size_t kSuggestionsMax = 4;

/// Insertions, deletions, substitutions and swaps of neighbors.
std::size_t EditDistance(std::string_view a, std::string_view b) {
  const auto is_same = [&](std::size_t i, std::size_t j) {
    return EqualsIgnoreCase(a.substr(i - 1, 1), b.substr(j - 1, 1));
  };
  std::vector<std::vector<std::size_t>> cost(a.size() + 1, std::vector<std::size_t>(b.size() + 1));
  for (std::size_t i = 0; i <= a.size(); ++i) {
    for (std::size_t j = 0; j <= b.size(); ++j) {
      if (i == 0 || j == 0) {
        cost[i][j] = i + j;
        continue;
      }
      cost[i][j] = std::min(
          {cost[i - 1][j] + 1, cost[i][j - 1] + 1, cost[i - 1][j - 1] + (is_same(i, j) ? 0U : 1U)});
      if (i > 1 && j > 1 && is_same(i, j - 1) && is_same(i - 1, j)) {
        cost[i][j] = std::min(cost[i][j], cost[i - 2][j - 2] + 1);
      }
    }
  }
  return cost[a.size()][b.size()];
}

}  // namespace

std::string SuggestWord(std::string_view typed, const std::vector<std::string_view>& known) {
  std::size_t fewest = typed.size() <= 4 ? 1 : 2;
  std::vector<std::string_view> nearest;
  for (const std::string_view word : known) {
    if (typed.size() > word.size() + fewest) continue;
    const std::size_t edits = EditDistance(typed, word);
    if (edits < fewest) nearest.clear();
    if (edits <= fewest) nearest.push_back(word);
    fewest = std::min(fewest, edits);
  }
  if (nearest.empty() && typed.size() >= 3) {
    for (const std::string_view word : known) {
      if (word.contains(typed)) nearest.push_back(word);
    }
  }
  if (nearest.empty() || nearest.size() > kSuggestionsMax) return "";
  std::string text = "did you mean ";
  for (std::size_t i = 0; i < nearest.size(); ++i) {
    if (i > 0) text += i + 1 == nearest.size() ? " or " : ", ";
    text += nearest[i];
  }
  return text + "?";
}

}  // namespace almanac

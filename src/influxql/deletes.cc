// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "influxql/deletes.h"

#include <utility>
#include <vector>

#include "influxql/tokens.h"

namespace almanac::influxql {
namespace {

constexpr std::string_view kUnknownComparison =
    "each comparison must be of the time, or of a tag with = or != and a value in single quotes, "
    "or "
    "with =~ or !~ and a regular expression";
constexpr std::string_view kTimeBesideOr =
    "the node would apply a time beside an OR to all series; send one statement for each range";
constexpr std::size_t kParenthesesMax = 1000;

class DeleteReader {
 public:
  explicit DeleteReader(std::string_view query) : tokenizer_(query) {}

  std::string_view Read() {
    while (!next_.is_last()) {
      const bool is_delete = TakeIf("delete") || (TakeIf("drop") && TakeIf("series"));
      while (!IsAtEnd()) {
        if (!Take().Is("where") || !is_delete) continue;
        if (const std::string_view why = ReadCondition(); !why.empty()) return why;
      }
      Take();
    }
    return {};
  }

 private:
  /// What stands between one pair of parentheses.
  struct Group {
    bool has_or = false;
    bool has_time = false;
  };

  Token Take() { return std::exchange(next_, tokenizer_.Next()); }
  bool TakeIf(std::string_view word) {
    const bool is_next = next_.Is(word);
    if (is_next) Take();
    return is_next;
  }
  [[nodiscard]] bool IsAtEnd() const { return next_.is_last() || next_.Is(";"); }
  static bool IsTime(const Token& token) {
    return token.is_name() && EqualsIgnoreCase(token.Name(), "time");
  }

  std::string_view ReadCondition() {
    std::vector<Group> groups(1);
    for (;;) {
      while (groups.size() < kParenthesesMax && TakeIf("(")) groups.emplace_back();
      if (!ReadComparison(&groups.back())) return kUnknownComparison;
      for (;;) {
        const Group group = groups.back();
        if (group.has_or && group.has_time) return kTimeBesideOr;
        if (groups.size() == 1 || !TakeIf(")")) break;
        groups.pop_back();
        groups.back().has_time |= group.has_time;
      }
      if (IsAtEnd()) return {};
      groups.back().has_or |= next_.Is("or");
      if (!TakeIf("and") && !TakeIf("or")) return kUnknownComparison;
    }
  }

  bool ReadComparison(Group* group) {
    const Token first = Take();
    if (first.is_name() && !IsTime(first) && !next_.Is("(")) return ReadTagComparison();
    // The node rejects a time that it cannot evaluate, but only if the name is a whole operand.
    group->has_time = true;
    int times = IsTime(first) ? 1 : 0;
    const bool is_first = times == 1 && (next_.Is("<") || next_.Is(">") || next_.Is("="));
    Token before = first;
    Token last = first;
    while (!IsAtEnd() && next_.depth >= first.depth &&
           (next_.depth > first.depth || !(next_.Is("and") || next_.Is("or")))) {
      before = std::exchange(last, Take());
      if (last.is_name() && !IsTime(last) && !last.Is("now")) return false;
      times += IsTime(last) ? 1 : 0;
    }
    const bool is_last = IsTime(last) && (before.Is("<") || before.Is(">") || before.Is("="));
    return times == 1 && (is_first || is_last);
  }

  bool ReadTagComparison() {
    if (TakeIf(":") && !(TakeIf(":") && TakeIf("tag"))) return false;
    const bool is_match = TakeIf("=~") || TakeIf("!~");
    if (!is_match && !TakeEquality()) return false;
    const Token::Kind kind = Take().kind;
    return kind == Token::Kind::kParameter ||
           kind == (is_match ? Token::Kind::kPattern : Token::Kind::kString);
  }

  bool TakeEquality() {
    if (TakeIf("!")) return TakeIf("=");
    return TakeIf("<") ? TakeIf(">") : TakeIf("=");
  }

  Tokenizer tokenizer_;
  Token next_ = tokenizer_.Next();
};

}  // namespace

std::string_view WhyDeleteIsMisread(std::string_view query) { return DeleteReader(query).Read(); }

}  // namespace almanac::influxql

// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "influxql/deletes.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "base/go/go_time.h"
#include "base/numbers.h"
#include "influxql/reach.h"
#include "influxql/tokens.h"

namespace almanac::influxql {
namespace {

using TokenKind = Token::Kind;
using Times = Delete::Times;

constexpr std::string_view kUnknownComparison =
    "each comparison must be of the time, or of a tag with = or != and a value in single quotes, "
    "or with =~ or !~ and a regular expression";
constexpr std::string_view kTimeBesideOr =
    "the node would apply a time beside an OR to all series; send one statement for each range";
constexpr std::string_view kUnknownTime =
    "the time must be compared by <, <=, =, >= or > with a whole number, a date in single quotes "
    "or now(), to which durations may be added or from which they may be subtracted";
constexpr std::string_view kUnknownForm =
    "a name or a parameter is missing or empty, or the statement has an unusual form";
constexpr std::size_t kParenthesesMax = 1000;
constexpr std::size_t kDeleteBytesMax = std::size_t{1} << 20U;

std::string ReplaceAll(std::string_view text, std::string_view old, std::string_view with) {
  std::string result;
  for (std::size_t at = 0; (at = text.find(old)) != std::string_view::npos;) {
    result.append(text.substr(0, at)).append(with);
    text.remove_prefix(at + old.size());
  }
  return result.append(text);
}

std::string Inside(const Token& token) {
  const std::string_view inner = token.text.substr(1, token.text.size() - 2);
  if (token.kind == TokenKind::kPattern) return ReplaceAll(inner, "\\/", "/");
  const std::string quoted = '"' + std::string(inner) + '"';
  return Token{TokenKind::kQuotedName, quoted}.Name();
}

/// The forms are 2006-01-02, 2006-01-02 15:04:05.999 and RFC 3339.
std::optional<std::int64_t> ParseDate(std::string text) {
  constexpr std::size_t kDateBytes = 10;
  if (text.size() == kDateBytes) text += " 00:00:00";
  if (text.size() > kDateBytes && text[kDateBytes] == ' ') {
    text[kDateBytes] = 'T';
    text += 'Z';
  }
  const auto time = ParseGoTime(text).value_or(std::nullopt);
  return time ? std::optional(time->unix_nanos) : std::nullopt;
}

std::optional<std::int64_t> ParseAmount(std::string_view text) {
  if (const auto count = ParseUnsigned(text))
    return static_cast<std::int64_t>(std::min<std::uint64_t>(*count, Times::max()));
  const std::string plain = ReplaceAll(text, "\xc2\xb5", "u");
  if (const std::int64_t duration = ParseQueryDuration(plain); duration != 0) return duration;
  // A zero also stands for a failure, unless the same units are valid with a further count.
  return ParseQueryDuration(plain + "1ns") == 1 && plain.back() > '9' ? std::optional(0)
                                                                      : std::nullopt;
}

class DeleteParser {
 public:
  DeleteParser(std::string_view text, std::int64_t now) : tokenizer_(text), now_(now) {}

  std::expected<Delete, std::string> Parse() && {
    if (ReadStatement() && next_.kind == TokenKind::kEnd) return std::move(found_);
    return std::unexpected(std::string(problem_));
  }

 private:
  Token Take() { return std::exchange(next_, tokenizer_.Next()); }
  bool TakeIf(std::string_view word) {
    const bool is_next = next_.Is(word);
    if (is_next) Take();
    return is_next;
  }
  bool TakeName(std::string* name) {
    if (next_.is_name()) *name = Take().Name();
    return !name->empty();
  }
  bool Refuse(std::string_view why) {
    problem_ = why;
    return false;
  }
  [[nodiscard]] bool IsAtTime() const {
    return next_.is_name() && EqualsIgnoreCase(next_.Name(), "time");
  }

  bool ReadStatement() {
    using enum Delete::Kind;
    if (TakeIf("delete")) return ReadSelection();
    if (!TakeIf("drop")) return false;
    const Token object = Take();
    if (object.Is("series")) {
      found_.kind = kSeries;
      return ReadSelection();
    }
    if (object.Is("measurement")) {
      found_.kind = kMeasurement;
      return TakeName(&found_.sources.emplace_back().text);
    }
    if (object.Is("database")) {
      found_.kind = kDatabase;
      return TakeName(&found_.database);
    }
    if (object.Is("shard")) {
      const auto id = ParseUnsigned(Take().text);
      found_ = {.kind = kShard, .shard = id.value_or(0)};
      return id.has_value();
    }
    found_.kind = kPolicy;
    return object.Is("retention") && TakeIf("policy") && TakeName(&found_.policy) && TakeIf("on") &&
           TakeName(&found_.database);
  }

  bool ReadSelection() {
    for (bool has_more = TakeIf("from"); has_more; has_more = TakeIf(",")) {
      DeleteSource& source = found_.sources.emplace_back();
      if (next_.kind == TokenKind::kPattern) {
        source = {Inside(Take()), true};
      } else if (!TakeName(&source.text)) {
        return false;
      }
    }
    if (!TakeIf("where")) return !found_.sources.empty();
    problem_ = kUnknownComparison;
    return ReadAny(&found_.tags);
  }

  bool ReadAny(TagCondition* out) {
    const std::size_t earlier_times = times_;
    TagCondition any{TagCondition::Kind::kAny};
    do {
      TagCondition& all = any.parts.emplace_back();
      do {
        if (!ReadOperand(&all.parts.emplace_back())) return false;
        // What remains of a comparison of the time is true.
        const TagCondition& part = all.parts.back();
        if (part.kind == TagCondition::Kind::kAll && part.parts.empty()) all.parts.pop_back();
      } while (TakeIf("and"));
      if (all.parts.size() == 1) all = TagCondition(std::move(all.parts.front()));
    } while (TakeIf("or"));
    if (any.parts.size() > 1 && times_ > earlier_times) return Refuse(kTimeBesideOr);
    *out = std::move(any.parts.size() == 1 ? any.parts.front() : any);
    return true;
  }

  bool ReadOperand(TagCondition* out) {
    if (next_.Is("(")) return Take().depth < kParenthesesMax && ReadAny(out) && TakeIf(")");
    const bool is_call = Tokenizer(tokenizer_).Next().Is("(");
    if (next_.is_name() && !IsAtTime() && !is_call) return ReadTagComparison(out);
    ++times_;
    const bool is_string = next_.kind == TokenKind::kString;
    return ReadTimeComparison() || Refuse(is_string ? kUnknownComparison : kUnknownTime);
  }

  bool ReadTagComparison(TagCondition* out) {
    // Without quotes, these two are values. `_name` is the measurement to some parts of a node.
    if (next_.Is("true") || next_.Is("false") || !TakeName(&out->key) || out->key == "_name")
      return false;
    out->is_cast = TakeIf(":");
    if (out->is_cast && !(TakeIf(":") && TakeIf("tag"))) return false;
    const std::string sign = TakeSigns();
    const bool is_match = sign == "=~" || sign == "!~";
    out->kind = is_match ? TagCondition::Kind::kMatches : TagCondition::Kind::kEquals;
    out->is_negated = sign == "!=" || sign == "<>" || sign == "!~";
    if ((!is_match && !out->is_negated && sign != "=") ||
        next_.kind != (is_match ? TokenKind::kPattern : TokenKind::kString)) {
      return false;
    }
    out->value = Inside(Take());
    return true;
  }

  std::string TakeSigns() {
    std::string signs;
    while (next_.kind == TokenKind::kSign && std::string_view("<>=!").contains(next_.text.front()))
      signs += Take().text;
    return signs;
  }

  bool ReadTimeComparison() {
    const bool is_time_first = IsAtTime() && Take().is_name();
    std::optional<std::int64_t> bound = is_time_first ? std::nullopt : ReadSum();
    if (!is_time_first && !bound) return false;
    const std::string sign = TakeSigns();
    if (is_time_first) {
      bound = ReadSum();
    } else if (!IsAtTime() || !Take().is_name()) {
      return false;
    }
    const bool is_strict = sign == "<" || sign == ">";
    if (!bound || (!is_strict && sign != "<=" && sign != ">=" && sign != "=")) return false;
    // The node's sum would wrap around, and name all points.
    if (is_strict && (*bound == Times::max() || *bound <= -Times::max())) return false;
    const bool is_upper = sign.starts_with('<') == is_time_first;
    if (sign == "=" || is_upper)
      found_.last = std::min(found_.last, ClampedSum(*bound, is_strict ? -1 : 0));
    if (sign == "=" || !is_upper)
      found_.first = std::max(found_.first, ClampedSum(*bound, is_strict ? 1 : 0));
    return true;
  }

  /// Only the first term may be a date or `now()`.
  std::optional<std::int64_t> ReadSum(bool may_be_date = true) {
    std::optional<std::int64_t> sum = ReadTerm(may_be_date);
    while (sum && (next_.Is("+") || next_.Is("-"))) {
      const bool adds = Take().Is("+");
      const std::optional<std::int64_t> term = ReadTerm(/*may_be_date=*/false);
      const bool overflows = !term || (adds ? __builtin_add_overflow(*sum, *term, &*sum)
                                            : __builtin_sub_overflow(*sum, *term, &*sum));
      if (overflows) return std::nullopt;
    }
    return sum;
  }

  std::optional<std::int64_t> ReadTerm(bool may_be_date) {
    const bool is_negative = TakeIf("-");
    const Token token = Take();
    if (token.kind == TokenKind::kNumber) {
      return ParseAmount(token.text).transform([=](auto n) { return is_negative ? -n : n; });
    }
    if (is_negative) return std::nullopt;
    if (token.Is("(") && token.depth < kParenthesesMax) {
      const std::optional<std::int64_t> inner = ReadSum(may_be_date);
      return TakeIf(")") ? inner : std::nullopt;
    }
    if (!may_be_date) return std::nullopt;
    if (token.kind == TokenKind::kString) return ParseDate(Inside(token));
    return token.Is("now") && TakeIf("(") && TakeIf(")") ? std::optional(now_) : std::nullopt;
  }

  Tokenizer tokenizer_;
  const std::int64_t now_;
  Token next_ = tokenizer_.Next();
  Delete found_;
  std::size_t times_ = 0;  ///< The comparisons of the time so far.
  std::string_view problem_ = kUnknownForm;
};

/// A node replaces each parameter by one token.
std::optional<std::string> BindParameters(std::string_view statement,
                                          const Parameters& parameters) {
  std::string text;
  const char* copied = statement.data();
  Tokenizer tokenizer(statement);
  for (Token token = tokenizer.Next(); !token.is_last(); token = tokenizer.Next()) {
    if (token.kind != TokenKind::kParameter) continue;
    const auto value = parameters.find(Token{token.kind, token.text.substr(1)}.Name());
    if (value == parameters.end() || text.size() > kDeleteBytesMax) return std::nullopt;
    text.append(copied, std::to_address(token.text.begin())).append(" " + value->second + " ");
    copied = token.text.data() + token.text.size();
  }
  return text.append(copied, statement.data() + statement.size());
}

std::string ConditionText(const TagCondition& condition) {
  using enum TagCondition::Kind;
  if (condition.kind >= kEquals) {
    const std::string name = QuoteName(condition.key) + (condition.is_cast ? "::tag" : "");
    return condition.kind == kEquals
               ? name + (condition.is_negated ? " != " : " = ") + QuoteString(condition.value)
               : name + (condition.is_negated ? " !~ " : " =~ ") + QuotePattern(condition.value);
  }
  std::string text;
  for (const TagCondition& part : condition.parts) {
    if (!text.empty()) text += condition.kind == kAll ? " AND " : " OR ";
    text += part.kind == kAny ? "(" + ConditionText(part) + ")" : ConditionText(part);
  }
  return text;
}

}  // namespace

std::string QuoteString(std::string_view value) {
  const std::string name = QuoteName(value);
  return "'" + ReplaceAll(std::string_view(name).substr(1, name.size() - 2), "'", "\\'") + "'";
}

std::string QuotePattern(std::string_view pattern) {
  return "/" + ReplaceAll(pattern, "/", "\\/") + "/";
}

std::string Delete::Text() const {
  if (kind == Kind::kMeasurement) return "DROP MEASUREMENT " + QuoteName(sources.at(0).text);
  if (kind == Kind::kDatabase) return "DROP DATABASE " + QuoteName(database);
  if (kind == Kind::kShard) return "DROP SHARD " + std::to_string(shard);
  if (kind == Kind::kPolicy)
    return "DROP RETENTION POLICY " + QuoteName(policy) + " ON " + QuoteName(database);
  std::string text = kind == Kind::kDelete ? "DELETE" : "DROP SERIES";
  std::string_view joint = " FROM ";
  for (const DeleteSource& source : sources) {
    text += std::exchange(joint, ", ");
    text += source.is_pattern ? QuotePattern(source.text) : QuoteName(source.text);
  }
  joint = " WHERE ";
  const auto add = [&](const std::string& condition) {
    if (!condition.empty()) text.append(std::exchange(joint, " AND ")).append(condition);
  };
  add(ConditionText({.parts = {tags}}));
  if (first != Times::min()) add("time >= " + std::to_string(first));
  if (last != Times::max()) add("time <= " + std::to_string(last));
  return sources.empty() && joint == " WHERE " ? text + " FROM /^/" : text;
}

std::expected<Delete, std::string> ParseDelete(std::string_view statement,
                                               const Parameters& parameters, std::int64_t now) {
  const std::optional<std::string> text = BindParameters(statement, parameters);
  if (!text) return std::unexpected(std::string(kUnknownForm));
  auto found = DeleteParser(*text, now).Parse();
  if (found && found->Text().size() > kDeleteBytesMax)
    return std::unexpected("a statement that deletes may have at most 1 MiB");
  return found;
}

}  // namespace almanac::influxql

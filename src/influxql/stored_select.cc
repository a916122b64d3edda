// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "influxql/stored_select.h"

#include <algorithm>
#include <array>
#include <expected>
#include <initializer_list>
#include <span>

#include "base/numbers.h"

namespace almanac::influxql {
namespace {

using Tokens = std::span<const Token>;
/// The node's parser has no limit, but a stack has.
constexpr std::size_t kConditionDepthMax = 100;

std::string_view TextOf(Tokens tokens) {
  return {tokens.front().text.begin(), tokens.back().text.end()};
}

bool IsAnyOf(const Token& token, std::initializer_list<std::string_view> words) {
  return std::ranges::any_of(words, [&](std::string_view word) { return token.Is(word); });
}

bool IsCall(Tokens tokens, std::size_t at) {
  if (at + 1 >= tokens.size() || !tokens[at + 1].Is("(")) return false;
  return tokens[at].is_name() && !IsAnyOf(tokens[at], {"and", "or", "select", "from", "where"});
}

bool Calls(Tokens tokens, std::string_view name) {
  for (std::size_t at = 0; at < tokens.size(); ++at) {
    if (IsCall(tokens, at) && (name.empty() || tokens[at].Is(name))) return true;
  }
  return false;
}

/// The position of the first such word outside all parentheses, or the end.
std::size_t FindOuter(Tokens tokens, std::initializer_list<std::string_view> words,
                      std::size_t at = 0) {
  while (at < tokens.size() && (tokens[at].depth != 0 || !IsAnyOf(tokens[at], words))) ++at;
  return at;
}

/// Whether a node parses it. The comparison is replaced, so the node would not see a mistake in it.
bool IsTimeComparison(Tokens tokens) {
  std::size_t at = 1;
  while (at < tokens.size() && IsAnyOf(tokens[at], {"<", ">", "=", "!"})) ++at;
  constexpr auto kSigns = std::to_array<std::string_view>({"<", "<=", ">", ">=", "=", "!="});
  if (at == 1 || !std::ranges::contains(kSigns, TextOf(tokens.subspan(1, at - 1)))) return false;
  for (; at < tokens.size(); ++at) {
    const Token& value = tokens[at++];
    if (value.Is("now") && at + 1 < tokens.size() && tokens[at].Is("(") && tokens[at + 1].Is(")")) {
      at += 2;
    } else if (value.kind != Token::Kind::kString && !ParseUnsigned(value.text) &&
               ParseQueryDuration(value.text) == 0) {
      return false;
    }
    if (at == tokens.size()) return true;
    if (!IsAnyOf(tokens[at], {"+", "-"})) return false;
  }
  return false;
}

/// The condition with `true` for each comparison of the time. The error says why it has none.
// NOLINTNEXTLINE(misc-no-recursion): kConditionDepthMax bounds it.
std::expected<std::string, std::string> WithoutTime(Tokens tokens, bool is_ored) {
  if (tokens.empty() || tokens.front().depth > kConditionDepthMax) {
    return std::unexpected(std::string(kUnreadableQuery));
  }
  const std::size_t depth = tokens.front().depth;
  const auto is_joint = [&](const auto& token) {
    return token.depth == depth && (token.Is("and") || token.Is("or"));
  };
  is_ored = is_ored || std::ranges::any_of(
                           tokens, [&](const auto& it) { return is_joint(it) && it.Is("or"); });
  const auto is_time = [](const auto& token) { return token.Is("time") || token.Is("\"time\""); };
  std::string text;
  for (auto begin = tokens.begin();;) {
    const auto end = std::find_if(begin, tokens.end(), is_joint);
    const Tokens part(begin, end);
    if (part.empty()) return std::unexpected(std::string(kUnreadableQuery));
    const auto outside = std::ranges::count(part, depth, &Token::depth);
    if (part.front().Is("(") && outside == 2) {
      const auto inner = WithoutTime(part.subspan(1, part.size() - 2), is_ored);
      if (!inner) return inner;
      text += "(" + *inner + ")";
    } else if (std::ranges::any_of(part, is_time)) {
      if (is_ored) return std::unexpected("its WHERE clause has a time beside an OR");
      if (part.front().text != "time") {
        return std::unexpected(
            "its WHERE clause has a time condition that does not begin with `time`");
      }
      if (!IsTimeComparison(part)) return std::unexpected(std::string(kUnreadableQuery));
      text += "true";
    } else if (Calls(part, "")) {
      return std::unexpected("its WHERE clause calls a function");
    } else {
      text += TextOf(part);
    }
    if (end == tokens.end()) return text;
    text += " " + std::string(end->text) + " ";
    begin = end + 1;
  }
}

/// Whether a node parses the words before BEGIN, which no later statement has.
bool IsQueryHead(Tokens head, const QueryReach& reach) {
  if (head.size() < 6 || !head[0].Is("create") || !head[1].Is("continuous") ||
      !head[2].Is("query") || !head[3].is_name() || !head[4].Is("on") || !head[5].is_name()) {
    return false;
  }
  if (head.size() == 6) return true;
  std::size_t at = 7;
  for (const std::string_view word : {"every", "for"}) {
    if (at + 1 < head.size() && head[at].Is(word) && ParseQueryDuration(head[at + 1].text) > 0)
      at += 2;
  }
  return head[6].Is("resample") && at > 7 && at == head.size() &&
         (reach.resample_for == 0 ||
          reach.resample_for >= std::max(reach.interval, reach.resample_every));
}

/// Reads the offset and the zone from the clauses after the condition. False if one is unknown.
bool ReadIntervals(Tokens tokens, StoredSelect* select) {
  for (std::size_t at = 0; at + 3 < tokens.size(); ++at) {
    if (tokens[at].depth != 0 || !IsCall(tokens, at)) continue;
    if (tokens[at].Is("time") && tokens[at + 3].Is(",")) {
      const bool is_negative = tokens[at + 4].Is("-");
      const std::string_view text = tokens[at + (is_negative ? 5 : 4)].text;
      select->offset = ParseQueryDuration(text) * (is_negative ? -1 : 1);
      if (select->offset == 0 && text != "0s") return false;
    }
    if (const Token& name = tokens[at + 2]; tokens[at].Is("tz")) {
      if (name.kind != Token::Kind::kString) return false;
      select->zone = name.text.substr(1, name.text.size() - 2);
    }
  }
  return true;
}

// A node names a field after its alias, or else after its first function or variable. It appends
// `_` and more for a wildcard, for each further operand, and for a name that it has used already.
void AddField(Tokens field, std::vector<WrittenField>* fields) {
  const auto first = std::ranges::find_if(field, &Token::is_name);
  if (first == field.end()) return fields->push_back({"", /*is_prefix=*/true});
  const bool has_alias = field.size() > 2 && field[field.size() - 2].Is("as");
  const std::string name = has_alias ? field.back().Name() : first->Name();
  const auto opens_wildcard = [](const Token& before, const Token& token) {
    return before.Is("(") && (token.Is("*") || token.kind == Token::Kind::kPattern);
  };
  const bool has_wildcard = std::ranges::adjacent_find(field, opens_wildcard) != field.end();
  const bool is_one_call = IsCall(field, 0) && std::ranges::count(field, 0U, &Token::depth) == 3;
  const bool is_used = std::ranges::contains(*fields, name, &WrittenField::name);
  if (has_wildcard || (!has_alias && (is_used || !is_one_call)))
    fields->push_back({name + "_", /*is_prefix=*/true});
  if (!has_wildcard) fields->push_back({name});
}

/// Why a call at that position prevents another run; empty if it does not.
std::string JudgeCall(Tokens select, std::size_t at, const QueryReach& reach, bool is_resampled) {
  const Token& name = select[at];
  const Token& argument = select[at + 2];
  if (IsAnyOf(name, {"count",      "sum",   "mean", "median", "mode",    "spread", "stddev",
                     "percentile", "min",   "max",  "first",  "last",    "abs",    "sqrt",
                     "pow",        "exp",   "ln",   "log",    "log2",    "log10",  "floor",
                     "ceil",       "round", "sin",  "cos",    "tan",     "asin",   "acos",
                     "atan",       "atan2", "now",  "tz",     "distinct"})) {
    return "";
  }
  if (name.Is("fill")) {
    return is_resampled && IsAnyOf(argument, {"previous", "linear"})
               ? "with RESAMPLE, its fill() depends on the range of a run"
               : "";
  }
  if (name.Is("time")) {
    const std::int64_t interval = ParseQueryDuration(argument.text);
    return name.depth == 0 || (!reach.is_shifted && interval > 0 && reach.interval % interval == 0)
               ? ""
               : "an interval of a subquery may span two of its own";
  }
  // With an aggregate as their argument, these read the earlier interval that they need. A node
  // reads too few for moving_average().
  if (IsAnyOf(name,
              {"derivative", "non_negative_derivative", "difference", "non_negative_difference"}) &&
      IsCall(select, at + 2)) {
    return "";
  }
  return "it calls " + name.Name() +
         (IsAnyOf(name, {"top", "bottom", "sample"})
              ? "(), whose old rows would stay"
              : "(), whose result may depend on the range of a run");
}

std::string JudgeForm(Tokens select, const QueryReach& reach) {
  const bool is_resampled = std::max(reach.resample_for, reach.resample_every) > reach.interval;
  for (std::size_t at = 1; at < select.size(); ++at) {
    const Token& token = select[at];
    if (IsAnyOf(token, {"order", "limit", "offset", "slimit", "soffset"}))
      return "it has ORDER BY, a limit or an offset, which apply to a whole run";
    if (token.Is("select") && is_resampled) return "it has both a subquery and RESAMPLE";
    if (token.Is("distinct") && (at < 2 || !select[at - 2].Is("count")))
      return "it calls distinct(), which gives several rows the same time";
    if (!IsCall(select, at)) continue;
    if (std::string why = JudgeCall(select, at, reach, is_resampled); !why.empty()) return why;
  }
  return "";
}

/// Fills `found`, and returns its refusal.
std::string CutSelect(Tokens all, const QueryReach& reach, StoredSelect* found) {
  const std::size_t begin = FindOuter(all, {"begin"});
  if (begin + 3 >= all.size() || !all[begin + 1].Is("select") || !all.back().Is("end") ||
      !IsQueryHead(all.first(begin), reach)) {
    return std::string(kUnreadableQuery);
  }
  const Tokens select = all.subspan(begin + 1, all.size() - begin - 2);
  const std::size_t into = FindOuter(select, {"into"});
  const std::size_t from = FindOuter(select, {"from"});
  const std::size_t group = FindOuter(select, {"group"});
  const std::size_t where = std::min(FindOuter(select, {"where"}), group);
  if (group == select.size() || into > from || from + 1 >= where)
    return std::string(kUnreadableQuery);
  found->text = TextOf(select);
  found->sources = TextOf(select.subspan(from + 1, where - from - 1));
  for (std::size_t at = 1; at < into;) {
    const std::size_t end = FindOuter(select.first(into), {","}, at);
    AddField(select.subspan(at, end - at), &found->fields);
    at = end + 1;
  }
  if (!ReadIntervals(select.subspan(group), found)) return "the leader does not know its offset";
  std::string condition;
  if (where < group) {
    const auto rest = WithoutTime(select.subspan(where + 1, group - where - 1), false);
    if (!rest) return rest.error();
    condition = "(" + *rest + ") AND ";
  }
  found->head = std::string(TextOf(select.first(where))) + " WHERE " + condition;
  found->tail = " " + std::string(TextOf(select.subspan(group)));
  if (Calls(select.first(where), "now")) return "a subquery calls now()";
  return JudgeForm(select, reach);
}

}  // namespace

StoredSelect ReadStoredSelect(const Statement& query, const QueryReach& reach) {
  StoredSelect select;
  select.refusal = CutSelect(query.tokens, reach, &select);
  return select;
}

}  // namespace almanac::influxql

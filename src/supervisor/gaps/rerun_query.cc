// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/gaps/rerun_query.h"

#include <algorithm>
#include <cctype>
#include <expected>
#include <optional>
#include <span>
#include <stdexcept>
#include <utility>

#include "model/lookups.h"

namespace almanac::supervisor::gaps {

namespace {

using Tokens = std::span<const influxql::Token>;
constexpr std::string_view kUnreadable = "its text is not in a form that the leader can read";
/// The node's parser has no limit, but a stack has.
constexpr std::size_t kConditionDepthMax = 100;

std::string_view TextOf(Tokens tokens) {
  return {tokens.front().text.begin(), tokens.back().text.end()};
}

bool IsCall(Tokens tokens, std::size_t at) {
  if (at + 1 >= tokens.size() || !tokens[at + 1].Is("(")) return false;
  const char first = tokens[at].text.front();
  return (std::isalpha(static_cast<unsigned char>(first)) != 0 || first == '_' || first == '"') &&
         !tokens[at].Is("and") && !tokens[at].Is("or");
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
  for (; at < tokens.size(); ++at) {
    const auto is_word = [&](std::string_view word) { return tokens[at].Is(word); };
    if (tokens[at].depth == 0 && std::ranges::any_of(words, is_word)) break;
  }
  return at;
}

/// The condition with `true` for each comparison of the time. The error says why it has none.
// NOLINTNEXTLINE(misc-no-recursion): kConditionDepthMax bounds it.
std::expected<std::string, std::string> WithoutTime(Tokens tokens, bool is_ored) {
  if (tokens.empty() || tokens.front().depth > kConditionDepthMax) {
    return std::unexpected(std::string(kUnreadable));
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
    if (part.empty()) return std::unexpected(std::string(kUnreadable));
    const auto outside = std::ranges::count(part, depth, &influxql::Token::depth);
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

/// Reads the offset and the zone from the clauses after the condition. False if one is unknown.
bool ReadSchedule(Tokens tokens, RerunQuery* query) {
  UnixNanos offset = 0;
  const std::chrono::time_zone* zone = nullptr;
  for (std::size_t at = 0; at + 3 < tokens.size(); ++at) {
    if (tokens[at].depth != 0 || !IsCall(tokens, at)) continue;
    if (tokens[at].Is("time") && tokens[at + 3].Is(",")) {
      const bool is_negative = tokens[at + 4].Is("-");
      const std::string_view text = tokens[at + (is_negative ? 5 : 4)].text;
      offset = influxql::ParseQueryDuration(text) * (is_negative ? -1 : 1);
      if (offset == 0 && text != "0s") return false;
    }
    if (const std::string_view name = tokens[at + 2].text; tokens[at].Is("tz")) {
      try {
        zone = std::chrono::locate_zone(name.substr(1, name.size() - 2));
      } catch (const std::runtime_error&) {
        return false;
      }
    }
  }
  query->schedule = Schedule(query->reach, offset, zone);
  return true;
}

/// Sets the statement, or returns why there is none.
std::string ReadStatement(Tokens all, RerunQuery* query) {
  const std::size_t begin = FindOuter(all, {"begin"});
  if (begin + 3 >= all.size() || !all[begin + 1].Is("select") || !all.back().Is("end")) {
    return std::string(kUnreadable);
  }
  const Tokens select = all.subspan(begin + 1, all.size() - begin - 2);
  const std::size_t group = FindOuter(select, {"group"});
  const std::size_t where = std::min(FindOuter(select, {"where"}), group);
  if (group == select.size()) return std::string(kUnreadable);
  if (!ReadSchedule(select.subspan(group), query))
    return "the leader does not know its time zone or offset";
  for (const std::string_view name : {"top", "bottom", "sample"}) {
    if (Calls(select, name))
      return "it calls " + std::string(name) + "(), whose old rows would stay";
  }
  if (Calls(select.first(where), "now")) return "a subquery calls now()";
  query->head = std::string(select.front().text.begin(), select[where].text.begin()) + "WHERE ";
  query->tail = " " + std::string(TextOf(select.subspan(group)));
  if (where == group) return "";
  const auto condition = WithoutTime(select.subspan(where + 1, group - where - 1), false);
  if (!condition) return condition.error();
  query->head += "(" + *condition + ") AND ";
  return "";
}

}  // namespace

std::string RerunQuery::TimeCondition(Range window) {
  return "time >= " + std::to_string(window.from) + " AND time < " + std::to_string(window.until);
}

std::set<std::string> RerunQuery::Databases() const {
  std::set<std::string> databases;
  for (const auto* list : {&sources, &targets}) {
    for (const influxql::Measurement& each : *list) databases.insert(each.database);
  }
  return databases;
}

RerunQuery ParseRerunQuery(const std::string& database, const std::string& name,
                           std::string_view text) {
  const model::QueryReach reach = influxql::ParseQueryReach(database, text);
  RerunQuery query{database, name, reach, Schedule(reach)};
  const std::optional<influxql::Statement> scanned = influxql::ReadStoredQuery(database, text);
  if (!scanned || scanned->targets.empty()) {
    for (const auto& [in, policy] : reach.sources) query.sources.push_back({in, policy, ""});
    query.refusal = kUnreadable;
    return query;
  }
  query.sources = scanned->sources;
  query.targets = scanned->targets;
  if (scanned->targets[0].name.empty()) {
    query.targets.assign(query.sources.size(), scanned->targets[0]);
    for (std::size_t at = 0; at < query.sources.size(); ++at)
      query.targets[at].name = query.sources[at].name;
  }
  query.refusal = ReadStatement(scanned->tokens, &query);
  return query;
}

QueryCatalog::QueryCatalog(const model::Cluster& cluster)
    : digest_(cluster.public_state().databases.digest()) {
  cluster.public_state().databases.ForEach([&](const model::Database& database) {
    database.continuous_queries.ForEach([&](const model::ContinuousQuery& each) {
      if (influxql::ParseQueryReach(database.name, each.query).interval <= 0) return;
      queries_.push_back(ParseRerunQuery(database.name, each.name, each.query));
    });
  });
  std::ranges::stable_sort(queries_, {},
                           [](const auto& it) { return std::tie(it.database, it.name); });
  for (std::size_t at = 0; at < queries_.size(); ++at) {
    for (auto* list : {&queries_[at].sources, &queries_[at].targets}) {
      for (influxql::Measurement& each : *list) {
        const model::Database* database = model::FindDatabase(cluster, each.database);
        if (each.policy.empty() && database != nullptr)
          each.policy = database->default_retention_policy;
      }
    }
    for (const auto& [database, policy, name] : queries_[at].sources) {
      by_source_.emplace(std::tuple(database, policy, name), at);
    }
  }
  for (RerunQuery& query : queries_) {
    if (query.refusal.empty() && FollowersOf(query).contains(&query))
      query.refusal = "it may read its own results";
  }
}

const RerunQuery* QueryCatalog::Find(const std::string& database, const std::string& name) const {
  const auto key = [](const RerunQuery& it) { return std::tie(it.database, it.name); };
  const auto found = std::ranges::lower_bound(queries_, std::tie(database, name), {}, key);
  return found != queries_.end() && key(*found) == std::tie(database, name) ? &*found : nullptr;
}

std::set<const RerunQuery*> QueryCatalog::ReadersOf(const RerunQuery& query) const {
  std::set<const RerunQuery*> readers;
  for (const auto& [database, policy, name] : query.targets) {
    const auto add = [&](const std::string& first, bool is_any) {
      for (auto each = by_source_.lower_bound({database, policy, first}); each != by_source_.end();
           ++each) {
        const auto& [its_database, its_policy, its_name] = each->first;
        if (its_database != database || its_policy != policy || (!is_any && its_name != first))
          break;
        readers.insert(&queries_[each->second]);
      }
    };
    add("", name.empty());
    add(name, false);
  }
  return readers;
}

std::set<const RerunQuery*> QueryCatalog::FollowersOf(const RerunQuery& query) const {
  std::set<const RerunQuery*> seen;
  for (std::vector<const RerunQuery*> open{&query}; !open.empty();) {
    const RerunQuery* next = open.back();
    open.pop_back();
    for (const RerunQuery* reader : ReadersOf(*next)) {
      if (seen.insert(reader).second) open.push_back(reader);
    }
  }
  return seen;
}

}  // namespace almanac::supervisor::gaps

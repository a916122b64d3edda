// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "influxql/statements.h"

#include <algorithm>
#include <array>
#include <memory>
#include <utility>

namespace almanac::influxql {
namespace {

/// They bound the memory for a text of megabytes. A statement with more has no exact names.
constexpr std::size_t kMeasurementsMax = 10'000;
constexpr std::size_t kSubqueriesMax = 1000;

bool IsPlainWord(std::string_view name) {
  const Token token = Tokenizer(name).Next();
  return token.kind == Token::Kind::kWord && token.text == name;
}

}  // namespace

Token StatementReader::Take() {
  const Token token = std::exchange(next_, tokenizer_.Next());
  if (keeps_tokens_) found_.tokens.push_back(token);
  const bool is_quoted = next_.kind == Token::Kind::kQuotedName;
  if (token.kind == Token::Kind::kParameter ||
      (token.kind == Token::Kind::kQuotedName && next_.Is("(")) ||
      (is_quoted && token.Is("distinct") && !IsPlainWord(next_.Name()))) {
    found_.may_print_differently = true;
  }
  return token;
}

bool StatementReader::TakeIf(std::string_view word) {
  const bool is_next = next_.Is(word);
  if (is_next) Take();
  return is_next;
}

std::optional<Statement> StatementReader::Next() {
  while (next_.Is(";")) next_ = tokenizer_.Next();
  if (next_.is_last()) return std::nullopt;
  found_ = {};
  subqueries_.clear();
  const char* const start = next_.text.data();
  found_.kind = ReadKind();
  while (!next_.is_last() && !next_.Is(";")) ReadClause();
  found_.text = {start, std::to_address(next_.text.begin())};
  return std::move(found_);
}

Statement::Kind StatementReader::ReadKind() {
  using enum Statement::Kind;
  if (next_.Is("select") || next_.Is("explain")) return kSelect;
  if (TakeIf("create")) return next_.Is("continuous") ? kCreateQuery : kSchema;
  if (next_.Is("delete")) return kDelete;
  if (TakeIf("drop")) {
    constexpr auto kObjects = std::to_array<std::string_view>(
        {"series", "measurement", "database", "retention", "shard"});
    return std::ranges::any_of(kObjects, [this](auto word) { return next_.Is(word); }) ? kDelete
                                                                                       : kSchema;
  }
  if (next_.Is("alter") || next_.Is("grant") || next_.Is("revoke") || next_.Is("set"))
    return kSchema;
  if (!TakeIf("show")) return kOther;
  if (next_.Is("queries") || next_.Is("servers")) return kShowCluster;
  if (next_.Is("series") || next_.Is("field")) return kShowKeys;
  return next_.Is("measurements") || next_.Is("measurement") || next_.Is("tag") ? kShowNames
                                                                                : kOther;
}

// A name that is a keyword needs quotes, so each of these words is a keyword wherever it stands.
void StatementReader::ReadClause() {
  const Token token = Take();
  if (token.Is("from")) return ReadSources();
  if (token.Is("into")) {
    found_.has_into = true;
    ReadMeasurement(&found_.targets);
  } else if (token.Is("cardinality")) {
    found_.kind = Statement::Kind::kCardinality;
  } else if (token.Is("on")) {
    found_.is_on_all = next_.Is("*");
    if (next_.is_name()) found_.on = next_.Name();
    if (!next_.is_name()) found_.has_exact_names = false;
  } else if (token.Is(")") && !subqueries_.empty() && subqueries_.back() == token.depth) {
    subqueries_.pop_back();
    if (TakeIf(",")) ReadSources();
  }
}

void StatementReader::ReadSources() {
  while (!next_.Is("(")) {
    ReadMeasurement(&found_.sources);
    if (!TakeIf(",")) return;
  }
  const std::size_t depth = Take().depth;
  if (next_.Is("select") && subqueries_.size() < kSubqueriesMax)
    return subqueries_.push_back(depth);
  found_.has_exact_names = false;
}

// The forms are m, rp.m, db.rp.m and db..m.
void StatementReader::ReadMeasurement(std::vector<Measurement>* list) {
  std::vector<std::string> parts;
  bool is_exact = true;
  do {
    const bool is_name = next_.is_name();
    if (is_name || next_.kind == Token::Kind::kPattern) {
      const Token part = Take();
      parts.push_back(is_name ? part.Name() : "");
      is_exact = !is_name || !parts.back().empty();
    } else {
      parts.emplace_back();
      is_exact = TakeIf(":") && TakeIf("measurement");
      if (!is_exact && !next_.Is(".")) break;
    }
  } while (parts.size() < 3 && TakeIf("."));
  // The node can take what follows a name for a further part of it.
  if (!is_exact || next_.Is(".") || next_.Is("/") || next_.Is(":") ||
      next_.kind == Token::Kind::kParameter || list->size() == kMeasurementsMax) {
    found_.has_exact_names = false;
    return;
  }
  parts.insert(parts.begin(), 3 - parts.size(), "");
  list->push_back({std::move(parts[0]), std::move(parts[1]), std::move(parts[2])});
}

std::optional<Statement> ReadStoredQuery(std::string_view database, std::string_view text) {
  StatementReader reader(text, /*keeps_tokens=*/true);
  std::optional<Statement> query = reader.Next();
  if (!query || !reader.is_whole() || reader.is_handwritten() || !query->has_exact_names ||
      query->may_print_differently || query->sources.empty() || query->targets.size() > 1) {
    return std::nullopt;
  }
  for (auto* list : {&query->sources, &query->targets}) {
    for (Measurement& each : *list) {
      if (each.database.empty()) each.database = database;
    }
  }
  return query;
}

}  // namespace almanac::influxql

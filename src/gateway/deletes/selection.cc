// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/deletes/selection.h"

#include <algorithm>

#include <re2/re2.h>

#include "base/text/utf8.h"
#include "datanode/point_encoder.h"

namespace almanac::gateway {

using ConditionKind = influxql::TagCondition::Kind;

std::map<std::string, std::string> TagsOfSeries(std::string_view series) {
  std::map<std::string, std::string> tags;
  for (const auto& [key, value] : datanode::KeyParts{series, {}}.Tags())
    tags.emplace(datanode::UnescapeName(key, ", ="), datanode::UnescapeName(value, ", ="));
  return tags;
}

Selection::Selection(const influxql::Delete& statement) : statement_(statement) {
  CompileAll(statement.tags);
  for (const influxql::DeleteSource& source : statement.sources) {
    if (source.is_pattern) Compile(source.text);
    // A key begins with the escaped name, which is the name itself up to its first escape.
    end_ = std::max(end_, source.text.substr(0, source.text.find_first_of(", \\")) + "\xff\xff");
  }
  if (std::ranges::any_of(statement.sources, &influxql::DeleteSource::is_pattern)) end_.clear();
}

void Selection::Compile(const std::string& pattern) {
  const auto compiled = std::make_shared<const RE2>(pattern, RE2::Quiet);
  is_valid_ = is_valid_ && compiled->ok();
  patterns_[pattern] = compiled;
}

void Selection::CompileAll(const influxql::TagCondition& condition) {
  if (condition.kind == ConditionKind::kMatches) Compile(condition.value);
  for (const influxql::TagCondition& part : condition.parts) CompileAll(part);
}

bool Selection::Matches(const std::string& pattern, const std::string& text) const {
  // Go reads each byte that is not UTF-8 as U+FFFD.
  std::string valid;
  for (std::string_view rest = text; !rest.empty();) {
    const std::size_t bytes = Utf8CharacterBytes(rest);
    valid += bytes == 0 ? "\xef\xbf\xbd" : rest.substr(0, bytes);
    rest.remove_prefix(std::max<std::size_t>(bytes, 1));
  }
  return RE2::PartialMatch(valid, *patterns_.at(pattern));
}

bool Selection::Holds(const influxql::TagCondition& condition, const Tags& tags) const {
  const auto holds = [&](const influxql::TagCondition& part) { return Holds(part, tags); };
  if (condition.kind == ConditionKind::kAll) return std::ranges::all_of(condition.parts, holds);
  if (condition.kind == ConditionKind::kAny) return std::ranges::any_of(condition.parts, holds);
  const auto tag = tags.find(condition.key);
  const std::string value = tag == tags.end() ? "" : tag->second;
  return condition.is_negated != (condition.kind == ConditionKind::kEquals
                                      ? value == condition.value
                                      : Matches(condition.value, value));
}

bool Selection::Selects(std::string_view series) const {
  const std::string measurement = datanode::KeyParts{series, {}}.QueriedMeasurement();
  const auto is_named = [&](const influxql::DeleteSource& source) {
    return source.is_pattern ? Matches(source.text, measurement) : source.text == measurement;
  };
  return (statement_.sources.empty() || std::ranges::any_of(statement_.sources, is_named)) &&
         Holds(statement_.tags, TagsOfSeries(series));
}

}  // namespace almanac::gateway

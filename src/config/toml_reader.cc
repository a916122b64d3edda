// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// TOML text into the configuration.
#include <toml++/toml.h>

#include "base/go/go_duration.h"
#include "base/text/ascii.h"
#include "config/config.h"
#include "config/toml_text.h"
#include "config/value_rules.h"

namespace almanac::server {
namespace {

std::string Where(std::string_view section, std::string_view name, const toml::node& node) {
  std::string where =
      section.empty() ? std::string(name) : std::string(section) + "." + std::string(name);
  return "key \"" + where + "\" in line " + std::to_string(node.source().begin.line);
}

std::unexpected<Error> WrongType(std::string_view wanted) {
  return Fail(ErrorCode::kInvalid, "expected " + std::string(wanted));
}

struct NodeSetter {
  const toml::node& node;

  Status operator()(bool* target) const {
    const auto value = node.value_exact<bool>();
    if (!value) return WrongType("true or false");
    *target = *value;
    return {};
  }
  Status operator()(std::string* target) const {
    const auto value = node.value_exact<std::string>();
    if (!value) return WrongType("a quoted string");
    *target = *value;
    return {};
  }
  Status operator()(Duration* target) const {
    const auto value = node.value_exact<std::string>();
    if (!value) return WrongType("a duration in quotes, such as \"1m0s\"");
    if (value->empty()) return {};  // As the reference has it: the default stays.
    const auto duration = ParseGoDuration(*value);
    if (!duration) return std::unexpected(duration.error());
    *target = *duration;
    return {};
  }
  Status operator()(std::optional<Duration>* target) const {
    const auto value = node.value_exact<std::string>();
    if (!value) return WrongType("\"auto\" or a duration in quotes, such as \"1m0s\"");
    if (*value == "auto") target->reset();
    if (*value == "auto" || value->empty()) return {};
    return ParseGoDuration(*value).transform([&](Duration duration) { *target = duration; });
  }
  Status operator()(std::optional<bool>* target) const {
    *target = node.value_exact<bool>();
    if (*target || node.value_exact<std::string>() == "auto") return {};
    return WrongType("\"auto\", true or false");
  }
  Status operator()(std::uint64_t* target) const {
    const auto value = node.value_exact<std::int64_t>();
    if (!value || *value < 0) return WrongType("a whole number of at least 0");
    *target = static_cast<std::uint64_t>(*value);
    return {};
  }
  Status operator()(std::vector<std::string>* target) const {
    const toml::array* array = node.as_array();
    if (array == nullptr) return WrongType("a list of quoted strings");
    std::vector<std::string> items;
    for (const toml::node& item : *array) {
      const auto value = item.value_exact<std::string>();
      if (!value) return WrongType("a list of quoted strings");
      items.push_back(*value);
    }
    *target = std::move(items);
    return {};
  }
};

/// In any case, as the reference reads them: Auth-Enabled must not leave a server open.
const ConfigKey* Find(std::string_view section, std::string_view name) {
  for (const ConfigKey& key : ConfigKeys()) {
    if (key.section == section && EqualsIgnoreCase(key.name, name)) return &key;
  }
  return nullptr;
}

/// As it is written in the table of keys; empty if there is none.
std::string_view FindSection(std::string_view name) {
  for (const ConfigKey& key : ConfigKeys()) {
    if (!key.section.empty() && EqualsIgnoreCase(key.section, name)) return key.section;
  }
  return "";
}

/// What is wrong with a text, by what it means for a server.
struct Findings {
  Warnings warnings;          ///< Keys that nobody reads, and values that a default replaces.
  std::vector<Error> errors;  ///< Values of another type, or that can't work.
};

/// Takes the node's value over, unless something is wrong with it: then the one before stays.
void ApplyValue(const ConfigKey& key, const toml::node& node, Config* config, Findings* findings) {
  const Config before = *config;
  const std::string where = Where(key.section, key.name, node);
  if (const Status set = std::visit(NodeSetter{node}, key.target(*config)); !set) {
    findings->errors.push_back(Annotate(set.error(), where).error());
    return;
  }
  UseCommonSpelling(key, config);
  const auto problem = FindValueProblem(key.section, key.name, *config);
  if (!problem) return;
  *config = before;
  if (problem->has_way_out) {
    findings->warnings.push_back(where + ": " + problem->text);
  } else {
    findings->errors.push_back(Error{ErrorCode::kInvalid, where + ": " + problem->text});
  }
}

void ApplyTable(std::string_view section, const toml::table& table, Config* config,
                Findings* findings) {
  for (const auto& [name, node] : table) {
    const std::string_view inner = section.empty() ? FindSection(name.str()) : "";
    if (!inner.empty() && node.is_table()) {
      ApplyTable(inner, *node.as_table(), config, findings);
      continue;
    }
    const ConfigKey* key = Find(section, name.str());
    if (key == nullptr) {
      if (!IsDataNodeKey(section, name.str())) {
        findings->warnings.push_back("unknown " + Where(section, name.str(), node) + " is ignored");
      }
      continue;
    }
    ApplyValue(*key, node, config, findings);
  }
}

/// kInvalid where it is no TOML at all.
Result<Findings> Read(std::string_view text, Config* config) {
  const auto table = ParseToml(text);
  if (!table) return std::unexpected(table.error());
  Findings findings;
  ApplyTable("", *table, config, &findings);
  return findings;
}

}  // namespace

Status ApplyToml(std::string_view text, Config* config, Warnings* warnings) {
  auto findings = Read(text, config);
  if (!findings) return std::unexpected(findings.error());
  warnings->insert(warnings->end(), findings->warnings.begin(), findings->warnings.end());
  if (findings->errors.empty()) return {};
  return std::unexpected(findings->errors.front());
}

Result<Warnings> FindTomlProblems(std::string_view text, Config* config) {
  auto findings = Read(text, config);
  if (!findings) return std::unexpected(findings.error());
  Warnings problems = std::move(findings->warnings);
  for (const Error& error : findings->errors) problems.push_back(error.message);
  return problems;
}

}  // namespace almanac::server

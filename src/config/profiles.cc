// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "config/profiles.h"

#include <utility>

#include "config/toml_text.h"

namespace almanac::server {
namespace {

std::unexpected<Error> BadProfileKey(std::string_view key, const toml::node& node,
                                     std::string_view cause) {
  return Fail(ErrorCode::kInvalid, "line " + std::to_string(node.source().begin.line) + ": key \"" +
                                       std::string(key) + "\" " + std::string(cause));
}

Result<ProfileEntry> ReadProfileEntry(std::string_view key, const toml::node& node) {
  ProfileEntry entry{std::string(key), "", node.source().begin.line, node.is_array()};
  if (const auto text = node.value_exact<std::string>()) {
    entry.value = *text;
  } else if (const auto is_on = node.value_exact<bool>()) {
    entry.value = *is_on ? "true" : "false";
  } else if (node.is_homogeneous(toml::node_type::string) && node.is_array()) {
    for (const toml::node& item : *node.as_array()) {
      entry.value += (entry.value.empty() ? "" : ",") + item.as_string()->get();
    }
  } else if (node.is_table()) {
    return BadProfileKey(key, node,
                         "is a nested table; write a profile as [name], or as [\"na.me\"] if its "
                         "name has a dot");
  } else {
    return BadProfileKey(key, node, "must be a quoted string, a list of them, true or false");
  }
  return entry;
}

}  // namespace

Result<Profiles> ParseProfiles(std::string_view bytes) {
  const auto table = ParseToml(bytes);
  if (!table) return std::unexpected(table.error());
  Profiles profiles;
  for (const auto& [name, node] : *table) {
    if (name.str() == "default" && node.is_string()) {
      profiles.default_name = node.as_string()->get();
      continue;
    }
    if (!node.is_table()) {
      return BadProfileKey(name.str(), node, "is outside a profile; put it below a line [name]");
    }
    std::vector<ProfileEntry>& entries = profiles.by_name[std::string(name.str())];
    for (const auto& [key, value] : *node.as_table()) {
      auto entry = ReadProfileEntry(key.str(), value);
      if (!entry) return std::unexpected(entry.error());
      entries.push_back(std::move(*entry));
    }
  }
  return profiles;
}

}  // namespace almanac::server

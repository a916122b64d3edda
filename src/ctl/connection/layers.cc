// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/connection/layers.h"

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "base/go/go_duration.h"
#include "base/limits.h"
#include "base/os/named_file.h"
#include "base/text/nearest_word.h"
#include "config/profiles.h"

namespace almanac::ctl {
namespace {

Status CheckFlagValue(const FlagSpec<GlobalFlags>& flag, const std::string& text) {
  GlobalFlags scratch;
  if (SetFlag(flag.name, text, &scratch)) return {};
  return Fail(ErrorCode::kInvalid,
              flag.value.empty() ? "must be true or false" : "must be a duration such as \"30s\"");
}

/// A profile is used from any directory, so its relative paths start at its file.
std::string ProfilePath(const std::string& path, const std::string& file,
                        const Environment& environment) {
  if (path.starts_with('/')) return path;
  const std::string home = environment.Variable("HOME").value_or("");
  if (path.starts_with("~/") && !home.empty()) return JoinPath(home, path.substr(2));
  return JoinPath(file.substr(0, file.rfind('/')), path);
}

Result<std::string> ProfileValue(const server::ProfileEntry& entry, const std::string& file,
                                 const Environment& environment) {
  const FlagTable<GlobalFlags>& table = GlobalFlagTable();
  const auto flag = std::ranges::find(table, entry.key, &FlagSpec<GlobalFlags>::name);
  if (flag == table.end()) {
    std::vector<std::string_view> names;
    for (const FlagSpec<GlobalFlags>& each : table) names.push_back(each.name);
    const std::string suggestion = SuggestWord(entry.key, names);
    return Fail(ErrorCode::kInvalid,
                "is not a global flag; " +
                    (suggestion.empty() ? environment.program + " help lists them" : suggestion));
  }
  if (entry.key == "profile") return Fail(ErrorCode::kInvalid, "is not allowed in a profile");
  if (entry.is_list && entry.key != "bind") return Fail(ErrorCode::kInvalid, "must not be a list");
  if (const Status valid = CheckFlagValue(*flag, entry.value); !valid) {
    return std::unexpected(valid.error());
  }
  const bool is_path = flag->value == "path" && !entry.value.empty();
  return is_path ? ProfilePath(entry.value, file, environment) : entry.value;
}

Result<server::Profiles> ReadProfiles(const Environment& environment, const std::string& file) {
  if (file.empty() || environment.files == nullptr) {
    return Fail(ErrorCode::kNotFound, "neither XDG_CONFIG_HOME nor HOME is set");
  }
  const auto bytes = ReadNamedFile(*environment.files, file, limits::kTomlFileBytesMax);
  if (!bytes) return std::unexpected(bytes.error());
  auto profiles = server::ParseProfiles(*bytes);
  if (!profiles) return Annotate(profiles.error(), file);
  return profiles;
}

/// A service or sudo may run the tool with a HOME that it cannot search.
bool HasProfileFile(const Environment& environment, const std::string& file) {
  if (file.empty() || environment.files == nullptr) return false;
  const auto status = environment.files->Stat(file);
  return status && status->kind != FileKind::kNone;
}

}  // namespace

std::string VariableOf(std::string_view flag) {
  std::string name = "INFLUXD_CTL_";
  for (const char c : flag) name += c == '-' ? '_' : static_cast<char>(c - 'a' + 'A');
  return name;
}

std::string FlagText(const FlagSpec<GlobalFlags>& flag, const GlobalFlags& flags) {
  if (const auto* boolean = std::get_if<bool GlobalFlags::*>(&flag.target)) {
    return flags.**boolean ? "true" : "false";
  }
  if (const auto* text = std::get_if<std::string GlobalFlags::*>(&flag.target)) {
    return flags.**text;
  }
  return FormatGoDuration(flags.*std::get<Duration GlobalFlags::*>(flag.target));
}

Status SetFlag(std::string_view flag, const std::string& text, GlobalFlags* flags) {
  std::size_t at = 0;
  return Declare(GlobalFlagTable(), flags).Parse({"-" + std::string(flag) + "=" + text}, &at);
}

Layer CommandLineLayer(const GlobalFlags& parsed) {
  Layer layer;
  for (const FlagSpec<GlobalFlags>& flag : GlobalFlagTable()) {
    if (!std::ranges::contains(parsed.named, flag.name)) continue;
    layer[std::string(flag.name)] = {FlagText(flag, parsed), "flag"};
  }
  return layer;
}

Result<Layer> EnvironmentLayer(const Environment& environment) {
  Layer layer;
  for (const FlagSpec<GlobalFlags>& flag : GlobalFlagTable()) {
    const std::string variable = VariableOf(flag.name);
    const std::string text = flag.name == "pwd"      ? environment.password
                             : flag.name == "secret" ? environment.secret
                                                     : environment.Variable(variable).value_or("");
    if (text.empty()) continue;
    if (const Status valid = CheckFlagValue(flag, text); !valid) {
      return Fail(ErrorCode::kInvalid, variable + " " + valid.error().message);
    }
    layer[std::string(flag.name)] = {text, "environment " + variable};
  }
  return layer;
}

std::string ProfileFilePath(const Environment& environment) {
  std::string directory = environment.Variable("XDG_CONFIG_HOME").value_or("");
  if (directory.empty()) {
    const std::string home = environment.Variable("HOME").value_or("");
    if (home.empty()) return "";
    directory = JoinPath(home, ".config");
  }
  return JoinPath(directory, "influxd-ctl/profiles.toml");
}

Result<Layer> ProfileLayer(const Environment& environment, const std::string& name) {
  const std::string file = ProfileFilePath(environment);
  if (name.empty() && !HasProfileFile(environment, file)) return Layer();
  const auto profiles = ReadProfiles(environment, file);
  if (!profiles) return Annotate(profiles.error(), "cannot read the profiles");
  const std::string& chosen = name.empty() ? profiles->default_name : name;
  if (chosen.empty()) return Layer();
  const auto found = profiles->by_name.find(chosen);
  if (found == profiles->by_name.end()) {
    std::string names;
    for (const auto& profile : profiles->by_name)
      names += (names.empty() ? "" : ", ") + profile.first;
    return Fail(ErrorCode::kNotFound, file + " has no profile \"" + chosen + "\"; it has " +
                                          (names.empty() ? "none" : names));
  }
  Layer layer;
  if (name.empty()) layer["profile"] = {chosen, "default in " + file};
  for (const server::ProfileEntry& entry : found->second) {
    auto text = ProfileValue(entry, file, environment);
    if (!text) {
      return Fail(ErrorCode::kInvalid, file + ": line " + std::to_string(entry.line) + ": key \"" +
                                           entry.key + "\" " + text.error().message);
    }
    layer[entry.key] = {std::move(*text), "profile " + chosen};
  }
  return layer;
}

}  // namespace almanac::ctl
